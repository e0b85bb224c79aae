//! Converts an error response of the JSON API into a failure.

use std::collections::BTreeMap;

use http::StatusCode;
use quorid_api::{Code, Reason, Rejected};
use serde::Deserialize;

use super::CommandFailure;

/// The body of an error response (RFC 9457).
#[derive(Default, Deserialize)]
#[serde(default)]
struct Problem {
    detail: Option<String>,
    reason: String,
    outcome_unknown: bool,
    metadata: BTreeMap<String, String>,
}

impl CommandFailure {
    /// A failure for an HTTP response with an error status. A proxy may have sent any body.
    pub(crate) fn from_response(status: StatusCode, body: &[u8]) -> Self {
        let problem: Problem = serde_json::from_slice(body).unwrap_or_default();
        let code = match status.as_u16() {
            401 => Code::Unauthenticated,
            403 => Code::PermissionDenied,
            404 => Code::NotFound,
            409 | 412 => Code::FailedPrecondition,
            429 | 507 => Code::ResourceExhausted,
            502..=504 => Code::Unavailable,
            _ if status.is_client_error() => Code::InvalidArgument,
            _ => Code::Unknown,
        };
        let rejected = Rejected {
            code,
            reason: Reason::from(problem.reason.as_str()),
            message: problem
                .detail
                .unwrap_or_else(|| format!("the server responded with {status}")),
            metadata: problem.metadata,
        };
        let failure = Self::from(rejected);
        if problem.outcome_unknown {
            failure.with_unknown_outcome()
        } else {
            failure
        }
    }
}
