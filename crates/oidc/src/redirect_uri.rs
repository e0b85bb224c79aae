//! Comparison of a request's redirect URI with the redirect URIs that are registered for the app.

use crate::issuer::parse_port;

/// Loopback hosts in redirect URIs. Native apps listen there on any free port (RFC 8252, section
/// 7.3).
const LOOPBACK_HOSTS: [&str; 3] = ["127.0.0.1", "[::1]", "localhost"];

/// Whether a request's redirect URI matches a registered one. Both must be equal as text, except
/// for the port of a loopback address.
pub fn redirect_uri_matches(registered: &str, sent: &str) -> bool {
    registered == sent
        || loopback_without_port(registered)
            .is_some_and(|parts| loopback_without_port(sent) == Some(parts))
}

/// Parameters of an authorization response. If a redirect URI already had one, the app could
/// mistake it for a part of the server's response.
const RESPONSE_PARAMETERS: [&str; 6] =
    ["code", "state", "iss", "error", "access_token", "id_token"];

/// Whether `url` is a page below `base`, which must be an HTTPS URL that ends with a slash.
/// Anything that a browser or a server could resolve to another path is rejected.
pub(crate) fn is_below(base: &str, url: &str) -> bool {
    let host_and_path = base.strip_prefix("https://").unwrap_or_default();
    let is_valid_base = host_and_path.ends_with('/')
        && !host_and_path.starts_with('/')
        && !host_and_path.contains(['?', '#']);
    if !is_valid_base {
        return false;
    }
    let Some(rest) = url.strip_prefix(base) else {
        return false;
    };
    let (path, parameters) = rest.split_at(rest.find(['?', '#']).unwrap_or(rest.len()));
    let path = path.to_ascii_lowercase();
    let forbidden_sequences = [
        // Separators.
        "\\",
        ";",
        "//",
        // Encoded dots, separators, percent signs and control characters.
        "%2e",
        "%2f",
        "%5c",
        "%3b",
        "%25",
        "%0",
        "%1",
        // Overlong UTF-8, `%u` escapes and full-width characters, which some servers decode to the
        // above.
        "%c0",
        "%c1",
        "%u",
        "%e0%8",
        "%f0%8",
        "%ef%bc%8e",
        "%ef%bc%8f",
    ];
    // Broader than `.` and `..`: ignores encoded spaces, and whatever follows two dots.
    let is_dot_segment = |segment: &str| {
        let segment = segment.replace("%20", "");
        segment == "." || segment.starts_with("..")
    };
    let has_response_parameter = parameters.split(['?', '#', '&', ';']).any(|pair| {
        let mut parsed = form_urlencoded::parse(pair.as_bytes());
        parsed.any(|(name, _)| RESPONSE_PARAMETERS.contains(&&*name))
    });
    let is_printable_ascii = rest.bytes().all(|byte| byte.is_ascii_graphic());
    let has_forbidden_sequence = forbidden_sequences
        .iter()
        .any(|sequence| path.contains(sequence));
    // `base` ends with a slash, so a leading one in `path` would make `//`.
    let may_resolve_elsewhere =
        path.starts_with('/') || has_forbidden_sequence || path.split('/').any(is_dot_segment);
    is_printable_ascii && !may_resolve_elsewhere && !has_response_parameter
}

/// The origin of an HTTP URL, as a browser sends it in the header `Origin`.
pub fn origin_of(url: &str) -> Option<String> {
    let (scheme, rest) = url.split_once("://")?;
    let default_port = match scheme {
        "https" => ":443",
        "http" => ":80",
        _ => return None,
    };
    let host = rest.split(['/', '?', '#']).next()?;
    let host = host.strip_suffix(default_port).unwrap_or(host);
    Some(format!("{scheme}://{}", host.to_ascii_lowercase()))
}

/// Splits a loopback address into scheme, host, and everything after the port.
fn loopback_without_port(uri: &str) -> Option<(&str, &str, &str)> {
    let (scheme, rest) = uri.split_once("://")?;
    let host = LOOPBACK_HOSTS
        .into_iter()
        .find(|host| rest.starts_with(host))?;
    let rest = &rest[host.len()..];
    let path_start = rest.find(['/', '?', '#']).unwrap_or(rest.len());
    let (port, path) = rest.split_at(path_start);
    let has_valid_port = port.is_empty() || port.strip_prefix(':').and_then(parse_port).is_some();
    (matches!(scheme, "http" | "https") && has_valid_port).then_some((scheme, host, path))
}

/// Returns the registered redirect URI that is most similar to the one in a request.
pub fn closest_redirect_uri<'a>(registered: &'a [String], sent: &str) -> Option<&'a str> {
    let similarity = |uri: &str| {
        // The length of the common prefix plus that of the common suffix, ignoring case.
        let same = |(one, other): &(u8, u8)| one.eq_ignore_ascii_case(other);
        let prefix_len = uri.bytes().zip(sent.bytes()).take_while(same).count();
        let suffix_len = uri
            .bytes()
            .rev()
            .zip(sent.bytes().rev())
            .take_while(same)
            .count();
        prefix_len + suffix_len
    };
    registered
        .iter()
        .map(String::as_str)
        .max_by_key(|uri| similarity(uri))
}

/// Components of a redirect URI, which may be incomplete.
struct UriParts<'a> {
    scheme: &'a str,
    host: &'a str,
    port: Option<&'a str>,
    path: &'a str,
    query: Option<&'a str>,
}

impl<'a> UriParts<'a> {
    fn split(uri: &'a str) -> Self {
        let (scheme, rest) = uri.split_once("://").unwrap_or(("", uri));
        let (authority, rest) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        let (path, query) = match rest.split_once('?') {
            Some((path, query)) => (path, Some(query)),
            None => (rest, None),
        };
        let (host, port) = match authority.rsplit_once(':') {
            // The last colon of [::1] belongs to the host.
            Some((host, port)) if !port.ends_with(']') => (host, Some(port)),
            _ => (authority, None),
        };
        Self {
            scheme,
            host,
            port,
            path,
            query,
        }
    }
}

/// A sentence for users who set up an app: the first difference between a registered address and
/// the one that the app sent.
pub fn first_difference(registered: &str, sent: &str) -> String {
    let ours = UriParts::split(registered);
    let theirs = UriParts::split(sent);
    let port = |port: Option<&str>| match port {
        Some(port) => format!("port {port}"),
        None => "no port".to_owned(),
    };
    if registered == sent {
        "Both URIs are the same.".to_owned()
    } else if registered.eq_ignore_ascii_case(sent) {
        "The URIs differ only in case.".to_owned()
    } else if !ours.scheme.eq_ignore_ascii_case(theirs.scheme) {
        format!(
            "The app sent {}://, but {}:// is registered.",
            theirs.scheme, ours.scheme
        )
    } else if !ours.host.eq_ignore_ascii_case(theirs.host) {
        format!(
            "The app sent the host {}, but {} is registered.",
            theirs.host, ours.host
        )
    } else if ours.port != theirs.port {
        format!(
            "The app sent {}, but {} is registered.",
            port(theirs.port),
            port(ours.port)
        )
    } else if theirs.path.strip_suffix('/') == Some(ours.path) {
        "The app sent a trailing slash, which the registered URI does not have.".to_owned()
    } else if ours.path.strip_suffix('/') == Some(theirs.path) {
        "The registered URI has a trailing slash, which the app did not send.".to_owned()
    } else if ours.path != theirs.path {
        let [ours, theirs] = [ours, theirs].map(|parts| match parts.path {
            "" => "no path",
            path => path,
        });
        format!("The app sent {theirs}, but {ours} is registered.")
    } else if ours.query != theirs.query {
        "The query strings differ.".to_owned()
    } else {
        "The URIs differ only in the case of the scheme or host.".to_owned()
    }
}
