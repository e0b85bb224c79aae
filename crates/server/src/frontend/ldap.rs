//! LDAP interface, for programs that authenticate people by LDAP.
//!
//! Every server answers every request and sends no referrals, because LDAP clients do not know the leader.

mod ber;
mod change;
mod classes;
mod connection;
mod controls;
mod dn;
mod entry;
mod filter;
mod filter_limits;
#[cfg(feature = "fuzzing")]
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

pub use self::{
    dn::{InvalidDistinguishedName, LdapDistinguishedName},
    entry::LOCKED_FOR_GOOD,
    subschema::plain as usual_attribute_name,
    tree::LdapTreeLayout,
    values::{LdapValueFormat, parse_time},
};
use super::SharedFrontendServices;
use crate::{
    config::LdapListenerSettings,
    ports::{PlaintextConnectionPolicy, PortProtocolConfig},
};

/// OID of StartTLS, the request to encrypt an open connection with TLS (RFC 4511, 4.14).
const START_TLS: &str = "1.3.6.1.4.1.1466.20037";

/// Server state and settings that all LDAP connections share.
struct SharedLdapServerState {
    frontend: Arc<SharedFrontendServices>,
    settings: LdapListenerSettings,
}

/// Creates the protocol handler for an LDAP port, which accepts both TLS from the first byte and StartTLS.
pub fn protocol(
    frontend: Arc<SharedFrontendServices>,
    settings: LdapListenerSettings,
) -> PortProtocolConfig {
    let ldap = Arc::new(SharedLdapServerState { frontend, settings });
    PortProtocolConfig {
        handler: Box::new(move |stream, remote, phase| {
            Box::pin(session::serve(Arc::clone(&ldap), stream, remote, phase))
        }),
        without_tls: PlaintextConnectionPolicy::Served,
    }
}
