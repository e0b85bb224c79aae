//! Name and addresses of a cluster's server, and their validation. Settings and membership changes
//! use the same rules.

use std::{fmt, str::FromStr};

use quorid_api::{Endpoint, InvalidServer};
use quorid_storage::IdentityFileClusterMember;
use serde::{
    Deserialize,
    de::{self, MapAccess, Visitor},
};

use crate::tls::is_host_label;

/// Name and addresses of a server in a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(remote = "Self", deny_unknown_fields)]
pub struct NamedServer {
    /// Server name, unique in its cluster. It is also in the server's certificate.
    pub name: String,
    /// Address at which other servers reach this server, as `host:port`.
    pub peer_address: String,
    /// Address at which clients reach this server, as `host:port`.
    pub client_address: String,
}

impl NamedServer {
    /// Returns an error if the name or an address of the server is invalid.
    pub fn check(&self) -> Result<(), NamedServerError> {
        check_name(&self.name)?;
        check_reachable(&self.peer_address)?;
        check_reachable(&self.client_address)
    }
}

/// Converts a cluster member from the server's identity file into its name and addresses.
impl From<&IdentityFileClusterMember> for NamedServer {
    fn from(member: &IdentityFileClusterMember) -> Self {
        Self {
            name: member.name.clone(),
            peer_address: member.peer_address.clone(),
            client_address: member.client_address.clone(),
        }
    }
}

/// Formats a server as in the setting `initial_servers`: `name=peer_address,client_address`.
impl fmt::Display for NamedServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}={},{}",
            self.name, self.peer_address, self.client_address
        )
    }
}

/// Reason why a server name or address is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NamedServerError {
    /// The server name has characters that are not allowed.
    #[error(
        "`{0}` is not a valid server name; use 1 to 63 lowercase letters, digits and hyphens, with no leading or \
         trailing hyphen"
    )]
    Name(String),
    /// An address of the server cannot be parsed.
    #[error("{0}; use host:port, such as 10.0.0.1:7400 or [::1]:7400")]
    Address(#[from] InvalidServer),
    /// The address is only valid for listening, not for connecting, as `0.0.0.0:7400` is.
    #[error(
        "`{0}` is not an address that others can connect to; specify the address that other hosts \
         use to reach this server"
    )]
    Unspecified(Endpoint),
    /// The text is not a name with two addresses.
    #[error(
        "`{0}` is not of the form name=peer_address,client_address, such as \
         n1=10.0.0.1:7401,10.0.0.1:7400"
    )]
    Form(String),
}

/// Returns an error if the text is not a valid server name. The name must be a valid label of a
/// host name, because certificates contain it.
pub fn check_name(name: &str) -> Result<(), NamedServerError> {
    if is_host_label(name) {
        return Ok(());
    }
    Err(NamedServerError::Name(name.to_owned()))
}

/// Parses an address on which a server may listen.
pub fn check_address(address: &str) -> Result<Endpoint, NamedServerError> {
    Ok(address.parse()?)
}

/// Returns an error if no client can connect to this address, as with `0.0.0.0`.
pub fn check_reachable(address: &str) -> Result<(), NamedServerError> {
    let address = check_address(address)?;
    if address.is_unspecified() {
        return Err(NamedServerError::Unspecified(address));
    }
    Ok(())
}

impl FromStr for NamedServer {
    type Err = NamedServerError;

    fn from_str(text: &str) -> Result<Self, NamedServerError> {
        let malformed = || NamedServerError::Form(text.to_owned());
        let (name, addresses) = text.split_once('=').ok_or_else(malformed)?;
        let (peer_address, client_address) = addresses.split_once(',').ok_or_else(malformed)?;
        Ok(Self {
            name: name.trim().to_owned(),
            peer_address: peer_address.trim().to_owned(),
            client_address: client_address.trim().to_owned(),
        })
    }
}

impl<'de> Deserialize<'de> for NamedServer {
    fn deserialize<D: de::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(NamedServerVisitor)
    }
}

/// Deserializes a server's name and addresses from either of two forms: the text of the command
/// line, or a TOML table.
struct NamedServerVisitor;

impl<'de> Visitor<'de> for NamedServerVisitor {
    type Value = NamedServer;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(
            "\"name=peer_address,client_address\" or { name, peer_address, client_address }",
        )
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<NamedServer, E> {
        text.parse().map_err(E::custom)
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<NamedServer, A::Error> {
        // This calls the inherent function that `#[serde(remote = "Self")]` derives, not the
        // `Deserialize` implementation above.
        Self::Value::deserialize(de::value::MapAccessDeserializer::new(map))
    }
}
