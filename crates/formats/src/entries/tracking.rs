//! What a repeated migration needs to follow an entry: its immutable id, the time of its last
//! password change, and the values that were removed from it.

use std::collections::BTreeSet;

use quorid_api::Attribute;
use quorid_directory::{MemberRule, SOURCE_ID, SOURCE_PASSWORD_TIME, Schema};
use uuid::Uuid;

use super::ParsedLdifEntry;
use crate::account::ParsedAccount;

/// Attributes with an entry's immutable id, in lower case. 389 Directory Server can add
/// `entryUUID` to existing entries later, so its `nsUniqueId` comes first.
pub const ID_ATTRIBUTES: [&str; 3] = ["objectguid", "nsuniqueid", "entryuuid"];

/// The attributes that an LDAP server maintains: those that any of its users has. If an entry does
/// not have one of them, the sync removes it from the account. This set is the fallback for
/// accounts that do not yet list the attributes set by their source in `source_attributes`.
#[derive(Default)]
pub(super) struct MaintainedAttributes(BTreeSet<String>);

impl MaintainedAttributes {
    /// Adds the attributes of a user on which group rules can depend: descriptive ones, such as the
    /// department, and custom ones.
    pub(super) fn add(&mut self, schema: &Schema, account: &ParsedAccount) {
        for Attribute { name, .. } in &account.attributes {
            if let Ok(row) = schema.by_name(name)
                && MemberRule::may_name(row)
                && (row.is_descriptive() || Schema::builtin().by_name(name).is_err())
            {
                self.0.insert(name.clone());
            }
        }
    }

    /// Adds to `account.cleared` the maintained attributes and `expires`, if its entry has no value
    /// for them. The sync planner removes `expires` only if this source has set it.
    pub(super) fn clear_missing(&self, account: &mut ParsedAccount) {
        for name in self.0.iter().map(String::as_str).chain(["expires"]) {
            let is_present = account.attribute(name).is_some()
                || account.invalid_attributes.iter().any(|given| given == name);
            if !is_present {
                account.cleared.push(name.to_owned());
            }
        }
    }
}

/// The entry's immutable id as `source_id`, the key by which the planner matches a record.
pub(super) fn key(entry: &ParsedLdifEntry<'_>, schema: &Schema) -> Option<Attribute> {
    Some(Attribute {
        name: schema.name(SOURCE_ID).name.into_owned(),
        values: vec![id(entry)?],
    })
}

/// The time of the entry's last password change, as the server writes it. OpenLDAP has none until
/// the first change under a password policy. The value is then `unknown`, so that the next run
/// notices that first change too.
pub(super) fn password_time(entry: &ParsedLdifEntry<'_>, schema: &Schema) -> Attribute {
    let time = entry.first("pwdlastset").or(entry.first("pwdchangedtime"));
    let time = time.and_then(|bytes| str::from_utf8(bytes).ok());
    Attribute {
        name: schema.name(SOURCE_PASSWORD_TIME).name.into_owned(),
        values: vec![time.unwrap_or("unknown").to_owned()],
    }
}

/// The immutable id of an entry, as text in lower case.
pub(super) fn id(entry: &ParsedLdifEntry<'_>) -> Option<String> {
    ID_ATTRIBUTES.into_iter().find_map(|name| {
        let value = entry.first(name)?;
        let id = match Uuid::from_slice_le(value) {
            Ok(guid) if name == "objectguid" => guid.to_string(),
            Ok(_) | Err(_) => str::from_utf8(value).ok()?.trim().to_ascii_lowercase(),
        };
        (!id.is_empty()).then_some(id)
    })
}

#[cfg(test)]
mod tests {
    use crate::{
        FilePosition, account::ParsedAccount, entries::tests::converter, ldap::RootDse,
        ldif::LdifEntry,
    };

    fn records(users: &[&[(&str, &[u8])]]) -> Vec<ParsedAccount> {
        let mut converter = converter(&[]).for_server(&RootDse::default());
        for (line, values) in (1..).zip(users) {
            let mut entry = LdifEntry {
                dn: format!("uid=user{line},dc=org"),
                attributes: Vec::new(),
            };
            for (name, value) in *values {
                entry.add(name, *value);
            }
            converter.add(FilePosition { line, bytes: 0 }, Ok(entry));
        }
        let lines = converter
            .finish()
            .expect("known attributes")
            .accounts
            .into_lines();
        lines.flatten().flat_map(|line| line.content).collect()
    }

    #[test]
    fn the_key_is_the_immutable_id_as_the_server_displays_it() {
        let guid: Vec<_> = (0..16).collect();
        let records = records(&[
            &[("objectGUID", &guid)],
            &[("entryUUID", b"AB-1")],
            &[("entryUUID", b"ab-2"), ("nsUniqueId", b"cd-2")],
            &[],
        ]);
        let keys = records.iter().map(|record| {
            let mut attributes = record.attributes.iter();
            let key = attributes.find(|attribute| attribute.name == "source_id");
            key.map_or("", |key| &key.values[0])
        });
        let guid = "03020100-0504-0706-0809-0a0b0c0d0e0f";
        assert_eq!(keys.collect::<Vec<_>>(), [guid, "ab-1", "cd-2", ""]);
    }

    #[test]
    fn only_attributes_that_the_server_maintains_are_cleared() {
        let records = records(&[
            &[],
            &[
                ("department", b"Sales"),
                ("mail", b"a@example.org"),
                ("employeeNumber", b"7"),
            ],
            &[("department", b"two\nlines")],
        ]);
        assert_eq!(records[0].cleared, ["department", "expires"]);
        assert_eq!(records[1].cleared, ["expires"]);
        assert_eq!(
            records[2].cleared,
            ["expires"],
            "an invalid value is not a missing one"
        );
    }
}
