//! Tests of the protection against password guessing: attackers are slowed down, and honest clients
//! can still log in.

use std::time::{Duration, Instant};

use quorid_api::proto::{
    Account, Attribute, CheckPasswordRequest, CreateAccountRequest, GetAccountRequest,
    accounts_client::AccountsClient,
};
use quorid_runtime::access::AccessMode;
use tonic::{Code, transport::Channel};

use crate::support::{TestServer, accounts, change_setting, refusal, with_login};

const GUESSES: [&str; 4] = ["123456", "password", "qwerty", "letmein"];

pub(crate) async fn create(
    admin: &mut AccountsClient<Channel>,
    username: &str,
    more: &[(&str, &str)],
) {
    let attributes = more.iter().map(|(name, value)| Attribute {
        name: (*name).to_owned(),
        values: vec![(*value).to_owned()],
    });
    let account = Account {
        login_name: username.to_owned(),
        real_name: "Somebody".to_owned(),
        attributes: attributes.collect(),
        ..Account::default()
    };
    let request = CreateAccountRequest {
        account: Some(account),
        password: "secret".to_owned(),
        ..CreateAccountRequest::default()
    };
    admin.create_account(request).await.expect("created");
}

pub(crate) fn check(username: &str, password: &str) -> CheckPasswordRequest {
    CheckPasswordRequest {
        name: format!("accounts/login:{username}"),
        password: password.to_owned(),
        read: None,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn guessers_get_the_same_answers_whether_an_account_exists_or_not() {
    let server = TestServer::start(AccessMode::Closed).await;
    let channel = server.connect_as_admin().await;
    // The lock lasts for minutes. The first delay alone can end between two requests on a busy
    // machine.
    change_setting(&channel, "lockout_failures", Some(3)).await;
    let mut admin = accounts(&channel);
    create(&mut admin, "ana", &[]).await;
    create(&mut admin, "dora", &[("disabled", "true")]).await;
    let mut stranger = accounts(&server.connect_without_certificate().await);
    let wrong = (Code::Unauthenticated, "WRONG_PASSWORD".to_owned());
    let held_up = (Code::ResourceExhausted, "TOO_MANY_FAILURES".to_owned());
    let expected = [wrong.clone(), wrong.clone(), wrong, held_up];
    for username in ["ana", "dora", "nobody"] {
        for (guess, expected) in GUESSES.iter().zip(&expected) {
            let answer = refusal(stranger.check_password(check(username, guess)).await);
            assert_eq!(answer, *expected, "{username}: {guess}");
        }
    }
    let metrics = server.get("/metrics").await;
    for line in [
        "quorid_logins_failed_total 9\n",
        "quorid_logins_held_up_total 3\n",
    ] {
        assert!(metrics.contains(line), "{metrics}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn by_default_no_password_is_checked_for_a_second_after_three_wrong_ones() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = accounts(&server.connect_as_admin().await);
    create(&mut admin, "ana", &[]).await;
    let mut stranger = accounts(&server.connect_without_certificate().await);
    let mut last_guess = Instant::now();
    for guess in &GUESSES[..3] {
        last_guess = Instant::now();
        refusal(stranger.check_password(check("ana", guess)).await);
    }
    match stranger.check_password(check("ana", "secret")).await {
        // A busy machine can miss the whole delay.
        Ok(_) => assert!(last_guess.elapsed() >= Duration::from_secs(1)),
        refused => assert_eq!(refusal(refused).1, "TOO_MANY_FAILURES"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_connection_that_logged_in_keeps_working_while_others_guess() {
    let server = TestServer::start(AccessMode::Closed).await;
    let channel = server.connect_as_admin().await;
    change_setting(&channel, "lockout_failures", Some(3)).await;
    create(&mut accounts(&channel), "ana", &[]).await;
    let mut hers = accounts(&server.connect_without_certificate().await);
    let mut anothers = accounts(&server.connect_without_certificate().await);
    let read = |password: &str| {
        let get = GetAccountRequest {
            name: "accounts/login:ana".to_owned(),
            ..GetAccountRequest::default()
        };
        with_login(&format!("ana:{password}"), get)
    };
    hers.get_account(read("secret")).await.expect("right");
    for guess in &GUESSES[..3] {
        refusal(anothers.get_account(read(guess)).await);
    }
    // While logins to an account are refused, the right password gets the same answer as a wrong
    // one.
    for guess in ["secret", GUESSES[3]] {
        let (_, reason) = refusal(anothers.get_account(read(guess)).await);
        assert_eq!(reason, "TOO_MANY_FAILURES", "{guess}");
    }
    hers.get_account(read("secret")).await.expect("still right");
}
