//! The JSON API: translates each request into a call of the same method that gRPC uses.
//!
//! Routes, bodies and the OpenAPI document all follow from the options in `json.proto`.
//!
//! **Invariant:** every call needs valid credentials, even where gRPC needs none, because this API
//! is on the public URL. They are checked before the body is read.
//!
//! **Invariant:** no web page can make a call. Cookies are ignored, and requests from pages are
//! denied, because browsers present an admin's certificate without asking.

mod forward;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod openapi;
mod problem;
mod request;
mod routes;
mod warnings;

use std::{sync::Arc, time::Duration};

use axum::{
    Router,
    body::{Body, Bytes, to_bytes},
    extract::{Request, State},
    response::{IntoResponse as _, Response},
    routing::{any, get},
};
use http::{HeaderMap, HeaderValue, StatusCode, header, request::Parts};
use quorid_admin::{
    call::{Call, REVISION_HEADER},
    forward::call_anywhere,
    json::writer::{self, Message},
    status,
};
use quorid_frontend::{
    Frontend, caller_of,
    envelope::{EnvelopeError, RequestEnvelope},
    http_status,
};
use quorid_net::ports::{Remote, hold_until_sent};
use quorid_runtime::traces;
use quorid_service::{IfNotLeader, Interface, ReadConsistency};
use tokio::time::Instant;
use tonic::{Code, Status};

use self::routes::{Reply, Route};
pub use self::{
    forward::serve_forwarded_calls, openapi::DOCUMENT as OPENAPI, problem::Problem,
    routes::list as routes,
};
use crate::limits;

/// Path below which the API is served.
pub const PATH: &str = "/api/v1";

const JSON: &str = "application/json";
/// If a body takes longer to arrive, its client is authenticated again. Otherwise a client could
/// open requests before a revocation, and complete them afterwards.
const LOGIN_AGE_MAX: Duration = Duration::from_millis(250);

/// Creates the router of the JSON API.
pub fn router(frontend: &Arc<Frontend>) -> Router {
    let document = async || ([(header::CONTENT_TYPE, JSON)], OPENAPI.as_str());
    let document = get(document).fallback(async || Problem::no_route(&["GET"]));
    Router::new()
        .route(&format!("{PATH}/openapi.json"), document)
        .route(PATH, any(handle))
        .route(&format!("{PATH}/"), any(handle))
        .route(&format!("{PATH}/{{*rest}}"), any(handle))
        .with_state(Arc::clone(frontend))
}

async fn handle(State(frontend): State<Arc<Frontend>>, request: Request) -> Response {
    let (parts, body) = request.into_parts();
    let mut response = match routes::find(&parts.method, parts.uri.path()) {
        Ok(route) => call_in_envelope(&frontend, route, &parts, body).await,
        Err(problem) => problem.into_response(),
    };
    let headers = response.headers_mut();
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(
        header::X_CONTENT_TYPE_OPTIONS,
        HeaderValue::from_static("nosniff"),
    );
    response
}

async fn call_in_envelope(
    frontend: &Arc<Frontend>,
    route: &Route,
    parts: &Parts,
    body: Body,
) -> Response {
    let remote = parts.extensions.get::<Remote>();
    let remote = remote.expect("every port notes the remote end of its connections");
    let method = frontend.metrics.method(&route.grpc_path);
    let deadline = limits::deadline_max(&route.grpc_path);
    let envelope = RequestEnvelope {
        frontend,
        method,
        parent: traces::parent(&parts.headers),
        remote: Some(remote),
        deadline,
    };
    let respond = async {
        let respond = async {
            let response = call(frontend, route, parts, body).await;
            response.unwrap_or_else(|problem| problem.of_route(route).into_response())
        };
        if method.is_list() {
            remote
                .large_response(&frontend.large_responses, respond)
                .await
        } else {
            respond.await
        }
    };
    let error_response = |why| {
        let status = match why {
            EnvelopeError::TooManyRequests => status::too_many_requests(),
            EnvelopeError::Overloaded(refusal) => status::to_status(refusal.into()),
            EnvelopeError::TimedOut => status::deadline_exceeded(deadline),
        };
        Problem::from(status).of_route(route).into_response()
    };
    let code = |response: &Response| http_status::code(response.status());
    let (response, permit) = envelope.run(respond, error_response, code).await;
    response.map(|body| hold_until_sent(body, permit))
}

async fn call(
    frontend: &Arc<Frontend>,
    route: &Route,
    parts: &Parts,
    body: Body,
) -> Result<Response, Problem> {
    if is_from_web_page(&parts.headers) {
        return Err(Problem::from_web_page());
    }
    let mut caller = caller_of(&parts.headers, &parts.extensions, Interface::Api)?;
    caller.if_not_leader = IfNotLeader::Forward;
    let permissions = frontend.service.permissions();
    let mut caller = permissions.require_login(caller).await?;
    let authenticated_at = Instant::now();

    let permit = limits::admit_transfer(frontend, &route.grpc_path, &caller).await?;
    let body = if permit.is_some() {
        limits::require_progress(body)
    } else {
        body
    };
    let message_bytes_max = limits::message_bytes_max(&route.grpc_path);
    let body = read_body(
        &parts.headers,
        body,
        route.body_bytes_max(message_bytes_max),
    )
    .await?;
    if authenticated_at.elapsed() > LOGIN_AGE_MAX {
        caller = permissions.require_login(caller.after_request()).await?;
    }
    let request = request::encode(route, parts, &body)?;
    drop(body);
    if request.message.len() > message_bytes_max {
        return Err(Problem::too_large(message_bytes_max));
    }
    caller.dry_run = request.dry_run && route.dry_run.is_none();

    let call = Call::new(frontend, &caller);
    // Many methods take either kind of account, and do not know the path.
    if let Some((kind, account)) = &request.account {
        let is_subresource = route.segments.len() > 2;
        if route.is_write() {
            call.check_account_kind(*kind, account, ReadConsistency::Linearizable)
                .await?;
        } else if is_subresource {
            // The request may ask for a stale read, which must work without a quorum.
            call.check_account_kind(*kind, account, ReadConsistency::Stale)
                .await?;
        }
    }
    let answer = call_anywhere(call, &route.grpc_path, route.call, request.message.into()).await?;
    let mut response = respond(route, &answer.value, request.dry_run);
    let revision = HeaderValue::from(answer.revision.0);
    response.headers_mut().insert(REVISION_HEADER, revision);
    Ok(response)
}

/// Whether a page has caused the request. A URL that a user types has `Sec-Fetch-Site: none`.
fn is_from_web_page(headers: &HeaderMap) -> bool {
    let site = headers.get("sec-fetch-site");
    headers.contains_key(header::ORIGIN) || site.is_some_and(|site| site != "none")
}

async fn read_body(headers: &HeaderMap, body: Body, bytes_max: usize) -> Result<Bytes, Problem> {
    let length = headers.get(header::CONTENT_LENGTH);
    let length = length.and_then(|value| value.to_str().ok()?.parse::<usize>().ok());
    if length.is_some_and(|length| length > bytes_max) {
        return Err(Problem::too_large(bytes_max));
    }
    let read = to_bytes(body, bytes_max).await;
    read.map_err(|error| match Status::try_from_error(Box::new(error)) {
        Ok(too_slow) if too_slow.code() == Code::InvalidArgument => too_slow.into(),
        // If the connection has broken instead, nobody reads the response.
        Ok(_) | Err(_) => Problem::too_large(bytes_max),
    })
}

fn respond(route: &Route, encoded: &Bytes, is_dry_run: bool) -> Response {
    let message = Message::decode(encoded);
    let status = if route.creates && !is_dry_run {
        StatusCode::CREATED
    } else {
        StatusCode::OK
    };
    match &route.reply {
        Reply::Empty => StatusCode::NO_CONTENT.into_response(),
        Reply::Json { object, field } => {
            let message = match field {
                Some(number) => Message::decode(message.bytes(*number)),
                None => message,
            };
            let has_failed = object
                .failure()
                .is_some_and(|field| message.has(field.number));
            let status = if has_failed {
                StatusCode::CONFLICT
            } else {
                status
            };
            let body = writer::to_json(object, &message);
            let mut response = (status, [(header::CONTENT_TYPE, JSON)], body).into_response();
            let etag = object.field("etag").map(|field| message.text(field.number));
            if let Some(etag) = etag.filter(|etag| !etag.is_empty() && !is_dry_run)
                && let Ok(value) = HeaderValue::try_from(format!("\"{etag}\""))
            {
                response.headers_mut().insert(header::ETAG, value);
            }
            response
        }
        Reply::Map(field) => {
            let body = writer::field_to_json(field, &message);
            (status, [(header::CONTENT_TYPE, JSON)], body).into_response()
        }
        Reply::File {
            content,
            content_type,
            warnings,
        } => {
            let warnings = warnings::to_headers(message.texts(*warnings));
            let headers = [
                (header::CONTENT_TYPE, message.text(*content_type)),
                (header::CONTENT_DISPOSITION, "attachment"),
            ];
            let body = encoded.slice_ref(message.bytes(*content));
            (status, warnings, headers, body).into_response()
        }
    }
}
