//! Providers that differ from others, and logins that end where they began.

use serde_json::json;

use super::{End, LOGIN, Site, assert_is, assert_page, upstream_user, with};

#[tokio::test(flavor = "multi_thread")]
async fn a_userinfo_endpoint_that_refuses_stops_logins_until_an_admin_leaves_it_out() {
    let site = Site::start().await;
    site.acme.state().refuses_userinfo = true;
    assert_page(site.log_in(&upstream_user("ben")).await, 424, "no_userinfo");
    assert!(site.account("ben").await.is_none());

    let saved = site
        .change(|settings| settings.preset = "adfs".to_owned())
        .await
        .settings
        .expect("settings");
    assert_eq!(
        [saved.preset, saved.scopes.concat()],
        ["oidc", "allatclaims"]
    );
    assert_is(site.log_in(&upstream_user("ben")).await, "ben");
    assert_page(
        site.log_in(&with(
            upstream_user("eve"),
            json!({"email": "eve@example.net"}),
        ))
        .await,
        403,
        "provider_admits",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_without_auth_time_is_fresh_only_by_the_quirk_and_an_old_one_never() {
    let site = Site::start().await;
    let request = site.gitea.authorization(&[("prompt", "login")]);
    let log_in = async |time| {
        site.log_in_at(
            &mut site.browser(),
            &request,
            &with(upstream_user("ben"), json!({"auth_time": time})),
        )
        .await
    };
    assert_page(log_in(None).await, 424, "no_auth_time");
    site.set("acme", "provider_quirk", "no_auth_time").await;
    // A client that knows no quirks keeps them.
    site.change(|_| {}).await;
    log_in(None).await.code();
    assert_page(
        log_in(Some(site.now_s() - 600)).await,
        424,
        "ignored prompt=login",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_answer_by_a_form_logs_in_only_the_browser_that_began() {
    let site = Site::start().await;
    site.set("acme", "provider_quirk", "no_profile_scope").await;
    assert_eq!(
        site.depart(&mut site.browser(), LOGIN).await.app()["scope"],
        "openid email"
    );
    site.set("acme", "provider_quirk", "form_post").await;
    let mut browser = site.browser();
    let asked = site.depart(&mut browser, LOGIN).await.app();
    assert_eq!(asked["response_mode"], "form_post");
    let callback = site
        .acme
        .approve(&asked, &upstream_user("ben"), site.now_s());
    let (path, form) = callback.split_once('?').expect("a query");

    assert_eq!(
        site.browser().submit_from_app(path, form).await.page().0,
        400
    );
    assert_is(browser.submit_from_app(path, form).await, "ben");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_user_chooses_another_account_and_reaches_the_app_with_the_longest_request() {
    let site = Site::start().await;
    let state = "s".repeat(4_096);
    let mut browser = site.browser();
    let private = with(
        upstream_user("ben"),
        json!({"sub": "private", "email": "ben@example.net"}),
    );
    let refusal = site
        .log_in_at(
            &mut browser,
            &site.gitea.authorization(&[("state", &state)]),
            &private,
        )
        .await;
    let (status, page) = refusal.page();
    assert_eq!(status, 403);

    let at_provider = browser.click(&page, "Log in with another account").await;
    assert!(matches!(&at_provider, End::App { parameters, .. } if parameters["prompt"] == "login"));
    // nginx takes a header of 8 KiB, and browsers a cookie of 4 KiB.
    let cookies = browser.cookies();
    assert!(
        cookies.len() < 7_500 && cookies.split("; ").all(|cookie| cookie.len() < 4_096),
        "{}",
        cookies.len()
    );
    let answer = browser
        .open(&site.approve(at_provider, &upstream_user("ben")))
        .await
        .app();
    assert_eq!(answer["state"], state);
    assert!(answer.contains_key("code") && !browser.cookies().contains("-next-"));
}
