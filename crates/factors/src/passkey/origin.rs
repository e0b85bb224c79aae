//! The web origin at which passkeys are used.

use std::fmt;

use super::PasskeyError;

/// Scheme, host name and port of a website (RFC 6454).
#[derive(Debug, Clone)]
pub(super) struct WebOrigin {
    scheme: &'static str,
    host: String,
    /// `None` for the default port of the scheme, which browsers omit.
    port: Option<u16>,
}

impl WebOrigin {
    /// Parses an origin at which browsers allow passkeys: HTTPS with a host name, or HTTP with
    /// `localhost`.
    pub(super) fn parse(text: &str) -> Result<Self, PasskeyError> {
        let (scheme, default_port, authority) = match text.split_once("://") {
            Some(("https", authority)) => ("https", 443, authority),
            Some(("http", authority)) => ("http", 80, authority),
            _ => return Err(PasskeyError::InvalidIssuer),
        };
        if authority.starts_with('[') {
            return Err(PasskeyError::IssuerIsIpAddress);
        }
        let (host, port) = match authority.split_once(':') {
            Some((host, port)) => (host, port.parse().map_err(|_| PasskeyError::InvalidIssuer)?),
            None => (authority, default_port),
        };
        let host = host.to_ascii_lowercase();
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || c == '-';
        let is_label = |label: &str| !label.is_empty() && label.chars().all(is_allowed);
        if !host.split('.').all(is_label) {
            return Err(PasskeyError::InvalidIssuer);
        }
        if ends_in_number(&host) {
            return Err(PasskeyError::IssuerIsIpAddress);
        }
        if port == 0 || (scheme == "http" && host != "localhost") {
            return Err(PasskeyError::InvalidIssuer);
        }
        let port = (port != default_port).then_some(port);
        Ok(Self { scheme, host, port })
    }

    pub(super) fn host(&self) -> &str {
        &self.host
    }

    /// Returns true if the origin that a browser reports is this one. For `localhost` the port may
    /// differ, because the servers of a cluster on one host have different ports.
    pub(super) fn accepts(&self, reported: &str) -> bool {
        if self.host == "localhost" {
            Self::parse(reported)
                .is_ok_and(|other| other.scheme == self.scheme && other.host == self.host)
        } else {
            reported == self.to_string()
        }
    }
}

impl fmt::Display for WebOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", self.scheme, self.host)?;
        self.port.map_or(Ok(()), |port| write!(f, ":{port}"))
    }
}

/// Returns true if browsers read a host as an IPv4 address (WHATWG URL, "ends in a number
/// checker").
fn ends_in_number(host: &str) -> bool {
    let label = host.rsplit('.').next().unwrap_or(host);
    match label.strip_prefix("0x") {
        Some(digits) => digits.chars().all(|c| c.is_ascii_hexdigit()),
        None => label.chars().all(|c| c.is_ascii_digit()),
    }
}
