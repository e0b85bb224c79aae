//! Order in which the followers start elections when the leader is lost.
//!
//! The Raft engine uses random election time-outs, so that two servers do not become candidates at
//! the same time. Followers of the same leader use a fixed order instead: the voter with the lowest
//! server id starts an election first, with the usual pre-vote, and each of the other voters
//! follows after a short delay. The engine's random time-outs still apply if these elections
//! produce no leader.
//!
//! A busy host can miss its turn by far more than that delay, so three rules prevent concurrent
//! elections:
//!
//! - A voter that is trying to succeed the leader refuses the pre-vote of a later voter with the
//!   same log. So only one of two concurrent pre-votes succeeds.
//! - A voter that has granted a pre-vote skips its turns for a while.
//! - A voter that has voted asks for no pre-vote until the candidate has had time for its fsyncs.
//!
//! A new leader answers nobody until it has applied its log. So a voter that is not *current* (it
//! lags in applying committed entries, as after a restart) lets the others go first. If it wins
//! anyway because its log is the longest, `handover` passes leadership on.
//!
//! Safety does not depend on this order, because votes follow the rules of Raft.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use openraft::{errors::Fatal, metrics::RaftServerMetrics, raft::VoteResponse};
use parking_lot::Mutex;
use tokio::{
    sync::Notify,
    time::{Instant, timeout},
};

use crate::{
    NodeParts, Timing,
    metrics::Pick as _,
    peer::round_trips::RoundTrips,
    reads::last_vote::LastVote,
    types::{RaftLogId, RaftVote, TypeConfig},
};

/// Minimum delay between the elections of two followers. The delay is enough for some round trips
/// between servers in one data center.
const ELECTION_DELAY_MIN: Duration = Duration::from_millis(15);

/// Head start that a lagging voter gives to the others.
const BACKLOG_DELAY: Duration = Duration::from_millis(100);

/// Delay between the elections of two followers. The first one's pre-vote and its request for votes
/// must arrive within it, or both become candidates.
pub(crate) fn election_delay(round_trips: &RoundTrips, lost_leader: u64) -> Duration {
    let round_trip = round_trips.longest_to(|server| server != lost_leader);
    ELECTION_DELAY_MIN + 2 * round_trip.unwrap_or_default()
}

/// The Raft leader that this voter follows.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct FollowedLeader {
    pub(crate) id: u64,
    pub(crate) name: String,
    /// Address of the Raft leader's peer port.
    pub(crate) address: String,
    /// The Raft vote that elected the leader.
    pub(crate) vote: RaftVote,
    /// Position of this server in the order in which followers start elections, from 0.
    position: u32,
    /// Number of voters that can succeed the leader.
    successors: u32,
}

impl FollowedLeader {
    /// Returns the current leader, if this server is a voter that can succeed the leader.
    pub(crate) fn followed(metrics: &RaftServerMetrics<TypeConfig>) -> Option<Self> {
        let id = metrics.current_leader.filter(|id| *id != metrics.id)?;
        let members = metrics.membership_config.membership();
        let (_, leader) = members.nodes().find(|(member, _)| **member == id)?;
        if !metrics.vote.committed {
            return None;
        }
        let successors: BTreeSet<u64> = members.voter_ids().filter(|voter| *voter != id).collect();
        let position = successors.iter().position(|voter| *voter == metrics.id)?;
        Some(Self {
            id,
            name: leader.server.name.clone(),
            address: leader.server.peer_address.clone(),
            vote: metrics.vote,
            position: u32::try_from(position).ok()?,
            successors: u32::try_from(successors.len()).ok()?,
        })
    }
}

/// This server's part in the elections after a lost leader.
pub(crate) struct Succession {
    timing: Timing,
    last_vote: Arc<LastVote>,
    turns: Mutex<Turns>,
    /// Notified when this server has refused the pre-vote of a voter that it outranks. That voter
    /// has lost the leader too, so this server need not wait for its turn.
    weaker_candidate: Notify,
}

/// Deadlines that govern this server's turns. A *turn* is its time to start an election.
#[derive(Default)]
struct Turns {
    /// Until this time, this server tries to succeed the leader.
    claims_until: Option<Instant>,
    /// Until this time, it lets all other voters go first because of its backlog.
    defers_until: Option<Instant>,
    /// Until this time, it skips its turns because it has granted another voter's pre-vote.
    yields_until: Option<Instant>,
}

/// Whether the deadline is set and has not passed.
fn is_pending(deadline: Option<Instant>, now: Instant) -> bool {
    deadline.is_some_and(|deadline| now < deadline)
}

impl NodeParts {
    /// Starts elections at this server's turns, until there is a new leader or the length of a
    /// lease has passed. Several attempts may be needed, because voters refuse while they still
    /// hold the old leader's lease. While this server holds that lease, the Raft engine starts no
    /// election. A server with a wrong clock starts none either.
    ///
    /// `spacing` is the delay between the elections of two voters.
    pub(crate) async fn run_elections(
        &self,
        leader: &FollowedLeader,
        spacing: Duration,
    ) -> Result<(), Fatal<TypeConfig>> {
        let lag = self.local.contact.tracker().lag();
        if self.own_clock.is_wrong() {
            return Ok(());
        }
        let succession = &self.local.succession;
        let end = Instant::now() + self.config.timing.lease();
        let round = spacing * leader.successors;
        let backlog_delay = succession.claim(end, lag.is_current(), round);
        let mut pause = backlog_delay + spacing * leader.position;
        loop {
            let _elapsed = timeout(pause, succession.weaker_candidate.notified()).await;
            let vote = self.raft.server_metrics().pick(|now| now.vote);
            let has_new_leader = vote.committed && vote != leader.vote;
            if has_new_leader || Instant::now() >= end {
                succession.turns.lock().claims_until = None;
                return Ok(());
            }
            if !succession.yields() && !succession.awaits_result() {
                self.raft.trigger().elect(/* pre_vote */ true).await?;
            }
            pause = round;
        }
    }
}

impl Succession {
    pub(crate) fn new(timing: Timing, last_vote: Arc<LastVote>) -> Self {
        Self {
            timing,
            last_vote,
            turns: Mutex::default(),
            weaker_candidate: Notify::new(),
        }
    }

    /// Starts trying to succeed the leader, until `end`. Returns the head start that this server
    /// gives to the others, which is zero if it is current. `round` is the time in which all voters
    /// have had a turn.
    fn claim(&self, end: Instant, is_current: bool, round: Duration) -> Duration {
        let delay = if is_current {
            Duration::ZERO
        } else {
            BACKLOG_DELAY.max(round)
        };
        let mut turns = self.turns.lock();
        turns.claims_until = Some(end);
        turns.defers_until = Some(Instant::now() + delay);
        delay
    }

    /// Overrides the engine's answer to a pre-vote if this server outranks the candidate, and
    /// otherwise records a granted pre-vote. `is_later` is true if the candidate's turn comes after
    /// this server's.
    ///
    /// This server outranks a candidate with an older log. With equal logs, it does so if its turn
    /// comes first and it is not letting the others go first.
    pub(crate) fn judge_pre_vote(
        &self,
        is_later: bool,
        candidate_log: Option<RaftLogId>,
        answer: &mut VoteResponse<TypeConfig>,
    ) {
        let now = Instant::now();
        let mut turns = self.turns.lock();
        let wins_tie = is_later && !is_pending(turns.defers_until, now);
        let outranks =
            answer.last_log_id > candidate_log || (wins_tie && answer.last_log_id == candidate_log);
        if outranks && is_pending(turns.claims_until, now) {
            answer.vote_granted = false;
            self.weaker_candidate.notify_waiters();
        } else if answer.vote_granted {
            turns.yields_until = Some(now + self.election_time());
        }
    }

    /// Whether this server skips its turn because it has recently granted another voter's pre-vote.
    fn yields(&self) -> bool {
        is_pending(self.turns.lock().yields_until, Instant::now())
    }

    /// Whether the election in which this server last voted may still succeed. After the candidate
    /// has synced its own vote, two more fsyncs are needed: a voter's vote, and the result. Each is
    /// assumed to take as long as the fsync of this server's last vote.
    pub(crate) fn awaits_result(&self) -> bool {
        let fsync_max = Duration::from_millis(self.timing.election_max_ms);
        self.last_vote
            .undecided()
            .is_some_and(|(age, fsync)| age < self.election_time() + 2 * fsync.min(fsync_max))
    }

    /// Time that an election gets, apart from its fsyncs. The engine's own time-outs are no
    /// shorter.
    fn election_time(&self) -> Duration {
        self.timing.election_min()
    }
}

#[cfg(test)]
mod tests;
