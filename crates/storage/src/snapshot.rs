//! Snapshots: copies of the whole state, which servers send to each other.
//!
//! A snapshot is read from a read view, so the state can change in the meantime. It is sent in
//! chunks, each with rows of one table in the order of their keys and with a checksum. The receiver
//! loads the chunks into a new file beside its state. Only a complete snapshot replaces the state.
//!
//! **Invariant:** a snapshot replaces the state only when it is complete and synced. The next start
//! removes a partial one.

use std::{collections::BTreeMap, fmt, sync::Arc};

use bytes::Bytes;
use redb::Durability;

use super::{
    Fault, IntoStorageFault as _, TableWriteBatch,
    damage::DamageReporter,
    database::StateDatabase,
    disk::Disk,
    log::RaftLogPosition,
    planted::{PlantedStorageBug, is_planted},
    position::{self, APPLIED, RECEIVED, StatePosition},
    row_sum::{self, SUM, StateRowHashSum},
    rows::{self, StateTableReader as _},
    store::StateStoreOptions,
    table::{StateTable, StateTableDefinitions, TableDigestCoverage},
    view::{StateDigestBuilder, StateReadView},
};

/// Name prefix of the files into which snapshots are loaded.
pub(super) const INCOMING: &str = "incoming-";

/// Size of a snapshot chunk in bytes. A chunk ends with the first row that reaches this size.
const CHUNK_BYTES: usize = 256 << 10;

const RECEIVING: &str = "receiving a snapshot";
const STORING: &str = "storing a received snapshot";

/// A part of a snapshot: consecutive rows of one table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SnapshotChunk {
    /// Number of the table to which the rows in the chunk belong.
    pub table: u32,
    /// Keys of the rows in the chunk, in ascending order.
    pub keys: Vec<Bytes>,
    /// Values of the rows in the chunk, in the order of their keys.
    pub values: Vec<Bytes>,
    /// Checksum of the chunk's table number, keys and values.
    pub crc32: u32,
}

impl SnapshotChunk {
    /// Creates a snapshot chunk and computes its checksum.
    pub fn new(table: u32, keys: Vec<Bytes>, values: Vec<Bytes>) -> Self {
        let crc32 = Self::checksum(table, &keys, &values);
        Self {
            table,
            keys,
            values,
            crc32,
        }
    }

    fn checksum(table: u32, keys: &[Bytes], values: &[Bytes]) -> u32 {
        let mut hash = crc32fast::Hasher::new();
        hash.update(&table.to_be_bytes());
        for part in keys.iter().chain(values) {
            hash.update(&(part.len() as u64).to_be_bytes());
            hash.update(part);
        }
        hash.finalize()
    }
}

/// Number of rows and checksum of a complete snapshot. The receiver compares them with the chunks
/// that it got.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SnapshotTotals {
    /// Number of rows in all tables of the snapshot.
    pub rows: u64,
    /// Checksum over the checksums of all snapshot chunks, in order.
    pub crc32: u32,
}

/// Computes the number of rows and the checksum of a snapshot, one chunk at a time.
#[derive(Default)]
pub struct SnapshotTotalsBuilder {
    rows: u64,
    hash: crc32fast::Hasher,
}

impl SnapshotTotalsBuilder {
    /// Adds the next snapshot chunk to the totals.
    pub fn add(&mut self, chunk: &SnapshotChunk) {
        self.rows += chunk.keys.len() as u64;
        self.hash.update(&chunk.crc32.to_be_bytes());
    }

    /// Number of rows and checksum of the snapshot chunks that were added so far.
    pub fn get(&self) -> SnapshotTotals {
        SnapshotTotals {
            rows: self.rows,
            crc32: self.hash.clone().finalize(),
        }
    }
}

/// Reads the state as a snapshot, one chunk at a time.
pub struct SnapshotReader {
    view: StateReadView,
    position: StatePosition,
    /// Tables that are not completely read yet. `after` is the last key that was read from the
    /// first of them.
    rest: StateTableDefinitions,
    after: Option<Vec<u8>>,
    totals: SnapshotTotalsBuilder,
}

impl fmt::Debug for SnapshotReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SnapshotReader")
            .field("applied", &self.position.applied)
            .finish()
    }
}

impl SnapshotReader {
    pub(super) fn new(view: StateReadView) -> Result<Self, Fault> {
        let position = view.position()?;
        Ok(Self {
            rest: view.tables(),
            after: None,
            view,
            position,
            totals: SnapshotTotalsBuilder::default(),
        })
    }

    /// Log position and cluster membership of the snapshot.
    pub fn position(&self) -> &StatePosition {
        &self.position
    }

    /// Reads the next snapshot chunk; `None` after the last one.
    pub fn next_chunk(&mut self) -> Result<Option<SnapshotChunk>, Fault> {
        while let [table, rest @ ..] = self.rest {
            if !self.planted_bug_skips_table(rest)
                && let Some(chunk) = read_chunk(&self.view, table, self.after.as_deref())?
            {
                self.after = chunk.keys.last().map(|last| last.to_vec());
                self.totals.add(&chunk);
                return Ok(Some(chunk));
            }
            self.rest = rest;
            self.after = None;
        }
        Ok(None)
    }

    /// A deliberate bug, which only the simulation switches on, omits the last table that has rows.
    fn planted_bug_skips_table(&self, later_tables: StateTableDefinitions) -> bool {
        let has_no_rows = |table: &&_| matches!(read_chunk(&self.view, table, None), Ok(None));
        is_planted(PlantedStorageBug::SnapshotForgetsATable) && later_tables.iter().all(has_no_rows)
    }

    /// The read view from which the snapshot chunks are read.
    pub fn rows(&self) -> &StateReadView {
        &self.view
    }

    /// Number of rows and checksum of the snapshot chunks that were read so far.
    pub fn totals(&self) -> SnapshotTotals {
        self.totals.get()
    }
}

/// Reads the next snapshot chunk of a table, after the key `after`; `None` if no rows are left.
fn read_chunk(
    view: &StateReadView,
    table: &StateTable,
    after: Option<&[u8]>,
) -> Result<Option<SnapshotChunk>, Fault> {
    let mut keys = Vec::new();
    let mut values = Vec::new();
    let mut bytes = 0;
    view.scan(table, after, |key, value| {
        keys.push(Bytes::copy_from_slice(key));
        values.push(Bytes::copy_from_slice(value));
        bytes += key.len() + value.len();
        Ok(bytes < CHUNK_BYTES)
    })?;
    Ok((!keys.is_empty()).then(|| SnapshotChunk::new(table.number, keys, values)))
}

/// Checks that the chunks of a snapshot arrive complete and in order.
#[derive(Default)]
struct ChunkChecker {
    /// Table number and key of the last snapshot row that arrived.
    last: Option<(u32, Bytes)>,
    totals: SnapshotTotalsBuilder,
}

impl ChunkChecker {
    /// Checks the next snapshot chunk and returns the table to which its rows belong.
    fn check_chunk(
        &mut self,
        tables: StateTableDefinitions,
        chunk: &SnapshotChunk,
    ) -> Result<&'static StateTable, Fault> {
        let invalid = |why: &str| Fault::new(RECEIVING, why);
        let table = tables.iter().find(|table| table.number == chunk.table);
        let table = table.ok_or_else(|| invalid(&format!("unknown table {}", chunk.table)))?;
        if chunk.keys.len() != chunk.values.len() {
            return Err(invalid("a chunk does not have one value for each key"));
        }
        if SnapshotChunk::checksum(chunk.table, &chunk.keys, &chunk.values) != chunk.crc32 {
            return Err(invalid("a chunk does not match its checksum"));
        }
        for key in &chunk.keys {
            let here = (table.number, key.clone());
            if self.last.as_ref().is_some_and(|last| *last >= here) {
                return Err(invalid("rows are out of order"));
            }
            self.last = Some(here);
        }
        self.totals.add(chunk);
        Ok(table)
    }

    fn check_totals(&self, expected: SnapshotTotals) -> Result<(), Fault> {
        let totals = self.totals.get();
        if totals != expected {
            let why = format!(
                "{} rows arrived, but {} were sent",
                totals.rows, expected.rows
            );
            return Err(Fault::new(RECEIVING, why));
        }
        Ok(())
    }
}

/// Checks a snapshot without storing it. The checksum over all rows proves that the rows are those
/// of one state. Whether each row is valid is checked only when the snapshot is
/// [loaded](IncomingSnapshotWriter).
pub struct SnapshotVerifier {
    tables: StateTableDefinitions,
    checker: ChunkChecker,
    digest: StateDigestBuilder,
    /// Named values of the state, such as counters, that the final check of the snapshot needs.
    named_values: BTreeMap<Bytes, Bytes>,
    bytes: u64,
}

/// Summary of a snapshot that passed the check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifiedSnapshotSummary {
    /// SHA-256 digest of the replicated state in the snapshot, as in [`StateReadView::digest`].
    pub digest: [u8; 32],
    /// Position of the last log entry whose effect the snapshot contains.
    pub applied: Option<RaftLogPosition>,
    /// Total size of all keys and values in the snapshot, in bytes.
    pub bytes: u64,
}

impl SnapshotVerifier {
    /// Begins to check a snapshot that has these tables.
    #[must_use]
    pub fn new(tables: StateTableDefinitions) -> Self {
        Self {
            tables,
            checker: ChunkChecker::default(),
            digest: StateDigestBuilder::default(),
            named_values: BTreeMap::new(),
            bytes: 0,
        }
    }

    /// Checks the next chunk of the snapshot.
    pub fn add(&mut self, chunk: &SnapshotChunk) -> Result<(), Fault> {
        let table = self.checker.check_chunk(self.tables, chunk)?;
        for (key, value) in chunk.keys.iter().zip(&chunk.values) {
            self.bytes += (key.len() + value.len()) as u64;
            match table.digested {
                TableDigestCoverage::Rows => self.digest.add(table, key, value),
                // This is the table of named values. Keep those that `finish` reads: the counters
                // that the digest covers, the row sum and the log position.
                TableDigestCoverage::Numbers { always, once_set } => {
                    let needed_names = always.iter().chain(once_set).chain(&[SUM, APPLIED]);
                    if needed_names.into_iter().any(|name| name.as_bytes() == key) {
                        self.named_values.insert(key.clone(), value.clone());
                    }
                }
            }
        }
        Ok(())
    }

    /// Ends the check of a snapshot. Fails if chunks are missing.
    pub fn finish(self, expected: SnapshotTotals) -> Result<VerifiedSnapshotSummary, Fault> {
        self.checker.check_totals(expected)?;
        let value = |name: &str| self.named_values.get(name.as_bytes());
        let sum = value(SUM).map(|bytes| StateRowHashSum::from_bytes(bytes));
        let sum = sum.transpose()?.unwrap_or_default();
        let number = |name: &str| value(name).map_or(Ok(0), |bytes| rows::number_in(bytes));
        let digest = self.digest.finish(self.tables, sum, number)?;
        let applied = value(APPLIED).map(|bytes| position::decode(bytes));
        Ok(VerifiedSnapshotSummary {
            digest,
            applied: applied.transpose()?,
            bytes: self.bytes,
        })
    }
}

/// The file into which a snapshot is loaded. Dropping this value removes the file, unless it has
/// replaced the state.
struct IncomingSnapshotFile {
    disk: Arc<dyn Disk>,
    name: String,
    /// Whether the file was renamed to become the state.
    in_place: bool,
}

impl Drop for IncomingSnapshotFile {
    fn drop(&mut self) {
        if !self.in_place && self.disk.remove(&self.name).is_err() {
            tracing::warn!(
                "cannot remove {}; it will be removed at the next start",
                self.name
            );
        }
    }
}

/// Loads a snapshot from another server into a new file, one chunk at a time.
pub struct IncomingSnapshotWriter {
    pub(super) database: StateDatabase,
    tables: StateTableDefinitions,
    file: IncomingSnapshotFile,
    checker: ChunkChecker,
    /// Checksum over all snapshot rows that were loaded so far.
    sum: StateRowHashSum,
}

impl IncomingSnapshotWriter {
    pub(super) fn new(
        disk: &Arc<dyn Disk>,
        load_number: u64,
        tables: StateTableDefinitions,
        options: &StateStoreOptions,
        damage: DamageReporter,
    ) -> Result<Self, Fault> {
        let file = IncomingSnapshotFile {
            disk: Arc::clone(disk),
            name: format!("{INCOMING}{load_number}.redb"),
            in_place: false,
        };
        let backend = disk.open_state(&file.name, true).or_fault(RECEIVING)?;
        let database = StateDatabase::open(backend, tables, options, damage)?;
        Ok(Self {
            database,
            tables,
            file,
            checker: ChunkChecker::default(),
            sum: StateRowHashSum::default(),
        })
    }

    /// Stores the next snapshot chunk. Fails if its rows are not valid. If such rows were stored,
    /// this server would stop later because of the sender's mistake.
    pub fn add(&mut self, chunk: &SnapshotChunk) -> Result<(), Fault> {
        let table = self.checker.check_chunk(self.tables, chunk)?;
        let transaction = self.database.begin_unsynced(STORING)?;
        let mut batch = TableWriteBatch::new(&transaction, self.tables, self.sum);
        for (key, value) in chunk.keys.iter().zip(&chunk.values) {
            // Validate the row against the rows that were loaded before it.
            (table.check_row)(&batch, key, value)?;
            batch.insert(table, key, value)?;
        }
        self.sum = batch.sum();
        batch.finish_load()?;
        transaction.commit().or_fault(STORING)
    }

    /// Ends the load and writes the snapshot to disk. Fails if chunks are missing or rows are
    /// inconsistent with each other.
    pub fn finish(self, expected: SnapshotTotals) -> Result<SnapshotReadyToInstall, Fault> {
        self.checker.check_totals(expected)?;
        // The sender's checksum over all rows arrived as one of the rows. It must equal the one
        // that was computed while loading, and the tables must be consistent with each other.
        let view = StateReadView::open(&self.database, self.tables)?;
        let sum = row_sum::stored(&view)?;
        if sum != self.sum {
            let why = format!("its rows have the checksum {}, not {sum}", self.sum);
            return Err(Fault::new(RECEIVING, why));
        }
        view.check()?;
        let mut position = view.position()?;
        drop(view);
        position.received = position.applied;
        self.commit_synced(position.received)?;
        Ok(SnapshotReadyToInstall {
            database: self.database,
            file: self.file,
            position,
        })
    }

    /// Records the log position at which the state was received. Unlike the commits of the chunks,
    /// this one is synced, so it puts the whole snapshot on disk.
    fn commit_synced(&self, received: Option<RaftLogPosition>) -> Result<(), Fault> {
        let mut transaction = self.database.begin_write().or_fault(STORING)?;
        if is_planted(PlantedStorageBug::SnapshotSwapNotSynced) {
            transaction
                .set_durability(Durability::None)
                .or_fault(STORING)?;
        } else {
            // Also store the page allocator's state, so that opening the database after a crash
            // need not read all tables.
            transaction.set_quick_repair(true);
        }
        let mut batch = TableWriteBatch::new(&transaction, self.tables, self.sum);
        if let Some(at) = received {
            batch.set_value(RECEIVED, &position::encode(at))?;
        }
        batch.finish_load()?;
        transaction.commit().or_fault(STORING)
    }
}

/// A complete snapshot in its own file, ready to replace the state.
pub struct SnapshotReadyToInstall {
    pub(super) database: StateDatabase,
    file: IncomingSnapshotFile,
    position: StatePosition,
}

impl fmt::Debug for SnapshotReadyToInstall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Loaded")
            .field("applied", &self.position.applied)
            .finish()
    }
}

impl SnapshotReadyToInstall {
    /// Log position and cluster membership of the snapshot.
    pub fn position(&self) -> &StatePosition {
        &self.position
    }

    /// Renames the snapshot file to its final name. The new name is on disk when this returns. The
    /// database stays open.
    pub(super) fn put_in_place(
        mut self,
        name: &str,
    ) -> Result<(StateDatabase, StatePosition), Fault> {
        self.file
            .disk
            .rename(&self.file.name, name)
            .or_fault("putting a snapshot in place")?;
        self.file.in_place = true;
        Ok((self.database, self.position))
    }
}
