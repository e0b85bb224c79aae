//! Notices by which apps learn that a session has ended (OpenID Connect Back-Channel Logout 1.0).

use std::time::Duration;

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use quorid_api::proto::{
    Attribute, ChangeSsoRequest, ListTokensRequest, groups_client::GroupsClient,
    sso_client::SsoClient, tokens_client::TokensClient,
};
use quorid_directory::FeatureLevel;
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpListener,
    time::timeout,
};

use super::{
    browser::SsoTestBrowser,
    testbed::{ISSUER, SsoTestbed, document, encoded, verified},
};
use crate::permissions::{group, join};

/// Listens on a local port for back-channel logouts, and registers the port as an
/// app's logout URL.
pub(super) async fn listen(testbed: &SsoTestbed, app: &str) -> TcpListener {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let port = listener.local_addr().expect("an address").port();
    let address = format!("http://127.0.0.1:{port}/logout");
    testbed.set(app, "logout_notice_address", &address).await;
    listener
}

/// Receives a back-channel logout, and answers with this HTTP status. Returns the
/// logout token.
pub(super) async fn receive(listener: &TcpListener, status: &'static str) -> Value {
    receive_with(listener, |_| status).await
}

/// Receives a back-channel logout, and answers with the status that `status` chooses for its token.
async fn receive_with(listener: &TcpListener, status: impl Fn(&Value) -> &'static str) -> Value {
    let received = async {
        let (mut connection, _) = listener.accept().await.expect("a connection");
        let (mut request, mut length) = (String::new(), None);
        while length.is_none_or(|length| request.len() < length) {
            let mut part = [0; 4096];
            let read = connection.read(&mut part).await.expect("a request");
            assert!(read > 0, "incomplete: {request}");
            request += std::str::from_utf8(&part[..read]).expect("text");
            length = whole_length(&request);
        }
        assert!(
            request.starts_with("POST /logout HTTP/1.1\r\n"),
            "{request}"
        );
        let (_, token) = request
            .split_once("\r\n\r\nlogout_token=")
            .expect("a token");
        let token = json!(token);
        let status = status(&token);
        let answer = format!("HTTP/1.1 {status}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
        connection
            .write_all(answer.as_bytes())
            .await
            .expect("answered");
        token
    };
    let token = timeout(Duration::from_secs(30), received).await;
    token.expect("a notice")
}

/// Returns the length of an HTTP request including its body; `None` while its headers are
/// incomplete.
fn whole_length(request: &str) -> Option<usize> {
    let (header, _) = request.split_once("\r\n\r\n")?;
    let mut lines = header.lines().map(str::to_ascii_lowercase);
    let length = lines.find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    Some(header.len() + 4 + length.unwrap_or(0_usize))
}

#[tokio::test(flavor = "multi_thread")]
async fn each_app_of_a_session_is_told_of_its_end_although_another_one_hangs() {
    let testbed = SsoTestbed::start().await;
    let gitea = listen(&testbed, "gitea").await;
    // The logout URL of the app `cli` hangs, because the test never accepts its connections.
    let _hanging = listen(&testbed, "cli").await;
    let (_, keys) = document(&testbed.http().get("/oauth2/jwks").await);
    let mut browser = testbed.browser_of_ana().await;
    testbed.tokens(&testbed.cli, &mut browser, &[]).await;
    let tokens = testbed.tokens(&testbed.gitea, &mut browser, &[]).await;
    let hint = tokens["id_token"].as_str().expect("an ID token");
    let path = format!("/oauth2/logout?{}", encoded(&[("id_token_hint", hint)]));
    timeout(Duration::from_secs(4), browser.open(&path))
        .await
        .expect("the logout does not wait for the apps")
        .page();

    let refused = receive(&gitea, "503 Service Unavailable").await;
    let repeated = receive(&gitea, "200 OK").await;
    let (_, login) = verified(&tokens["id_token"], &keys).expect("a published key");
    for token in [refused, repeated] {
        let (header, claims) = verified(&token, &keys).expect("a published key");
        assert_eq!(header["typ"], "logout+jwt");
        assert_eq!([&claims["iss"], &claims["aud"]], [ISSUER, "gitea"]);
        assert_eq!(
            [&claims["sub"], &claims["sid"]],
            [&login["sub"], &login["sid"]]
        );
        let event = "http://schemas.openid.net/event/backchannel-logout";
        assert_eq!(claims["events"], json!({ event: {} }));
        assert!(
            claims["jti"].is_string() && claims["nonce"].is_null(),
            "{claims}"
        );
        assert!(claims["iat"].as_u64() < claims["exp"].as_u64(), "{claims}");
    }
}

/// The session that an ID token or a logout token names.
fn sid(token: &Value) -> String {
    let claims = token.as_str().and_then(|jwt| jwt.split('.').nth(1));
    let claims = BASE64_URL_SAFE_NO_PAD.decode(claims.expect("a JWT"));
    let claims: Value = serde_json::from_slice(&claims.expect("base64url")).expect("JSON");
    claims["sid"].as_str().expect("a session").to_owned()
}

/// The number of stored notices. A notice is stored until the test has answered it.
pub(super) fn pending(testbed: &SsoTestbed) -> usize {
    let service = testbed.servers[0].server.service();
    service
        .sso()
        .backchannel_logouts(None, 100)
        .expect("read")
        .len()
}

async fn confirm_logout(browser: &mut SsoTestBrowser) {
    let (_, page) = browser.open("/oauth2/logout").await.page();
    browser.press(&page, "Log out", &[]).await.page();
}

/// Answers notices until one names the session of these tokens.
pub(super) async fn wait_for_notice(listener: &TcpListener, tokens: &Value) {
    while sid(&receive(listener, "200 OK").await) != sid(&tokens["id_token"]) {}
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_is_told_of_a_session_that_has_timed_out() {
    let testbed = SsoTestbed::start().await;
    let gitea = listen(&testbed, "gitea").await;
    testbed.create_user("ben").await;
    for then in ["login", "ben", "lifetime", "logout", "console", "disable"] {
        let mut browser = testbed.browser_of_ana().await;
        let tokens = testbed.tokens(&testbed.gitea, &mut browser, &[]).await;
        let (_, page) = browser.open("/console/apps").await.page();
        testbed.pass_s(3_700);
        match then {
            "lifetime" => testbed.pass_s(11 * 3_600),
            "login" => {
                testbed.browser_of_ana().await;
                browser
                    .log_in(&testbed.cli.authorization(&[]), "ana")
                    .await
                    .code();
                assert_eq!(pending(&testbed), 0, "she may be at work in the app");
                let renewed = testbed
                    .gitea
                    .refresh(testbed.http(), &tokens["refresh_token"]);
                assert_eq!(renewed.await.0, 400);
                confirm_logout(&mut browser).await;
            }
            "ben" => drop(browser.log_in(&testbed.cli.authorization(&[]), "ben").await),
            "logout" => confirm_logout(&mut browser).await,
            "console" => drop(browser.press(&page, "Log out", &[]).await),
            _ => testbed.set("ana", "disabled", "true").await,
        }
        wait_for_notice(&gitea, &tokens).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn apps_of_an_earlier_session_stay_listed_for_the_receipt_of_disable() {
    let testbed = SsoTestbed::start().await;
    let mut browser = testbed.browser_of_ana().await;
    testbed.tokens(&testbed.gitea, &mut browser, &[]).await;
    testbed.pass_s(13 * 3_600);
    let mut browser = testbed.browser_of_ana().await;
    testbed.tokens(&testbed.cli, &mut browser, &[]).await;
    for (purpose, app) in [("grant", "cli"), ("ended_grant", "gitea")] {
        let request = ListTokensRequest {
            purpose: purpose.to_owned(),
            ..ListTokensRequest::default()
        };
        let mut client = TokensClient::new(testbed.admin.clone());
        let listed = client
            .list_tokens(request)
            .await
            .expect("listed")
            .into_inner()
            .tokens;
        let listed: Vec<_> = listed
            .iter()
            .map(|token| [token.purpose.as_str(), &token.label])
            .collect();
        assert_eq!(listed, [[purpose, app]]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_is_told_of_a_lost_group_and_an_expired_account_and_its_tokens_stay_dead() {
    let testbed = SsoTestbed::start().await;
    let (app, http) = (&testbed.gitea, testbed.http());
    let gitea = listen(&testbed, "gitea").await;
    let mut groups = GroupsClient::new(testbed.admin.clone());
    let mut staff = group("staff", None);
    staff
        .group
        .as_mut()
        .expect("a group")
        .attributes
        .push(Attribute {
            name: "opens_app".to_owned(),
            values: vec!["gitea".to_owned()],
        });
    groups.create_group(staff).await.expect("created");
    groups
        .change_members(join("staff", "ana"))
        .await
        .expect("joined");
    let offline = [("scope", "openid offline_access")];

    let mut browser = testbed.browser_of_ana().await;
    let tokens = testbed.tokens(app, &mut browser, &offline).await;
    let other = testbed.tokens(&testbed.cli, &mut browser, &[]).await;
    let mut leave = join("staff", "ana");
    leave.remove = std::mem::take(&mut leave.add);
    groups.change_members(leave).await.expect("left");
    wait_for_notice(&gitea, &tokens).await;
    groups
        .change_members(join("staff", "ana"))
        .await
        .expect("joined");
    assert_eq!(app.refresh(http, &tokens["refresh_token"]).await.0, 400);
    assert_eq!(http.user_info(&other["access_token"]).await.0, 200);

    let tokens = testbed
        .tokens(app, &mut testbed.browser_of_ana().await, &offline)
        .await;
    let now_s = testbed.servers[0].server.service().time().0 / 1_000;
    let seconds = i64::try_from(now_s + 600).expect("a time");
    let soon = prost_types::Timestamp { seconds, nanos: 0 };
    testbed.set("ana", "expires", &soon.to_string()).await;
    testbed.pass_s(601);
    wait_for_notice(&gitea, &tokens).await;
    testbed.set("ana", "expires", "2999-01-01T00:00:00Z").await;
    assert_eq!(app.refresh(http, &tokens["refresh_token"]).await.0, 400);
}

#[tokio::test(flavor = "multi_thread")]
async fn new_keys_end_all_sessions_and_refresh_tokens_and_apps_are_told() {
    let testbed = SsoTestbed::start().await;
    let (app, http) = (&testbed.gitea, testbed.http());
    let gitea = listen(&testbed, "gitea").await;
    let mut browser = testbed.browser_of_ana().await;
    let online = testbed.tokens(app, &mut browser, &[]).await;
    let offline = testbed
        .tokens(app, &mut browser, &[("scope", "openid offline_access")])
        .await;
    let rekey = ChangeSsoRequest {
        renew_keys: true,
        ..ChangeSsoRequest::default()
    };
    let mut sso = SsoClient::new(testbed.admin.clone());
    sso.change_sso(rekey).await.expect("replaced");

    for tokens in [&online, &offline] {
        assert_eq!(app.refresh(http, &tokens["refresh_token"]).await.0, 400);
    }
    let silent = app.authorization(&[("prompt", "none")]);
    assert_eq!(browser.open(&silent).await.error(), "login_required");
    let later = testbed
        .tokens(app, &mut testbed.browser_of_ana().await, &[])
        .await;
    // The app still has the former keys in its cache.
    receive(&gitea, "400 Bad Request").await;
    wait_for_notice(&gitea, &online).await;
    assert_eq!(app.refresh(http, &later["refresh_token"]).await.0, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_that_revokes_its_token_is_told_only_when_the_session_ends() {
    let testbed = SsoTestbed::start().await;
    let gitea = listen(&testbed, "gitea").await;
    let mut browser = testbed.browser_of_ana().await;
    let tokens = testbed.tokens(&testbed.gitea, &mut browser, &[]).await;
    let form = encoded(&[("token", tokens["refresh_token"].as_str().expect("a token"))]);
    testbed
        .http()
        .post_as(&testbed.gitea, "/oauth2/revoke", &form)
        .await;
    assert_eq!(
        testbed.http().user_info(&tokens["access_token"]).await.0,
        401
    );
    assert_eq!(pending(&testbed), 0);
    confirm_logout(&mut browser).await;
    wait_for_notice(&gitea, &tokens).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_notice_that_an_app_always_refuses_does_not_hold_up_its_others() {
    let testbed = SsoTestbed::start().await;
    let gitea = listen(&testbed, "gitea").await;
    let mut logins = Vec::new();
    for _ in 0..2 {
        let mut browser = testbed.browser_of_ana().await;
        logins.push(testbed.tokens(&testbed.gitea, &mut browser, &[]).await["id_token"].take());
    }
    logins.sort_by_key(sid);
    let log_out = async |hint: &Value| {
        let hint = hint.as_str().expect("an ID token");
        testbed
            .http()
            .get(&format!("/oauth2/logout?id_token_hint={hint}"))
            .await;
    };
    let status = |token: &Value| {
        if sid(token) == sid(&logins[0]) {
            "500 Internal Server Error"
        } else {
            "200 OK"
        }
    };
    log_out(&logins[0]).await;
    receive_with(&gitea, status).await;
    log_out(&logins[1]).await;
    let other = async { while sid(&receive_with(&gitea, status).await) != sid(&logins[1]) {} };
    timeout(Duration::from_secs(60), other)
        .await
        .expect("the other notice");
}

#[tokio::test(flavor = "multi_thread")]
async fn logins_from_before_level_14_stay_and_their_session_gets_its_deadline() {
    let server = crate::support::TestServer::start_at_level(FeatureLevel(13)).await;
    let mut testbed = SsoTestbed::with(vec![server]).await;
    let gitea = listen(&testbed, "gitea").await;
    let tokens = testbed
        .tokens(&testbed.gitea, &mut testbed.browser_of_ana().await, &[])
        .await;
    let server = testbed.servers.remove(0).upgraded().await;
    testbed.admin = server.connect_as_admin().await;
    testbed.http[0].0 = server.connect_http().await;
    testbed.servers.push(server);

    // The notice of this change shows that the leader's pass after the new level is over.
    let cli = listen(&testbed, "cli").await;
    let later = testbed
        .tokens(&testbed.cli, &mut testbed.browser_of_ana().await, &[])
        .await;
    testbed.set("cli", "disabled", "true").await;
    wait_for_notice(&cli, &later).await;
    assert_eq!(
        testbed.http().user_info(&tokens["access_token"]).await.0,
        200
    );

    testbed.pass_s(13 * 3_600);
    wait_for_notice(&gitea, &tokens).await;
}
