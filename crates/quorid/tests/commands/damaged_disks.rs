//! Tests of a cluster of one server whose data directory is damaged: the advice that it gives, and
//! its result.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Output,
    time::Duration,
};

use quorid_storage::{DataDirectory, Disk as _, LogOptions, LogPayload};
use tokio::{process::Command, time::timeout};

use crate::directory::{CliTestCluster, program};

const PATIENCE: Duration = Duration::from_secs(60);
const FIRST_FILE: &str = "log/r-00_000_000_000_000_000_000.wal";

/// A killed server. Its checkpoint has the account `first`; only its log has `second` and `third`.
struct Killed {
    directory: CliTestCluster,
    data: PathBuf,
}

impl Killed {
    async fn new() -> Self {
        let mut directory = CliTestCluster::start().await;
        let data = directory.cluster.data_dir(0).expect("a local server");
        directory.succeed(&["create", "first", "Number One"]);
        directory.cluster.stop_all().await.expect("stopped");
        let checkpoint = fs::read(data.join("state.redb")).expect("a state");
        let mut server = Self { directory, data };
        server.start().await;
        server
            .directory
            .succeed(&["create", "second", "Number Two"]);
        server
            .directory
            .succeed(&["create", "third", "Number Three"]);
        server.directory.cluster.kill9(0).await.expect("killed");
        fs::write(server.data.join("state.redb"), checkpoint).expect("written");
        server
    }

    async fn start(&mut self) {
        let cluster = &mut self.directory.cluster;
        cluster.start(0).await.expect("started");
        cluster.leader(PATIENCE).await.expect("a leader");
    }

    fn run(&self, command: &str, options: &[&str]) -> Output {
        let data = self.data.to_string_lossy();
        self.directory.run(&[&[command, &data], options].concat())
    }

    /// Changes a file. `change` gets its content from the first occurrence of `text` on.
    fn damage(&self, file: &str, text: &str, change: fn(&mut [u8])) {
        let path = self.data.join(file);
        let mut content = fs::read(&path).expect("a file");
        let at = content
            .windows(text.len())
            .position(|window| window == text.as_bytes());
        change(&mut content[at.expect("the text")..]);
        fs::write(path, content).expect("written");
    }

    /// Checks that `check` and a start fail with this cause and this advice. Returns their
    /// messages.
    async fn is_refused(&self, cause: &str, advice: &str) -> String {
        let refusal = |output: Output| {
            let told = errors(&output);
            assert!(!output.status.success(), "{told}");
            assert!(told.contains(cause) && told.contains(advice), "{told}");
            assert!(!told.contains("empty"), "{told}");
            told
        };
        let checked = refusal(self.run("check", &[]));
        let mut serve = Command::new(program());
        serve
            .arg("serve")
            .arg("--config")
            .arg(self.directory.file("s1.toml"));
        let served = timeout(PATIENCE, serve.kill_on_drop(true).output()).await;
        checked + &refusal(served.expect("it ends").expect("it runs"))
    }

    /// Recovers and starts the server. Checks the warning and the accounts.
    async fn recovers(&mut self, options: &[&str], warning: &str, accounts: &[&str]) {
        let recovered = self.run("recover", &[&["--yes"], options].concat());
        let told = errors(&recovered);
        assert!(
            recovered.status.success() && told.contains(warning),
            "{told}"
        );
        assert!(self.run("check", &[]).status.success());
        self.start().await;
        let found = self.directory.succeed(&["get", "users"]);
        assert_eq!(found.lines().collect::<Vec<_>>(), accounts);
        self.directory.succeed(&["create", "fourth", "Number Four"]);
    }

    async fn recovers_everything(&mut self) {
        self.recovers(&[], "Nothing is lost", &["first", "second", "third"])
            .await;
    }
}

fn errors(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn damage_below_the_checkpoint_is_recovered_without_a_loss() {
    let mut server = Killed::new().await;
    server.damage(FIRST_FILE, "Number One", |bytes| bytes[0] ^= 1);
    let told = server.is_refused("is damaged", "quorid recover").await;
    assert!(!told.contains("--join"), "{told}");
    server.recovers_everything().await;
    assert!(server.data.join("replaced").join(FIRST_FILE).exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn zeros_over_an_acknowledged_change_lose_it_only_with_consent() {
    let mut server = Killed::new().await;
    server.damage(FIRST_FILE, "Number Three", |bytes| bytes.fill(0));
    let log = || fs::read(server.data.join(FIRST_FILE)).expect("a log");
    let before = log();
    server
        .is_refused("was on the disk already", "quorid recover")
        .await;
    let refused = server.run("recover", &["--yes"]);
    assert!(!refused.status.success() && errors(&refused).contains("--accept-loss"));
    assert!(log() == before);
    let warning = "Lost: the log had entries up to";
    server
        .recovers(&["--accept-loss"], warning, &["first", "second"])
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_sync_mark_recover_does_not_promise_that_nothing_is_lost() {
    let mut server = Killed::new().await;
    fs::remove_file(server.data.join("log/synced")).expect("removed");
    server.damage(FIRST_FILE, "Number Three", |bytes| bytes.fill(0));
    server
        .recovers(&[], "check the most recent changes", &["first", "second"])
        .await;
}

/// Adds a blank entry to the log, after which a second file begins.
fn begin_second_file(data: &Path) {
    let options = LogOptions {
        file_bytes: 500,
        ..LogOptions::default()
    };
    let disk = DataDirectory::open(data).expect("a data directory");
    let log = disk.open_log(&options).expect("a log");
    let mut at = log.state().last.expect("an entry");
    at.index += 1;
    let blank = vec![(at, LogPayload::Blank)];
    log.append(blank, Box::new(drop)).expect("appended");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_oldest_file_is_found_and_recovered() {
    let mut server = Killed::new().await;
    begin_second_file(&server.data);
    server.start().await;
    server.directory.lookup("third");
    server.directory.cluster.stop_all().await.expect("stopped");
    fs::remove_file(server.data.join(FIRST_FILE)).expect("removed");
    server
        .is_refused("oldest file is missing", "quorid recover")
        .await;
    server.recovers_everything().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_log_the_checkpoint_is_recovered_with_a_warning() {
    let mut server = Killed::new().await;
    fs::remove_dir_all(server.data.join("log")).expect("removed");
    let told = server.is_refused("its log is gone", "quorid recover").await;
    assert!(!told.contains("--join"), "{told}");
    server
        .recovers(&[], "Lost: changes after the last checkpoint", &["first"])
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_identity_is_recovered_without_a_loss() {
    let mut server = Killed::new().await;
    server.damage("identity.json", "version\": 9", |bytes| bytes[10] ^= 1);
    fs::remove_file(server.data.join("lock")).expect("removed");
    server.is_refused("identity", "quorid recover").await;
    server.recovers_everything().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn check_finds_a_removed_server_and_a_missing_identity() {
    let mut server = Killed::new().await;
    {
        let disk = DataDirectory::open(&server.data).expect("a data directory");
        let mut identity = disk.identity().expect("read").expect("an identity");
        identity.removed = true;
        disk.save_identity(&identity).expect("saved");
    }
    server
        .is_refused("was removed", "move its data directory aside")
        .await;
    fs::remove_file(server.data.join("identity.json")).expect("removed");
    server
        .is_refused("identity.json is gone", "quorid recover")
        .await;
    server.recovers_everything().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_state_that_the_log_cannot_replace_needs_a_backup() {
    let server = Killed::new().await;
    // The log of a recovered cluster begins after its state.
    assert!(server.run("recover", &["--yes"]).status.success());
    fs::remove_dir_all(server.data.join("replaced")).expect("removed");
    fs::remove_file(server.data.join("state.redb")).expect("removed");
    server
        .is_refused("log begins after entry", "quorid restore")
        .await;
    assert!(
        !server
            .run("recover", &["--yes", "--accept-loss"])
            .status
            .success()
    );
}
