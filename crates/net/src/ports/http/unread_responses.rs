//! Limits the memory for responses that the client has not read yet.
//!
//! Without limits, clients that send requests but do not read the responses could exhaust the
//! server's memory.
//!
//! A *long* (or large) response is one for which the caller reserves slots with `reserve_response`
//! or `large_response`.

use std::{
    convert::Infallible,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    task::{Context, Poll, ready},
    time::Duration,
};

use axum::{
    Error,
    body::{Body, Bytes, HttpBody},
    response::Response,
};
use futures_util::{Stream, StreamExt as _, stream};
use http_body::{Frame, SizeHint};
use quorid_runtime::{
    source::SourceAddress,
    turns::{FairSemaphore, FairSemaphorePermit},
};
use tokio::{
    sync::{Notify, OwnedSemaphorePermit, Semaphore},
    task::JoinHandle,
    time::sleep,
};

use crate::{ports::Remote, tls::Holder};

/// Maximum number of long responses that the server sends on one connection at the same time.
/// Further ones wait.
const LONG_PER_CONNECTION: usize = 4;
/// Maximum number of long responses that the server sends to all clients without a certificate at
/// the same time. One client address may have half of them.
pub(in crate::ports) const LONG_MAX: usize = 16;
/// Time within which a client must read a long response. Otherwise its connection is closed.
const READ_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum number of request streams on a connection without a client certificate. One stream can
/// carry any number of requests.
const STREAMS_PER_CONNECTION: usize = 2;
/// Maximum number of endless response streams, such as `WatchCluster`, on a connection without a
/// client certificate.
const WATCHES_PER_CONNECTION: usize = 4;
/// Size of the chunks in which a response is passed to the HTTP library, in bytes.
const PIECE_BYTES: usize = 16 * 1024;
/// Maximum size of the last chunk of a response to a client that is not reading. The HTTP library
/// accepts a chunk as soon as one byte of it can be sent, and after the last chunk the response
/// counts as read. So the last chunk must be small.
const LAST_PIECE_BYTES: usize = 1024;
/// Maximum number of response bytes that may wait to be sent while the client still counts as
/// reading its responses.
const IN_FLIGHT_BYTES_MAX: usize = 32 * 1024;

/// Limit for the number of long responses to all clients without a certificate. Clones share the
/// limit.
#[derive(Clone)]
pub struct LargeResponseLimit(Arc<FairSemaphore>);

impl Default for LargeResponseLimit {
    fn default() -> Self {
        Self(Arc::new(FairSemaphore::new(LONG_MAX)))
    }
}

/// Limits for the unread responses of one connection.
#[derive(Debug)]
pub(in crate::ports) struct UnreadResponseLimits {
    long: Arc<Semaphore>,
    streams: Arc<Semaphore>,
    watches: Arc<Semaphore>,
    timed_out: Notify,
}

impl Default for UnreadResponseLimits {
    fn default() -> Self {
        Self {
            long: Arc::new(Semaphore::new(LONG_PER_CONNECTION)),
            streams: Arc::new(Semaphore::new(STREAMS_PER_CONNECTION)),
            watches: Arc::new(Semaphore::new(WATCHES_PER_CONNECTION)),
            timed_out: Notify::new(),
        }
    }
}

impl UnreadResponseLimits {
    /// Waits until the client has failed to read a response in the allowed time.
    pub(super) async fn timed_out(&self) {
        self.timed_out.notified().await;
    }
}

/// Slots that one long response occupies until it was sent: a slot of the connection, one of the
/// client's address, and one of all clients without a certificate.
#[derive(Debug)]
pub struct LargeResponsePermits {
    _of_connection: Option<OwnedSemaphorePermit>,
    _of_address: Option<OwnedSemaphorePermit>,
    _shared: Option<FairSemaphorePermit>,
}

impl Remote {
    /// Reserves a slot for an endless stream of responses. Clients with a certificate need no slot.
    /// The error value is the maximum number of such streams on one connection.
    ///
    /// `is_watch` selects the limit for response streams such as `WatchCluster`, instead of the
    /// limit for request streams.
    pub fn begin_stream(&self, is_watch: bool) -> Result<Option<OwnedSemaphorePermit>, usize> {
        let (slots, max) = if is_watch {
            (&self.unread.watches, WATCHES_PER_CONNECTION)
        } else {
            (&self.unread.streams, STREAMS_PER_CONNECTION)
        };
        match self.holder {
            Holder::Other => {
                let slot = Arc::clone(slots).try_acquire_owned();
                slot.map(Some).map_err(|_| max)
            }
            Holder::Server(_) | Holder::Admin(_) => Ok(None),
        }
    }

    /// Creates a response that may be endless. If the client needed a slot for this response and
    /// reads nothing for one to two minutes, its connection is closed.
    pub fn answer_in_stream(&self, body: Body, slot: Option<OwnedSemaphorePermit>) -> Body {
        let parts = Arc::new(AtomicUsize::new(0));
        let progress = Arc::clone(&parts);
        let unread = Arc::clone(&self.unread);
        let watchdog = async move {
            loop {
                let before = progress.load(Ordering::Relaxed);
                sleep(READ_TIMEOUT).await;
                // `ReadTrackingResponseBody::parts` is odd while a part waits for the client.
                let has_unread_part = before % 2 == 1;
                if has_unread_part && before == progress.load(Ordering::Relaxed) {
                    unread.timed_out.notify_one();
                }
            }
        };
        Body::new(ReadTrackingResponseBody {
            body,
            parts,
            _deadline: slot.as_ref().map(|_| ReadDeadline(tokio::spawn(watchdog))),
            _slot: slot,
        })
    }

    /// Waits until a long response can be sent, and returns the slots that the response occupies.
    pub async fn reserve_response(&self, limit: &LargeResponseLimit) -> LargeResponsePermits {
        // `acquire_owned` fails only if a semaphore is closed, and the semaphore of a connection is
        // never closed.
        let permit = Arc::clone(&self.unread.long).acquire_owned().await.ok();
        let mut permits = LargeResponsePermits {
            _of_connection: permit,
            _of_address: None,
            _shared: None,
        };
        if self.holder == Holder::Other {
            permits._of_address = Arc::clone(&self.load.long).acquire_owned().await.ok();
            let source = SourceAddress::from_ip(self.address.ip());
            permits._shared = Some(limit.0.turn(Some(source)).await);
        }
        permits
    }

    /// Creates a long response once there is a slot for it. If the client does not read the
    /// response in time, its connection is closed.
    pub async fn large_response(
        &self,
        limit: &LargeResponseLimit,
        answer: impl Future<Output = Response>,
    ) -> Response {
        let permits = self.reserve_response(limit).await;
        let response = answer.await;
        let deadline = self.deadline();
        response.map(|body| hold_until_sent(body, (permits, deadline)))
    }

    /// Creates a response from a stream of parts. If the client does not read a part in time, its
    /// connection is closed.
    pub fn answer_in_parts(&self, parts: impl Stream<Item = Bytes> + Send + 'static) -> Body {
        let begin = (self.clone(), Box::pin(parts), None);
        let parts = stream::unfold(begin, async |(remote, mut parts, last)| {
            // The HTTP library asks for the next part when the previous one has been sent, so the
            // deadline of the previous part ends here.
            drop::<Option<ReadDeadline>>(last);
            let part = parts.next().await?;
            let deadline = Some(remote.deadline());
            Some((Ok::<_, Infallible>(part), (remote, parts, deadline)))
        });
        Body::from_stream(parts)
    }

    fn deadline(&self) -> ReadDeadline {
        let unread = Arc::clone(&self.unread);
        ReadDeadline(tokio::spawn(async move {
            sleep(READ_TIMEOUT).await;
            unread.timed_out.notify_one();
        }))
    }
}

/// Closes a client's connection after the time [`READ_TIMEOUT`], unless this deadline is dropped
/// before.
struct ReadDeadline(JoinHandle<()>);

impl Drop for ReadDeadline {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Response body that records whether the client reads the parts of the response.
struct ReadTrackingResponseBody {
    body: Body,
    /// Twice the number of response parts that the client has read, plus one while it has not read
    /// the latest part.
    parts: Arc<AtomicUsize>,
    _deadline: Option<ReadDeadline>,
    _slot: Option<OwnedSemaphorePermit>,
}

impl HttpBody for ReadTrackingResponseBody {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        // The HTTP library asks for the next part when the previous one has been sent, so the
        // client has read that part.
        let taken = self.parts.load(Ordering::Relaxed).next_multiple_of(2);
        let polled = Pin::new(&mut self.body).poll_frame(context);
        let parts = taken + usize::from(polled.is_ready());
        self.parts.store(parts, Ordering::Relaxed);
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }
}

/// Wraps a response body so that a value, such as a slot, is kept until the last chunk of the
/// response has been sent.
pub fn hold_until_sent<K: Send + Unpin + 'static>(body: Body, kept: K) -> Body {
    Body::new(GuardedBody { body, _kept: kept })
}

struct GuardedBody<K> {
    body: Body,
    _kept: K,
}

impl<K: Unpin> HttpBody for GuardedBody<K> {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// Counts the response bytes on a connection, to detect whether the client reads them.
#[derive(Debug, Default)]
pub(super) struct WriteProgress {
    /// Number of response bytes that were passed to the HTTP library.
    given: AtomicUsize,
    /// Number of response bytes that the HTTP library has written to the connection.
    written: AtomicUsize,
    /// Value of the byte counter `given` at the last moment when no response bytes were waiting to
    /// be written to the connection.
    all_written: AtomicUsize,
}

impl WriteProgress {
    pub(super) fn wrote(&self, bytes: usize) {
        self.written.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Returns true if the client reads its responses.
    ///
    /// Bytes of a cancelled request are never written. So after some cancellations, the client may
    /// seem not to read, which only slows it down a little.
    fn is_client_reading(&self) -> bool {
        let given = self.given.load(Ordering::Relaxed);
        if given == self.written.load(Ordering::Relaxed) {
            self.all_written.store(given, Ordering::Relaxed);
        }
        // Another thread may have increased the counter `given` after it was read above.
        let in_flight = given.saturating_sub(self.all_written.load(Ordering::Relaxed));
        in_flight <= IN_FLIGHT_BYTES_MAX
    }
}

/// Splits the body of a response into small chunks for the HTTP library.
pub(super) fn in_pieces(body: Body, sent: Arc<WriteProgress>) -> Body {
    Body::new(SmallChunksResponseBody {
        body,
        rest: Bytes::new(),
        sent,
    })
}

struct SmallChunksResponseBody {
    body: Body,
    rest: Bytes,
    sent: Arc<WriteProgress>,
}

impl HttpBody for SmallChunksResponseBody {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        if self.rest.is_empty() {
            let frame = match ready!(Pin::new(&mut self.body).poll_frame(context)) {
                Some(Ok(frame)) => frame,
                ended => return Poll::Ready(ended),
            };
            match frame.into_data() {
                Ok(data) => self.rest = data,
                Err(trailers) => return Poll::Ready(Some(Ok(trailers))),
            }
        }
        let last_piece_max = if self.sent.is_client_reading() {
            PIECE_BYTES
        } else {
            LAST_PIECE_BYTES
        };
        // A rest that is too long for the last piece is split, so that at least one byte remains.
        let piece = match self.rest.len() {
            short if short <= last_piece_max => short,
            long => PIECE_BYTES.min(long - 1),
        };
        self.sent.given.fetch_add(piece, Ordering::Relaxed);
        let mut piece = self.rest.split_to(piece);
        if self.rest.is_empty() {
            // The chunk is copied, because a slice would keep the memory of the whole response
            // allocated.
            piece = Bytes::copy_from_slice(&piece);
        }
        Poll::Ready(Some(Ok(Frame::data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }
}
