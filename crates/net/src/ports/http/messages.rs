//! Limits the memory for gRPC messages that are still being received.
//!
//! The gRPC library allocates memory for a whole message when it has read the message's length.
//! Without a limit, unauthenticated clients could start thousands of long messages without
//! completing them, and exhaust the server's memory.

use std::{
    pin::Pin,
    task::{Context, Poll, ready},
};

use axum::{
    Error,
    body::{Body, Bytes, HttpBody},
};
use http_body::Frame;

use super::frame_boundaries::FrameBoundaryTracker;
use crate::{
    ports::{ClientRequestPermit, Remote},
    tls::Holder,
};

/// Size of the header of a gRPC message, in bytes: one byte for compression, four for the length.
const HEADER_BYTES: usize = 5;
/// Maximum size of gRPC messages that are not counted while they arrive, in bytes. Most messages
/// are much shorter.
const SHORT_BYTES_MAX: usize = 8 * 1024;

impl Remote {
    /// Wraps the body of a request from a client without a certificate. Reading the body fails with
    /// `refusal` if too many long messages from the same address are incomplete.
    pub fn messages(&self, body: Body, refusal: fn() -> Error) -> Body {
        match self.holder {
            Holder::Other => Body::new(LimitedBody {
                body,
                remote: self.clone(),
                refusal,
                frames: FrameBoundaryTracker::after(0),
                permit: None,
            }),
            Holder::Server(_) | Holder::Admin(_) => body,
        }
    }
}

struct LimitedBody {
    body: Body,
    remote: Remote,
    refusal: fn() -> Error,
    frames: FrameBoundaryTracker<HEADER_BYTES>,
    /// Permit for the long gRPC message that this request is still sending, if there is one.
    permit: Option<ClientRequestPermit>,
}

impl LimitedBody {
    /// Returns true if a long gRPC message is still incomplete after these bytes.
    fn has_incomplete_long_message(&mut self, bytes: &[u8]) -> bool {
        let mut last_length = None;
        self.frames.over(bytes, |[_, length @ ..]| {
            let length = u32::from_be_bytes(length) as usize;
            last_length = Some(length);
            (length, true)
        });
        // Without a new header, the bytes continue the previous message, which has a permit if it
        // is long.
        let is_long = match last_length {
            Some(length) => length > SHORT_BYTES_MAX,
            None => self.permit.is_some(),
        };
        is_long && self.frames.rest() > 0
    }
}

impl HttpBody for LimitedBody {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        let polled = ready!(Pin::new(&mut self.body).poll_frame(context));
        if let Some(Ok(frame)) = &polled
            && let Some(bytes) = frame.data_ref()
        {
            if !self.has_incomplete_long_message(bytes) {
                self.permit = None;
            } else if self.permit.is_none() {
                self.permit = self.remote.begin_message();
                if self.permit.is_none() {
                    return Poll::Ready(Some(Err((self.refusal)())));
                }
            }
        }
        Poll::Ready(polled)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }
}

#[cfg(test)]
mod tests {
    use std::{convert::Infallible, sync::Arc};

    use futures_util::{StreamExt as _, stream};
    use http_body_util::BodyExt as _;
    use quorid_runtime::revoked::RevocationList;

    use super::*;
    use crate::ports::load::{ActiveClientAddressCount, SourceLoad};

    fn stranger() -> Remote {
        Remote {
            port: "client",
            address: "192.0.2.1:5".parse().expect("an address"),
            holder: Holder::Other,
            certificate: None,
            revoked: RevocationList::default(),
            unread: Arc::default(),
            load: Arc::new(SourceLoad::new(&ActiveClientAddressCount::default(), 16)),
            flooded: Arc::default(),
        }
    }

    /// Creates the start of a gRPC message: the header with the full `length`, then the first
    /// `sent` bytes.
    fn begun(length: u32, sent: usize) -> Bytes {
        [&[0][..], &length.to_be_bytes(), &vec![0; sent]]
            .concat()
            .into()
    }

    #[tokio::test]
    async fn the_number_of_incomplete_long_messages_is_limited() {
        let remote = stranger();
        let sends = |parts: Vec<Bytes>| {
            let parts = stream::iter(parts.into_iter().map(Ok::<_, Infallible>));
            // The request body stays open after its last chunk, and sends no more data.
            let body = Body::from_stream(parts.chain(stream::pending()));
            remote.messages(body, || Error::new("too many"))
        };
        // This chunk has the end of a long gRPC message and the start of a short one.
        let rest = [Bytes::from(vec![0; 59_000]), begun(100, 0)].concat();
        let parts = || vec![begun(60_000, 1_000), rest.clone().into()];
        let mut all: Vec<_> = (0..64).map(|_| sends(parts())).collect();
        for one in &mut all {
            assert!(one.frame().await.expect("it goes on").is_ok());
        }
        let refused = sends(parts()).frame().await.expect("it goes on");
        assert_eq!(refused.expect_err("refused").to_string(), "too many");
        // The limit does not count short gRPC messages, or long ones that arrive in one piece.
        for other in [begun(8_000, 10), begun(10_000, 10_000)] {
            assert!(
                sends(vec![other])
                    .frame()
                    .await
                    .expect("it goes on")
                    .is_ok()
            );
        }
        assert!(all[0].frame().await.expect("it goes on").is_ok());
        assert!(sends(parts()).frame().await.expect("it goes on").is_ok());
    }
}
