//! Table of password hashes, by account id. The hashes are not part of the objects, so that code
//! that reads accounts never reads them.

use quorid_directory::{ObjectId, StoredHash};
use quorid_storage::{
    Fault, IntoStorageFault as _, StateReadView, StateTable, StateTableReader, TableKeyValueTypes,
    TableWriteBatch,
};

use crate::{
    field::{inconsistent, invalid_row, object_id},
    model::object,
    table,
};

/// Password hashes. Key: account id (16 bytes). Value: hash with the name of its scheme in ASCII,
/// such as a PHC string.
pub(crate) const TABLE: StateTable = StateTable {
    shape: TableKeyValueTypes::IdToBytes,
    check_whole,
    ..table(6, "verifiers", check_row)
};

/// Checks that a password hash belongs to an account with a password. A snapshot loads the objects
/// first.
fn check_row(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    decode(value)?;
    let account = object::find(batch, &object_id(key)?)?;
    if account.is_none_or(|account| account.password_version.is_none()) {
        return invalid_row("a password verifier is stored for an account without a password");
    }
    Ok(())
}

/// Checks that every account with a password has a stored password hash. `check_row` has checked
/// that every hash belongs to such an account.
fn check_whole(view: &StateReadView) -> Result<(), Fault> {
    let mut passwords = 0;
    view.scan(&object::TABLE, None, |_, object| {
        passwords += u64::from(object::decode(object)?.password_version.is_some());
        Ok(true)
    })?;
    let rows = view.count(&TABLE)?;
    if passwords != rows {
        return inconsistent(format!(
            "{passwords} accounts have a password, but there are {rows} verifiers"
        ));
    }
    Ok(())
}

pub(crate) fn find(
    rows: &impl StateTableReader,
    id: &ObjectId,
) -> Result<Option<StoredHash>, Fault> {
    rows.get(&TABLE, id.as_bytes(), decode)
}

pub(crate) fn put(
    batch: &mut TableWriteBatch<'_>,
    id: &ObjectId,
    verifier: &StoredHash,
) -> Result<(), Fault> {
    batch.insert(&TABLE, id.as_bytes(), verifier.as_str().as_bytes())
}

pub(crate) fn remove(batch: &mut TableWriteBatch<'_>, id: &ObjectId) -> Result<(), Fault> {
    batch.remove(&TABLE, id.as_bytes())
}

fn decode(bytes: &[u8]) -> Result<StoredHash, Fault> {
    let text = str::from_utf8(bytes).or_fault("reading a stored verifier")?;
    StoredHash::parse(text).or_fault("reading a stored verifier")
}
