//! Tests of `acr=mfa`: a factor that rests on the password alone does not give it, and a password
//! link confirms one.

use quorid_api::proto::{CreatePasswordLinkRequest, tokens_client::TokensClient};
use quorid_factors::TestAuthenticator;
use quorid_outbound::email::MailTlsMode;
use serde_json::{Value, json};

use super::{
    FACTORS, LOGIN, TestTotpApp, add_passkey, ana_with_totp, assert_logged_in, assert_page,
    enter_code, passkey_options,
    requirements::{enrol_and_continue, login_claims},
    second_page,
};
use crate::{
    console::email,
    sso::{
        apis::Apis,
        browser::{SsoTestBrowser, between},
        testbed::{ISSUER, SsoTestbed},
    },
    support::with_login,
};

pub(super) const MFA: (&str, &str) = ("acr_values", "mfa");
pub(super) const REFUSED: &str = "Gitea requires a confirmed MFA method";

fn link_request(username: &str) -> CreatePasswordLinkRequest {
    CreatePasswordLinkRequest {
        account: format!("accounts/login:{username}"),
        ..CreatePasswordLinkRequest::default()
    }
}

/// Returns the path of a password link that an admin has made.
pub(super) async fn link(testbed: &SsoTestbed, username: &str) -> String {
    let mut tokens = TokensClient::new(testbed.admin.clone());
    let link = tokens.create_password_link(link_request(username)).await;
    email::link(&link.expect("created").into_inner().url).to_owned()
}

/// Returns the claim `acr` of a login that does not ask for one.
async fn acr(testbed: &SsoTestbed, browser: &mut SsoTestBrowser) -> Value {
    let code = browser.open(&testbed.gitea.authorization(&[])).await.code();
    login_claims(testbed, &code).await[0].clone()
}

pub(super) async fn assert_no_step_up(testbed: &SsoTestbed, browser: &mut SsoTestBrowser) {
    assert_page(
        browser.open(&testbed.gitea.authorization(&[MFA])).await,
        403,
        REFUSED,
    );
    assert_eq!(acr(testbed, browser).await, "pwd");
}

#[tokio::test]
async fn the_password_alone_gives_no_step_up_however_factors_are_added() {
    let testbed = SsoTestbed::start().await;
    testbed.set("cli", "needs_second_factor", "true").await;
    let step_up = testbed.gitea.authorization(&[MFA, ("max_age", "0")]);
    let mut browser = testbed.browser();
    let page = assert_page(browser.log_in(&step_up, "ana").await, 403, REFUSED);
    assert!(
        page.contains("Ask your admin for a password reset link"),
        "{page}"
    );
    assert!(
        page.contains("error=unmet_authentication_requirements"),
        "{page}"
    );

    let (app, _) = TestTotpApp::add(&testbed, &mut browser, "/console/factors/totp").await;
    browser.open(&testbed.cli.authorization(&[])).await.code();
    assert_no_step_up(&testbed, &mut browser).await;
    assert_page(browser.open(FACTORS).await, 200, "Confirm your MFA method");

    for code in [&app.next_code(&testbed), &app.recovery_codes[0]] {
        let mut again = testbed.browser();
        let page = second_page(&mut again, &step_up).await;
        assert_page(enter_code(&mut again, &page, code).await, 403, REFUSED);
    }
    add_passkey(&mut browser, &mut TestAuthenticator::new([1; 32])).await;
    assert_no_step_up(&testbed, &mut browser).await;

    for button in ["Generate new recovery codes", "Remove", "Remove"] {
        let (_, page) = browser.open(FACTORS).await.page();
        assert_eq!(browser.press(&page, button, &[]).await.page().0, 200);
        assert_no_step_up(&testbed, &mut browser).await;
    }
}

#[tokio::test]
async fn a_passkey_that_the_password_has_added_does_not_meet_phr() {
    let testbed = SsoTestbed::start().await;
    let mut browser = testbed.browser();
    browser
        .log_in(&testbed.gitea.authorization(&[]), "ana")
        .await
        .code();
    add_passkey(&mut browser, &mut TestAuthenticator::new([1; 32])).await;
    testbed.set("gitea", "needs_second_factor", "true").await;
    assert_eq!(acr(&testbed, &mut browser).await, "mfa");

    let answer = browser
        .open(&testbed.gitea.authorization(&[("acr_values", "phr")]))
        .await;

    let answer = format!("{answer:?}");
    assert!(
        answer.contains("unmet_authentication_requirements"),
        "{answer}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_exchange_does_not_make_an_unconfirmed_factor_count_at_another_api() {
    let apis = Apis::start().await;
    apis.set("orders", "needs_second_factor", "true").await;
    let mut browser = apis.browser_of_ana().await;
    TestTotpApp::add(&apis, &mut browser, "/console/factors/totp").await;
    let received = apis
        .tokens(&apis.gitea, &mut browser, &[("scope", "openid read")])
        .await;
    assert_eq!(apis.claims(&received).await["acr"], "mfa");
    let exchanged = apis.exchange(&apis.orders, &received, &[]).await;
    assert_eq!(apis.claims(&exchanged).await["acr"], "pwd");
}

#[tokio::test]
async fn an_emailed_link_leads_through_the_enrolment_to_the_app() {
    let (server, mut emails) = email::with_email(MailTlsMode::Implicit).await;
    let testbed = SsoTestbed::with(vec![server]).await;
    let step_up = testbed.gitea.authorization(&[MFA, ("max_age", "0")]);
    let mut browser = testbed.browser();
    let page = assert_page(browser.log_in(&step_up, "ana").await, 403, REFUSED);

    let query = between(&page, "href=\"/console/forgotten", "\"").expect("a link");
    let (_, page) = browser
        .open(&format!("/console/forgotten{query}"))
        .await
        .page();
    browser
        .press(&page, "Send the link", &[("name", "ana")])
        .await;
    let emailed = email::next(&mut emails).await;
    assert!(emailed.contains(&format!("{ISSUER}/console/")), "{emailed}");
    let (_, page) = browser.use_link(email::link(&emailed)).await.page();
    let code = enrol_and_continue(&testbed, &mut browser, &page).await;

    assert_eq!(
        login_claims(&testbed, &code).await,
        json!(["mfa", ["pwd", "otp", "mfa"]])
    );
    // A replacement inherits the confirmation.
    browser.receipt = None;
    TestTotpApp::add(&testbed, &mut browser, "/console/factors/totp").await;
    assert_eq!(acr(&testbed, &mut browser).await, "mfa");
}

#[tokio::test]
async fn a_link_confirms_factors_only_together_with_one_of_them() {
    let (testbed, app, mut other) = ana_with_totp(SsoTestbed::start().await).await;
    let mut passkey = TestAuthenticator::new([1; 32]);
    add_passkey(&mut other, &mut passkey).await;
    let mut own = testbed.browser();
    let (_, second) = own.use_link(&link(&testbed, "ana").await).await.page();

    let (_, page) = other.open(LOGIN).await.page();
    let response = passkey.assert(ISSUER, &passkey_options(&page));
    assert_logged_in(
        other
            .press(&page, "Log in", &[("passkey", &response)])
            .await,
    );
    assert_no_step_up(&testbed, &mut other).await;

    assert_logged_in(enter_code(&mut own, &second, &app.recovery_codes[0]).await);
    own.open(&testbed.gitea.authorization(&[MFA])).await.code();
    assert_eq!(acr(&testbed, &mut own).await, "mfa");
}

#[tokio::test]
async fn a_link_of_the_account_itself_or_of_another_user_confirms_nothing() {
    let testbed = SsoTestbed::start().await;
    testbed.create_user("ben").await;
    let mut browser = testbed.browser();
    browser.use_link(&link(&testbed, "ben").await).await;
    assert!(browser.receipt.is_some());
    let mut tokens = TokensClient::new(testbed.servers[0].connect_without_certificate().await);
    let own = tokens
        .create_password_link(with_login("ana:sesame", link_request("ana")))
        .await;
    assert_logged_in(
        browser
            .use_link(email::link(&own.expect("created").into_inner().url))
            .await,
    );

    TestTotpApp::add(&testbed, &mut browser, "/console/factors/totp").await;

    assert_no_step_up(&testbed, &mut browser).await;
}
