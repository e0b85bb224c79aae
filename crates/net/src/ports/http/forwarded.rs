//! Finds the client of a request that came through reverse proxies, by the headers that they add.
//!
//! Clients can send these headers too. A proxy appends the address that it sees, so the list is
//! read from the right: it can be trusted up to the first address that is not a trusted proxy.

use std::net::{IpAddr, SocketAddr};

use http::{HeaderMap, header::FORWARDED};
use quorid_runtime::source::IpNetwork;

const X_FORWARDED_FOR: &str = "x-forwarded-for";
const X_FORWARDED_PROTO: &str = "x-forwarded-proto";

/// Reason why the client's address cannot be determined from the headers that a reverse proxy sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum ForwardedError {
    #[error(
        "does not send its clients' IP addresses; configure it to add the header X-Forwarded-For"
    )]
    Unnamed,
    /// The headers `X-Forwarded-For` and `Forwarded` name different clients. A proxy usually sets
    /// one of them, and passes on the other one as the client sent it.
    #[error(
        "sends X-Forwarded-For and Forwarded with different client addresses; configure it to remove the header that \
         it does not set itself"
    )]
    Ambiguous,
}

/// Returns the address of the client that a trusted proxy reports. The port is 0 if the proxy
/// reports none.
pub(super) fn client_address(
    headers: &HeaderMap,
    proxies: &[IpNetwork],
) -> Result<SocketAddr, ForwardedError> {
    // Each of the two headers that is present yields a client, and they must agree. A header
    // without a usable address yields `None`, which agrees with no address.
    let lists = [x_forwarded_for(headers), forwarded_for(headers)];
    let lists = lists.iter().filter(|list| !list.is_empty());
    let mut clients = lists.map(|list| first_untrusted(list, proxies));
    let client = clients.next().ok_or(ForwardedError::Unnamed)?;
    let ip = |address: Option<SocketAddr>| address.map(|address| address.ip());
    if clients.any(|other| ip(other) != ip(client)) {
        return Err(ForwardedError::Ambiguous);
    }
    client.ok_or(ForwardedError::Unnamed)
}

/// Returns true if a proxy reports that the client used `http://`, without TLS.
pub(super) fn is_without_tls(headers: &HeaderMap) -> bool {
    let is_http = |scheme: &str| scheme.eq_ignore_ascii_case("http");
    if let Some(schemes) = headers.get(X_FORWARDED_PROTO) {
        let first = schemes.to_str().unwrap_or_default().split(',').next();
        return first.map(str::trim).is_some_and(is_http);
    }
    let mut elements = forwarded_elements(headers).into_iter();
    let scheme = elements.find_map(|element| element?.proto);
    scheme.as_deref().is_some_and(is_http)
}

/// Returns the rightmost address in a forwarding header that is not a trusted proxy. If all are
/// trusted proxies, returns the leftmost one, which made the request itself. A `None` in the list
/// is an entry that is not an address; the entries before it cannot be trusted.
fn first_untrusted(list: &[Option<SocketAddr>], proxies: &[IpNetwork]) -> Option<SocketAddr> {
    let mut client = None;
    for entry in list.iter().rev() {
        let Some(address) = entry else { break };
        client = Some(*address);
        if !is_trusted(*address, proxies) {
            break;
        }
    }
    client
}

/// Whether this is the address of a trusted proxy.
pub(super) fn is_trusted(address: SocketAddr, proxies: &[IpNetwork]) -> bool {
    proxies.iter().any(|proxy| proxy.contains(address.ip()))
}

/// Lists the entries of `X-Forwarded-For`, with `None` for each that is not an address.
fn x_forwarded_for(headers: &HeaderMap) -> Vec<Option<SocketAddr>> {
    let lines = headers.get_all(X_FORWARDED_FOR).iter();
    // The header is split at commas before it is decoded as UTF-8, so that invalid bytes from a
    // client cannot make the proxy's entry unreadable.
    let entries = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b','));
    let entries = entries
        .map(<[u8]>::trim_ascii)
        .filter(|entry| !entry.is_empty());
    let parse = |entry| std::str::from_utf8(entry).ok().and_then(parse_address);
    entries.map(parse).collect()
}

/// Lists the `for` of each element of `Forwarded`, with `None` if it is missing or not an address.
fn forwarded_for(headers: &HeaderMap) -> Vec<Option<SocketAddr>> {
    let elements = forwarded_elements(headers).into_iter();
    elements
        .map(|element| parse_address(&element?.client?))
        .collect()
}

/// Parses an address as proxies write it: with or without a port, an IPv6 address with or without
/// brackets.
fn parse_address(text: &str) -> Option<SocketAddr> {
    let inner = text
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'));
    let without_port = inner.unwrap_or(text).parse::<IpAddr>();
    let address = match without_port {
        Ok(ip) => SocketAddr::new(ip, 0),
        Err(_) => text.parse().ok()?,
    };
    let ip = address.ip().to_canonical();
    Some(SocketAddr::new(ip, address.port()))
}

/// Parameters of one proxy in the header `Forwarded` (RFC 7239, section 4).
#[derive(Debug, Default, PartialEq, Eq)]
struct ForwardedHeaderElement {
    /// Parameter `for`: address of the proxy's client, `unknown`, or a pseudonym.
    client: Option<String>,
    /// Parameter `proto`: scheme that the client used.
    proto: Option<String>,
}

/// Parses the elements of all `Forwarded` headers. An invalid header gives one `None`, because an
/// open quotation mark from the client could otherwise hide the element that the proxy appended.
fn forwarded_elements(headers: &HeaderMap) -> Vec<Option<ForwardedHeaderElement>> {
    let mut all = Vec::new();
    for line in headers.get_all(FORWARDED) {
        match line.to_str().ok().and_then(parse_elements) {
            Some(elements) => all.extend(elements.into_iter().map(Some)),
            None => all.push(None),
        }
    }
    all
}

/// Parses one `Forwarded` header, in which commas separate the elements and semicolons their
/// parameters: `for=a;proto=https, for=b`. `None` if any part is invalid.
fn parse_elements(line: &str) -> Option<Vec<ForwardedHeaderElement>> {
    let mut elements: Vec<ForwardedHeaderElement> = Vec::new();
    let mut rest = line.trim();
    let mut starts_element = true;
    while !rest.is_empty() {
        if let Some(next) = rest.strip_prefix(',') {
            rest = next.trim_start();
            starts_element = true;
            continue;
        }
        let (name, after) = rest.split_once('=')?;
        let (value, after) = read_value(after)?;
        if starts_element {
            elements.push(ForwardedHeaderElement::default());
            starts_element = false;
        }
        let element = elements.last_mut()?;
        match check_token(name)?.to_ascii_lowercase().as_str() {
            "for" => element.client = Some(value),
            "proto" => element.proto = Some(value),
            _ => {}
        }
        rest = after.trim_start();
        match rest.strip_prefix(';') {
            Some(next) => rest = next.trim_start(),
            None if rest.is_empty() || rest.starts_with(',') => {}
            None => return None,
        }
    }
    Some(elements)
}

/// Reads the value of a parameter, quoted or not. Returns it and the text after it.
fn read_value(text: &str) -> Option<(String, &str)> {
    if let Some(quoted) = text.strip_prefix('"') {
        return read_quoted(quoted);
    }
    let (value, after) = text.split_at(text.find([',', ';']).unwrap_or(text.len()));
    Some((check_token(value.trim_end())?.to_owned(), after))
}

/// Returns the name or value of a parameter if it is valid without quotation marks.
/// Accepts unquoted IPv6 addresses, which some proxies send although RFC 7239 requires quotes.
fn check_token(text: &str) -> Option<&str> {
    let is_plain = !text.contains([' ', '\t', '"', '=', ',', ';']);
    is_plain.then_some(text)
}

/// Reads a quoted string up to its closing quotation mark. Returns its content and the text after
/// it.
fn read_quoted(text: &str) -> Option<(String, &str)> {
    let mut value = String::new();
    let mut chars = text.chars();
    loop {
        match chars.next()? {
            '"' => return Some((value, chars.as_str())),
            '\\' => value.push(chars.next()?),
            other => value.push(other),
        }
    }
}

/// Fuzz target for headers that a client sends and to which a trusted proxy appends its element.
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing {
    use http::{HeaderMap, HeaderName, HeaderValue, header::FORWARDED};

    use super::{ForwardedError, client_address};

    /// Fuzz check: whatever forwarding headers a client sends, the server never attributes the
    /// request to an address other than the one that the proxy reports.
    pub fn check(data: &[u8]) {
        let name = HeaderName::from_static(super::X_FORWARDED_FOR);
        for (name, appended) in [
            (name, &b", 192.0.2.7"[..]),
            (FORWARDED, b", for=192.0.2.7;proto=https"),
            (FORWARDED, b", for=\"192.0.2.7:5\""),
        ] {
            let Ok(value) = HeaderValue::from_bytes(&[data, appended].concat()) else {
                return;
            };
            let is_list = name != FORWARDED;
            match client_address(&HeaderMap::from_iter([(name, value)]), &[]) {
                Ok(client) => assert_eq!(client.ip().to_string(), "192.0.2.7"),
                Err(unknown) => {
                    assert!(!is_list && unknown == ForwardedError::Unnamed)
                }
            }
        }
    }

    /// Initial inputs for the fuzz target: forwarding headers that a client may send.
    pub fn seeds() -> Vec<Vec<u8>> {
        let list = "198.51.100.1, [2001:db8::7]:50000, unknown";
        let elements = "for=\"[2001:db8::7]:4711\";proto=http;by=_x, for=198.51.100.1";
        [list, elements].map(|text| text.as_bytes().to_vec()).into()
    }

    #[test]
    fn the_corpus_passes() {
        quorid_corpus::replay("forwarded_headers", check, seeds);
    }
}

#[cfg(test)]
mod tests {
    use http::{HeaderName, HeaderValue};
    use proptest::prelude::*;

    use super::*;

    fn headers(lines: &[(&'static str, &[u8])]) -> HeaderMap {
        let pairs = lines.iter().map(|(name, value)| {
            let value = HeaderValue::from_bytes(value).expect("a value");
            (HeaderName::from_static(name), value)
        });
        pairs.collect()
    }

    /// Returns the client of a request that came from a proxy in `10.0.0.0/8` or `2001:db8:1::5`.
    fn client(lines: &[(&'static str, &[u8])]) -> Result<String, ForwardedError> {
        let proxies =
            ["10.0.0.0/8", "2001:db8:1::5"].map(|network| network.parse().expect("a network"));
        client_address(&headers(lines), &proxies).map(|address| address.to_string())
    }

    #[test]
    fn the_client_is_the_last_address_that_is_no_trusted_proxy() {
        for (list, expected) in [
            (&b"192.0.2.7"[..], "192.0.2.7:0"),
            // The client has put the first addresses into the header itself, so they are ignored.
            (b"198.51.100.1, 192.0.2.7", "192.0.2.7:0"),
            (b"10.0.0.9,192.0.2.7", "192.0.2.7:0"),
            (b"\xff\"for=, 192.0.2.7", "192.0.2.7:0"),
            // The request passed through two trusted proxies.
            (b"198.51.100.1, 192.0.2.7, 10.0.0.3", "192.0.2.7:0"),
            (b"192.0.2.7, 2001:db8:1::5", "192.0.2.7:0"),
            // A host is not trusted just because it is in the same IPv6 network as a trusted proxy.
            (b"192.0.2.7, 2001:db8:1::6", "[2001:db8:1::6]:0"),
            // All addresses in the header are trusted proxies, so the first proxy itself is the
            // client.
            (b"10.0.0.4, 10.0.0.3", "10.0.0.4:0"),
            (b"unknown, 10.0.0.3", "10.0.0.3:0"),
            (b"192.0.2.7:50000", "192.0.2.7:50000"),
            (b"2001:db8::7", "[2001:db8::7]:0"),
            (b"[2001:db8::7]", "[2001:db8::7]:0"),
            (b"[2001:db8::7]:50000", "[2001:db8::7]:50000"),
            (b"::ffff:192.0.2.7", "192.0.2.7:0"),
            (b", 192.0.2.7 ,", "192.0.2.7:0"),
        ] {
            let shown = String::from_utf8_lossy(list);
            let found = client(&[(X_FORWARDED_FOR, list)]);
            assert_eq!(found.as_deref(), Ok(expected), "{shown}");
        }
        let lines = [
            (X_FORWARDED_FOR, &b"198.51.100.1"[..]),
            (X_FORWARDED_FOR, b"192.0.2.7"),
        ];
        assert_eq!(client(&lines).as_deref(), Ok("192.0.2.7:0"));
    }

    #[test]
    fn the_header_forwarded_is_read_as_the_standard_says() {
        for (line, expected) in [
            (&b"for=192.0.2.7"[..], Ok("192.0.2.7:0")),
            (
                b"For=\"[2001:db8::7]:4711\";Proto=https",
                Ok("[2001:db8::7]:4711"),
            ),
            (b"for=[2001:db8::7]", Ok("[2001:db8::7]:0")),
            (
                b", by=_x ; for=\"192.0.2.7\" , for=10.0.0.3",
                Ok("192.0.2.7:0"),
            ),
            (b"for=\"192.0.2.\\7\"", Ok("192.0.2.7:0")),
            (b"for=198.51.100.1, for=\"192.0.2.7:1\"", Ok("192.0.2.7:1")),
            (
                b"secret=\", for=198.51.100.1\", for=192.0.2.7",
                Ok("192.0.2.7:0"),
            ),
            (b"for=unknown", Err(ForwardedError::Unnamed)),
            (b"for=_hidden;proto=https", Err(ForwardedError::Unnamed)),
            (b"proto=https", Err(ForwardedError::Unnamed)),
            // An open quotation mark in the client's header must not hide the element that the
            // proxy appends.
            (
                b"for=198.51.100.1;x=\", for=192.0.2.7",
                Err(ForwardedError::Unnamed),
            ),
            (
                b"for=198.51.100.1;x=\"\\\", for=\"[2001:db8::7]:1\"",
                Err(ForwardedError::Unnamed),
            ),
        ] {
            let shown = String::from_utf8_lossy(line);
            let found = client(&[("forwarded", line)]);
            assert_eq!(found.as_deref(), expected.as_deref(), "{shown}");
        }
    }

    proptest! {
        #[test]
        fn a_client_cannot_forge_its_address(sent in "[ -~]{0,12}|(for=|x=|[0-9.:,;=\"\\\\ ]){0,12}") {
            fuzzing::check(sent.as_bytes());
        }
    }

    #[test]
    fn two_headers_must_name_the_same_client() {
        let both = |list, line| client(&[(X_FORWARDED_FOR, list), ("forwarded", line)]);
        let same = both(b"192.0.2.7", b"for=\"192.0.2.7:5\"");
        assert_eq!(same.as_deref(), Ok("192.0.2.7:0"));
        for (list, line) in [
            (&b"192.0.2.7"[..], &b"for=198.51.100.1"[..]),
            (b"192.0.2.7", b"for=\""),
            (b"unknown", b"for=198.51.100.1"),
        ] {
            assert_eq!(both(list, line), Err(ForwardedError::Ambiguous));
        }
        assert_eq!(client(&[]), Err(ForwardedError::Unnamed));
    }

    #[test]
    fn proxies_say_whether_the_client_used_tls() {
        for (name, value, expected) in [
            (X_FORWARDED_PROTO, &b"http"[..], true),
            (X_FORWARDED_PROTO, b"HTTP, https", true),
            (X_FORWARDED_PROTO, b"https, http", false),
            (X_FORWARDED_PROTO, b"", false),
            ("forwarded", b"for=192.0.2.7;proto=http", true),
            ("forwarded", b"for=192.0.2.7;proto=\"https\"", false),
            ("forwarded", b"for=192.0.2.7", false),
        ] {
            let found = is_without_tls(&headers(&[(name, value)]));
            assert_eq!(found, expected, "{}", String::from_utf8_lossy(value));
        }
    }
}
