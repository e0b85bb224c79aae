//! Signs certificates for invited servers and operators. These create their private keys on their
//! own machines and send only the public keys.

use std::path::Path;

use quorid_api::pem;
use rcgen::{CertificateParams, KeyPair, PublicKeyData as _, SubjectPublicKeyInfo};

use super::{CertError, CertPaths, ISSUED, operator, read_authority, server, sign, write_file};

/// Server or operator for which a new certificate is signed.
#[derive(Clone, Debug)]
pub enum NewCertificateSubject<'a> {
    /// A server that gets a new certificate.
    Server {
        /// Name of the server that gets a new certificate.
        name: &'a str,
        /// Host names and addresses under which clients reach the server.
        hosts: &'a [String],
    },
    /// An operator with this name, who gets a new certificate.
    Operator(&'a str),
}

impl NewCertificateSubject<'_> {
    fn params(&self) -> Result<CertificateParams, CertError> {
        match self {
            Self::Server { name, hosts } => server(name, hosts),
            Self::Operator(name) => operator(name),
        }
    }
}

/// Returns an error if no certificate can be signed for this server or operator, because the name
/// or a host is invalid.
pub fn check_applicant(applicant: &NewCertificateSubject<'_>) -> Result<(), CertError> {
    applicant.params().map(drop)
}

/// Returns an error if the directory has no certificate authority that can sign certificates.
pub fn can_sign(ca_dir: &Path) -> Result<(), CertError> {
    read_authority(ca_dir).map(drop)
}

/// Signs a certificate for this public key (`SubjectPublicKeyInfo`, DER) with the certificate
/// authority in `ca_dir`. Returns the certificate in PEM.
pub fn sign_for(
    applicant: &NewCertificateSubject<'_>,
    public_key: &[u8],
    ca_dir: &Path,
    days: u32,
) -> Result<String, CertError> {
    let params = applicant.params()?;
    let key = SubjectPublicKeyInfo::from_der(public_key)?;
    let certificate = sign(params, &key, ca_dir, days)?;
    if let NewCertificateSubject::Server { name, .. } = applicant {
        // The copy only spares a renewal the hosts, so an authority in a read-only place still signs.
        let issued = ca_dir.join(ISSUED);
        if std::fs::create_dir_all(&issued).is_ok() {
            let _ = write_file(
                &CertPaths::named(&issued, name).certificate,
                &certificate,
                0o644,
                true,
            );
        }
    }
    Ok(certificate)
}

/// Returns the public key (`SubjectPublicKeyInfo`, DER) of the private key in a file. Creates the
/// private key if the file is missing.
pub fn key_of(path: &Path) -> Result<Vec<u8>, CertError> {
    if !path.exists() {
        write_file(path, &KeyPair::generate()?.serialize_pem(), 0o600, false)?;
    }
    let key = KeyPair::try_from(&pem::private_key(path)?)?;
    Ok(key.subject_public_key_info())
}
