//! Test of servers with full disks. A high disk reserve simulates them, because a disk that is
//! really full would affect other programs.

use std::time::Instant;

use quorid_api::{NewAccount, ServerStatus};
use tokio::time::{Duration, sleep};

use crate::directory::{CliTestCluster, testbed};

/// Time limit for every step of the test. It is long, so that a busy machine does not cause a
/// failure.
const PATIENCE: Duration = Duration::from_secs(120);
/// Maximum value of the setting for the disk reserve in bytes. No disk has as much free space, so
/// it counts as full.
const ALL: u64 = 1 << 40;
const NONE: u64 = 0;

impl CliTestCluster {
    /// Changes the setting for the disk reserve of a server and restarts the server.
    async fn set_reserve(&mut self, server: usize, from: u64, to: u64) {
        let file = self.file(&format!("{}.toml", self.cluster.name(server)));
        let line = |bytes: u64| format!("disk_reserve_bytes = {bytes}\n");
        let config = std::fs::read_to_string(&file).expect("its configuration");
        assert!(config.contains(&line(from)), "{config}");
        std::fs::write(&file, config.replace(&line(from), &line(to))).expect("written");
        self.cluster.stop(server).await.expect("stopped");
        self.cluster.start(server).await.expect("started");
        self.cluster.wait_ready(PATIENCE).await.expect("a leader");
    }

    /// Waits until the status of each server in the cluster meets a condition.
    async fn wait_for_all(&self, what: &str, is_so: impl Fn(&ServerStatus) -> bool) {
        let until = Instant::now() + PATIENCE;
        loop {
            let statuses = self.cluster.statuses().await;
            if statuses.len() == self.cluster.len()
                && statuses.iter().all(|(_, status)| is_so(status))
            {
                return;
            }
            assert!(Instant::now() < until, "not all {what}: {statuses:?}");
            sleep(Duration::from_millis(50)).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn full_disks_prevent_new_accounts_and_nothing_else() {
    let cluster = testbed()
        .setting("disk_reserve_bytes", 0)
        .start()
        .await
        .expect("a cluster");
    let mut directory = CliTestCluster { cluster };
    let client = directory.cluster.admin().expect("a client");
    let zoe = NewAccount {
        login_name: "zoe".to_owned(),
        real_name: "Zoe".to_owned(),
        request_id: Some(client.fresh_request_id().await.expect("an id")),
        ..NewAccount::default()
    };
    let first = client.create_account(zoe.clone()).await.expect("created");
    directory.succeed(&["create", "ana", "Ana Lima"]);
    directory.succeed(&["create", "ben", "Ben Okri"]);
    directory.succeed(&["group", "create", "staff"]);
    directory.succeed(&["group", "add", "staff", "ana"]);

    // A full disk on only one server does not stop the cluster from creating accounts.
    directory.set_reserve(0, NONE, ALL).await;
    let status = directory.succeed(&["cluster", "status"]);
    assert!(status.contains("the disk of s1 has"), "{status}");
    directory.succeed(&["create", "clara", "Clara Sen"]);

    directory.set_reserve(1, NONE, ALL).await;
    directory
        .wait_for_all("refuse", |status| status.creates_refused)
        .await;
    let users = directory.write_file("people.csv", "login_name,real_name\nemil,Emil\nfay,Fay\n");
    let photo = format!("description={}", "x".repeat(1025));
    for refused in [
        &["create", "dora", "Dora Ek"][..],
        &["group", "create", "guests"],
        &["group", "add", "staff", "ben"],
        &["modify", "ana", "--set", &photo],
        &["import", &users],
    ] {
        let expected = (Some(5), "INSUFFICIENT_STORAGE".to_owned());
        assert_eq!(directory.refuse(refused), expected, "{refused:?}");
    }
    let refused = directory.run(&["create", "dora", "Dora Ek"]);
    let refused = String::from_utf8(refused.stderr).expect("text");
    for server in [0, 1] {
        let name = directory.cluster.name(server);
        let data_dir = directory.cluster.data_dir(server).expect("on this machine");
        let named = format!("free in {}", data_dir.display());
        assert!(
            refused.contains(name) && refused.contains(&named),
            "{refused}"
        );
    }
    let again = client.create_account(zoe).await.expect("the first outcome");
    assert_eq!(again, first);

    directory.succeed(&["modify", "ana", "ana.lima", "--set", "title=Head"]);
    directory.succeed(&["modify", "ana.lima", "--set", "disabled=true"]);
    directory.succeed(&["group", "remove", "staff", "ana.lima"]);
    directory.erase("ben");
    directory.erase_group("staff");
    assert_eq!(
        directory.succeed(&["get", "users"]),
        "zoe\nana.lima\nclara\n"
    );
    let status = directory.succeed(&["cluster", "status"]);
    assert!(
        status.contains("new accounts, groups and members are rejected"),
        "{status}"
    );

    directory.set_reserve(1, ALL, NONE).await;
    directory
        .wait_for_all("accept", |status| !status.creates_refused)
        .await;
    directory.succeed(&["create", "dora", "Dora Ek"]);
}
