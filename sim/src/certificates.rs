//! TLS certificates for one simulated cluster. The keys are Ed25519, whose signatures always have
//! the same length. With other keys, the random numbers that TLS draws itself would change the
//! sizes of messages, and runs with the same seed would differ.

use std::{fs, path::Path, time::Duration};

use anyhow::Context as _;
use quorid_net::tls::{ADMIN_UNIT, SERVER_UNIT, peer_server_name};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, PKCS_ED25519, SerialNumber,
};
use tempfile::TempDir;

/// Creates a folder whose name contains the process id. If the name existed, as after a killed run,
/// tempfile would draw more random numbers from the seed, which would change the run.
pub(crate) fn temporary_folder() -> std::io::Result<TempDir> {
    tempfile::Builder::new()
        .prefix(&format!("quorid-sim-{}-", std::process::id()))
        .tempdir()
}

/// Temporary folder with certificates and keys for a simulated cluster. It is deleted when this
/// value is dropped.
pub(crate) struct SimCertificateFolder(TempDir);

impl SimCertificateFolder {
    /// Creates a certificate authority, a certificate for each server, and one for an admin.
    pub(crate) fn make(servers: &[&str]) -> anyhow::Result<Self> {
        let folder = temporary_folder().context("making a folder for certificates")?;
        let folder = Self(folder);
        let key = KeyPair::generate_for(&PKCS_ED25519)?;
        let mut ca = params("Simulated CA", "quorid-ca", 1);
        ca.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        ca.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        folder.write("ca", &ca.self_signed(&key)?.pem(), &key)?;
        let issuer = Issuer::new(ca, key);
        for (serial, name) in (2..).zip(servers) {
            let mut leaf = params(name, SERVER_UNIT, serial);
            leaf.subject_alt_names = [(*name).to_owned(), peer_server_name(name)]
                .map(|name| name.try_into().map(rcgen::SanType::DnsName))
                .into_iter()
                .collect::<Result<_, _>>()?;
            leaf.extended_key_usages = vec![
                ExtendedKeyUsagePurpose::ServerAuth,
                ExtendedKeyUsagePurpose::ClientAuth,
            ];
            folder.sign(name, leaf, &issuer)?;
        }
        let mut admin = params("operator", ADMIN_UNIT, 100);
        admin.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        folder.sign("operator", admin, &issuer)?;
        Ok(folder)
    }

    pub(crate) fn folder(&self) -> &Path {
        self.0.path()
    }

    fn sign(
        &self,
        name: &str,
        params: CertificateParams,
        issuer: &Issuer<'_, KeyPair>,
    ) -> anyhow::Result<()> {
        let key = KeyPair::generate_for(&PKCS_ED25519)?;
        self.write(name, &params.signed_by(&key, issuer)?.pem(), &key)
    }

    fn write(&self, name: &str, certificate: &str, key: &KeyPair) -> anyhow::Result<()> {
        let put = |suffix: &str, text: &str| {
            let path = self.folder().join(format!("{name}.{suffix}"));
            fs::write(&path, text).with_context(|| format!("writing {}", path.display()))
        };
        put("crt", certificate)?;
        put("key", &key.serialize_pem())
    }
}

/// Parameters of a TLS certificate. It is valid from 1970 on, because the simulated system clock
/// begins there.
fn params(name: &str, unit: &str, serial: u64) -> CertificateParams {
    let mut subject = DistinguishedName::new();
    subject.push(DnType::CommonName, name);
    subject.push(DnType::OrganizationalUnitName, unit);
    let mut params = CertificateParams::default();
    params.distinguished_name = subject;
    params.serial_number = Some(SerialNumber::from(serial));
    params.not_before = rcgen::date_time_ymd(1970, 1, 1);
    params.not_after = params.not_before + Duration::from_secs(365 * 86_400);
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params
}
