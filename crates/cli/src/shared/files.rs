//! Reads the local files and fetches the URLs that a spec refers to. A *spec* is the desired
//! configuration of an object, such as an app, from which `quorid_admin` computes the changes.

use std::{
    env,
    fs::File,
    io::{self, BufRead as _, BufReader, Read as _},
    path::Path,
    sync::Arc,
};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::{Request, header};
use quorid_admin::{Error, ErrorKind, Files, Result};
use quorid_api::pem;
use quorid_formats::text::read_text;
use quorid_presets::PUBLIC_AUTHORITIES;
use quorid_runtime::{http_client::Client, seams::TcpNetwork};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

const FILE_HINT: &str = "--document-file FILE, with a copy of the document";
/// First bytes of a DER certificate, the default export format on Windows. No text starts with
/// them.
const DER_SEQUENCE: &[u8] = b"\x30\x82";
const NOT_PEM: &str = "it is a binary (DER) certificate, but PEM is needed; export it as \"Base-64 \
    encoded X.509\", or convert it with `openssl x509 -inform der -in FILE -out ca.pem`";

/// Gives `quorid_admin` access to this host's files and to the network.
pub(crate) struct LocalFiles;

impl Files for LocalFiles {
    fn read(&self, path: &Path) -> io::Result<String> {
        let mut file = BufReader::new(File::open(path)?);
        if file.fill_buf()?.starts_with(DER_SEQUENCE) {
            return Err(io::Error::new(io::ErrorKind::InvalidData, NOT_PEM));
        }
        read_text(file)
    }

    fn read_bytes(&self, path: &Path, bytes_max: usize) -> io::Result<Vec<u8>> {
        read_bounded(path, bytes_max)
    }

    fn fetch<'a>(&'a self, url: &'a str) -> BoxFuture<'a, Result<Vec<u8>>> {
        Box::pin(async move {
            let tls = tls().map_err(|error| error.hint(FILE_HINT))?;
            let client = Client::new(Arc::new(TcpNetwork), Some(tls));
            let request = Request::get(url)
                .header(header::ACCEPT, "application/json")
                .header(header::USER_AGENT, "quorid");
            let body = async { client.send(request, Bytes::new()).await?.bytes().await };
            body.await
                .map_err(|why| Error::new(ErrorKind::Unreachable, why.to_string()).hint(FILE_HINT))
        })
    }
}

/// Reads a text file in UTF-8, or in the encoding that its byte order mark names.
pub(crate) fn read_file(path: &Path) -> io::Result<String> {
    File::open(path).and_then(read_text)
}

/// Reads a file, but stops one byte past `bytes_max`, so that the caller can tell it is too large.
pub(crate) fn read_bounded(path: &Path, bytes_max: usize) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    let mut file = File::open(path)?.take(bytes_max as u64 + 1);
    file.read_to_end(&mut content)?;
    Ok(content)
}

/// Trusts the CAs of the system, or those in the file that `SSL_CERT_FILE` names.
pub(super) fn tls() -> Result<Arc<ClientConfig>> {
    let file = env::var_os("SSL_CERT_FILE").unwrap_or_else(|| PUBLIC_AUTHORITIES.into());
    tls_trusting(Path::new(&file)).map_err(|error| {
        error.hint(
            "set the environment variable SSL_CERT_FILE to a file with the CA certificates \
            to trust",
        )
    })
}

/// Trusts only the CAs in a file.
pub(crate) fn tls_trusting(file: &Path) -> Result<Arc<ClientConfig>> {
    let authorities = pem::authorities(file).map_err(|why| Error::invalid(why.to_string()))?;
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(authorities);
    let config = ClientConfig::builder_with_provider(Arc::new(quorid_api::tls::provider()))
        .with_safe_default_protocol_versions()
        .expect("ring supports TLS 1.2 and 1.3")
        .with_root_certificates(roots)
        .with_no_client_auth();
    Ok(Arc::new(config))
}
