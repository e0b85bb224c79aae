//! Converts errors of the TLS library into messages for admins.

use std::{io, path::Path};

/// Describes why a TLS handshake failed, from the point of view of the server that accepted the
/// connection.
#[must_use]
pub fn handshake_failure(error: &io::Error) -> String {
    use rustls::{AlertDescription as Alert, CertificateError as E, Error};
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref());
    let reason = match inner {
        Some(Error::InvalidCertificate(E::Other(reason))) => return reason.to_string(),
        Some(Error::InvalidCertificate(E::Expired | E::ExpiredContext { .. })) => {
            "its certificate has expired"
        }
        Some(Error::InvalidCertificate(E::Revoked)) => "its certificate was revoked",
        Some(Error::InvalidCertificate(E::UnknownIssuer | E::BadSignature)) => {
            "its certificate wasn't issued by this cluster's CA"
        }
        Some(Error::NoCertificatesPresented) => "it presented no certificate",
        Some(Error::AlertReceived(Alert::CertificateRevoked)) => {
            "it says that this server's certificate was revoked"
        }
        Some(Error::AlertReceived(
            Alert::UnknownCA | Alert::BadCertificate | Alert::CertificateUnknown,
        )) => {
            "it doesn't trust this server's certificate; does it have this cluster's CA \
            certificate?"
        }
        Some(_) | None => return format!("TLS handshake: {error}"),
    };
    reason.to_owned()
}

/// Returns true if a connection failed only because the server's certificate is not valid for the
/// requested host.
#[must_use]
pub fn lacks_host(error: &io::Error) -> bool {
    use rustls::{CertificateError as E, Error};
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref());
    matches!(
        inner,
        Some(Error::InvalidCertificate(
            E::NotValidForName | E::NotValidForNameContext { .. }
        ))
    )
}

/// Description of a problem with a server's certificate, for its admin.
pub(super) struct Diagnosis {
    /// Description of what is wrong with the certificate. It completes a sentence whose subject is
    /// the certificate.
    pub(super) reason: String,
    /// Suggestion for solving the certificate's problem without a new certificate, if that is
    /// possible.
    pub(super) remedy: Option<String>,
}

/// Role in which the server's certificate was checked: for incoming or for outgoing connections.
#[derive(Clone, Copy)]
pub(super) enum TlsRole<'a> {
    /// The certificate was checked for incoming connections to this host name.
    Server(&'a str),
    /// The certificate was checked for outgoing connections to other servers.
    Client,
}

/// Converts a certificate error of the TLS library into a message for admins.
pub(super) fn explain(error: &rustls::Error, ca: &Path, role: TlsRole<'_>) -> Diagnosis {
    use TlsRole::{Client, Server};
    use rustls::CertificateError as E;
    let needs_new_certificate = |reason: String| Diagnosis {
        reason,
        remedy: None,
    };
    let rustls::Error::InvalidCertificate(verdict) = error else {
        return needs_new_certificate(format!("was rejected: {error}"));
    };
    let ca = ca.display();
    match (verdict, role) {
        (E::Expired | E::ExpiredContext { .. }, _) => {
            needs_new_certificate("has expired".to_owned())
        }
        (E::NotValidYet | E::NotValidYetContext { .. }, _) => Diagnosis {
            reason: "isn't valid yet; is this host's clock correct?".to_owned(),
            remedy: Some("timedatectl".to_owned()),
        },
        (E::UnknownIssuer | E::BadSignature, _) => Diagnosis {
            reason: format!("wasn't issued by the CA {ca}"),
            remedy: Some(format!(
                "if the CA is new, add its certificate to {ca} before using certificates that it issues"
            )),
        },
        (E::NotValidForName | E::NotValidForNameContext { .. }, Server(host)) => {
            needs_new_certificate(format!("isn't valid for the host {host}"))
        }
        (E::InvalidPurpose | E::InvalidPurposeContext { .. }, _) => {
            let (purpose, usage) = match role {
                Server(_) => ("accept connections", "serverAuth"),
                Client => ("connect to other servers", "clientAuth"),
            };
            needs_new_certificate(format!(
                "cannot be used to {purpose}: it is missing the extended key usage {usage}"
            ))
        }
        _ => needs_new_certificate(format!("was rejected: {error}")),
    }
}
