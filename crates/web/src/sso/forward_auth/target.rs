//! The URL that a browser has requested from a reverse proxy.
//!
//! The proxy passes it in headers, and a browser can forge any of them that the proxy does not set.
//! So the URL only selects which of the app's registered hosts a login returns to. Access depends
//! on the cookie and on the app name in the proxy's configuration.
//!
//! A *callback* is a redirect URI that ends in `CALLBACK`. The part before that is the URL of the
//! application's *start page*.

use http::HeaderMap;
use quorid_directory::app::PROXY_CALLBACK as CALLBACK;

/// URL of a browser's request.
pub(super) struct Target {
    /// Scheme, host and port, as browsers write them.
    origin: String,
    /// Path and query.
    path: String,
    /// Whether the proxy can pass a redirect on to the browser. nginx cannot.
    pub(super) passes_redirects: bool,
}

impl Target {
    /// Reads the URL from the headers of Caddy, nginx or Traefik, in this order.
    pub(super) fn read(headers: &HeaderMap) -> Option<Self> {
        let text = |name| Some(String::from_utf8_lossy(headers.get(name)?.as_bytes()));
        if let Some(url) = text("x-quorid-url") {
            return Self::parse(&url);
        }
        if let Some(url) = text("x-original-url") {
            return Some(Self {
                passes_redirects: false,
                ..Self::parse(&url)?
            });
        }
        let scheme = text("x-forwarded-proto")?;
        let host = text("x-forwarded-host")?;
        Self::new(&scheme, &host, &text("x-forwarded-uri")?)
    }

    fn parse(url: &str) -> Option<Self> {
        let (scheme, rest) = url.split_once("://")?;
        let (host, path) = rest.find('/').map_or((rest, "/"), |at| rest.split_at(at));
        Self::new(scheme, host, path)
    }

    fn new(scheme: &str, host: &str, path: &str) -> Option<Self> {
        let (scheme, default_port) = match scheme.to_ascii_lowercase().as_str() {
            "https" | "wss" => ("https", ":443"),
            "http" | "ws" => ("http", ":80"),
            _ => return None,
        };
        let host = host.strip_suffix(default_port).unwrap_or(host);
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "._-:[]".contains(c);
        let is_valid = !host.is_empty() && host.chars().all(is_allowed) && path.starts_with('/');
        is_valid.then(|| Self {
            origin: format!("{scheme}://{}", host.to_ascii_lowercase()),
            path: path.to_owned(),
            passes_redirects: true,
        })
    }

    /// Repairs the origin if it is that of the issuer: a proxy in front of this server has then
    /// overwritten the forwarded host. The original can be inferred only if all of the app's
    /// callbacks have the same origin; otherwise nothing changes.
    pub(super) fn restore_host(&mut self, issuer: &str, redirect_uris: &[String]) {
        let mut origins = start_pages(redirect_uris).map(|(page, _)| page.origin);
        if Self::parse(issuer).is_some_and(|issuer| issuer.origin == self.origin)
            && let Some(first) = origins.next()
            && origins.all(|origin| origin == first)
        {
            self.origin = first;
        }
    }

    /// Selects a redirect URI on this host. Prefers one whose start page is a prefix of the
    /// requested path, and then the shortest.
    pub(super) fn callback<'a>(&self, redirect_uris: &'a [String]) -> Option<&'a str> {
        start_pages(redirect_uris)
            .filter(|(page, _)| page.origin == self.origin)
            .min_by_key(|(page, _)| {
                // `false` sorts before `true`.
                let is_elsewhere = !self.path.starts_with(&page.path);
                (is_elsewhere, page.path.len())
            })
            .map(|(_, uri)| uri)
    }

    /// Redirect URI that would serve the whole host.
    pub(super) fn root_callback(&self) -> String {
        format!("{}{CALLBACK}", self.origin)
    }

    /// Whether the browser returns from a login.
    pub(super) fn is_callback(&self) -> bool {
        let path = self.path.split('?').next();
        path.is_some_and(|path| path.ends_with(CALLBACK))
    }

    /// Value of a query parameter; empty if it is missing.
    pub(super) fn parameter(&self, name: &str) -> String {
        let (_, query) = self.path.split_once('?').unwrap_or_default();
        let found = form_urlencoded::parse(query.as_bytes()).find(|(key, _)| key == name);
        found.unwrap_or_default().1.into_owned()
    }

    pub(super) fn url(&self) -> String {
        format!("{}{}", self.origin, self.path)
    }
}

/// Start page of the app with this redirect URI.
pub(super) fn start_page(callback: &str) -> String {
    format!("{}/", callback.trim_end_matches(CALLBACK))
}

/// Start pages of an app, each with its redirect URI.
fn start_pages(redirect_uris: &[String]) -> impl Iterator<Item = (Target, &str)> {
    let callbacks = redirect_uris.iter().filter(|uri| uri.ends_with(CALLBACK));
    callbacks.filter_map(|uri| Some((Target::parse(&start_page(uri))?, uri.as_str())))
}
