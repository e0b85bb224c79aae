//! TLS settings of a client: trusted certificate authorities and the client certificate.

mod fingerprint;

use std::{
    fmt, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use rustls::{
    AlertDescription, CertificateError, ClientConfig, RootCertStore, crypto::CryptoProvider,
};

use crate::{
    Endpoint,
    pem::{self, PemError},
};

pub(crate) use fingerprint::trusting_fingerprints;

/// Paths of PEM files with the TLS settings of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientTlsFiles {
    /// Certificate of the cluster's certificate authority (CA).
    pub ca: PathBuf,
    /// Certificate of an admin, with its chain. With `None`, the client has no certificate.
    pub cert: Option<PathBuf>,
    /// Private key of the certificate in `cert`.
    pub key: Option<PathBuf>,
}

/// TLS configuration of a client. Cloning it is cheap.
#[derive(Clone)]
pub struct ClientTls {
    pub(crate) config: Arc<ClientConfig>,
}

impl fmt::Debug for ClientTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClientTls(..)")
    }
}

impl ClientTls {
    /// Creates the TLS configuration from a `rustls` configuration of the caller. Its ALPN
    /// protocols are replaced by HTTP/2.
    pub fn from_config(mut config: ClientConfig) -> Self {
        config.alpn_protocols = vec![b"h2".to_vec()];
        Self {
            config: Arc::new(config),
        }
    }

    /// Returns a copy of the `rustls` configuration, for other connections to the same servers.
    pub fn to_config(&self) -> ClientConfig {
        ClientConfig::clone(&self.config)
    }
}

/// Action with which the user can fix a failed TLS handshake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remedy {
    /// The user must configure the certificate of the cluster's own CA as trusted.
    Authority,
    /// The user must correct the clocks of both hosts, or renew the server's certificate.
    Dates,
    /// The user must use an address that is in the server's certificate, or add this address to the
    /// certificate.
    Name,
    /// The user must use the server's port for clients. Another service answers at this port.
    Port,
    /// The user must use a valid client certificate from the cluster's CA.
    OwnCertificate,
    /// The user must use an admin's certificate.
    Operator,
}

/// Error in the TLS configuration of a client or in a TLS handshake.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TlsError {
    /// A certificate or key file cannot be used.
    #[error(transparent)]
    File(#[from] PemError),
    /// The client certificate was configured without its private key, or the key without the
    /// certificate.
    #[error("a client certificate needs its private key: only the {given} was provided")]
    Incomplete {
        /// The file that was configured without its counterpart: `certificate` or `key`.
        given: &'static str,
    },
    /// The TLS handshake with a server failed.
    #[error("no secure connection to {server}: {problem}")]
    Handshake {
        /// Address of the server, `host:port`.
        server: String,
        /// Description of the problem in the TLS handshake.
        problem: String,
        /// Action with which the user can fix the TLS handshake.
        remedy: Remedy,
    },
}

impl TlsError {
    /// Whether the configuration of this client causes the TLS error, so that every server of the
    /// cluster would refuse the client.
    pub(crate) fn is_client_fault(&self) -> bool {
        match self {
            Self::File(_) | Self::Incomplete { .. } => true,
            Self::Handshake { remedy, .. } => match remedy {
                Remedy::Authority | Remedy::OwnCertificate | Remedy::Operator => true,
                Remedy::Dates | Remedy::Name | Remedy::Port => false,
            },
        }
    }

    /// Short description of the TLS error, for messages that already name the server and the
    /// remedy.
    pub(crate) fn problem(&self) -> String {
        match self {
            Self::Handshake { problem, .. } => format!("no secure connection: {problem}"),
            Self::File(_) | Self::Incomplete { .. } => self.to_string(),
        }
    }
}

/// The algorithms of all of Quorid's TLS connections. They have no post-quantum key exchange.
#[must_use]
#[expect(deprecated, reason = "the other provider takes much longer to build")]
pub fn provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

/// Reads certificate and key files and creates a client's TLS configuration.
pub fn load(files: &ClientTlsFiles) -> Result<ClientTls, TlsError> {
    let roots = pem::trusted(&files.ca)?;
    let builder = ClientConfig::builder_with_provider(Arc::new(provider()))
        .with_safe_default_protocol_versions()
        .expect("ring supports TLS 1.2 and 1.3")
        .with_root_certificates(roots);
    let config = match (&files.cert, &files.key) {
        (None, None) => builder.with_no_client_auth(),
        (Some(_), None) => {
            return Err(TlsError::Incomplete {
                given: "certificate",
            });
        }
        (None, Some(_)) => return Err(TlsError::Incomplete { given: "key" }),
        (Some(cert), Some(key)) => {
            let chain = pem::certificates("the certificate", cert)?;
            builder
                .with_client_auth_cert(chain, pem::private_key(key)?)
                .map_err(|error| PemError::new("the private key", key, error))?
        }
    };
    Ok(ClientTls::from_config(config))
}

/// Creates a TLS configuration for a cluster's public URL. It trusts the CAs of the system, and
/// those in the file `ca`. Set [`any_server`](crate::ClientConfig::any_server) with it, because
/// the servers' own addresses have certificates from the cluster's CA.
pub fn system(ca: Option<&Path>) -> Result<ClientTls, TlsError> {
    let mut roots = match ca {
        Some(file) => pem::trusted(file)?,
        None => RootCertStore::empty(),
    };
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    let config = ClientConfig::builder_with_provider(Arc::new(provider()))
        .with_safe_default_protocol_versions()
        .expect("ring supports TLS 1.2 and 1.3")
        .with_root_certificates(roots)
        .with_no_client_auth();
    Ok(ClientTls::from_config(config))
}

/// Extracts the TLS error from an I/O error; `None` if the I/O error has another cause.
pub(crate) fn explain(error: &io::Error, server: &Endpoint) -> Option<TlsError> {
    let failure = error.get_ref()?.downcast_ref::<rustls::Error>()?;
    let (problem, remedy) = diagnose(failure, server);
    Some(TlsError::Handshake {
        server: server.to_string(),
        problem,
        remedy,
    })
}

/// Error for a server that does not offer HTTP/2. Its port is for another protocol, such as LDAP.
pub(crate) fn wrong_protocol(server: &Endpoint) -> TlsError {
    TlsError::Handshake {
        server: server.to_string(),
        problem: "it does not speak HTTP/2".into(),
        remedy: Remedy::Port,
    }
}

#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "rustls's enums grow; what isn't named here explains itself"
)]
fn diagnose(failure: &rustls::Error, server: &Endpoint) -> (String, Remedy) {
    match failure {
        rustls::Error::InvalidCertificate(problem) => match problem {
            CertificateError::UnknownIssuer | CertificateError::BadSignature => (
                "its certificate was not issued by the trusted CA".into(),
                Remedy::Authority,
            ),
            CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
                ("its certificate has expired".into(), Remedy::Dates)
            }
            CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
                ("its certificate is not valid yet".into(), Remedy::Dates)
            }
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
                (
                    format!("its certificate is not valid for `{}`", server.host()),
                    Remedy::Name,
                )
            }
            other => (
                format!("its certificate was rejected: {other}"),
                Remedy::Authority,
            ),
        },
        rustls::Error::InvalidMessage(_) => ("it does not speak TLS".into(), Remedy::Port),
        rustls::Error::NoCertificatesPresented => ("it has no certificate".into(), Remedy::Port),
        rustls::Error::AlertReceived(alert) => match alert {
            AlertDescription::CertificateRequired => {
                ("it requires a client certificate".into(), Remedy::Operator)
            }
            AlertDescription::CertificateExpired => (
                "it says that this client's certificate has expired".into(),
                Remedy::OwnCertificate,
            ),
            AlertDescription::CertificateRevoked => (
                "it says that this client's certificate was revoked".into(),
                Remedy::OwnCertificate,
            ),
            AlertDescription::UnknownCA
            | AlertDescription::BadCertificate
            | AlertDescription::UnsupportedCertificate
            | AlertDescription::CertificateUnknown
            | AlertDescription::AccessDenied
            | AlertDescription::DecryptError => (
                format!("it rejected this client's certificate ({alert:?})"),
                Remedy::OwnCertificate,
            ),
            AlertDescription::NoApplicationProtocol => {
                ("it does not speak HTTP/2".into(), Remedy::Port)
            }
            other => (
                format!("it closed the connection ({other:?})"),
                Remedy::Port,
            ),
        },
        other => (other.to_string(), Remedy::Port),
    }
}
