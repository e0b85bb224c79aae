//! Tests of the OpenID Connect discovery document and the public keys, from which apps configure
//! themselves.

use std::collections::BTreeSet;

use http::header;
use quorid_api::proto::{ChangeSsoRequest, sso_client::SsoClient};
use serde_json::{Value, json};

use super::testbed::{ISSUER, SsoTestHttpClient, SsoTestbed, document, threads, verified};

const DAY_S: u64 = 24 * 60 * 60;

#[tokio::test(flavor = "multi_thread")]
async fn the_discovery_document_names_what_the_server_answers() {
    let testbed = SsoTestbed::start().await;
    let http = testbed.http();
    let response = http.get("/.well-known/openid-configuration").await;
    assert_eq!(response.headers()[header::ACCESS_CONTROL_ALLOW_ORIGIN], "*");
    assert_eq!(response.headers()[header::CONTENT_TYPE], "application/json");
    let (_, found) = document(&response);
    let (_, by_rfc_8414) = document(&http.get("/.well-known/oauth-authorization-server").await);
    assert_eq!(found, by_rfc_8414);
    assert_eq!(found["issuer"], ISSUER);
    // Checks the provider metadata that OpenID Connect Discovery 1.0 defines in section 3.
    for (name, value) in [
        ("response_types_supported", "code"),
        ("subject_types_supported", "public"),
        ("id_token_signing_alg_values_supported", "RS256"),
        ("id_token_signing_alg_values_supported", "ES256"),
        ("scopes_supported", "openid"),
        ("claims_supported", "sub"),
        ("grant_types_supported", "refresh_token"),
        (
            "token_endpoint_auth_methods_supported",
            "client_secret_post",
        ),
    ] {
        let values = found[name]
            .as_array()
            .unwrap_or_else(|| panic!("no {name} in {found}"));
        assert!(
            values.contains(&json!(value)),
            "{value} in {name}: {values:?}"
        );
    }
    let endpoints = found.as_object().expect("an object").iter();
    let endpoints =
        endpoints.filter(|(name, _)| name.ends_with("_endpoint") || *name == "jwks_uri");
    let mut count = 0;
    for (name, address) in endpoints {
        let path = address.as_str().and_then(|url| url.strip_prefix(ISSUER));
        let status = http
            .get(path.expect("an address of the issuer"))
            .await
            .status();
        assert_ne!(status, 404, "{name}");
        count += 1;
    }
    assert!(count >= 7, "{found}");
    let preflight = http.send("OPTIONS", "/oauth2/token", &[], "").await;
    assert_eq!(
        preflight.headers()[header::ACCESS_CONTROL_ALLOW_METHODS],
        "POST"
    );
}

async fn published_keys(http: &SsoTestHttpClient) -> Value {
    let (status, keys) = document(&http.get("/oauth2/jwks").await);
    assert_eq!(status, 200);
    let all = keys["keys"].as_array().expect("keys");
    let ids: BTreeSet<_> = all.iter().filter_map(|key| key["kid"].as_str()).collect();
    assert_eq!(ids.len(), all.len(), "each key has an id of its own");
    for key in all {
        let members: BTreeSet<_> = key
            .as_object()
            .expect("a key")
            .keys()
            .map(String::as_str)
            .collect();
        let public = if key["alg"] == "ES256" {
            BTreeSet::from(["alg", "crv", "kid", "kty", "use", "x", "y"])
        } else {
            BTreeSet::from(["alg", "e", "kid", "kty", "n", "use"])
        };
        assert_eq!(members, public, "no private part");
    }
    keys
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_that_caches_the_keys_for_a_day_can_verify_every_token() {
    for algorithm in ["RS256", "ES256"] {
        rotate_keys_of(algorithm).await;
    }
}

async fn rotate_keys_of(algorithm: &str) {
    let testbed = SsoTestbed::start().await;
    testbed.set("gitea", "signing_algorithm", algorithm).await;
    let http = testbed.http();
    let service = testbed.servers[0].server.service();
    let first = published_keys(http).await;
    let mut cached = first.clone();
    let mut tokens = Vec::new();
    for (days, keys, signs) in [
        (0, 1, 0),
        (88, 2, 0),
        (1, 2, 0),
        (1, 2, 1),
        (1, 2, 1),
        (1, 1, 0),
    ] {
        testbed.pass_s(days * DAY_S);
        service
            .sso()
            .rotate_signing_keys(&threads())
            .await
            .expect("rotated");
        let now = published_keys(http).await;
        let all = now["keys"].as_array().expect("keys").iter();
        let own: Vec<_> = all.filter(|key| key["alg"] == algorithm).collect();
        assert_eq!(own.len(), keys, "{algorithm} after {days} more days");
        let mut browser = testbed.browser_of_ana().await;
        let new = testbed.tokens(&testbed.gitea, &mut browser, &[]).await;
        let (header, _) = verified(&new["id_token"], &now).expect("a published key");
        assert_eq!(header["kid"], own[signs]["kid"]);
        if days < 2 {
            verified(&new["id_token"], &cached).expect("a key that was published a day before");
        }
        cached = now;
        tokens.push(new);
    }
    assert!(verified(&tokens[0]["id_token"], &first).is_some());
    let is_published = verified(&tokens[0]["id_token"], &cached).is_some();
    assert!(!is_published, "the first key was replaced");

    // An admin can replace all signing keys at once, for example after they were stolen.
    let last = tokens.pop().expect("tokens");
    assert_eq!(http.user_info(&last["access_token"]).await.0, 200);
    let code = testbed
        .browser_of_ana()
        .await
        .open(&testbed.gitea.authorization(&[]))
        .await
        .code();
    let change = ChangeSsoRequest {
        renew_keys: true,
        ..ChangeSsoRequest::default()
    };
    SsoClient::new(testbed.admin.clone())
        .change_sso(change)
        .await
        .expect("changed");
    assert!(verified(&last["id_token"], &published_keys(http).await).is_none());
    assert_eq!(http.user_info(&last["access_token"]).await.0, 401);
    let (status, refused) = testbed.gitea.redeem(http, &code).await;
    assert_eq!((status, &refused["error"]), (400, &json!("invalid_grant")));
}
