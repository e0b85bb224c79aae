//! Staged changes of groups, and their members. `member.rs` combines them with the stored
//! memberships.
//!
//! A change of very many members is too large for one command. So several commands *stage* the
//! members here, where they have no effect. Once a command commits the change, they override the
//! stored memberships, until later commands have moved them there.

use prost::Message as _;
use quorid_directory::{
    GroupMemberChange, ObjectId, ObjectKind, StagedChange, StagedChangeCommit, StagedChangeId,
    StagedChangePhase, StagedChangeStep,
};
use quorid_storage::{Fault, IntoStorageFault as _, StateTable, StateTableReader, TableWriteBatch};

use crate::{
    codec::{ProtobufFieldCodec, encode_as, load, stored, stored_oneof, stored_struct},
    field::{ensure_valid, invalid_row, missing, object_id},
    model::object,
    proto,
    scan::first_with_prefix,
    table,
    typed_table::{Table, row_bytes},
};

/// Staged changes. Key: id of the change (8 bytes, big-endian). Value: `StagedChange`. Usually the
/// table is empty.
pub(crate) const TABLE: Table<StagedChangeId, StagedChange> =
    Table::new(24, "staged_changes", decode, check_row);

/// Members of staged changes. Key: id of the change (8 bytes, big-endian), kind of the account (1
/// byte, see `ObjectKind::byte`) and its id (16 bytes). Value: 1 if the account is added, 0 if it
/// is removed (1 byte).
pub(crate) const MEMBERS: StateTable = table(25, "staged_members", check_member);

const CHANGE_KEY_BYTES: usize = size_of::<u64>();

/// Checks that a committed change has a group that exists, and that no earlier row is committed for
/// the same group.
fn check_row(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    let change = decode(value)?;
    if key != change_key(change.id) {
        return invalid_row("a staged change is stored under another id");
    }
    if change.phase != StagedChangePhase::Committed {
        return Ok(());
    }
    let kind = object::find(batch, &change.group)?.map(|group| group.kind);
    let has_second_change = committed(batch)?
        .iter()
        .any(|other| other.group == change.group && other.id != change.id);
    let is_valid = kind == Some(ObjectKind::Group) && !has_second_change;
    let why = "the group of a committed change does not exist, or has two committed changes";
    ensure_valid(is_valid, why)
}

/// Checks that a staged member is an existing account, and that its change exists. A snapshot loads
/// both first.
fn check_member(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    let GroupMemberChange { kind, member, .. } = decode_member(key, value)?;
    let change_key = key.get(..CHANGE_KEY_BYTES).unwrap_or_default();
    let is_valid = kind.is_account()
        && object::find(batch, &member)?.is_some_and(|object| object.kind == kind)
        && batch.get(&TABLE.raw, change_key, |_| Ok(()))?.is_some();
    let why = "a staged member names a change or an account that does not exist";
    ensure_valid(is_valid, why)
}

/// The staged changes whose members override the stored memberships.
pub(crate) fn committed(rows: &impl StateTableReader) -> Result<Vec<StagedChange>, Fault> {
    let mut changes = TABLE.all(rows)?;
    changes.retain(|change| change.phase == StagedChangePhase::Committed);
    Ok(changes)
}

/// Whether a staged change adds or removes this account; `None` if it does neither.
pub(crate) fn member(
    rows: &impl StateTableReader,
    change: StagedChangeId,
    kind: ObjectKind,
    member: &ObjectId,
) -> Result<Option<GroupMemberChange>, Fault> {
    let key = member_key(change, kind, member);
    rows.get(&MEMBERS, &key, |value| decode_member(&key, value))
}

/// At most `limit` members of a staged change, in the order of kind and id. Begins after the member
/// `after`.
pub(crate) fn members(
    rows: &impl StateTableReader,
    change: StagedChangeId,
    after: Option<(ObjectKind, ObjectId)>,
    limit: usize,
) -> Result<Vec<GroupMemberChange>, Fault> {
    let prefix = change_key(change);
    let after = after.map(|(kind, member)| member_key(change, kind, &member));
    let after = after.as_deref();
    first_with_prefix(rows, &MEMBERS, &prefix, after, limit, decode_member)
}

pub(crate) fn put_member(
    batch: &mut TableWriteBatch<'_>,
    change: StagedChangeId,
    member: &GroupMemberChange,
) -> Result<(), Fault> {
    let key = member_key(change, member.kind, &member.member);
    batch.insert(&MEMBERS, &key, &[u8::from(member.added)])
}

pub(crate) fn remove_member(
    batch: &mut TableWriteBatch<'_>,
    change: StagedChangeId,
    member: &GroupMemberChange,
) -> Result<(), Fault> {
    batch.remove(&MEMBERS, &member_key(change, member.kind, &member.member))
}

fn change_key(change: StagedChangeId) -> [u8; CHANGE_KEY_BYTES] {
    change.0.to_be_bytes()
}

fn member_key(change: StagedChangeId, kind: ObjectKind, member: &ObjectId) -> Vec<u8> {
    [&change_key(change)[..], &[kind.byte()], member.as_bytes()].concat()
}

fn decode(bytes: &[u8]) -> Result<StagedChange, Fault> {
    load(proto::StagedChange::decode(bytes).or_fault("reading a staged change")?)
}

/// Decodes a row of [`MEMBERS`], without the id of the change.
fn decode_member(key: &[u8], value: &[u8]) -> Result<GroupMemberChange, Fault> {
    let kind_and_member = key.get(CHANGE_KEY_BYTES..);
    let (Some([kind, member @ ..]), [0 | 1]) = (kind_and_member, value) else {
        return Err(missing("staged member"));
    };
    Ok(GroupMemberChange {
        kind: ObjectKind::from_byte(*kind).ok_or_else(|| missing("kind of a staged member"))?,
        member: object_id(member)?,
        added: value == [1],
    })
}

row_bytes! {
    StagedChangeId: |id| change_key(*id);
    StagedChange: |change| encode_as::<proto::StagedChange>(change);
}

stored! { StagedChangeId as u64: |id| id.0, |field| Ok(Self(field)); }

stored_struct! { StagedChange as StagedChange { id, group, stamp, phase } }

stored_oneof! {
    StagedChangePhase as staged_change::Phase, required as "staged_change.phase" {
        Open { steps } => Open(steps),
        Committed => Committed(proto::Nothing {}),
        Abandoned => Abandoned(proto::Nothing {}),
    }
}

stored_struct! { StagedChangeStep as StagedStep, required as "step" { change, group, earlier_steps } }

stored_struct! { StagedChangeCommit as CommitStaged { step, creates_group, expected_version, edits, subgroups, fingerprint } }
