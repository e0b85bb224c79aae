//! Index of objects by their unique values, such as usernames.
//!
//! **Invariant:** one index maps each unique value to its object. A deleted object keeps its rows
//! there while it can be restored, and so does the last owner of a reserved username. So a row may
//! point to an object that does not have the value, and readers must check that. See
//! docs/decisions/objects.md. The index stores each value with its exact spelling, which takes
//! precedence; `spelling.rs` in `directory` finds other spellings.

use quorid_directory::{
    AttributeNumber, AttributeValue, LOGIN_NAME, ObjectId, Schema, UniqueValueKey,
};
use quorid_storage::{
    Fault, StateReadView, StateTable, StateTableReader, TableKeyValueTypes, TableWriteBatch,
};

use super::{object, schema};
use crate::{
    field::{inconsistent, invalid_row, object_id},
    history::{expirations, tombstone},
    table,
};

/// Unique attribute values, such as usernames. Key: number of the attribute (4 bytes, big-endian)
/// and the value's key. Value: id of the object that has the value.
pub(crate) const TABLE: StateTable = StateTable {
    shape: TableKeyValueTypes::BytesToId,
    check_whole,
    is_scattered: true,
    ..table(4, "unique", check_row)
};

/// Checks a row of the index of unique values: the object has this value. A snapshot loads the
/// objects first. Rows of deleted objects, reserved names and earlier POSIX numbers are also valid;
/// `check_whole` counts them.
fn check_row(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    let id = object_id(value)?;
    let is_permanent_number =
        |key: UniqueValueKey| key.is_never_reused(Schema::builtin()) && number_of(&key).is_some();
    let is_permanent = unique_key(key).is_some_and(is_permanent_number);
    let is_current = match object::find(batch, &id)? {
        Some(holder) => {
            let schema = schema::for_object(batch, &holder)?;
            let mut keys = holder.unique_keys(&schema);
            keys.any(|(unique, _)| row_key(&unique) == key)
        }
        None => false,
    };
    if !is_current && !is_permanent && !may_be_held(batch, key, &id)? {
        return invalid_row("a unique value points to an object that does not have it");
    }
    Ok(())
}

/// Returns true if a unique value may belong to a deleted object, or may be a reserved username.
fn may_be_held(batch: &TableWriteBatch<'_>, key: &[u8], id: &ObjectId) -> Result<bool, Fault> {
    let attribute = unique_key(key).map(|key| key.attribute);
    Ok(attribute == Some(LOGIN_NAME) || object::find(batch, id)?.is_none())
}

/// Checks that every unique value of an object has a row in the index of unique values, and that
/// all other rows are values of deleted objects, reserved names, or POSIX numbers that were
/// assigned earlier.
fn check_whole(view: &StateReadView) -> Result<(), Fault> {
    let schema = &schema::read(view)?;
    let (mut values, mut permanent) = (0, 0);
    let mut missing = None;
    view.scan(&object::TABLE, None, |_, object| {
        let object = object::decode(object)?;
        for (key, _) in object.unique_keys(schema) {
            values += u64::from(!key.is_never_reused(schema));
            if find(view, &key)? != Some(object.id) {
                missing = Some(object.id);
            }
        }
        Ok(missing.is_none())
    })?;
    if let Some(id) = missing {
        return inconsistent(format!("a unique value of {id} does not point to it"));
    }
    for row in schema.rows().iter().filter(|row| row.never_reused) {
        scan(view, row.number, None, |_| {
            permanent += 1;
            Ok(true)
        })?;
    }
    let deleted = tombstone::count_unique(view, schema)?;
    let reserved = view.count(&expirations::RESERVED)?;
    let rows = view.count(&TABLE)?;
    if values + permanent + deleted + reserved != rows {
        return inconsistent(format!(
            "objects have {values} unique values and deleted objects have {deleted}; {reserved} \
             are reserved and {permanent} are permanently assigned, but the index has {rows} rows"
        ));
    }
    Ok(())
}

pub(crate) fn find(
    rows: &impl StateTableReader,
    key: &UniqueValueKey,
) -> Result<Option<ObjectId>, Fault> {
    rows.get(&TABLE, &row_key(key), object_id)
}

/// Calls `holder` for the object of each value of a unique attribute, in the order of the values'
/// keys, until `holder` returns false. Begins after the key `after`.
pub(crate) fn scan(
    rows: &impl StateTableReader,
    attribute: AttributeNumber,
    after: Option<&UniqueValueKey>,
    mut holder: impl FnMut(ObjectId) -> Result<bool, Fault>,
) -> Result<(), Fault> {
    let prefix = attribute.0.to_be_bytes();
    let after = after.map_or_else(|| prefix.to_vec(), row_key);
    rows.scan(&TABLE, Some(&after), |key, id| {
        Ok(key.starts_with(&prefix) && holder(object_id(id)?)?)
    })
}

/// The objects that have a unique value whose key begins with `prefix`, in the order of the keys,
/// at most `limit`.
pub(crate) fn holders_with_prefix(
    rows: &impl StateTableReader,
    prefix: &UniqueValueKey,
    limit: usize,
) -> Result<Vec<ObjectId>, Fault> {
    let mut holders: Vec<_> = find(rows, prefix)?.into_iter().collect();
    let prefix = row_key(prefix);
    rows.scan(&TABLE, Some(&prefix), |key, id| {
        if holders.len() == limit || !key.starts_with(&prefix) {
            return Ok(false);
        }
        holders.push(object_id(id)?);
        Ok(true)
    })?;
    Ok(holders)
}

/// Up to `limit` keys of an attribute's unique values that follow `after`, in their order, each
/// with its holder.
pub(crate) fn following(
    rows: &impl StateTableReader,
    after: &UniqueValueKey,
    limit: usize,
) -> Result<Vec<(Vec<u8>, ObjectId)>, Fault> {
    let (prefix, mut found) = (after.attribute.0.to_be_bytes(), Vec::new());
    rows.scan(&TABLE, Some(&row_key(after)), |key, id| {
        let Some(key) = key.strip_prefix(&prefix) else {
            return Ok(false);
        };
        found.push((key.to_vec(), object_id(id)?));
        Ok(found.len() < limit)
    })?;
    Ok(found)
}

pub(crate) fn put(
    batch: &mut TableWriteBatch<'_>,
    key: &UniqueValueKey,
    holder: ObjectId,
) -> Result<(), Fault> {
    batch.insert(&TABLE, &row_key(key), holder.as_bytes())
}

pub(crate) fn remove(batch: &mut TableWriteBatch<'_>, key: &UniqueValueKey) -> Result<(), Fault> {
    batch.remove(&TABLE, &row_key(key))
}

/// Returns the attribute value in a key of the index of unique values, if that value is a number.
fn number_of(key: &UniqueValueKey) -> Option<u64> {
    let number = u64::from_be_bytes(key.key.as_slice().try_into().ok()?);
    let syntax = Schema::builtin().by_number(key.attribute)?.syntax;
    syntax
        .accepts(&AttributeValue::Number(number))
        .then_some(number)
}

/// Decodes the key of a row in the index of unique values, as [`row_key`] encoded it.
pub(crate) fn unique_key(row_key: &[u8]) -> Option<UniqueValueKey> {
    let (attribute, key) = row_key.split_first_chunk::<4>()?;
    Some(UniqueValueKey {
        attribute: AttributeNumber(u32::from_be_bytes(*attribute)),
        key: key.to_vec(),
    })
}

pub(crate) fn row_key(key: &UniqueValueKey) -> Vec<u8> {
    [&key.attribute.0.to_be_bytes(), key.key.as_slice()].concat()
}
