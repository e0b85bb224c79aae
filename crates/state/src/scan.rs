//! Scans that collect the rows of a table.

use quorid_storage::{Fault, StateTable, StateTableReader};

/// Decodes the rows whose keys are longer than `prefix` and begin with it, in the order of their
/// keys.
pub(super) fn rows_with_prefix<T>(
    rows: &impl StateTableReader,
    table: &StateTable,
    prefix: &[u8],
    decode: impl Fn(&[u8], &[u8]) -> Result<T, Fault>,
) -> Result<Vec<T>, Fault> {
    first_with_prefix(rows, table, prefix, None, usize::MAX, decode)
}

/// Decodes at most `limit` rows, from the row after the key `after` or from the start of the table.
pub(super) fn first_rows<T>(
    rows: &impl StateTableReader,
    table: &StateTable,
    after: Option<&[u8]>,
    limit: usize,
    decode: impl Fn(&[u8], &[u8]) -> Result<T, Fault>,
) -> Result<Vec<T>, Fault> {
    let mut records = Vec::new();
    if limit > 0 {
        rows.scan(table, after, |key, value| {
            records.push(decode(key, value)?);
            Ok(records.len() < limit)
        })?;
    }
    Ok(records)
}

/// Like [`rows_with_prefix`], for at most `limit` rows. Begins after the key `after`, if it is set.
pub(super) fn first_with_prefix<T>(
    rows: &impl StateTableReader,
    table: &StateTable,
    prefix: &[u8],
    after: Option<&[u8]>,
    limit: usize,
    decode: impl Fn(&[u8], &[u8]) -> Result<T, Fault>,
) -> Result<Vec<T>, Fault> {
    let mut records = Vec::new();
    if limit > 0 {
        rows.scan(table, Some(after.unwrap_or(prefix)), |key, value| {
            if !key.starts_with(prefix) {
                return Ok(false);
            }
            records.push(decode(key, value)?);
            Ok(records.len() < limit)
        })?;
    }
    Ok(records)
}
