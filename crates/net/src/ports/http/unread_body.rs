//! Reads the rest of a request that was answered early, such as with 401 or 415.
//!
//! Otherwise HTTP/2 resets the stream and HTTP/1.1 closes the connection while the client is still
//! sending, and clients such as curl report that instead of the answer.

use std::{
    future::poll_fn,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use axum::body::{Body, Bytes, HttpBody};
use http::{Request, header};
use http_body::{Frame, SizeHint};
use hyper::body::Incoming;
use tokio::{sync::oneshot, time::timeout};

/// Maximum number of bytes that are read and dropped: twice the largest body that the server
/// accepts.
const DISCARDED_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Maximum time by which the rest of a request delays its answer.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(2);

/// The part of a request's body that its handler has not read.
pub(super) struct UnreadRequestBody(Option<oneshot::Receiver<Incoming>>);

/// Wraps a request's body so that it is handed back when the handler drops it. Skips gRPC calls,
/// whose streams stay open, and clients that wait for `100 Continue`.
pub(super) fn watch(request: Request<Incoming>) -> (Request<Body>, UnreadRequestBody) {
    let kind = request.headers().get(header::CONTENT_TYPE);
    let is_grpc = kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"));
    if is_grpc || request.body().is_end_stream() || request.headers().contains_key(header::EXPECT) {
        return (request.map(Body::new), UnreadRequestBody(None));
    }
    let (sender, receiver) = oneshot::channel();
    let request = request.map(|body| Body::new(ReturningBody(Some((body, sender)))));
    (request, UnreadRequestBody(Some(receiver)))
}

impl UnreadRequestBody {
    /// Reads and drops the rest of the body. Does nothing if the handler still has the body.
    pub(super) async fn discard(self) {
        let Some(Ok(mut body)) = self.0.map(|mut receiver| receiver.try_recv()) else {
            return;
        };
        let mut bytes = 0;
        let read = async {
            while bytes < DISCARDED_BYTES_MAX
                && let Some(Ok(frame)) =
                    poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await
            {
                bytes += frame.data_ref().map_or(0, Bytes::len);
            }
        };
        // A client that sends more, or more slowly, gets its answer all the same.
        let _ = timeout(DISCARD_TIMEOUT, read).await;
    }
}

/// Body of a request that is handed back when it is dropped.
struct ReturningBody(Option<(Incoming, oneshot::Sender<Incoming>)>);

impl HttpBody for ReturningBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        match &mut self.0 {
            Some((body, _)) => Pin::new(body).poll_frame(context),
            None => Poll::Ready(None),
        }
    }

    fn size_hint(&self) -> SizeHint {
        self.0
            .as_ref()
            .map(|(body, _)| body.size_hint())
            .unwrap_or_default()
    }
}

impl Drop for ReturningBody {
    fn drop(&mut self) {
        if let Some((body, sender)) = self.0.take() {
            // The receiver is gone if the connection has ended.
            let _ = sender.send(body);
        }
    }
}
