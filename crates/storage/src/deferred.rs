//! New rows of tables whose keys are scattered at random are *deferred*: they wait in memory, and
//! reach their tables in the order of the keys.
//!
//! A row with a random key changes a page of its own, which the next checkpoint writes whole. So
//! such a row is only appended to a journal at first. A cursor later moves over the waiting rows in
//! key order, and *merges* them: it moves them to their tables, so that neighbours share a page.
//! After the last key it starts again at the first. One such pass is a *sweep*.
//!
//! Merges are not journaled. Each record of the journal stores where the cursor was when its rows
//! were deferred, and the last record has the current cursor. From the two, [`Cursor::has_passed`]
//! infers whether a row was merged.
//!
//! **Invariant:** a key is either deferred or in its table or that table's tail, never both. Only
//! new keys are deferred, so a scan skips no removed rows.
//!
//! **Invariant:** the journal changes in the same transaction as the tables. Every committed
//! transaction therefore has what [`DeferredRows::load`] needs.

mod row_map;

use bytes::Bytes;
use prost::Message as _;
use redb::{
    ReadTransaction, ReadableTable as _, Table, TableDefinition, TableError, WriteTransaction,
};

pub(crate) use self::row_map::{LEAF_BYTES, ROW_BYTES_MAX, RowKey, RowMap};
use super::{Fault, IntoStorageFault as _};

/// Key: number of the record. Value: [`Record`]. The table exists only while rows are deferred. It
/// is local to a server, so neither snapshots nor digests have it.
const JOURNAL: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("deferred");
/// Size of the changes at which a record ends, in bytes. Small records fill the pages of the
/// journal better.
const RECORD_BYTES: usize = 512;
/// Size at which a checkpoint ends a joined record, in bytes. It fits a page of 64 KiB, which a
/// start reads at once.
const JOINED_BYTES: usize = 62 * 1024;
/// Maximum size of the tag and the length before a change in a record, in bytes.
const FRAMING_BYTES: usize = 3;

const READING: &str = "reading the journal of deferred rows";
const WRITING: &str = "writing the journal of deferred rows";

/// The rows that are not in their tables yet. Cloning is cheap, and a clone does not see later
/// changes.
#[derive(Clone, Default)]
pub(crate) struct DeferredRows {
    pub(crate) map: RowMap,
    cursor: Cursor,
    /// Number of the journal's next record; 0 if there is no journal.
    next_record: u64,
    /// Number of the first record that was written after the last checkpoint. The next checkpoint
    /// *joins* the records from this one on into a few large ones.
    first_unjoined: u64,
}

/// Key of the row that was merged last, and the number of its sweep.
#[derive(Clone, PartialEq, prost::Message)]
struct Cursor {
    #[prost(uint64, tag = "1")]
    sweep: u64,
    #[prost(uint32, tag = "2")]
    table: u32,
    #[prost(bytes, tag = "3")]
    key: Vec<u8>,
}

/// Changes of deferred rows. The cursor did not move between them.
#[derive(Clone, PartialEq, prost::Message)]
struct Record {
    #[prost(message, required, tag = "1")]
    cursor: Cursor,
    #[prost(message, repeated, tag = "2")]
    changes: Vec<Change>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Change {
    #[prost(uint32, tag = "1")]
    table: u32,
    #[prost(bytes = "bytes", tag = "2")]
    key: Bytes,
    /// `None` if the row was removed.
    #[prost(bytes = "bytes", optional, tag = "3")]
    value: Option<Bytes>,
}

impl Change {
    fn key(&self) -> RowKey<'_> {
        (self.table, &self.key)
    }
}

impl Cursor {
    fn key(&self) -> RowKey<'_> {
        (self.table, &self.key)
    }

    /// Whether this cursor has merged the row `key`, which was deferred when the cursor was at
    /// `deferred_at`.
    fn has_passed(&self, key: RowKey<'_>, deferred_at: &Self) -> bool {
        // A key that the cursor had already passed must wait for the next sweep.
        let due_in_sweep = deferred_at.sweep + u64::from(key <= deferred_at.key());
        (due_in_sweep, key) <= (self.sweep, self.key())
    }

    /// Whether this cursor has gone a full sweep beyond `earlier`, and so has merged all rows that
    /// were deferred there.
    fn has_lapped(&self, earlier: &Self) -> bool {
        (earlier.sweep + 1, earlier.key()) <= (self.sweep, self.key())
    }
}

impl DeferredRows {
    /// Reads the deferred rows of a state from its journal.
    pub(crate) fn load(transaction: &ReadTransaction) -> Result<Self, Fault> {
        let journal = match transaction.open_table(JOURNAL) {
            Err(TableError::TableDoesNotExist(_)) => return Ok(Self::default()),
            opened => opened.or_fault(READING)?,
        };
        let mut rows = Self::default();
        if let Some((number, last)) = journal.last().or_fault(READING)? {
            rows.cursor = decode(last.value())?.cursor;
            rows.next_record = number.value() + 1;
            rows.first_unjoined = rows.next_record;
        }
        // Replay the changes, except those of rows that have been merged since.
        for stored in journal.iter().or_fault(READING)? {
            let record = decode(stored.or_fault(READING)?.1.value())?;
            for change in &record.changes {
                let key = change.key();
                if rows.cursor.has_passed(key, &record.cursor) {
                    continue;
                }
                match &change.value {
                    Some(value) => rows.map.insert(key, value),
                    None => rows.map.remove(key),
                }
            }
        }
        Ok(rows)
    }
}

fn decode(record: &[u8]) -> Result<Record, Fault> {
    // Keys and values share this one copy.
    Record::decode(Bytes::copy_from_slice(record)).or_fault(READING)
}

/// Changes the deferred rows and their journal within one batch.
pub(crate) struct Writer<'t> {
    transaction: &'t WriteTransaction,
    pub(crate) rows: DeferredRows,
    journal: Option<Table<'t, u64, &'static [u8]>>,
    /// Changes that are not in the journal yet.
    unwritten: Vec<Change>,
    unwritten_bytes: usize,
    /// Whether the cursor's position has yet to be written to the journal.
    must_write_cursor: bool,
}

impl<'t> Writer<'t> {
    pub(crate) fn new(transaction: &'t WriteTransaction, rows: DeferredRows) -> Self {
        Self {
            transaction,
            rows,
            journal: None,
            unwritten: Vec::new(),
            unwritten_bytes: 0,
            must_write_cursor: false,
        }
    }

    /// Defers a row, or removes a deferred one if there is no value.
    pub(crate) fn set(&mut self, key: RowKey<'_>, value: Option<&[u8]>) -> Result<(), Fault> {
        match value {
            Some(value) => self.rows.map.insert(key, value),
            None => self.rows.map.remove(key),
        }
        let change = Change {
            table: key.0,
            key: Bytes::copy_from_slice(key.1),
            value: value.map(Bytes::copy_from_slice),
        };
        self.append(change, RECORD_BYTES)
    }

    /// Queues a change for the journal, and writes a record once the queue has `record_bytes`.
    fn append(&mut self, change: Change, record_bytes: usize) -> Result<(), Fault> {
        self.unwritten_bytes += change.encoded_len() + FRAMING_BYTES;
        self.unwritten.push(change);
        if self.unwritten_bytes >= record_bytes {
            self.write_record()?;
        }
        Ok(())
    }

    /// Takes some rows that follow the cursor, at least one if any is deferred. The caller stores
    /// them in their tables.
    pub(crate) fn take_next(&mut self) -> Result<RowMap, Fault> {
        // The changes must be recorded with the position that the cursor had when they were made.
        if !self.unwritten.is_empty() {
            self.write_record()?;
        }
        let DeferredRows { map, cursor, .. } = &mut self.rows;
        let mut taken = map.take_after(cursor.key());
        if taken.is_empty() {
            // The sweep has ended, so the next one begins. No table has the number 0, so all rows
            // follow this key.
            taken = map.take_after((0, &[]));
            if !taken.is_empty() {
                cursor.sweep += 1;
            }
        }
        if let Some(((table, key), _)) = taken.iter().last() {
            (cursor.table, cursor.key) = (table, key.to_vec());
            self.must_write_cursor = true;
        }
        Ok(taken)
    }

    /// Removes the records whose rows were all merged.
    pub(crate) fn trim_journal(&mut self) -> Result<(), Fault> {
        if self.rows.map.is_empty() {
            let had_journal = self.rows.next_record > 0;
            // This also closes the journal, which cannot be deleted while it is open.
            *self = Self::new(self.transaction, DeferredRows::default());
            if had_journal {
                self.transaction.delete_table(JOURNAL).or_fault(WRITING)?;
            }
            return Ok(());
        }
        let current = self.rows.cursor.clone();
        let journal = self.journal()?;
        loop {
            let first = journal.first().or_fault(READING)?;
            let first = first.map(|(_, record)| decode(record.value()));
            match first.transpose()? {
                Some(record) if current.has_lapped(&record.cursor) => {
                    journal.pop_first().or_fault(WRITING)?;
                }
                Some(_) | None => return Ok(()),
            }
        }
    }

    /// Replaces the records since the last checkpoint by few large ones, without the rows that were
    /// merged meanwhile.
    pub(crate) fn join_records(&mut self) -> Result<(), Fault> {
        self.flush()?;
        for number in self.rows.first_unjoined..self.rows.next_record {
            let removed = self.journal()?.remove(number).or_fault(WRITING)?;
            let Some(record) = removed.map(|row| decode(row.value())).transpose()? else {
                continue;
            };
            // The removed record may have been the last, which has the current cursor. So `flush`
            // must write a record even if no change remains.
            self.must_write_cursor = true;
            // The kept changes are recorded with the current cursor. It has not passed their keys
            // yet, so they stay due in the same sweep.
            for change in record.changes {
                if !self.rows.cursor.has_passed(change.key(), &record.cursor) {
                    self.append(change, JOINED_BYTES)?;
                }
            }
        }
        self.flush()?;
        self.rows.first_unjoined = self.rows.next_record;
        Ok(())
    }

    /// Writes pending changes and the cursor to the journal. Called at the end of each batch.
    pub(crate) fn flush(&mut self) -> Result<(), Fault> {
        if self.must_write_cursor || !self.unwritten.is_empty() {
            self.write_record()?;
        }
        Ok(())
    }

    fn write_record(&mut self) -> Result<(), Fault> {
        let record = Record {
            cursor: self.rows.cursor.clone(),
            changes: std::mem::take(&mut self.unwritten),
        };
        let number = self.rows.next_record;
        self.rows.next_record += 1;
        self.unwritten_bytes = 0;
        self.must_write_cursor = false;
        let encoded = record.encode_to_vec();
        let inserted = self.journal()?.insert(number, encoded.as_slice());
        inserted.map(drop).or_fault(WRITING)
    }

    fn journal(&mut self) -> Result<&mut Table<'t, u64, &'static [u8]>, Fault> {
        let journal = match self.journal.take() {
            Some(open) => open,
            None => self.transaction.open_table(JOURNAL).or_fault(WRITING)?,
        };
        Ok(self.journal.insert(journal))
    }
}

#[cfg(test)]
mod tests;
