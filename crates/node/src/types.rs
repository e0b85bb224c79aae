//! Types of `openraft`, with the type parameters that this server uses.

use std::{fmt, sync::Arc};

use bytes::Bytes;
use openraft::type_config::alias::{
    LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf, VoteOf,
};
use quorid_directory::{CommandReply, FeatureLevel, Impact};
use quorid_net::named_server::NamedServer;
use tokio::time::Instant;

use super::{metrics::Pick as _, snapshot::RaftSnapshotData};

openraft::declare_raft_types!(
    /// Configuration of `openraft`: at most one leader in a term, as in standard Raft, and the
    /// tokio runtime.
    pub(crate) TypeConfig:
        D = EncodedLogCommand,
        R = ApplyResult,
        NodeId = u64,
        Node = RaftMember,
        LeaderId = openraft::impls::leader_id_std::LeaderId<u64, u64>,
        AsyncRuntime = openraft::impls::TokioRuntime,
);

pub(crate) type RaftEngine =
    openraft::Raft<TypeConfig, super::replication::state_machine::StateMachine>;
pub(crate) type RaftLogId = LogIdOf<TypeConfig>;
pub(crate) type RaftVote = VoteOf<TypeConfig>;
pub(crate) type RaftEntry = openraft::type_config::alias::EntryOf<TypeConfig>;
pub(crate) type RaftMembership = openraft::Membership<u64, RaftMember>;
pub(crate) type StoredMembership = StoredMembershipOf<TypeConfig>;
pub(crate) type RaftSnapshotMetadata = SnapshotMetaOf<TypeConfig>;
pub(crate) type RaftSnapshot = SnapshotOf<TypeConfig, RaftSnapshotData>;
pub(crate) type RaftAppendRequest = openraft::raft::AppendEntriesRequest<TypeConfig>;
pub(crate) type RaftStreamAppendResult = openraft::raft::AppendResult<TypeConfig>;

/// The latest membership in this server's Raft log, committed or not.
pub(super) fn current_members(raft: &RaftEngine) -> Arc<StoredMembership> {
    raft.server_metrics()
        .pick(|now| Arc::clone(&now.membership_config))
}

/// Server id, name and addresses of each voter.
pub(crate) fn voters(members: &RaftMembership) -> Vec<(u64, &NamedServer)> {
    let ids = members.voter_ids();
    ids.filter_map(|id| Some((id, &members.get_node(&id)?.server)))
        .collect()
}

/// Returns true if the servers with these ids are a majority of the voters. While the voters
/// change, they must be a majority of the old and of the new voters.
pub(crate) fn is_majority(members: &RaftMembership, ids: &[u64]) -> bool {
    let configs = members.get_joint_config();
    configs.iter().all(|voters| {
        let count = voters.iter().filter(|id| ids.contains(id)).count();
        count > voters.len() / 2
    })
}

/// A member of the cluster, as the Raft log stores it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct RaftMember {
    /// Name and addresses of the cluster member.
    pub(crate) server: NamedServer,
    /// The highest feature level that the member supported when it joined the cluster.
    pub(crate) level: FeatureLevel,
}

/// An encoded command in a Raft log entry. It is decoded only when the entry is applied.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct EncodedLogCommand(pub(crate) Bytes);

/// Shows only the length of the command for debugging, because the command may have a password
/// hash.
impl fmt::Debug for EncodedLogCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "EncodedLogCommand({} bytes)", self.0.len())
    }
}

impl fmt::Display for EncodedLogCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// Result of applying a Raft log entry.
#[derive(Debug, Clone)]
pub(crate) struct ApplyResult {
    /// Reply to the command in the log entry; `None` if the entry has no command.
    pub(crate) reply: Option<CommandReply>,
    /// Whether the holders of read leases must learn of the entry before it is acknowledged.
    pub(crate) impact: Impact,
    /// Time at which the server began to apply the batch that includes this log entry.
    pub(crate) began: Instant,
}
