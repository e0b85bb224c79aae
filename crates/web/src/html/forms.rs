//! Forms that browsers send, and their protection against cross-site request forgery (CSRF).

use data_encoding::HEXLOWER;
use http::{HeaderMap, Uri, header};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

/// Name of the field that tells the forms of one page apart.
pub(crate) const ACTION: &str = "do";

/// Form fields or query parameters of a web console request. Their values are wiped from memory
/// after use, because some are passwords.
#[derive(Default)]
pub(crate) struct FormValues(Vec<(String, Zeroizing<String>)>);

impl FormValues {
    pub(crate) fn parse(encoded: &[u8]) -> Self {
        let pairs = form_urlencoded::parse(encoded);
        let pairs =
            pairs.map(|(name, value)| (name.into_owned(), Zeroizing::new(value.into_owned())));
        Self(pairs.collect())
    }

    /// Adds a form field. `parse` does not read forms with a file, so their fields are added one by
    /// one.
    pub(crate) fn put(&mut self, name: &str, value: &str) {
        self.0
            .push((name.to_owned(), Zeroizing::new(value.to_owned())));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// First value of a form field or query parameter. Unlike [`get`](Self::get), it tells a
    /// missing one from an empty one.
    pub(crate) fn find(&self, name: &str) -> Option<&str> {
        let found = self.0.iter().find(|(key, _)| key == name);
        found.map(|(_, value)| value.as_str())
    }

    /// All values of a form field that may occur several times.
    pub(crate) fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        let found = self.0.iter().filter(move |(key, _)| key == name);
        found.map(|(_, value)| value.as_str())
    }

    /// Value of a form field or query parameter. Empty if it is missing.
    pub(crate) fn get(&self, name: &str) -> &str {
        self.find(name).unwrap_or_default()
    }
}

/// Computes a fingerprint of a text: 128 bits of a SHA-256 digest. `purpose` makes fingerprints for
/// different uses differ.
pub(crate) fn fingerprint(purpose: &[u8], text: &str) -> String {
    let digest = Sha256::new_with_prefix(purpose).chain_update(text);
    HEXLOWER.encode(&digest.finalize()[..16])
}

/// Returns the CSRF token that each form of a session contains.
pub(crate) fn csrf_token(session: &str) -> String {
    fingerprint(b"quorid console form", session)
}

/// Whether a page of this web console sent the request, according to headers that browsers add.
/// Every browser that runs scripts sends `Origin` with a form. Text browsers send `Referer` or
/// nothing; their forms of a session are still protected by its CSRF token.
pub(crate) fn is_same_origin(headers: &HeaderMap, uri: &Uri) -> bool {
    if let Some(site) = headers.get("sec-fetch-site") {
        return site == "same-origin";
    }
    let Some(source) = headers.get(header::ORIGIN).or(headers.get(header::REFERER)) else {
        return true;
    };
    let host = headers
        .get(header::HOST)
        .and_then(|value| value.to_str().ok());
    let host = host.or(uri.authority().map(|authority| authority.as_str()));
    let source = source
        .to_str()
        .ok()
        .and_then(|origin| origin.strip_prefix("https://"));
    let source = source.and_then(|origin| origin.split('/').next());
    source.is_some() && source == host
}

#[cfg(test)]
mod tests {
    use http::{HeaderName, HeaderValue};

    use super::*;

    #[test]
    fn only_pages_of_the_same_host_send_forms() {
        let host = ("host", "id.example.org:7400");
        for (headers, own) in [
            // Text browsers send at most `Referer`. The forms of a session also have a token.
            (vec![host], true),
            (vec![host, ("referer", "https://other.example/")], false),
            (vec![host, ("sec-fetch-site", "same-origin")], true),
            (vec![host, ("sec-fetch-site", "same-site")], false),
            (vec![host, ("sec-fetch-site", "cross-site")], false),
            (vec![host, ("sec-fetch-site", "none")], false),
            (vec![host, ("origin", "https://id.example.org:7400")], true),
            (vec![host, ("origin", "https://id.example.org")], false),
            (vec![host, ("origin", "http://id.example.org:7400")], false),
            (vec![host, ("origin", "null")], false),
            (
                vec![
                    host,
                    ("origin", "https://id.example.org:7400"),
                    ("sec-fetch-site", "cross-site"),
                ],
                false,
            ),
        ] {
            let pairs = headers.iter().map(|(name, value)| {
                let value = HeaderValue::from_static(value);
                (HeaderName::from_static(name), value)
            });
            let map: HeaderMap = pairs.collect();
            let uri = Uri::from_static("/console/login");
            assert_eq!(is_same_origin(&map, &uri), own, "{headers:?}");
        }
    }
}
