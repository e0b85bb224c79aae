//! Mapping from the server's errors to HTTP status codes and the SCIM error code `scimType` (RFC
//! 7644, 3.12).

use std::time::Duration;

use axum::response::{IntoResponse, Response};
use http::{HeaderValue, StatusCode, header};
use quorid_directory::{Rejection, RejectionClass as Class};
use quorid_frontend::http_status;
use quorid_passwords::PasswordHashingError;
use quorid_runtime::access::AccessDenied;
use quorid_service::{ServerUnavailable, ServiceError};
use serde_json::json;
use tonic::Code;

use super::with_body;

/// Value of the `Retry-After` header if the server is overloaded or the Raft cluster has no leader.
const RETRY_AFTER_DEFAULT: Duration = Duration::from_secs(1);

/// Maximum length of a SCIM error message in characters. The message can quote the request, which
/// may be long.
const DETAIL_CHARS_MAX: usize = 1_000;

/// Error response to a SCIM request.
#[derive(Debug)]
pub(super) struct ScimError {
    pub(super) status: StatusCode,
    /// SCIM error code, the value of `scimType`.
    pub(super) kind: Option<&'static str>,
    pub(super) detail: String,
    retry_after: Option<Duration>,
    /// HTTP methods that the requested URL supports, for the `Allow` header.
    allow: Option<String>,
}

impl ScimError {
    pub(super) fn new(status: StatusCode, detail: impl Into<String>) -> Self {
        let detail = detail.into();
        Self {
            status,
            kind: None,
            detail: detail.chars().take(DETAIL_CHARS_MAX).collect(),
            retry_after: None,
            allow: None,
        }
    }

    /// Creates an error with HTTP status 400 and the SCIM error code `kind`.
    fn invalid(kind: &'static str, detail: String) -> Self {
        Self {
            kind: Some(kind),
            ..Self::new(StatusCode::BAD_REQUEST, detail)
        }
    }

    pub(super) fn invalid_filter(detail: String) -> Self {
        Self::invalid("invalidFilter", detail)
    }

    pub(super) fn invalid_path(detail: String) -> Self {
        Self::invalid("invalidPath", detail)
    }

    pub(super) fn invalid_syntax(detail: impl Into<String>) -> Self {
        Self::invalid("invalidSyntax", detail.into())
    }

    pub(super) fn invalid_value(detail: impl Into<String>) -> Self {
        Self::invalid("invalidValue", detail.into())
    }

    pub(super) fn invalid_cursor(detail: impl Into<String>) -> Self {
        Self::invalid("invalidCursor", detail.into())
    }

    /// Creates the error for an attribute that cannot be changed or removed.
    pub(super) fn mutability(detail: String) -> Self {
        Self::invalid("mutability", detail)
    }

    /// Creates the error for a PATCH operation whose path selects no existing value.
    pub(super) fn no_target(detail: String) -> Self {
        Self::invalid("noTarget", detail)
    }

    /// Creates the error for a SCIM search whose result exceeds a limit of the server.
    pub(super) fn too_many(detail: String) -> Self {
        Self::invalid("tooMany", detail)
    }

    pub(super) fn not_found(what: &str) -> Self {
        Self::new(StatusCode::NOT_FOUND, format!("there is no {what}"))
    }

    /// Creates the error for a SCIM resource that has another version than the client expects.
    pub(super) fn version_mismatch() -> Self {
        let why = "the resource was changed in the meantime: read it again";
        Self::new(StatusCode::PRECONDITION_FAILED, why)
    }

    pub(super) fn wrong_method(allow: String) -> Self {
        let why = format!("this endpoint only accepts {allow}");
        Self {
            allow: Some(allow),
            ..Self::new(StatusCode::METHOD_NOT_ALLOWED, why)
        }
    }

    fn retry_later(status: StatusCode, wait: Duration, detail: impl Into<String>) -> Self {
        Self {
            retry_after: Some(wait),
            ..Self::new(status, detail)
        }
    }

    pub(super) fn too_many_requests() -> Self {
        let why = "too many requests from your address are still being processed";
        Self::retry_later(StatusCode::TOO_MANY_REQUESTS, RETRY_AFTER_DEFAULT, why)
    }

    pub(super) fn timed_out(deadline: Duration) -> Self {
        let why = format!(
            "no response within {} s; the change may still be applied, so check the resource \
             before you retry",
            deadline.as_secs()
        );
        Self::new(StatusCode::GATEWAY_TIMEOUT, why)
    }
}

/// Returns the gRPC code under which metrics and traces record an HTTP status.
pub(super) fn code(status: StatusCode) -> Code {
    match status {
        StatusCode::CONFLICT => Code::AlreadyExists,
        StatusCode::PRECONDITION_FAILED => Code::Aborted,
        StatusCode::INSUFFICIENT_STORAGE => Code::ResourceExhausted,
        StatusCode::NOT_IMPLEMENTED | StatusCode::METHOD_NOT_ALLOWED => Code::Unimplemented,
        status => http_status::code(status),
    }
}

impl IntoResponse for ScimError {
    fn into_response(self) -> Response {
        let mut error = json!({
            "schemas": ["urn:ietf:params:scim:api:messages:2.0:Error"],
            "status": self.status.as_str(),
            "detail": self.detail,
        });
        if let Some(kind) = self.kind {
            error["scimType"] = kind.into();
        }
        let mut response = with_body(self.status, error.to_string().into());
        let headers = response.headers_mut();
        if self.status == StatusCode::UNAUTHORIZED {
            for scheme in [
                "Bearer realm=\"quorid\"",
                "Basic realm=\"quorid\", charset=\"UTF-8\"",
            ] {
                headers.append(header::WWW_AUTHENTICATE, HeaderValue::from_static(scheme));
            }
        }
        if let Some(Ok(allow)) = self.allow.map(HeaderValue::try_from) {
            headers.insert(header::ALLOW, allow);
        }
        if let Some(wait) = self.retry_after {
            headers.insert(header::RETRY_AFTER, wait.as_secs().max(1).into());
        }
        response
    }
}

impl From<ServiceError> for ScimError {
    fn from(error: ServiceError) -> Self {
        let detail = error.to_string();
        match &error {
            ServiceError::Rejected { rejection, .. } => rejected(rejection, detail),
            ServiceError::Denied(denied) => {
                let status = match denied {
                    AccessDenied::AdminNeeded { .. }
                    | AccessDenied::HiddenAttribute { .. }
                    | AccessDenied::BarePassword
                    | AccessDenied::OwnDeletion
                    | AccessDenied::PasswordNeeded => StatusCode::FORBIDDEN,
                    AccessDenied::LoginNeeded
                    | AccessDenied::WrongPassword
                    | AccessDenied::PasswordExpired
                    | AccessDenied::PasswordChanged
                    | AccessDenied::SecondFactorNeeded
                    | AccessDenied::PasswordOnlyToken
                    | AccessDenied::MalformedLogin
                    | AccessDenied::WrongToken
                    | AccessDenied::CertificateRevoked => StatusCode::UNAUTHORIZED,
                };
                Self::new(status, detail)
            }
            ServiceError::TooManyFailures { wait } => {
                Self::retry_later(StatusCode::TOO_MANY_REQUESTS, *wait, detail)
            }
            ServiceError::Overloaded(overload) => Self::retry_later(
                StatusCode::SERVICE_UNAVAILABLE,
                overload.retry_after,
                detail,
            ),
            ServiceError::Password(PasswordHashingError::Weak(_)) => Self::invalid_value(detail),
            ServiceError::Unavailable(ServerUnavailable::OutcomeUnknown) => {
                Self::new(StatusCode::GATEWAY_TIMEOUT, detail)
            }
            ServiceError::Password(PasswordHashingError::Busy { .. })
            | ServiceError::TooManyWatchers { .. }
            | ServiceError::Unavailable(_)
            | ServiceError::SourceUnavailable => {
                Self::retry_later(StatusCode::SERVICE_UNAVAILABLE, RETRY_AFTER_DEFAULT, detail)
            }
            ServiceError::InsufficientStorage { .. } => {
                Self::new(StatusCode::INSUFFICIENT_STORAGE, detail)
            }
            ServiceError::Membership(_)
            | ServiceError::ChangesGone { .. }
            | ServiceError::SecretMissing
            | ServiceError::AlreadyCreated { .. }
            | ServiceError::KeysPending
            | ServiceError::NoChange { .. } => Self::new(StatusCode::BAD_REQUEST, detail),
            ServiceError::Password(PasswordHashingError::Fault(_)) | ServiceError::Fault(_) => {
                Self::new(StatusCode::INTERNAL_SERVER_ERROR, detail)
            }
        }
    }
}

fn rejected(rejection: &Rejection, detail: String) -> ScimError {
    // The request is valid, and works once the feature level is raised.
    if let Rejection::FeatureLevel { .. } = rejection {
        return ScimError::new(StatusCode::NOT_IMPLEMENTED, detail);
    }
    match rejection.class() {
        Class::Duplicate => ScimError {
            kind: Some("uniqueness"),
            ..ScimError::new(StatusCode::CONFLICT, detail)
        },
        Class::Schema | Class::Constraint => ScimError::invalid_value(detail),
        Class::Unauthenticated => ScimError::new(StatusCode::UNAUTHORIZED, detail),
        Class::Forbidden => ScimError::new(StatusCode::FORBIDDEN, detail),
        Class::NotFound => ScimError::new(StatusCode::NOT_FOUND, detail),
        Class::Conflict => ScimError::version_mismatch(),
        Class::Busy => {
            ScimError::retry_later(StatusCode::SERVICE_UNAVAILABLE, RETRY_AFTER_DEFAULT, detail)
        }
        Class::Precondition => ScimError::new(StatusCode::BAD_REQUEST, detail),
    }
}
