//! Tests of `quorid events`.

use std::{
    fs,
    io::{BufRead as _, BufReader},
    process::Stdio,
};

use serde_json::Value;

use crate::directory::{CliTestCluster, words};

async fn with_users() -> CliTestCluster {
    let directory = CliTestCluster::start().await;
    for line in [
        "create ana Ana --set email=ana@example.org",
        "create ben Ben",
        "create cleo Cleo",
    ] {
        directory.succeed(&words(line));
    }
    directory
}

/// Runs `quorid events` for changes with more arguments, and returns the events.
fn changes(directory: &CliTestCluster, arguments: &str) -> Vec<Value> {
    let line = format!("events --type change --output json {arguments}");
    let text = directory.succeed(&words(&line));
    let parse = |line| serde_json::from_str(line).expect("JSON");
    text.lines().map(parse).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_shows_the_newest_events_and_exports_all() {
    let directory = with_users().await;
    for (arguments, expected) in [
        ("--limit 2", &["cleo", "ben"][..]),
        ("ana@example.org", &["ana"]),
        ("ben --since 1h --outcome success", &["ben"]),
        ("ben --outcome failure", &[]),
        ("--until 2001-01-01", &[]),
    ] {
        let events = changes(&directory, arguments);
        let targets = events.iter().filter_map(|event| event["target"].as_str());
        assert_eq!(targets.collect::<Vec<_>>(), expected, "{arguments}");
    }

    let output = directory.run(&words("events --type change --limit 1"));
    let table = String::from_utf8(output.stdout).expect("text");
    assert_eq!(table.lines().count(), 2, "{table}");
    assert!(table.contains("create cleo"), "{table}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("--limit"));

    let path = directory.write_file("events.csv", "");
    let output = directory.run(&["events", "--type", "change", "--csv", &path]);
    let csv = fs::read_to_string(&path).expect("written");
    let note = format!("wrote {} events", csv.lines().count() - 1);
    assert!(String::from_utf8_lossy(&output.stderr).contains(&note));
    assert!(csv.starts_with("id,time,type,outcome,count,"), "{csv}");
    assert_eq!(
        csv.lines().count(),
        1 + changes(&directory, "--since 1h").len()
    );

    let (_, reason) = directory.refuse(&words("events --follow --after later"));
    assert_eq!(reason, "INVALID_VALUE");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_period_that_begins_before_the_log_gets_a_warning() {
    let directory = with_users().await;
    for (line, warns) in [
        ("events --since 2001-01-01", true),
        ("events --until 2001-01-01 --output json", true),
        ("events --since 2001-01-01 --csv -", true),
        ("events --since 2999-01-01", false),
        ("events", false),
    ] {
        let output = directory.run(&words(line));
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{line}: {errors}");
        assert_eq!(errors.contains("log begins at"), warns, "{line}: {errors}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reserved_name_finds_an_account_that_cannot_be_restored() {
    let directory = with_users().await;
    directory.succeed(&words("cluster settings --set tombstones=0s"));
    directory.succeed(&words("delete ben"));
    assert_eq!(changes(&directory, "ben")[0]["action"], "delete");

    let output = directory.run(&words("events --app payrol"));
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(errors.contains("no app `payrol`"), "{errors}");
}

#[tokio::test(flavor = "multi_thread")]
async fn following_continues_after_an_event_and_ends_quietly_when_its_reader_does() {
    let directory = with_users().await;
    let ben = changes(&directory, "ben").remove(0);
    let id = ben["id"].as_str().expect("an ID");
    let line = format!("events --type change --output json --follow --after {id}");
    let mut follower = directory
        .admin(&words(&line))
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("started");
    {
        let mut lines = BufReader::new(follower.stdout.take().expect("piped")).lines();
        let mut next = || -> Value {
            let line = lines.next().expect("a line").expect("read");
            serde_json::from_str(&line).expect("JSON")
        };
        assert_eq!(next()["target"], "cleo");
        directory.succeed(&words("create dan Dan"));
        assert_eq!(next()["target"], "dan");
    }

    directory.succeed(&words("create eve Eve"));
    let output = follower.wait_with_output().expect("ended");
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
}
