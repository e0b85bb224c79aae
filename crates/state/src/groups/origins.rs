//! Table of the origins of memberships. An *origin* is a reason why a member is in a group: a
//! manual change, the rule of the group, an identity provider or a source. A membership may have
//! several.

use quorid_directory::{GroupMembership, ObjectId, Origin, SourceMembers};
use quorid_storage::{Fault, IntoStorageFault as _, StateTable, StateTableReader, TableWriteBatch};

use crate::{
    codec::{ProtobufFieldCodec, stored_struct},
    field::ensure_valid,
    proto, table,
};

/// Key: group id and member id (16 bytes each). Value: the origins in UTF-8, one per line. A
/// membership without a row is manual.
pub(crate) const TABLE: StateTable = table(45, "membership_origins", check_row);

fn check_row(_: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    let is_valid = key.len() == 32 && !decode(value)?.is_empty();
    ensure_valid(is_valid, "the origins of a membership are malformed")
}

pub(crate) fn find(
    rows: &impl StateTableReader,
    group: &ObjectId,
    member: &ObjectId,
) -> Result<Vec<Origin>, Fault> {
    let found = rows.get(&TABLE, &key(group, member), decode)?;
    Ok(found.unwrap_or_default())
}

pub(crate) fn set(
    batch: &mut TableWriteBatch<'_>,
    membership: &GroupMembership,
    origins: &[Origin],
) -> Result<(), Fault> {
    let key = key(&membership.group, &membership.member);
    if origins.is_empty() {
        return batch.remove(&TABLE, &key);
    }
    let lines: Vec<_> = origins.iter().map(Origin::to_string).collect();
    batch.insert(&TABLE, &key, lines.join("\n").as_bytes())
}

fn key(group: &ObjectId, member: &ObjectId) -> Vec<u8> {
    [*group.as_bytes(), *member.as_bytes()].concat()
}

fn decode(value: &[u8]) -> Result<Vec<Origin>, Fault> {
    let text = str::from_utf8(value).or_fault("reading the origins of a membership")?;
    Ok(text.lines().map(Origin::parse).collect())
}

stored_struct! { SourceMembers as SourceMembers { group, expected_version, source, members } }
