//! A TCP network for tests. The test can reset connections, drop sent bytes, and refuse connections
//! to an address.

use std::{
    collections::BTreeSet,
    io,
    net::SocketAddr,
    pin::Pin,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll},
    time::Duration,
};

use futures_util::task::AtomicWaker;
use parking_lot::Mutex;
use quorid_runtime::seams::{
    AcceptedSocket, BoxFuture, BoxedIo, ConnectionListener, Network, TcpNetwork,
};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, ReadBuf};

/// The simulated network of one server. Clones share the same state.
#[derive(Clone, Default)]
pub(super) struct FlakyTestNetwork {
    /// Connections that this server has accepted from other servers.
    accepted: Arc<Mutex<Vec<Arc<TestConnectionResetFlag>>>>,
    opened: Arc<Mutex<Vec<Opened>>>,
    /// Addresses that refuse connections from this server.
    refusing: Arc<Mutex<BTreeSet<String>>>,
    /// True if all bytes that this server sends are dropped.
    mute: Arc<AtomicBool>,
    /// True if this server receives about 1 Mbit/s on each connection that it accepts.
    slow: Arc<AtomicBool>,
}

/// A connection that this server has opened, with the other server's address.
type Opened = (String, Weak<TestConnectionResetFlag>);

impl FlakyTestNetwork {
    /// Resets all connections that this server has accepted. Returns how many of them were open.
    pub(super) fn reset_accepted(&self) -> usize {
        let mut accepted = self.accepted.lock();
        let resets = std::mem::take(&mut *accepted);
        // Only open connections are counted: a closed one has dropped its clone of the `Arc`.
        let open = resets.iter().filter(|reset| Arc::strong_count(reset) > 1);
        let open = open.count();
        for reset in resets {
            reset.done.store(true, Ordering::SeqCst);
            reset.reader.wake();
        }
        open
    }

    /// Number of connections that this server has opened to `address` and not closed.
    pub(super) fn open_to(&self, address: &str) -> usize {
        let opened = self.opened.lock();
        opened
            .iter()
            .filter(|(to, connection)| to == address && connection.strong_count() > 0)
            .count()
    }

    /// Drops all bytes that this server sends from now on. The server still receives messages.
    pub(super) fn fall_mute(&self) {
        self.mute.store(true, Ordering::SeqCst);
    }

    /// Limits the connections that this server accepts from now on to about 1 Mbit/s each.
    pub(super) fn slow_down(&self) {
        self.slow.store(true, Ordering::SeqCst);
    }

    /// Sets whether connections from this server to `address` are refused.
    pub(super) fn set_refusing(&self, address: &str, refusing: bool) {
        let mut all = self.refusing.lock();
        if refusing {
            all.insert(address.to_owned())
        } else {
            all.remove(address)
        };
    }
}

impl Network for FlakyTestNetwork {
    fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<BoxedIo>> {
        let refusing = self.refusing.lock();
        if refusing.contains(address) {
            return Box::pin(async { Err(io::ErrorKind::ConnectionRefused.into()) });
        }
        Box::pin(async move {
            let stream = FlakyTestStream {
                io: TcpNetwork.connect(address).await?,
                reset: Arc::default(),
                mute: Arc::clone(&self.mute),
            };
            let connection = (address.to_owned(), Arc::downgrade(&stream.reset));
            self.opened.lock().push(connection);
            Ok(Box::new(stream) as BoxedIo)
        })
    }

    fn bind<'a>(
        &'a self,
        address: &'a str,
    ) -> BoxFuture<'a, io::Result<Box<dyn ConnectionListener>>> {
        Box::pin(async move {
            let listener = FlakyTestListener {
                listener: TcpNetwork.bind(address).await?,
                accepted: Arc::clone(&self.accepted),
                slow: Arc::clone(&self.slow),
                mute: Arc::clone(&self.mute),
            };
            Ok(Box::new(listener) as Box<dyn ConnectionListener>)
        })
    }
}

struct FlakyTestListener {
    listener: Box<dyn ConnectionListener>,
    slow: Arc<AtomicBool>,
    accepted: Arc<Mutex<Vec<Arc<TestConnectionResetFlag>>>>,
    mute: Arc<AtomicBool>,
}

impl ConnectionListener for FlakyTestListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(AcceptedSocket, SocketAddr)>> {
        Box::pin(async move {
            let (opens, from) = self.listener.accept().await?;
            let reset = Arc::new(TestConnectionResetFlag::default());
            let mut accepted = self.accepted.lock();
            accepted.push(Arc::clone(&reset));
            let mute = Arc::clone(&self.mute);
            let is_slow = self.slow.load(Ordering::SeqCst);
            let open = move || {
                let io = if is_slow {
                    slow_link(opens()?)
                } else {
                    opens()?
                };
                Ok(Box::new(FlakyTestStream { io, reset, mute }) as BoxedIo)
            };
            Ok((Box::new(open) as AcceptedSocket, from))
        })
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

/// Delays incoming bytes. The kernel's buffers are the queue of the link.
fn slow_link(io: BoxedIo) -> BoxedIo {
    let (near, far) = tokio::io::duplex(4096);
    let (mut from_peer, mut to_peer) = tokio::io::split(io);
    let (mut from_server, mut to_server) = tokio::io::split(far);
    let incoming = async move {
        let mut buffer = [0; 4096];
        while let count @ 1.. = from_peer.read(&mut buffer).await? {
            tokio::time::sleep(Duration::from_micros(8 * count as u64)).await;
            to_server.write_all(&buffer[..count]).await?;
        }
        io::Result::Ok(())
    };
    tokio::spawn(async move {
        tokio::select! {
            _ = incoming => {}
            _ = tokio::io::copy(&mut from_server, &mut to_peer) => {}
        }
    });
    Box::new(near)
}

/// Shows whether the test has reset a connection.
#[derive(Default)]
struct TestConnectionResetFlag {
    done: AtomicBool,
    reader: AtomicWaker,
}

struct FlakyTestStream {
    io: BoxedIo,
    reset: Arc<TestConnectionResetFlag>,
    mute: Arc<AtomicBool>,
}

impl FlakyTestStream {
    fn check(&self) -> io::Result<()> {
        if self.reset.done.load(Ordering::SeqCst) {
            Err(io::ErrorKind::ConnectionReset.into())
        } else {
            Ok(())
        }
    }
}

impl AsyncRead for FlakyTestStream {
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

impl AsyncWrite for FlakyTestStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.check()?;
        if self.mute.load(Ordering::SeqCst) {
            return Poll::Ready(Ok(bytes.len()));
        }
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
