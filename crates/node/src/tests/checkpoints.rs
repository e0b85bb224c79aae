//! Checkpoints whose steps the test runs one by one.

use std::sync::Arc;

use quorid_runtime::seams::Executor;
use quorid_state::DirectoryStore;
use quorid_storage::{DataDirectory, RaftLogPosition, StateStoreOptions};
use tempfile::TempDir;
use tokio::{runtime::Handle, sync::mpsc};

use crate::replication::checkpoints::{CheckpointWriter, SyncedIndex};

struct Steps(mpsc::UnboundedSender<Box<dyn FnOnce() + Send>>);

impl Executor for Steps {
    fn run(&self, work: Box<dyn FnOnce() + Send>) {
        self.0.send(work).expect("the test waits");
    }

    fn connection_runtime(&self) -> Handle {
        Handle::current()
    }
}

#[tokio::test]
async fn a_begun_checkpoint_is_finished_although_its_caller_is_aborted() {
    let folder = TempDir::new().expect("a temporary folder");
    let disk = DataDirectory::open(&folder.path().join("data")).expect("a data directory");
    let store = DirectoryStore::open(Arc::new(disk), StateStoreOptions::default());
    let store = Arc::new(store.expect("a state"));
    let position = RaftLogPosition { term: 1, index: 1 };
    let written = store.write(|batch| {
        batch.applied(position);
        Ok(())
    });
    written.expect("applied");
    let synced = SyncedIndex::default();
    synced.note(Some(position.index));
    let (sender, mut steps) = mpsc::unbounded_channel();
    let writer = CheckpointWriter::new(Arc::clone(&store), Arc::new(Steps(sender)), synced);

    let caller = tokio::spawn(async move { writer.write().await });
    let begin = steps.recv().await.expect("the first step");
    caller.abort();
    assert!(caller.await.is_err_and(|error| error.is_cancelled()));
    begin();
    assert_eq!(store.durable().applied, None);

    let finish = steps.recv().await.expect("the second step");
    finish();
    assert_eq!(store.durable().applied, Some(position));
}
