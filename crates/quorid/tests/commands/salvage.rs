//! Tests of a leader that returns with the only copy of acknowledged changes, and of
//! `quorid salvage`.

use std::{fs, path::Path, process::Command, time::SystemTime};

use tokio::time::Duration;

use crate::directory::{CliTestCluster, testbed};

const PATIENCE: Duration = Duration::from_secs(60);
const PASSWORD: &str = "violet-ladder-orbit-17";

fn copy(from: &Path, to: &Path) {
    let copied = Command::new("cp").arg("-a").args([from, to]).status();
    assert!(copied.expect("cp runs").success());
}

/// Runs commands whose arguments are separated by spaces.
fn run_all(directory: &CliTestCluster, commands: &[&str]) {
    for command in commands {
        directory.succeed(&command.split(' ').collect::<Vec<_>>());
    }
}

/// Makes the `lost` changes while one follower is down. Then the leader stops, and the other
/// follower returns with an older copy of its data directory, so that the two followers go on
/// without these changes. Returns the old leader.
async fn lose(directory: &mut CliTestCluster, lost: &[&str]) -> usize {
    let cluster = &mut directory.cluster;
    let leader = cluster.leader(PATIENCE).await.expect("a leader");
    let (absent, restored) = ((leader + 1) % 3, (leader + 2) % 3);
    assert!(cluster.digests_equal(PATIENCE).await.expect("digests"));
    cluster.stop(absent).await.expect("stopped");
    cluster.stop(restored).await.expect("stopped");
    let data = cluster.data_dir(restored).expect("a local server");
    let older = data.with_extension("older");
    copy(&data, &older);
    cluster.start(restored).await.expect("started");
    run_all(directory, lost);

    let cluster = &mut directory.cluster;
    // If the other server has become the leader, this one learns only now that the changes are
    // committed.
    assert!(cluster.digests_equal(PATIENCE).await.expect("digests"));
    cluster.kill9(restored).await.expect("killed");
    cluster.stop(leader).await.expect("stopped");
    fs::remove_dir_all(&data).expect("removed");
    fs::rename(&older, &data).expect("renamed");
    // Each election raises the term. The old leader must find the others in a later one than its
    // own.
    let mut term = 0;
    let stale_term = term_on_disk(&cluster.data_dir(leader).expect("a local server"));
    while term <= stale_term {
        for server in [absent, restored] {
            cluster.start(server).await.expect("started");
        }
        let new_leader = cluster.wait_ready(PATIENCE).await.expect("a new leader");
        term = cluster.status(new_leader).await.expect("a status").term;
        cluster.stop_all().await.expect("stopped");
    }
    for server in [absent, restored] {
        cluster.start(server).await.expect("started");
    }
    leader
}

fn term_on_disk(data: &Path) -> u64 {
    let log = quorid_server::check::check(data).expect("checked").log;
    log.and_then(|log| log.vote).expect("a vote").term
}

/// Starts the old leader, and waits until it has stopped by itself. Returns its data directory.
async fn returns_and_stops(directory: &mut CliTestCluster, leader: usize, why: &str) -> String {
    let (cluster, since) = (&mut directory.cluster, SystemTime::now());
    // The server may end before it has answered the testbed.
    let _ = cluster.start(leader).await;
    let refused = cluster.wait_event(since, PATIENCE, |event| event.is("refused"));
    let refused = refused.await.expect("a refusal");
    assert_eq!(refused.server, leader, "{}", refused.message);
    for part in ["the only copy", why, "quorid salvage"] {
        assert!(refused.message.contains(part), "{}", refused.message);
    }
    let until = tokio::time::Instant::now() + PATIENCE;
    while cluster.running().any(|server| server == leader) {
        assert!(tokio::time::Instant::now() < until, "the server still runs");
        cluster.take_ended().expect("its state");
        tokio::task::yield_now().await;
    }
    let data = cluster.data_dir(leader).expect("a local server");
    data.to_string_lossy().into_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_with_the_only_copy_stops_and_its_changes_are_brought_back() {
    let mut directory = CliTestCluster::on_three().await;
    let password = directory.write_file("password", PASSWORD);
    run_all(
        &directory,
        &[
            "create ana Ana",
            "create bo Bo",
            "create gone Gone",
            "create edited Edited",
            "group create staff",
            "group add staff bo",
        ],
    );
    let lost = [
        &format!("create cleo Cleo --password-file {password} --posix"),
        "create dan Dan --set manager=cleo",
        "modify ana --set title=Head --set phone=111",
        &format!("modify bo bob --new-password-file {password}"),
        "create twin Lost",
        "delete gone",
        "delete edited",
        "group create ops",
        "group add ops ana",
        "group create team",
        "group add team cleo ana",
        "group remove staff bob",
    ];
    let leader = lose(&mut directory, &lost).await;
    run_all(
        &directory,
        &[
            "modify ana --set phone=222",
            "create twin Other",
            "modify edited --set title=Busy",
            "group create ops",
            "create eva Eva --posix",
        ],
    );
    let data = returns_and_stops(&mut directory, leader, "is committed here").await;

    let listed = directory.succeed(&["salvage", &data]);
    assert_eq!(listed.lines().count(), lost.len(), "{listed}");
    assert!(
        listed.contains("account cleo created") && !listed.contains("eva"),
        "{listed}"
    );
    assert_eq!(directory.refuse(&["lookup", "cleo"]).0, Some(3));

    for _ in 0..2 {
        let applied = directory.run(&["salvage", &data, "--apply"]);
        let warnings = String::from_utf8_lossy(&applied.stderr);
        assert_eq!(applied.status.code(), Some(7), "{warnings}");
        for part in [
            "account ana: phone keeps its value",
            "account twin: ",
            "account edited: not deleted",
            "group ops: ",
            "account cleo: posix_number keeps its value",
        ] {
            assert!(warnings.contains(part), "{warnings}");
        }
        let ana = directory.succeed(&["lookup", "ana"]);
        assert!(ana.contains("Head") && ana.contains("222"), "{ana}");
        for username in ["cleo", "bob"] {
            let logged_in = directory.run_as(username, PASSWORD, &["lookup", username]);
            assert!(logged_in.status.success(), "{username}");
        }
        assert!(directory.succeed(&["lookup", "dan"]).contains("cleo"));
        assert_eq!(directory.lookup("twin")["full_name"], "Other");
        assert_eq!(directory.refuse(&["lookup", "gone"]).0, Some(3));
        let team = directory.succeed(&["group", "show", "team"]);
        assert!(team.contains("cleo") && team.contains("ana"), "{team}");
        assert!(
            !directory
                .succeed(&["group", "show", "staff"])
                .contains("bob")
        );
    }
    assert_eq!(directory.lookup("edited")["full_name"], "Edited");
    assert!(!directory.succeed(&["group", "show", "ops"]).contains("ana"));

    // Another run does not undo what was changed after the first one.
    run_all(
        &directory,
        &[
            "group remove team cleo",
            "modify ana --clear title",
            "delete dan",
        ],
    );
    directory.run(&["salvage", &data, "--apply"]);
    assert!(
        !directory
            .succeed(&["group", "show", "team"])
            .contains("cleo")
    );
    assert!(!directory.succeed(&["lookup", "ana"]).contains("Head"));
    assert_eq!(directory.refuse(&["lookup", "dan"]).0, Some(3));

    let checked = directory.run(&["check", &data]);
    assert!(String::from_utf8_lossy(&checked.stderr).contains("quorid salvage"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_does_not_replace_the_only_copy() {
    let cluster = testbed()
        .setting("log_keep_entries", 10)
        .setting("snapshot_after_entries", 10);
    let cluster = cluster.start().await.expect("a cluster");
    let mut directory = CliTestCluster { cluster };
    run_all(&directory, &["create ana Ana"]);
    let leader = lose(&mut directory, &["create cleo Cleo"]).await;
    run_all(&directory, &["bench create --count 200"]);
    let data = returns_and_stops(&mut directory, leader, "snapshot lacks").await;

    let state_file = format!("{data}/state.redb");
    assert!(
        directory
            .succeed(&["salvage", &state_file])
            .contains("cleo created")
    );
    directory.succeed(&["salvage", &data, "--apply"]);
    assert_eq!(directory.lookup("cleo")["full_name"], "Cleo");

    let other = CliTestCluster::start().await;
    assert_eq!(other.refuse(&["salvage", &data, "--apply"]).0, Some(2));
}
