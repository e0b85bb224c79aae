//! The HTTP client for every request that a server sends to an external service.
//!
//! Call only addresses that an admin has stored, never one from a request. The client follows no
//! redirects. It connects through [`Network`], which `reqwest` would bypass, and with it the
//! simulation.

mod proxy;

use std::{io, sync::Arc, time::Duration};

use bytes::Bytes;
use http::{HeaderMap, Request, StatusCode, Uri, header, request};
use http_body_util::{BodyExt as _, Full};
use hyper::{body::Incoming, client::conn::http1};
use hyper_util::rt::TokioIo;
use rustls::{ClientConfig, pki_types::ServerName};
use tokio::{
    task::JoinSet,
    time::{Instant, timeout_at},
};
use tokio_rustls::TlsConnector;

pub use self::proxy::{
    InvalidProxyAddress, InvalidProxyException, Proxy, ProxyAddress, ProxyException, is_local,
};
use crate::seams::{BoxedIo, Network};
use crate::timeout::AdaptiveTimeout;

/// Default time limit from connecting to the last byte of the response.
const TIMEOUT: Duration = Duration::from_secs(15);
/// Slowest supported upload. The time limit grows by a second for this much of a request body.
const UPLOAD_BYTES_PER_SECOND: u64 = 16 << 10;
const BODY_BYTES_MAX: usize = 1 << 20;
/// Time after which an idle connection is not used again. A server that closes it just then would
/// fail the request.
const IDLE_MAX: Duration = Duration::from_secs(1);

/// HTTP/1.1 client that opens a connection for each request.
#[derive(Clone)]
pub struct Client {
    network: Arc<dyn Network>,
    tls: Option<Arc<ClientConfig>>,
    proxy: Option<Arc<Proxy>>,
    timeout: Duration,
    body_bytes_max: usize,
    /// The `host:port` that replaces the one in each URL.
    target: Option<Arc<str>>,
}

/// Sends requests to one server, one after the other, and keeps the connection between them.
/// The time limit [adapts](AdaptiveTimeout) to a slow server.
pub struct Session {
    client: Client,
    timeout: AdaptiveTimeout,
    /// The connection of the last request, and the time at which that ended.
    idle: Option<(Connection, Instant)>,
}

/// Dropping it closes the connection.
struct Connection {
    sender: http1::SendRequest<Full<Bytes>>,
    /// The task that drives the connection. A `JoinSet` aborts it when dropped.
    _task: JoinSet<hyper::Result<()>>,
}

/// Successful response, whose body is read on demand. Dropping it closes the connection.
pub struct Response {
    body: Incoming,
    started: Instant,
    timeout: Duration,
    bytes_max: usize,
    connection: Connection,
}

/// Response with any status.
pub struct Answer {
    /// The status.
    pub status: StatusCode,
    /// The headers.
    pub headers: HeaderMap,
    /// The body, up to 1 MiB, or the reason why it is incomplete.
    pub body: Result<Vec<u8>, Error>,
}

/// Reason why a request has failed. In the messages, "it" is the service that was called.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The URL has no host, or needs TLS that the client lacks.
    #[error("its URL is not valid")]
    Address,
    /// The connection or its TLS handshake failed.
    #[error("cannot connect: {0}")]
    Connect(#[from] io::Error),
    /// The connection broke, or the response is not HTTP.
    #[error("{0}")]
    Http(#[from] hyper::Error),
    /// The status is not 2xx.
    #[error("it answered {0}")]
    Refused(StatusCode),
    /// The time limit has passed.
    #[error("it did not answer within {} s", .0.as_secs())]
    TimedOut(Duration),
    /// The body exceeds the limit.
    #[error("its response is larger than {BODY_BYTES_MAX} bytes")]
    TooLarge,
}

impl Client {
    /// Creates a client. Without `tls`, which names the trusted CAs, it refuses `https` URLs.
    #[must_use]
    pub fn new(network: Arc<dyn Network>, tls: Option<Arc<ClientConfig>>) -> Self {
        Self {
            network,
            tls,
            proxy: None,
            timeout: TIMEOUT,
            body_bytes_max: BODY_BYTES_MAX,
            target: None,
        }
    }

    /// Sets the outgoing proxy.
    #[must_use]
    pub fn with_proxy(self, proxy: Option<Proxy>) -> Self {
        Self {
            proxy: proxy.map(Arc::new),
            ..self
        }
    }

    /// Replaces the TLS configuration, and with it the trusted CAs.
    #[must_use]
    pub fn with_tls(self, tls: Arc<ClientConfig>) -> Self {
        Self {
            tls: Some(tls),
            ..self
        }
    }

    /// Connects directly to this `host:port`, whatever the URL. TLS and `Host` still use the URL.
    #[must_use]
    pub fn with_target(self, address: &str) -> Self {
        Self {
            proxy: None,
            target: Some(address.into()),
            ..self
        }
    }

    /// The network through which it connects.
    #[must_use]
    pub fn network(&self) -> &dyn Network {
        &*self.network
    }

    /// Sets the time limit of each request.
    #[must_use]
    pub fn with_timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// Accepts responses of any size. Only for commands, whose user has chosen the server.
    #[must_use]
    pub fn without_body_limit(self) -> Self {
        Self {
            body_bytes_max: usize::MAX,
            ..self
        }
    }

    /// Returns a session for many requests to one server.
    #[must_use]
    pub fn session(&self) -> Session {
        Session {
            client: self.clone(),
            timeout: AdaptiveTimeout::default(),
            idle: None,
        }
    }

    /// Sends a request with an absolute URL, and waits for the head of the response.
    pub async fn send(&self, head: request::Builder, body: Bytes) -> Result<Response, Error> {
        let (head, response) = self.exchange(None, head, body, self.timeout).await?;
        if !head.status.is_success() {
            return Err(Error::Refused(head.status));
        }
        Ok(response)
    }

    /// Sends a request on `idle_connection` if that is still usable, or else on a new connection.
    /// Returns once the head of the response has arrived, whatever its status.
    async fn exchange(
        &self,
        idle_connection: Option<Connection>,
        head: request::Builder,
        body: Bytes,
        timeout: Duration,
    ) -> Result<(http::response::Parts, Response), Error> {
        let timeout = timeout + Duration::from_secs(body.len() as u64 / UPLOAD_BYTES_PER_SECOND);
        let url = head.uri_ref().ok_or(Error::Address)?.clone();
        let authority = url.authority().ok_or(Error::Address)?;
        let request: Request<_> = head
            .uri(url.path_and_query().map_or("/", |path| path.as_str()))
            .header(header::HOST, authority.as_str())
            .body(Full::new(body))
            .map_err(|_| Error::Address)?;
        let started = Instant::now();
        let exchange = async {
            if let Some(mut connection) = idle_connection
                && connection.sender.ready().await.is_ok()
            {
                return Ok((connection.sender.send_request(request).await?, connection));
            }
            let (mut sender, driver) =
                http1::handshake(TokioIo::new(self.connect(&url).await?)).await?;
            let response = sender.send_request(request);
            let mut task = JoinSet::new();
            task.spawn(driver);
            let response = response.await?;
            let connection = Connection {
                sender,
                _task: task,
            };
            Ok::<_, Error>((response, connection))
        };
        let exchanged = timeout_at(started + timeout, exchange).await;
        let (response, connection) = exchanged.map_err(|_| Error::TimedOut(timeout))??;
        let (head, body) = response.into_parts();
        let response = Response {
            body,
            started,
            timeout,
            bytes_max: self.body_bytes_max,
            connection,
        };
        Ok((head, response))
    }

    async fn connect(&self, url: &Uri) -> Result<BoxedIo, Error> {
        let host = url.host().ok_or(Error::Address)?;
        let has_tls = url.scheme_str() == Some("https");
        let port = url.port_u16().unwrap_or(if has_tls { 443 } else { 80 });
        let target = self.target.as_deref();
        let target = target.map_or_else(|| format!("{host}:{port}"), str::to_owned);
        let stream = match &self.proxy {
            Some(proxy) if proxy.takes(host, port, has_tls) => {
                proxy.connect(&*self.network, &target).await?
            }
            Some(_) | None => self.network.connect(&target).await?,
        };
        if !has_tls {
            return Ok(stream);
        }
        let name = host.trim_matches(['[', ']']).to_owned();
        let name = ServerName::try_from(name).map_err(|_| Error::Address)?;
        let connector = TlsConnector::from(self.tls.clone().ok_or(Error::Address)?);
        Ok(Box::new(connector.connect(name, stream).await?))
    }
}

impl Session {
    /// Sends a request with an absolute URL, and reads the response. All URLs of a session must
    /// have one origin.
    pub async fn send(&mut self, head: request::Builder, body: Bytes) -> Result<Answer, Error> {
        let started = Instant::now();
        let timeout = self.timeout.limit(self.client.timeout);
        let answer = self.exchange(head, body, timeout).await;
        self.timeout.record(self.client.timeout, started.elapsed());
        answer
    }

    async fn exchange(
        &mut self,
        head: request::Builder,
        body: Bytes,
        timeout: Duration,
    ) -> Result<Answer, Error> {
        let idle = self.idle.take();
        let idle = idle.filter(|(_, last_used)| last_used.elapsed() < IDLE_MAX);
        let idle_connection = idle.map(|(connection, _)| connection);
        let (head, mut response) = self
            .client
            .exchange(idle_connection, head, body, timeout)
            .await?;
        let body = response.read().await;
        self.idle = body.is_ok().then(|| (response.connection, Instant::now()));
        Ok(Answer {
            status: head.status,
            headers: head.headers,
            body,
        })
    }
}

impl Response {
    /// Reads the body, up to 1 MiB.
    pub async fn bytes(mut self) -> Result<Vec<u8>, Error> {
        self.read().await
    }

    async fn read(&mut self) -> Result<Vec<u8>, Error> {
        let mut bytes = Vec::new();
        loop {
            let frame = timeout_at(self.started + self.timeout, self.body.frame()).await;
            let Some(frame) = frame.map_err(|_| Error::TimedOut(self.timeout))? else {
                return Ok(bytes);
            };
            bytes.extend_from_slice(&frame?.into_data().unwrap_or_default());
            if bytes.len() > self.bytes_max {
                return Err(Error::TooLarge);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::BoxFuture;
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpListener,
    };

    use super::*;
    use crate::seams::{ConnectionListener, TcpNetwork};

    /// A network whose servers answer after 20 s.
    struct SlowNetwork;

    impl Network for SlowNetwork {
        fn connect<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<BoxedIo>> {
            let (near, mut far) = tokio::io::duplex(1 << 20);
            tokio::spawn(async move {
                tokio::time::sleep(Duration::from_secs(20)).await;
                far.write_all(ok(0, 0).as_bytes()).await?;
                far.read_to_end(&mut Vec::new()).await
            });
            Box::pin(async { Ok(Box::new(near) as BoxedIo) })
        }

        fn bind<'a>(
            &'a self,
            _: &'a str,
        ) -> BoxFuture<'a, io::Result<Box<dyn ConnectionListener>>> {
            unreachable!("a client does not listen")
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_retry_and_a_large_upload_get_more_time() {
        let client = Client::new(Arc::new(SlowNetwork), None);
        let head = || Request::put("http://app.test/");
        let mut session = client.session();
        let first = session.send(head(), Bytes::new()).await;
        assert!(matches!(first, Err(Error::TimedOut(TIMEOUT))));
        assert!(session.send(head(), Bytes::new()).await.is_ok());
        assert!(client.send(head(), vec![0; 128 << 10].into()).await.is_ok());
    }

    /// Gets a page from a server that sends `response` and keeps the connection open.
    async fn get(scheme: &str, response: String, timeout: Duration) -> Result<Vec<u8>, Error> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await?;
            let mut request = Vec::new();
            while !request.ends_with(b"\r\n\r\n") {
                request.push(stream.read_u8().await?);
            }
            let expected = format!("GET /a?b HTTP/1.1\r\nhost: {address}\r\n\r\n");
            assert_eq!(request, expected.as_bytes());
            stream.write_all(response.as_bytes()).await?;
            stream.read_u8().await
        });
        let client = Client::new(Arc::new(TcpNetwork), None).with_timeout(timeout);
        let head = Request::get(format!("{scheme}://{address}/a?b"));
        client.send(head, Bytes::new()).await?.bytes().await
    }

    fn ok(announced: usize, sent: usize) -> String {
        format!("HTTP/1.1 200 OK\r\nContent-Length: {announced}\r\n\r\n") + &"x".repeat(sent)
    }

    #[tokio::test]
    async fn a_body_is_read_up_to_the_limit() {
        let max = BODY_BYTES_MAX;
        assert_eq!(get("http", ok(max, max), TIMEOUT).await.unwrap().len(), max);
        let larger = get("http", ok(max + 1, max + 1), TIMEOUT).await;
        assert!(matches!(larger, Err(Error::TooLarge)));
    }

    #[tokio::test]
    async fn a_redirect_is_not_followed() {
        let response = "HTTP/1.1 302 Found\r\nLocation: /c\r\n\r\n".to_owned();
        let result = get("http", response, TIMEOUT).await;
        assert!(matches!(result, Err(Error::Refused(StatusCode::FOUND))));
    }

    #[tokio::test]
    async fn the_time_limit_covers_head_and_body() {
        for response in [String::new(), ok(2, 1)] {
            let result = get("http", response, Duration::from_millis(100)).await;
            assert!(matches!(result, Err(Error::TimedOut(_))), "{result:?}");
        }
    }

    #[tokio::test]
    async fn https_does_not_fall_back_to_plain_text() {
        let result = get("https", ok(1, 1), TIMEOUT).await;
        assert!(matches!(result, Err(Error::Address)), "{result:?}");
    }
}
