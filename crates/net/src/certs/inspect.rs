//! Reads certificate files: names, purpose, validity and fingerprint.

use std::path::Path;

use quorid_api::{pem, pem::PemError};
use sha2::{Digest as _, Sha256};
use strum::IntoStaticStr;
use x509_parser::{
    certificate::X509Certificate, error::X509Error, extensions::GeneralName, nom,
    prelude::FromDer as _,
};

use super::CertError;
use crate::tls::{ADMIN_UNIT, SERVER_UNIT, name_of, unit_of};

/// Purpose of a certificate, by its organisational unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum CertificatePurpose {
    /// Certificate of a cluster's certificate authority.
    Authority,
    /// Certificate of a server.
    Server,
    /// Certificate of an admin.
    Operator,
    /// Certificate that is not marked as that of a CA, a server or an admin.
    Other,
}

impl CertificatePurpose {
    /// Returns the purpose of the certificate as one word, for output.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Content of one TLS certificate, as read from a file.
#[derive(Clone, Debug)]
pub struct CertificateDetails {
    /// Common name of the certificate's subject, such as the name of a server or admin.
    pub name: String,
    /// Purpose of the certificate: CA, server or admin.
    pub purpose: CertificatePurpose,
    /// Host names and addresses for which the certificate is valid.
    pub hosts: Vec<String>,
    /// Common name of the CA that signed the certificate.
    pub issuer: String,
    /// Start of the certificate's validity, in seconds since 1970.
    pub not_before: i64,
    /// End of the certificate's validity, in seconds since 1970.
    pub not_after: i64,
    /// SHA-256 fingerprint of the certificate, in hexadecimal.
    pub fingerprint: String,
    /// Public key of the certificate's subject, as encoded in the certificate.
    pub public_key: Vec<u8>,
}

/// Reads all certificates of a PEM file, in their order.
pub fn inspect(path: &Path) -> Result<Vec<CertificateDetails>, CertError> {
    let what = "the certificate";
    let read = pem::certificates(what, path)?;
    let read = read.iter().map(|certificate| parse_details(certificate));
    let details = read.collect::<Result<_, _>>();
    Ok(details.map_err(|problem| PemError::new(what, path, problem))?)
}

/// Error for bytes that are not an X.509 certificate.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct InvalidCertificate(nom::Err<X509Error>);

/// Parses a certificate in DER encoding.
pub fn parse_details(der: &[u8]) -> Result<CertificateDetails, InvalidCertificate> {
    let (_, certificate) = X509Certificate::from_der(der).map_err(InvalidCertificate)?;
    let purpose = if certificate.is_ca() {
        CertificatePurpose::Authority
    } else {
        match unit_of(certificate.subject()) {
            Some(SERVER_UNIT) => CertificatePurpose::Server,
            Some(ADMIN_UNIT) => CertificatePurpose::Operator,
            Some(_) | None => CertificatePurpose::Other,
        }
    };
    Ok(CertificateDetails {
        name: name_of(certificate.subject())
            .unwrap_or_default()
            .to_owned(),
        purpose,
        hosts: hosts(&certificate),
        issuer: name_of(certificate.issuer()).unwrap_or_default().to_owned(),
        not_before: certificate.validity().not_before.timestamp(),
        not_after: certificate.validity().not_after.timestamp(),
        fingerprint: fingerprint(der),
        public_key: certificate.public_key().subject_public_key.data.to_vec(),
    })
}

fn hosts(certificate: &X509Certificate<'_>) -> Vec<String> {
    let Ok(Some(alternatives)) = certificate.subject_alternative_name() else {
        return Vec::new();
    };
    let names = &alternatives.value.general_names;
    names.iter().map(host).collect()
}

fn host(name: &GeneralName<'_>) -> String {
    if let GeneralName::DNSName(host) = name {
        (*host).to_owned()
    } else if let GeneralName::IPAddress(bytes) = name {
        address(bytes)
    } else {
        name.to_string()
    }
}

fn address(bytes: &[u8]) -> String {
    if let Ok(v4) = <[u8; 4]>::try_from(bytes) {
        std::net::Ipv4Addr::from(v4).to_string()
    } else if let Ok(v6) = <[u8; 16]>::try_from(bytes) {
        std::net::Ipv6Addr::from(v6).to_string()
    } else {
        format!("{bytes:02x?}")
    }
}

fn fingerprint(der: &[u8]) -> String {
    Sha256::digest(der)
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect::<Vec<_>>()
        .join(":")
}
