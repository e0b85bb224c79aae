//! Table of password hashes, by account id. The hashes are not part of the objects, so that code
//! that reads accounts never reads them.
//!
//! A *verifier* is a password hash.

use quorid_directory::{ObjectId, StoredHash};
use quorid_storage::{
    Fault, IntoStorageFault as _, StateReadView, StateTableReader as _, TableKeyValueTypes,
    TableWriteBatch,
};

use crate::{
    field::{ensure_valid, inconsistent, object_id},
    model::object,
    typed_table::{Table, row_bytes},
};

/// Password hashes. Key: account id (16 bytes). Value: hash with the name of its scheme in ASCII,
/// such as a PHC string.
pub(crate) const TABLE: Table<ObjectId, StoredHash> = Table::new(6, "verifiers", decode, check_row)
    .with_shape(TableKeyValueTypes::IdToBytes)
    .with_check(check_whole);

/// Checks that a password hash belongs to an account with a password. A snapshot loads the objects
/// first.
fn check_row(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    decode(value)?;
    let account = object::find(batch, &object_id(key)?)?;
    let is_valid = account.is_some_and(|account| account.password_version.is_some());
    let why = "a password verifier is stored for an account without a password";
    ensure_valid(is_valid, why)
}

/// Checks that every account with a password has a stored password hash. `check_row` has checked
/// that every hash belongs to such an account.
fn check_whole(view: &StateReadView) -> Result<(), Fault> {
    let passwords =
        object::TABLE.sum(view, |object| u64::from(object.password_version.is_some()))?;
    let rows = view.count(&TABLE.raw)?;
    if passwords != rows {
        return inconsistent(format!(
            "{passwords} accounts have a password, but there are {rows} verifiers"
        ));
    }
    Ok(())
}

fn decode(bytes: &[u8]) -> Result<StoredHash, Fault> {
    let text = str::from_utf8(bytes).or_fault("reading a stored verifier")?;
    StoredHash::parse(text).or_fault("reading a stored verifier")
}

row_bytes! { StoredHash: |hash| hash.as_str(); }
