//! The common read interface of write batches and read views.
//!
//! A read combines the three places in which a row can be:
//!
//! - The `redb` table.
//! - The table's *tail* in memory: new rows whose keys follow all stored keys (`tail.rs`).
//! - The *deferred* rows in memory: new rows of a *scattered* table, one whose keys are random
//!   (`deferred.rs`).

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use redb::ReadableTableMetadata as _;

use super::{
    Fault, IntoStorageFault as _, StateReadView, TableWriteBatch,
    table::{self, OpenRedbTable, RowVisitor, StateTable, StateTableDefinitions, for_any},
    tail::Tail,
};

/// Read access to the tables of the state.
pub trait StateTableReader {
    /// Definitions of all tables of the state.
    fn tables(&self) -> StateTableDefinitions;

    /// Finds the row with this key and passes its value to `read`. `None` if the row does not
    /// exist.
    fn get<T>(
        &self,
        table: &StateTable,
        key: &[u8],
        read: impl FnOnce(&[u8]) -> Result<T, Fault>,
    ) -> Result<Option<T>, Fault>;

    /// Passes the rows of a table to `row` in the order of their keys, until `row` returns false.
    /// Begins after the key `after`, or with the first row.
    fn scan(
        &self,
        table: &StateTable,
        after: Option<&[u8]>,
        row: impl FnMut(&[u8], &[u8]) -> Result<bool, Fault>,
    ) -> Result<(), Fault>;

    /// Number of rows in a table.
    fn count(&self, table: &StateTable) -> Result<u64, Fault>;

    /// Finds a single value, such as a counter, by its name and passes it to `read`. `None` if it
    /// does not exist.
    fn value<T>(
        &self,
        name: &str,
        read: impl FnOnce(&[u8]) -> Result<T, Fault>,
    ) -> Result<Option<T>, Fault> {
        // The first table holds the named values.
        self.get(self.tables()[0], name.as_bytes(), read)
    }

    /// Reads a named counter of the state: 8 bytes, big-endian. Returns 0 if the counter does not
    /// exist.
    fn number(&self, name: &str) -> Result<u64, Fault> {
        Ok(self.value(name, number_in)?.unwrap_or_default())
    }
}

/// A number of rows. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct RowCounter(Arc<AtomicU64>);

impl RowCounter {
    pub(crate) fn add(&self, rows: u64) {
        self.0.fetch_add(rows, Ordering::Relaxed);
    }

    pub(crate) fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// Decodes a counter: 8 bytes, big-endian.
pub(crate) fn number_in(bytes: &[u8]) -> Result<u64, Fault> {
    let bytes = bytes.try_into().map(u64::from_be_bytes);
    bytes.or_fault("reading a stored number")
}

/// Implements `StateTableReader` for a type with open tables. This is a macro because the `redb`
/// tables of a batch and of a view have different types. In it, `for_any!` evaluates an expression
/// for an open table, whatever its key and value types.
///
/// The type provides a table's three places as `opened`, `tail` and `deferred`, and its Bloom
/// filter as `filter`.
macro_rules! impl_table_reader {
    ($($Type:ty),*) => {
        $(impl StateTableReader for $Type {
            fn tables(&self) -> StateTableDefinitions {
                self.tables
            }

            fn get<T>(
                &self,
                table: &StateTable,
                key: &[u8],
                read: impl FnOnce(&[u8]) -> Result<T, Fault>,
            ) -> Result<Option<T>, Fault> {
                self.rows_read.add(1);
                // The Bloom filter of a scattered table can prove that a key is absent.
                if self.filter(table).is_some_and(|filter| filter.excludes(key)) {
                    return Ok(None);
                }
                if table.is_scattered && let Some(value) = self.deferred().get((table.number, key)) {
                    return read(value).map(Some);
                }
                // A key in the range of the tail follows all stored keys, so `redb` cannot have it.
                if let Some(tail) = self.tail(table).filter(|tail| tail.covers(key)) {
                    return tail.get(key).map(read).transpose();
                }
                for_any!(self.opened(table)?, opened => table::get(opened, table, key, read))
            }

            fn scan(
                &self,
                table: &StateTable,
                after: Option<&[u8]>,
                mut row: impl FnMut(&[u8], &[u8]) -> Result<bool, Fault>,
            ) -> Result<(), Fault> {
                let mut rows = 0;
                let scanned = self.scan_all(table, after, &mut |key, value| {
                    rows += 1;
                    row(key, value)
                });
                self.rows_read.add(rows);
                scanned
            }

            fn count(&self, table: &StateTable) -> Result<u64, Fault> {
                let stored = for_any!(self.opened(table)?, opened => opened.len());
                let mut in_memory = self.tail(table).map_or(0, Tail::len);
                if table.is_scattered {
                    in_memory += self.deferred().of_table(table.number, None).count();
                }
                Ok(stored.or_fault(table.operation("counting"))? + in_memory as u64)
            }
        }

        impl $Type {
            /// Like `scan`, but does not add the rows to `rows_read`.
            pub(crate) fn scan_all(
                &self,
                table: &StateTable,
                after: Option<&[u8]>,
                row: &mut RowVisitor<'_>,
            ) -> Result<(), Fault> {
                // Merge in two layers: the tail with the `redb` table, and then the deferred rows
                // with the result.
                let stored = |row: &mut RowVisitor<'_>| {
                    for_any!(self.opened(table)?, opened => table::scan(opened, table, after, row))
                };
                let with_tail = |row: &mut RowVisitor<'_>| match self.tail(table) {
                    Some(tail) => interleave(tail.rows(after), stored, row),
                    None => stored(row),
                };
                if !table.is_scattered {
                    return with_tail(row);
                }
                let deferred = self.deferred().of_table(table.number, after);
                interleave(deferred.map(|((_, key), value)| (key, value)), with_tail, row)
            }
        })*
    };
}
impl_table_reader!(TableWriteBatch<'_>, StateReadView);

/// Merges the `pending` rows, which are in memory, with those that `scan_stored` visits. Passes
/// them to `row` in the order of their keys, until it returns false.
fn interleave<'a>(
    pending: impl Iterator<Item = (&'a [u8], &'a [u8])>,
    scan_stored: impl FnOnce(&mut RowVisitor<'_>) -> Result<(), Fault>,
    row: &mut RowVisitor<'_>,
) -> Result<(), Fault> {
    let mut pending = pending.peekable();
    let mut wants_more = true;
    scan_stored(&mut |key, value| {
        // First pass on the pending rows that precede this stored one.
        while wants_more && let Some((earlier, bytes)) = pending.next_if(|(next, _)| *next < key) {
            wants_more = row(earlier, bytes)?;
        }
        wants_more = wants_more && row(key, value)?;
        Ok(wants_more)
    })?;
    // The remaining pending rows follow the last stored one.
    while wants_more && let Some((key, value)) = pending.next() {
        wants_more = row(key, value)?;
    }
    Ok(())
}

/// Index of a table in the list of the state's tables.
pub(crate) fn table_index(tables: StateTableDefinitions, table: &StateTable) -> usize {
    // Fast path: table numbers are mostly consecutive, starting at 1.
    let guess = table.number as usize - 1;
    if tables
        .get(guess)
        .is_some_and(|other| other.number == table.number)
    {
        return guess;
    }
    tables
        .iter()
        .position(|other| other.number == table.number)
        .expect("callers use only tables with which the state was opened")
}
