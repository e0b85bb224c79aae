//! Plain HTTP port for reverse proxies, which do the TLS handshake with the clients.
//!
//! A connection of a proxy carries the requests of many clients, one after the other. So each
//! request occupies a connection slot of its client's address, and the connection itself none. The
//! port speaks HTTP/1.1 only: on an HTTP/2 connection, clients would share limits and windows.

use std::{convert::Infallible, net::SocketAddr, pin::pin, sync::Arc, time::Duration};

use axum::{
    Router,
    response::{IntoResponse as _, Response},
};
use http::{Request, StatusCode};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use prometheus::{IntCounter, IntGauge};
use quorid_runtime::{
    revoked::RevocationList,
    seams::{AcceptedSocket, ConnectionListener, Executor},
    source::IpNetwork,
};
use tokio::{
    sync::{Notify, OwnedSemaphorePermit, Semaphore, watch},
    time::{Instant, timeout},
};
use tower::ServiceExt as _;
use tracing::{debug, warn};

use super::{
    BUFFER_BYTES_MAX, CLOSING_TIMEOUT, IDLE, InFlightGuard,
    forwarded::{client_address, is_trusted, is_without_tls},
    unread_responses::{UnreadResponseLimits, hold_until_sent, in_pieces},
};
use crate::{
    ports::{
        Remote, ShutdownPhase,
        connection_slots::ConnectionSlotPool,
        line_limit::LineLimit,
        tls_port::{
            ConnectionGauge, HANDSHAKE_TIMEOUT, LEAVING_TIMEOUT, log_refusal, next_connection,
        },
    },
    tls::Holder,
};

/// Name of the port for reverse proxies in log messages.
const NAME: &str = "http";
/// Number of idle connections that reverse proxies may keep open, in addition to the connections
/// with a running request.
const SPARE_CONNECTIONS: usize = 64;
/// Maximum number of connections from addresses that are not trusted proxies.
const UNTRUSTED_CONNECTIONS_MAX: usize = 16;
/// The paths that anybody may request. Kubernetes and load balancers probe from their own
/// addresses.
const HEALTH_CHECKS: [&str; 2] = ["/healthz", "/readyz"];

const NOT_A_PROXY: &str = "this port is for reverse proxies; the setting http_proxies lists them, and your address isn't\n";

const NEEDS_TLS: &str = "Open this URL with https:// instead of http://, because passwords must be encrypted.\n\nFor \
    administrators: the reverse proxy reports that it was reached over http. Configure it to redirect to https.\n";

/// Settings of the port for reverse proxies, which speaks HTTP without TLS.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReverseProxyPortSettings {
    /// Address on which the server listens for reverse proxies, as `host:port`.
    pub listen: String,
    /// Networks of the reverse proxies. They report the addresses of their clients. At least one.
    pub proxies: Vec<IpNetwork>,
}

/// Configuration of the port for reverse proxies.
pub struct ReverseProxyPortConfig {
    /// Listener that accepts the connections of reverse proxies.
    pub listener: Box<dyn ConnectionListener>,
    /// Router that answers the requests. They have their client's [`Remote`] as an
    /// extension.
    pub router: Router,
    /// Networks of the reverse proxies. Other clients can only check the server's health.
    pub proxies: Vec<IpNetwork>,
    /// Server threads on which the connections are served.
    pub threads: Arc<dyn Executor>,
    /// Connection slots, of which each running request occupies one. The ports for direct clients
    /// may share them.
    pub slots: Arc<ConnectionSlotPool>,
    /// Maximum number of running requests. Should be the size of `slots`.
    pub requests_max: usize,
    /// Metric for the number of open connections.
    pub connections: IntGauge,
    /// Metric for the number of refused connections and requests.
    pub refused: IntCounter,
}

/// Accepts and serves connections of reverse proxies until the server's shutdown begins. Returns
/// when all connections have ended.
pub async fn serve_reverse_proxies(
    config: ReverseProxyPortConfig,
    mut phase: watch::Receiver<ShutdownPhase>,
) {
    let mut listener = config.listener;
    let connections_max = config.requests_max + SPARE_CONNECTIONS;
    let port = Arc::new(PortState {
        router: config.router,
        proxies: config.proxies,
        slots: config.slots,
        connections: config.connections,
        refused: config.refused,
        log_limit: LineLimit::default(),
        proxy_permits: Arc::new(Semaphore::new(connections_max)),
        close_idle: Notify::new(),
        untrusted_slots: ConnectionSlotPool::new(UNTRUSTED_CONNECTIONS_MAX),
        phase: phase.clone(),
    });
    loop {
        let next = async {
            let permit = port.make_room().await;
            let accepted = next_connection(&mut *listener, NAME, &port.log_limit).await;
            (permit, accepted)
        };
        let (permit, (accepted, address)) = tokio::select! {
            () = ShutdownPhase::Draining.reached(&mut phase) => break,
            next = next => next,
        };
        let runtime = config.threads.connection_runtime();
        if is_trusted(address, &port.proxies) {
            let served = Arc::clone(&port).serve_proxy(accepted, address);
            drop(runtime.spawn(async move {
                served.await;
                drop(permit);
            }));
            continue;
        }
        // Any other address gets a slot of a separate pool instead of the permit. Its connection
        // carries only one request.
        let lost = Arc::new(Notify::new());
        let slots = &port.untrusted_slots;
        match slots.take_for_request(address, Arc::clone(&lost)) {
            Ok(slot) => {
                let served = Arc::clone(&port).serve_untrusted(accepted, address, lost);
                drop(runtime.spawn(async move {
                    served.await;
                    drop(slot);
                }));
            }
            Err(_) => port.refuse_untrusted(address),
        }
    }
    drop(listener);
    // Each connection of a proxy holds a permit, so all permits are free once they have ended.
    let all_permits = u32::try_from(connections_max).unwrap_or(u32::MAX);
    // `acquire_many` fails only if the semaphore is closed, and this one is never closed.
    drop(port.proxy_permits.acquire_many(all_permits).await);
}

/// State that all connections of the port share.
struct PortState {
    router: Router,
    proxies: Vec<IpNetwork>,
    slots: Arc<ConnectionSlotPool>,
    connections: IntGauge,
    refused: IntCounter,
    log_limit: LineLimit,
    /// Semaphore that limits the number of open connections of reverse proxies.
    proxy_permits: Arc<Semaphore>,
    /// Notifies one idle connection that it must close, to make room for a new connection.
    close_idle: Notify,
    /// Slots for addresses that are not trusted proxies. They are shared fairly, so that no client
    /// can block a health check.
    untrusted_slots: ConnectionSlotPool,
    phase: watch::Receiver<ShutdownPhase>,
}

/// Connection of a reverse proxy.
struct ProxyConnection {
    proxy: SocketAddr,
    /// Signal that the connection slot of the running request was given to another client.
    lost: Arc<Notify>,
    unread: Arc<UnreadResponseLimits>,
}

impl PortState {
    /// Returns a permit for a new connection of a proxy. If no permit is free, closes the
    /// connection that has been idle for longest. Some connection is always idle soon, because more
    /// connections than running requests are allowed.
    async fn make_room(&self) -> Option<OwnedSemaphorePermit> {
        if let Ok(permit) = Arc::clone(&self.proxy_permits).try_acquire_owned() {
            return Some(permit);
        }
        self.close_idle.notify_one();
        Arc::clone(&self.proxy_permits).acquire_owned().await.ok()
    }

    /// Serves the connection of a trusted proxy until it ends.
    async fn serve_proxy(self: Arc<Self>, accepted: AcceptedSocket, proxy: SocketAddr) {
        let io = match accepted() {
            Ok(io) => io,
            Err(error) => {
                return self.refuse(proxy, &format!("this server cannot serve it: {error}"));
            }
        };
        let _counted = ConnectionGauge::increment(&self.connections);
        let connection = Arc::new(ProxyConnection {
            proxy,
            lost: Arc::default(),
            unread: Arc::default(),
        });
        let in_flight = watch::Sender::new(0);
        let requests = in_flight.subscribe();
        let mut phase = self.phase.clone();
        let service = service_fn(|request| {
            let running = InFlightGuard::begin(&in_flight);
            Arc::clone(&self).answer(request, Arc::clone(&connection), running)
        });
        let mut builder = http1::Builder::new();
        builder
            .timer(TokioTimer::new())
            .max_buf_size(BUFFER_BYTES_MAX)
            // The time-out for reading headers also closes idle connections. It is longer than the
            // idle time-out of proxies, so that they do not send a request while the server closes
            // the connection.
            .header_read_timeout(IDLE);
        let mut serving = pin!(builder.serve_connection(TokioIo::new(io), service));
        // Serve until there is a reason to close the connection. The reason determines how long a
        // running request may still take.
        let grace_period = tokio::select! {
            ended = serving.as_mut() => return self.log_end(proxy, ended),
            () = ShutdownPhase::Closing.reached(&mut phase) => CLOSING_TIMEOUT,
            () = self.evicted_while_idle(requests) => CLOSING_TIMEOUT,
            () = connection.lost.notified() => LEAVING_TIMEOUT,
            () = connection.unread.timed_out() => Duration::ZERO,
        };
        serving.as_mut().graceful_shutdown();
        tokio::select! {
            ended = timeout(grace_period, serving) => debug!("closed a connection from the proxy \
                {proxy}: {ended:?}"),
            () = connection.unread.timed_out() => debug!("a client of the proxy {proxy} is not \
                reading its response"),
        }
    }

    /// Answers one request from an address that is not a trusted proxy.
    async fn serve_untrusted(
        self: Arc<Self>,
        accepted: AcceptedSocket,
        from: SocketAddr,
        lost: Arc<Notify>,
    ) {
        let Ok(io) = accepted() else { return };
        let service = service_fn(|request: Request<Incoming>| {
            let port = Arc::clone(&self);
            async move {
                if HEALTH_CHECKS.contains(&request.uri().path()) {
                    return port.router.clone().oneshot(request).await;
                }
                port.refuse_untrusted(from);
                Ok((StatusCode::FORBIDDEN, NOT_A_PROXY).into_response())
            }
        });
        let mut builder = http1::Builder::new();
        builder.keep_alive(false).max_buf_size(BUFFER_BYTES_MAX);
        let serving = builder.serve_connection(TokioIo::new(io), service);
        tokio::select! {
            _ = timeout(HANDSHAKE_TIMEOUT, serving) => {}
            () = lost.notified() => {}
        }
    }

    fn refuse_untrusted(&self, address: SocketAddr) {
        let why = "it is not one of the reverse proxies listed in the setting http_proxies";
        self.refuse(address, why);
    }

    fn log_end(&self, proxy: SocketAddr, ended: hyper::Result<()>) {
        match ended {
            Err(error) if error.is_parse() => {
                let reason = format!(
                    "{error}; the port speaks HTTP/1.1 without TLS: is the proxy set to http://?"
                );
                self.refuse(proxy, &reason);
            }
            Err(error) => debug!("the connection of the proxy {proxy} ended: {error}"),
            Ok(()) => {}
        }
    }

    /// Waits until this connection is idle and must close to make room for a new connection.
    async fn evicted_while_idle(&self, mut requests: watch::Receiver<usize>) {
        // `wait_for` cannot fail here, because the sender lives as long as the connection.
        while requests.wait_for(|number| *number == 0).await.is_ok() {
            tokio::select! {
                () = self.close_idle.notified() => return,
                _ = requests.changed() => {}
            }
        }
    }

    /// Answers a request that a reverse proxy has forwarded, and applies the limits of the original
    /// client.
    async fn answer(
        self: Arc<Self>,
        mut request: Request<Incoming>,
        connection: Arc<ProxyConnection>,
        running: InFlightGuard,
    ) -> Result<Response, Infallible> {
        let headers = request.headers();
        let proxy = connection.proxy;
        if is_without_tls(headers) {
            return Ok((StatusCode::FORBIDDEN, NEEDS_TLS).into_response());
        }
        let address = client_address(headers, &self.proxies).unwrap_or_else(|error| {
            // Without a client address, the proxy counts as the client. A safe method, such as GET,
            // causes no warning, because it may be a health check by the proxy itself.
            if !request.method().is_safe()
                && let Some(suppressed) = self.log_limit.admit(Instant::now())
            {
                warn!(
                    event = "client_unknown",
                    %proxy,
                    "all clients of the reverse proxy {proxy} share the limits of one IP address, \
                     because the proxy {error}{suppressed}"
                );
            }
            proxy
        });
        let lost = Arc::clone(&connection.lost);
        let slot = match self.slots.take_for_request(address, lost) {
            Ok(slot) => slot,
            Err(why) => {
                self.refuse(address, &why.to_string());
                let text =
                    format!("The server rejected this request: {why}. Try again in a moment.\n");
                return Ok((StatusCode::SERVICE_UNAVAILABLE, text).into_response());
            }
        };
        request.extensions_mut().insert(Remote {
            port: NAME,
            address,
            holder: Holder::Other,
            certificate: None,
            revoked: RevocationList::default(),
            unread: Arc::clone(&connection.unread),
            load: Arc::clone(slot.load()),
            flooded: Arc::default(),
        });
        let response = self.router.clone().oneshot(request).await?;
        Ok(response.map(|body| in_pieces(hold_until_sent(body, (running, slot)), Arc::default())))
    }

    fn refuse(&self, address: SocketAddr, reason: &str) {
        self.refused.inc();
        log_refusal(NAME, &self.log_limit, address, reason);
    }
}

#[cfg(test)]
mod tests {
    use axum::{Extension, routing::get};
    use prometheus::Opts;
    use quorid_runtime::seams::{CallerThreadExecutor, Network as _, TcpNetwork};
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpStream,
        task::JoinHandle,
    };

    use super::*;

    /// Number of connection slots of the port in these tests.
    const PLACES: usize = 4;

    /// Opens a port that trusts proxies on this machine. `/hang` never answers, and `/` answers
    /// with the address of the client.
    async fn open() -> (SocketAddr, watch::Sender<ShutdownPhase>, JoinHandle<()>) {
        let listener = TcpNetwork.bind("127.0.0.1:0").await.expect("bound");
        let address = listener.local_addr().expect("an address");
        let client = async |Extension(remote): Extension<Remote>| remote.address.to_string();
        let phase = watch::Sender::new(ShutdownPhase::Serving);
        let port = ReverseProxyPortConfig {
            listener,
            router: Router::new()
                .route("/", get(client))
                .route("/hang", get(std::future::pending::<()>)),
            proxies: vec!["127.0.0.0/8".parse().expect("a network")],
            threads: Arc::new(CallerThreadExecutor),
            slots: Arc::new(ConnectionSlotPool::new(PLACES)),
            requests_max: PLACES,
            connections: IntGauge::with_opts(Opts::new("open", "open")).expect("valid"),
            refused: IntCounter::new("refused", "refused").expect("valid"),
        };
        let served = tokio::spawn(serve_reverse_proxies(port, phase.subscribe()));
        (address, phase, served)
    }

    /// Sends a request of this client on a connection of a proxy.
    async fn send(connection: &mut TcpStream, path: &str, client: &str) {
        let request =
            format!("GET {path} HTTP/1.1\r\nHost: x\r\nX-Forwarded-For: {client}\r\n\r\n");
        connection
            .write_all(request.as_bytes())
            .await
            .expect("sent");
    }

    /// Reads one HTTP response, which in these tests ends with a client address or an error
    /// sentence. Returns an empty string if the connection was closed.
    async fn read(connection: &mut TcpStream) -> String {
        let mut answer = Vec::new();
        while !answer.ends_with(b":0") && !answer.ends_with(b".\n") {
            if connection.read_buf(&mut answer).await.unwrap_or(0) == 0 {
                break;
            }
        }
        String::from_utf8(answer).expect("text")
    }

    async fn ask(address: SocketAddr, client: &str) -> String {
        let mut connection = TcpStream::connect(address).await.expect("connected");
        send(&mut connection, "/", client).await;
        read(&mut connection).await
    }

    #[tokio::test]
    async fn a_connection_of_a_proxy_carries_requests_of_many_clients() {
        let (address, phase, served) = open().await;
        let mut connection = TcpStream::connect(address).await.expect("connected");
        for client in ["192.0.2.1", "192.0.2.2"] {
            send(&mut connection, "/", client).await;
            let answer = read(&mut connection).await;
            assert!(answer.ends_with(&format!("{client}:0")), "{answer}");
        }
        phase.send_replace(ShutdownPhase::Closing);
        assert_eq!(read(&mut connection).await, "");
        served.await.expect("ended");
    }

    #[tokio::test]
    async fn requests_are_limited_for_each_client_and_not_for_the_proxy() {
        let (address, _phase, _served) = open().await;
        let mut hanging = Vec::new();
        for _ in 0..3 {
            let mut connection = TcpStream::connect(address).await.expect("connected");
            send(&mut connection, "/hang", "192.0.2.1").await;
            // The answer to this request shows that the server has started the `/hang` request,
            // because one thread serves both.
            assert!(ask(address, "192.0.2.2").await.ends_with("192.0.2.2:0"));
            hanging.push(connection);
        }
        let refused = ask(address, "192.0.2.1").await;
        assert!(refused.starts_with("HTTP/1.1 503 "), "{refused}");
        assert!(
            refused.contains("its address already has 3 connections"),
            "{refused}"
        );

        let mut second = TcpStream::connect(address).await.expect("connected");
        send(&mut second, "/hang", "192.0.2.2").await;
        // All request slots are in use. To serve a third client, the server aborts the newest
        // request of the client with the most requests.
        assert!(ask(address, "192.0.2.3").await.ends_with("192.0.2.3:0"));
        assert_eq!(read(&mut hanging[2]).await, "");
    }

    #[tokio::test]
    async fn idle_connections_make_room_for_new_ones() {
        let (address, _phase, _served) = open().await;
        let mut idle = Vec::new();
        for _ in 0..2 * (PLACES + SPARE_CONNECTIONS) {
            let mut connection = TcpStream::connect(address).await.expect("connected");
            send(&mut connection, "/", "192.0.2.1").await;
            assert!(read(&mut connection).await.ends_with("192.0.2.1:0"));
            idle.push(connection);
        }
        assert_eq!(read(&mut idle[0]).await, "", "the oldest is closed");
    }
}
