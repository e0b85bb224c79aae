//! Reasons why a server refuses a message of another server.

/// Reason why this server refuses a message of another server.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum PeerRefusal {
    /// The message was meant for another server or another cluster.
    #[error("{0}")]
    Misdirected(String),
    /// The sender's server id is not that of a known member.
    #[error("it is not a member of the cluster, as far as this server knows")]
    NoMember,
    /// The member with the sender's server id has another name than the sender's certificate.
    #[error("the member with its ID is named {0}")]
    OtherName(String),
    /// The member with the sender's server id is known at another peer address.
    #[error(
        "its address in the cluster is {0}, but its configuration has a different address; \
         see: quorid cluster move"
    )]
    Elsewhere(String),
    /// The sender's disk has less data than the sender acknowledged earlier.
    #[error(
        "its data directory is missing data that it acknowledged ({0}): the directory is an older \
         copy, or another server is running with a copy of it"
    )]
    PeerLostData(String),
    /// This server's disk has less data than it acknowledged earlier, as the sender knows.
    #[error("this server is missing data that it acknowledged, and is stopping")]
    OwnDataLost,
}
