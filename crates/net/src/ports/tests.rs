//! Tests of a TLS port with invalid, stalled and misbehaving connections.

use std::{
    convert::Infallible,
    io,
    net::SocketAddr,
    sync::{Arc, LazyLock},
    time::Duration,
};

use axum::{
    Extension, Router,
    body::{Body, Bytes},
    routing::get,
};
use futures_util::stream;
use http_body_util::BodyExt as _;
use hyper_util::rt::TokioIo;
use prometheus::IntCounter;
use proxy_header::{ProxiedAddress, ProxyHeader};
use quorid_runtime::{
    revoked::RevocationList,
    seams::{AcceptedSocket, BoxedIo, CallerThreadExecutor, Network as _, TcpNetwork},
    source::IpNetwork,
};
use rustls::ServerConfig;
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::TcpStream,
    sync::{Semaphore, watch},
    time::{Instant, timeout},
};
use tokio_rustls::client::TlsStream;
use tonic::transport::{Channel, Endpoint};
use tower::{Service as _, ServiceExt as _};

use super::{
    ListeningPortConfig, PlaintextConnectionPolicy, PortProtocolConfig, Remote, ShutdownPhase,
    connection_slots::{ConnectionSlot, ConnectionSlotPool},
    http::{IDLE, OPENING_TIMEOUT, hold_until_sent},
    line_limit::LineLimit,
    serve,
    tls_port::ListeningPortSharedState,
};
use crate::tls::Holder;

fn tls() -> watch::Receiver<Arc<ServerConfig>> {
    let provider = Arc::new(quorid_api::tls::provider());
    let key = rcgen::generate_simple_self_signed(vec!["localhost".to_owned()]).expect("key");
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("versions")
        .with_no_client_auth()
        .with_single_cert(
            vec![key.cert.der().clone()],
            rustls_pki_types::PrivateKeyDer::try_from(key.signing_key.serialize_der())
                .expect("key"),
        )
        .expect("certificate");
    watch::Sender::new(Arc::new(config)).subscribe()
}

/// Shutdown phase of a server that is never shut down.
static PHASE: LazyLock<watch::Sender<ShutdownPhase>> =
    LazyLock::new(|| watch::Sender::new(ShutdownPhase::Serving));

fn port() -> Arc<ListeningPortSharedState> {
    port_of(PortProtocolConfig::http(Router::new()))
}

fn port_of(protocol: PortProtocolConfig) -> Arc<ListeningPortSharedState> {
    Arc::new(ListeningPortSharedState {
        challenges: None,
        name: "client",
        tls: tls(),
        revoked: RevocationList::default(),
        handshake_timeout: Duration::from_millis(50),
        protocol,
        connections: None,
        refused: Some(IntCounter::new("refused", "refused").expect("valid")),
        lines: LineLimit::default(),
        phase: PHASE.subscribe(),
    })
}

fn place() -> (SocketAddr, ConnectionSlot) {
    let address = "192.0.2.1:5".parse().expect("address");
    (
        address,
        ConnectionSlotPool::new(1).take(address).expect("free"),
    )
}

fn accepted(io: tokio::io::DuplexStream) -> AcceptedSocket {
    Box::new(move || Ok(Box::new(io) as BoxedIo))
}

/// Sends `bytes` to the port on a new connection, and returns the response.
async fn say(port: &Arc<ListeningPortSharedState>, bytes: &[u8]) -> String {
    let (mut client, server) = tokio::io::duplex(1 << 16);
    let (address, place) = place();
    let served = tokio::spawn(Arc::clone(port).connection(accepted(server), address, place));
    client.write_all(bytes).await.expect("sent");
    client.shutdown().await.expect("closed");
    let mut heard = Vec::new();
    client.read_to_end(&mut heard).await.expect("heard");
    served.await.expect("served");
    String::from_utf8_lossy(&heard).into_owned()
}

fn refused(port: &ListeningPortSharedState) -> u64 {
    port.refused.as_ref().expect("counted").get()
}

#[tokio::test]
async fn plain_http_gets_the_response_that_the_port_needs_tls() {
    let port = port();
    let answer = say(&port, b"GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n").await;
    assert!(
        answer.starts_with("HTTP/1.1 400 Bad Request\r\n"),
        "{answer}"
    );
    let (_, body) = answer.split_once("\r\n\r\n").expect("a body");
    assert!(
        body.contains("this port speaks TLS; try https://"),
        "{answer}"
    );
    assert!(
        answer.contains(&format!("Content-Length: {}\r\n", body.len())),
        "{answer}"
    );
    assert_eq!(refused(&port), 1);
}

#[tokio::test]
async fn a_malformed_handshake_is_refused() {
    let port = port();
    say(&port, b"\x16\x03\x01\x00\x05hello").await;
    assert_eq!(refused(&port), 1);
}

#[tokio::test]
async fn a_connection_without_data_does_not_count_as_refused() {
    let port = port();
    assert_eq!(say(&port, b"").await, "");
    assert_eq!(refused(&port), 0);
}

#[tokio::test]
async fn a_stalled_handshake_is_aborted() {
    let port = port();
    let (mut client, server) = tokio::io::duplex(64);
    let (address, place) = place();
    client.write_all(b"\x16").await.expect("sent");
    let began = Instant::now();
    Arc::clone(&port)
        .connection(accepted(server), address, place)
        .await;
    assert!(began.elapsed() >= port.handshake_timeout);
    assert_eq!(refused(&port), 1);
}

/// Opens a TLS connection to the port. Returns the client's end, and the task that serves the
/// server's end.
async fn shaken(
    port: &Arc<ListeningPortSharedState>,
) -> (
    TlsStream<tokio::io::DuplexStream>,
    tokio::task::JoinHandle<()>,
) {
    let (client, server) = tokio::io::duplex(1 << 16);
    let (address, place) = place();
    let served = tokio::spawn(Arc::clone(port).connection(accepted(server), address, place));
    (shake_hands(client).await.expect("a handshake"), served)
}

async fn shake_hands<I: AsyncRead + AsyncWrite + Unpin>(io: I) -> io::Result<TlsStream<I>> {
    let provider = Arc::new(quorid_api::tls::provider());
    let config = rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("versions")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AcceptAnyCertificateTestVerifier))
        .with_no_client_auth();
    tokio_rustls::TlsConnector::from(Arc::new(config))
        .connect("localhost".try_into().expect("a name"), io)
        .await
}

#[tokio::test(start_paused = true)]
async fn a_connection_without_data_after_the_handshake_is_closed() {
    let port = port();
    for said in [&b""[..], b"P", b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r"] {
        let (mut client, served) = shaken(&port).await;
        let began = Instant::now();
        client.write_all(said).await.expect("sent");
        client.flush().await.expect("sent");
        timeout(OPENING_TIMEOUT * 2, served)
            .await
            .expect("given up")
            .expect("ended");
        assert!(began.elapsed() >= OPENING_TIMEOUT, "after {said:?}");
    }
}

/// Creates an HTTP/2 client on an existing connection.
async fn connected<I>(endpoint: Endpoint, io: I) -> Channel
where
    I: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let mut io = Some(TokioIo::new(io));
    let connector = tower::service_fn(move |_| {
        let io = io
            .take()
            .ok_or(io::Error::from(io::ErrorKind::NotConnected));
        async move { io }
    });
    let connected = endpoint.connect_with_connector(connector).await;
    connected.expect("connected")
}

#[tokio::test(start_paused = true)]
async fn a_connection_without_requests_is_closed() {
    let port = port();
    let (client, served) = shaken(&port).await;
    let began = Instant::now();
    // The HTTP/2 client answers pings automatically, so the server keeps the connection open.
    let _client = connected(Endpoint::from_static("http://localhost"), client).await;
    timeout(IDLE * 2, served)
        .await
        .expect("ended")
        .expect("served");
    assert!(began.elapsed() >= IDLE);
}

/// Reverse proxies must close their idle connections sooner, so docs/operations/reverse-proxy.md
/// names this time.
#[tokio::test(start_paused = true)]
async fn an_idle_http1_connection_is_closed_after_20_seconds() {
    let (mut client, served) = shaken(&port()).await;
    let began = Instant::now();
    let request = b"GET /nowhere HTTP/1.1\r\nHost: x\r\n\r\n";
    client.write_all(request).await.expect("sent");
    client.flush().await.expect("sent");
    served.await.expect("served");
    assert_eq!(began.elapsed().as_secs(), 20);
    let mut status = [0; 12];
    client.read_exact(&mut status).await.expect("answered");
    assert_eq!(&status, b"HTTP/1.1 404");
}

/// Types of HTTP/2 frames (RFC 9113, section 6).
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const GOAWAY: u8 = 7;

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u8::try_from(payload.len()).expect("a short frame");
    [
        &[0, 0, length, kind, flags],
        &stream.to_be_bytes()[..],
        payload,
    ]
    .concat()
}

#[tokio::test]
async fn requests_that_an_admin_cancels_together_do_not_end_the_connection() {
    let http = PortProtocolConfig::http(Router::new());
    let port = port_of(PortProtocolConfig {
        handler: Box::new(move |stream, mut remote, phase| {
            remote.holder = Holder::Admin("ana".to_owned());
            (http.handler)(stream, remote, phase)
        }),
        without_tls: http.without_tls,
    });
    let (mut client, _served) = shaken(&port).await;
    // `GET https://x/` in HPACK, with the flags END_STREAM and END_HEADERS.
    let request = |stream| frame(HEADERS, 5, stream, b"\x82\x87\x84\x01\x01x");
    let cancellation = |stream| frame(RST_STREAM, 0, stream, &8_u32.to_be_bytes());
    let mut frames = vec![b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec()];
    frames.push(frame(SETTINGS, 0, 0, &[]));
    for stream in (1..100).step_by(2) {
        frames.extend([request(stream), cancellation(stream)]);
    }
    frames.push(request(101));
    client.write_all(&frames.concat()).await.expect("sent");
    client.flush().await.expect("sent");
    loop {
        let mut header = [0; 9];
        client.read_exact(&mut header).await.expect("a frame");
        let mut payload = vec![0; u16::from_be_bytes([header[1], header[2]]).into()];
        client.read_exact(&mut payload).await.expect("its payload");
        assert_ne!(header[3], GOAWAY, "{}", payload.escape_ascii());
        if (header[3], header[8]) == (HEADERS, 101) {
            return;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_connection_is_closed_if_its_client_does_not_read_an_endless_response() {
    const PART: Bytes = Bytes::from_static(&[b'x'; 1 << 16]);
    let in_parts =
        async |Extension(remote): Extension<Remote>| remote.answer_in_parts(stream::repeat(PART));
    let in_stream = async |Extension(remote): Extension<Remote>| {
        let place = remote.begin_stream(true).expect("a place");
        let endless = Body::from_stream(stream::repeat(Ok::<_, Infallible>(PART)));
        remote.answer_in_stream(endless, place)
    };
    let router = Router::new()
        .route("/parts", get(in_parts))
        .route("/stream", get(in_stream));
    let port = port_of(PortProtocolConfig::http(router));
    for path in ["/parts", "/stream"] {
        let (mut client, served) = shaken(&port).await;
        let request = format!("GET {path} HTTP/1.1\r\nHost: x\r\n\r\n");
        client.write_all(request.as_bytes()).await.expect("sent");
        client.flush().await.expect("sent");
        let mut begin = [0; 15];
        client.read_exact(&mut begin).await.expect("answered");
        assert_eq!(&begin, b"HTTP/1.1 200 OK");
        timeout(Duration::from_secs(5 * 60), served)
            .await
            .expect("given up")
            .expect("ended");
    }
}

#[tokio::test]
async fn responses_count_until_the_client_has_read_them() {
    let places = Arc::new(Semaphore::new(8));
    let counted = Arc::clone(&places);
    let long = async move || {
        let place = counted.acquire_owned().await.expect("a place");
        hold_until_sent(Body::from(vec![b'x'; 10_000]), place)
    };
    let router = Router::new()
        .route("/long", get(long))
        .route("/short", get(async || "x"));
    let (client, served) = shaken(&port_of(PortProtocolConfig::http(router))).await;
    let endpoint = Endpoint::from_static("http://localhost").initial_stream_window_size(100);
    let mut client = connected(endpoint, client).await;
    let mut ask = async |path: &str| {
        let request = http::Request::get(format!("http://localhost{path}"));
        let request = request.body(tonic::body::Body::empty()).expect("a request");
        let answer = client.ready().await.expect("connected").call(request).await;
        answer.expect("answered").into_body()
    };
    let mut answers = Vec::new();
    for _ in 0..8 {
        answers.push(ask("/long").await);
    }
    // The answer to this short request shows that the server has had time to continue with the long
    // responses.
    ask("/short").await;
    assert_eq!(places.available_permits(), 4, "32 KiB may be on their way");
    for answer in answers {
        let taken = answer.collect().await.expect("taken").to_bytes();
        assert_eq!(taken.len(), 10_000);
    }
    places.acquire_many(8).await.expect("all places").forget();
    drop(client);
    served.await.expect("ended");
}

#[tokio::test]
async fn unread_data_without_a_client_certificate_is_limited() {
    let port = port();
    let (mut client, served) = shaken(&port).await;
    let no_settings = frame(SETTINGS, 0, 0, &[]);
    let greeting = [&b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"[..], &no_settings].concat();
    client.write_all(&greeting).await.expect("sent");
    client.flush().await.expect("sent");
    let mut header = [0; 9];
    client.read_exact(&mut header).await.expect("a frame");
    assert_eq!(header[3], SETTINGS, "settings come first");
    let mut settings = vec![0; header[2].into()];
    client.read_exact(&mut settings).await.expect("its payload");
    // Identifier of SETTINGS_INITIAL_WINDOW_SIZE (RFC 9113, section 6.5.2).
    let window = settings.chunks(6).find(|setting| setting[..2] == [0, 4]);
    assert_eq!(
        window.map(|setting| &setting[2..]),
        Some(&65_535_u32.to_be_bytes()[..])
    );
    drop(client);
    served.await.expect("ended");
}

#[tokio::test]
async fn a_client_that_is_still_sending_gets_an_early_answer() {
    let (mut client, served) = shaken(&port()).await;
    let body = "x".repeat(500_000);
    let request = format!(
        "POST /nowhere HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    client.write_all(request.as_bytes()).await.expect("sent");
    client.flush().await.expect("sent");
    let mut answer = String::new();
    client.read_to_string(&mut answer).await.expect("answered");
    assert!(answer.starts_with("HTTP/1.1 404 "), "{answer}");
    served.await.expect("ended");
}

#[tokio::test]
async fn a_request_that_arrives_byte_by_byte_is_answered() {
    let port = port();
    let (mut client, served) = shaken(&port).await;
    let request = b"POST /nowhere HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n";
    for byte in request {
        client.write_all(&[*byte]).await.expect("sent");
        client.flush().await.expect("sent");
    }
    let mut answer = String::new();
    client.read_to_string(&mut answer).await.expect("answered");
    assert!(answer.starts_with("HTTP/1.1 404 "), "{answer}");
    served.await.expect("ended");
}

#[tokio::test]
async fn a_port_uses_the_protocol_of_its_handler() {
    let port = port_of(PortProtocolConfig {
        handler: Box::new(|mut stream, remote, mut phase| {
            Box::pin(async move {
                let hello = format!("{} on {:?}", remote.address, *phase.borrow_and_update());
                stream.write_all(hello.as_bytes()).await.expect("sent");
                stream.shutdown().await.expect("closed");
                None
            })
        }),
        without_tls: PlaintextConnectionPolicy::Reject(b"plainly not"),
    });
    let (mut client, served) = shaken(&port).await;
    let mut heard = String::new();
    client.read_to_string(&mut heard).await.expect("heard");
    assert_eq!(heard, "192.0.2.1:5 on Serving");
    served.await.expect("ended");
    assert_eq!(say(&port, b"hello").await, "plainly not");
}

#[tokio::test]
async fn a_port_accepts_connections_until_its_last_phase() {
    let (phase, phases) = watch::channel(ShutdownPhase::Draining);
    let (address, port) = listening(PortProtocolConfig::http(Router::new()), Vec::new()).await;
    let served = tokio::spawn(serve(port, phases));
    let mut stream = TcpStream::connect(address).await.expect("connected");
    stream
        .write_all(b"GET / HTTP/1.1\r\n\r\n")
        .await
        .expect("sent");
    stream.shutdown().await.expect("closed");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.expect("answered");
    assert!(answer.contains("this port speaks TLS"), "{answer}");
    phase.send_replace(ShutdownPhase::Closing);
    served.await.expect("ended");
    TcpStream::connect(address).await.expect_err("closed");
}

/// Opens a port on the loopback interface and returns its address.
async fn listening(
    protocol: PortProtocolConfig,
    balancers: Vec<IpNetwork>,
) -> (SocketAddr, ListeningPortConfig) {
    let listener = TcpNetwork.bind("127.0.0.1:0").await.expect("bound");
    let address = listener.local_addr().expect("address");
    let port = ListeningPortConfig {
        challenges: None,
        name: "peer",
        listener,
        tls: tls(),
        revoked: RevocationList::default(),
        protocol,
        threads: Arc::new(CallerThreadExecutor),
        until: ShutdownPhase::Closing,
        slots: Arc::new(ConnectionSlotPool::new(2)),
        balancers,
        connections: None,
        refused: None,
    };
    (address, port)
}

/// Protocol of a port that sends each client the address from which the server sees it connect.
fn says_where_from() -> PortProtocolConfig {
    PortProtocolConfig {
        handler: Box::new(|mut stream, remote, _| {
            Box::pin(async move {
                let address = remote.address.to_string();
                stream.write_all(address.as_bytes()).await.expect("sent");
                stream.shutdown().await.expect("closed");
                None
            })
        }),
        without_tls: PlaintextConnectionPolicy::Reject(b"plainly not"),
    }
}

#[tokio::test]
async fn connections_through_a_load_balancer_have_the_client_address_that_it_sends() {
    let balancers = vec!["127.0.0.1".parse().expect("a network")];
    let (address, port) = listening(says_where_from(), balancers).await;
    let phase = watch::Sender::new(ShutdownPhase::Serving);
    let served = tokio::spawn(serve(port, phase.subscribe()));

    let client: SocketAddr = "192.0.2.7:50000".parse().expect("an address");
    let header = ProxyHeader::with_address(ProxiedAddress::stream(client, address));
    let mut announced = Vec::new();
    header.encode_v2(&mut announced).expect("encoded");
    let mut by_balancer = TcpStream::connect(address).await.expect("connected");
    by_balancer.write_all(&announced).await.expect("sent");
    let mut by_balancer = shake_hands(by_balancer).await.expect("a handshake");
    let mut heard = String::new();
    by_balancer.read_to_string(&mut heard).await.expect("heard");
    assert_eq!(heard, "192.0.2.7:50000");

    let silent_about_it = TcpStream::connect(address).await.expect("connected");
    shake_hands(silent_about_it).await.expect_err("refused");
    phase.send_replace(ShutdownPhase::Closing);
    served.await.expect("ended");
}

/// Accepts any server certificate, because these tests are about connections after the handshake.
#[derive(Debug)]
struct AcceptAnyCertificateTestVerifier;

impl rustls::client::danger::ServerCertVerifier for AcceptAnyCertificateTestVerifier {
    fn verify_server_cert(
        &self,
        _end_entity: &rustls_pki_types::CertificateDer<'_>,
        _intermediates: &[rustls_pki_types::CertificateDer<'_>],
        _server_name: &rustls_pki_types::ServerName<'_>,
        _ocsp_response: &[u8],
        _now: rustls_pki_types::UnixTime,
    ) -> Result<rustls::client::danger::ServerCertVerified, rustls::Error> {
        Ok(rustls::client::danger::ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _cert: &rustls_pki_types::CertificateDer<'_>,
        _dss: &rustls::DigitallySignedStruct,
    ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
        Ok(rustls::client::danger::HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _message: &[u8],
        _cert: &rustls_pki_types::CertificateDer<'_>,
        _dss: &rustls::DigitallySignedStruct,
    ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
        Ok(rustls::client::danger::HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<rustls::SignatureScheme> {
        quorid_api::tls::provider()
            .signature_verification_algorithms
            .supported_schemes()
    }
}
