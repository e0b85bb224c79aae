//! Reports when a server's certificates expire, and warns before that.

use std::sync::Arc;

use prost_types::Timestamp;
use quorid_directory::Time;
use quorid_runtime::seams::Clock;
use sha2::{Digest as _, Sha256};
use tokio::sync::watch;
use x509_parser::prelude::X509Certificate;

use super::{ServerTls, has_issued, loaded::LoadedCertificates, parse, time_of};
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
        let now = self.clock.now().0;
        let soon = now.saturating_add(self.warning_ms);
        let loaded = self.loaded.borrow();
        let (certificate, ca) = loaded.expiry_times();
        // The publicly trusted certificate comes from a file if one is configured, or else from
        // ACME.
        let from_file = loaded.public.as_ref();
        let from_file = from_file.map(|public| (public.begins, public.expires));
        let from_acme = loaded.replicated.acme();
        let public = from_file.or(from_acme.map(|acme| (acme.begins, acme.expires)));
        let public = public.map(|(begins, expires)| {
            let quarter = expires.0.saturating_sub(begins.0) / 4;
            PublicCertExpiry {
                at: expires,
                is_soon: expires.0 <= now.saturating_add(self.warning_ms.min(quarter)),
            }
        });
        // The server switches to its renewals by itself, so only the last one can expire soon.
        let renewed_until = loaded.renewed_until().unwrap_or(certificate);
        CertificateExpiryTimes {
            certificate,
            authority: ca,
            renewed_until,
            is_soon: renewed_until.min(ca).0 <= soon,
            public,
        }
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
        let public = self.now().public.filter(|expiry| expiry.is_soon).map(|expiry| {
            let loaded = self.loaded.borrow();
            // Without a file, the certificate is from ACME.
            let Some(public) = &loaded.public else {
                let at = format_time(expiry.at);
                return format!("the public certificate expires at {at} and was not renewed; try: quorid acme show");
            };
            format!(
                "the public certificate for {} expires at {}, after which browsers will reject it; renew it, and \
                 copy it to the files set in tls.public_cert and tls.public_key",
                public.hosts.join(", "),
                format_time(expiry.at)
            )
        });
        self.warning(own).into_iter().chain(public).collect()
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
        let end = |certificate: &X509Certificate<'_>| {
            time_of(certificate.validity().not_after.timestamp())
        };
        let chain: Vec<_> = self.chain.iter().filter_map(parse).collect();
        let certificate = chain.iter().map(end).min().unwrap_or_default();
        let authorities = self.authorities.iter().filter_map(parse);
        let authorities =
            authorities.filter(|ca| chain.iter().any(|issued| has_issued(ca, issued)));
        // After a renewal of the certificate authority, the list may have two certificates of
        // CAs with the same name.
        let authority = authorities.map(|ca| end(&ca)).max();
        (certificate, authority.unwrap_or(certificate))
    }
}
