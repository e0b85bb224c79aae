//! TLS port of the server: accepts connections and does the TLS handshake.
//!
//! Each handshake runs in the task of its connection, so a slow handshake delays no other
//! connections. Refused connections are logged with the reason, but only a few in ten seconds.

use std::{
    io,
    net::SocketAddr,
    pin::pin,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use prometheus::{IntCounter, IntGauge};
use quorid_runtime::{
    revoked::RevocationList,
    seams::{AcceptedSocket, BoxFuture, BoxedIo, ConnectionListener, Executor},
    source::{IpNetwork, SourceAddress},
    turns::{HANDSHAKES, in_turns},
};
use rustls::{HandshakeKind, ServerConfig, ServerConnection, server::Acceptor};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    sync::watch,
    time::{Instant, sleep, timeout},
};
use tokio_rustls::{LazyConfigAcceptor, TlsAcceptor, server::TlsStream};
use tokio_util::either::Either;
use tracing::{debug, info, warn};

use super::{
    Remote, ShutdownPhase,
    connection_slots::{ConnectionSlot, ConnectionSlotPool},
    line_limit::LineLimit,
    peeked_connection::PeekedConnection,
    proxy_protocol::{ProxyProtocolHeaderError, origin},
};
use crate::tls::{
    Holder,
    acme::{ChallengeLookup, challenge_config, challenged_host},
    handshake_failure, has_expired, holder_of, issuance_of,
};

pub(super) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// Time that a connection gets to complete its requests after the client's certificate was revoked.
/// So admins who revoke their own certificate still get the response.
const REVOKED_TIMEOUT: Duration = Duration::from_secs(1);
/// Time that a connection gets to complete its requests after its connection slot was given to
/// another client.
pub(super) const LEAVING_TIMEOUT: Duration = Duration::from_secs(1);
const PAUSE_AFTER_ERROR: Duration = Duration::from_millis(100);

/// First byte of a TLS connection: the type of a handshake record.
const TLS_HANDSHAKE: u8 = 0x16;

/// Stream of an accepted connection: `Left` with TLS, `Right` without. The TLS state is boxed,
/// because it has more than 1 KiB and would enlarge every future that holds a connection.
pub type MaybeTlsStream =
    Either<Box<TlsStream<PeekedConnection<BoxedIo>>>, PeekedConnection<BoxedIo>>;

/// Function that serves a connection until it ends. After the shutdown phase `Closing`, it only
/// completes the current requests. If the client asks for StartTLS, it returns the connection; it
/// is called again after the TLS handshake.
pub type ConnectionHandler = Box<
    dyn Fn(
            MaybeTlsStream,
            Remote,
            watch::Receiver<ShutdownPhase>,
        ) -> BoxFuture<'static, Option<BoxedIo>>
        + Send
        + Sync,
>;

/// Protocol of a listening port: the handler for its connections, and how clients without TLS are
/// handled.
pub struct PortProtocolConfig {
    /// Function that serves one connection to the port.
    pub handler: ConnectionHandler,
    /// Handling of connections that do not start with a TLS handshake.
    pub without_tls: PlaintextConnectionPolicy,
}

/// Handling of a client whose first bytes are not a TLS handshake.
#[derive(Debug, Clone, Copy)]
pub enum PlaintextConnectionPolicy {
    /// The port sends these bytes, which explain that it needs TLS, and closes the connection.
    Reject(&'static [u8]),
    /// The port serves the connection without TLS. The protocol of the port decides what is allowed
    /// then.
    Served,
}

/// Configuration of a listening port.
pub struct ListeningPortConfig {
    /// Name of the port in the log: `client`, `peer` or `ldap`.
    pub name: &'static str,
    /// Listener that accepts the connections to the port.
    pub listener: Box<dyn ConnectionListener>,
    /// Current TLS configuration of the port. New connections use the latest one.
    pub tls: watch::Receiver<Arc<ServerConfig>>,
    /// List of revoked certificates. Connections of their owners are closed.
    pub revoked: RevocationList,
    /// Source of answers to TLS-ALPN-01 challenges, if the port gets any.
    pub challenges: Option<ChallengeLookup>,
    /// Protocol of the connections to this port, on top of TLS.
    pub protocol: PortProtocolConfig,
    /// Server threads on which the connections are served.
    pub threads: Arc<dyn Executor>,
    /// The port accepts no new connections once the server's shutdown has reached this phase.
    pub until: ShutdownPhase,
    /// Slots that limit the number of connections. Several ports may share them.
    pub slots: Arc<ConnectionSlotPool>,
    /// Networks of load balancers that send the client's address by the PROXY protocol.
    pub balancers: Vec<IpNetwork>,
    /// Metric for the number of open connections, if this port has one.
    pub connections: Option<IntGauge>,
    /// Metric for the number of refused connections, if this port has one.
    pub refused: Option<IntCounter>,
}

/// Accepts and serves connections of a port until the shutdown phase `until`. Returns when all
/// connections have ended, which they do after the phase `Closing`.
pub async fn serve(port: ListeningPortConfig, mut phase: watch::Receiver<ShutdownPhase>) {
    let mut listener = port.listener;
    let shared = Arc::new(ListeningPortSharedState {
        name: port.name,
        tls: port.tls,
        revoked: port.revoked,
        challenges: port.challenges,
        handshake_timeout: HANDSHAKE_TIMEOUT,
        protocol: port.protocol,
        connections: port.connections,
        refused: port.refused,
        lines: LineLimit::default(),
        phase: phase.clone(),
    });
    loop {
        let (accepted, address) = tokio::select! {
            () = port.until.reached(&mut phase) => break,
            accepted = next_connection(&mut *listener, shared.name, &shared.lines) => accepted,
        };
        if is_balancer(&port.balancers, address) {
            let slots = Arc::clone(&port.slots);
            let connection = Arc::clone(&shared).serve_via_balancer(accepted, address, slots);
            drop(port.threads.spawn(connection));
            continue;
        }
        match port.slots.take(address) {
            Ok(slot) => {
                let connection = Arc::clone(&shared).connection(accepted, address, slot);
                drop(port.threads.spawn(connection));
            }
            Err(refusal) => shared.refuse(address, &refusal.to_string()),
        }
    }
    drop(listener);
    port.slots.all_free().await;
}

/// Accepts the next connection to a port. Errors are logged, and do not end the port.
pub(super) async fn next_connection(
    listener: &mut dyn ConnectionListener,
    port: &'static str,
    lines: &LineLimit,
) -> (AcceptedSocket, SocketAddr) {
    loop {
        match listener.accept().await {
            Ok(accepted) => return accepted,
            Err(error) if concerns_one_connection(&error) => {}
            Err(error) => {
                // Accepting a connection usually fails because there are no free file descriptors.
                // Some become free when connections end.
                if let Some(left_out) = lines.admit(Instant::now()) {
                    warn!(
                        event = "accept_failed",
                        port, "failed to accept a connection: {error}{left_out}"
                    );
                }
                sleep(PAUSE_AFTER_ERROR).await;
            }
        }
    }
}

/// Whether this host may name its clients' addresses. Unlike for limits, the other hosts in an IPv6
/// balancer's `/64` network do not count as the balancer.
fn is_balancer(balancers: &[IpNetwork], address: SocketAddr) -> bool {
    balancers
        .iter()
        .any(|network| network.contains(address.ip()))
}

fn concerns_one_connection(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::ConnectionAborted
            | io::ErrorKind::ConnectionReset
            | io::ErrorKind::ConnectionRefused
            | io::ErrorKind::Interrupted
    )
}

/// State that all connections of a port share.
pub(super) struct ListeningPortSharedState {
    pub(super) name: &'static str,
    pub(super) tls: watch::Receiver<Arc<ServerConfig>>,
    pub(super) revoked: RevocationList,
    pub(super) challenges: Option<ChallengeLookup>,
    pub(super) handshake_timeout: Duration,
    pub(super) protocol: PortProtocolConfig,
    pub(super) connections: Option<IntGauge>,
    pub(super) refused: Option<IntCounter>,
    /// Limits the rate of log lines about refused connections and failed accepts.
    pub(super) lines: LineLimit,
    pub(super) phase: watch::Receiver<ShutdownPhase>,
}

/// Reason why the port did not serve a connection.
enum HandshakeError {
    /// The client sent no data, as health checks do, or it was a CA that validated a challenge.
    /// Neither counts as a refused connection.
    NothingToServe,
    Refused(String),
}

impl ListeningPortSharedState {
    /// Serves a connection from a load balancer, which first sends the address of its client.
    async fn serve_via_balancer(
        self: Arc<Self>,
        accepted: AcceptedSocket,
        balancer: SocketAddr,
        slots: Arc<ConnectionSlotPool>,
    ) {
        let read_header = async {
            let mut io = accepted().map_err(ProxyProtocolHeaderError::Unserved)?;
            // A header without a client address means that the balancer itself is the client.
            let address = origin(&mut io).await?.unwrap_or(balancer);
            Ok((io, address))
        };
        let (io, address) = match timeout(self.handshake_timeout, read_header).await {
            Ok(Ok(client)) => client,
            Ok(Err(ProxyProtocolHeaderError::Silent)) => return,
            Ok(Err(error)) => return self.refuse(balancer, &error.to_string()),
            Err(_) => {
                return self.refuse(balancer, &ProxyProtocolHeaderError::NoHeader.to_string());
            }
        };
        match slots.take(address) {
            Ok(slot) => {
                self.connection(Box::new(move || Ok(io)), address, slot)
                    .await;
            }
            Err(refusal) => self.refuse(address, &refusal.to_string()),
        }
    }

    /// Does the handshake and serves a connection until it ends. After StartTLS, the loop repeats
    /// both on the same socket.
    ///
    /// `accepted` is a function that opens the socket in the runtime that serves it. A socket that
    /// is already open is passed as a closure that returns it.
    pub(super) async fn connection(
        self: Arc<Self>,
        mut accepted: AcceptedSocket,
        address: SocketAddr,
        mut slot: ConnectionSlot,
    ) {
        loop {
            // The future of the TLS handshake is boxed, so that its memory is freed before the
            // connection is served.
            let handshake = Box::pin(self.handshake(accepted, address));
            let result = tokio::select! {
                result = timeout(self.handshake_timeout, handshake) => result,
                () = slot.lost() => {
                    return self.refuse(address, "its connection slot was given to another client before the TLS handshake was complete");
                }
            };
            let stream = match result {
                Ok(Ok(stream)) => stream,
                Ok(Err(HandshakeError::Refused(reason))) => {
                    return self.refuse(address, &reason);
                }
                Ok(Err(HandshakeError::NothingToServe)) => {
                    let port = self.name;
                    debug!("{address} connected to the {port} port and sent nothing");
                    return;
                }
                Err(_) => {
                    let seconds = self.handshake_timeout.as_secs_f32();
                    return self.refuse(address, &format!("no TLS handshake within {seconds} s"));
                }
            };
            match self.serve_stream(stream, address, &mut slot).await {
                Some(io) => accepted = Box::new(move || Ok(io)),
                None => return,
            }
        }
    }

    /// Serves a connection with the protocol of the port. Returns the socket if the client asks for
    /// StartTLS, or `None` when the connection has ended.
    async fn serve_stream(
        &self,
        stream: MaybeTlsStream,
        address: SocketAddr,
        slot: &mut ConnectionSlot,
    ) -> Option<BoxedIo> {
        let chain = match &stream {
            Either::Left(encrypted) => encrypted.get_ref().1.peer_certificates(),
            Either::Right(_) => None,
        };
        let client_certificate = chain.and_then(|chain| chain.first());
        if let Err(refusal) = slot.confirm(client_certificate.is_some()) {
            self.refuse(address, &refusal.to_string());
            return None;
        }
        let holder = client_certificate.map_or(Holder::Other, holder_of);
        debug!("{address} connected to the {} port as {holder}", self.name);
        let _counted = self.connections.as_ref().map(ConnectionGauge::increment);
        let remote = Remote {
            port: self.name,
            address,
            holder,
            certificate: client_certificate.and_then(issuance_of),
            revoked: self.revoked.clone(),
            unread: Arc::default(),
            load: Arc::clone(slot.load()),
            flooded: Arc::default(),
        };
        let client = remote.clone();
        let mut phase = self.phase.clone();
        // The handler gets a shutdown channel of its own, so that this connection alone can be
        // closed when its certificate is revoked or its slot is lost.
        let closing = watch::Sender::new(ShutdownPhase::Serving);
        let served = (self.protocol.handler)(stream, remote, closing.subscribe());
        let mut served = pin!(served);
        let mut start_tls_io = None;
        tokio::select! {
            ended = served.as_mut() => start_tls_io = ended,
            () = ShutdownPhase::Closing.reached(&mut phase) => {
                closing.send_replace(ShutdownPhase::Closing);
                drop(served.await);
            }
            // Revocation is also checked for new connections, because TLS resumes a session without
            // checking the client's certificate again.
            () = client.until_revoked() => {
                closing.send_replace(ShutdownPhase::Closing);
                let grace_period = match &client.holder {
                    Holder::Server(_) => Duration::ZERO,
                    Holder::Admin(_) | Holder::Other => REVOKED_TIMEOUT,
                };
                drop(timeout(grace_period, served).await);
                debug!("{address}: the certificate used for this connection was revoked");
            }
            () = slot.lost() => {
                closing.send_replace(ShutdownPhase::Closing);
                drop(timeout(LEAVING_TIMEOUT, served).await);
                debug!("closed one of many connections from {address} to make room for an address \
                    with fewer connections");
            }
        }
        if client.flooded.load(Ordering::Relaxed) {
            slot.block_address();
        }
        if start_tls_io.is_none() {
            debug!("{address} disconnected from the {} port", self.name);
        }
        start_tls_io
    }

    /// Does the TLS handshake if the first byte begins one. Otherwise returns the plain connection,
    /// if the port serves those.
    async fn handshake(
        &self,
        accepted: AcceptedSocket,
        address: SocketAddr,
    ) -> Result<MaybeTlsStream, HandshakeError> {
        let mut io = accepted().map_err(|error| {
            HandshakeError::Refused(format!("this server cannot serve it: {error}"))
        })?;
        let mut first = [0];
        match io.read(&mut first).await {
            Ok(1) => {}
            Ok(_) | Err(_) => return Err(HandshakeError::NothingToServe),
        }
        let has_tls = first[0] == TLS_HANDSHAKE;
        if !has_tls && let PlaintextConnectionPolicy::Reject(answer) = self.protocol.without_tls {
            answer_plainly(io, answer).await;
            return Err(HandshakeError::Refused("it isn't TLS".to_owned()));
        }
        let peeked = PeekedConnection {
            read: first.to_vec(),
            io,
        };
        if !has_tls {
            return Ok(Either::Right(peeked));
        }
        let config = Arc::clone(&self.tls.borrow());
        let source = Some(SourceAddress::from_ip(address.ip()));
        let failed = |error| HandshakeError::Refused(handshake_failure(&error));
        // `in_turns` shares the thread fairly between the handshakes of different addresses.
        let established = match &self.challenges {
            None => {
                let acceptor = TlsAcceptor::from(Arc::clone(&config));
                in_turns(&HANDSHAKES, source, acceptor.accept(peeked)).await
            }
            // On a port that answers ACME challenges, the `ClientHello` decides the configuration.
            Some(challenges) => {
                let hello = LazyConfigAcceptor::new(Acceptor::default(), peeked);
                let hello = Box::pin(hello).await.map_err(failed)?;
                // An ACME CA validates a host by the handshake alone (TLS-ALPN-01), so its
                // connection is closed afterwards.
                if let Some(host) = challenged_host(&hello.client_hello()) {
                    let Some(answer) = challenges(host.clone()).await else {
                        let why = "no such ACME challenge is pending".to_owned();
                        return Err(HandshakeError::Refused(why));
                    };
                    let config = challenge_config(&host, &answer)
                        .map_err(|error| HandshakeError::Refused(error.to_string()))?;
                    let answered = in_turns(&HANDSHAKES, source, hello.into_stream(config));
                    drop(Box::pin(answered).await.map_err(failed)?.shutdown().await);
                    return Err(HandshakeError::NothingToServe);
                }
                let handshake = hello.into_stream(Arc::clone(&config));
                Box::pin(in_turns(&HANDSHAKES, source, handshake)).await
            }
        };
        let tls = established.map_err(failed)?;
        if resumes_after_expiry(tls.get_ref().1, &config) {
            let why = "its certificate has expired".to_owned();
            return Err(HandshakeError::Refused(why));
        }
        Ok(Either::Left(Box::new(tls)))
    }

    fn refuse(&self, address: SocketAddr, reason: &str) {
        if let Some(refused) = &self.refused {
            refused.inc();
        }
        log_refusal(self.name, &self.lines, address, reason);
    }
}

/// Whether a connection resumes the TLS session of a client certificate that has expired since.
/// `rustls` verifies a certificate only in a full handshake.
fn resumes_after_expiry(connection: &ServerConnection, config: &ServerConfig) -> bool {
    let certificate = connection.peer_certificates().and_then(<[_]>::first);
    connection.handshake_kind() == Some(HandshakeKind::Resumed)
        && certificate
            .zip(config.time_provider.current_time())
            .is_some_and(|(certificate, now)| has_expired(certificate, now))
}

/// Logs why a port refused a connection or request from this address, unless there were too many
/// such messages.
pub(super) fn log_refusal(
    port: &'static str,
    lines: &LineLimit,
    address: SocketAddr,
    reason: &str,
) {
    if let Some(left_out) = lines.admit(Instant::now()) {
        info!(
            event = "connection_refused",
            port,
            %address,
            "refused a connection from {address} to the {port} port: {reason}{left_out}"
        );
    }
}

/// Counts a connection in the metric of open connections until this value is dropped.
pub(super) struct ConnectionGauge(IntGauge);

impl ConnectionGauge {
    pub(super) fn increment(gauge: &IntGauge) -> Self {
        gauge.inc();
        Self(gauge.clone())
    }
}

impl Drop for ConnectionGauge {
    fn drop(&mut self) {
        self.0.dec();
    }
}

/// Sends these bytes to a client that the port does not serve, and closes the connection.
async fn answer_plainly(mut io: BoxedIo, answer: &[u8]) {
    if io.write_all(answer).await.is_ok() && io.shutdown().await.is_ok() {
        // The server reads what the client still sends before it closes the connection. Otherwise
        // the operating system would reset the connection, and the answer could be lost. The
        // time-out of the handshake also limits this.
        let mut rest = [0; 1024];
        let mut bytes_left: usize = 64 * 1024;
        while let Ok(read @ 1..) = io.read(&mut rest).await
            && bytes_left > read
        {
            bytes_left -= read;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_listed_addresses_are_load_balancers() {
        for (network, address, expected) in [
            ("2001:db8::7", "[2001:db8::7]:1", true),
            ("2001:db8::7", "[2001:db8::8]:1", false),
            ("2001:db8::/112", "[2001:db8::1:8]:1", false),
            ("2001:db8::/64", "[2001:db8::1:8]:1", true),
            ("192.0.2.7", "[::ffff:192.0.2.7]:1", true),
            ("192.0.2.7", "192.0.2.8:1", false),
        ] {
            let balancers: [IpNetwork; 1] = [network.parse().expect("a network")];
            let is_trusted = is_balancer(&balancers, address.parse().expect("an address"));
            assert_eq!(is_trusted, expected, "{address} in {network}");
        }
    }
}
