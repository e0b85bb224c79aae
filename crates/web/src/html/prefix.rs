//! The web console below a path of a reverse proxy, such as `https://example.org/id/console`.
//!
//! The proxy removes the path from each request, and names it in `X-Forwarded-Prefix`. Pages are made with paths from the
//! root, and get the prefix as the last step. The header affects only the response to its own request, so any client may
//! send it.

use axum::{
    body::{Body, to_bytes},
    response::Response,
};
use http::{HeaderMap, HeaderValue, header};

const BYTES_MAX: usize = 128;

/// Path that a reverse proxy has removed from a request, such as `/id`.
pub(crate) struct ProxyPathPrefix(String);

impl ProxyPathPrefix {
    /// Reads the prefix of a request. `None` if it has none, or one that is no plain path.
    pub(crate) fn of(headers: &HeaderMap) -> Option<Self> {
        let path = headers
            .get("x-forwarded-prefix")?
            .to_str()
            .ok()?
            .trim_end_matches('/');
        is_plain_path(path).then(|| Self(path.to_owned()))
    }

    /// Adds the prefix to the addresses in a page. Users' text cannot look like an attribute, because its quotes are
    /// escaped.
    pub(crate) fn add_to_page(&self, html: String) -> String {
        let attributes = [" href=\"", " action=\"", " src=\"", " content=\"0; url="].into_iter();
        attributes.fold(html, |html, it| {
            html.replace(&format!("{it}/"), &format!("{it}{}/", self.0))
        })
    }

    /// Adds the prefix to a page or a redirect.
    pub(crate) async fn add_to_response(&self, response: Response) -> Response {
        let (mut head, mut body) = response.into_parts();
        let text = |name| head.headers.get(name).and_then(|it| it.to_str().ok());
        let is_page = text(header::CONTENT_TYPE).is_some_and(|it| it.starts_with("text/html"));
        let location = text(header::LOCATION).filter(|it| it.starts_with('/'));
        if let Some(Ok(location)) =
            location.map(|it| HeaderValue::try_from(format!("{}{it}", self.0)))
        {
            head.headers.insert(header::LOCATION, location);
        }
        if is_page {
            let html = to_bytes(body, usize::MAX)
                .await
                .expect("a page is in memory");
            body = Body::from(self.add_to_page(String::from_utf8_lossy(&html).into_owned()));
            head.headers.remove(header::CONTENT_LENGTH);
        }
        Response::from_parts(head, body)
    }
}

/// Whether a text is a path such as `/id` or `/tools/id`, which needs no escaping and cannot name another host.
pub fn is_plain_path(path: &str) -> bool {
    let is_plain = |step: &str| {
        let mut bytes = step.bytes();
        !step.is_empty() && bytes.all(|it| it.is_ascii_alphanumeric() || b"-._~".contains(&it))
    };
    path.len() <= BYTES_MAX
        && path
            .strip_prefix('/')
            .is_some_and(|it| it.split('/').all(is_plain))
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
                ProxyPathPrefix::of(&headers).map(|it| it.0).as_deref(),
                expected,
                "{header}"
            );
        }
    }
}
