//! Tests of the link with which a user of an LDAP source confirms an MFA method. The user logs in
//! with a passkey, so the source is never contacted.

use quorid_api::proto::{
    LdapSourceSettings, SetSourceRequest, SourceSettings, sources_client::SourcesClient,
};
use quorid_factors::TestAuthenticator;
use quorid_outbound::email::MailTlsMode;

use super::{
    LOGIN, add_passkey, assert_logged_in, assert_page, passkey_options,
    requirements::login_claims,
    step_up::{MFA, REFUSED, assert_no_step_up, link},
};
use crate::{
    console::email,
    sso::{
        browser::{SsoTestBrowser, TestBrowserRedirectEnd, between},
        testbed::{ISSUER, SsoTestbed},
    },
};

const HINT: &str = "reset it there or ask your admin";

/// Gives ana an unconfirmed passkey, and links her to a source.
async fn adopt_ana(testbed: &SsoTestbed) -> TestAuthenticator {
    let mut passkey = TestAuthenticator::new([1; 32]);
    add_passkey(&mut testbed.browser_of_ana().await, &mut passkey).await;
    let settings = SourceSettings {
        name: "corp".to_owned(),
        paused: true,
        ldap: Some(LdapSourceSettings {
            urls: vec!["ldaps://127.0.0.1:1".to_owned()],
            ..LdapSourceSettings::default()
        }),
        ..SourceSettings::default()
    };
    let request = SetSourceRequest {
        settings: Some(settings),
        skip_test: true,
        ..SetSourceRequest::default()
    };
    let mut sources = SourcesClient::new(testbed.admin.clone());
    sources.set_source(request).await.expect("stored");
    testbed.set("ana", "password_source", "corp:1").await;
    passkey
}

async fn log_in(
    browser: &mut SsoTestBrowser,
    page: &str,
    passkey: &mut TestAuthenticator,
) -> TestBrowserRedirectEnd {
    let response = passkey.assert(ISSUER, &passkey_options(page));
    browser
        .press(page, "Log in", &[("passkey", &response)])
        .await
}

#[tokio::test]
async fn an_admins_link_confirms_a_method_once_and_only_in_its_browser() {
    let testbed = SsoTestbed::start().await;
    let mut passkey = adopt_ana(&testbed).await;
    let step_up = testbed.gitea.authorization(&[MFA]);
    let link = link(&testbed, "ana").await;
    let mut own = testbed.browser();
    let page = assert_page(own.open(&link).await, 200, "does not change your password");
    assert!(own.receipt.is_none(), "mail scanners open links too");
    assert_page(own.press(&page, "Continue", &[]).await, 200, "Log in");
    assert!(own.cookie.is_none(), "the link is no login");

    let mut other = testbed.browser();
    assert_page(
        other.press(&page, "Continue", &[]).await,
        410,
        "no longer valid",
    );
    let (_, page) = other.open(LOGIN).await.page();
    assert_logged_in(log_in(&mut other, &page, &mut passkey).await);
    assert_no_step_up(&testbed, &mut other).await;
    let page = assert_page(
        other.open(&step_up).await,
        403,
        "Ask your admin for an MFA confirmation link",
    );
    assert!(!page.contains("set a password"), "{page}");

    let (_, page) = own.open(LOGIN).await.page();
    assert_logged_in(log_in(&mut own, &page, &mut passkey).await);
    let code = own.open(&step_up).await.code();
    assert_eq!(login_claims(&testbed, &code).await[0], "mfa");
}

#[tokio::test]
async fn an_emailed_link_says_where_the_password_is_reset_and_leads_to_the_app() {
    let (server, mut emails) = email::with_email(MailTlsMode::Implicit).await;
    let testbed = SsoTestbed::with(vec![server]).await;
    let mut browser = testbed.browser();
    let (_, page) = browser.open("/console/forgotten").await.page();
    assert!(!page.contains(HINT), "the site has no source yet");
    let mut passkey = adopt_ana(&testbed).await;
    let (_, page) = browser
        .open(&testbed.gitea.authorization(&[MFA]))
        .await
        .page();
    let page = assert_page(
        log_in(&mut browser, &page, &mut passkey).await,
        403,
        REFUSED,
    );

    let query = between(&page, "href=\"/console/forgotten", "\"").expect("a link");
    let page = assert_page(
        browser.open(&format!("/console/forgotten{query}")).await,
        200,
        HINT,
    );
    browser
        .press(&page, "Send the link", &[("name", "ana")])
        .await;
    let emailed = email::next(&mut emails).await;
    assert!(emailed.contains("Change it there"), "{emailed}");
    let (_, page) = browser.open(email::link(&emailed)).await.page();
    let (_, page) = browser.press(&page, "Continue", &[]).await.page();

    let code = log_in(&mut browser, &page, &mut passkey).await.code();
    assert_eq!(login_claims(&testbed, &code).await[0], "mfa");
}
