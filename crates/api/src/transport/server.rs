//! A server from the client's point of view: address, connections, and recent failures.

use std::{
    fmt,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};

use futures_util::{
    FutureExt,
    future::{BoxFuture, Shared},
};
use tokio::time::{Instant, timeout};

use crate::{
    Endpoint,
    transport::connection::{Http2Connection, ServerConnectError, ServerDialer},
};

/// Time after a server's failure during which the client prefers other servers.
const AVOID_FOR: Duration = Duration::from_secs(1);

/// A server with its connections, which are opened when they are needed.
pub(crate) struct ServerConnectionPool {
    pub(crate) endpoint: Endpoint,
    dialer: Arc<ServerDialer>,
    /// One slot for each connection to the server. Calls use them in turn.
    slots: Box<[Mutex<ConnectionPoolSlot>]>,
    next_slot: AtomicUsize,
    created_at: Instant,
    /// Time of the server's last failure, in ms since `created_at` plus 1; 0 if there was no
    /// failure since the last successful connection.
    failed_at: AtomicU64,
}

type SharedConnectionAttempt =
    Shared<BoxFuture<'static, Result<Http2Connection, ServerConnectError>>>;

enum ConnectionPoolSlot {
    Empty,
    Connecting(SharedConnectionAttempt),
    Connected(Http2Connection),
}

impl ServerConnectionPool {
    pub(crate) fn new(endpoint: Endpoint, dialer: Arc<ServerDialer>) -> Arc<Self> {
        let count = dialer.connections_per_server.max(1);
        Arc::new(Self {
            endpoint,
            dialer,
            slots: (0..count)
                .map(|_| Mutex::new(ConnectionPoolSlot::Empty))
                .collect(),
            next_slot: AtomicUsize::new(0),
            created_at: Instant::now(),
            failed_at: AtomicU64::new(0),
        })
    }

    /// Whether `other` is the same server as this one.
    pub(crate) fn is(&self, other: &Self) -> bool {
        std::ptr::eq(self, other) || self.endpoint == other.endpoint
    }

    /// Whether this server is one of `servers`.
    pub(crate) fn is_among(&self, servers: &[Arc<Self>]) -> bool {
        servers.iter().any(|other| other.is(self))
    }

    /// Returns an open connection to the server, and connects if necessary. Callers share one
    /// connection attempt, which continues if they stop waiting.
    pub(crate) async fn connection(
        self: &Arc<Self>,
    ) -> Result<Http2Connection, ServerConnectError> {
        let turn = match self.slots.len() {
            1 => 0,
            count => self.next_slot.fetch_add(1, Ordering::Relaxed) % count,
        };
        match self.ready_or_connecting(turn) {
            Ok(connection) => Ok(connection),
            Err(connecting) => {
                let connected = timeout(self.dialer.connect_timeout, connecting).await;
                connected.unwrap_or_else(|_| {
                    self.note_unresponsive();
                    Err(self.dialer.timed_out())
                })
            }
        }
    }

    /// Starts to connect to the server in the background, unless a connection is open.
    pub(crate) fn connect_ahead(self: &Arc<Self>) {
        let _ = self.ready_or_connecting(0);
    }

    /// Whether a connection to the server is open, so that a call can be sent at once.
    pub(crate) fn is_connected(&self) -> bool {
        self.slots.iter().any(|slot| match &*lock(slot) {
            ConnectionPoolSlot::Connected(connection) => !connection.is_closed(),
            ConnectionPoolSlot::Empty | ConnectionPoolSlot::Connecting(_) => false,
        })
    }

    /// Whether a connection attempt, a connection or a call to this server failed within the last
    /// second.
    pub(crate) fn failed_recently(&self) -> bool {
        match self.failed_at.load(Ordering::Relaxed) {
            0 => false,
            at => self.age_ms() < at + AVOID_FOR.as_millis() as u64,
        }
    }

    /// Holds back the pings of all the client's connections, because this server is overloaded.
    pub(crate) fn pause_pings(&self, time: Duration) {
        self.dialer.pings.pause(time);
    }

    /// Records that a connection to this server ended, or that a call was abandoned because it did
    /// not respond.
    pub(crate) fn note_unresponsive(&self) {
        self.failed_at.store(self.age_ms() + 1, Ordering::Relaxed);
    }

    /// Returns the open connection in slot `turn`. If there is none, `Err` has the connection
    /// attempt to wait for, which this function starts unless it is already running.
    fn ready_or_connecting(
        self: &Arc<Self>,
        turn: usize,
    ) -> Result<Http2Connection, SharedConnectionAttempt> {
        let mut slot = lock(&self.slots[turn]);
        match &*slot {
            ConnectionPoolSlot::Connected(connection) if !connection.is_closed() => {
                return Ok(connection.clone());
            }
            ConnectionPoolSlot::Connecting(connecting) => return Err(connecting.clone()),
            ConnectionPoolSlot::Connected(_) | ConnectionPoolSlot::Empty => {}
        }
        let server = self.clone();
        let task = tokio::spawn(async move { server.connect(turn).await });
        let connecting = async move {
            task.await.unwrap_or_else(|ended| {
                Err(ServerConnectError::network(format_args!(
                    "the connection attempt was aborted: {ended}"
                )))
            })
        };
        let connecting = connecting.boxed().shared();
        *slot = ConnectionPoolSlot::Connecting(connecting.clone());
        Err(connecting)
    }

    async fn connect(self: Arc<Self>, turn: usize) -> Result<Http2Connection, ServerConnectError> {
        let server = Arc::downgrade(&self);
        let closed = move || {
            if let Some(server) = server.upgrade() {
                server.note_unresponsive();
            }
        };
        let connected = self.dialer.connect(&self.endpoint, closed).await;
        let (slot, failed_at) = match &connected {
            Ok(connection) => (ConnectionPoolSlot::Connected(connection.clone()), 0),
            Err(error) => {
                tracing::debug!(server = %self.endpoint, %error, "not connected");
                (ConnectionPoolSlot::Empty, self.age_ms() + 1)
            }
        };
        self.failed_at.store(failed_at, Ordering::Relaxed);
        *lock(&self.slots[turn]) = slot;
        connected
    }

    fn age_ms(&self) -> u64 {
        self.created_at.elapsed().as_millis() as u64
    }
}

impl fmt::Debug for ServerConnectionPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.endpoint.as_str())
    }
}

/// Locks a slot in the client's pool of connections to a server. Poisoning is ignored, because no
/// code that can panic runs under these locks.
fn lock(slot: &Mutex<ConnectionPoolSlot>) -> MutexGuard<'_, ConnectionPoolSlot> {
    slot.lock().unwrap_or_else(PoisonError::into_inner)
}
