//! A server's publicly trusted certificate. The server presents it to browsers and LDAP clients
//! that request one of its host names.

use std::{
    fmt,
    path::{Path, PathBuf},
    sync::Arc,
};

use quorid_api::pem;
use quorid_directory::Time;
use rustls::{
    client::verify_server_name,
    crypto::CryptoProvider,
    server::{ClientHello, ParsedCertificate, ResolvesServerCert},
    sign::CertifiedKey,
};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName};

use super::{ALPN_HTTP1, ReplicatedCertificates, TlsSetupError, loaded::mode_of, time_of};
use crate::certs::parse_details;

/// Paths of a publicly trusted certificate and its private key, in PEM format.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublicCertPaths {
    /// Path of the file with the publicly trusted certificate, followed by its intermediate
    /// certificates.
    pub cert: PathBuf,
    /// Path of the private key of the publicly trusted certificate.
    pub key: PathBuf,
}

impl PublicCertPaths {
    /// Checks that the certificate belongs to the key, and that it is for `host` if one is given.
    pub fn check(&self, host: Option<&str>) -> Result<(), TlsSetupError> {
        let public = PublicCert::read(self, &quorid_api::tls::provider())?;
        let Some(host) = host.filter(|host| !has_host(&public.chain[0], host)) else {
            return Ok(());
        };
        let reason = format!("is for {}, not for {host}", public.hosts.join(", "));
        let remedy = "a certificate for the domain that browsers use";
        Err(unfit(&self.cert, reason, remedy))
    }
}

/// Publicly trusted certificate with its private key, as loaded from the files.
pub(super) struct PublicCert {
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    certified: Arc<CertifiedKey>,
    pub(super) key_path: PathBuf,
    /// Permission bits of the file with the private key.
    pub(super) key_mode: u32,
    /// Host names in the certificate. Never empty.
    pub(super) hosts: Vec<String>,
    /// Start of the certificate's validity.
    pub(super) begins: Time,
    /// Earliest expiry of a certificate in the chain.
    pub(super) expires: Time,
}

/// Two public certificates are equal if their chains and private keys are, whatever the paths of
/// their files.
impl PartialEq for PublicCert {
    fn eq(&self, other: &Self) -> bool {
        self.chain == other.chain && self.key == other.key
    }
}

impl PublicCert {
    pub(super) fn read(
        files: &PublicCertPaths,
        provider: &CryptoProvider,
    ) -> Result<Self, TlsSetupError> {
        let chain = pem::certificates("the public certificate", &files.cert)?;
        let key = pem::private_key(&files.key)?;
        let certified = CertifiedKey::from_der(chain.clone(), key.clone_key(), provider);
        let certified = certified.map_err(|error| {
            let key = files.key.display();
            let reason = format!("and private key {key} don't match: {error}");
            let remedy = "the key that belongs to the certificate; the settings are tls.public_cert and tls.public_key";
            unfit(&files.cert, reason, remedy)
        })?;
        let details: Result<Vec<_>, _> = chain
            .iter()
            .map(|certificate| parse_details(certificate))
            .collect();
        let details = details.map_err(|error| {
            let reason = format!("cannot be read: {error}");
            unfit(&files.cert, reason, "certbot's fullchain.pem")
        })?;
        let leaf = &details[0];
        if leaf.hosts.is_empty() {
            let remedy = "a certificate for the domain that browsers use";
            let reason = "contains no host name".to_owned();
            return Err(unfit(&files.cert, reason, remedy));
        }
        let earliest_expiry = details.iter().map(|details| details.not_after).min();
        Ok(Self {
            certified: Arc::new(certified),
            hosts: leaf.hosts.clone(),
            begins: time_of(leaf.not_before),
            expires: time_of(earliest_expiry.unwrap_or(0)),
            key_path: files.key.clone(),
            key_mode: mode_of(&files.key),
            chain,
            key,
        })
    }

    pub(super) fn certified(&self) -> Arc<CertifiedKey> {
        Arc::clone(&self.certified)
    }
}

/// The error for an unsuitable certificate file. `reason` completes a sentence about it.
pub(super) fn unfit(path: &Path, reason: String, remedy: &str) -> TlsSetupError {
    TlsSetupError::Unfit {
        path: path.to_owned(),
        reason,
        remedy: remedy.to_owned(),
    }
}

/// The clients that a port is for.
#[derive(Clone, Copy)]
pub(super) enum Clients {
    /// The client port, which serves both gRPC clients and browsers.
    Any,
    /// The HTTPS port.
    Browsers,
    Ldap,
}

/// Selects the certificate for a client by the host name that it connects to (SNI).
pub(super) struct SniCertificateResolver {
    pub(super) clients: Clients,
    /// Certificate that the cluster's CA issued to this server.
    pub(super) own: CertificateDer<'static>,
    /// Certificate resolver for clients that do not get a publicly trusted certificate. It
    /// returns the one from the cluster's CA.
    pub(super) otherwise: Arc<dyn ResolvesServerCert>,
    /// The certificate in `tls.public_cert`.
    pub(super) public: Option<Arc<CertifiedKey>>,
    pub(super) replicated: Arc<ReplicatedCertificates>,
}

impl SniCertificateResolver {
    /// Returns the publicly trusted certificate for a client, if it gets one.
    ///
    /// A client that offers only HTTP/2 counts as a gRPC client. gRPC and LDAP clients might trust
    /// only the cluster's CA, so they get `own` if that has the requested host name.
    fn public_for(&self, hello: &ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let acme = self.replicated.acme();
        let acme = acme.map(|acme| Arc::clone(&acme.certified));
        let is_grpc = hello
            .alpn()
            .is_some_and(|mut offered| offered.all(|protocol| protocol != ALPN_HTTP1));
        let prefers_own = match self.clients {
            Clients::Browsers => return acme.or_else(|| self.public.clone()),
            Clients::Any => is_grpc,
            Clients::Ldap => true,
        };
        let host = hello.server_name()?;
        let mut candidates = self.public.clone().into_iter().chain(acme);
        let found = candidates.find(|candidate| has_host(&candidate.cert[0], host))?;
        if prefers_own && has_host(&self.own, host) {
            return None;
        }
        Some(found)
    }
}

impl ResolvesServerCert for SniCertificateResolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.public_for(&hello)
            .or_else(|| self.otherwise.resolve(hello))
    }
}

impl fmt::Debug for SniCertificateResolver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CertificateBySni(..)")
    }
}

pub(super) fn has_host(certificate: &CertificateDer<'_>, host: &str) -> bool {
    let parsed = ParsedCertificate::try_from(certificate);
    let (Ok(parsed), Ok(host)) = (parsed, ServerName::try_from(host)) else {
        return false;
    };
    verify_server_name(&parsed, &host).is_ok()
}
