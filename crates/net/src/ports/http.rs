//! Serves HTTP/2 and HTTP/1.1 on a TLS connection.

mod forwarded;
mod frame_boundaries;
mod frames;
mod messages;
mod reverse_proxy_port;
mod unread_body;
mod unread_responses;

use std::{convert::Infallible, io, pin::pin, sync::Arc, time::Duration};

use axum::{Router, body::Body, response::Response};
use futures_util::FutureExt as _;
use hyper::{body::Incoming, service::service_fn};
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::conn::auto,
};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _},
    sync::watch,
    time::timeout,
};
use tower::{ServiceExt as _, util::Oneshot};
use tracing::debug;

#[cfg(any(test, feature = "fuzzing"))]
pub use self::forwarded::fuzzing;
use quorid_runtime::source::SourceAddress;

pub(super) use self::unread_responses::{LONG_MAX, UnreadResponseLimits};
use self::{
    frames::ThrottledStream,
    unread_responses::{WriteProgress, in_pieces},
};
pub use self::{
    reverse_proxy_port::{ReverseProxyPortConfig, ReverseProxyPortSettings, serve_reverse_proxies},
    unread_responses::{LargeResponseLimit, LargeResponsePermits, hold_until_sent},
};
use super::{
    MaybeTlsStream, PlaintextConnectionPolicy, PortProtocolConfig, Remote, ShutdownPhase,
    peeked_connection::PeekedConnection,
};
use crate::tls::Holder;

/// Maximum number of concurrent HTTP/2 requests on one connection. Clients with more requests can
/// send them on one stream (`Exchange`).
const STREAMS_MAX: u32 = 100;
/// Maximum number of requests that a connection without a client certificate may start before other
/// connections are served.
const REQUESTS_PER_TURN: usize = 8;
/// HTTP/2 flow-control window of a connection without a client certificate, in bytes. Two requests
/// that the server does not read yet leave room for the others.
const CONNECTION_WINDOW_BYTES: u32 = 2 * STREAM_WINDOW_BYTES + 16 * 1024;
/// HTTP/2 flow-control window of a connection with a client certificate, in bytes.
const TRUSTED_WINDOW_BYTES: u32 = 1024 * 1024;
/// HTTP/2 flow-control window of one request without a client certificate, in bytes. It is the
/// protocol's initial window. A client may fill that before it learns of a smaller one; its window
/// is then negative, which makes some clients fail.
const STREAM_WINDOW_BYTES: u32 = 65_535;
/// Maximum size of the headers of one HTTP request, in bytes. For forward authentication, a proxy
/// sends all cookies of an application, and its address up to three times.
const HEADERS_BYTES_MAX: u32 = 64 * 1024;
/// Size of the read buffer for an HTTP/1.1 connection, in bytes. It also limits the size of the
/// headers.
const BUFFER_BYTES_MAX: usize = HEADERS_BYTES_MAX as usize;
/// Maximum time from the TLS handshake until the client has sent enough to tell HTTP/2 from
/// HTTP/1.1. The HTTP library has no time-out for this.
pub const OPENING_TIMEOUT: Duration = Duration::from_secs(20);
/// Maximum size of the buffered part of an HTTP response to a client with a certificate, in bytes.
const TRUSTED_UNSENT_BYTES_MAX: usize = 64 * 1024;
/// Maximum size of the buffered part of an HTTP response to a client without a certificate, in
/// bytes. With one byte, the next chunk of the response is created only when the previous one has
/// been sent.
const UNSENT_BYTES_MAX: usize = 1;
/// Time after which an HTTP connection without a running request is closed.
pub const IDLE: Duration = Duration::from_secs(15 * 60);
/// Time for sending the remaining HTTP responses when a connection is being closed.
const CLOSING_TIMEOUT: Duration = Duration::from_secs(60);
/// Interval of HTTP/2 keep-alive pings, and time-out for the answers. A client that has vanished is
/// detected after twice this time. It is also the time-out for reading HTTP/1.1 headers.
const KEEP_ALIVE: Duration = Duration::from_secs(20);

/// Response to a client that connects without TLS.
const PLAIN_ANSWER: &[u8] = b"HTTP/1.1 400 Bad Request\r\n\
    Content-Type: text/plain\r\n\
    Content-Length: 37\r\n\
    Connection: close\r\n\r\n\
    this port speaks TLS; try https://...";

/// First bytes that an HTTP/2 client sends (RFC 9113, section 3.4).
const HTTP2_PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

impl PortProtocolConfig {
    /// Creates the protocol of a port that serves HTTP/2 and HTTP/1.1. The router answers the
    /// requests, which have their [`Remote`] as an extension.
    #[must_use]
    pub fn http(router: Router) -> Self {
        Self {
            handler: Box::new(move |stream, remote, phase| {
                let served = serve(stream, remote, router.clone(), phase);
                Box::pin(served.map(|()| None))
            }),
            without_tls: PlaintextConnectionPolicy::Reject(PLAIN_ANSWER),
        }
    }
}

async fn serve(
    stream: MaybeTlsStream,
    remote: Remote,
    router: Router,
    mut phase: watch::Receiver<ShutdownPhase>,
) {
    let Remote { port, address, .. } = remote;
    let progress = Arc::new(WriteProgress::default());
    let opened = tokio::select! {
        opened = timeout(OPENING_TIMEOUT, detect_version(stream, &remote, &progress)) => opened,
        () = ShutdownPhase::Closing.reached(&mut phase) => return,
    };
    let stream = match opened {
        Ok(Ok(stream)) => stream,
        Ok(Err(error)) => {
            debug!("{address} sent no request on the {port} port: {error}");
            return;
        }
        Err(_) => {
            let seconds = OPENING_TIMEOUT.as_secs();
            debug!("{address} sent no complete request on the {port} port within {seconds} s");
            return;
        }
    };
    let has_certificate = remote.holder != Holder::Other;
    let unread_responses = Arc::clone(&remote.unread);
    let in_flight = watch::Sender::new(0);
    let requests = in_flight.subscribe();
    // All HTTP connections share the router. Adding a layer for each connection would copy every
    // route.
    let service = service_fn(move |mut request: http::Request<Incoming>| {
        request.extensions_mut().insert(remote.clone());
        let (request, body) = unread_body::watch(request);
        let handler = router.clone().oneshot(request);
        let guard = InFlightGuard::begin(&in_flight);
        respond(guard, handler, body, Arc::clone(&progress))
    });
    let builder = connection_builder(has_certificate);
    // The connection's future is pinned where it is created. Storing it in a variable first would
    // keep two copies of it in the state of this async function.
    let mut serving = pin!(builder.serve_connection(TokioIo::new(stream), service));
    // At shutdown or when it is idle, the connection closes gracefully. If the client does not read
    // its responses, it is dropped at once.
    let should_close = async {
        tokio::select! {
            () = ShutdownPhase::Closing.reached(&mut phase) => {}
            () = idle(requests.clone()) => debug!("closing the idle connection from {address}"),
        }
    };
    let serve_until_closed = async {
        tokio::select! {
            ended = serving.as_mut() => return ended,
            () = should_close => serving.as_mut().graceful_shutdown(),
        }
        timeout(CLOSING_TIMEOUT, serving).await.unwrap_or(Ok(()))
    };
    let ended = tokio::select! {
        ended = serve_until_closed => ended,
        () = unread_responses.timed_out() => {
            debug!("{address} is not reading its responses from the {port} port");
            return;
        }
    };
    if let Err(error) = ended {
        debug!("the connection of {address} to the {port} port ended: {error}");
    }
}

/// Sets the limits and time-outs of a connection. A client with a certificate gets larger limits.
fn connection_builder(has_certificate: bool) -> auto::Builder<TokioExecutor> {
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder
        .http1()
        .timer(TokioTimer::new())
        .max_buf_size(BUFFER_BYTES_MAX)
        .header_read_timeout(KEEP_ALIVE);
    builder
        .http2()
        .timer(TokioTimer::new())
        .max_concurrent_streams(STREAMS_MAX)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .max_header_list_size(HEADERS_BYTES_MAX)
        .max_send_buf_size(UNSENT_BYTES_MAX)
        .keep_alive_interval(KEEP_ALIVE)
        .keep_alive_timeout(KEEP_ALIVE);
    if has_certificate {
        let mut http2 = builder.http2();
        http2.initial_stream_window_size(TRUSTED_WINDOW_BYTES);
        http2.initial_connection_window_size(TRUSTED_WINDOW_BYTES);
        http2.max_send_buf_size(TRUSTED_UNSENT_BYTES_MAX);
        // By default, 20 requests that are cancelled before the server has read them end the
        // connection. That protects against floods, but would fail the other calls of a known
        // client whose requests time out together.
        http2.max_pending_accept_reset_streams(STREAMS_MAX as usize);
    }
    builder
}

/// Runs the handler of a request, and discards the part of the request's body that it left unread.
/// The request counts as running until its response has been sent.
async fn respond(
    guard: InFlightGuard,
    handler: Oneshot<Router, http::Request<Body>>,
    body: unread_body::UnreadRequestBody,
    progress: Arc<WriteProgress>,
) -> Result<Response, Infallible> {
    let response = handler.await?;
    body.discard().await;
    Ok(response.map(|body| in_pieces(hold_until_sent(body, guard), progress)))
}

/// Counts a request among the running requests of its connection until it is dropped.
struct InFlightGuard(watch::Sender<usize>);

impl InFlightGuard {
    fn begin(requests: &watch::Sender<usize>) -> Self {
        requests.send_modify(|number| *number += 1);
        Self(requests.clone())
    }
}

impl Drop for InFlightGuard {
    fn drop(&mut self) {
        self.0.send_modify(|number| *number -= 1);
    }
}

/// Waits until an HTTP connection has had no running request for the time [`IDLE`].
async fn idle(mut in_flight: watch::Receiver<usize>) {
    // `wait_for` cannot fail here, because the sender lives as long as the connection.
    while in_flight.wait_for(|number| *number == 0).await.is_ok() {
        if timeout(IDLE, in_flight.changed()).await.is_err() {
            return;
        }
    }
}

/// Reads enough bytes of a connection to tell HTTP/2 from HTTP/1.1.
async fn detect_version<I: AsyncRead + Unpin>(
    mut io: I,
    remote: &Remote,
    progress: &Arc<WriteProgress>,
) -> io::Result<ThrottledStream<I>> {
    let mut read = Vec::with_capacity(HTTP2_PREFACE.len());
    while read.len() < HTTP2_PREFACE.len() && HTTP2_PREFACE.starts_with(&read) {
        let mut rest = (&mut io).take((HTTP2_PREFACE.len() - read.len()) as u64);
        if rest.read_buf(&mut read).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    // HTTP/1.1 has no frames: with `usize::MAX`, `ThrottledStream` skips all that it reads.
    let frames_after = if read == HTTP2_PREFACE {
        HTTP2_PREFACE.len()
    } else {
        usize::MAX
    };
    // Servers and admins may start any number of requests in one turn.
    let requests_per_turn = match remote.holder {
        Holder::Other => REQUESTS_PER_TURN,
        Holder::Server(_) | Holder::Admin(_) => usize::MAX,
    };
    let flooded = Arc::clone(&remote.flooded);
    Ok(ThrottledStream::new(
        PeekedConnection { read, io },
        SourceAddress::from_ip(remote.address.ip()),
        frames_after,
        requests_per_turn,
        Arc::clone(progress),
        flooded,
    ))
}
