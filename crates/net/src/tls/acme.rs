//! TLS for ACME: keys and requests for public certificates, and the TLS-ALPN-01 challenge (RFC
//! 8737).

use std::sync::Arc;

use quorid_directory::Time;
use quorid_runtime::seams::BoxFuture;
use rcgen::{CertificateParams, CustomExtension, DistinguishedName, KeyPair};
use rustls::{
    ClientConfig, RootCertStore, ServerConfig,
    server::ClientHello,
    sign::{CertifiedKey, SingleCertAndKey},
};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, pem::PemObject as _};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::{TlsSetupError, loaded::refused, public::has_host, time_of};
use crate::certs::parse_details;

const ALPN_ACME: &[u8] = b"acme-tls/1";

/// Returns the key authorization of the pending challenge for a host name, if there is one.
pub type ChallengeLookup = Arc<dyn Fn(String) -> BoxFuture<'static, Option<String>> + Send + Sync>;

/// A public certificate from an ACME CA, with its key.
#[derive(Debug)]
pub struct AcmeCertificate {
    pub(super) certified: Arc<CertifiedKey>,
    /// Start of its validity.
    pub begins: Time,
    /// End of its validity.
    pub expires: Time,
}

impl AcmeCertificate {
    /// Checks that a PEM chain is for this host and this PKCS#8 key.
    pub fn parse(host: &str, chain: &str, key: &[u8]) -> Result<Self, TlsSetupError> {
        let chain = CertificateDer::pem_slice_iter(chain.as_bytes());
        let chain = chain.collect::<Result<Vec<_>, _>>().map_err(refused)?;
        let leaf = chain.first().filter(|leaf| has_host(leaf, host));
        let leaf = leaf.ok_or_else(|| refused(format!("the certificate is not for {host}")))?;
        let leaf = parse_details(leaf).map_err(refused)?;
        let certified = CertifiedKey::from_der(chain, pkcs8(key), &quorid_api::tls::provider());
        Ok(Self {
            certified: Arc::new(certified.map_err(refused)?),
            begins: time_of(leaf.not_before),
            expires: time_of(leaf.not_after),
        })
    }
}

/// Generates the key for a public certificate, as PKCS#8.
pub fn generate_key() -> Result<Zeroizing<Vec<u8>>, TlsSetupError> {
    Ok(crate::certs::new_key()
        .map_err(refused)?
        .serialize_der()
        .into())
}

/// Creates a certificate signing request, as DER.
pub fn signing_request(host: &str, key: &[u8]) -> Result<Vec<u8>, TlsSetupError> {
    let key = KeyPair::try_from(key).map_err(refused)?;
    let request = params(host)?.serialize_request(&key).map_err(refused)?;
    Ok(request.der().to_vec())
}

/// Creates a client configuration that trusts only the roots in a PEM text.
pub fn client_trusting(roots: &str) -> Result<Arc<ClientConfig>, TlsSetupError> {
    let mut store = RootCertStore::empty();
    for root in CertificateDer::pem_slice_iter(roots.as_bytes()) {
        store.add(root.map_err(refused)?).map_err(refused)?;
    }
    if store.is_empty() {
        return Err(refused("there is no PEM certificate"));
    }
    let builder = ClientConfig::builder_with_provider(Arc::new(quorid_api::tls::provider()));
    let builder = builder.with_safe_default_protocol_versions();
    let builder = builder.map_err(refused)?.with_root_certificates(store);
    Ok(Arc::new(builder.with_no_client_auth()))
}

/// Returns the host that a CA wants to validate; `None` for any other client.
pub(crate) fn challenged_host(hello: &ClientHello<'_>) -> Option<String> {
    let host = hello.server_name()?;
    hello.alpn()?.eq([ALPN_ACME]).then(|| host.to_owned())
}

/// Creates the configuration for one handshake that answers a challenge.
pub(crate) fn challenge_config(
    host: &str,
    key_authorization: &str,
) -> Result<Arc<ServerConfig>, TlsSetupError> {
    let mut params = params(host)?;
    let digest = Sha256::digest(key_authorization);
    params.custom_extensions = vec![CustomExtension::new_acme_identifier(&digest)];
    let key = crate::certs::new_key().map_err(refused)?;
    let certificate = params.self_signed(&key).map_err(refused)?;
    let provider = Arc::new(quorid_api::tls::provider());
    let key = pkcs8(key.serialized_der());
    let key = provider.key_provider.load_private_key(key);
    // `with_single_cert` would reject the certificate, because its `acmeIdentifier` extension is
    // critical and unknown to `rustls`.
    let certified = CertifiedKey::new(vec![certificate.into()], key.map_err(refused)?);
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(refused)?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(certified)));
    config.alpn_protocols = vec![ALPN_ACME.to_vec()];
    Ok(Arc::new(config))
}

fn params(host: &str) -> Result<CertificateParams, TlsSetupError> {
    let mut params = CertificateParams::new([host.to_owned()]).map_err(refused)?;
    params.distinguished_name = DistinguishedName::new();
    Ok(params)
}

fn pkcs8(key: &[u8]) -> PrivateKeyDer<'static> {
    PrivatePkcs8KeyDer::from(key.to_vec()).into()
}
