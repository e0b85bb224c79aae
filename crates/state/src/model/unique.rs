//! Index of objects by their unique values, such as usernames.
//!
//! The *holder* of a value is the object that its row points to.
//!
//! **Invariant:** one index maps each unique value to its object. A deleted object keeps its rows
//! there while it can be restored, and so does the last owner of a reserved username. So a row may
//! point to an object that does not have the value, and readers must check that. See
//! docs/decisions/objects.md. The index stores each value with its exact spelling, which takes
//! precedence; `spelling.rs` in `directory` finds other spellings.

use quorid_directory::{
    AttributeNumber, AttributeValue, LOGIN_NAME, ObjectId, Schema, UniqueValueKey,
};
use quorid_storage::{Fault, StateReadView, StateTableReader, TableKeyValueTypes, TableWriteBatch};

use super::{object, schema};
use crate::{
    ReadView,
    field::{ensure_valid, inconsistent, object_id},
    history::{expirations, tombstone},
    scan::first_with_prefix,
    typed_table::{Table, row_bytes},
};

/// Unique attribute values, such as usernames. Key: number of the attribute (4 bytes, big-endian)
/// and the value's key. Value: id of the object that has the value.
pub(crate) const TABLE: Table<UniqueValueKey, ObjectId> =
    Table::new(4, "unique", object_id, check_row)
        .with_shape(TableKeyValueTypes::BytesToId)
        .with_check(check_whole)
        .scattered();

/// Checks a row of the index of unique values: the object has this value. A snapshot loads the
/// objects first. Rows of deleted objects, reserved names and earlier POSIX numbers are also valid;
/// `check_whole` counts them.
fn check_row(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    let id = object_id(value)?;
    let Some(holder) = object::find(batch, &id)? else {
        // The object may be deleted. Tombstones are loaded later, so this cannot be checked yet.
        return Ok(());
    };
    let schema = schema::for_object(batch, &holder)?;
    let mut keys = holder.unique_keys(&schema);
    let is_current = keys.any(|(unique, _)| row_key(&unique) == key);
    // A reserved username and an earlier POSIX number still point to their last owner.
    let may_be_former_value =
        unique_key(key).is_some_and(|key| key.attribute == LOGIN_NAME || is_permanent_number(&key));
    let why = "a unique value points to an object that does not have it";
    ensure_valid(is_current || may_be_former_value, why)
}

/// Checks that every unique value of an object has a row in the index of unique values, and that
/// all other rows are values of deleted objects, reserved names, or POSIX numbers that were
/// assigned earlier.
fn check_whole(view: &StateReadView) -> Result<(), Fault> {
    let schema = &schema::read(view)?;
    // Each row belongs to exactly one of four counts, so a surplus row shows in their sum. `values`
    // counts the values of existing objects, except the never reused ones, which are `permanent`.
    let mut values: u64 = 0;
    view.scan(&object::TABLE.raw, None, |_, object| {
        let object = object::decode(object)?;
        let id = object.id;
        for (key, _) in object.unique_keys(schema) {
            if !key.is_never_reused(schema) {
                values += 1;
            }
            if TABLE.get(view, &key)? != Some(id) {
                return inconsistent(format!("a unique value of {id} does not point to it"));
            }
        }
        Ok(true)
    })?;
    let mut permanent = 0;
    let attributes = schema.rows().iter();
    for attribute in attributes.filter(|attribute| attribute.never_reused) {
        scan(view, attribute.number, None, |_| {
            permanent += 1;
            Ok(true)
        })?;
    }
    let deleted = tombstone::count_unique(view, schema)?;
    let reserved = view.count(&expirations::RESERVED.raw)?;
    let rows = view.count(&TABLE.raw)?;
    if values + permanent + deleted + reserved != rows {
        return inconsistent(format!(
            "objects have {values} unique values and deleted objects have {deleted}; {reserved} \
             are reserved and {permanent} are permanently assigned, but the index has {rows} rows"
        ));
    }
    Ok(())
}

/// Calls `visit` with the holder of each value of a unique attribute, in the order of the values'
/// keys, until `visit` returns false. Begins after the key `after`.
pub(crate) fn scan(
    rows: &impl StateTableReader,
    attribute: AttributeNumber,
    after: Option<&UniqueValueKey>,
    mut visit: impl FnMut(ObjectId) -> Result<bool, Fault>,
) -> Result<(), Fault> {
    let prefix = attribute.0.to_be_bytes();
    let after = after.map_or_else(|| prefix.to_vec(), row_key);
    rows.scan(&TABLE.raw, Some(&after), |key, id| {
        Ok(key.starts_with(&prefix) && visit(object_id(id)?)?)
    })
}

/// The objects that have a unique value whose key begins with `prefix`, in the order of the keys,
/// at most `limit`.
pub(crate) fn holders_with_prefix(
    rows: &impl StateTableReader,
    prefix: &UniqueValueKey,
    limit: usize,
) -> Result<Vec<ObjectId>, Fault> {
    // A scan by prefix begins after the prefix itself, so the row with exactly that key is read
    // separately.
    let exact = TABLE.get(rows, prefix)?;
    let limit = limit.saturating_sub(usize::from(exact.is_some()));
    let holder = |_: &[u8], id: &[u8]| object_id(id);
    let longer = first_with_prefix(rows, &TABLE.raw, &row_key(prefix), None, limit, holder)?;
    Ok(exact.into_iter().chain(longer).collect())
}

impl ReadView {
    /// Up to `limit` usernames that follow `after` in the order of their bytes, each with its
    /// account. The account may have been deleted, or have another name now.
    pub fn usernames(&self, after: &str, limit: usize) -> Result<Vec<(String, ObjectId)>, Fault> {
        let prefix = LOGIN_NAME.0.to_be_bytes();
        let after = [prefix.as_slice(), after.as_bytes()].concat();
        let decode = |key: &[u8], id: &[u8]| {
            let name = String::from_utf8_lossy(&key[prefix.len()..]);
            Ok((name.into_owned(), object_id(id)?))
        };
        first_with_prefix(
            self.rows(),
            &TABLE.raw,
            &prefix,
            Some(&after),
            limit,
            decode,
        )
    }
}

/// Whether a key is a valid number of an attribute whose values are never reused (a POSIX number).
fn is_permanent_number(key: &UniqueValueKey) -> bool {
    let Ok(bytes) = key.key.as_slice().try_into() else {
        return false;
    };
    let number = AttributeValue::Number(u64::from_be_bytes(bytes));
    let attribute = Schema::builtin().by_number(key.attribute);
    attribute.is_some_and(|attribute| attribute.never_reused && attribute.syntax.accepts(&number))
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

row_bytes! { UniqueValueKey: |key| row_key(key); }
