//! The web console below a path of a reverse proxy, such as `https://example.org/id/console`.
//!
//! The proxy removes the path from each request, and names it in `X-Forwarded-Prefix`. Pages are
//! made with paths from the root. The template and redirects add the prefix. The header affects
//! only the response to its own request, so any client may send it.

use axum::response::Response;
use http::{HeaderMap, HeaderValue, header};

const BYTES_MAX: usize = 128;

/// Path that a reverse proxy has removed from a request, such as `/id`.
pub(crate) struct ProxyPathPrefix(String);

impl ProxyPathPrefix {
    /// Reads the prefix of a request. `None` if it has none, or one that is not a plain path.
    pub(crate) fn from_headers(headers: &HeaderMap) -> Option<Self> {
        let path = headers
            .get("x-forwarded-prefix")?
            .to_str()
            .ok()?
            .trim_end_matches('/');
        is_plain_path(path).then(|| Self(path.to_owned()))
    }

    /// Adds the prefix to a path from the root. Other URLs stay as they are.
    pub(crate) fn add_to_url(&self, url: &str) -> String {
        if url.starts_with('/') {
            format!("{}{url}", self.0)
        } else {
            url.to_owned()
        }
    }

    /// Adds the prefix to the target of a response that is a redirect.
    pub(crate) fn add_to_redirect(&self, mut response: Response) -> Response {
        if let Some(location) = response.headers_mut().get_mut(header::LOCATION)
            && let Ok(url) = location.to_str()
            && let Ok(prefixed) = HeaderValue::try_from(self.add_to_url(url))
        {
            *location = prefixed;
        }
        response
    }
}

/// Whether a text is a path such as `/id` or `/tools/id`, which needs no escaping and cannot name
/// another host.
pub fn is_plain_path(path: &str) -> bool {
    let is_plain = |segment: &str| {
        let mut bytes = segment.bytes();
        !segment.is_empty()
            && bytes.all(|byte| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte))
    };
    path.len() <= BYTES_MAX
        && path
            .strip_prefix('/')
            .is_some_and(|rest| rest.split('/').all(is_plain))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_paths_are_prefixes() {
        for (header, expected) in [
            ("/id", Some("/id")),
            ("/tools/id/", Some("/tools/id")),
            ("/", None),
            ("id", None),
            ("//evil.example", None),
            ("/\\evil.example", None),
            ("/\"><script>", None),
        ] {
            let headers = HeaderMap::from_iter([(
                "x-forwarded-prefix".parse().expect("a name"),
                HeaderValue::from_static(header),
            )]);
            assert_eq!(
                ProxyPathPrefix::from_headers(&headers)
                    .map(|prefix| prefix.0)
                    .as_deref(),
                expected,
                "{header}"
            );
        }
    }
}
