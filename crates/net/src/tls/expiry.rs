//! Reports when a server's certificates expire, and warns before that.

use std::sync::Arc;

use prost_types::Timestamp;
use quorid_directory::Time;
use quorid_runtime::seams::Clock;
use sha2::{Digest as _, Sha256};
use tokio::sync::watch;

use super::{ServerTls, expiry_of, has_issued, loaded::LoadedCertificates, parse};
use crate::named_server::NamedServer;

const DAY_MS: u64 = 24 * 3_600_000;

/// Expiry times of a server's certificates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CertificateExpiryTimes {
    /// Expiry of the server's certificate, or of an intermediate certificate that expires earlier.
    pub certificate: Time,
    /// Expiry of the last renewal (a later certificate that the CA has signed in advance). Equals
    /// `certificate` if there is no renewal.
    pub renewed_until: Time,
    /// Expiry of the certificate of the cluster's CA.
    pub authority: Time,
    /// True if the certificate of the server or of the CA has expired or will expire soon.
    pub is_soon: bool,
    /// Expiry of the publicly trusted certificate, if the server has one.
    pub public: Option<PublicCertExpiry>,
}

/// Expiry of the publicly trusted certificate, without which browsers cannot connect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PublicCertExpiry {
    /// Expiry of the publicly trusted certificate, or of an intermediate certificate that expires
    /// earlier.
    pub at: Time,
    /// True if the publicly trusted certificate has expired or will expire soon. Renewal tools
    /// replace a certificate when a third of its validity is left, so "soon" means at most the last
    /// quarter.
    pub is_soon: bool,
}

impl CertificateExpiryTimes {
    /// Returns the expiry time of the server's certificate or its CA's, whichever is
    /// earlier. After that time, no client can connect to the server.
    #[must_use]
    pub fn first(&self) -> Time {
        self.certificate.min(self.authority)
    }

    /// Returns the expiry time of the server's certificate or its CA's, whichever is
    /// earlier, as text, such as `2026-12-18T10:31:07Z`.
    #[must_use]
    pub fn first_as_text(&self) -> String {
        format_time(self.first())
    }
}

fn format_time(time: Time) -> String {
    let seconds = i64::try_from(time.0 / 1_000).unwrap_or(i64::MAX);
    Timestamp { seconds, nanos: 0 }.to_string()
}

/// Reports when the certificates that the server uses expire.
#[derive(Clone)]
pub struct CertificateExpiryMonitor {
    loaded: watch::Receiver<Arc<LoadedCertificates>>,
    clock: Arc<dyn Clock>,
    warning_ms: u64,
}

impl ServerTls {
    /// Returns a monitor that reports when the server's certificates expire. They count as expiring
    /// soon from `warning_days` before.
    #[must_use]
    pub fn expiry(&self, clock: Arc<dyn Clock>, warning_days: u64) -> CertificateExpiryMonitor {
        CertificateExpiryMonitor {
            loaded: self.loaded.subscribe(),
            clock,
            warning_ms: warning_days.saturating_mul(DAY_MS),
        }
    }
}

impl CertificateExpiryMonitor {
    /// Returns the expiry times of the certificates that the server uses now.
    #[must_use]
    pub fn now(&self) -> CertificateExpiryTimes {
        let now = self.clock.now();
        let warn_until_ms = now.0.saturating_add(self.warning_ms);
        let loaded = self.loaded.borrow();
        let (certificate, ca) = loaded.expiry_times();
        let public = self.public_expiry(&loaded, now);
        // The server switches to its renewals by itself, so only the last one can expire soon.
        let renewed_until = loaded.renewed_until().unwrap_or(certificate);
        CertificateExpiryTimes {
            certificate,
            authority: ca,
            renewed_until,
            is_soon: renewed_until.min(ca).0 <= warn_until_ms,
            public,
        }
    }

    /// Returns the expiry of the publicly trusted certificate: the one in a file if that is
    /// configured, or else the one from ACME.
    fn public_expiry(&self, loaded: &LoadedCertificates, now: Time) -> Option<PublicCertExpiry> {
        let (begins, expires) = match (&loaded.public, loaded.replicated.acme()) {
            (Some(file), _) => (file.begins, file.expires),
            (None, Some(acme)) => (acme.begins, acme.expires),
            (None, None) => return None,
        };
        let quarter_of_validity_ms = expires.0.saturating_sub(begins.0) / 4;
        let warning_ms = self.warning_ms.min(quarter_of_validity_ms);
        Some(PublicCertExpiry {
            at: expires,
            is_soon: expires.0 <= now.0.saturating_add(warning_ms),
        })
    }

    /// Whether the CA with this SHA-256 fingerprint is one that the server trusts.
    #[must_use]
    pub fn trusts(&self, ca_fingerprint: &[u8]) -> bool {
        let loaded = self.loaded.borrow();
        let mut authorities = loaded.authorities.iter();
        authorities.any(|ca| *Sha256::digest(ca) == *ca_fingerprint)
    }

    /// Returns the certificate in the server's file, as DER.
    #[must_use]
    pub fn original(&self) -> Vec<u8> {
        self.loaded.borrow().original.to_vec()
    }

    /// Returns a warning with instructions for the admin for each certificate that expires soon.
    #[must_use]
    pub fn warnings(&self, own: &NamedServer) -> Vec<String> {
        let public = self.public_warning();
        self.warning(own).into_iter().chain(public).collect()
    }

    fn public_warning(&self) -> Option<String> {
        let expiry = self.now().public.filter(|expiry| expiry.is_soon)?;
        let at = format_time(expiry.at);
        let loaded = self.loaded.borrow();
        // Without a file, the certificate is from ACME.
        let Some(public) = &loaded.public else {
            return Some(format!(
                "the public certificate expires at {at} and was not renewed; try: quorid acme show"
            ));
        };
        Some(format!(
            "the public certificate for {} expires at {at}, after which browsers will reject it; renew it, and \
             copy it to the files set in tls.public_cert and tls.public_key",
            public.hosts.join(", ")
        ))
    }

    /// Returns a warning with instructions for the admin if a certificate from the cluster's
    /// CA expires soon.
    #[must_use]
    pub fn warning(&self, own: &NamedServer) -> Option<String> {
        let expires = self.now();
        if !expires.is_soon {
            return None;
        }
        let at = format_time(expires.renewed_until.min(expires.authority));
        if expires.authority <= expires.renewed_until {
            return Some(format!(
                "the cluster CA expires at {at}, and no certificate that it issues is valid beyond that; try: quorid \
                 cert ca --out new-certs, then rotate the CA as described in docs/operations/certificates.md"
            ));
        }
        let remedy = self.loaded.borrow().remedy(own);
        Some(format!(
            "this server's certificate expires at {at}, after which clients and other servers \
             cannot connect; try: {remedy}"
        ))
    }
}

impl LoadedCertificates {
    /// Returns the expiry times of the server's certificate chain and of its CA.
    fn expiry_times(&self) -> (Time, Time) {
        let chain: Vec<_> = self.chain.iter().filter_map(parse).collect();
        let chain_expiry = chain.iter().map(expiry_of).min().unwrap_or_default();
        let authorities = self.authorities.iter().filter_map(parse);
        let issuers = authorities.filter(|ca| chain.iter().any(|issued| has_issued(ca, issued)));
        // Issuers are matched by name, and a renewed CA may be listed twice under one name. The
        // certificate that expires later counts.
        let ca_expiry = issuers.map(|ca| expiry_of(&ca)).max();
        (chain_expiry, ca_expiry.unwrap_or(chain_expiry))
    }
}
