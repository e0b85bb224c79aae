//! Table with the day of each account's last login.

use quorid_directory::{ObjectId, Time};
use quorid_storage::{
    Fault, IntoStorageFault as _, StateTable, StateTableReader, TableKeyValueTypes, TableWriteBatch,
};

use crate::{
    field::{invalid_row, object_id},
    model::object,
    table,
};

/// Last logins. Key: account id (16 bytes). Value: beginning of the day (8 bytes, big-endian, Unix
/// ms).
pub(crate) const TABLE: StateTable = StateTable {
    shape: TableKeyValueTypes::IdToBytes,
    ..table(23, "last_logins", check_row)
};

/// Checks that a last login belongs to an account. A snapshot loads the objects first.
fn check_row(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    decode(value)?;
    if object::exists(batch, &object_id(key)?)? {
        Ok(())
    } else {
        invalid_row("a last login is stored for an account that does not exist")
    }
}

pub(crate) fn find(
    rows: &impl StateTableReader,
    account: &ObjectId,
) -> Result<Option<Time>, Fault> {
    rows.get(&TABLE, account.as_bytes(), decode)
}

fn decode(value: &[u8]) -> Result<Time, Fault> {
    let bytes = value.try_into().or_fault("reading a last login")?;
    Ok(Time(u64::from_be_bytes(bytes)))
}
