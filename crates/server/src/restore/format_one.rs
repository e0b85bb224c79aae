//! Restores a data directory of format version 1: converts its accounts into today's objects.
//!
//! Only this module and `crates/storage/src/format_one.rs` read that format. Both can be removed
//! once nobody has such a directory.

use std::{collections::HashMap, fs, os::unix::fs::MetadataExt as _, path::Path};

use prost::Message as _;
use quorid_directory::{
    AttributeValue, ChangeAuthor, ChangeMetadata, ClientAddress, DirectoryObject, FeatureLevel,
    InvalidClientAddress, LOGIN_NAME, ObjectId, ObjectKind, REAL_NAME, Revision, Schema,
    SettingChange, StateChangeEvent, StoredHash, Time, Username,
};
use quorid_net::named_server::NamedServer;
use quorid_state::StateWriteBatch;
use quorid_storage::{
    DataDirectoryReplacement, Fault, FormatV1DataDirectory, IntoStorageFault as _, RaftLogPosition,
    StateTable, StateTableDefinitions, StateTableReader, TableDigestCoverage, TableKeyValueTypes,
};

use super::{
    BackupRestoreError, BackupRestoreSummary, RestoredDirectorySummary, check_free_space,
    check_no_server, create_cluster,
};

/// Table of named values, such as the clock and the cluster membership, in format version 1.
const META: StateTable = StateTable {
    number: 1,
    name: "meta",
    shape: TableKeyValueTypes::TextToBytes,
    is_scattered: false,
    digested: TableDigestCoverage::Rows,
    check_row: |_, _, _| Ok(()),
    check_whole: |_| Ok(()),
};

/// Table of accounts in format version 1. Key: account id (16 bytes). Value: [`FormatV1Account`].
const ACCOUNTS: StateTable = StateTable {
    number: 2,
    name: "accounts",
    shape: TableKeyValueTypes::IdToBytes,
    ..META
};

/// Tables of format version 1 that are read. The tables `login_names` (an index of the accounts)
/// and `outcomes` are not needed: a retry of an old request is refused as expired.
const TABLES: StateTableDefinitions = &[&META, &ACCOUNTS];

/// Key of the time of the latest command in format version 1, in ms since 1970.
const CLOCK: &str = "clock";
/// Key of the last cluster membership in format version 1.
const MEMBERSHIP: &str = "membership";
/// Key of the highest server id that any cluster member had, in format version 1.
const SERVER_ID_MAX: &str = "server_id_max";

#[derive(Clone, PartialEq, prost::Message)]
struct FormatV1ChangeMetadata {
    /// Time at which the account was created or changed, in ms since 1970.
    #[prost(uint64, tag = "1")]
    time_ms: u64,
    #[prost(string, tag = "2")]
    client: String,
}

#[derive(Clone, PartialEq, prost::Message)]
struct FormatV1Account {
    #[prost(bytes = "vec", tag = "1")]
    id: Vec<u8>,
    #[prost(string, tag = "2")]
    login_name: String,
    #[prost(string, tag = "3")]
    real_name: String,
    #[prost(message, optional, tag = "4")]
    created: Option<FormatV1ChangeMetadata>,
    #[prost(message, optional, tag = "5")]
    changed: Option<FormatV1ChangeMetadata>,
    /// Index of the log entry with the last change of the account.
    #[prost(uint64, tag = "6")]
    version: u64,
    /// Password hash as a PHC string; empty if the account has no password.
    #[prost(string, tag = "7")]
    verifier: String,
    /// Index of the log entry that set or removed the password hash; 0 if there is none.
    #[prost(uint64, tag = "8")]
    verifier_version: u64,
}

/// A restored account that cannot be found by its username, because the current version
/// normalizes that name differently.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NonCanonicalAccount {
    /// Id of the account that cannot be found by its username.
    pub id: ObjectId,
    /// Username of the account, as format version 1 stored it.
    pub login_name: String,
}

/// Creates a data directory from the one of format version 1 at `from`. If both have the same path,
/// the old files are kept in the folder `replaced` in it.
pub(super) fn restore(
    from: &Path,
    directory: &Path,
    server: NamedServer,
    options: &super::RestoreOptions,
) -> Result<BackupRestoreSummary, BackupRestoreError> {
    let mut old = FormatV1DataDirectory::open(from, TABLES)?;
    let totals = check(old.rows()).map_err(|fault| old.unreadable(fault))?;
    let in_place = is_same_file(from, directory);
    // Release the lock on the old directory, because the replacement locks the same one.
    if in_place {
        old.unlock();
    }
    let replacement = DataDirectoryReplacement::begin(directory)?;
    if !in_place {
        check_no_server(directory, &replacement)?;
    }
    check_free_space(directory, totals.bytes)?;
    let restored = create_cluster(directory, replacement, server, options, |state| {
        state.write(|changes| copy(old.rows(), old.applied(), changes))?;
        let view = state.read()?;
        view.check()?;
        Ok(RestoredDirectorySummary {
            revision: view.revision()?.0,
            // A data directory has every change, unlike a backup.
            time: options.now,
            accounts: totals.accounts,
            groups: 0,
            digest: view.digest_text()?,
        })
    })?;
    Ok(BackupRestoreSummary {
        noncanonical: totals.unreachable,
        ..restored
    })
}

fn is_same_file(one: &Path, other: &Path) -> bool {
    let file_id = |path| {
        fs::metadata(path)
            .map(|metadata| (metadata.dev(), metadata.ino()))
            .ok()
    };
    file_id(one).is_some_and(|one| file_id(other) == Some(one))
}

/// Number and total size of the accounts in a data directory of format version 1.
#[derive(Debug, Default)]
struct FormatV1AccountTotals {
    accounts: u64,
    /// Total size of the rows of all accounts in format version 1, in bytes.
    bytes: u64,
    /// The accounts that a lookup by username will not find after the restore.
    unreachable: Vec<NonCanonicalAccount>,
}

/// Validates and counts all accounts of format version 1, before anything is written. Returns a
/// fault if one is damaged, or if two have the same username.
fn check(rows: &impl StateTableReader) -> Result<FormatV1AccountTotals, Fault> {
    let mut totals = FormatV1AccountTotals::default();
    let mut ids_by_username = HashMap::new();
    // The callback returns whether the scan continues.
    rows.scan(&ACCOUNTS, None, |key, row| {
        let (object, _) = parse_account(key, row)?;
        let username = object.username();
        if let Some(one) = ids_by_username.insert(username.to_owned(), object.id) {
            let other = object.id;
            let why = format!("{one} and {other} have the same username, `{username}`");
            return Err(Fault::new("comparing login names", why));
        }
        let is_canonical = Username::parse(username).is_ok_and(|name| name.as_str() == username);
        if !is_canonical {
            totals.unreachable.push(NonCanonicalAccount {
                id: object.id,
                login_name: username.to_owned(),
            });
        }
        totals.accounts += 1;
        totals.bytes += (key.len() + row.len()) as u64;
        Ok(true)
    })?;
    Ok(totals)
}

/// Stores all accounts of format version 1 in the new state, with the clock and the log position of
/// the old state.
fn copy(
    rows: &impl StateTableReader,
    last: RaftLogPosition,
    changes: &mut StateWriteBatch<'_, '_>,
) -> Result<(), Fault> {
    rows.scan(&ACCOUNTS, None, |key, row| {
        let (object, verifier) = parse_account(key, row)?;
        let id = object.id;
        let unique_keys: Vec<_> = object
            .unique_keys(Schema::builtin())
            .map(|(key, _)| key)
            .collect();
        changes.record(&StateChangeEvent::ObjectStored(object))?;
        for key in unique_keys {
            changes.record(&StateChangeEvent::UniqueValueAssigned { key, holder: id })?;
        }
        if let Some(verifier) = verifier {
            changes.record(&StateChangeEvent::VerifierStored { id, verifier })?;
        }
        Ok(true)
    })?;
    let now = Time(rows.number(CLOCK)?);
    changes.record(&StateChangeEvent::ClockSet { now })?;
    // The outcomes of old requests are not copied, so their retries must be rejected as expired.
    changes.record(&StateChangeEvent::TimedRequestsFloorRaised { floor: now })?;
    changes.begin_history(Revision(last.index));
    for setting in
        SettingChange::for_existing_directory(FeatureLevel::BASE, FeatureLevel::SUPPORTED)
    {
        changes.record(&StateChangeEvent::SettingChanged(setting))?;
    }
    let membership = rows.value(MEMBERSHIP, |bytes| Ok(bytes.to_vec()))?;
    let server_id_max = rows.number(SERVER_ID_MAX)?;
    changes.membership(
        last,
        &membership.unwrap_or_default(),
        server_id_max,
        FeatureLevel::SUPPORTED,
    )
}

/// Converts a row of format version 1 into an account and its password hash.
fn parse_account(key: &[u8], row: &[u8]) -> Result<(DirectoryObject, Option<StoredHash>), Fault> {
    const READING: &str = "reading an account";
    let row = FormatV1Account::decode(row).or_fault(READING)?;
    if row.id != key {
        return Err(Fault::new(READING, "it does not match its ID"));
    }
    let id = key.try_into().map(ObjectId::from_bytes).or_fault(READING)?;
    let reading = || format!("{READING}, {id}");
    let verifier = match row.verifier.as_str() {
        "" => None,
        text => Some(StoredHash::parse(text).or_fault(reading())?),
    };
    let object = DirectoryObject {
        id,
        kind: ObjectKind::User,
        created: change_metadata(row.created).or_fault(reading())?,
        changed: change_metadata(row.changed).or_fault(reading())?,
        version: Revision(row.version),
        password_version: verifier.as_ref().map(|_| Revision(row.verifier_version)),
        is_vouched: None,
        attributes: [
            (LOGIN_NAME, vec![AttributeValue::Text(row.login_name)]),
            (REAL_NAME, vec![AttributeValue::Text(row.real_name)]),
        ]
        .into(),
    };
    // Usernames and full names of format version 1 are kept even if the current validation would
    // refuse them. Only their lengths are checked.
    match object.violation(Schema::builtin()) {
        None => Ok((object, verifier)),
        Some((attribute, violation)) => {
            let attribute = Schema::builtin().name(attribute);
            Err(Fault::new(reading(), format!("{attribute}: {violation}")))
        }
    }
}

/// Converts the time of a change. The author of the change is unknown, because format version 1
/// does not store it.
fn change_metadata(
    message: Option<FormatV1ChangeMetadata>,
) -> Result<ChangeMetadata, InvalidClientAddress> {
    let FormatV1ChangeMetadata { time_ms, client } = message.unwrap_or_default();
    Ok(ChangeMetadata {
        time: Time(time_ms),
        client: ClientAddress::parse(&client)?,
        actor: ChangeAuthor::Unauthenticated,
    })
}

#[cfg(test)]
mod tests;
