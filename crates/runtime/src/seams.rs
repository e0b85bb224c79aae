//! Traits for clock, randomness, network and threads, with the implementations of a real server.
//!
//! A server reads the time, draws random bytes and opens connections only through these traits, so
//! that a simulation can run the same code with its own implementations. The trait for disks is in
//! `storage`. Timers come from tokio, whose time a simulation can control.

mod threads;

use std::{
    any::Any,
    future::Future,
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    pin::Pin,
    sync::Arc,
    time::{SystemTime, UNIX_EPOCH},
};

use futures_util::FutureExt as _;
use quorid_directory::Time;
use quorid_storage::Disk;
use rustls_pki_types::CertificateDer;
use socket2::SockRef;
use tokio::{
    io::Interest,
    net::{TcpListener, TcpSocket, TcpStream},
    time::Instant,
};

pub use self::threads::{CallerThreadExecutor, Executor, SystemThreadExecutor, wake_in_batch};

/// Clock, randomness, network, disk, threads and trusted CAs of a server. A simulation
/// replaces them.
#[derive(Clone)]
pub struct Seams {
    /// Storage of the server's log, state and identity.
    pub disk: Arc<dyn Disk>,
    /// Network through which the server connects to clients and other servers.
    pub network: Arc<dyn Network>,
    /// Clock that gives the server the time of day.
    pub clock: Arc<dyn Clock>,
    /// Source of random bytes for ids, salts and keys.
    pub entropy: Arc<dyn RandomByteSource>,
    /// Threads on which the server runs long work and client connections.
    pub threads: Arc<dyn Executor>,
    /// Certificates of the CAs that the operating system trusts, for TLS connections to
    /// apps that use single sign-on.
    pub public_authorities: Vec<CertificateDer<'static>>,
}

/// A boxed future, as the methods of [`Network`] and [`ConnectionListener`] return it.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// A byte stream to a client or a server, of any transport.
pub use quorid_api::{BoxedIo, Io};

/// Returns true if the other end has closed its side of the connection, even if received bytes are
/// still unread. Some transports can detect this only after everything was read, and return false
/// until then.
pub fn has_hung_up(io: &BoxedIo) -> bool {
    let io: &dyn Any = &**io;
    io.downcast_ref::<TcpStream>().is_some_and(|tcp| {
        let ready = tcp.ready(Interest::READABLE).now_or_never();
        matches!(ready, Some(Ok(ready)) if ready.is_read_closed())
    })
}

/// The wall clock. Its time may jump forwards and backwards; the rules of the directory allow for
/// that.
pub trait Clock: Send + Sync + 'static {
    /// The current Unix time in ms.
    fn now(&self) -> Time;

    /// A time that never jumps, for read leases. Only its differences have a meaning.
    fn monotonic(&self) -> Instant {
        Instant::now()
    }
}

/// A source of random bytes that are good enough for salts and ids.
pub trait RandomByteSource: Send + Sync + 'static {
    /// Fills `bytes` with random bytes.
    fn fill(&self, bytes: &mut [u8]);

    /// Whether a seed determines the bytes, as in a simulation. Then no library may draw others by
    /// itself.
    fn is_seeded(&self) -> bool {
        false
    }
}

/// Network of a server: opens and accepts connections.
pub trait Network: Send + Sync + 'static {
    /// Connects to the address `host:port`. The caller sets a time-out.
    fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<BoxedIo>>;

    /// Listens on the address `host:port`. If the port is 0, the system chooses a free one.
    fn bind<'a>(
        &'a self,
        address: &'a str,
    ) -> BoxFuture<'a, io::Result<Box<dyn ConnectionListener>>>;

    /// Returns the addresses of a host name. The caller sets a time-out.
    fn resolve<'a>(&'a self, _host: &'a str) -> BoxFuture<'a, io::Result<Vec<IpAddr>>> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }

    /// Fails if [`connect`](Self::connect) would be denied. Call it before a library connects by
    /// itself.
    fn check_egress(&self) -> io::Result<()> {
        Ok(())
    }
}

/// Function that opens an accepted connection. It must be called in the tokio runtime that will
/// serve the connection.
pub type AcceptedSocket = Box<dyn FnOnce() -> io::Result<BoxedIo> + Send>;

/// A socket that accepts connections from clients or other servers.
pub trait ConnectionListener: Send + 'static {
    /// Waits for the next connection and returns it with the address of its client.
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(AcceptedSocket, SocketAddr)>>;

    /// The address of the listening socket, with the port that the system chose.
    fn local_addr(&self) -> io::Result<SocketAddr>;
}

/// The operating system's clock.
#[derive(Debug, Clone, Copy, Default)]
pub struct SystemClock;

impl Clock for SystemClock {
    fn now(&self) -> Time {
        // If the clock shows a time before 1970, the result is the beginning of 1970.
        #[allow(clippy::disallowed_methods, reason = "this is the clock")]
        let since_epoch = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default();
        Time(u64::try_from(since_epoch.as_millis()).unwrap_or(u64::MAX))
    }
}

/// Random bytes of a thread-local generator, which the operating system seeds.
#[derive(Debug, Clone, Copy, Default)]
pub struct ThreadRandom;

impl RandomByteSource for ThreadRandom {
    #[allow(clippy::disallowed_methods, reason = "this is the source")]
    fn fill(&self, bytes: &mut [u8]) {
        rand::fill(bytes);
    }
}

/// A network of TCP connections without Nagle's algorithm.
#[derive(Debug, Clone, Copy, Default)]
pub struct TcpNetwork;

/// Maximum number of bytes of a connection that the kernel buffers before it sends them. The
/// kernel's default would use megabytes for a client that does not read.
const UNSENT_BYTES_MAX: u32 = 128 * 1024;
/// Maximum number of connections that wait to be accepted, for each listener.
const BACKLOG: u32 = 1024;

impl Network for TcpNetwork {
    fn resolve<'a>(&'a self, host: &'a str) -> BoxFuture<'a, io::Result<Vec<IpAddr>>> {
        Box::pin(async move {
            let addresses = tokio::net::lookup_host((host, 0)).await?;
            Ok(addresses.map(|address| address.ip()).collect())
        })
    }

    fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<BoxedIo>> {
        Box::pin(async move { Ok(Box::new(quorid_api::connect_tcp(address).await?) as BoxedIo) })
    }

    fn bind<'a>(
        &'a self,
        address: &'a str,
    ) -> BoxFuture<'a, io::Result<Box<dyn ConnectionListener>>> {
        Box::pin(async move {
            let mut last_error = None;
            for candidate in tokio::net::lookup_host(address).await? {
                match listen(candidate) {
                    Ok(listener) => return Ok(Box::new(listener) as Box<dyn ConnectionListener>),
                    Err(error) => last_error = Some(error),
                }
            }
            let why = "the name has no address on this machine";
            Err(last_error.unwrap_or_else(|| io::Error::new(io::ErrorKind::AddrNotAvailable, why)))
        })
    }
}

fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => match TcpSocket::new_v6() {
            // `[::]` means all addresses, also on a host without IPv6.
            Err(_) if address.ip().is_unspecified() => {
                return listen((Ipv4Addr::UNSPECIFIED, address.port()).into());
            }
            socket => socket?,
        },
    };
    // This option lets a restarted server bind its port while old connections are still in
    // TIME_WAIT.
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// Converts an IPv4-mapped address such as `::ffff:192.0.2.1` into an IPv4 address. A listener on
/// `[::]` reports IPv4 clients with such addresses.
fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

impl ConnectionListener for TcpListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(AcceptedSocket, SocketAddr)>> {
        Box::pin(async move {
            let (stream, from) = Self::accept(self).await?;
            stream.set_nodelay(true)?;
            // Some kernels do not support the socket option TCP_NOTSENT_LOWAT, so an error is
            // ignored.
            let _unchanged = SockRef::from(&stream).set_tcp_notsent_lowat(UNSENT_BYTES_MAX);
            let stream = stream.into_std()?;
            let open = move || Ok(Box::new(TcpStream::from_std(stream)?) as BoxedIo);
            Ok((Box::new(open) as AcceptedSocket, canonical(from)))
        })
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Self::local_addr(self)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    #[tokio::test]
    async fn a_closed_connection_is_detected_before_everything_was_read() {
        let mut listener = TcpNetwork.bind("127.0.0.1:0").await.expect("bind");
        let address = listener.local_addr().expect("address").to_string();
        let (client, server) = tokio::join!(TcpNetwork.connect(&address), listener.accept());
        let (mut client, server) = (client.expect("connect"), server.expect("accept").0);
        let server = server().expect("served");
        client.write_all(b"hello").await.expect("sent");
        for _ in 0..10 {
            tokio::task::yield_now().await;
            assert!(!has_hung_up(&server));
        }
        drop(client);
        while !has_hung_up(&server) {
            tokio::task::yield_now().await;
        }
    }

    #[tokio::test]
    async fn an_ipv4_client_of_an_ipv6_listener_has_an_ipv4_address() {
        let mut listener = TcpNetwork.bind("[::]:0").await.expect("bind");
        let port = listener.local_addr().expect("address").port();
        let address = format!("127.0.0.1:{port}");
        let (client, server) = tokio::join!(TcpNetwork.connect(&address), listener.accept());
        client.expect("connect");
        let (_, from) = server.expect("accept");
        assert_eq!(from.ip().to_string(), "127.0.0.1");
    }

    #[tokio::test]
    async fn a_connection_carries_bytes_to_a_port_that_the_system_chose() {
        let mut listener = TcpNetwork.bind("127.0.0.1:0").await.expect("bind");
        let address = listener.local_addr().expect("address").to_string();
        let (client, server) = tokio::join!(TcpNetwork.connect(&address), listener.accept());
        let (mut client, (accepted, _)) = (client.expect("connect"), server.expect("accept"));
        let mut server = accepted().expect("opened");
        client.write_all(b"hello").await.expect("write");
        let mut heard = [0; 5];
        server.read_exact(&mut heard).await.expect("read");
        assert_eq!(&heard, b"hello");
    }
}
