//! Tests that the whole cluster accepts each code and each signature once, and limits guesses of
//! codes.

use futures_util::future::{join, join_all};
use http::{StatusCode, header};
use quorid_factors::TestAuthenticator;

use super::{
    LOGIN, add_passkey, ana_with_totp, assert_logged_in, assert_page, enter_code, passkey_options,
    second_page,
};
use crate::sso::{
    browser::SsoTestBrowser,
    testbed::{ISSUER, SsoTestbed, tries},
};

/// Sends one form to two servers at the same moment, and asserts that exactly one of them begins a
/// session.
async fn assert_accepted_once(
    testbed: &SsoTestbed,
    round: usize,
    (page, button): (&str, &str),
    field: (&str, &str),
) {
    let send = async |server: usize| {
        let browser = SsoTestBrowser::new(testbed.http[server % 3].clone());
        browser.send_form(page, button, &[field]).await
    };
    let (one, other) = join(send(round), send(round + 1)).await;
    let mut answers = [&one, &other].map(|response| {
        (
            response.status(),
            response.headers().contains_key(header::SET_COOKIE),
        )
    });
    answers.sort_unstable();
    let expected = [
        (StatusCode::SEE_OTHER, true),
        (StatusCode::FORBIDDEN, false),
    ];
    assert_eq!(answers, expected, "try {round}: {one:?} {other:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn two_servers_that_get_one_code_at_the_same_moment_accept_it_once() {
    let (testbed, app, _) = ana_with_totp(SsoTestbed::start_three().await).await;
    for round in 0..tries() {
        let page = second_page(&mut testbed.browser(), LOGIN).await;
        let code = app.next_code(&testbed);
        assert_accepted_once(&testbed, round, (&page, "Continue"), ("code", &code)).await;
    }
    let page = second_page(&mut testbed.browser(), LOGIN).await;
    for (round, code) in app.recovery_codes.iter().enumerate() {
        assert_accepted_once(&testbed, round, (&page, "Continue"), ("code", code)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn two_servers_that_get_one_signature_at_the_same_moment_accept_it_once() {
    let testbed = SsoTestbed::start_three().await;
    // Synced passkeys have no counter, so only the challenge tells a replay from a new login.
    let mut device = TestAuthenticator::new([1; 32]);
    (device.is_backup_eligible, device.counts) = (true, false);
    add_passkey(&mut testbed.browser_of_ana().await, &mut device).await;
    for round in 0..tries() {
        // The page comes from a server that has answered the previous login, so that its challenge
        // is newer.
        let mut browser = SsoTestBrowser::new(testbed.http[round % 3].clone());
        let (_, page) = browser.open(LOGIN).await.page();
        let response = device.assert(ISSUER, &passkey_options(&page));
        assert_accepted_once(&testbed, round, (&page, "Log in"), ("passkey", &response)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn simultaneous_guesses_at_all_servers_get_ten_tries_and_lock_only_codes() {
    let (testbed, app, mut own) = ana_with_totp(SsoTestbed::start_three().await).await;
    let mut device = TestAuthenticator::new([1; 32]);
    add_passkey(&mut own, &mut device).await;
    let page = second_page(&mut testbed.browser(), LOGIN).await;
    let wrong = app.wrong_code(&testbed);

    let guesses = (0..60).map(async |guess| {
        let browser = SsoTestBrowser::new(testbed.http[guess % 3].clone());
        let answer = browser
            .send_form(&page, "Continue", &[("code", &wrong)])
            .await;
        answer.body().contains("The code is wrong")
    });
    let checked = join_all(guesses)
        .await
        .into_iter()
        .filter(|accepted| *accepted);
    assert_eq!(checked.count(), 10);

    let mut browser = testbed.browser();
    let right = enter_code(&mut browser, &page, &app.next_code(&testbed)).await;
    assert_page(right, 429, "Too many wrong codes");
    let response = device.assert(ISSUER, &passkey_options(&page));
    assert_logged_in(
        browser
            .press(&page, "Continue", &[("passkey", &response)])
            .await,
    );
    assert_logged_in(enter_code(&mut testbed.browser(), &page, &app.recovery_codes[0]).await);

    testbed.pass_s(15 * 60);
    let mut browser = testbed.browser();
    let page = second_page(&mut browser, LOGIN).await;
    assert_logged_in(enter_code(&mut browser, &page, &app.next_code(&testbed)).await);
}
