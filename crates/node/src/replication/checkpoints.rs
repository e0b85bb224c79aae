//! Checkpoints: synced commits of the directory's state, which never include entries beyond the
//! synced part of the Raft log.

use std::sync::Arc;

use quorid_runtime::seams::Executor;
use quorid_state::DirectoryStore;
use quorid_storage::{Fault, IntoStorageFault as _, StatePosition};
use tokio::sync::watch;

/// Index of the last Raft log entry that is synced to this server's disk. Clones share the same
/// value.
#[derive(Debug, Clone, Default)]
pub(crate) struct SyncedIndex(watch::Sender<SyncProgress>);

#[derive(Debug, Clone, Copy, Default)]
struct SyncProgress {
    /// Index of the last Raft log entry that is synced to disk.
    index: Option<u64>,
    /// True if a write to the Raft log failed. No further entry will be synced then.
    failed: bool,
}

impl SyncedIndex {
    /// Records that the Raft log is synced to disk up to this index.
    pub(crate) fn note(&self, index: Option<u64>) {
        self.0.send_if_modified(|progress| {
            let has_advanced = index > progress.index;
            if has_advanced {
                progress.index = index;
            }
            has_advanced
        });
    }

    /// Records that a write to the Raft log failed.
    pub(crate) fn fail(&self) {
        self.0.send_modify(|progress| progress.failed = true);
    }

    /// Records that all Raft log entries after this index were removed.
    pub(crate) fn note_truncation(&self, index: Option<u64>) {
        self.0
            .send_modify(|progress| progress.index = index.min(progress.index));
    }

    /// Waits until the Raft log is synced to disk up to this index. Returns a fault if a write to
    /// the log failed.
    async fn wait_synced(&self, index: u64) -> Result<(), Fault> {
        let mut progress = self.0.subscribe();
        let result = progress.wait_for(|progress| progress.failed || progress.index >= Some(index));
        match result.await {
            Ok(progress) if progress.index >= Some(index) => Ok(()),
            // The channel cannot be closed, because `self` owns its sender.
            Ok(_) | Err(_) => Err(Fault::new(
                "making a checkpoint",
                "the log could not be written",
            )),
        }
    }
}

/// Writes checkpoints of the directory's state. Clones write checkpoints of the same state.
#[derive(Clone)]
pub(crate) struct CheckpointWriter {
    store: Arc<DirectoryStore>,
    threads: Arc<dyn Executor>,
    synced_index: SyncedIndex,
}

impl CheckpointWriter {
    pub(crate) fn new(
        store: Arc<DirectoryStore>,
        threads: Arc<dyn Executor>,
        synced_index: SyncedIndex,
    ) -> Self {
        Self {
            store,
            threads,
            synced_index,
        }
    }

    /// Waits until every log entry that was applied to the state is synced in this server's log.
    async fn wait_for_log_sync(&self) -> Result<(), Fault> {
        // `received` is the index of the snapshot from which the state was created, if any. The
        // entries up to it need not be in this server's log, so there is nothing to wait for.
        let received = self.store.durable().received.map(|at| at.index);
        let last_applied = self.store.last_sum().map(|(index, _)| index);
        match last_applied {
            Some(applied) if Some(applied) > received => {
                self.synced_index.wait_synced(applied).await
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Writes a checkpoint of the state with all changes so far.
    ///
    /// A server may apply an entry that a majority has synced before its own log is synced that
    /// far. The checkpoint waits for that sync. So a log that ends before the checkpoint has lost
    /// entries, unless the state came from a snapshot.
    pub(crate) async fn write(&self) -> Result<StatePosition, Fault> {
        let checkpoint_guard = self.store.lock_checkpoint().await;
        // Wait first without the write lock, so that entries are still applied. The second wait
        // blocks them, but is short: it covers only those applied during the first.
        self.wait_for_log_sync().await?;
        let writer_guard = self.store.lock_writer().await;
        self.wait_for_log_sync().await?;
        // Each guard moves into the step that needs it. So entries are applied again after `begin`,
        // and the next checkpoint can start after `finish`.
        let store = Arc::clone(&self.store);
        let begin = move || {
            let _writer_guard = writer_guard;
            store.begin_checkpoint()
        };
        let store = Arc::clone(&self.store);
        let threads = Arc::clone(&self.threads);
        // A task of its own finishes a begun checkpoint even if the caller is aborted.
        let task = tokio::spawn(async move {
            // `begin` fills the page cache. It runs on the thread that applies commands, because
            // the cache takes less memory if one thread allocates it.
            let pending = threads.apply(begin).await??;
            let finish = move || {
                let _checkpoint_guard = checkpoint_guard;
                store.finish_checkpoint(pending)
            };
            threads.run_in_pool(finish).await?
        });
        task.await.or_fault("making a checkpoint")?
    }
}
