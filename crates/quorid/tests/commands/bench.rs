//! Tests of `quorid bench`, with one kind of requests and with two compared kinds.

use serde_json::Value;

use crate::directory::{CliTestCluster, testbed};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make long-tests"]
async fn both_compared_kinds_of_requests_are_made() {
    let directory = CliTestCluster::start().await;
    let (code, reason) = directory.refuse(&["bench", "member"]);
    assert_eq!((code, reason.as_str()), (Some(1), "NOTHING_TO_LOOK_UP"));
    directory.succeed(&["bench", "create", "--count", "10"]);

    for (kind, names) in [
        ("member", "10"),
        ("groups", "1"),
        ("mail", "20"),
        ("title", "20"),
    ] {
        let json = directory.succeed(&[
            "bench", kind, "--names", names, "--rounds", "3", "--count", "5", "--output", "json",
        ]);
        let found: Value = serde_json::from_str(&json).expect("JSON");
        for side in [0, 1] {
            assert_eq!(found["sides"][side]["succeeded"], 15, "{found}");
        }
        assert_eq!(found["ratios"].as_array().map(Vec::len), Some(3), "{found}");
    }

    let groups = directory.succeed(&["get", "groups"]);
    let large: Vec<_> = groups
        .lines()
        .filter(|line| line.ends_with("-group"))
        .collect();
    assert_eq!((groups.lines().count(), large.len()), (1_001, 1));
    let json = directory.succeed(&["group", "show", large[0], "--output", "json"]);
    let large: Value = serde_json::from_str(&json).expect("JSON");
    // The benchmark's large group has the ten accounts that existed before, and the five members
    // that the last round added.
    assert_eq!(large["members"].as_array().map(Vec::len), Some(15));
    let users = directory.succeed(&["get", "users", "--where", "mail=*"]);
    // Every account has an email address: those of `create`, `member`, `groups`, `mail` and
    // `title`.
    assert_eq!(users.lines().count(), 10 + 5 + 1 + 20 + 20);
    let titled = directory.succeed(&["get", "users", "--where", "title=title-of-*"]);
    assert_eq!(titled.lines().count(), 20);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_prefix_may_have_53_characters() {
    let directory = CliTestCluster::start().await;
    let prefix = "p".repeat(53);
    for _ in 0..2 {
        directory.succeed(&["bench", "create", "--count", "20", "--prefix", &prefix]);
    }
    let users = directory.succeed(&["get", "users", "--where", "mail=*"]);
    let created = users.lines().filter(|line| line.starts_with(&prefix));
    assert_eq!(created.count(), 40);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_may_not_set_attributes_creates_accounts_without_them() {
    let cluster = testbed().servers(1).setting("access", "open");
    let cluster = cluster.start().await.expect("a cluster");
    let directory = CliTestCluster { cluster };
    let password = directory.write_file("password", "open millet");
    directory.succeed(&["create", "eve", "Eve", "--password-file", &password]);

    let words = ["bench", "create", "--count", "5", "--clients", "2"];
    let output = directory.run_as("eve", "open millet", &words);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    assert!(errors.contains("without attributes"), "{errors}");
    assert_eq!(directory.succeed(&["get", "users"]).lines().count(), 6);
    let with_email = directory.succeed(&["get", "users", "--where", "mail=*"]);
    assert_eq!(with_email, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_share_connections_and_json_has_what_they_found() {
    let directory = CliTestCluster::start().await;
    for (kind, clients, connections, requests) in [
        ("create", 5, 2, 20),
        ("lookup", 3, 3, 9),
        ("mixed", 1, 1, 4),
    ] {
        let json = directory.succeed(&[
            "bench",
            kind,
            "--clients",
            &clients.to_string(),
            "--connections",
            &connections.to_string(),
            "--count",
            &requests.to_string(),
            "--output",
            "json",
        ]);
        let found: Value = serde_json::from_str(&json).expect("JSON");
        assert_eq!(found["kind"], kind);
        assert_eq!(found["clients"], clients, "{found}");
        assert_eq!(found["connections"], connections, "{found}");
        assert_eq!(found["succeeded"], requests, "{found}");
        assert_eq!(found["failed"], 0, "{found}");
        assert!(found["longest_gap_ms"].as_f64() > Some(0.0), "{found}");
        let latency = ["p50", "p95", "p99", "max"].map(|name| found["latency_us"][name].as_u64());
        assert!(latency.is_sorted() && latency[0] > Some(0), "{found}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn options_that_do_not_fit_the_workload_are_refused() {
    let directory = CliTestCluster::start().await;
    for arguments in [
        ["bench", "mail", "--seconds", "1"],
        ["bench", "mail", "--count", "1000001"],
        ["bench", "create", "--rounds", "1"],
    ] {
        let refused = directory.refuse(&arguments);
        assert_eq!(refused, (Some(2), "USAGE".to_owned()), "{arguments:?}");
    }
    assert_eq!(directory.succeed(&["get", "users"]), "");
}
