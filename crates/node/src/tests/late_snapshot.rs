//! Tests of a delayed snapshot, which arrives when the follower's log is already past it.

use std::{sync::Arc, time::Duration};

use openraft::EntryPayload;
use quorid_directory::FeatureLevel;
use quorid_state::DirectoryStore;
use quorid_storage::{
    DataDirectory, LogPayload, RaftLogPosition, StateStoreOptions, StoredRaftVote,
};
use tempfile::TempDir;

use super::{network, open};
use crate::{
    peer::wire,
    replication::state_machine::snapshot_metadata,
    snapshot::RaftSnapshotData,
    types::{
        RaftAppendRequest, RaftEngine, RaftEntry, RaftLogId, RaftMember, RaftMembership,
        RaftSnapshot, RaftVote, StoredMembership,
    },
};

const DEADLINE: Duration = Duration::from_secs(60);

/// The Raft vote that elected the leader in this test.
fn vote() -> RaftVote {
    wire::vote(StoredRaftVote {
        term: 1,
        candidate: 1,
        committed: true,
    })
}

fn at(index: u64) -> RaftLogId {
    wire::log_id(RaftLogPosition { term: 1, index })
}

fn membership() -> RaftMembership {
    let peers = [1, 2].map(|id| (id, RaftMember::default()));
    let voters = [1, 2].into();
    RaftMembership::new(vec![voters], std::collections::BTreeMap::from(peers))
        .expect("a membership")
}

/// Creates an append request with the entries after `prev` up to `last`. The first entry of the log
/// is the membership, and all other entries are blank.
fn append(prev: Option<u64>, last: u64, committed: u64) -> RaftAppendRequest {
    let entry = |index| {
        let blank =
            wire::entry(RaftLogPosition { term: 1, index }, LogPayload::Blank).expect("an entry");
        match index {
            0 => RaftEntry {
                payload: EntryPayload::Membership(membership()),
                ..blank
            },
            _ => blank,
        }
    };
    RaftAppendRequest {
        vote: vote(),
        prev_log_id: prev.map(at),
        entries: (prev.map_or(0, |prev| prev + 1)..=last)
            .map(entry)
            .collect(),
        leader_commit: Some(at(committed)),
    }
}

/// Sends a follower a snapshot of the leader's state up to the entry `last`, and installs it.
/// Returns the follower's vote.
async fn install(raft: &RaftEngine, folder: &TempDir, last: u64) -> RaftVote {
    let disk = DataDirectory::open(&folder.path().join("leader")).expect("a data directory");
    let store =
        DirectoryStore::open(Arc::new(disk), StateStoreOptions::default()).expect("a state");
    let stored = StoredMembership::new(Some(at(0)), membership());
    let bytes = wire::encode_stored_membership(&stored);
    let written = store.write(|state| {
        state.membership(
            RaftLogPosition { term: 1, index: 0 },
            &bytes,
            2,
            FeatureLevel::SUPPORTED,
        )?;
        state.applied(RaftLogPosition {
            term: 1,
            index: last,
        });
        Ok(())
    });
    written.expect("a state of the leader");
    let reader = store.snapshot().expect("a snapshot");
    let meta = snapshot_metadata(reader.position()).expect("its position");
    let snapshot = RaftSnapshot {
        meta,
        snapshot: RaftSnapshotData::Outgoing(Box::new(reader)),
    };
    let response = raft.install_full_snapshot(vote(), snapshot).await;
    response.expect("an answer").vote
}

/// Creates a follower that only receives messages from the test.
async fn follower(folder: &TempDir) -> RaftEngine {
    let config = openraft::Config {
        enable_elect: false,
        ..openraft::Config::default()
    };
    let (log, state) = open(folder);
    let config = Arc::new(config.validate().expect("a configuration"));
    RaftEngine::new(2, config, network::refusing(), log, state)
        .await
        .expect("started")
}

async fn applies(raft: &RaftEngine, index: u64) {
    let wait = raft.wait(Some(DEADLINE));
    let applied = wait.applied_index(Some(index), "what is committed");
    applied.await.expect("it applies that");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_older_than_the_log_delays_nothing() {
    let folder = TempDir::new().expect("a folder");
    let raft = follower(&folder).await;
    let sent = raft.append_entries(append(None, 5, 2)).await;
    sent.expect("running").expect("appended");
    assert_eq!(install(&raft, &folder, 3).await, vote());
    applies(&raft, 3).await;
    let sent = raft.append_entries(append(Some(5), 5, 5)).await;
    sent.expect("running").expect("heard");
    applies(&raft, 5).await;
    let sent = raft.append_entries(append(Some(5), 8, 8)).await;
    sent.expect("running").expect("appended");
    applies(&raft, 8).await;
    raft.shutdown().await.expect("stopped");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_newer_than_the_log_is_installed() {
    let folder = TempDir::new().expect("a folder");
    let raft = follower(&folder).await;
    let sent = raft.append_entries(append(None, 5, 2)).await;
    sent.expect("running").expect("appended");
    assert_eq!(install(&raft, &folder, 9).await, vote());
    applies(&raft, 9).await;
    let sent = raft.append_entries(append(Some(9), 10, 10)).await;
    sent.expect("running").expect("appended");
    applies(&raft, 10).await;
    raft.shutdown().await.expect("stopped");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_of_a_leader_that_was_replaced_changes_nothing() {
    let folder = TempDir::new().expect("a folder");
    let raft = follower(&folder).await;
    let later = wire::vote(StoredRaftVote {
        term: 2,
        candidate: 1,
        committed: true,
    });
    let newer = RaftAppendRequest {
        vote: later,
        ..append(None, 5, 2)
    };
    raft.append_entries(newer)
        .await
        .expect("running")
        .expect("appended");
    assert_eq!(install(&raft, &folder, 9).await, later);
    applies(&raft, 2).await;
    raft.shutdown().await.expect("stopped");
}
