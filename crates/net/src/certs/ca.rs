//! A cluster's CA with its private key, which signs certificates.

use std::{
    fmt,
    path::{Path, PathBuf},
};

use quorid_api::pem::{self, PemError};
use quorid_directory::Time;
use rcgen::{
    BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair, KeyUsagePurpose, PublicKeyData,
};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _};
use zeroize::Zeroizing;

use super::{
    CA_UNIT, CertError, CertPaths, date, expiry, now, params, parse_details, to_pem, write_file,
};

/// A CA that can sign.
pub struct CertificateAuthority {
    pub(super) certificate: CertificateDer<'static>,
    issuer: Issuer<'static, KeyPair>,
    /// Expiry of the CA's certificate, in seconds since 1970.
    pub(super) expires: u64,
    /// The directory with its files, if it was read from one.
    pub(super) dir: Option<PathBuf>,
}

impl fmt::Debug for CertificateAuthority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Authority(..)")
    }
}

impl CertificateAuthority {
    /// Creates a CA in memory.
    pub fn generate(days: u32) -> Result<Self, CertError> {
        let key = super::new_key()?;
        // The CAs of two clusters need different names, because TLS libraries select one by name.
        #[allow(clippy::disallowed_methods, reason = "no server makes an authority")]
        let common_name = format!("Quorid cluster CA {:08x}", rand::random::<u32>());
        let expires = expiry(days);
        let mut params = params(&common_name, CA_UNIT, expires);
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![
            KeyUsagePurpose::KeyCertSign,
            KeyUsagePurpose::CrlSign,
            KeyUsagePurpose::DigitalSignature,
        ];
        Ok(Self {
            certificate: params.self_signed(&key)?.into(),
            issuer: Issuer::new(params, key),
            expires,
            dir: None,
        })
    }

    /// Reads `ca.crt` and `ca.key` in `dir`.
    pub fn read(dir: &Path) -> Result<Self, CertError> {
        let files = CertPaths::authority(dir);
        let unusable = |error| CertError::Authority { error };
        let certificates = pem::authorities(&files.certificate).map_err(unusable)?;
        let key = pem::private_key(&files.key).map_err(unusable)?;
        Ok(Self {
            dir: Some(dir.to_owned()),
            ..Self::new(certificates, &key, files)?
        })
    }

    /// Parses the text of [`to_pem`](Self::to_pem).
    pub fn from_pem(text: &[u8]) -> Result<Self, CertError> {
        let files = CertPaths::authority(Path::new(""));
        let unusable = |error| CertError::Authority {
            error: PemError::new("the encrypted CA", &files.key, error),
        };
        let certificate = CertificateDer::from_pem_slice(text).map_err(unusable)?;
        let key = PrivateKeyDer::from_pem_slice(text).map_err(unusable)?;
        Self::new(vec![certificate], &key, files)
    }

    /// Uses the first certificate. `files` are for error messages.
    fn new(
        mut certificates: Vec<CertificateDer<'static>>,
        key: &PrivateKeyDer<'_>,
        files: CertPaths,
    ) -> Result<Self, CertError> {
        let unusable = |what, path: &Path, problem: String| CertError::Authority {
            error: PemError::new(what, path, problem),
        };
        let invalid = |problem| unusable("the CA certificate", &files.certificate, problem);
        let certificate = certificates.swap_remove(0);
        let details = parse_details(&certificate).map_err(|error| invalid(error.to_string()))?;
        let expires = u64::try_from(details.not_after).unwrap_or(0);
        if expires <= now() {
            return Err(CertError::CaExpired(files.certificate));
        }
        let key = KeyPair::try_from(key)
            .map_err(|error| unusable("the private key", &files.key, error.to_string()))?;
        if details.public_key != key.public_key_raw() {
            return Err(CertError::CaMismatch {
                certificate: files.certificate,
                key: files.key,
            });
        }
        let issuer = Issuer::from_ca_cert_der(&certificate, key);
        Ok(Self {
            issuer: issuer.map_err(|error| invalid(error.to_string()))?,
            certificate,
            expires,
            dir: None,
        })
    }

    /// The CA's certificate.
    pub fn certificate(&self) -> &CertificateDer<'static> {
        &self.certificate
    }

    /// Expiry of the CA's certificate.
    pub fn expires(&self) -> Time {
        Time(self.expires * 1_000)
    }

    /// Returns the certificate and the private key as one PEM text.
    pub fn to_pem(&self) -> Zeroizing<String> {
        let key = Zeroizing::new(self.issuer.key().serialize_pem());
        Zeroizing::new(to_pem(&self.certificate) + &key)
    }

    /// Writes `ca.key` in `dir`. Never replaces a file.
    pub fn save_key(&self, dir: &Path) -> Result<(), CertError> {
        let key = Zeroizing::new(self.issuer.key().serialize_pem());
        write_file(&CertPaths::authority(dir).key, &key, 0o600, false)
    }

    /// Signs a leaf certificate that is valid until `expires`, in seconds since 1970, or until the
    /// CA expires.
    pub(super) fn sign(
        &self,
        mut params: CertificateParams,
        key: &impl PublicKeyData,
        expires: u64,
    ) -> Result<CertificateDer<'static>, CertError> {
        params.not_after = date(expires.min(self.expires));
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.use_authority_key_identifier_extension = true;
        Ok(params.signed_by(key, &self.issuer)?.into())
    }
}
