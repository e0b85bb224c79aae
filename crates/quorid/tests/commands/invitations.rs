//! Tests that invite new servers and admins with invitation tokens.

mod ca_recovery;
mod domain;
mod from_backup;

use std::{
    io::{BufRead as _, BufReader, Read as _},
    path::{Path, PathBuf},
    process::{Child, ChildStdout, Command, Output, Stdio},
    time::SystemTime,
};

use quorid_api::{
    Client, ClientConfig,
    proto::{
        Invitation, InvitedAnswer, InvitedRequest, TakeRequest, invitation::Invited,
        invited_answer::Refusal,
    },
};
use quorid_lab::testbed::free_ports;
use quorid_net::certs::{CA_DAYS, key_of, make_ca};
use quorid_server::first_server::is_in_use;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tokio::time::{Duration, Instant, sleep};

use crate::directory::{CliTestCluster, testbed};

/// Time limit for every step of the tests. It is long, so that a busy machine does not cause a
/// failure.
const PATIENCE: Duration = Duration::from_secs(60);

/// A running `quorid` command that has printed an invitation token.
struct InviteCommandTestProcess {
    command: Child,
    output: BufReader<ChildStdout>,
    token: String,
}

impl InviteCommandTestProcess {
    fn begin(directory: &CliTestCluster, arguments: &[&str]) -> Self {
        Self::spawn(directory.admin(arguments))
    }

    fn spawn(mut command: Command) -> Self {
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut command = command.spawn().expect("begun");
        let mut output = BufReader::new(command.stdout.take().expect("a pipe"));
        let mut line = String::new();
        output.read_line(&mut line).expect("a line");
        let token = line
            .trim_end()
            .strip_prefix("quorid join ")
            .map(str::to_owned);
        Self {
            command,
            output,
            token: token.expect("a command with a token"),
        }
    }

    /// Waits until the inviting command has ended successfully. Returns the text that it has
    /// printed after the invitation token.
    fn end(mut self) -> String {
        let mut said = String::new();
        self.output.read_to_string(&mut said).expect("text");
        let mut errors = String::new();
        let stderr = self.command.stderr.as_mut().expect("a pipe");
        stderr.read_to_string(&mut errors).expect("text");
        let ended = self.command.wait().expect("ended");
        assert!(ended.success(), "{errors}");
        said
    }
}

impl Drop for InviteCommandTestProcess {
    fn drop(&mut self) {
        // Killing the command fails if it has already ended, which is no error.
        let _ = self.command.kill();
        let _ = self.command.wait();
    }
}

/// A server that a test has started. It is killed when this value is dropped.
struct TestServerChildProcess(Child);

impl Drop for TestServerChildProcess {
    fn drop(&mut self) {
        // Killing the server fails if it has already ended, which is no error.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn serve(config: &Path) -> TestServerChildProcess {
    let mut command = quorid(config);
    command
        .args(["serve", "--exit-on-stdin-close", "--config"])
        .arg(config);
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    TestServerChildProcess(command.spawn().expect("begun"))
}

/// Prepares a `quorid` command on a machine without any client configuration.
fn quorid(home: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorid"));
    let home = home.with_extension("home");
    command
        .env_clear()
        .env("XDG_CONFIG_HOME", &home)
        .env("XDG_CACHE_HOME", &home)
        .env("QUORID_OUTPUT", "json")
        .stdin(Stdio::null());
    command
}

/// Directory and ports for a new server on this machine, which joins a cluster.
struct JoiningTestServerFixture {
    dir: PathBuf,
    ports: Vec<u16>,
}

impl JoiningTestServerFixture {
    fn new(dir: PathBuf) -> Self {
        let ports = free_ports(2).expect("ports");
        Self { dir, ports }
    }

    fn config(&self) -> PathBuf {
        self.dir.join("quorid.toml")
    }

    fn data(&self) -> PathBuf {
        self.dir.join("data")
    }

    /// Returns the command `quorid init` or `quorid join` for the new server.
    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = quorid(&self.dir);
        command.args(arguments).arg("--dir").arg(&self.dir);
        command.arg("--data-dir").arg(self.data());
        let ports = self.ports.iter().map(u16::to_string);
        for (option, port) in ["--client-port", "--peer-port"].iter().zip(ports) {
            command.arg(option).arg(port);
        }
        command
    }
}

/// Standard output of a successful command, or the message of its JSON error.
fn told(output: &Output) -> Result<String, String> {
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let error: Value = serde_json::from_slice(&output.stderr).expect("an error as JSON");
    Err(error["message"].as_str().expect("a message").to_owned())
}

/// Test client that uses an invitation in the same way as `quorid join`.
struct InvitationTestClient {
    invitation: Invitation,
    client: Client,
}

impl InvitationTestClient {
    fn from_token(token: &str) -> Self {
        let invitation = Invitation::parse(token).expect("a token");
        let config = ClientConfig::new(&invitation.servers).with_tls(invitation.tls());
        Self {
            client: Client::new(config).expect("a client"),
            invitation,
        }
    }

    async fn ask(&self, request: &InvitedRequest) -> InvitedAnswer {
        let request = self.invitation.seal_request(request);
        let until = Instant::now() + PATIENCE;
        loop {
            let take = TakeRequest {
                invitation_id: self.invitation.id(),
                request: request.clone(),
            };
            let taken = self.client.take_invitation(take).await.expect("asked");
            if let Some(answer) = self.invitation.open_answer(&request, &taken.answer) {
                return answer;
            }
            assert!(Instant::now() < until, "no answer");
            sleep(Duration::from_millis(20)).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_first_machine_with_a_token_gets_a_certificate_as_often_as_it_asks() {
    let directory = CliTestCluster::start().await;
    let taken = directory.refuse(&["cluster", "invite", "s1"]);
    assert_eq!(taken, (Some(2), "USAGE".to_owned()));
    let inviting = InviteCommandTestProcess::begin(&directory, &["cluster", "invite", "s2"]);
    let guest = InvitationTestClient::from_token(&inviting.token);
    assert_eq!(
        guest.invitation.invited,
        Some(Invited::Server("s2".to_owned()))
    );
    let request = |key: &str| InvitedRequest {
        public_key: key_of(&directory.file(key)).expect("a key"),
        hosts: vec!["127.0.0.1".to_owned()],
        ..InvitedRequest::of_new_run()
    };
    // An invited server cannot have the name of another server as a host. This refusal does not use
    // up the invitation.
    let as_another = InvitedRequest {
        hosts: vec!["s1.server.quorid".to_owned()],
        ..request("three.key")
    };
    let answer = guest.ask(&as_another).await;
    assert_eq!(answer.refusal(), Refusal::Hosts, "{answer:?}");

    let keys = ["one.key", "two.key"];
    let requests = keys.map(request);
    let answers = tokio::join!(guest.ask(&requests[0]), guest.ask(&requests[1]));
    let answers = [answers.0, answers.1];
    let refused = answers
        .iter()
        .position(|answer| answer.refusal() == Refusal::Over);
    let refused = refused.expect("one comes too late");
    assert_eq!(answers[refused].why, "it was already used from 127.0.0.1");
    assert_eq!(answers[refused].certificate, "");
    let first = 1 - refused;
    assert_eq!(answers[first].refusal(), Refusal::Unspecified);
    let again = guest.ask(&request(keys[first])).await;
    assert!(again.certificate.contains("BEGIN CERTIFICATE"), "{again:?}");

    // The inviting command prints the invited server's addresses as part of a shell command, so it
    // refuses invalid ones.
    let command = InvitedRequest {
        client_address: "$(reboot):1".to_owned(),
        peer_address: "127.0.0.1:2".to_owned(),
        settled: true,
        starts_later: true,
        ..request(keys[first])
    };
    assert_eq!(guest.ask(&command).await.refusal(), Refusal::Hosts);

    // If the cluster cannot reach the invited server, the invitation stays open, and the machine
    // can repeat its request.
    for _ in 0..2 {
        let runs = InvitedRequest {
            client_address: "127.0.0.1:1".to_owned(),
            peer_address: "127.0.0.1:2".to_owned(),
            settled: true,
            ..request(keys[first])
        };
        let refused = guest.ask(&runs).await;
        assert_eq!(refused.refusal(), Refusal::NotReady);
        assert!(
            refused.why.contains("does not answer at 127.0.0.1:2"),
            "{refused:?}"
        );
    }

    let log = std::fs::read_to_string(directory.cluster.log(0)).expect("the server's log");
    assert!(log.contains("invites server s2"), "{log}");
    let secret = guest.invitation.secret.iter();
    let secret: String = secret.map(|byte| format!("{byte:02x}")).collect();
    assert!(!log.contains(&inviting.token) && !log.contains(&secret));
}

/// Server process that `quorid join` has started. It is killed when this value is dropped.
struct JoinedTestServerProcess(PathBuf);

impl JoinedTestServerProcess {
    /// Finds the server's process by the path of its configuration file.
    fn process(&self) -> Option<Pid> {
        let config = self.0.to_str().expect("a path");
        std::fs::read_dir("/proc")
            .expect("/proc")
            .find_map(|entry| {
                let entry = entry.ok()?;
                let id = entry.file_name().to_str()?.parse().ok()?;
                let command = std::fs::read_to_string(entry.path().join("cmdline")).ok()?;
                let words: Vec<_> = command.split('\0').collect();
                (words.contains(&"serve") && words.contains(&config))
                    .then(|| Pid::from_raw(id))
                    .flatten()
            })
    }
}

impl Drop for JoinedTestServerProcess {
    fn drop(&mut self) {
        while let Some(process) = self.process() {
            // Killing the server fails if it has already ended, which is no error.
            let _ = kill_process(process, Signal::KILL);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_join_that_is_killed_after_any_step_goes_on_when_it_is_repeated() {
    let directory = CliTestCluster::start().await;
    let inviting = InviteCommandTestProcess::begin(&directory, &["cluster", "invite", "s2"]);
    let machine = JoiningTestServerFixture::new(directory.file("joined"));
    let _server = JoinedTestServerProcess(machine.config());
    let token = inviting.token.clone();
    let join = || {
        let mut command = machine.command(&["join", &token]);
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        command.spawn().expect("begun")
    };
    let key = machine.dir.join("tls/s2.key");
    let steps: [&dyn Fn() -> bool; 3] = [&|| key.exists(), &|| machine.config().exists(), &|| {
        is_in_use(&machine.data())
    }];
    let mut is_member = false;
    for is_done in steps {
        let mut joining = join();
        let until = Instant::now() + PATIENCE;
        while !is_done() {
            assert!(Instant::now() < until, "it does not get so far");
            sleep(Duration::from_millis(2)).await;
        }
        joining.kill().expect("killed");
        // On a slow machine, `quorid join` may have finished before it was killed.
        is_member = joining.wait().expect("ended").success();
    }
    if !is_member {
        let joined = told(&join().wait_with_output().expect("ended")).expect("joined");
        assert!(joined.contains(r#""member":true"#), "{joined}");
    }
    let health = quorid(&machine.dir)
        .args(["health", "--config"])
        .arg(machine.config())
        .output();
    told(&health.expect("ended")).expect("ready when join returns");
    assert!(inviting.end().contains("s2"));
    directory.succeed(&["create", "ana", "Ana Lima"]);
    directory.succeed(&["cluster", "verify"]);

    // As after a time-out: the server is a member but has ended, and so has the invitation.
    drop(JoinedTestServerProcess(machine.config()));
    let invitation = Invitation::parse(&token).expect("a token").id_text();
    std::fs::write(machine.dir.join("joining"), invitation).expect("written");
    told(&join().wait_with_output().expect("ended")).expect("started again");
    directory.succeed(&["create", "ben", "Ben Okri"]);

    let again = told(&join().wait_with_output().expect("ended")).expect_err("it is one already");
    assert!(
        again.contains("there is already a server on this host"),
        "{again}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_is_started_later_is_added_by_the_command_that_is_printed() {
    let directory = CliTestCluster::start().await;
    let inviting = InviteCommandTestProcess::begin(&directory, &["cluster", "invite", "s2"]);
    let machine = JoiningTestServerFixture::new(directory.file("joined"));
    let joined = machine.command(&["join", &inviting.token, "--no-start"]);
    let joined = told(&{ joined }.output().expect("run")).expect("joined");
    assert!(joined.contains(r#""member":false"#), "{joined}");

    let said = inviting.end();
    let (_, command) = said
        .trim_end()
        .split_once("after you start the server, run: quorid ")
        .expect("a command");
    let command: Vec<_> = command.split(' ').collect();
    let _server = serve(&machine.config());
    let until = Instant::now() + PATIENCE;
    while !directory.run(&command).status.success() {
        assert!(Instant::now() < until, "the server is not taken in");
        sleep(Duration::from_millis(100)).await;
    }
    directory.succeed(&["cluster", "verify"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invitation_survives_a_new_leader_and_works_once_whatever_the_clients_clock_says() {
    let mut directory = CliTestCluster::on_three().await;
    let leader = directory.cluster.leader(PATIENCE).await.expect("a leader");
    let inviting = InviteCommandTestProcess::begin(&directory, &["admin", "invite", "ana"]);
    directory.cluster.kill9(leader).await.expect("killed");

    let home = directory.file("ana");
    let join = |home: &Path, token: &str| {
        let output = quorid(home).args(["join", token]).output();
        told(&output.expect("run"))
    };
    let mut foreign = Invitation::parse(&inviting.token).expect("a token");
    foreign.authorities = vec![vec![7; 32]];
    let refused = join(&home, &foreign.token()).expect_err("another authority");
    assert!(
        refused.contains("not issued by the trusted CA"),
        "{refused}"
    );
    let refused = join(&home, &inviting.token[..60]).expect_err("half a token");
    assert!(refused.contains("incomplete"), "{refused}");

    // For a client whose clock is ahead, the invitation seems to have expired long ago. The client
    // can use it nevertheless.
    let mut ended = Invitation::parse(&inviting.token).expect("a token");
    ended.expires = 1;
    join(&home, &ended.token()).expect("joined");
    let token = inviting.token.clone();
    assert_eq!(inviting.end(), "ana is now an admin\n");
    let settings = quorid(&home).args(["cluster", "settings"]).output();
    told(&settings.expect("run")).expect("an operator");

    let again = join(&home, &token).expect_err("is one already");
    assert!(
        again.contains("a client configuration for a cluster already exists"),
        "{again}"
    );
    let used = join(&directory.file("eve"), &token).expect_err("used");
    assert!(used.contains("invitation is not active"), "{used}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invitation_that_is_not_used_in_time_expires() {
    let directory = CliTestCluster::start().await;
    let invite = ["admin", "invite", "ana", "--valid", "1s"];
    let mut inviting = InviteCommandTestProcess::begin(&directory, &invite);
    let ended = inviting.command.wait().expect("ended");
    assert_eq!(ended.code(), Some(1));
    let join = quorid(&directory.file("ana"))
        .args(["join", &inviting.token])
        .output();
    let refused = told(&join.expect("run")).expect_err("too late");
    assert!(refused.contains("invitation is not active"), "{refused}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_ca_of_another_cluster_signs_no_invitation() {
    let directory = CliTestCluster::start().await;
    let other = directory.file("other-ca");
    std::fs::create_dir(&other).expect("a directory");
    make_ca(&other, CA_DAYS).expect("a CA");
    let mut invite = directory.admin(&["admin", "invite", "ana", "--valid", "1s", "--ca-dir"]);
    let output = invite.arg(&other).output().expect("run");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(
        errors.contains("does not belong to the cluster's CA"),
        "{errors}"
    );
}

#[test]
fn a_token_with_a_path_in_the_place_of_a_name_writes_nothing() {
    let directory = tempfile::tempdir().expect("a directory");
    let machine = JoiningTestServerFixture::new(directory.path().join("machine"));
    let elsewhere = "../elsewhere".to_owned();
    for invited in [
        Invited::Operator(elsewhere.clone()),
        Invited::Server(elsewhere),
    ] {
        let token = Invitation::new(invited).token();
        let join = machine.command(&["join", &token]).output().expect("run");
        let refused = told(&join).expect_err("refused");
        assert!(refused.contains("../elsewhere"), "{refused}");
        let written = std::fs::read_dir(directory.path()).expect("a directory");
        assert_eq!(written.count(), 0);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn init_makes_a_cluster_once() {
    let directory = tempfile::tempdir().expect("a directory");
    let machine = JoiningTestServerFixture::new(directory.path().join("first"));
    let mut init = machine.command(&["init", "s1", "--host", "127.0.0.1", "--no-start"]);
    told(&init.output().expect("run")).expect("made");
    let server = serve(&machine.config());
    let created = quorid(&machine.dir)
        .args(["create", "ana", "Ana Lima"])
        .output();
    told(&created.expect("run")).expect("created");
    drop(server);

    // A server whose data directory was removed does not form another cluster.
    std::fs::remove_dir_all(machine.data()).expect("removed");
    let refused = quorid(&machine.dir)
        .args(["serve", "--config"])
        .arg(machine.config())
        .output();
    let refused = refused.expect("run");
    let refused = String::from_utf8_lossy(&refused.stderr);
    assert!(refused.contains("names only itself"), "{refused}");
    let advice = "replace `initial_servers` with `join = true`";
    assert!(refused.contains(advice), "{refused}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invited_server_gets_the_rules_for_new_passwords() {
    let cluster = testbed().servers(1).setting("password.length_min", 20);
    let cluster = cluster.start().await.expect("a cluster");
    let directory = CliTestCluster { cluster };
    let inviting = InviteCommandTestProcess::begin(&directory, &["cluster", "invite", "s2"]);
    let machine = JoiningTestServerFixture::new(directory.file("joined"));
    let joined = machine.command(&["join", &inviting.token, "--no-start"]);
    told(&{ joined }.output().expect("run")).expect("joined");
    inviting.end();

    let config = std::fs::read_to_string(machine.config()).expect("a configuration");
    assert!(config.contains("[password]\nlength_min = 20\n"), "{config}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invited_server_listens_only_on_the_interface_that_the_first_one_uses() {
    let directory = CliTestCluster::start().await;
    let inviting = InviteCommandTestProcess::begin(&directory, &["cluster", "invite", "s2"]);
    let machine = JoiningTestServerFixture::new(directory.file("joined"));
    let joined = machine.command(&["join", &inviting.token, "--no-start"]);
    told(&{ joined }.output().expect("run")).expect("joined");
    inviting.end();

    let config = std::fs::read_to_string(machine.config()).expect("a configuration");
    for (setting, port) in ["client_listen", "peer_listen"].iter().zip(&machine.ports) {
        assert!(
            config.contains(&format!("{setting} = \"127.0.0.1:{port}\"")),
            "{config}"
        );
    }
}

#[test]
fn join_starts_a_server_that_listens_on_one_address() {
    let directory = tempfile::tempdir().expect("a directory");
    let first = JoiningTestServerFixture::new(directory.path().join("first"));
    let init = "init s1 --host 127.0.0.1 --timing busy --no-start";
    told(&domain::run(&first, init)).expect("made");
    let config = std::fs::read_to_string(first.config()).expect("a configuration");
    let config = config.replace("client_listen = \"0.0.0.0", "client_listen = \"127.0.0.1");
    std::fs::write(first.config(), config).expect("written");
    let _server = serve(&first.config());
    // A write waits until the server is the leader.
    let created = quorid(&first.dir)
        .args(["create", "ana", "Ana Lima"])
        .output();
    told(&created.expect("run")).expect("created");

    let mut invite = quorid(&first.dir);
    invite.args(["cluster", "invite", "s2", "--output", "text"]);
    let inviting = InviteCommandTestProcess::spawn(invite);
    let second = JoiningTestServerFixture::new(directory.path().join("second"));
    let join = format!("join {} --host 127.0.0.2", inviting.token);
    let _started = domain::Started::by(&second, &join);
    inviting.end();
    let config = std::fs::read_to_string(second.config()).expect("a configuration");
    assert!(config.contains("client_listen = \"127.0.0.2:"), "{config}");
}

#[test]
fn certificates_come_from_the_ca_that_init_has_made() {
    let directory = tempfile::tempdir().expect("a directory");
    let machine = JoiningTestServerFixture::new(directory.path().join("first"));
    let cert = |options: &[&str]| {
        let mut command = quorid(&machine.dir);
        command
            .current_dir(directory.path())
            .args(["cert", "admin", "olga"])
            .args(options);
        command.output().expect("run")
    };
    let errors = |options: &[&str]| String::from_utf8(cert(options).stderr).expect("text");
    assert!(errors(&[]).contains("quorid cert ca"), "{}", errors(&[]));

    let mut init = machine.command(&["init", "s1", "--host", "127.0.0.1", "--no-start"]);
    told(&init.output().expect("run")).expect("made");
    let elsewhere = errors(&["--ca", "certs"]);
    assert!(
        elsewhere.contains("your CA is in") && !elsewhere.contains("cert ca"),
        "{elsewhere}"
    );
    told(&cert(&[])).expect("signed");

    let renewed = quorid(&machine.dir)
        .args(["cert", "server", "s1", "--force"])
        .output();
    let renewed: Value =
        serde_json::from_str(&told(&renewed.expect("run")).expect("renewed")).expect("JSON");
    let details =
        quorid_net::certs::inspect(renewed["certificate"].as_str().expect("a path").as_ref());
    assert!(
        details.expect("a certificate")[0]
            .hosts
            .contains(&"127.0.0.1".to_owned())
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_for_a_new_admin_that_nobody_uses_leaves_no_account() {
    let directory = CliTestCluster::start().await;
    let began = SystemTime::now();
    directory.succeed(&["password-link", "--new-admin", "--expires", "1s"]);
    let expired = directory
        .cluster
        .wait_event(began, PATIENCE, |event| event.is("invitation_expired"));
    expired.await.expect("deleted");
    let listed = directory.succeed(&["get", "users"]);
    assert!(!listed.contains("operator-"), "{listed}");
}
