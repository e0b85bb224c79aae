//! Errors for client requests that this server cannot execute now.

use quorid_directory::Revision;
use quorid_storage::Fault;

use super::cluster::ClusterMember;

/// Reason why this server cannot execute a request now. The request may be retried, at this server
/// or at another one. The outcome of a write may be unknown; a retry with the same request id
/// returns it.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ServerUnavailable {
    /// This server is not the leader, so it cannot execute the request. Another server may be the
    /// leader.
    #[error("this server is not the leader{}", match leader {
        Some(leader) => format!("; the leader is {} at {}, in term {term}", leader.server.name, leader.server.client_address),
        // Without a known leader, the server cannot tell whether an election is running or the
        // majority is lost.
        None => ", and no leader is known".to_owned(),
    })]
    NotLeader {
        /// The leader of the cluster, if this server knows it.
        leader: Option<ClusterMember>,
        /// The current Raft term of this server.
        term: u64,
    },
    /// This server leads, but no majority answers it.
    #[error("this server cannot reach a majority of the servers")]
    NoQuorum,
    /// The client's command was proposed, and may or may not be committed.
    #[error(
        "the outcome is not known yet; retry with the same idempotency key or request ID to find out"
    )]
    OutcomeUnknown,
    /// The server has not yet applied the revision that the client has already seen.
    #[error("this server is at revision {applied}, but revision {wanted} was requested")]
    Behind {
        /// The revision that the client wants to read.
        wanted: Revision,
        /// Last revision that the server has applied, which is earlier than the wanted one.
        applied: Revision,
    },
    /// The server is shutting down.
    #[error("this server is shutting down")]
    ShuttingDown,
    /// The server has a disk error or a bug, and is about to stop.
    #[error("this server failed: {0}")]
    Fault(#[from] Fault),
}
