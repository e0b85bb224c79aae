//! Tests of the comparison of redirect URIs.

use quorid_oidc::{
    OauthAuthorizationError, OauthAuthorizationRequest, OidcAppRegistration, OidcLogoutRequest,
    closest_redirect_uri, first_difference, redirect_uri_matches,
};

use crate::support::{app, pairs};

#[test]
fn only_the_port_of_a_loopback_address_may_differ() {
    for (registered, sent, matches) in [
        ("https://a.example/cb", "https://a.example/cb", true),
        ("https://a.example/cb", "https://a.example/cb/", false),
        ("https://a.example/cb", "https://a.example/CB", false),
        ("https://a.example/cb", "https://a.example:443/cb", false),
        ("https://a.example/cb", "https://a.example/cb?x=1", false),
        (
            "app.immich:///oauth-callback",
            "app.immich:///oauth-callback",
            true,
        ),
        ("http://localhost:8000", "http://localhost:18000", true),
        ("http://localhost", "http://localhost:18000", true),
        ("http://localhost:8000/cb", "http://localhost/cb", true),
        ("http://127.0.0.1/cb", "http://127.0.0.1:5/cb", true),
        ("http://[::1]/cb", "http://[::1]:5/cb", true),
        ("http://[::1]/cb", "http://127.0.0.1:5/cb", false),
        ("http://localhost/cb", "https://localhost:5/cb", false),
        ("http://localhost/cb", "http://localhost:5/other", false),
        (
            "http://localhost/cb",
            "http://localhost:5@evil.example/cb",
            false,
        ),
        (
            "http://localhost/cb",
            "http://localhost.evil.example/cb",
            false,
        ),
        ("http://localhost/cb", "http://localhost:/cb", false),
        ("http://localhost/cb", "http://localhost:x/cb", false),
        ("http://localhost/cb", "http://localhost:65536/cb", false),
        ("http://localhost/cb", "http://localhost:5/cb#x", false),
    ] {
        assert_eq!(
            redirect_uri_matches(registered, sent),
            matches,
            "{registered} and {sent}"
        );
    }
}

#[test]
fn the_first_difference_is_a_sentence_for_the_error_page() {
    let registered = "https://a.example:8443/cb";
    for (sent, sentence) in [
        (
            "http://a.example:8443/cb",
            "The app sent http://, but https:// is registered.",
        ),
        (
            "https://b.example:8443/cb",
            "The app sent the host b.example, but a.example is registered.",
        ),
        (
            "https://a.example:9/cb",
            "The app sent port 9, but port 8443 is registered.",
        ),
        (
            "https://a.example/cb",
            "The app sent no port, but port 8443 is registered.",
        ),
        ("https://a.example:8443/CB", "The URIs differ only in case."),
        (
            "https://a.example:8443/cb/",
            "The app sent a trailing slash, which the registered URI does not have.",
        ),
        (
            "https://a.example:8443/other",
            "The app sent /other, but /cb is registered.",
        ),
        (
            "https://a.example:8443",
            "The app sent no path, but /cb is registered.",
        ),
        ("https://a.example:8443/cb?x", "The query strings differ."),
    ] {
        assert_eq!(first_difference(registered, sent), sentence, "{sent}");
    }
    let sentence = "The registered URI has a trailing slash, which the app did not send.";
    assert_eq!(
        first_difference("https://a.example/", "https://a.example"),
        sentence
    );
    for strange in ["", ":", "://", "//", "?", "[", "http://[::1", "ü://ü:ü/ü?ü"] {
        assert!(!first_difference(registered, strange).is_empty());
        assert!(!first_difference(strange, registered).is_empty());
    }
}

#[test]
fn the_closest_address_is_the_one_with_the_most_in_common() {
    let registered = ["https://a.example/cb", "http://localhost:8000/cb"].map(str::to_owned);
    let closest = |sent| closest_redirect_uri(&registered, sent);
    assert_eq!(
        closest("https://a.example/callback"),
        Some("https://a.example/cb")
    );
    assert_eq!(closest("http://a.example/cb"), Some("https://a.example/cb"));
    assert_eq!(
        closest("http://localhost:8000/"),
        Some("http://localhost:8000/cb")
    );
    assert_eq!(closest_redirect_uri(&[], "https://a.example"), None);
}

#[test]
fn a_path_wildcard_matches_only_pages_below_its_https_uri() {
    let bases = [
        "https://a.example/shop/",
        "https://b.example/cb",
        "http://c.example/",
    ];
    let app = OidcAppRegistration {
        redirect_uris: bases.map(str::to_owned).to_vec(),
        allows_path_wildcards: true,
        ..app()
    };
    for (sent, matches) in [
        ("https://a.example/shop/orders/17", true),
        (
            "https://a.example/shop/v1.2/caf%C3%A9?next=/../x#/a/b",
            true,
        ),
        ("https://a.example/shopping", false),
        ("https://a.example/shop/../admin", false),
        ("https://a.example/shop/a/..", false),
        ("https://a.example/shop/%2E%2e/admin", false),
        ("https://a.example/shop/.%2e/admin", false),
        ("https://a.example/shop/%252e%252e/admin", false),
        ("https://a.example/shop/..%2Fadmin", false),
        ("https://a.example/shop/..;/admin", false),
        ("https://a.example/shop/..%3f", false),
        ("https://a.example/shop/%e0%80%ae%e0%80%ae/admin", false),
        ("https://a.example/shop/%EF%BC%8E%EF%BC%8E/admin", false),
        ("https://a.example/shop/?a=1;code=1", false),
        ("https://a.example/shop/..%20/admin", false),
        ("https://a.example/shop/..\\admin", false),
        ("https://a.example/shop/.\t./admin", false),
        ("https://a.example/shop/%c0%ae%c0%ae/admin", false),
        ("https://a.example/shop/\u{ff0e}\u{ff0e}/admin", false),
        ("https://a.example/shop//evil.example", false),
        ("https://a.example/shop/x?%63ode=1", false),
        ("https://a.example/shop/x#a&state=1", false),
        ("https://a.example.evil.example/shop/x", false),
        ("https://a.example@evil.example/shop/x", false),
        ("https://a.example:8443/shop/x", false),
        ("http://a.example/shop/x", false),
        ("https://b.example/cb/x", false),
        ("http://c.example/x", false),
    ] {
        let login = [
            ("client_id", app.client_id.as_str()),
            ("redirect_uri", sent),
        ];
        let checked = OauthAuthorizationRequest::parse(pairs(&login))
            .unwrap()
            .check(&app);
        let is_refused = matches!(checked, Err(OauthAuthorizationError::Page(_)));
        let logout =
            OidcLogoutRequest::parse(pairs(&[("post_logout_redirect_uri", sent)])).unwrap();
        assert_eq!(
            (!is_refused, logout.location(&app).is_some()),
            (matches, matches),
            "{sent}"
        );
    }
}
