//! Test of a client that tries to guess passwords.

use std::time::{Duration, SystemTime};

use quorid_api::{AccountName, Client, Error, Read};
use quorid_lab::testbed::LogEvent;

use crate::directory::CliTestCluster;

/// Time limit for every step of the test. It is long, so that a busy machine does not cause a
/// failure.
const PATIENCE: Duration = Duration::from_secs(60);
pub(crate) const RIGHT: &str = "open millet";

/// Result of a login by an unauthenticated client: `right`, or the reason of the refusal.
pub(crate) async fn answer(stranger: &Client, username: &str, password: &str) -> String {
    let name = AccountName::Login(username.to_owned());
    let password = password.into();
    let checked = stranger.check_password(&name, &password, Read::Linearizable);
    match checked.await {
        Ok(_) => "right".to_owned(),
        Err(Error::Rejected(refused)) => refused.reason.to_string(),
        Err(other) => panic!("{other}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_is_locked_at_all_servers_until_an_admin_lifts_that() {
    let mut directory = CliTestCluster::on_three().await;
    let since = SystemTime::now();
    let password = directory.write_file("password", RIGHT);
    directory.succeed(&["create", "ana", "Ana Lima", "--password-file", &password]);
    directory.succeed(&["cluster", "settings", "--set", "lockout_failures=3"]);
    let stranger = directory.cluster.client().expect("a client");
    for username in ["ana", "nobody"] {
        for guess in ["123456", "password", "qwerty"] {
            let answer = answer(&stranger, username, guess).await;
            assert_eq!(answer, "WRONG_PASSWORD", "{username}: {guess}");
        }
        let answer = answer(&stranger, username, RIGHT).await;
        assert_eq!(answer, "TOO_MANY_FAILURES", "{username}");
    }

    let failed =
        |line: &LogEvent| line.is("login_failed") && line.text("login_name") == Some("(unknown)");
    let failed = directory.cluster.wait_event(since, PATIENCE, failed).await;
    let failed = failed.expect("a line for each failure");
    assert!(!format!("{failed:?}").contains("nobody"), "{failed:?}");
    assert_eq!(failed.text("address"), Some("127.0.0.1"));
    let locked =
        |line: &LogEvent| line.is("account_locked") && line.text("login_name") == Some("ana");
    let locked = directory.cluster.wait_event(since, PATIENCE, locked).await;
    locked.expect("the lock is replicated");
    assert!(directory.lookup("ana")["attributes"]["locked_until"].is_string());

    // The account stays locked after a change of leader: the lock is replicated, although the count
    // of wrong passwords is not.
    directory.succeed(&["cluster", "transfer"]);
    directory
        .cluster
        .wait_ready(PATIENCE)
        .await
        .expect("a leader");
    assert_eq!(answer(&stranger, "ana", RIGHT).await, "WRONG_PASSWORD");
    directory.succeed(&["modify", "ana", "--clear", "locked_until"]);
    assert_eq!(answer(&stranger, "ana", RIGHT).await, "right");
}
