//! Middleware for gRPC calls: time limits, metrics, traces and the header with the revision of the
//! directory. It also converts decoding errors of the gRPC library.

use std::{sync::Arc, time::Duration};

use axum::{
    extract::{Request, State},
    middleware::Next,
    response::Response,
};
use http::{HeaderMap, HeaderValue};
use quorid_api::IF_NOT_LEADER_HEADER;
use quorid_frontend::{
    Frontend, caller_of,
    envelope::{EnvelopeError, RequestEnvelope},
};
use quorid_net::ports::{Remote, hold_until_sent};
use quorid_runtime::traces;
use quorid_service::Interface;
use tonic::{Code, Status};

use crate::{addresses, limits::deadline_max};

use quorid_admin::{call::REVISION_HEADER, status};

/// Runs a gRPC call in a [`RequestEnvelope`], and adds the revision header to its response.
pub(super) async fn wrap(
    State(frontend): State<Arc<Frontend>>,
    mut request: Request,
    next: Next,
) -> Response {
    let method = frontend.metrics.method(request.uri().path());
    let remote = request.extensions().get::<Remote>().cloned();
    let deadline = deadline(request.headers(), deadline_max(request.uri().path()));
    let envelope = RequestEnvelope {
        frontend: &frontend,
        method,
        parent: traces::parent(request.headers()),
        remote: remote.as_ref(),
        // For a gRPC stream, the time limit applies until its first response.
        deadline,
    };
    // Limit what a remote client can make the server hold in memory: incomplete request messages,
    // large list responses, and open streams.
    let call_within_limits = async {
        let Some(remote) = &remote else {
            return next.run(request).await;
        };
        let large_responses = &frontend.large_responses;
        let refusal = || axum::Error::new(status::too_many_requests());
        request = request.map(|body| remote.messages(body, refusal));
        if method.is_list() {
            return remote
                .large_response(large_responses, next.run(request))
                .await;
        }
        if !method.is_stream() {
            return next.run(request).await;
        }
        match remote.begin_stream(method.is_watch()) {
            Ok(slot) => {
                let response = next.run(request).await;
                response.map(|body| remote.answer_in_stream(body, slot))
            }
            Err(max) => status::too_many_streams(max).into_http(),
        }
    };
    // Report a message that tonic cannot decode as the client's error.
    let call = async {
        let response = call_within_limits.await;
        let malformed =
            error_status(&response).and_then(|status| status::malformed_message(&status));
        malformed.map_or(response, Status::into_http)
    };
    let error_response = |why| match why {
        EnvelopeError::TooManyRequests => status::too_many_requests().into_http(),
        EnvelopeError::Overloaded(refusal) => status::to_status(refusal.into()).into_http(),
        EnvelopeError::TimedOut => status::deadline_exceeded(deadline).into_http(),
    };
    let code =
        |response: &Response| error_status(response).map_or(Code::Ok, |status| status.code());
    let (mut response, permit) = envelope.run(call, error_response, code).await;
    if !response.headers().contains_key(REVISION_HEADER) {
        let revision = frontend.service.revision();
        response
            .headers_mut()
            .insert(REVISION_HEADER, HeaderValue::from(revision.0));
    }
    // A list or a stream has a slot of its own (see above). Any other call counts towards its
    // client's concurrent requests until the response has been sent.
    if method.is_list() || method.is_stream() {
        response
    } else {
        response.map(|body| hold_until_sent(body, permit))
    }
}

/// Denies a call that has no valid credentials, even if its method needs none. Hides the servers'
/// addresses from callers who cannot list the servers.
pub(super) async fn require_login(
    State(frontend): State<Arc<Frontend>>,
    mut request: Request,
    next: Next,
) -> Response {
    let caller = caller_of(request.headers(), request.extensions(), Interface::Api);
    let result = match caller {
        Ok(caller) => frontend.service.permissions().require_login(caller).await,
        Err(error) => Err(error),
    };
    let sees_addresses = match result {
        Ok(caller) => frontend
            .service
            .permissions()
            .may_read_configuration(&caller),
        Err(error) => return status::to_status(error).into_http(),
    };
    if !sees_addresses {
        request.extensions_mut().insert(addresses::Hidden);
        // A follower must forward the call, because `NOT_LEADER` has the leader's address.
        request.headers_mut().remove(IF_NOT_LEADER_HEADER);
    }
    next.run(request).await
}

/// Returns the error of a gRPC call that failed before its first response message.
fn error_status(response: &Response) -> Option<Status> {
    Status::from_header_map(response.headers()).filter(|status| status.code() != Code::Ok)
}

/// Parses the `grpc-timeout` header: up to eight digits and a unit. Returns `max` if the header is
/// missing or invalid, or has a longer time.
pub(super) fn deadline(headers: &HeaderMap, max: Duration) -> Duration {
    let parse = || {
        let text = headers.get("grpc-timeout")?.to_str().ok()?;
        let unit = text.chars().last()?;
        let digits = &text[..text.len() - unit.len_utf8()];
        if digits.is_empty() || digits.len() > 8 || !digits.bytes().all(|b| b.is_ascii_digit()) {
            return None;
        }
        let number: u64 = digits.parse().ok()?;
        match unit {
            'H' => Some(Duration::from_secs(number * 3600)),
            'M' => Some(Duration::from_secs(number * 60)),
            'S' => Some(Duration::from_secs(number)),
            'm' => Some(Duration::from_millis(number)),
            'u' => Some(Duration::from_micros(number)),
            'n' => Some(Duration::from_nanos(number)),
            _ => None,
        }
    };
    parse().map_or(max, |requested| requested.min(max))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::DEADLINE_MAX;

    #[test]
    fn deadlines_are_read_and_bounded() {
        let table = [
            ("100m", Duration::from_millis(100)),
            ("5S", Duration::from_secs(5)),
            ("99999999n", Duration::from_nanos(99_999_999)),
            ("7u", Duration::from_micros(7)),
            ("1M", DEADLINE_MAX),
            ("8H", DEADLINE_MAX),
            ("", DEADLINE_MAX),
            ("m", DEADLINE_MAX),
            ("5", DEADLINE_MAX),
            ("-5S", DEADLINE_MAX),
            ("123456789m", DEADLINE_MAX),
        ];
        for (text, expected) in table {
            let mut headers = HeaderMap::new();
            headers.insert("grpc-timeout", HeaderValue::from_static(text));
            assert_eq!(deadline(&headers, DEADLINE_MAX), expected, "{text}");
        }
        assert_eq!(deadline(&HeaderMap::new(), DEADLINE_MAX), DEADLINE_MAX);
    }
}
