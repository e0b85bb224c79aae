//! Selection of free TCP ports for the servers of a testbed.
//!
//! The system's ephemeral ports, which it assigns for port 0, are not suitable. It also assigns
//! them to outgoing connections, so a client could take the port of a stopped server. The ports
//! chosen here are below that range.
//!
//! Another testbed could take the port of a stopped server too. So a testbed claims each of its
//! ports for as long as it exists, by a UDP socket with the same number.

use std::{
    fs, io,
    net::{Ipv4Addr, TcpListener, UdpSocket},
    ops::Range,
};

const LOWEST: u16 = 10_000;
/// Default lower end of the system's range of ephemeral ports. Servers get ports below it.
const DEFAULT_EPHEMERAL_START: u16 = 32_768;
const ATTEMPTS_MAX: usize = 1_000;

/// Distinct TCP ports on the loopback address, which no other testbed gets until this value is
/// dropped.
pub(super) struct ReservedPorts {
    /// UDP sockets with the numbers of the ports. They keep other testbeds away, but let a server
    /// listen on the TCP port.
    claims: Vec<UdpSocket>,
    /// Listeners that block the ports for all other processes too, until
    /// [`release`](Self::release).
    listeners: Vec<TcpListener>,
}

impl ReservedPorts {
    pub(super) fn reserve(count: usize) -> io::Result<Self> {
        let range = range(fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").ok());
        Self::reserve_in(range, count)
    }

    fn reserve_in(range: Range<u16>, count: usize) -> io::Result<Self> {
        let mut claims = Vec::new();
        let mut listeners = Vec::new();
        let mut last_error = None;
        for _ in 0..ATTEMPTS_MAX {
            if listeners.len() == count {
                return Ok(Self { claims, listeners });
            }
            let address = (Ipv4Addr::LOCALHOST, rand::random_range(range.clone()));
            match UdpSocket::bind(address)
                .and_then(|claim| Ok((claim, TcpListener::bind(address)?)))
            {
                Ok((claim, listener)) => {
                    claims.push(claim);
                    listeners.push(listener);
                }
                Err(error) => last_error = Some(error),
            }
        }
        Err(last_error.unwrap_or_else(|| io::Error::other("no free port was found")))
    }

    pub(super) fn numbers(&self) -> io::Result<Vec<u16>> {
        let port = |claim: &UdpSocket| Ok(claim.local_addr()?.port());
        self.claims.iter().map(port).collect()
    }

    /// Lets servers listen on the ports.
    pub(super) fn release(&mut self) {
        self.listeners.clear();
    }

    /// Whether the TCP ports are still blocked, because [`release`](Self::release) was not called.
    pub(super) fn is_held(&self) -> bool {
        !self.listeners.is_empty()
    }
}

/// Returns the range from which ports are chosen. It ends where the ephemeral ports begin, unless
/// that leaves too few. `system` is the content of Linux's `ip_local_port_range`.
fn range(system: Option<String>) -> Range<u16> {
    let parse_start = |text: String| text.split_whitespace().next()?.parse().ok();
    let end = system
        .and_then(parse_start)
        .unwrap_or(DEFAULT_EPHEMERAL_START);
    if end > LOWEST + 1_000 {
        LOWEST..end
    } else {
        LOWEST..DEFAULT_EPHEMERAL_START
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserved_ports_are_distinct_and_in_use() {
        let ports = ReservedPorts::reserve(6).expect("free ports");
        let mut numbers = ports.numbers().expect("bound");
        for number in &numbers {
            assert!(TcpListener::bind((Ipv4Addr::LOCALHOST, *number)).is_err());
        }
        numbers.sort_unstable();
        numbers.dedup();
        assert_eq!(numbers.len(), 6);
    }

    #[test]
    fn a_released_port_is_free_for_its_server_but_not_for_another_testbed() {
        let mut ports = ReservedPorts::reserve(1).expect("a free port");
        let port = ports.numbers().expect("bound")[0];
        ports.release();
        assert!(ReservedPorts::reserve_in(port..port + 1, 1).is_err());
        TcpListener::bind((Ipv4Addr::LOCALHOST, port)).expect("free for the server");
    }

    #[test]
    fn ephemeral_ports_are_not_used() {
        assert_eq!(range(Some("20000\t60999\n".to_owned())), 10_000..20_000);
        assert_eq!(range(Some("1024 65535".to_owned())), 10_000..32_768);
        assert_eq!(range(None), 10_000..32_768);
    }
}
