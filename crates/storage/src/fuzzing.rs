//! Functions for the fuzz targets and for tests with inputs that fuzzing found: decoding of log
//! records, and an in-memory disk.

mod memory_disk;
pub mod records;

use super::{
    StateRowHashSum, StateTable,
    batch::counts_in_row_sum,
    row_sum::{SUM, hash_row},
};

pub use memory_disk::InMemoryFuzzDisk;

/// Whether this is the key under which the state stores its checksum over all rows.
pub fn is_sum(key: &[u8]) -> bool {
    key == SUM.as_bytes()
}

/// Adds the rows of a table to the state's checksum over all rows, unless the checksum omits this
/// table.
pub fn add_rows<'r>(
    sum: &mut StateRowHashSum,
    table: &StateTable,
    rows: impl Iterator<Item = (&'r [u8], &'r [u8])>,
) {
    if counts_in_row_sum(table) {
        rows.for_each(|(key, value)| sum.add(hash_row(table, key, value)));
    }
}
