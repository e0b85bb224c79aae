//! Simulated network, clock and randomness for servers and clients, in place of the real ones.

use std::{
    future::pending,
    io,
    net::SocketAddr,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicI64, AtomicU64, Ordering},
    },
    time::Duration,
};

use futures_util::future::BoxFuture as ClientFuture;
use quorid_api::{Connector, Endpoint};
use quorid_directory::Time;
use quorid_history::chance::SeededRandomGenerator;
use quorid_runtime::seams::{
    AcceptedSocket, BoxFuture, BoxedIo, Clock, ConnectionListener, Executor, Network,
    RandomByteSource,
};
use tokio::{
    runtime::Handle,
    time::{Instant, sleep},
};
use turmoil::net::{TcpListener, TcpStream};

use crate::middlebox::SimNetworkMiddlebox;

/// Time until a client learns that its connection was refused, in the simulated network.
const REFUSAL: Duration = Duration::from_millis(1);

/// Time of day at the start of each simulation, in ms of Unix time.
pub(crate) const BEGINNING_MS: u64 = 1_750_000_000_000;

/// Returns the simulated time of day in ms, without the clock errors that faults set for single
/// servers.
pub(crate) fn true_time_ms() -> u64 {
    BEGINNING_MS + elapsed_ms()
}

/// Returns the simulated time since the start of the run, in ms.
pub(crate) fn elapsed_ms() -> u64 {
    let elapsed = turmoil::sim_elapsed().unwrap_or_default();
    u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX)
}

/// Network of one server: turmoil's TCP behind the simulated middlebox.
pub(crate) struct SimServerNetwork {
    pub(crate) own: &'static str,
    pub(crate) middlebox: SimNetworkMiddlebox,
}

impl Network for SimServerNetwork {
    fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<BoxedIo>> {
        Box::pin(async move {
            tracing::trace!(address, "connects");
            let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
            let connected = if self.middlebox.refuses(host) && !self.is_cut_off(host) {
                sleep(REFUSAL).await;
                Err(io::ErrorKind::ConnectionRefused.into())
            } else {
                TcpStream::connect(address).await
            };
            match connected {
                Ok(stream) => Ok(self.middlebox.carry(self.own, host, Box::new(stream))),
                // Turmoil, the simulated network, refuses connections over a cut link at once. On a
                // real network there would be no answer, so this future never completes.
                Err(_) if self.is_cut_off(host) => pending().await,
                Err(error) => {
                    tracing::trace!(address, %error, "does not connect");
                    Err(error)
                }
            }
        })
    }

    fn bind<'a>(
        &'a self,
        address: &'a str,
    ) -> BoxFuture<'a, io::Result<Box<dyn ConnectionListener>>> {
        Box::pin(async move {
            let listener = TcpListener::bind(address).await?;
            Ok(Box::new(SimTcpListener(listener)) as Box<dyn ConnectionListener>)
        })
    }
}

impl SimServerNetwork {
    fn is_cut_off(&self, host: &str) -> bool {
        self.middlebox.is_cut(self.own, host) || self.middlebox.is_cut(host, self.own)
    }
}

struct SimTcpListener(TcpListener);

impl ConnectionListener for SimTcpListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(AcceptedSocket, SocketAddr)>> {
        Box::pin(async move {
            let (stream, from) = self.0.accept().await?;
            let open = move || Ok(Box::new(stream) as BoxedIo);
            Ok((Box::new(open) as AcceptedSocket, from))
        })
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }
}

/// Simulated network of a client. If `only` is set, the client reaches no other server.
pub(crate) struct SimClientNetwork {
    pub(crate) only: Option<&'static str>,
}

impl Connector for SimClientNetwork {
    fn connect<'a>(&'a self, server: &'a Endpoint) -> ClientFuture<'a, io::Result<BoxedIo>> {
        Box::pin(async move {
            if self.only.is_some_and(|only| only != server.host()) {
                return Err(io::ErrorKind::HostUnreachable.into());
            }
            let stream = TcpStream::connect((server.host(), server.port())).await?;
            Ok(Box::new(stream) as BoxedIo)
        })
    }
}

/// Clock of one simulated server: the simulated time plus an error that a fault sets.
pub(crate) struct SimClock {
    error_ms: AtomicI64,
    start: Instant,
    /// Rate of the monotonic time.
    rate_percent: u64,
}

impl SimClock {
    pub(crate) fn new(rate_percent: u64) -> Self {
        Self {
            error_ms: AtomicI64::new(0),
            start: Instant::now(),
            rate_percent,
        }
    }

    pub(crate) fn set_error_ms(&self, error_ms: i64) {
        self.error_ms.store(error_ms, Ordering::Relaxed);
    }
}

impl Clock for SimClock {
    fn monotonic(&self) -> Instant {
        self.start + Duration::from_micros(elapsed_ms() * self.rate_percent * 10)
    }

    fn now(&self) -> Time {
        Time(true_time_ms().saturating_add_signed(self.error_ms.load(Ordering::Relaxed)))
    }
}

/// Source of random bytes for one simulated server, seeded by the run's seed.
pub(crate) struct SimRandomByteSource(Mutex<SeededRandomGenerator>);

impl SimRandomByteSource {
    pub(crate) fn new(chance: SeededRandomGenerator) -> Arc<Self> {
        Arc::new(Self(Mutex::new(chance)))
    }
}

impl RandomByteSource for SimRandomByteSource {
    fn fill(&self, bytes: &mut [u8]) {
        let mut chance = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        chance.fill(bytes);
    }

    fn is_seeded(&self) -> bool {
        true
    }
}

/// The threads of a simulated server. Their work runs on the only real one, so that a run can be
/// repeated.
#[derive(Default)]
pub(crate) struct SimThreads {
    wait_ms: AtomicU64,
}

impl SimThreads {
    /// Makes each piece of work wait this long for the disk.
    pub(crate) fn set_wait_ms(&self, wait_ms: u64) {
        self.wait_ms.store(wait_ms, Ordering::Relaxed);
    }
}

impl Executor for SimThreads {
    fn run(&self, work: Box<dyn FnOnce() + Send>) {
        let wait_ms = self.wait_ms.load(Ordering::Relaxed);
        if wait_ms == 0 {
            return work();
        }
        tokio::spawn(async move {
            sleep(Duration::from_millis(wait_ms)).await;
            work();
        });
    }

    fn connection_runtime(&self) -> Handle {
        Handle::current()
    }
}
