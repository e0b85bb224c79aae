//! Tests of nginx, Caddy and Traefik in front of three servers, with the configurations in
//! docs/operations/reverse-proxy.md.

use std::{
    fs,
    net::TcpListener,
    path::{Path, PathBuf},
    process::{Child, Command},
    time::Duration,
};

use quorid_runtime::access::AccessMode;
use rustls_pki_types::CertificateDer;
use tempfile::TempDir;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    time::{sleep, timeout},
};

use crate::{
    console::{OWN, create_ana, header, status},
    domain::{PROXY, connect, shake_hands, written},
    support::TestServer,
};

const PAGE: &str = include_str!("../../../../docs/operations/reverse-proxy.md");
const NAME: &str = "id.example.org";
/// Time limit for every step of the test. It is long, so that a busy machine does not cause a
/// failure.
const PATIENCE: Duration = Duration::from_secs(60);

/// Folder and address for a reverse proxy, with a certificate for its name.
struct ReverseProxyTestFixture {
    folder: TempDir,
    address: String,
    certificate: CertificateDer<'static>,
}

/// A running reverse proxy, which is killed when this value is dropped.
struct ReverseProxyTestProcess(Child);

impl Drop for ReverseProxyTestProcess {
    fn drop(&mut self) {
        self.0.kill().expect("it is ours");
        self.0.wait().expect("it is ours");
    }
}

impl ReverseProxyTestFixture {
    fn new() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let made = rcgen::generate_simple_self_signed([NAME.to_owned()]).expect("a certificate");
        fs::write(folder.path().join("public.pem"), made.cert.pem()).expect("written");
        let key = made.signing_key.serialize_pem();
        fs::write(folder.path().join("public.key"), key).expect("written");
        let port = TcpListener::bind("127.0.0.1:0").expect("a free port");
        Self {
            folder,
            address: port.local_addr().expect("bound").to_string(),
            certificate: made.cert.der().clone(),
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn shown(&self, name: &str) -> String {
        self.path(name).display().to_string()
    }

    /// Sends a request to the proxy as a browser, and returns the response.
    async fn ask(&self, request: &str, headers: &[&str], form: &str) -> Option<String> {
        let stream = connect("127.0.0.8", &self.address).await.ok()?;
        let protocols: &[&[u8]] = &[b"http/1.1"];
        let mut stream = shake_hands(stream, NAME, protocols, &self.certificate)
            .await
            .ok()?;
        let request = written(request, headers, form);
        stream.write_all(request.as_bytes()).await.ok()?;
        let mut answer = Vec::new();
        // The error is ignored, because some reverse proxies close the connection without TLS
        // `close_notify`.
        drop(stream.read_to_end(&mut answer).await);
        String::from_utf8(answer).ok()
    }

    /// Repeats a GET request until it succeeds.
    async fn until_ok(&self, path: &str, headers: &[&str]) -> String {
        let until = async {
            loop {
                let answer = self.ask(&format!("GET {path}"), headers, "").await;
                if let Some(answer) = answer.filter(|answer| answer.starts_with("HTTP/1.1 200")) {
                    return answer;
                }
                sleep(Duration::from_millis(50)).await;
            }
        };
        timeout(PATIENCE, until).await.expect("answered")
    }
}

/// Returns the proxy configuration that follows the line `below` in the documentation, with
/// `replacements` applied.
fn configuration(below: &str, replacements: Vec<(String, String)>) -> String {
    let (_, rest) = PAGE.split_once(&format!("\n{below}\n\n")).expect(below);
    let lines = rest
        .lines()
        .map_while(|line| line.strip_prefix("    ").or(line.is_empty().then_some("")));
    let mut text = lines.collect::<Vec<_>>().join("\n") + "\n";
    for (shown, real) in replacements {
        assert_eq!(text.matches(&shown).count(), 1, "{shown} in:\n{text}");
        text = text.replace(&shown, &real);
    }
    text
}

/// Logs in through a reverse proxy, and continues after the leader has stopped. `start` writes the
/// configuration and returns the command that runs the proxy.
async fn log_in_through(
    start: impl FnOnce(&ReverseProxyTestFixture, Vec<(String, String)>) -> Command,
) {
    let servers = TestServer::start_three_changed(AccessMode::Closed, |settings| {
        settings.http_proxies = Some(vec![PROXY.to_owned()]);
    });
    let servers = servers.await;
    create_ana(&servers[0]).await;
    let addresses = servers.iter().zip(1..);
    let addresses =
        addresses.map(|(server, number)| (format!("10.0.0.{number}:7480"), server.http.clone()));
    let proxy = ReverseProxyTestFixture::new();
    let process = start(&proxy, addresses.collect()).spawn();
    let _process = ReverseProxyTestProcess(process.expect("the program is installed"));
    proxy.until_ok("/readyz", &[]).await;

    let form = "name=ana&password=sesame";
    let answer = proxy.ask("POST /console/login", &[OWN], form).await;
    let answer = answer.expect("answered");
    assert_eq!(status(&answer), "303", "{answer}");
    let cookie = header(&answer, "set-cookie").split(';').next();
    let cookie = format!("Cookie: {}", cookie.expect("a cookie"));
    let page = proxy.until_ok("/console/sessions", &[&cookie]).await;
    assert!(page.contains(">127.0.0.8<"), "{page}");

    let [leader, _others @ ..] = servers;
    leader.server.stop().await.expect("stopped");
    proxy.until_ok("/console", &[&cookie]).await;
}

fn write(file: &Path, text: &str) {
    fs::write(file, text).expect("written");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs nginx: make balancer-test"]
async fn nginx_passes_logins_on() {
    log_in_through(|proxy, mut replacements| {
        let key = proxy.shown("public.key");
        replacements.extend([
            ("listen 443".to_owned(), format!("listen {}", proxy.address)),
            ("/etc/ssl/id.example.org.pem".to_owned(), proxy.shown("public.pem")),
            ("/etc/ssl/id.example.org.key".to_owned(), key),
        ]);
        let text = configuration("nginx:", replacements);
        let folder = proxy.folder.path().display();
        let kinds = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
        let folders = kinds.map(|kind| format!("{kind}_temp_path {folder}/{kind};\n"));
        let text = format!(
            "daemon off;\nmaster_process off;\npid {folder}/pid;\nerror_log stderr;\nevents {{}}\nhttp {{\naccess_log off;\n\
             {}{text}}}\n",
            folders.concat()
        );
        let file = proxy.path("nginx.conf");
        write(&file, &text);
        let mut command = Command::new("nginx");
        command.arg("-e").arg("stderr").arg("-c").arg(file);
        command
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Caddy: make balancer-test"]
async fn caddy_passes_logins_on() {
    log_in_through(|proxy, mut replacements| {
        let (_, port) = proxy.address.rsplit_once(':').expect("a port");
        let (certificate, key) = (proxy.shown("public.pem"), proxy.shown("public.key"));
        let site = format!("id.example.org:{port} {{\n    tls {certificate} {key}");
        replacements.push(("id.example.org {".to_owned(), site));
        let text = configuration("Caddy, in the `Caddyfile`:", replacements);
        let file = proxy.path("Caddyfile");
        write(
            &file,
            &format!("{{\n    admin off\n    auto_https disable_redirects\n}}\n{text}"),
        );
        let mut command = Command::new("caddy");
        command.arg("run").arg("--config").arg(file);
        command.args(["--adapter", "caddyfile"]);
        command.env("XDG_DATA_HOME", proxy.folder.path());
        command.env("XDG_CONFIG_HOME", proxy.folder.path());
        command
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Traefik: make balancer-test"]
async fn traefik_passes_logins_on() {
    log_in_through(|proxy, replacements| {
        let text = configuration("Traefik, in a file of dynamic configuration:", replacements);
        let (certificate, key) = (proxy.shown("public.pem"), proxy.shown("public.key"));
        let tls = format!("tls:\n  certificates: [{{certFile: {certificate}, keyFile: {key}}}]\n");
        let file = proxy.path("dynamic.yml");
        write(&file, &(text + &tls));
        let mut command = Command::new("traefik");
        command.args([
            format!("--entrypoints.web.address={}", proxy.address),
            format!("--providers.file.filename={}", file.display()),
            "--global.checknewversion=false".to_owned(),
            "--global.sendanonymoususage=false".to_owned(),
        ]);
        command
    })
    .await;
}
