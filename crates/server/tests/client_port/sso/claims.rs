//! Tests of the claims about a user in ID tokens and at the userinfo endpoint.

use std::collections::BTreeSet;

use http::header;
use serde_json::{Value, json};

use super::testbed::{SsoTestbed, document, encoded, verified};
use crate::permissions::privacy::set_visible_attributes;

/// Claims about the login, which every ID token has.
const OF_LOGIN: [&str; 12] = [
    "acr",
    "amr",
    "at_hash",
    "aud",
    "auth_time",
    "azp",
    "exp",
    "iat",
    "iss",
    "jti",
    "nonce",
    "sid",
];

#[tokio::test(flavor = "multi_thread")]
async fn the_id_token_and_userinfo_have_the_claims_of_the_granted_scopes() {
    let testbed = SsoTestbed::start().await;
    testbed.create_group("engineers", None, "ana").await;
    let mut browser = testbed.browser_of_ana().await;
    let (_, keys) = document(&testbed.http().get("/oauth2/jwks").await);
    let profile = "family_name given_name locale name preferred_username updated_at zoneinfo";
    for (scopes, expected) in [
        ("openid", ""),
        ("openid profile", profile),
        ("openid email", "email email_verified"),
        ("openid phone", "phone_number"),
        ("openid groups", "groups"),
        (
            "openid profile email phone groups",
            &*format!("{profile} email email_verified phone_number groups"),
        ),
    ] {
        let tokens = testbed
            .tokens(&testbed.gitea, &mut browser, &[("scope", scopes)])
            .await;
        assert_eq!(tokens["scope"], scopes);
        let (_, mut claims) = verified(&tokens["id_token"], &keys).expect("a published key");
        let (status, info) = testbed.http().user_info(&tokens["access_token"]).await;
        assert_eq!(status, 200, "{info}");
        let claims = claims.as_object_mut().expect("claims");
        for name in OF_LOGIN {
            claims
                .remove(name)
                .unwrap_or_else(|| panic!("no {name} in {claims:?}"));
        }
        assert_eq!(Some(&*claims), info.as_object(), "{scopes}");
        let names: BTreeSet<_> = claims.keys().map(String::as_str).collect();
        let expected = expected.split_whitespace().chain(["sub"]);
        assert_eq!(names, expected.collect(), "{scopes}");
        for (name, value) in [
            ("name", json!("Ana Lima")),
            ("preferred_username", json!("ana")),
            ("email", json!("ana@example.org")),
            ("email_verified", json!(true)),
            ("zoneinfo", json!("Europe/Lisbon")),
            ("groups", json!(["engineers"])),
        ] {
            assert!(
                claims.get(name).is_none_or(|actual| *actual == value),
                "{name} in {claims:?}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn userinfo_accepts_an_access_token_in_the_header_or_in_a_form_and_not_in_the_address() {
    let testbed = SsoTestbed::start().await;
    let http = testbed.http();
    let mut browser = testbed.browser_of_ana().await;
    let tokens = testbed.tokens(&testbed.gitea, &mut browser, &[]).await;
    let token = |name: &str| tokens[name].as_str().expect("a token").to_owned();
    let [good, id_token, refresh_token] = ["access_token", "id_token", "refresh_token"].map(token);
    let bearer = |token: &str| format!("Bearer {token}");
    let form = encoded(&[("access_token", &good)]);
    let in_address = format!("?{form}");
    let damaged = format!("{good}A");
    for (method, header, query, body, expected) in [
        ("GET", bearer(&good), "", "", (200, "")),
        ("POST", bearer(&good), "", "", (200, "")),
        ("POST", String::new(), "", &*form, (200, "")),
        (
            "GET",
            String::new(),
            &*in_address,
            "",
            (401, "invalid_token"),
        ),
        ("GET", String::new(), "", "", (401, "invalid_token")),
        ("POST", bearer(&good), "", &form, (400, "invalid_request")),
        ("GET", bearer(&damaged), "", "", (401, "invalid_token")),
        ("GET", bearer(&id_token), "", "", (401, "invalid_token")),
        (
            "GET",
            bearer(&refresh_token),
            "",
            "",
            (401, "invalid_token"),
        ),
    ] {
        let path = format!("/oauth2/userinfo{query}");
        let response = http
            .send(method, &path, &[("authorization", &header)], body)
            .await;
        let (status, info) = document(&response);
        let error = info["error"].as_str().unwrap_or_default();
        assert_eq!(
            (status, error),
            expected,
            "{method} {path} {header}: {info}"
        );
        let challenge = response.headers().get(header::WWW_AUTHENTICATE);
        assert_eq!(challenge.is_some(), status == 401, "{response:?}");
    }
    testbed.pass_s(601);
    let (status, expired) = http.user_info(&Value::from(good)).await;
    assert_eq!((status, &expired["error"]), (401, &json!("invalid_token")));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_claims_about_a_user_do_not_depend_on_what_others_see_of_it() {
    let testbed = SsoTestbed::start().await;
    testbed.create_group("engineers", None, "ana").await;
    let mut browser = testbed.browser_of_ana().await;
    let scopes = [("scope", "openid profile email phone groups")];
    let tokens = testbed.tokens(&testbed.gitea, &mut browser, &scopes).await;
    let mut answers = Vec::new();
    for setting in ["all", "none"] {
        set_visible_attributes(&testbed.admin, setting).await;
        answers.push(testbed.http().user_info(&tokens["access_token"]).await);
    }
    assert_eq!(answers[0], answers[1]);
    assert!(answers[1].1["phone_number"].is_string(), "{answers:?}");
    assert_eq!(answers[1].1["groups"], json!(["engineers"]));
}
