//! Handover of leadership to the voter that can serve clients soonest.
//!
//! A server's *backlog* is the committed entries that it has not applied yet.

use std::{cmp::Reverse, sync::Arc, time::Duration};

use tokio::{
    sync::watch,
    time::{sleep, timeout},
};
use tracing::info;

use crate::{
    ClusterMember, ObservedCluster, RaftNode, forwarding::answer_followers::WeakNode,
    metrics::Pick as _, replication::lag::Lag,
};

/// Time-out for handing leadership to another server.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(3);
/// Interval at which a new leader compares its backlog with those of the followers.
const COMPARE_INTERVAL: Duration = Duration::from_millis(10);

/// Hands over leadership whenever this server is elected with an apply backlog that another voter
/// does not have. Raft elects the longest log, regardless of how much of it is applied.
pub(crate) async fn yield_if_behind(
    node: WeakNode,
    mut cluster: watch::Receiver<Arc<ObservedCluster>>,
) {
    while cluster.changed().await.is_ok() {
        // The backlogs shrink without a change of `cluster`, so they are polled.
        while let Some(node) = node.upgrade().filter(RaftNode::is_applying_after_election) {
            if let Some(successor) = node.faster_successor() {
                node.hand_over(&successor).await;
                break;
            }
            sleep(COMPARE_INTERVAL).await;
        }
    }
}

/// Turns off the engine's elections until it is dropped. Otherwise the old leader would campaign
/// against a slow successor after one election timeout.
struct ElectionPause<'a>(&'a RaftNode);

impl<'a> ElectionPause<'a> {
    fn begin(node: &'a RaftNode) -> Self {
        node.raft().runtime_config().elect(false);
        Self(node)
    }
}

impl Drop for ElectionPause<'_> {
    fn drop(&mut self) {
        let may_lead = !self.0.parts().own_clock.is_wrong();
        self.0.raft().runtime_config().elect(may_lead);
    }
}

impl RaftNode {
    /// The best of the other voters that respond to heartbeats.
    pub(crate) fn successor(&self) -> Option<ClusterMember> {
        self.best_voter().map(|(member, _)| member)
    }

    /// Hands leadership of the cluster to another server. Repeats the request until another server
    /// leads, or a time-out is over. Returns the new leader, which need not be the target.
    pub(crate) async fn hand_over(&self, target: &ClusterMember) -> Option<u64> {
        info!(
            event = "handing_over",
            to = target.server.name,
            "handing leadership to {}",
            target.server.name
        );
        let _pause = ElectionPause::begin(self);
        let mut cluster = self.cluster();
        let own_id = self.state().own_id;
        let new_leader =
            cluster.wait_for(|state| state.leader.is_some_and(|leader| leader != own_id));
        let request_transfer = async {
            // If the disk of the next leader is slow, its first election may time out. So the
            // request to take over leadership is repeated.
            let retry_interval = self.config().timing.election_min();
            while self
                .raft()
                .trigger()
                .transfer_leader(target.id)
                .await
                .is_ok()
            {
                sleep(retry_interval).await;
            }
        };
        let handed_over = async {
            tokio::select! {
                new_leader = new_leader => new_leader.ok()?.leader,
                () = request_transfer => None,
            }
        };
        timeout(TRANSFER_TIMEOUT, handed_over).await.ok()?
    }

    /// Returns the best successor and its lag. Voters that are current (they apply committed
    /// entries without delay) come first, ranked by the length of their logs. The others are ranked
    /// by their applied entries. The shorter lag breaks a tie.
    fn best_voter(&self) -> Option<(ClusterMember, Lag)> {
        let replication = self
            .raft()
            .data_metrics()
            .pick(|now| now.replication.clone())?;
        let rank = |(id, lag): &(u64, Lag)| {
            // Index of the last entry that was replicated to this voter.
            let synced = replication
                .get(id)
                .copied()
                .flatten()
                .map_or(0, |last| last.index);
            let index = if lag.is_current() {
                synced
            } else {
                lag.applied.min(synced)
            };
            (lag.is_current(), index, Reverse(lag.time))
        };
        let voters = self.parts().peers.followers().voters();
        let (id, lag) = voters.into_iter().max_by_key(rank)?;
        Some((self.state().member(id)?.clone(), lag))
    }

    /// Whether this server has won an election and still applies the entries of earlier terms.
    /// Excludes leadership gained by a handover, so that an admin's choice stands and leadership is
    /// not passed around in circles.
    fn is_applying_after_election(&self) -> bool {
        let state = self.state();
        state.leads()
            && !self.has_applied_term(state.term)
            && !self.parts().local.contact.was_offered(state.term)
    }

    /// The best other voter, if it has applied more than half of this server's backlog, and that
    /// backlog has been waiting for longer than an election takes.
    fn faster_successor(&self) -> Option<ClusterMember> {
        let own_lag = self.parts().local.contact.tracker().lag();
        let election = self.config().timing.election_min();
        let (member, lag) = self.best_voter()?;
        let is_worth_an_election = own_lag.time > election;
        let middle_of_backlog = own_lag.applied + own_lag.entries / 2;
        (is_worth_an_election && lag.applied > middle_of_backlog).then_some(member)
    }
}
