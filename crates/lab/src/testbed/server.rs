//! A server of a testbed, with the addresses at which clients reach it.

use std::path::PathBuf;

use quorid_net::named_server::NamedServer;

/// Name, addresses and log file of a server in a testbed.
#[derive(Debug, Clone)]
pub(super) struct ServerInfo {
    /// Name and addresses of the server, as in the configuration of all servers.
    pub(super) server: NamedServer,
    /// Address that clients in this process must use instead of the server's configured address for
    /// clients, if there is one.
    pub(super) reach: Option<String>,
    /// Address of the server for LDAP, if the testbed has chosen one.
    pub(super) ldap: Option<String>,
    /// Path of the server's log file, in JSON lines.
    pub(super) log: PathBuf,
    /// Data directory of the server, if it is visible on this machine.
    pub(super) data_dir: Option<PathBuf>,
}
