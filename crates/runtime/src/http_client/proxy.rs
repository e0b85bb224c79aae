//! The outgoing proxy: which requests use it, and the tunnel through it (`CONNECT`, RFC 9110,
//! section 9.3.6).

use std::{fmt, io, net::IpAddr, str::FromStr};

use data_encoding::BASE64;
use http::{StatusCode, Uri, uri::Authority};
use ipnet::IpNet;
use percent_encoding::percent_decode_str;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::seams::{BoxedIo, Network};

/// Maximum size of the status line and headers in the proxy's response to `CONNECT`.
const HEAD_BYTES_MAX: usize = 16 << 10;

/// An outgoing proxy, and the requests that use it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proxy {
    /// Address and login.
    pub address: ProxyAddress,
    /// Destinations that are reached directly.
    pub exceptions: Vec<ProxyException>,
    /// Whether `http` URLs and loopback addresses use the proxy too.
    pub takes_all: bool,
}

/// URL of a proxy: `http://user:password@host:port`. It is printed without the login.
#[derive(Clone, PartialEq, Eq)]
pub struct ProxyAddress {
    /// `host:port`.
    server: String,
    /// Value of the header `Proxy-Authorization`.
    authorization: Option<String>,
}

/// The URL of a proxy is invalid. The message does not quote it, because it may have a password.
#[derive(Debug, thiserror::Error)]
#[error(
    "specify the proxy as http://HOST:PORT or http://USER:PASSWORD@HOST:PORT; SOCKS and TLS to a proxy are not \
     supported"
)]
pub struct InvalidProxyAddress;

/// An entry of `NO_PROXY`: `*`, a domain with its subdomains, an IP address or a network. It may
/// have a port.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProxyException {
    text: String,
    hosts: Hosts,
    port: Option<u16>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Hosts {
    All,
    Domain(String),
    Network(IpNet),
}

/// An entry in the exceptions of a proxy is invalid.
#[derive(Debug, thiserror::Error)]
#[error("`{0}` is not a domain, an IP address or a network such as 10.0.0.0/8")]
pub struct InvalidProxyException(String);

impl Proxy {
    /// Whether a connection to this destination goes through the proxy. By default, only TLS to
    /// other hosts does.
    pub(super) fn takes(&self, host: &str, port: u16, has_tls: bool) -> bool {
        let host = normalized(host);
        let mut exceptions = self.exceptions.iter();
        if exceptions.any(|exception| exception.matches(&host, port)) {
            return false;
        }
        self.takes_all || (has_tls && !is_loopback(&host))
    }

    /// Opens a tunnel to `target`, which is `host:port`. The proxy resolves the name.
    ///
    /// A refusal is reported as a connection error, so that no caller mistakes the proxy's status
    /// for an app's response.
    pub(super) async fn connect(&self, network: &dyn Network, target: &str) -> io::Result<BoxedIo> {
        let tunnel = self.address.tunnel(network, target).await;
        let server = &self.address.server;
        tunnel.map_err(|error| io::Error::new(error.kind(), format!("proxy {server}: {error}")))
    }
}

impl ProxyAddress {
    /// Whether the URL has credentials.
    #[must_use]
    pub fn has_login(&self) -> bool {
        self.authorization.is_some()
    }

    async fn tunnel(&self, network: &dyn Network, target: &str) -> io::Result<BoxedIo> {
        let mut stream = network.connect(&self.server).await?;
        let login = match &self.authorization {
            Some(value) => format!("Proxy-Authorization: {value}\r\n"),
            None => String::new(),
        };
        let request = format!("CONNECT {target} HTTP/1.1\r\nHost: {target}\r\n{login}\r\n");
        stream.write_all(request.as_bytes()).await?;
        stream.flush().await?;
        let status = read_status(&mut stream).await?;
        if !status.is_success() {
            return Err(io::Error::other(format!(
                "it answered {status} to CONNECT {target}"
            )));
        }
        Ok(stream)
    }
}

/// Reads the head of a response byte by byte, because what follows belongs to the tunnel.
async fn read_status(stream: &mut BoxedIo) -> io::Result<StatusCode> {
    let invalid = || io::Error::new(io::ErrorKind::InvalidData, "its response is not HTTP");
    let mut head = Vec::new();
    // The head ends with an empty line, which may end with CRLF or only LF.
    while !head.ends_with(b"\n\r\n") && !head.ends_with(b"\n\n") {
        if head.len() == HEAD_BYTES_MAX {
            return Err(invalid());
        }
        head.push(stream.read_u8().await?);
    }
    // The status is the second word, as in `HTTP/1.1 200 OK`.
    let line = head.strip_prefix(b"HTTP/1.").ok_or_else(invalid)?;
    let status = line
        .split(u8::is_ascii_whitespace)
        .nth(1)
        .unwrap_or_default();
    StatusCode::from_bytes(status).map_err(|_| invalid())
}

impl FromStr for ProxyAddress {
    type Err = InvalidProxyAddress;

    /// The scheme may be left out, as curl allows.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim();
        let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
        // Split at the last `@`, because the password may have one. `login` is empty without any.
        let (login, server) = rest.rsplit_once('@').unwrap_or(("", rest));
        let server =
            Authority::from_str(server.trim_end_matches('/')).map_err(|_| InvalidProxyAddress)?;
        let host = server.host();
        if host.is_empty() || !scheme.eq_ignore_ascii_case("http") {
            return Err(InvalidProxyAddress);
        }
        let port = match server.port_u16() {
            Some(port) => port,
            None if server.as_str() == host => 80,
            // Something follows the host, but it is not a valid port.
            None => return Err(InvalidProxyAddress),
        };
        let authorization = (!login.is_empty()).then(|| {
            // Basic authentication needs the colon even without a password.
            let (user, password) = login.split_once(':').unwrap_or((login, ""));
            let pair: Vec<u8> = percent_decode_str(&format!("{user}:{password}")).collect();
            format!("Basic {}", BASE64.encode(&pair))
        });
        Ok(Self {
            server: format!("{host}:{port}"),
            authorization,
        })
    }
}

impl fmt::Display for ProxyAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let login = if self.has_login() { "...@" } else { "" };
        write!(f, "http://{login}{}", self.server)
    }
}

impl fmt::Debug for ProxyAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl ProxyException {
    /// Whether the entry covers this destination. `host` must be `normalized`.
    fn matches(&self, host: &str, port: u16) -> bool {
        let is_host_match = match &self.hosts {
            Hosts::All => true,
            Hosts::Domain(domain) => ip(host).is_none() && is_within(host, domain),
            Hosts::Network(network) => ip(host).is_some_and(|ip| network.contains(&ip)),
        };
        is_host_match && self.port.is_none_or(|own_port| own_port == port)
    }
}

impl FromStr for ProxyException {
    type Err = InvalidProxyException;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim();
        let invalid = || InvalidProxyException(text.to_owned());
        // Try it without a port first, because an IPv6 address has colons too.
        let (hosts, port) = if let Some(hosts) = Hosts::parse(text) {
            (hosts, None)
        } else {
            let (hosts, port) = text.rsplit_once(':').ok_or_else(invalid)?;
            let hosts = Hosts::parse(hosts).ok_or_else(invalid)?;
            (hosts, Some(port.parse().map_err(|_| invalid())?))
        };
        Ok(Self {
            text: text.to_owned(),
            hosts,
            port,
        })
    }
}

impl fmt::Display for ProxyException {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Hosts {
    fn parse(text: &str) -> Option<Self> {
        let text = normalized(text);
        if text == "*" {
            return Some(Self::All);
        }
        // A single IP address, or else a network in CIDR notation.
        if let Some(network) = ip(&text).map(IpNet::from).or_else(|| text.parse().ok()) {
            return Some(Self::Network(network));
        }
        // `*.example.org` and `.example.org` both mean the same as `example.org`.
        let domain = text
            .strip_prefix("*.")
            .or_else(|| text.strip_prefix('.'))
            .unwrap_or(&text);
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
        (!domain.is_empty() && domain.bytes().all(is_allowed))
            .then(|| Self::Domain(domain.to_owned()))
    }
}

/// Whether the host of a URL is the local host.
#[must_use]
pub fn is_local(url: &str) -> bool {
    let url = Uri::from_str(url).unwrap_or_default();
    url.host()
        .is_some_and(|host| is_loopback(&normalized(host)))
}

/// Whether a normalized host means this machine, which `0.0.0.0` and `::` do too.
fn is_loopback(host: &str) -> bool {
    is_within(host, "localhost")
        || ip(host).is_some_and(|ip| ip.is_loopback() || ip.is_unspecified())
}

/// Whether `host` is `domain` or one of its subdomains.
fn is_within(host: &str, domain: &str) -> bool {
    host.strip_suffix(domain)
        .is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
}

/// The host as an IP address, if it is one. An IPv4-mapped IPv6 address becomes IPv4.
fn ip(host: &str) -> Option<IpAddr> {
    host.parse().ok().map(|ip: IpAddr| ip.to_canonical())
}

/// A host in lower case, without the brackets of IPv6 and without a final dot.
fn normalized(host: &str) -> String {
    let bare = host
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'));
    bare.unwrap_or(host)
        .trim_end_matches('.')
        .to_ascii_lowercase()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::Bytes;
    use http::Request;
    use tokio::net::{TcpListener, TcpStream};

    use super::*;
    use crate::{http_client::Client, seams::TcpNetwork};

    fn proxy(address: &str, exceptions: &[&str], takes_all: bool) -> Proxy {
        Proxy {
            address: address.parse().unwrap(),
            exceptions: exceptions
                .iter()
                .map(|text| text.parse().unwrap())
                .collect(),
            takes_all,
        }
    }

    #[test]
    fn loopback_and_plain_http_take_the_proxy_only_on_demand() {
        assert!(proxy("proxy", &[], false).takes("app.example.org", 443, true));
        for (host, has_tls) in [
            ("app.example.org", false),
            ("localhost", true),
            ("App.LocalHost.", true),
            ("127.0.0.2", true),
            ("[::1]", true),
            ("[::ffff:127.0.0.1]", true),
        ] {
            assert!(
                !proxy("proxy", &[], false).takes(host, 443, has_tls),
                "{host}"
            );
            assert!(
                proxy("proxy", &[], true).takes(host, 443, has_tls),
                "{host}"
            );
        }
    }

    #[test]
    fn an_exception_names_hosts_as_no_proxy_does() {
        for (exception, host, is_direct) in [
            ("*", "example.org", true),
            ("example.org", "example.org", true),
            ("example.org", "App.Example.org.", true),
            ("example.org", "myexample.org", false),
            (".example.org", "example.org", true),
            (" *.example.org", "app.example.org", true),
            ("example.org:443", "example.org", true),
            ("example.org:8443", "example.org", false),
            ("10.0.0.0/8", "10.1.2.3", true),
            ("10.0.0.0/8", "11.1.2.3", false),
            ("10.1.2.3:443", "10.1.2.3", true),
            ("2.3", "10.1.2.3", false),
            ("fd00::/8", "[fd00::1]", true),
            ("fd00::1", "[fd00::1]", true),
            ("[fd00::1]:443", "[fd00::1]", true),
        ] {
            let takes = proxy("proxy", &[exception], true).takes(host, 443, true);
            assert_eq!(takes, !is_direct, "{exception}, {host}");
        }
        for wrong in ["", "10.*", "https://example.org", "10.0.0.0/33", "<local>"] {
            assert!(wrong.parse::<ProxyException>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn an_address_is_printed_without_its_login() {
        for (text, printed) in [
            ("http://proxy:3128/", Some("http://proxy:3128")),
            ("proxy", Some("http://proxy:80")),
            ("HTTP://ana:p@/ss@[::1]:8080", Some("http://...@[::1]:8080")),
            ("http://ana:password", None),
            ("http://ana:password@", None),
            ("http://proxy/a.pac", None),
            ("https://proxy:3128", None),
            ("socks5://proxy:1080", None),
        ] {
            let address = text.parse::<ProxyAddress>().ok();
            assert_eq!(
                address.map(|address| format!("{address:?}")).as_deref(),
                printed,
                "{text}"
            );
        }
    }

    async fn read_head(stream: &mut TcpStream) -> String {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            head.push(stream.read_u8().await.unwrap().into());
        }
        head
    }

    /// Gets a page through a proxy that gives this answer to `CONNECT`, and then acts as the
    /// destination.
    async fn get(answer: String) -> Result<Vec<u8>, String> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let expected = format!(
                "CONNECT {address} HTTP/1.1\r\nHost: {address}\r\nProxy-Authorization: Basic YW5hOnBAc3M=\r\n\r\n"
            );
            assert_eq!(read_head(&mut stream).await, expected);
            stream.write_all(answer.as_bytes()).await.unwrap();
            if answer.contains(" 200") {
                let expected = format!("GET /a HTTP/1.1\r\nhost: {address}\r\n\r\n");
                assert_eq!(read_head(&mut stream).await, expected);
                stream
                    .write_all(b"HTTP/1.1 200 OK\r\n\r\npage")
                    .await
                    .unwrap();
            }
        });
        let proxy = proxy(&format!("http://ana:p%40ss@{address}"), &[], true);
        let client = Client::new(Arc::new(TcpNetwork), None).with_proxy(Some(proxy));
        let head = Request::get(format!("http://{address}/a"));
        let page = async { client.send(head, Bytes::new()).await?.bytes().await };
        page.await
            .map_err(|error| error.to_string().replace(&address.to_string(), "HOST"))
    }

    #[tokio::test]
    async fn only_the_proxy_gets_its_login() {
        let page = get("HTTP/1.0 200 Connection established\r\nVia: a\r\n\r\n".to_owned()).await;
        assert_eq!(page.unwrap(), b"page");
    }

    #[tokio::test]
    async fn a_refusal_names_the_proxy_and_quotes_nothing() {
        for (answer, why) in [
            (
                "HTTP/1.1 407 p@ss is wrong\r\n\r\n".to_owned(),
                "it answered 407 Proxy Authentication Required to CONNECT HOST",
            ),
            ("SSH-2.0\r\n\r\n".to_owned(), "its response is not HTTP"),
            ("x".repeat(HEAD_BYTES_MAX), "its response is not HTTP"),
        ] {
            assert_eq!(
                get(answer).await,
                Err(format!("cannot connect: proxy HOST: {why}"))
            );
        }
    }
}
