//! Copies of replicated certificates in the data directory, for use while the state is unavailable.
//!
//! A server needs its renewals before it opens the state, and `quorid admin recover` reads the
//! encrypted CA key beside a running server. Neither file has a secret in the clear.
//!
//! *Renewals* are a server's future certificates, which an admin has signed in advance.

use std::{
    fs, io,
    os::unix::fs::{MetadataExt as _, chown},
    path::Path,
};

use data_encoding::BASE64;
use quorid_api::pem;
use quorid_directory::Certificates;
use quorid_net::{
    certs::{CertError, to_pem, write_file},
    tls::{ServerTls, TlsSetupError},
};

use crate::config::ValidatedServerConfig;

const RENEWALS: &str = "renewals.pem";
/// One line for each backup key: an age file in base64.
const CA_KEY: &str = "ca-key.sealed";

/// Loads a server's certificates. A damaged file of renewals counts as empty until it is rewritten.
pub fn load_tls(config: &ValidatedServerConfig) -> Result<ServerTls, TlsSetupError> {
    let renewals = pem::certificates("the renewals", &config.data_dir.join(RENEWALS));
    let renewals = renewals
        .unwrap_or_default()
        .into_iter()
        .map(|der| der.to_vec());
    ServerTls::load_with_renewals(&config.tls, renewals.collect())
}

/// Reads the CA key, encrypted to each backup key. Empty if the cluster does not keep it.
pub fn read_ca_key(data_dir: &Path) -> io::Result<Vec<Vec<u8>>> {
    match fs::read_to_string(data_dir.join(CA_KEY)) {
        Ok(text) => text
            .lines()
            .map(|line| BASE64.decode(line.as_bytes()).map_err(io::Error::other))
            .collect(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

/// Writes the renewals of `server` and the encrypted CA key. A file is left alone if it is up to
/// date, or if there is nothing to write to it.
pub(crate) fn save(
    data_dir: &Path,
    server: &str,
    certificates: &Certificates,
) -> Result<(), CertError> {
    let renewals = certificates.renewals_of(server).into_iter();
    let renewals = renewals.flat_map(|renewals| &renewals.certificates);
    let renewals: String = renewals.map(|der| to_pem(der)).collect();
    let ca_key = certificates.ca_key.iter();
    let ca_key: String = ca_key
        .map(|key| BASE64.encode(&key.ciphertext) + "\n")
        .collect();
    for (name, content) in [(RENEWALS, renewals), (CA_KEY, ca_key)] {
        let path = data_dir.join(name);
        if !content.is_empty() && fs::read(&path).ok().as_deref() != Some(content.as_bytes()) {
            write_file(&path, &content, 0o600, /* force */ true)?;
            // A restore may run as root. Give the file to the owner of the data directory, so that
            // the server can read it.
            let chowned = fs::metadata(data_dir).and_then(|owner| {
                if rustix::process::geteuid().is_root() {
                    chown(&path, Some(owner.uid()), Some(owner.gid()))?;
                }
                Ok(())
            });
            chowned.map_err(|error| CertError::Write { path, error })?;
        }
    }
    Ok(())
}
