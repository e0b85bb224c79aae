//! The command `quorid recover --addresses`: sets new addresses for all members of a cluster while
//! its servers are stopped.
//!
//! [Moving a member](crate::RaftNode::move_server) of a running cluster needs a majority of
//! servers that can communicate. If all addresses change at once, there is no such majority. So the
//! admin writes the new addresses to the data directory of each server, and the first leader
//! then writes them to the log.

use std::path::Path;

use quorid_net::named_server::NamedServer;
use quorid_storage::{
    DataDirError, DataDirectory, Disk as _, IdentityFileClusterMember, ReadOnlyDataDirectory,
};

/// Reason why new member addresses were not written to a data directory.
#[derive(Debug, thiserror::Error)]
pub enum MemberAddressUpdateError {
    /// The data directory cannot be opened.
    #[error(transparent)]
    Directory(#[from] DataDirError),
    /// The server's identity file cannot be read or written. The first field says which of the two
    /// failed, for the error message.
    #[error("cannot {0} the identity in the data directory: {1}")]
    Identity(&'static str, std::io::Error),
    /// The data directory contains no list of cluster members.
    #[error("data directory {0} does not belong to a cluster member")]
    NoMember(String),
    /// A server name or an address on the command line is invalid.
    #[error("{0}")]
    Address(String),
    /// Addresses were not given for exactly the members of the cluster.
    #[error("the members are {known}, and addresses were given for {given}")]
    OtherMembers {
        /// Names of the cluster's members, separated by commas.
        known: String,
        /// Names of the servers for which addresses were given, separated by commas.
        given: String,
    },
}

impl MemberAddressUpdateError {
    /// Suggestion for the admin on how to solve the problem that prevented the change of the
    /// members' addresses, if there is one.
    #[must_use]
    pub fn hint(&self) -> Option<&'static str> {
        match self {
            Self::Directory(error) => Some(error.hint()),
            Self::Identity(_, error) => {
                Some(quorid_storage::remedy(error, /* is_alone */ false))
            }
            Self::NoMember(_) | Self::Address(_) => None,
            Self::OtherMembers { .. } => Some("specify the addresses of each member exactly once"),
        }
    }
}

/// Writes new addresses of all members of the cluster to the data directory of a stopped server.
pub fn set_addresses(path: &Path, servers: &[NamedServer]) -> Result<(), MemberAddressUpdateError> {
    for server in servers {
        let checked = server.check();
        checked.map_err(|why| MemberAddressUpdateError::Address(why.to_string()))?;
    }
    // `ReadOnlyDataDirectory::open` returns an error if there is no data directory;
    // `DataDirectory::open` would create one.
    drop(ReadOnlyDataDirectory::open(path)?);
    let directory = DataDirectory::open(path)?;
    let identity = directory.identity();
    let identity = identity.map_err(|error| MemberAddressUpdateError::Identity("read", error))?;
    let not_a_member = || MemberAddressUpdateError::NoMember(path.display().to_string());
    let mut identity = identity
        .filter(|identity| !identity.members.is_empty())
        .ok_or_else(not_a_member)?;
    let names = |names: &mut dyn Iterator<Item = &str>| {
        let mut names: Vec<&str> = names.collect();
        names.sort_unstable();
        names.join(", ")
    };
    let known = names(&mut identity.members.iter().map(|member| member.name.as_str()));
    let given = names(&mut servers.iter().map(|server| server.name.as_str()));
    if known != given {
        return Err(MemberAddressUpdateError::OtherMembers { known, given });
    }
    for member in &mut identity.members {
        if let Some(server) = servers.iter().find(|server| server.name == member.name) {
            move_member(member, server);
        }
    }
    let saved = directory.save_identity(&identity);
    saved.map_err(|error| MemberAddressUpdateError::Identity("write", error))
}

fn move_member(member: &mut IdentityFileClusterMember, to: &NamedServer) {
    // `moved_from` keeps the member's address from the Raft log, even if
    // `quorid recover --addresses` runs several times.
    let logged_address = member.moved_from.take();
    let logged_address = logged_address.unwrap_or_else(|| member.peer_address.clone());
    member.peer_address.clone_from(&to.peer_address);
    member.client_address.clone_from(&to.client_address);
    member.moved_from = Some(logged_address);
}
