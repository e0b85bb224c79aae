//! The `redb` database in a state file. Reads verify checksums, and errors name the original disk
//! error.

use std::{io, ops::Deref, sync::Arc};

use parking_lot::Mutex;
use redb::{
    BackendError, Builder, CompactionMode, Database, Durability, ReadableDatabase as _,
    StorageBackend, StorageError, WriteTransaction,
};

use super::{
    Fault, IntoStorageFault as _, RandomAccessStateFile, StateStoreOptions,
    checked_file::ChecksummedFile,
    damage::{DamageReporter, storage_error},
    deferred::DeferredRows,
    key_filter::KeyFilters,
    table::{StateTableDefinitions, open_to_read, open_to_write},
    write_behind::WriteBehindFile,
};

/// A `redb` database, with the last disk error. After most disk errors, `redb` refuses all
/// operations and reports only that there was an earlier error: see
/// <https://github.com/cberner/redb/pull/836>.
pub(super) struct StateDatabase {
    database: Database,
    checked: Arc<ChecksummedFile>,
    /// The file below the checksum layer. It can queue writes in memory: see
    /// [`defer`](Self::defer).
    pub(super) file: WriteBehindFile,
    /// The new rows that wait in memory instead of in their tables, as of the last commit (see
    /// `deferred.rs`). Empty while a transaction has open batches, which own them.
    pub(super) deferred: Mutex<DeferredRows>,
    /// Bloom filters of the keys of tables. A batch takes them, and puts them back only if it
    /// succeeds, because a rollback may restore keys that they do not have.
    pub(super) filters: Mutex<KeyFilters>,
    disk_error: LastDiskError,
    pub(super) damage: DamageReporter,
    /// Counts the open read views: each holds a clone.
    pub(super) readers: Arc<()>,
}

/// The last disk error. It is the cause of all later refusals of `redb`: if `redb` recovers from an
/// error, it refuses nothing; after any other error, it does not access the disk again.
#[derive(Debug, Clone, Default)]
struct LastDiskError(Arc<Mutex<Option<(io::ErrorKind, String)>>>);

impl LastDiskError {
    fn record<T>(&self, result: io::Result<T>) -> Result<T, BackendError> {
        result.map_err(|error| {
            *self.0.lock() = Some((error.kind(), error.to_string()));
            error.into()
        })
    }

    fn get(&self) -> Option<io::Error> {
        let (kind, why) = self.0.lock().clone()?;
        Some(io::Error::new(kind, why))
    }
}

impl StateDatabase {
    /// Opens the database in a state file and creates missing tables. Damage that later reads find
    /// is reported to `damage`.
    pub(super) fn open(
        file: Box<dyn RandomAccessStateFile>,
        tables: StateTableDefinitions,
        options: &StateStoreOptions,
        damage: DamageReporter,
    ) -> Result<Self, Fault> {
        let file = WriteBehindFile::new(file);
        let checked = ChecksummedFile::open(Box::new(file.clone()), damage.clone())
            .or_fault("opening the state")?;
        let may_be_outdated = checked.may_be_outdated();
        let backend = RedbFileBackend::new(checked);
        let checked = Arc::clone(&backend.file);
        let disk_error = backend.disk_error.clone();
        let database = Builder::new()
            .set_cache_size(options.cache_bytes)
            .set_check_integrity_on_open(may_be_outdated)
            .create_with_backend(backend)
            .or_fault("opening the state")?;
        create_tables(&database, tables)?;
        let deferred = DeferredRows::load(&database.begin_read().or_fault("opening the state")?)?;
        Ok(Self {
            database,
            checked,
            file,
            deferred: Mutex::new(deferred),
            filters: Mutex::default(),
            disk_error,
            damage,
            readers: Arc::default(),
        })
    }

    /// Begins a transaction whose commit does not wait for the disk. Faults name `operation`.
    pub(super) fn begin_unsynced(&self, operation: &str) -> Result<WriteTransaction, Fault> {
        let mut transaction = self.begin_write().or_fault(operation)?;
        transaction
            .set_durability(Durability::None)
            .or_fault(operation)?;
        Ok(transaction)
    }

    /// Runs a durable commit without waiting for the disk: its writes and syncs are queued in
    /// [`file`](Self::file). The commit is durable only once that queue has been written out. This
    /// is unrelated to the `deferred` rows.
    pub(super) fn defer<T>(&self, commit: impl FnOnce() -> Result<T, Fault>) -> Result<T, Fault> {
        let queued = self.file.defer(|| self.checked.coalesce_syncs(commit));
        queued.or_fault("writing a checkpoint")?
    }

    /// Returns unused space of the database to the disk. This takes about a second for each 10 MB
    /// of remaining data, and hardly any time if no space is unused. It needs no free disk space.
    pub(super) fn compact(&mut self) -> Result<(), Fault> {
        let compacted = self.database.compact(CompactionMode::Balanced);
        let compacted = compacted.or_fault("compacting the state");
        self.with_disk_error(compacted).map(drop)
    }

    /// Adds the original disk error to a fault. After a disk error, `redb` refuses all operations
    /// without naming that error.
    pub(super) fn with_disk_error<T>(&self, result: Result<T, Fault>) -> Result<T, Fault> {
        result.map_err(|fault| match self.disk_error.get() {
            Some(error) if is_previous_io_error(&fault) => fault.because(error),
            Some(_) | None => fault,
        })
    }
}

/// Whether `redb` refused an operation only because of an earlier disk error.
fn is_previous_io_error(fault: &Fault) -> bool {
    matches!(storage_error(fault), Some(StorageError::PreviousIo))
}

impl Deref for StateDatabase {
    type Target = Database;

    fn deref(&self) -> &Database {
        &self.database
    }
}

fn create_tables(database: &Database, tables: StateTableDefinitions) -> Result<(), Fault> {
    let reading = database.begin_read().or_fault("opening the tables")?;
    if tables
        .iter()
        .all(|table| open_to_read(&reading, table).is_ok())
    {
        return Ok(());
    }
    drop(reading);
    let mut transaction = database.begin_write().or_fault("making the tables")?;
    // Without quick repair, a start after a crash would read all tables.
    transaction.set_quick_repair(true);
    for table in tables {
        drop(open_to_write(&transaction, table)?);
    }
    transaction.commit().or_fault("making the tables")
}

/// Adapter from a state file to the storage interface of `redb`, which takes ownership of its
/// backend.
#[derive(Debug)]
pub(super) struct RedbFileBackend<F> {
    file: Arc<F>,
    disk_error: LastDiskError,
}

impl<F> RedbFileBackend<F> {
    pub(super) fn new(file: F) -> Self {
        Self {
            file: Arc::new(file),
            disk_error: LastDiskError::default(),
        }
    }
}

impl<F: RandomAccessStateFile> StorageBackend for RedbFileBackend<F> {
    fn len(&self) -> Result<u64, BackendError> {
        self.disk_error.record(self.file.size())
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.disk_error.record(self.file.read(offset, out))
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.disk_error.record(self.file.set_size(len))
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.disk_error.record(self.file.sync_data())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.disk_error.record(self.file.write(offset, data))
    }

    fn close(&self) -> Result<(), BackendError> {
        Ok(self.file.close()?)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    };

    use redb::{TableDefinition, backends::InMemoryBackend};

    use super::*;
    use crate::checked_file::{
        BLOCK,
        tests::{FIRST_BLOCKS, InMemoryTestStateFile, damage_last_pair},
    };

    /// An in-memory file whose disk is full once the test sets the flag.
    #[derive(Debug)]
    struct DiskFullTestFile(InMemoryBackend, Arc<AtomicBool>);

    impl RandomAccessStateFile for DiskFullTestFile {
        fn size(&self) -> io::Result<u64> {
            Ok(self.0.len()?)
        }

        fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
            Ok(self.0.read(offset, out)?)
        }

        fn set_size(&self, size: u64) -> io::Result<()> {
            Ok(self.0.set_len(size)?)
        }

        fn sync_data(&self) -> io::Result<()> {
            Ok(self.0.sync_data()?)
        }

        fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
            if self.1.load(Ordering::Relaxed) {
                Err(io::ErrorKind::StorageFull.into())
            } else {
                Ok(self.0.write(offset, data)?)
            }
        }
    }

    const TABLE: TableDefinition<'_, u64, u64> = TableDefinition::new("numbers");

    #[test]
    fn refusals_after_a_disk_error_name_that_error() {
        let full = Arc::new(AtomicBool::new(false));
        let file = Box::new(DiskFullTestFile(InMemoryBackend::new(), Arc::clone(&full)));
        let options = StateStoreOptions::default();
        let state =
            StateDatabase::open(file, &[], &options, DamageReporter::default()).expect("opened");
        let begin = || {
            let begun = state.begin_write().or_fault("beginning");
            state.with_disk_error(begun)
        };
        let transaction = begin().expect("room");
        transaction.open_table(TABLE).expect("a table");
        full.store(true, Ordering::Relaxed);
        let unwritten = transaction.commit().or_fault("committing");
        let first = state.with_disk_error(unwritten).expect_err("no room");
        let later = begin().err().expect("refused");
        let no_room = io::Error::from(io::ErrorKind::StorageFull);
        assert_eq!(
            first.to_string(),
            format!("committing: I/O error: {no_room}")
        );
        assert_eq!(later.to_string(), format!("beginning: {no_room}"));

        let unrelated = Fault::new("reading", "it is damaged");
        let told = state
            .with_disk_error::<()>(Err(unrelated))
            .expect_err("damaged");
        assert_eq!(told.to_string(), "reading: it is damaged");
    }

    fn open(memory: InMemoryTestStateFile) -> Result<StateDatabase, Fault> {
        let options = StateStoreOptions::default();
        StateDatabase::open(Box::new(memory), &[], &options, DamageReporter::default())
    }

    /// Sets 1,000 rows to `value` in one synced commit.
    fn commit(state: &StateDatabase, value: u64, two_phases: bool) -> Result<(), Fault> {
        let mut transaction = state.begin_write().expect("begun");
        transaction.set_quick_repair(two_phases);
        let mut table = transaction.open_table(TABLE).expect("a table");
        for key in 0..1000 {
            table.insert(key, value).expect("inserted");
        }
        drop(table);
        transaction.commit().or_fault("committing")
    }

    #[test]
    fn every_kind_of_commit_survives_a_power_cut_that_keeps_only_head_and_checksums() {
        let memory = InMemoryTestStateFile::default();
        let mut state = open(memory.clone()).expect("opened");
        commit(&state, 0, true).expect("committed");
        let first = memory.synced().len() - 1;
        commit(&state, 1, false).expect("committed");
        commit(&state, 2, true).expect("committed");
        let commits = || (3..=6).try_for_each(|value| commit(&state, value, value == 5));
        state.defer(commits).expect("queued");
        state.file.drain().expect("drained");
        state.compact().expect("compacted");

        let mut values = Vec::new();
        for synced in memory.synced()[first..].windows(2) {
            let mut image = synced[0].clone();
            let kept = ..FIRST_BLOCKS + BLOCK;
            image[kept].copy_from_slice(&synced[1][kept]);
            let reopened = open(InMemoryTestStateFile::from_bytes(image)).expect("not damaged");
            let reading = reopened.begin_read().expect("a view");
            let table = reading.open_table(TABLE).expect("a table");
            let row = redb::ReadableTable::get(&table, 999).expect("read");
            values.push(row.expect("a row").value());
        }
        values.dedup();
        assert_eq!(values, [0, 1, 2, 3, 4, 5, 6]);
    }

    #[test]
    fn a_checkpoint_takes_two_syncs_unless_it_resizes_the_file() {
        let memory = InMemoryTestStateFile::default();
        let state = open(memory.clone()).expect("opened");
        let mut counts = Vec::new();
        for value in 0..12 {
            let size = memory.size().expect("a size");
            let earlier = memory.synced().len();
            state.defer(|| commit(&state, value, true)).expect("queued");
            state.file.drain().expect("drained");
            if memory.size().expect("a size") == size {
                counts.push(memory.synced().len() - earlier);
            }
        }
        counts.dedup();
        assert_eq!(counts, [2]);
    }

    /// Simulates a power cut that interrupts a commit, and later damage to both newer copies of the
    /// first block. The older copies then refer to blocks that were overwritten, with correct
    /// checksums.
    #[test]
    fn a_state_with_only_older_first_blocks_is_refused_or_whole() {
        let memory = InMemoryTestStateFile::default();
        let state = open(memory.clone()).expect("opened");
        for value in 1..=12 {
            commit(&state, value, true).expect("committed");
        }
        let (mut refused, mut whole) = (0, 0);
        for synced in memory.synced().windows(2) {
            // Simulate a power cut after everything except the first block was written.
            let (before, mut image) = (&synced[0], synced[1].clone());
            if image.len() < before.len() {
                continue;
            }
            image[..FIRST_BLOCKS].copy_from_slice(&before[..FIRST_BLOCKS]);
            if !damage_last_pair(&mut image) {
                continue;
            }
            let opened = match open(InMemoryTestStateFile::from_bytes(image)) {
                Ok(opened) => opened,
                Err(fault) => {
                    assert!(fault.is_damage(), "{fault}");
                    refused += 1;
                    continue;
                }
            };
            let reading = opened.begin_read().expect("a view");
            match reading.open_table(TABLE) {
                Ok(table) => {
                    let rows = redb::ReadableTable::iter(&table)
                        .expect("rows")
                        .map(|row| row.expect("read"));
                    let values: Vec<u64> = rows.map(|(_, value)| value.value()).collect();
                    let first = values.first().copied();
                    assert!(
                        values.len() == 1000 && values.iter().all(|value| Some(*value) == first)
                    );
                    whole += 1;
                }
                Err(none) => assert!(matches!(none, redb::TableError::TableDoesNotExist(_))),
            }
        }
        assert!(refused > 0 && whole > 0, "{refused} refused, {whole} whole");
    }
}
