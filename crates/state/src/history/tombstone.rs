//! Tables of tombstones, which keep deleted accounts and groups until they expire, and of the
//! memberships that ended with the deletion.

use prost::Message as _;
use quorid_directory::{ExpiringItem, Expiry, GroupMembership, ObjectId, Schema, Tombstone};
use quorid_storage::{
    Fault, IntoStorageFault as _, StateReadView, StateTableReader, TableKeyValueTypes,
    TableWriteBatch,
};

use super::expirations;
use crate::{
    codec::{ProtobufFieldCodec, encode_as, load, stored_struct},
    field::{ensure_valid, invalid_row, missing, object_id},
    groups::member,
    model::{object, schema, unique},
    proto,
    scan::rows_with_prefix,
    typed_table::{Table, row_bytes},
};

/// Tombstones of deleted accounts and groups. Key: id of a deleted object (16 bytes). Value:
/// `Tombstone`.
pub(crate) const TABLE: Table<ObjectId, Tombstone> =
    Table::new(9, "tombstones", decode, check_row).with_shape(TableKeyValueTypes::IdToBytes);

/// Group memberships that ended because an object was deleted. Key: id of the deleted object (16
/// bytes) and the key of a membership in the table `members`, in which the object was the member or
/// the group. Value: empty.
pub(crate) const FORMER: Table<(ObjectId, GroupMembership)> =
    Table::of_keys(10, "former", check_former);

/// Checks a tombstone: no existing object has its id, the deleted object is valid, and the index of
/// unique values still maps its values to this id. A snapshot loads objects and unique values
/// first.
fn check_row(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    let tombstone = decode(value)?;
    let object = &tombstone.object;
    let invalid = |why: &str| invalid_row(format!("{} {why}", object.id));
    if object.id.as_bytes().as_slice() != key {
        return invalid("is deleted, and stored under the id of another object");
    }
    if object::find(batch, &object.id)?.is_some() {
        return invalid("exists, but is also stored as deleted");
    }
    // The verifier is the password hash. Only an object with a password has a password version.
    if object.password_version.is_some() != tombstone.verifier.is_some() {
        return invalid("is deleted, and has a password or a verifier but not both");
    }
    let schema = schema::for_object(batch, object)?;
    if let Some((attribute, violation)) = object.violation(&schema) {
        return invalid(&format!(
            "is deleted: {}: {violation}",
            schema.name(attribute)
        ));
    }
    for (key, _) in object.unique_keys(&schema) {
        if unique::TABLE.get(batch, &key)? != Some(object.id) {
            return invalid("is deleted, and one of its unique values does not point to it");
        }
    }
    Ok(())
}

/// Checks that a stored former membership belongs to a deleted object. A snapshot loads the
/// tombstones first.
fn check_former(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    let (deleted_id, membership) = decode_former(key)?;
    let involves_deleted = [membership.group, membership.member].contains(&deleted_id);
    let is_valid = involves_deleted && TABLE.get(batch, &deleted_id)?.is_some() && value.is_empty();
    let why = "a former membership belongs to no deleted object";
    ensure_valid(is_valid, why)
}

pub(crate) fn put(batch: &mut TableWriteBatch<'_>, tombstone: &Tombstone) -> Result<(), Fault> {
    expirations::TABLE.insert(batch, &expiry(tombstone))?;
    TABLE.put(batch, &tombstone.object.id, tombstone)
}

pub(crate) fn remove(batch: &mut TableWriteBatch<'_>, id: &ObjectId) -> Result<(), Fault> {
    let tombstone = TABLE.get(batch, id)?.ok_or_else(|| missing("tombstone"))?;
    TABLE.remove(batch, id)?;
    expirations::TABLE.remove(batch, &expiry(&tombstone))
}

fn expiry(tombstone: &Tombstone) -> Expiry {
    Expiry {
        time: tombstone.until,
        item: ExpiringItem::Tombstone(tombstone.object.id),
    }
}

/// Number of unique values of all deleted objects. POSIX numbers that the directory assigned are
/// not counted, because they stay assigned for ever.
pub(crate) fn count_unique(view: &StateReadView, schema: &Schema) -> Result<u64, Fault> {
    TABLE.sum(view, |tombstone| {
        let keys = tombstone.object.unique_keys(schema);
        keys.filter(|(key, _)| !key.is_never_reused(schema)).count() as u64
    })
}

/// Calls `row` for each tombstone after the id `after`, with its stored size in bytes, in the order
/// of ids, until `row` returns false.
pub(crate) fn scan(
    rows: &impl StateTableReader,
    after: Option<&ObjectId>,
    mut row: impl FnMut(Tombstone, usize) -> Result<bool, Fault>,
) -> Result<(), Fault> {
    let after = after.map(|id| id.as_bytes().as_slice());
    rows.scan(&TABLE.raw, after, |_, value| {
        row(decode(value)?, value.len())
    })
}

/// The group memberships that ended when this object was deleted, in the order of their keys.
pub(crate) fn former(
    rows: &impl StateTableReader,
    deleted_id: &ObjectId,
) -> Result<Vec<GroupMembership>, Fault> {
    rows_with_prefix(rows, &FORMER.raw, deleted_id.as_bytes(), |key, _| {
        Ok(decode_former(key)?.1)
    })
}

fn decode_former(key: &[u8]) -> Result<(ObjectId, GroupMembership), Fault> {
    let (deleted_id, membership) = key.split_at_checked(16).unwrap_or_default();
    Ok((object_id(deleted_id)?, member::membership(membership)?))
}

pub(crate) fn encode(tombstone: &Tombstone) -> Vec<u8> {
    encode_as::<proto::Tombstone>(tombstone)
}

fn decode(bytes: &[u8]) -> Result<Tombstone, Fault> {
    load(proto::Tombstone::decode(bytes).or_fault("reading a stored tombstone")?)
}

row_bytes! { Tombstone: |tombstone| encode(tombstone); }
stored_struct! {
    Tombstone as Tombstone {
        object, verifier, factors, deletion as deleted, revision, until as until_ms,
    }
}
