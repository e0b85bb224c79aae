//! The issuer, which names the identity server to apps, and the paths of its endpoints.

/// Path of the page at which a login at an app begins.
pub const AUTHORIZE_PATH: &str = "/oauth2/authorize";
/// Path to which an app pushes an authorization request (RFC 9126).
pub const PUSH_PATH: &str = "/oauth2/par";
/// Path at which an app exchanges a code or refresh token for tokens.
pub const TOKEN_PATH: &str = "/oauth2/token";
/// Path at which an app reads the claims of a user with an access token.
pub const USERINFO_PATH: &str = "/oauth2/userinfo";
/// Path of the public keys that verify ID tokens.
pub const JWKS_PATH: &str = "/oauth2/jwks";
/// Path at which an app asks whether a token is valid (RFC 7662).
pub const INTROSPECT_PATH: &str = "/oauth2/introspect";
/// Path at which an app revokes a token (RFC 7009).
pub const REVOKE_PATH: &str = "/oauth2/revoke";
/// Path at which a client asks for a client id (RFC 7591).
pub const REGISTER_PATH: &str = "/oauth2/register";
/// Path to which an app sends a browser for a logout.
pub const LOGOUT_PATH: &str = "/oauth2/logout";
/// Path at which a device without a browser asks for a code (RFC 8628).
pub const DEVICE_PATH: &str = "/oauth2/device";
/// Path of the page at which a user types the code that a device shows. It is short, because users
/// type it too.
pub const DEVICE_PAGE_PATH: &str = "/device";
/// Path of the discovery document by OpenID Connect.
pub const OPENID_CONFIGURATION_PATH: &str = "/.well-known/openid-configuration";
/// Path of the same discovery document by RFC 8414.
pub const OAUTH_METADATA_PATH: &str = "/.well-known/oauth-authorization-server";

/// Longest host name in DNS, in bytes.
const HOST_BYTES_MAX: usize = 253;

/// Address that names the identity server to apps, such as `https://id.example.org`. It has a host
/// in lower case and possibly a port, and nothing after them. Apps compare it as text, so each
/// address has one valid spelling only.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OidcIssuerUrl {
    url: String,
    host_start: usize,
    host_end: usize,
}

/// Error for a text that is not a valid issuer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidOidcIssuerUrl {
    /// The issuer URL does not begin with `https://`.
    #[error("the URL must begin with https://, such as https://id.example.org")]
    Scheme,
    /// The issuer URL is not in canonical form. The field has the canonical spelling.
    #[error("write the issuer as {0}")]
    Spelling(String),
    /// The issuer URL has a path, query or fragment.
    #[error("the URL must end after the host or port, with no path, query or fragment; try {0}")]
    Path(String),
    /// The issuer URL contains a user name or password.
    #[error("the URL must not contain a username or password")]
    UserInfo,
    /// The host name in the issuer URL is invalid.
    #[error(
        "the URL needs a host name of letters a to z, digits, hyphens and dots, such as id.example.org; write \
         international names in Punycode (xn--)"
    )]
    Host,
    /// The port in the issuer URL is invalid.
    #[error("the port in the URL must be a number from 1 to 65535")]
    Port,
}

impl OidcIssuerUrl {
    const SCHEME: &str = "https://";

    /// Parses an issuer. The error says how to write it if only the spelling is wrong.
    pub fn parse(text: &str) -> Result<Self, InvalidOidcIssuerUrl> {
        let (scheme, rest) = text
            .split_at_checked(Self::SCHEME.len())
            .ok_or(InvalidOidcIssuerUrl::Scheme)?;
        if !scheme.eq_ignore_ascii_case(Self::SCHEME) {
            return Err(InvalidOidcIssuerUrl::Scheme);
        }
        let end = rest.find(['/', '?', '#']).unwrap_or(rest.len());
        let (authority, path) = rest.split_at(end);
        if authority.contains('@') {
            return Err(InvalidOidcIssuerUrl::UserInfo);
        }
        let (host, port) = match authority.split_once(':') {
            Some((host, port)) => (host, Some(port)),
            None => (authority, None),
        };
        let host = host.to_ascii_lowercase();
        if !is_host_name(&host) {
            return Err(InvalidOidcIssuerUrl::Host);
        }
        let port = port
            .map(|digits| parse_port(digits).ok_or(InvalidOidcIssuerUrl::Port))
            .transpose()?;
        let host_start = Self::SCHEME.len();
        let host_end = host_start + host.len();
        let url = match port {
            // The canonical issuer URL omits port 443, as browsers and many apps do.
            None | Some(443) => format!("{}{host}", Self::SCHEME),
            Some(port) => format!("{}{host}:{port}", Self::SCHEME),
        };
        match path {
            _ if text == url => Ok(Self {
                url,
                host_start,
                host_end,
            }),
            "" | "/" => Err(InvalidOidcIssuerUrl::Spelling(url)),
            _ => Err(InvalidOidcIssuerUrl::Path(url)),
        }
    }

    /// Parses an address as people type it: `:443`, capitals and a slash at the end are dropped.
    pub fn normalize(text: &str) -> Result<Self, InvalidOidcIssuerUrl> {
        match Self::parse(text.trim()) {
            Err(InvalidOidcIssuerUrl::Spelling(canonical)) => Self::parse(&canonical),
            parsed => parsed,
        }
    }

    /// Parses the issuer of a test server, `http://localhost:PORT`. No other function for input
    /// accepts plain HTTP, so the caller must check that the server is a test server.
    pub fn parse_loopback(text: &str) -> Option<Self> {
        let port = parse_port(text.strip_prefix("http://localhost:")?)?;
        // Browsers omit port 80, so that URL would have two spellings.
        (port != 80).then(|| Self {
            url: text.to_owned(),
            host_start: "http://".len(),
            host_end: "http://localhost".len(),
        })
    }

    /// Parses the issuer that a cluster has stored, which may be that of a test server.
    pub fn parse_stored(text: &str) -> Result<Self, InvalidOidcIssuerUrl> {
        Self::parse_loopback(text).map_or_else(|| Self::parse(text), Ok)
    }

    /// Whether this is the issuer of a test server.
    pub fn is_plain_http(&self) -> bool {
        !self.url.starts_with(Self::SCHEME)
    }

    /// The issuer as text, without a slash at its end.
    pub fn as_str(&self) -> &str {
        &self.url
    }

    /// Host name, which is also the RP ID of passkeys.
    pub fn host(&self) -> &str {
        &self.url[self.host_start..self.host_end]
    }

    /// Host name, and the port unless it is 443.
    pub fn authority(&self) -> &str {
        &self.url[self.host_start..]
    }

    /// Port number, also if it is the default.
    pub fn port(&self) -> u16 {
        let digits = self.url[self.host_end..].strip_prefix(':');
        digits.and_then(parse_port).unwrap_or(443)
    }

    /// Address of a path at the issuer. The path begins with a slash.
    pub fn url(&self, path: &str) -> String {
        format!("{}{path}", self.url)
    }
}

impl std::fmt::Display for OidcIssuerUrl {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.url)
    }
}

fn is_host_name(host: &str) -> bool {
    let is_label = |label: &str| {
        let is_allowed =
            |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        (1..=63).contains(&label.len())
            && label.bytes().all(is_allowed)
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    host.len() <= HOST_BYTES_MAX && host.split('.').all(is_label)
}

/// Parses a port number. Signs and leading zeros are invalid.
pub(crate) fn parse_port(digits: &str) -> Option<u16> {
    let is_plain = digits.bytes().all(|byte| byte.is_ascii_digit()) && !digits.starts_with('0');
    if is_plain { digits.parse().ok() } else { None }
}
