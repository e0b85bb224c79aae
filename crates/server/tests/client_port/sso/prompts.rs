//! Tests of the parameters by which an app controls a user's login: `prompt`, `max_age`,
//! `login_hint` and `id_token_hint`.

use super::{
    browser::between,
    testbed::{SsoTestbed, document, verified},
};

#[tokio::test(flavor = "multi_thread")]
async fn a_silent_request_shows_no_page() {
    let testbed = SsoTestbed::start().await;
    let silent = testbed.gitea.authorization(&[("prompt", "none")]);
    let mut stranger = testbed.browser();
    assert_eq!(stranger.open(&silent).await.error(), "login_required");

    let mut browser = testbed.browser_of_ana().await;
    browser.open(&silent).await.code();
    testbed.pass_s(120);
    for (max_age, expected) in [("100", Some("login_required")), ("10000", None)] {
        let changes = [("prompt", "none"), ("max_age", max_age)];
        let parameters = browser
            .open(&testbed.gitea.authorization(&changes))
            .await
            .app();
        let error = parameters.get("error").map(String::as_str);
        assert_eq!(error, expected, "max_age={max_age}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_can_demand_a_new_login() {
    let testbed = SsoTestbed::start().await;
    let mut browser = testbed.browser_of_ana().await;
    let (_, keys) = document(&testbed.http().get("/oauth2/jwks").await);
    let mut login = None;
    for (changes, asks) in [
        (&[][..], false),
        (&[("max_age", "10000")], false),
        (&[("max_age", "1")], true),
        (&[("max_age", "0")], true),
        (&[("prompt", "login")], true),
        (&[("prompt", "select_account")], true),
    ] {
        testbed.pass_s(2);
        let path = testbed.gitea.authorization(changes);
        let code = if asks {
            browser.log_in(&path, "ana").await.code()
        } else {
            browser.open(&path).await.code()
        };
        let (_, tokens) = testbed.gitea.redeem(testbed.http(), &code).await;
        let (_, claims) = verified(&tokens["id_token"], &keys).expect("a published key");
        let time = claims["auth_time"].as_u64();
        assert_eq!(
            login.is_none() || time > login,
            asks || login.is_none(),
            "{changes:?}"
        );
        login = time;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_gets_only_the_user_whom_it_expects() {
    let testbed = SsoTestbed::start().await;
    testbed.create_user("ben").await;
    let mut browser = testbed.browser_of_ana().await;
    let tokens = testbed.tokens(&testbed.gitea, &mut browser, &[]).await;
    let of_ana = (
        "id_token_hint",
        tokens["id_token"].as_str().expect("an ID token"),
    );
    let path = testbed.gitea.authorization(&[of_ana]);
    let silent = testbed.gitea.authorization(&[of_ana, ("prompt", "none")]);
    let damaged = [("id_token_hint", "e30.e30.e30"), ("prompt", "none")];
    browser.open(&path).await.code();
    browser.open(&silent).await.code();
    let unknown = browser.open(&testbed.gitea.authorization(&damaged)).await;
    assert_eq!(unknown.error(), "login_required");
    browser
        .open(&testbed.gitea.authorization(&damaged[..1]))
        .await
        .code();

    let mut browser = testbed.browser();
    browser
        .log_in(&testbed.gitea.authorization(&[]), "ben")
        .await
        .code();
    assert_eq!(browser.open(&silent).await.error(), "login_required");
    assert_eq!(browser.log_in(&path, "ben").await.error(), "login_required");
    browser.log_in(&path, "ana").await.code();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_login_page_has_the_name_that_the_app_suggests_and_keeps_a_wrong_one() {
    let testbed = SsoTestbed::start().await;
    let mut browser = testbed.browser();
    let hinted = testbed.gitea.authorization(&[("login_hint", "ana@\"<b>")]);
    let (status, page) = browser.open(&hinted).await.page();
    assert_eq!(status, 200);
    let name = |page: &str| between(page, "name=\"name\" type=\"text\" value=\"", "\"");
    assert_eq!(name(&page).as_deref(), Some("ana@\"<b>"));
    assert!(
        page.contains("to continue to Gitea") && !page.contains("<b>"),
        "{page}"
    );

    let wrong = browser
        .press(&page, "Log in", &[("name", "ana"), ("password", "wrong")])
        .await;
    let (status, page) = wrong.page();
    assert_eq!((status, name(&page).as_deref()), (403, Some("ana")));
    assert_eq!(browser.cookie, None);
    browser
        .press(&page, "Log in", &[("name", "ana"), ("password", "sesame")])
        .await
        .code();
}
