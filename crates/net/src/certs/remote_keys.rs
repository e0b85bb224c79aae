//! Signs certificates for invited servers and admins. These create their private keys on their own
//! hosts and send only the public keys.

use std::path::Path;

use quorid_api::pem;
use rcgen::{CertificateParams, KeyPair, PublicKeyData as _, SubjectPublicKeyInfo};

use super::{
    CertError, CertPaths, CertificateAuthority, ISSUED, admin, expiry, server, to_pem, write_file,
    write_pair,
};

/// Server or admin for which a new certificate is signed.
#[derive(Clone, Debug)]
pub enum NewCertificateSubject<'a> {
    /// A server that gets a new certificate.
    Server {
        /// Name of the server that gets a new certificate.
        name: &'a str,
        /// Host names and addresses under which clients reach the server.
        hosts: &'a [String],
    },
    /// An admin with this name, who gets a new certificate.
    Admin(&'a str),
}

impl NewCertificateSubject<'_> {
    fn params(&self) -> Result<CertificateParams, CertError> {
        match self {
            Self::Server { name, hosts } => server(name, hosts),
            Self::Admin(name) => admin(name),
        }
    }
}

/// Returns an error if no certificate can be signed for this server or admin, because the name
/// or a host is invalid.
pub fn check_applicant(applicant: &NewCertificateSubject<'_>) -> Result<(), CertError> {
    applicant.params().map(drop)
}

impl CertificateAuthority {
    /// Signs a certificate for this public key (`SubjectPublicKeyInfo`, DER). Returns it in PEM.
    pub fn sign_for(
        &self,
        applicant: &NewCertificateSubject<'_>,
        public_key: &[u8],
        days: u32,
    ) -> Result<String, CertError> {
        let key = SubjectPublicKeyInfo::from_der(public_key)?;
        let certificate = to_pem(&self.sign(applicant.params()?, &key, expiry(days))?);
        if let (NewCertificateSubject::Server { name, .. }, Some(dir)) = (applicant, &self.dir) {
            // The copy only lets `make_server` reuse the hosts when it replaces the certificate.
            // Ignore errors, so that a CA in a read-only directory can still sign.
            let copy = CertPaths::named(&dir.join(ISSUED), name).certificate;
            let _ = write_file(&copy, &certificate, 0o644, true);
        }
        Ok(certificate)
    }

    /// Creates an admin's key and certificate, and replaces any files of that name.
    pub fn issue_admin(&self, name: &str, files: &CertPaths, days: u32) -> Result<(), CertError> {
        let key = super::new_key()?;
        let certificate = self.sign(admin(name)?, &key, expiry(days))?;
        write_pair(files, &key, &to_pem(&certificate), true)
    }
}

/// Returns the public key (`SubjectPublicKeyInfo`, DER) of the private key in a file. Creates the
/// private key if the file is missing.
pub fn key_of(path: &Path) -> Result<Vec<u8>, CertError> {
    if !path.exists() {
        write_file(path, &super::new_key()?.serialize_pem(), 0o600, false)?;
    }
    let key = KeyPair::try_from(&pem::private_key(path)?)?;
    Ok(key.subject_public_key_info())
}
