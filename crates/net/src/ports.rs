//! Listening ports of the server: accept connections, do the TLS handshake, and pass each
//! connection to the protocol of the port. `frontend` handles the requests.

mod connection_slots;
mod http;
mod line_limit;
mod load;
mod peeked_connection;
mod proxy_protocol;
#[cfg(test)]
mod tests;
mod tls_port;

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use tokio::sync::watch;

#[cfg(any(test, feature = "fuzzing"))]
pub use self::http::fuzzing;
use quorid_runtime::revoked::{Issuance, RevocationList};

pub use self::{
    connection_slots::ConnectionSlotPool,
    http::{
        IDLE, LargeResponseLimit, LargeResponsePermits, OPENING_TIMEOUT, ReverseProxyPortConfig,
        ReverseProxyPortSettings, hold_until_sent, serve_reverse_proxies,
    },
    line_limit::LineLimit,
    load::ClientRequestPermit,
    tls_port::{
        ConnectionHandler, ListeningPortConfig, MaybeTlsStream, PlaintextConnectionPolicy,
        PortProtocolConfig, serve,
    },
};
use self::{http::UnreadResponseLimits, load::SourceLoad};
use crate::tls::Holder;

/// Phase of a server's shutdown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ShutdownPhase {
    /// Normal operation: the server is not shutting down.
    Serving,
    /// Health checks fail, so that load balancers stop sending clients. The server still accepts
    /// them.
    Announced,
    /// The server accepts no new clients and hands over leadership. It still answers requests.
    Draining,
    /// The server closes each client connection once its current requests are answered.
    Closing,
}

impl ShutdownPhase {
    /// Waits until the server's shutdown has reached this phase or a later one.
    pub async fn reached(self, phase: &mut watch::Receiver<Self>) {
        // An error means that the server has dropped the sender of shutdown phases, which also ends
        // the wait.
        drop(phase.wait_for(|phase| *phase >= self).await);
    }
}

/// The client or server at the other end of a connection, with the limits that apply to it.
#[derive(Debug, Clone)]
pub struct Remote {
    /// Name of the port to which the connection was made, for log messages.
    pub port: &'static str,
    /// Network address of the client or server at the other end of the connection.
    pub address: SocketAddr,
    /// Owner of the verified client certificate; `Other` if the client has none.
    pub holder: Holder,
    /// Certificate of the client, by which it can be revoked; none if the client sent none, or one
    /// that cannot be revoked.
    pub certificate: Option<Issuance>,
    /// List of revoked TLS certificates.
    pub revoked: RevocationList,
    /// Limits for the responses that this connection's client has not read yet.
    unread: Arc<UnreadResponseLimits>,
    /// Counters of running requests, shared by all connections from the client's address.
    load: Arc<SourceLoad>,
    /// True once the client has flooded the connection with HTTP/2 frames.
    flooded: Arc<AtomicBool>,
}

impl Remote {
    /// Returns true if the client's certificate was revoked. Its connection is about to close, and
    /// no more requests are answered.
    pub fn is_revoked(&self) -> bool {
        let certificate = self.certificate.as_ref();
        certificate.is_some_and(|certificate| self.revoked.is_revoked(certificate))
    }

    /// Records that the client has flooded the connection with HTTP/2 frames. For some seconds,
    /// only clients with a certificate can connect from the same address.
    pub fn report_flood(&self) {
        self.flooded.store(true, Ordering::Relaxed);
    }

    /// Waits until the client's certificate is revoked.
    pub async fn until_revoked(&self) {
        self.revoked
            .wait_until_revoked(self.certificate.as_ref())
            .await;
    }
}
