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
    let mut found = Vec::new();
    rows.scan(table, Some(prefix), |key, value| {
        if !key.starts_with(prefix) {
            return Ok(false);
        }
        found.push(decode(key, value)?);
        Ok(true)
    })?;
    Ok(found)
}

/// Decodes at most `limit` rows, from the row after the key `after` or from the start of the table.
pub(super) fn first_rows<T>(
    rows: &impl StateTableReader,
    table: &StateTable,
    after: Option<&[u8]>,
    limit: usize,
    decode: impl Fn(&[u8], &[u8]) -> Result<T, Fault>,
) -> Result<Vec<T>, Fault> {
    let mut found = Vec::new();
    if limit > 0 {
        rows.scan(table, after, |key, value| {
            found.push(decode(key, value)?);
            Ok(found.len() < limit)
        })?;
    }
    Ok(found)
}
