//! The self-signed certificate by which apps know a signing key.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use jiff::{Timestamp, tz::Offset};
use rcgen::{CertificateParams, DistinguishedName, DnType, KeyPair, date_time_ymd};
use sha2::{Digest as _, Sha256};

use crate::writer::{DS, Element};

/// A certificate in DER form.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Certificate(pub Vec<u8>);

impl Certificate {
    /// Makes a certificate for an RSA key in PKCS#8 form, which is valid for ten years.
    pub fn issue(private_key: &[u8], now_ms: u64) -> Result<Self, rcgen::Error> {
        let year = i32::from(Offset::UTC.to_datetime(timestamp(now_ms)).year());
        let mut parameters = CertificateParams::default();
        parameters.distinguished_name = DistinguishedName::new();
        parameters
            .distinguished_name
            .push(DnType::CommonName, "Quorid SAML");
        parameters.not_before = date_time_ymd(year - 1, 12, 31);
        parameters.not_after = date_time_ymd(year + 10, 12, 31);
        let certificate = parameters.self_signed(&KeyPair::try_from(private_key)?)?;
        Ok(Self(certificate.der().to_vec()))
    }

    /// Name by which admins choose the key: the first 8 bytes of the certificate's SHA-256
    /// fingerprint.
    pub fn id(&self) -> String {
        let digest = Sha256::digest(&self.0);
        format!(
            "{:016x}",
            u64::from_be_bytes(std::array::from_fn(|at| digest[at]))
        )
    }

    /// The text of a PEM file.
    pub fn to_pem(&self) -> String {
        // 48 bytes give the 64 characters of a PEM line.
        let lines: Vec<_> = self
            .0
            .chunks(48)
            .map(|chunk| BASE64_STANDARD.encode(chunk))
            .collect();
        format!(
            "-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n",
            lines.join("\n")
        )
    }

    pub(crate) fn key_info(&self) -> Element {
        let certificate =
            Element::new(DS, "X509Certificate").text(&BASE64_STANDARD.encode(&self.0));
        Element::new(DS, "KeyInfo").child(Element::new(DS, "X509Data").child(certificate))
    }
}

/// The time without its fraction of a second.
pub(crate) fn timestamp(ms: u64) -> Timestamp {
    let seconds = i64::try_from(ms / 1_000).unwrap_or(i64::MAX);
    Timestamp::from_second(seconds).unwrap_or(Timestamp::MAX)
}
