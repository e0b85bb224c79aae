//! Tests of the trace spans that a server sends to an OpenTelemetry collector.

use std::time::Duration;

use prost::Message as _;
use quorid_api::proto::{Account, CreateAccountRequest, GetAccountRequest};
use quorid_runtime::{
    access::AccessMode,
    traces::proto::{ExportTraceServiceRequest, Span},
};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::{TcpListener, TcpStream},
    sync::mpsc,
    time::timeout,
};
use tonic::{Code, Request};

use crate::support::{TestServer, accounts};

const TRACE: &str = "4bf92f3577b34da6a3ce929d0e0e4736";
const CLIENT_SPAN: &str = "00f067aa0ba902b7";

/// Receives one batch of trace spans from the server, and acknowledges it.
async fn take(stream: TcpStream) -> Vec<Span> {
    let mut stream = BufReader::new(stream);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        let bytes = stream.read_line(&mut head).await.expect("a line");
        assert!(bytes > 0, "{head}");
    }
    let head = head.to_lowercase();
    assert!(head.starts_with("post /v1/traces http/1.1\r\n"), "{head}");
    assert!(
        head.contains("\r\ncontent-type: application/x-protobuf\r\n"),
        "{head}"
    );
    let length = head.split("\r\ncontent-length: ").nth(1);
    let length = length.and_then(|rest| rest.lines().next()?.parse().ok());
    let mut body = vec![0; length.expect("a length")];
    stream.read_exact(&mut body).await.expect("a body");
    let answer = b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n";
    stream.write_all(answer).await.expect("answered");
    let export = ExportTraceServiceRequest::decode(&*body).expect("a message");
    let scopes = export
        .resource_spans
        .into_iter()
        .flat_map(|resource| resource.scope_spans);
    scopes.flat_map(|scope| scope.spans).collect()
}

/// Starts an OpenTelemetry collector for the test. Returns its URL and the trace spans that it
/// receives.
async fn collector() -> (String, mpsc::UnboundedReceiver<Span>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    let (tell, told) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            for span in take(stream).await {
                let _ = tell.send(span);
            }
        }
    });
    (url, told)
}

fn create(username: &str, flags: &str) -> Request<CreateAccountRequest> {
    let mut request = Request::new(CreateAccountRequest {
        account: Some(Account {
            login_name: username.to_owned(),
            real_name: "Somebody".to_owned(),
            ..Account::default()
        }),
        password: "secret".to_owned(),
        ..CreateAccountRequest::default()
    });
    let parent = format!("00-{TRACE}-{CLIENT_SPAN}-{flags}");
    let parent = parent.parse().expect("ASCII");
    request.metadata_mut().insert("traceparent", parent);
    request
}

#[tokio::test(flavor = "multi_thread")]
async fn the_spans_of_a_create_are_part_of_the_trace_of_its_client() {
    let (url, mut spans) = collector().await;
    let server = TestServer::start_changed(AccessMode::Closed, |settings| {
        settings.trace_collector = Some(url.clone());
    });
    let server = server.await;
    let mut admin = accounts(&server.connect_as_admin().await);
    // The trace flags in this request say that the client does not record it, so the server does
    // not trace it either.
    let untraced = admin.create_account(create("ben", "00")).await;
    untraced.expect("made");
    let traced = admin.create_account(create("ana", "01")).await;
    traced.expect("made");
    // This request belongs to no trace of the client, so the server starts a new trace.
    let get = GetAccountRequest {
        name: "accounts/login:ana".to_owned(),
        ..GetAccountRequest::default()
    };
    admin.get_account(get).await.expect("read");

    let mut seen: Vec<Span> = Vec::new();
    // The test waits for the span `read_barrier`, which arrives last: the spans of a request's
    // parts are sent after the span of the request.
    while !seen.iter().any(|span| span.name == "read_barrier") {
        let next = timeout(Duration::from_secs(30), spans.recv()).await;
        seen.push(next.expect("in time").expect("a span"));
    }
    let hexadecimal =
        |bytes: &[u8]| -> String { bytes.iter().map(|byte| format!("{byte:02x}")).collect() };
    let (hers, others): (Vec<_>, Vec<_>) = seen
        .iter()
        .partition(|span| hexadecimal(&span.trace_id) == TRACE);
    let named = |name: &str| {
        let mut found = hers.iter().filter(|span| span.name == name);
        let span = found
            .next()
            .unwrap_or_else(|| panic!("no {name} in {hers:?}"));
        assert!(found.next().is_none(), "{name} twice");
        *span
    };
    let request = named("quorid.v1.Accounts/CreateAccount");
    assert_eq!(hexadecimal(&request.parent_span_id), CLIENT_SPAN);
    let propose = named("propose");
    for (part, within) in [
        (named("password"), request),
        (propose, request),
        (named("commit"), propose),
        (named("apply"), propose),
    ] {
        assert_eq!(part.parent_span_id, within.span_id, "{}", part.name);
        assert!(within.start_time_unix_nano <= part.start_time_unix_nano);
        assert!(part.start_time_unix_nano <= part.end_time_unix_nano);
        assert!(part.end_time_unix_nano <= within.end_time_unix_nano);
    }
    assert_eq!(hers.len(), 5, "{hers:?}");

    let read = |name: &str| others.iter().find(|span| span.name.ends_with(name));
    let (request, barrier) = (read("/GetAccount"), read("read_barrier"));
    let (request, barrier) = (request.expect("a request"), barrier.expect("its barrier"));
    assert!(request.parent_span_id.is_empty());
    assert_eq!(barrier.parent_span_id, request.span_id);
    assert_eq!(barrier.trace_id, request.trace_id);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make long-tests"]
async fn requests_are_answered_while_the_collector_hangs() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    // This trace collector accepts connections, but never answers.
    let hanging = tokio::spawn(async move {
        let mut held = Vec::new();
        while let Ok((stream, _)) = listener.accept().await {
            held.push(stream);
        }
    });
    let server = TestServer::start_changed(AccessMode::Closed, |settings| {
        settings.trace_collector = Some(url.clone());
    });
    let server = server.await;
    let mut admin = accounts(&server.connect_as_admin().await);
    // These requests produce more spans than fit in the queue for the trace collector.
    for number in 0..5000 {
        let get = GetAccountRequest {
            name: format!("accounts/login:ana{number}"),
            ..GetAccountRequest::default()
        };
        let missing = timeout(Duration::from_secs(10), admin.get_account(get)).await;
        assert_eq!(
            missing.expect("in time").expect_err("nobody").code(),
            Code::NotFound
        );
    }
    let metrics = server.get("/metrics").await;
    let lost = metrics
        .lines()
        .find_map(|line| line.strip_prefix("quorid_traces_lost_total "));
    let lost: u32 = lost.expect("a metric").parse().expect("a number");
    assert!(lost > 0, "{lost} traces are lost");
    hanging.abort();
}
