//! Contact of a follower with its leader: the time of the leader's last message, and whether the
//! leader hands over leadership.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::{
    metrics::Pick as _,
    replication::lag::LagTracker,
    types::{RaftAppendRequest, RaftEngine},
};

/// Contact of this server with leaders: the time of the last message, and whether a leader is
/// handing over leadership.
pub(crate) struct LeaderContact {
    /// Time of the last message from a Raft leader, or of this server's start.
    last_message: Mutex<Instant>,
    /// True if the leader has announced that it hands over leadership.
    handing_over: AtomicBool,
    /// The last term that a leader has offered to this server in a handover.
    offered_term: AtomicU64,
    /// Time by which the leader delays each bulk write because all followers are behind, as stated
    /// in its last heartbeat.
    write_delay_ms: AtomicU32,
    lag: Arc<LagTracker>,
}

impl LeaderContact {
    pub(crate) fn new(lag: Arc<LagTracker>) -> Self {
        Self {
            last_message: Mutex::new(Instant::now()),
            handing_over: AtomicBool::new(false),
            offered_term: AtomicU64::new(0),
            write_delay_ms: AtomicU32::new(0),
            lag,
        }
    }

    /// Returns the tracker of the committed entries that this server has not applied yet.
    pub(crate) fn tracker(&self) -> &Arc<LagTracker> {
        &self.lag
    }

    pub(crate) fn write_delay(&self) -> Duration {
        Duration::from_millis(self.write_delay_ms.load(Ordering::Relaxed).into())
    }

    pub(crate) fn set_write_delay(&self, delay_ms: u32) {
        self.write_delay_ms.store(delay_ms, Ordering::Relaxed);
    }

    pub(crate) fn record_offer(&self, term: u64) {
        self.offered_term.store(term, Ordering::Relaxed);
    }

    /// Whether the previous leader chose this server to lead in this term.
    pub(crate) fn was_offered(&self, term: u64) -> bool {
        self.offered_term.load(Ordering::Relaxed) == term
    }

    /// Time since this server received the last message from a Raft leader.
    pub(crate) fn silence(&self) -> Duration {
        self.last_message.lock().elapsed()
    }

    /// Records that a leader sent a message. Messages of leaders from earlier terms are ignored.
    pub(crate) fn record_message(&self, raft: &RaftEngine, request: &RaftAppendRequest) {
        let term = raft.server_metrics().pick(|now| now.vote.leader_id.term);
        if request.vote.leader_id.term < term {
            return;
        }
        *self.last_message.lock() = Instant::now();
        self.lag.record_leader_message();
        self.lag.record_commit(&request.vote, request.leader_commit);
    }

    /// Records that the leader has announced to hand over leadership.
    pub(crate) fn record_handover(&self) {
        self.handing_over.store(true, Ordering::Relaxed);
    }

    /// Returns true if a leader has announced a handover of leadership since the last call.
    pub(crate) fn handed_over(&self) -> bool {
        self.handing_over.swap(false, Ordering::Relaxed)
    }
}
