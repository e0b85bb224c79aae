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
use quorid_api::{
    SHORT_PAGE,
    proto::{
        ExchangeError, ExchangeRequest, ExchangeResponse, ValidateRequest, ValidateResponse,
        exchange_request::Request as Asked, exchange_response::Answer as Answered,
        requests_server::Requests,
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

use super::{
    RequestError,
    call::{GrpcCall, grpc_service},
    call_middleware::DEADLINE_MAX,
    caller, errors, revision_in,
};

/// Maximum number of unfinished requests on a gRPC stream. The server refuses further requests.
const UNDER_WAY_MAX: usize = 1024;
/// Maximum number of unfinished requests on a gRPC stream of a client without a certificate. The
/// limit is lower than for other clients, so that clients at the same address can send requests
/// too.
const UNAUTHENTICATED_MAX: usize = 256;
/// Maximum number of refusals on a gRPC stream that wait to be sent. The server reads no more
/// requests until the client has received these refusals.
const REFUSED_MAX: usize = 8;

grpc_service!(Requests {
    validate(ValidateRequest) -> ValidateResponse;
}
    type ExchangeStream = MultiplexedResponseStream;

    async fn exchange(
        &self,
        request: Request<Streaming<ExchangeRequest>>,
    ) -> Result<Response<MultiplexedResponseStream>, Status> {
        let caller = caller(&request)?;
        let parent = traces::parent(request.metadata().as_ref());
        let mut phase = self.0.phase.clone();
        let remote = request.extensions().get::<Remote>().cloned();
        let asking = RequestStreamCallerInfo {
            frontend: Arc::clone(&self.0),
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
                () = ShutdownPhase::Closing.reached(&mut phase) => errors::shutting_down(),
                () = revoked => errors::to_status(AccessDenied::CertificateRevoked.into()),
            }
        };
        Ok(Response::new(MultiplexedResponseStream {
            asking: Arc::new(asking),
            requests: Some(request.into_inner()),
            closing: closing.boxed(),
            under_way: HashMap::new(),
            calls: JoinSet::new(),
            refused: Vec::new(),
            idle_timer: StreamIdleTimer::now(),
            final_error: None,
        }))
    }
);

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
    asking: Arc<RequestStreamCallerInfo>,
    /// Incoming requests of the gRPC stream. `None` once the server accepts no more requests.
    requests: Option<Streaming<ExchangeRequest>>,
    /// Future that completes with an error when the server shuts down or the client's certificate
    /// is revoked. The gRPC stream accepts no more requests then.
    closing: BoxFuture<'static, Status>,
    under_way: HashMap<u64, AbortHandle>,
    /// Running requests of the gRPC stream. Each request counts towards the client's limit until
    /// its response is sent.
    calls: JoinSet<(ExchangeResponse, Option<ClientRequestPermit>)>,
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
    alarm: Pin<Box<Sleep>>,
}

impl StreamIdleTimer {
    fn now() -> Self {
        Self {
            since: Instant::now(),
            alarm: Box::pin(sleep(IDLE)),
        }
    }

    /// Restarts the idle time of a gRPC stream. The stream calls this function for each request,
    /// and while a request is unfinished.
    fn ends(&mut self) {
        self.since = Instant::now();
    }

    fn poll_too_long(&mut self, context: &mut Context<'_>) -> Poll<()> {
        loop {
            ready!(self.alarm.as_mut().poll(context));
            let end = self.since + IDLE;
            if end <= Instant::now() {
                return Poll::Ready(());
            }
            self.alarm.as_mut().reset(end);
        }
    }
}

impl Stream for MultiplexedResponseStream {
    type Item = Result<ExchangeResponse, Status>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        loop {
            // The stream polls for a response before it reads requests, because a finished request
            // makes room for a new one.
            let answered = self.poll_answered(context);
            let hears = self.read_requests(context);
            if let Poll::Ready(Some(answered)) = answered {
                return Poll::Ready(Some(Ok(answered)));
            }
            if let Some(refused) = self.refused.pop() {
                return Poll::Ready(Some(Ok(refused)));
            }
            match ready!(self.poll_answered(context)) {
                Some(answered) => return Poll::Ready(Some(Ok(answered))),
                None if self.requests.is_none() => {
                    return Poll::Ready(self.final_error.take().map(Err));
                }
                None if hears => return Poll::Pending,
                // The gRPC stream was at its limit of concurrent requests, but cancelled ones have
                // now ended. So the loop reads new requests.
                None => {}
            }
        }
    }
}

impl MultiplexedResponseStream {
    /// Returns the next response of the gRPC stream. `None` if no request is running.
    fn poll_answered(&mut self, context: &mut Context<'_>) -> Poll<Option<ExchangeResponse>> {
        loop {
            match ready!(self.calls.poll_join_next(context)) {
                // If the id of a finished request is unknown, the client cancelled the request just
                // before it finished.
                Some(Ok((answered, _under_way))) => {
                    if self.under_way.remove(&answered.id).is_some() {
                        return Poll::Ready(Some(answered));
                    }
                }
                Some(Err(lost)) => {
                    if let Ok(panic) = lost.try_into_panic() {
                        // A panic in a request ends the whole gRPC stream, as it would end a
                        // separate call.
                        resume_unwind(panic);
                    }
                }
                None => return Poll::Ready(None),
            }
        }
    }

    /// Starts all requests that have arrived on the gRPC stream. Returns true if the task will be
    /// woken for the next request.
    fn read_requests(&mut self, context: &mut Context<'_>) -> bool {
        while let Some(requests) = &mut self.requests {
            if let Poll::Ready(why) = self.closing.poll_unpin(context) {
                self.stop_reading(Some(why));
                break;
            }
            // Cancelled requests stay in `calls` until they have ended, so the size of `calls` can
            // exceed the limit for unfinished requests.
            if self.refused.len() == REFUSED_MAX || self.calls.len() >= 2 * UNDER_WAY_MAX {
                return false;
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
                    let told = errors::malformed_message(&status).unwrap_or(status);
                    self.stop_reading(Some(told));
                }
                Poll::Pending => {
                    if !self.under_way.is_empty() {
                        self.idle_timer.ends();
                    }
                    if self.idle_timer.poll_too_long(context).is_pending() {
                        return true;
                    }
                    self.stop_reading(None);
                }
            }
        }
        false
    }

    fn stop_reading(&mut self, last_word: Option<Status>) {
        self.requests = None;
        self.final_error = last_word;
    }

    fn begin(&mut self, request: ExchangeRequest) -> Result<(), RequestError> {
        self.idle_timer.ends();
        let id = request.id;
        if request.cancel {
            if let Some(call) = self.under_way.remove(&id) {
                call.abort();
            }
            return Ok(());
        }
        let Some(asked) = request.request else {
            let what =
                format!("request {id} on the stream has a type that this server does not support");
            return Err(RequestError::Message(what));
        };
        if self.under_way.contains_key(&id) {
            let what = format!(
                "request {id} on the stream is still in progress; use a unique id for each request"
            );
            return Err(RequestError::Message(what));
        }
        let asking = Arc::clone(&self.asking);
        if let Err(refusal) = self.check_limits(&asked) {
            let refused = response(id, Err(refusal), &asking.frontend);
            self.refused.push(refused);
            return Ok(());
        }
        let deadline = match request.timeout_ms {
            0 => DEADLINE_MAX,
            asked => DEADLINE_MAX.min(Duration::from_millis(asked.into())),
        };
        let (path, call) = start_call(asked, Arc::clone(&self.asking));
        let call = self.calls.spawn(async move {
            let frontend = &asking.frontend;
            let envelope = RequestEnvelope {
                frontend,
                method: frontend.metrics.method(path),
                parent: asking.parent,
                remote: asking.remote.as_ref(),
                deadline,
            };
            let unanswered = |why| {
                Err(match why {
                    EnvelopeError::Refused => errors::too_many_requests(),
                    EnvelopeError::Overloaded(refusal) => errors::to_status(refusal.into()),
                    EnvelopeError::TimedOut => errors::deadline_exceeded(deadline),
                })
            };
            let code = |answered: &Result<_, Status>| {
                let status = answered.as_ref().err();
                status.map_or(Code::Ok, Status::code)
            };
            let (answered, permit) = envelope.run(call, unanswered, code).await;
            (response(id, answered, frontend), permit)
        });
        self.under_way.insert(id, call);
        Ok(())
    }

    /// Checks whether the gRPC stream accepts another request of this kind now.
    fn check_limits(&self, asked: &Asked) -> Result<(), Status> {
        let max = match &self.asking.remote {
            Some(remote) if remote.holder == Holder::Other => UNAUTHENTICATED_MAX,
            _ => UNDER_WAY_MAX,
        };
        if self.under_way.len() >= max {
            let message = format!("{max} requests on the stream are still being processed");
            return Err(errors::busy(message));
        }
        if let Asked::ListAccounts(list) = asked
            && !(1..=SHORT_PAGE).contains(&list.page_size)
        {
            return Err(RequestError::LongPage(list.page_size).into());
        }
        Ok(())
    }
}

type GrpcCallFuture = BoxFuture<'static, Result<AtRevision<Answered>, Status>>;

/// Starts a request from a gRPC stream. Returns the path of the equivalent gRPC method, for
/// metrics, and the future response.
fn start_call(
    asked: Asked,
    asking: Arc<RequestStreamCallerInfo>,
) -> (&'static str, GrpcCallFuture) {
    macro_rules! calls {
        ($($request:ident($call:ident) => $answer:ident, $method:literal;)*) => {
            match asked {
                $(Asked::$request(request) => (
                    concat!("/quorid.v1.", $method),
                    Box::pin(async move {
                        let call = GrpcCall::new(&asking.frontend, &asking.caller);
                        let answered = call.$call(request).await?;
                        Ok(answered.map(Answered::$answer))
                    }),
                ),)*
            }
        };
    }
    calls! {
        GetAccount(get_account) => Account, "Accounts/GetAccount";
        CreateAccount(create_account) => Account, "Accounts/CreateAccount";
        UpdateAccount(update_account) => Account, "Accounts/UpdateAccount";
        DeleteAccount(delete_account) => Deleted, "Accounts/DeleteAccount";
        CheckPassword(check_password) => Account, "Accounts/CheckPassword";
        ListAccounts(list_accounts) => Accounts, "Accounts/ListAccounts";
        GetGroup(get_group) => Group, "Groups/GetGroup";
        CreateGroup(create_group) => Group, "Groups/CreateGroup";
        UpdateGroup(update_group) => Group, "Groups/UpdateGroup";
        DeleteGroup(delete_group) => Deleted, "Groups/DeleteGroup";
        ChangeMembers(change_members) => Group, "Groups/ChangeMembers";
    }
}

fn response(
    id: u64,
    answered: Result<AtRevision<Answered>, Status>,
    frontend: &Frontend,
) -> ExchangeResponse {
    let (revision, answer) = match answered {
        Ok(AtRevision { value, revision }) => (revision.0, value),
        Err(status) => {
            let revision = revision_in(status.metadata());
            let error = ExchangeError {
                code: status.code().into(),
                message: status.message().to_owned(),
                details: status.details().to_vec(),
            };
            let revision = revision.unwrap_or_else(|| frontend.service.revision());
            (revision.0, Answered::Error(error))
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
        quiet.ends();
        poll_fn(|context| quiet.poll_too_long(context)).await;
        assert_eq!(began.elapsed(), IDLE / 2 + IDLE);
    }
}
