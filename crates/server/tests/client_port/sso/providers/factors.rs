//! Second factors after a login by a provider.

use serde_json::{Value, json};

use super::{Browser, LOGIN, Site, assert_is, assert_page, upstream_user, with};
use crate::sso::{
    factors::TestTotpApp,
    testbed::{document, verified},
};

const SECOND_PAGE: &str = "Confirm your identity";

async fn ana_with_app(site: &Site) -> TestTotpApp {
    TestTotpApp::add(site, &mut site.linked_ana().await, "/console/factors/totp")
        .await
        .0
}

async fn amr(site: &Site, browser: &mut Browser) -> Value {
    let tokens = site.tokens(&site.gitea, browser, &[]).await;
    let (_, keys) = document(&site.http().get("/oauth2/jwks").await);
    verified(&tokens["id_token"], &keys).expect("signed").1["amr"].take()
}

fn with_mfa() -> Value {
    with(upstream_user("ana"), json!({ "amr": ["pwd", "mfa"] }))
}

#[tokio::test(flavor = "multi_thread")]
async fn the_provider_replaces_the_password_and_not_the_second_factor() {
    let site = Site::start().await;
    let (app, mut browser) = (ana_with_app(&site).await, site.browser());
    let page = assert_page(
        site.log_in_at(&mut browser, &site.gitea.authorization(&[]), &with_mfa())
            .await,
        200,
        SECOND_PAGE,
    );
    assert_eq!(browser.cookie, None);
    let mut audit = site.servers[0].audit();
    let lines = audit.until(|line| line["action"] == "prompt_mfa").await;
    let line = lines.last().expect("a line");
    assert_eq!(
        [&line["display_name"], &line["method"]],
        ["ana", "provider"]
    );
    let page = assert_page(
        browser
            .press(&page, "Continue", &[("code", &app.wrong_code(&site))])
            .await,
        403,
        "code is wrong",
    );
    let code = app.next_code(&site);
    browser
        .press(&page, "Continue", &[("code", &code), ("remember", "yes")])
        .await
        .code();
    assert_eq!(amr(&site, &mut browser).await, json!(["fed", "otp"]));
    assert_page(
        site.browser()
            .press(&page, "Continue", &[("code", &code)])
            .await,
        403,
        "already used",
    );

    browser.cookie = None;
    assert_is(
        site.log_in_at(&mut browser, LOGIN, &upstream_user("ana"))
            .await,
        "ana",
    );
    assert_page(
        site.log_in_at(&mut browser, "/console/login?again=", &upstream_user("ana"))
            .await,
        200,
        SECOND_PAGE,
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_second_page_ends_with_its_provider() {
    let site = Site::start().await;
    let (app, mut browser) = (ana_with_app(&site).await, site.browser());
    let page = assert_page(
        site.log_in_at(&mut browser, LOGIN, &upstream_user("ana"))
            .await,
        200,
        SECOND_PAGE,
    );
    site.set("acme", "disabled", "true").await;
    assert_page(
        browser
            .press(&page, "Continue", &[("code", &app.next_code(&site))])
            .await,
        403,
        "open for too long",
    );
    assert_eq!(browser.cookie, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_required_factor_is_added_before_the_app_opens() {
    let site = Site::start().await;
    site.set("gitea", "needs_second_factor", "true").await;
    let mut browser = site.browser();
    let end = site
        .log_in_at(
            &mut browser,
            &site.gitea.authorization(&[]),
            &with(upstream_user("ben"), json!({ "amr": ["mfa"] })),
        )
        .await;
    assert_page(end, 200, "Add a passkey");
    TestTotpApp::add(&site, &mut browser, "/console/factors/totp").await;
    assert_eq!(amr(&site, &mut browser).await, json!(["fed", "otp", "mfa"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trusted_amr_is_a_second_factor_but_changes_none() {
    let site = Site::start().await;
    site.change(|settings| settings.trusted_amr = vec!["mfa".to_owned()])
        .await;
    site.set("gitea", "needs_second_factor", "true").await;
    let mut ana = site.browser();
    ana.log_in(LOGIN, "ana").await;
    site.link(&mut ana, &upstream_user("ana")).await;
    TestTotpApp::add(&site, &mut ana, "/console/factors/totp").await;

    assert_page(
        site.log_in(&with(upstream_user("ana"), json!({ "amr": ["pwd"] })))
            .await,
        200,
        SECOND_PAGE,
    );
    let mut browser = site.browser();
    assert_is(
        site.log_in_at(&mut browser, LOGIN, &with_mfa()).await,
        "ana",
    );
    assert_eq!(amr(&site, &mut browser).await, json!(["fed", "mfa"]));
    assert_page(
        site.log_in_at(&mut browser, "/console/factors/passkey", &with_mfa())
            .await,
        200,
        SECOND_PAGE,
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_that_wants_a_new_login_gets_one_at_the_provider() {
    let site = Site::start().await;
    let mut browser = site.browser();
    assert_is(
        site.log_in_at(&mut browser, LOGIN, &upstream_user("ben"))
            .await,
        "ben",
    );
    site.pass_s(600);
    let path = site.gitea.authorization(&[("prompt", "login")]);
    assert_eq!(
        site.depart(&mut browser, &path).await.app()["prompt"],
        "login"
    );
    let at = |time_s| with(upstream_user("ben"), json!({ "auth_time": time_s }));
    assert_page(
        site.log_in_at(&mut browser, &path, &at(site.now_s() - 600))
            .await,
        424,
        "ignored prompt=login",
    );
    let unknown = with(upstream_user("ben"), json!({ "auth_time": null }));
    assert_page(
        site.log_in_at(&mut browser, &path, &unknown).await,
        424,
        "no auth_time",
    );
    site.log_in_at(&mut browser, &path, &at(site.now_s()))
        .await
        .code();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_session_at_the_provider_gives_no_fresh_login() {
    let site = Site::start().await;
    let (mut browser, silent) = (
        site.browser(),
        with(upstream_user("ben"), json!({ "auth_time": null })),
    );
    let asking = site.gitea.authorization(&[("max_age", "3600")]);
    assert_is(site.log_in_at(&mut browser, LOGIN, &silent).await, "ben");
    for path in [&asking, "/console/password", "/console/factors/totp"] {
        assert_eq!(
            site.depart(&mut browser, path).await.app()["prompt"],
            "login",
            "{path}"
        );
    }
    let usual = site.gitea.authorization(&[]);
    browser.open(&usual).await.code();

    site.create_group("careful", None, "ben").await;
    super::groups::set(&site, "careful", "needs_fresh_login", "true")
        .await
        .expect("set");
    assert_eq!(
        site.depart(&mut browser, &usual).await.app()["prompt"],
        "login"
    );
    site.log_in_at(&mut browser, &usual, &upstream_user("ben"))
        .await
        .code();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_second_page_ends_when_the_provider_refuses_the_user_elsewhere() {
    let site = Site::start().await;
    let app = ana_with_app(&site).await;
    let mut browser = site.browser();
    let page = assert_page(
        site.log_in_at(&mut browser, LOGIN, &upstream_user("ana"))
            .await,
        200,
        SECOND_PAGE,
    );
    site.change(|settings| settings.admits = vec!["groups=staff".to_owned()])
        .await;
    assert_page(
        site.log_in(&upstream_user("ana")).await,
        403,
        "not allowed to log in",
    );
    browser
        .press(&page, "Continue", &[("code", &app.next_code(&site))])
        .await;
    assert_eq!(browser.cookie, None);
}
