//! Logins of devices without a browser (RFC 8628).

use quorid_api::proto::{Account, RaiseLevelRequest, UpdateAccountRequest};
use quorid_directory::{FeatureLevel, admin_api};
use quorid_runtime::access::AccessMode;
use quorid_server::config::ServerSettings;
use serde_json::Value;

use super::{
    apis::replacement,
    testbed::{ISSUER, SsoTestHttpClient, SsoTestbed, encoded},
};
use crate::support::{TestServer, accounts, cluster};

/// Adds the device flow to those of the app `cli`.
pub(super) async fn allow_devices(testbed: &SsoTestbed) {
    allow_devices_at(testbed, "cli").await;
}

async fn allow_devices_at(testbed: &SsoTestbed, app: &str) {
    let flows = ["authorization_code", "refresh_token", "device_code"];
    let request = UpdateAccountRequest {
        account: Some(Account {
            name: format!("accounts/login:{app}"),
            ..Account::default()
        }),
        edits: replacement("client_flow", &flows),
        ..UpdateAccountRequest::default()
    };
    accounts(&testbed.admin)
        .update_account(request)
        .await
        .expect("changed");
}

/// Asks for the codes of a login, as the app `cli` on a device.
async fn begin(testbed: &SsoTestbed) -> Value {
    let asked = testbed
        .http()
        .post_as(&testbed.cli, "/oauth2/device", "scope=openid+email");
    let (status, codes) = asked.await;
    assert_eq!(status, 200, "{codes}");
    codes
}

/// Asks for the tokens of a login, as the device does until it gets them.
async fn poll(testbed: &SsoTestbed, codes: &Value) -> Value {
    let form = encoded(&[
        ("grant_type", "urn:ietf:params:oauth:grant-type:device_code"),
        (
            "device_code",
            codes["device_code"].as_str().expect("a code"),
        ),
    ]);
    testbed
        .http()
        .post_as(&testbed.cli, "/oauth2/token", &form)
        .await
        .1
}

/// Opens the address that the device shows, as ana, and presses a button there.
async fn answer(testbed: &SsoTestbed, codes: &Value, button: &str) {
    let address = codes["verification_uri_complete"].as_str();
    let path = address.and_then(|address| address.strip_prefix(ISSUER));
    let mut browser = testbed.browser_of_ana().await;
    let (_, page) = browser.open(path.expect("an address")).await.page();
    for shown in ["Log in to cli on another device?", "127.0.0.1"] {
        assert!(page.contains(shown), "{shown} in {page}");
    }
    assert_eq!(browser.press(&page, button, &[]).await.page().0, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_device_gets_tokens_after_a_user_allows_it_and_not_after_its_code_is_used_up() {
    let testbed = SsoTestbed::start().await;
    allow_devices(&testbed).await;
    let codes = begin(&testbed).await;
    assert_eq!(
        poll(&testbed, &codes).await["error"],
        "authorization_pending"
    );
    assert_eq!(poll(&testbed, &codes).await["error"], "slow_down");
    answer(&testbed, &codes, "Log in").await;
    let tokens = poll(&testbed, &codes).await;
    let (_, user) = testbed.http().user_info(&tokens["access_token"]).await;
    assert_eq!(user["email"], "ana@example.org");

    testbed.pass_s(11);
    assert_eq!(poll(&testbed, &codes).await["error"], "expired_token");
    let renewed = testbed
        .cli
        .refresh(testbed.http(), &tokens["refresh_token"]);
    assert_eq!(renewed.await.0, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_device_gets_no_tokens_if_the_user_refuses_or_nobody_answers() {
    let testbed = SsoTestbed::start().await;
    allow_devices(&testbed).await;
    let (refused, forgotten) = (begin(&testbed).await, begin(&testbed).await);
    answer(&testbed, &refused, "Deny").await;
    assert_eq!(poll(&testbed, &refused).await["error"], "access_denied");
    testbed.pass_s(601);
    assert_eq!(poll(&testbed, &forgotten).await["error"], "expired_token");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_logs_in_for_a_device_at_a_server_without_the_web_console() {
    let without_console = |settings: &mut ServerSettings| settings.console = Some(false);
    let server = TestServer::start_changed(AccessMode::Closed, without_console).await;
    let testbed = SsoTestbed::with(vec![server]).await;
    allow_devices(&testbed).await;
    let codes = begin(&testbed).await;
    let path = format!(
        "/device?user_code={}",
        codes["user_code"].as_str().expect("a code")
    );
    let (_, page) = testbed.browser().log_in(&path, "ana").await.page();
    assert!(page.contains("Log in to cli on another device?"), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn guessed_user_codes_are_delayed_like_wrong_passwords() {
    let testbed = SsoTestbed::start().await;
    allow_devices(&testbed).await;
    let mut browser = testbed.browser_of_ana().await;
    let mut statuses = Vec::new();
    for last in "BCDFGHJKLM".chars() {
        let path = format!("/device?user_code=BCDF-GHJ{last}");
        statuses.push(browser.open(&path).await.page().0);
    }
    assert!(
        statuses.starts_with(&[404; 3]) && statuses.contains(&429),
        "{statuses:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_codes_of_a_device_stay_dead_after_a_rotation_and_a_revocation() {
    let testbed = SsoTestbed::start().await;
    allow_devices(&testbed).await;
    let (cli, http) = (&testbed.cli, testbed.http());
    let codes = begin(&testbed).await;
    answer(&testbed, &codes, "Log in").await;
    let first = poll(&testbed, &codes).await;
    let (status, second) = cli.refresh(http, &first["refresh_token"]).await;
    assert_eq!(status, 200, "{second}");
    assert_eq!(poll(&testbed, &codes).await["error"], "expired_token");

    let form = encoded(&[("token", second["refresh_token"].as_str().expect("a token"))]);
    http.post_as(cli, "/oauth2/revoke", &form).await;
    testbed.create_user("ben").await;
    let path = format!(
        "/device?user_code={}",
        codes["user_code"].as_str().expect("a code")
    );
    let (status, page) = testbed.browser().log_in(&path, "ben").await.page();
    assert_eq!(status, 404, "{page}");
    for tokens in [first, second] {
        assert_eq!(cli.refresh(http, &tokens["refresh_token"]).await.0, 400);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn after_an_upgrade_only_an_app_with_device_logins_keeps_the_flow() {
    let server = TestServer::start_at_level(FeatureLevel::OLDEST_SERVED).await;
    let mut testbed = SsoTestbed::with(vec![server]).await;
    let codes = begin(&testbed).await;
    answer(&testbed, &codes, "Log in").await;
    let tokens = poll(&testbed, &codes).await;
    let begin_at_gitea = async |testbed: &SsoTestbed| {
        let asked = testbed
            .http()
            .post_as(&testbed.gitea, "/oauth2/device", "scope=openid");
        asked.await
    };
    assert_eq!(begin_at_gitea(&testbed).await.0, 200);

    let server = testbed.servers.remove(0).upgraded().await;
    testbed.admin = server.connect_as_admin().await;
    let raised = cluster(&testbed.admin)
        .raise_level(RaiseLevelRequest::default())
        .await;
    raised.expect("raised");
    testbed.http = vec![SsoTestHttpClient(server.connect_http().await)];
    testbed.servers.push(server);

    assert_eq!(
        begin_at_gitea(&testbed).await.1["error"],
        "unauthorized_client"
    );
    begin(&testbed).await;
    let (status, refreshed) = testbed
        .cli
        .refresh(testbed.http(), &tokens["refresh_token"])
        .await;
    assert_eq!(status, 200, "{refreshed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_apps_that_do_not_authenticate_have_a_rate_limit() {
    let testbed = SsoTestbed::start().await;
    allow_devices(&testbed).await;
    allow_devices_at(&testbed, "gitea").await;
    for _ in 0..30 {
        begin(&testbed).await;
    }

    let http = testbed.http();
    let (_, public) = http
        .post_as(&testbed.cli, "/oauth2/device", "scope=openid")
        .await;
    assert_eq!(public["error"], "slow_down");
    let (status, confidential) = http
        .post_as(&testbed.gitea, "/oauth2/device", "scope=openid")
        .await;
    assert_eq!(status, 200, "{confidential}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_cannot_fill_in_the_code_of_a_public_app_for_the_admin_api() {
    let testbed = SsoTestbed::start().await;
    allow_devices(&testbed).await;
    testbed.set("cli", "calls_api", admin_api::NAME).await;
    let (_, codes) = testbed
        .http()
        .post_as(&testbed.cli, "/oauth2/device", "scope=admin%3Aread")
        .await;
    let code = codes["user_code"].as_str().expect("a code");
    let question = "Log in to cli on another device?";

    let mut browser = testbed.browser_of_ana().await;
    let link = format!("/device?user_code={code}");
    let (_, page) = browser.open(&link).await.page();
    assert!(!page.contains(question), "{page}");
    let typed = [("user_code", code)];
    let (_, page) = browser.press(&page, "Continue", &typed).await.page();
    assert!(page.contains(question), "{page}");
}
