//! How far this server's state is behind the cluster's commits.
//!
//! Readiness, election order, the choice of a successor and back-pressure all read the one [`Lag`]
//! that [`LagTracker`] computes. Heartbeat responses carry it to the leader (`followers`).
//! Safety depends on none of this.

pub(crate) mod followers;
#[cfg(test)]
mod tests;

use std::{collections::VecDeque, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::{
    Timing,
    types::{RaftLogId, RaftVote},
};

/// Lag up to which a server could take over without a noticeable pause.
const CURRENT_MAX: Duration = Duration::from_millis(100);
/// Lag above which a server stops being ready. Requests fail after five seconds.
const UNREADY_ABOVE: Duration = Duration::from_secs(2);
/// Lag at which it becomes ready again.
const READY_BELOW: Duration = Duration::from_millis(500);
/// Commits within this time share one timestamp.
const RESOLUTION: Duration = Duration::from_millis(5);

/// The distance between a server's state and the last commit that it knows of.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Lag {
    /// Index of the last applied entry.
    pub(crate) applied: u64,
    /// Number of committed entries that are not applied yet.
    pub(crate) entries: u64,
    /// Time since the server learned of the oldest of them.
    pub(crate) time: Duration,
    /// Whether the server has applied what it missed while it was down or cut off. Until then,
    /// `time` understates the lag.
    pub(crate) has_caught_up: bool,
}

impl Lag {
    /// Whether the server could take over as the leader without a noticeable pause.
    pub(crate) fn is_current(self) -> bool {
        self.has_caught_up && self.time <= CURRENT_MAX
    }
}

/// Follows the commits that this process hears of, and the entries that it applies.
pub(crate) struct LagTracker {
    /// Longest time without a leader that an ordinary election explains.
    silence_max: Duration,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Time of the last message from a leader or, on a leader, from a majority.
    contact: Option<Instant>,
    /// The first commit index that this process learned of since its start, or since contact was
    /// lost. The server has caught up once it has applied that index.
    catch_up_to: Option<u64>,
    applied: u64,
    /// Commit indexes above `applied`, ascending, with the time at which each became known.
    pending: VecDeque<(u64, Instant)>,
    /// The last result of [`LagTracker::keeps_up`]. While it is true, the lag may grow to
    /// [`UNREADY_ABOVE`]; otherwise it must fall to [`READY_BELOW`].
    keeps_up: bool,
}

impl LagTracker {
    pub(crate) fn new(timing: Timing) -> Self {
        let lease = timing.lease();
        Self {
            silence_max: lease + lease.max(Duration::from_secs(1)),
            state: Mutex::default(),
        }
    }

    pub(crate) fn lag(&self) -> Lag {
        self.state.lock().refresh()
    }

    /// Whether the lag is small enough to serve requests, with hysteresis.
    pub(crate) fn keeps_up(&self) -> bool {
        let mut state = self.state.lock();
        state.refresh();
        state.keeps_up
    }

    /// Whether this process has had a leader recently enough that an election explains the gap.
    pub(crate) fn has_contact(&self) -> bool {
        let contact = self.state.lock().contact;
        contact.is_some_and(|time| time.elapsed() < self.silence_max)
    }

    /// Records contact with a leader. A server that was cut off may have missed commits, so it has
    /// to catch up again.
    pub(crate) fn record_leader_message(&self) {
        let was_cut_off = !self.has_contact();
        let mut state = self.state.lock();
        if was_cut_off {
            state.catch_up_to = None;
        }
        state.contact = Some(Instant::now());
    }

    /// Records that this server leads a majority.
    pub(crate) fn record_majority(&self) {
        self.state.lock().contact = Some(Instant::now());
    }

    /// Records the commit index of the leader with this vote.
    pub(crate) fn record_commit(&self, leader: &RaftVote, commit: Option<RaftLogId>) {
        // A new leader's commit index may be too low until it commits an entry of its own term.
        let Some(commit) = commit.filter(|id| id.leader_id.term == leader.leader_id.term) else {
            return;
        };
        let mut state = self.state.lock();
        state.catch_up_to.get_or_insert(commit.index);
        let lag = state.refresh();
        let highest_known = lag.applied + lag.entries;
        if commit.index <= highest_known {
            return;
        }
        // A commit that closely follows the last queue entry is merged into it, and takes its time.
        // The window widens with the lag, which keeps the queue short on a server that applies
        // nothing for days.
        let resolution = RESOLUTION + lag.time / 100;
        match state.pending.back_mut() {
            Some((index, time)) if time.elapsed() < resolution => *index = commit.index,
            Some(_) | None => state.pending.push_back((commit.index, Instant::now())),
        }
    }

    pub(crate) fn record_applied(&self, applied: u64) {
        let mut state = self.state.lock();
        state.applied = applied;
        let applied_count = state
            .pending
            .partition_point(|(index, _)| *index <= applied);
        state.pending.drain(..applied_count);
        state.refresh();
    }
}

impl State {
    /// Computes the present lag, and updates `keeps_up` from it. The lag grows with time alone, so
    /// readers call this too.
    fn refresh(&mut self) -> Lag {
        let lag = Lag {
            applied: self.applied,
            entries: self
                .pending
                .back()
                .map_or(0, |(index, _)| index - self.applied),
            time: self
                .pending
                .front()
                .map_or(Duration::ZERO, |(_, time)| time.elapsed()),
            has_caught_up: self.catch_up_to.is_some_and(|index| index <= self.applied),
        };
        let limit = if self.keeps_up {
            UNREADY_ABOVE
        } else {
            READY_BELOW
        };
        self.keeps_up = lag.has_caught_up && lag.time <= limit;
        lag
    }
}
