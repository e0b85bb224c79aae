//! List of revoked TLS certificates, as in this server's state. The server refuses these
//! certificates, and closes open connections of their holders.

use std::{collections::BTreeMap, future, sync::Arc};

use quorid_directory::{HolderName, Time};
use tokio::sync::watch;

/// Holder and time of issue of a TLS certificate, which determine whether it is revoked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Issuance {
    /// Server or admin to which the certificate was issued.
    pub holder: HolderName,
    /// Time at which the certificate was issued, rounded to seconds.
    pub issued_at: Time,
    /// For a renewal, which is a server certificate that an admin has signed in advance, the time
    /// of signing. `issued_at` is then that of the certificate that it renews.
    pub renewed: Option<Time>,
    /// End of the certificate's validity.
    pub expires: Time,
}

/// List of revoked certificates. It maps a holder to a time, and revokes all certificates that were
/// issued to the holder up to that time. Clones share the list.
#[derive(Debug, Clone, Default)]
pub struct RevocationList(Arc<watch::Sender<BTreeMap<HolderName, Time>>>);

impl RevocationList {
    /// Replaces the list.
    pub fn set(&self, revocations: BTreeMap<HolderName, Time>) {
        self.0.send_replace(revocations);
    }

    /// Returns true if this certificate was revoked.
    #[must_use]
    pub fn is_revoked(&self, certificate: &Issuance) -> bool {
        covers(&self.0.borrow(), certificate)
    }

    /// Waits until this certificate is revoked. Never returns for `None`.
    pub async fn wait_until_revoked(&self, certificate: Option<&Issuance>) {
        let Some(certificate) = certificate else {
            return future::pending().await;
        };
        let mut updates = self.0.subscribe();
        // `wait_for` cannot fail here, because `self` owns the sender.
        let revoked = updates.wait_for(|revocations| covers(revocations, certificate));
        drop(revoked.await);
    }
}

/// Whether one of `revocations` applies to the certificate. Besides real holders, the list can have
/// two kinds of special entries for servers. `all_servers` revokes the certificates of every
/// server, as a restore from a backup does. `renewals_of` revokes only the renewals of one server,
/// by the time at which they were signed.
fn covers(revocations: &BTreeMap<HolderName, Time>, certificate: &Issuance) -> bool {
    let is_revoked = |holder: &HolderName, issued_at: Time| {
        let revoked_at = revocations.get(holder);
        revoked_at.is_some_and(|revoked_at| issued_at <= *revoked_at)
    };
    if revocations.is_empty() {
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
