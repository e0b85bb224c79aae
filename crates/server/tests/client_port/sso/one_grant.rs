//! Tests that an authorization code gives one grant even if several servers redeem it at once, and
//! that all grants of a user end atomically.

use std::collections::BTreeSet;

use futures_util::{
    FutureExt as _, StreamExt as _,
    future::{join, join_all},
    stream,
};
use quorid_directory::{ClientAddress, PresentedToken};
use quorid_oidc::SecretFromOauthClient;
use quorid_service::{Caller, SessionUser};
use serde_json::{Value, json};

use super::{
    browser::SsoTestBrowser,
    testbed::{CALLBACK, SsoTestbed, VERIFIER, document, encoded, tries, verified},
};

/// Number of users who log in at the same time.
const USERS: usize = 4;
/// Number of authorization codes for each user. An account has at most 64 logins to an app.
const CODES: usize = 20;
/// Number of a user's codes that are redeemed at the same time. With long queues on a busy machine,
/// the second request for a code would arrive more than ten seconds after the first, which ends the
/// grant.
const CODES_AT_ONCE: usize = 5;

#[tokio::test(flavor = "multi_thread")]
async fn two_servers_that_get_one_code_at_the_same_moment_make_one_grant() {
    let testbed = SsoTestbed::start_three().await;
    let (_, keys) = document(&testbed.http().get("/oauth2/jwks").await);
    let users: Vec<_> = (0..USERS * tries().div_ceil(CODES)).collect();
    for users in users.chunks(USERS) {
        join_all(users.iter().map(|user| redeem_all(&testbed, &keys, *user))).await;
    }
}

/// Redeems all authorization codes of a user, each at two servers, and compares the answers with
/// the stored grants.
async fn redeem_all(testbed: &SsoTestbed, keys: &Value, user: usize) {
    let username = format!("person{user}");
    testbed.create_user(&username).await;
    let mut browser = SsoTestBrowser::new(testbed.http[user % 3].clone());
    // The scope `openid` is omitted to save time: without it, the servers sign no ID tokens.
    let path = testbed.cli.authorization(&[("scope", "email")]);
    browser.log_in(&path, &username).await.code();
    let grants = stream::iter(0..CODES).map(async |number| {
        let code = browser.clone().open(&path).await.code();
        let [one, other] = [number, number + 1].map(|server| &testbed.http[server % 3]);
        let redeemed = join(
            testbed.cli.redeem(one, &code),
            testbed.cli.redeem(other, &code),
        );
        let ((first, one), (second, other)) = redeemed.await;
        assert_eq!((first, second), (200, 200), "{one} {other}");
        assert_eq!(one["refresh_token"], other["refresh_token"]);
        let [one, other] = [one, other].map(|tokens| grant_id(&tokens, keys));
        assert_eq!(one, other);
        one
    });
    let grants: BTreeSet<_> = grants.buffer_unordered(CODES_AT_ONCE).collect().await;
    assert_eq!(grants.len(), CODES, "each code makes a grant of its own");
    assert_eq!(stored_grants(testbed, &browser).await, grants);
}

fn grant_id(tokens: &Value, keys: &Value) -> String {
    let (_, claims) = verified(&tokens["access_token"], keys).expect("a published key");
    claims["grant_id"].as_str().expect("a grant").to_owned()
}

/// The user at a browser, as a client of the first server's service.
async fn visitor(testbed: &SsoTestbed, browser: &SsoTestBrowser) -> (Caller, SessionUser) {
    let cookie = browser.cookie.as_deref().expect("logged in");
    let (_, session) = cookie.split_once('=').expect("a cookie");
    let session = PresentedToken::parse(session).expect("a session");
    let stranger = Caller::new(ClientAddress::parse("127.0.0.1").expect("an address"));
    let service = testbed.servers[0].server.service();
    let visitor = service
        .sessions()
        .authenticate(&stranger, session)
        .await
        .expect("answered");
    visitor.expect("a session")
}

/// Ids of all grants that the directory has for the user at this browser.
async fn stored_grants(testbed: &SsoTestbed, browser: &SsoTestBrowser) -> BTreeSet<String> {
    let (user, _) = visitor(testbed, browser).await;
    let service = testbed.servers[0].server.service();
    let apps = service.sso().connected_apps(&user).await.expect("a list");
    let grants = apps.into_iter().flat_map(|(_, grants)| grants);
    grants.map(|grant| grant.token.id.to_string()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_code_that_is_sent_again_in_time_keeps_its_grant_however_slow_the_servers_are() {
    let testbed = SsoTestbed::start().await;
    let mut browser = testbed.browser_of_ana().await;
    let code = browser.open(&testbed.gitea.authorization(&[])).await.code();
    let (caller, _) = visitor(&testbed, &browser).await;
    let service = testbed.servers[0].server.service();
    let sso = service.sso();
    let (issuer, _) = sso.current_issuer(&caller).await.expect("keys");
    let app = sso.app("gitea").expect("readable").expect("an app");
    let verifier = SecretFromOauthClient::new(VERIFIER.to_owned());
    let code = sso.verify_code(&issuer, &app, &code, Some(CALLBACK), Some(&verifier));
    let code = code.expect("a code");
    let redeem = || sso.redeem_code(&caller, &issuer, &app, &code);
    redeem().await.expect("a grant");

    // The time must pass while a request waits. If this thread is interrupted, the server answers
    // within the first poll.
    let again = (0..100).find_map(|_| {
        let mut again = Box::pin(redeem());
        let Some(answer) = again.as_mut().now_or_never() else {
            return Some(again);
        };
        answer.expect("the same grant");
        None
    });
    let again = again.expect("it waits for its command");
    testbed.pass_s(11);
    again.await.expect("the same grant");
}

/// Event that ends all OAuth grants of a user.
#[derive(Debug, Clone, Copy, PartialEq)]
enum TestAccessLossCause {
    Disabled,
    LoggedOut,
}

#[tokio::test(flavor = "multi_thread")]
async fn no_server_gives_a_token_after_a_logout_or_for_a_disabled_account() {
    let testbed = SsoTestbed::start_three().await;
    let ends = [
        TestAccessLossCause::Disabled,
        TestAccessLossCause::LoggedOut,
        TestAccessLossCause::Disabled,
        TestAccessLossCause::LoggedOut,
    ];
    let rounds = ends.into_iter().enumerate();
    join_all(rounds.map(|(round, end)| end_access(&testbed, round, end))).await;
}

async fn end_access(testbed: &SsoTestbed, round: usize, end: TestAccessLossCause) {
    let (gitea, http) = (&testbed.gitea, &testbed.http);
    let username = format!("person{round}");
    testbed.create_user(&username).await;
    let mut browser = SsoTestBrowser::new(http[round % 3].clone());
    let path = gitea.authorization(&[]);
    browser.log_in(&path, &username).await.code();
    let tokens = testbed.tokens(gitea, &mut browser, &[]).await;
    let (early, late) = (
        browser.open(&path).await.code(),
        browser.open(&path).await.code(),
    );

    // An authorization code is redeemed while the user's grants are being ended. In either order,
    // no grant may remain.
    let redeemed = gitea.redeem(&http[(round + 1) % 3], &early);
    let ends = async {
        match end {
            TestAccessLossCause::Disabled => testbed.set(&username, "disabled", "true").await,
            TestAccessLossCause::LoggedOut => {
                let hint = tokens["id_token"].as_str().expect("an ID token");
                let form = encoded(&[("id_token_hint", hint)]);
                browser.open(&format!("/oauth2/logout?{form}")).await.page();
            }
        }
    };
    let ((status, raced), ()) = join(redeemed, ends).await;
    let raced = (status == 200).then_some(raced);
    let invalid = (400, json!("invalid_grant"));
    for server in http {
        let (status, mut refused) = gitea.redeem(server, &late).await;
        assert_eq!((status, refused["error"].take()), invalid, "{end:?}");
        for tokens in [Some(&tokens), raced.as_ref()].into_iter().flatten() {
            let (status, mut refused) = gitea.refresh(server, &tokens["refresh_token"]).await;
            assert_eq!((status, refused["error"].take()), invalid, "{end:?}");
            assert_eq!(
                server.user_info(&tokens["access_token"]).await.0,
                401,
                "{end:?}"
            );
        }
    }
}
