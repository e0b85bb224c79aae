//! Parsers for the addresses of single sign-on apps, such as redirect URIs.
//!
//! They only trim white space and normalise nothing else, because the addresses in requests are
//! compared with them as strings.

use super::{AttributeSyntax, ValueError, check_chars, check_length, check_shape};

const REDIRECT_URI: &str =
    "an absolute URI such as https://app.example.org/callback, without `#` or `*`";
const WEB_ADDRESS: &str = "a URL such as https://app.example.org/, without `#` or `*`";

/// URI schemes that are rejected in app URLs, because a browser would run a program or open a file.
const FORBIDDEN_SCHEMES: [&str; 7] = [
    "javascript",
    "data",
    "vbscript",
    "file",
    "blob",
    "about",
    "view-source",
];

pub(super) fn redirect_uri(text: &str) -> Result<String, ValueError> {
    let text = text.trim();
    check_length(text, AttributeSyntax::RedirectUri.bytes_max())?;
    absolute(text, REDIRECT_URI)
}

/// Checks an absolute URI without fragment and wildcards.
pub(super) fn absolute(text: &str, expected: &'static str) -> Result<String, ValueError> {
    let is_allowed = |c: char| c.is_ascii_graphic() && !"#*\"<>\\^`{|}".contains(c);
    check_chars(text, expected, is_allowed)?;
    let (scheme, rest) = text.split_once(':').unwrap_or_default();
    let is_scheme = scheme.starts_with(|c: char| c.is_ascii_alphabetic())
        && scheme
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "+-.".contains(c));
    let is_forbidden = FORBIDDEN_SCHEMES
        .iter()
        .any(|known| scheme.eq_ignore_ascii_case(known));
    check_shape(is_scheme && !is_forbidden, expected)?;
    if is_web(scheme) {
        check_shape(has_plain_host(rest), expected)?;
    }
    Ok(text.to_owned())
}

pub(super) fn web_address(text: &str) -> Result<String, ValueError> {
    let text = redirect_uri(text)?;
    let scheme = text.split(':').next().unwrap_or_default();
    check_shape(is_web(scheme), WEB_ADDRESS)?;
    Ok(text)
}

fn is_web(scheme: &str) -> bool {
    ["https", "http"]
        .iter()
        .any(|known| scheme.eq_ignore_ascii_case(known))
}

/// Whether the part of a URL after `scheme:` names a host, and neither user nor password.
fn has_plain_host(rest: &str) -> bool {
    let authority = rest
        .strip_prefix("//")
        .and_then(|rest| rest.split(['/', '?']).next());
    authority.is_some_and(|authority| {
        !authority.is_empty() && !authority.starts_with(':') && !authority.contains('@')
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_of_web_and_native_apps_are_kept_as_they_are() {
        for text in [
            "https://App.example.org/Callback?a=b",
            "https://app.example.org",
            "http://localhost:8085/auth/callback",
            "http://[::1]:8000",
            "app.immich:///oauth-callback",
            "org.example.app:/callback",
        ] {
            assert_eq!(redirect_uri(&format!(" {text}\n")).as_deref(), Ok(text));
        }
    }

    #[test]
    fn an_address_that_leads_elsewhere_or_nowhere_is_refused() {
        for text in [
            "",
            "app.example.org/callback",
            "/callback",
            "https:/callback",
            "https://",
            "https://:8080/",
            "https://app.example.org/#done",
            "https://*.example.org/callback",
            "https://ana@example.org/",
            "https://app.example.org/a b",
            "javascript:alert(1)",
            "DATA:text/html,x",
            "1x://a",
        ] {
            assert!(redirect_uri(text).is_err(), "{text:?}");
        }
        assert!(web_address("app.immich:///oauth-callback").is_err());
        assert!(web_address("https://app.example.org/logout").is_ok());
    }
}
