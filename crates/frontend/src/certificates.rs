//! Reads and changes the cluster's certificates for an admin: ACME, renewals and the CA key.
//!
//! No server can sign certificates. Instead, an admin signs *renewals* in advance: future
//! certificates for a server's current key, which the cluster stores. The CA key is stored only
//! *sealed*, that is, encrypted to the public backup keys (the *recipients*).

mod warnings;

use std::{collections::BTreeSet, net::Ipv4Addr, time::Duration};

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use http::Uri;
use parking_lot::Mutex;
use quorid_api::proto::{
    self, AcmeStatus, CertificateStatus, ChangeCertificatesRequest, SealedCaKey,
    ServerCertificates, SiteReport,
};
use quorid_directory::{
    Acme, AcmeSettings, AttributeSyntax, Certificates, CommonName, HolderName, Renewals, SealedKey,
};
use quorid_formats::backup_key::BackupPublicKey;
use quorid_net::{
    certs::have_same_original,
    tls::{acme::client_trusting, issuance_of},
};
use quorid_outbound::acme::LETS_ENCRYPT;
use quorid_service::{AtRevision, Caller, ServiceError, SsoUpdateError};
use tokio::time::Instant;

pub use self::warnings::send_warnings;
pub(crate) use self::warnings::sentence;
use crate::{Frontend, invalid};

/// Why this server does not serve HTTPS with the cluster's certificate.
#[derive(Debug, thiserror::Error)]
pub enum HttpsError {
    /// The certificate settings cannot be read.
    #[error(transparent)]
    Service(#[from] ServiceError),
    /// The port has not been opened yet.
    #[error("the HTTPS port is not open")]
    PortClosed,
    /// Opening the ports failed for this reason.
    #[error("the HTTPS port is not open; {0}")]
    PortFailed(String),
    /// The cluster has a certificate that this server does not use yet.
    #[error("the public certificate is not installed")]
    NotInstalled,
}

/// Time after its last check for which keepalived counts as running. It checks every second.
const KEEPALIVED_SILENCE_MAX: Duration = Duration::from_secs(10);

/// How browsers reach this server.
#[derive(Default)]
pub struct Entrance {
    ports: Mutex<PublicPorts>,
    /// The floating IP for which keepalived last checked this server, and the time of that check.
    floating_ip: Mutex<Option<(Ipv4Addr, Instant)>>,
}

/// State of the ports that a server opens for ACME.
#[derive(Debug, Clone, Default)]
pub struct PublicPorts {
    /// Whether a port serves HTTPS.
    pub serves_https: bool,
    /// Why a port cannot be opened; empty if all can.
    pub error: String,
    /// Expiry of the certificate in use, Unix time in ms; 0 if there is none.
    pub expires_ms: u64,
}

impl Entrance {
    /// Records the state of the ports.
    pub fn note_ports(&self, ports: PublicPorts) {
        *self.ports.lock() = ports;
    }

    /// Records a health check by keepalived on this host.
    pub fn note_floating_ip(&self, address: Ipv4Addr) {
        *self.floating_ip.lock() = Some((address, Instant::now()));
    }

    /// Returns the floating IP as text; empty unless keepalived has just checked this server.
    #[must_use]
    pub fn floating_ip(&self) -> String {
        let last = *self.floating_ip.lock();
        let recent = last.filter(|(_, at)| at.elapsed() < KEEPALIVED_SILENCE_MAX);
        recent.map_or_else(String::new, |(address, _)| address.to_string())
    }
}

impl Frontend {
    /// Returns the state of all certificates to an admin.
    pub async fn certificates(
        &self,
        caller: &Caller,
    ) -> Result<AtRevision<CertificateStatus>, ServiceError> {
        let stored = self.service.certificates().current(caller).await?;
        self.certificate_status(stored).await
    }

    /// Adds the reports of the servers to the certificates that an admin has read.
    pub async fn certificate_status(
        &self,
        stored: AtRevision<Certificates>,
    ) -> Result<AtRevision<CertificateStatus>, ServiceError> {
        // A maximum age of zero asks every server now, instead of using a cached report.
        let report = self.all_servers_within(Duration::ZERO).await?.site();
        let backup_recipients = self.backup_recipients(&report)?;
        let mut servers = report.certificates;
        for server in &mut servers {
            server.has_renewals =
                self.has_renewals(&stored.value, &server.server, &server.certificate)?;
            let name = CommonName::from_certificate(&server.server);
            let revoked_until = self.service.certificates().renewals_revoked_until(&name)?;
            let renewals = stored.value.renewals_of(&server.server);
            // Tell the admin the time after which `add_renewals` requires new ones to be signed:
            // that of the stored renewals or of the last revocation, whichever is later.
            server.renewals_signed_ms = renewals
                .map_or(revoked_until, |renewals| renewals.signed.max(revoked_until))
                .0;
        }
        Ok(stored.map(|stored| CertificateStatus {
            acme: stored.acme.map(|acme| self.acme_status(acme)),
            ca_key: stored
                .ca_key
                .into_iter()
                .map(|key| SealedCaKey {
                    recipient: key.recipient,
                    ciphertext: key.ciphertext,
                    ca_fingerprint: key.ca_fingerprint,
                })
                .collect(),
            is_only_ca_key: stored.is_only_ca_key,
            backup_recipients,
            servers,
        }))
    }

    /// Validates and stores an admin's change.
    pub async fn change_certificates(
        &self,
        caller: &Caller,
        request: &ChangeCertificatesRequest,
    ) -> Result<(), SsoUpdateError> {
        let edit = |certificates: &mut Certificates| {
            if let Some(requested) = &request.acme {
                let mut acme = certificates.acme.take().unwrap_or_default();
                acme.configure(self.acme_settings(requested, request, &acme.settings)?);
                certificates.acme = Some(acme);
            }
            if request.renew_now {
                let off = || invalid("acme", "ACME is off; try: quorid acme set");
                certificates.acme.as_mut().ok_or_else(off)?.renew_now();
            }
            if request.remove_acme {
                certificates.acme = None;
            }
            if !request.ca_key.is_empty() {
                let keys = request.ca_key.iter().map(sealed_key);
                certificates.ca_key = keys.collect::<Result<_, _>>()?;
            }
            // The cluster can hold the only copy of the CA key only if it stores one.
            let is_only_copy = request
                .is_only_ca_key
                .unwrap_or(certificates.is_only_ca_key);
            certificates.is_only_ca_key = is_only_copy && !certificates.ca_key.is_empty();
            // Check a new key only now, because the check depends on `is_only_ca_key`.
            if !request.ca_key.is_empty() {
                self.check_ca_key(certificates)?;
            }
            if let Some(renewals) = &request.renewals {
                self.add_renewals(certificates, renewals)?;
            }
            Ok(())
        };
        self.service.certificates().change(caller, edit).await
    }

    /// Fails if ACME is on, but this server does not serve HTTPS with the cluster's certificate.
    pub fn check_entrance(&self) -> Result<(), HttpsError> {
        let Some(acme) = self.service.certificates().stored()?.acme else {
            return Ok(());
        };
        let ports = self.entrance.ports.lock();
        if !ports.serves_https {
            return Err(if ports.error.is_empty() {
                HttpsError::PortClosed
            } else {
                HttpsError::PortFailed(ports.error.clone())
            });
        }
        // The cluster has a usable certificate, but this server has none in use.
        if ports.expires_ms == 0 && !self.lacks_certificate(&acme) {
            return Err(HttpsError::NotInstalled);
        }
        Ok(())
    }

    /// Returns this server's part of the status. The caller fills in the renewals from an
    /// up-to-date state.
    pub(crate) fn own_certificates(&self) -> ServerCertificates {
        let ports = self.entrance.ports.lock().clone();
        ServerCertificates {
            server: self.name.clone(),
            has_renewals: false,
            renewals_signed_ms: 0,
            certificate: self.expiry.original(),
            expires_ms: self.expiry.now().renewed_until.0,
            acme_expires_ms: ports.expires_ms,
            serves_https: ports.serves_https,
            port_error: ports.error,
            floating_ip: self.entrance.floating_ip(),
        }
    }

    /// Returns the public backup keys in effect: those in the cluster's settings, or else those
    /// that the servers report for their backups, or else this server's fallback.
    pub(crate) fn backup_recipients(
        &self,
        report: &SiteReport,
    ) -> Result<Vec<String>, ServiceError> {
        let site_recipients = self.site_backup_recipients()?;
        // The reports of the backup tasks follow a change of the site's keys with a delay.
        if !site_recipients.is_empty() {
            return Ok(site_recipients);
        }
        let place_recipients = report.places.iter().flat_map(|place| &place.recipients);
        let mut all: BTreeSet<_> = place_recipients.cloned().collect();
        if all.is_empty() {
            all.extend(self.shared.fallback.backup_recipients.iter().cloned());
        }
        Ok(all.into_iter().collect())
    }

    fn site_backup_recipients(&self) -> Result<Vec<String>, ServiceError> {
        let site = self.service.sso().site()?.unwrap_or_default();
        Ok(site.backups.recipients)
    }

    /// Describes the ACME certificate and the attempts to get the next one. A certificate whose key
    /// was lost is reported as absent.
    pub(crate) fn acme_status(&self, mut acme: Acme) -> AcmeStatus {
        if self.lacks_certificate(&acme) {
            acme.certificate = None;
        }
        let keys = self.service.certificates().acme_keys();
        let now = self.clock.now();
        let needs_certificate = keys
            .as_ref()
            .is_ok_and(|keys| acme.needs_certificate(keys.host(), &keys.secret(), now));
        // Attempts for an earlier host name are not reported.
        let attempts_are_for_host = keys.is_ok_and(|keys| keys.host() == acme.attempts.host);
        let attempts = if attempts_are_for_host {
            acme.attempts
        } else {
            Default::default()
        };
        let next_attempt = match &acme.certificate {
            Some(certificate) if !needs_certificate => certificate.renews_at(),
            Some(_) | None => attempts.retry_at.max(now),
        };
        let certificate = acme
            .certificate
            .map(|certificate| (certificate.host, certificate.expires.0));
        let (host, expires_ms) = certificate.unwrap_or_default();
        AcmeStatus {
            settings: Some(acme_message(acme.settings)),
            host,
            expires_ms,
            is_pending: needs_certificate,
            next_attempt_ms: next_attempt.0,
            attempts: attempts.count,
            error: attempts.error,
        }
    }

    /// Checks that a sealed CA key belongs to a trusted CA and, if it is the only copy, that the
    /// current backup keys can decrypt it.
    fn check_ca_key(&self, certificates: &Certificates) -> Result<(), SsoUpdateError> {
        let is_trusted = |key: &SealedKey| self.expiry.trusts(&key.ca_fingerprint);
        if !certificates.ca_key.iter().all(is_trusted) {
            return Err(invalid(
                "ca_key",
                "this key belongs to a CA that the servers do not trust",
            ));
        }
        let recipients = self.site_backup_recipients()?;
        if certificates.is_only_ca_key
            && !recipients.is_empty()
            && !certificates.is_sealed_to(&recipients)
        {
            return Err(invalid(
                "ca_key",
                "the only copy of the CA key must be encrypted to the current backup key",
            ));
        }
        Ok(())
    }

    /// Validates the renewals of one server, and stores them in place of its outdated ones. They
    /// must share an *original*: the server certificate that they renew.
    fn add_renewals(
        &self,
        stored_certificates: &mut Certificates,
        new: &proto::ServerRenewals,
    ) -> Result<(), SsoUpdateError> {
        let mismatch = || {
            invalid(
                "renewals",
                "the certificates must all be renewals of the same server certificate",
            )
        };
        let first = new.certificates.first().ok_or_else(mismatch)?;
        let issuance = issuance_of(&first.as_slice().into()).ok_or_else(mismatch)?;
        let (HolderName::Server(server), Some(signed)) = (issuance.holder, issuance.renewed) else {
            return Err(mismatch());
        };
        let has_same_original = |renewal: &Vec<u8>| have_same_original(first, renewal);
        if !new.certificates.iter().all(has_same_original) {
            return Err(mismatch());
        }
        // If this original already has valid renewals, ignore the new ones. The server may be using
        // the stored ones, and replacing them would revoke them.
        if self.has_renewals(stored_certificates, server.as_str(), first)? {
            return Ok(());
        }
        let stored_signed = stored_certificates
            .renewals_of(server.as_str())
            .map(|stored| stored.signed);
        let revoked_until = self
            .service
            .certificates()
            .renewals_revoked_until(&server)?;
        // New renewals must be signed later than both the stored ones and the last revocation.
        if signed <= revoked_until.max(stored_signed.unwrap_or_default()) {
            return Err(invalid(
                "renewals",
                "this server already has more recent renewals; check the clocks",
            ));
        }
        stored_certificates
            .renewals
            .retain(|stored| stored.server != server);
        stored_certificates.renewals.push(Renewals {
            server,
            signed,
            certificates: new.certificates.clone(),
        });
        Ok(())
    }

    /// Whether there are renewals of a server's certificate that are not revoked.
    pub(crate) fn has_renewals(
        &self,
        certificates: &Certificates,
        server: &str,
        certificate: &[u8],
    ) -> Result<bool, ServiceError> {
        let Some(renewals) = certificates.renewals_of(server) else {
            return Ok(false);
        };
        let revoked_until = self
            .service
            .certificates()
            .renewals_revoked_until(&renewals.server)?;
        let first = renewals.certificates.first();
        Ok(renewals.signed > revoked_until
            && first.is_some_and(|first| have_same_original(first, certificate)))
    }

    /// Whether the cluster has no usable ACME certificate: there is none, or its private key cannot
    /// be decrypted because it was lost with its cluster secret. While this server has no ACME keys
    /// to try, a stored certificate counts as usable.
    fn lacks_certificate(&self, acme: &Acme) -> bool {
        let keys = self.service.certificates().acme_keys();
        let Some(certificate) = &acme.certificate else {
            return true;
        };
        keys.is_ok_and(|keys| keys.open(&certificate.key).is_none())
    }

    /// Validates the requested ACME settings, and converts them for storage. Without a new key for
    /// external account binding (EAB), the stored one is kept if the CA and the key ID are
    /// unchanged.
    fn acme_settings(
        &self,
        requested: &proto::AcmeSettings,
        request: &ChangeCertificatesRequest,
        stored: &AcmeSettings,
    ) -> Result<AcmeSettings, SsoUpdateError> {
        let keys = self.service.certificates().acme_keys()?;
        let new_key = check_acme(keys.host(), requested, &request.eab_key)?;
        // An ACME directory URL identifies the CA (RFC 8555, section 7.1.1).
        let directory = match requested.directory.as_str() {
            "" => LETS_ENCRYPT,
            directory => directory,
        };
        if directory != stored.directory && !request.agree_tos {
            return Err(invalid(
                "acme.agree_tos",
                "you must accept the CA's terms of service",
            ));
        }
        // The key is stored encrypted. Without a key ID, there is no binding and so no key.
        let eab_key = if requested.eab_id.is_empty() {
            Vec::new()
        } else if !new_key.is_empty() {
            keys.wrap(&new_key)
        } else if directory == stored.directory && requested.eab_id == stored.eab_id {
            stored.eab_key.clone()
        } else {
            return Err(invalid(
                "acme.eab_key",
                "external account binding requires a key",
            ));
        };
        Ok(AcmeSettings {
            directory: directory.to_owned(),
            email: requested.email.clone(),
            root: requested.root.clone(),
            eab_id: requested.eab_id.clone(),
            eab_key,
            profile: requested.profile.clone(),
        })
    }
}

/// Converts the settings to their message, which has no secret.
#[must_use]
pub fn acme_message(settings: AcmeSettings) -> proto::AcmeSettings {
    proto::AcmeSettings {
        directory: settings.directory,
        email: settings.email,
        root: settings.root,
        eab_id: settings.eab_id,
        profile: settings.profile,
    }
}

/// Validates ACME settings for a host name. Returns the decoded key for external account binding.
pub fn check_acme(
    host: &str,
    settings: &proto::AcmeSettings,
    eab_key: &str,
) -> Result<Vec<u8>, SsoUpdateError> {
    if host.starts_with('[') || host.parse::<Ipv4Addr>().is_ok() {
        return Err(invalid(
            "issuer",
            "ACME needs a public URL with a DNS name, not an IP address",
        ));
    }
    let directory = settings.directory.parse::<Uri>();
    if !settings.directory.is_empty()
        && !directory.is_ok_and(|url| url.scheme_str() == Some("https"))
    {
        return Err(invalid(
            "acme.directory",
            "the ACME directory must be an https:// URL",
        ));
    }
    if !settings.email.is_empty()
        && let Err(why) = AttributeSyntax::Mail.parse(&settings.email)
    {
        let why = format!("the contact email address is invalid: {why}");
        return Err(invalid("acme.email", why));
    }
    if !settings.root.is_empty() {
        let root = client_trusting(&settings.root);
        root.map_err(|why| invalid("acme.root", format!("the ACME root is unusable: {why}")))?;
    }
    // A file with a root may also contain its key, which must not be stored.
    if settings.root.contains("PRIVATE KEY") {
        return Err(invalid(
            "acme.root",
            "the ACME root must not contain a private key",
        ));
    }
    // Some CAs show the key in standard base64.
    let eab_key = eab_key
        .trim()
        .trim_end_matches('=')
        .replace('+', "-")
        .replace('/', "_");
    let decoded = BASE64_URL_SAFE_NO_PAD.decode(eab_key);
    decoded.map_err(|_| {
        invalid(
            "acme.eab_key",
            "the key for external account binding is not base64",
        )
    })
}

fn sealed_key(key: &SealedCaKey) -> Result<SealedKey, SsoUpdateError> {
    let recipient = key.recipient.parse::<BackupPublicKey>();
    let recipient = recipient.map_err(|why| invalid("ca_key", why))?;
    if !key.ciphertext.starts_with(b"age-encryption.org/") {
        return Err(invalid("ca_key", "the CA key must be encrypted with age"));
    }
    Ok(SealedKey {
        recipient: recipient.to_string(),
        ciphertext: key.ciphertext.clone(),
        ca_fingerprint: key.ca_fingerprint.clone(),
    })
}
