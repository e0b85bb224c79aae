//! List of revoked TLS certificates, as in this server's state. The server refuses these
//! certificates, and closes open connections of their owners.

use std::{collections::BTreeMap, future, sync::Arc};

use quorid_directory::{HolderName, Time};
use tokio::sync::watch;

/// Owner and time of issue of a TLS certificate. They determine whether the certificate is revoked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Issuance {
    /// Server or operator that owns the certificate.
    pub holder: HolderName,
    /// Time at which the certificate was issued, rounded to seconds.
    pub at: Time,
}

/// List of revoked certificates: for each owner, all certificates that were issued until the given
/// time. Clones share the list.
#[derive(Debug, Clone, Default)]
pub struct RevocationList(Arc<watch::Sender<BTreeMap<HolderName, Time>>>);

impl RevocationList {
    /// Replaces the list.
    pub fn set(&self, all: BTreeMap<HolderName, Time>) {
        self.0.send_replace(all);
    }

    /// Returns true if this certificate was revoked.
    #[must_use]
    pub fn has(&self, certificate: &Issuance) -> bool {
        covers(&self.0.borrow(), certificate)
    }

    /// Waits until this certificate is revoked. Never returns for `None`.
    pub async fn until(&self, certificate: Option<&Issuance>) {
        let Some(certificate) = certificate else {
            return future::pending().await;
        };
        let mut all = self.0.subscribe();
        // `wait_for` cannot fail here, because `self` owns the sender.
        drop(all.wait_for(|all| covers(all, certificate)).await);
    }
}

fn covers(all: &BTreeMap<HolderName, Time>, certificate: &Issuance) -> bool {
    all.get(&certificate.holder)
        .is_some_and(|until| certificate.at <= *until)
}
