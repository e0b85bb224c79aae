//! Middleware that wraps the requests of every client interface.
//!
//! It limits the concurrent requests of each client address and of the server, applies a time-out,
//! and records traces, metrics and the debug log.

use std::{pin::pin, time::Duration};

use quorid_net::{
    ports::{ClientRequestPermit, Remote},
    tls::Holder,
};
use quorid_runtime::{
    admission::{Class, Overloaded},
    source::SourceAddress,
    traces::{self, ParentSpanContext},
};
use tokio::time::{Instant, timeout};
use tonic::Code;
use tracing::debug;

use super::Frontend;
use crate::metrics::MethodLabel;

/// Properties of a client request that limits, metrics and traces need.
pub struct RequestEnvelope<'a> {
    /// Shared state, with the metrics and the tracer.
    pub frontend: &'a Frontend,
    /// Name of the request's type in metrics, traces and the debug log.
    pub method: MethodLabel,
    /// Parent span for the request's trace, if the client sent a trace context.
    pub parent: Option<ParentSpanContext>,
    /// Remote end of the connection, whose concurrent requests are limited. `None` for the API
    /// calls that the web console makes inside the server: the browser's request already counts.
    pub remote: Option<&'a Remote>,
    /// Time-out for the whole request.
    pub deadline: Duration,
}

/// Reason why the shared request middleware refused or aborted a client's request.
pub enum EnvelopeError {
    /// Too many requests from the client's address are still running.
    TooManyRequests,
    /// The request would have waited too long for its turn.
    Overloaded(Overloaded),
    /// The request exceeded its time-out.
    TimedOut,
}

impl RequestEnvelope<'_> {
    /// Runs a client's request with limits, metrics and tracing. Returns the response and a
    /// concurrency permit, which the caller keeps until the client has read the response.
    ///
    /// `work` executes the request. `error_response` creates the response if the request was
    /// refused or timed out. `code` returns the gRPC status code that corresponds to a response.
    pub async fn run<T>(
        self,
        work: impl Future<Output = T>,
        error_response: impl FnOnce(EnvelopeError) -> T,
        code: impl FnOnce(&T) -> Code,
    ) -> (T, Option<ClientRequestPermit>) {
        let started = Instant::now();
        let traces = self.frontend.traces.as_ref();
        let trace = traces.and_then(|traces| traces.begin(self.method.name(), self.parent));
        // `permit` is `None` without a remote end, where no limit applies, and `Some(None)` if the
        // client's address has too many running requests.
        let permit = self.remote.map(if self.method.is_urgent() {
            Remote::begin_urgent
        } else {
            Remote::begin
        });
        let response = match permit {
            Some(None) => error_response(EnvelopeError::TooManyRequests),
            Some(Some(_)) | None => {
                let work = pin!(traces::within(trace.as_ref(), work));
                // The time that `admit` waits counts towards the deadline.
                let admitted = async {
                    self.admit().await?;
                    Ok(work.await)
                };
                match timeout(self.deadline, admitted).await {
                    Ok(Ok(response)) => response,
                    Ok(Err(refusal)) => error_response(EnvelopeError::Overloaded(refusal)),
                    Err(_) => error_response(EnvelopeError::TimedOut),
                }
            }
        };
        let code = code(&response);
        if let (Some(traces), Some(trace)) = (traces, trace) {
            traces.end(trace, code);
        }
        let took = started.elapsed();
        self.frontend.metrics.answered(self.method, code, took);
        if let Some(remote) = self.remote {
            let (name, from) = (self.method.name(), &remote.address);
            debug!(%from, "{name} for {from}: {code:?} after {took:.1?}");
        }
        (response, permit.flatten())
    }

    /// Waits for the request's turn in the queue of its `Class`. Fails if the wait would be too
    /// long.
    async fn admit(&self) -> Result<(), Overloaded> {
        let Some(remote) = self.remote else {
            return Ok(());
        };
        let class = match remote.holder {
            Holder::Server(_) | Holder::Admin(_) => Class::Admin,
            Holder::Other if self.method.is_urgent() => Class::Login,
            Holder::Other => Class::Other,
        };
        let from = SourceAddress::from_ip(remote.address.ip());
        self.frontend.service.admission().start(class, from).await
    }
}
