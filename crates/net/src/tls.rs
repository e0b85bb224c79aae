//! TLS for all ports of a server: loads and checks certificates, and identifies their owners.
//!
//! Each cluster has its own certificate authority, and two while the CA is being replaced.
//! The organisational unit in a certificate gives the role of its owner: `quorid-server`, with the
//! server's name as the common name, or `quorid-operator`. Servers verify each other by the DNS
//! name `<server name>.server.quorid`, whatever address they connect to.
//!
//! A *renewal* is a later certificate for a server's key, which the CA has signed in advance. The
//! *original* is the certificate in the server's file.

pub mod acme;
mod check;
mod expiry;
mod explain;
mod loaded;
mod probe;
mod public;

use std::{path::PathBuf, sync::Arc};

use parking_lot::RwLock;
use quorid_api::pem::PemError;
use quorid_directory::{CommonName, HolderName, Time};
use quorid_runtime::revoked::{Issuance, RevocationList};
use rustls::{
    ClientConfig, DistinguishedName, RootCertStore, ServerConfig, SignatureScheme,
    server::danger::{ClientCertVerified, ClientCertVerifier},
};
use rustls_pki_types::{CertificateDer, UnixTime};
use tokio::sync::watch;
use x509_parser::prelude::{FromDer as _, X509Certificate, X509Name};

use self::{acme::AcmeCertificate, loaded::LoadedCertificates, public::Clients};
pub use self::{
    expiry::{CertificateExpiryMonitor, CertificateExpiryTimes, PublicCertExpiry},
    explain::{handshake_failure, lacks_host},
    probe::client_config_probe,
    public::PublicCertPaths,
};
use crate::{
    certs::{CLOCK_SKEW, renewals::renewal_times},
    named_server::NamedServer,
};

/// Organisational unit in the certificate of a server.
pub const SERVER_UNIT: &str = "quorid-server";
/// Organisational unit in the certificate of an admin.
pub const ADMIN_UNIT: &str = "quorid-operator";

const ALPN_H2: &[u8] = b"h2";
const ALPN_HTTP1: &[u8] = b"http/1.1";

/// Paths of a server's certificate files, all in PEM format.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServerTlsFilePaths {
    /// Path of the certificate of the cluster's CA. The file has several certificates while
    /// the CA is being replaced.
    pub ca: PathBuf,
    /// Path of the server's certificate, which may be followed by intermediate certificates.
    pub cert: PathBuf,
    /// Path of the private key of the server's certificate.
    pub key: PathBuf,
    /// Paths of a publicly trusted certificate for browsers; none if the server has none.
    pub public: Option<PublicCertPaths>,
}

/// Reason why the server's TLS configuration cannot be created.
#[derive(Debug, thiserror::Error)]
pub enum TlsSetupError {
    /// A certificate or key file cannot be read or parsed.
    #[error(transparent)]
    File(#[from] PemError),
    /// A certificate file is not suitable for this server.
    #[error("certificate {} {reason}; try: {remedy}", path.display())]
    Unfit {
        /// Path of the unsuitable certificate.
        path: PathBuf,
        /// Description of the problem with the certificate. It completes a sentence whose subject
        /// is the certificate.
        reason: String,
        /// Suggestion for the admin on how to get a suitable certificate.
        remedy: String,
    },
    /// The TLS library refuses the server's certificates or private key.
    #[error("TLS: {0}")]
    Refused(String),
}

/// Owner of a TLS certificate, with the owner's role in the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Holder {
    /// The certificate belongs to the server with this name.
    Server(String),
    /// The certificate belongs to the admin with this name.
    Admin(String),
    /// The certificate belongs to no server or admin of the cluster.
    Other,
}

impl std::fmt::Display for Holder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Server(name) => write!(f, "server {name}"),
            Self::Admin(name) => write!(f, "operator {name}"),
            Self::Other => f.write_str("nobody in particular"),
        }
    }
}

/// Reads the owner of a certificate from its subject. Does not check whether the certificate is
/// valid.
#[must_use]
pub fn holder_of(certificate: &CertificateDer<'_>) -> Holder {
    let Some(parsed) = parse(certificate) else {
        return Holder::Other;
    };
    let subject = parsed.subject();
    let (Some(unit), Some(name)) = (unit_of(subject), name_of(subject)) else {
        return Holder::Other;
    };
    match unit {
        SERVER_UNIT => Holder::Server(name.to_owned()),
        ADMIN_UNIT => Holder::Admin(name.to_owned()),
        _ => Holder::Other,
    }
}

/// Returns the owner and the time of issue of a certificate; none if the certificate belongs to no
/// server or admin.
///
/// A certificate has no field for its time of issue. [`certs`](crate::certs) backdates the start of
/// the validity by `CLOCK_SKEW`, so adding that gives the time of issue. A renewal counts as issued
/// with its original, and has that time in its subject.
#[must_use]
pub fn issuance_of(certificate: &CertificateDer<'_>) -> Option<Issuance> {
    let holder = match holder_of(certificate) {
        Holder::Server(name) => HolderName::Server(CommonName::from_certificate(&name)),
        Holder::Admin(name) => HolderName::Admin(CommonName::from_certificate(&name)),
        Holder::Other => return None,
    };
    let parsed = parse(certificate)?;
    let valid_from = time_of(parsed.validity().not_before.timestamp());
    let own_issue_time = valid_from.after(CLOCK_SKEW.as_secs() * 1_000);
    let renewal = renewal_times(parsed.subject());
    Some(Issuance {
        holder,
        issued_at: renewal.map_or(own_issue_time, |(original_issued, _)| original_issued),
        renewed: renewal.map(|(_, signed_at)| signed_at),
        expires: expiry_of(&parsed),
    })
}

/// Whether the validity of a certificate has ended before `now`.
pub(crate) fn has_expired(certificate: &CertificateDer<'_>, now: UnixTime) -> bool {
    parse(certificate).is_some_and(|parsed| expiry_of(&parsed).0 / 1_000 < now.as_secs())
}

/// Returns true if the name is a valid lower-case label of a host name. Server names must be such
/// labels, because other servers verify them as part of a DNS name.
pub(crate) fn is_host_label(name: &str) -> bool {
    (1..=63).contains(&name.len())
        && !name.starts_with('-')
        && !name.ends_with('-')
        && name
            .bytes()
            .all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-')
}

/// Suffix of the DNS names by which servers verify each other. No real host has such a name.
pub(crate) const PEER_DOMAIN: &str = ".server.quorid";

/// Returns the DNS name by which other servers verify this server's certificate.
#[must_use]
pub fn peer_server_name(name: &str) -> String {
    format!("{name}{PEER_DOMAIN}")
}

fn parse<'a>(certificate: &'a CertificateDer<'_>) -> Option<X509Certificate<'a>> {
    Some(X509Certificate::from_der(certificate).ok()?.1)
}

/// Whether a certificate names this CA as its issuer. Does not verify the signature.
fn has_issued(ca: &X509Certificate<'_>, certificate: &X509Certificate<'_>) -> bool {
    ca.subject().as_raw() == certificate.issuer().as_raw()
}

fn expiry_of(certificate: &X509Certificate<'_>) -> Time {
    time_of(certificate.validity().not_after.timestamp())
}

/// Converts a time in a certificate, in seconds since 1970.
fn time_of(seconds: i64) -> Time {
    Time(u64::try_from(seconds).unwrap_or(0).saturating_mul(1_000))
}

pub(crate) fn unit_of<'a>(subject: &'a X509Name<'_>) -> Option<&'a str> {
    subject.iter_organizational_unit().next()?.as_str().ok()
}

pub(crate) fn name_of<'a>(subject: &'a X509Name<'_>) -> Option<&'a str> {
    subject.iter_common_name().next()?.as_str().ok()
}

/// The certificates that a server gets from the replicated state.
#[derive(Debug, Default)]
pub struct ReplicatedCertificates {
    renewals: RwLock<Vec<CertificateDer<'static>>>,
    acme: RwLock<Option<Arc<AcmeCertificate>>>,
}

impl ReplicatedCertificates {
    /// Replaces the renewals, which are DER. [`ServerTls::renew`] selects among them.
    pub fn set_renewals(&self, renewals: Vec<Vec<u8>>) {
        *self.renewals.write() = renewals.into_iter().map(Into::into).collect();
    }

    /// Replaces the ACME certificate for all new connections.
    pub fn set_acme(&self, certificate: Option<AcmeCertificate>) {
        *self.acme.write() = certificate.map(Arc::new);
    }

    /// Returns the ACME certificate.
    #[must_use]
    pub fn acme(&self) -> Option<Arc<AcmeCertificate>> {
        self.acme.read().clone()
    }
}

/// Certificates and key of a server, with the TLS configurations for its ports.
///
/// The files can be reloaded while the server runs. New connections then use the new certificates,
/// and open connections continue.
pub struct ServerTls {
    files: ServerTlsFilePaths,
    revoked: RevocationList,
    loaded: watch::Sender<Arc<LoadedCertificates>>,
    // The `for_*` fields are the configurations of the listening ports.
    for_browsers: watch::Sender<Arc<ServerConfig>>,
    for_clients: watch::Sender<Arc<ServerConfig>>,
    for_ldap: watch::Sender<Arc<ServerConfig>>,
    for_peers: watch::Sender<Arc<ServerConfig>>,
    /// Configuration for outgoing connections to other servers.
    to_peers: watch::Sender<Arc<ClientConfig>>,
    /// The last value of `to_peers` whose certificate another server has denied as revoked.
    denied: watch::Sender<Option<Arc<ClientConfig>>>,
}

/// TLS configuration of this server for its connections to other servers.
#[derive(Debug, Clone)]
pub struct PeerTlsClientConfig {
    /// Current TLS configuration for connections to other servers. New connections use the latest
    /// one.
    pub config: watch::Receiver<Arc<ClientConfig>>,
    /// List of revoked certificates. Connections to their owners are refused.
    pub revoked: RevocationList,
    /// The last configuration whose certificate another server has denied as revoked.
    pub denied: watch::Sender<Option<Arc<ClientConfig>>>,
}

impl PeerTlsClientConfig {
    /// Records that an authenticated peer has closed a connection because this server's certificate
    /// is revoked. The server cannot learn that from the Raft log, because no server replicates to
    /// it any more. `config` is the configuration that the connection used. Any other `error` is
    /// ignored.
    pub fn note_failure(&self, config: &Arc<ClientConfig>, error: &std::io::Error) {
        let revoked = rustls::Error::AlertReceived(rustls::AlertDescription::CertificateRevoked);
        if error.get_ref().and_then(|cause| cause.downcast_ref()) == Some(&revoked) {
            self.denied.send_replace(Some(Arc::clone(config)));
        }
    }
}

impl std::fmt::Debug for ServerTls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ServerTls")
            .field("files", &self.files)
            .finish_non_exhaustive()
    }
}

impl ServerTls {
    /// Loads the server's certificate files. Call `check` to verify that the certificates are
    /// suitable.
    pub fn load(files: &ServerTlsFilePaths) -> Result<Self, TlsSetupError> {
        Self::load_with_renewals(files, Vec::new())
    }

    /// Like [`load`](Self::load), with the renewals that the server had when it stopped.
    pub fn load_with_renewals(
        files: &ServerTlsFilePaths,
        renewals: Vec<Vec<u8>>,
    ) -> Result<Self, TlsSetupError> {
        let replicated = Arc::new(ReplicatedCertificates::default());
        replicated.set_renewals(renewals);
        let revoked = RevocationList::default();
        let loaded = LoadedCertificates::read(files, replicated, &revoked)?;
        Ok(Self {
            files: files.clone(),
            for_browsers: watch::Sender::new(loaded.config_for(Clients::Browsers, &revoked)?),
            for_clients: watch::Sender::new(loaded.config_for(Clients::Any, &revoked)?),
            for_ldap: watch::Sender::new(loaded.config_for(Clients::Ldap, &revoked)?),
            for_peers: watch::Sender::new(loaded.config_for_peers(&revoked)?),
            to_peers: watch::Sender::new(loaded.config_to_peers()?),
            denied: watch::Sender::new(None),
            loaded: watch::Sender::new(Arc::new(loaded)),
            revoked,
        })
    }

    /// Reloads the server's certificate files, and switches to a renewal whose time has come.
    /// Returns true if new certificates are in use.
    ///
    /// Returns an error and keeps the old certificates if the new ones are not suitable for this
    /// server, or if they are missing the host of its client address and the old ones had it.
    pub fn renew(&self, own: &NamedServer) -> Result<bool, TlsSetupError> {
        let old = self.loaded();
        let new = LoadedCertificates::read(&self.files, self.replicated(), &self.revoked)?;
        if new == *old {
            return Ok(false);
        }
        new.check(own)?;
        // A certificate without the host is only rejected if it would replace one that has it.
        if old.check_host(own).is_ok() {
            new.check_host(own)?;
        }
        // Create all configurations before replacing any, so that an error changes nothing.
        let for_clients = new.config_for(Clients::Any, &self.revoked)?;
        let for_ldap = new.config_for(Clients::Ldap, &self.revoked)?;
        let for_peers = new.config_for_peers(&self.revoked)?;
        let to_peers = new.config_to_peers()?;
        let for_browsers = new.config_for(Clients::Browsers, &self.revoked)?;
        self.for_browsers.send_replace(for_browsers);
        self.for_clients.send_replace(for_clients);
        self.for_ldap.send_replace(for_ldap);
        self.for_peers.send_replace(for_peers);
        self.to_peers.send_replace(to_peers);
        self.loaded.send_replace(Arc::new(new));
        Ok(true)
    }

    /// Checks that the loaded certificate belongs to this server, is valid now, was issued by the
    /// CA, and can be used for incoming and outgoing connections.
    pub fn check(&self, own: &NamedServer) -> Result<(), TlsSetupError> {
        self.loaded().check(own)
    }

    /// Returns warnings about certificate problems that do not keep the server from starting.
    #[must_use]
    pub fn warnings(&self, own: &NamedServer) -> Vec<String> {
        self.loaded().warnings(own)
    }

    /// List of revoked certificates. It is empty until the server has opened its state.
    #[must_use]
    pub fn revoked(&self) -> &RevocationList {
        &self.revoked
    }

    /// Returns the shared store of the certificates that come from the replicated state.
    #[must_use]
    pub fn replicated(&self) -> Arc<ReplicatedCertificates> {
        Arc::clone(&self.loaded().replicated)
    }

    /// Returns true if this server's own certificate was revoked, according to its revocation list
    /// or to another server.
    #[must_use]
    pub fn is_revoked(&self) -> bool {
        // Another server's denial counts only while the denied configuration is still in use.
        // Loading a new certificate replaces `to_peers`, so comparing the pointers is enough.
        let denied = self.denied.borrow().clone();
        let is_denied = denied.is_some_and(|config| Arc::ptr_eq(&config, &self.to_peers.borrow()));
        let issuance = self.loaded().own();
        is_denied || issuance.is_some_and(|issuance| self.revoked.is_revoked(&issuance))
    }

    /// Waits until this server's own certificate is revoked.
    pub async fn until_revoked(&self) {
        let mut loaded = self.loaded.subscribe();
        let mut denied = self.denied.subscribe();
        while !self.is_revoked() {
            let issuance = loaded.borrow_and_update().own();
            // `changed` cannot fail here, because `self` owns the senders.
            tokio::select! {
                () = self.revoked.wait_until_revoked(issuance.as_ref()) => return,
                _ = loaded.changed() => {}
                _ = denied.changed() => {}
            }
        }
    }

    /// Returns the complete command for creating a new certificate for this server, and the paths
    /// to which its files must be copied.
    #[must_use]
    pub fn remedy(&self, own: &NamedServer) -> String {
        self.loaded().remedy(own)
    }

    /// Number of certificate authorities that this server trusts.
    #[must_use]
    pub fn authorities(&self) -> usize {
        self.loaded().authorities.len()
    }

    /// Returns the TLS configuration of the port for clients: HTTP/2 and HTTP/1.1, with optional
    /// client certificates. A browser gets the publicly trusted certificate if that has the
    /// requested host name.
    #[must_use]
    pub fn server_config_clients(&self) -> watch::Receiver<Arc<ServerConfig>> {
        self.for_clients.subscribe()
    }

    /// Returns the TLS configuration of the HTTPS port, which asks for no client certificate.
    #[must_use]
    pub fn server_config_browsers(&self) -> watch::Receiver<Arc<ServerConfig>> {
        self.for_browsers.subscribe()
    }

    /// Returns the TLS configuration of the LDAP ports, with optional client certificates. A
    /// client gets the ACME certificate if only that has the requested host name.
    #[must_use]
    pub fn server_config_ldap(&self) -> watch::Receiver<Arc<ServerConfig>> {
        self.for_ldap.subscribe()
    }

    /// Returns the TLS configuration of the port for other servers: HTTP/2 only, with a required
    /// server's certificate.
    #[must_use]
    pub fn server_config_peers(&self) -> watch::Receiver<Arc<ServerConfig>> {
        self.for_peers.subscribe()
    }

    /// Returns the TLS configuration for connections to other servers. They see this server's
    /// certificate, and only the cluster's CA is trusted.
    #[must_use]
    pub fn client_config_peers(&self) -> PeerTlsClientConfig {
        PeerTlsClientConfig {
            config: self.to_peers.subscribe(),
            denied: self.denied.clone(),
            revoked: self.revoked.clone(),
        }
    }

    /// Returns a TLS configuration for connecting to this server's own client port: HTTP/1.1,
    /// with the server's certificate if `authenticates`.
    pub fn client_config_own(
        &self,
        authenticates: bool,
    ) -> Result<Arc<ClientConfig>, TlsSetupError> {
        self.loaded().config_to_itself(authenticates)
    }

    /// Returns a TLS configuration for connections to apps that use single sign-on. It trusts the
    /// public certificate authorities and the cluster's own.
    pub fn client_config_apps(
        &self,
        public_authorities: Vec<CertificateDer<'static>>,
    ) -> Result<Arc<ClientConfig>, TlsSetupError> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(public_authorities);
        roots.add_parsable_certificates(self.loaded().authorities.iter().cloned());
        let config = self.loaded().client_trusting(Arc::new(roots))?;
        Ok(Arc::new(config.with_no_client_auth()))
    }

    fn loaded(&self) -> Arc<LoadedCertificates> {
        Arc::clone(&self.loaded.borrow())
    }
}

/// Verifies client certificates: a certificate must be issued by the cluster's CA and not be
/// revoked.
#[derive(Debug)]
struct ClientCertificateVerifier {
    /// Verifier that checks that the cluster's CA issued the certificate.
    of_ca: Arc<dyn ClientCertVerifier>,
    /// True if only certificates of servers are accepted, and those of admins are refused.
    servers_only: bool,
    revoked: RevocationList,
}

#[derive(Debug, thiserror::Error)]
enum WrongHolder {
    #[error("the certificate belongs to admin `{0}`; this port is for servers only")]
    Admin(String),
    #[error("the certificate isn't a server certificate; this port is for servers only")]
    Other,
}

impl ClientCertVerifier for ClientCertificateVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.of_ca.client_auth_mandatory()
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.of_ca.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        let verified = self
            .of_ca
            .verify_client_cert(end_entity, intermediates, now)?;
        if issuance_of(end_entity).is_some_and(|certificate| self.revoked.is_revoked(&certificate))
        {
            return Err(rustls::CertificateError::Revoked.into());
        }
        if !self.servers_only {
            return Ok(verified);
        }
        let refusal = match holder_of(end_entity) {
            Holder::Server(_) => return Ok(verified),
            Holder::Admin(name) => WrongHolder::Admin(name),
            Holder::Other => WrongHolder::Other,
        };
        Err(rustls::CertificateError::Other(rustls::OtherError(Arc::new(refusal))).into())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &rustls::DigitallySignedStruct,
    ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
        self.of_ca
            .verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &rustls::DigitallySignedStruct,
    ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
        self.of_ca
            .verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.of_ca.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests;
