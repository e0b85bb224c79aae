//! Tracks which attributes a source has written, so that it can remove them later, and which ones
//! it may omit.
//!
//! An account or a group has a value of `source_attributes` for each of its sources, such as
//! `ldap:corp=mail,ssh_public_key`. A source replaces all values of these attributes, and clears
//! one when its record no longer has it. It leaves all other attributes alone.
//!
//! A *record* is a user as the source has it. `provided` names the attributes that the source
//! writes now, and `owned` those that it wrote before. The source is a file in `Mode::Sync`, an
//! LDAP server that is being replaced in `Mode::Migration`, an LDAP server that is synced on a
//! schedule in `Mode::Live`, and a Keycloak export in `Mode::Realm`.

use quorid_api::{Account, Attribute, AttributeEdit};
use quorid_directory::{
    AttributeNumber, AttributeSyntax, DISABLED, EXPIRES, EXTERNAL_ID, FORMER_SUBJECT, HOLDS,
    LOCKED_UNTIL, MANAGED_BY, MIGRATED_STATE, ObjectKind, PASSWORD_SOURCE, SOURCE_ATTRIBUTES,
    SOURCE_ID, SOURCE_PASSWORD_TIME, SOURCE_REVOCATIONS, Schema, VALID_FROM,
};
use quorid_formats::account::{ParsedAccount, left_out};

use super::{EMPLOYEE_NUMBER, Mode, Writer};
use crate::{
    import::difference::{AccountDiff, is_full_name},
    model::names::values,
    reconcile::Equality,
};

const FULL_NAME: &str = "real_name";
/// Maximum number of sources that one object remembers.
const SOURCES_MAX: usize = 16;
/// Attributes that restrict a user or tie an object to its source.
const ESSENTIAL: [AttributeNumber; 11] = [
    DISABLED,
    VALID_FROM,
    EXPIRES,
    LOCKED_UNTIL,
    HOLDS,
    MANAGED_BY,
    MIGRATED_STATE,
    FORMER_SUBJECT,
    PASSWORD_SOURCE,
    SOURCE_PASSWORD_TIME,
    SOURCE_ID,
];

impl Writer {
    /// Whether the source may write an object without this attribute, and remove it.
    pub(in crate::import) fn is_optional(&self, name: &str) -> bool {
        let is_key = match self.source.mode {
            Mode::Sync => name == EMPLOYEE_NUMBER,
            Mode::Migration => self.is_one_of(&[EXTERNAL_ID], name),
            Mode::Live | Mode::Realm => false,
        };
        !is_key && !self.is_one_of(&ESSENTIAL, name) && !self.is_bookkeeping(name)
    }

    /// Whether the attribute only holds a sync's own notes, whose changes are not reported.
    pub(in crate::import) fn is_bookkeeping(&self, name: &str) -> bool {
        self.is_one_of(&[SOURCE_ATTRIBUTES, SOURCE_REVOCATIONS], name)
    }

    /// The names of the fields that edits change, for the report.
    pub(super) fn fields(&self, edits: &[AttributeEdit]) -> Vec<String> {
        let names = edits.iter().map(|edit| edit.attribute.clone());
        names.filter(|name| !self.is_bookkeeping(name)).collect()
    }

    fn is_one_of(&self, numbers: &[AttributeNumber], name: &str) -> bool {
        let definition = |number: &AttributeNumber| self.schema.by_number(*number);
        let mut definitions = numbers.iter().filter_map(definition);
        definitions.any(|definition| definition.name == name)
    }

    /// Drops the optional values that the server would refuse, with a message for each.
    pub(super) fn leave_out_invalid(&self, record: &mut ParsedAccount) {
        if let Some(name) = record.real_name.as_ref().filter(|name| !name.is_empty())
            && let Err(why) = AttributeSyntax::RealName.parse(name)
        {
            record.left_out.push(left_out(FULL_NAME, name, why));
            record.real_name = None;
        }
        record.attributes.retain_mut(|attribute| {
            if self.is_optional(&attribute.name) {
                keep_valid(&self.schema, attribute, &mut record.left_out);
            }
            !attribute.values.is_empty()
        });
    }

    /// The attributes that the source has written. `None` if the object does not track them.
    pub(super) fn owned_names<'a>(&self, object: &'a [Attribute]) -> Option<Vec<&'a str>> {
        let mut stored = values(object, &self.schema.name(SOURCE_ATTRIBUTES).name).iter();
        let names = stored.find_map(|value| self.own_list(value))?;
        Some(names.split(',').filter(|name| !name.is_empty()).collect())
    }

    /// The attribute names in a value of `source_attributes`, if the value is this source's.
    fn own_list<'a>(&self, value: &'a str) -> Option<&'a str> {
        let (source, names) = value.rsplit_once('=')?;
        (source == self.origin).then_some(names)
    }

    /// The sorted names of the optional attributes among these.
    pub(super) fn optional_names<'a>(&self, names: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
        let mut names: Vec<_> = names.filter(|name| self.is_optional(name)).collect();
        names.sort_unstable();
        names.dedup();
        names
    }

    /// An object's `source_attributes` after the source has written these attributes. `None` if the
    /// feature level does not have it.
    pub(super) fn ownership(&self, object: &[Attribute], provided: &[&str]) -> Option<Attribute> {
        if !self.supports_bookkeeping {
            return None;
        }
        let name = self.schema.name(SOURCE_ATTRIBUTES).name.into_owned();
        let others = values(object, &name).iter();
        let others = others.filter(|value| self.own_list(value).is_none());
        let own = format!("{}={}", self.origin, provided.join(","));
        let values = others.take(SOURCES_MAX - 1).cloned().chain([own]).collect();
        Some(Attribute { name, values })
    }

    /// The `source_attributes` of a new account.
    pub(in crate::import) fn initial_ownership(&self, record: &ParsedAccount) -> Option<Attribute> {
        self.ownership(&[], &self.provided_by(record))
    }

    /// The optional attributes that a record has, including those that are written later.
    fn provided_by<'a>(&self, record: &'a ParsedAccount) -> Vec<&'a str> {
        let attributes = record.attributes.iter().map(|attribute| &attribute.name);
        let names = attributes.chain(&record.deferred).map(String::as_str);
        self.optional_names(names.chain(record.real_name.as_ref().map(|_| FULL_NAME)))
    }

    /// Compares the values of a record with its account, including those that the source has
    /// removed.
    pub(super) fn diff_values(&self, account: &Account, record: &ParsedAccount) -> AccountDiff {
        // The record of a realm omits an unchanged profile, including the full name. The omitted
        // attributes must not count as removed.
        if self.source.mode == Mode::Realm && record.real_name.is_none() {
            return AccountDiff::new(&self.schema, account, record);
        }
        let provided = self.provided_by(record);
        let owned = self.owned_names(&account.attributes);
        // An LDAP reader can only guess which attributes were removed, so ignore its list if the
        // account tracks what the source has written.
        let explicitly_cleared = match owned {
            Some(_) if self.source.mode.is_ldap() => &[][..],
            Some(_) | None => &record.cleared,
        };
        let compare = |cleared: &[String]| {
            AccountDiff::compare(&self.schema, Equality::Exact, account, record, cleared)
        };
        // If the source writes the same attributes as last time, `source_attributes` stays.
        // Otherwise clear those that it no longer has, and store the new list.
        if owned.as_ref() == Some(&provided) {
            return compare(explicitly_cleared);
        }
        let mut cleared = explicitly_cleared.to_vec();
        for name in owned.into_iter().flatten() {
            let is_removed = !provided.contains(&name) && self.is_optional(name);
            if is_removed && !explicitly_cleared.iter().any(|other| other == name) {
                cleared.push(name.to_owned());
            }
        }
        let mut diff = compare(&cleared);
        // A removed full name falls back to the one that a new account would get.
        if cleared.iter().any(|name| name == FULL_NAME) {
            diff.real_name =
                Some(record.new_full_name()).filter(|name| !is_full_name(account, name));
        }
        let ownership = self.ownership(&account.attributes, &provided);
        if let Some(Attribute { name, values }) = ownership {
            diff.edits.push(AttributeEdit::replace(&name, values));
        }
        diff
    }
}

/// Drops the invalid and surplus values of an attribute, and adds a message for each.
pub(super) fn keep_valid(schema: &Schema, attribute: &mut Attribute, messages: &mut Vec<String>) {
    let Attribute { name, values } = attribute;
    let Ok(definition) = schema.by_name(name) else {
        return;
    };
    // Readers check the descriptive values of users, and references may name later records.
    let is_prechecked =
        definition.is_descriptive() && !definition.kinds.contains(&ObjectKind::Group);
    if !is_prechecked && !definition.syntax.is_reference() {
        values.retain(|value| {
            let Err(why) = definition.syntax.parse(value) else {
                return true;
            };
            messages.push(left_out(name, value, why));
            false
        });
    }
    for value in values.drain(definition.values_max.min(values.len())..) {
        let why = format!("at most {} values are allowed", definition.values_max);
        messages.push(left_out(name, &value, why));
    }
}
