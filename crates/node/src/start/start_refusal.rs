//! Reasons why a server refuses to start, with hints for its admin.
//!
//! **Invariant:** a server does not start if it has an identity but no log. Under its old id it
//! could undo votes and changes that it acknowledged.

use quorid_storage::{
    FormatVersionRange, LogCoverage, RaftLogSummary, ServerIdentity, StatePosition,
    StoredStartRefusal, damage_advice,
};

/// Reason why a server refuses to start, or to continue as a member of its cluster.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StartRefusal {
    /// The data directory has a server identity but no Raft log.
    #[error(
        "the data directory says that this is server {server_id}, {name}, of cluster \
         {cluster_id}, but its log is gone: it may have lost votes and changes that it \
         acknowledged"
    )]
    LogGone {
        /// UUID of the cluster to which the server with the missing log belongs.
        cluster_id: String,
        /// Name of the server whose log is missing.
        name: String,
        /// Server id of the server whose log is missing.
        server_id: u64,
        /// Whether the cluster has no other member.
        is_alone: bool,
    },
    /// The data directory has data, but no server identity.
    #[error("the data directory has a log or a state, but its identity.json is gone")]
    IdentityGone,
    /// The server's log ends before its state does, so the log has lost entries.
    #[error(
        "the log of this server ({name}, member {server_id} of cluster {cluster_id}) ends at entry \
         {last_log}, but its checkpoint includes entry {checkpoint}: the log lost changes, and \
         possibly votes, that this server acknowledged"
    )]
    LogBehind {
        /// UUID of the cluster to which the server with the incomplete log belongs.
        cluster_id: String,
        /// Name of the server whose log has lost entries.
        name: String,
        /// Server id of the server whose log has lost entries.
        server_id: u64,
        /// Index of the last entry that is left in the server's log.
        last_log: u64,
        /// Index of the last log entry that the checkpoint of the server's state includes.
        checkpoint: u64,
        /// Whether the cluster has no other member.
        is_alone: bool,
    },
    /// Other members know that this server acknowledged more log entries or votes than its disk
    /// has.
    #[error(
        "this server ({name}, member {server_id} of cluster {cluster_id}) has less on its disk \
         than it acknowledged: {what}; its data directory is an older copy, or another server is \
         running with a copy of it"
    )]
    DataLost {
        /// UUID of the cluster to which the server with the missing data belongs.
        cluster_id: String,
        /// Name of the server that has lost data.
        name: String,
        /// Server id of the server that has lost data.
        server_id: u64,
        /// Description of the acknowledged data that is missing on the server's disk.
        what: String,
    },
    /// This server has committed changes that the other members lack.
    #[error(
        "this server may have the only copy of acknowledged changes: {what}; its data directory must not be emptied \
         before these changes are salvaged"
    )]
    Diverged {
        /// Description of the difference between this server and the cluster.
        what: String,
    },
    /// Another server runs with the same server id at the address that the cluster knows. One of
    /// the two has a copied data directory.
    #[error(
        "another server is running as {name}, member {server_id} of cluster {cluster_id}, at \
         {address}: this data directory was copied from that server"
    )]
    Copied {
        /// UUID of the cluster to which both servers with the same id belong.
        cluster_id: String,
        /// Name of the server that is already running elsewhere with the same id.
        name: String,
        /// Server id that two running servers share.
        server_id: u64,
        /// Peer address of the other running server with the same id.
        address: String,
    },
    /// This server was removed from the cluster.
    #[error("this server, {name}, member {server_id}, was removed from cluster {cluster_id}")]
    Removed {
        /// UUID of the cluster from which this server was removed.
        cluster_id: String,
        /// Name of the removed server.
        name: String,
        /// Server id that the removed server had.
        server_id: u64,
    },
    /// Two initial servers were started with different lists of initial servers.
    #[error(
        "{other} and this server were given different initial servers\nthis one: {ours}\n\
         {other}: {theirs}"
    )]
    ListsDiffer {
        /// Name of the other initial server, whose list differs.
        other: String,
        /// The list of initial servers that this server was started with.
        ours: String,
        /// The list of initial servers that the other server was started with.
        theirs: String,
    },
    /// One of the initial servers belongs to a new cluster that was never completed.
    #[error("{other} was enrolled in cluster {cluster_id}, which was never formed")]
    HalfFormed {
        /// Name of the initial server that belongs to the incomplete cluster.
        other: String,
        /// UUID of the cluster that the initial servers never finished forming.
        cluster_id: String,
    },
    /// One of the initial servers refused to join the new cluster.
    #[error("{other} cannot be enrolled in the new cluster {cluster_id}: {why}")]
    NotEnlisted {
        /// Name of the initial server that refused to join the new cluster.
        other: String,
        /// UUID of the new cluster that the initial server refused to join.
        cluster_id: String,
        /// Reason that the initial server gave for its refusal to join.
        why: String,
    },
    /// Another server uses a data format that this version of the server cannot read.
    #[error("{other} sends data in format version {theirs}, but this server reads {ours}")]
    Format {
        /// Name of the other server, whose data format cannot be read.
        other: String,
        /// Format version of the data that the other server sends.
        theirs: u32,
        /// The format versions that this server reads.
        ours: FormatVersionRange,
    },
    /// Another server runs a release before the previous one.
    #[error("{other} runs a version before 0.5, which cannot share a cluster with this one")]
    OlderPeer {
        /// Name of the server with the older version.
        other: String,
    },
    /// The data directory belongs to a server with another name than the configured one.
    #[error("the data directory belongs to server {found}, but this server is {name}")]
    OtherName {
        /// Name of this server in its configuration.
        name: String,
        /// Name of the other server to which the data directory belongs.
        found: String,
    },
    /// This server is not in its own list of initial servers.
    #[error("this server, {name}, is not among the initial servers: {list}")]
    NotListed {
        /// Name of the server that is missing in its own list of initial servers.
        name: String,
        /// The list of initial servers, which lacks this server.
        list: String,
    },
    /// This server is the only entry in its list of initial servers, so it cannot ask another
    /// server whether the cluster already exists.
    #[error(
        "the data directory is empty, and this server's list of initial servers names only itself"
    )]
    Alone {
        /// Name of the server that has no other initial servers.
        name: String,
    },
    /// The server's identity (cluster id and server id) cannot be written to disk.
    #[error("cannot become a member: {0}")]
    Identity(String),
}

impl StartRefusal {
    /// How to upgrade a cluster from a release before the previous one.
    pub(crate) const UPGRADE_STEP: &str =
        "take a backup, stop all servers, install this version on each, and start them again";

    /// Fails if an earlier run of this server has stored in its identity that it must not start
    /// again.
    pub fn check_identity(identity: &ServerIdentity) -> Result<(), Self> {
        let ServerIdentity {
            cluster_id,
            name,
            server_id,
            start_refusal,
            removed,
            ..
        } = identity.clone();
        match start_refusal {
            Some(StoredStartRefusal::Outdated(what)) => Err(Self::DataLost {
                cluster_id,
                name,
                server_id,
                what,
            }),
            Some(StoredStartRefusal::Diverged(what)) => Err(Self::Diverged { what }),
            None if removed => Err(Self::Removed {
                cluster_id,
                name,
                server_id,
            }),
            None => Ok(()),
        }
    }

    /// Fails if the log is gone or ends before the state. It has then lost what this server
    /// acknowledged.
    pub fn check_log(
        identity: &ServerIdentity,
        log: &RaftLogSummary,
        state: &StatePosition,
    ) -> Result<(), Self> {
        let is_alone = identity.is_alone();
        let ServerIdentity {
            cluster_id,
            name,
            server_id,
            formed,
            ..
        } = identity.clone();
        // `formed` records that this server has had a log. Until then, an empty log is normal.
        let is_log_empty = log.last.is_none() && log.vote.is_none();
        if formed && is_log_empty {
            return Err(Self::LogGone {
                cluster_id,
                name,
                server_id,
                is_alone,
            });
        }
        if state.log_coverage(log.last, log.purged) == LogCoverage::LogBehind {
            return Err(Self::LogBehind {
                cluster_id,
                name,
                server_id,
                last_log: log.last.map_or(0, |at| at.index),
                checkpoint: state.applied.map_or(0, |at| at.index),
                is_alone,
            });
        }
        Ok(())
    }

    /// Advice for the admin of the server that refuses to start.
    #[must_use]
    pub fn hint(&self) -> Option<String> {
        Some(match self {
            Self::DataLost { name, .. } => format!(
                "if another server is running with a copy of this data directory, stop it permanently; then move \
                 this data directory aside, start this server with --join, and run: quorid cluster replace {name}"
            ),
            Self::Diverged { .. } => {
                "quorid salvage DATA_DIR lists the changes, and --apply restores them; then move the data directory \
                 elsewhere, start this server with --join, and run: quorid cluster replace"
                    .to_owned()
            }
            Self::Copied { name, .. } => format!(
                "stop one of the two servers permanently; if you stop the other server, restart \
                 this one and run: quorid cluster move {name}"
            ),
            Self::Removed { .. } => {
                "to add it again, move its data directory aside, start it with --join, and run: quorid cluster add"
                    .to_owned()
            }
            Self::LogGone { is_alone: true, .. } | Self::LogBehind { is_alone: true, .. } => {
                damage_advice(/* is_alone */ true).to_owned()
            }
            Self::LogGone { name, .. } | Self::LogBehind { name, .. } => {
                // This advice ends with a command, which takes the server's name.
                format!("{} {name}", damage_advice(/* is_alone */ false))
            }
            Self::IdentityGone => damage_advice(/* is_alone */ false).to_owned(),
            Self::ListsDiffer { .. } => {
                "give all servers the same list, in the same order".to_owned()
            }
            Self::HalfFormed { .. } | Self::NotEnlisted { .. } => {
                "if this is meant to be a new cluster, move the data directories of all servers aside, and start \
                 them again"
                    .to_owned()
            }
            Self::Format { .. } => "run the same version of quorid on all servers".to_owned(),
            Self::OlderPeer { .. } => Self::UPGRADE_STEP.to_owned(),
            Self::OtherName { .. } => "correct --name or --data-dir".to_owned(),
            Self::NotListed { .. } => "add it to the list, or correct --name".to_owned(),
            Self::Alone { name, .. } => format!(
                "if other members have the data, replace `initial_servers` with `join = true`, \
                 start this server, and run: quorid cluster replace {name}; if this server had the \
                 only copy, point it at its data directory, or restore a backup: quorid restore; \
                 to form a new single-server cluster, start it once with --form-alone"
            ),
            Self::Identity(_) => return None,
        })
    }
}
