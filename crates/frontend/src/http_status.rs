//! HTTP statuses in metrics and traces.

use http::StatusCode;
use tonic::Code;

/// Returns the gRPC status code that corresponds to an HTTP status. Metrics and traces use gRPC
/// codes for all interfaces. An interface may map individual statuses differently, to keep the
/// metric labels of earlier releases.
#[must_use]
pub fn code(status: StatusCode) -> Code {
    match status {
        StatusCode::UNAUTHORIZED => Code::Unauthenticated,
        StatusCode::FORBIDDEN => Code::PermissionDenied,
        StatusCode::NOT_FOUND => Code::NotFound,
        StatusCode::TOO_MANY_REQUESTS => Code::ResourceExhausted,
        StatusCode::SERVICE_UNAVAILABLE => Code::Unavailable,
        StatusCode::GATEWAY_TIMEOUT => Code::DeadlineExceeded,
        status if status.is_client_error() => Code::InvalidArgument,
        status if status.is_server_error() => Code::Internal,
        _ => Code::Ok,
    }
}
