//! HTTP requests to one server of a test cluster.

use std::{collections::BTreeMap, sync::Arc};

use http::{Request, header};
use http_body_util::BodyExt as _;
use hyper_util::rt::TokioIo;
use quorid_lab::testbed::Testbed;
use rustls_pki_types::{CertificateDer, ServerName, pem::PemObject as _};
use serde_json::Value;
use tokio::net::TcpStream;
use tokio_rustls::{
    TlsConnector,
    client::TlsStream,
    rustls::{ClientConfig, RootCertStore},
};

use crate::ISSUER;

/// A response with its whole body.
pub type Response = http::Response<String>;
/// Names and values of headers, or of the fields of a form.
pub type Fields<'a> = &'a [(&'a str, &'a str)];

/// A cluster, and the number of one of its servers.
#[derive(Clone, Copy)]
pub struct Server<'a>(pub &'a Testbed, pub usize);

impl Server<'_> {
    /// Sends a request on a new connection: `POST` with a form, `GET` without. `url` may lack the
    /// issuer.
    pub async fn send(self, url: &str, headers: Fields<'_>, form: Fields<'_>) -> Response {
        self.send_body(url, headers, encode(form)).await
    }

    pub(crate) async fn send_body(self, url: &str, headers: Fields<'_>, body: String) -> Response {
        let Self(cluster, server) = self;
        let mut request = Request::builder()
            .method(if body.is_empty() { "GET" } else { "POST" })
            .uri(url.trim_start_matches(ISSUER))
            .header(header::HOST, ISSUER.trim_start_matches("https://"));
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let request = request.body(body).expect("a valid request");
        let stream = TokioIo::new(connect(cluster, cluster.client_address(server)).await);
        let handshake = hyper::client::conn::http1::handshake(stream);
        let (mut sender, connection) = handshake.await.expect("HTTP");
        tokio::spawn(connection);
        let response = sender.send_request(request).await.expect("answered");
        let (head, body) = response.into_parts();
        let body = body.collect().await.expect("a whole response").to_bytes();
        Response::from_parts(head, String::from_utf8(body.into()).expect("text"))
    }
}

/// The cookies that a browser keeps for one host.
#[derive(Clone, Default)]
pub(crate) struct Cookies(BTreeMap<String, String>);

impl Cookies {
    pub(crate) fn header(&self) -> String {
        let pairs = self.0.iter().map(|(name, value)| format!("{name}={value}"));
        pairs.collect::<Vec<_>>().join("; ")
    }

    pub(crate) fn update(&mut self, response: &Response) {
        for cookie in response.headers().get_all(header::SET_COOKIE) {
            let pair = cookie.to_str().expect("text").split(';').next();
            let (name, value) = pair
                .and_then(|pair| pair.split_once('='))
                .expect("a cookie");
            self.0.insert(name.to_owned(), value.to_owned());
        }
        self.0.retain(|_, value| !value.is_empty());
    }
}

/// Parses the body of a response.
pub fn json(response: &Response) -> Value {
    serde_json::from_str(response.body()).unwrap_or_else(|_| panic!("no JSON: {response:?}"))
}

/// Returns the fields as a query, or as the body of a form.
pub fn encode(fields: Fields<'_>) -> String {
    form_urlencoded::Serializer::new(String::new())
        .extend_pairs(fields)
        .finish()
}

/// Opens a TLS connection that trusts the cluster's CA.
pub async fn connect(cluster: &Testbed, address: &str) -> TlsStream<TcpStream> {
    let mut roots = RootCertStore::empty();
    let authority = CertificateDer::from_pem_file(cluster.authority()).expect("a certificate");
    roots.add(authority).expect("added");
    let provider = Arc::new(quorid_api::tls::provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("versions of TLS")
        .with_root_certificates(roots)
        .with_no_client_auth();
    let (host, _) = address.rsplit_once(':').expect("host and port");
    let name = ServerName::try_from(host.to_owned()).expect("a host");
    let stream = TcpStream::connect(address).await.expect("connected");
    stream.set_nodelay(true).expect("set");
    let connector = TlsConnector::from(Arc::new(config));
    connector.connect(name, stream).await.expect("encrypted")
}
