//! Tests of the authorization code flow: a browser goes to the identity server and returns with a
//! code, which the app redeems.

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use http::header;
use ring::digest::{SHA256, digest};
use serde_json::Value;

use super::{
    browser::TestBrowserRedirectEnd,
    testbed::{CALLBACK, ISSUER, SsoTestbed, document, encoded, verified},
};
use crate::support::basic;

#[tokio::test(flavor = "multi_thread")]
async fn every_form_of_a_valid_request_gives_a_code_and_a_signed_id_token() {
    let testbed = SsoTestbed::start().await;
    let (gitea, http) = (&testbed.gitea, testbed.http());
    let mut browser = testbed.browser_of_ana().await;
    let (_, keys) = document(&http.get("/oauth2/jwks").await);
    for changes in [
        &[][..],
        &[("nonce", "")],
        &[("state", "")],
        &[("response_mode", "query")],
        &[("response_mode", "fragment")],
        &[("response_mode", "form_post")],
        &[("scope", "email openid")],
        &[("scope", "openid address unknown")],
        &[("extra", "foobar"), ("extra", "twice")],
        &[
            ("display", "popup"),
            ("ui_locales", "se fr"),
            ("claims_locales", "se"),
        ],
        &[("acr_values", "1 2"), ("claims", "{}")],
    ] {
        let browser_form = gitea.authorization_form(changes);
        let by_post = browser
            .submit_from_app("/oauth2/authorize", &browser_form)
            .await;
        for arrived in [browser.open(&gitea.authorization(changes)).await, by_post] {
            let TestBrowserRedirectEnd::App {
                address,
                parameters,
            } = arrived
            else {
                panic!("{changes:?}: {arrived:?}");
            };
            assert_eq!(address, CALLBACK, "{changes:?}");
            let state = (!changes.contains(&("state", ""))).then_some("s&1");
            assert_eq!(
                parameters.get("state").map(String::as_str),
                state,
                "{changes:?}"
            );
            assert_eq!(parameters["iss"], ISSUER, "{changes:?}");
            let (status, tokens) = gitea.redeem(http, &parameters["code"]).await;
            assert_eq!(status, 200, "{changes:?}: {tokens}");
            let nonce = (!changes.contains(&("nonce", ""))).then_some("n-0S6_WzA2Mj");
            check_id_token(&tokens, &keys, nonce);
        }
    }
}

/// Checks the claims that OpenID Connect Core demands in sections 2 and 3.1.3.7.
fn check_id_token(tokens: &Value, keys: &Value, nonce: Option<&str>) {
    let (header, claims) = verified(&tokens["id_token"], keys).expect("a published key");
    assert_eq!(header["typ"], "JWT");
    assert_eq!([&claims["iss"], &claims["aud"]], [ISSUER, "gitea"]);
    assert_eq!(claims["nonce"].as_str(), nonce, "{claims}");
    let [issued, expires, login] = ["iat", "exp", "auth_time"].map(|name| claims[name].as_u64());
    assert_eq!(expires, issued.map(|issued| issued + 3_600), "{claims}");
    assert!(login.is_some() && login <= issued, "{claims}");
    let access_token = tokens["access_token"].as_str().expect("an access token");
    let digest = digest(&SHA256, access_token.as_bytes());
    assert_eq!(
        claims["at_hash"],
        BASE64_URL_SAFE_NO_PAD.encode(&digest.as_ref()[..16])
    );
    let (header, access) = verified(&tokens["access_token"], keys).expect("a published key");
    assert_eq!(header["typ"], "at+jwt");
    assert_eq!(
        [&access["sub"], &access["client_id"]],
        [&claims["sub"], &claims["aud"]]
    );
    assert_eq!(
        [&tokens["token_type"], &tokens["expires_in"]],
        [&Value::from("Bearer"), &Value::from(600)]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_proves_its_identity_in_the_header_or_in_the_form() {
    let testbed = SsoTestbed::start().await;
    let (gitea, http) = (&testbed.gitea, testbed.http());
    let secret = gitea.secret.as_deref().expect("a secret");
    let mut browser = testbed.browser_of_ana().await;
    let login = basic(&format!("gitea:{secret}"));
    let in_form = [("client_id", "gitea"), ("client_secret", secret)];
    // An app with a client secret may omit PKCE. It may also omit the redirect URI if it has
    // registered only one.
    let short = [
        ("code_challenge", ""),
        ("code_challenge_method", ""),
        ("redirect_uri", ""),
    ];
    let short_redemption = [("code_verifier", ""), ("redirect_uri", "")];
    for (header, in_form) in [(login.as_str(), &[][..]), ("", &in_form)] {
        for (asked, redeemed) in [(&[][..], &[][..]), (&short, &short_redemption)] {
            let code = browser.open(&gitea.authorization(asked)).await.code();
            let form = gitea.redemption(&code, redeemed);
            let form = format!("{form}&{}", encoded(in_form));
            let headers = [("authorization", header)];
            let response = http.send("POST", "/oauth2/token", &headers, &form).await;
            assert_eq!(response.status(), 200, "{response:?}");
            assert_eq!(response.headers()[header::CACHE_CONTROL], "no-store");
            assert_eq!(response.headers()[header::CONTENT_TYPE], "application/json");
        }
    }
}
