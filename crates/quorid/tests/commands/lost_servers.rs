//! Tests of the messages that admins see while servers are down.

use std::{fs, io, process::Output, time::SystemTime};

use quorid_storage::{DataDirectory, Disk as _, LogOptions, LogPayload};
use tokio::{
    process::Command,
    time::{Duration, Instant, timeout},
};

use crate::directory::{CliTestCluster, program, testbed};

/// Time limit for every step of the tests. It is long, so that a busy machine does not cause a
/// failure.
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
    directory.set_up_sso();
    directory.succeed(&["backup", "set", "--new-key"]);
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
    let backup = directory.run(&["backup", "-", "--consistency", "stale", "--without-secret"]);
    assert!(backup.status.success(), "{}", errors(&backup));
    assert!(backup.stdout.starts_with(b"age-"));

    let refused = directory.refuse(&["cluster", "leader"]);
    assert_eq!(refused, (Some(5), "NO_QUORUM".to_owned()));
    let status = directory.succeed(&["cluster", "status"]);
    assert!(
        status.contains("2 of 3 voters are not responding"),
        "{status}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_third_start_that_cannot_apply_the_log_warns_with_the_remedy() {
    let mut directory = CliTestCluster::start().await;
    directory.cluster.stop_all().await.expect("stopped");
    {
        let data = directory.cluster.data_dir(0).expect("a local server");
        let disk = DataDirectory::open(&data).expect("a data directory");
        let log = disk.open_log(&LogOptions::default());
        let log = log.expect("a log");
        let mut at = log.state().last.expect("an entry");
        at.index += 1;
        // This command ends the server at every start, as one does that needs too much memory.
        let undecodable = LogPayload::Command(vec![0xff].into());
        let done = Box::new(|synced: io::Result<()>| synced.expect("synced"));
        log.append(vec![(at, undecodable)], done).expect("appended");
    }
    let data = directory.file(directory.cluster.name(0));
    let checked = errors(&directory.run(&["check", &data.to_string_lossy()]));
    assert!(checked.contains("reading a stored command"), "{checked}");
    let config = directory.file(&format!("{}.toml", directory.cluster.name(0)));
    for start in 1..=3 {
        let mut serve = Command::new(program());
        serve.arg("serve").arg("--config").arg(&config);
        let output = timeout(PATIENCE, serve.kill_on_drop(true).output()).await;
        let log = errors(&output.expect("it ends").expect("it runs"));
        let warning = log.lines().find(|line| line.contains("replay_repeated"));
        let has_remedy = warning.map(|warning| warning.contains("quorid recover"));
        assert_eq!(has_remedy, (start == 3).then_some(true), "{start}: {log}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_emptied_server_shows_in_the_status_and_is_replaced_with_its_old_configuration() {
    let mut cluster = testbed().restored(false).start().await.expect("a cluster");
    let lost = (cluster.leader(PATIENCE).await.expect("a leader") + 1) % 3;
    cluster.kill9(lost).await.expect("killed");
    fs::remove_dir_all(cluster.data_dir(lost).expect("a local server")).expect("removed");
    let since = SystemTime::now();
    cluster.start(lost).await.expect("started");
    let waits = cluster.wait_event(since, PATIENCE, |event| event.is("cluster_exists"));
    waits.await.expect("it waits");
    let directory = CliTestCluster { cluster };

    let status = directory.run(&["cluster", "status"]);

    assert!(
        status.status.success() && !errors(&status).contains("majority"),
        "{status:?}"
    );
    let verify = directory.run(&["cluster", "verify", "--timeout", "3s"]);
    assert!(
        verify.status.code() == Some(5) && !errors(&verify).contains("majority"),
        "{verify:?}"
    );
    directory.succeed(&["cluster", "replace", directory.cluster.name(lost)]);
    directory.succeed(&["cluster", "verify"]);
}
