//! LDAP interface, for applications that authenticate users via LDAP.
//!
//! Every server answers every request and sends no referrals, because LDAP clients do not know the
//! leader.
//!
//! This crate is internal: its public items may change in any version.

mod ber;
mod change;
mod classes;
mod connection;
mod controls;
mod entry;
mod filter;
mod filter_limits;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod matched;
mod member_changes;
mod modifications;
mod read_controls;
mod results;
mod root;
mod search;
mod search_responder;
mod session;
mod sorting;
mod subschema;
mod tree;
mod values;

use std::sync::Arc;

use quorid_frontend::Frontend;
use quorid_net::ports::{PlaintextConnectionPolicy, PortProtocolConfig};

pub use self::tree::LdapTreeLayout;

/// OID of StartTLS, the request to encrypt an open connection with TLS (RFC 4511, 4.14).
const START_TLS: &str = "1.3.6.1.4.1.1466.20037";

/// Settings of the LDAP interface.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LdapListenerSettings {
    /// Addresses on which the server listens for LDAP, as `host:port`. At least one.
    pub listen: Vec<String>,
    /// Names of the LDAP entries below the configured base DN.
    pub tree: LdapTreeLayout,
    /// True if the server accepts LDAP requests and passwords on connections without TLS.
    pub without_tls: bool,
    /// True if LDAP clients are answered from this server's own state while the cluster has no
    /// leader. That state may be stale.
    pub stale_reads: bool,
}

/// Server state and settings that all LDAP connections share.
struct SharedState {
    frontend: Arc<Frontend>,
    settings: LdapListenerSettings,
}

/// Creates the protocol handler for an LDAP port, which accepts both TLS from the first byte and
/// StartTLS.
pub fn protocol(frontend: Arc<Frontend>, settings: LdapListenerSettings) -> PortProtocolConfig {
    let ldap = Arc::new(SharedState { frontend, settings });
    PortProtocolConfig {
        handler: Box::new(move |stream, remote, phase| {
            Box::pin(session::serve(Arc::clone(&ldap), stream, remote, phase))
        }),
        without_tls: PlaintextConnectionPolicy::Served,
    }
}
