//! Tests that revoke and replace the TLS certificates of running servers by the command line.

use std::{
    fs,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::SystemTime,
};

use quorid_api::{AccountName, Client, ClientConfig, ClientTlsFiles, NewAccount, Read};
use quorid_lab::testbed::{LogEvent, Testbed};
use quorid_net::certs::CertPaths;
use rustix::process::{Pid, Signal, kill_process};
use tokio::{
    task::JoinSet,
    time::{Duration, Instant, sleep},
};

use crate::directory::{CliTestCluster, testbed};

/// Time limit for every step of the tests. It is long, so that a busy machine does not cause a
/// failure.
const PATIENCE: Duration = Duration::from_secs(60);

impl CliTestCluster {
    /// Issues a certificate with the test cluster's CA, and replaces an earlier certificate for the
    /// same name.
    fn certify(&self, holder: &[&str]) -> CertPaths {
        let ca = self.cluster.authority();
        let certificates = ca.parent().expect("a directory");
        let directory = certificates.to_str().expect("text");
        let options = ["--ca", directory, "--force"];
        self.succeed(&[&["cert"], holder, &options].concat());
        CertPaths::named(certificates, holder[1])
    }

    /// Waits until a server process ends by itself. Returns the server's index, and whether the
    /// exit code was 0.
    async fn next_end(&mut self) -> (usize, bool) {
        let until = Instant::now() + PATIENCE;
        loop {
            if let Some((server, status)) = self.cluster.take_ended().expect("told").first() {
                return (*server, status.success());
            }
            assert!(Instant::now() < until, "no server ends");
            sleep(Duration::from_millis(20)).await;
        }
    }

    /// Starts a server without data, which only the others can tell that its certificate is
    /// revoked.
    async fn is_denied_at_start(&mut self, server: usize) {
        let log = self.cluster.log(server).to_owned();
        fs::write(&log, "").expect("emptied");
        self.cluster.start(server).await.expect("started");
        assert_eq!(self.next_end().await, (server, false));
        let said = fs::read_to_string(log).expect("a log");
        assert!(
            said.contains("this server's certificate was revoked"),
            "{said}"
        );
    }

    fn signal(&self, signal: Signal) {
        let id = self.cluster.process_id(0).expect("it runs");
        let id = i32::try_from(id).ok().and_then(Pid::from_raw);
        kill_process(id.expect("an id"), signal).expect("sent");
    }

    async fn told(&self, since: SystemTime, server: usize, event: &str) -> LogEvent {
        let wanted = |line: &LogEvent| line.server == server && line.is(event);
        let told = self.cluster.wait_event(since, PATIENCE, wanted);
        told.await.expect(event)
    }

    /// Waits until each server has loaded its changed certificate files.
    async fn all_renewed(&self, since: SystemTime) {
        for server in 0..self.cluster.len() {
            self.told(since, server, "certificates_renewed").await;
        }
    }

    /// Creates a client that authenticates with this admin's certificate.
    fn client_of(&self, files: &CertPaths) -> Client {
        let mut config = self.cluster.client_config().expect("a configuration");
        let tls = ClientTlsFiles {
            ca: self.cluster.authority(),
            cert: Some(files.certificate.clone()),
            key: Some(files.key.clone()),
        };
        config.tls = Some(quorid_api::tls::load(&tls).expect("certificates"));
        Client::new(config).expect("a client")
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_admin_is_out_at_once_and_back_with_another_certificate() {
    let directory = CliTestCluster::start().await;
    let stolen = directory.certify(&["admin", "ana"]);
    let thief = directory.client_of(&stolen);
    thief.settings().await.expect("an operator");

    let told = directory.succeed(&["cluster", "revoke", "admin", "ana", "--yes"]);
    assert!(told.contains("admin  ana"), "{told}");
    let until = told.split_whitespace().last().expect("a time");
    let until = until.trim_end_matches('Z');
    let changes = directory.succeed(&["changes"]);
    let recorded = format!("admin ana revoked: issued until: {until}");
    assert!(changes.contains(&recorded), "{changes}");
    // Servers refuse the revoked certificate on the connection that is open already, and on a new
    // connection.
    for client in [&thief, &directory.client_of(&stolen)] {
        let refused = client.settings().await.expect_err("revoked");
        let text = refused.to_string();
        assert!(text.contains("was revoked"), "{text}");
    }
    directory.succeed(&["cluster", "settings"]);
    assert_eq!(directory.succeed(&["cluster", "revoke"]), told);

    let next = directory.certify(&["admin", "ana"]);
    directory
        .client_of(&next)
        .settings()
        .await
        .expect("an operator again");
    let file = next.certificate.to_str().expect("text");
    directory.succeed(&["cluster", "revoke", "admin", "ana", "--except", file]);
    directory
        .client_of(&next)
        .settings()
        .await
        .expect("an operator still");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_whose_certificate_is_revoked_stops_until_it_has_another_one() {
    let mut directory = CliTestCluster::on_three().await;
    let leader = directory.cluster.leader(PATIENCE).await.expect("a leader");
    let name = directory.cluster.name(leader).to_owned();
    let began = SystemTime::now();
    directory.succeed(&["cluster", "revoke", "server", &name, "--yes"]);
    let told = directory
        .cluster
        .wait_event(began, PATIENCE, |event| event.is("certificate_revoked"));
    assert_eq!(told.await.expect("told").server, leader);
    assert_eq!(directory.next_end().await, (leader, false));
    // Only the server with the revoked certificate has exited. If it is restarted with that
    // certificate, it exits again.
    directory.succeed(&["create", "ana", "Ana Lima"]);
    directory.cluster.start(leader).await.expect("started");
    assert_eq!(directory.next_end().await, (leader, false));

    directory.certify(&["server", &name, "--host", "127.0.0.1"]);
    directory.cluster.start(leader).await.expect("started");
    assert!(
        directory
            .cluster
            .digests_equal(PATIENCE)
            .await
            .expect("compared")
    );

    // Write a newer certificate for the server before revoking its old one. The server must load
    // the new file and keep running.
    let began = SystemTime::now();
    let next = directory.certify(&["server", &name]);
    let file = next.certificate.to_str().expect("text");
    directory.succeed(&["cluster", "revoke", "server", &name, "--except", file]);
    directory.told(began, leader, "certificates_renewed").await;
    directory.succeed(&["lookup", "ana"]);
    assert_eq!(directory.cluster.take_ended().expect("told"), []);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_leader_stops_and_cannot_return_with_its_certificate() {
    let mut directory = CliTestCluster::on_three().await;
    let leader = directory.cluster.leader(PATIENCE).await.expect("a leader");
    let name = directory.cluster.name(leader).to_owned();
    directory.succeed(&["cluster", "remove", &name, "--yes"]);
    assert_eq!(directory.next_end().await.0, leader);

    let data = directory.cluster.data_dir(leader).expect("a local server");
    fs::remove_dir_all(data).expect("removed");
    directory.is_denied_at_start(leader).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replacement_revokes_the_older_certificate_and_keeps_the_new_one() {
    let cluster = testbed().restored(false).start().await.expect("a cluster");
    let mut directory = CliTestCluster { cluster };
    let lost = (directory.cluster.leader(PATIENCE).await.expect("a leader") + 1) % 3;
    let name = directory.cluster.name(lost).to_owned();
    let data = directory.cluster.data_dir(lost).expect("a local server");
    directory.cluster.kill9(lost).await.expect("killed");
    fs::remove_dir_all(&data).expect("removed");
    let files = CertPaths::named(&directory.file("certs"), &name);
    let stolen = [&files.certificate, &files.key].map(|path| (path, fs::read(path).expect("read")));
    let issued = || {
        let chain = quorid_api::pem::certificates("a certificate", &files.certificate);
        quorid_net::tls::issuance_of(&chain.expect("read")[0])
            .expect("of a server")
            .issued_at
    };
    // Times of issue are whole seconds.
    let first = issued();
    while issued() == first {
        directory.certify(&["server", &name]);
    }

    let began = SystemTime::now();
    directory.cluster.start(lost).await.expect("started");
    directory.told(began, lost, "cluster_exists").await;
    directory.succeed(&["cluster", "replace", &name]);
    directory.succeed(&["cluster", "verify"]);

    directory.cluster.kill9(lost).await.expect("killed");
    fs::remove_dir_all(&data).expect("removed");
    for (path, content) in stolen {
        fs::write(path, content).expect("written");
    }
    directory.is_denied_at_start(lost).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn other_signals_than_sigterm_and_sigint_leave_a_server_running() {
    let mut directory = CliTestCluster::start().await;
    let began = SystemTime::now();
    for signal in [Signal::USR1, Signal::USR2, Signal::HUP] {
        directory.signal(signal);
    }
    directory.told(began, 0, "certificates_unchanged").await;
    directory.succeed(&["create", "ana", "Ana Lima"]);
    assert_eq!(directory.cluster.take_ended().expect("told"), []);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unsuitable_certificate_is_refused_with_the_command_that_makes_a_suitable_one() {
    let directory = CliTestCluster::start().await;
    let began = SystemTime::now();
    directory.certify(&["server", "s1", "--host", "elsewhere.example"]);
    directory.signal(Signal::HUP);
    let refused = directory.told(began, 0, "certificates_refused").await;
    // The server refused to load its new certificate and still uses the old one, so clients can
    // still connect.
    directory.succeed(&["create", "ana", "Ana Lima"]);

    let config = directory.file("s1.toml");
    let check = [
        "serve",
        "--check-config",
        "--config",
        config.to_str().expect("text"),
    ];
    let warning = "# warning: clients cannot connect to 127.0.0.1:";
    assert!(directory.succeed(&check).contains(warning));
    let (_, command) = refused
        .message
        .split_once("try: quorid ")
        .expect("a command");
    directory.succeed(&command.split(' ').collect::<Vec<_>>());
    assert!(!directory.succeed(&check).contains("# warning"));
    directory.signal(Signal::HUP);
    directory.told(began, 0, "certificates_renewed").await;
    directory.succeed(&["lookup", "ana"]);
}

/// Test clients that create accounts and look them up without a pause, and often connect again.
struct BackgroundLoadTestClients {
    stop: Arc<AtomicBool>,
    /// Tasks of the test clients. Each returns the number of its requests and the duration of the
    /// slowest one.
    clients: JoinSet<(u32, Duration)>,
}

impl BackgroundLoadTestClients {
    /// Starts test clients that trust the certificate authorities which are in the CA file at this
    /// moment.
    fn begin(name: &str, cluster: &Testbed, admin: &CertPaths) -> Self {
        let tls = quorid_api::tls::load(&ClientTlsFiles {
            ca: cluster.authority(),
            cert: Some(admin.certificate.clone()),
            key: Some(admin.key.clone()),
        });
        let config = ClientConfig::new(cluster.client_addresses()).with_tls(tls.expect("files"));
        let stop = Arc::new(AtomicBool::new(false));
        let mut clients = JoinSet::new();
        for number in 0..2 {
            let name = format!("{name}-{number}");
            clients.spawn(work(name, config.clone(), Arc::clone(&stop)));
        }
        Self { stop, clients }
    }

    /// Stops the test clients. Fails if one of them had an error.
    #[allow(clippy::print_stdout, reason = "shown with --nocapture")]
    async fn end(self) {
        self.stop.store(true, Ordering::Relaxed);
        for (requests, slowest) in self.clients.join_all().await {
            println!("{requests} requests without an error, the slowest took {slowest:?}");
        }
    }
}

async fn work(name: String, config: ClientConfig, stop: Arc<AtomicBool>) -> (u32, Duration) {
    let (mut requests, mut slowest) = (0, Duration::ZERO);
    for turn in 0.. {
        let client = Client::new(config.clone()).expect("a client");
        for number in 0..5 {
            let username = format!("{name}-{turn}-{number}");
            let account = NewAccount {
                login_name: username.clone(),
                real_name: "Ana Lima".to_owned(),
                ..NewAccount::default()
            };
            let began = Instant::now();
            client.create_account(account).await.expect("created");
            slowest = slowest.max(began.elapsed());
            let account = AccountName::Login(username);
            let began = Instant::now();
            let found = client.get_account(&account, Read::Linearizable).await;
            found.expect("found");
            slowest = slowest.max(began.elapsed());
            requests += 2;
        }
        if stop.load(Ordering::Relaxed) {
            break;
        }
    }
    (requests, slowest)
}

/// Test of the steps in docs/operations/certificates.md, which replace all certificates and their
/// CA.
#[tokio::test(flavor = "multi_thread")]
async fn all_certificates_and_their_ca_are_replaced_while_clients_work_without_an_error() {
    let mut directory = CliTestCluster::on_three().await;
    let ca = directory.cluster.authority();
    let old_admin = directory.cluster.admin_files();
    let load = BackgroundLoadTestClients::begin("old", &directory.cluster, &old_admin);

    let new = directory.file("new-certs");
    let new_certs = new.to_str().expect("text");
    directory.succeed(&["cert", "ca", "--out", new_certs]);
    let new_ca = CertPaths::authority(&new).certificate;
    let both = [&ca, &new_ca].map(|file| fs::read(file).expect("read"));
    let began = SystemTime::now();
    fs::write(&ca, both.concat()).expect("written");
    directory.all_renewed(began).await;
    let next = BackgroundLoadTestClients::begin("both", &directory.cluster, &old_admin);
    load.end().await;

    let began = SystemTime::now();
    for server in 0..directory.cluster.len() {
        let name = directory.cluster.name(server);
        directory.succeed(&[
            "cert",
            "server",
            name,
            "--host",
            "127.0.0.1",
            "--ca",
            new_certs,
        ]);
        let made = CertPaths::named(&new, name);
        let used = CertPaths::named(ca.parent().expect("a directory"), name);
        fs::copy(made.certificate, used.certificate).expect("copied");
        fs::copy(made.key, used.key).expect("copied");
    }
    directory.succeed(&["cert", "admin", "operator", "--ca", new_certs]);
    let new_admin = CertPaths::named(&new, "operator");
    directory.all_renewed(began).await;
    let load = BackgroundLoadTestClients::begin("new", &directory.cluster, &new_admin);
    next.end().await;

    let began = SystemTime::now();
    fs::copy(new_ca, &ca).expect("copied");
    directory.all_renewed(began).await;
    let next = BackgroundLoadTestClients::begin("last", &directory.cluster, &new_admin);
    load.end().await;
    next.end().await;
    assert_eq!(directory.cluster.take_ended().expect("told"), []);

    // Servers no longer accept certificates of the old certificate authority.
    assert!(!directory.run(&["cluster", "settings"]).status.success());
    fs::copy(new_admin.certificate, old_admin.certificate).expect("copied");
    fs::copy(new_admin.key, old_admin.key).expect("copied");
    // A restarted server connects to the other servers with the new certificates.
    directory.cluster.kill9(0).await.expect("killed");
    directory.cluster.start(0).await.expect("started");
    let until = Instant::now() + PATIENCE;
    while !directory.run(&["cluster", "verify"]).status.success() {
        assert!(Instant::now() < until, "the servers are not the same");
    }
}
