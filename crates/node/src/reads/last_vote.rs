//! The last Raft vote that this server gave, kept in memory for the read barriers of leaders.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::types::RaftVote;

/// The last Raft vote that [`RaftLogStore`](crate::replication::log_store::RaftLogStore) was asked
/// to save.
///
/// The engine gives a vote, or follows a leader, only after the log has saved the vote.
/// `LastVote` records it before it is saved. So when this server confirms a vote to a
/// leader, no newer vote of this server can have counted yet.
#[derive(Debug, Default)]
pub(crate) struct LastVote {
    last: Mutex<Option<RaftVote>>,
    /// Raft term of the last vote that is on disk.
    persisted_term: AtomicU64,
    /// Time at which the last vote of this process reached the disk, and the time that this took.
    last_save: Mutex<Option<(Instant, Duration)>>,
}

impl LastVote {
    /// Records a Raft vote that is about to be written to disk.
    pub(crate) fn note(&self, vote: RaftVote) {
        *self.last.lock() = Some(vote);
    }

    /// Records that a Raft vote is on disk.
    pub(crate) fn record_persisted(&self, vote: &RaftVote, took: Duration) {
        *self.last_save.lock() = Some((Instant::now(), took));
        let term = vote.leader_id.term;
        self.persisted_term.fetch_max(term, Ordering::Relaxed);
    }

    pub(crate) fn get(&self) -> Option<RaftVote> {
        *self.last.lock()
    }

    /// Raft term of the last vote that is on disk.
    pub(crate) fn persisted_term(&self) -> u64 {
        self.persisted_term.load(Ordering::Relaxed)
    }

    /// If the last vote is for a candidate that has not won yet: its age, and the time that its
    /// fsync took.
    pub(crate) fn undecided(&self) -> Option<(Duration, Duration)> {
        self.last.lock().filter(|vote| !vote.committed)?;
        self.last_save
            .lock()
            .map(|(time, took)| (time.elapsed(), took))
    }

    /// Returns true if this server gave its last vote to the same candidate and in the same term as
    /// `vote`.
    pub(crate) fn is_for(&self, vote: &RaftVote) -> bool {
        let last = *self.last.lock();
        last.is_some_and(|last| last.leader_id == vote.leader_id)
    }
}

#[cfg(test)]
mod tests {
    use quorid_storage::StoredRaftVote;

    use super::*;
    use crate::peer::wire;

    fn vote(term: u64, candidate: u64, committed: bool) -> RaftVote {
        wire::vote(StoredRaftVote {
            term,
            candidate,
            committed,
        })
    }

    #[test]
    fn a_vote_is_held_until_a_vote_for_another_leader_or_term() {
        let last = LastVote::default();
        assert!(!last.is_for(&vote(1, 1, true)));
        last.note(vote(1, 1, false));
        assert!(last.is_for(&vote(1, 1, true)));
        last.note(vote(1, 1, true));
        assert!(last.is_for(&vote(1, 1, true)));
        assert!(!last.is_for(&vote(1, 2, true)));
        last.note(vote(2, 1, false));
        assert!(!last.is_for(&vote(1, 1, true)));
        assert!(last.is_for(&vote(2, 1, true)));
    }
}
