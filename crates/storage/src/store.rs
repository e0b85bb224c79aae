//! The state of a server: tables of ordered bytes in a `redb` database.
//!
//! Changes are made in batches. Readers see a batch at once. The next checkpoint writes it to disk.
//! After a crash, the log restores later batches, because it keeps all entries since the last
//! checkpoint.
//!
//! `redb` shows readers only committed transactions, and a commit costs as much as a few changes.
//! So batches share one transaction until a reader needs the state. The reader commits the
//! transaction first.
//!
//! *Deferred rows* are new rows that wait in memory until they are merged into their tables
//! (`deferred.rs`). `is_planted` is true only if the simulation has switched on a deliberate bug.
//!
//! **Invariant:** a reader sees every batch that was applied before. Batches between two reads
//! share one `redb` transaction; opening a view commits it first, and if that fails, the server
//! reads nothing more.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use parking_lot::{Mutex, MutexGuard, RwLock};
use redb::{Durability, WriteTransaction};
use tokio::sync::{Notify, OwnedMutexGuard};

use super::{
    Fault, IntoStorageFault as _,
    batch::{PendingRows, TableWriteBatch},
    blocking,
    damage::{DamageReporter, StateChangesLostError},
    database::StateDatabase,
    deferred::DeferredRows,
    disk::Disk,
    planted::{PlantedStorageBug, is_planted},
    position::{StatePosition, read_position},
    row_sum::{self, RecentSums, StateRowHashSum},
    rows::RowCounter,
    snapshot::{IncomingSnapshotWriter, SnapshotReader, SnapshotReadyToInstall, SnapshotTotals},
    table::StateTableDefinitions,
    tail,
    view::StateReadView,
};

/// Name of the state file in the data directory.
pub(super) const STATE: &str = "state.redb";
/// Name to which a damaged state file is renamed.
pub const DAMAGED_STATE: &str = "damaged.redb";
/// Name to which a state file is renamed whose rows differ from those of the majority. Only an
/// admin removes it.
pub const DIFFERING_STATE: &str = "differing.redb";

/// Maximum number of batches in one transaction.
const OPEN_BATCHES_MAX: u32 = 256;
/// Maximum size of the commands in one transaction, in bytes. Their changes stay in memory until
/// the commit.
const OPEN_BYTES_MAX: u64 = 1 << 20;

/// Options of the state's database.
#[derive(Debug, Clone)]
pub struct StateStoreOptions {
    /// Size of the database's page cache in bytes. In addition, deferred rows (new rows that wait
    /// in memory before they are merged into their tables) take up to half of this size, and the
    /// Bloom filter of each table up to a quarter.
    pub cache_bytes: usize,
    /// Total size of applied commands after which a checkpoint is due, in bytes.
    pub checkpoint_bytes: u64,
    /// If the disk has fewer free bytes than this when the state is opened, the database is
    /// compacted. Without compaction, the space of deleted rows is reused but never returned to the
    /// disk.
    pub compact_below_free_bytes: u64,
}

impl Default for StateStoreOptions {
    fn default() -> Self {
        Self {
            cache_bytes: 16 << 20,
            checkpoint_bytes: 16 << 20,
            compact_below_free_bytes: 0,
        }
    }
}

/// The state of a server on disk. It has one writer and any number of readers.
pub struct StateStore {
    disk: Arc<dyn Disk>,
    tables: StateTableDefinitions,
    options: StateStoreOptions,
    damage: DamageReporter,
    /// The open database of the state. Installing a snapshot replaces it.
    database: RwLock<Arc<StateDatabase>>,
    /// States that snapshots have replaced. They stay open as long as they have readers.
    replaced: Mutex<Vec<Arc<StateDatabase>>>,
    /// A read view of the current state, which all readers share until the next change.
    view: Mutex<Option<Arc<StateReadView>>>,
    /// Async tasks that will write to the state queue up here, so that they do not block their
    /// thread on `writing`.
    writer_lock: Arc<tokio::sync::Mutex<()>>,
    /// Lock for async tasks that write a checkpoint. It is held until the checkpoint is on disk.
    checkpoint_lock: Arc<tokio::sync::Mutex<()>>,
    /// Held while a batch is written, and while a thread waits for the only write transaction of
    /// `redb`. It must be locked before `open_batches`.
    writing: Mutex<()>,
    /// Batches since the last commit. Locked while a batch is added, during a commit, and while a
    /// view is opened.
    open_batches: Mutex<WriteTransactionStatus>,
    /// Log position of the last checkpoint.
    durable: Mutex<StatePosition>,
    /// Checksums over all rows after each of the last applied log entries.
    sums: Mutex<RecentSums>,
    /// Number of snapshot loads so far. Each load uses it in the name of its file.
    loads: AtomicU64,
    /// Total size of the commands that were applied since the last checkpoint, in bytes.
    bytes_since_checkpoint: AtomicU64,
    /// Number of rows that the shared read views have read.
    view_reads: RowCounter,
    /// Number of rows that batches have read.
    batch_reads: RowCounter,
    /// Other work of batches that may wait for the disk, such as writes to a table.
    batch_steps: RowCounter,
    checkpoint_due: Notify,
    /// Signal that no blocks of a checkpoint wait for the disk any more.
    queue_drained: Notify,
}

/// A checkpoint that is not on disk yet. Until it is finished, all writes to the state stay in
/// memory.
#[must_use]
pub struct PendingCheckpoint {
    database: Arc<StateDatabase>,
    position: StatePosition,
}

/// Batches of changes since the last commit.
enum WriteTransactionStatus {
    /// All batches are committed and visible to readers.
    Committed,
    /// Some batches are in a transaction of the state's database that is not committed yet.
    Open(OpenTransaction),
    /// A transaction with earlier batches failed. The state can no longer be read or written.
    /// Contains the fault of the batch that caused this; `None` if a commit failed.
    Lost(Option<Fault>),
}

/// An uncommitted transaction, which consecutive batches share.
struct OpenTransaction {
    transaction: Box<WriteTransaction>,
    pending: PendingRows,
    batches: u32,
    /// Total size of the batches' commands.
    bytes: u64,
}

impl std::fmt::Debug for StateStore {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("StateStore").finish_non_exhaustive()
    }
}

impl StateStore {
    /// Opens the state, or creates an empty one. After a crash, the state is that of the last
    /// checkpoint.
    ///
    /// # Panics
    ///
    /// If the table numbers do not begin with 1 or are not in ascending order.
    pub fn open(
        disk: Arc<dyn Disk>,
        tables: StateTableDefinitions,
        options: StateStoreOptions,
    ) -> Result<Self, Fault> {
        assert!(
            tables.first().is_some_and(|first| first.number == 1)
                && tables.is_sorted_by(|one, next| one.number < next.number)
        );
        disk.remove_all(super::snapshot::INCOMING)
            .or_fault("removing half-received snapshots")?;
        let damage = DamageReporter::default();
        let database = open_or_create(&disk, tables, &options, damage.clone())?;
        damage.set_in_use(true);
        let view = StateReadView::open(&database, tables)?;
        let durable = view.position()?;
        let mut sums = RecentSums::default();
        let at = durable.applied.map(|at| at.index);
        sums.restart(at, row_sum::stored(&view)?);
        if durable.applied.is_some() {
            // This server has a valid state again, so the renamed file with its earlier, damaged
            // state is removed.
            disk.remove(DAMAGED_STATE)
                .or_fault("removing a damaged state")?;
        }
        Ok(Self {
            disk,
            tables,
            options,
            damage,
            database: RwLock::new(Arc::new(database)),
            replaced: Mutex::default(),
            view: Mutex::new(None),
            writer_lock: Arc::default(),
            checkpoint_lock: Arc::default(),
            writing: Mutex::new(()),
            open_batches: Mutex::new(WriteTransactionStatus::Committed),
            durable: Mutex::new(durable),
            sums: Mutex::new(sums),
            loads: AtomicU64::new(0),
            bytes_since_checkpoint: AtomicU64::new(0),
            view_reads: RowCounter::default(),
            batch_reads: RowCounter::default(),
            batch_steps: RowCounter::default(),
            checkpoint_due: Notify::new(),
            queue_drained: Notify::new(),
        })
    }

    /// Returns a consistent read view of the current state. Drop the view soon: while it exists,
    /// the database cannot reuse old pages.
    pub fn view(&self) -> Result<Arc<StateReadView>, Fault> {
        blocking::assert_allowed();
        let mut shared = self.view.lock();
        if let Some(view) = &*shared {
            return Ok(Arc::clone(view));
        }
        let mut view = if is_planted(PlantedStorageBug::ReadUnsettled) {
            StateReadView::open(&self.database(), self.tables)?
        } else {
            self.uncounted_view()?
        };
        view.rows_read = self.view_reads.clone();
        let view = Arc::new(view);
        *shared = Some(Arc::clone(&view));
        Ok(view)
    }

    /// Drops the shared read view after a change, so that the next reader gets a new one.
    fn forget_view(&self) {
        *self.view.lock() = None;
    }

    /// Waits for the lock for writing to the state, without blocking the thread.
    ///
    /// While a checkpoint begins or a snapshot is installed, [`write`](Self::write) blocks its
    /// thread. So a task on a thread with other work takes this lock before it writes, and so do
    /// checkpoints and snapshots. If the blocks that wait for the disk take more memory than the
    /// cache, this also waits until they are written.
    pub async fn lock_writer(&self) -> OwnedMutexGuard<()> {
        // Subscribe before checking the queue, so that a drain in between is not missed.
        let drained = self.queue_drained.notified();
        if self.database().file.queued_bytes() > self.options.cache_bytes {
            drained.await;
        }
        Arc::clone(&self.writer_lock).lock_owned().await
    }

    /// Waits for the lock for a checkpoint. A task takes it before the lock for writing, and holds
    /// it until [`finish_checkpoint`](Self::finish_checkpoint) has returned.
    pub async fn lock_checkpoint(&self) -> OwnedMutexGuard<()> {
        Arc::clone(&self.checkpoint_lock).lock_owned().await
    }

    /// Writes a batch of changes to the state: all changes of `work`, or none if it fails. `work`
    /// must record the last applied log entry with
    /// [`TableWriteBatch::record_applied`](crate::TableWriteBatch::record_applied).
    pub fn write<T>(
        &self,
        work: impl FnOnce(&mut TableWriteBatch<'_>) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        blocking::assert_allowed();
        let database = self.database();
        database.with_disk_error(self.write_batch(&database, work))
    }

    fn write_batch<T>(
        &self,
        database: &StateDatabase,
        work: impl FnOnce(&mut TableWriteBatch<'_>) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        let writing = self.writing.lock();
        let (mut status, mut open) = self.take_transaction(database)?;
        // Run the batch. The Bloom filters are returned to the database only if it succeeds,
        // because a rollback may bring back keys that they do not have.
        let batch = self.begin_batch(&open.transaction, open.pending);
        let outcome = batch.and_then(|mut batch| {
            batch.rows_read = self.batch_reads.clone();
            batch.steps = self.batch_steps.clone();
            batch.filters = std::mem::take(&mut database.filters.lock());
            let result = work(&mut batch)?;
            let pending = batch.finish()?;
            *database.filters.lock() = batch.filters;
            Ok((result, pending, batch.bytes, batch.sums))
        });
        let (result, pending, batch_bytes, sums) = match outcome {
            Ok(written) => written,
            Err(fault) => {
                // The failed batch rolls back the whole transaction, including earlier uncommitted
                // batches.
                *status = if open.batches == 0 {
                    WriteTransactionStatus::Committed
                } else {
                    WriteTransactionStatus::Lost(Some(fault.clone()))
                };
                return Err(fault);
            }
        };
        if !is_planted(PlantedStorageBug::ReadUnsettled) {
            // Drop the committed copy of the deferred rows. It is needed only if the transaction's
            // first batch fails, and `commit` stores a new one. While it shares its leaves with
            // `pending`, each new row would have to copy a leaf.
            *database.deferred.lock() = DeferredRows::default();
        }
        // Leave the transaction open for the next batch, unless it has reached a limit.
        open.pending = pending;
        open.batches += 1;
        open.bytes += batch_bytes;
        let is_full = open.batches >= OPEN_BATCHES_MAX || open.bytes >= OPEN_BYTES_MAX;
        *status = WriteTransactionStatus::Open(open);
        self.sums.lock().extend(sums);
        if is_full {
            commit(&mut status, database, self.tables)?;
        }
        // `view` locks the shared view before `open_batches`, so release that first to avoid a
        // deadlock.
        drop(status);
        drop(writing);
        self.forget_view();
        let before = self
            .bytes_since_checkpoint
            .fetch_add(batch_bytes, Ordering::Relaxed);
        if before + batch_bytes >= self.options.checkpoint_bytes {
            self.checkpoint_due.notify_one();
        }
        Ok(result)
    }

    /// Locks `open_batches` and takes the open transaction out of it, or begins one. The caller
    /// holds `writing`, and puts the transaction back after its batch.
    fn take_transaction(
        &self,
        database: &StateDatabase,
    ) -> Result<(MutexGuard<'_, WriteTransactionStatus>, OpenTransaction), Fault> {
        let mut status = self.open_batches.lock();
        // While earlier batches are taken out, the status is `Lost`, so that a panic cannot hide
        // their loss.
        match std::mem::replace(&mut *status, WriteTransactionStatus::Lost(None)) {
            WriteTransactionStatus::Open(open) => return Ok((status, open)),
            WriteTransactionStatus::Lost(cause) => {
                return Err(mark_lost(&mut status, "making a batch", cause));
            }
            WriteTransactionStatus::Committed => *status = WriteTransactionStatus::Committed,
        }
        // Unlock the open batches while waiting for the write transaction, so that readers are not
        // blocked. A checkpoint holds that transaction while it commits in memory.
        drop(status);
        let transaction = database.begin_unsynced("beginning a batch")?;
        let status = self.open_batches.lock();
        let pending = PendingRows {
            deferred: database.deferred.lock().clone(),
            tails: Vec::new(),
        };
        let open = OpenTransaction {
            transaction: Box::new(transaction),
            pending,
            batches: 0,
            bytes: 0,
        };
        Ok((status, open))
    }

    /// Begins a batch in `transaction`, with the rows that its earlier batches left in memory.
    fn begin_batch<'t>(
        &self,
        transaction: &'t WriteTransaction,
        pending: PendingRows,
    ) -> Result<TableWriteBatch<'t>, Fault> {
        let deferred_bytes_max = self.options.cache_bytes / 2;
        TableWriteBatch::resume(transaction, self.tables, pending, deferred_bytes_max)
    }

    /// Commits the open transaction, so that readers see all batches.
    fn commit_batches(&self) -> Result<(), Fault> {
        let mut status = self.open_batches.lock();
        commit(&mut status, &self.database(), self.tables)
    }

    /// Writes all changes of the state so far to disk and returns their log position.
    pub fn checkpoint(&self) -> Result<StatePosition, Fault> {
        self.finish_checkpoint(self.begin_checkpoint()?)
    }

    /// Makes a checkpoint of all changes so far in memory. Waits for a batch that is being written,
    /// and blocks the next one until it returns.
    pub fn begin_checkpoint(&self) -> Result<PendingCheckpoint, Fault> {
        // The next batch merges deferred rows into their tables. Open the shared view before it, so
        // that readers can use that view and need not wait for the batch.
        self.view()?;
        self.write(|batch| batch.prepare_checkpoint())?;
        let database = self.database();
        // `defer` queues the commit's writes and syncs in memory, and `finish_checkpoint` does
        // them. After an error nobody calls that, so the queue is drained here.
        let committed = database.defer(|| self.commit_checkpoint(&database));
        if committed.is_err() {
            self.drain(&database)?;
        }
        let position = database.with_disk_error(committed)?;
        Ok(PendingCheckpoint { database, position })
    }

    /// Does the queued writes and syncs of the state file, and wakes tasks in `lock_writer`.
    fn drain(&self, database: &StateDatabase) -> Result<(), Fault> {
        let drained = database.file.drain();
        self.queue_drained.notify_waiters();
        drained.or_fault("writing a checkpoint")
    }

    /// Writes a checkpoint to disk and returns its log position. Batches and readers continue
    /// meanwhile.
    pub fn finish_checkpoint(
        &self,
        PendingCheckpoint { database, position }: PendingCheckpoint,
    ) -> Result<StatePosition, Fault> {
        self.drain(&database)?;
        self.close_replaced();
        let mut last = self.durable.lock();
        // A snapshot that was installed meanwhile has a later log position, and is on disk too.
        if position.applied > last.applied {
            last.clone_from(&position);
        }
        Ok(position)
    }

    fn commit_checkpoint(&self, database: &StateDatabase) -> Result<StatePosition, Fault> {
        let mut transaction = {
            let _writing = self.writing.lock();
            // Commit the open batches first, in a transaction without a sync. If they became
            // visible only with the checkpoint, readers would have to wait for it.
            self.commit_batches()?;
            database.begin_write().or_fault("beginning a checkpoint")?
        };
        transaction
            .set_durability(Durability::Immediate)
            .or_fault("beginning a checkpoint")?;
        // `set_quick_repair` also stores the state of the database's page allocator, so that
        // opening the database after a crash need not read all tables.
        transaction.set_quick_repair(true);
        self.bytes_since_checkpoint.store(0, Ordering::Relaxed);
        let durable = read_position(&self.begin_batch(&transaction, PendingRows::default())?)?;
        transaction.commit().or_fault("writing a checkpoint")?;
        self.forget_view();
        Ok(durable)
    }

    /// Waits until enough commands were applied since the last checkpoint that the next one is due.
    pub async fn checkpoint_due(&self) {
        self.checkpoint_due.notified().await;
    }

    /// Whether rows wait for a checkpoint that merges them into their tables.
    pub fn has_deferred_rows(&self) -> bool {
        blocking::assert_allowed();
        let status = self.open_batches.lock();
        if let WriteTransactionStatus::Open(open) = &*status {
            return !open.pending.deferred.map.is_empty();
        }
        !self.database().deferred.lock().map.is_empty()
    }

    /// Log position of the last checkpoint.
    pub fn durable(&self) -> StatePosition {
        self.durable.lock().clone()
    }

    /// Returns a reader of the current state, with which it can be sent to another server as a
    /// snapshot.
    pub fn snapshot(&self) -> Result<SnapshotReader, Fault> {
        let reader = SnapshotReader::new(self.uncounted_view()?);
        self.database().with_disk_error(reader)
    }

    /// Commits the open batches and returns a new, unshared view. Its reads do not count in
    /// [`rows_read`](Self::rows_read), which suits a reader of the whole state.
    pub(super) fn uncounted_view(&self) -> Result<StateReadView, Fault> {
        blocking::assert_allowed();
        let mut status = self.open_batches.lock();
        let database = self.database();
        database.with_disk_error(commit(&mut status, &database, self.tables))?;
        database.with_disk_error(StateReadView::open(&database, self.tables))
    }

    /// Number of rows that views and batches have read.
    pub fn rows_read(&self) -> u64 {
        self.view_reads.get() + self.batch_reads.get()
    }

    /// A counter that grows whenever batches, or the checkpoint for which they wait, make any
    /// progress.
    pub fn progress(&self) -> u64 {
        self.batch_reads.get() + self.batch_steps.get() + self.database().file.steps_done()
    }

    /// Checksum over all rows of the state after the log entry with this index; `None` if the entry
    /// is not among the last few thousand applied ones.
    pub fn sum_at(&self, index: u64) -> Option<StateRowHashSum> {
        self.sums.lock().at(index)
    }

    /// Index of the last applied log entry, and the checksum over all rows of the state after it.
    /// No view shows a later entry. This does not wait for the disk.
    pub fn last_sum(&self) -> Option<(u64, StateRowHashSum)> {
        self.sums.lock().last()
    }

    /// Waits until a read finds damage in the state's file.
    pub async fn damaged(&self) -> Fault {
        self.damage.wait().await
    }

    /// Renames the state file, so that the next start does not use the damaged state. A running
    /// server continues to use the renamed file.
    pub fn rename_damaged_state(disk: &dyn Disk) -> Result<(), Fault> {
        disk.rename(STATE, DAMAGED_STATE)
            .or_fault("renaming the damaged state")
    }

    /// Renames the state file because its rows differ from those of the majority. Returns false and
    /// renames nothing if an earlier state is still kept under that name.
    pub fn rename_differing_state(disk: &dyn Disk) -> Result<bool, Fault> {
        const RENAMING: &str = "renaming the differing state";
        // Opening creates the file if it is missing, so an empty file means that the name is free.
        let earlier = disk.open_state(DIFFERING_STATE, false);
        let is_free = earlier.and_then(|file| file.size()).or_fault(RENAMING)? == 0;
        if is_free {
            disk.rename(STATE, DIFFERING_STATE).or_fault(RENAMING)?;
        }
        Ok(is_free)
    }

    /// Returns a read view of a loaded snapshot, before it is installed.
    pub fn view_of(&self, loaded: &SnapshotReadyToInstall) -> Result<StateReadView, Fault> {
        StateReadView::open(&loaded.database, self.tables)
    }

    /// Returns a loader for a snapshot from another server. The loader writes to a new file and
    /// leaves the current state unchanged.
    pub fn loader(&self) -> Result<IncomingSnapshotWriter, Fault> {
        blocking::assert_allowed();
        let load = self.loads.fetch_add(1, Ordering::Relaxed);
        let damage = self.damage.for_another_file();
        IncomingSnapshotWriter::new(&self.disk, load, self.tables, &self.options, damage)
    }

    /// Replaces the state by a loaded snapshot. Existing read views still show the old state.
    pub fn install(&self, loaded: SnapshotReadyToInstall) -> Result<StatePosition, Fault> {
        // Holding `writing` keeps batches out until the databases are swapped.
        let writing = self.writing.lock();
        let (new, durable) = loaded.put_in_place(STATE)?;
        let sum = row_sum::stored(&StateReadView::open(&new, self.tables)?)?;
        new.damage.set_in_use(true);
        let at = durable.applied.map(|at| at.index);
        self.sums.lock().restart(at, sum);
        // Drop batches that were not committed, because they belong to the old state.
        let mut status = self.open_batches.lock();
        *status = WriteTransactionStatus::Committed;
        // The consensus thread reads `self.database` and must not wait for the disk, so this lock
        // is held only for the swap.
        let old = std::mem::replace(&mut *self.database.write(), Arc::new(new));
        old.damage.set_in_use(false);
        drop(status);
        drop(writing);
        self.forget_view();
        self.durable.lock().clone_from(&durable);
        self.replaced.lock().push(old);
        self.close_replaced();
        Ok(durable)
    }

    /// Closes replaced states that have no readers left. Closing writes to the disk, so it is not
    /// left to the thread of the last reader.
    fn close_replaced(&self) {
        let mut replaced = self.replaced.lock();
        // Each read view holds a clone of `readers`, and the database holds one itself.
        replaced.retain(|old| Arc::strong_count(&old.readers) > 1);
    }

    pub(super) fn tables(&self) -> StateTableDefinitions {
        self.tables
    }

    /// Size of the state on disk in bytes.
    pub fn disk_bytes(&self) -> u64 {
        blocking::assert_allowed();
        self.disk.state_bytes()
    }

    pub(super) fn database(&self) -> Arc<StateDatabase> {
        Arc::clone(&self.database.read())
    }
}

/// Commits the open transaction, if any, without a sync. If that fails, `status` stays `Lost`.
fn commit(
    status: &mut WriteTransactionStatus,
    database: &StateDatabase,
    tables: StateTableDefinitions,
) -> Result<(), Fault> {
    match std::mem::replace(status, WriteTransactionStatus::Lost(None)) {
        WriteTransactionStatus::Committed => {}
        WriteTransactionStatus::Open(open) => {
            tail::append_all(&open.transaction, tables, open.pending.tails)?;
            open.transaction.commit().or_fault("committing a batch")?;
            *database.deferred.lock() = open.pending.deferred;
        }
        WriteTransactionStatus::Lost(cause) => {
            return Err(mark_lost(status, "reading the state", cause));
        }
    }
    *status = WriteTransactionStatus::Committed;
    Ok(())
}

/// Sets `status` to `Lost`, and returns the fault for any use of a state that has lost changes. The
/// fault names their cause, because the server may stop with it before the failed batch is
/// reported.
fn mark_lost(
    status: &mut WriteTransactionStatus,
    doing: &'static str,
    cause: Option<Fault>,
) -> Fault {
    *status = WriteTransactionStatus::Lost(cause.clone());
    Fault::new(doing, StateChangesLostError { cause })
}

fn open_or_create(
    disk: &Arc<dyn Disk>,
    tables: StateTableDefinitions,
    options: &StateStoreOptions,
    damage: DamageReporter,
) -> Result<StateDatabase, Fault> {
    let file = disk
        .open_state(STATE, false)
        .or_fault("opening the state")?;
    if file.size().or_fault("opening the state")? == 0 {
        // Create the new database in another file and rename that file, like a snapshot. `redb`
        // cannot open a file if the power failed while it was created, because the magic number is
        // written last: https://github.com/cberner/redb/pull/914.
        drop(file);
        let loader = IncomingSnapshotWriter::new(disk, 0, tables, options, damage)?;
        let empty = loader.finish(SnapshotTotals::default())?;
        return empty.put_in_place(STATE).map(|(database, _)| database);
    }
    let mut state = StateDatabase::open(file, tables, options, damage)?;
    if disk.free_bytes().or_fault("looking for free space")? < options.compact_below_free_bytes {
        state.compact()?;
    }
    Ok(state)
}

#[cfg(test)]
pub(crate) mod tests;
