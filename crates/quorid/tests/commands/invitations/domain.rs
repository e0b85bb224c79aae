//! Tests of `quorid init --url`, and of servers that join such a cluster.

use std::{
    fs,
    io::{Read, Write},
    net::{TcpListener, TcpStream},
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use quorid_lab::testbed::free_ports;
use quorid_net::certs::{self, CA_DAYS, CertOptions, CertPaths};
use rustix::process::{Pid, Signal, kill_process};
use rustls_pki_types::{CertificateDer, pem::PemObject as _};
use serde_json::Value;
use tokio_rustls::rustls::{self, ClientConnection, RootCertStore, StreamOwned};

use super::{InviteCommandTestProcess, JoiningTestServerFixture, PATIENCE, quorid, told};

const HOST: &str = "id.example.org";
const URL: &str = "https://id.example.org";
const DISCOVERY: &str = "/.well-known/openid-configuration";

/// Output of `init` or `join`. The server that the command has started is killed when this value is
/// dropped.
pub(super) struct Started(pub(super) Value);

impl Started {
    pub(super) fn by(machine: &JoiningTestServerFixture, line: &str) -> Self {
        let said = told(&run(machine, line)).expect("started");
        Self(serde_json::from_str(&said).expect("JSON"))
    }

    pub(super) fn text(&self, key: &str) -> &str {
        self.0[key].as_str().expect("a text")
    }
}

impl Drop for Started {
    fn drop(&mut self) {
        let id = self.0["process"].as_i64().expect("a process");
        let process = Pid::from_raw(id.try_into().expect("small")).expect("an id");
        kill_process(process, Signal::KILL).expect("it is ours");
    }
}

pub(super) fn run(machine: &JoiningTestServerFixture, line: &str) -> std::process::Output {
    let mut command = machine.command(&line.split(' ').collect::<Vec<_>>());
    command.current_dir(machine.dir.parent().expect("a folder"));
    command.output().expect("run")
}

pub(super) fn get(mut stream: impl Read + Write, path: &str) -> String {
    let request = format!("GET {path} HTTP/1.1\r\nhost: {HOST}\r\nconnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).expect("sent");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("answered");
    response
}

pub(super) fn connect(port: u16) -> TcpStream {
    TcpStream::connect(("127.0.0.1", port)).expect("connected")
}

/// Makes `web.crt` and `web.key` for a host, signed by a CA that is not the cluster's.
fn public_certificate(folder: &Path, host: &str) -> CertPaths {
    let authority = certs::make_ca(folder, CA_DAYS).expect("an authority");
    certs::make_server("web", &[host.to_owned()], &CertOptions::in_dir(folder)).expect("signed");
    authority
}

#[test]
fn joining_servers_get_the_domain_and_the_email_settings() {
    let folder = tempfile::tempdir().expect("a directory");
    fs::write(folder.path().join("password"), "sesame\n").expect("written");
    let machine = |name| JoiningTestServerFixture::new(folder.path().join(name));
    let (first, ports) = (machine("s1"), free_ports(3).expect("ports"));
    let relay = TcpListener::bind("127.0.0.1:0").expect("a port");
    let init = format!(
        "init --url {URL}:443/ --behind-proxy --proxy-port {} --host 127.0.0.1 --timing busy --language de --site-name Lumen \
         --mail-server {} --mail-from id@example.org --mail-tls none --mail-user id --mail-password-file password",
        ports[0],
        relay.local_addr().expect("bound")
    );
    let s1 = Started::by(&first, &init);
    let path = s1.text("admin_link").strip_prefix(URL).expect("the name");
    assert!(path.starts_with("/console/welcome/"), "{path}");
    let welcome = get(connect(ports[0]), path);
    assert!(!welcome.starts_with("HTTP/1.1 4"), "{welcome}");
    assert!(get(connect(ports[0]), "/console/login").contains("Lumen"));

    let join = |name, options: String| {
        let mut invite = quorid(&first.dir);
        invite.args(["cluster", "invite", name, "--output", "text"]);
        let inviting = InviteCommandTestProcess::spawn(invite);
        let started = Started::by(
            &machine(name),
            &format!("join {} {options}", inviting.token),
        );
        inviting.end();
        started
    };
    let with_password = format!("--proxy-port {} --mail-password-file password", ports[1]);
    let s2 = join("s2", with_password);
    let _s3 = join("s3", format!("--proxy-port {}", ports[2]));
    let config = fs::read_to_string(s2.text("config")).expect("a configuration");
    assert!(config.contains(&format!("\nurl = \"{URL}\"\n")), "{config}");
    assert!(config.contains("\nlanguage = \"de\"\n"), "{config}");

    // A new server fetches the cluster secret, which decrypts the signing keys and the SMTP
    // server's password.
    let until = Instant::now() + PATIENCE;
    let has_keys = |stream| get(stream, "/oauth2/jwks").contains("RS256");
    for port in &ports {
        while !TcpStream::connect(("127.0.0.1", *port)).is_ok_and(has_keys) {
            assert!(Instant::now() < until, "no keys at port {port}");
            std::thread::sleep(Duration::from_millis(50));
        }
    }
    let refusing = std::thread::spawn(move || {
        for stream in relay.incoming().take(3) {
            let mut stream = stream.expect("a connection");
            stream.write_all(b"554 closed for today\r\n").expect("sent");
        }
    });
    let mut test = quorid(&first.dir);
    let tested = test.args(["email", "test", "ana@example.org"]).output();
    let tested = tested.expect("run");
    assert_eq!(tested.status.code(), Some(1));
    let lines = String::from_utf8(tested.stdout).expect("text");
    let lines: Vec<_> = lines.lines().collect();
    let expected = ["closed for today"; 3];
    assert_eq!(lines.len(), expected.len());
    for (line, expected) in lines.iter().zip(expected) {
        assert!(line.contains(expected), "{line}");
    }
    refusing.join().expect("three connections");

    drop(s1);
    let mut link = quorid(&first.dir);
    let link = link.args(["password-link", "--new-admin"]).output();
    let link = told(&link.expect("run")).expect("a link");
    assert!(link.contains(&format!("{URL}/console/welcome/")), "{link}");
    let discovery = get(connect(ports[1]), DISCOVERY);
    assert!(
        discovery.contains(&format!("\"issuer\":\"{URL}\"")),
        "{discovery}"
    );
}

#[test]
fn without_a_proxy_browsers_get_a_copy_of_the_given_certificate() {
    let folder = tempfile::tempdir().expect("a directory");
    let authority = public_certificate(folder.path(), HOST);
    let machine = JoiningTestServerFixture::new(folder.path().join("s1"));
    let init =
        format!("init --url {URL} --public-cert web.crt --public-key web.key --host 127.0.0.1");
    let _server = Started::by(&machine, &init);
    assert!(machine.dir.join("tls/privkey.pem").is_file());
    let config = fs::read_to_string(machine.config()).expect("a configuration");
    assert!(config.contains("\nmetrics_from = [\"127."), "{config}");

    let mut roots = RootCertStore::empty();
    let authority = CertificateDer::from_pem_file(authority.certificate).expect("a certificate");
    roots.add(authority).expect("added");
    let provider = Arc::new(quorid_api::tls::provider());
    let config = rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("versions of TLS")
        .with_root_certificates(roots)
        .with_no_client_auth();
    let tls = ClientConnection::new(Arc::new(config), HOST.try_into().expect("a name"));
    let stream = StreamOwned::new(tls.expect("a client"), connect(machine.ports[0]));
    let discovery = get(stream, DISCOVERY);
    assert!(
        discovery.contains(&format!("\"issuer\":\"{URL}\"")),
        "{discovery}"
    );

    let again = quorid(&machine.dir).args(["sso", "init"]).output();
    assert!(
        told(&again.expect("run"))
            .expect("at the setting")
            .contains(URL)
    );
}

#[test]
fn wrong_options_are_refused_before_anything_is_written() {
    let folder = tempfile::tempdir().expect("a directory");
    public_certificate(folder.path(), "other.example.org");
    let machine = JoiningTestServerFixture::new(folder.path().join("s1"));
    let proxied = format!("--url {URL} --behind-proxy");
    let email = format!("{proxied} --mail-server mail.example.org:25 --mail-from");
    for (options, expected) in [
        (format!("--url {URL}"), "--behind-proxy"),
        ("--behind-proxy".to_owned(), "--url"),
        ("--url id.example.org --behind-proxy".to_owned(), "https://"),
        (format!("--url {URL}/id --behind-proxy"), "no path"),
        (
            format!("--url {URL} --public-cert web.crt --public-key web.key"),
            "not for id.example.org",
        ),
        (
            format!("--url {URL} --public-cert web.crt --public-key ca.key"),
            "don't match",
        ),
        (
            format!("{email} id@example.org --mail-tls none"),
            "only for a relay on this host",
        ),
        (format!("{email} id"), "not an email address"),
        (
            format!("{email} id@example.org --mail-user id --mail-password-file none"),
            "cannot read none",
        ),
    ] {
        let line = format!("init --no-start --host 127.0.0.1 {options}");
        let refusal = told(&run(&machine, &line)).expect_err(expected);
        assert!(refusal.contains(expected), "{options}: {refusal}");
        assert!(!machine.dir.exists(), "{options}");
    }
}
