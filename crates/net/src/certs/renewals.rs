//! Renewals: future certificates for a server's key, which the CA signs in advance.
//!
//! A renewal has the key and the names of the server's original certificate. The `description` in
//! its subject states when the original was issued and when the renewal was signed, so that a
//! revocation of either applies to it. docs/decisions/certificates.md has the reasons.

use quorid_directory::Time;
use rcgen::{DnType, SerialNumber, SubjectPublicKeyInfo};
use rustls_pki_types::CertificateDer;
use sha2::{Digest as _, Sha256};
use x509_parser::prelude::{FromDer as _, X509Certificate, X509Name};

use super::{
    CertError, CertificateAuthority, CertificatePurpose, LEAF_DAYS, date, parse_details, server,
};
use crate::tls::{issuance_of, peer_server_name};

const DAY: u64 = 86_400;
/// Time for which two consecutive certificates are both valid, in seconds.
const OVERLAP: u64 = 95 * DAY;
/// Maximum number of renewals for one certificate. Each adds two years of validity.
const RENEWALS_MAX: usize = 8;
/// OID of the attribute `description`.
const DESCRIPTION: [u64; 4] = [2, 5, 4, 13];

impl CertificateAuthority {
    /// Signs the successors of a server's certificate, until the CA expires. Fails unless this CA
    /// issued `original` to `name`: the server supplies `original`, and could otherwise obtain a
    /// certificate for any name.
    pub fn sign_renewals(
        &self,
        name: &str,
        original: &CertificateDer<'_>,
        signed_at: Time,
    ) -> Result<Vec<CertificateDer<'static>>, CertError> {
        let not_issued = || CertError::NotIssued(name.to_owned());
        let (_, parsed) = X509Certificate::from_der(original).map_err(|_| not_issued())?;
        let (_, ca) = X509Certificate::from_der(&self.certificate).map_err(|_| not_issued())?;
        let is_signed_by_ca = parsed.verify_signature(Some(ca.public_key())).is_ok();
        let mut details = parse_details(original).map_err(|_| not_issued())?;
        let is_this_server = details.purpose == CertificatePurpose::Server && details.name == name;
        if !is_signed_by_ca || !is_this_server {
            return Err(not_issued());
        }
        let issued_at = issuance_of(original).ok_or_else(not_issued)?.issued_at;
        // `server` takes only the hosts for clients, and adds the name for peers itself.
        details.hosts.retain(|host| *host != peer_server_name(name));
        let mut params = server(name, &details.hosts)?;
        params.distinguished_name.push(
            DnType::from_oid(&DESCRIPTION),
            format!("renewal {} {}", issued_at.0, signed_at.0),
        );
        let key = SubjectPublicKeyInfo::from_der(parsed.public_key().raw)?;

        // Each renewal begins `OVERLAP` before its predecessor expires. `sign` shortens the last
        // one to the lifetime of the CA. All of these times are in seconds since 1970.
        let mut renewals = Vec::new();
        let mut expires = u64::try_from(details.not_after).unwrap_or(0);
        while expires < self.expires && renewals.len() < RENEWALS_MAX {
            let begins = expires.saturating_sub(OVERLAP);
            expires = begins + u64::from(LEAF_DAYS) * DAY;
            params.not_before = date(begins);
            // The default serial number depends on the key alone, so all renewals would share it.
            let digest = Sha256::digest(format!("{name} {} {begins}", signed_at.0));
            params.serial_number = Some(SerialNumber::from_slice(&digest[..16]));
            renewals.push(self.sign(params.clone(), &key, expires)?);
        }
        Ok(renewals)
    }
}

/// Returns when a renewal's original was issued, and when the renewal was signed. `None` for the
/// subject of any other certificate. The description is `renewal <issued> <signed>`, with both
/// times in milliseconds since 1970.
pub(crate) fn renewal_times(subject: &X509Name<'_>) -> Option<(Time, Time)> {
    let description = subject.iter_attributes().find(|attribute| {
        let arcs = attribute.attr_type().iter();
        arcs.is_some_and(|arcs| arcs.eq(DESCRIPTION))
    })?;
    let times = description.as_str().ok()?.strip_prefix("renewal ")?;
    let (issued, signed) = times.split_once(' ')?;
    Some((Time(issued.parse().ok()?), Time(signed.parse().ok()?)))
}

/// Whether two certificates are the same original or renewals of it: they have the same holder, key
/// and time of issue.
pub fn have_same_original(one: &[u8], other: &[u8]) -> bool {
    let original = |der: &[u8]| {
        let issuance = issuance_of(&CertificateDer::from(der))?;
        Some((
            issuance.holder,
            issuance.issued_at,
            parse_details(der).ok()?.public_key,
        ))
    };
    original(one).is_some_and(|one| Some(one) == original(other))
}
