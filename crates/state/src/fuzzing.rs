//! Functions for the fuzz targets that test encoded log entries and rows of the state.

use quorid_storage::{StateRowHashSum, fuzzing};

use super::TABLES;

mod api_commands;
mod factor_commands;
pub mod log_entries;

/// Adds rows of the table with this number to `sum`, the checksum over all rows of the state. Does
/// nothing if no table has this number.
pub fn add_rows<'r>(
    sum: &mut StateRowHashSum,
    number: u32,
    rows: impl Iterator<Item = (&'r [u8], &'r [u8])>,
) {
    if let Some(table) = TABLES.iter().find(|table| table.number == number) {
        fuzzing::add_rows(sum, table, rows);
    }
}
