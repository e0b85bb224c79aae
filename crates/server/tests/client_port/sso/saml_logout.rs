//! Tests of logouts with SAML apps. `tests/saml/logouts.py` has those with signed requests.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use quorid_api::proto::{ChangeSsoRequest, sso_client::SsoClient};
use quorid_directory::DirectoryLimit;

use super::{
    browser::{SsoTestBrowser, TestBrowserRedirectEnd, between},
    testbed::{CALLBACK, SsoTestbed, create, encoded},
};

const ENTITY: &str = "https://crm.example.org";
const LOGOUT_URL: &str = "https://crm.example.org/slo";

async fn start() -> SsoTestbed {
    let testbed = SsoTestbed::start().await;
    let key = ChangeSsoRequest {
        saml_keys_min: 1,
        ..ChangeSsoRequest::default()
    };
    let mut sso = SsoClient::new(testbed.admin.clone());
    sso.change_sso(key).await.expect("a key");
    let crm = [
        ("redirect_uri", CALLBACK),
        ("saml_entity", ENTITY),
        ("saml_logout_url", LOGOUT_URL),
        ("saml_logout_post", "true"),
        ("open_to", "everybody"),
    ];
    create(&testbed.admin, "service", "crm", &crm).await;
    testbed
}

/// The XML that the browser posts to the app in this parameter.
fn message(end: TestBrowserRedirectEnd, parameter: &str) -> String {
    let bytes = BASE64_STANDARD.decode(&end.app()[parameter]);
    String::from_utf8(bytes.expect("base64")).expect("text")
}

/// A browser in which ana has logged in to the app, and the app's `SessionIndex`.
async fn log_in(testbed: &SsoTestbed) -> (SsoTestBrowser, String) {
    let mut browser = testbed.browser_of_ana().await;
    let xml = message(browser.open("/saml/start?app=crm").await, "SAMLResponse");
    let index = between(&xml, "SessionIndex=\"", "\"").expect("an index");
    (browser, index)
}

async fn has_session(testbed: &SsoTestbed, browser: &SsoTestBrowser) -> bool {
    let silent = testbed.gitea.authorization(&[("prompt", "none")]);
    let parameters = browser.clone().open(&silent).await.app();
    parameters.contains_key("code")
}

/// The URL of an unsigned request.
fn request(path: &str, index: Option<&str>) -> String {
    let index = index.map(|index| format!("<SessionIndex>{index}</SessionIndex>"));
    let xml = format!(
        r#"<LogoutRequest xmlns="urn:oasis:names:tc:SAML:2.0:protocol" ID="_1" Version="2.0">
        <Issuer xmlns="urn:oasis:names:tc:SAML:2.0:assertion">{ENTITY}</Issuer>{}</LogoutRequest>"#,
        index.unwrap_or_default()
    );
    let query = encoded(&[("SAMLRequest", &BASE64_STANDARD.encode(xml))]);
    format!("{path}?{query}")
}

fn status(end: TestBrowserRedirectEnd) -> String {
    between(&message(end, "SAMLResponse"), ":status:", "\"").expect("a status")
}

#[tokio::test(flavor = "multi_thread")]
async fn every_logout_in_a_browser_ends_its_session_and_tells_its_saml_apps() {
    let testbed = start().await;
    for (path, button, ends_others) in [
        ("/oauth2/logout", "Log out", false),
        ("/console", "Log out", false),
        ("/console/sessions", "Revoke", false),
        (
            "/console/sessions",
            "Revoke all sessions and tokens, including this session",
            true,
        ),
    ] {
        let other = testbed.browser_of_ana().await;
        testbed.pass_s(1);
        let (mut browser, index) = log_in(&testbed).await;
        let copy = browser.clone();
        assert!(has_session(&testbed, &copy).await);

        let (_, page) = browser.open(path).await.page();
        let told = message(browser.press(&page, button, &[]).await, "SAMLRequest");

        assert!(told.contains(&index), "{path}, {button}: {told}");
        assert!(!has_session(&testbed, &copy).await, "{path}, {button}");
        assert_eq!(has_session(&testbed, &other).await, !ends_others);
        // Some apps have one URL for logins and logouts.
        let (status, page) = browser.open("/saml/sso?SAMLResponse=x").await.page();
        assert!(status == 200 && page.contains("Log in"), "{page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_gets_success_only_if_the_session_that_it_means_has_ended() {
    let testbed = start().await;
    for path in ["/saml/slo", "/saml/sso"] {
        let (mut browser, index) = log_in(&testbed).await;
        let copy = browser.clone();
        let named = request(path, Some(&index));

        for url in [&named, &request(path, None)] {
            assert_eq!(status(testbed.browser().open(url).await), "Requester");
        }
        let mut other = testbed.browser_of_ana().await;
        let (_, page) = other.open(&named).await.page();
        assert_eq!(
            status(other.press(&page, "Log out", &[]).await),
            "Requester"
        );
        assert!(has_session(&testbed, &copy).await);

        let (_, page) = browser.open(&named).await.page();
        assert_eq!(
            status(browser.press(&page, "Log out", &[]).await),
            "Success"
        );
        assert!(!has_session(&testbed, &copy).await);
        assert_eq!(status(testbed.browser().open(&named).await), "Success");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_index_names_its_session_after_many_newer_logins_to_the_app() {
    let testbed = start().await;
    let (mut browser, index) = log_in(&testbed).await;
    for _ in 0..=DirectoryLimit::Tokens.max() {
        testbed.pass_s(1);
        message(browser.open("/saml/start?app=crm").await, "SAMLResponse");
    }
    let named = request("/saml/slo", Some(&index));
    assert_eq!(status(testbed.browser().open(&named).await), "Requester");
    assert!(has_session(&testbed, &browser).await);
}
