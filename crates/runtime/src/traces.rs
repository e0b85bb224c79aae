//! Traces of requests for OpenTelemetry: how long each part of a request took. No traces are made
//! unless a collector is configured.
//!
//! A traced request runs within a [`RequestTrace`], which is attached to its task. Any code can
//! record a part of the request with [`part`], and need not know whether the request is traced.

mod export;
mod parent;

use std::{
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use futures_util::future::Either;
use http::HeaderMap;
use parking_lot::Mutex;
use prometheus::IntCounter;
use tokio::{sync::mpsc, task::futures::TaskLocalFuture, time::Instant};
use tonic::Code;

use self::{
    export::TraceExporter,
    parent::{SpanId, TraceId},
};
pub use self::{
    export::{InvalidCollectorAddress, TraceCollectorAddress},
    parent::ParentSpanContext,
};
use crate::{
    http_client::Client,
    seams::{Clock, RandomByteSource, Seams},
};

/// Protobuf messages of OpenTelemetry, for sending traces.
pub mod proto {
    #![allow(
        missing_docs,
        reason = "generated; proto/traces.proto has the comments"
    )]
    tonic::include_proto!("quorid.traces.v1");
}

/// Maximum number of request traces that wait to be sent to the collector. Further traces are
/// dropped.
const WAITING_MAX: usize = 4096;

tokio::task_local! {
    /// Trace of the request that the current task executes.
    static CURRENT: Arc<RequestTrace>;
}

/// Address of the trace collector, and sampling rate of the traces.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TraceExportSettings {
    /// Address of the OpenTelemetry collector that receives the traces.
    pub collector: TraceCollectorAddress,
    /// Sampling rate: one of this many requests is traced, if the client does not decide whether
    /// its request is traced. At least 1.
    pub one_in: u64,
}

/// Creates traces for the requests of a server.
pub struct RequestTracer {
    one_in: u64,
    request_count: AtomicU64,
    clock: Arc<dyn Clock>,
    entropy: Arc<dyn RandomByteSource>,
    /// Queue of the completed traces that wait for the exporter.
    ended: mpsc::Sender<CompletedTrace>,
    lost: IntCounter,
}

/// Trace of a running request, with the completed parts of the request.
pub struct RequestTrace {
    id: TraceId,
    /// Id of the trace span that covers the whole request.
    span: SpanId,
    parent: Option<SpanId>,
    method: &'static str,
    /// Time at which the traced request started, in ms since 1970.
    began_at: u64,
    began: Instant,
    entropy: Arc<dyn RandomByteSource>,
    parts: Mutex<Vec<TraceSpan>>,
}

struct TraceSpan {
    name: &'static str,
    span: SpanId,
    /// Id of the parent span.
    within: SpanId,
    began: Instant,
    ended: Instant,
}

/// Trace of an answered request, with the status code and the time of the response.
struct CompletedTrace {
    trace: Arc<RequestTrace>,
    code: Code,
    at: Instant,
}

impl RequestTracer {
    /// Starts a task that sends request traces to a collector. `server` is the server's name in the
    /// traces. `lost` counts traces that the collector did not receive.
    #[must_use]
    pub fn start(
        settings: TraceExportSettings,
        server: &str,
        seams: &Seams,
        client: Client,
        lost: IntCounter,
    ) -> Self {
        let (ended, waiting) = mpsc::channel(WAITING_MAX);
        let exporter = TraceExporter {
            collector: settings.collector,
            server: server.to_owned(),
            client,
            lost: lost.clone(),
        };
        // The task that sends traces runs on a thread for client connections, so that it does not
        // delay replication.
        seams.threads.spawn(exporter.run(waiting));
        Self {
            one_in: settings.one_in,
            request_count: AtomicU64::new(0),
            clock: Arc::clone(&seams.clock),
            entropy: Arc::clone(&seams.entropy),
            ended,
            lost,
        }
    }

    /// Starts the trace of a request. Returns none if the request is not traced. The client may
    /// decide this; otherwise the sampling rate does.
    #[must_use]
    pub fn begin(
        &self,
        method: &'static str,
        parent: Option<ParentSpanContext>,
    ) -> Option<Arc<RequestTrace>> {
        let next_request_number = || self.request_count.fetch_add(1, Ordering::Relaxed);
        let traced = match &parent {
            Some(parent) => parent.sampled,
            None => next_request_number().is_multiple_of(self.one_in),
        };
        traced.then(|| {
            Arc::new(RequestTrace {
                id: parent.map_or_else(|| random(&*self.entropy), |parent| parent.trace),
                span: random(&*self.entropy),
                parent: parent.map(|parent| parent.span),
                method,
                began_at: self.clock.now().0,
                began: Instant::now(),
                entropy: Arc::clone(&self.entropy),
                parts: Mutex::default(),
            })
        })
    }

    /// Completes the trace of a request that was answered with this status code, and queues the
    /// trace for sending.
    pub fn end(&self, trace: Arc<RequestTrace>, code: Code) {
        let ended = CompletedTrace {
            trace,
            code,
            at: Instant::now(),
        };
        if self.ended.try_send(ended).is_err() {
            self.lost.inc();
        }
    }
}

impl RequestTrace {
    /// Records a span as a child of the span `within`, and returns its id.
    fn add(&self, name: &'static str, within: SpanId, began: Instant, ended: Instant) -> SpanId {
        let span = random(&*self.entropy);
        let mut parts = self.parts.lock();
        parts.push(TraceSpan {
            name,
            span,
            within,
            began,
            ended,
        });
        span
    }
}

/// A future that is boxed if its request is traced, and unchanged otherwise. So requests without a
/// trace have no overhead.
type MaybeTracedFuture<F, T> = Either<F, Pin<Box<T>>>;

/// Executes a request with its trace attached to the task, if the request is traced.
pub fn within<F: Future>(
    trace: Option<&Arc<RequestTrace>>,
    work: F,
) -> MaybeTracedFuture<F, TaskLocalFuture<Arc<RequestTrace>, F>> {
    match trace {
        Some(trace) => Either::Right(Box::pin(CURRENT.scope(Arc::clone(trace), work))),
        None => Either::Left(work),
    }
}

/// Executes a part of a request. If the request is traced, the part is recorded as a span with this
/// name.
pub fn part<F: Future>(
    name: &'static str,
    work: F,
) -> MaybeTracedFuture<F, impl Future<Output = F::Output>> {
    split(name, work, |_| None)
}

/// Executes a part of a request that has two stages, and records each stage as a trace span.
/// `stages` gets the result, and returns the names of the stages and the time at which the second
/// one began.
pub fn split<F: Future>(
    name: &'static str,
    work: F,
    stages: impl FnOnce(&F::Output) -> Option<TwoStageTraceSpan>,
) -> MaybeTracedFuture<F, impl Future<Output = F::Output>> {
    let Ok(trace) = CURRENT.try_with(Arc::clone) else {
        return Either::Left(work);
    };
    Either::Right(Box::pin(async move {
        let began = Instant::now();
        let output = work.await;
        let ended = Instant::now();
        let span = trace.add(name, trace.span, began, ended);
        if let Some(stages) = stages(&output) {
            let boundary = stages.boundary.clamp(began, ended);
            trace.add(stages.first, span, began, boundary);
            trace.add(stages.second, span, boundary, ended);
        }
        output
    }))
}

/// Names of the two stages of a traced part of a request, and the moment at which the second stage
/// starts.
pub struct TwoStageTraceSpan {
    /// Name of the trace span for the first stage, such as `commit`.
    pub first: &'static str,
    /// Name of the trace span for the second stage, such as `apply`.
    pub second: &'static str,
    /// Time at which the first stage of the request's part ended and the second one started.
    pub boundary: Instant,
}

fn random<const N: usize>(entropy: &dyn RandomByteSource) -> [u8; N] {
    let mut bytes = [0; N];
    entropy.fill(&mut bytes);
    bytes
}

/// Reads the id of the client's span from the request header `traceparent`.
#[must_use]
pub fn parent(headers: &HeaderMap) -> Option<ParentSpanContext> {
    headers.get("traceparent")?.to_str().ok()?.parse().ok()
}
