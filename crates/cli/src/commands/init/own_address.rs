//! Finds this host's IPv4 address in the kernel's routing tables, without any network traffic.

use std::{fs, net::Ipv4Addr};

/// Returns the address in the network of the default gateway, or else any address but loopback.
pub(super) fn find() -> Option<Ipv4Addr> {
    let read = |file| fs::read_to_string(file).unwrap_or_default();
    choose(&read("/proc/net/fib_trie"), &read("/proc/net/route"))
}

/// Picks from `trie`, the content of `/proc/net/fib_trie`, the local address that shares the
/// longest prefix with the default gateway. That address has the smallest XOR with it.
fn choose(trie: &str, routes: &str) -> Option<Ipv4Addr> {
    let gateway = default_gateway(routes).unwrap_or(Ipv4Addr::UNSPECIFIED);
    // A line with an address is followed by a line with its kind.
    let pairs = trie.lines().zip(trie.lines().skip(1));
    let local = pairs.filter(|(_, kind)| kind.trim() == "/32 host LOCAL");
    let local = local.filter_map(|(line, _)| line.rsplit(' ').next()?.parse::<Ipv4Addr>().ok());
    local
        .filter(|address| !address.is_loopback() && !address.is_link_local())
        .min_by_key(|address| address.to_bits() ^ gateway.to_bits())
}

fn default_gateway(routes: &str) -> Option<Ipv4Addr> {
    routes.lines().find_map(|line| {
        let fields: Vec<_> = line.split_whitespace().collect();
        // The columns are interface, destination and gateway. The addresses are hexadecimal, in the
        // host's byte order, and the default route has the destination 0.
        let [_, "00000000", gateway, ..] = fields[..] else {
            return None;
        };
        Some(u32::from_str_radix(gateway, 16).ok()?.to_ne_bytes().into())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_beside_the_default_gateway_is_preferred() {
        let local = |address| format!("   |-- {address}\n      /32 host LOCAL\n");
        let trie = ["127.0.0.1", "172.17.0.1", "192.168.1.20"]
            .map(local)
            .concat()
            + "   |-- 192.168.1.0\n      /24 link UNICAST\n";
        let gateway = u32::from_ne_bytes([192, 168, 1, 1]);
        let routes = format!("Iface\tDestination\tGateway\neth0\t00000000\t{gateway:08X}\t0003\n");
        assert_eq!(choose(&trie, &routes), Some([192, 168, 1, 20].into()));
        assert_eq!(choose(&trie, ""), Some([172, 17, 0, 1].into()));
        assert_eq!(choose(&local("127.0.0.1"), &routes), None);
    }
}
