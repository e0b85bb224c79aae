//! Simulated middlebox between the servers, such as a firewall. It resets connections, refuses new
//! ones, and drops all traffic on a cut network link.

use std::{
    collections::BTreeSet,
    io,
    pin::Pin,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll},
};

use futures_util::task::AtomicWaker;
use quorid_runtime::seams::BoxedIo;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Simulated middlebox between the servers. Clones share the same state.
#[derive(Clone, Default)]
pub(crate) struct SimNetworkMiddlebox(Arc<Mutex<SimNetworkMiddleboxState>>);

#[derive(Default)]
struct SimNetworkMiddleboxState {
    /// Open connections between servers: the connecting server, the accepting server, and the
    /// switch to reset the connection.
    connections: Vec<(&'static str, String, Arc<SimConnectionResetFlag>)>,
    /// Servers to which the middlebox refuses connections, each with the reason.
    refusing: BTreeSet<(&'static str, SimConnectionRefusalReason)>,
    /// Network links that are cut, as pairs of sender and receiver. Each pair cuts one direction.
    cut: BTreeSet<(&'static str, &'static str)>,
    resets: u64,
}

/// Reason why the simulated network refuses connections to a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SimConnectionRefusalReason {
    /// The server process has ended, but its machine runs, so its port refuses connections.
    Gone,
    /// A firewall refuses connections to the server while it runs.
    Blocked,
}

impl SimNetworkMiddlebox {
    /// Resets all network connections from and to a server. Returns their number.
    pub(crate) fn reset(&self, server: &str) -> usize {
        let mut state = self.state();
        state.forget_ended();
        let (reset, kept): (Vec<_>, Vec<_>) = std::mem::take(&mut state.connections)
            .into_iter()
            .partition(|(from, to, _)| *from == server || to == server);
        state.connections = kept;
        state.resets += reset.len() as u64;
        drop(state);
        for (_, _, reset) in &reset {
            reset.done.store(true, Ordering::Relaxed);
            reset.reader.wake();
        }
        reset.len()
    }

    /// Returns the number of network connections that were reset so far.
    pub(crate) fn resets(&self) -> u64 {
        self.state().resets
    }

    /// Starts or stops refusing connections to a server, for the given reason.
    pub(crate) fn set_refusing(
        &self,
        server: &'static str,
        why: SimConnectionRefusalReason,
        refusing: bool,
    ) {
        let mut state = self.state();
        if refusing {
            state.refusing.insert((server, why))
        } else {
            state.refusing.remove(&(server, why))
        };
    }

    /// Cuts or restores one direction of the network link between two servers.
    pub(crate) fn set_cut(&self, from: &'static str, to: &'static str, cut: bool) {
        let mut state = self.state();
        if cut {
            state.cut.insert((from, to))
        } else {
            state.cut.remove(&(from, to))
        };
    }

    /// Returns whether the simulated network refuses connections to a server.
    pub(crate) fn refuses(&self, to: &str) -> bool {
        let state = self.state();
        state.refusing.iter().any(|(server, _)| *server == to)
    }

    pub(crate) fn is_cut(&self, from: &str, to: &str) -> bool {
        let state = self.state();
        state.cut.iter().any(|link| *link == (from, to))
    }

    /// Wraps a new network connection, so that the middlebox can reset it later.
    pub(crate) fn carry(&self, from: &'static str, to: &str, io: BoxedIo) -> BoxedIo {
        let reset = Arc::new(SimConnectionResetFlag::default());
        let mut state = self.state();
        state.forget_ended();
        let connection = (from, to.to_owned(), Arc::clone(&reset));
        state.connections.push(connection);
        Box::new(ResettableSimConnection { io, reset })
    }

    fn state(&self) -> MutexGuard<'_, SimNetworkMiddleboxState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl SimNetworkMiddleboxState {
    fn forget_ended(&mut self) {
        self.connections
            .retain(|(_, _, reset)| Arc::strong_count(reset) > 1);
    }
}

/// Switch that resets a network connection, with the waker of the task that reads from it.
#[derive(Default)]
struct SimConnectionResetFlag {
    done: AtomicBool,
    reader: AtomicWaker,
}

/// A network connection that the simulated middlebox can reset.
struct ResettableSimConnection {
    io: BoxedIo,
    reset: Arc<SimConnectionResetFlag>,
}

impl ResettableSimConnection {
    fn check(&self) -> io::Result<()> {
        if self.reset.done.load(Ordering::Relaxed) {
            Err(io::ErrorKind::ConnectionReset.into())
        } else {
            Ok(())
        }
    }
}

impl AsyncRead for ResettableSimConnection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.reset.reader.register(context.waker());
        self.check()?;
        Pin::new(&mut self.io).poll_read(context, buffer)
    }
}

impl AsyncWrite for ResettableSimConnection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.check()?;
        Pin::new(&mut self.io).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.check()?;
        Pin::new(&mut self.io).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(context)
    }
}
