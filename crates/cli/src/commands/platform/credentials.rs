//! Creates admin and server certificates, as files to store in a Secret or a bucket.
//!
//! They are valid as long as the CA is. Renewals are stored on a server's volume, and a server that
//! has lost its volume must be able to start with its original certificate.

use std::{collections::BTreeMap, fs, path::Path};

use quorid_net::certs::{self, CA_DAYS, CertOptions, CertPaths, DAYS_MAX};
use rustls_pki_types::{CertificateDer, pem::PemObject as _};

use crate::{
    commands::init::ADMIN,
    shared::errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
};

/// Contents by file name.
pub(super) type Files = BTreeMap<String, String>;

pub(super) const CA_CERT: &str = "ca.crt";
pub(super) const CA_KEY: &str = "ca.key";

/// Creates the CA in `dir` unless it exists, and the admin's certificate unless it is current.
/// Returns these files.
pub(super) fn issue_admin(dir: &Path) -> CommandResult<Files> {
    let ca = CertPaths::authority(dir);
    if !ca.key.exists() {
        certs::make_ca(dir, CA_DAYS)?;
    }
    let admin = CertPaths::named(dir, ADMIN);
    if !read(&admin.certificate).is_ok_and(|pem| is_current(&pem, dir, &[])) {
        certs::make_admin(ADMIN, &options(dir, dir))?;
    }
    let paths = [ca.certificate, ca.key, admin.certificate, admin.key];
    let named = paths.iter().map(|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        Ok((name.into_owned(), read(path)?))
    });
    named.collect()
}

/// Returns a new certificate for a server, and its key. `dir` has the CA.
pub(super) fn issue_server(
    dir: &Path,
    name: &str,
    hosts: &[String],
) -> CommandResult<(String, String)> {
    let scratch = tempfile::tempdir_in(dir).or_failure(CommandFailure::io, dir.display())?;
    let files = certs::make_server(name, hosts, &options(dir, scratch.path()))?;
    Ok((read(&files.certificate)?, read(&files.key)?))
}

/// Whether a certificate was issued by the CA in `dir`, expires no earlier than that CA, and is
/// valid for all `hosts`.
pub(super) fn is_current(pem: &str, dir: &Path, hosts: &[String]) -> bool {
    let der = CertificateDer::from_pem_slice(pem.as_bytes()).ok();
    let Some(leaf) = der.and_then(|der| certs::parse_details(&der).ok()) else {
        return false;
    };
    let cas = certs::inspect(&CertPaths::authority(dir).certificate).unwrap_or_default();
    let covers_host = |host: &String| {
        leaf.hosts
            .iter()
            .any(|named| named.eq_ignore_ascii_case(host))
    };
    // Comparing names is enough, because each CA has a random name.
    cas.iter()
        .any(|ca| ca.name == leaf.issuer && ca.not_after <= leaf.not_after)
        && hosts.iter().all(covers_host)
}

fn options(ca_dir: &Path, out_dir: &Path) -> CertOptions {
    CertOptions {
        out_dir: out_dir.to_owned(),
        days: DAYS_MAX,
        force: true,
        ..CertOptions::in_dir(ca_dir)
    }
}

pub(super) fn read(path: &Path) -> CommandResult<String> {
    fs::read_to_string(path).or_failure(CommandFailure::io, path.display())
}
