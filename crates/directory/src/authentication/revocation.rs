//! Revoked certificates. The replicated state has a time for each certificate holder: all servers
//! refuse certificates that were issued to the holder up to that time.
//!
//! A *pseudo-holder* is a made-up server name, beginning with `(` or `+`, under which the
//! revocation of a whole set of certificates is stored.

use std::fmt;

use crate::{
    engine::{
        event::StateChangeEvent,
        execute::{OperationExecution, RuleResult},
        view::StateView,
    },
    history::recorded::DirectoryWideChange,
    model::{CommonName, Time},
};

/// The server or admin to which a certificate of the cluster was issued.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum HolderName {
    /// The server with this common name in its certificate.
    Server(CommonName),
    /// The admin with this name in the client certificate.
    Admin(CommonName),
}

impl HolderName {
    /// The pseudo-holder for the renewals of a server: the certificates that were signed for it in
    /// advance. Its revocation time is compared with the time at which they were signed.
    pub fn renewals_of(server: &CommonName) -> Self {
        let mut name = format!("(renewals) {server}");
        if name.len() > CommonName::CHARS_MAX {
            name = format!("+{server}");
        }
        Self::Server(CommonName::from_certificate(&name))
    }

    /// The pseudo-holder whose revocation covers the certificates of all servers.
    ///
    /// A restore from a backup revokes it.
    pub fn all_servers() -> Self {
        Self::Server(CommonName::from_certificate("(before the restore)"))
    }

    /// The server's name, unless this is an admin or a pseudo-holder.
    pub fn server(&self) -> Option<&str> {
        match self {
            Self::Server(name) if !name.as_str().starts_with(['(', '+']) => Some(name.as_str()),
            Self::Server(_) | Self::Admin(_) => None,
        }
    }

    /// Common name in the subject of the certificate.
    pub fn name(&self) -> &CommonName {
        match self {
            Self::Server(name) | Self::Admin(name) => name,
        }
    }
}

/// Formats the certificate holder for messages: `server s1` or `operator ana`.
impl fmt::Display for HolderName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Server(name) => write!(f, "server {name}"),
            Self::Admin(name) => write!(f, "operator {name}"),
        }
    }
}

/// Revocation of the certificates that were issued to one holder up to a given time.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HolderRevocation {
    /// Holder of the revoked certificates.
    pub holder: HolderName,
    /// Issue time up to which certificates of the holder are revoked.
    pub issued_until: Time,
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Revokes the certificates of a holder that were issued up to the given time. A time earlier
    /// than the stored one changes nothing.
    pub(crate) fn revoke(self, revocation: &HolderRevocation) -> RuleResult<V> {
        let before = self.view.revoked_until(&revocation.holder)?;
        if before >= Some(revocation.issued_until) {
            return Ok(self.no_change());
        }
        let change = DirectoryWideChange::Revoked(revocation.clone());
        let event = StateChangeEvent::Revoked(revocation.clone());
        Ok(self.directory_result(Some(change), vec![event]))
    }
}
