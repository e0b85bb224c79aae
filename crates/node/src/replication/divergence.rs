//! Stops a server whose leader lacks entries that the server knows to be committed, before its log
//! or state is replaced.
//!
//! Raft rules this out while every disk keeps what it acknowledged. It happens when a server
//! returns with an older copy of its data directory and helps to elect a leader while all servers
//! that could detect this are down. The server that was down may then have the only copy of
//! acknowledged changes.
//!
//! **Invariant:** neither a leader's entries nor its snapshot replace what a server knows to be
//! committed. The server stops instead, and `salvage` reads its changes. See
//! docs/decisions/consensus.md.

use std::sync::Arc;

use quorid_state::DirectoryStore;
use quorid_storage::{DurableRaftLog, RaftLogPosition, StoredRaftVote};
use tonic::Status;

use crate::{
    membership::member_registry::MemberRegistry,
    peer::{peer_service::IntoGrpcStatus as _, wire},
    snapshot::RaftSnapshotData,
    start::start_refusal::StartRefusal,
    types::{RaftAppendRequest, RaftSnapshot},
};

/// Compares the messages of leaders with what this server knows to be committed.
#[derive(Clone)]
pub(crate) struct DivergenceDetector {
    pub(crate) log: Arc<dyn DurableRaftLog>,
    pub(crate) store: Arc<DirectoryStore>,
    pub(crate) registry: Arc<MemberRegistry>,
}

impl DivergenceDetector {
    /// Fails if an append request or a heartbeat shows that its sender lacks a committed entry.
    pub(crate) fn check_append(&self, request: &RaftAppendRequest) -> Result<(), Status> {
        let checkpoint = self.store.durable();
        let log = self.log.state();
        // Both the log and the state's last checkpoint prove that an entry is committed.
        let committed = log.committed.max(checkpoint.applied);
        // Entries that this server only got in a snapshot (up to `received`) are not checked. A
        // snapshot fetched from another member may be newer than every leader this server knows.
        let Some(committed) = committed.filter(|at| Some(*at) > checkpoint.received) else {
            return Ok(());
        };
        // A deposed leader may lack committed entries. The Raft engine refuses its messages.
        let leader = wire::log_vote(&request.vote);
        let is_deposed = log.vote.is_some_and(|own| leader.term < own.term);
        if is_deposed {
            return Ok(());
        }
        // Two leaders of one term give the same positions to different entries, so comparing
        // positions would miss this case.
        let has_rival = log.vote.is_some_and(|own| are_rival_leaders(own, leader));
        if has_rival && committed.term == leader.term {
            return Err(self.stop(format!(
                "entry {} of term {} is committed here, but that term now has a second leader",
                committed.index, committed.term
            )));
        }
        // Every position that the request names must fit into one log with the committed entry.
        let entries = request.entries.iter().map(|entry| &entry.log_id);
        let mut positions = request.prev_log_id.iter().chain(entries).map(wire::log_pos);
        match positions.find(|position| !can_share_log(*position, committed)) {
            None => Ok(()),
            Some(position) => Err(self.stop(format!(
                "entry {} of term {} is committed here, but the leader has entry {} of term {}",
                committed.index, committed.term, position.index, position.term
            ))),
        }
    }

    /// Fails if a received snapshot lacks the last change of this server's state. Log positions
    /// cannot show this, because a snapshot has only its last one.
    pub(crate) fn check_snapshot(&self, snapshot: &RaftSnapshot) -> Result<(), Status> {
        let RaftSnapshotData::Incoming(loaded) = &snapshot.snapshot else {
            return Ok(());
        };
        match self.store.last_change_missing_in(loaded).or_internal()? {
            None => Ok(()),
            Some(revision) => Err(self.stop(format!(
                "the leader's snapshot lacks the change at revision {revision}"
            ))),
        }
    }

    /// Makes this server stop as diverged, and returns the error for the leader.
    fn stop(&self, what: String) -> Status {
        let why = StartRefusal::Diverged { what };
        let status = Status::failed_precondition(why.to_string());
        self.registry.end(why);
        status
    }
}

/// Whether a majority has elected each of two servers in the same term. A vote is `committed` once
/// its candidate has won.
fn are_rival_leaders(one: StoredRaftVote, other: StoredRaftVote) -> bool {
    one.committed && other.committed && one.term == other.term && one.candidate != other.candidate
}

/// Whether one log can have entries at both positions. Terms never decrease in a log.
fn can_share_log(one: RaftLogPosition, other: RaftLogPosition) -> bool {
    // Positions are ordered by term first, so the entry of a later term needs a higher index.
    let earlier = one.min(other);
    let later = one.max(other);
    earlier.term == later.term || earlier.index < later.index
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_two_elected_servers_of_one_term_are_rivals() {
        let vote = |term, candidate, committed| StoredRaftVote {
            term,
            candidate,
            committed,
        };
        assert!(are_rival_leaders(vote(3, 1, true), vote(3, 2, true)));
        for own in [vote(3, 1, false), vote(3, 2, true), vote(2, 1, true)] {
            assert!(!are_rival_leaders(own, vote(3, 2, true)), "{own:?}");
        }
    }

    #[test]
    fn a_later_term_fits_only_at_a_later_index() {
        let committed = RaftLogPosition { term: 3, index: 10 };
        for (term, index, fits) in [
            (2, 9, true),
            (3, 9, true),
            (3, 10, true),
            (3, 11, true),
            (4, 11, true),
            (4, 10, false),
            (4, 9, false),
            (2, 10, false),
            (2, 11, false),
        ] {
            let position = RaftLogPosition { term, index };
            assert_eq!(can_share_log(position, committed), fits, "{position}");
        }
    }
}
