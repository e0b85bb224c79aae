//! Object classes of LDAP entries. They are not stored, but follow from the kind and the attributes
//! of an object.

use ldap3_proto::proto::LdapResultCode;
use quorid_directory::{DirectoryObject, ObjectKind, POSIX_NUMBER, Schema};
use quorid_formats::ldap::dn::eq_normalized;

use super::{
    modifications::{LdapAttributeModification, LdapModificationKind},
    results::LdapError,
};

const SSH_KEY_CLASS: &str = "ldapPublicKey";

/// Classes of an entry.
pub(super) fn for_object(schema: &Schema, object: &DirectoryObject) -> Vec<&'static str> {
    let has_number = !object.values(POSIX_NUMBER).is_empty();
    let mut keys = schema.by_ldap_name("sshPublicKey");
    let has_keys = keys.any(|row| !object.values(row.number).is_empty());
    for_kind(object.kind, has_number, has_keys)
}

fn for_kind(kind: ObjectKind, has_number: bool, has_keys: bool) -> Vec<&'static str> {
    let mut classes = match kind {
        ObjectKind::User => vec!["top", "person", "organizationalPerson", "inetOrgPerson"],
        ObjectKind::Service => vec!["top", "account"],
        ObjectKind::Group => vec!["top", "groupOfNames", "groupOfUniqueNames"],
    };
    if has_number {
        classes.extend(posix(kind));
    }
    classes.extend((has_keys && kind.is_account()).then_some(SSH_KEY_CLASS));
    classes
}

/// Classes that an entry has if it has a POSIX number (`uidNumber` or `gidNumber`). The first is
/// the [`number_class`].
fn posix(kind: ObjectKind) -> &'static [&'static str] {
    match kind {
        ObjectKind::Group => &["posixGroup"],
        ObjectKind::User | ObjectKind::Service => &["posixAccount", "shadowAccount"],
    }
}

/// The class that requires a POSIX number.
fn number_class(kind: ObjectKind) -> &'static str {
    posix(kind)[0]
}

/// Whether a request adds the class that requires a POSIX number.
pub(super) fn asks_for_number(kind: ObjectKind, changes: &[LdapAttributeModification]) -> bool {
    let added = changes
        .iter()
        .filter(|change| change.action != LdapModificationKind::Delete);
    let mut classes = added.flat_map(|change| &change.values);
    classes.any(|class| eq_normalized(class, number_class(kind)))
}

/// Rejects changes of `objectClass` that the entry would not show afterwards: adding a class that
/// its kind cannot have, or removing one that still follows from its attributes. `after` is the
/// object with the other changes of the request. `is_permissive` allows adding a present class and
/// deleting an absent one.
pub(super) fn check_changes(
    schema: &Schema,
    before: &DirectoryObject,
    after: &DirectoryObject,
    changes: &[LdapAttributeModification],
    is_permissive: bool,
) -> Result<(), LdapError> {
    let classes_before = for_object(schema, before);
    let (requested, mut dropped) =
        apply_changes(before.kind, classes_before, changes, is_permissive)?;
    let classes_after = for_object(schema, after);
    let possible = for_kind(
        before.kind,
        /* has_number */ true,
        /* has_keys */ true,
    );
    let violation = |why| Err(LdapError::new(LdapResultCode::ObjectClassViolation, why));
    if let Some(class) = requested
        .iter()
        .find(|class| !has(&possible, class) && !eq_normalized(class, "extensibleObject"))
    {
        let possible = possible.join(", ");
        return violation(format!(
            "this entry cannot have the class {class}; allowed classes: {possible}"
        ));
    }
    if requested.is_empty() {
        // Every entry has this class, so not all classes can be removed.
        dropped.push("top");
    }
    let is_still_derived = |class: &str| has(&classes_after, class) && !has(&requested, class);
    match dropped.into_iter().find(|class| is_still_derived(class)) {
        Some(class) => violation(format!(
            "the class {class} is derived from the entry's kind and attributes; to remove a POSIX \
             class or {SSH_KEY_CLASS}, also delete the corresponding attribute (uidNumber, \
             gidNumber or sshPublicKey)"
        )),
        None => Ok(()),
    }
}

/// Applies changes of `objectClass` to an entry's classes, which `requested` has at first. Returns
/// the classes that the client expects afterwards, and those that it may have meant to remove.
fn apply_changes<'a>(
    kind: ObjectKind,
    mut requested: Vec<&'a str>,
    changes: &'a [LdapAttributeModification],
    is_permissive: bool,
) -> Result<(Vec<&'a str>, Vec<&'a str>), LdapError> {
    let mut dropped = Vec::new();
    for LdapAttributeModification { action, values, .. } in changes {
        let values: Vec<_> = values.iter().map(String::as_str).collect();
        match action {
            LdapModificationKind::Add => {
                if !is_permissive && values.iter().any(|value| has(&requested, value)) {
                    return Err(LdapError::value_exists("objectClass"));
                }
                requested.extend(values);
            }
            LdapModificationKind::Delete if !values.is_empty() => {
                if !is_permissive && !values.iter().all(|value| has(&requested, value)) {
                    return Err(LdapError::no_such_value("objectClass"));
                }
                requested.retain(|class| !has(&values, class));
                dropped.extend(values);
            }
            LdapModificationKind::Delete | LdapModificationKind::Replace => {
                // Clients list only the classes that they know, so an omitted class is usually not
                // meant to be removed. The POSIX class and the class for SSH keys are the
                // exceptions.
                dropped.extend([number_class(kind), SSH_KEY_CLASS]);
                requested = values;
            }
        }
    }
    Ok((requested, dropped))
}

fn has(classes: &[&str], class: &str) -> bool {
    classes.iter().any(|other| eq_normalized(other, class))
}
