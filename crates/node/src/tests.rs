//! Tests of a server as a member of its cluster. This file runs the conformance suite of `openraft`
//! on the real log and state.

mod any_server;
mod checkpoints;
mod clocks;
mod copies;
mod damage;
mod flaky_network;
mod hand_over;
mod harness;
mod heartbeats;
mod lag;
mod large_commands;
mod late_snapshot;
mod leader_death;
mod leader_silence;
mod levels;
mod membership;
mod network;
mod read_barrier;
mod read_leases;
mod secrets;
mod slow_link;
mod start;
mod stories;
mod strangers;

use std::sync::Arc;

use openraft::{
    StorageError,
    storage::RaftLogStorage as _,
    testing::log::{StoreBuilder, Suite},
};
use quorid_directory::FeatureLevel;
use quorid_runtime::seams::CallerThreadExecutor;
use quorid_state::DirectoryStore;
use quorid_storage::{DataDirectory, Disk, LogOptions, StateStoreOptions, StoredRaftVote};
use tempfile::TempDir;

use super::{
    RaftTimingPreset,
    peer::wire,
    replication::{
        checkpoints::SyncedIndex, lag::LagTracker, log_store::RaftLogStore,
        state_machine::StateMachine,
    },
    types::{RaftVote, TypeConfig},
};

struct RaftStoreTestBuilder;

impl StoreBuilder<TypeConfig, RaftLogStore, StateMachine, TempDir> for RaftStoreTestBuilder {
    async fn build(
        &self,
    ) -> Result<(TempDir, RaftLogStore, StateMachine), StorageError<TypeConfig>> {
        let folder = TempDir::new().expect("a temporary folder");
        let (log, state) = open(&folder);
        Ok((folder, log, state))
    }
}

fn open(folder: &TempDir) -> (RaftLogStore, StateMachine) {
    let disk: Arc<dyn Disk> =
        Arc::new(DataDirectory::open(&folder.path().join("data")).expect("a data directory"));
    let log = disk.open_log(&LogOptions::default()).expect("a log");
    let store = DirectoryStore::open(disk, StateStoreOptions::default()).expect("a state");
    let flushed = SyncedIndex::default();
    // The conformance suite applies entries that it never appended to the log, so the whole log
    // counts as synced.
    flushed.note(Some(u64::MAX));
    let log = RaftLogStore::new(
        log,
        Arc::default(),
        Arc::new(LagTracker::new(RaftTimingPreset::Lan.timing())),
        Arc::new(CallerThreadExecutor),
        Default::default(),
    );
    (
        log.clone(),
        StateMachine::new(
            Some(log),
            Arc::new(store),
            Arc::new(CallerThreadExecutor),
            flushed,
            FeatureLevel::SUPPORTED,
            crate::reads::read_lease::Leases::new(Arc::new(quorid_runtime::seams::SystemClock)),
        ),
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn storage_passes_the_engines_suite() {
    Suite::test_all(RaftStoreTestBuilder)
        .await
        .expect("the suite passes");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_vote_is_on_the_disk_when_save_vote_returns() {
    let folder = TempDir::new().expect("a temporary folder");
    let vote: RaftVote = wire::vote(StoredRaftVote {
        term: 7,
        candidate: 3,
        committed: false,
    });
    {
        let (mut log, _state) = open(&folder);
        log.save_vote(&vote).await.expect("saved");
    }
    let (mut log, _state) = open(&folder);
    use openraft::RaftLogReader as _;
    assert_eq!(log.read_vote().await.expect("read"), Some(vote));
}
