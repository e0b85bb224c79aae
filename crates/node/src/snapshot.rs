//! Copies of the whole state: snapshots between servers, and backups. This file connects snapshots
//! to the Raft engine.
//!
//! A snapshot is for a server that needs log entries which are no longer kept, and for a new server
//! if the log is long. The sender streams its state in chunks of rows with checksums. The receiver
//! loads them into a second file, compares the totals, syncs the file and renames it over the
//! state.

pub(crate) mod backup;
pub(crate) mod receive_snapshot;
pub(crate) mod send_snapshot;

use quorid_directory::FeatureLevel;
use quorid_state::DirectoryStore;
use quorid_storage::{
    IncomingSnapshotWriter, ROW_FORMATS, SnapshotChunk, SnapshotReader, SnapshotReadyToInstall,
    SnapshotTotals,
};
use tonic::Status;

use super::{
    peer::{
        peer_service::IntoGrpcStatus as _,
        wire::{self, proto},
    },
    replication::state_machine::snapshot_metadata,
    types::{RaftSnapshot, RaftSnapshotMetadata, RaftVote},
};

/// Content of a snapshot for the Raft engine.
#[derive(Debug)]
pub(crate) enum RaftSnapshotData {
    /// The directory's state on this server's disk, after a checkpoint. No data is transferred.
    Checkpoint,
    /// A read transaction on the directory's state, which is sent to another server as a snapshot.
    Outgoing(Box<SnapshotReader>),
    /// A completely received snapshot, which will replace the directory's state.
    Incoming(Box<SnapshotReadyToInstall>),
}

/// Receives the parts of a snapshot from another server. The directory's state stays unchanged
/// until the snapshot is complete and valid.
pub(super) struct SnapshotReceiver {
    vote: RaftVote,
    meta: RaftSnapshotMetadata,
    loader: IncomingSnapshotWriter,
}

impl SnapshotReceiver {
    /// Begins to receive a snapshot with its first message, which has the log position and
    /// membership. Returns an error if this server cannot read the format or does not support the
    /// feature level.
    pub(super) fn begin(
        store: &DirectoryStore,
        supports: FeatureLevel,
        head: proto::SnapshotHead,
    ) -> Result<Self, Status> {
        if !ROW_FORMATS.supports(head.format_version) {
            return Err(Status::failed_precondition(format!(
                "the snapshot has format version {}, but this server reads {ROW_FORMATS}",
                head.format_version
            )));
        }
        if head.level > supports.0 {
            return Err(Status::failed_precondition(format!(
                "the directory is at feature level {}, but this server supports {supports} at \
                 most; install a newer version of quorid",
                head.level
            )));
        }
        Ok(Self {
            vote: wire::vote_from(head.vote)?,
            meta: wire::snapshot_meta_from(head.meta)?,
            loader: store.loader().or_internal()?,
        })
    }

    /// The revision of the directory's state in the snapshot.
    pub(super) fn revision(&self) -> u64 {
        self.meta.last_log_id.map_or(0, |last| last.index)
    }

    pub(super) fn add(&mut self, chunk: proto::SnapshotChunk) -> Result<(), Status> {
        let chunk = SnapshotChunk {
            table: chunk.table,
            keys: chunk.keys,
            values: chunk.values,
            crc32: chunk.crc32,
        };
        self.loader.add(&chunk).or_internal()
    }

    /// Completes a received snapshot with its last message, which has the number and checksum of
    /// all rows. Returns an error if they differ from the received rows.
    pub(super) fn finish(
        self,
        tail: proto::SnapshotTail,
    ) -> Result<(RaftVote, RaftSnapshot), Status> {
        let totals = SnapshotTotals {
            rows: tail.rows,
            crc32: tail.crc32,
        };
        let loaded = self.loader.finish(totals).or_internal()?;
        if snapshot_metadata(loaded.position()).or_internal()? != self.meta {
            return Err(Status::data_loss("the snapshot does not match its header"));
        }
        let snapshot = RaftSnapshot {
            meta: self.meta,
            snapshot: RaftSnapshotData::Incoming(Box::new(loaded)),
        };
        Ok((self.vote, snapshot))
    }
}

impl From<SnapshotChunk> for proto::SnapshotChunk {
    fn from(chunk: SnapshotChunk) -> Self {
        Self {
            table: chunk.table,
            keys: chunk.keys,
            values: chunk.values,
            crc32: chunk.crc32,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeMap, sync::Arc};

    use quorid_storage::{DataDirectory, RaftLogPosition, StateStoreOptions, StoredRaftVote};

    use super::*;
    use crate::types::{RaftMember, RaftMembership, StoredMembership};

    fn stored_membership(at: RaftLogPosition, voter: u64) -> StoredMembership {
        let members = BTreeMap::from([(voter, RaftMember::default())]);
        let membership = RaftMembership::new(vec![[voter].into()], members).expect("a membership");
        StoredMembership::new(Some(wire::log_id(at)), membership)
    }

    /// Sends the state of a store as a snapshot with this log position and membership. Returns true
    /// if the receiver accepts the snapshot.
    fn received(
        store: &DirectoryStore,
        last: RaftLogPosition,
        membership: StoredMembership,
    ) -> bool {
        let vote = wire::vote(StoredRaftVote {
            term: 1,
            candidate: 1,
            committed: true,
        });
        let meta = RaftSnapshotMetadata {
            last_log_id: Some(wire::log_id(last)),
            last_membership: membership,
        };
        let head = proto::SnapshotHead {
            vote: Some(wire::vote_message(&vote)),
            meta: Some(wire::snapshot_meta_message(&meta)),
            format_version: ROW_FORMATS.newest,
            level: FeatureLevel::SUPPORTED.0,
        };
        let mut receiver =
            SnapshotReceiver::begin(store, FeatureLevel::SUPPORTED, head).expect("a head");
        let mut reader = store.snapshot().expect("a snapshot");
        while let Some(chunk) = reader.next_chunk().expect("a chunk") {
            receiver.add(chunk.into()).expect("a chunk of ours");
        }
        let SnapshotTotals { rows, crc32 } = reader.totals();
        receiver.finish(proto::SnapshotTail { rows, crc32 }).is_ok()
    }

    #[test]
    fn a_snapshot_that_differs_from_its_head_is_refused() {
        let folder = tempfile::tempdir().expect("a folder");
        let disk = Arc::new(DataDirectory::open(folder.path()).expect("a data directory"));
        let store = DirectoryStore::open(disk, StateStoreOptions::default()).expect("a state");
        let at = RaftLogPosition { term: 1, index: 5 };
        let bytes = wire::encode_stored_membership(&stored_membership(at, 1));
        store
            .write(|state| state.membership(at, &bytes, 1, FeatureLevel::SUPPORTED))
            .expect("a membership");

        let later = RaftLogPosition { term: 1, index: 6 };
        assert!(received(&store, at, stored_membership(at, 1)));
        assert!(!received(&store, at, stored_membership(at, 2)));
        assert!(!received(&store, at, stored_membership(later, 1)));
        assert!(!received(&store, later, stored_membership(at, 1)));
    }
}
