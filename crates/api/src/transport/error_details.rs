//! Removes malformed error details from HTTP responses before `tonic` decodes them.

use std::{
    pin::Pin,
    task::{Context, Poll},
};

use base64::{
    Engine as _, alphabet,
    engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig},
};
use http::{HeaderMap, Response};
use hyper::body::{Body, Frame, SizeHint};

const DETAILS: &str = "grpc-status-details-bin";

/// Base64 with or without padding, because `tonic` accepts both.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// Removes error details that are not valid base64 from the headers and trailers of a response,
/// because `tonic` panics on them. The error itself remains. Upstream:
/// <https://github.com/grpc/grpc-rust/pull/2618>.
pub(crate) fn without_malformed_details<B>(
    answer: Response<B>,
) -> Response<TrailerSanitizingResponseBody<B>> {
    let mut answer = answer.map(TrailerSanitizingResponseBody);
    drop_unreadable(answer.headers_mut());
    answer
}

fn drop_unreadable(headers: &mut HeaderMap) {
    let readable = |details: &http::HeaderValue| BASE64.decode(details).is_ok();
    if !headers.get_all(DETAILS).iter().all(readable) {
        headers.remove(DETAILS);
    }
}

/// HTTP response body that removes malformed error details from the trailers.
pub(crate) struct TrailerSanitizingResponseBody<B>(B);

impl<B: Body + Unpin> Body for TrailerSanitizingResponseBody<B> {
    type Data = B::Data;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<B::Data>, B::Error>>> {
        let mut frame = Pin::new(&mut self.0).poll_frame(cx);
        if let Poll::Ready(Some(Ok(frame))) = &mut frame
            && let Some(trailers) = frame.trailers_mut()
        {
            drop_unreadable(trailers);
        }
        frame
    }

    fn is_end_stream(&self) -> bool {
        self.0.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.0.size_hint()
    }
}
