//! Tests of the ways in which users get through the login page.

use http::header;
use quorid_outbound::email::MailTlsMode;
use quorid_runtime::access::AccessMode;
use quorid_server::config::ServerSettings;

use super::{browser::between, testbed::SsoTestbed};
use crate::{
    console::email,
    support::{TestServer, change_setting},
};

const ANA: [(&str, &str); 2] = [("name", "ana"), ("password", "sesame")];

#[tokio::test]
async fn a_current_email_address_replaces_the_username() {
    let testbed = SsoTestbed::start().await;
    let gitea = testbed.gitea.authorization(&[]);
    let log_in = async |name| testbed.browser().log_in(&gitea, name).await;
    log_in("Ana@Example.org ").await.code();

    testbed.set("ana", "mail", "r&d@example.org").await;
    log_in("r&d@example.org").await.code();
    assert_eq!(log_in("ana@example.org").await.page().0, 403);

    testbed.set("ana", "disabled", "true").await;
    assert_eq!(log_in("r&d@example.org").await.page().0, 403);
}

#[tokio::test]
async fn addresses_share_the_guesses_of_their_account_and_unknown_ones_are_counted_too() {
    let testbed = SsoTestbed::start().await;
    change_setting(&testbed.admin, "lockout_failures", Some(2)).await;
    let mut browser = testbed.browser();
    let (_, page) = browser.open("/console/login").await.page();
    for (first, second) in [
        ("ana", "ana@example.org"),
        ("bo@example.org", "BO@example.org"),
        ("r&d@example.org", "R&D@example.org"),
    ] {
        for (name, password, expected) in [
            (first, "one", 403),
            (second, "two", 403),
            (second, "sesame", 429),
        ] {
            let fields = [("name", name), ("password", password)];
            let (status, _) = browser.press(&page, "Log in", &fields).await.page();
            assert_eq!(status, expected, "{name}: {password}");
        }
    }
}

#[tokio::test]
async fn a_reloaded_page_goes_on_unless_a_new_login_is_wanted() {
    let testbed = SsoTestbed::start().await;
    let mut browser = testbed.browser_of_ana().await;
    testbed.pass_s(5);
    let login_path = async |changes: &[(&str, &str)]| {
        let response = testbed
            .http()
            .get(&testbed.gitea.authorization(changes))
            .await;
        response.headers()[header::LOCATION]
            .to_str()
            .expect("text")
            .to_owned()
    };
    let plain = login_path(&[]).await;

    browser.open(&plain).await.code();
    for (path, shown) in [
        (format!("{plain}&again="), "Username or email"),
        (
            login_path(&[("prompt", "login")]).await,
            "Username or email",
        ),
        (login_path(&[("max_age", "1")]).await, "Username or email"),
        (
            "/login?next=/device%3Fuser_code=".to_owned(),
            "Enter the code",
        ),
        (
            "/console/login?next=/console/password".to_owned(),
            "Current password",
        ),
        ("/console/login?next=//other.example".to_owned(), "Log out"),
    ] {
        let (_, page) = browser.open(&path).await.page();
        assert!(page.contains(shown), "{path}: {page}");
    }
}

#[tokio::test]
async fn a_page_left_open_leads_to_the_app_while_its_redirect_uri_is_registered() {
    let testbed = SsoTestbed::start().await;
    let (_, page) = testbed
        .browser()
        .open(&testbed.gitea.authorization(&[]))
        .await
        .page();
    testbed.pass_s(3 * 24 * 60 * 60);
    let log_in = async || testbed.browser().press(&page, "Log in", &ANA).await;
    log_in().await.code();

    testbed
        .set(
            "gitea",
            "app_address",
            "https://git.example.org/?page=start",
        )
        .await;
    assert_eq!(log_in().await.app()["page"], "start");

    testbed
        .set("gitea", "redirect_uri", "https://git.example.org/new")
        .await;
    assert_eq!(log_in().await.page().0, 400);
}

#[tokio::test]
async fn a_forgotten_password_ends_at_the_app_with_or_without_the_link() {
    let (server, mut emails) = email::with_email(MailTlsMode::Implicit).await;
    let testbed = SsoTestbed::with(vec![server]).await;
    let mut browser = testbed.browser();
    let (_, page) = browser.open(&testbed.gitea.authorization(&[])).await.page();
    let query = between(&page, "href=\"/console/forgotten", "\"").expect("a link");
    let (_, page) = browser
        .open(&format!("/console/forgotten{query}"))
        .await
        .page();
    let (_, page) = browser
        .press(&page, "Send the link", &[("name", "ana")])
        .await
        .page();

    let response = browser.send_form(&page, "Log in", &ANA).await;
    assert_eq!(
        response.status(),
        200,
        "browsers block a redirect to the app"
    );
    browser.clone().press(&page, "Log in", &ANA).await.code();
    browser
        .use_link(email::link(&email::next(&mut emails).await))
        .await
        .code();
}

#[tokio::test]
async fn the_help_page_offers_what_works_at_the_site_and_leads_back_to_the_app() {
    let (with_email, _emails) = email::with_email(MailTlsMode::Implicit).await;
    let off = |settings: &mut ServerSettings| settings.console = Some(false);
    for (server, sends_email) in [
        (with_email, true),
        (TestServer::start(AccessMode::Closed).await, false),
        (
            TestServer::start_changed(AccessMode::Closed, off).await,
            false,
        ),
    ] {
        let testbed = SsoTestbed::with(vec![server]).await;
        let mut browser = testbed.browser();
        let (_, login) = browser.open(&testbed.gitea.authorization(&[])).await.page();
        assert!(login.contains("class=\"avatar square"), "{login}");

        let (status, help) = browser.click(&login, "Can’t log in?").await.page();
        assert!(
            status == 200 && help.contains("Lost your passkey or phone?"),
            "{help}"
        );
        assert_eq!(help.contains("Send the link"), sends_email, "{help}");
        assert_eq!(help.contains("does not send"), !sends_email, "{help}");

        testbed.set("gitea", "app_name", "<b>Code").await;
        let (_, login) = browser.click(&help, "Back to login").await.page();
        assert!(login.contains("to continue to &#60;b&#62;Code"), "{login}");
        browser.press(&login, "Log in", &ANA).await.code();
    }
}

#[tokio::test]
async fn a_session_outlasts_the_browser_if_the_site_allows_it_and_the_user_asks() {
    let testbed = SsoTestbed::start().await;
    for (idle_h, field, expected) in [
        (1, "stay", None),
        (24, "other", None),
        (24, "stay", Some("172800")),
    ] {
        change_setting(&testbed.admin, "session_lifetime", Some(172_800_000)).await;
        change_setting(&testbed.admin, "session_idle", Some(idle_h * 3_600_000)).await;
        let mut browser = testbed.browser();
        let (_, page) = browser.open(&testbed.gitea.authorization(&[])).await.page();
        assert_eq!(page.contains("Stay logged in"), idle_h == 24);

        let response = browser
            .send_form(&page, "Log in", &[ANA[0], ANA[1], (field, "yes")])
            .await;

        let cookie = response.headers()[header::SET_COOKIE]
            .to_str()
            .expect("text");
        assert_eq!(cookie.split("Max-Age=").nth(1), expected);
    }
}

#[tokio::test]
async fn only_the_form_for_the_app_may_leave_the_issuer() {
    let testbed = SsoTestbed::start().await;
    let cookie = testbed.browser_of_ana().await.cookie.expect("a session");
    for (change, is_limited) in [
        (("response_mode", "form_post"), false),
        (("prompt", "consent"), true),
    ] {
        let path = testbed.gitea.authorization(&[change]);
        let response = testbed
            .http()
            .send("GET", &path, &[("cookie", &cookie)], "")
            .await;
        let policy = response.headers()[header::CONTENT_SECURITY_POLICY]
            .to_str()
            .expect("text");
        assert_eq!(policy.contains("form-action"), is_limited, "{policy}");
    }
}
