//! Tests of invalid single sign-on requests. Each must get the error that the specification names,
//! and have no effect.

use http::header;
use quorid_directory::{TokenId, TokenSecret};
use serde_json::json;

use super::testbed::{CALLBACK, SsoTestAppCredentials, SsoTestbed, VERIFIER, encoded};

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_app_or_address_gets_a_page_that_tells_admins_what_to_change() {
    let testbed = SsoTestbed::start().await;
    testbed
        .create_group("operators", Some("operator"), "ana")
        .await;
    testbed.create_user("ben").await;
    let (mut ana, mut ben) = (testbed.browser_of_ana().await, testbed.browser());
    ben.log_in(&testbed.gitea.authorization(&[]), "ben")
        .await
        .code();
    for (sent, difference) in [
        ("https://git.example.org/callback/", "a trailing slash"),
        (
            "https://git.example.org:8443/callback",
            "port 8443, but no port is registered",
        ),
        (
            "https://git.example.org/Callback",
            "The URIs differ only in case",
        ),
        ("http://git.example.org/callback", "The app sent http://"),
        (
            "https://git.example.org.evil.example/callback",
            "the host git.example.org.evil.example",
        ),
    ] {
        let path = testbed.gitea.authorization(&[("redirect_uri", sent)]);
        let (status, page) = ben.open(&path).await.page();
        assert_eq!(status, 400, "{sent}");
        assert!(
            page.contains(sent) && !page.contains(&format!("{CALLBACK}<")),
            "{page}"
        );
        let (status, page) = ana.open(&path).await.page();
        assert_eq!(status, 400, "{sent}");
        for text in [
            CALLBACK,
            difference,
            &format!("quorid service modify gitea --add redirect_uri={sent}"),
        ] {
            assert!(page.contains(text), "{text} in {page}");
        }
    }
    let long = format!("{CALLBACK}?{}", "a".repeat(3_000));
    for (changes, text) in [
        (
            &[("client_id", "unknown")][..],
            "app has the client id “unknown”",
        ),
        (&[("client_id", "ana")], "app has the client id “ana”"),
        (&[("client_id", "")], "request has no client_id"),
        (
            &[("client_id", "gitea"), ("client_id", "gitea")],
            "client_id more than once",
        ),
        (
            &[("redirect_uri", CALLBACK), ("redirect_uri", CALLBACK)],
            "redirect_uri more than once",
        ),
        (
            &[("redirect_uri", &*long)],
            "redirect_uri is longer than 2048 bytes",
        ),
    ] {
        let (status, page) = ana.open(&testbed.gitea.authorization(changes)).await.page();
        assert_eq!(status, 400, "{changes:?}");
        assert!(page.contains(text), "{text} in {page}");
    }
    testbed.set("gitea", "disabled", "true").await;
    let (status, page) = ana.open(&testbed.gitea.authorization(&[])).await.page();
    assert!(
        status == 400 && page.contains("app has the client id"),
        "{page}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn other_faults_of_an_authorization_request_are_errors_for_the_app() {
    let testbed = SsoTestbed::start().await;
    let mut browser = testbed.browser_of_ana().await;
    let long = "a".repeat(5_000);
    let plain = ("code_challenge_method", "plain");
    for (changes, expected) in [
        (&[("scope", "")][..], "invalid_scope"),
        (&[("scope", "read:org")], "invalid_scope"),
        (&[("response_type", "")], "invalid_request"),
        (&[("response_type", "token")], "unsupported_response_type"),
        (&[("nonce", "1"), ("nonce", "2")], "invalid_request"),
        (&[("state", &*long)], "invalid_request"),
        (&[("nonce", &*long)], "invalid_request"),
        (&[("request", "e30.e30.")], "request_not_supported"),
        (
            &[("request_uri", "https://git.example.org/r")],
            "request_uri_not_supported",
        ),
        (&[plain], "invalid_request"),
        (&[("prompt", "none login")], "invalid_request"),
        (&[("max_age", "soon")], "invalid_request"),
    ] {
        for app in [&testbed.gitea, &testbed.cli] {
            let parameters = browser.open(&app.authorization(changes)).await.app();
            assert_eq!(parameters["error"], expected, "{changes:?}: {parameters:?}");
            let state = parameters.get("state").map(String::as_str);
            assert_eq!(
                state,
                (changes[0].0 != "state").then_some("s&1"),
                "{changes:?}"
            );
        }
    }
    let without = testbed.cli.authorization(&[("code_challenge", "")]);
    assert_eq!(browser.open(&without).await.error(), "invalid_request");
    let (status, page) = browser.open("/oauth2/resume?request=damaged").await.page();
    assert!(
        status == 400 && page.contains("The login has expired"),
        "{page}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_token_request_leaves_the_code_as_it_was() {
    let testbed = SsoTestbed::start().await;
    let (gitea, http) = (&testbed.gitea, testbed.http());
    let mut browser = testbed.browser_of_ana().await;
    let code = browser.open(&gitea.authorization(&[])).await.code();
    let app = |client_id, secret: Option<&str>| SsoTestAppCredentials {
        client_id,
        secret: secret.map(str::to_owned),
    };
    let secret = gitea.secret.as_deref().expect("a secret");
    let wrong = secret.replace(&secret[secret.len() - 9..], "AAAAAAAAA");
    let long = "a".repeat(40_000);
    let with_slash = format!("{CALLBACK}/");
    let other_verifier = VERIFIER.replace('d', "e");
    let unknown_client = (401, "invalid_client");
    let invalid = (400, "invalid_request");
    let invalid_grant = (400, "invalid_grant");
    for (app, changes, expected) in [
        (app("unknown", Some(secret)), &[][..], unknown_client),
        (app("cli", None), &[("client_id", "unknown")], invalid),
        (app("gitea", Some(&wrong)), &[], unknown_client),
        (app("gitea", Some("sesame")), &[], unknown_client),
        (app("gitea", None), &[], unknown_client),
        (gitea.clone(), &[("client_secret", secret)], invalid),
        (gitea.clone(), &[("client_id", "cli")], invalid),
        (testbed.cli.clone(), &[], invalid_grant),
        (gitea.clone(), &[("grant_type", "")], invalid),
        (
            gitea.clone(),
            &[("grant_type", "password")],
            (400, "unsupported_grant_type"),
        ),
        (gitea.clone(), &[("code", "")], invalid),
        (
            gitea.clone(),
            &[("code", &*code), ("code", &*code)],
            invalid,
        ),
        (gitea.clone(), &[("code", &*long)], invalid),
        (gitea.clone(), &[("code", "damaged")], invalid_grant),
        (gitea.clone(), &[("redirect_uri", "")], invalid_grant),
        (
            gitea.clone(),
            &[("redirect_uri", &*with_slash)],
            invalid_grant,
        ),
        (gitea.clone(), &[("code_verifier", "")], invalid_grant),
        (
            gitea.clone(),
            &[("code_verifier", &*other_verifier)],
            invalid_grant,
        ),
    ] {
        let form = app.redemption(&code, changes);
        let (status, refused) = http.post_as(&app, "/oauth2/token", &form).await;
        let error = refused["error"].as_str().unwrap_or_default();
        assert_eq!(
            (status, error),
            expected,
            "{} {changes:?}: {refused}",
            app.client_id
        );
    }
    let huge = http
        .send("POST", "/oauth2/token", &[], &"a".repeat(70_000))
        .await;
    assert_eq!(huge.status(), 413);
    let by_get = http.get("/oauth2/token").await;
    assert_eq!(
        (by_get.status().as_u16(), &by_get.headers()[header::ALLOW]),
        (405, &"POST".parse().expect("ASCII"))
    );
    let form = encoded(&[
        ("client_id", "unknown"),
        ("grant_type", "refresh_token"),
        ("refresh_token", "x"),
    ]);
    let refused = http.send("POST", "/oauth2/token", &[], &form).await;
    assert_eq!(refused.status(), 401);
    assert!(
        refused.headers().contains_key(header::WWW_AUTHENTICATE),
        "{refused:?}"
    );

    assert_eq!(gitea.redeem(http, &code).await.0, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_code_can_be_redeemed_again_for_seconds_and_a_later_attempt_ends_the_access() {
    let testbed = SsoTestbed::start().await;
    testbed.servers[0].clock.stop();
    let (gitea, http) = (&testbed.gitea, testbed.http());
    let mut browser = testbed.browser_of_ana().await;
    let code = browser.open(&gitea.authorization(&[])).await.code();
    let (_, tokens) = gitea.redeem(http, &code).await;
    testbed.pass_s(5);
    let (status, again) = gitea.redeem(http, &code).await;
    assert_eq!(
        (status, &again["refresh_token"]),
        (200, &tokens["refresh_token"])
    );
    assert_eq!(http.user_info(&tokens["access_token"]).await.0, 200);
    testbed.pass_s(10);
    let (status, refused) = gitea.redeem(http, &code).await;
    assert_eq!((status, &refused["error"]), (400, &json!("invalid_grant")));
    assert_eq!(http.user_info(&tokens["access_token"]).await.0, 401);
    assert_eq!(gitea.refresh(http, &tokens["refresh_token"]).await.0, 400);
    assert_eq!(gitea.redeem(http, &code).await.0, 400);

    let code = browser.open(&gitea.authorization(&[])).await.code();
    testbed.pass_s(61);
    let (status, expired) = gitea.redeem(http, &code).await;
    assert_eq!((status, &expired["error"]), (400, &json!("invalid_grant")));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_client_secret_counts_as_a_failed_login_and_has_an_audit_line() {
    let testbed = SsoTestbed::start().await;
    let id = TokenId::from_bytes([1; 8]);
    let mut app = testbed.gitea.clone();
    app.secret = Some(TokenSecret::new([2; 32]).text(id).to_string());
    let (status, answer) = app.redeem(testbed.http(), "code").await;
    assert_eq!((status, &answer["error"]), (401, &"invalid_client".into()));

    let server = &testbed.servers[0];
    assert_eq!(server.server.service().passwords().failed_logins().wrong, 1);
    let lines = server
        .audit()
        .until(|line| line["token"] == id.to_string())
        .await;
    assert_eq!(lines.last().expect("a line")["outcome"], "refused");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_to_a_grpc_method_gets_an_http_error_unless_it_is_grpc() {
    let testbed = SsoTestbed::start().await;
    let method = "/quorid.v1.Tokens/RevokeTokens";
    for (verb, path, kind, status) in [
        ("POST", method, "application/json", 415),
        ("GET", method, "", 415),
        ("POST", "/nothing", "application/json", 404),
    ] {
        let headers = [("content-type", kind)];
        let response = testbed.http().send(verb, path, &headers, "").await;
        assert_eq!(response.status(), status, "{verb} {path}");
    }
}
