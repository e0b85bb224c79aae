//! Purged objects whose history records are not all rewritten yet. Readers get these records in
//! redacted form.
//!
//! A *purge* erases a deleted object for good, and *redacts* its history: it removes the object's
//! names and values from the records. One command rewrites only a limited number of records, and
//! defers the rest to later commands.

use quorid_directory::{HistoryRecord, ObjectId, Revision};
use quorid_storage::{Fault, StateTableReader, TableWriteBatch};

use super::change::decode_revision;
use crate::{
    field::{ensure_valid, object_id},
    model::object,
    scan::first_rows,
    typed_table::Table,
};

/// Deferred redactions. Key: object id (16 bytes). Value: revision at which the redaction continues
/// (8 bytes, big-endian).
pub(crate) const TABLE: Table<ObjectId, Revision> =
    Table::new(22, "redactions", decode_revision, check_row);

fn check_row(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    decode_revision(value)?;
    let is_valid = !object::TABLE.contains(batch, &object_id(key)?)?;
    let why = "the history of an existing object is being redacted";
    ensure_valid(is_valid, why)
}

/// The deferred redaction with the lowest object id. Usually there is none.
pub(crate) fn first(rows: &impl StateTableReader) -> Result<Option<(ObjectId, Revision)>, Fault> {
    let row = |key: &[u8], value: &[u8]| Ok((object_id(key)?, decode_revision(value)?));
    Ok(first_rows(rows, &TABLE.raw, None, 1, row)?.pop())
}

/// Redacts a stored history record if its object has a deferred redaction.
pub(crate) fn apply_deferred(
    rows: &impl StateTableReader,
    stored: HistoryRecord,
) -> Result<HistoryRecord, Fault> {
    if let Some(record) = stored.object()
        && TABLE.contains(rows, &record.id)?
    {
        let keeps_permissions = true;
        return Ok(HistoryRecord::Object(record.redacted(keeps_permissions)));
    }
    Ok(stored)
}
