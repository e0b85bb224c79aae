//! Table of the origins of memberships. An *origin* is a reason why a member is in a group: a
//! manual change, the rule of the group, an identity provider or a source. A membership may have
//! several.

use std::{collections::BTreeMap, ops::RangeInclusive};

use quorid_directory::{GroupMembership, ObjectId, Origin, SourceMembers};
use quorid_storage::{Fault, IntoStorageFault as _, StateTable, StateTableReader, TableWriteBatch};

use crate::{
    ReadView,
    codec::{ProtobufFieldCodec, stored_struct},
    field::{ensure_valid, object_id},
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

impl ReadView {
    /// The stored origins of a group's members in a range of IDs, by member. One scan costs much
    /// less than a lookup for each member.
    pub fn stored_origins_in(
        &self,
        group: &ObjectId,
        members: RangeInclusive<ObjectId>,
    ) -> Result<BTreeMap<ObjectId, Vec<Origin>>, Fault> {
        let mut origins = BTreeMap::new();
        let first = *members.start();
        let of_first = find(self.rows(), group, &first)?;
        if !of_first.is_empty() {
            origins.insert(first, of_first);
        }
        let last = key(group, members.end());
        // The scan begins after its key.
        self.rows()
            .scan(&TABLE, Some(&key(group, &first)), |key, value| {
                if key > last.as_slice() {
                    return Ok(false);
                }
                origins.insert(object_id(&key[group.as_bytes().len()..])?, decode(value)?);
                Ok(true)
            })?;
        Ok(origins)
    }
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
