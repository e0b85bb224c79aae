//! The meaning of a gRPC error for a client of the JSON API.

use http::StatusCode;
use quorid_api::Reason;
use quorid_frontend::http_status::from_code;
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

/// Returns the HTTP status for an error.
#[must_use]
#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "the code decides for most reasons"
)]
pub fn http_status(status: &Status) -> StatusCode {
    match reason(status) {
        Reason::InvalidSetting => StatusCode::BAD_REQUEST,
        // The caller is logged in, and 401 would make it discard a valid token.
        Reason::PasswordNeeded => StatusCode::FORBIDDEN,
        Reason::ChangesGone => StatusCode::GONE,
        // RFC 9110 knows no malformed etags, only those that do not match.
        Reason::EtagMismatch | Reason::InvalidEtag => StatusCode::PRECONDITION_FAILED,
        // Not 409, which scripts commonly take to mean that the object already exists.
        Reason::RequestReused => StatusCode::UNPROCESSABLE_ENTITY,
        Reason::InsufficientStorage => StatusCode::INSUFFICIENT_STORAGE,
        _ => from_code(status.code()),
    }
}

/// Whether a write that failed with this error may have been applied, or may still be.
#[must_use]
pub fn is_outcome_unknown(status: &Status) -> bool {
    let was_interrupted = matches!(
        status.code(),
        Code::Unavailable
            | Code::DeadlineExceeded
            | Code::Cancelled
            | Code::Internal
            | Code::Unknown
            | Code::DataLoss
    );
    let was_never_proposed = matches!(
        reason(status),
        Reason::NotLeader
            | Reason::NoQuorum
            | Reason::Behind
            | Reason::SourceUnavailable
            | Reason::SecretMissing
    );
    was_interrupted && !was_never_proposed
}

fn reason(status: &Status) -> Reason {
    let info = status.get_details_error_info();
    info.map_or(Reason::Unstated, |info| info.reason.as_str().into())
}
