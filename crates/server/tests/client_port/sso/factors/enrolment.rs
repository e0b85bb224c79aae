//! Tests of adding, using and removing second factors.

use quorid_api::proto::{ChangeSsoRequest, sso_client::SsoClient};
use quorid_factors::TestAuthenticator;

use super::{
    FACTORS, LOGIN, TestTotpApp, add_passkey, ana_with_totp, assert_logged_in, assert_page,
    enter_code, passkey_options, second_page, shown_recovery_codes, shown_seed,
};
use crate::sso::{
    browser::{SsoTestBrowser, between},
    testbed::{ISSUER, SsoTestbed},
};

#[tokio::test]
async fn an_authenticator_app_counts_only_after_one_of_its_codes_was_entered() {
    let testbed = SsoTestbed::start().await;
    let mut browser = testbed.browser_of_ana().await;
    let (_, page) = browser.open("/console/factors/totp").await.page();
    assert!(page.contains("<svg class=\"qr-code\""), "{page}");
    let app = TestTotpApp {
        seed: shown_seed(&page),
        recovery_codes: Vec::new(),
    };

    let wrong = app.wrong_code(&testbed);
    let refused = browser
        .press(&page, "Add the app", &[("code", &wrong)])
        .await;
    let page = assert_page(refused, 403, "The code is wrong");
    assert_eq!(shown_seed(&page).expose(), app.seed.expose());
    assert_logged_in(testbed.browser().log_in(LOGIN, "ana").await);

    let code = app.next_code(&testbed);
    let added = browser
        .press(&page, "Add the app", &[("code", &code)])
        .await;
    assert_eq!(shown_recovery_codes(&added.page().1).len(), 10);
    // Reloading the page must not show recovery codes that do not work.
    let again = browser
        .press(&page, "Add the app", &[("code", &code)])
        .await;
    assert!(shown_recovery_codes(&again.page().1).is_empty());

    let mut other = testbed.browser();
    let page = second_page(&mut other, LOGIN).await;
    assert_eq!(other.cookie, None);
    assert_page(
        enter_code(&mut other, &page, &code).await,
        403,
        "already used",
    );
    assert_logged_in(enter_code(&mut other, &page, &app.next_code(&testbed)).await);
}

#[tokio::test]
async fn a_recovery_code_works_once_and_until_new_ones_are_made() {
    let (testbed, app, mut own) = ana_with_totp(SsoTestbed::start().await).await;
    let page = second_page(&mut testbed.browser(), LOGIN).await;
    let enter = async |code: &str| enter_code(&mut testbed.browser(), &page, code).await;

    assert_logged_in(enter(&app.recovery_codes[0].to_uppercase()).await);
    assert_page(
        enter(&app.recovery_codes[0]).await,
        403,
        "The code is wrong",
    );

    let overview = assert_page(own.open(FACTORS).await, 200, "<bdi>9</bdi>");
    let (_, renewed) = own
        .press(&overview, "Generate new recovery codes", &[])
        .await
        .page();
    assert_page(
        enter(&app.recovery_codes[1]).await,
        403,
        "The code is wrong",
    );
    assert_logged_in(enter(&shown_recovery_codes(&renewed)[0]).await);
}

#[tokio::test]
async fn a_passkey_that_verifies_its_user_replaces_the_password_at_any_server() {
    let testbed = SsoTestbed::start_three().await;
    let (mut own, mut device) = (
        testbed.browser_of_ana().await,
        TestAuthenticator::new([1; 32]),
    );
    let page = add_passkey(&mut own, &mut device).await;
    assert_eq!(shown_recovery_codes(&page).len(), 10);
    let overview = assert_page(own.open(FACTORS).await, 200, "Laptop");
    assert!(overview.contains("never"), "{overview}");

    let (_, page) = testbed.browser().open(LOGIN).await.page();
    assert!(
        page.contains("autocomplete=\"username webauthn\""),
        "{page}"
    );
    let options = passkey_options(&page);
    let send = async |response: String| {
        let mut elsewhere = SsoTestBrowser::new(testbed.http[1].clone());
        elsewhere
            .press(&page, "Log in", &[("passkey", &response)])
            .await
    };
    let phished = device.assert("https://id.example.com", &options);
    assert_page(send(phished).await, 403, "a URL other than");
    let mut stranger = TestAuthenticator::new([2; 32]);
    let (_, enrolment) = own.open("/console/factors/passkey").await.page();
    stranger.register(ISSUER, &passkey_options(&enrolment));
    assert_page(
        send(stranger.assert(ISSUER, &options)).await,
        403,
        "not recognized",
    );

    assert_logged_in(send(device.assert(ISSUER, &options)).await);
    assert!(!own.open(FACTORS).await.page().1.contains("never"));
}

#[tokio::test]
async fn a_security_key_without_a_pin_is_only_a_second_factor() {
    let testbed = SsoTestbed::start().await;
    let mut key = TestAuthenticator::new([1; 32]);
    key.verifies_user = false;
    add_passkey(&mut testbed.browser_of_ana().await, &mut key).await;

    let mut browser = testbed.browser();
    let (_, first) = browser.open(LOGIN).await.page();
    let response = key.assert(ISSUER, &passkey_options(&first));
    let alone = browser
        .press(&first, "Log in", &[("passkey", &response)])
        .await;
    assert_page(alone, 403, "log in with the password first");

    let second = second_page(&mut browser, LOGIN).await;
    let response = key.assert(ISSUER, &passkey_options(&second));
    let without_password = [("passkey", response.as_str()), ("verified", "")];
    assert_eq!(
        browser
            .press(&second, "Continue", &without_password)
            .await
            .page()
            .0,
        403
    );
    assert_logged_in(
        browser
            .press(&second, "Continue", &[("passkey", &response)])
            .await,
    );
}

#[tokio::test]
async fn the_second_step_ends_after_ten_minutes() {
    let (testbed, app, _) = ana_with_totp(SsoTestbed::start().await).await;
    let mut browser = testbed.browser();
    let page = second_page(&mut browser, LOGIN).await;
    testbed.pass_s(10 * 60);
    let late = enter_code(&mut browser, &page, &app.next_code(&testbed)).await;
    let page = assert_page(late, 403, "open for too long");
    assert!(page.contains("Username"), "{page}");
}

#[tokio::test]
async fn a_remembered_device_skips_the_code_for_thirty_days_or_until_it_is_forgotten() {
    let (testbed, app, _) = ana_with_totp(SsoTestbed::start().await).await;
    let remembered = async || {
        let mut browser = testbed.browser();
        let page = second_page(&mut browser, LOGIN).await;
        assert!(page.contains("Remember this device for 30 days"), "{page}");
        let code = app.next_code(&testbed);
        let fields = [("code", code.as_str()), ("remember", "yes")];
        assert_logged_in(browser.press(&page, "Continue", &fields).await);
        browser.cookie = None;
        browser
    };

    let mut browser = remembered().await;
    testbed.pass_s(29 * 24 * 3_600);
    assert_logged_in(browser.clone().log_in(LOGIN, "ana").await);
    testbed.pass_s(24 * 3_600);
    second_page(&mut browser, LOGIN).await;

    let mut browser = remembered().await;
    assert_logged_in(browser.log_in(LOGIN, "ana").await);
    let (_, overview) = browser.open(FACTORS).await.page();
    assert_page(
        browser.press(&overview, "Forget", &[]).await,
        200,
        "no longer remembered",
    );
    browser.cookie = None;
    second_page(&mut browser, LOGIN).await;

    let mut browser = remembered().await;
    assert_logged_in(browser.log_in(LOGIN, "ana").await);
    let (mut helper, account) = help_desk_at_ana(&testbed, &mut browser, "").await;
    let ended = helper.press(&account, "Revoke all sessions", &[]).await;
    assert_page(ended, 200, "All sessions and tokens were revoked");
    browser.cookie = None;
    second_page(&mut browser, LOGIN).await;
}

#[tokio::test]
async fn an_old_session_logs_in_again_before_it_removes_a_factor() {
    let (testbed, app, mut browser) = ana_with_totp(SsoTestbed::start().await).await;
    testbed.pass_s(20 * 60);
    let (_, overview) = browser.open(FACTORS).await.page();
    let login = assert_page(
        browser.press(&overview, "Remove", &[]).await,
        200,
        "again, to confirm",
    );

    let password = [("name", "ana"), ("password", "sesame")];
    let (_, page) = browser.press(&login, "Log in", &password).await.page();
    let confirmed = enter_code(&mut browser, &page, &app.next_code(&testbed)).await;
    let overview = assert_page(confirmed, 200, "Authenticator app");
    assert_page(
        browser.press(&overview, "Remove", &[]).await,
        200,
        "no authenticator app yet",
    );
    assert_logged_in(testbed.browser().log_in(LOGIN, "ana").await);
}

#[tokio::test]
async fn a_link_for_a_new_password_does_not_replace_the_second_factor() {
    let (testbed, app, mut own) = ana_with_totp(SsoTestbed::start().await).await;
    let (mut helper, account) = help_desk_at_ana(&testbed, &mut own, "password").await;
    let (_, page) = helper.press(&account, "Create link", &[]).await.page();
    let code = between(&page, "/console/new-password/", "<").expect("a link");

    let mut browser = testbed.browser();
    let (_, page) = browser
        .open(&format!("/console/new-password/{code}"))
        .await
        .page();
    let fields = [
        ("new-password", "four more words"),
        ("again", "four more words"),
    ];
    let set = browser
        .press(&page, "Set password and log in", &fields)
        .await;
    let page = assert_page(set, 200, "Confirm your identity");
    assert_eq!(browser.cookie, None);
    assert_logged_in(enter_code(&mut browser, &page, &app.next_code(&testbed)).await);
}

#[tokio::test]
async fn the_help_desk_resets_factors_with_an_audit_line() {
    let (testbed, _, mut own) = ana_with_totp(SsoTestbed::start().await).await;
    let (mut helper, account) = help_desk_at_ana(&testbed, &mut own, "factors").await;

    let reset = helper.press(&account, "Reset MFA", &[]).await;
    assert_page(reset, 200, "because no mail server is configured");

    let mut audit = testbed.servers[0].audit();
    let lines = audit.until(|line| line["action"] == "reset_factors").await;
    let line = lines.last().expect("a line");
    assert_eq!(
        [&line["actor_login_name"], &line["display_name"]],
        ["helper", "ana"]
    );
    assert_page(own.open(FACTORS).await, 200, "Username");
    assert_logged_in(testbed.browser().log_in(LOGIN, "ana").await);
}

/// Logs in a member of the help desk. Returns their browser, and their page for an action on ana's
/// account.
async fn help_desk_at_ana(
    testbed: &SsoTestbed,
    ana: &mut SsoTestBrowser,
    action: &str,
) -> (SsoTestBrowser, String) {
    testbed.create_user("helper").await;
    testbed
        .create_group("helpers", Some("help_desk"), "helper")
        .await;
    let (_, own_page) = ana.open("/console/account").await.page();
    let id = between(&own_page, "href=\"/console/accounts/", "/history").expect("an id");
    let mut helper = testbed.browser();
    let path = format!("/console/accounts/{id}/{action}");
    let (_, page) = helper.log_in(&path, "helper").await.page();
    (helper, page)
}

#[tokio::test]
async fn authenticator_apps_keep_working_after_the_cluster_secret_was_replaced() {
    let (testbed, app, _) = ana_with_totp(SsoTestbed::start().await).await;
    for _ in 0..2 {
        let rekey = ChangeSsoRequest {
            renew_keys: true,
            ..ChangeSsoRequest::default()
        };
        let mut sso = SsoClient::new(testbed.admin.clone());
        sso.change_sso(rekey).await.expect("replaced");
    }
    let mut browser = testbed.browser();
    let page = second_page(&mut browser, LOGIN).await;
    assert_logged_in(enter_code(&mut browser, &page, &app.next_code(&testbed)).await);
}
