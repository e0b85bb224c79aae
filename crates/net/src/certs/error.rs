//! Errors of creating and reading TLS certificates, with suggestions for the user.

use std::{io, path::PathBuf};

use quorid_api::pem::PemError;

/// Reason why a certificate could not be created or read.
#[derive(Debug, thiserror::Error)]
pub enum CertError {
    /// The certificate that a server uses is not one that this CA has issued to it.
    #[error("this CA did not issue the certificate for server `{0}`")]
    NotIssued(String),
    /// A certificate or key file already exists and must not be overwritten.
    #[error("`{path}` already exists and was not overwritten{remedy}")]
    Exists {
        /// Path of the existing certificate or key file.
        path: PathBuf,
        /// Suggestion for the user on what to do about the existing file, as the end of the
        /// message.
        remedy: &'static str,
    },
    /// The server name in the request for a certificate is invalid. It must be a valid label of a
    /// host name, because the other servers verify it as part of a host name.
    #[error(
        "`{0}` is not a valid server name: use 1 to 63 characters from a-z, 0-9 and `-`; it cannot begin or end with \
         `-`, or be `ca`; for example `s1`"
    )]
    ServerName(String),
    /// The admin name in the request for a certificate is invalid. It must also be usable as a
    /// file name.
    #[error(
        "`{0}` is not a valid admin name: use 1 to 63 characters from A-Z, a-z, 0-9, `.`, `_`, `@` and `-`; it must \
         begin with a letter or digit, and cannot be `ca`; for example `admin`"
    )]
    CommonName(String),
    /// A host for a server's certificate is neither an IP address nor a host name.
    #[error(
        "`{0}` is neither an IP address nor a host name; enter it without a port, as in 10.0.0.1 or s1.lan"
    )]
    Host(String),
    /// A host name for a server's certificate is in the domain that is reserved for connections
    /// between servers.
    #[error(
        "`{0}` is reserved for connections between servers; specify the host that clients use, for example 10.0.0.1 \
         or s1.lan"
    )]
    PeerName(String),
    /// No host was given for a server's certificate. Clients could not verify the server without
    /// one.
    #[error(
        "server `{0}` needs at least one host for clients to connect to; for example --host 10.0.0.1"
    )]
    NoHost(String),
    /// The certificate of the cluster's certificate authority has expired.
    #[error("the CA `{0}` has expired: create a new one in another directory")]
    CaExpired(PathBuf),
    /// The private key does not belong to the certificate of the certificate authority.
    #[error(
        "`{key}` isn't the private key of `{certificate}`: both must come from the same `cert ca` run"
    )]
    CaMismatch {
        /// Path of the certificate authority's certificate.
        certificate: PathBuf,
        /// Path of the private key that does not match the certificate.
        key: PathBuf,
    },
    /// A certificate or key file cannot be read or parsed.
    #[error(transparent)]
    File(#[from] PemError),
    /// The certificate or the private key of the certificate authority cannot be used.
    #[error("{error}")]
    Authority {
        /// Error in the CA's certificate or key file, with the path of the file.
        error: PemError,
    },
    /// A certificate or key file could not be written.
    #[error("cannot write `{path}`: {error}")]
    Write {
        /// Path of the certificate or key file that could not be written.
        path: PathBuf,
        /// Error of the operating system while writing the certificate or key file.
        error: io::Error,
    },
    /// The new certificate could not be signed.
    #[error("cannot create the certificate: {0}")]
    Sign(#[from] rcgen::Error),
}
