//! Table of single values in the directory's state, such as counters and settings. Most are a
//! number of 8 bytes, big-endian. The store also keeps the log position and the cluster membership
//! in this table.

use std::time::Duration;

use prost::Message as _;
use quorid_directory::{
    DirectoryLimit, DirectorySetting, FeatureLevel, Restore, Revision, SettingChange, SweepCursor,
};
use quorid_storage::{
    Fault, IntoStorageFault as _, StateReadView, StateTable, StateTableReader, TableDigestCoverage,
    TableKeyValueTypes, TableWriteBatch,
};

use crate::{
    codec::{ProtobufFieldCodec, encode_as, stored_struct},
    field::inconsistent,
    proto,
};

/// The directory's replicated clock: time of the latest executed command, in Unix ms.
pub(crate) const CLOCK: &str = "clock";
/// The revision up to which all records of changes were deleted.
pub(crate) const CHANGES_FLOOR: &str = "changes_floor";
/// Approximate total size of the stored records of changes, in bytes. All servers compute the same
/// number.
pub(crate) const CHANGES_BYTES: &str = "changes_bytes";
/// The smallest POSIX user or group number that the directory may assign next; 0 before the first
/// assignment.
pub(crate) const NEXT_NUMBER: &str = "next_number";
/// Time up to which outcomes of commands may have been deleted, in Unix ms. Applies to request ids
/// that are UUIDs of version 7.
pub(crate) const TIMED_REQUESTS_FLOOR: &str = "timed_requests_floor";
/// Revision at which an admin last replaced the keys of single sign-on.
pub(crate) const LOGIN_EPOCH: &str = "login_epoch";
/// Progress of the *sweep*, in which the leader visits accounts to find logins that a change has
/// made stale: a `SweepCursor`.
const SWEEP_CURSOR: &str = "sweep_cursor";
/// The feature level of the directory. The first cluster membership in the log sets it.
pub(crate) const LEVEL: &str = "level";
/// The highest server id that any cluster member has or had.
pub(crate) const SERVER_ID_MAX: &str = "server_id_max";

/// Name of the row with the skipped ranges of revisions, one for each time that the directory was
/// restored from a copy. A range is stored as the last revision before it and the first revision
/// after it, 16 bytes, big-endian.
const SKIPPED_REVISIONS: &str = "revisions_left_out";
/// The restores from a backup: `Restores`.
const RESTORES: &str = "restores";

/// Single values of the directory's state, such as counters and settings. Key: name. Value: bytes,
/// mostly a number.
pub(crate) const TABLE: StateTable = StateTable {
    number: 1,
    name: "meta",
    shape: TableKeyValueTypes::TextToBytes,
    is_scattered: false,
    digested: TableDigestCoverage::Numbers {
        always: &[
            CLOCK,
            NEXT_NUMBER,
            LEVEL,
            CHANGES_FLOOR,
            CHANGES_BYTES,
            DirectorySetting::History.stored_name(),
            DirectorySetting::HistoryBytes.stored_name(),
            DirectorySetting::Tombstones.stored_name(),
            DirectorySetting::ReservedNames.stored_name(),
        ],
        // The digest omits these while they are 0, so that it equals the digest of earlier
        // versions, which do not have them.
        once_set: &[
            DirectorySetting::Lockout.stored_name(),
            DirectorySetting::LockoutFailures.stored_name(),
            DirectorySetting::SessionIdle.stored_name(),
            DirectorySetting::SessionLifetime.stored_name(),
            DirectorySetting::RememberedDevices.stored_name(),
            DirectorySetting::FreshLogin.stored_name(),
            DirectorySetting::RolesNeedSecondFactor.stored_name(),
            DirectorySetting::RolesNeedFreshLogin.stored_name(),
            DirectorySetting::VisibleAttributes.stored_name(),
            DirectorySetting::Confirmations.stored_name(),
            DirectorySetting::EverybodyNeedsSecondFactor.stored_name(),
            DirectorySetting::AccessTokenLimit.stored_name(),
            DirectorySetting::RefreshTokenLimit.stored_name(),
            DirectorySetting::DormantAfter.stored_name(),
            DirectorySetting::DormantLimit.stored_name(),
            DirectorySetting::ReadLease.stored_name(),
            DirectorySetting::LogArchive.stored_name(),
            DirectorySetting::Events.stored_name(),
            DirectorySetting::EventsBytes.stored_name(),
            TIMED_REQUESTS_FLOOR,
            LOGIN_EPOCH,
        ],
    },
    check_row: |_, _, _| Ok(()),
    check_whole,
};

/// The index of the last log entry that a view includes; 0 if it includes none.
pub(crate) fn applied_revision(view: &StateReadView) -> Result<Revision, Fault> {
    Ok(Revision(view.applied()?.map_or(0, |at| at.index)))
}

/// The feature level of the directory. A state without a cluster membership, as in tests, has the
/// highest level.
pub(crate) fn level(rows: &impl StateTableReader) -> Result<FeatureLevel, Fault> {
    Ok(match rows.number(LEVEL)? {
        0 => FeatureLevel::default(),
        level => FeatureLevel(u32::try_from(level).or_fault("reading the feature level")?),
    })
}

/// Checks that the single values can be decoded, and that the settings and the next POSIX number
/// are in range.
fn check_whole(view: &StateReadView) -> Result<(), Fault> {
    // The results are discarded: reading a value checks that it is well-formed.
    for name in [
        CLOCK,
        NEXT_NUMBER,
        CHANGES_FLOOR,
        CHANGES_BYTES,
        SERVER_ID_MAX,
        TIMED_REQUESTS_FLOOR,
        LOGIN_EPOCH,
    ] {
        view.number(name)?;
    }
    for setting in DirectorySetting::ALL {
        // The constructor rejects a value that is out of range.
        SettingChange::new(setting, self::setting(view, setting)?).or_fault("reading the state")?;
    }
    level(view)?;
    skipped_revisions(view)?;
    restores(view)?;
    sweep_cursor(view)?;
    let next = view.number(NEXT_NUMBER)?;
    if next > DirectoryLimit::Numbers.max() as u64 + 1 {
        return inconsistent(format!(
            "the POSIX ID counter is at {next}, above its maximum"
        ));
    }
    Ok(())
}

/// The value of a replicated setting of the directory, if one is stored. The row has the value
/// plus 1, and 0 means that no value is set.
pub(crate) fn setting(
    rows: &impl StateTableReader,
    setting: DirectorySetting,
) -> Result<Option<u64>, Fault> {
    let stored = rows.number(setting.stored_name())?;
    Ok(stored.checked_sub(1))
}

/// The duration of read leases; `None` if the setting has never been stored. Resetting a setting
/// does not remove its row, so the result is then the default.
pub(crate) fn read_lease(rows: &impl StateTableReader) -> Result<Option<Duration>, Fault> {
    let lease = DirectorySetting::ReadLease;
    // `setting` reads a missing row like a reset one, so first test whether the row exists.
    if rows.value(lease.stored_name(), |_| Ok(()))?.is_none() {
        return Ok(None);
    }
    let length_ms = setting(rows, lease)?.unwrap_or(lease.default_value());
    Ok(Some(Duration::from_millis(length_ms)))
}

/// Stores the new value plus 1, or 0 for a reset, as [`setting`] reads it.
pub(crate) fn put_setting(
    batch: &mut TableWriteBatch<'_>,
    change: &SettingChange,
) -> Result<(), Fault> {
    let stored = change.value().map_or(0, |value| value + 1);
    batch.set_number(change.setting().stored_name(), stored)
}

/// Appends the range between `after` and `before`, both excluded, to [`SKIPPED_REVISIONS`].
pub(crate) fn add_skipped_revisions(
    batch: &mut TableWriteBatch<'_>,
    after: Revision,
    before: Revision,
) -> Result<(), Fault> {
    let mut all = skipped_revisions(batch)?;
    all.push((after, before));
    let bounds = all.iter().flat_map(|(after, before)| [after.0, before.0]);
    let bytes: Vec<u8> = bounds.flat_map(u64::to_be_bytes).collect();
    batch.set_value(SKIPPED_REVISIONS, &bytes)
}

/// Ranges of revisions that were skipped when the directory was restored from a copy. A range is
/// given as the last revision before it and the first revision after it.
pub(crate) fn skipped_revisions(
    rows: &impl StateTableReader,
) -> Result<Vec<(Revision, Revision)>, Fault> {
    let all = rows.value(SKIPPED_REVISIONS, |bytes| {
        let (ranges, rest) = bytes.as_chunks::<16>();
        if !rest.is_empty() {
            return inconsistent("the list of skipped revisions is incomplete");
        }
        let decode = |range: &[u8; 16]| {
            let bounds = u128::from_be_bytes(*range);
            let after = Revision((bounds >> 64) as u64);
            let before = Revision(bounds as u64);
            (after, before)
        };
        Ok(ranges.iter().map(decode).collect())
    })?;
    Ok(all.unwrap_or_default())
}

pub(crate) fn restores(rows: &impl StateTableReader) -> Result<Vec<Restore>, Fault> {
    let all = rows.value(RESTORES, |bytes| {
        let message = proto::Restores::decode(bytes).or_fault("reading the restores")?;
        Vec::load(message.restores)
    })?;
    Ok(all.unwrap_or_default())
}

pub(crate) fn add_restore(batch: &mut TableWriteBatch<'_>, restore: Restore) -> Result<(), Fault> {
    let mut all = restores(batch)?;
    all.push(restore);
    let restores = all.store();
    batch.set_value(RESTORES, &proto::Restores { restores }.encode_to_vec())
}

pub(crate) fn sweep_cursor(rows: &impl StateTableReader) -> Result<Option<SweepCursor>, Fault> {
    rows.value(SWEEP_CURSOR, |bytes| {
        SweepCursor::load(proto::SweepCursor::decode(bytes).or_fault("reading the state")?)
    })
}

pub(crate) fn put_sweep_cursor(
    batch: &mut TableWriteBatch<'_>,
    cursor: &SweepCursor,
) -> Result<(), Fault> {
    batch.set_value(SWEEP_CURSOR, &encode_as::<proto::SweepCursor>(cursor))
}

stored_struct! { SweepCursor as SweepCursor { revision, passes, account, last_pass_end as passed_ms } }
stored_struct! { Restore as Restore { revision, lost_since as lost_since_ms, time as time_ms, is_drill } }
