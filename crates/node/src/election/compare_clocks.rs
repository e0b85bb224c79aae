//! Comparison of the servers' clocks. A server does not lead while the clocks of a majority
//! contradict its own: changes would get wrong times, and tokens and deleted objects would expire
//! at the wrong time.

use std::{
    future::pending,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use openraft::ServerState;
use parking_lot::Mutex;
use quorid_net::named_server::NamedServer;
use tokio::time::{Instant, timeout};
use tracing::{error, info};

use crate::{NodeParts, metrics::RoleWatch, peer::wire::proto, types::RaftMembership};

/// Maximum difference in ms between the clocks of two servers that agree with each other. NTP keeps
/// clocks within a few ms.
const DIFFERENCE_MAX_MS: i64 = 5000;
/// Time-out for another server's answer with its time. It also limits the error of the measured
/// difference to half of this time.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(500);
/// Pause after which a leader with a wrong clock asks the next server to take over leadership, if
/// the previous server did not.
const HANDOVER_RETRY: Duration = Duration::from_secs(1);

/// Result of the last comparison of this server's clock with the clocks of the other servers.
#[derive(Debug, Default)]
pub(crate) struct ClockStatus {
    /// True if the clocks of a majority contradict this server's clock.
    is_wrong: AtomicBool,
    /// Median difference between this server's clock and the clocks of the other voters that
    /// answered, in ms; positive if this server's clock is ahead.
    ahead_ms: Mutex<Option<i64>>,
}

impl ClockStatus {
    /// Returns true if the clocks of a majority of the voters agree with each other and contradict
    /// this server's clock.
    pub(crate) fn is_wrong(&self) -> bool {
        self.is_wrong.load(Ordering::Relaxed)
    }

    /// Median difference between this server's clock and the clocks of the other voters, in ms;
    /// positive if this server's clock is ahead. `None` if no voter answered the last time.
    pub(crate) fn ahead_ms(&self) -> Option<i64> {
        *self.ahead_ms.lock()
    }

    fn note(&self, skew: &ClockSkew) {
        let mut ahead_ms = self.ahead_ms.lock();
        *ahead_ms = skew.ahead_ms;
        self.is_wrong.store(skew.is_outvoted(), Ordering::Relaxed);
    }
}

/// Compares the clocks of the servers at regular intervals, and at once when this server is elected
/// or the leader is lost. A clock counts as correct unless a majority contradicts it.
pub(crate) async fn compare(parts: Arc<NodeParts>) {
    let own_clock = &parts.own_clock;
    let mut metrics = parts.role.clone();
    // Index of the next server that is asked to take over leadership. The servers with correct
    // clocks are asked in turn, because one of them may have an outdated log.
    let mut turn: usize = 0;
    loop {
        let (leads, members) = metrics.pick(|now| {
            let leads = now.state == ServerState::Leader;
            (leads, Arc::clone(&now.membership_config))
        });
        let mut skew = ask_others(&parts, members.membership()).await;
        let was_wrong = own_clock.is_wrong();
        if was_wrong && !skew.is_outvoted() {
            // One lost or late response must not let a server with a wrong clock lead.
            skew = ask_others(&parts, members.membership()).await;
        }
        own_clock.note(&skew);
        // A server with a wrong clock must not start elections, so those of the Raft engine are
        // turned off, and on again once the clock is correct. Other modules that start elections
        // check the clock's status themselves.
        if own_clock.is_wrong() || was_wrong {
            parts.raft.runtime_config().elect(!own_clock.is_wrong());
        }
        match (own_clock.is_wrong(), was_wrong) {
            (true, false) => error!(
                event = "clock_wrong",
                "compared with the majority of the servers, this server's clock is {}, so this \
                 server cannot be the leader; correct the clock, preferably with NTP (timedatectl \
                 shows the NTP status)",
                format_skew(skew.ahead_ms.unwrap_or(0))
            ),
            (false, true) => info!(
                event = "clock_right",
                "this server's clock no longer differs from the majority"
            ),
            (true, true) | (false, false) => {}
        }
        let mut pause = parts.config.compare_interval;
        if leads && own_clock.is_wrong() {
            pause = HANDOVER_RETRY;
            let successor = skew.contradicting_voters[turn % skew.contradicting_voters.len()];
            turn = turn.wrapping_add(1);
            info!(
                event = "handing_over",
                to = successor,
                "handing leadership to server {successor}, whose clock is correct"
            );
            // An error means that the Raft engine has stopped, which also ends this node.
            drop(parts.raft.trigger().transfer_leader(successor).await);
        }
        let _elapsed = timeout(pause, wait_elected_or_leaderless(&mut metrics, leads)).await;
    }
}

/// Waits for a change of the metrics after which this server is newly elected, or knows no leader.
async fn wait_elected_or_leaderless(metrics: &mut RoleWatch, mut was_leader: bool) {
    while metrics.changed().await.is_ok() {
        let (leads, leader) =
            metrics.pick(|now| (now.state == ServerState::Leader, now.current_leader));
        let is_elected = leads && !was_leader;
        if is_elected || leader.is_none() {
            return;
        }
        was_leader = leads;
    }
    // The engine has stopped. Returning would make the caller compare clocks without a pause.
    pending().await
}

/// Result of a comparison of the servers' clocks.
#[derive(Debug, PartialEq, Eq)]
struct ClockSkew {
    /// Median difference between this server's clock and the clocks of the other voters, in ms;
    /// positive if this server's clock is ahead. `None` if no voter answered.
    ahead_ms: Option<i64>,
    /// Server ids of a majority whose clocks contradict this server's clock; empty if there is no
    /// such majority.
    contradicting_voters: Vec<u64>,
}

impl ClockSkew {
    /// Whether the clocks of a majority contradict this server's clock.
    fn is_outvoted(&self) -> bool {
        !self.contradicting_voters.is_empty()
    }
}

/// Decides whether this server's clock is wrong. `others` has the server id of each voter that
/// answered, and by how many ms this server's clock is ahead of the voter's.
fn judge(voters: usize, others: &[(u64, i64)]) -> ClockSkew {
    let mut others = others.to_vec();
    others.sort_unstable_by_key(|(_, ahead)| *ahead);
    let majority = voters / 2 + 1;
    // Looks for a majority whose clocks are close to each other, and all far from this server's.
    // After sorting, such voters are neighbors, so each run of `majority` voters is tested.
    let outvotes_own_clock = |window: &&[(u64, i64)]| {
        let (_, first) = window[0];
        let (_, last) = window[majority - 1];
        let contradicts = |ahead: i64| ahead.saturating_abs() > DIFFERENCE_MAX_MS;
        last.saturating_sub(first) <= DIFFERENCE_MAX_MS
            && window.iter().all(|(_, ahead)| contradicts(*ahead))
    };
    ClockSkew {
        ahead_ms: others.get(others.len() / 2).map(|(_, ahead)| *ahead),
        contradicting_voters: others
            .windows(majority)
            .find(outvotes_own_clock)
            .map(|window| window.iter().map(|(id, _)| *id).collect())
            .unwrap_or_default(),
    }
}

/// Asks the other voters for the time of their clocks, until a majority contradicts this server's
/// clock or the time-out is over.
async fn ask_others(parts: &NodeParts, members: &RaftMembership) -> ClockSkew {
    let other_voters = members.voter_ids().filter(|id| *id != parts.peers.this());
    let requests = other_voters.filter_map(|id| {
        let server = &members.get_node(&id)?.server;
        Some(async move { Some((id, measure_ahead_ms(parts, id, server).await?)) })
    });
    let mut answers: FuturesUnordered<_> = requests.collect();
    let voters = members.voter_ids().count();
    let mut others = Vec::new();
    while let Some(answer) = answers.next().await {
        others.extend(answer);
        let skew = judge(voters, &others);
        if skew.is_outvoted() {
            return skew;
        }
    }
    judge(voters, &others)
}

/// Measures by how many ms this server's clock is ahead of another server's. `None` without a
/// usable answer.
async fn measure_ahead_ms(parts: &NodeParts, id: u64, server: &NamedServer) -> Option<i64> {
    let clock = &*parts.local.clock;
    let mut client = parts.peers.vote_client(id, server);
    let began = Instant::now();
    let before = clock.now().0;
    let answer = timeout(ANSWER_TIMEOUT, client.clock(proto::ClockRequest {})).await;
    let took = began.elapsed();
    let after = clock.now().0;
    let theirs = answer.ok()?.ok()?.into_inner().time_ms;
    // The measurement is discarded if this process was paused or its clock was set during the call.
    let took_by_wall_clock = Duration::from_millis(after.checked_sub(before)?);
    if took.max(took_by_wall_clock) > ANSWER_TIMEOUT {
        return None;
    }
    // Time of this server's clock at about the moment when the other server answered.
    let own = before.midpoint(after);
    i64::try_from(i128::from(own) - i128::from(theirs)).ok()
}

/// The difference between two clocks as text, such as `3600 s ahead`.
fn format_skew(ahead_ms: i64) -> String {
    let seconds = ahead_ms.unsigned_abs() / 1000;
    let side = if ahead_ms < 0 { "behind" } else { "ahead" };
    format!("{seconds} s {side}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_majority_whose_clocks_agree_contradicts_one() {
        const HOUR: i64 = 3_600_000;
        let cases: [(usize, &[i64], bool); 12] = [
            (3, &[], false),
            (3, &[0, 3], false),
            (3, &[HOUR, HOUR + 900], true),
            (3, &[-HOUR, -HOUR], true),
            (3, &[5001, 9000], true),
            (3, &[5000, 9000], false),
            // The clocks of the other two servers disagree, so no majority shows which clock is
            // right.
            (3, &[HOUR, 0], false),
            (3, &[HOUR, 2 * HOUR], false),
            (3, &[HOUR, -HOUR], false),
            // With two voters, the other voter alone is no majority, so it cannot prove this
            // server's clock wrong.
            (2, &[HOUR], false),
            (5, &[HOUR, HOUR, 0, 0], false),
            (5, &[HOUR, -7, HOUR, HOUR], true),
        ];
        for (voters, ahead, is_wrong) in cases {
            let others: Vec<(u64, i64)> = (2..).zip(ahead.iter().copied()).collect();
            let skew = judge(voters, &others);
            let contradicting_voters = if is_wrong { voters / 2 + 1 } else { 0 };
            assert_eq!(
                skew.contradicting_voters.len(),
                contradicting_voters,
                "{ahead:?} of {voters}"
            );
            assert_eq!(skew.ahead_ms.is_some(), !ahead.is_empty());
        }
        assert_eq!(
            judge(5, &[(2, HOUR), (3, 0), (4, HOUR), (5, HOUR)]).contradicting_voters,
            [2, 4, 5]
        );
        assert_eq!(format_skew(-HOUR), "3600 s behind");
    }
}
