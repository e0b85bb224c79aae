//! Read views of the state.

use std::{
    io,
    sync::{Arc, OnceLock},
};

use redb::{Database, ReadTransaction, ReadableDatabase as _};
use sha2::{Digest as _, Sha256};

use super::{
    Fault, IntoStorageFault as _,
    database::StateDatabase,
    deferred::RowMap,
    key_filter::KeyFilter,
    log::RaftLogPosition,
    position::{StatePosition, read_applied, read_position},
    row_sum::{self, StateRowHashSum},
    rows::{RowCounter, StateTableReader, table_index},
    table::{RedbReadTable, StateTable, StateTableDefinitions, TableDigestCoverage, open_to_read},
    tail::Tail,
};

/// A read view of the state at one position of the log.
pub struct StateReadView {
    pub(super) tables: StateTableDefinitions,
    transaction: ReadTransaction,
    /// New rows that wait in memory and are not in the tables of `transaction` yet.
    deferred: RowMap,
    pub(super) rows_read: RowCounter,
    /// Open tables of this view, in the order of `tables`. A table is opened at its first use.
    opened: Vec<OnceLock<RedbReadTable>>,
    /// Cached log position, because most requests read it several times.
    applied: OnceLock<Option<RaftLogPosition>>,
    /// Counts this view as a reader, so that the database stays open if a snapshot replaces it.
    _reader: Option<Arc<()>>,
}

impl StateReadView {
    /// The checksum over all rows.
    pub fn row_sum(&self) -> Result<StateRowHashSum, Fault> {
        row_sum::stored(self)
    }

    /// Opens a view of a database. The caller ensures that all batches are committed, and that none
    /// begins during this call; otherwise the deferred rows would not match the tables.
    pub(super) fn open(
        database: &StateDatabase,
        tables: StateTableDefinitions,
    ) -> Result<Self, Fault> {
        let deferred = database.deferred.lock();
        Ok(Self {
            _reader: Some(Arc::clone(&database.readers)),
            ..Self::with_deferred(database, deferred.map.clone(), tables)?
        })
    }

    pub(super) fn with_deferred(
        database: &Database,
        deferred: RowMap,
        tables: StateTableDefinitions,
    ) -> Result<Self, Fault> {
        let transaction = database.begin_read().or_fault("reading the state")?;
        Ok(Self {
            tables,
            transaction,
            deferred,
            rows_read: RowCounter::default(),
            opened: tables.iter().map(|_| OnceLock::new()).collect(),
            applied: OnceLock::new(),
            _reader: None,
        })
    }

    pub(super) fn deferred(&self) -> &RowMap {
        &self.deferred
    }

    /// Always `None`: a tail (new rows at the end of a table, in memory) is appended before the
    /// commit. The read code that views share with batches calls this.
    pub(super) fn tail(&self, _: &StateTable) -> Option<&Tail> {
        None
    }

    /// Always `None`: a table's Bloom filter may be missing keys that were removed after the view
    /// was opened.
    pub(super) fn filter(&self, _: &StateTable) -> Option<&KeyFilter> {
        None
    }

    /// Returns an open table of the view. A table is opened at its first use, because opening takes
    /// longer than reading a row.
    pub(super) fn opened(&self, table: &StateTable) -> Result<&RedbReadTable, Fault> {
        let index = table_index(self.tables, table);
        let cell = &self.opened[index];
        match cell.get() {
            Some(opened) => Ok(opened),
            None => {
                let opened = open_to_read(&self.transaction, self.tables[index])?;
                Ok(cell.get_or_init(|| opened))
            }
        }
    }

    /// Position of the last log entry whose effect this read view of the state shows.
    pub fn applied(&self) -> Result<Option<RaftLogPosition>, Fault> {
        if let Some(applied) = self.applied.get() {
            return Ok(*applied);
        }
        let applied = read_applied(self)?;
        Ok(*self.applied.get_or_init(|| applied))
    }

    /// Log position and cluster membership of the state that this view shows.
    pub fn position(&self) -> Result<StatePosition, Fault> {
        read_position(self)
    }

    /// SHA-256 digest of the replicated state: the rows of all tables in order, then the replicated
    /// counters. Servers at the same log position must have the same digest. Computing it reads the
    /// whole state, and fails if the rows do not match the stored checksum over all rows.
    pub fn digest(&self) -> Result<[u8; 32], Fault> {
        let mut digest = StateDigestBuilder::default();
        for table in self.tables {
            if table.digested == TableDigestCoverage::Rows {
                self.scan(table, None, |key, value| {
                    digest.add(table, key, value);
                    Ok(true)
                })?;
            }
        }
        digest.finish(self.tables, row_sum::stored(self)?, |name| {
            self.number(name)
        })
    }

    /// Checks that the tables of the state are consistent with each other. Reads the whole state.
    pub fn check(&self) -> Result<(), Fault> {
        self.tables
            .iter()
            .try_for_each(|table| (table.check_whole)(self))
    }
}

/// Computes the digest of a state from its rows, which must be added in order.
#[derive(Default)]
pub(crate) struct StateDigestBuilder {
    hash: Sha256,
    sum: StateRowHashSum,
}

impl StateDigestBuilder {
    /// Adds the next row of a table to the digest.
    pub(crate) fn add(&mut self, table: &StateTable, key: &[u8], value: &[u8]) {
        self.sum.add(row_sum::hash_row(table, key, value));
        self.hash(key, value);
    }

    fn hash(&mut self, key: &[u8], value: &[u8]) {
        for part in [key, value] {
            self.hash.update((part.len() as u64).to_be_bytes());
            self.hash.update(part);
        }
    }

    /// Adds the replicated counters and returns the digest. Fails if the rows do not match
    /// `stored_sum`, the stored checksum over all rows.
    pub(crate) fn finish(
        mut self,
        tables: StateTableDefinitions,
        stored_sum: StateRowHashSum,
        number: impl Fn(&str) -> Result<u64, Fault>,
    ) -> Result<[u8; 32], Fault> {
        for table in tables {
            if let TableDigestCoverage::Numbers { always, once_set } = table.digested {
                for name in always {
                    self.hash(name.as_bytes(), &number(name)?.to_be_bytes());
                }
                for name in once_set {
                    let number = number(name)?;
                    if number != 0 {
                        self.hash(name.as_bytes(), &number.to_be_bytes());
                    }
                }
            }
        }
        let sum = self.sum;
        if sum != stored_sum {
            let why = format!(
                "the rows have the checksum {sum}, but the stored checksum is {stored_sum}"
            );
            let why = io::Error::new(io::ErrorKind::InvalidData, why);
            return Err(Fault::new("reading the state", why));
        }
        Ok(self.hash.finalize().into())
    }
}
