//! TLS certificates of a cluster: creates the certificate authority, and certificates for servers
//! and admins.
//!
//! Each cluster has one certificate authority. The organisational unit of a certificate states its
//! purpose: `quorid-server` or `quorid-operator`. A server's certificate contains the hosts under
//! which clients reach the server, and `<server name>.server.quorid`, which the other servers
//! verify.
//!
//! Files are created atomically, and keys have mode 0600. An existing certificate is replaced only
//! on request. The files of a CA are never replaced, because all certificates of the
//! cluster depend on them.

mod ca;
mod error;
mod inspect;
mod remote_keys;
pub(crate) mod renewals;

use std::{
    fs,
    io::{self, Write as _},
    net::IpAddr,
    path::{Path, PathBuf},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use quorid_runtime::atomic_file::{folder_of, inherit_access};
use rcgen::{
    CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, KeyPair, SanType,
};
use time::OffsetDateTime;

pub use ca::CertificateAuthority;
pub use error::CertError;
pub use inspect::{
    CertificateDetails, CertificatePurpose, InvalidCertificate, inspect, parse_details,
};
pub use remote_keys::{NewCertificateSubject, check_applicant, key_of};
pub use renewals::have_same_original;

use crate::tls::{ADMIN_UNIT, PEER_DOMAIN, SERVER_UNIT, is_host_label, peer_server_name};

/// Organisational unit in the certificate of a cluster's CA.
pub const CA_UNIT: &str = "quorid-ca";
/// Default validity of a cluster's certificate authority: ten years, in days.
pub const CA_DAYS: u32 = 3_653;
/// Default validity of a server's or admin's certificate, in days.
pub const LEAF_DAYS: u32 = 825;
/// Maximum validity of a certificate: a hundred years, in days.
pub const DAYS_MAX: u32 = 36_525;

/// Time before its creation from which a certificate is valid, so that hosts whose clock is behind
/// accept it.
pub(crate) const CLOCK_SKEW: Duration = Duration::from_secs(3_600);
const CA_NAME: &str = "ca";

/// Paths of a certificate and its private key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertPaths {
    /// Path of the certificate, PEM.
    pub certificate: PathBuf,
    /// Path of the private key, PEM. Only its owner can read the file.
    pub key: PathBuf,
}

impl CertPaths {
    /// Returns the paths `<name>.crt` and `<name>.key` in `dir`.
    pub fn named(dir: &Path, name: &str) -> Self {
        Self {
            certificate: dir.join(format!("{name}.crt")),
            key: dir.join(format!("{name}.key")),
        }
    }

    /// Returns the paths of the certificate authority's files in `dir`: `ca.crt` and `ca.key`.
    pub fn authority(dir: &Path) -> Self {
        Self::named(dir, CA_NAME)
    }
}

/// Options for creating a server's or admin's certificate.
#[derive(Clone, Debug)]
pub struct CertOptions {
    /// Directory with the files `ca.crt` and `ca.key` of the certificate authority.
    pub ca_dir: PathBuf,
    /// Directory for the new certificate and key; created if it is missing.
    pub out_dir: PathBuf,
    /// Validity of the new certificate in days. The certificate never outlives that of the
    /// CA.
    pub days: u32,
    /// True if an existing certificate with the same name is replaced.
    pub force: bool,
}

impl CertOptions {
    /// Returns options for creating a certificate in the directory of the CA, with the
    /// default validity. Existing files are not replaced.
    pub fn in_dir(dir: &Path) -> Self {
        Self {
            ca_dir: dir.to_owned(),
            out_dir: dir.to_owned(),
            days: LEAF_DAYS,
            force: false,
        }
    }
}

/// Creates the certificate authority of a cluster, with the files `ca.crt` and `ca.key` in `dir`.
/// It is valid for `days`.
pub fn make_ca(dir: &Path, days: u32) -> Result<CertPaths, CertError> {
    let files = CertPaths::authority(dir);
    refuse_overwriting(
        &files,
        ": every certificate in its cluster depends on it; choose another directory with --out",
    )?;
    let ca = CertificateAuthority::generate(days)?;
    ca.save_key(dir)?;
    let certificate = to_pem(ca.certificate());
    // `false`: an existing file is not replaced.
    write_file(&files.certificate, &certificate, 0o644, false)?;
    Ok(files)
}

/// Folder beside the CA, with the certificates of the servers whose keys were made elsewhere.
const ISSUED: &str = "issued";

/// Creates the TLS certificate of the server `name`, which clients reach under `hosts`. If `hosts`
/// is empty, the hosts of the replaced certificate are reused.
pub fn make_server(
    name: &str,
    hosts: &[String],
    options: &CertOptions,
) -> Result<CertPaths, CertError> {
    check_server_name(name)?;
    let hosts = if options.force && hosts.is_empty() {
        // The replaced certificate is in `out_dir`, or in `ISSUED` if its key was made elsewhere.
        let dirs = [options.out_dir.clone(), options.ca_dir.join(ISSUED)];
        dirs.iter()
            .map(|dir| existing_hosts(name, dir))
            .find(|hosts| !hosts.is_empty())
            .unwrap_or_default()
    } else {
        hosts.to_vec()
    };
    make_leaf(name, server(name, &hosts)?, options)
}

/// Returns an error if `name` is not a valid server name.
pub fn check_server_name(name: &str) -> Result<(), CertError> {
    if is_host_label(name) && name != CA_NAME {
        Ok(())
    } else {
        Err(CertError::ServerName(name.to_owned()))
    }
}

/// Creates the unsigned content of a server's certificate.
fn server(name: &str, hosts: &[String]) -> Result<CertificateParams, CertError> {
    check_server_name(name)?;
    if hosts.is_empty() {
        return Err(CertError::NoHost(name.to_owned()));
    }
    let mut alternatives = hosts
        .iter()
        .map(|host| client_host(host))
        .collect::<Result<Vec<_>, _>>()?;
    alternatives.push(alternative_name(&peer_server_name(name))?);
    let mut params = params(name, SERVER_UNIT, 0);
    params.subject_alt_names = alternatives;
    params.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];
    Ok(params)
}

/// Returns the host names for clients in the existing certificate of server `name` in `dir`; empty
/// if there is none.
fn existing_hosts(name: &str, dir: &Path) -> Vec<String> {
    let chain = inspect(&CertPaths::named(dir, name).certificate);
    // The first certificate of the chain is that of the server.
    let hosts = chain.map_or_else(|_| Vec::new(), |mut chain| chain.swap_remove(0).hosts);
    let for_clients = |host: &String| *host != peer_server_name(name);
    hosts.into_iter().filter(for_clients).collect()
}

/// Creates the certificate of the admin `name`. Admins have all permissions.
pub fn make_admin(name: &str, options: &CertOptions) -> Result<CertPaths, CertError> {
    make_leaf(name, admin(name)?, options)
}

/// Creates the unsigned content of an admin's certificate.
fn admin(name: &str) -> Result<CertificateParams, CertError> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '@' | '-');
    let has_valid_start = name.starts_with(|c: char| c.is_ascii_alphanumeric());
    if name.len() > 63 || !has_valid_start || !name.chars().all(is_allowed) || name == CA_NAME {
        return Err(CertError::CommonName(name.to_owned()));
    }
    let mut params = params(name, ADMIN_UNIT, 0);
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    Ok(params)
}

fn make_leaf(
    name: &str,
    params: CertificateParams,
    options: &CertOptions,
) -> Result<CertPaths, CertError> {
    let files = CertPaths::named(&options.out_dir, name);
    if !options.force {
        refuse_overwriting(&files, "; replace it with --force")?;
    }
    let key = new_key()?;
    let certificate =
        CertificateAuthority::read(&options.ca_dir)?.sign(params, &key, expiry(options.days))?;
    write_pair(&files, &key, &to_pem(&certificate), options.force)?;
    Ok(files)
}

/// Encodes a DER certificate as PEM.
pub fn to_pem(certificate: &[u8]) -> String {
    // 48 bytes give the 64 Base64 characters of a PEM line.
    let lines = certificate.chunks(48);
    let lines: String = lines
        .map(|line| BASE64_STANDARD.encode(line) + "\n")
        .collect();
    format!("-----BEGIN CERTIFICATE-----\n{lines}-----END CERTIFICATE-----\n")
}

/// Creates the content that all certificates share. `expires` is in seconds since 1970. It is 0 for
/// a server or admin, whose expiry `CertificateAuthority::sign` sets.
fn params(common_name: &str, unit: &str, expires: u64) -> CertificateParams {
    let mut subject = DistinguishedName::new();
    subject.push(DnType::CommonName, common_name);
    subject.push(DnType::OrganizationalUnitName, unit);
    let mut params = CertificateParams::default();
    params.distinguished_name = subject;
    params.not_before = date(now().saturating_sub(CLOCK_SKEW.as_secs()));
    params.not_after = date(expires);
    params
}

fn date(seconds: u64) -> OffsetDateTime {
    rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(seconds)
}

#[allow(clippy::disallowed_methods, reason = "no server makes certificates")]
fn now() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |since| since.as_secs())
}

/// Returns the time that is `days` from now, in seconds since 1970.
fn expiry(days: u32) -> u64 {
    now() + u64::from(days.clamp(1, DAYS_MAX)) * 86_400
}

/// Validates a host name or address under which clients reach a server. Refuses names in the domain
/// of the servers (`.server.quorid`), because a certificate with such a name could impersonate
/// another server.
fn client_host(host: &str) -> Result<SanType, CertError> {
    if host.to_ascii_lowercase().ends_with(PEER_DOMAIN) {
        return Err(CertError::PeerName(host.to_owned()));
    }
    alternative_name(host)
}

/// Parses a host name or IP address as a subject alternative name.
fn alternative_name(host: &str) -> Result<SanType, CertError> {
    if let Ok(address) = host.parse::<IpAddr>() {
        return Ok(SanType::IpAddress(address));
    }
    let invalid = || CertError::Host(host.to_owned());
    let lower = host.to_ascii_lowercase();
    // A host of digits and dots that is no valid IPv4 address is probably a mistyped address, not a
    // host name.
    let numeric = lower.bytes().all(|b| b.is_ascii_digit() || b == b'.');
    // Host names with underscores are accepted, because Docker Compose generates them and its DNS
    // resolves them. For the check, an underscore counts as a letter.
    let is_label = |label: &str| is_host_label(&label.replace('_', "a"));
    if lower.len() > 253 || numeric || !lower.split('.').all(is_label) {
        return Err(invalid());
    }
    let name = lower.as_str().try_into().map_err(|_| invalid())?;
    Ok(SanType::DnsName(name))
}

/// Fails if the key or the certificate exists. `remedy` is appended to the error message.
fn refuse_overwriting(files: &CertPaths, remedy: &'static str) -> Result<(), CertError> {
    for path in [&files.key, &files.certificate] {
        if path.symlink_metadata().is_ok() {
            return Err(CertError::Exists {
                path: path.clone(),
                remedy,
            });
        }
    }
    Ok(())
}

fn write_pair(
    files: &CertPaths,
    key: &KeyPair,
    certificate: &str,
    force: bool,
) -> Result<(), CertError> {
    write_file(&files.key, &key.serialize_pem(), 0o600, force)?;
    write_file(&files.certificate, certificate, 0o644, force)
}

/// Writes a file atomically with the permissions `mode`. Replaces an existing file only with
/// `force`, and keeps its owner and permissions then.
pub fn write_file(path: &Path, content: &str, mode: u32, force: bool) -> Result<(), CertError> {
    write_atomically(path, content, mode, force).map_err(|error| CertError::Write {
        path: path.to_owned(),
        error,
    })
}

/// Writes to a temporary file, syncs the file and renames it, so that no reader sees an incomplete
/// file.
fn write_atomically(path: &Path, content: &str, mode: u32, force: bool) -> io::Result<()> {
    use std::os::unix::fs::PermissionsExt as _;

    let dir = folder_of(path);
    fs::create_dir_all(dir)?;
    let mut file = tempfile::Builder::new()
        .permissions(fs::Permissions::from_mode(mode))
        .tempfile_in(dir)?;
    file.write_all(content.as_bytes())?;
    if force {
        inherit_access(file.as_file(), path)?;
    }
    file.as_file().sync_all()?;
    if force {
        file.persist(path)?;
    } else {
        file.persist_noclobber(path)?;
    }
    Ok(())
}

/// Generates a P-256 key. The library's default, P-384, makes every handshake several times slower.
pub(crate) fn new_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]
mod tests;
