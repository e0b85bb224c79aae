//! The leader and the members of the cluster as this server knows them, and the log lines about
//! their changes.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use openraft::{Instant as _, ServerState, metrics::RaftServerMetrics};
use quorid_net::named_server::NamedServer;
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};
use tracing::{info, warn};

use super::{
    NodeParts,
    metrics::Pick as _,
    types::{RaftEngine, TypeConfig},
};

/// A member of the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterMember {
    /// Server id of this member, assigned by the cluster and never reused.
    pub id: u64,
    /// Name and addresses of the member, chosen by the admin.
    pub server: NamedServer,
    /// True if the member is a voter. Otherwise it is a learner, which receives every change but
    /// has no vote.
    pub voter: bool,
}

/// The leader and the members of the cluster, as one server knows them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObservedCluster {
    /// UUID of the cluster to which this server belongs.
    pub cluster_id: String,
    /// Server id of the server that reports this information about the cluster.
    pub own_id: u64,
    /// The current Raft term. It grows with every election.
    pub term: u64,
    /// Server id of the leader, if one is known. Also `None` on a leader without a majority, and on
    /// a follower that receives no messages from its leader: another leader may have been elected
    /// by then.
    pub leader: Option<u64>,
    /// The members of the cluster, in the order of their server ids.
    pub servers: Vec<ClusterMember>,
}

impl ObservedCluster {
    /// The cluster member with this server id.
    #[must_use]
    pub fn member(&self, id: u64) -> Option<&ClusterMember> {
        self.servers.iter().find(|member| member.id == id)
    }

    /// The cluster member with this name.
    #[must_use]
    pub fn member_named(&self, name: &str) -> Option<&ClusterMember> {
        self.servers
            .iter()
            .find(|member| member.server.name == name)
    }

    /// The leader of the cluster, if a leader is known and is a member.
    #[must_use]
    pub fn leader_member(&self) -> Option<&ClusterMember> {
        self.leader.and_then(|id| self.member(id))
    }

    pub(super) fn from_metrics(cluster_id: &str, metrics: &RaftServerMetrics<TypeConfig>) -> Self {
        let membership = metrics.membership_config.membership();
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        let servers = membership
            .nodes()
            .map(|(id, member)| ClusterMember {
                id: *id,
                server: member.server.clone(),
                voter: voters.contains(id),
            })
            .collect();
        Self {
            cluster_id: cluster_id.to_owned(),
            own_id: metrics.id,
            term: metrics.vote.leader_id.term,
            leader: metrics.current_leader,
            servers,
        }
    }

    /// Returns true if this server leads and a majority answers it.
    #[must_use]
    pub fn leads(&self) -> bool {
        self.leader == Some(self.own_id)
    }

    /// The members except this server.
    pub(crate) fn others(&self) -> impl Iterator<Item = &ClusterMember> {
        self.servers
            .iter()
            .filter(|member| member.id != self.own_id)
    }

    /// Returns true if this server is the only voter of the cluster.
    fn votes_alone(&self) -> bool {
        !self.others().any(|member| member.voter)
    }

    fn name_of(&self, id: u64) -> String {
        self.member(id).map_or_else(
            || format!("server {id}"),
            |member| member.server.name.clone(),
        )
    }
}

/// Role of a server in the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RaftRole {
    /// The leader, which serves writes and linearizable reads.
    Leader,
    /// A voter that follows the leader.
    Follower,
    /// A voter that tries to be elected.
    Candidate,
    /// A learner, which follows the leader and has no vote.
    Learner,
}

impl RaftRole {
    pub(super) fn from_state(state: ServerState) -> Self {
        match state {
            ServerState::Leader => Self::Leader,
            ServerState::Follower => Self::Follower,
            ServerState::Candidate => Self::Candidate,
            ServerState::Learner | ServerState::Shutdown => Self::Learner,
        }
    }
}

/// Updates `state` from the metrics of the Raft engine until the engine stops. Writes a log line
/// for each election, step-down, lost majority and change of members.
pub(super) async fn watch_cluster(
    parts: Arc<NodeParts>,
    state: watch::Sender<Arc<ObservedCluster>>,
) {
    let contact = &parts.local.contact;
    let cluster_id = state.borrow().cluster_id.clone();
    let mut metrics = parts.role.clone();
    let mut old_role = None;
    // Raft term and time of the last election that this server won.
    let mut elected: Option<(u64, Instant)> = None;
    loop {
        let current = metrics.pick(Clone::clone);
        let mut observed = ObservedCluster::from_metrics(&cluster_id, &current);
        let new_role = RaftRole::from_state(current.state);
        // The engine keeps naming a leader that has gone silent or lost its majority. Silence
        // changes no metrics, so the leader is checked on a timer. `None` if it is lost.
        let next_check_in = if observed.leads() {
            // The first pass of the loop as the leader of a term counts as the time of its
            // election.
            let elected_at = match elected {
                Some((term, elected_at)) if term == observed.term => elected_at,
                Some(_) | None => Instant::now(),
            };
            elected = Some((observed.term, elected_at));
            let next_check_in = check_as_leader(&parts, &observed, elected_at);
            if next_check_in.is_some() {
                contact.tracker().record_majority();
                let voters = current.membership_config.voter_ids().collect();
                let followers = parts.peers.followers();
                followers.record_leadership(elected_at, voters);
            }
            next_check_in
        } else {
            check_as_follower(&parts)
        };
        if next_check_in.is_none() {
            observed.leader = None;
        }
        let before = Arc::clone(&state.borrow());
        log_role_change(&before, &observed, old_role, new_role, || {
            contact.handed_over()
        });
        log_member_changes(&before, &observed);
        old_role = Some(new_role);
        state.send_if_modified(|published| {
            let changed = **published != observed;
            if changed {
                *published = Arc::new(observed);
            }
            changed
        });
        tokio::select! {
            changed = metrics.changed() => if changed.is_err() { return },
            () = sleep(next_check_in.unwrap_or(parts.config.timing.heartbeat())) => {}
        }
    }
}

/// Returns the time until the next check, or `None` if this leader must stop serving because no
/// majority has answered it for the length of its lease.
fn check_as_leader(
    parts: &NodeParts,
    state: &ObservedCluster,
    elected: Instant,
) -> Option<Duration> {
    let lease = parts.config.timing.lease();
    // The only voter is a majority by itself, so its lease cannot expire and checks can be rare.
    if state.votes_alone() {
        return Some(2 * lease);
    }
    let lease_left = lease.saturating_sub(majority_silence(&parts.raft, elected));
    (!lease_left.is_zero()).then(|| parts.config.timing.heartbeat().min(lease_left))
}

/// Returns the time until the next check, or `None` if the leader has been silent for two leases.
/// By then, another server could have been elected.
fn check_as_follower(parts: &NodeParts) -> Option<Duration> {
    let silence_max = 2 * parts.config.timing.lease();
    let contact = &parts.local.contact;
    (contact.silence() < silence_max).then(|| silence_max.saturating_sub(contact.silence()))
}

/// Time since a majority last answered this leader, or since this leader was elected if that is
/// later.
fn majority_silence(raft: &RaftEngine, elected: Instant) -> Duration {
    let acked = raft.data_metrics().pick(|now| now.last_quorum_acked);
    let since_election = elected.elapsed();
    let silence = acked.map(|acked| acked.elapsed());
    silence.map_or(since_election, |silence| silence.min(since_election))
}

/// Logs what has changed about the leader and this server's role. `handed_over` tells whether the
/// last leader has announced a handover, and forgets that announcement.
fn log_role_change(
    before: &ObservedCluster,
    after: &ObservedCluster,
    old_role: Option<RaftRole>,
    new_role: RaftRole,
    handed_over: impl FnOnce() -> bool,
) {
    let term = after.term;
    // The role is the engine's, which stays `Leader` while `leader` is cleared for lack of a
    // majority.
    let is_still_leader = old_role == Some(RaftRole::Leader)
        && new_role == RaftRole::Leader
        && before.term == after.term;
    if before.leader != after.leader || before.term != after.term {
        match (before.leader, after.leader) {
            (Some(_), None) if is_still_leader => warn!(
                event = "majority_lost",
                term,
                "lost contact with the majority: this leader cannot serve writes or linearizable \
                 reads until contact is restored or a new leader is elected"
            ),
            (None, Some(_)) if is_still_leader => info!(
                event = "majority_back",
                term,
                "regained contact with the majority: this server is still the leader in term \
                 {term}"
            ),
            (_, Some(leader)) if leader == after.own_id => {
                info!(event = "elected", term, "elected leader in term {term}");
            }
            (_, Some(leader)) => {
                let leader = after.name_of(leader);
                info!(
                    event = "follows",
                    term, leader, "following leader {leader} in term {term}"
                );
            }
            (Some(old), None) if old != after.own_id && handed_over() => {
                let old = before.name_of(old);
                info!(
                    event = "handed_over",
                    term,
                    leader = old,
                    "leader {old} is transferring leadership"
                );
            }
            (Some(lost), None) if lost != after.own_id => {
                let lost = before.name_of(lost);
                info!(
                    event = "leader_lost",
                    term,
                    leader = lost,
                    "lost leader {lost}: no heartbeat within the election timeout"
                );
            }
            (_, None) => {}
        }
    }
    if old_role == Some(RaftRole::Leader) && new_role != RaftRole::Leader {
        info!(event = "stepped_down", term, "stepped down as leader");
    }
    if new_role == RaftRole::Candidate
        && (old_role != Some(RaftRole::Candidate) || before.term != after.term)
    {
        info!(
            event = "candidate",
            term, "starting an election in term {term}"
        );
    }
}

fn log_member_changes(before: &ObservedCluster, after: &ObservedCluster) {
    for member in &after.servers {
        let role = if member.voter { "voter" } else { "learner" };
        match before.member(member.id) {
            None => info!(
                event = "member_added",
                id = member.id,
                voter = member.voter,
                "cluster member {} at {} ({role})",
                member.server.name,
                member.server.peer_address
            ),
            Some(old) if old.voter != member.voter => info!(
                event = "member_changed",
                id = member.id,
                voter = member.voter,
                "{} is now a {role}",
                member.server.name
            ),
            Some(_) => {}
        }
    }
    for member in &before.servers {
        if after.member(member.id).is_none() {
            warn!(
                event = "member_removed",
                id = member.id,
                "{} (server id {}) was removed",
                member.server.name,
                member.id
            );
        }
    }
}
