//! The client's end of a request stream: many calls at once on one HTTP/2 stream, answered in any
//! order. The stream is one call of the gRPC method `Exchange`.
//!
//! A caller queues its request and waits. `tonic` takes the queued messages through
//! `OutgoingRequestStream`, and a task passes each response to the caller with the same request id.

use std::{
    collections::{BTreeMap, VecDeque},
    fmt,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll, Waker},
};

use futures_util::Stream;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, oneshot},
    time::Instant,
};
use tonic::{Code, Status, Streaming};

use crate::{
    proto::{
        ExchangeRequest, ExchangeResponse, exchange_request::Request as StreamRequest,
        exchange_response::Answer as StreamResponse, requests_client::RequestsClient,
    },
    transport::{connection::Http2Connection, failure::CallTryFailure},
};

/// Maximum number of unanswered requests on a request stream; more requests wait in the client.
/// Servers allow this number for clients without a certificate.
const PENDING_MAX: usize = 256;

/// What a waiting caller receives: the server's response, or why none will arrive.
type Reply = Result<ExchangeResponse, CallTryFailure>;

/// A request stream to one server. Dropping this value ends the stream.
pub(crate) struct ClientRequestStream {
    shared: Arc<SharedRequestStreamState>,
    /// Limits the requests without a response to `PENDING_MAX`.
    permits: Arc<Semaphore>,
}

struct SharedRequestStreamState(Mutex<ClientRequestStreamState>);

#[derive(Default)]
struct ClientRequestStreamState {
    last_id: u64,
    /// Messages that wait to be sent on the stream, in order.
    queue: VecDeque<QueuedStreamMessage>,
    /// Requests on the stream without a response, by request id. They are sorted, so that their
    /// callers are notified of the stream's end in a fixed order.
    pending: BTreeMap<u64, PendingStreamRequest>,
    /// Waker of the task that sends the queued messages.
    sender_waker: Option<Waker>,
    /// Whether the `ClientRequestStream` was dropped, so that no more requests follow.
    is_handle_dropped: bool,
    /// Why the stream has ended; `None` while it is open.
    ended: Option<Status>,
}

/// A message that waits to be sent on a request stream. A cancellation keeps the permit of its
/// request until it is sent, so that the queue cannot grow without limit while a server reads
/// nothing.
struct QueuedStreamMessage {
    request: ExchangeRequest,
    _permit: Option<OwnedSemaphorePermit>,
}

struct PendingStreamRequest {
    /// Whether the request has left the queue, so that the server may have received it.
    sent: bool,
    responder: oneshot::Sender<Reply>,
    permit: OwnedSemaphorePermit,
}

/// A response that arrived on the request stream.
pub(crate) struct RequestStreamResponse {
    /// Revision of the directory from which the response was made.
    pub(crate) revision: u64,
    /// Content of the response. `Ok(None)` if this version of the library does not know the type of
    /// the response.
    pub(crate) answer: Result<Option<StreamResponse>, Status>,
}

impl ClientRequestStream {
    /// Opens a request stream on a connection. If that fails, the callers of `ask` get the error.
    pub(crate) fn open(via: Http2Connection) -> Self {
        let shared = Arc::new(SharedRequestStreamState(Mutex::default()));
        let outgoing = OutgoingRequestStream(Arc::clone(&shared));
        let receiver_state = Arc::clone(&shared);
        tokio::spawn(async move {
            // The gRPC client, and with it this handle of the connection, is dropped after this
            // statement, so that the task does not keep the connection open.
            let opened = RequestsClient::new(via).exchange(outgoing).await;
            let ended = match opened {
                Ok(answers) => receiver_state.receive_responses(answers.into_inner()).await,
                Err(status) => status,
            };
            receiver_state.end(&ended);
        });
        Self {
            shared,
            permits: Arc::new(Semaphore::new(PENDING_MAX)),
        }
    }

    /// Whether the request stream has ended, so that the next request on it would fail.
    pub(crate) fn has_ended(&self) -> bool {
        self.shared.lock().ended.is_some()
    }

    /// Sends a request on the stream and waits for the response. The server is told the time that
    /// is left until `until`. If the caller stops waiting, the server gets a cancellation.
    pub(crate) async fn ask(
        &self,
        content: StreamRequest,
        until: Instant,
    ) -> Result<RequestStreamResponse, CallTryFailure> {
        let permit = Arc::clone(&self.permits).acquire_owned().await;
        let permit = permit.expect("the semaphore is never closed");
        let (cancel_guard, response_rx) = self.shared.enqueue(content, until, permit)?;
        let received = response_rx.await;
        cancel_guard.disarm();
        // A responder that was dropped unused counts as a timeout of a request that was sent.
        let response = received.unwrap_or_else(|_| Err(CallTryFailure::timed_out(true)))?;
        let answer = match response.answer {
            Some(StreamResponse::Error(error)) => Err(Status::with_details(
                Code::from_i32(error.code),
                error.message,
                error.details.into(),
            )),
            other => Ok(other),
        };
        Ok(RequestStreamResponse {
            revision: response.revision,
            answer,
        })
    }
}

impl Drop for ClientRequestStream {
    fn drop(&mut self) {
        let mut state = self.shared.lock();
        state.is_handle_dropped = true;
        state.wake_sender();
    }
}

impl fmt::Debug for ClientRequestStream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = self.shared.lock();
        f.debug_struct("Exchange")
            .field("under_way", &state.pending.len())
            .field("ended", &state.ended)
            .finish_non_exhaustive()
    }
}

impl SharedRequestStreamState {
    fn lock(&self) -> MutexGuard<'_, ClientRequestStreamState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Queues a request. Returns a guard that cancels it, and the channel for its response.
    fn enqueue(
        self: &Arc<Self>,
        content: StreamRequest,
        until: Instant,
        permit: OwnedSemaphorePermit,
    ) -> Result<(CancelRequestOnDrop, oneshot::Receiver<Reply>), CallTryFailure> {
        let (responder, response_rx) = oneshot::channel();
        let remaining_ms = until.saturating_duration_since(Instant::now()).as_millis();
        let mut state = self.lock();
        if let Some(ended) = &state.ended {
            return Err(failure_after_end(ended, false));
        }
        state.last_id += 1;
        let id = state.last_id;
        let pending = PendingStreamRequest {
            sent: false,
            responder,
            permit,
        };
        state.pending.insert(id, pending);
        let request = ExchangeRequest {
            id,
            // Send a time-out of at least 1 ms, because 0 selects the server's default.
            timeout_ms: u32::try_from(remaining_ms).unwrap_or(u32::MAX).max(1),
            cancel: false,
            request: Some(content),
        };
        state.queue.push_back(QueuedStreamMessage {
            request,
            _permit: None,
        });
        state.wake_sender();
        let shared = Some(Arc::clone(self));
        Ok((CancelRequestOnDrop { id, shared }, response_rx))
    }

    /// Passes responses to the waiting callers until the request stream ends. Returns the reason
    /// for the end.
    async fn receive_responses(&self, mut answers: Streaming<ExchangeResponse>) -> Status {
        loop {
            match answers.message().await {
                Ok(Some(answer)) => {
                    let waiting = self.lock().pending.remove(&answer.id);
                    if let Some(waiting) = waiting {
                        // Sending the response fails if the caller has stopped waiting for it.
                        let _ = waiting.responder.send(Ok(answer));
                    }
                }
                Ok(None) => return Status::unavailable("the server closed the request stream"),
                Err(status) => return status,
            }
        }
    }

    /// Marks the stream as ended, and fails all requests that have no response.
    fn end(&self, status: &Status) {
        let pending = {
            let mut state = self.lock();
            state.ended = Some(status.clone());
            state.queue.clear();
            std::mem::take(&mut state.pending)
        };
        for waiting in pending.into_values() {
            let failure = failure_after_end(status, waiting.sent);
            let _ = waiting.responder.send(Err(failure));
        }
    }
}

impl ClientRequestStreamState {
    fn wake_sender(&mut self) {
        if let Some(waker) = self.sender_waker.take() {
            waker.wake();
        }
    }
}

/// The failure of a request whose stream has ended before the response arrived. If the request
/// was never `sent`, it cannot have been executed, whatever `status` suggests.
fn failure_after_end(status: &Status, sent: bool) -> CallTryFailure {
    let mut failure = CallTryFailure::from(status.clone());
    if let CallTryFailure::Undecided(lost) = &mut failure {
        lost.maybe_executed &= sent;
    }
    failure
}

/// Cancels a request if it is dropped before the response arrives: it takes the request out of the
/// queue, or queues a cancellation if the request was already sent.
struct CancelRequestOnDrop {
    id: u64,
    /// The stream that carries this request and others; `None` once this request's response has
    /// arrived.
    shared: Option<Arc<SharedRequestStreamState>>,
}

impl CancelRequestOnDrop {
    fn disarm(mut self) {
        self.shared = None;
    }
}

impl Drop for CancelRequestOnDrop {
    fn drop(&mut self) {
        let Some(shared) = &self.shared else { return };
        let mut state = shared.lock();
        let Some(cancelled) = state.pending.remove(&self.id) else {
            return;
        };
        if cancelled.sent {
            let request = ExchangeRequest {
                id: self.id,
                cancel: true,
                ..ExchangeRequest::default()
            };
            state.queue.push_back(QueuedStreamMessage {
                request,
                _permit: Some(cancelled.permit),
            });
            state.wake_sender();
        } else {
            state.queue.retain(|queued| queued.request.id != self.id);
        }
    }
}

/// The queued request messages as a stream, which `tonic` sends to the server.
struct OutgoingRequestStream(Arc<SharedRequestStreamState>);

impl Stream for OutgoingRequestStream {
    type Item = ExchangeRequest;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<ExchangeRequest>> {
        let mut state = self.0.lock();
        if let Some(QueuedStreamMessage { request, .. }) = state.queue.pop_front() {
            if let Some(pending) = state.pending.get_mut(&request.id) {
                pending.sent = true;
            }
            return Poll::Ready(Some(request));
        }
        if state.is_handle_dropped {
            return Poll::Ready(None);
        }
        state.sender_waker = Some(context.waker().clone());
        Poll::Pending
    }
}
