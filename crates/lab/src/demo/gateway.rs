//! The plain HTTP port of a test server. It listens only on loopback, and forwards each request to
//! the server over TLS, so that the server needs no weaker rules for cookies and origins.

use std::{
    io,
    net::{Ipv4Addr, Ipv6Addr},
    sync::Arc,
};

use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, Request, Response, StatusCode, header};
use http_body_util::{BodyExt as _, Full, combinators::BoxBody};
use hyper::{body::Incoming, client, server, service::service_fn};
use hyper_util::rt::TokioIo;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsConnector;

use super::app::{next_connection, tls_connector};
use crate::{error::LabResult, testbed::Testbed};

/// Prefix of the server's cookies. Clients accept it only with the attribute `Secure`.
const SECURE_PREFIX: &str = "__Host-";

/// A port that is bound but not served yet. Requests wait in its backlog.
pub(super) struct Port {
    pub(super) number: u16,
    listeners: Vec<TcpListener>,
}

impl Port {
    /// Binds a port, or else a free one, on both addresses of `localhost`.
    pub(super) async fn bind(number: Option<u16>) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, number.unwrap_or(0))).await?;
        let number = listener.local_addr()?.port();
        let mut listeners = vec![listener];
        match TcpListener::bind((Ipv6Addr::LOCALHOST, number)).await {
            Ok(listener) => listeners.push(listener),
            // Clients that prefer IPv6 would reach the other program.
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => return Err(error),
            // This host has no IPv6.
            Err(_) => {}
        }
        Ok(Self { number, listeners })
    }

    /// Begins to forward requests to the cluster's first server.
    pub(super) fn open(self, cluster: &Testbed) -> LabResult {
        let gateway = Arc::new(Gateway {
            port: self.number,
            server: cluster.client_address(0).to_owned(),
            tls: tls_connector(cluster)?,
        });
        for listener in self.listeners {
            tokio::spawn(Arc::clone(&gateway).serve(listener));
        }
        Ok(())
    }
}

struct Gateway {
    port: u16,
    server: String,
    tls: TlsConnector,
}

impl Gateway {
    async fn serve(self: Arc<Self>, listener: TcpListener) {
        loop {
            let stream = next_connection(|| listener.accept()).await;
            let gateway = Arc::clone(&self);
            tokio::spawn(async move {
                let answer = service_fn(|request| gateway.answer(request));
                let served = server::conn::http1::Builder::new();
                // Ignore errors: they mean that the client or the server has closed a connection.
                drop(stream.set_nodelay(true));
                drop(served.serve_connection(TokioIo::new(stream), answer).await);
            });
        }
    }

    async fn answer(
        &self,
        mut request: Request<Incoming>,
    ) -> io::Result<Response<BoxBody<Bytes, hyper::Error>>> {
        // A page can point its domain at loopback (DNS rebinding), but cannot choose `Host`.
        let Some(host) = self.own_host(request.headers()) else {
            let text = format!("this test server is at http://localhost:{}\n", self.port);
            let body = Full::new(Bytes::from(text)).map_err(|never| match never {});
            let mut response = Response::new(body.boxed());
            *response.status_mut() = StatusCode::MISDIRECTED_REQUEST;
            return Ok(response);
        };
        // The server expects its own pages to have an HTTPS origin. Other origins stay as they are.
        let origin = format!("http://{host}");
        for name in [header::ORIGIN, header::REFERER] {
            rewrite(request.headers_mut(), name, |url| {
                match url.strip_prefix(&origin) {
                    Some(path) if path.is_empty() || path.starts_with('/') => {
                        format!("https://{host}{path}")
                    }
                    Some(_) | None => url.to_owned(),
                }
            });
        }
        // Safari and most HTTP libraries send no `Secure` cookie over plain HTTP. The new prefix
        // has the port, because all ports of a host share their cookies.
        let prefix = format!("test-{}-", self.port);
        rewrite(request.headers_mut(), header::COOKIE, |cookies| {
            cookies.replace(&prefix, SECURE_PREFIX)
        });
        let mut response = self.forward(request).await?;
        rewrite(response.headers_mut(), header::SET_COOKIE, |cookie| {
            cookie
                .replacen(SECURE_PREFIX, &prefix, 1)
                .replace("; Secure", "")
        });
        Ok(response.map(BoxBody::new))
    }

    /// Returns the request's `Host`, if it names this port on loopback.
    fn own_host(&self, headers: &HeaderMap) -> Option<String> {
        let host = headers.get(header::HOST)?.to_str().ok()?;
        let name = host.strip_suffix(&format!(":{}", self.port))?;
        matches!(name, "localhost" | "127.0.0.1" | "[::1]").then(|| host.to_owned())
    }

    async fn forward(&self, request: Request<Incoming>) -> io::Result<Response<Incoming>> {
        let stream = TcpStream::connect(self.server.as_str()).await?;
        stream.set_nodelay(true)?;
        let stream = self.tls.connect(Ipv4Addr::LOCALHOST.into(), stream).await?;
        let connected = client::conn::http1::handshake(TokioIo::new(stream)).await;
        let (mut sender, connection) = connected.map_err(io::Error::other)?;
        tokio::spawn(connection);
        sender.send_request(request).await.map_err(io::Error::other)
    }
}

/// Replaces each value of a header.
fn rewrite(headers: &mut HeaderMap, name: HeaderName, edit: impl Fn(&str) -> String) {
    let header::Entry::Occupied(mut entry) = headers.entry(name) else {
        return;
    };
    for value in entry.iter_mut() {
        let edited = edit(&String::from_utf8_lossy(value.as_bytes()));
        *value = HeaderValue::try_from(edited).expect("the edits add no control characters");
    }
}
