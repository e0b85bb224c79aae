//! Reasons why a server refuses a message of another server.

use std::fmt;

/// Reason why this server refuses a message of another server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PeerMessageRefusalReason {
    /// The message was meant for another server or another cluster.
    Misdirected(String),
    /// The sender's server id is not that of a known member.
    NoMember,
    /// The member with the sender's server id has another name than the sender's certificate.
    OtherName(String),
    /// The member with the sender's server id is known at another peer address.
    Elsewhere(String),
    /// The sender's disk has less data than the sender acknowledged earlier.
    PeerLostData(String),
    /// This server's disk has less data than it acknowledged earlier, as the sender knows.
    OwnDataLost,
}

impl fmt::Display for PeerMessageRefusalReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Misdirected(why) => f.write_str(why),
            Self::NoMember => {
                f.write_str("it is not a member of the cluster, as far as this server knows")
            }
            Self::OtherName(name) => write!(f, "the member with its ID is named {name}"),
            Self::Elsewhere(address) => write!(
                f,
                "its address in the cluster is {address}, but its configuration has a different \
                 address; see: quorid cluster move"
            ),
            Self::PeerLostData(what) => write!(
                f,
                "its data directory is missing data that it acknowledged ({what}): the directory \
                 is an older copy, or another server is running with a copy of it"
            ),
            Self::OwnDataLost => {
                f.write_str("this server is missing data that it acknowledged, and is stopping")
            }
        }
    }
}
