//! SCIM 2.0 interface (RFC 7643, 7644, 9865), with which identity providers such as Entra ID and
//! Okta provision users and groups.
//!
//! SCIM resources are computed from accounts and groups when they are read, and a SCIM change
//! becomes the same edits as in all other interfaces. So the same rules and permissions apply, and
//! every server of the cluster answers.
//!
//! This crate is internal: its public items may change in any version.

mod about;
mod active;
mod attribute_paths;
mod body;
mod change;
mod condition;
mod draft;
mod entry;
mod errors;
mod filter;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod members;
mod query;
mod resource;
mod search;
mod selection;

use std::{sync::Arc, time::Duration};

use axum::{
    Router,
    body::{Body, to_bytes},
    extract::{Request, State},
    response::{IntoResponse as _, Response},
    routing::any,
};
use http::{HeaderMap, HeaderValue, Method, StatusCode, header, request::Parts};
use percent_encoding::percent_decode_str;
use quorid_directory::{DirectoryObject, ObjectId};
use quorid_frontend::{
    Frontend,
    envelope::{EnvelopeError, RequestEnvelope},
    metrics,
    route_table::{HttpRouteError, HttpRouteTable},
};
use quorid_net::ports::{Remote, hold_until_sent};
use quorid_runtime::traces;
use quorid_service::{Caller, Fault, Interface, ReadConsistency, Reader, ServiceError};
use serde::Serialize;
use serde_json::{Map, Value as Json};

use self::{
    attribute_paths::ScimResourceType,
    body::ScimBodyWriter,
    change::{UpdateBody, find_resource},
    errors::{ScimError, code},
    query::ScimSearchParameters,
    resource::{ScimResourceBuilder, has_etag},
    search::search,
};

/// URL path of the SCIM service on the client port.
pub const PATH: &str = "/scim/v2";
/// Media type of SCIM requests and responses.
const SCIM_JSON: &str = "application/scim+json";
/// Maximum time for a response to a SCIM request.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum body size in bytes of a SCIM request from an unauthenticated client.
const UNAUTHENTICATED_BYTES_MAX: usize = 64 * 1024;
/// Maximum body size in bytes of a SCIM request. A group with about 10,000 members fits.
const BODY_BYTES_MAX: usize = 1024 * 1024;

/// Creates the HTTP routes of the SCIM service.
pub fn router(frontend: &Arc<Frontend>) -> Router {
    Router::new()
        .route(PATH, any(handle))
        .route(&format!("{PATH}/{{*rest}}"), any(handle))
        .with_state(Arc::clone(frontend))
}

/// SCIM endpoint: the operation that the server runs for an HTTP method and path.
#[derive(Debug, Clone, Copy)]
enum ScimEndpoint {
    /// Description of the SCIM service, which clients can read without a login.
    About(ScimDiscoveryDocument),
    Resource(ScimResourceType, ScimResourceOperation),
}

/// Operation on SCIM resources, such as users.
#[derive(Debug, Clone, Copy)]
enum ScimResourceOperation {
    Search,
    /// SCIM search whose parameters are in the request body.
    SearchPosted,
    Create,
    Get,
    Replace,
    Patch,
    Delete,
}

/// Document that describes the SCIM service (RFC 7644, section 4).
#[derive(Debug, Clone, Copy)]
enum ScimDiscoveryDocument {
    Config,
    Types,
    Schemas,
}

/// SCIM endpoints by HTTP method and path. The paths are relative to `/scim/v2`.
const ROUTES: HttpRouteTable<ScimEndpoint> = {
    use ScimDiscoveryDocument::{Config, Schemas, Types};
    use ScimEndpoint::{About, Resource};
    use ScimResourceOperation::{Create, Delete, Get, Patch, Replace, Search, SearchPosted};
    use ScimResourceType::{Group, User};

    HttpRouteTable(&[
        ("ServiceProviderConfig", &[("GET", About(Config))]),
        ("ResourceTypes", &[("GET", About(Types))]),
        ("ResourceTypes/{id}", &[("GET", About(Types))]),
        ("Schemas", &[("GET", About(Schemas))]),
        ("Schemas/{id}", &[("GET", About(Schemas))]),
        (
            "Users",
            &[
                ("GET", Resource(User, Search)),
                ("POST", Resource(User, Create)),
            ],
        ),
        ("Users/.search", &[("POST", Resource(User, SearchPosted))]),
        (
            "Users/{id}",
            &[
                ("GET", Resource(User, Get)),
                ("PUT", Resource(User, Replace)),
                ("PATCH", Resource(User, Patch)),
                ("DELETE", Resource(User, Delete)),
            ],
        ),
        (
            "Groups",
            &[
                ("GET", Resource(Group, Search)),
                ("POST", Resource(Group, Create)),
            ],
        ),
        ("Groups/.search", &[("POST", Resource(Group, SearchPosted))]),
        (
            "Groups/{id}",
            &[
                ("GET", Resource(Group, Get)),
                ("PUT", Resource(Group, Replace)),
                ("PATCH", Resource(Group, Patch)),
                ("DELETE", Resource(Group, Delete)),
            ],
        ),
    ])
};

/// HTTP methods and paths of all SCIM endpoints.
pub fn routes() -> Vec<(&'static str, String)> {
    ROUTES.list(PATH)
}

/// SCIM request with information about its client.
struct ScimRequest {
    frontend: Arc<Frontend>,
    remote: Remote,
    caller: Caller,
    headers: HeaderMap,
    parameters: ScimSearchParameters,
    /// URL of the SCIM service as the client reaches it. The URLs of resources begin with this URL.
    base: String,
}

/// Handles a SCIM request: applies the time limit and the connection's limits, and records metrics
/// and a trace.
async fn handle(State(frontend): State<Arc<Frontend>>, request: Request) -> Response {
    let segments = segments(&request);
    let remote = request.extensions().get::<Remote>().cloned();
    let envelope = RequestEnvelope {
        frontend: &frontend,
        method: metrics::MethodLabel::named(request_name(request.method(), &segments)),
        parent: traces::parent(request.headers()),
        remote: remote.as_ref(),
        deadline: RESPONSE_TIMEOUT,
    };
    let respond = async {
        let result = dispatch(&frontend, remote.as_ref(), &segments, request).await;
        result.unwrap_or_else(ScimError::into_response)
    };
    let on_envelope_error = |why| match why {
        EnvelopeError::TooManyRequests => ScimError::too_many_requests().into_response(),
        EnvelopeError::Overloaded(refusal) => {
            ScimError::from(ServiceError::from(refusal)).into_response()
        }
        EnvelopeError::TimedOut => ScimError::timed_out(RESPONSE_TIMEOUT).into_response(),
    };
    let outcome_code = |response: &Response| code(response.status());
    let (response, permit) = envelope.run(respond, on_envelope_error, outcome_code).await;
    // The request counts toward the client's limit until its body has been sent.
    response.map(|body| hold_until_sent(body, permit))
}

/// Segments of a SCIM request's path after `/scim/v2`, percent-decoded.
fn segments(request: &Request) -> Vec<String> {
    let path = request.uri().path();
    let path = path.strip_prefix(PATH).unwrap_or_default();
    let segments = path.split('/').filter(|segment| !segment.is_empty());
    segments
        .map(|segment| percent_decode_str(segment).decode_utf8_lossy().into_owned())
        .collect()
}

/// Name of a SCIM request's type in metrics and traces.
fn request_name(method: &Method, segments: &[String]) -> &'static str {
    let last = segments.last().map(String::as_str);
    let is_resource = ScimResourceType::ALL.iter().any(|resource_type| {
        let first = segments.first();
        first.is_some_and(|first| first == resource_type.endpoint())
    });
    match (method, segments.len()) {
        _ if !is_resource => "scim/about",
        (&Method::GET | &Method::HEAD, 1) => "scim/search",
        (&Method::POST, _) if last == Some(SEARCH) => "scim/search",
        (&Method::GET | &Method::HEAD, _) => "scim/get",
        (&Method::POST, _) => "scim/create",
        (&Method::PUT, _) => "scim/replace",
        (&Method::PATCH, _) => "scim/patch",
        (&Method::DELETE, _) => "scim/delete",
        _ => "scim/other",
    }
}

/// Maximum length in bytes of a `Host` header that the server copies into SCIM responses.
const HOST_BYTES_MAX: usize = 260;

/// Last path segment of SCIM searches by POST.
const SEARCH: &str = ".search";

/// Finds the endpoint of a request and runs its operation. `segments` is the path after `/scim/v2`.
async fn dispatch(
    frontend: &Arc<Frontend>,
    remote: Option<&Remote>,
    segments: &[String],
    request: Request,
) -> Result<Response, ScimError> {
    let segments: Vec<_> = segments.iter().map(String::as_str).collect();
    let (parts, body) = request.into_parts();
    let base = base_url(frontend, &parts);
    let parameters = ScimSearchParameters::from_query(parts.uri.query().unwrap_or_default());
    // The router removes the body from the response to HEAD.
    let method = match parts.method {
        Method::HEAD => "GET",
        ref method => method.as_str(),
    };
    // `id` is the path segment that matches `{id}`, or empty if the route has none.
    let (route, id) = ROUTES
        .find(method, &segments)
        .map_err(|why| no_route(why, &segments))?;
    let (resource_type, action) = match route {
        // A client must not take the whole list for the result of its filter (RFC 7644, 4).
        ScimEndpoint::About(_) if parameters.get("filter").is_some() => {
            let why = "schemas and resource types cannot be filtered: request the full list, or a single \
                 item by its id";
            return Err(ScimError::new(StatusCode::FORBIDDEN, why));
        }
        ScimEndpoint::About(what) => return about(frontend, what, id, &base),
        ScimEndpoint::Resource(resource_type, action) => (resource_type, action),
    };
    let remote = remote.ok_or_else(|| {
        ServiceError::from(Fault::new(
            "reading a request",
            "its connection details are missing",
        ))
    })?;
    let request = ScimRequest {
        caller: quorid_frontend::caller_of(&parts.headers, &parts.extensions, Interface::Scim)?,
        frontend: Arc::clone(frontend),
        remote: remote.clone(),
        headers: parts.headers,
        parameters,
        base,
    };
    // A path segment that is not a valid id belongs to no SCIM resource.
    let missing =
        || ScimError::not_found(&format!("{} {id:?}", resource_type.name().to_lowercase()));
    let object_id = || id.parse::<ObjectId>().map_err(|_| missing());
    match action {
        ScimResourceOperation::Search => request.search(resource_type, &request.parameters).await,
        ScimResourceOperation::SearchPosted => {
            let search = ScimSearchParameters::from_body(&request.body(body).await?);
            request.search(resource_type, &search).await
        }
        ScimResourceOperation::Create => {
            let resource = request.body(body).await?;
            let request = request.begin_change().await?;
            request.create(resource_type, resource).await
        }
        ScimResourceOperation::Get => request.get(resource_type, object_id()?).await,
        ScimResourceOperation::Delete => {
            let request = request.begin_change().await?;
            request.delete(resource_type, object_id()?).await
        }
        ScimResourceOperation::Replace | ScimResourceOperation::Patch => {
            let id = object_id()?;
            let body = request.body(body).await?;
            let change = if matches!(action, ScimResourceOperation::Patch) {
                UpdateBody::operations(body)?
            } else {
                UpdateBody::Whole(body)
            };
            let request = request.begin_change().await?;
            request.change(resource_type, id, &change).await
        }
    }
}

/// URL of the SCIM service as the client reaches it. Only its path if the request names no usable
/// host.
fn base_url(frontend: &Frontend, parts: &Parts) -> String {
    if let Some(url) = frontend.test_server_url() {
        return format!("{url}{PATH}");
    }
    let host = parts.headers.get(header::HOST);
    let host = host.and_then(|host| host.to_str().ok());
    let host = host.or(parts.uri.authority().map(|authority| authority.as_str()));
    // The host from the request is part of the URL of every SCIM resource and member, so a long
    // host would enlarge the response.
    let host = host.filter(|host| host.len() <= HOST_BYTES_MAX);
    host.map_or(PATH.to_owned(), |host| format!("https://{host}{PATH}"))
}

fn no_route(why: HttpRouteError, segments: &[&str]) -> ScimError {
    match why {
        HttpRouteError::Method(allowed) => ScimError::wrong_method(allowed),
        HttpRouteError::Path if matches!(segments, [] | ["Bulk" | "Me" | SEARCH]) => {
            let why = "this server does not support Bulk, Me or searches across all resource types; use Users and \
                Groups";
            ScimError::new(StatusCode::NOT_IMPLEMENTED, why)
        }
        HttpRouteError::Path => ScimError::not_found("such endpoint"),
    }
}

/// Creates the SCIM responses that need no login: service provider configuration, resource types
/// and schemas. An empty `id` asks for the whole list, any other for one resource type or schema.
fn about(
    frontend: &Frontend,
    what: ScimDiscoveryDocument,
    id: &str,
    base: &str,
) -> Result<Response, ScimError> {
    let all = match what {
        ScimDiscoveryDocument::Config => return Ok(json(&about::config(base))),
        ScimDiscoveryDocument::Types => about::types(base),
        ScimDiscoveryDocument::Schemas => {
            about::schemas(&frontend.service.objects().schema(), base)
        }
    };
    if id.is_empty() {
        return Ok(json(&about::list(&all)));
    }
    let one = all.iter().find(|resource| resource["id"] == *id);
    let one = one.ok_or_else(|| ScimError::not_found("such endpoint"))?;
    Ok(json(one))
}

impl ScimRequest {
    /// Authenticates the client of a SCIM write request once, for all steps of the request.
    async fn begin_change(self) -> Result<Self, ScimError> {
        let service = &self.frontend.service;
        let caller = service.authenticator().begin_change(&self.caller).await?;
        Ok(Self { caller, ..self })
    }

    /// Returns a reader for the part of the directory that the client may see.
    async fn reading(&self, consistency: ReadConsistency) -> Result<Reader, ScimError> {
        let service = &self.frontend.service;
        Ok(service.objects().reader(&self.caller, consistency).await?)
    }

    /// Name under which this SCIM client's external ids and its deactivations of users are stored:
    /// the name of the admin or the account, or else `scim`.
    fn client(&self, reader: &Reader) -> Result<String, ScimError> {
        if let Some(admin) = &self.caller.admin {
            return Ok(admin.as_str().to_owned());
        }
        Ok(reader.own_username()?.unwrap_or_else(|| "scim".to_owned()))
    }

    async fn search(
        &self,
        resource_type: ScimResourceType,
        parameters: &ScimSearchParameters,
    ) -> Result<Response, ScimError> {
        let reader = self.reading(ReadConsistency::Leased).await?;
        let builder = ScimResourceBuilder {
            reader: &reader,
            resource_type,
            base: &self.base,
            client: &self.client(&reader)?,
            selection: &parameters.selection(resource_type),
        };
        // The SCIM search awaits this memory reservation only after it has checked its parameters,
        // and only if it will hold many ids.
        let reservation = self.remote.reserve_response(&self.frontend.large_responses);
        let found = search(&builder, parameters, reservation).await?;
        let page = async { Ok(with_body(StatusCode::OK, found.into_body(&builder).await?)) };
        Ok(self.long_response(page).await)
    }

    async fn get(
        &self,
        resource_type: ScimResourceType,
        id: ObjectId,
    ) -> Result<Response, ScimError> {
        let reader = self.reading(ReadConsistency::Leased).await?;
        let object = find_resource(&reader, resource_type, id)?;
        let mut response = self
            .respond(StatusCode::OK, resource_type, &reader, &object)
            .await?;
        let text = |value: &HeaderValue| value.to_str().unwrap_or_default().to_owned();
        if let Some(if_none_match) = self.headers.get(header::IF_NONE_MATCH)
            && let Some(etag) = response.headers().get(header::ETAG)
            && has_etag(&text(if_none_match), &text(etag))
        {
            *response.status_mut() = StatusCode::NOT_MODIFIED;
            *response.body_mut() = Body::empty();
        }
        Ok(response)
    }

    /// Creates the HTTP response with a SCIM resource.
    async fn respond(
        &self,
        status: StatusCode,
        resource_type: ScimResourceType,
        reader: &Reader,
        object: &DirectoryObject,
    ) -> Result<Response, ScimError> {
        let build_response = async {
            let builder = ScimResourceBuilder {
                reader,
                resource_type,
                base: &self.base,
                client: &self.client(reader)?,
                selection: &self.parameters.selection(resource_type),
            };
            let resource = builder.resource(object)?;
            let mut body = ScimBodyWriter::new(reader, &self.base);
            body.push_resource(&resource);
            let mut response = with_body(status, body.finish().await?);
            let headers = response.headers_mut();
            let mut set_header = |name, text: &str| {
                // The URL of the resource contains the client's `Host` header, which may have
                // characters that are invalid in a response header.
                if let Ok(value) = HeaderValue::from_str(text) {
                    headers.insert(name, value);
                }
            };
            set_header(header::ETAG, &resource.etag);
            set_header(header::LOCATION, &resource.location);
            Ok(response)
        };
        match resource_type {
            ScimResourceType::User => build_response.await,
            // A SCIM response with a group first waits for a memory reservation, because its member
            // list can be very long.
            ScimResourceType::Group => Ok(self.long_response(build_response).await),
        }
    }

    /// Runs a SCIM request whose response may be long. The request first waits for its share of
    /// memory.
    async fn long_response(
        &self,
        build_response: impl Future<Output = Result<Response, ScimError>>,
    ) -> Response {
        let build_response = async {
            build_response
                .await
                .unwrap_or_else(ScimError::into_response)
        };
        let limit = &self.frontend.large_responses;
        self.remote.large_response(limit, build_response).await
    }

    /// Reads the JSON object in the body of a SCIM request.
    async fn body(&self, body: Body) -> Result<Map<String, Json>, ScimError> {
        check_media_type(&self.headers)?;
        // A large body first waits for a memory reservation. It uses the same limit as large
        // responses.
        let (max, _reservation) = if self.allows_large_body().await? {
            let reservation = self
                .remote
                .reserve_response(&self.frontend.large_responses)
                .await;
            (BODY_BYTES_MAX, Some(reservation))
        } else {
            (UNAUTHENTICATED_BYTES_MAX, None)
        };
        let bytes = to_bytes(body, max).await.map_err(|_| {
            let why =
                format!("the body is incomplete, or longer than {max} bytes: split the request");
            ScimError::new(StatusCode::PAYLOAD_TOO_LARGE, why)
        })?;
        serde_json::from_slice(&bytes).map_err(|error| {
            let why = format!("the body is not a JSON object: {error}");
            ScimError::invalid_syntax(why)
        })
    }

    /// Whether the body gets the larger size limit: it may need it, and the client is
    /// authenticated. A body of unknown length may need it.
    async fn allows_large_body(&self) -> Result<bool, ScimError> {
        let length = self.headers.get(header::CONTENT_LENGTH);
        let length = length.and_then(|value| value.to_str().ok()?.parse().ok());
        if length.is_some_and(|length: usize| length <= UNAUTHENTICATED_BYTES_MAX) {
            return Ok(false);
        }
        // Clients without read access get an authentication error instead of an error about the
        // size of the request body.
        self.reading(ReadConsistency::Leased).await?;
        // An admin is authenticated by a certificate, and needs no login.
        if self.caller.admin.is_some() {
            return Ok(true);
        }
        let authenticator = self.frontend.service.authenticator();
        let login = authenticator.log_in(&self.caller, ReadConsistency::Leased);
        Ok(login.await.is_ok())
    }
}

/// Fails unless the request's body is declared as JSON. This prevents cross-site requests: another
/// web page can make a browser send forms or text with an admin's certificate, but not JSON.
fn check_media_type(headers: &HeaderMap) -> Result<(), ScimError> {
    let media_type = headers.get(header::CONTENT_TYPE);
    let media_type = media_type
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default();
    let media_type = media_type.split(';').next().unwrap_or_default().trim();
    if ![SCIM_JSON, "application/json"]
        .iter()
        .any(|known| known.eq_ignore_ascii_case(media_type))
    {
        let why = format!("the Content-Type header must be {SCIM_JSON}");
        return Err(ScimError::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, why));
    }
    Ok(())
}

fn json(value: &impl Serialize) -> Response {
    with_body(StatusCode::OK, Body::from(body::to_json(value)))
}

fn with_body(status: StatusCode, json: Body) -> Response {
    let mut response = Response::new(json);
    *response.status_mut() = status;
    let media_type = HeaderValue::from_static(SCIM_JSON);
    response
        .headers_mut()
        .insert(header::CONTENT_TYPE, media_type);
    response
}

/// Creates the HTTP response to a successful SCIM request that returns no content.
fn empty() -> Response {
    StatusCode::NO_CONTENT.into_response()
}
