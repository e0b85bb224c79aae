//! Tests of second factors over HTTP: enrolment, logins, requirements, guessing, and the secrecy of
//! stored factors.

mod api;
mod bare_password;
mod enrolment;
mod first_passkey;
mod notices;
mod once;
mod open_access;
mod read_only_attribute;
mod recent_logins;
mod requirements;
pub(super) mod restore;
mod roles;
mod source_users;
mod step_up;

use quorid_factors::{TestAuthenticator, TotpSeed};
use quorid_runtime::seams::Clock as _;

use super::{
    browser::{SsoTestBrowser, TestBrowserRedirectEnd, between},
    testbed::{ISSUER, SsoTestbed},
};

const LOGIN: &str = "/console/login";
const FACTORS: &str = "/console/factors";

/// Authenticator app of a user, with the recovery codes that came with it.
pub(super) struct TestTotpApp {
    seed: TotpSeed,
    recovery_codes: Vec<String>,
}

impl TestTotpApp {
    /// Adds an app to the account that is logged in at the browser. Returns it and the page after
    /// the enrolment.
    pub(super) async fn add(
        testbed: &SsoTestbed,
        browser: &mut SsoTestBrowser,
        path: &str,
    ) -> (Self, String) {
        let (_, page) = browser.open(path).await.page();
        let mut app = Self {
            seed: shown_seed(&page),
            recovery_codes: Vec::new(),
        };
        let code = app.next_code(testbed);
        let (status, page) = browser
            .press(&page, "Add the app", &[("code", &code)])
            .await
            .page();
        assert_eq!(status, 200, "{page}");
        app.recovery_codes = shown_recovery_codes(&page);
        (app, page)
    }

    /// Advances the servers' clock to the next time step, and returns its code.
    pub(super) fn next_code(&self, testbed: &SsoTestbed) -> String {
        testbed.pass_s(30);
        self.seed.code_at(testbed.servers[0].clock.now().0)
    }

    /// Returns six digits that are not the code of any time step near the present one.
    pub(super) fn wrong_code(&self, testbed: &SsoTestbed) -> String {
        let now = testbed.servers[0].clock.now().0;
        let near: Vec<_> = (0..10)
            .map(|step| self.seed.code_at(now - 60_000 + step * 30_000))
            .collect();
        let mut codes = (0..).map(|number| format!("{number:06}"));
        codes.find(|code| !near.contains(code)).expect("a code")
    }
}

fn shown_seed(page: &str) -> TotpSeed {
    let text =
        between(page, "data-copy=\"Key\">", "<").unwrap_or_else(|| panic!("no key in {page}"));
    let text = text.replace(' ', "").to_uppercase();
    let bytes = data_encoding::BASE32_NOPAD.decode(text.as_bytes());
    TotpSeed::new(bytes.expect("base32").try_into().expect("20 bytes"))
}

fn shown_recovery_codes(page: &str) -> Vec<String> {
    let codes = between(page, "data-copy=\"Recovery codes\">", "<");
    codes
        .unwrap_or_default()
        .lines()
        .map(str::to_owned)
        .collect()
}

/// Starts servers on which ana has an authenticator app. Returns them, the app, and her browser.
async fn ana_with_totp(testbed: SsoTestbed) -> (SsoTestbed, TestTotpApp, SsoTestBrowser) {
    let mut browser = testbed.browser_of_ana().await;
    let (app, _) = TestTotpApp::add(&testbed, &mut browser, "/console/factors/totp").await;
    (testbed, app, browser)
}

/// Adds a passkey to the account that is logged in at the browser, and returns the page after the
/// enrolment.
pub(super) async fn add_passkey(
    browser: &mut SsoTestBrowser,
    device: &mut TestAuthenticator,
) -> String {
    let (_, page) = browser.open("/console/factors/passkey").await.page();
    let response = device.register(ISSUER, &passkey_options(&page));
    let fields = [("label", "Laptop"), ("passkey", response.as_str())];
    let (status, page) = browser
        .press(&page, "Add the passkey", &fields)
        .await
        .page();
    assert_eq!(status, 200, "{page}");
    page
}

fn passkey_options(page: &str) -> String {
    between(page, "data-options=\"", "\"").unwrap_or_else(|| panic!("no passkey request in {page}"))
}

/// Gives ana's password at the login page to which `path` leads, and returns the page for her
/// second factor.
async fn second_page(browser: &mut SsoTestBrowser, path: &str) -> String {
    let (status, page) = browser.log_in(path, "ana").await.page();
    assert!(
        status == 200 && page.contains("Confirm your identity"),
        "{page}"
    );
    page
}

async fn enter_code(
    browser: &mut SsoTestBrowser,
    page: &str,
    code: &str,
) -> TestBrowserRedirectEnd {
    browser.press(page, "Continue", &[("code", code)]).await
}

#[track_caller]
pub(super) fn assert_page(destination: TestBrowserRedirectEnd, status: u16, text: &str) -> String {
    let (actual, page) = destination.page();
    assert!(actual == status && page.contains(text), "{actual}: {page}");
    page
}

#[track_caller]
fn assert_logged_in(destination: TestBrowserRedirectEnd) {
    assert_page(destination, 200, "Log out");
}
