//! Stored history: records of changes by revision, and an index that finds the changes of other
//! objects that concern an object. Such a change is a *mention* of that object.
//!
//! The history keeps only the records after its *floor* (`CHANGES_FLOOR`), the revision up to which
//! all records were deleted. To *redact* a record is to remove an object's names and values.

use std::collections::BTreeMap;

use prost::Message as _;
use quorid_directory::{
    AttributeNumber, AttributeValuesChange, ChangeRecord, ChangedGroup, ClosedApp, DirectoryRecord,
    DirectoryWideChange, GroupMemberChange, HistoryRecord, HistoryRecordSummary, ObjectId,
    ObjectStamps, PasswordEffect, Revision, SettingDiff,
};
use quorid_storage::{
    Fault, IntoStorageFault as _, StateReadView, StateTable, StateTableReader, TableWriteBatch,
};

use super::{redaction, tombstone};
use crate::{
    codec::{ProtobufFieldCodec, load, stored_oneof, stored_struct},
    engine::single_values::{CHANGES_BYTES, CHANGES_FLOOR, applied_revision},
    field::{ensure_valid, inconsistent, missing, object_id},
    model::object,
    proto,
    scan::{first_rows, first_with_prefix},
    table,
    typed_table::{Table, row_bytes},
};

/// Table of the history: records of changes. Key: revision (8 bytes, big-endian). Value:
/// `ChangeRecord`, for a change of an object or of the directory as a whole.
pub(crate) const TABLE: Table<Revision, HistoryRecord> =
    Table::new(13, "changes", decode, check_row).with_check(check_whole);

/// Index of mentions: for each object, the changes of other objects that concern it, and its own
/// deletion. Key: object id (16 bytes) and `u64::MAX` minus the revision of the change (8 bytes,
/// big-endian), so that the newest change is first. Value: empty. The other changes of an object
/// are found by its version, which is the revision of the latest one.
pub(crate) const MENTIONS: StateTable = StateTable {
    check_whole: check_mentions,
    is_scattered: true,
    ..table(14, "mentions", check_mention)
};

fn check_row(_: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    decode_revision(key)?;
    decode(value)?;
    Ok(())
}

/// Checks a row of the index `mentions`, which lists the changes that concern an object: the change
/// exists and concerns this object. A snapshot loads the changes first.
fn check_mention(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    let (id, revision) = decode_mention(key)?;
    let record = TABLE.get(batch, &revision)?;
    let mentions = record.is_some_and(|record| record.mentions().any(|mentioned| mentioned == id));
    let why = "a change is listed for an object that it does not concern";
    ensure_valid(mentions && value.is_empty(), why)
}

fn check_whole(view: &StateReadView) -> Result<(), Fault> {
    let floor = Revision(view.number(CHANGES_FLOOR)?);
    check_floor_and_size(view, floor)?;
    check_last_changes(view, floor)
}

/// Checks that all records are after the floor, and that their sizes add up to the stored total.
fn check_floor_and_size(view: &StateReadView, floor: Revision) -> Result<(), Fault> {
    let mut bytes = 0;
    let mut first = None;
    view.scan(&TABLE.raw, None, |key, record| {
        let revision = decode_revision(key)?;
        first.get_or_insert(revision);
        bytes += decode(record)?.bytes();
        Ok(true)
    })?;
    if first.is_some_and(|first| first <= floor) {
        return inconsistent(format!(
            "there are changes of revision {floor} or earlier, which should have been deleted"
        ));
    }
    let counted = view.number(CHANGES_BYTES)?;
    if bytes != counted {
        return inconsistent(format!(
            "the changes have {bytes} bytes, but the stored total is {counted}"
        ));
    }
    Ok(())
}

/// Checks that the last change of each object, existing or deleted, has a record if it is after the
/// floor.
fn check_last_changes(view: &StateReadView, floor: Revision) -> Result<(), Fault> {
    let mut unrecorded = None;
    // Sets `unrecorded` if the record is missing, and returns whether the scan should continue.
    let mut check_recorded = |id: ObjectId, revision: Revision| -> Result<bool, Fault> {
        if revision > floor {
            let record = object_record(view, revision)?;
            if !record.is_some_and(|record| record.changed(&id)) {
                unrecorded = Some(id);
            }
        }
        Ok(unrecorded.is_none())
    };
    view.scan(&object::TABLE.raw, None, |_, object| {
        let object = object::decode(object)?;
        check_recorded(object.id, object.version)
    })?;
    tombstone::scan(view, None, |tombstone, _| {
        check_recorded(tombstone.object.id, tombstone.revision)
    })?;
    match unrecorded {
        Some(id) => inconsistent(format!("the last change of {id} is missing")),
        None => Ok(()),
    }
}

/// Checks that the index `mentions` has one row for each pair of a change and another object that
/// it concerns. `check_mention` has checked that each row belongs to a change.
fn check_mentions(view: &StateReadView) -> Result<(), Fault> {
    let mentions = TABLE.sum(view, |record| record.mentions().count() as u64)?;
    let rows = view.count(&MENTIONS)?;
    if mentions != rows {
        return inconsistent(format!(
            "changes mention {mentions} objects, but the index of mentions has {rows} rows"
        ));
    }
    Ok(())
}

/// The stored record at this revision, if it is a change of an object. A record that still waits
/// for its redaction is returned as it is stored.
pub(crate) fn object_record(
    rows: &impl StateTableReader,
    revision: Revision,
) -> Result<Option<ChangeRecord>, Fault> {
    let record = TABLE.get(rows, &revision)?;
    Ok(record.and_then(HistoryRecord::into_object))
}

/// The revision of the last change at or before the revision `until`.
pub(crate) fn last_until(
    rows: &impl StateTableReader,
    until: Revision,
) -> Result<Option<Revision>, Fault> {
    // Tables are read forwards only, so a binary search finds the last row. The result is always in
    // `lower..=upper`. `lower` is the latest change found so far, or 0, which no change has.
    let mut lower = 0;
    let mut upper = until.0;
    while lower < upper {
        let middle = lower + (upper - lower) / 2;
        let decode = |key: &[u8], _: &[u8]| decode_revision(key);
        match first_rows(rows, &TABLE.raw, Some(&middle.to_be_bytes()), 1, decode)?.pop() {
            Some(Revision(next)) if next <= upper => lower = next,
            // There is no change after `middle` up to `upper`.
            Some(_) | None => upper = middle,
        }
    }
    Ok((lower > 0).then_some(Revision(lower)))
}

/// The revision of the last change in `local`, if the history of `other` covers that revision but
/// does not contain this change. The two histories have then diverged.
pub(crate) fn last_missing_in(
    local: &StateReadView,
    other: &StateReadView,
) -> Result<Option<Revision>, Fault> {
    // If `local` has no change, `last` is 0, which is never above the floor of `other`.
    let last = last_until(local, applied_revision(local)?)?.unwrap_or(Revision(0));
    // `other` proves nothing about a revision that it has already deleted, or not yet applied.
    if last <= Revision(other.number(CHANGES_FLOOR)?) || last > applied_revision(other)? {
        return Ok(None);
    }
    // Only the time and the object are compared, because a purge on one side may have removed the
    // names and values from the record.
    let time_and_object = |view: &StateReadView| -> Result<_, Fault> {
        let record = TABLE.get(view, &last)?;
        Ok(record.map(|record| (record.stamp().time, record.object().map(|object| object.id))))
    };
    Ok((time_and_object(local)? != time_and_object(other)?).then_some(last))
}

/// Calls `row` for each record of a change after the revision `after`, in the order of revisions,
/// until `row` returns false. A record that still waits for its redaction is passed as redacted.
pub(crate) fn scan(
    rows: &impl StateTableReader,
    after: Revision,
    mut row: impl FnMut(Revision, HistoryRecord) -> Result<bool, Fault>,
) -> Result<(), Fault> {
    rows.scan(&TABLE.raw, Some(&after.0.to_be_bytes()), |key, record| {
        let revision = decode_revision(key)?;
        row(revision, redaction::apply_deferred(rows, decode(record)?)?)
    })
}

/// Revisions of changes of other objects that concern this object, such as a change of a group that
/// has it as a member. The newest revision is first. Begins before the revision `before`, and
/// returns at most `limit`.
pub(crate) fn mentions(
    rows: &impl StateTableReader,
    id: &ObjectId,
    before: Option<Revision>,
    limit: usize,
) -> Result<Vec<Revision>, Fault> {
    // The keys sort the newest change first, so earlier revisions come after the key of `before`.
    let after = before.map(|before| mention_key(id, before));
    let after = after.as_deref();
    let revision = |key: &[u8], _: &[u8]| Ok(decode_mention(key)?.1);
    first_with_prefix(rows, &MENTIONS, id.as_bytes(), after, limit, revision)
}

/// The oldest records of changes in the history, at most `limit`.
pub(crate) fn oldest(
    rows: &impl StateTableReader,
    limit: usize,
) -> Result<Vec<HistoryRecordSummary>, Fault> {
    first_rows(rows, &TABLE.raw, Some(&[0; 8]), limit, |key, value| {
        let revision = decode_revision(key)?;
        let record = decode(value)?;
        Ok(HistoryRecordSummary {
            revision,
            time: record.stamp().time,
            bytes: record.bytes(),
        })
    })
}

pub(crate) fn put(
    batch: &mut TableWriteBatch<'_>,
    revision: Revision,
    record: &HistoryRecord,
) -> Result<(), Fault> {
    for id in record.mentions() {
        batch.insert(&MENTIONS, &mention_key(&id, revision), &[])?;
    }
    TABLE.put(batch, &revision, record)
}

/// Deletes the record of a change from the history. Returns its size in bytes.
pub(crate) fn remove(batch: &mut TableWriteBatch<'_>, revision: Revision) -> Result<u64, Fault> {
    let record = TABLE.get(batch, &revision)?;
    let record = record.ok_or_else(|| missing("change"))?;
    for id in record.mentions() {
        batch.remove(&MENTIONS, &mention_key(&id, revision))?;
    }
    TABLE.remove(batch, &revision)?;
    Ok(record.bytes())
}

/// Removes all names and values of an object from the record of a change. With `keeps_permissions`,
/// a group's record keeps what the group gave access to. Returns by how many bytes the record
/// shrinks.
pub(crate) fn redact(
    batch: &mut TableWriteBatch<'_>,
    revision: Revision,
    keeps_permissions: bool,
) -> Result<u64, Fault> {
    let record = object_record(batch, revision)?.ok_or_else(|| missing("change of an object"))?;
    let redacted = HistoryRecord::Object(record.redacted(keeps_permissions));
    TABLE.put(batch, &revision, &redacted)?;
    Ok(record.bytes().saturating_sub(redacted.bytes()))
}

pub(crate) fn decode_revision(key: &[u8]) -> Result<Revision, Fault> {
    let key = key.try_into().map(u64::from_be_bytes);
    key.map(Revision).or_fault("reading a stored revision")
}

fn mention_key(id: &ObjectId, revision: Revision) -> Vec<u8> {
    let inverted = u64::MAX - revision.0;
    [id.as_bytes().as_slice(), &inverted.to_be_bytes()].concat()
}

fn decode_mention(key: &[u8]) -> Result<(ObjectId, Revision), Fault> {
    let (id, inverted) = key.split_at_checked(16).unwrap_or_default();
    let Revision(inverted) = decode_revision(inverted)?;
    Ok((object_id(id)?, Revision(u64::MAX - inverted)))
}

pub(crate) fn encode(recorded: &HistoryRecord) -> Vec<u8> {
    match recorded {
        HistoryRecord::Object(record) => object_message(record),
        HistoryRecord::Directory(record) => proto::ChangeRecord {
            stamp: record.stamp.store(),
            directory: record.change.store(),
            ..proto::ChangeRecord::default()
        },
    }
    .encode_to_vec()
}

/// Converts the record of an object's change to its stored protobuf message.
fn object_message(record: &ChangeRecord) -> proto::ChangeRecord {
    let origin = record.origin.as_deref();
    let attributes = record.attributes.iter();
    let attributes = attributes.map(|(number, change)| proto::ValuesChange {
        number: number.0,
        before: change.before.store(),
        after: change.after.store(),
    });
    proto::ChangeRecord {
        stamp: record.stamp.store(),
        done: record.change_kind.store(),
        id: record.id.store(),
        kind: record.kind.store(),
        name: record.name.store(),
        previous: record.previous.store(),
        attributes: attributes.collect(),
        password: record.password.store(),
        members: record.members.store(),
        ends: record.ends.store(),
        reason: record.reason.store(),
        groups: record.groups.store(),
        closed_apps: record.closed_apps.store(),
        created: origin.map(|origin| origin.created.store()),
        changed: origin.map(|origin| origin.changed.store()),
        last_members: record
            .last_members
            .as_ref()
            .map(|members| proto::LastMembers {
                members: members.store(),
            }),
        reverts: record.reverts.store(),
        was_vouched: record.was_vouched,
        directory: None,
        tokens: record.tokens.store(),
    }
}

pub(crate) fn decode(bytes: &[u8]) -> Result<HistoryRecord, Fault> {
    let message = proto::ChangeRecord::decode(bytes).or_fault("reading a stored change")?;
    let stamp = load(message.stamp)?;
    // One message stores both kinds of record. Only a directory-wide change sets `directory`.
    if let Some(change) = message.directory {
        let change = load(change)?;
        let record = DirectoryRecord { stamp, change };
        return Ok(HistoryRecord::Directory(record));
    }
    let mut attributes = BTreeMap::new();
    for attribute in message.attributes {
        let before = load(attribute.before)?;
        let after = load(attribute.after)?;
        let change = AttributeValuesChange { before, after };
        attributes.insert(AttributeNumber(attribute.number), change);
    }
    Ok(HistoryRecord::Object(ChangeRecord {
        stamp,
        change_kind: load(message.done)?,
        id: load(message.id)?,
        kind: load(message.kind)?,
        name: message.name,
        previous: load(message.previous)?,
        attributes,
        password: load(message.password)?,
        members: load(message.members)?,
        ends: load(message.ends)?,
        reason: message.reason,
        groups: load(message.groups)?,
        closed_apps: load(message.closed_apps)?,
        tokens: load(message.tokens)?,
        // Only a deletion has these stamps. If just one is stored, loading the other fails.
        origin: match (message.created, message.changed) {
            (None, None) => None,
            (created, changed) => Some(Box::new(ObjectStamps {
                created: load(created)?,
                changed: load(changed)?,
            })),
        },
        last_members: message
            .last_members
            .map(|last| load(last.members))
            .transpose()?,
        reverts: load(message.reverts)?,
        was_vouched: message.was_vouched,
    }))
}

stored_oneof! {
    DirectoryWideChange as directory_change::Change in DirectoryChange.change, required as "change.directory" {
        Settings(records) => Settings(proto::SettingRecords { records }),
        AttributeDefined(attribute) => AttributeDefined(attribute),
        LevelRaised { before, after } => LevelRaised(proto::LevelRecord { before, after }),
        NameFreed { owner } => NameFreed(owner),
        Revoked(revocation) => Revoked(revocation),
        Restored(restore) => Restored(restore),
        SsoConfigured { issuer, keys, settings } => SsoConfigured(proto::SsoRecord { issuer, keys, settings }),
    }
}

row_bytes! { HistoryRecord: |record| encode(record); }

stored_struct! { SettingDiff as SettingRecord { setting, before, after } }

stored_struct! { GroupMemberChange as MemberChange { kind, member, added } }

stored_struct! { ChangedGroup as GroupLeft { group, previous, joined_by_rule } }

stored_struct! { ClosedApp as ClosedApp { app, previous, before } }

impl ProtobufFieldCodec<Option<proto::PasswordRecord>> for PasswordEffect {
    fn store(&self) -> Option<proto::PasswordRecord> {
        use proto::password_record::Password as Stored;
        let password = Some(match self {
            Self::Kept => return None,
            Self::Set { before } => Stored::Set(before.store()),
            Self::Removed { before } => Stored::Removed(before.store()),
        });
        Some(proto::PasswordRecord { password })
    }

    fn load(message: Option<proto::PasswordRecord>) -> Result<Self, Fault> {
        use proto::password_record::Password as Stored;
        Ok(match message.and_then(|message| message.password) {
            None => Self::Kept,
            Some(Stored::Set(before)) => Self::Set {
                before: load(before)?,
            },
            Some(Stored::Removed(before)) => Self::Removed {
                before: load(before)?,
            },
        })
    }
}
