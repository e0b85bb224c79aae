//! Test of a cluster whose servers and clients have two versions: the released version and the one
//! under test. One server after another is upgraded, then downgraded to the released version, and
//! upgraded again, while users are logged in.
//!
//! `make upgrade-test` builds the released version and runs this test.

mod users;

use std::{
    env,
    path::{Path, PathBuf},
    time::{Duration, Instant, SystemTime},
};

use quorid_api::ServerStatus;
use quorid_directory::FeatureLevel;
use quorid_lab::testbed::Testbed;
use quorid_test_support::http::Server;
use serde_json::{Value, json};
use tokio::{sync::RwLockWriteGuard, time::sleep};

use self::users::Users;
use super::{
    PATIENCE, check, clients,
    commands::{AdminCliTestRunner, BackgroundCliTestClients},
    program,
    workload::RunningTestWorkload,
};

/// Number of log entries that servers keep in this test. It is low, so that a server that was down
/// for a while needs a snapshot.
const LOG_KEEP_ENTRIES: i64 = 200;

/// Number of test clients that use the client library. It is low, because test clients that run
/// commands share the machine with them.
const CLIENTS: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum UpgradeTestProgramVersion {
    Released,
    New,
}
use UpgradeTestProgramVersion::{New, Released};

/// A step of the upgrade test. Servers are numbered from 0.
#[derive(Clone, Copy, Debug)]
enum UpgradeTestStep {
    /// Stops a server by SIGTERM, and restarts it with the given version of the program.
    Exchange(usize, UpgradeTestProgramVersion),
    /// Makes a server the leader of the cluster, kills it, and restarts it.
    KillLeader(usize),
    /// Kills a server, and restarts it when the other servers have removed log entries that it
    /// lacks, so that it receives a snapshot.
    SendSnapshot(usize),
    /// Makes a server the leader, and has users log in, log out and be disabled.
    LogIn(usize),
}
use UpgradeTestStep::{Exchange, KillLeader, LogIn, SendSnapshot};

const STEPS: &[UpgradeTestStep] = &[
    LogIn(0),
    Exchange(0, New),
    // A leader of the released version sends a snapshot to a server of the new version.
    SendSnapshot(0),
    LogIn(1),
    KillLeader(1),
    LogIn(0),
    KillLeader(0),
    Exchange(1, New),
    // A leader of the new version sends a snapshot to a server of the released version.
    SendSnapshot(2),
    Exchange(2, New),
];

/// The steps after [`STEPS`] with `QUORID_TEST_ROLLBACK=one`, which takes less time.
const ROLLBACK_OF_ONE: &[UpgradeTestStep] = &[Exchange(0, Released), Exchange(0, New)];

const ROLLBACK_OF_ALL: &[UpgradeTestStep] = &[
    // Downgrade all servers to the released version.
    Exchange(0, Released),
    KillLeader(0),
    KillLeader(1),
    Exchange(1, Released),
    Exchange(2, Released),
    // Upgrade all servers again.
    Exchange(0, New),
    Exchange(1, New),
    Exchange(2, New),
];

struct ClusterUpgradeTest {
    cluster: Testbed,
    /// Version of the program that each server of the test runs.
    versions: [UpgradeTestProgramVersion; 3],
    released: PathBuf,
    workload: RunningTestWorkload,
    commands: BackgroundCliTestClients,
    users: Users,
}

/// Test of upgrades and downgrades. The environment variable `QUORID_RELEASED` has the path of the
/// released program.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the program of the released version: make upgrade-test"]
async fn servers_are_upgraded_and_taken_back_without_an_error_at_any_client() {
    let released = env::var_os("QUORID_RELEASED").expect("QUORID_RELEASED names a program");
    let released = PathBuf::from(released);
    let cluster = Testbed::builder(&released)
        // The servers have long election time-outs. Otherwise a busy machine would cause further
        // elections.
        .setting("timing", "wan")
        .setting("log_keep_entries", LOG_KEEP_ENTRIES)
        .setting("snapshot_after_entries", LOG_KEEP_ENTRIES / 2)
        .start()
        .await
        .expect("a cluster of the released version");
    cluster.disable_retention(PATIENCE).await.expect("set");
    let commands =
        [("released", &*released), ("new", Path::new(program()))].map(|(name, program)| {
            (
                name.to_owned(),
                AdminCliTestRunner::new(program, &cluster, PATIENCE),
            )
        });
    let admin = AdminCliTestRunner::new(&released, &cluster, PATIENCE);
    let enable_leases = ["cluster", "settings", "--set", "read_lease=2s"];
    let output = admin.output(&enable_leases).await;
    assert!(output.status.success(), "{output:?}");
    let users = Users::set_up(&cluster, admin, STEPS.len() + ROLLBACK_OF_ALL.len() + 2).await;
    // The new CLI shows single sign-on while all servers still run the released version.
    let new_cli = AdminCliTestRunner::new(Path::new(program()), &cluster, PATIENCE);
    assert_eq!(new_cli.succeed(&["sso", "show"]).await["ready"], true);
    let mut upgrade = ClusterUpgradeTest {
        workload: RunningTestWorkload::start(clients(&cluster, CLIENTS), 11),
        commands: BackgroundCliTestClients::start(commands),
        versions: [Released; 3],
        cluster,
        released,
        users,
    };
    upgrade.end_membership().await;
    let rollback = if env::var("QUORID_TEST_ROLLBACK").is_ok_and(|servers| servers == "one") {
        ROLLBACK_OF_ONE
    } else {
        ROLLBACK_OF_ALL
    };
    let steps = [STEPS, rollback].concat();
    for step in &steps {
        let began = Instant::now();
        upgrade.take(*step).await;
        upgrade.work_and_verify().await;
        println!(
            "{step:?}: {:.1} s, {:?}",
            began.elapsed().as_secs_f64(),
            upgrade.versions
        );
    }
    upgrade.check_author_of_end().await;
    upgrade.create_group_with_member("below").await;
    upgrade.raise_level().await;
    upgrade.users.check_old_login(&new_cli).await;
    upgrade.create_group_with_member("above").await;
    upgrade.work_and_verify().await;
    // Logins of the old feature level end by the rules of the new one.
    let paused = calm(&upgrade.workload, &upgrade.cluster).await;
    upgrade.users.log_out(Server(&upgrade.cluster, 0)).await;
    upgrade.users.disable().await;
    drop(paused);
    upgrade.take(LogIn(0)).await;
    upgrade.work_and_verify().await;
    let paused = upgrade.workload.pause().await;
    upgrade.users.remove().await;
    drop(paused);

    let accounts = upgrade.commands.finish().await;
    let told = upgrade.workload.finish().await;
    check(&mut upgrade.cluster, &told).await;
    let changes: usize = told.iter().map(|told| told.acknowledged.len()).sum();
    let lookups: u64 = told.iter().map(|told| told.lookups).sum();
    println!(
        "{} steps: {changes} changes and {lookups} lookups by {CLIENTS} clients, {accounts} accounts by commands of both \
         versions: 0 errors, 0 lost, 0 done twice",
        steps.len()
    );
}

/// Pauses the clients that take all processor time, and lets every server catch up: browsers do not
/// repeat a request that a lagging server refuses. The clients that run commands go on.
async fn calm<'a>(
    workload: &'a RunningTestWorkload,
    cluster: &Testbed,
) -> RwLockWriteGuard<'a, ()> {
    let paused = workload.pause().await;
    let statuses = cluster.statuses().await;
    let newest = statuses
        .iter()
        .map(|(_, status)| status.applied_index)
        .max();
    for server in cluster.running() {
        let applied = cluster.wait_applied(server, newest.expect("a status"), PATIENCE);
        applied.await.expect("it catches up");
    }
    paused
}

impl ClusterUpgradeTest {
    async fn take(&mut self, step: UpgradeTestStep) {
        match step {
            Exchange(server, version) => {
                self.cluster.stop(server).await.expect("a clean end");
                self.workload.more(50, PATIENCE).await;
                let program = match version {
                    Released => &self.released,
                    New => Path::new(program()),
                };
                let set = self.cluster.set_program(server, program);
                set.expect("a server of this machine");
                self.versions[server] = version;
                self.cluster.start(server).await.expect("started");
            }
            KillLeader(server) => {
                self.lead(server).await;
                self.cluster.kill9(server).await.expect("killed");
                self.cluster.leader(PATIENCE).await.expect("a new leader");
                self.cluster.start(server).await.expect("started again");
            }
            SendSnapshot(server) => self.send_snapshot(server).await,
            LogIn(leader) => {
                self.lead(leader).await;
                let _calm = calm(&self.workload, &self.cluster).await;
                let [first, second] = self.route(leader).map(|index| Server(&self.cluster, index));
                self.users.log_in([first, second]).await;
                self.users.log_in([second, first]).await;
                self.users.log_out(second).await;
                self.users.log_in([first, second]).await;
                self.users.disable().await;
            }
        }
    }

    /// Returns this server and another one, which has the other version if any server has.
    fn route(&self, server: usize) -> [usize; 2] {
        let other = self
            .versions
            .iter()
            .position(|version| *version != self.versions[server]);
        [server, other.unwrap_or((server + 1) % self.versions.len())]
    }

    /// Waits until all test clients have made more changes, checks the logins, and compares the
    /// servers' states with the commands of both versions.
    async fn work_and_verify(&mut self) {
        let ready = self.cluster.wait_ready(PATIENCE).await;
        let route = self.route(ready.expect("all servers follow a leader"));
        self.workload.more(100, PATIENCE).await;
        let _calm = calm(&self.workload, &self.cluster).await;
        let servers = route.map(|server| Server(&self.cluster, server));
        tokio::join!(self.commands.more(PATIENCE), self.users.check(servers));
        for program in [&*self.released, Path::new(program())] {
            let commands = AdminCliTestRunner::new(program, &self.cluster, PATIENCE);
            let deadline = Instant::now() + PATIENCE;
            loop {
                let output = commands.output(&["cluster", "verify"]).await;
                let said = String::from_utf8_lossy(&output.stdout);
                // While clients change the directory, `quorid cluster verify` may find no revision
                // at which it can compare all servers.
                if output.status.code() == Some(5) && Instant::now() < deadline {
                    continue;
                }
                assert!(output.status.success(), "{output:?}");
                let told: Value = serde_json::from_str(&said).expect("JSON");
                assert_eq!(told["equal"], true, "{told}");
                break;
            }
        }
    }

    async fn lead(&mut self, server: usize) {
        let admin = self.cluster.admin().expect("a client");
        let name = self.cluster.name(server).to_owned();
        let deadline = Instant::now() + PATIENCE;
        while self.cluster.wait_ready(PATIENCE).await.expect("a leader") != server {
            // The transfer of leadership is refused while the intended new leader lacks log
            // entries.
            let asked = admin.transfer_leadership(Some(&name)).await;
            assert!(Instant::now() < deadline, "{name} does not lead: {asked:?}");
        }
    }

    async fn send_snapshot(&mut self, server: usize) {
        let others = (0..self.cluster.len()).filter(|other| *other != server);
        for other in others {
            assert_ne!(
                self.versions[other], self.versions[server],
                "of another version"
            );
        }
        let lacks = self.cluster.status(server).await.expect("its status");
        self.cluster.kill9(server).await.expect("killed");
        let deadline = Instant::now() + PATIENCE;
        loop {
            let others = self.cluster.statuses().await;
            let is_cut = |(_, other): &(_, ServerStatus)| other.purged_index > lacks.last_log_index;
            if others.len() == 2 && others.iter().all(is_cut) {
                break;
            }
            assert!(
                Instant::now() < deadline,
                "the log is never cut: {others:?}"
            );
            sleep(Duration::from_millis(20)).await;
        }
        let since = SystemTime::now();
        self.cluster.start(server).await.expect("started again");
        let installed = self.cluster.wait_event(since, PATIENCE, |event| {
            event.server == server && event.is("snapshot_installed")
        });
        installed.await.expect("it gets a snapshot");
    }

    /// Has the leader end a membership of the group `on-call`.
    async fn end_membership(&self) {
        let commands = AdminCliTestRunner::new(&self.released, &self.cluster, PATIENCE);
        commands.succeed(&["group", "create", "on-call"]).await;
        commands.succeed(&["create", "deputy", "Deputy"]).await;
        commands
            .succeed(&["group", "add", "on-call", "deputy", "--for", "1s"])
            .await;
        let deadline = Instant::now() + PATIENCE;
        while commands.succeed(&["group", "show", "on-call"]).await["members"] != json!([]) {
            assert!(Instant::now() < deadline, "the membership never ends");
            sleep(Duration::from_millis(100)).await;
        }
        commands.succeed(&["delete", "deputy"]).await;
    }

    /// Checks that the commands of both versions show the server as the author of that end.
    async fn check_author_of_end(&self) {
        for program in [&*self.released, Path::new(program())] {
            let commands = AdminCliTestRunner::new(program, &self.cluster, PATIENCE);
            let change = commands
                .succeed(&["history", "group:on-call", "--limit", "1"])
                .await;
            assert_eq!(change["actor"], "server", "{change}");
        }
    }

    /// Creates a group together with a member, with the command of the new version, and checks that
    /// a missing member leaves no group.
    async fn create_group_with_member(&self, name: &str) {
        let commands = AdminCliTestRunner::new(Path::new(program()), &self.cluster, PATIENCE);
        let account = format!("{name}-member");
        let member = commands.succeed(&["create", &account, "Member"]).await;
        let with_nobody = ["group", "create", name, "--member", "nobody"];
        let refused = commands.output(&with_nobody).await;
        assert_eq!(refused.status.code(), Some(3), "{refused:?}");
        let with_member = ["group", "create", name, "--member", &account];
        let created = commands.output(&with_member).await;
        assert!(created.status.success(), "{created:?}");
        let shown = commands.output(&["group", "show", name]).await;
        let shown: Value = serde_json::from_slice(&shown.stdout).expect("JSON");
        assert_eq!(shown["members"][0]["id"], member["id"], "{shown}");
        // Delete the group and its member, because the final check expects only the accounts of the
        // test clients.
        for arguments in [&["group", "delete", name][..], &["delete", &account]] {
            let deleted = commands.output(arguments).await;
            assert!(deleted.status.success(), "{deleted:?}");
        }
    }

    /// Raises the directory's feature level to the highest one that all servers support, with the
    /// command of the new version.
    async fn raise_level(&self) {
        let commands = AdminCliTestRunner::new(Path::new(program()), &self.cluster, PATIENCE);
        let output = commands.output(&["cluster", "raise-level", "--yes"]).await;
        assert!(output.status.success(), "{output:?}");
        let statuses = self.cluster.statuses().await;
        let highest = statuses.iter().map(|(_, status)| status.level).max();
        assert_eq!(highest, Some(FeatureLevel::SUPPORTED.0));
        for (server, status) in statuses {
            println!(
                "server {server}: feature level {} of {}",
                status.level, status.supported_level
            );
        }
    }
}
