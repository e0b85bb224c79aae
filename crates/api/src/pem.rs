//! Reads certificates and private keys from PEM files, for clients, servers and `quorid cert`.

use std::{
    fs::File,
    io::Read as _,
    path::{Path, PathBuf},
};

use rustls::RootCertStore;
use rustls_pki_types::{
    CertificateDer, PrivateKeyDer,
    pem::{self, PemObject},
};

const CA: &str = "the CA certificate";
/// Maximum size of a PEM file. All public CAs together have a few hundred KiB.
const BYTES_MAX: usize = 4 << 20;

/// Error for a PEM file that is missing, unreadable or has the wrong content.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot use {what} {}: {problem}", path.display())]
pub struct PemError {
    /// Expected content of the PEM file, such as `the private key`.
    pub what: &'static str,
    /// Path of the PEM file that cannot be used.
    pub path: PathBuf,
    /// Description of the problem with the PEM file.
    pub problem: String,
}

impl PemError {
    /// Error for a PEM file that was read but cannot be used.
    pub fn new(what: &'static str, path: &Path, problem: impl ToString) -> Self {
        Self {
            what,
            path: path.to_owned(),
            problem: problem.to_string(),
        }
    }
}

/// Reads all certificates in a PEM file, in their order. Fails if the file contains none.
pub fn certificates(
    what: &'static str,
    path: &Path,
) -> Result<Vec<CertificateDer<'static>>, PemError> {
    let pem = read(what, path)?;
    let read = CertificateDer::pem_slice_iter(&text(&pem)).collect();
    let certificates: Result<Vec<_>, _> = read;
    let certificates = certificates.map_err(|error| parse_error(what, path, error))?;
    if certificates.is_empty() {
        return Err(PemError::new(
            what,
            path,
            "the file contains no PEM certificate",
        ));
    }
    Ok(certificates)
}

/// Reads the private key in a PEM file.
pub fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>, PemError> {
    let what = "the private key";
    let pem = read(what, path)?;
    let key = PrivateKeyDer::from_pem_slice(&text(&pem));
    key.map_err(|error| parse_error(what, path, error))
}

/// Reads the trusted certificate authorities from a PEM file. The file may contain several, such as
/// an old CA and its successor.
pub fn trusted(path: &Path) -> Result<RootCertStore, PemError> {
    roots(path, &authorities(path)?)
}

/// Reads the certificates of the CAs in a PEM file, in their order. Fails if the file
/// contains none.
pub fn authorities(path: &Path) -> Result<Vec<CertificateDer<'static>>, PemError> {
    certificates(CA, path)
}

/// Creates a certificate store that trusts these CAs. `path` is the file from which they
/// were read; error messages name it.
pub fn roots(path: &Path, authorities: &[CertificateDer<'_>]) -> Result<RootCertStore, PemError> {
    let mut roots = RootCertStore::empty();
    for certificate in authorities {
        roots
            .add(certificate.clone().into_owned())
            .map_err(|error| PemError::new(CA, path, error))?;
    }
    Ok(roots)
}

fn read(what: &'static str, path: &Path) -> Result<Vec<u8>, PemError> {
    let mut pem = Vec::new();
    File::open(path)
        .and_then(|file| file.take(BYTES_MAX as u64 + 1).read_to_end(&mut pem))
        .map_err(|error| PemError::new(what, path, error))?;
    if pem.len() > BYTES_MAX {
        let why = format!(
            "it is larger than {} MiB: is it the right file?",
            BYTES_MAX >> 20
        );
        return Err(PemError::new(what, path, why));
    }
    Ok(pem)
}

/// Returns the PEM text in a file without what editors and deployment tools add: byte order marks,
/// the zero bytes of UTF-16, indentation, and line breaks that are written as the two characters
/// `\n`.
fn text(file: &[u8]) -> Vec<u8> {
    let ascii = file.iter().filter(|byte| (1..0x80).contains(*byte));
    let text: String = ascii.copied().map(char::from).collect();
    let text = text.replace("\\r", "").replace("\\n", "\n");
    let lines: Vec<_> = text.lines().map(str::trim).collect();
    lines.join("\n").into_bytes()
}

fn parse_error(what: &'static str, path: &Path, error: pem::Error) -> PemError {
    if matches!(error, pem::Error::NoItemsFound) {
        return PemError::new(what, path, "the file contains none in PEM format");
    }
    if matches!(error, pem::Error::MissingSectionEnd { .. }) {
        return PemError::new(what, path, "the file is incomplete");
    }
    PemError::new(what, path, error)
}

#[cfg(test)]
mod tests;
