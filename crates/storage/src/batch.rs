//! Batches of changes to the state. Either all changes of a batch are applied, or none.
//!
//! A row is in exactly one of three places:
//!
//! - The B-tree of its table.
//! - The table's *tail*, in memory. Rows after the last key of the B-tree wait there to be appended
//!   together (`tail.rs`).
//! - Among the *deferred* rows. In a *scattered* table, whose new keys have random places, a new
//!   row may wait in memory and in a journal until it is merged into the table (`deferred.rs`).
//!
//! A scattered table also has a Bloom filter of its keys, which shows without a read that a key is
//! new.

use std::cell::OnceCell;

use redb::{Key, WriteTransaction};

use super::{
    Fault, IntoStorageFault as _,
    deferred::{self, DeferredRows, LEAF_BYTES, ROW_BYTES_MAX, RowMap},
    key_filter::{KeyFilter, KeyFilters},
    log::RaftLogPosition,
    position::{self, APPLIED, MEMBERSHIP},
    row_sum::{self, SUM, StateRowHashSum},
    rows::{RowCounter, StateTableReader as _, table_index},
    table::{
        self, Datum, OpenRedbTable, RedbWriteTable, StateTable, StateTableDefinitions,
        TableDigestCoverage, for_any, open_to_write,
    },
    tail::{self, Tail, Tails},
};

/// Number of checkpoints needed to merge all deferred rows, if these fill their memory limit and no
/// others are added.
const CHECKPOINTS_PER_SWEEP: usize = 256;
/// Maximum number of merges after a new row. Two are enough to make room for it; more are needed
/// only after a restart with a smaller cache.
const MERGES_PER_ROW_MAX: usize = 3;

/// The rows that a write transaction keeps in memory between its batches.
#[derive(Default)]
pub(super) struct PendingRows {
    pub(super) deferred: DeferredRows,
    pub(super) tails: Tails,
}

/// A batch of changes to the state that is being written.
pub struct TableWriteBatch<'t> {
    pub(super) tables: StateTableDefinitions,
    transaction: &'t WriteTransaction,
    /// Open tables of this batch, in the order of `tables`. A table is opened at its first use.
    opened: Vec<OnceCell<RedbWriteTable<'t>>>,
    deferred: deferred::Writer<'t>,
    /// Memory that deferred rows may take, in bytes.
    deferred_bytes_max: usize,
    /// Whether [`allow_deferring`](Self::allow_deferring) was called.
    may_defer: bool,
    tails: Tails,
    pub(super) filters: KeyFilters,
    applied: Option<RaftLogPosition>,
    /// The checksum over all rows, with the changes of this batch so far.
    sum: StateRowHashSum,
    /// The checksum before this batch. `finish` stores `sum` only if it differs.
    sum_before: StateRowHashSum,
    /// The checksum over all rows after each log entry that this batch applies, with the entry's
    /// index.
    pub(super) sums: Vec<(u64, StateRowHashSum)>,
    /// Total size of the commands that this batch applies, in bytes.
    pub(super) bytes: u64,
    changed_rows: usize,
    pub(super) rows_read: RowCounter,
    /// Counts other work that may block on the disk: writes to a tree, and rows scanned for a
    /// filter.
    pub(super) steps: RowCounter,
}

impl<'t> TableWriteBatch<'t> {
    /// Begins a batch of changes to a state without deferred rows. `sum` is the checksum over all
    /// rows before the batch.
    pub(super) fn new(
        transaction: &'t WriteTransaction,
        tables: StateTableDefinitions,
        sum: StateRowHashSum,
    ) -> Self {
        Self {
            tables,
            transaction,
            opened: tables.iter().map(|_| OnceCell::new()).collect(),
            deferred: deferred::Writer::new(transaction, DeferredRows::default()),
            deferred_bytes_max: 0,
            may_defer: false,
            tails: Tails::new(),
            filters: KeyFilters::new(),
            applied: None,
            sum,
            sum_before: sum,
            sums: Vec::new(),
            bytes: 0,
            changed_rows: 0,
            rows_read: RowCounter::default(),
            steps: RowCounter::default(),
        }
    }

    /// Continues with the checksum that the transaction has stored, and with its pending rows.
    pub(super) fn resume(
        transaction: &'t WriteTransaction,
        tables: StateTableDefinitions,
        pending: PendingRows,
        deferred_bytes_max: usize,
    ) -> Result<Self, Fault> {
        let mut batch = Self::new(transaction, tables, StateRowHashSum::default());
        batch.tails = pending.tails;
        batch.deferred.rows = pending.deferred;
        batch.deferred_bytes_max = deferred_bytes_max;
        batch.sum = row_sum::stored(&batch)?;
        batch.sum_before = batch.sum;
        Ok(batch)
    }

    /// Lets this batch defer new rows of [scattered](StateTable::is_scattered) tables. Readers
    /// notice no difference, but versions before 0.3 would open the state without these rows.
    pub fn allow_deferring(&mut self) {
        self.may_defer = true;
    }

    pub(super) fn deferred(&self) -> &RowMap {
        &self.deferred.rows.map
    }

    pub(super) fn tail(&self, table: &StateTable) -> Option<&Tail> {
        self.tails.get(table_index(self.tables, table))?.as_ref()
    }

    pub(super) fn filter(&self, table: &StateTable) -> Option<&KeyFilter> {
        self.filters.get(table_index(self.tables, table))?.as_ref()
    }

    /// The tail of a table, which is created at its first use.
    fn tail_mut(&mut self, table: &StateTable) -> Result<&mut Tail, Fault> {
        let index = table_index(self.tables, table);
        if self.tail(table).is_none() {
            self.tails.resize_with(self.tables.len(), || None);
            self.tails[index] = Some(Tail::new(self.opened(table)?, table)?);
        }
        Ok(self.tails[index].as_mut().expect("it was made just now"))
    }

    /// The filter of a table. A missing or full one is replaced by a new, empty filter, which
    /// excludes no key until [`finish`](Self::finish) has added all stored keys, batch by batch.
    fn filter_mut(&mut self, table: &StateTable) -> Result<&mut KeyFilter, Fault> {
        let index = table_index(self.tables, table);
        if self.filter(table).is_none_or(KeyFilter::is_full) {
            self.filters.resize_with(self.tables.len(), || None);
            self.filters[index] = Some(KeyFilter::new(
                self.count(table)?,
                self.deferred_bytes_max / 2,
            ));
        }
        Ok(self.filters[index].as_mut().expect("it was made just now"))
    }

    /// Returns an open table of the batch. A table is opened at its first use, because opening
    /// takes longer than reading a row.
    pub(super) fn opened(&self, table: &StateTable) -> Result<&RedbWriteTable<'t>, Fault> {
        let index = table_index(self.tables, table);
        let cell = &self.opened[index];
        match cell.get() {
            Some(opened) => Ok(opened),
            None => {
                let opened = open_to_write(self.transaction, self.tables[index])?;
                Ok(cell.get_or_init(|| opened))
            }
        }
    }

    /// Like [`opened`](Self::opened), for one write, which it counts in `steps`.
    fn opened_mut(&mut self, table: &StateTable) -> Result<&mut RedbWriteTable<'t>, Fault> {
        self.opened(table)?;
        self.steps.add(1);
        let cell = &mut self.opened[table_index(self.tables, table)];
        Ok(cell.get_mut().expect("it was opened just now"))
    }

    /// Inserts a row into the table, or replaces the row with the same key.
    pub fn insert(&mut self, table: &StateTable, key: &[u8], value: &[u8]) -> Result<(), Fault> {
        self.replace(table, key, value).map(drop)
    }

    /// Like [`insert`](Self::insert). Returns the value that the key had before.
    pub fn replace(
        &mut self,
        table: &StateTable,
        key: &[u8],
        value: &[u8],
    ) -> Result<Option<Vec<u8>>, Fault> {
        table.check_shape(key, value)?;
        let replaced = if table.is_scattered {
            self.store_scattered(table, key, value)?
        } else {
            self.store(table, key, value)?
        };
        self.record_change(table, key, replaced.as_deref(), Some(value));
        Ok(replaced)
    }

    /// Removes the row with this key from the table, if it exists.
    pub fn remove(&mut self, table: &StateTable, key: &[u8]) -> Result<(), Fault> {
        // A row is in one place only: among the deferred rows, in the tail, or in the B-tree.
        let removed = if let Some(value) = self.remove_deferred(table, key)? {
            Some(value)
        } else if self.tail(table).is_some_and(|tail| tail.covers(key)) {
            self.tail_mut(table)?.remove(key)
        } else {
            for_any!(self.opened_mut(table)?, opened => remove(opened, table, key))?
        };
        self.record_change(table, key, removed.as_deref(), None);
        Ok(())
    }

    /// Defers a row of a scattered table if it can, and stores it otherwise. Returns the value that
    /// it replaces.
    fn store_scattered(
        &mut self,
        table: &StateTable,
        key: &[u8],
        value: &[u8],
    ) -> Result<Option<Vec<u8>>, Fault> {
        let filter = self.filter_mut(table)?;
        // Ask the filter before the key is added to it.
        let is_surely_new = filter.excludes(key);
        filter.insert(key);
        let deferred_value = if is_surely_new {
            None
        } else {
            self.remove_deferred(table, key)?
        };
        // A key must never be both deferred and in its B-tree. Unless the filter has ruled that
        // out, the B-tree is read.
        let should_defer = self.can_defer(table, key, value)?
            && (is_surely_new || !self.is_in_tree(table, key)?);
        if !should_defer {
            // The old value was in the table or deferred, never both.
            return Ok(self.store(table, key, value)?.or(deferred_value));
        }
        self.deferred.set((table.number, key), Some(value))?;
        for _ in 0..MERGES_PER_ROW_MAX {
            if self.deferred().bytes() > self.deferred_bytes_max {
                self.merge_next()?;
            }
        }
        Ok(deferred_value)
    }

    /// Whether this batch may defer rows, and this one is small enough and not for the tail.
    fn can_defer(&mut self, table: &StateTable, key: &[u8], value: &[u8]) -> Result<bool, Fault> {
        let is_small = key.len() + value.len() <= ROW_BYTES_MAX;
        Ok(self.may_defer && is_small && !self.tail_mut(table)?.covers(key))
    }

    fn is_in_tree(&self, table: &StateTable, key: &[u8]) -> Result<bool, Fault> {
        let opened = self.opened(table)?;
        let row = for_any!(opened, opened => table::get(opened, table, key, |_| Ok(())))?;
        Ok(row.is_some())
    }

    /// Puts a row into its table or that table's tail, and returns the value that it replaces
    /// there.
    fn store(
        &mut self,
        table: &StateTable,
        key: &[u8],
        value: &[u8],
    ) -> Result<Option<Vec<u8>>, Fault> {
        let tail = self.tail_mut(table)?;
        if !tail.covers(key) {
            return for_any!(self.opened_mut(table)?, opened => insert(opened, table, key, value));
        }
        let replaced = tail.insert(key, value);
        let index = table_index(self.tables, table);
        if let Some(full) = self.tails[index].take_if(|tail| tail.is_full()) {
            full.append_to(self.opened_mut(table)?, table)?;
        }
        Ok(replaced)
    }

    /// Removes a row if it is deferred, and returns its value.
    fn remove_deferred(
        &mut self,
        table: &StateTable,
        key: &[u8],
    ) -> Result<Option<Vec<u8>>, Fault> {
        if !table.is_scattered {
            return Ok(None);
        }
        let value = self.deferred().get((table.number, key)).map(<[u8]>::to_vec);
        if value.is_some() {
            self.deferred.set((table.number, key), None)?;
        }
        Ok(value)
    }

    /// Moves the next deferred rows in key order to their tables, at most one leaf (`LEAF_BYTES`)
    /// of them.
    fn merge_next(&mut self) -> Result<(), Fault> {
        for ((number, key), value) in self.deferred.take_next()?.iter() {
            let table = self.tables.iter().find(|table| table.number == number);
            let unknown = || Fault::new("merging deferred rows", format!("no table {number}"));
            self.store(table.ok_or_else(unknown)?, key, value)?;
        }
        Ok(())
    }

    /// Merges a small part of the deferred rows before a checkpoint. Unless the server is busy,
    /// this merges all of them, so on most servers the journal never reaches the disk.
    pub(super) fn prepare_checkpoint(&mut self) -> Result<(), Fault> {
        // Each merge moves at most one leaf. A checkpoint merges its share of the leaves that fit
        // the memory limit, and at least one.
        for _ in 0..=self.deferred_bytes_max / LEAF_BYTES / CHECKPOINTS_PER_SWEEP {
            self.merge_next()?;
        }
        self.deferred.trim_journal()?;
        self.deferred.join_records()
    }

    /// Updates the checksum over all rows of the state after a row was replaced, inserted or
    /// removed. `before` and `now` are its old and its new value.
    fn record_change(
        &mut self,
        table: &StateTable,
        key: &[u8],
        before: Option<&[u8]>,
        now: Option<&[u8]>,
    ) {
        self.changed_rows += 1;
        if !counts_in_row_sum(table) {
            return;
        }
        if let Some(value) = before {
            self.sum.subtract(row_sum::hash_row(table, key, value));
        }
        if let Some(value) = now {
            self.sum.add(row_sum::hash_row(table, key, value));
        }
    }

    /// Number of insertions and removals of rows in this batch.
    #[must_use]
    pub fn changed_rows(&self) -> usize {
        self.changed_rows
    }

    /// Stores a single value of the state, such as a counter, under a name.
    pub fn set_value(&mut self, name: &str, value: &[u8]) -> Result<(), Fault> {
        // The first table holds the named values.
        self.insert(self.tables[0], name.as_bytes(), value)
    }

    /// Stores a named counter, which [`number`](crate::StateTableReader::number) reads.
    pub fn set_number(&mut self, name: &str, number: u64) -> Result<(), Fault> {
        self.set_value(name, &number.to_be_bytes())
    }

    /// Stores the encoded cluster membership in the state.
    pub fn membership(&mut self, membership: &[u8]) -> Result<(), Fault> {
        self.set_value(MEMBERSHIP, membership)
    }

    /// Records that the batch contains the effects of all log entries up to this position.
    pub fn record_applied(&mut self, at: RaftLogPosition) {
        self.applied = Some(at);
        self.sums.push((at.index, self.sum));
    }

    /// Adds the size of an applied command, in bytes. These sizes determine when the next
    /// checkpoint is due.
    pub fn command_bytes(&mut self, bytes: u64) {
        self.bytes += bytes;
    }

    /// The checksum over all rows of the state after the changes of this batch.
    #[must_use]
    pub fn sum(&self) -> StateRowHashSum {
        self.sum
    }

    /// Ends the batch, and returns the pending rows after it.
    pub(super) fn finish(&mut self) -> Result<PendingRows, Fault> {
        if let Some(at) = self.applied {
            self.set_value(APPLIED, &position::encode(at))?;
        }
        if self.sum != self.sum_before {
            self.set_value(SUM, &self.sum.to_bytes())?;
        }
        self.deferred.flush()?;
        // Filters are built gradually: each batch adds some more of the stored keys to them.
        let mut filters = std::mem::take(&mut self.filters);
        for (table, filter) in self.tables.iter().zip(&mut filters) {
            if let Some(filter) = filter {
                filter.continue_scan(|after, row| {
                    self.scan_all(table, after, &mut |key, value| {
                        self.steps.add(1);
                        row(key, value)
                    })
                })?;
            }
        }
        self.filters = filters;
        Ok(PendingRows {
            deferred: std::mem::take(&mut self.deferred.rows),
            tails: std::mem::take(&mut self.tails),
        })
    }

    /// Ends a batch that has loaded rows of a snapshot. Unlike [`finish`](Self::finish), it stores
    /// no checksum.
    pub(super) fn finish_load(self) -> Result<(), Fault> {
        drop(self.opened);
        tail::append_all(self.transaction, self.tables, self.tails)
    }
}

/// Whether the checksum over all rows covers this table. It omits the table of named values
/// (counters and positions), because these are written once for each batch, and servers form
/// different batches.
pub(crate) fn counts_in_row_sum(table: &StateTable) -> bool {
    table.digested == TableDigestCoverage::Rows
}

/// Inserts a row, and returns the value that it replaces.
fn insert<K: Key + Datum, V: Datum>(
    opened: &mut redb::Table<'_, K, V>,
    table: &StateTable,
    key: &[u8],
    value: &[u8],
) -> Result<Option<Vec<u8>>, Fault> {
    let (key, value) = table.typed::<K, V>(key, value)?;
    let replaced = opened
        .insert(key, value)
        .or_fault(table.operation("storing in"))?;
    Ok(replaced.map(|row| V::bytes(&row.value()).to_vec()))
}

/// Removes a row from a table, and returns its value.
fn remove<K: Key + Datum, V: Datum>(
    opened: &mut redb::Table<'_, K, V>,
    table: &StateTable,
    key: &[u8],
) -> Result<Option<Vec<u8>>, Fault> {
    let typed_key = K::decode(key).or_fault(table.operation("removing from"))?;
    let removed = opened
        .remove(typed_key)
        .or_fault(table.operation("removing from"))?;
    Ok(removed.map(|row| V::bytes(&row.value()).to_vec()))
}
