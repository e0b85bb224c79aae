//! Tests of browsers that reach a server by a public host name: through a reverse proxy, or
//! directly with a publicly trusted certificate.

use std::{fs, io, net::SocketAddr, sync::Arc};

use quorid_runtime::access::AccessMode;
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::{CertificateDer, ServerName, pem::PemObject as _};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional},
    net::{TcpListener, TcpSocket, TcpStream},
};
use tokio_rustls::{TlsConnector, client::TlsStream};

use crate::{
    console::{OWN, create_ana, header, status},
    support::TestServer,
};

/// Address of the only machine that the test servers trust as a reverse proxy.
pub(crate) const PROXY: &str = "127.0.0.1";

/// Opens a TCP connection from the local address `from`, so that a test can simulate clients with
/// different addresses.
pub(crate) async fn connect(from: &str, to: &str) -> io::Result<TcpStream> {
    let socket = TcpSocket::new_v4().expect("a socket");
    let from = SocketAddr::new(from.parse().expect("an address"), 0);
    socket.bind(from).expect("an address of this machine");
    let to = to.parse().expect("an address");
    socket.connect(to).await
}

async fn read_head(connection: &mut (impl AsyncRead + Unpin)) -> String {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(connection.read_u8().await.expect("a request"));
    }
    String::from_utf8(head).expect("text")
}

/// Starts a reverse proxy for `server`, and returns its address. Like nginx with
/// `$proxy_add_x_forwarded_for`, it appends the address of its client to the list that the client
/// sent.
async fn start_proxy(server: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("an address").to_string();
    tokio::spawn(async move {
        while let Ok((mut client, from)) = listener.accept().await {
            let mut upstream = connect(PROXY, &server).await.expect("connected");
            tokio::spawn(async move {
                let head = read_head(&mut client).await;
                let added = format!("X-Forwarded-For: {}\r\n\r\n", from.ip());
                let head = head.trim_end().to_owned() + "\r\n" + &added;
                upstream.write_all(head.as_bytes()).await.expect("sent");
                // Errors are ignored, because either the client or the server may close its
                // connection first.
                drop(copy_bidirectional(&mut client, &mut upstream).await);
            });
        }
    });
    address
}

/// Sends an HTTP request from this address, and returns the whole response.
async fn ask(from: &str, to: &str, request: &str, headers: &[&str], body: &str) -> String {
    let request = written(request, headers, body);
    let mut connection = connect(from, to).await.expect("connected");
    connection
        .write_all(request.as_bytes())
        .await
        .expect("sent");
    let mut answer = String::new();
    connection
        .read_to_string(&mut answer)
        .await
        .expect("answered");
    answer
}

/// Writes an HTTP request with these headers and this form.
pub(crate) fn written(request: &str, headers: &[&str], body: &str) -> String {
    let length = format!("Content-Length: {}", body.len());
    let fixed = ["Host: id.example.org", "Connection: close", &length];
    let headers = [&fixed[..], headers].concat().join("\r\n");
    format!("{request} HTTP/1.1\r\n{headers}\r\n\r\n{body}")
}

async fn start_behind_proxy() -> (TestServer, String) {
    let server = TestServer::start_changed(AccessMode::Closed, |settings| {
        settings.http_proxies = Some(vec![PROXY.to_owned()]);
    });
    let server = server.await;
    create_ana(&server).await;
    let proxy = start_proxy(server.http.clone()).await;
    (server, proxy)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_browser_logs_in_through_a_reverse_proxy_with_its_own_address() {
    let (server, proxy) = start_behind_proxy().await;
    let browser = "127.0.0.8";
    let page = ask(browser, &proxy, "GET /console", &[], "").await;
    assert_eq!(header(&page, "location"), "/console/login?next=%2Fconsole");

    let headers = [
        "Origin: https://id.example.org",
        "X-Forwarded-For: 198.51.100.1",
        "X-Forwarded-Proto: https",
    ];
    let form = "name=ana&password=sesame";
    let answer = ask(browser, &proxy, "POST /console/login", &headers, form).await;
    assert_eq!(status(&answer), "303", "{answer}");
    assert_eq!(header(&answer, "location"), "/console");
    let cookie = header(&answer, "set-cookie");
    assert!(cookie.starts_with("__Host-quorid="), "{cookie}");
    assert!(cookie.contains("; Secure"), "{cookie}");
    let cookie = format!("Cookie: {}", cookie.split(';').next().expect("a cookie"));
    let page = ask(browser, &proxy, "GET /console/sessions", &[&cookie], "").await;
    assert_eq!(status(&page), "200", "{page}");
    assert!(page.contains(browser), "{page}");
    assert!(!page.contains("198.51.100.1"), "{page}");

    let mut audit = server.audit();
    let lines = audit.until(|line| line["action"] == "login").await;
    let login = lines.last().expect("a line");
    assert_eq!(login["address"], format!("{browser}:0"), "{login}");
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_passwords_through_a_proxy_count_for_the_browser_that_sent_them() {
    let (_server, proxy) = start_behind_proxy().await;
    let log_in = async |from: &str, form: &str| {
        let answer = ask(from, &proxy, "POST /console/login", &[OWN], form).await;
        status(&answer).to_owned()
    };
    let mut answers = Vec::new();
    for number in 0..24 {
        let form = format!("name=nobody{number}&password=123456");
        answers.push(log_in("127.0.0.8", &form).await);
    }
    let right = "name=ana&password=sesame";
    let refused = log_in("127.0.0.8", right).await;
    assert_ne!(refused, "303", "after {answers:?}");
    assert_eq!(log_in("127.0.0.9", right).await, "303");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_port_for_proxies_explains_how_it_is_used() {
    let (server, proxy) = start_behind_proxy().await;
    let answer = ask("127.0.0.8", &server.http, "GET /console", &[], "").await;
    assert_eq!(status(&answer), "403", "{answer}");
    assert!(answer.contains("the setting http_proxies"), "{answer}");
    // Kubernetes probes from the node's address, also while another stranger holds connections.
    let mut idle = Vec::new();
    for _ in 0..12 {
        idle.push(connect("127.0.0.9", &server.http).await);
    }
    let answer = ask("127.0.0.8", &server.http, "GET /readyz", &[], "").await;
    assert_eq!(status(&answer), "200", "{answer}");

    let insecure = ["X-Forwarded-Proto: http"];
    let answer = ask("127.0.0.8", &proxy, "GET /console", &insecure, "").await;
    assert_eq!(status(&answer), "403", "{answer}");
    assert!(answer.contains("https:// instead of http://"), "{answer}");
    // The health checks of a reverse proxy have no header with a client address.
    let answer = ask(PROXY, &server.http, "GET /readyz", &[], "").await;
    assert_eq!(status(&answer), "200", "{answer}");

    let with_tls = connect(PROXY, &server.http).await;
    let mut with_tls = with_tls.expect("connected");
    with_tls
        .write_all(b"\x16\x03\x01\x00\x05hello")
        .await
        .expect("sent");
    let mut answer = String::new();
    with_tls
        .read_to_string(&mut answer)
        .await
        .expect("answered");
    assert_eq!(status(&answer), "400", "{answer}");
    let metrics = server.get("/metrics").await;
    assert!(
        metrics.contains("quorid_connections_refused_total 2\n"),
        "{metrics}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn browsers_get_the_public_certificate_by_its_name_and_others_that_of_the_cluster() {
    let folder = tempfile::tempdir().expect("a folder");
    let names = ["id.example.org", "*.id.example.org", "localhost"].map(str::to_owned);
    let public = rcgen::generate_simple_self_signed(names).expect("a certificate");
    let [cert, key] = ["public.crt", "public.key"].map(|name| folder.path().join(name));
    fs::write(&cert, public.cert.pem()).expect("written");
    fs::write(&key, public.signing_key.serialize_pem()).expect("written");
    let server = TestServer::start_changed(AccessMode::Closed, |settings| {
        settings.tls.public_cert = Some(cert.clone());
        settings.tls.public_key = Some(key.clone());
    });
    let server = server.await;

    let cluster = CertificateDer::from_pem_file(server.ca.dir.path().join("ca.crt"));
    let cluster = cluster.expect("a certificate");

    let browser: &[&[u8]] = &[b"h2", b"http/1.1"];
    let grpc: &[&[u8]] = &[b"h2"];
    for (name, protocols, by_public, by_cluster) in [
        ("id.example.org", browser, true, false),
        ("app.id.example.org", browser, true, false),
        ("id.example.org", grpc, true, false),
        ("localhost", browser, true, false),
        // Quorid's gRPC clients trust only the cluster's CA. They get the certificate from
        // that CA, because it is also valid for `localhost`.
        ("localhost", grpc, false, true),
        ("n1.server.quorid", browser, false, true),
        ("another.example.org", browser, false, false),
    ] {
        for (root, expected) in [(public.cert.der(), by_public), (&cluster, by_cluster)] {
            let trusted = is_trusted(server.address(), name, protocols, root).await;
            assert_eq!(trusted, expected, "{name} {protocols:?}");
        }
    }
    let proxied = ask(PROXY, &server.http, "GET /metrics", &[], "").await;
    assert!(proxied.starts_with("HTTP/1.1 404"), "{proxied}");
    // For localhost, the client port presents the public certificate.
    let stream = TcpStream::connect(server.address())
        .await
        .expect("connected");
    let stream = shake_hands(stream, "n1.server.quorid", &[b"http/1.1"], &cluster).await;
    let mut stream = stream.expect("a handshake");
    let request = b"GET /metrics HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
    stream.write_all(request).await.expect("sent");
    let mut metrics = String::new();
    stream.read_to_string(&mut metrics).await.expect("answered");
    let expires = "\nquorid_public_certificate_expires_timestamp_seconds ";
    let (_, expires) = metrics.split_once(expires).expect("a metric");
    assert!(!expires.starts_with('0'), "{metrics}");
}

/// Does a TLS handshake as a client that connects to the host `name` and trusts only `root`.
/// Returns true if it accepts the server's certificate.
async fn is_trusted(
    address: &str,
    name: &'static str,
    protocols: &[&[u8]],
    root: &CertificateDer<'static>,
) -> bool {
    let stream = TcpStream::connect(address).await.expect("connected");
    shake_hands(stream, name, protocols, root).await.is_ok()
}

/// Does a TLS handshake as a client that connects to the host `name` and trusts only `root`.
pub(crate) async fn shake_hands(
    stream: TcpStream,
    name: &'static str,
    protocols: &[&[u8]],
    root: &CertificateDer<'static>,
) -> io::Result<TlsStream<TcpStream>> {
    let mut roots = RootCertStore::empty();
    roots.add(root.clone()).expect("a root");
    let provider = Arc::new(quorid_api::tls::provider());
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("versions")
        .with_root_certificates(roots)
        .with_no_client_auth();
    config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
    let name = ServerName::try_from(name).expect("a name");
    let connector = TlsConnector::from(Arc::new(config));
    connector.connect(name, stream).await
}
