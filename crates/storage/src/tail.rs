//! The *tail* of a table: new rows whose keys follow all stored ones. They wait in memory, and are
//! appended together.
//!
//! Most keys begin with a time or a revision, so most new rows belong to a tail. `redb` descends
//! through the tree for each single insertion, but fills whole pages from a sorted run. A lookup of
//! a key in the tail reads no page.
//!
//! **Invariant:** a tail lives within one write transaction, and is appended before the commit.
//! Read views never see a tail.

use std::ops::Bound;

use redb::{Key, ReadableTable as _, Table, WriteTransaction};

use super::{
    Fault, IntoStorageFault as _,
    table::{
        Datum, OpenRedbTable, RedbWriteTable, StateTable, StateTableDefinitions, for_any,
        open_to_write,
    },
};

/// Size of the rows at which a tail is appended, in bytes. A reader may have to wait for that.
const FULL_BYTES: usize = 64 << 10;
/// Number of rows from which appending with a cursor, which rebuilds the last page, is faster than
/// single insertions.
const RUN_ROWS_MIN: usize = 4;

/// The tails of a transaction, in the order of the tables. A table gets one at its first insertion.
pub(crate) type Tails = Vec<Option<Tail>>;

/// The rows of a table whose keys follow all stored ones.
pub(crate) struct Tail {
    /// The highest key of the table when the tail began; `None` if the table was empty.
    bound: Option<Vec<u8>>,
    /// Sorted by key.
    rows: Vec<Row>,
    /// Total size of all rows that were inserted, including those replaced or removed since.
    bytes: usize,
}

struct Row {
    /// The key, followed by the value.
    bytes: Vec<u8>,
    key_length: usize,
}

impl Row {
    fn key(&self) -> &[u8] {
        &self.bytes[..self.key_length]
    }

    fn value(&self) -> &[u8] {
        &self.bytes[self.key_length..]
    }

    fn into_value(mut self) -> Vec<u8> {
        self.bytes.split_off(self.key_length)
    }
}

/// Appends all tails to their tables, none of which may be open.
pub(crate) fn append_all(
    transaction: &WriteTransaction,
    tables: StateTableDefinitions,
    tails: Tails,
) -> Result<(), Fault> {
    for (table, tail) in tables.iter().zip(tails) {
        if let Some(tail) = tail.filter(|tail| !tail.rows.is_empty()) {
            tail.append_to(&mut open_to_write(transaction, table)?, table)?;
        }
    }
    Ok(())
}

impl Tail {
    pub(crate) fn new(opened: &RedbWriteTable<'_>, table: &StateTable) -> Result<Self, Fault> {
        Ok(Self {
            bound: for_any!(opened, opened => last_key(opened, table))?,
            rows: Vec::new(),
            bytes: 0,
        })
    }

    /// Whether a row with this key belongs to the tail, and so is not in the table's tree.
    pub(crate) fn covers(&self, key: &[u8]) -> bool {
        self.bound.as_deref() < Some(key)
    }

    pub(crate) fn len(&self) -> usize {
        self.rows.len()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.bytes >= FULL_BYTES
    }

    pub(crate) fn get(&self, key: &[u8]) -> Option<&[u8]> {
        Some(self.rows[self.find(key).ok()?].value())
    }

    /// The keys that follow `after`, or all keys, with their values.
    pub(crate) fn rows(&self, after: Option<&[u8]>) -> impl Iterator<Item = (&[u8], &[u8])> {
        let start = self.rows.partition_point(|row| Some(row.key()) <= after);
        self.rows[start..]
            .iter()
            .map(|row| (row.key(), row.value()))
    }

    /// Inserts a row that the tail [covers](Self::covers), and returns the value that it replaces.
    pub(crate) fn insert(&mut self, key: &[u8], value: &[u8]) -> Option<Vec<u8>> {
        let row = Row {
            bytes: [key, value].concat(),
            key_length: key.len(),
        };
        self.bytes += row.bytes.len();
        match self.find(key) {
            Ok(index) => Some(std::mem::replace(&mut self.rows[index], row).into_value()),
            Err(index) => {
                self.rows.insert(index, row);
                None
            }
        }
    }

    pub(crate) fn remove(&mut self, key: &[u8]) -> Option<Vec<u8>> {
        let index = self.find(key).ok()?;
        Some(self.rows.remove(index).into_value())
    }

    /// Moves the rows to their table.
    pub(crate) fn append_to(
        self,
        opened: &mut RedbWriteTable<'_>,
        table: &StateTable,
    ) -> Result<(), Fault> {
        for_any!(opened, opened => append(opened, table, &self.rows))
    }

    /// Like `binary_search`, with a fast path for a key that follows all others.
    fn find(&self, key: &[u8]) -> Result<usize, usize> {
        if self.rows.last().is_none_or(|last| last.key() < key) {
            return Err(self.rows.len());
        }
        self.rows.binary_search_by(|row| row.key().cmp(key))
    }
}

fn last_key<K: Key + Datum, V: Datum>(
    opened: &Table<'_, K, V>,
    table: &StateTable,
) -> Result<Option<Vec<u8>>, Fault> {
    let last = opened.last().or_fault(table.operation("reading"))?;
    Ok(last.map(|(key, _)| K::bytes(&key.value()).to_vec()))
}

fn append<K: Key + Datum, V: Datum>(
    opened: &mut Table<'_, K, V>,
    table: &StateTable,
    rows: &[Row],
) -> Result<(), Fault> {
    let storing = &table.operation("storing in");
    let typed = rows
        .iter()
        .map(|row| table.typed::<K, V>(row.key(), row.value()));
    if rows.len() < RUN_ROWS_MIN {
        for row in typed {
            let (key, value) = row?;
            opened.insert(key, value).or_fault(storing)?;
        }
        return Ok(());
    }
    let end = Bound::<K::SelfType<'_>>::Unbounded;
    let mut cursor = opened.upper_bound_mut(end).or_fault(storing)?;
    for row in typed {
        let (key, value) = row?;
        cursor.insert_before(key, value).or_fault(storing)?;
    }
    cursor.close().or_fault(storing)
}
