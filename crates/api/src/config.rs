//! Configuration of an API client.

use std::{fmt, sync::Arc, time::Duration};

use crate::{Unavailable, accounts::Credentials, tls::ClientTls, transport::connect::Connector};

/// Callback for calls that take long. Its argument is the cause, as far as the client knows it.
pub type OnDelay = Arc<dyn Fn(&Unavailable) + Send + Sync>;

/// Servers, authentication and time limits of a [`Client`](crate::Client).
#[derive(Clone)]
pub struct ClientConfig {
    /// Addresses of some servers of the cluster, `host:port`. The client learns the addresses of
    /// the other servers from them.
    pub servers: Vec<String>,
    /// Trusted certificate authority and client certificate. `None` means plain text, which servers
    /// refuse; it is only for a `connector` that needs no TLS, in tests and simulations.
    pub tls: Option<ClientTls>,
    /// Time limit for a call with all its retries. Default: 30 s.
    pub deadline: Duration,
    /// Time limit for the first try at each server, including the connection. It doubles after each
    /// timeout or lost connection there, up to the `deadline`. Default: 2 s.
    pub attempt_timeout: Duration,
    /// Time for which a call waits for a connection to one server, including TLS and HTTP/2. A slow
    /// handshake continues for later tries. Default: 1 s.
    pub connect_timeout: Duration,
    /// Interval between pings on an HTTP/2 connection. Default: 2 s.
    pub keep_alive_interval: Duration,
    /// Time limit for the answer to an HTTP/2 ping. After that time, the connection counts as
    /// broken, unless data is still arriving. Default: 1 s.
    pub keep_alive_timeout: Duration,
    /// Number of HTTP/2 connections to each server. Default: 1. More connections help only at tens
    /// of thousands of calls per second.
    pub connections_per_server: usize,
    /// Whether to use only the configured `servers` and send every call to any of them; a follower
    /// then asks the leader. For servers behind a load balancer. With the default, false, the
    /// client finds the other servers and sends calls directly to the leader, which is faster.
    pub any_server: bool,
    /// Account with which the client authenticates. With `None`, the client authenticates as the
    /// admin that its certificate names, or is unauthenticated if it has no certificate.
    pub credentials: Option<Credentials>,
    /// Opens the connections to servers. `None`: TCP.
    pub connector: Option<Arc<dyn Connector>>,
    /// Called once for each call that has no response after 2 s, with the cause of the delay. The
    /// call continues.
    pub on_delay: Option<OnDelay>,
}

impl ClientConfig {
    /// Default client configuration for the servers at these addresses (`host:port`).
    pub fn new<S: Into<String>>(servers: impl IntoIterator<Item = S>) -> Self {
        Self {
            servers: servers.into_iter().map(Into::into).collect(),
            tls: None,
            deadline: Duration::from_secs(30),
            attempt_timeout: Duration::from_secs(2),
            connect_timeout: Duration::from_secs(1),
            keep_alive_interval: Duration::from_secs(2),
            keep_alive_timeout: Duration::from_secs(1),
            connections_per_server: 1,
            any_server: false,
            credentials: None,
            connector: None,
            on_delay: None,
        }
    }

    /// Returns the client configuration with these TLS settings.
    pub fn with_tls(mut self, tls: ClientTls) -> Self {
        self.tls = Some(tls);
        self
    }
}

impl fmt::Debug for ClientConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientConfig")
            .field("servers", &self.servers)
            .field("tls", &self.tls)
            .field("deadline", &self.deadline)
            .field("attempt_timeout", &self.attempt_timeout)
            .field("connections_per_server", &self.connections_per_server)
            .field("credentials", &self.credentials)
            .finish_non_exhaustive()
    }
}
