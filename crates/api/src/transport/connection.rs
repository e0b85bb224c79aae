//! An HTTP/2 connection to a server.

use std::{
    fmt, io,
    pin::Pin,
    sync::{
        Arc, Mutex, OnceLock, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll},
    time::Duration,
};

use futures_util::future::BoxFuture;
use http::{
    HeaderValue, Request, Response, Uri,
    header::AUTHORIZATION,
    uri::{Authority, Scheme},
};
use hyper::{
    body::Incoming,
    client::conn::http2::{Builder, SendRequest},
};
use hyper_util::rt::{TokioExecutor, TokioIo};
use rustls_pki_types::ServerName;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf},
    time::{Instant, sleep, timeout},
};
use tokio_rustls::{TlsConnector, client::TlsStream};
use tokio_util::io::InspectReader;
use tonic::body::Body;

use crate::{
    BoxedIo, ClientTls, Connector, Endpoint, IF_NOT_LEADER_HEADER, TlsError, tls,
    transport::{
        error_details::{TrailerSanitizingResponseBody, without_malformed_details},
        ping_timer::{PingSuspension, PingTimer},
        request_stream::ClientRequestStream,
    },
};

/// Flow-control window of one HTTP/2 stream in bytes. It holds more than a page of accounts.
const STREAM_WINDOW_BYTES: u32 = 1 << 20;
/// Flow-control window of a whole HTTP/2 connection, in bytes.
const CONNECTION_WINDOW_BYTES: u32 = 4 << 20;

/// Timeout of a handshake, the same as on the server. Calls stop waiting earlier, but the handshake
/// continues: if it were aborted with them, an overloaded server would keep starting new handshakes
/// and finish none.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout of the DNS lookup and the TCP handshake, which also outlive the calls. Resolvers usually
/// wait 5 s for each name server that is down.
const DIAL_TIMEOUT: Duration = Duration::from_secs(15);

/// Opens connections to servers, with the same settings for all of them.
pub(crate) struct ServerDialer {
    pub(crate) connector: Arc<dyn Connector>,
    pub(crate) tls: Option<ClientTls>,
    /// Whether a follower must refuse calls that need the leader, instead of forwarding them.
    pub(crate) refuse_if_not_leader: bool,
    /// Value of the header `authorization`, `Basic ...`, marked as sensitive so that it is not
    /// logged.
    pub(crate) authorization: Option<HeaderValue>,
    pub(crate) connect_timeout: Duration,
    pub(crate) keep_alive_interval: Duration,
    pub(crate) keep_alive_timeout: Duration,
    pub(crate) pings: PingTimer,
    pub(crate) connections_per_server: usize,
}

/// Error when a connection to a server cannot be opened.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{problem}")]
pub(crate) struct ServerConnectError {
    problem: String,
    /// The TLS error, if the server was reached but the TLS handshake failed.
    pub(crate) tls: Option<TlsError>,
}

impl ServerConnectError {
    pub(crate) fn network(problem: impl fmt::Display) -> Self {
        Self {
            problem: format!("cannot connect: {problem}"),
            tls: None,
        }
    }
}

impl From<TlsError> for ServerConnectError {
    fn from(error: TlsError) -> Self {
        Self {
            problem: error.problem(),
            tls: Some(error),
        }
    }
}

/// Error when a connection breaks before the response to a request arrives.
#[derive(Debug, thiserror::Error)]
#[error("the connection to {server} was lost")]
pub(crate) struct RequestSendError {
    server: Endpoint,
    /// Whether the server may have received the request.
    pub(crate) maybe_arrived: bool,
    /// The TLS error, if the server refused this client's TLS connection.
    pub(crate) tls: Option<TlsError>,
    source: hyper::Error,
}

/// An HTTP/2 connection to a server. Clones are cheap; dropping the last clone closes the
/// connection.
#[derive(Clone)]
pub(crate) struct Http2Connection {
    requests: SendRequest<Body>,
    shared: Arc<ConnectionState>,
}

/// What all clones of a connection share.
struct ConnectionState {
    server: Endpoint,
    pings: PingTimer,
    scheme: Scheme,
    authority: Authority,
    refuse_if_not_leader: bool,
    authorization: Option<HeaderValue>,
    /// The dialer, and the data and errors received so far, for finding out why a server refused
    /// the TLS connection. `None` if the connection does not use TLS.
    tls: Option<(Arc<ServerDialer>, Arc<ObservedTlsDataAndAlert>)>,
    /// The request stream that all calls on this connection share. Opened at its first use, and
    /// again after it has ended.
    request_stream: Mutex<Option<Arc<ClientRequestStream>>>,
}

/// Data and errors that the client received on a TLS connection. They show whether the server
/// refused the connection.
#[derive(Default)]
struct ObservedTlsDataAndAlert {
    any_data: AtomicBool,
    refusal: OnceLock<TlsError>,
}

impl Http2Connection {
    /// Keeps pings from closing this connection until the returned guard is dropped, provided that
    /// the server has sent anything on it since `alive_since`.
    pub(crate) fn suspend_pings(&self, alive_since: Instant) -> PingSuspension {
        self.shared.pings.suspend(alive_since)
    }

    /// Whether the connection is closed, so that every request on it will fail.
    pub(crate) fn is_closed(&self) -> bool {
        self.requests.is_closed()
    }

    /// Returns the request stream of this connection, and opens it if necessary.
    pub(crate) fn request_stream(&self) -> Arc<ClientRequestStream> {
        let slot = self.shared.request_stream.lock();
        let mut slot = slot.unwrap_or_else(PoisonError::into_inner);
        match &*slot {
            Some(open) if !open.has_ended() => Arc::clone(open),
            Some(_) | None => {
                let open = Arc::new(ClientRequestStream::open(self.clone()));
                Arc::clone(slot.insert(open))
            }
        }
    }
}

impl ConnectionState {
    /// Finds out whether a request failed with `error` because the server rejected this client's
    /// TLS connection, and returns the reason if so.
    async fn tls_refusal(&self, error: &hyper::Error) -> Option<TlsError> {
        let (dialer, observed) = self.tls.as_ref()?;
        if let Some(refusal) = observed.refusal.get() {
            return Some(refusal.clone());
        }
        // A server that sent data has accepted the connection. One that is only slow has rejected
        // nothing, and another handshake would slow it further.
        if observed.any_data.load(Ordering::Relaxed) || error.is_timeout() {
            return None;
        }
        // The server's alert may have been lost, so try to provoke it again.
        dialer.diagnose(&self.server).await
    }
}

impl ServerDialer {
    /// Opens a connection to a server. This may take longer than `connect_timeout`. `on_close` is
    /// called when the connection ends.
    pub(crate) async fn connect(
        self: &Arc<Self>,
        server: &Endpoint,
        on_close: impl FnOnce() + Send + 'static,
    ) -> Result<Http2Connection, ServerConnectError> {
        let accepted = timeout(self.connect_timeout.max(DIAL_TIMEOUT), self.dial(server)).await;
        let raw = accepted
            .map_err(|_| self.timed_out())?
            .map_err(ServerConnectError::network)?;
        let handshake_timeout = self.connect_timeout.max(HANDSHAKE_TIMEOUT);
        let opened = timeout(handshake_timeout, self.open(server, raw, on_close)).await;
        opened.map_err(|_| self.timed_out())?
    }

    /// Opens a byte stream. The first attempt continues, in case it is only slow. Short retries run
    /// concurrently, in case its packets were lost.
    async fn dial(&self, server: &Endpoint) -> io::Result<BoxedIo> {
        let retries = async {
            sleep(self.connect_timeout).await;
            loop {
                let retry = timeout(self.connect_timeout, self.connector.connect(server));
                if let Ok(result) = retry.await {
                    return result;
                }
            }
        };
        tokio::select! {
            biased;
            result = self.connector.connect(server) => result,
            result = retries => result,
        }
    }

    /// The error for a connection that is not open after `connect_timeout`.
    pub(crate) fn timed_out(&self) -> ServerConnectError {
        ServerConnectError::network(format_args!("no answer within {:?}", self.connect_timeout))
    }

    /// Runs the TLS and HTTP/2 handshakes on `raw`, and spawns the task that drives the connection.
    async fn open(
        self: &Arc<Self>,
        server: &Endpoint,
        raw: BoxedIo,
        on_close: impl FnOnce() + Send + 'static,
    ) -> Result<Http2Connection, ServerConnectError> {
        // Report every read to the ping timer: while bytes arrive, a late ping response must not
        // close the connection. A read proves for the time `grace` that the connection works.
        let grace = self.keep_alive_timeout.min(self.keep_alive_interval);
        let pings = self.pings.for_connection(grace);
        let timer = pings.clone();
        let raw: BoxedIo = Box::new(InspectReader::new(raw, move |_| timer.record_read()));
        let (io, tls): (BoxedIo, _) = match &self.tls {
            None => (raw, None),
            Some(settings) => {
                let observed = Arc::new(ObservedTlsDataAndAlert::default());
                let io = AlertRecordingTlsStream {
                    stream: handshake(settings, server, raw).await?,
                    server: server.clone(),
                    observed: observed.clone(),
                };
                (Box::new(io), Some((self.clone(), observed)))
            }
        };
        let (requests, driver) = Builder::new(TokioExecutor::new())
            .timer(pings.clone())
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .keep_alive_interval(self.keep_alive_interval)
            .keep_alive_timeout(self.keep_alive_timeout)
            .keep_alive_while_idle(true)
            .handshake(TokioIo::new(io))
            .await
            .map_err(ServerConnectError::network)?;
        let address = server.clone();
        tokio::spawn(async move {
            match driver.await {
                Ok(()) => tracing::debug!(server = %address, "connection closed"),
                Err(error) => tracing::debug!(server = %address, %error, "connection broke"),
            }
            on_close();
        });
        tracing::debug!(%server, "connected");
        let authority = server.as_str().parse();
        Ok(Http2Connection {
            requests,
            shared: Arc::new(ConnectionState {
                server: server.clone(),
                pings,
                scheme: match self.tls {
                    Some(_) => Scheme::HTTPS,
                    None => Scheme::HTTP,
                },
                authority: authority.expect("an endpoint was checked to be an authority"),
                refuse_if_not_leader: self.refuse_if_not_leader,
                authorization: self.authorization.clone(),
                tls,
                request_stream: Mutex::default(),
            }),
        })
    }

    /// Determines why a server closed a connection without sending anything. In TLS 1.3, a server
    /// refuses a client only after the client has finished the handshake, and data that the client
    /// sent by then can discard the alert with the reason. So this function opens another
    /// connection on which it sends nothing and only reads.
    async fn diagnose(&self, server: &Endpoint) -> Option<TlsError> {
        let settings = self.tls.as_ref()?;
        let listening = async {
            let raw = self.connector.connect(server).await.ok()?;
            let mut stream = handshake(settings, server, raw).await.ok()?;
            let refusal = stream.read_u8().await.err()?;
            tls::explain(&refusal, server)
        };
        let listened = timeout(self.connect_timeout, listening).await;
        listened.ok().flatten()
    }
}

async fn handshake(
    settings: &ClientTls,
    server: &Endpoint,
    raw: BoxedIo,
) -> Result<TlsStream<BoxedIo>, ServerConnectError> {
    let name = ServerName::try_from(server.host().to_owned()).map_err(|_| {
        ServerConnectError::network("the host is not a valid name for a certificate")
    })?;
    let connecting = TlsConnector::from(settings.config.clone()).connect(name, raw);
    let stream = connecting
        .await
        .map_err(|error| match tls::explain(&error, server) {
            Some(explained) => explained.into(),
            None => ServerConnectError::network(error),
        })?;
    // The client offers only HTTP/2, so any negotiated protocol is HTTP/2.
    match stream.get_ref().1.alpn_protocol() {
        Some(_) => Ok(stream),
        None => Err(tls::wrong_protocol(server).into()),
    }
}

impl tower::Service<Request<Body>> for Http2Connection {
    type Response = Response<TrailerSanitizingResponseBody<Incoming>>;
    type Error = RequestSendError;
    type Future = BoxFuture<'static, Result<Self::Response, RequestSendError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), RequestSendError>> {
        // The connection always reports that it is ready. If it is closed, `call` returns the
        // error.
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let mut uri = std::mem::take(request.uri_mut()).into_parts();
        uri.scheme = Some(self.shared.scheme.clone());
        uri.authority = Some(self.shared.authority.clone());
        *request.uri_mut() =
            Uri::from_parts(uri).expect("scheme, authority and a method's path make a URI");
        if self.shared.refuse_if_not_leader {
            let headers = request.headers_mut();
            headers.insert(IF_NOT_LEADER_HEADER, HeaderValue::from_static("refuse"));
        }
        if let Some(authorization) = &self.shared.authorization {
            let headers = request.headers_mut();
            headers.insert(AUTHORIZATION, authorization.clone());
        }
        let answer = self.requests.try_send_request(request);
        let shared = self.shared.clone();
        Box::pin(async move {
            let mut failed = match answer.await {
                Ok(answer) => return Ok(without_malformed_details(answer)),
                Err(failed) => failed,
            };
            let error = failed.error();
            let tls = shared.tls_refusal(error).await;
            Err(RequestSendError {
                server: shared.server.clone(),
                // `hyper` returns the request only if it never sent it. A server that rejected the
                // TLS connection has not read the request either.
                maybe_arrived: failed.take_message().is_none() && tls.is_none(),
                tls,
                source: failed.into_error(),
            })
        })
    }
}

/// A TLS stream that records a TLS alert from the server, because the HTTP/2 library drops the
/// alert.
struct AlertRecordingTlsStream<S> {
    stream: S,
    server: Endpoint,
    observed: Arc<ObservedTlsDataAndAlert>,
}

impl<S: AsyncRead + Unpin> AsyncRead for AlertRecordingTlsStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let filled = buf.filled().len();
        let read = Pin::new(&mut self.stream).poll_read(cx, buf);
        match &read {
            Poll::Ready(Ok(())) if buf.filled().len() > filled => {
                self.observed.any_data.store(true, Ordering::Relaxed);
            }
            Poll::Ready(Err(error)) => {
                if let Some(refusal) = tls::explain(error, &self.server) {
                    self.observed.refusal.get_or_init(|| refusal);
                }
            }
            Poll::Ready(Ok(())) | Poll::Pending => {}
        }
        read
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for AlertRecordingTlsStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}
