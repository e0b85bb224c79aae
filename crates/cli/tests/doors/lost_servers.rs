//! Tests of the error messages that the command line shows while servers are down.

use std::process::Output;

use tokio::time::{Duration, Instant};

use crate::directory::CliTestCluster;

/// Time limit for every step of the tests. It is long, so that a busy machine does not cause a failure.
const PATIENCE: Duration = Duration::from_secs(60);

/// Starts a test cluster of three servers. Returns it with the index of the leader.
async fn three() -> (CliTestCluster, usize) {
    let mut directory = CliTestCluster::on_three().await;
    let leader = directory.cluster.leader(PATIENCE).await.expect("a leader");
    (directory, leader)
}

fn errors(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn with_a_server_down_a_mistyped_name_is_refused_and_a_removal_warns_about_fault_tolerance() {
    let (mut directory, leader) = three().await;
    let lost = (leader + 1) % 3;
    directory.cluster.kill9(lost).await.expect("killed");

    let refused = directory.refuse(&["cluster", "remove", "typo"]);
    assert_eq!(refused, (Some(3), "SERVER_NOT_FOUND".to_owned()));

    let name = directory.cluster.name(lost).to_owned();
    let removed = directory.run(&["cluster", "remove", &name, "--yes"]);
    let warning = errors(&removed);
    assert!(removed.status.success(), "{warning}");
    assert!(
        warning.contains("may fail drops from 1 to none"),
        "{warning}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_majority_the_cause_is_reported_and_stale_reads_are_suggested() {
    let (mut directory, leader) = three().await;
    directory.succeed(&["create", "ana", "Ana Lima"]);
    let revision = directory.lookup("ana")["revision"].to_string();
    let left = (leader + 1) % 3;
    directory
        .cluster
        .wait_applied(left, revision.parse().expect("a number"), PATIENCE)
        .await
        .expect("applied");
    directory.cluster.kill9(leader).await.expect("killed");
    let other = (leader + 2) % 3;
    directory.cluster.kill9(other).await.expect("killed");

    // Retry until the remaining server reports the lost majority; at first it still waits for the
    // old leader.
    let lookup = ["lookup", "ana", "--timeout", "5s"];
    let until = Instant::now() + PATIENCE;
    loop {
        let (exit, reason) = directory.refuse(&lookup);
        assert_eq!(exit, Some(5), "{reason}");
        if reason == "NO_QUORUM" {
            break;
        }
        assert!(Instant::now() < until, "still {reason}");
    }
    let told = errors(&directory.run(&lookup));
    for part in [
        "no majority of the servers",
        "--consistency stale",
        "Retrying for up to",
    ] {
        assert!(told.contains(part), "{told}");
    }
    directory.succeed(&["lookup", "ana", "--consistency", "stale"]);

    let refused = directory.refuse(&["cluster", "leader"]);
    assert_eq!(refused, (Some(5), "NO_QUORUM".to_owned()));
    let status = directory.succeed(&["cluster", "status"]);
    assert!(status.contains("2 of 3 voters do not answer"), "{status}");
}
