//! Tests of logout requests and back-channel logout tokens.

use quorid_oidc::{OidcLogoutRequest, logout_token_claims};
use serde_json::{Value, json};

use crate::support::{NOW_MS, app, issuer, pairs};

#[test]
fn a_browser_returns_to_registered_addresses_only() {
    for (uri, state, location) in [
        (
            "https://grafana.example.org/",
            "",
            Some("https://grafana.example.org/"),
        ),
        (
            "https://grafana.example.org/",
            "a b",
            Some("https://grafana.example.org/?state=a+b"),
        ),
        ("https://grafana.example.org", "", None),
        ("https://evil.example", "", None),
        ("", "x", None),
    ] {
        let request = [
            ("post_logout_redirect_uri", uri),
            ("state", state),
            ("x", "1"),
        ];
        let request = OidcLogoutRequest::parse(pairs(&request)).expect("valid");
        assert_eq!(
            request.location(&app()).as_deref(),
            location,
            "{uri} {state}"
        );
    }
    assert!(OidcLogoutRequest::parse(pairs(&[("state", "1"), ("state", "2")])).is_err());
}

#[test]
fn a_backchannel_logout_names_the_session_and_has_no_nonce() {
    let claims = logout_token_claims(&issuer(), "grafana", Some("0198"), "session", "1", NOW_MS);
    let expected = json!({
        "iss": "https://id.example.org",
        "sub": "0198",
        "aud": "grafana",
        "iat": 1_800_000_000,
        "exp": 1_800_000_120,
        "jti": "1",
        "sid": "session",
        "events": { "http://schemas.openid.net/event/backchannel-logout": {} },
    });
    assert_eq!(Value::Object(claims), expected);
}
