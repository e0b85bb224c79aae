//! Matches a record to an account: by immutable id, or else by a trusted username.
//!
//! A record's *key* is its immutable id at the source. Its username is *derived* if the reader has
//! built it from other values; such a name never selects an account.
//!
//! A *record* is a user as the source has it, and the *snapshot* has the accounts before the run.
//! An account is *claimed* if an earlier run has tied it to the source. The source is a file in
//! `Mode::Sync`, an LDAP server that is being replaced in `Mode::Migration`, an LDAP server that is
//! synced on a schedule in `Mode::Live`, and a Keycloak export in `Mode::Realm`.

use quorid_api::Account;
use quorid_directory::{
    FORMER_SUBJECT, MAIL, MANAGED_BY, PASSWORD_SOURCE, PROVIDER_LINK, SECOND_FACTORS,
    SSH_PUBLIC_KEY, Schema,
};
use quorid_formats::{
    SERVICE,
    account::{BY_EMPLOYEE_NUMBER, ParsedAccount},
    entries::stored_username,
};
use uuid::Uuid;

use super::{EMPLOYEE_NUMBER, Mode, Writer, error::RecordError, snapshot::Snapshot, text};
use crate::{accounts::confirmation, import::difference::is_reference, model::names::values};

/// The account of a record.
pub(super) struct Match {
    /// Its index in the snapshot.
    pub(super) index: usize,
    pub(super) account: Account,
    /// Whether the match is by username only.
    pub(super) is_by_name: bool,
}

/// Returns `None` for a new user, and an error if the record must not use the account that
/// it points to.
pub(super) fn find(
    snapshot: &Snapshot,
    writer: &Writer,
    record: &ParsedAccount,
) -> Result<Option<Match>, RecordError> {
    let Writer { schema, source, .. } = writer;
    let key_name = source.key_name();
    let key = source.key(schema, &record.attributes);
    let subject = text(schema, &record.attributes, FORMER_SUBJECT).trim();
    // Try the account id, then the key, then the id at another identity server, and only then the
    // username.
    let mut by_identifier = record
        .id
        .and_then(|id| snapshot.by_id.get(&id))
        .or_else(|| snapshot.by_key.get(key.as_deref()?));
    if by_identifier.is_none() && record.is_foreign {
        by_identifier = snapshot.by_subject.get(subject);
    }
    if by_identifier.is_none() && record.has_derived_name && key.is_none() {
        return Err(RecordError::NoKey { key_name });
    }
    let find_by_name = || {
        // Anybody may have registered at Keycloak with the username of a local user.
        if source.mode == Mode::Realm {
            return None;
        }
        snapshot
            .by_name
            .get(stored_username(&record.login_name).as_str())
    };
    let Some(&index) = by_identifier.or_else(find_by_name) else {
        return Ok(None);
    };
    let matched = Match {
        index,
        account: snapshot.account(index),
        is_by_name: by_identifier.is_none(),
    };

    let account = &matched.account;
    let name = account.login_name.clone();
    let stored_key = source.key(schema, &account.attributes);
    // Keys that differ only in leading zeros probably mean the same user, so they get an error of
    // their own instead of `DifferentKey` below.
    if let (Some(new), Some(old)) = (&key, &stored_key)
        && matched.is_by_name
        && is_same_number(new, old)
    {
        return Err(RecordError::LeadingZeros {
            name,
            key_name,
            old: old.clone(),
            new: new.clone(),
        });
    }
    if matched.is_by_name && record.has_derived_name {
        return Err(RecordError::DerivedNameTaken { name, key_name });
    }
    if source.mode != Mode::Migration && account.kind == SERVICE {
        return Err(RecordError::ServiceAccount);
    }
    if matches!(source.mode, Mode::Sync | Mode::Realm) {
        let owner = text(schema, &account.attributes, MANAGED_BY);
        if !owner.is_empty() && owner != source.id {
            let owner = owner.to_owned();
            return Err(RecordError::OtherOwner { name, owner });
        }
    }

    // The remaining checks decide whether the username alone can be trusted.
    if !matched.is_by_name {
        return Ok(Some(matched));
    }
    // A new user who reuses a leaver's username must not get the leaver's account.
    if key.is_some() && stored_key.is_some() {
        return Err(RecordError::DifferentKey { name, key_name });
    }
    // An account of another source would keep that source's groups, and that source could no longer
    // disable it. A live source stores its key in `password_source`, as `SOURCE:ID`.
    let link = text(schema, &account.attributes, PASSWORD_SOURCE).split_once(':');
    if source.mode == Mode::Live
        && let Some((other, _)) = link
    {
        let other = other.to_owned();
        return Err(RecordError::OtherSource { name, other });
    }
    // A username that its user has chosen may mean someone else, until an admin confirms it.
    if !snapshot.entries[index].is_claimed
        && confirmation::is_missing(schema, account, &snapshot.providers)
    {
        let explanation = confirmation::explain(schema, &name);
        return Err(RecordError::UnconfirmedName { explanation });
    }
    Ok(Some(matched))
}

/// Whether two keys differ at most in leading zeros.
pub(super) fn is_same_number(one: &str, other: &str) -> bool {
    one.trim_start_matches('0') == other.trim_start_matches('0')
}

/// A record may refer to another user, such as the manager, by employee number or email address,
/// whereas the account stores an id. If both mean the same user, puts that id into the record, so
/// that it compares as unchanged.
pub(super) fn keep_references(
    snapshot: &Snapshot,
    writer: &Writer,
    account: &Account,
    record: &mut ParsedAccount,
) {
    let Writer { schema, source, .. } = writer;
    let references = record.attributes.iter_mut();
    for reference in references.filter(|attribute| is_reference(schema, attribute)) {
        // Only a single value in both the record and the account is compared.
        let ([alias], [id]) = (
            reference.values.as_mut_slice(),
            values(&account.attributes, &reference.name),
        ) else {
            continue;
        };
        // Find the attribute by which `alias` names the user. A username needs no replacement.
        let (attribute, value) = match alias.strip_prefix(BY_EMPLOYEE_NUMBER) {
            Some(number) => (EMPLOYEE_NUMBER.into(), number),
            None if snapshot.by_name.contains_key(&*stored_username(alias)) => continue,
            None => (schema.name(MAIL).name, alias.as_str()),
        };
        let Some(&index) = id.parse().ok().and_then(|id: Uuid| snapshot.by_id.get(&id)) else {
            continue;
        };
        let value = value.trim();
        // A file's keys are its employee numbers, so the index saves unpacking the account.
        let is_key = source.mode == Mode::Sync
            && attribute == EMPLOYEE_NUMBER
            && snapshot.by_key.get(&*value.to_ascii_lowercase()) == Some(&index);
        let has_value = || {
            let target = snapshot.account(index);
            let mut known = values(&target.attributes, &attribute).iter();
            known.any(|known| known.eq_ignore_ascii_case(value))
        };
        if is_key || has_value() {
            alias.clone_from(id);
        }
    }
}

/// Whether an account already has a sign-in method.
pub(super) fn has_credentials(schema: &Schema, account: &Account) -> bool {
    account.has_password
        || [SECOND_FACTORS, PROVIDER_LINK, SSH_PUBLIC_KEY]
            .into_iter()
            .any(|number| !text(schema, &account.attributes, number).is_empty())
}
