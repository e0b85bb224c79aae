//! Tests of a passkey instead of a first password, and of the user who then has nothing else.

use quorid_api::proto::{
    Account, CreateAccountRequest, ResetFactorsRequest, factors_client::FactorsClient,
};
use quorid_factors::TestAuthenticator;
use serde_json::json;

use super::{
    FACTORS, LOGIN, assert_logged_in, assert_page, passkey_options, requirements::login_claims,
    step_up::link,
};
use crate::{
    sso::{
        browser::{SsoTestBrowser, TestBrowserRedirectEnd, between},
        testbed::{ISSUER, SsoTestbed},
    },
    support::accounts,
};

const SUBMIT: &str = "Set password and log in";
const INVALID: &str = "This link is no longer valid";
const AGAIN: &str = "again, to confirm your identity";

/// Creates a user, and returns the path of a link for them.
async fn invite(testbed: &SsoTestbed, names: [&str; 2], password: &str) -> String {
    let request = CreateAccountRequest {
        account: Some(Account {
            login_name: names[0].to_owned(),
            real_name: names[1].to_owned(),
            ..Account::default()
        }),
        password: password.to_owned(),
        ..CreateAccountRequest::default()
    };
    let mut client = accounts(&testbed.admin);
    client.create_account(request).await.expect("created");
    link(testbed, names[0]).await
}

/// Opens a link. Returns its page, and the response of the device to it.
async fn prepare(
    testbed: &SsoTestbed,
    link: &str,
    device: &mut TestAuthenticator,
) -> (String, String) {
    let page = assert_page(testbed.browser().open(link).await, 200, "Welcome to");
    let response = device.register(ISSUER, &passkey_options(&page));
    (page, response)
}

async fn send(
    browser: &mut SsoTestBrowser,
    (page, response): &(String, String),
) -> TestBrowserRedirectEnd {
    browser.press(page, SUBMIT, &[("passkey", response)]).await
}

/// Returns the browser and the device of nia, who has just chosen a passkey.
async fn nia(testbed: &SsoTestbed) -> (SsoTestBrowser, TestAuthenticator) {
    let (mut browser, mut device) = (testbed.browser(), TestAuthenticator::new([1; 32]));
    let link = invite(testbed, ["nia", "Nia"], "").await;
    assert_logged_in(send(&mut browser, &prepare(testbed, &link, &mut device).await).await);
    (browser, device)
}

async fn use_passkey(
    browser: &mut SsoTestBrowser,
    page: &str,
    device: &mut TestAuthenticator,
) -> TestBrowserRedirectEnd {
    let response = device.assert(ISSUER, &passkey_options(page));
    browser
        .press(page, "Log in", &[("passkey", &response)])
        .await
}

#[tokio::test]
async fn a_newcomers_passkey_is_confirmed_and_opens_apps() {
    let testbed = SsoTestbed::start().await;
    let (mut browser, mut device) = nia(&testbed).await;
    let step_up = testbed.gitea.authorization(&[("acr_values", "mfa")]);
    let code = browser.open(&step_up).await.code();
    assert_eq!(login_claims(&testbed, &code).await[0], json!("mfa"));

    let mut other = testbed.browser();
    let (_, page) = other.open(&step_up).await.page();
    use_passkey(&mut other, &page, &mut device).await.code();
    assert_page(
        testbed.browser().log_in(LOGIN, "nia").await,
        403,
        "Wrong username",
    );
}

#[tokio::test]
async fn a_first_password_is_a_welcome_and_a_later_one_a_change() {
    let testbed = SsoTestbed::start().await;
    invite(&testbed, ["nia", "Nia"], "").await;
    for (done, has_prompt) in [("welcome", true), ("password", false)] {
        let mut browser = testbed.browser();
        let (_, page) = browser.open(&link(&testbed, "nia").await).await.page();
        assert_eq!(page.contains("data-passkey"), has_prompt);
        let fields = [
            ("new-password", "four more words"),
            ("again", "four more words"),
        ];
        // The second form is that of a browser which has lost the response.
        for _ in 0..2 {
            let response = browser.send_form(&page, SUBMIT, &fields).await;
            assert_eq!(
                response.headers()["location"],
                format!("/console?done={done}")
            );
        }
    }
}

#[tokio::test]
async fn a_response_fits_only_its_own_valid_link() {
    let testbed = SsoTestbed::start().await;
    let (mut browser, mut device) = (testbed.browser(), TestAuthenticator::new([1; 32]));
    let first = invite(&testbed, ["nia", "Nia"], "").await;
    let form = prepare(&testbed, &first, &mut device).await;
    let others = [
        (invite(&testbed, ["ben", "Ben"], "").await, 403),
        (link(&testbed, "ana").await, 403),
        (link(&testbed, "nia").await, 403),
        (first, 410),
        ("/no-code".to_owned(), 410),
    ];
    for (link, status) in others {
        let (_, code) = link.rsplit_once('/').expect("a code");
        let fields = [("code", code), ("passkey", &form.1)];
        assert_eq!(
            browser.press(&form.0, SUBMIT, &fields).await.page().0,
            status,
            "{link}"
        );
    }

    device.verifies_user = false;
    let form = prepare(&testbed, &link(&testbed, "nia").await, &mut device).await;
    assert_page(send(&mut browser, &form).await, 403, "does not check a PIN");
    device.verifies_user = true;
    let form = prepare(&testbed, &link(&testbed, "nia").await, &mut device).await;
    testbed.set("nia", "disabled", "true").await;
    assert_page(send(&mut browser, &form).await, 410, INVALID);
    let form = prepare(&testbed, &link(&testbed, "ben").await, &mut device).await;
    testbed.pass_s(25 * 3_600);
    assert_page(send(&mut browser, &form).await, 410, INVALID);
    assert_eq!(browser.cookie, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn of_two_browsers_at_two_servers_one_gets_in_and_no_replay() {
    let testbed = SsoTestbed::start_three().await;
    let link = invite(&testbed, ["nia", "Nia"], "").await;
    let first = prepare(&testbed, &link, &mut TestAuthenticator::new([1; 32])).await;
    let second = prepare(&testbed, &link, &mut TestAuthenticator::new([2; 32])).await;
    let [mut one, mut two] = [1, 2].map(|server| SsoTestBrowser::new(testbed.http[server].clone()));
    let sent = tokio::join!(send(&mut one, &first), send(&mut two, &second));
    let mut statuses = [sent.0.page().0, sent.1.page().0];
    statuses.sort_unstable();
    assert_eq!(statuses, [200, 410]);
    for form in [first, second] {
        assert_page(send(&mut testbed.browser(), &form).await, 410, INVALID);
    }
}

#[tokio::test]
async fn a_link_bypasses_no_passkey_until_a_reset() {
    let testbed = SsoTestbed::start().await;
    let (mut own, mut lost) = nia(&testbed).await;
    let mut browser = testbed.browser();
    let (_, page) = browser.open(&link(&testbed, "nia").await).await.page();
    assert!(!page.contains("data-passkey"), "{page}");

    let reset = ResetFactorsRequest {
        account: "accounts/login:nia".to_owned(),
        ..ResetFactorsRequest::default()
    };
    let mut factors = FactorsClient::new(testbed.admin.clone());
    factors.reset_factors(reset).await.expect("reset");
    let page = assert_page(own.open(FACTORS).await, 200, "Username or email");
    assert_page(
        use_passkey(&mut own, &page, &mut lost).await,
        403,
        "not recognized",
    );
    let mut device = TestAuthenticator::new([2; 32]);
    let form = prepare(&testbed, &link(&testbed, "nia").await, &mut device).await;
    assert_logged_in(send(&mut own, &form).await);

    let second_step = browser.use_link(&link(&testbed, "nia").await).await;
    assert_page(second_step, 200, "Confirm your identity");
    assert_eq!(browser.cookie, None);
}

#[tokio::test]
async fn the_last_passkey_stays_and_a_first_password_needs_a_fresh_login() {
    let testbed = SsoTestbed::start().await;
    let (mut browser, mut device) = nia(&testbed).await;
    let (_, factors) = browser.open(FACTORS).await.page();
    let refused = browser.press(&factors, "Remove", &[]).await;
    assert_page(refused, 409, "your only login method");

    let form = assert_page(
        browser.open("/console/password").await,
        200,
        "Set a password",
    );
    assert!(!form.contains("current-password"), "{form}");
    testbed.pass_s(31 * 60);
    assert_page(browser.open("/console/factors/passkey").await, 200, AGAIN);
    let fields = [("new-password", "four more words")];
    let login = assert_page(
        browser.press(&form, "Set a password", &fields).await,
        200,
        AGAIN,
    );
    let (_, form) = use_passkey(&mut browser, &login, &mut device).await.page();
    assert_logged_in(browser.press(&form, "Set a password", &fields).await);

    assert_page(
        browser.open("/console/password").await,
        200,
        "Current password",
    );
    let (_, factors) = browser.open(FACTORS).await.page();
    assert_page(
        browser.press(&factors, "Remove", &[]).await,
        200,
        "was removed",
    );
}

#[tokio::test]
async fn a_new_admin_chooses_names_and_creates_an_app_without_a_password() {
    let testbed = SsoTestbed::start().await;
    invite(&testbed, ["operator-0a1b2c3d", "New operator"], "random").await;
    testbed
        .create_group("operators", Some("operator"), "operator-0a1b2c3d")
        .await;
    let link = link(&testbed, "operator-0a1b2c3d")
        .await
        .replace("new-password", "welcome");
    let (mut browser, mut device) = (testbed.browser(), TestAuthenticator::new([1; 32]));
    let (page, response) = prepare(&testbed, &link, &mut device).await;
    for (name, status) in [("ana", 409), ("olga", 200)] {
        let fields = [
            ("login_name", name),
            ("real_name", "Olga"),
            ("passkey", &response),
        ];
        assert_eq!(browser.press(&page, SUBMIT, &fields).await.page().0, status);
    }

    let (_, form) = browser.open("/console/apps/new?protocol=oidc").await.page();
    assert!(!form.contains("current-password"), "{form}");
    let app = [
        ("a-login_name", "wiki"),
        ("access", "all"),
        ("a-redirect_uri", "https://wiki.example.org/cb"),
    ];
    let (_, created) = browser.press(&form, "Create app", &app).await.page();
    assert!(
        between(&created, "data-copy=\"Client secret\">", "<").is_some(),
        "{created}"
    );
    testbed.pass_s(31 * 60);
    assert_page(browser.press(&form, "Create app", &app).await, 200, AGAIN);
}

#[tokio::test]
async fn recovery_codes_end_an_admins_warning_only_with_a_password() {
    const NO_PASSWORD: &str = "work only with a password";
    const LISTED: &str = "without a working recovery method: nia";
    let testbed = SsoTestbed::start().await;
    let (mut browser, _) = nia(&testbed).await;
    testbed
        .create_group("admins", Some("operator"), "nia")
        .await;
    let page = assert_page(browser.open(FACTORS).await, 200, NO_PASSWORD);
    let codes = browser
        .press(&page, "Generate new recovery codes", &[])
        .await;
    assert_page(codes, 200, NO_PASSWORD);
    assert_page(browser.open("/console").await, 200, LISTED);
    assert_page(browser.open("/console/account").await, 200, NO_PASSWORD);
    let page = assert_page(browser.open("/console/apps").await, 200, NO_PASSWORD);

    let (_, form) = browser.click(&page, "Set a password").await.page();
    let fields = ["new-password", "again"].map(|name| (name, "four new words here"));
    assert_eq!(
        browser
            .press(&form, "Set a password", &fields)
            .await
            .page()
            .0,
        200
    );
    for path in ["/console", "/console/apps", FACTORS] {
        let (status, page) = browser.open(path).await.page();
        assert!(
            status == 200 && !page.contains(LISTED) && !page.contains("Add a backup login method"),
            "{page}"
        );
    }
}
