//! Abstraction of the network, so that tests and simulations can replace TCP.

use std::{any::Any, io, net::SocketAddr, time::Duration};

use futures_util::{StreamExt as _, future::BoxFuture, stream::FuturesUnordered};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpStream, ToSocketAddrs, lookup_host},
    time::sleep,
};

use crate::Endpoint;

/// Head start of one address before the next is tried too, as RFC 8305 recommends.
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);

/// A byte stream to a server.
pub trait Io: AsyncRead + AsyncWrite + Any + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Any + Send + Unpin> Io for T {}

/// A byte stream to a server, with its type erased.
pub type BoxedIo = Box<dyn Io>;

/// Opens byte streams to servers. The client runs TLS on these streams, if configured.
pub trait Connector: Send + Sync + 'static {
    /// Opens a new byte stream to a server. The caller limits the time.
    fn connect<'a>(&'a self, server: &'a Endpoint) -> BoxFuture<'a, io::Result<BoxedIo>>;
}

/// Opens TCP connections to servers, with `TCP_NODELAY`.
#[derive(Clone, Copy, Debug, Default)]
pub struct TcpConnector;

impl Connector for TcpConnector {
    fn connect<'a>(&'a self, server: &'a Endpoint) -> BoxFuture<'a, io::Result<BoxedIo>> {
        Box::pin(async move {
            let stream = connect_tcp((server.host(), server.port())).await?;
            Ok(Box::new(stream) as BoxedIo)
        })
    }
}

/// Connects to the first of a host's addresses that answers, and sets `TCP_NODELAY`.
#[doc(hidden)]
pub async fn connect_tcp(host: impl ToSocketAddrs) -> io::Result<TcpStream> {
    let stream = race_addresses(host, ATTEMPT_DELAY, TcpStream::connect).await??;
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// Tries a host's addresses concurrently (RFC 8305), so that one which drops packets costs only
/// `delay`. The outer error is that of resolving the host, the inner one that of the last attempt.
#[doc(hidden)]
pub async fn race_addresses<T, E, F: Future<Output = Result<T, E>>>(
    host: impl ToSocketAddrs,
    delay: Duration,
    connect: impl Fn(SocketAddr) -> F,
) -> io::Result<Result<T, E>> {
    let mut waiting = interleave(lookup_host(host).await?.collect()).into_iter();
    let mut running = FuturesUnordered::new();
    let mut failure = None;
    loop {
        // Each pass starts the next address. A pass ends when an attempt fails or `delay` elapses.
        running.extend(waiting.next().map(&connect));
        tokio::select! {
            biased;
            ended = running.next() => match ended {
                Some(Ok(connection)) => return Ok(Ok(connection)),
                Some(Err(error)) => failure = Some(error),
                None => break,
            },
            () = sleep(delay), if waiting.len() > 0 => {}
        }
    }
    let no_address = || io::Error::new(io::ErrorKind::NotFound, "the name has no address");
    failure.map(Err).ok_or_else(no_address)
}

/// Alternates between IPv6 and IPv4, beginning with the family that the system prefers.
fn interleave(addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
    // Number the addresses within each family. The stable sort by that rank then alternates between
    // the families, and keeps the system's order within a rank.
    let mut ipv4_count = 0;
    let mut ipv6_count = 0;
    let mut ranked: Vec<_> = addresses
        .into_iter()
        .map(|address| {
            let rank = if address.is_ipv6() {
                &mut ipv6_count
            } else {
                &mut ipv4_count
            };
            *rank += 1;
            (*rank, address)
        })
        .collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, address)| address).collect()
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use tokio::time::Instant;

    use super::*;

    /// Port 1 drops packets, port 2 refuses, and the others accept.
    async fn race(addresses: &[&str]) -> (Result<u16, u16>, Duration) {
        let addresses: Vec<SocketAddr> = addresses.iter().map(|a| a.parse().unwrap()).collect();
        let began = Instant::now();
        let connect = async |address: SocketAddr| match address.port() {
            1 => pending().await,
            2 => Err(2),
            port => Ok(port),
        };
        let raced = race_addresses(&addresses[..], ATTEMPT_DELAY, connect).await;
        (raced.unwrap(), began.elapsed())
    }

    #[tokio::test(start_paused = true)]
    async fn a_dead_address_delays_the_next_family_only_briefly() {
        for (addresses, expected, delays) in [
            (&["[::1]:3", "127.0.0.1:4"][..], Ok(3), 0),
            (&["[::1]:2", "127.0.0.1:4"], Ok(4), 0),
            (&["[::1]:1", "[::2]:1", "[::3]:1", "127.0.0.1:4"], Ok(4), 1),
            (&["[::1]:1", "127.0.0.1:1", "127.0.0.2:5"], Ok(5), 2),
            (&["[::1]:2", "127.0.0.1:2"], Err(2), 0),
        ] {
            let expected = (expected, ATTEMPT_DELAY * delays);
            assert_eq!(race(addresses).await, expected, "{addresses:?}");
        }
    }
}
