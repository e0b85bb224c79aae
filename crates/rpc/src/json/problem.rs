//! Errors as `application/problem+json` (RFC 9457).

use std::collections::BTreeMap;

use axum::response::{IntoResponse, Response};
use http::{HeaderName, HeaderValue, StatusCode, header};
use quorid_admin::{
    json::{Invalid, shape::standard_name},
    status,
};
use quorid_api::Reason;
use quorid_service::ServiceError;
use serde_json::json;
use tonic::Status;
use tonic_types::StatusExt as _;

use super::{PATH, routes::Route};

pub(super) const CONTENT_TYPE: &str = "application/problem+json";

/// Maximum length of a field's name in an error. An unknown name comes from the client.
const FIELD_CHARS_MAX: usize = 100;

/// The response to a request that has failed.
#[derive(Debug)]
pub struct Problem(Box<Details>);

#[derive(Debug, Default)]
struct Details {
    status: StatusCode,
    reason: String,
    detail: String,
    /// Path of the field that is wrong, such as `attributes.manager`.
    field: Option<String>,
    /// Whether `detail` is to be read after the field's name.
    continues_field: bool,
    outcome_unknown: bool,
    metadata: BTreeMap<String, String>,
    header: Option<(HeaderName, HeaderValue)>,
}

impl Problem {
    fn new(status: StatusCode, reason: &Reason, detail: String) -> Self {
        Self(Box::new(Details {
            status,
            reason: reason.as_str().to_owned(),
            detail,
            ..Details::default()
        }))
    }

    pub(super) fn invalid(field: &str, why: &str) -> Self {
        Self::bad_request(why.to_owned()).within(field)
    }

    fn bad_request(why: String) -> Self {
        let mut problem = Self::new(StatusCode::BAD_REQUEST, &Reason::InvalidMessage, why);
        problem.0.continues_field = true;
        problem
    }

    /// Puts a key in front of the path of the wrong field.
    fn within(mut self, key: &str) -> Self {
        let key: String = key.chars().take(FIELD_CHARS_MAX).collect();
        self.0.field = Some(match self.0.field {
            Some(inner) => format!("{key}.{inner}"),
            None => key,
        });
        self
    }

    pub(super) fn too_large(bytes_max: usize) -> Self {
        let why = format!("the request is larger than {bytes_max} bytes; send less at once");
        Self::new(StatusCode::PAYLOAD_TOO_LARGE, &Reason::InvalidMessage, why).within("body")
    }

    pub(super) fn wrong_media_type(why: &str) -> Self {
        let status = StatusCode::UNSUPPORTED_MEDIA_TYPE;
        Self::new(status, &Reason::InvalidMessage, why.to_owned()).within("Content-Type")
    }

    pub(super) fn from_web_page() -> Self {
        let why = "web pages cannot call this API".to_owned();
        Self::new(StatusCode::FORBIDDEN, &Reason::NotPermitted, why)
    }

    /// No route matches. `allowed` has the methods of the path, if it exists.
    pub(super) fn no_route(allowed: &[&str]) -> Self {
        if allowed.is_empty() {
            let why = format!("the API has no such path; {PATH}/openapi.json lists them all");
            return Self::new(StatusCode::NOT_FOUND, &Reason::InvalidMessage, why);
        }
        let allowed = allowed.join(", ");
        let why = format!("this path supports only {allowed}");
        let mut problem = Self::new(StatusCode::METHOD_NOT_ALLOWED, &Reason::InvalidMessage, why);
        let allowed = HeaderValue::try_from(allowed).expect("methods are ASCII");
        problem.0.header = Some((header::ALLOW, allowed));
        problem
    }

    /// Only a write can have an unknown outcome.
    pub(super) fn of_route(mut self, route: &Route) -> Self {
        self.0.outcome_unknown &= route.is_write();
        self
    }
}

impl From<Status> for Problem {
    fn from(error: Status) -> Self {
        let info = error.get_details_error_info();
        let (reason, metadata) = info
            .map(|info| (info.reason, info.metadata))
            .unwrap_or_default();
        let metadata = metadata.into_iter();
        let mut metadata: BTreeMap<_, _> = metadata
            .filter(|(key, _)| !key.starts_with("cli_"))
            .map(|(key, value)| (standard_name(&key), value))
            .collect();
        let status = status::http_status(&error);
        let retry_delay = error
            .get_details_retry_info()
            .and_then(|info| info.retry_delay);
        let header = if status == StatusCode::UNAUTHORIZED {
            // `Basic` would make a browser ask for a password, and send it from then on.
            Some((header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer")))
        } else {
            retry_delay.map(|delay| (header::RETRY_AFTER, (delay.as_secs() + 1).into()))
        };
        Self(Box::new(Details {
            status,
            reason,
            detail: error.message().to_owned(),
            field: metadata
                .remove("field")
                .or_else(|| metadata.get("setting").cloned()),
            continues_field: false,
            outcome_unknown: status::is_outcome_unknown(&error),
            metadata,
            header,
        }))
    }
}

impl From<Invalid> for Problem {
    fn from(error: Invalid) -> Self {
        let keys = error.path.iter();
        keys.rfold(Self::bad_request(error.why), |problem, key| {
            problem.within(key)
        })
    }
}

impl From<ServiceError> for Problem {
    fn from(error: ServiceError) -> Self {
        status::to_status(error).into()
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let problem = *self.0;
        let detail = match &problem.field {
            Some(field) if problem.continues_field => format!("{field}: {}", problem.detail),
            Some(_) | None => problem.detail,
        };
        let body = json!({
            "title": problem.status.canonical_reason(),
            "status": problem.status.as_u16(),
            "detail": detail,
            "reason": problem.reason,
            "field": problem.field,
            "outcome_unknown": problem.outcome_unknown,
            "metadata": problem.metadata,
        });
        let content_type = [(header::CONTENT_TYPE, CONTENT_TYPE)];
        let mut response = (problem.status, content_type, format!("{body}\n")).into_response();
        response.headers_mut().extend(problem.header);
        response
    }
}
