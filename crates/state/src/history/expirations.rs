//! Reserved usernames, and the index that finds tombstones and reserved names by their expiry
//! time.

use quorid_directory::{ExpiringItem, Expiry, ObjectId, Time, UniqueValueKey, UsernameReservation};
use quorid_storage::{
    Fault, IntoStorageFault as _, StateReadView, StateTable, StateTableReader, TableWriteBatch,
};

use super::tombstone;
use crate::{
    field::{inconsistent, invalid_row, missing, object_id},
    model::{object, unique},
    scan::{first_rows, rows_with_prefix},
    table,
};

/// Reserved unique values, such as the former username of an account. Key: id of the last owner
/// (16 bytes) and the value's key in the table `unique`. Value: time at which the reservation ends
/// (8 bytes, big-endian, Unix ms).
pub(crate) const RESERVED: StateTable = table(11, "reserved", check_reserved);

/// Index of tombstones (deleted objects) and reserved values by expiry time. Key: time (8 bytes,
/// big-endian, Unix ms), then 1 and the id of a deleted object, or 2 and a key of the table
/// `reserved`. Value: empty. The first row expires first.
pub(crate) const TABLE: StateTable = StateTable {
    check_whole,
    ..table(12, "due", check_row)
};

const TOMBSTONE: u8 = 1;
const RESERVATION: u8 = 2;

/// Checks the row of a reserved value: no object has the reserved value now, and the table `unique`
/// still leads from the value to its last owner. A snapshot loads objects, unique values and
/// tombstones first.
fn check_reserved(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    time(value)?;
    let reserved = reserved_of_key(key)?;
    let owner = &reserved.owner;
    let points_to_owner = unique::find(batch, &reserved.key)? == Some(*owner);
    let existing = object::find(batch, owner)?;
    let deleted = tombstone::find(batch, owner)?.map(|tombstone| tombstone.object);
    let is_in_use = existing.or(deleted).is_some_and(|object| {
        let mut keys = object.unique_keys(quorid_directory::Schema::builtin());
        keys.any(|(key, _)| key == reserved.key)
    });
    if !points_to_owner || is_in_use {
        let why = "a reserved value does not point to its last owner, or is in use";
        return invalid_row(why);
    }
    Ok(())
}

/// Checks a row of the expiry index: its tombstone or reserved value exists and expires at this
/// time. A snapshot loads both tables first.
fn check_row(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    let due = due_of(key)?;
    let expiry = match &due.item {
        ExpiringItem::Tombstone(id) => tombstone::find(batch, id)?.map(|tombstone| tombstone.until),
        ExpiringItem::Reservation(reserved) => reserved_until(batch, reserved)?,
    };
    if expiry != Some(due.time) || !value.is_empty() {
        return invalid_row(
            "a row in the expiry index has no tombstone or reservation with that expiry time",
        );
    }
    Ok(())
}

/// Checks that each tombstone and each reserved value has a row in the expiry index. `check_row`
/// has checked that each row of the index has a tombstone or reserved value.
fn check_whole(view: &StateReadView) -> Result<(), Fault> {
    let expiring = view.count(&tombstone::TABLE)? + view.count(&RESERVED)?;
    let due = view.count(&TABLE)?;
    if expiring != due {
        return inconsistent(format!(
            "there are {expiring} tombstones and reservations, but the expiry index has {due} rows"
        ));
    }
    Ok(())
}

pub(crate) fn reserved_until(
    rows: &impl StateTableReader,
    reserved: &UsernameReservation,
) -> Result<Option<Time>, Fault> {
    rows.get(&RESERVED, &reserved_key(reserved), time)
}

/// The unique values that are reserved for an object, with the time at which each reservation ends,
/// in the order of the values' keys.
pub(crate) fn reserved_of(
    rows: &impl StateTableReader,
    owner: &ObjectId,
) -> Result<Vec<(UniqueValueKey, Time)>, Fault> {
    rows_with_prefix(rows, &RESERVED, owner.as_bytes(), |key, until| {
        Ok((reserved_of_key(key)?.key, time(until)?))
    })
}

/// Calls `row` for each reserved value after the key `after`, with the time at which the
/// reservation ends, until `row` returns false.
pub(crate) fn scan_reserved(
    rows: &impl StateTableReader,
    after: Option<&UsernameReservation>,
    mut row: impl FnMut(UsernameReservation, Time) -> Result<bool, Fault>,
) -> Result<(), Fault> {
    let after = after.map(reserved_key);
    rows.scan(&RESERVED, after.as_deref(), |key, until| {
        row(reserved_of_key(key)?, time(until)?)
    })
}

pub(crate) fn reserve(
    batch: &mut TableWriteBatch<'_>,
    reserved: &UsernameReservation,
    until: Time,
) -> Result<(), Fault> {
    batch.insert(&RESERVED, &reserved_key(reserved), &until.0.to_be_bytes())?;
    put(batch, until, &ExpiringItem::Reservation(reserved.clone()))
}

pub(crate) fn end_reservation(
    batch: &mut TableWriteBatch<'_>,
    reserved: &UsernameReservation,
) -> Result<(), Fault> {
    let until = reserved_until(batch, reserved)?.ok_or_else(|| missing("reservation"))?;
    batch.remove(&RESERVED, &reserved_key(reserved))?;
    remove(batch, until, &ExpiringItem::Reservation(reserved.clone()))
}

pub(crate) fn put(
    batch: &mut TableWriteBatch<'_>,
    time: Time,
    item: &ExpiringItem,
) -> Result<(), Fault> {
    batch.insert(&TABLE, &due_key(time, item), &[])
}

pub(crate) fn remove(
    batch: &mut TableWriteBatch<'_>,
    time: Time,
    item: &ExpiringItem,
) -> Result<(), Fault> {
    batch.remove(&TABLE, &due_key(time, item))
}

/// The tombstones and reserved values that expire first, at most `limit`.
pub(crate) fn first(rows: &impl StateTableReader, limit: usize) -> Result<Vec<Expiry>, Fault> {
    first_rows(rows, &TABLE, None, limit, |key, _| due_of(key))
}

fn reserved_key(reserved: &UsernameReservation) -> Vec<u8> {
    let owner = reserved.owner.as_bytes().as_slice();
    [owner, &unique::row_key(&reserved.key)].concat()
}

fn reserved_of_key(key: &[u8]) -> Result<UsernameReservation, Fault> {
    let (owner, key) = key.split_at_checked(16).unwrap_or_default();
    Ok(UsernameReservation {
        owner: object_id(owner)?,
        key: unique::unique_key(key).ok_or_else(|| missing("reserved value"))?,
    })
}

fn due_key(time: Time, item: &ExpiringItem) -> Vec<u8> {
    let (tag, rest) = match item {
        ExpiringItem::Tombstone(id) => (TOMBSTONE, id.as_bytes().to_vec()),
        ExpiringItem::Reservation(reserved) => (RESERVATION, reserved_key(reserved)),
    };
    [time.0.to_be_bytes().as_slice(), &[tag], &rest].concat()
}

fn due_of(key: &[u8]) -> Result<Expiry, Fault> {
    let (at, rest) = key.split_at_checked(8).unwrap_or_default();
    let ends = match rest.split_first() {
        Some((&TOMBSTONE, id)) => ExpiringItem::Tombstone(object_id(id)?),
        Some((&RESERVATION, key)) => ExpiringItem::Reservation(reserved_of_key(key)?),
        Some(_) | None => return Err(missing("expiring tombstone or reservation")),
    };
    let time = time(at)?;
    Ok(Expiry { time, item: ends })
}

fn time(bytes: &[u8]) -> Result<Time, Fault> {
    let bytes = bytes.try_into().map(u64::from_be_bytes);
    bytes.map(Time).or_fault("reading a stored time")
}
