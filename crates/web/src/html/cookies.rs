//! Reads and writes the cookies of the web console and of single sign-on.

use axum::response::Response;
use http::{HeaderMap, HeaderValue, header};

/// Returns the names and values of a request's cookies.
///
/// Other applications on the host or its parent domain set cookies with any bytes. So each cookie
/// is decoded alone, and one that is not UTF-8 hides no other. Only ASCII white space is trimmed:
/// browsers do not protect a name that has another kind of space before `__Host-`.
pub(crate) fn all(headers: &HeaderMap) -> impl Iterator<Item = (&str, &str)> {
    let lines = headers.get_all(header::COOKIE).iter();
    lines
        .flat_map(|line| line.as_bytes().split(|byte| *byte == b';'))
        .filter_map(|pair| std::str::from_utf8(pair.trim_ascii()).ok()?.split_once('='))
}

/// Returns the value of the first cookie with this name.
pub(crate) fn get<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    all(headers).find_map(|(key, value)| (key == name).then_some(value))
}

/// Returns the `Set-Cookie` value of a cookie that lasts until the browser is closed.
pub(crate) fn set(name: &str, value: &str) -> String {
    format!("{name}={value}; Path=/; Secure; HttpOnly; SameSite=Lax")
}

/// Returns the `Set-Cookie` value of a cookie that lasts for `lifetime_ms`.
pub(crate) fn set_for(name: &str, value: &str, lifetime_ms: u64) -> String {
    format!("{}; Max-Age={}", set(name, value), lifetime_ms / 1_000)
}

/// Returns the `Set-Cookie` value that deletes a cookie.
pub(crate) fn delete(name: &str) -> String {
    set_for(name, "", 0)
}

/// Adds a `Set-Cookie` header to a response for each cookie.
pub(crate) fn with_cookies(
    mut response: Response,
    cookies: impl IntoIterator<Item = String>,
) -> Response {
    for cookie in cookies
        .into_iter()
        .filter_map(|cookie| HeaderValue::try_from(cookie.into_bytes()).ok())
    {
        response.headers_mut().append(header::SET_COOKIE, cookie);
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn foreign_cookies_neither_hide_nor_imitate_ours() {
        for (line, expected) in [
            ("city=Köln; __Host-a=1".as_bytes(), Some("1")),
            (b"city=K\xf6ln;__Host-a=1; flag", Some("1")),
            ("\u{2000}__Host-a=1".as_bytes(), None),
            (b"__Host-ab=1; b=__Host-a=1", None),
        ] {
            let value = HeaderValue::from_bytes(line).unwrap();
            let headers = HeaderMap::from_iter([(header::COOKIE, value)]);
            assert_eq!(get(&headers, "__Host-a"), expected, "{headers:?}");
        }
    }
}
