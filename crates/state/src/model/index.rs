//! Index of objects by the values of their indexed attributes. The index can be computed from the
//! objects, so the rules in `quorid_directory` do not use it. Storing or removing an object updates
//! it.
//!
//! A [`SearchKey`] is an attribute and the key of one of its values. An object that has the value
//! is called its *holder*.

use std::collections::BTreeSet;

use quorid_directory::{AttributeNumber, DirectoryObject, ObjectId, Schema, SearchKey};
use quorid_storage::{Fault, StateReadView, StateTable, StateTableReader, TableWriteBatch};

use super::{object, schema, search_source::sorted_set};
use crate::{
    field::{ensure_valid, inconsistent, invalid_row, object_id},
    scan::{first_with_prefix, rows_with_prefix},
    table,
};

/// Index of objects by attribute values. Key: number of the attribute (4 bytes, big-endian), length
/// of the value's key (2 bytes, big-endian), that key, and the object id (16 bytes). Value: empty.
pub(crate) const TABLE: StateTable = StateTable {
    check_whole,
    is_scattered: true,
    ..table(5, "index", check_row)
};

/// Checks a row of the index of attribute values: its object has this value. A snapshot loads the
/// objects first.
fn check_row(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    const MISMATCH: &str = "an index row does not match its object";
    let Some(id) = key.last_chunk().copied().map(ObjectId::from_bytes) else {
        return invalid_row(MISMATCH);
    };
    let Some(object) = object::find(batch, &id)? else {
        return invalid_row(MISMATCH);
    };
    let keys = object.index_keys(&schema::for_object(batch, &object)?);
    let matches = keys
        .iter()
        .any(|indexed| row_key(indexed, object.id) == key);
    ensure_valid(matches && value.is_empty(), MISMATCH)
}

/// Checks that every indexed attribute value of every object has a row in the index. `check_row`
/// has checked that every row belongs to a value.
fn check_whole(view: &StateReadView) -> Result<(), Fault> {
    let schema = schema::read(view)?;
    let expected = object::TABLE.sum(view, |object| object.index_keys(&schema).len() as u64)?;
    let rows = view.count(&TABLE)?;
    if rows != expected {
        let why = format!("objects have {expected} indexed values, but the index has {rows} rows");
        return inconsistent(why);
    }
    Ok(())
}

/// Replaces the rows of an object in the index of attribute values. `after` is the changed object,
/// or `None` if the object is removed.
pub(crate) fn update(
    batch: &mut TableWriteBatch<'_>,
    schema: &Schema,
    id: &ObjectId,
    before: Option<&DirectoryObject>,
    after: Option<&DirectoryObject>,
) -> Result<(), Fault> {
    let keys = |object: Option<&DirectoryObject>| -> BTreeSet<SearchKey> {
        object.map_or_else(BTreeSet::new, |object| object.index_keys(schema))
    };
    let before = keys(before);
    let after = keys(after);
    for key in before.difference(&after) {
        batch.remove(&TABLE, &row_key(key, *id))?;
    }
    for key in after.difference(&before) {
        batch.insert(&TABLE, &row_key(key, *id), &[])?;
    }
    Ok(())
}

/// All objects that have this attribute value, in the order of their ids.
pub(crate) fn all(rows: &impl StateTableReader, key: &SearchKey) -> Result<Vec<ObjectId>, Fault> {
    let prefix = prefix(key);
    rows_with_prefix(rows, &TABLE, &prefix, |key, _| {
        object_id(&key[prefix.len()..])
    })
}

/// All objects that have a value of this attribute, in the order of their ids. `None` if the
/// attribute has more than `rows_max` values.
pub(crate) fn all_with(
    rows: &impl StateTableReader,
    attribute: AttributeNumber,
    rows_max: usize,
) -> Result<Option<Vec<ObjectId>>, Fault> {
    let prefix = attribute.0.to_be_bytes();
    // The object id is the last 16 bytes of a key. One more row shows whether there are too many.
    let id = |key: &[u8], _: &[u8]| object_id(&key[key.len().saturating_sub(16)..]);
    let ids = first_with_prefix(rows, &TABLE, &prefix, None, rows_max + 1, id)?;
    Ok((ids.len() <= rows_max).then(|| sorted_set(ids)))
}

/// Up to `limit` objects that have a value whose key starts with `prefix`. Objects with shorter
/// values come first, and an object occurs once for each such value.
pub(crate) fn holders_with_prefix(
    rows: &impl StateTableReader,
    prefix: &SearchKey,
    limit: usize,
) -> Result<Vec<ObjectId>, Fault> {
    let attribute = prefix.attribute.0.to_be_bytes();
    let mut holders = Vec::new();
    // The rows are sorted by the length of the value first, so each length that occurs has a range
    // of its own.
    let mut next_length = u16::try_from(prefix.key.len()).ok();
    // Each round scans one range. `take` ends the loop unless the scan finds another length to try.
    while let Some(length) = next_length.take() {
        let range_prefix = [&attribute[..], &length.to_be_bytes(), &prefix.key].concat();
        rows.scan(&TABLE, Some(&range_prefix), |key, _| {
            if holders.len() == limit {
                return Ok(false);
            }
            if !key.starts_with(&range_prefix) {
                next_length = next_value_length(key, attribute, length);
                return Ok(false);
            }
            holders.extend(key.last_chunk().copied().map(ObjectId::from_bytes));
            Ok(true)
        })?;
    }
    Ok(holders)
}

/// The length of values to search after `searched`, given the key of the first row beyond the
/// searched range. No value has a length between `searched` and that of this row, so those lengths
/// are skipped. `None` if the row belongs to another attribute, or no greater length is possible.
fn next_value_length(key: &[u8], attribute: [u8; 4], searched: u16) -> Option<u16> {
    let length_bytes = key.strip_prefix(&attribute)?.first_chunk::<2>()?;
    let row_length = u16::from_be_bytes(*length_bytes);
    Some(row_length.max(searched.checked_add(1)?))
}

/// Calls `holder` for each object that has this attribute value, in the order of ids, until
/// `holder` returns false. Begins after the id `after`.
pub(crate) fn scan(
    rows: &impl StateTableReader,
    key: &SearchKey,
    after: Option<ObjectId>,
    mut holder: impl FnMut(ObjectId) -> Result<bool, Fault>,
) -> Result<(), Fault> {
    let prefix = prefix(key);
    let after = after.map_or_else(|| prefix.clone(), |id| row_key(key, id));
    rows.scan(&TABLE, Some(&after), |key, _| {
        match key.strip_prefix(prefix.as_slice()) {
            Some(id) => holder(object_id(id)?),
            None => Ok(false),
        }
    })
}

fn row_key(key: &SearchKey, id: ObjectId) -> Vec<u8> {
    [prefix(key).as_slice(), id.as_bytes()].concat()
}

/// First part of the keys of all index rows for an attribute value. The length in it separates the
/// rows of this value from those of longer values that begin with the same bytes.
fn prefix(key: &SearchKey) -> Vec<u8> {
    let length = u16::try_from(key.key.len()).expect("indexed values have 1,024 bytes at most");
    let attribute = key.attribute.0.to_be_bytes();
    [&attribute[..], &length.to_be_bytes(), &key.key].concat()
}
