//! Order in which the followers start elections when the leader is lost.
//!
//! The Raft engine uses random election time-outs, so that two servers do not become candidates at
//! the same time. Followers of the same leader use a fixed order instead: the voter with the lowest
//! server id starts an election first, with the usual pre-vote, and each of the other voters
//! follows after a short delay. The engine's random time-outs still apply if these elections
//! produce no leader.
//!
//! Safety does not depend on this order, because votes follow the rules of Raft.

use std::{collections::BTreeSet, time::Duration};

use openraft::{
    async_runtime::watch::WatchReceiver as _, errors::Fatal, metrics::RaftServerMetrics,
};
use tokio::time::{Instant, sleep};

use super::{
    compare_clocks::LatestClockSkewStatus,
    round_trips::RoundTrips,
    types::{RaftEngine, RaftVote, TypeConfig},
};

/// Minimum delay between the elections of two followers. The delay is enough for some round trips
/// and an fsync between servers in one data center.
const ELECTION_DELAY_MIN: Duration = Duration::from_millis(15);

/// Delay between the elections of two followers. The first one's pre-vote and its request for votes must arrive within
/// it, or both become candidates.
pub(super) fn election_delay(round_trips: &RoundTrips, lost_leader: u64) -> Duration {
    let round_trip = round_trips.longest_to(|server| server != lost_leader);
    ELECTION_DELAY_MIN + 2 * round_trip.unwrap_or_default()
}

/// The Raft leader that this voter follows.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct FollowedLeader {
    pub(super) id: u64,
    pub(super) name: String,
    /// Address of the Raft leader's peer port.
    pub(super) address: String,
    /// The Raft vote that elected the leader.
    pub(super) vote: RaftVote,
    /// Position of this server in the order in which followers start elections, from 0.
    position: u32,
    /// Number of voters that can succeed the leader.
    successors: u32,
}

impl FollowedLeader {
    /// Returns the current leader, if this server is a voter that can succeed the leader.
    pub(super) fn followed(metrics: &RaftServerMetrics<TypeConfig>) -> Option<Self> {
        let id = metrics.current_leader.filter(|id| *id != metrics.id)?;
        let members = metrics.membership_config.membership();
        let (_, leader) = members.nodes().find(|(member, _)| **member == id)?;
        if !metrics.vote.committed {
            return None;
        }
        let successors: BTreeSet<u64> = members.voter_ids().filter(|voter| *voter != id).collect();
        let turn = successors.iter().position(|voter| *voter == metrics.id)?;
        Some(Self {
            id,
            name: leader.server.name.clone(),
            address: leader.server.peer_address.clone(),
            vote: metrics.vote,
            position: u32::try_from(turn).ok()?,
            successors: u32::try_from(successors.len()).ok()?,
        })
    }
}

/// Starts elections at this server's turn in the order of followers, until the server has given a new vote or
/// `patience` is over. Several attempts may be needed, because voters refuse while they still hold the old leader's
/// lease. While this server holds that lease, the Raft engine starts no election. A server with a wrong clock starts
/// none either.
pub(super) async fn run_elections(
    raft: &RaftEngine,
    leader: &FollowedLeader,
    own_clock: &LatestClockSkewStatus,
    (turn, patience): (Duration, Duration),
) -> Result<(), Fatal<TypeConfig>> {
    let since = Instant::now();
    let mut pause = turn * leader.position;
    loop {
        sleep(pause).await;
        let voted = raft.server_metrics().borrow_watched().vote != leader.vote;
        if voted || since.elapsed() >= patience {
            return Ok(());
        }
        if !own_clock.is_wrong() {
            raft.trigger().elect(true).await?;
        }
        pause = turn * leader.successors;
    }
}

#[cfg(test)]
mod tests;
