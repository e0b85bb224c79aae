//! Tests of continuous archiving in a directory, of point-in-time recovery, and of restore drills.
//! The suite `recovery` does the same with an S3 server.

use std::{
    fs,
    net::TcpListener,
    path::PathBuf,
    process::Command,
    time::{Duration, Instant},
};

use quorid_formats::backup_key::BackupPublicKey;
use quorid_lab::testbed::TestbedBuilder;
use quorid_test_support::{
    browser::{Browser, PASSWORD},
    http::Server,
};
use serde_json::Value;
use tokio::time::sleep;

use crate::directory::{CliTestCluster, testbed, words};

const PATIENCE: Duration = Duration::from_secs(90);

/// One server that backs up to the folder `backups`, for the key in `key.txt`.
struct Site(CliTestCluster);

impl Site {
    async fn start(builder: TestbedBuilder) -> Self {
        let (recipient, key) = BackupPublicKey::generate();
        let builder = builder
            .servers(1)
            .restored(false)
            .setting("backup.directory", "backups")
            .setting("backup.recipients", vec![recipient.to_string()]);
        let cluster = builder.start().await.expect("a cluster");
        let site = Self(CliTestCluster { cluster });
        site.0.write_file("key.txt", &key);
        site.0.set_up_sso();
        site.json("backup now");
        site
    }

    /// Runs a command in the cluster's folder. Returns its output or its error, and its notes.
    fn run(&self, line: &str) -> (Option<String>, String) {
        let mut command = self.0.admin(&words(line));
        let output = command
            .current_dir(self.0.file(""))
            .output()
            .expect("it runs");
        let text = |bytes| String::from_utf8(bytes).expect("text");
        (
            output.status.success().then(|| text(output.stdout)),
            text(output.stderr),
        )
    }

    fn json(&self, line: &str) -> Value {
        let (output, errors) = self.run(&format!("{line} --output json"));
        serde_json::from_str(&output.expect(&errors)).expect("JSON")
    }

    fn error(&self, line: &str) -> String {
        let (output, errors) = self.run(line);
        assert_eq!(output, None, "{line}");
        errors
    }

    /// Creates a user, and returns the revision of that.
    fn create(&self, name: &str) -> u64 {
        let created = self.json(&format!("create {name} Somebody"));
        created["revision"].as_u64().expect("a revision")
    }

    async fn wait_for_archive(&self, condition: impl Fn(&Value) -> bool) {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let archive = self.json("backup show")["locations"][0]["archive"].take();
            if condition(&archive) {
                return;
            }
            assert!(Instant::now() < deadline, "{archive}");
            sleep(Duration::from_millis(200)).await;
        }
    }

    async fn wait_archived(&self, revision: u64) {
        self.wait_for_archive(|archive| {
            archive["revision"].as_u64() >= Some(revision) && archive["error"].is_null()
        })
        .await;
    }

    /// Waits until no batch of events is going to change the state.
    async fn wait_for_events(&self) {
        let deadline = Instant::now() + PATIENCE;
        let server = Server(&self.0.cluster, 0);
        loop {
            let metrics = server.send("/metrics", &[], &[]).await.into_body();
            if metrics.contains("\nquorid_events_waiting 0\n") {
                return;
            }
            assert!(Instant::now() < deadline, "events are still waiting");
            sleep(Duration::from_millis(50)).await;
        }
    }

    async fn lose(&mut self) {
        self.0.cluster.kill9(0).await.expect("killed");
        fs::remove_dir_all(self.0.file("s1")).expect("removed");
    }

    async fn restore(&mut self, source: &str) -> Value {
        let restored = self.json(&format!(
            "restore {source} --identity key.txt --server-config s1.toml"
        ));
        self.start_server().await;
        restored
    }

    async fn start_server(&mut self) {
        self.0.cluster.start(0).await.expect("started");
        self.0.cluster.wait_ready(PATIENCE).await.expect("ready");
    }

    fn segments(&self) -> Vec<PathBuf> {
        let list = |folder: PathBuf| {
            fs::read_dir(folder)
                .expect("a folder")
                .map(|entry| entry.expect("an entry").path())
        };
        list(self.0.file("backups/log")).flat_map(list).collect()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_returns_to_a_time_and_reports_say_what_it_lost() {
    let mut site = Site::start(testbed()).await;
    site.create("ana");
    site.json("group create payroll");
    site.wait_for_events().await;
    site.json("disable ana");
    let disabled = site.0.lookup("ana");
    let before = site.json("backup before.backup");
    let added = site.json("create ben Ben");
    site.json("group add payroll ben");
    site.wait_archived(site.create("cleo")).await;
    site.lose().await;

    let time = |change: &Value| change["update_time"].as_str().expect("a time").to_owned();
    let restored = site
        .restore(&format!("backups --until {}", time(&disabled)))
        .await;
    assert_eq!(restored["digest"], before["digest"]);
    assert_eq!(restored["lacks_cluster_secret"], false);
    assert_eq!(site.0.lookup("ana")["etag"], disabled["etag"]);
    site.error("lookup ben");
    for (period, is_lost) in [
        (format!(" --at {}", time(&added)), true),
        (format!(" --since {}", time(&disabled)), true),
        (format!(" --at {}", time(&disabled)), false),
        (String::new(), false),
    ] {
        let (output, notes) = site.run(&format!("access --group payroll{period} --csv -"));
        assert_eq!(
            notes.contains("a restore from a backup lost"),
            is_lost,
            "{period}: {notes}"
        );
        assert_eq!(
            output.expect(&notes).contains("lost_period"),
            is_lost,
            "{period}"
        );
    }
    let changes = site.0.succeed(&words("changes --since 0"));
    assert_eq!(
        changes.matches("restored from a backup").count(),
        1,
        "{changes}"
    );

    // The restored cluster shares the directory, and neither hides nor removes the original.
    site.json("backup set --keep 1");
    site.json("backup now");
    site.lose().await;
    let question = site.error("restore backups --identity key.txt --server-config s1.toml");
    assert_eq!(question.matches("--cluster ").count(), 2, "{question}");
    let original = before["cluster_id"].as_str().expect("an ID");
    site.restore(&format!("backups --cluster {original}")).await;
    site.0.lookup("cleo");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_begins_a_timeline_and_a_clean_stop_archives_its_last_change() {
    let mut site = Site::start(testbed()).await;
    let copy = |site: &Site, from, to| {
        let mut copy = Command::new("cp");
        let copied = copy.arg("-a").args([site.0.file(from), site.0.file(to)]);
        assert!(copied.status().expect("cp runs").success());
    };
    site.create("ana");
    site.0.cluster.stop(0).await.expect("stopped");
    copy(&site, "s1", "snapshot");
    site.start_server().await;
    site.create("abandoned");
    site.0.cluster.stop(0).await.expect("stopped");

    // The server passes the end of the archive before it can see it.
    fs::remove_dir_all(site.0.file("s1")).expect("removed");
    copy(&site, "snapshot", "s1");
    fs::rename(site.0.file("backups"), site.0.file("away")).expect("moved");
    fs::write(site.0.file("backups"), "").expect("a file in the way");
    site.start_server().await;
    let passed = ["ben", "cleo", "dan", "eva"].map(|name| site.create(name));
    fs::remove_file(site.0.file("backups")).expect("removed");
    fs::rename(site.0.file("away"), site.0.file("backups")).expect("moved");
    site.wait_archived(passed[3]).await;
    site.create("last");
    site.0.cluster.stop(0).await.expect("stopped");

    fs::remove_dir_all(site.0.file("s1")).expect("removed");
    let restore = "restore backups --identity key.txt --server-config s1.toml";
    let hints = site.error(&format!("{restore} --until {}", passed[0]));
    let (_, hint) = hints.split_once("--cluster ").expect(&hints);
    let (earlier, _) = hint.split_once(',').expect(&hints);
    site.restore("backups").await;
    site.0.lookup("last");
    site.error("lookup abandoned");

    site.lose().await;
    site.restore(&format!("backups --cluster {earlier}")).await;
    site.0.lookup("abandoned");
    site.error("lookup ben");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_backup_bridges_what_the_log_dropped_during_an_outage() {
    let builder = testbed()
        .setting("log_keep_entries", 0)
        .setting("snapshot_after_entries", 5)
        .setting("backup.keep", 1);
    let mut site = Site::start(builder).await;
    site.wait_archived(site.create("ana")).await;
    let log = site.0.file("backups/log");
    fs::rename(&log, site.0.file("away")).expect("moved");
    fs::write(&log, "").expect("a file in the way");
    let first = site.create("ben");
    site.wait_for_archive(|archive| archive["error"].is_string())
        .await;
    let (_, warnings) = site.run("backup show");
    assert!(warnings.contains("archiving is interrupted"), "{warnings}");
    let deadline = Instant::now() + PATIENCE;
    let mut last = first;
    while site.json("cluster status")["servers"][0]["purged"].as_u64() < Some(first) {
        assert!(Instant::now() < deadline, "the log is not truncated");
        last = site.create(&format!("user{last}"));
    }

    fs::remove_file(&log).expect("removed");
    fs::rename(site.0.file("away"), &log).expect("moved");
    site.wait_archived(last).await;
    site.wait_archived(site.create("cleo")).await;
    let listed = site.json("backup list backups");
    assert!(
        listed["backups"][0]["revision"].as_u64() >= Some(first),
        "{listed}"
    );
    site.lose().await;
    site.restore("backups").await;
    for name in ["ana", "ben", "cleo"] {
        site.0.lookup(name);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_continues_across_full_backups_and_leaves_with_the_oldest() {
    let site = Site::start(testbed().setting("backup.keep", 100)).await;
    let first = site.create("ana");
    site.wait_archived(first).await;
    // These backups come before the next upload is due.
    for name in ["ben", "cleo"] {
        site.create(name);
        site.json("backup now");
    }
    site.wait_archived(site.create("dana")).await;
    let listed = site.json("backup list backups");
    let last_period = listed["recoverable"].as_array().and_then(|all| all.last());
    let start = last_period.and_then(|period| period["from"]["revision"].as_u64());
    assert!(start.is_some_and(|start| start <= first), "{listed}");

    let segments = site.segments();
    assert!(!segments.is_empty());
    for backup in listed["backups"].as_array().expect("a list") {
        let name = backup["name"].as_str().expect("a name");
        fs::remove_file(site.0.file("backups").join(name)).expect("removed");
    }
    site.json("backup now");
    site.wait_for_archive(|_| !segments.iter().any(|segment| segment.exists()))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drill_says_so_and_connects_to_nobody_until_it_is_restored_for_real() {
    let mut site = Site::start(testbed()).await;
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    listener.set_nonblocking(true).expect("a flag");
    let address = listener.local_addr().expect("an address");
    site.0.write_file("password", PASSWORD);
    site.json("create ana Ana --password-file password");
    site.json(&format!(
        "email set --host {address} --tls none --from id@example.org --no-test"
    ));
    let recipient = site.json("backup now")["locations"][0]["recipients"][0].take();
    let recipient = recipient.as_str().expect("a key");
    site.lose().await;
    let backups = site.json("backup list backups");
    assert_eq!(site.restore("backups --drill").await["drill"], true);

    let email = site.0.run(&words("email test ana@example.org"));
    assert!(String::from_utf8_lossy(&email.stdout).contains("restore drill"));
    for line in [
        format!(
            "backup set --recipient {recipient} --bucket http://{address}/b --access-key id --secret-file password"
        ),
        "backup now".to_owned(),
    ] {
        let error = site.error(&line);
        assert!(error.contains("restore drill"), "{line}: {error}");
    }
    assert!(listener.accept().is_err());
    let mut browser = Browser::default();
    for is_logged_in in [false, true] {
        let server = Server(&site.0.cluster, 0);
        if is_logged_in {
            browser.log_in(server, "ana").await;
        }
        for url in ["/console", "/console/no-such-page", "/oauth2/authorize"] {
            let page = browser.open(server, url).await;
            assert!(page.body().contains("Restore drill"), "{url}: {page:?}");
        }
    }
    assert_eq!(site.json("backup list backups"), backups);

    site.json(&format!("backup drill.backup --recipient {recipient}"));
    site.lose().await;
    site.restore("drill.backup").await;
    let page = Browser::default()
        .open(Server(&site.0.cluster, 0), "/console")
        .await;
    assert!(!page.body().contains("Restore drill"));
    site.json("backup now");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_subcommand_is_never_the_name_of_a_backup_file() {
    let site = Site::start(testbed()).await;
    let listed = site.json("backup list");
    assert!(listed["backups"][0]["bytes"].as_u64() > Some(0), "{listed}");
    for name in ["list", "now", "show", "set", "create", "status"] {
        assert!(
            site.error(&format!("backup --replace {name}"))
                .contains(&format!("./{name}"))
        );
        assert!(!site.0.file(name).exists());
    }
    for (words, why) in [
        ("verfy a.backup", "`verfy` is not a subcommand"),
        ("a.backup b.backup", "unexpected argument `b.backup`"),
    ] {
        assert!(site.error(&format!("backup {words}")).contains(why));
        assert!(!site.0.file("a.backup").exists());
    }
    site.json("backup ./list");
    site.json("backup verify list --identity key.txt");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_keeps_later_revocations_and_names_the_users_who_were_disabled_later() {
    let mut site = Site::start(testbed()).await;
    site.json("service create script");
    let [leaked, kept] = ["leaked", "kept"]
        .map(|label| site.json(&format!("token create script --label {label}"))["token"].take());
    let [leaked, kept] = [&leaked, &kept].map(|token| token.as_str().expect("a token"));
    site.create("ana");
    site.create("dan");
    let dans = site.json("token create dan")["token"].take();
    let point = site.create("ben");
    site.json("disable dan");
    site.json("delete dan");
    site.json(&format!("token revoke {leaked}"));
    site.json("cluster revoke admin mallory --yes");
    site.json("disable ben");
    site.json("delete script");
    site.wait_archived(site.create("cleo")).await;
    site.lose().await;

    let (output, notes) = site.run(&format!(
        "restore backups --until {point} --identity key.txt --server-config s1.toml"
    ));
    assert!(output.is_some(), "{notes}");
    assert!(
        notes.contains("can log in again: ben, dan, script;"),
        "{notes}"
    );
    site.0.cluster.start(0).await.expect("started");
    site.0.cluster.wait_ready(PATIENCE).await.expect("ready");
    site.error("lookup cleo");
    let works = |token| {
        let output = site.0.run_as("script", token, &["lookup", "ana"]);
        output.status.success()
    };
    assert_eq!([leaked, kept].map(works), [false, true]);
    let dans = dans.as_str().expect("a token");
    assert!(
        !site
            .0
            .run_as("dan", dans, &["lookup", "ana"])
            .status
            .success()
    );
    let revoked = site.0.succeed(&words("cluster revoke"));
    assert!(revoked.contains("mallory"), "{revoked}");
}
