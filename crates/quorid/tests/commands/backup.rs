//! Tests of backups by the command line: a running cluster is backed up and restored into a new
//! one, damaged files are refused, and killed commands leave no incomplete result. Another test
//! makes a new cluster from the data of one surviving server.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Child, Stdio},
    time::{Duration, Instant, SystemTime},
};

use quorid_test_support::{app::App, http::Server};
use serde_json::Value;

use crate::directory::{CliTestCluster, testbed};

const PATIENCE: Duration = Duration::from_secs(90);

fn json(text: &str) -> Value {
    serde_json::from_str(text).expect("JSON")
}

impl CliTestCluster {
    /// Creates the account `ana` with a password, a number for POSIX systems and a group.
    fn fill(&self) {
        let password = self.write_file("ana.pw", "correct horse\n");
        self.succeed(&[
            "create",
            "ana",
            "Ana Lima",
            "--posix",
            "--password-file",
            &password,
        ]);
        self.succeed(&["group", "create", "staff"]);
        self.succeed(&["group", "add", "staff", "ana"]);
        self.succeed(&["modify", "ana", "--set", "title=Engineer"]);
    }

    fn has_ana_as_in(&self, before: &Value) {
        let ana = self.lookup("ana");
        for field in ["id", "attributes", "create_time", "groups", "has_password"] {
            assert_eq!(ana[field], before[field], "{field}");
        }
        let password = self.write_file("ana.pw", "correct horse\n");
        self.succeed(&["check-password", "ana", "--password-file", &password]);
        let history = self.succeed(&["history", "ana"]);
        assert!(history.contains("title"), "{history}");
    }

    /// Path of a file in the test cluster's directory, as an argument of a command.
    fn path(&self, name: &str) -> String {
        self.file(name).to_string_lossy().into_owned()
    }

    /// JSON report of `quorid check` on the data directory of a stopped server.
    fn checked(&self, server: &str) -> Value {
        json(&self.succeed(&["check", &self.path(server), "--output", "json"]))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_is_restored_with_every_id_password_and_change_into_a_new_cluster() {
    let mut directory = CliTestCluster::start().await;
    directory.fill();
    let ana = directory.lookup("ana");
    let file = directory.path("monday.backup");
    let made = json(&directory.succeed(&["backup", &file, "--unencrypted", "--output", "json"]));
    assert_eq!((&made["accounts"], &made["groups"]), (&1.into(), &1.into()));
    let found = json(&directory.succeed(&["backup", "verify", &file, "--output", "json"]));
    assert_eq!(found["digest"], made["digest"]);
    // The account `late` is created after the backup, so it is lost with the old cluster.
    directory.succeed(&["create", "late", "Was Lost"]);
    let seen = directory.lookup("late")["revision"].to_string();

    let taken = directory.refuse_alone(&[
        "restore",
        &file,
        "--server-config",
        &directory.path("s1.toml"),
    ]);
    assert!(taken.contains("is in use by another server"), "{taken}");
    directory.cluster.stop(0).await.expect("stopped");
    let taken = directory.refuse_alone(&[
        "restore",
        &file,
        "--server-config",
        &directory.path("s1.toml"),
    ]);
    let old = directory.checked("s1")["identity"].take();
    let old_id = old["server_id"].as_u64().expect("an id");
    assert!(
        taken.contains(&format!("belongs to server {old_id}, s1")),
        "{taken}"
    );
    fs::remove_dir_all(directory.file("s1")).expect("removed");
    directory.succeed(&[
        "restore",
        &file,
        "--server-config",
        &directory.path("s1.toml"),
    ]);
    let restored = directory.checked("s1");
    assert_eq!(restored["whole"], true);
    assert_eq!(restored["state"]["digest"], made["digest"]);
    assert_ne!(restored["identity"]["cluster_id"], old["cluster_id"]);
    assert_eq!(restored["identity"]["server_id"], old_id + 1);

    directory.cluster.start(0).await.expect("started");
    directory.cluster.wait_ready(PATIENCE).await.expect("ready");
    directory.has_ana_as_in(&ana);
    // The client has seen newer revisions than the restored backup contains. It does not wait for
    // them, and can write.
    directory.succeed(&["lookup", "ana", "--consistency", "session"]);
    let gone = directory.refuse(&["lookup", "late", "--consistency", "session"]);
    assert_eq!(gone, (Some(3), "ACCOUNT_NOT_FOUND".to_owned()));
    directory.succeed(&["create", "late", "Not Too Late"]);
    // The last change that the client received is not in the restored backup, so the client cannot
    // ask for the changes after it.
    let followed = directory.refuse(&["changes", "--since", &seen]);
    assert_eq!(followed.1, "CHANGES_GONE");
    let since = made["revision"].to_string();
    let changes = directory.succeed(&["changes", "--since", &since]);
    assert!(
        changes.contains("late") && !changes.contains("Was Lost"),
        "{changes}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unencrypted_backup_restores_apps_apis_and_machines_and_needs_new_keys_for_them() {
    let mut directory = CliTestCluster::start().await;
    directory.succeed(&["sso", "init", "https://id.example.org"]);
    directory.succeed(&[
        "app",
        "create",
        "minio",
        "--everybody",
        "--url",
        "https://files.example.org",
    ]);
    directory.succeed(&["group", "create", "staff"]);
    let api = [
        "--api",
        "urn:billing",
        "--scope",
        "read=staff",
        "--scope",
        "write",
    ];
    directory.succeed(&[&["app", "create", "billing"], &api[..]].concat());
    let machine = [
        "app", "create", "reports", "--calls", "billing", "--output", "json",
    ];
    let machine = App(json(&directory.succeed(&machine)));
    directory.succeed(&["group", "add", "staff", "reports"]);
    let show = |directory: &CliTestCluster| {
        ["minio", "billing", "reports"].map(|name| directory.succeed(&["app", "show", name]))
    };
    let apps = show(&directory);
    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let hook = format!("http://{}/", listener.local_addr().expect("an address"));
    let header = directory.write_file("header", "X-Key: first\n");
    let target = ["audit", "--webhook", &hook, "--header-file", &header];
    directory.succeed(&[&["provisioning", "create"], &target[..]].concat());
    let (file, config) = (directory.path("monday.backup"), directory.path("s1.toml"));
    directory.succeed(&["backup", &file, "--unencrypted"]);
    directory.cluster.stop(0).await.expect("stopped");
    fs::remove_dir_all(directory.file("s1")).expect("removed");
    let restored = directory.run(&["restore", &file, "--server-config", &config]);
    let notes = String::from_utf8_lossy(&restored.stderr);
    assert!(restored.status.success(), "{notes}");
    for said in [
        "is valid again",
        "password reset links were revoked",
        "does not contain the cluster secret",
    ] {
        assert!(notes.contains(said), "{notes}");
    }
    directory.cluster.start(0).await.expect("started");
    directory.cluster.wait_ready(PATIENCE).await.expect("ready");

    let shown = directory.succeed(&["sso", "show"]);
    assert!(shown.contains("`quorid sso rekey`"), "{shown}");
    let doctor = directory.run(&["doctor"]);
    let checks = String::from_utf8_lossy(&doctor.stdout);
    assert!(checks.contains("the cluster secret is missing"), "{checks}");
    assert!(!checks.contains("sso init"), "{checks}");
    for command in [["doctor", "--output=json"], ["api", "/doctor"]] {
        let report = json(&String::from_utf8_lossy(&directory.run(&command).stdout));
        assert_eq!(report["healthy"], false, "{report}");
    }
    let renewed = json(&directory.succeed(&["sso", "rekey", "--yes", "--output", "json"]));
    assert_eq!(renewed["ready"], true);
    assert_eq!(show(&directory), apps);
    // A generated secret is shown, although the webhook's header can no longer be decrypted.
    let path = "/provisioning-targets/audit/webhook/secret";
    let replaced = directory.succeed(&["api", "-X", "POST", path]);
    assert!(replaced.contains("whsec_"), "{replaced}");
    let (at, form) = (
        Server(&directory.cluster, 0),
        [("grant_type", "client_credentials")],
    );
    let answer = machine.post(at, "/oauth2/token", &form).await;
    assert_eq!(answer["scope"], "read", "{answer}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_cluster_delivers_nothing_until_an_admin_resumes() {
    let mut directory = CliTestCluster::start().await;
    directory.set_up_sso();
    directory.fill();
    directory.succeed(&["group", "add", "staff", "ana", "--for", "2h"]);
    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = format!("http://{}/", listener.local_addr().expect("an address"));
    directory.succeed(&["provisioning", "create", "audit", "--webhook", &address]);
    let members = directory.succeed(&["group", "show", "staff"]);
    let (file, config) = (directory.path("monday.backup"), directory.path("s1.toml"));
    directory.succeed(&["backup", &file, "--unencrypted"]);
    directory.cluster.stop(0).await.expect("stopped");
    fs::remove_dir_all(directory.file("s1")).expect("removed");
    directory.succeed(&["restore", &file, "--server-config", &config]);
    directory.cluster.start(0).await.expect("started");
    directory.cluster.wait_ready(PATIENCE).await.expect("ready");

    assert_eq!(directory.succeed(&["group", "show", "staff"]), members);
    let waited = directory.run(&["disable", "ana", "--wait"]);
    let receipt = String::from_utf8_lossy(&waited.stdout);
    assert_eq!(waited.status.code(), Some(7));
    assert!(
        receipt.contains("because the cluster was restored"),
        "{receipt}"
    );

    directory.succeed(&["sso", "rekey", "--yes"]);
    directory.succeed(&["provisioning", "secret", "audit"]);
    listener.set_nonblocking(true).expect("set");
    assert!(listener.accept().is_err());
    directory.succeed(&["provisioning", "resume", "audit"]);
    let listener = tokio::net::TcpListener::from_std(listener).expect("a listener");
    tokio::time::timeout(PATIENCE, listener.accept())
        .await
        .expect("a webhook")
        .expect("accepted");
}

impl CliTestCluster {
    /// Runs a `quorid` command that needs no cluster and must fail with exit code 2. Returns its
    /// error message.
    fn refuse_alone(&self, arguments: &[&str]) -> String {
        let output = self.run(arguments);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}");
        String::from_utf8(output.stderr).expect("text")
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_is_encrypted_to_the_key_of_the_cluster_or_needs_a_choice() {
    let directory = CliTestCluster::start().await;
    directory.set_up_sso();
    let file = directory.path("a.backup");
    for target in [&file, "-"] {
        let refused = directory.refuse_alone(&["backup", target]);
        assert!(refused.contains("--unencrypted"), "{refused}");
    }
    assert!(!Path::new(&file).exists());

    let made = json(&directory.succeed(&["backup", "set", "--new-key", "--output", "json"]));
    let key = directory.write_file("key.txt", made["backup_key"].as_str().expect("a key"));
    directory.succeed(&["backup", &file]);
    assert!(!directory.run(&["backup", "verify", &file]).status.success());
    let verified = directory.succeed(&["backup", "verify", &file, "--identity", &key]);
    assert!(verified.contains("all is intact"), "{verified}");
    assert!(directory.run(&["backup", "-"]).stdout.starts_with(b"age-"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_or_incomplete_backup_changes_nothing() {
    let mut directory = CliTestCluster::start().await;
    directory.fill();
    let file = directory.path("a.backup");
    directory.succeed(&["backup", &file, "--unencrypted"]);
    let again = directory.refuse_alone(&["backup", &file, "--unencrypted"]);
    assert!(again.contains("already exists"), "{again}");
    directory.succeed(&["backup", &file, "--unencrypted", "--replace"]);
    let folder = directory.refuse_alone(&[
        "backup",
        &directory.path("s1"),
        "--unencrypted",
        "--replace",
    ]);
    assert!(folder.contains("is a directory"), "{folder}");
    let whole = fs::read(&file).expect("a backup");
    let streamed = directory.run(&["backup", "-", "--unencrypted"]);
    assert!(streamed.status.success() && streamed.stdout.starts_with(&whole[..4]));

    directory.cluster.stop(0).await.expect("stopped");
    fs::remove_dir_all(directory.file("s1")).expect("removed");
    let mut flipped = whole.clone();
    flipped[whole.len() / 2] ^= 4;
    for (what, content, reason) in [
        ("cut off", &whole[..whole.len() / 2], "it is incomplete"),
        ("flipped", &flipped, "it is damaged"),
        (
            "a list",
            b"login_name,real_name\n",
            "it is not a quorid backup",
        ),
    ] {
        fs::write(&file, content).expect("written");
        let refused = directory.refuse_alone(&[
            "restore",
            &file,
            "--server-config",
            &directory.path("s1.toml"),
        ]);
        assert!(refused.contains(reason), "{what}: {refused}");
        assert!(!directory.file("s1").exists(), "{what}");
    }
}

/// Kills a command with SIGKILL after `tenths` tenths of `whole`, its usual duration. If the
/// command ends earlier, returns true and sets `whole` to the duration of this run.
fn kill_after(mut command: Child, whole: &mut Duration, tenths: u32) -> bool {
    let begun = Instant::now();
    while begun.elapsed() < *whole * tenths / 10 {
        if command.try_wait().expect("a child").is_some() {
            *whole = begun.elapsed();
            return true;
        }
        std::thread::sleep(Duration::from_millis(1));
    }
    command.kill().expect("killed");
    command.wait().expect("waited");
    false
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("a folder");
    for entry in fs::read_dir(from).expect("a folder") {
        let entry = entry.expect("an entry");
        let to = to.join(entry.file_name());
        if entry.file_type().expect("its type").is_dir() {
            copy(&entry.path(), &to);
        } else {
            fs::copy(entry.path(), to).expect("copied");
        }
    }
}

/// Test that kills each command at ten different moments of its run.
#[tokio::test(flavor = "multi_thread")]
async fn a_command_that_is_killed_leaves_nothing_half_done() {
    let mut directory = CliTestCluster::start().await;
    let samples = include_str!("../../../../samples/accounts.csv");
    let some = samples.lines().take(101).collect::<Vec<_>>().join("\n");
    directory.succeed(&["import", &directory.write_file("some.csv", &some)]);
    let file = directory.path("a.backup");
    let spawn = |directory: &CliTestCluster, arguments: &[&str]| {
        let mut command = directory.admin(arguments);
        command.stdout(Stdio::null()).stderr(Stdio::null());
        command.spawn().expect("it runs")
    };
    let timed = |directory: &CliTestCluster, arguments: &[&str]| {
        let begun = Instant::now();
        directory.succeed(arguments);
        begun.elapsed()
    };

    let backup = ["backup", file.as_str(), "--unencrypted"];
    let mut whole = timed(&directory, &backup);
    let mut killed = 0;
    for part in 0..10 {
        fs::remove_file(&file).expect("removed");
        if !kill_after(spawn(&directory, &backup), &mut whole, part) {
            killed += 1;
        }
        // After the kill, the backup file is either complete or does not exist.
        if Path::new(&file).exists() {
            drop(directory.succeed(&["backup", "verify", &file]))
        } else {
            drop(directory.succeed(&backup))
        }
    }
    assert!(killed >= 5, "{killed} backups were killed");

    directory.cluster.stop(0).await.expect("stopped");
    let (data, kept) = (directory.file("s1"), directory.file("kept"));
    fs::rename(&data, &kept).expect("moved");
    let before = directory.checked("kept");
    let config = directory.path("s1.toml");
    let restore = ["restore", file.as_str(), "--server-config", config.as_str()];
    let recover_path = directory.path("s1");
    let recover = ["recover", recover_path.as_str(), "--yes"];
    for (command, from) in [(&restore[..], None), (&recover[..], Some(&kept))] {
        let begin = || {
            if data.exists() {
                fs::remove_dir_all(&data).expect("removed");
            }
            if let Some(from) = from {
                copy(from, &data);
            }
        };
        begin();
        let mut whole = timed(&directory, command);
        let uninterrupted = directory.checked("s1")["state"]["digest"].take();
        // The old server also has the events of the backups, which the file does not.
        if from.is_some() {
            assert_eq!(uninterrupted, before["state"]["digest"]);
        }
        let mut killed = 0;
        for part in 0..10 {
            begin();
            if !kill_after(spawn(&directory, command), &mut whole, part) {
                killed += 1;
            }
            let found = directory.run(&["check", &recover_path, "--output", "json"]);
            let found = found
                .status
                .success()
                .then(|| json(&String::from_utf8_lossy(&found.stdout)));
            let identity = found.as_ref().map(|found| &found["identity"]);
            let is_new = identity
                .is_some_and(|identity| !identity.is_null() && *identity != before["identity"]);
            if !is_new {
                // The killed command has changed nothing: the data directory is empty, or has all
                // data of the old server.
                assert_eq!(
                    identity.is_some_and(|identity| !identity.is_null()),
                    from.is_some()
                );
                directory.succeed(command);
            }
            let found = directory.checked("s1");
            assert_eq!(found["whole"], true);
            assert_eq!(found["state"]["digest"], uninterrupted);
            assert_ne!(found["identity"], before["identity"]);
        }
        assert!(killed >= 5, "{killed} were killed");
    }
    directory.cluster.start(0).await.expect("started");
    directory.cluster.wait_ready(PATIENCE).await.expect("ready");
    let users = directory.succeed(&["get", "users"]);
    assert_eq!(users.lines().count(), 100);
}

/// Test in which two of the three servers are lost for good.
#[tokio::test(flavor = "multi_thread")]
async fn a_survivor_becomes_a_cluster_that_members_of_the_old_one_cannot_disturb() {
    let mut directory = CliTestCluster::on_three().await;
    directory.fill();
    let ana = directory.lookup("ana");
    let digests = directory.cluster.digests(PATIENCE).await.expect("digests");
    assert!(digests.equal(), "the survivor has everything");
    directory.cluster.kill9_all().await.expect("killed");
    let survivor = directory.path("s3");
    let identity = directory.checked("s3")["identity"].take();
    let ids =
        ["s1", "s2", "s3"].map(|name| directory.checked(name)["identity"]["server_id"].as_u64());
    let unasked = directory.refuse_alone(&["recover", &survivor]);
    assert!(
        unasked.contains("This creates a new cluster from the data of s3"),
        "{unasked}"
    );
    assert!(unasked.contains("\n- Kept: "), "{unasked}");
    assert!(unasked.contains("nothing was changed"), "{unasked}");
    assert_eq!(directory.checked("s3")["identity"], identity);
    let began = SystemTime::now();
    let recovered = directory.succeed(&["recover", &survivor, "--yes", "--output", "json"]);
    let recovered = json(&recovered);
    let highest = ids.into_iter().flatten().max().expect("an id");
    assert_eq!(recovered["server_id"], highest + 1);
    assert!(Path::new(&survivor).join("replaced/identity.json").exists());
    directory.cluster.start(2).await.expect("started");
    let elected = directory.cluster.wait_event(began, PATIENCE, |event| {
        event.server == 2 && event.is("elected")
    });
    elected.await.expect("it leads");

    // A server of the old cluster is started with its old data. The new cluster refuses its
    // connection.
    directory.cluster.start(1).await.expect("started");
    let refused = directory.cluster.wait_event(began, PATIENCE, |event| {
        event.server == 2 && event.is("peer_refused")
    });
    refused.await.expect("refused");
    let survivor_only = directory.cluster.client_addresses()[2].clone();
    let status = [
        "cluster",
        "leader",
        "--servers",
        &survivor_only,
        "--output",
        "json",
    ];
    let leader = json(&directory.succeed(&status));
    assert_eq!(leader["leader"], "s3", "{leader}");
    directory.cluster.kill9(1).await.expect("killed");

    for (number, server) in [(0, "s1"), (1, "s2")] {
        let own = directory.cluster.prepare_to_join(number).expect("prepared");
        let began = SystemTime::now();
        directory.cluster.start(number).await.expect("started");
        let listens = directory.cluster.wait_event(began, PATIENCE, |event| {
            event.server == number && event.is("listening")
        });
        listens.await.expect("it listens");
        let add = ["cluster", "add", server, "--servers", &survivor_only];
        let addresses = [
            "--client-address",
            &own.client_address,
            "--peer-address",
            &own.peer_address,
        ];
        directory.succeed(&[&add[..], &addresses].concat());
    }
    directory.cluster.wait_ready(PATIENCE).await.expect("ready");
    directory.has_ana_as_in(&ana);
    let digests = directory.cluster.digests(PATIENCE).await.expect("digests");
    assert!(digests.equal() && digests.digests.len() == 3, "{digests:?}");
}

/// Paths of all backup files in a folder.
fn backups(folder: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(folder) else {
        return Vec::new();
    };
    let paths = entries.map(|entry| entry.expect("an entry").path());
    let mut backups: Vec<_> = paths
        .filter(|path| {
            path.extension()
                .is_some_and(|extension| extension == "backup")
        })
        .collect();
    backups.sort();
    backups
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_makes_backups_by_itself_and_removes_only_its_own() {
    let folder = tempfile::tempdir().expect("a folder");
    let others = [
        "quorid-00000000-s1-20200101T000000Z-1.backup",
        "mine.backup",
    ];
    for other in others {
        fs::write(folder.path().join(other), b"something").expect("written");
    }
    let path = folder.path().to_string_lossy().into_owned();
    let cluster = testbed()
        .servers(1)
        .restored(false)
        .setting("backup.directory", path)
        .setting("backup.keep", 1)
        .start()
        .await
        .expect("a cluster");
    let began = SystemTime::UNIX_EPOCH;
    let made = cluster.wait_event(began, PATIENCE, |event| event.is("backup_made"));
    made.await.expect("a backup");
    let directory = CliTestCluster { cluster };
    let files = backups(folder.path());
    assert_eq!(files.len(), 3, "{files:?}");
    let own = files
        .iter()
        .find(|file| !others.iter().any(|other| file.ends_with(other)));
    let own = own.expect("its own").to_string_lossy().into_owned();
    directory.succeed(&["backup", "verify", &own]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_backup_of_a_server_that_was_down_has_what_it_missed() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().to_string_lossy().into_owned();
    let cluster = testbed().setting("backup.directory", path).start().await;
    let mut directory = CliTestCluster {
        cluster: cluster.expect("a cluster"),
    };
    let leader = directory.cluster.leader(PATIENCE).await.expect("a leader");
    let late = (leader + 1) % 3;
    directory.cluster.stop(late).await.expect("stopped");
    directory.succeed(&["create", "ana", "Ana Lima"]);
    let cluster = &mut directory.cluster;
    cluster.kill9_all().await.expect("killed");
    for backup in backups(folder.path()) {
        fs::remove_file(backup).expect("removed");
    }

    let since = SystemTime::now();
    cluster.start_all().await.expect("started");

    let made = cluster.wait_event(since, PATIENCE, |event| {
        event.server == late && event.is("backup_made")
    });
    let made = made.await.expect("a backup");
    let file = made.text("file").expect("its path");
    let verified = directory.succeed(&["backup", "verify", file, "--output", "json"]);
    assert_eq!(json(&verified)["accounts"], 1);
}
