//! Tests of the commands that users guess.

use quorid_test_support::app::CALLBACK;
use serde_json::Value;

use crate::directory::{CliTestCluster, words};

#[tokio::test(flavor = "multi_thread")]
async fn create_changes_nothing_that_exists_and_modify_creates_nothing() {
    let directory = CliTestCluster::start().await;
    directory.set_up_sso();
    let secret = directory.write_file("secret", "s3cret");
    for (noun, options, change) in [
        (
            "app",
            format!("--everybody --redirect-uri {CALLBACK}"),
            "--display-name Other",
        ),
        (
            "provider",
            format!("--preset github --client-id id --secret-file {secret} --organization acme"),
            "--client-id other",
        ),
    ] {
        let name = format!("my-{noun}");
        let refuse = |line: String| directory.refuse(&words(&line)).0;
        let succeed = |line: String| directory.succeed(&words(&line));
        assert_eq!(refuse(format!("{noun} modify {name} {options}")), Some(3));
        assert_eq!(refuse(format!("user show {name}")), Some(3));

        succeed(format!("{noun} create {name} {options}"));
        let created = directory.lookup(&name)["etag"].take();
        assert_eq!(refuse(format!("{noun} create {name} {change}")), Some(1));
        assert_eq!(directory.lookup(&name)["etag"], created);

        succeed(format!("{noun} modify {name} {change}"));
        assert_ne!(directory.lookup(&name)["etag"], created);
        succeed(format!("{noun} delete {name}"));
        assert_eq!(refuse(format!("user show {name}")), Some(3));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_app_create_continues() {
    let directory = CliTestCluster::start().await;
    directory.set_up_sso();
    directory.succeed(&words("service create wiki"));
    directory.succeed(&words(&format!(
        "service create shop --set redirect_uri={CALLBACK} --set open_to=everybody"
    )));
    for name in ["wiki", "shop"] {
        let line = format!("app create {name} --everybody --redirect-uri {CALLBACK} --output json");
        let app: Value = serde_json::from_str(&directory.succeed(&words(&line))).expect("JSON");
        assert!(
            app["client_secret"].as_str().expect("text").len() > 30,
            "{app}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_email_address_finds_its_account_unless_it_is_a_username() {
    let directory = CliTestCluster::start().await;
    directory.succeed(&words(
        "user create ana Ana --set mail=ana@example.org --set mail=lima@example.org --set mail=a*b@example.org",
    ));
    directory.succeed(&words("user create lima@example.org Other"));
    for address in ["Ana@example.org", "a*b@example.org"] {
        assert_eq!(directory.lookup(address)["username"], "ana");
    }
    assert_eq!(directory.lookup("lima@example.org")["full_name"], "Other");
    for unknown in ["ben@example.org", "ana@*", "x@y\"or(mail=*)"] {
        assert!(
            !directory.run(&["user", "show", unknown]).status.success(),
            "{unknown}"
        );
    }
    assert_eq!(
        directory.refuse(&words("lookup ben@example.org")),
        (Some(3), "ACCOUNT_NOT_FOUND".to_owned())
    );
    assert_eq!(
        directory
            .refuse(&words("service modify ana --set description=Ours"))
            .0,
        Some(2)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_begin_at_a_date_or_a_time() {
    let directory = CliTestCluster::start().await;
    for name in ["ana", "ben", "cleo", "dan", "eve"] {
        directory.succeed(&["user", "create", name, name]);
    }
    let changes = |since: &str| -> Vec<Value> {
        let lines = directory.succeed(&["changes", "--since", since, "--output", "json"]);
        lines
            .lines()
            .map(|line| serde_json::from_str(line).expect("JSON"))
            .collect()
    };
    let all = changes("2000-01-01");
    assert_eq!(all, changes("0"));
    assert_eq!(all.last().expect("a change")["display_name"], "eve");
    for change in &all {
        let first = all.iter().position(|other| other["time"] == change["time"]);
        assert_eq!(
            changes(change["time"].as_str().expect("a time")),
            all[first.expect("itself")..]
        );
    }
    assert!(changes("2999-01-01T00:00:00+01:00").is_empty());
    let refused = directory.run(&["changes", "--since", "yesterday"]);
    assert!(
        String::from_utf8_lossy(&refused.stderr).contains("a date such as"),
        "{refused:?}"
    );
}
