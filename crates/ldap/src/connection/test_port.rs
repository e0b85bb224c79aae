//! A port with one connection in memory, for tests with a paused clock.

use std::{future, io, net::SocketAddr, sync::Arc, time::Duration};

use quorid_net::ports::{
    self, ConnectionSlotPool, ListeningPortConfig, PortProtocolConfig, ShutdownPhase,
};
use quorid_runtime::{
    revoked::RevocationList,
    seams::{AcceptedSocket, BoxFuture, BoxedIo, CallerThreadExecutor, ConnectionListener},
};
use rustls::{ServerConfig, server::ResolvesServerCertUsingSni};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    sync::watch,
    time::Instant,
};

/// Measures how long the server keeps a connection open on which a client sends these bytes and
/// then nothing.
pub(super) async fn lifetime(protocol: PortProtocolConfig, sent: &[u8]) -> Duration {
    let (mut client, server) = tokio::io::duplex(1 << 16);
    #[expect(deprecated, reason = "the other provider takes much longer to build")]
    let tls = ServerConfig::builder()
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(ResolvesServerCertUsingSni::new()));
    let port = ListeningPortConfig {
        challenges: None,
        name: "ldap",
        listener: Box::new(Listener(Some(Box::new(server)))),
        tls: watch::channel(Arc::new(tls)).1,
        revoked: RevocationList::default(),
        protocol,
        threads: Arc::new(CallerThreadExecutor),
        until: ShutdownPhase::Draining,
        slots: Arc::new(ConnectionSlotPool::new(1)),
        balancers: Vec::new(),
        connections: None,
        refused: None,
    };
    let phase = watch::Sender::new(ShutdownPhase::Serving);
    let start = Instant::now();
    tokio::spawn(ports::serve(port, phase.subscribe()));
    client.write_all(sent).await.expect("sent");
    client.read_to_end(&mut Vec::new()).await.expect("closed");
    start.elapsed()
}

struct Listener(Option<BoxedIo>);

impl ConnectionListener for Listener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(AcceptedSocket, SocketAddr)>> {
        Box::pin(async {
            let Some(stream) = self.0.take() else {
                return future::pending().await;
            };
            let accepted: AcceptedSocket = Box::new(|| Ok(stream));
            Ok((accepted, self.local_addr()?))
        })
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(([192, 0, 2, 1], 389).into())
    }
}
