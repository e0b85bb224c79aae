//! Content of a server's certificate files, and the TLS configurations made from it.

use std::{
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use quorid_api::pem;
use quorid_directory::Time;
use quorid_runtime::revoked::{Issuance, RevocationList};
use rustls::{
    ClientConfig, ConfigBuilder, RootCertStore, ServerConfig,
    client::WantsClientCert,
    crypto::CryptoProvider,
    server::{
        ClientCertVerifierBuilder, NoClientAuth, WebPkiClientVerifier, danger::ClientCertVerifier,
    },
};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, UnixTime};

use super::{
    ALPN_H2, ALPN_HTTP1, ClientCertificateVerifier, Holder, ReplicatedCertificates,
    ServerTlsFilePaths, TlsSetupError, has_issued, holder_of, issuance_of, parse,
    public::{Clients, PublicCert, SniCertificateResolver, unfit},
};
use crate::certs::{CLOCK_SKEW, CertPaths, have_same_original};

/// Certificates and private key of a server, as they were when the files were loaded.
///
/// A *renewal* is a later certificate for the same key, which the CA has signed in advance. Once it
/// is valid, it takes the place of `original` in `chain`.
pub(super) struct LoadedCertificates {
    pub(super) files: ServerTlsFilePaths,
    pub(super) authorities: Vec<CertificateDer<'static>>,
    pub(super) roots: Arc<RootCertStore>,
    /// The certificate in the server's file.
    pub(super) original: CertificateDer<'static>,
    pub(super) replicated: Arc<ReplicatedCertificates>,
    /// Certificate chain that starts with the original or its current renewal. Never empty.
    pub(super) chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    pub(super) public: Option<PublicCert>,
    pub(super) provider: Arc<CryptoProvider>,
    /// Permission bits of the file with the server's private key.
    pub(super) key_mode: u32,
    /// Directory that has the private key of the certificate authority, for the commands in error
    /// messages.
    pub(super) ca_dir: PathBuf,
}

/// Compares the certificates and the private key, not the paths of their files.
impl PartialEq for LoadedCertificates {
    fn eq(&self, other: &Self) -> bool {
        self.authorities == other.authorities
            && self.chain == other.chain
            && self.key == other.key
            && self.public == other.public
    }
}

impl LoadedCertificates {
    /// Reads the files, and puts the current renewal, if any, at the start of the chain.
    pub(super) fn read(
        files: &ServerTlsFilePaths,
        replicated: Arc<ReplicatedCertificates>,
        revoked: &RevocationList,
    ) -> Result<Self, TlsSetupError> {
        let authorities = pem::authorities(&files.ca)?;
        let provider = Arc::new(quorid_api::tls::provider());
        let public = files.public.as_ref();
        let roots = Arc::new(pem::roots(&files.ca, &authorities)?);
        let chain = pem::certificates("the server's certificate", &files.cert)?;
        let mut loaded = Self {
            files: files.clone(),
            roots,
            authorities,
            original: chain[0].clone(),
            replicated,
            chain,
            key: pem::private_key(&files.key)?,
            public: public
                .map(|files| PublicCert::read(files, &provider))
                .transpose()?,
            provider,
            key_mode: mode_of(&files.key),
            ca_dir: ca_dir(&files.ca),
        };
        if let Some(renewal) = loaded.current_renewal(revoked, UnixTime::now()) {
            loaded.chain[0] = renewal;
        }
        Ok(loaded)
    }

    /// Returns the last renewal that is not revoked and is valid now, even for a client whose clock
    /// is behind by `CLOCK_SKEW`.
    pub(super) fn current_renewal(
        &self,
        revoked: &RevocationList,
        now: UnixTime,
    ) -> Option<CertificateDer<'static>> {
        let verifier = self.client_verifier().ok()?;
        let slow_clock = Duration::from_secs(now.as_secs()).saturating_sub(CLOCK_SKEW);
        let intermediates = &self.chain[1..];
        self.renewals().into_iter().rfind(|renewal| {
            let is_valid_at = |time| {
                verifier
                    .verify_client_cert(renewal, intermediates, time)
                    .is_ok()
            };
            is_valid_at(UnixTime::since_unix_epoch(slow_clock))
                && is_valid_at(now)
                && issuance_of(renewal).is_some_and(|issuance| !revoked.is_revoked(&issuance))
        })
    }

    /// Returns the expiry of the last renewal.
    pub(super) fn renewed_until(&self) -> Option<Time> {
        Some(issuance_of(self.renewals().last()?)?.expires)
    }

    /// Returns the replicated renewals that belong to the certificate in this server's file.
    fn renewals(&self) -> Vec<CertificateDer<'static>> {
        let mut renewals = self.replicated.renewals.read().clone();
        renewals.retain(|renewal| have_same_original(renewal, &self.original));
        renewals
    }

    /// Returns the owner and the time of issue of the server's own certificate.
    pub(super) fn own(&self) -> Option<Issuance> {
        issuance_of(&self.chain[0])
    }

    /// Creates the TLS configuration of a port for clients. They need no certificate, and the port
    /// for browsers asks for none.
    pub(super) fn config_for(
        &self,
        clients: Clients,
        revoked: &RevocationList,
    ) -> Result<Arc<ServerConfig>, TlsSetupError> {
        let optional_client_cert = self.client_verifier_builder().allow_unauthenticated();
        let verifier: Arc<dyn ClientCertVerifier> = match clients {
            Clients::Browsers => Arc::new(NoClientAuth),
            Clients::Any | Clients::Ldap => Arc::new(ClientCertificateVerifier {
                of_ca: optional_client_cert.build().map_err(refused)?,
                servers_only: false,
                revoked: revoked.clone(),
            }),
        };
        let chain = self.chain_with_ca();
        let mut config = self.server_config(verifier, chain, &[ALPN_H2, ALPN_HTTP1])?;
        config.cert_resolver = Arc::new(SniCertificateResolver {
            clients,
            own: self.chain[0].clone(),
            otherwise: config.cert_resolver,
            public: self.public.as_ref().map(PublicCert::certified),
            replicated: Arc::clone(&self.replicated),
        });
        Ok(Arc::new(config))
    }

    /// Creates the TLS configuration of the port on which other servers connect to this one.
    pub(super) fn config_for_peers(
        &self,
        revoked: &RevocationList,
    ) -> Result<Arc<ServerConfig>, TlsSetupError> {
        let verifier = ClientCertificateVerifier {
            of_ca: self.client_verifier()?,
            servers_only: true,
            revoked: revoked.clone(),
        };
        let mut config = self.server_config(Arc::new(verifier), self.chain.clone(), &[ALPN_H2])?;
        // Sessions are never resumed, because that skips the verifier. A removed server learns that
        // it must stop from the verifier's alert that its certificate is revoked.
        config.session_storage = Arc::new(rustls::server::NoServerSessionStorage {});
        Ok(Arc::new(config))
    }

    /// Returns the certificate chain that clients receive. The chain includes the CA's certificate:
    /// an invited host knows only the fingerprint of that certificate, and needs the certificate
    /// itself to compare it.
    fn chain_with_ca(&self) -> Vec<CertificateDer<'static>> {
        let mut chain = self.chain.clone();
        let last = &self.chain[self.chain.len() - 1];
        let issuer = self.authorities.iter().find(|ca| is_issuer(ca, last));
        // The chain in the file may already end with the CA's certificate.
        chain.extend(issuer.filter(|issuer| *issuer != last).cloned());
        chain
    }

    /// Creates a verifier that requires a client certificate of the cluster's CA.
    pub(super) fn client_verifier(&self) -> Result<Arc<dyn ClientCertVerifier>, TlsSetupError> {
        self.client_verifier_builder().build().map_err(refused)
    }

    fn client_verifier_builder(&self) -> ClientCertVerifierBuilder {
        let provider = Arc::clone(&self.provider);
        WebPkiClientVerifier::builder_with_provider(Arc::clone(&self.roots), provider)
    }

    /// Begins the TLS configuration of a client that trusts these CAs.
    pub(super) fn client_trusting(
        &self,
        roots: Arc<RootCertStore>,
    ) -> Result<ConfigBuilder<ClientConfig, WantsClientCert>, TlsSetupError> {
        let builder = ClientConfig::builder_with_provider(Arc::clone(&self.provider));
        let builder = builder.with_safe_default_protocol_versions();
        Ok(builder.map_err(refused)?.with_root_certificates(roots))
    }

    /// Creates the TLS configuration with which this server connects to other servers.
    pub(super) fn config_to_peers(&self) -> Result<Arc<ClientConfig>, TlsSetupError> {
        let mut config = self
            .client_trusting(Arc::clone(&self.roots))?
            .with_client_auth_cert(self.chain.clone(), self.key.clone_key())
            .map_err(|error| self.key_refused(&error))?;
        config.alpn_protocols = vec![ALPN_H2.to_vec()];
        Ok(Arc::new(config))
    }

    /// Creates the TLS configuration with which this server connects to its own client port. It
    /// presents the server's certificate if `authenticates`.
    pub(super) fn config_to_itself(
        &self,
        authenticates: bool,
    ) -> Result<Arc<ClientConfig>, TlsSetupError> {
        let mut config = if authenticates {
            Arc::unwrap_or_clone(self.config_to_peers()?)
        } else {
            self.client_trusting(Arc::clone(&self.roots))?
                .with_no_client_auth()
        };
        config.alpn_protocols = vec![ALPN_HTTP1.to_vec()];
        Ok(Arc::new(config))
    }

    fn server_config(
        &self,
        verifier: Arc<dyn ClientCertVerifier>,
        chain: Vec<CertificateDer<'static>>,
        protocols: &[&[u8]],
    ) -> Result<ServerConfig, TlsSetupError> {
        let mut config = ServerConfig::builder_with_provider(Arc::clone(&self.provider))
            .with_safe_default_protocol_versions()
            .map_err(refused)?
            .with_client_cert_verifier(verifier)
            .with_single_cert(chain, self.key.clone_key())
            .map_err(|error| self.key_refused(&error))?;
        config.alpn_protocols = protocols.iter().map(|name| name.to_vec()).collect();
        Ok(config)
    }

    fn key_refused(&self, error: &rustls::Error) -> TlsSetupError {
        let or_new_certificate = match holder_of(&self.chain[0]) {
            Holder::Server(name) => {
                format!(", or {}", self.remedy_for(&name, None))
            }
            Holder::Admin(_) | Holder::Other => String::new(),
        };
        let key = self.files.key.display();
        let reason = format!("and private key {key} don't match: {error}");
        let remedy = format!("the key that was generated with the certificate{or_new_certificate}");
        unfit(&self.files.cert, reason, &remedy)
    }
}

/// Returns the permission bits of a file; 0 if it cannot be read.
pub(super) fn mode_of(file: &Path) -> u32 {
    std::fs::metadata(file).map_or(0, |found| found.permissions().mode())
}

fn is_issuer(ca: &CertificateDer<'_>, certificate: &CertificateDer<'_>) -> bool {
    let both = parse(ca).zip(parse(certificate));
    both.is_some_and(|(ca, issued)| has_issued(&ca, &issued))
}

/// Returns the directory of the CA's certificate if the CA's private key is there
/// too. Most servers do not have that key; the result is then `certs`, the directory that the
/// documentation uses.
fn ca_dir(ca: &Path) -> PathBuf {
    let beside = ca.parent().unwrap_or(Path::new(""));
    if CertPaths::authority(beside).key.exists() {
        beside.to_owned()
    } else {
        PathBuf::from("certs")
    }
}

pub(super) fn refused(error: impl std::fmt::Display) -> TlsSetupError {
    TlsSetupError::Refused(error.to_string())
}
