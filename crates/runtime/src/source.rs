//! Client addresses for limits, such as the number of connections or wrong passwords.

use std::{
    fmt,
    net::{IpAddr, SocketAddr},
    str::FromStr,
};

use ipnet::IpNet;

/// Prefix length of the IPv6 network that providers assign to one customer. The customer can use
/// every address in that network.
const CUSTOMER_BITS: u8 = 64;

/// Client address to which limits apply: an IPv4 address, or the `/64` network of an IPv6 address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SourceAddress(IpAddr);

impl SourceAddress {
    /// Parses a client address with its port. Returns none if the text is not an address.
    #[must_use]
    pub fn parse(address: &str) -> Option<Self> {
        let socket: SocketAddr = address.parse().ok()?;
        Some(Self::from_ip(socket.ip()))
    }

    /// Converts an IP address into the client address to which limits apply.
    #[must_use]
    pub fn from_ip(address: IpAddr) -> Self {
        Self(match address.to_canonical() {
            address @ IpAddr::V4(_) => address,
            address @ IpAddr::V6(_) => customer_network(address),
        })
    }
}

/// IP network in CIDR notation, such as `10.0.0.0/8`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IpNetwork(IpNet);

impl IpNetwork {
    /// Returns true if the network contains the client address.
    #[must_use]
    pub fn has(&self, source: SourceAddress) -> bool {
        // An IPv6 network that is smaller than `/64` counts as the whole `/64` network, because the
        // addresses in it are not distinguished.
        let network_address = self.0.network();
        self.0.contains(&source.0)
            || (network_address.is_ipv6() && customer_network(network_address) == source.0)
    }

    /// Returns true if the network contains exactly this address. Unlike [`has`](Self::has), it
    /// distinguishes the addresses in a `/64` network, to decide which host is trusted.
    #[must_use]
    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.contains(&address.to_canonical())
    }
}

/// First address of the customer's network to which an IPv6 address belongs.
fn customer_network(address: IpAddr) -> IpAddr {
    IpNet::new_assert(address, CUSTOMER_BITS).network()
}

/// Error for a text that is not an IP network.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{given}` is not a network; use a form such as 10.1.0.0/16, 192.0.2.7 or 2001:db8::/48")]
pub struct InvalidIpNetwork {
    given: String,
}

impl FromStr for IpNetwork {
    type Err = InvalidIpNetwork;

    fn from_str(text: &str) -> Result<Self, InvalidIpNetwork> {
        let invalid = || InvalidIpNetwork {
            given: text.to_owned(),
        };
        let (address, bits) = text.split_once('/').unzip();
        let network_address: IpAddr = address.unwrap_or(text).parse().map_err(|_| invalid())?;
        let Some(bits) = bits else {
            return Ok(Self(network_address.into()));
        };
        let bits = bits.parse().map_err(|_| invalid())?;
        let network = IpNet::new(network_address, bits).map_err(|_| invalid())?;
        // Reject an address with host bits, such as `10.0.0.1/8`.
        if network.network() != network_address {
            return Err(invalid());
        }
        Ok(Self(network))
    }
}

impl fmt::Display for IpNetwork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(address: &str) -> SourceAddress {
        SourceAddress::parse(address).expect("an address")
    }

    #[test]
    fn all_addresses_of_an_ipv6_customer_count_as_one() {
        let one = source("[2001:db8:1:2::1]:50000");
        assert_eq!(source("[2001:db8:1:2:ffff::9]:50001"), one);
        assert_ne!(source("[2001:db8:1:3::1]:50000"), one);
        assert_eq!(source("[::ffff:192.0.2.1]:1"), source("192.0.2.1:2"));
        assert_ne!(source("192.0.2.2:1"), source("192.0.2.1:1"));
        assert_eq!(SourceAddress::parse("-"), None);
    }

    #[test]
    fn a_network_has_the_addresses_that_begin_like_it() {
        for (network, address, expected) in [
            ("10.1.0.0/16", "10.1.255.1:1", true),
            ("10.1.0.0/16", "10.2.0.1:1", false),
            ("192.0.2.7", "192.0.2.7:1", true),
            ("192.0.2.7", "192.0.2.8:1", false),
            ("0.0.0.0/0", "192.0.2.8:1", true),
            ("0.0.0.0/0", "[2001:db8::1]:1", false),
            ("::/0", "[2001:db8::1]:1", true),
            ("2001:db8::/48", "[2001:db8:0:7::1]:1", true),
            ("2001:db8::7", "[2001:db8::8]:1", true),
        ] {
            let parsed: IpNetwork = network.parse().expect("a network");
            assert_eq!(
                parsed.has(source(address)),
                expected,
                "{address} in {network}"
            );
        }
        let one: IpNetwork = "2001:db8::7".parse().expect("a network");
        for (address, expected) in [("2001:db8::7", true), ("2001:db8::8", false)] {
            let address = address.parse().expect("an address");
            assert_eq!(one.contains(address), expected, "{address}");
        }
        for invalid in [
            "",
            "ten",
            "10.0.0.0/33",
            "10.0.0.1/8",
            "::/129",
            "10.0.0.0/-1",
        ] {
            assert!(invalid.parse::<IpNetwork>().is_err(), "{invalid}");
        }
    }
}
