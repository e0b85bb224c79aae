//! What this server knows about the members of the cluster, from its own log and from the messages
//! of other servers.

use std::collections::{BTreeMap, BTreeSet};

use quorid_net::named_server::NamedServer;
use quorid_storage::ExpectedProgress;

use super::acknowledged::{has_other_start, supersedes};
use crate::types::StoredMembership;

/// A list of the cluster's members, and the log index of the membership change that led to it.
#[derive(Debug, Clone, Default)]
pub(super) struct ClusterMemberList {
    /// Log index of the membership change that led to this list of members; `None` if no members
    /// are known.
    pub(super) index: Option<u64>,
    pub(super) servers: BTreeMap<u64, NamedServer>,
}

impl ClusterMemberList {
    pub(super) fn from_stored(stored: &StoredMembership) -> Self {
        let nodes = stored.membership().nodes();
        Self {
            index: stored.log_id().map(|at| at.index),
            servers: nodes.map(|(id, node)| (*id, node.server.clone())).collect(),
        }
    }

    /// Replaces the addresses of members that have moved.
    pub(super) fn with_moves(mut self, moves: &BTreeMap<u64, AddressChange>) -> Self {
        for (id, server) in &mut self.servers {
            if let Some(to) = moves.get(id).and_then(|change| change.destination(server)) {
                *server = to.clone();
            }
        }
        self
    }
}

/// New addresses of a member. An admin sets them on each server while all servers are stopped.
#[derive(Debug, Clone)]
pub(super) struct AddressChange {
    /// The member's old peer address, as in the log.
    pub(super) from: String,
    pub(super) to: NamedServer,
}

impl AddressChange {
    /// The moved member's new addresses. `None` unless `known` still has the member's old peer
    /// address.
    fn destination(&self, known: &NamedServer) -> Option<&NamedServer> {
        (known.peer_address == self.from).then_some(&self.to)
    }
}

/// Data of the member registry: the known members of the cluster, their progress and their new
/// addresses.
#[derive(Default)]
pub(super) struct RegistryData {
    /// The last cluster membership in this server's log, committed or not.
    pub(super) effective: ClusterMemberList,
    /// Server ids of the voters in the last cluster membership.
    pub(super) voters: BTreeSet<u64>,
    /// The last cluster membership that is known to be committed.
    pub(super) committed: ClusterMemberList,
    /// Log index of the last committed cluster membership that had this server.
    pub(super) member_as_of: Option<u64>,
    /// For each member by server id, the log entries and votes that it has acknowledged, according
    /// to messages of this or other members.
    pub(super) acknowledged: BTreeMap<u64, ExpectedProgress>,
    /// For each member by server id, the last Raft term in which it voted for this server.
    pub(super) votes: BTreeMap<u64, u64>,
    /// New addresses of members that are not in the log yet, by server id.
    pub(super) moves: BTreeMap<u64, AddressChange>,
    /// For each refused server by the name in its certificate, the last reason for refusing its
    /// messages. The same reason is logged only once.
    pub(super) refused: BTreeMap<String, String>,
}

impl RegistryData {
    /// The newer of `effective` and `committed`.
    pub(super) fn members(&self) -> &ClusterMemberList {
        if self.effective.index >= self.committed.index {
            &self.effective
        } else {
            &self.committed
        }
    }

    pub(super) fn reported_progress(&self, id: u64) -> ExpectedProgress {
        self.acknowledged.get(&id).copied().unwrap_or_default()
    }

    pub(super) fn update_committed(&mut self, members: ClusterMemberList) {
        if members.index > self.committed.index {
            self.committed = members;
        }
    }

    /// Adds to what a member is known to have acknowledged. Returns true if this reveals a new
    /// start of the member. Each start has a number (`starts`) and a random `mark`.
    pub(super) fn merge_acknowledged(&mut self, id: u64, reported: ExpectedProgress) -> bool {
        let known = self.acknowledged.entry(id).or_default();
        let mark_before = known.mark;
        if supersedes(&reported, known) {
            // The member has since stored an entry of a later term, so it has caught up with a
            // leader and what it acknowledged before no longer matters.
            *known = reported;
        } else if can_merge(known, &reported) {
            if reported.starts > known.starts {
                known.starts = reported.starts;
                known.mark = reported.mark;
                known.earlier_marks = reported.earlier_marks;
            }
            known.term = known.term.max(reported.term);
            known.index = known.index.max(reported.index);
            known.committed_term = known.committed_term.max(reported.committed_term);
        }
        known.mark != mark_before
    }
}

/// Whether a report may add to the known progress. A report from an older copy of the member's data
/// directory may not: it would overwrite the progress that exposes the copy, or raise the recorded
/// term.
fn can_merge(known: &ExpectedProgress, reported: &ExpectedProgress) -> bool {
    let is_outdated = supersedes(known, reported);
    // Two marks for the same start number mean that the data directory was copied.
    let is_copy = has_other_start(reported, known) || has_other_start(known, reported);
    !is_outdated && !is_copy
}
