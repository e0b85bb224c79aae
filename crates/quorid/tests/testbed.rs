//! Tests of the library that starts clusters of real servers for tests: the servers answer
//! requests, and end with the test.

use std::{
    fs::DirEntry,
    io::{BufRead as _, BufReader},
    os::unix::{fs::PermissionsExt as _, net::UnixDatagram},
    path::Path,
    process::{Command, Stdio},
    time::{Duration, Instant, SystemTime},
};

use quorid_api::{AccountName, NewAccount, Read};
use quorid_lab::testbed::{Testbed, TestbedBuilder, TestbedError};
use quorid_node::RaftTimingPreset;
use rustix::process::{Pid, Signal, kill_process};

const PATIENCE: Duration = Duration::from_secs(90);

/// Configures a cluster whose leader stays on a busy machine.
fn testbed() -> TestbedBuilder {
    Testbed::builder(env!("CARGO_BIN_EXE_quorid")).timing(RaftTimingPreset::Busy)
}

fn runs(process: u32) -> bool {
    Path::new(&format!("/proc/{process}/stat")).exists()
}

/// Starts a test cluster of one server, and stops it again.
async fn with_a_stopped_server() -> Testbed {
    let mut cluster = testbed().servers(1).start().await.expect("started");
    cluster.stop(0).await.expect("a clean end");
    cluster
}

/// Command that starts the test cluster's server as a separate process. The server ends when its
/// standard input is closed.
fn serve(cluster: &Testbed) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorid"));
    command
        .args(["serve", "--exit-on-stdin-close", "--config"])
        .arg(cluster.directory().join("s1.toml"))
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    command
}

/// Lists all files and directories below a directory.
fn files(directory: &Path) -> Vec<DirEntry> {
    let entries = std::fs::read_dir(directory).expect("a directory");
    let mut all = Vec::new();
    for entry in entries {
        let entry = entry.expect("an entry");
        if entry.file_type().expect("its type").is_dir() {
            all.extend(files(&entry.path()));
        }
        all.push(entry);
    }
    all
}

fn new_account(username: &str) -> NewAccount {
    NewAccount {
        login_name: username.to_owned(),
        real_name: "Ana".to_owned(),
        ..NewAccount::default()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn servers_are_started_killed_restarted_and_end_with_the_cluster() {
    let began = SystemTime::now();
    let mut cluster = testbed().start().await.expect("started");
    let leader = cluster.leader(PATIENCE).await.expect("a leader");
    cluster
        .wait_event(began, PATIENCE, |event| {
            event.is("elected") && event.server == leader
        })
        .await
        .expect("its election");

    let admin = cluster.admin().expect("a client");
    admin
        .create_account(new_account("ana"))
        .await
        .expect("created");
    cluster.kill9(leader).await.expect("killed");
    admin
        .create_account(new_account("bea"))
        .await
        .expect("created");
    assert_ne!(cluster.leader(PATIENCE).await.expect("a leader"), leader);

    cluster.start(leader).await.expect("started");
    cluster.wait_ready(PATIENCE).await.expect("ready");
    let digests = cluster.digests(PATIENCE).await.expect("digests");
    assert!(digests.equal() && digests.digests.len() == 3, "{digests:?}");
    let revision = admin.session_revision();
    let held = cluster.accounts_of(leader, revision).await.expect("listed");
    assert_eq!(held.len(), 2);

    for entry in files(&cluster.directory().join(cluster.name(leader))) {
        let mode = entry.metadata().expect("metadata").permissions().mode();
        assert_eq!(mode & 0o077, 0, "{}: {mode:o}", entry.path().display());
    }

    cluster.pause(leader).await.expect("paused");
    cluster.resume(leader).await.expect("resumed");
    cluster.stop(leader).await.expect("a clean end");
    let processes: Vec<u32> = (0..3).filter_map(|i| cluster.process_id(i)).collect();
    assert_eq!(processes.len(), 2);
    assert!(processes.iter().all(|process| runs(*process)));
    let directory = cluster.directory().to_owned();
    drop(cluster);
    assert!(!processes.iter().any(|process| runs(*process)));
    assert!(!directory.exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_is_found_again_in_its_directory() {
    let dir = tempfile::tempdir().expect("directory");
    let builder = testbed().servers(1).directory(dir.path());
    let mut cluster = builder.clone().start().await.expect("started");
    let admin = cluster.admin().expect("a client");
    admin
        .create_account(new_account("ana"))
        .await
        .expect("created");
    cluster.stop_all().await.expect("a clean end");
    drop(cluster);

    let cluster = builder.start().await.expect("started again");
    let ana = AccountName::Login("ana".to_owned());
    let admin = cluster.admin().expect("a client");
    let account = admin.get_account(&ana, Read::Linearizable).await;
    assert_eq!(account.expect("kept").real_name, "Ana");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_cannot_start_is_reported_with_the_end_of_its_log() {
    let mut cluster = testbed()
        .servers(1)
        .setting("heartbeat_ms", 1)
        .create()
        .expect("made");
    let error = cluster.start_all().await.expect_err("refused");
    let told = matches!(&error, TestbedError::Ended { last_words, .. }
        if last_words.contains("heartbeat_ms"));
    assert!(told, "{error}");
}

/// Test of the messages to systemd. The test receives them as systemd does for a service with
/// `Type=notify`.
#[tokio::test(flavor = "multi_thread")]
async fn the_service_manager_is_informed_of_start_leadership_and_stop() {
    let cluster = with_a_stopped_server().await;
    let path = cluster.directory().join("notify");
    let socket = UnixDatagram::bind(&path).expect("a socket");
    socket
        .set_read_timeout(Some(PATIENCE))
        .expect("it takes a time-out");
    let mut server = serve(&cluster)
        .env("NOTIFY_SOCKET", &path)
        .env("WATCHDOG_USEC", "900000")
        .spawn()
        .expect("started");
    let told = tokio::task::spawn_blocking(move || {
        let hear = || {
            let mut message = [0; 512];
            let length = socket.recv(&mut message).expect("told in time");
            String::from_utf8_lossy(&message[..length]).into_owned()
        };
        while !hear().starts_with("READY=1\n") {}
        while !hear().contains("STATUS=leads in term") {}
        while !hear().contains("WATCHDOG=1") {}
        drop(server.stdin.take());
        while !hear().contains("STOPPING=1") {}
        server.wait().expect("it ends")
    });
    let status = tokio::time::timeout(PATIENCE, told)
        .await
        .expect("in time")
        .expect("heard");
    assert!(status.success());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_whose_port_is_in_use_asks_only_a_service_manager_for_a_restart() {
    let cluster = with_a_stopped_server().await;
    let _in_use = std::net::TcpListener::bind(cluster.client_address(0)).expect("a free port");
    let exit_code = |command: &mut Command| {
        let mut server = command.spawn().expect("started");
        let _kept_open = server.stdin.take();
        server.wait().expect("it ends").code()
    };
    assert_eq!(
        exit_code(serve(&cluster).env_remove("NOTIFY_SOCKET")),
        Some(6)
    );
    let socket = cluster.directory().join("notify");
    assert_eq!(
        exit_code(serve(&cluster).env("NOTIFY_SOCKET", socket)),
        Some(8)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn health_reports_whether_a_server_is_ready_and_why_not() {
    let mut cluster = testbed().start().await.expect("started");
    let config = cluster.directory().join("s1.toml");
    let health = || {
        let output = Command::new(env!("CARGO_BIN_EXE_quorid"))
            .args(["health", "--config"])
            .arg(&config)
            .output()
            .expect("it runs");
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        (output.status.code(), said)
    };
    assert_eq!(health(), (Some(0), "s1 is ready\n".to_owned()));

    // Kill two of the three servers. The remaining one loses its leader, so its health check must
    // fail.
    cluster.kill9(1).await.expect("killed");
    cluster.kill9(2).await.expect("killed");
    let deadline = Instant::now() + PATIENCE;
    let (exit, said) = loop {
        let answer = health();
        if answer.0 != Some(0) || Instant::now() > deadline {
            break answer;
        }
    };
    assert_eq!(exit, Some(5), "{said}");
    assert!(said.contains("not ready: no leader is known"), "{said}");

    cluster.kill9(0).await.expect("killed");
    let (exit, said) = health();
    assert_eq!(exit, Some(5), "{said}");
    assert!(
        said.contains("s1 is not responding at 127.0.0.1:"),
        "{said}"
    );
}

/// Test of a server whose parent process was killed and so cannot stop the server: it ends by
/// itself.
#[tokio::test(flavor = "multi_thread")]
async fn a_server_ends_when_its_standard_input_is_closed() {
    let cluster = with_a_stopped_server().await;
    let mut server = serve(&cluster).spawn().expect("started");
    let admin = cluster.admin().expect("a client");
    admin.cluster().await.expect("it serves");
    drop(server.stdin.take());
    let ended = tokio::task::spawn_blocking(move || server.wait());
    let status = tokio::time::timeout(PATIENCE, ended)
        .await
        .expect("in time");
    assert!(status.expect("waited").expect("waited").success());
}

#[test]
fn a_demonstration_is_ended_by_a_signal_right_after_its_servers_are_announced() {
    let mut demo = Command::new(env!("CARGO_BIN_EXE_quorid"))
        .args(["demo", "--servers", "1", "--output", "json"])
        .stdout(Stdio::piped())
        .spawn()
        .expect("started");
    let output = demo.stdout.take().expect("a pipe");
    let mut announced = String::new();
    let read = BufReader::new(output).read_line(&mut announced);
    assert!(read.expect("read") > 0, "it announces its servers");
    kill_process(Pid::from_child(&demo), Signal::TERM).expect("signalled");
    let deadline = Instant::now() + PATIENCE;
    while demo.try_wait().expect("waited").is_none() {
        if Instant::now() > deadline {
            demo.kill().expect("killed");
            panic!("it goes on after SIGTERM");
        }
        std::thread::sleep(Duration::from_millis(10));
    }
}

#[test]
fn a_demonstration_has_sample_data_only_from_its_first_start() {
    let folder = tempfile::tempdir().expect("a folder");
    for is_first in [true, false] {
        let mut demo = Command::new(env!("CARGO_BIN_EXE_quorid"))
            .args(["demo", "--servers", "1", "--dir"])
            .arg(folder.path().join("demo"))
            .stdout(Stdio::piped())
            .spawn()
            .expect("started");
        let mut output = BufReader::new(demo.stdout.take().expect("a pipe")).lines();
        let lines = output.by_ref().map(|line| line.expect("a line"));
        let printed: Vec<_> = lines
            .take_while(|line| !line.starts_with("Ctrl-C"))
            .collect();
        let variables = printed
            .iter()
            .filter_map(|line| line.trim().strip_prefix("export ")?.split_once('='));
        let report = Command::new(env!("CARGO_BIN_EXE_quorid"))
            .args(["access", "omar.haddad"])
            .envs(variables.filter(|(name, _)| name.starts_with("QUORID_")))
            .env("XDG_CACHE_HOME", folder.path())
            .output();
        kill_process(Pid::from_child(&demo), Signal::TERM).expect("signalled");
        demo.wait().expect("ended");
        let has_loaded = printed.iter().any(|line| line.contains("are fictional"));
        assert_eq!(has_loaded, is_first, "{printed:?}");
        let report = String::from_utf8(report.expect("run").stdout).expect("text");
        assert!(report.contains("Platform > Engineering"), "{report}");
    }
}
