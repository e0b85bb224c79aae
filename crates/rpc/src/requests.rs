//! gRPC service `quorid.v1.Requests`, with which a client sends many unary calls on one stream.
//!
//! The HTTP library polls the stream of responses when the client can receive them. The server also
//! reads new requests in this poll. So a client that reads slowly is served slowly, and all
//! finished responses are sent in one write.

use std::{
    collections::HashMap,
    future,
    panic::resume_unwind,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use futures_util::{FutureExt as _, Stream, future::BoxFuture};
use quorid_admin::methods::{call_on_stream, stream_path};
use quorid_api::{
    SHORT_PAGE,
    proto::{
        ExchangeError, ExchangeRequest, ExchangeResponse,
        exchange_request::Request as StreamRequest, exchange_response::Answer as StreamResponse,
    },
};
use quorid_frontend::{
    Frontend,
    envelope::{EnvelopeError, RequestEnvelope},
};
use quorid_net::{
    ports::{ClientRequestPermit, IDLE, Remote, ShutdownPhase},
    tls::Holder,
};
use quorid_runtime::{
    access::AccessDenied,
    traces::{self, ParentSpanContext},
};
use quorid_service::{AtRevision, Caller};
use tokio::{
    task::{AbortHandle, JoinSet},
    time::{Duration, Instant, Sleep, sleep},
};
use tonic::{Code, Request, Response, Status, Streaming};

use super::limits::DEADLINE_MAX;
use quorid_admin::{
    call::{Call, caller, revision_in},
    status,
    status::RequestError,
};

/// Maximum number of unfinished requests on a gRPC stream. The server rejects further requests.
const IN_FLIGHT_MAX: usize = 1024;
/// Maximum number of unfinished requests on a gRPC stream of a client without a certificate. It is
/// lower, so that one stream cannot use up the limit that all clients at its IP address share.
const UNAUTHENTICATED_MAX: usize = 256;
/// Maximum number of tasks of a gRPC stream. It exceeds [`IN_FLIGHT_MAX`], because a cancelled
/// request no longer counts as unfinished, but its task takes a moment to end.
const TASKS_MAX: usize = 2 * IN_FLIGHT_MAX;
/// Maximum number of refusals on a gRPC stream that wait to be sent. The server reads no more
/// requests until the client has received these refusals.
const REFUSED_MAX: usize = 8;

pub(super) fn exchange(
    frontend: &Arc<Frontend>,
    request: Request<Streaming<ExchangeRequest>>,
) -> Result<Response<MultiplexedResponseStream>, Status> {
    let caller = caller(&request)?;
    let parent = traces::parent(request.metadata().as_ref());
    let mut phase = frontend.phase.clone();
    let remote = request.extensions().get::<Remote>().cloned();
    let caller_info = RequestStreamCallerInfo {
        frontend: Arc::clone(frontend),
        caller,
        remote: remote.clone(),
        parent,
    };
    let revoked = async move {
        match remote {
            Some(remote) => remote.until_revoked().await,
            None => future::pending().await,
        }
    };
    let closing = async move {
        tokio::select! {
            () = ShutdownPhase::Closing.reached(&mut phase) => status::shutting_down(),
            () = revoked => status::to_status(AccessDenied::CertificateRevoked.into()),
        }
    };
    Ok(Response::new(MultiplexedResponseStream {
        caller_info: Arc::new(caller_info),
        requests: Some(request.into_inner()),
        closing: closing.boxed(),
        in_flight: HashMap::new(),
        calls: JoinSet::new(),
        refused: Vec::new(),
        idle_timer: StreamIdleTimer::now(),
        final_error: None,
    }))
}

/// Client of a gRPC request stream, and the shared server state needed to execute its requests.
struct RequestStreamCallerInfo {
    frontend: Arc<Frontend>,
    caller: Caller,
    remote: Option<Remote>,
    /// Trace context of the gRPC call that opened the stream.
    parent: Option<ParentSpanContext>,
}

/// Responses of a gRPC stream of requests. Dropping the value cancels all unfinished requests.
pub(super) struct MultiplexedResponseStream {
    caller_info: Arc<RequestStreamCallerInfo>,
    /// Incoming requests of the gRPC stream. `None` once the server accepts no more requests.
    requests: Option<Streaming<ExchangeRequest>>,
    /// Future that completes with an error when the server shuts down or the client's certificate
    /// is revoked. The gRPC stream accepts no more requests then.
    closing: BoxFuture<'static, Status>,
    /// The requests that still await a response, by the id that the client gave them. A cancelled
    /// request is removed here at once, but stays in `calls` until its task has ended.
    in_flight: HashMap<u64, AbortHandle>,
    /// Running requests of the gRPC stream. Each request counts towards the client's limit until
    /// its response is sent.
    calls: JoinSet<(ExchangeResponse, Option<ClientRequestPermit>)>,
    /// Error responses, not yet sent, to requests that `check_limits` rejected.
    refused: Vec<ExchangeResponse>,
    idle_timer: StreamIdleTimer,
    /// Error with which the gRPC stream ends after its last response. `None` if the stream ends
    /// normally.
    final_error: Option<Status>,
}

/// Timer for the idle time of a gRPC stream. A stream without requests ends after the same time as
/// an idle connection.
struct StreamIdleTimer {
    since: Instant,
    /// Timer that ends an idle gRPC stream. It is not reset for each request: when the timer
    /// expires, it is restarted if the client was active in the meantime.
    timer: Pin<Box<Sleep>>,
}

impl StreamIdleTimer {
    fn now() -> Self {
        Self {
            since: Instant::now(),
            timer: Box::pin(sleep(IDLE)),
        }
    }

    /// Restarts the idle time of a gRPC stream. The stream calls this function for each request,
    /// and while a request is unfinished.
    fn reset(&mut self) {
        self.since = Instant::now();
    }

    fn poll_expired(&mut self, context: &mut Context<'_>) -> Poll<()> {
        loop {
            ready!(self.timer.as_mut().poll(context));
            let end = self.since + IDLE;
            if end <= Instant::now() {
                return Poll::Ready(());
            }
            self.timer.as_mut().reset(end);
        }
    }
}

/// Why [`MultiplexedResponseStream::read_requests`] has returned.
enum Intake {
    /// No more requests have arrived. The task will be woken for the next one.
    Waiting,
    /// `refused` or `calls` is full. The task will not be woken for the next request.
    Full,
    /// The stream accepts no more requests.
    Closed,
}

impl Stream for MultiplexedResponseStream {
    type Item = Result<ExchangeResponse, Status>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        loop {
            // The stream polls for a response before it reads requests, because a finished request
            // makes room for a new one.
            let finished = self.poll_response(context);
            let intake = self.read_requests(context);
            if let Poll::Ready(Some(response)) = finished {
                return Poll::Ready(Some(Ok(response)));
            }
            if let Some(refused) = self.refused.pop() {
                return Poll::Ready(Some(Ok(refused)));
            }
            // Poll again, because `read_requests` may have started new calls.
            if let Some(response) = ready!(self.poll_response(context)) {
                return Poll::Ready(Some(Ok(response)));
            }
            // No call is running, and every response has been sent.
            match intake {
                Intake::Closed => return Poll::Ready(self.final_error.take().map(Err)),
                Intake::Waiting => return Poll::Pending,
                // `calls` was full of cancelled requests, which have now ended: read again.
                Intake::Full => {}
            }
        }
    }
}

impl MultiplexedResponseStream {
    /// Returns the next response of the gRPC stream. `None` if no request is running.
    fn poll_response(&mut self, context: &mut Context<'_>) -> Poll<Option<ExchangeResponse>> {
        loop {
            match ready!(self.calls.poll_join_next(context)) {
                // If the id of a finished request is unknown, the client cancelled the request just
                // before it finished.
                Some(Ok((result, _permit))) => {
                    if self.in_flight.remove(&result.id).is_some() {
                        return Poll::Ready(Some(result));
                    }
                }
                Some(Err(join_error)) => {
                    if let Ok(panic) = join_error.try_into_panic() {
                        // A panic in a request ends the whole gRPC stream, as it would end a
                        // separate call.
                        resume_unwind(panic);
                    }
                }
                None => return Poll::Ready(None),
            }
        }
    }

    /// Starts the requests that have arrived on the gRPC stream, as far as there is room for them.
    fn read_requests(&mut self, context: &mut Context<'_>) -> Intake {
        while let Some(requests) = &mut self.requests {
            if let Poll::Ready(why) = self.closing.poll_unpin(context) {
                self.stop_reading(Some(why));
                break;
            }
            if self.refused.len() == REFUSED_MAX || self.calls.len() >= TASKS_MAX {
                return Intake::Full;
            }
            match Pin::new(requests).poll_next(context) {
                Poll::Ready(Some(Ok(request))) => {
                    if let Err(invalid) = self.begin(request) {
                        self.stop_reading(Some(invalid.into()));
                    }
                }
                // The client has closed its side of the gRPC stream.
                Poll::Ready(None) => self.stop_reading(None),
                Poll::Ready(Some(Err(status))) => {
                    let error = status::malformed_message(&status).unwrap_or(status);
                    self.stop_reading(Some(error));
                }
                Poll::Pending => {
                    if !self.in_flight.is_empty() {
                        self.idle_timer.reset();
                    }
                    if self.idle_timer.poll_expired(context).is_pending() {
                        return Intake::Waiting;
                    }
                    self.stop_reading(None);
                }
            }
        }
        Intake::Closed
    }

    fn stop_reading(&mut self, final_error: Option<Status>) {
        self.requests = None;
        self.final_error = final_error;
    }

    /// Starts or cancels a request. An error is a protocol violation, which ends the whole stream.
    /// A request that only exceeds a limit gets an error response of its own, in `refused`.
    fn begin(&mut self, request: ExchangeRequest) -> Result<(), RequestError> {
        self.idle_timer.reset();
        let id = request.id;
        if request.cancel {
            if let Some(task) = self.in_flight.remove(&id) {
                task.abort();
            }
            return Ok(());
        }
        let Some(requested) = request.request else {
            let what =
                format!("request {id} on the stream has a type that this server does not support");
            return Err(RequestError::Message(what));
        };
        if self.in_flight.contains_key(&id) {
            let what = format!(
                "request {id} on the stream is still in progress; use a unique id for each request"
            );
            return Err(RequestError::Message(what));
        }
        if let Err(refusal) = self.check_limits(&requested) {
            let refused = response(id, Err(refusal), &self.caller_info.frontend);
            self.refused.push(refused);
            return Ok(());
        }
        let deadline = match request.timeout_ms {
            0 => DEADLINE_MAX,
            timeout_ms => DEADLINE_MAX.min(Duration::from_millis(timeout_ms.into())),
        };
        let task = self.spawn_call(id, requested, deadline);
        self.in_flight.insert(id, task);
        Ok(())
    }

    /// Runs a request in a task of `calls`, with the same limits and metrics as a separate call.
    fn spawn_call(&mut self, id: u64, requested: StreamRequest, deadline: Duration) -> AbortHandle {
        let caller_info = Arc::clone(&self.caller_info);
        let (path, call) = prepare_call(requested, Arc::clone(&self.caller_info));
        self.calls.spawn(async move {
            let frontend = &caller_info.frontend;
            let envelope = RequestEnvelope {
                frontend,
                method: frontend.metrics.method(path),
                parent: caller_info.parent,
                remote: caller_info.remote.as_ref(),
                deadline,
            };
            let error_response = |why| {
                Err(match why {
                    EnvelopeError::TooManyRequests => status::too_many_requests(),
                    EnvelopeError::Overloaded(refusal) => status::to_status(refusal.into()),
                    EnvelopeError::TimedOut => status::deadline_exceeded(deadline),
                })
            };
            let code = |result: &Result<_, Status>| {
                let status = result.as_ref().err();
                status.map_or(Code::Ok, Status::code)
            };
            let (result, permit) = envelope.run(call, error_response, code).await;
            (response(id, result, frontend), permit)
        })
    }

    /// Checks whether the gRPC stream accepts another request of this kind now.
    fn check_limits(&self, requested: &StreamRequest) -> Result<(), Status> {
        let max = match &self.caller_info.remote {
            // The client has no certificate of an admin or a server.
            Some(remote) if remote.holder == Holder::Other => UNAUTHENTICATED_MAX,
            _ => IN_FLIGHT_MAX,
        };
        if self.in_flight.len() >= max {
            let message = format!("{max} requests on the stream are still being processed");
            return Err(status::busy(message));
        }
        // Many requests share the stream, so long pages need a separate call. A page size of 0
        // asks for the default, which is long.
        if let StreamRequest::ListAccounts(list) = requested
            && !(1..=SHORT_PAGE).contains(&list.page_size)
        {
            return Err(RequestError::LongPage(list.page_size).into());
        }
        Ok(())
    }
}

type GrpcCallFuture = BoxFuture<'static, Result<AtRevision<StreamResponse>, Status>>;

/// Prepares a request from a gRPC stream. Returns the path of the equivalent gRPC method, for
/// metrics, and the future response.
fn prepare_call(
    requested: StreamRequest,
    caller_info: Arc<RequestStreamCallerInfo>,
) -> (&'static str, GrpcCallFuture) {
    let path = stream_path(&requested);
    let response = async move {
        let call = Call::new(&caller_info.frontend, &caller_info.caller);
        call_on_stream(call, requested).await
    };
    (path, Box::pin(response))
}

fn response(
    id: u64,
    result: Result<AtRevision<StreamResponse>, Status>,
    frontend: &Frontend,
) -> ExchangeResponse {
    let (revision, answer) = match result {
        Ok(AtRevision { value, revision }) => (revision.0, value),
        Err(status) => {
            let revision = revision_in(status.metadata());
            let error = ExchangeError {
                code: status.code().into(),
                message: status.message().to_owned(),
                details: status.details().to_vec(),
            };
            let revision = revision.unwrap_or_else(|| frontend.service.revision());
            (revision.0, StreamResponse::Error(error))
        }
    };
    ExchangeResponse {
        id,
        revision,
        answer: Some(answer),
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn idle_stream_ends_like_an_idle_connection() {
        let began = Instant::now();
        let mut quiet = StreamIdleTimer::now();
        advance(IDLE / 2).await;
        quiet.reset();
        poll_fn(|context| quiet.poll_expired(context)).await;
        assert_eq!(began.elapsed(), IDLE / 2 + IDLE);
    }
}
