//! Batches of changes to the state. Either all changes of a batch are applied, or none.

use std::cell::OnceCell;

use redb::{AccessGuard, Key, WriteTransaction};

use super::{
    Fault, IntoStorageFault as _,
    deferred::{self, DeferredRows, LEAF_BYTES, ROW_BYTES_MAX, RowMap},
    log::RaftLogPosition,
    position::{self, APPLIED, MEMBERSHIP, RECEIVED, StatePosition},
    row_sum::{self, SUM, StateRowHashSum},
    rows::{RowCounter, table_index},
    table::{
        self, Datum, OpenRedbTable, RedbWriteTable, StateTable, StateTableDefinitions,
        TableDigestCoverage, for_any, open_to_write,
    },
};

/// Number of checkpoints that merge all deferred rows, if these take all their memory and no others are added.
const CHECKPOINTS_PER_SWEEP: usize = 256;
/// Number of merges after a new row. Two make room for it. More are due only after a start with a smaller cache.
const MERGES_PER_ROW_MAX: usize = 3;

/// A batch of changes to the state that is being written.
pub struct TableWriteBatch<'t> {
    pub(super) tables: StateTableDefinitions,
    transaction: &'t WriteTransaction,
    /// Open tables of this batch, in the order of `tables`. A table is opened at its first use.
    opened: Vec<OnceCell<RedbWriteTable<'t>>>,
    deferred: deferred::Writer<'t>,
    /// Memory that deferred rows may take, in bytes.
    deferred_bytes_max: usize,
    may_defer: bool,
    applied: Option<RaftLogPosition>,
    sum: StateRowHashSum,
    sum_before: StateRowHashSum,
    /// The checksum over all rows after each log entry that this batch applies, with the entry's index.
    pub(super) sums: Vec<(u64, StateRowHashSum)>,
    /// Total size of the commands that this batch applies, in bytes.
    pub(super) bytes: u64,
    changed_rows: usize,
    pub(super) rows_read: RowCounter,
    pub(super) rows_written: RowCounter,
}

impl<'t> TableWriteBatch<'t> {
    /// Begins a batch of changes to a state without deferred rows. `sum` is the checksum over all rows before the batch.
    pub(super) fn of(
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
            applied: None,
            sum,
            sum_before: sum,
            sums: Vec::new(),
            bytes: 0,
            changed_rows: 0,
            rows_read: RowCounter::default(),
            rows_written: RowCounter::default(),
        }
    }

    /// Continues with the checksum that the transaction has stored, and with its deferred rows.
    pub(super) fn resume(
        transaction: &'t WriteTransaction,
        tables: StateTableDefinitions,
        deferred: DeferredRows,
        deferred_bytes_max: usize,
    ) -> Result<Self, Fault> {
        let mut batch = Self::of(transaction, tables, StateRowHashSum::default());
        batch.sum = row_sum::stored(&batch)?;
        batch.sum_before = batch.sum;
        (batch.deferred.rows, batch.deferred_bytes_max) = (deferred, deferred_bytes_max);
        Ok(batch)
    }

    /// Lets this batch defer new rows of [scattered](StateTable::is_scattered) tables. Readers notice no difference, but
    /// programs before 0.3 would open the state without these rows.
    pub fn allow_deferring(&mut self) {
        self.may_defer = true;
    }

    pub(super) fn deferred(&self) -> &RowMap {
        &self.deferred.rows.map
    }

    /// Returns an open table of the batch. A table is opened at its first use, because opening takes longer than
    /// reading a row.
    pub(super) fn opened(&self, table: &StateTable) -> Result<&RedbWriteTable<'t>, Fault> {
        let place = table_index(self.tables, table);
        let cell = &self.opened[place];
        match cell.get() {
            Some(opened) => Ok(opened),
            None => {
                let opened = open_to_write(self.transaction, self.tables[place])?;
                Ok(cell.get_or_init(|| opened))
            }
        }
    }

    fn opened_mut(&mut self, table: &StateTable) -> Result<&mut RedbWriteTable<'t>, Fault> {
        self.opened(table)?;
        self.rows_written.add(1);
        let cell = &mut self.opened[table_index(self.tables, table)];
        Ok(cell.get_mut().expect("it was opened just now"))
    }

    /// Inserts a row into the table, or replaces the row with the same key.
    pub fn insert(&mut self, table: &StateTable, key: &[u8], value: &[u8]) -> Result<(), Fault> {
        let was_deferred = self.remove_deferred(table, key)?;
        let defers = self.may_defer
            && table.is_scattered
            && key.len() + value.len() <= ROW_BYTES_MAX
            && !for_any!(self.opened(table)?, opened => contains(opened, table, key))?;
        let replaced = if defers {
            self.deferred.set((table.number, key), Some(value))?;
            for _ in 0..MERGES_PER_ROW_MAX {
                if self.deferred().bytes() > self.deferred_bytes_max {
                    self.merge_next()?;
                }
            }
            was_deferred
        } else {
            self.store(table, key, value)?.or(was_deferred)
        };
        let now = counts_in_row_sum(table).then(|| row_sum::of_row(table, key, value));
        self.changed(replaced, now);
        Ok(())
    }

    /// Removes the row with this key from the table, if it exists.
    pub fn remove(&mut self, table: &StateTable, key: &[u8]) -> Result<(), Fault> {
        let removed = match self.remove_deferred(table, key)? {
            None => for_any!(self.opened_mut(table)?, opened => remove(opened, table, key))?,
            deferred => deferred,
        };
        self.changed(removed, None);
        Ok(())
    }

    fn store(
        &mut self,
        table: &StateTable,
        key: &[u8],
        value: &[u8],
    ) -> Result<Option<u128>, Fault> {
        for_any!(self.opened_mut(table)?, opened => insert(opened, table, key, value))
    }

    /// Removes a row if it is deferred, and returns its hash then.
    fn remove_deferred(&mut self, table: &StateTable, key: &[u8]) -> Result<Option<u128>, Fault> {
        let value = table
            .is_scattered
            .then(|| self.deferred().get((table.number, key)));
        let hash = value.flatten().map(|it| row_sum::of_row(table, key, it));
        if hash.is_some() {
            self.deferred.set((table.number, key), None)?;
        }
        Ok(hash)
    }

    /// Moves the deferred rows that follow the cursor, up to a leaf of them, to their tables.
    fn merge_next(&mut self) -> Result<(), Fault> {
        for ((number, key), value) in self.deferred.take_next()?.iter() {
            let table = self.tables.iter().find(|it| it.number == number);
            let unknown = || Fault::new("merging deferred rows", format!("no table {number}"));
            self.store(table.ok_or_else(unknown)?, key, value)?;
        }
        Ok(())
    }

    /// Merges a small part of the deferred rows before a checkpoint. That is all of them unless the server is busy, so
    /// the journal of most servers never reaches the disk.
    pub(super) fn prepare_checkpoint(&mut self) -> Result<(), Fault> {
        for _ in 0..=self.deferred_bytes_max / LEAF_BYTES / CHECKPOINTS_PER_SWEEP {
            self.merge_next()?;
        }
        self.deferred.trim_journal()?;
        self.deferred.join_records()
    }

    /// Updates the checksum over all rows of the state after a row was replaced, inserted or removed. `before` and
    /// `now` are the hashes of the old and the new row.
    fn changed(&mut self, before: Option<u128>, now: Option<u128>) {
        self.changed_rows += 1;
        if let Some(row) = before {
            self.sum.subtract(row);
        }
        if let Some(row) = now {
            self.sum.add(row);
        }
    }

    /// Number of insertions and removals of rows in this batch.
    #[must_use]
    pub fn changed_rows(&self) -> usize {
        self.changed_rows
    }

    /// Stores a single value of the state, such as a counter, under a name.
    pub fn set_value(&mut self, name: &str, value: &[u8]) -> Result<(), Fault> {
        self.insert(self.tables[0], name.as_bytes(), value)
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

    /// Records the position at which the state was received from another server as a snapshot.
    pub(super) fn record_received(&mut self, position: &StatePosition) -> Result<(), Fault> {
        match position.received {
            Some(at) => self.set_value(RECEIVED, &position::encode(at)),
            None => Ok(()),
        }
    }

    /// Adds the size of an applied command, in bytes. These sizes determine when the next checkpoint is due.
    pub fn command_bytes(&mut self, bytes: u64) {
        self.bytes += bytes;
    }

    /// The checksum over all rows of the state after the changes of this batch.
    #[must_use]
    pub fn sum(&self) -> StateRowHashSum {
        self.sum
    }

    /// Ends the batch, and returns the deferred rows after it.
    pub(super) fn finish(&mut self) -> Result<DeferredRows, Fault> {
        if let Some(at) = self.applied {
            self.set_value(APPLIED, &position::encode(at))?;
        }
        if self.sum != self.sum_before {
            self.set_value(SUM, &self.sum.to_bytes())?;
        }
        self.deferred.flush()?;
        Ok(std::mem::take(&mut self.deferred.rows))
    }
}

/// Whether the checksum over all rows covers this table. It omits the table of named values
/// (counters and positions), because these are written once for each batch, and servers form
/// different batches.
pub(crate) fn counts_in_row_sum(table: &StateTable) -> bool {
    table.digested == TableDigestCoverage::Rows
}

fn contains<K: Key + Datum, V: Datum>(
    opened: &redb::Table<'_, K, V>,
    table: &StateTable,
    key: &[u8],
) -> Result<bool, Fault> {
    Ok(table::get(opened, table, key, |_| Ok(()))?.is_some())
}

/// Inserts a row. Returns the hash of the row that it replaced, if that row counted in the checksum over all rows.
fn insert<K: Key + Datum, V: Datum>(
    opened: &mut redb::Table<'_, K, V>,
    table: &StateTable,
    key: &[u8],
    value: &[u8],
) -> Result<Option<u128>, Fault> {
    let place = K::of(key).or_fault(table.operation("storing in"))?;
    let value = V::of(value).or_fault(table.operation("storing in"))?;
    let replaced = opened
        .insert(place, value)
        .or_fault(table.operation("storing in"))?;
    Ok(in_sum(table, key, replaced))
}

/// Removes a row from a table. Returns the row's hash, if the row counted in the checksum over all rows.
fn remove<K: Key + Datum, V: Datum>(
    opened: &mut redb::Table<'_, K, V>,
    table: &StateTable,
    key: &[u8],
) -> Result<Option<u128>, Fault> {
    let place = K::of(key).or_fault(table.operation("removing from"))?;
    let removed = opened
        .remove(place)
        .or_fault(table.operation("removing from"))?;
    Ok(in_sum(table, key, removed))
}

fn in_sum<V: Datum>(
    table: &StateTable,
    key: &[u8],
    row: Option<AccessGuard<'_, V>>,
) -> Option<u128> {
    let row = row.filter(|_| counts_in_row_sum(table))?;
    Some(row_sum::of_row(table, key, V::bytes(&row.value())))
}
