//! Contact of a follower with its leader: the time of the leader's last message, and whether the
//! leader hands over leadership.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use parking_lot::Mutex;
use tokio::time::Instant;

use super::{
    metrics::Pick as _,
    types::{RaftEngine, RaftVote},
};

/// Contact of this server with leaders: the time of the last message, and whether a leader is
/// handing over leadership.
pub(super) struct LastLeaderContact {
    /// Time of the last message from a Raft leader, or of this server's start.
    heard: Mutex<Instant>,
    /// True if the leader has announced that it hands over leadership.
    handing_over: AtomicBool,
}

impl LastLeaderContact {
    pub(super) fn new() -> Self {
        Self {
            heard: Mutex::new(Instant::now()),
            handing_over: AtomicBool::new(false),
        }
    }

    /// Time since this server received the last message from a Raft leader.
    pub(super) fn silence(&self) -> Duration {
        let heard = self.heard.lock();
        heard.elapsed()
    }

    /// Records that a leader sent a message. Messages of leaders from earlier terms are ignored.
    pub(super) fn record_message(&self, raft: &RaftEngine, leader: &RaftVote) {
        let term = raft.server_metrics().pick(|now| now.vote.leader_id.term);
        if leader.leader_id.term < term {
            return;
        }
        *self.heard.lock() = Instant::now();
    }

    /// Records that the leader has announced to hand over leadership.
    pub(super) fn hear_handing_over(&self) {
        self.handing_over.store(true, Ordering::Relaxed);
    }

    /// Returns true if a leader has announced a handover of leadership since the last call.
    pub(super) fn handed_over(&self) -> bool {
        self.handing_over.swap(false, Ordering::Relaxed)
    }
}
