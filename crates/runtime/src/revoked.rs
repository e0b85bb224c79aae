//! List of revoked TLS certificates, as in this server's state. The server refuses these
//! certificates, and closes open connections of their owners.

use std::{collections::BTreeMap, future, sync::Arc};

use quorid_directory::{HolderName, Time};
use tokio::sync::watch;

/// Owner and time of issue of a TLS certificate. They determine whether the certificate is revoked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Issuance {
    /// Server or admin that owns the certificate.
    pub holder: HolderName,
    /// Time at which the certificate was issued, rounded to seconds.
    pub issued_at: Time,
    /// For a renewal, the time at which it was signed. `issued_at` is then that of its original.
    pub renewed: Option<Time>,
    /// End of the certificate's validity.
    pub expires: Time,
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
    let is_revoked =
        |holder: &HolderName, at: Time| all.get(holder).is_some_and(|until| at <= *until);
    if all.is_empty() {
        return false;
    }
    if is_revoked(&certificate.holder, certificate.issued_at) {
        return true;
    }
    let HolderName::Server(name) = &certificate.holder else {
        return false;
    };
    let renewed = certificate.renewed;
    is_revoked(&HolderName::all_servers(), certificate.issued_at)
        || renewed.is_some_and(|signed| is_revoked(&HolderName::renewals_of(name), signed))
}
