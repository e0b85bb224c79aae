//! Opens connections to the peer ports of other servers of the cluster, over mutual TLS.

use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use hyper_util::rt::TokioIo;
use quorid_net::{
    named_server::{NamedServer, check_address},
    tls::{PeerTlsClientConfig, issuance_of, peer_server_name},
};
use quorid_runtime::{
    revoked::{Issuance, RevocationList},
    seams::{BoxedIo, Network},
};
use rustls_pki_types::ServerName;
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    time::{Instant, timeout, timeout_at},
};
use tokio_rustls::{TlsConnector, client::TlsStream, rustls::ClientConfig};
use tonic::transport::{Channel, Endpoint};

/// Minimum time-out of the TLS handshake with another server. The handshake also gets the time that
/// the TCP connection has not used: a stalled host accepts connections at once, but answers late.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(1);

/// Time without data after which a connection to another server gets a ping, and time-out of the
/// ping. A connection whose ping fails is closed.
pub(crate) const KEEP_ALIVE: Duration = Duration::from_secs(1);

/// Opens TLS connections to the peer ports of other servers.
#[derive(Clone)]
pub(crate) struct PeerDialer {
    network: Arc<dyn Network>,
    tls: PeerTlsClientConfig,
    connect_timeout: Duration,
}

impl PeerDialer {
    /// Creates a connector to other servers. `connect_timeout` is the time-out for one TCP
    /// connection attempt: the operating system's own retries back off, and would be slow to notice
    /// a restored network.
    pub(crate) fn new(
        network: Arc<dyn Network>,
        tls: PeerTlsClientConfig,
        connect_timeout: Duration,
    ) -> Self {
        Self {
            network,
            tls,
            connect_timeout,
        }
    }

    /// The network through which connections to other servers are opened.
    pub(crate) fn network(&self) -> &Arc<dyn Network> {
        &self.network
    }

    /// Maximum time until a connection to another server is open or has failed.
    pub(crate) fn connects_within(&self) -> Duration {
        self.connect_timeout + HANDSHAKE_TIMEOUT
    }

    /// The list of revoked TLS certificates.
    pub(crate) fn revoked(&self) -> &RevocationList {
        &self.tls.revoked
    }

    /// A gRPC channel to another server. The channel connects at its first use and reconnects after
    /// an error. The certificate at the peer address must have the server's name.
    pub(crate) fn channel(&self, server: &NamedServer) -> Channel {
        let address = server.peer_address.clone();
        self.moving_channel(&server.name, KEEP_ALIVE, move || address.clone())
    }

    /// A gRPC channel to a server whose address may change. The function `address` returns the
    /// current address for each new connection.
    pub(crate) fn moving_channel(
        &self,
        name: &str,
        ping_timeout: Duration,
        address: impl Fn() -> String + Send + Sync + 'static,
    ) -> Channel {
        let dialer = self.clone();
        let name: Arc<str> = name.into();
        let connector = tower::service_fn(move |_uri: http::Uri| {
            let dialer = dialer.clone();
            let name = name.clone();
            let address = address();
            async move { dialer.connect(&name, &address).await.map(TokioIo::new) }
        });
        Endpoint::from_static("http://peer")
            .http2_keep_alive_interval(KEEP_ALIVE)
            .keep_alive_timeout(ping_timeout)
            .keep_alive_while_idle(true)
            .initial_connection_window_size(8 << 20)
            .initial_stream_window_size(4 << 20)
            .connect_with_connector_lazy(connector)
    }

    /// Tests whether clients can connect to this client address of a server. The certificate there
    /// must be valid for the host name in the address.
    pub(crate) async fn try_as_client(&self, address: &str) -> io::Result<()> {
        let server = check_address(address).map_err(io::Error::other)?;
        let host = ServerName::try_from(server.host().to_owned()).map_err(io::Error::other)?;
        self.handshake(host, address).await.map(drop)
    }

    /// Returns the certificate that a server presents at its peer port.
    pub(crate) async fn certificate(&self, server: &NamedServer) -> io::Result<Issuance> {
        let connection = self.connect(&server.name, &server.peer_address).await?;
        let certificate = connection.certificate;
        certificate.ok_or_else(|| io::Error::other("it is not a server certificate"))
    }

    async fn connect(&self, name: &str, address: &str) -> io::Result<RevocablePeerConnection> {
        let config = Arc::clone(&self.tls.config.borrow());
        let server_name = ServerName::try_from(peer_server_name(name)).map_err(io::Error::other)?;
        let stream = self.handshake(server_name, address).await?;
        let chain = stream.get_ref().1.peer_certificates();
        let certificate = chain.and_then(|chain| issuance_of(chain.first()?));
        let stream = RevocablePeerConnection {
            stream,
            certificate,
            config,
            tls: self.tls.clone(),
        };
        stream.check_not_revoked()?;
        Ok(stream)
    }

    async fn handshake(
        &self,
        server_name: ServerName<'static>,
        address: &str,
    ) -> io::Result<TlsStream<BoxedIo>> {
        let timed_out = |what| {
            let reason = format!("{address} does not {what}");
            move |_| io::Error::new(io::ErrorKind::TimedOut, reason)
        };
        let deadline = Instant::now() + self.connects_within();
        let connected = timeout(self.connect_timeout, self.network.connect(address)).await;
        let stream = connected.map_err(timed_out("answer"))??;
        let tls = TlsConnector::from(Arc::clone(&self.tls.config.borrow()));
        let handshake = timeout_at(deadline, tls.connect(server_name, stream)).await;
        handshake.map_err(timed_out("complete the TLS handshake"))?
    }
}

/// A connection to another server. Reading and writing fail as soon as the certificate of the other
/// server is revoked.
struct RevocablePeerConnection {
    stream: TlsStream<BoxedIo>,
    certificate: Option<Issuance>,
    /// The TLS configuration of the handshake, with the certificate that this server presented.
    config: Arc<ClientConfig>,
    tls: PeerTlsClientConfig,
}

impl RevocablePeerConnection {
    /// Fails if the other server's certificate has been revoked.
    fn check_not_revoked(&self) -> io::Result<()> {
        match &self.certificate {
            Some(certificate) if self.tls.revoked.is_revoked(certificate) => {
                let reason = format!("the certificate of {} was revoked", certificate.holder);
                Err(io::Error::new(io::ErrorKind::PermissionDenied, reason))
            }
            Some(_) | None => Ok(()),
        }
    }
}

impl AsyncRead for RevocablePeerConnection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check_not_revoked()?;
        let read = Pin::new(&mut self.stream).poll_read(context, buffer);
        if let Poll::Ready(Err(error)) = &read {
            self.tls.note_failure(&self.config, error);
        }
        read
    }
}

impl AsyncWrite for RevocablePeerConnection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.check_not_revoked()?;
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.check_not_revoked()?;
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
