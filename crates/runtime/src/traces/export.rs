//! Sends request traces to an OpenTelemetry collector in batches, by OTLP over HTTP, which all
//! collectors accept.

use std::{fmt, str::FromStr, time::Duration};

use bytes::Bytes;
use http::{Request, Uri, header};
use prometheus::IntCounter;
use prost::Message as _;
use tokio::{
    sync::mpsc,
    time::{Instant, sleep, timeout, timeout_at},
};
use tonic::Code;
use tracing::{info, warn};

use super::{
    CompletedTrace,
    proto::{
        AnyValue, ExportTraceServiceRequest, KeyValue, Resource, ResourceSpans, ScopeSpans, Span,
        Status, any_value::Value, span::Kind, status,
    },
};
use crate::{
    build,
    http_client::{Client, Error},
};

/// Maximum time that a request trace waits for others in the same batch.
const BATCH_DELAY: Duration = Duration::from_millis(500);
/// Maximum number of request traces that are sent to the collector in one batch.
const BATCH_MAX: usize = 512;
/// Time-out for sending one batch of traces to the collector.
const SEND_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause before a batch of traces is sent once more to a collector that was busy.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Address of an OpenTelemetry collector: `http://host:port`, with an optional path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TraceCollectorAddress {
    address: String,
    path: String,
}

/// Error for a text that is not the address of an OpenTelemetry collector.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{given}` is not a valid collector URL; use a form such as http://127.0.0.1:4318. The connection does not use \
     TLS, so run the collector on the same host"
)]
pub struct InvalidCollectorAddress {
    given: String,
}

impl FromStr for TraceCollectorAddress {
    type Err = InvalidCollectorAddress;

    fn from_str(text: &str) -> Result<Self, InvalidCollectorAddress> {
        let invalid = || InvalidCollectorAddress {
            given: text.to_owned(),
        };
        let uri: Uri = text.parse().map_err(|_| invalid())?;
        let is_plain_http = uri.scheme_str() == Some("http") && uri.query().is_none();
        match (uri.host(), uri.port_u16()) {
            (Some(host), Some(port)) if is_plain_http => Ok(Self {
                address: format!("{host}:{port}"),
                path: uri.path().trim_end_matches('/').to_owned(),
            }),
            _ => Err(invalid()),
        }
    }
}

impl fmt::Display for TraceCollectorAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "http://{}{}", self.address, self.path)
    }
}

pub(super) struct TraceExporter {
    pub(super) collector: TraceCollectorAddress,
    /// Name of this server in the traces.
    pub(super) server: String,
    pub(super) client: Client,
    /// Number of traces that the collector did not receive.
    pub(super) lost: IntCounter,
}

impl TraceExporter {
    /// Sends completed request traces to the collector until the server stops.
    pub(super) async fn run(self, mut completed: mpsc::Receiver<CompletedTrace>) {
        let mut was_failing = false;
        let mut batch = Vec::new();
        while completed.recv_many(&mut batch, BATCH_MAX).await > 0 {
            fill_batch(&mut batch, &mut completed).await;
            let trace_count = batch.len();
            let body = Bytes::from(self.encode(batch.drain(..)));
            let sent = timeout(SEND_TIMEOUT, self.send_with_retry(body)).await;
            let sent = sent.unwrap_or(Err(Error::TimedOut(SEND_TIMEOUT)));
            if sent.is_err() {
                self.lost.inc_by(trace_count as u64);
            }
            // Log only when an outage begins or ends, not for every batch.
            match &sent {
                Err(error) if !was_failing => {
                    warn!(event = "traces_failed", collector = %self.collector, %error, "cannot send traces to the collector at {}: {error}", self.collector);
                }
                Ok(()) if was_failing => {
                    info!(event = "traces_work", collector = %self.collector, "the collector at {} accepts traces again", self.collector);
                }
                Ok(()) | Err(_) => {}
            }
            was_failing = sent.is_err();
        }
    }

    /// Sends a batch, and sends it again after a response that OTLP defines as retryable.
    async fn send_with_retry(&self, body: Bytes) -> Result<(), Error> {
        match self.send(body.clone()).await {
            Err(Error::Refused(status)) if matches!(status.as_u16(), 429 | 502..=504) => {
                sleep(RETRY_PAUSE).await;
                self.send(body).await
            }
            sent => sent,
        }
    }

    async fn send(&self, body: Bytes) -> Result<(), Error> {
        let head = Request::post(format!("{}/v1/traces", self.collector))
            .header(header::CONTENT_TYPE, "application/x-protobuf");
        self.client.send(head, body).await.map(drop)
    }

    fn encode(&self, traces: impl Iterator<Item = CompletedTrace>) -> Vec<u8> {
        let attributes = vec![
            text("service.name", "quorid"),
            text("service.version", build::VERSION),
            text("service.instance.id", &self.server),
        ];
        let request = ExportTraceServiceRequest {
            resource_spans: vec![ResourceSpans {
                resource: Some(Resource { attributes }),
                scope_spans: vec![ScopeSpans {
                    spans: traces.flat_map(spans).collect(),
                }],
            }],
        };
        request.encode_to_vec()
    }
}

/// Adds traces until the batch is full, `BATCH_DELAY` has passed, or the channel is closed.
async fn fill_batch(batch: &mut Vec<CompletedTrace>, traces: &mut mpsc::Receiver<CompletedTrace>) {
    let deadline = Instant::now() + BATCH_DELAY;
    while batch.len() < BATCH_MAX {
        let room = BATCH_MAX - batch.len();
        // `recv_many` returns 0 only if the channel is closed.
        if let Ok(0) | Err(_) = timeout_at(deadline, traces.recv_many(batch, room)).await {
            return;
        }
    }
}

/// Creates the OpenTelemetry spans of a request and of its parts.
fn spans(completed: CompletedTrace) -> Vec<Span> {
    let CompletedTrace { trace, code, at } = completed;
    // The times of spans come from the monotonic clock, relative to the start of the request, so
    // that clock changes do not distort durations.
    let unix_nanos = |instant: Instant| {
        let since = instant.saturating_duration_since(trace.began).as_nanos();
        // `began_at` is the same moment as `began`, in ms since 1970.
        trace.began_at * 1_000_000 + u64::try_from(since).unwrap_or(0)
    };
    // A gRPC method looks like `quorid.v1.Accounts/GetAccount`.
    let (service, call) = trace.method.rsplit_once('/').unwrap_or(("", trace.method));
    let request = Span {
        trace_id: trace.id.to_vec(),
        span_id: trace.span.to_vec(),
        parent_span_id: trace.parent.map_or_else(Vec::new, |id| id.to_vec()),
        name: trace.method.to_owned(),
        kind: Kind::Server.into(),
        start_time_unix_nano: unix_nanos(trace.began),
        end_time_unix_nano: unix_nanos(at),
        attributes: vec![
            text("rpc.system", "grpc"),
            text("rpc.service", service),
            text("rpc.method", call),
            number("rpc.grpc.status_code", i32::from(code).into()),
        ],
        status: is_fault(code).then(|| Status {
            code: status::Code::Error.into(),
        }),
    };
    let mut parts = trace.parts.lock();
    let parts = std::mem::take(&mut *parts).into_iter().map(|part| Span {
        trace_id: trace.id.to_vec(),
        span_id: part.span.to_vec(),
        parent_span_id: part.within.to_vec(),
        name: part.name.to_owned(),
        kind: Kind::Internal.into(),
        start_time_unix_nano: unix_nanos(part.began),
        end_time_unix_nano: unix_nanos(part.ended),
        ..Span::default()
    });
    [request].into_iter().chain(parts).collect()
}

/// Returns true if a gRPC status code means an error of the server and not of the client, as
/// OpenTelemetry defines it.
fn is_fault(code: Code) -> bool {
    matches!(
        code,
        Code::Unknown
            | Code::DeadlineExceeded
            | Code::Unimplemented
            | Code::Internal
            | Code::Unavailable
            | Code::DataLoss
    )
}

fn text(key: &str, value: &str) -> KeyValue {
    attribute(key, Value::StringValue(value.to_owned()))
}

fn number(key: &str, value: i64) -> KeyValue {
    attribute(key, Value::IntValue(value))
}

fn attribute(key: &str, value: Value) -> KeyValue {
    KeyValue {
        key: key.to_owned(),
        value: Some(AnyValue { value: Some(value) }),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use parking_lot::Mutex;
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpListener,
    };

    use super::*;
    use crate::{
        seams::{TcpNetwork, ThreadRandom},
        traces::RequestTrace,
    };

    fn ended() -> CompletedTrace {
        let trace = RequestTrace {
            id: [1; 16],
            span: [2; 8],
            parent: None,
            method: "quorid.v1.Accounts/GetAccount",
            began_at: 0,
            began: Instant::now(),
            entropy: Arc::new(ThreadRandom),
            parts: Mutex::default(),
        };
        CompletedTrace {
            trace: Arc::new(trace),
            code: Code::Ok,
            at: Instant::now(),
        }
    }

    fn exporter_to(listener: &TcpListener) -> TraceExporter {
        let address = listener.local_addr().expect("an address");
        TraceExporter {
            collector: format!("http://{address}").parse().expect("valid"),
            server: "n1".to_owned(),
            client: Client::new(Arc::new(TcpNetwork), None),
            lost: IntCounter::new("lost", "lost").expect("a counter"),
        }
    }

    #[tokio::test]
    async fn a_batch_is_sent_once_more_only_to_a_busy_collector() {
        for (statuses, is_accepted) in [
            (&[503, 200][..], true),
            (&[429, 429], false),
            (&[400], false),
        ] {
            let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
            let exporter = exporter_to(&listener);
            let collector = async {
                for status in statuses {
                    let (mut stream, _) = listener.accept().await.expect("a connection");
                    let mut request = Vec::new();
                    while !request.ends_with(b"batch") {
                        request.push(stream.read_u8().await.expect("a request"));
                    }
                    let response = format!("HTTP/1.1 {status} Status\r\nContent-Length: 0\r\n\r\n");
                    stream.write_all(response.as_bytes()).await.expect("sent");
                }
            };
            let both = async { tokio::join!(exporter.send_with_retry("batch".into()), collector) };
            let (sent, ()) = timeout(Duration::from_secs(30), both)
                .await
                .expect("as many tries as responses");
            assert_eq!(sent.is_ok(), is_accepted, "{statuses:?}");
        }
    }

    #[tokio::test]
    async fn an_unreachable_collector_is_logged_once_and_lost_traces_are_counted() {
        let log = tempfile::NamedTempFile::new().expect("a file");
        let subscriber = tracing_subscriber::fmt()
            .with_writer(Arc::new(log.reopen().expect("the file")))
            .finish();
        let _logged = tracing::subscriber::set_default(subscriber);
        // This trace collector accepts connections and never responds.
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let exporter = exporter_to(&listener);
        let lost = exporter.lost.clone();
        tokio::spawn(async move { while listener.accept().await.is_ok() {} });
        let (end, waiting) = mpsc::channel(10);
        let running = tokio::spawn(exporter.run(waiting));
        let deadline = Instant::now() + Duration::from_secs(30);
        for number in 1..=2 {
            end.send(ended()).await.expect("it runs");
            while lost.get() < number {
                assert!(Instant::now() < deadline, "no trace is given up");
                sleep(Duration::from_millis(10)).await;
            }
        }
        drop(end);
        running.await.expect("no panic");
        let log = std::io::read_to_string(log).expect("text");
        assert_eq!(log.matches("cannot send traces").count(), 1, "{log}");
    }

    #[test]
    fn a_collector_is_an_address_without_tls() {
        for (text, address, path) in [
            ("http://127.0.0.1:4318", "127.0.0.1:4318", ""),
            ("http://[::1]:4318/", "[::1]:4318", ""),
            ("http://otel:80/quorid/", "otel:80", "/quorid"),
        ] {
            let collector: TraceCollectorAddress = text.parse().expect("valid");
            assert_eq!((&*collector.address, &*collector.path), (address, path));
            assert_eq!(collector.to_string().parse(), Ok(collector));
        }
        for invalid in [
            "",
            "127.0.0.1:4318",
            "https://otel:4318",
            "http://otel",
            "http://otel:1/?a",
        ] {
            assert!(
                invalid.parse::<TraceCollectorAddress>().is_err(),
                "{invalid}"
            );
        }
    }
}
