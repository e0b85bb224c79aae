//! Table with the day of each account's last login.

use quorid_directory::{ObjectId, Time};
use quorid_storage::{Fault, IntoStorageFault as _, TableKeyValueTypes, TableWriteBatch};

use crate::{
    field::{ensure_valid, object_id},
    model::object,
    typed_table::Table,
};

/// Last logins. Key: account id (16 bytes). Value: beginning of the day (8 bytes, big-endian, Unix
/// ms).
pub(crate) const TABLE: Table<ObjectId, Time> =
    Table::new(23, "last_logins", decode, check_row).with_shape(TableKeyValueTypes::IdToBytes);

/// Checks that a last login belongs to an account. A snapshot loads the objects first.
fn check_row(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    decode(value)?;
    let is_valid = object::TABLE.contains(batch, &object_id(key)?)?;
    let why = "a last login is stored for an account that does not exist";
    ensure_valid(is_valid, why)
}

fn decode(value: &[u8]) -> Result<Time, Fault> {
    let bytes = value.try_into().or_fault("reading a last login")?;
    Ok(Time(u64::from_be_bytes(bytes)))
}
