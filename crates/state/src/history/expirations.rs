//! Reserved usernames, and the index that finds tombstones and reserved names by their expiry
//! time.
//!
//! A *tombstone* keeps a deleted object while it can be restored. A former username stays
//! *reserved* for its last owner for a while, so that no other account can take it.

use quorid_directory::{ExpiringItem, Expiry, ObjectId, Time, UniqueValueKey, UsernameReservation};
use quorid_storage::{
    Fault, IntoStorageFault as _, StateReadView, StateTableReader, TableWriteBatch,
};

use super::tombstone;
use crate::{
    ReadView,
    field::{ensure_valid, inconsistent, missing, object_id},
    model::{object, unique},
    scan::{first_rows, rows_with_prefix},
    typed_table::{Table, row_bytes},
};

/// Reserved unique values, such as the former username of an account. Key: id of the last owner
/// (16 bytes) and the value's key in the table `unique`. Value: time at which the reservation ends
/// (8 bytes, big-endian, Unix ms).
pub(crate) const RESERVED: Table<UsernameReservation, Time> =
    Table::new(11, "reserved", decode_time, check_reserved);

/// Index of tombstones (deleted objects) and reserved values by expiry time. Key: time (8 bytes,
/// big-endian, Unix ms), then 1 and the id of a deleted object, or 2 and a key of the table
/// `reserved`. Value: empty. The first row expires first.
pub(crate) const TABLE: Table<Expiry> =
    Table::of_keys(12, "due", check_row).with_check(check_whole);

// Tags in the keys of `TABLE`.
const TOMBSTONE: u8 = 1;
const RESERVATION: u8 = 2;

/// Checks the row of a reserved value: the table `unique` still maps the value to its last owner,
/// and that owner, existing or deleted, no longer has it. A snapshot loads objects, unique values
/// and tombstones first.
fn check_reserved(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    decode_time(value)?;
    let reserved = decode_reservation(key)?;
    let owner = &reserved.owner;
    let points_to_owner = unique::TABLE.get(batch, &reserved.key)? == Some(*owner);
    let existing = object::find(batch, owner)?;
    let tombstone = tombstone::TABLE.get(batch, owner)?;
    let deleted = tombstone.map(|tombstone| tombstone.object);
    let is_in_use = existing.or(deleted).is_some_and(|object| {
        // Only usernames are reserved, so the built-in attributes are enough.
        let mut keys = object.unique_keys(quorid_directory::Schema::builtin());
        keys.any(|(key, _)| key == reserved.key)
    });
    let is_valid = points_to_owner && !is_in_use;
    let why = "a reserved value does not point to its last owner, or is in use";
    ensure_valid(is_valid, why)
}

/// Checks a row of the expiry index: its tombstone or reserved value exists and expires at this
/// time. A snapshot loads both tables first.
fn check_row(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    let expiry = decode_expiry(key)?;
    let stored_time = match &expiry.item {
        ExpiringItem::Tombstone(id) => tombstone::TABLE.get(batch, id)?.map(|row| row.until),
        ExpiringItem::Reservation(reserved) => RESERVED.get(batch, reserved)?,
    };
    let is_valid = stored_time == Some(expiry.time) && value.is_empty();
    let why = "a row in the expiry index has no tombstone or reservation with that expiry time";
    ensure_valid(is_valid, why)
}

/// Checks that each tombstone and each reserved value has a row in the expiry index. `check_row`
/// has checked that each row of the index has a tombstone or reserved value.
fn check_whole(view: &StateReadView) -> Result<(), Fault> {
    let expiring = view.count(&tombstone::TABLE.raw)? + view.count(&RESERVED.raw)?;
    let due = view.count(&TABLE.raw)?;
    if expiring != due {
        return inconsistent(format!(
            "there are {expiring} tombstones and reservations, but the expiry index has {due} rows"
        ));
    }
    Ok(())
}

/// The unique values that are reserved for an object, with the time at which each reservation ends,
/// in the order of the values' keys.
pub(crate) fn reserved_of(
    rows: &impl StateTableReader,
    owner: &ObjectId,
) -> Result<Vec<(UniqueValueKey, Time)>, Fault> {
    rows_with_prefix(rows, &RESERVED.raw, owner.as_bytes(), |key, until| {
        Ok((decode_reservation(key)?.key, decode_time(until)?))
    })
}

impl ReadView {
    /// One page of the usernames that are reserved because an account had them earlier, with the
    /// end of each reservation. Begins after the name `after` and has at most `limit` names. Also
    /// returns whether there are more.
    pub fn reserved(
        &self,
        after: Option<&UsernameReservation>,
        limit: usize,
    ) -> Result<(Vec<(UsernameReservation, Time)>, bool), Fault> {
        let after = after.map(reserved_key);
        let rows_max = limit.saturating_add(1);
        let decode = |key: &[u8], value: &[u8]| Ok((decode_reservation(key)?, decode_time(value)?));
        let mut page = first_rows(
            self.rows(),
            &RESERVED.raw,
            after.as_deref(),
            rows_max,
            decode,
        )?;
        let has_more = page.len() > limit;
        page.truncate(limit);
        Ok((page, has_more))
    }
}

pub(crate) fn reserve(
    batch: &mut TableWriteBatch<'_>,
    reserved: &UsernameReservation,
    until: Time,
) -> Result<(), Fault> {
    RESERVED.put(batch, reserved, &until)?;
    let item = ExpiringItem::Reservation(reserved.clone());
    TABLE.insert(batch, &Expiry { time: until, item })
}

pub(crate) fn end_reservation(
    batch: &mut TableWriteBatch<'_>,
    reserved: &UsernameReservation,
) -> Result<(), Fault> {
    let time = RESERVED.get(batch, reserved)?;
    let time = time.ok_or_else(|| missing("reservation"))?;
    RESERVED.remove(batch, reserved)?;
    let item = ExpiringItem::Reservation(reserved.clone());
    TABLE.remove(batch, &Expiry { time, item })
}

/// The tombstones and reserved values that expire first, at most `limit`.
pub(crate) fn first(rows: &impl StateTableReader, limit: usize) -> Result<Vec<Expiry>, Fault> {
    first_rows(rows, &TABLE.raw, None, limit, |key, _| decode_expiry(key))
}

fn reserved_key(reserved: &UsernameReservation) -> Vec<u8> {
    let owner = reserved.owner.as_bytes().as_slice();
    [owner, &unique::row_key(&reserved.key)].concat()
}

fn decode_reservation(key: &[u8]) -> Result<UsernameReservation, Fault> {
    let (owner, key) = key.split_at_checked(16).unwrap_or_default();
    Ok(UsernameReservation {
        owner: object_id(owner)?,
        key: unique::unique_key(key).ok_or_else(|| missing("reserved value"))?,
    })
}

fn expiry_key(Expiry { time, item }: &Expiry) -> Vec<u8> {
    let (tag, rest) = match item {
        ExpiringItem::Tombstone(id) => (TOMBSTONE, id.as_bytes().to_vec()),
        ExpiringItem::Reservation(reserved) => (RESERVATION, reserved_key(reserved)),
    };
    [time.0.to_be_bytes().as_slice(), &[tag], &rest].concat()
}

fn decode_expiry(key: &[u8]) -> Result<Expiry, Fault> {
    let (time_bytes, rest) = key.split_at_checked(8).unwrap_or_default();
    let item = match rest.split_first() {
        Some((&TOMBSTONE, id)) => ExpiringItem::Tombstone(object_id(id)?),
        Some((&RESERVATION, key)) => ExpiringItem::Reservation(decode_reservation(key)?),
        Some(_) | None => return Err(missing("expiring tombstone or reservation")),
    };
    let time = decode_time(time_bytes)?;
    Ok(Expiry { time, item })
}

fn decode_time(bytes: &[u8]) -> Result<Time, Fault> {
    let bytes = bytes.try_into().map(u64::from_be_bytes);
    bytes.map(Time).or_fault("reading a stored time")
}

row_bytes! {
    UsernameReservation: |reservation| reserved_key(reservation);
    Expiry: |expiry| expiry_key(expiry);
}
