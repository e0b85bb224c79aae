//! Index of the accounts and groups of an LDIF file by name and by DN.
//!
//! The index grows with the file, so it saves memory on the *usual DN*, `uid=LOGIN_NAME,UNIT`,
//! where the *unit* is the DN of the parent entry. Each unit is stored once, and an account with
//! such a DN needs only a digest of its name and the index of its unit.

use std::collections::HashMap;

use sha2::{Digest as _, Sha256};

use super::stored_username;
use crate::ldap::dn::Dn;

/// Account or group to which a DN in an LDIF file refers, by its username or group name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ObjectNamedByDn {
    Account(String),
    Group(String),
}

/// The accounts and groups of an LDIF file, by name and by DN.
#[derive(Default)]
pub(super) struct LdifDnIndex {
    /// The entry that has each name, as an index into `dns`. Entries in different units may have
    /// the same name, but they are different people or groups.
    owners: HashMap<NameDigest, u32>,
    dns: Vec<StoredDn>,
    /// Index into `dns` for each unit that has accounts with the usual DN.
    units: HashMap<Box<str>, u32>,
    /// Groups, and accounts without the usual DN, by the digest of their DN.
    by_dn: HashMap<NameDigest, ObjectNamedByDn>,
}

/// The DN of an entry, or the part of it that follows the name.
enum StoredDn {
    /// DN of the parent entry, such as `ou=people,dc=org`, of accounts whose DN is
    /// `uid=LOGIN_NAME,PARENT`.
    Unit(Box<str>),
    /// DN of a group, or of an account without the usual DN.
    Entry(Box<str>),
}

impl LdifDnIndex {
    /// Records the name of an entry's account or group. Fails if an earlier entry with another DN
    /// has the name.
    pub(super) fn claim(&mut self, dn: &str, object: ObjectNamedByDn) -> Result<(), String> {
        // `unit` is `Some` only for an account with the usual DN.
        let unit = if named_by_uid(dn).as_ref() == Some(&object) {
            dn.strip_prefix(&object.uid_rdn())
        } else {
            None
        };
        match self.dn_of(&object) {
            Some(owner) if normalize_dn(&owner) == normalize_dn(dn) => return Ok(()),
            Some(owner) => {
                return Err(format!(
                    "`{dn}` has the same name as `{owner}`, and the directory has no organizational units to keep \
                     them apart; rename one of them"
                ));
            }
            None => {}
        }
        let new_index =
            u32::try_from(self.dns.len()).map_err(|_| "the file has too many entries")?;
        // A known unit reuses its element of `dns`. A new unit or a full DN is appended.
        let index = unit.map_or(new_index, |unit| {
            *self.units.entry(unit.into()).or_insert(new_index)
        });
        if index == new_index {
            let full_dn = || StoredDn::Entry(dn.into());
            let new = unit.map_or_else(full_dn, |unit| StoredDn::Unit(unit.into()));
            self.dns.push(new);
        }
        self.owners.insert(object.key(), index);
        if unit.is_none() {
            self.by_dn.insert(digest(&normalize_dn(dn)), object);
        }
        Ok(())
    }

    /// Makes a DN refer to an object, unless it is the DN of another entry.
    pub(super) fn link(&mut self, dn: &str, object: ObjectNamedByDn) {
        let normal = normalize_dn(dn);
        let owner = named_by_uid(dn).and_then(|usual| self.dn_of(&usual));
        if owner.is_none_or(|owner| normalize_dn(&owner) != normal) {
            self.by_dn.entry(digest(&normal)).or_insert(object);
        }
    }

    /// Returns the account or group to which a DN in an LDIF file refers. The DN of an account can
    /// contain the username, so the account need not be in the file.
    pub(super) fn resolve(&self, dn: &str) -> Option<ObjectNamedByDn> {
        let normal = normalize_dn(dn);
        if let Some(object) = self.by_dn.get(&digest(&normal)) {
            return Some(object.clone());
        }
        let object = named_by_uid(dn)?;
        match self.dn_of(&object) {
            None => Some(object),
            Some(owner) if normalize_dn(&owner) == normal => named_by_uid(&owner),
            // The file has this username in another unit, which is another user.
            Some(_) => None,
        }
    }

    /// DN of the first LDIF entry with this username or group name. `None` if no entry has the
    /// name.
    fn dn_of(&self, object: &ObjectNamedByDn) -> Option<String> {
        let stored = *self.owners.get(&object.key())?;
        Some(match &self.dns[stored as usize] {
            StoredDn::Unit(unit) => object.uid_rdn() + unit,
            StoredDn::Entry(dn) => dn.to_string(),
        })
    }
}

impl ObjectNamedByDn {
    /// The key of the account or group, by the form of its name that the directory compares.
    fn key(&self) -> NameDigest {
        digest(&match self {
            Self::Account(name) => format!("account {}", stored_username(name)),
            Self::Group(name) => format!("group {}", name.trim().to_ascii_lowercase()),
        })
    }

    /// The first component of the usual DN of an account with this name, with the comma after it.
    fn uid_rdn(&self) -> String {
        let (Self::Account(name) | Self::Group(name)) = self;
        format!("uid={},", stored_username(name))
    }
}

/// The account that a DN names, if the DN begins with `uid=`.
fn named_by_uid(dn: &str) -> Option<ObjectNamedByDn> {
    let dn = Dn::parse(dn).ok()?;
    let rdn = dn.parts().first().filter(|part| part.attribute == "uid")?;
    Some(ObjectNamedByDn::Account(rdn.value.clone()))
}

/// Converts a DN to a normal form that can be compared with other DNs.
fn normalize_dn(dn: &str) -> String {
    let dn = Dn::parse(dn).map_or_else(|_| dn.to_owned(), |dn| dn.to_string());
    dn.split_whitespace()
        .collect::<Vec<_>>()
        .join(" ")
        .to_lowercase()
}

/// The first half of the SHA-256 of a name or a DN. As a key it takes much less memory than the
/// text.
pub(super) type NameDigest = [u8; 16];

pub(super) fn digest(text: &str) -> NameDigest {
    let whole = Sha256::digest(text);
    std::array::from_fn(|at| whole[at])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn account(name: &str) -> ObjectNamedByDn {
        ObjectNamedByDn::Account(name.to_owned())
    }

    fn index() -> LdifDnIndex {
        let mut index = LdifDnIndex::default();
        for (dn, name) in [
            ("uid=ana,ou=people,dc=org", "ana"),
            ("uid=ben,ou=people,dc=org", "ben"),
            ("uid=cy,ou=former,dc=org", "cy"),
            ("cn=Dora Ek,ou=people,dc=org", "dora"),
            ("uid=1007,ou=people,dc=org", "eli"),
        ] {
            index.claim(dn, account(name)).expect("a new name");
        }
        index
    }

    #[test]
    fn accounts_with_the_usual_dn_share_the_text_of_their_unit() {
        let index = index();
        assert_eq!((index.units.len(), index.by_dn.len()), (2, 2));
        assert_eq!(index.dns.len(), 4);
    }

    #[test]
    fn a_dn_refers_to_the_entry_that_has_it() {
        for (dn, expected) in [
            ("uid=ana,ou=people,dc=org", Some("ana")),
            ("UID=Ben, OU=People,dc=org", Some("ben")),
            ("cn=dora ek,ou=people,dc=org", Some("dora")),
            ("uid=1007,ou=people,dc=org", Some("eli")),
            ("uid=zoe,ou=elsewhere,dc=org", Some("zoe")),
            ("uid=cy,ou=people,dc=org", None),
            ("uid=dora,ou=people,dc=org", None),
            ("cn=Ana,ou=people,dc=org", None),
        ] {
            assert_eq!(index().resolve(dn), expected.map(account), "{dn}");
        }
    }

    #[test]
    fn a_name_belongs_to_the_first_entry_that_has_it() {
        for (dn, name, owner) in [
            ("uid=Ana,ou=former,dc=org", "Ana", "uid=ana,ou=people"),
            ("cn=Cy,ou=former,dc=org", "cy", "uid=cy,ou=former"),
            ("uid=dora,ou=people,dc=org", "dora", "cn=Dora Ek,ou=people"),
        ] {
            let why = index().claim(dn, account(name)).expect_err(dn);
            let expected = format!("`{dn}` has the same name as `{owner},dc=org`");
            assert!(why.starts_with(&expected), "{why}");
        }
        let again = index().claim("uid=ana, ou=People,dc=org", account("ana"));
        assert_eq!(again, Ok(()));
        let group = ObjectNamedByDn::Group("ana".to_owned());
        assert_eq!(index().claim("cn=ana,dc=org", group), Ok(()));
    }
}
