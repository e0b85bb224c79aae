//! Tests of the issuer and the discovery document.

use quorid_oidc::{InvalidOidcIssuerUrl, OidcIssuerUrl, discovery};

use crate::support::KEY;

#[test]
fn plain_http_is_only_for_a_test_server_on_localhost() {
    let text = "http://localhost:8080";
    let issuer = OidcIssuerUrl::parse_loopback(text).expect("valid");
    assert_eq!(issuer.host(), "localhost");
    assert_eq!(issuer.authority(), "localhost:8080");
    assert_eq!(issuer.port(), 8080);
    assert!(issuer.is_plain_http());
    assert_eq!(OidcIssuerUrl::parse_stored(text), Ok(issuer));
    assert_eq!(
        OidcIssuerUrl::normalize(text),
        Err(InvalidOidcIssuerUrl::Scheme)
    );
    for wrong in [
        "http://localhost",
        "http://localhost:80",
        "http://localhost:8080/",
        "http://localhost:8080@example.org",
        "http://localhost.example.org:8080",
        "http://192.0.2.1:8080",
    ] {
        assert!(OidcIssuerUrl::parse_stored(wrong).is_err(), "{wrong}");
    }
}

#[test]
fn an_issuer_has_one_spelling_and_errors_show_it() {
    for (text, host) in [
        ("https://id.example.org", "id.example.org"),
        ("https://id.example.org:8443", "id.example.org"),
        ("https://localhost:8443", "localhost"),
    ] {
        let issuer = OidcIssuerUrl::parse(text).expect("valid");
        assert_eq!((issuer.as_str(), issuer.host()), (text, host));
        assert!(!issuer.is_plain_http());
        assert_eq!(issuer.url("/x"), format!("{text}/x"));
    }
    let right = || "https://id.example.org".to_owned();
    for (text, error) in [
        (
            "https://id.example.org/",
            InvalidOidcIssuerUrl::Spelling(right()),
        ),
        (
            "https://ID.example.org",
            InvalidOidcIssuerUrl::Spelling(right()),
        ),
        (
            "HTTPS://id.example.org",
            InvalidOidcIssuerUrl::Spelling(right()),
        ),
        (
            "https://id.example.org:443",
            InvalidOidcIssuerUrl::Spelling(right()),
        ),
        (
            "https://id.example.org/auth",
            InvalidOidcIssuerUrl::Path(right()),
        ),
        (
            "https://id.example.org?x",
            InvalidOidcIssuerUrl::Path(right()),
        ),
        (
            "https://id.example.org#x",
            InvalidOidcIssuerUrl::Path(right()),
        ),
        ("http://id.example.org", InvalidOidcIssuerUrl::Scheme),
        ("id.example.org", InvalidOidcIssuerUrl::Scheme),
        ("", InvalidOidcIssuerUrl::Scheme),
        ("https:/ü", InvalidOidcIssuerUrl::Scheme),
        ("https://ana@id.example.org", InvalidOidcIssuerUrl::UserInfo),
        ("https://", InvalidOidcIssuerUrl::Host),
        ("https://.example.org", InvalidOidcIssuerUrl::Host),
        ("https://-id.example.org", InvalidOidcIssuerUrl::Host),
        ("https://id_1.example.org", InvalidOidcIssuerUrl::Host),
        ("https://id.exämple.org", InvalidOidcIssuerUrl::Host),
        ("https://id.example.org ", InvalidOidcIssuerUrl::Host),
        ("https://id.example.org:", InvalidOidcIssuerUrl::Port),
        ("https://id.example.org:0", InvalidOidcIssuerUrl::Port),
        ("https://id.example.org:+1", InvalidOidcIssuerUrl::Port),
        ("https://id.example.org:65536", InvalidOidcIssuerUrl::Port),
    ] {
        assert_eq!(OidcIssuerUrl::parse(text), Err(error), "{text}");
    }
}

#[test]
fn the_discovery_document_has_what_clients_look_for() {
    let document = discovery(
        &OidcIssuerUrl::parse("https://id.example.org").unwrap(),
        &[KEY.public().clone()],
    );
    for (name, value) in [
        ("issuer", ""),
        ("authorization_endpoint", "/oauth2/authorize"),
        ("token_endpoint", "/oauth2/token"),
        ("userinfo_endpoint", "/oauth2/userinfo"),
        ("jwks_uri", "/oauth2/jwks"),
        ("introspection_endpoint", "/oauth2/introspect"),
        ("revocation_endpoint", "/oauth2/revoke"),
        ("end_session_endpoint", "/oauth2/logout"),
        ("device_authorization_endpoint", "/oauth2/device"),
    ] {
        assert_eq!(
            document[name],
            format!("https://id.example.org{value}"),
            "{name}"
        );
    }
    assert_eq!(
        document["id_token_signing_alg_values_supported"],
        serde_json::json!([KEY.public().algorithm().as_str()])
    );
    assert_eq!(
        document["response_types_supported"],
        serde_json::json!(["code"])
    );
    assert_eq!(document["request_uri_parameter_supported"], false);
    assert!(document.get("frontchannel_logout_supported").is_none());
}
