//! Tests of logouts that an app initiates (OpenID Connect RP-Initiated Logout 1.0).

use serde_json::Value;

use super::{
    browser::{SsoTestBrowser, TestBrowserRedirectEnd},
    testbed::{AFTER_LOGOUT, SsoTestbed, encoded},
};

/// Expected result of a logout request in the browser.
#[derive(Debug, PartialEq)]
enum ExpectedPageAfterLogout {
    /// The user is logged out, and the browser has returned to the app with this `state`
    /// parameter.
    App(Option<&'static str>),
    /// The user is logged out, and the browser stays at the identity server.
    Page,
    /// The user is logged out. The page and the audit log have an error with this text.
    Stays(&'static str),
    /// The user is asked whether they want to log out.
    Question(&'static ExpectedPageAfterLogout),
    /// The request is refused, and the user stays logged in.
    Error,
}

#[tokio::test(flavor = "multi_thread")]
async fn a_logout_returns_to_registered_addresses_and_asks_without_an_id_token() {
    use ExpectedPageAfterLogout::{App, Error, Page, Question, Stays};
    let testbed = SsoTestbed::start().await;
    testbed.servers[0].clock.stop();
    let mut audit = testbed.servers[0].audit();
    let back = ("post_logout_redirect_uri", AFTER_LOGOUT);
    let state = ("state", "a b");
    let with_query = format!("{AFTER_LOGOUT}?foo=bar");
    for (hint, others, expected) in [
        ("good", &[back, state][..], App(Some("a b"))),
        ("good", &[back], App(None)),
        ("good", &[back, ("client_id", "gitea")], App(None)),
        ("good", &[], Page),
        ("good", &[state], Page),
        (
            "good",
            &[("post_logout_redirect_uri", &*with_query), state],
            Stays("?foo=bar"),
        ),
        (
            "good",
            &[("post_logout_redirect_uri", "https://evil.example/")],
            Stays("https://evil.example/"),
        ),
        ("good", &[back, ("client_id", "cli")], Error),
        ("good", &[back, back], Error),
        ("", &[], Question(&Page)),
        ("", &[back, state], Question(&Stays("a known application"))),
        (
            "",
            &[back, state, ("client_id", "gitea")],
            Question(&App(Some("a b"))),
        ),
        (
            "damaged",
            &[back, state],
            Question(&Stays("cannot be verified")),
        ),
        (
            "damaged",
            &[back, ("client_id", "gitea")],
            Question(&Stays("cannot be verified")),
        ),
    ] {
        for is_post in [false, true] {
            // The audit log takes 20 refusals a second, and `check_session` causes some, too.
            testbed.pass_s(1);
            let what = format!("{hint} {others:?}, POST: {is_post}");
            let mut browser = testbed.browser_of_ana().await;
            let tokens = testbed.tokens(&testbed.gitea, &mut browser, &[]).await;
            let good = tokens["id_token"].as_str().expect("an ID token");
            let hint = match hint {
                "damaged" => &good[..good.len() - 8],
                "" => "",
                _ => good,
            };
            let hint = Some(("id_token_hint", hint)).filter(|(_, hint)| !hint.is_empty());
            let form: Vec<_> = hint.into_iter().chain(others.iter().copied()).collect();
            let form = encoded(&form);
            let mut arrived = if is_post {
                browser.submit_from_app("/oauth2/logout", &form).await
            } else {
                browser.open(&format!("/oauth2/logout?{form}")).await
            };
            let mut expected = &expected;
            if let Question(after) = expected {
                let (status, page) = arrived.page();
                assert!(status == 200 && page.contains("Log out?"), "{what}: {page}");
                check_session(&testbed, &mut browser, &tokens, true).await;
                arrived = browser.press(&page, "Log out", &[]).await;
                expected = after;
            }
            match (expected, arrived) {
                (
                    App(state),
                    TestBrowserRedirectEnd::App {
                        address,
                        parameters,
                    },
                ) => {
                    assert_eq!(address, AFTER_LOGOUT, "{what}");
                    assert_eq!(
                        parameters.get("state").map(String::as_str),
                        *state,
                        "{what}"
                    );
                }
                (Page, TestBrowserRedirectEnd::Page { status: 200, html }) => {
                    assert!(html.contains("You are logged out"), "{what}: {html}");
                }
                (Stays(text), TestBrowserRedirectEnd::Page { status: 400, html }) => {
                    assert!(html.contains("You are logged out"), "{what}: {html}");
                    assert!(html.contains(text), "{what}: {html}");
                    let lines = audit.until(|line| line["action"] == "logout_request").await;
                    let reason = lines.last().expect("the line")["reason"].to_string();
                    assert!(reason.contains(text), "{what}: {reason}");
                }
                (Error, TestBrowserRedirectEnd::Page { status: 400, .. }) => {}
                (expected, arrived) => panic!("{what}: {expected:?}, but {arrived:?}"),
            }
            check_session(&testbed, &mut browser, &tokens, *expected == Error).await;
        }
    }
}

/// Checks whether the user is logged in, and whether the app still has access to their data.
async fn check_session(
    testbed: &SsoTestbed,
    browser: &mut SsoTestBrowser,
    tokens: &Value,
    goes_on: bool,
) {
    let silent = testbed.gitea.authorization(&[("prompt", "none")]);
    let parameters = browser.open(&silent).await.app();
    assert_eq!(parameters.contains_key("code"), goes_on, "{parameters:?}");
    let status = testbed.http().user_info(&tokens["access_token"]).await.0;
    assert_eq!(status, if goes_on { 200 } else { 401 });
    let status = testbed
        .gitea
        .refresh(testbed.http(), &tokens["refresh_token"])
        .await
        .0;
    assert_eq!(status, if goes_on { 200 } else { 400 });
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expired_id_token_still_names_the_app_to_which_the_browser_returns() {
    let testbed = SsoTestbed::start().await;
    let mut browser = testbed.browser_of_ana().await;
    let tokens = testbed.tokens(&testbed.gitea, &mut browser, &[]).await;
    // The ID token expires after an hour, and the session after an hour without a request.
    testbed.pass_s(3_700);
    let hint = tokens["id_token"].as_str().expect("an ID token");
    let form = encoded(&[
        ("id_token_hint", hint),
        ("post_logout_redirect_uri", AFTER_LOGOUT),
    ]);
    browser.open(&format!("/oauth2/logout?{form}")).await.app();
    assert_eq!(browser.cookie, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_offline_access_outlives_a_logout_and_none_a_disabled_account() {
    let testbed = SsoTestbed::start().await;
    let (gitea, http) = (&testbed.gitea, testbed.http());
    let mut browser = testbed.browser_of_ana().await;
    let online = testbed.tokens(gitea, &mut browser, &[]).await;
    let offline = [("scope", "openid offline_access")];
    let offline = testbed.tokens(gitea, &mut browser, &offline).await;
    let (_, page) = browser.open("/oauth2/logout").await.page();
    browser.press(&page, "Log out", &[]).await.page();
    assert_eq!(gitea.refresh(http, &online["refresh_token"]).await.0, 400);
    assert_eq!(gitea.refresh(http, &offline["refresh_token"]).await.0, 200);
    testbed.set("ana", "disabled", "true").await;
    assert_eq!(gitea.refresh(http, &offline["refresh_token"]).await.0, 400);
    assert_eq!(http.user_info(&offline["access_token"]).await.0, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_logout_without_the_cookie_ends_only_the_session_that_its_id_token_names() {
    let testbed = SsoTestbed::start().await;
    let (mut named, mut other) = (
        testbed.browser_of_ana().await,
        testbed.browser_of_ana().await,
    );
    let tokens = testbed.tokens(&testbed.gitea, &mut named, &[]).await;
    let others = testbed.tokens(&testbed.gitea, &mut other, &[]).await;
    let hint = tokens["id_token"].as_str().expect("an ID token");
    for (hint, goes_on) in [(&hint[..hint.len() - 8], true), (hint, false)] {
        let path = format!("/oauth2/logout?id_token_hint={hint}");
        let (_, page) = testbed.browser().open(&path).await.page();
        assert_eq!(page.contains("You are logged out"), !goes_on, "{page}");
        check_session(&testbed, &mut named, &tokens, goes_on).await;
    }
    let of_disabled = testbed.tokens(&testbed.cli, &mut other, &[]).await;
    testbed.set("cli", "disabled", "true").await;
    let hint = of_disabled["id_token"].as_str().expect("an ID token");
    testbed
        .browser()
        .open(&format!("/oauth2/logout?id_token_hint={hint}"))
        .await
        .page();
    check_session(&testbed, &mut other, &others, true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_confirmed_logout_with_the_id_token_of_an_earlier_session_returns_to_the_app() {
    let testbed = SsoTestbed::start().await;
    let (mut earlier, mut browser) = (
        testbed.browser_of_ana().await,
        testbed.browser_of_ana().await,
    );
    let tokens = testbed.tokens(&testbed.gitea, &mut earlier, &[]).await;
    let own = testbed.tokens(&testbed.gitea, &mut browser, &[]).await;
    let form = encoded(&[
        (
            "id_token_hint",
            tokens["id_token"].as_str().expect("an ID token"),
        ),
        ("post_logout_redirect_uri", AFTER_LOGOUT),
    ]);
    let (_, page) = browser.open(&format!("/oauth2/logout?{form}")).await.page();
    browser.press(&page, "Log out", &[]).await.app();
    check_session(&testbed, &mut earlier, &tokens, false).await;
    check_session(&testbed, &mut browser, &own, false).await;
}
