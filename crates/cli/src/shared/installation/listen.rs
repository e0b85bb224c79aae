//! Listen addresses of a new server. They mirror those of the server that answered its invitation,
//! so that a port restricted to one interface there is not exposed to all networks here.
//!
//! In this file, `theirs` is a listen address of that other server.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};

use quorid_net::named_server::NamedServer;

/// The IP addresses that this host can listen on.
pub(super) struct ListenAddresses {
    /// The wildcard address, for all interfaces.
    pub(super) any: &'static str,
    /// The IP address at which others reach this server. `None` if it is not local, as behind NAT.
    own: Option<String>,
}

impl ListenAddresses {
    pub(super) fn for_server(server: &NamedServer) -> Self {
        let is_v6 = server.peer_address.starts_with('[');
        // Ignore hostnames: on the host itself, they often resolve to a loopback address.
        let is_local =
            ip_of(&server.peer_address).is_some_and(|ip| TcpListener::bind((ip, 0)).is_ok());
        let own = match server.peer_address.rsplit_once(':') {
            Some((host, _)) if is_local => Some(host.to_owned()),
            _ => None,
        };
        Self {
            any: if is_v6 { "[::]" } else { "0.0.0.0" },
            own,
        }
    }

    /// Maps another server's listen address to this server's. Loopback and wildcard addresses stay
    /// as they are. Any other becomes this host's IP address with the same port.
    pub(super) fn counterpart(&self, theirs: &str) -> String {
        match (ip_of(theirs), theirs.rsplit_once(':')) {
            (Some(ip), _) if ip.is_loopback() || ip.is_unspecified() => theirs.to_owned(),
            (_, Some(("localhost", _)) | None) => theirs.to_owned(),
            (_, Some((_, port))) => format!("{}:{port}", self.own_or_any()),
        }
    }

    /// Whether an address bound to one interface would map to the wildcard address, because this
    /// host's IP address is unknown.
    pub(super) fn would_widen(&self, theirs: &str) -> bool {
        let ours = self.counterpart(theirs);
        ours != theirs && ours.starts_with(self.any)
    }

    /// Like [`counterpart`](Self::counterpart) for a list, without duplicates.
    pub(super) fn counterparts(&self, theirs: &[String]) -> Vec<String> {
        let mut all = Vec::new();
        for address in theirs.iter().map(|address| self.counterpart(address)) {
            if !all.contains(&address) {
                all.push(address);
            }
        }
        all
    }

    /// The listen address for `port`, at which others must reach this server, so it is not left on
    /// loopback as in [`counterpart`](Self::counterpart). `theirs` is empty for the first server.
    pub(super) fn reachable_counterpart(&self, theirs: &str, port: u16) -> String {
        if theirs.is_empty() || ip_of(theirs).is_some_and(|ip| ip.is_unspecified()) {
            format!("{}:{port}", self.any)
        } else {
            format!("{}:{port}", self.own_or_any())
        }
    }

    fn own_or_any(&self) -> &str {
        self.own.as_deref().unwrap_or(self.any)
    }
}

/// Returns the addresses at which a server is reachable from its own host: loopback, if it listens
/// on all interfaces. A server that listens on `[::]` may be on a host without IPv6.
pub(crate) fn local_addresses(address: SocketAddr) -> Vec<SocketAddr> {
    let ipv4 = (Ipv4Addr::LOCALHOST, address.port()).into();
    match address {
        _ if !address.ip().is_unspecified() => vec![address],
        SocketAddr::V4(_) => vec![ipv4],
        SocketAddr::V6(_) => vec![(Ipv6Addr::LOCALHOST, address.port()).into(), ipv4],
    }
}

fn ip_of(address: &str) -> Option<IpAddr> {
    Some(address.parse::<SocketAddr>().ok()?.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(host: &str) -> ListenAddresses {
        ListenAddresses::for_server(&NamedServer {
            peer_address: format!("{host}:7401"),
            ..NamedServer::default()
        })
    }

    #[test]
    fn a_new_server_listens_on_the_same_kind_of_interface() {
        // The second host is reserved for documentation, so no machine has it.
        for (own, theirs, optional, reachable) in [
            ("127.0.0.2", "0.0.0.0:636", "0.0.0.0:636", "0.0.0.0:1"),
            ("127.0.0.2", "127.0.0.1:636", "127.0.0.1:636", "127.0.0.2:1"),
            ("127.0.0.2", "localhost:636", "localhost:636", "127.0.0.2:1"),
            ("127.0.0.2", "10.0.0.1:636", "127.0.0.2:636", "127.0.0.2:1"),
            ("192.0.2.1", "10.0.0.1:636", "0.0.0.0:636", "0.0.0.0:1"),
        ] {
            assert_eq!(at(own).counterpart(theirs), optional, "{own} {theirs}");
            assert_eq!(at(own).would_widen(theirs), own == "192.0.2.1");
            assert_eq!(
                at(own).reachable_counterpart(theirs, 1),
                reachable,
                "{own} {theirs}"
            );
        }
        let two = ["10.0.0.1:636", "10.1.0.1:636"].map(str::to_owned);
        assert_eq!(at("127.0.0.2").counterparts(&two), ["127.0.0.2:636"]);
    }

    #[test]
    fn a_server_on_all_addresses_is_asked_on_loopback() {
        for (listens, asked) in [
            ("0.0.0.0:7400", "127.0.0.1:7400"),
            ("[::]:7400", "[::1]:7400"),
            ("10.0.0.1:7400", "10.0.0.1:7400"),
        ] {
            let listens: SocketAddr = listens.parse().expect("an address");
            assert_eq!(local_addresses(listens)[0].to_string(), asked);
        }
    }
}
