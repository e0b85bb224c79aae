//! Tests of refresh tokens: renewal, revocation and introspection.

use serde_json::{Value, json};

use super::testbed::{SsoTestbed, document, encoded, verified};

#[tokio::test(flavor = "multi_thread")]
async fn an_app_with_a_client_secret_keeps_its_refresh_token() {
    let testbed = SsoTestbed::start().await;
    let (gitea, http) = (&testbed.gitea, testbed.http());
    let mut browser = testbed.browser_of_ana().await;
    let first = testbed.tokens(gitea, &mut browser, &[]).await;
    let (_, keys) = document(&http.get("/oauth2/jwks").await);
    let claims = |tokens: &Value| {
        verified(&tokens["id_token"], &keys)
            .expect("a published key")
            .1
    };
    for _ in 0..2 {
        testbed.pass_s(5);
        let (status, next) = gitea.refresh(http, &first["refresh_token"]).await;
        assert_eq!(status, 200, "{next}");
        assert_eq!(next["refresh_token"], first["refresh_token"]);
        assert_ne!(next["access_token"], first["access_token"]);
        // A refreshed ID token must keep these claims of the original one (OpenID Connect Core,
        // section 12.2).
        let (old, new) = (claims(&first), claims(&next));
        for name in ["iss", "sub", "aud", "azp", "auth_time"] {
            assert_eq!(old[name], new[name], "{name}");
        }
        assert!(new["iat"].as_u64() > old["iat"].as_u64(), "{new}");
        assert_eq!(new["nonce"], Value::Null);
    }

    let token = first["refresh_token"].as_str().expect("a token");
    for (scope, expected) in [
        ("openid", (200, None)),
        ("email openid", (200, None)),
        ("openid phone", (400, Some("invalid_scope"))),
        ("unknown", (400, Some("invalid_scope"))),
    ] {
        let form = [
            ("grant_type", "refresh_token"),
            ("refresh_token", token),
            ("scope", scope),
        ];
        let (status, answer) = http.post_as(gitea, "/oauth2/token", &encoded(&form)).await;
        assert_eq!(
            (status, answer["error"].as_str()),
            expected,
            "{scope}: {answer}"
        );
    }
    let (status, refused) = testbed.cli.refresh(http, &first["refresh_token"]).await;
    assert_eq!(
        (status, &refused["error"]),
        (400, &json!("invalid_grant")),
        "another app"
    );
    assert_eq!(gitea.refresh(http, &first["refresh_token"]).await.0, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_public_app_gets_a_new_refresh_token_and_an_old_one_ends_its_access() {
    let testbed = SsoTestbed::start().await;
    let (cli, http) = (&testbed.cli, testbed.http());
    let mut browser = testbed.browser_of_ana().await;
    let mut tokens = vec![testbed.tokens(cli, &mut browser, &[]).await];
    for _ in 0..3 {
        let last = &tokens[tokens.len() - 1]["refresh_token"];
        let (status, next) = cli.refresh(http, last).await;
        assert_eq!(status, 200, "{next}");
        let (status, again) = cli.refresh(http, last).await;
        assert_eq!(
            (status, &again["refresh_token"]),
            (200, &next["refresh_token"]),
            "a retry"
        );
        assert!(
            tokens
                .iter()
                .all(|token| token["refresh_token"] != next["refresh_token"])
        );
        tokens.push(next);
    }
    assert_eq!(http.user_info(&tokens[3]["access_token"]).await.0, 200);
    for old in [1, 3] {
        let (status, refused) = cli.refresh(http, &tokens[old]["refresh_token"]).await;
        assert_eq!(
            (status, &refused["error"]),
            (400, &json!("invalid_grant")),
            "token {old}"
        );
        assert_eq!(http.user_info(&tokens[3]["access_token"]).await.0, 401);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_can_give_up_its_access_with_any_token_that_it_has() {
    let testbed = SsoTestbed::start().await;
    let (cli, gitea, http) = (&testbed.cli, &testbed.gitea, testbed.http());
    let mut browser = testbed.browser_of_ana().await;
    for name in ["access_token", "refresh_token", "previous"] {
        let first = testbed.tokens(cli, &mut browser, &[]).await;
        let (_, last) = cli.refresh(http, &first["refresh_token"]).await;
        let token = match name {
            "previous" => &first["refresh_token"],
            name => &last[name],
        };
        let form = encoded(&[("token", token.as_str().expect("a token"))]);
        assert_eq!(
            http.post_as(gitea, "/oauth2/revoke", &form).await.0,
            400,
            "not its token"
        );
        assert_eq!(http.user_info(&last["access_token"]).await.0, 200, "{name}");
        for _ in 0..2 {
            assert_eq!(
                http.post_as(cli, "/oauth2/revoke", &form).await.0,
                200,
                "{name}"
            );
        }
        assert_eq!(http.user_info(&last["access_token"]).await.0, 401, "{name}");
        assert_eq!(
            cli.refresh(http, &last["refresh_token"]).await.0,
            400,
            "{name}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_can_ask_whether_its_tokens_are_active() {
    let testbed = SsoTestbed::start().await;
    let (gitea, http) = (&testbed.gitea, testbed.http());
    let mut browser = testbed.browser_of_ana().await;
    let own = testbed.tokens(gitea, &mut browser, &[]).await;
    let foreign = testbed.tokens(&testbed.cli, &mut browser, &[]).await;
    let active = async |token: &Value| {
        let form = encoded(&[("token", token.as_str().expect("a token"))]);
        let (status, answer) = http.post_as(gitea, "/oauth2/introspect", &form).await;
        assert_eq!(status, 200, "{answer}");
        answer
    };
    for (tokens, expected) in [(&own, true), (&foreign, false)] {
        for name in ["access_token", "refresh_token"] {
            let answer = active(&tokens[name]).await;
            assert_eq!(answer["active"], expected, "{name}: {answer}");
            assert_eq!(answer["username"] == "ana", expected, "{name}: {answer}");
        }
    }
    assert_eq!(active(&json!("unknown")).await, json!({ "active": false }));
    testbed.set("ana", "disabled", "true").await;
    for name in ["access_token", "refresh_token"] {
        assert_eq!(
            active(&own[name]).await,
            json!({ "active": false }),
            "{name}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replaced_refresh_token_ends_the_access_once_it_is_too_late_for_a_retry() {
    let testbed = SsoTestbed::start().await;
    let (cli, http) = (&testbed.cli, testbed.http());
    let first = testbed
        .tokens(cli, &mut testbed.browser_of_ana().await, &[])
        .await;
    let token = first["refresh_token"].as_str().expect("a token");
    let wider = format!("grant_type=refresh_token&refresh_token={token}&scope=phone");
    assert_eq!(
        http.post_as(cli, "/oauth2/token", &wider).await.1["error"],
        "invalid_scope"
    );
    testbed.pass_s(11);
    let (status, second) = cli.refresh(http, &first["refresh_token"]).await;
    assert_eq!(status, 200, "a refused request does not use up the token");
    testbed.pass_s(11);
    for tokens in [&first, &second] {
        assert_eq!(
            cli.refresh(http, &tokens["refresh_token"]).await.1["error"],
            "invalid_grant"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn logins_to_one_app_evict_neither_another_app_nor_offline_access() {
    let testbed = SsoTestbed::start().await;
    let (cli, gitea, http) = (&testbed.cli, &testbed.gitea, testbed.http());
    let mut browser = testbed.browser_of_ana().await;
    let other = testbed.tokens(gitea, &mut browser, &[]).await;
    let offline = testbed
        .tokens(cli, &mut browser, &[("scope", "openid offline_access")])
        .await;
    let oldest = testbed.tokens(cli, &mut browser, &[]).await;
    testbed.pass_s(1);
    for _ in 0..64 {
        testbed.tokens(cli, &mut browser, &[]).await;
    }
    for (app, tokens, status) in [(cli, oldest, 400), (cli, offline, 200), (gitea, other, 200)] {
        assert_eq!(app.refresh(http, &tokens["refresh_token"]).await.0, status);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn scripts_may_send_their_own_headers_and_read_why_a_token_is_refused() {
    let testbed = SsoTestbed::start().await;
    let preflight = testbed
        .http()
        .send("OPTIONS", "/oauth2/token", &[], "")
        .await;
    assert_eq!(
        preflight.headers()["access-control-allow-headers"],
        "authorization, content-type, *"
    );
    let refused = testbed.http().get("/oauth2/userinfo").await;
    assert_eq!(
        refused.headers()["access-control-expose-headers"],
        "www-authenticate, retry-after"
    );
}
