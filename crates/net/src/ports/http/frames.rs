//! Limits the work that a client can cause with HTTP/2 frames (RFC 9113, section 4.1).
//!
//! A server must answer pings and settings, although they are not requests. Normal clients send few
//! of them; a client that sends hundreds and no requests is disconnected.
//!
//! The HTTP library starts every request that it has read, and keeps their memory as long as the
//! connection lives. So the library gets only a few requests at a time. Further requests stay
//! buffered until other connections have been served.

use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, ready},
    time::Duration,
};

use quorid_runtime::{
    source::SourceAddress,
    turns::{REQUESTS, turn},
};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    task::JoinHandle,
    time::Instant,
};

use super::{frame_boundaries::FrameBoundaryTracker, unread_responses::WriteProgress};
use crate::ports::peeked_connection::PeekedConnection;

/// Maximum number of HTTP/2 frames without a request that a client may send in `PERIOD`, if the
/// server sends no response meanwhile.
const IDLE_FRAMES_MAX: u32 = 100;
const PERIOD: Duration = Duration::from_secs(10);

/// Maximum size of the content of a TLS record, in bytes (RFC 8446, section 5.1).
const RECORD_BYTES_MAX: usize = 16 * 1024;
const HEADER_BYTES: usize = 9;
const DATA: u8 = 0;
const HEADERS: u8 = 1;

/// HTTP/2 connection that fails if the client floods it with frames. If the client sends many
/// requests, other connections are served in between.
pub(super) struct ThrottledStream<I> {
    io: PeekedConnection<I>,
    from: SourceAddress,
    /// Position within the frames that the client sends.
    read: FrameBoundaryTracker<HEADER_BYTES>,
    /// Position within the frames that the server sends.
    written: FrameBoundaryTracker<HEADER_BYTES>,
    sent: Arc<WriteProgress>,
    /// Maximum number of requests that are passed to the HTTP library before other connections are
    /// served.
    requests_per_turn: usize,
    /// Number of requests that were passed to the HTTP library since this connection last had
    /// nothing to read, or last waited for other connections.
    requests_passed: usize,
    /// Task that waits until other connections have been served. Set while requests of this
    /// connection are held back.
    turn: Option<JoinHandle<()>>,
    /// Number of HTTP/2 frames that belong to no request (such as pings) minus the number of
    /// request frames, since the last response or since `period_start`.
    control_frames: u32,
    period_start: Instant,
    /// True once the client has exceeded the limit for HTTP/2 frames without a request.
    flooded: Arc<AtomicBool>,
}

/// Header of an HTTP/2 frame, with the frame's type and the length of its payload.
#[derive(Clone, Copy)]
struct Http2FrameHeader {
    kind: u8,
    payload: usize,
}

impl Http2FrameHeader {
    fn from_bytes([high, middle, low, kind, ..]: [u8; HEADER_BYTES]) -> Self {
        let payload = u32::from_be_bytes([0, high, middle, low]) as usize;
        Self { kind, payload }
    }

    /// Returns true if the HTTP/2 frame is part of a request or of a response.
    fn has_content(self) -> bool {
        self.kind == HEADERS || (self.kind == DATA && self.payload > 0)
    }
}

impl<I> ThrottledStream<I> {
    /// Limits the HTTP/2 frames that a client sends. `frames_after` is the number of bytes before
    /// the first frame. `requests_per_turn` is the maximum number of requests that are passed to
    /// the HTTP library before other connections are served.
    pub(super) fn new(
        io: PeekedConnection<I>,
        from: SourceAddress,
        frames_after: usize,
        requests_per_turn: usize,
        sent: Arc<WriteProgress>,
        flooded: Arc<AtomicBool>,
    ) -> Self {
        Self {
            io,
            from,
            requests_per_turn,
            requests_passed: 0,
            turn: None,
            read: FrameBoundaryTracker::after(frames_after),
            written: FrameBoundaryTracker::after(0),
            sent,
            control_frames: 0,
            period_start: Instant::now(),
            flooded,
        }
    }

    /// Returns true if the client has sent too many HTTP/2 frames without a request.
    fn is_flood(&mut self) -> bool {
        if self.control_frames <= IDLE_FRAMES_MAX {
            return false;
        }
        // Too many frames are no flood if they took longer than `PERIOD`. A new period begins.
        if self.period_start.elapsed() > PERIOD {
            (self.control_frames, self.period_start) = (0, Instant::now());
            return false;
        }
        true
    }

    /// Records bytes that were sent to the client. A frame of a response resets `control_frames`.
    fn wrote(&mut self, bytes: &[u8]) {
        self.written.over(bytes, |header| {
            let frame = Http2FrameHeader::from_bytes(header);
            if frame.has_content() {
                self.control_frames = 0;
            }
            if frame.kind == DATA {
                self.sent.wrote(frame.payload);
            }
            (frame.payload, true)
        });
    }
}

impl<I> Drop for ThrottledStream<I> {
    fn drop(&mut self) {
        if let Some(turn) = &self.turn {
            // The held-back requests are dropped too, so they need not wait any more.
            turn.abort();
        }
    }
}

impl<I: AsyncRead + Unpin> AsyncRead for ThrottledStream<I> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = &mut *self;
        if let Some(turn) = &mut this.turn {
            drop(ready!(Pin::new(turn).poll(context)));
            // The number of requests that were passed to the HTTP library starts at one, because
            // the library already has the header of the first held-back request.
            (this.turn, this.requests_passed) = (None, 1);
        }
        let before = buffer.filled().len();
        let polled = Pin::new(&mut this.io).poll_read(context, buffer);
        if polled.is_pending() {
            this.requests_passed = 0;
        }
        let rest = this.read.over(&buffer.filled()[before..], |header| {
            let frame = Http2FrameHeader::from_bytes(header);
            this.control_frames = if frame.has_content() {
                this.control_frames.saturating_sub(1)
            } else {
                this.control_frames + 1
            };
            if frame.kind == HEADERS {
                this.requests_passed += 1;
            }
            let has_room = this.requests_passed <= this.requests_per_turn;
            (frame.payload, has_room)
        });
        if this.requests_passed > this.requests_per_turn {
            // The connection has used up its turn. Take the bytes after the last frame header back
            // from the HTTP library's buffer, and keep them for the next turn.
            this.io.unread(rest);
            let end = buffer.filled().len() - rest.len();
            buffer.set_filled(end);
            this.io.read_ahead(context, RECORD_BYTES_MAX);
            // A separate task waits in the queue of connections with many requests. The HTTP
            // library may stop polling a connection whose client reads no responses. If such a
            // connection reached the head of the queue, it would block all others.
            this.turn = Some(tokio::spawn(turn(&REQUESTS, Some(this.from))));
        }
        if self.is_flood() {
            self.flooded.store(true, Ordering::Relaxed);
            let flood = format!("{IDLE_FRAMES_MAX} frames without a request");
            return Poll::Ready(Err(io::Error::other(flood)));
        }
        polled
    }
}

impl<I: AsyncWrite + Unpin> AsyncWrite for ThrottledStream<I> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let polled = Pin::new(&mut self.io).poll_write(context, bytes);
        if let Poll::Ready(Ok(count)) = polled {
            self.wrote(&bytes[..count]);
        }
        polled
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let polled = Pin::new(&mut self.io).poll_write_vectored(context, slices);
        if let Poll::Ready(Ok(mut count)) = polled {
            for slice in slices {
                let part = count.min(slice.len());
                self.wrote(&slice[..part]);
                count -= part;
            }
        }
        polled
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::poll;
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        task::yield_now,
    };

    use super::*;

    const PREFACE: &[u8] = b"PRI";

    fn frame(kind: u8, payload: &[u8]) -> Vec<u8> {
        let length = u32::try_from(payload.len()).expect("short").to_be_bytes();
        let header = [length[1], length[2], length[3], kind, 0, 0, 0, 0, 1];
        [&header[..], payload].concat()
    }

    /// Reads everything that a simulated client sends on a connection, and writes `answer` after
    /// each read. Returns the number of bytes read and the error, if any.
    async fn read(sent: Vec<u8>, answer: &[u8]) -> (usize, Option<String>) {
        let mut io = ThrottledStream::new(
            only(sent),
            here(),
            PREFACE.len(),
            8,
            Arc::default(),
            Arc::default(),
        );
        let (mut total, mut buffer) = (0, [0; 1_000]);
        loop {
            match io.read(&mut buffer).await {
                Ok(0) => return (total, None),
                Ok(count) => total += count,
                Err(error) => return (total, Some(error.to_string())),
            }
            io.write_all(answer).await.expect("written");
        }
    }

    fn here() -> SourceAddress {
        SourceAddress::from_ip(std::net::Ipv4Addr::LOCALHOST.into())
    }

    /// Creates a connection that returns these bytes and discards everything that is written.
    fn only(sent: Vec<u8>) -> PeekedConnection<impl AsyncRead + AsyncWrite + Unpin> {
        PeekedConnection {
            read: Vec::new(),
            io: tokio::io::join(io::Cursor::new(sent), tokio::io::sink()),
        }
    }

    #[tokio::test]
    async fn a_flood_of_pings_is_stopped_unless_there_are_responses() {
        let ping = frame(6, &[0; 8]);
        let flood = [PREFACE, &ping.repeat(20_000)].concat();
        let (total, stopped) = read(flood.clone(), b"").await;
        assert!(stopped.is_some_and(|error| error.contains("100 frames")));
        assert!(total < 200 * ping.len(), "{total}");
        // A ping frame from the server does not count as a response.
        assert!(read(flood.clone(), &ping).await.1.is_some());
        let answered = read(flood.clone(), &frame(DATA, b"an answer")).await;
        assert_eq!(answered, (flood.len(), None));
    }

    #[tokio::test]
    async fn a_connection_with_many_requests_alternates_with_others() {
        let request = frame(HEADERS, &[6; 100]);
        let sent = [PREFACE, &request.repeat(1_000)].concat();
        for (requests_per_turn, turns) in [(8, 1_000 / 8 - 1), (usize::MAX, 0)] {
            let mut io = ThrottledStream::new(
                only(sent.clone()),
                here(),
                PREFACE.len(),
                requests_per_turn,
                Arc::default(),
                Arc::default(),
            );
            let (mut given, mut waited, mut buffer) = (Vec::<u8>::new(), 0, [0; 1_000]);
            while given.len() < sent.len() {
                let polled = poll!(pin!(io.read(&mut buffer)));
                assert!(io.io.read.len() < 2 * RECORD_BYTES_MAX, "too much is held");
                if let Poll::Ready(read) = polled {
                    given.extend(&buffer[..read.expect("read")]);
                    continue;
                }
                if given.len() / request.len() > waited * requests_per_turn {
                    waited += 1;
                    assert_eq!(given.len() / request.len(), waited * requests_per_turn);
                }
                yield_now().await;
            }
            assert_eq!((given == sent, waited), (true, turns));
        }
    }

    #[tokio::test]
    async fn requests_of_any_length_are_no_flood() {
        let sizes = [0, 1, 9, 1_000, 16_384];
        let data = sizes.map(|size| frame(DATA, &vec![6; size]));
        let sent = [
            PREFACE,
            &frame(HEADERS, b"")[..],
            &data.concat().repeat(2_000),
        ]
        .concat();
        assert_eq!(read(sent.clone(), b"").await, (sent.len(), None));
        let nothing = [PREFACE, &data[0].repeat(20_000)].concat();
        assert!(read(nothing, b"").await.1.is_some());
    }
}
