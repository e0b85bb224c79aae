//! Single sign-on: OpenID Connect, OAuth 2.0 and SAML endpoints, and the login page, on the client
//! port of every server.
//!
//! `quorid_oidc` parses requests. The service decides who has access to an app, and issues codes
//! and tokens. A login in progress is stored nowhere: its request and its code are encrypted text
//! that the browser carries, so any server can continue it.

mod admission;
mod apps;
mod authorize;
mod consent;
mod devices;
mod errors;
mod forward_auth;
mod keycloak;
mod login;
mod logout;
mod pages;
mod providers;
mod saml;
mod saml_logout;

use std::{
    borrow::Cow,
    fmt::Display,
    sync::{Arc, OnceLock},
    time::Duration,
};

use axum::{
    Router,
    body::{Body, to_bytes},
    extract::{Request, State},
    response::{IntoResponse as _, Response},
    routing::any,
};
use http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use percent_encoding::percent_decode_str;
use quorid_directory::DirectoryObject;
use quorid_frontend::{
    envelope::{EnvelopeError, RequestEnvelope},
    http_status, metrics,
    route_table::{HttpRouteError, HttpRouteTable},
};
use quorid_languages::Language;
use quorid_net::ports::{Remote, hold_until_sent};
use quorid_oidc::{PendingAuthorization, discovery, extend_discovery, key_set};
use quorid_runtime::traces;
use quorid_service::{
    Caller, CurrentIssuer, DirectoryService, Fault, Freshness, GrantError, Issuer, LoginFailure,
    ServiceError, SessionUser, SsoApp, SsoAvailability,
};
use serde_json::Value as Json;
use tokio::time::timeout;

use self::errors::for_app;
use crate::{Web, html::forms::FormValues, url::CONSOLE};

/// Time-out for a request to a single sign-on endpoint.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// Longest wait for this server to catch up with the leader before the public keys are sent.
const CATCH_UP_MAX: Duration = Duration::from_secs(1);
/// Maximum size in bytes of a form from a browser or an app.
const FORM_BYTES_MAX: usize = 64 * 1024;
/// `Cache-Control` value for the discovery document and the public keys. Caching is safe because a
/// new key is published two days before it signs tokens.
const CACHE_POLICY: &str = "public, max-age=3600";

/// Endpoint of single sign-on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SsoEndpoint {
    Discovery,
    Keys,
    Authorize,
    /// Endpoint that resumes an app's authorization request after the user has logged in.
    Resume,
    /// Form with which a user allows an app to read their data.
    Consent,
    /// Pushed authorization requests (RFC 9126).
    Push,
    Token,
    UserInfo,
    Introspect,
    Revoke,
    /// Hands out the client id of an app that allows registration.
    Register,
    LogOut,
    LogIn,
    /// Begins the login of a device without a browser.
    Device,
    /// Page on which a user allows the login of a device.
    DevicePage,
    /// Forward authentication: a reverse proxy asks whether a browser may access an application.
    ForwardAuth,
    /// Logo of the organisation on the login page.
    Logo,
    /// Icon of an app.
    Icon,
    /// Style sheet with the colour of the organisation.
    Color,
    /// Redirects the browser to an upstream identity provider.
    ProviderLogin,
    /// Redirect URI to which the identity provider returns the browser.
    ProviderCallback,
    SamlMetadata,
    SamlCertificate,
    /// SP-initiated SAML login.
    SamlLogin,
    /// IdP-initiated SAML login.
    SamlStart,
    SamlLogout,
    /// The iframe with which keycloak-js detects whether iframes get cookies.
    CookieCheck,
    /// The iframe with which keycloak-js monitors the session.
    SessionCheck,
    /// Keycloak's account page and profile API.
    KeycloakAccount,
}

/// Builds a route table from the methods, the path and the endpoint of each route.
macro_rules! routes {
    ($($($method:ident)|+ $path:literal => $endpoint:ident,)*) => {
        HttpRouteTable(&[$(
            ($path, &[$((stringify!($method), SsoEndpoint::$endpoint)),+]),
        )*])
    };
}

/// Single sign-on endpoints by URL path and HTTP method.
const ROUTES: HttpRouteTable<SsoEndpoint> = routes! {
    GET ".well-known/openid-configuration" => Discovery,
    GET ".well-known/oauth-authorization-server" => Discovery,
    GET "oauth2/jwks" => Keys,
    GET | POST "oauth2/authorize" => Authorize,
    GET "oauth2/resume" => Resume,
    POST "oauth2/consent" => Consent,
    POST "oauth2/par" => Push,
    POST "oauth2/token" => Token,
    GET | POST "oauth2/userinfo" => UserInfo,
    POST "oauth2/introspect" => Introspect,
    POST "oauth2/revoke" => Revoke,
    POST "oauth2/register" => Register,
    GET | POST "oauth2/logout" => LogOut,
    POST "oauth2/device" => Device,
    GET | POST "device" => DevicePage,
    GET "forward-auth" => ForwardAuth,
    GET | POST "login" => LogIn,
    GET "login/logo" => Logo,
    GET "login/icon" => Icon,
    GET "login/color.css" => Color,
    GET "login/provider/{name}" => ProviderLogin,
    GET | POST "login/callback/{name}" => ProviderCallback,
    GET "saml/metadata" => SamlMetadata,
    GET "saml/certificate" => SamlCertificate,
    GET | POST "saml/sso" => SamlLogin,
    GET "saml/start" => SamlStart,
    GET | POST "saml/slo" => SamlLogout,
    GET "realms/{realm}/protocol/openid-connect/3p-cookies/step1.html" => CookieCheck,
    GET "realms/{realm}/protocol/openid-connect/login-status-iframe.html" => SessionCheck,
    GET "realms/{realm}/account" => KeycloakAccount,
};

impl SsoEndpoint {
    /// Name of this single sign-on endpoint in metrics and traces.
    const fn name(self) -> &'static str {
        match self {
            Self::Discovery | Self::Keys | Self::SamlMetadata | Self::SamlCertificate => {
                "sso/discovery"
            }
            Self::Authorize | Self::Resume | Self::Consent | Self::SamlLogin | Self::SamlStart => {
                "sso/authorize"
            }
            Self::ProviderLogin | Self::ProviderCallback => "sso/provider",
            Self::Push => "sso/push",
            Self::Token => "sso/token",
            Self::UserInfo | Self::KeycloakAccount => "sso/userinfo",
            Self::Introspect => "sso/introspect",
            Self::Revoke => "sso/revoke",
            Self::Register => "sso/register",
            Self::LogOut | Self::SamlLogout => "sso/logout",
            Self::Device | Self::DevicePage => "sso/device",
            Self::ForwardAuth => "sso/forward_auth",
            Self::LogIn
            | Self::Logo
            | Self::Icon
            | Self::Color
            | Self::CookieCheck
            | Self::SessionCheck => "sso/login",
        }
    }

    /// How current the state must be for this endpoint. `Leased` reads are the cheapest, but may
    /// miss a session or a grant that was just created.
    const fn freshness(self) -> Freshness {
        match self {
            // These report success even if they find nothing to revoke.
            Self::Revoke | Self::LogOut | Self::SamlLogout => Freshness::Settled,
            // These act on the absence of a session or a grant.
            Self::ProviderCallback | Self::DevicePage | Self::SessionCheck => Freshness::Committed,
            Self::Discovery
            | Self::Keys
            | Self::Authorize
            | Self::Resume
            | Self::Consent
            | Self::Push
            | Self::Token
            | Self::UserInfo
            | Self::Introspect
            | Self::Register
            | Self::LogIn
            | Self::Device
            | Self::ForwardAuth
            | Self::Logo
            | Self::Icon
            | Self::Color
            | Self::ProviderLogin
            | Self::SamlMetadata
            | Self::SamlCertificate
            | Self::SamlLogin
            | Self::CookieCheck
            | Self::KeycloakAccount
            | Self::SamlStart => Freshness::Leased,
        }
    }

    /// Whether scripts of web pages on other hosts may call the endpoint, as apps in the browser
    /// do. These endpoints use no cookies.
    const fn allows_cors(self) -> bool {
        match self {
            Self::Discovery
            | Self::Keys
            | Self::Push
            | Self::Token
            | Self::UserInfo
            | Self::Revoke
            | Self::KeycloakAccount
            | Self::Register => true,
            Self::Authorize
            | Self::Resume
            | Self::Consent
            | Self::Introspect
            | Self::LogOut
            | Self::Device
            | Self::DevicePage
            | Self::ForwardAuth
            | Self::LogIn
            | Self::Logo
            | Self::Icon
            | Self::Color
            | Self::SamlMetadata
            | Self::SamlCertificate
            | Self::SamlLogin
            | Self::ProviderLogin
            | Self::ProviderCallback
            | Self::SamlLogout
            | Self::CookieCheck
            | Self::SessionCheck
            | Self::SamlStart => false,
        }
    }
}

/// Creates the HTTP routes of single sign-on.
pub(super) fn router(web: &Arc<Web>) -> Router {
    let paths = ROUTES.0.iter().map(|(path, _)| format!("/{path}"));
    let aliases = keycloak::ALIASES.map(|(alias, _)| format!("/realms/{{realm}}/{alias}"));
    let router = paths.chain(aliases).fold(Router::new(), |router, path| {
        router.route(&path, any(answer))
    });
    router.with_state(Arc::clone(web))
}

/// HTTP methods and paths of all endpoints of single sign-on.
pub(super) fn routes() -> Vec<(&'static str, String)> {
    ROUTES.list("")
}

pub(super) fn has_route(path: &str) -> bool {
    let segments: Vec<_> = path
        .strip_prefix('/')
        .unwrap_or_default()
        .split('/')
        .collect();
    ROUTES.find("GET", &segments) != Err(HttpRouteError::Path)
}

/// Request to an endpoint of single sign-on.
struct SsoHttpRequest {
    web: Arc<Web>,
    /// The issuer (the URL, keys and appearance of single sign-on) at the arrival of the request.
    /// It may be stale, so tokens are signed and verified with [`keys`](Self::keys) instead.
    sso: Arc<Issuer>,
    /// The result of [`barrier`](Self::barrier), once it has been awaited.
    current: OnceLock<(CurrentIssuer, Caller)>,
    caller: Caller,
    headers: HeaderMap,
    uri: http::Uri,
    method: Method,
    is_post: bool,
    /// The query string for GET, the body for POST. It is URL-encoded, except for a registration.
    parameters: Vec<u8>,
}

impl SsoHttpRequest {
    fn parameters(&self) -> impl Iterator<Item = (Cow<'_, str>, Cow<'_, str>)> {
        form_urlencoded::parse(&self.parameters)
    }

    fn parameter(&self, name: &str) -> String {
        let found = self.parameters().find(|(key, _)| key == name);
        found
            .map(|(_, value)| value.into_owned())
            .unwrap_or_default()
    }

    /// Returns the language of a page. `account` is that of the user who is logged in.
    fn language(&self, account: Option<&DirectoryObject>) -> Language {
        let parameters = FormValues::parse(&self.parameters);
        let ui_locales = match parameters.find("ui_locales") {
            Some(given) => given.to_owned(),
            None => self.web.ui_locales(&parameters),
        };
        self.web
            .choose_language(&ui_locales, account, &self.headers)
    }

    fn authorization(&self) -> Option<&str> {
        self.headers.get(header::AUTHORIZATION)?.to_str().ok()
    }

    fn service(&self) -> &DirectoryService {
        &self.web.service
    }

    fn now_ms(&self) -> u64 {
        self.service().time().0
    }

    /// Records a client's denied request.
    fn audit_denial(&self, action: &'static str, client_id: &str, reason: &dyn Display) {
        let audit = self.service().audit();
        audit.client_refused(&self.caller, action, client_id, reason);
    }

    /// Records that a user may not open an app.
    fn deny_login(&self, user: &SessionUser, app: &SsoApp, failure: LoginFailure, reason: &str) {
        let logins = self.service().logins();
        logins.app_denied(&self.caller, user, app, failure, reason);
    }

    /// Encrypts an authorization request for a URL or a form.
    fn seal(&self, pending: &PendingAuthorization) -> String {
        self.service().sso().seal_authorization(&self.sso, pending)
    }

    /// Waits for the read barrier, at most once per request: afterwards this server's state is as
    /// current as the endpoint requires. Returns the issuer at that point, and a caller whose later
    /// steps need no further barrier.
    async fn barrier(&self) -> Result<&(CurrentIssuer, Caller), ServiceError> {
        if let Some(current) = self.current.get() {
            return Ok(current);
        }
        let current = self.service().sso().current_issuer(&self.caller).await?;
        Ok(self.current.get_or_init(|| current))
    }

    /// Returns the issuer for signing and verifying, as of the read barrier.
    async fn keys(&self) -> Result<&CurrentIssuer, ServiceError> {
        Ok(&self.barrier().await?.0)
    }
}

/// Handles a request of single sign-on: applies the limits, and records metrics and a trace.
async fn answer(State(web): State<Arc<Web>>, request: Request) -> Response {
    let segments: Vec<_> = request.uri().path().trim_matches('/').split('/').collect();
    // Apps of a migrated Keycloak realm still use its paths, which are aliases of the endpoints.
    let realm = keycloak::realm(&segments)
        .map(|realm| percent_decode_str(realm).decode_utf8_lossy().into_owned());
    let segments = keycloak::resolve(&segments).unwrap_or(segments);
    let method = match *request.method() {
        Method::HEAD => Method::GET.as_str(),
        _ => request.method().as_str(),
    };
    let endpoint = match ROUTES.find(method, &segments) {
        Ok((endpoint, _)) => endpoint,
        Err(HttpRouteError::Method(allowed)) if request.method() == Method::OPTIONS => {
            let mut response = preflight(&allowed);
            if realm.is_some() {
                keycloak::allow_preflight(&mut response, request.headers());
            }
            return response;
        }
        Err(HttpRouteError::Method(allowed)) => {
            let text = format!("This endpoint supports only {allowed}.\n");
            let allow = [(header::ALLOW, allowed)];
            return (StatusCode::METHOD_NOT_ALLOWED, allow, text).into_response();
        }
        Err(HttpRouteError::Path) => return StatusCode::NOT_FOUND.into_response(),
    };
    let remote = request.extensions().get::<Remote>().cloned();
    let envelope = RequestEnvelope {
        frontend: &web,
        method: metrics::MethodLabel::named(endpoint.name()),
        parent: traces::parent(request.headers()),
        remote: remote.as_ref(),
        deadline: REQUEST_TIMEOUT,
    };
    let answer = Box::pin(respond(&web, remote.as_ref(), endpoint, realm, request));
    let code = |response: &Response| http_status::code(response.status());
    let (mut response, permit) = envelope.run(answer, envelope_error, code).await;
    add_common_headers(response.headers_mut(), endpoint);
    response.map(|body| hold_until_sent(body, permit))
}

/// Creates the response to a request that was rejected by a limit, or has timed out.
fn envelope_error(error: EnvelopeError) -> Response {
    match error {
        EnvelopeError::TooManyRequests => {
            let text = "Too many requests from your IP address are still being processed.\n";
            (StatusCode::TOO_MANY_REQUESTS, text).into_response()
        }
        EnvelopeError::Overloaded(refusal) => {
            let retry_after = [(header::RETRY_AFTER, refusal.retry_after.as_secs())];
            let text = "This server is overloaded. Try again in a moment.\n";
            (StatusCode::SERVICE_UNAVAILABLE, retry_after, text).into_response()
        }
        EnvelopeError::TimedOut => {
            (StatusCode::GATEWAY_TIMEOUT, "The request timed out.\n").into_response()
        }
    }
}

/// Adds the CORS, caching and `nosniff` headers. An origin or a cache policy that the endpoint has
/// set itself is kept.
fn add_common_headers(headers: &mut HeaderMap, endpoint: SsoEndpoint) {
    if endpoint.allows_cors() {
        let any_origin = HeaderValue::from_static("*");
        headers
            .entry(header::ACCESS_CONTROL_ALLOW_ORIGIN)
            .or_insert(any_origin);
        let exposed = HeaderValue::from_static("www-authenticate, retry-after");
        headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, exposed);
    }
    if !headers.contains_key(header::CACHE_CONTROL) {
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    }
    headers.insert(
        header::X_CONTENT_TYPE_OPTIONS,
        HeaderValue::from_static("nosniff"),
    );
}

/// Answers a CORS preflight request, allowing the HTTP methods in `allowed` from any origin.
fn preflight(allowed: &str) -> Response {
    let headers = [
        (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"),
        (header::ACCESS_CONTROL_ALLOW_METHODS, allowed),
        // The wildcard does not cover `authorization`.
        (
            header::ACCESS_CONTROL_ALLOW_HEADERS,
            "authorization, content-type, *",
        ),
        (header::ACCESS_CONTROL_MAX_AGE, "3600"),
    ];
    (StatusCode::NO_CONTENT, headers).into_response()
}

/// Reads a request, checks that single sign-on is available, and calls the endpoint's handler.
/// `realm` is the Keycloak realm in the path, if the request has used one of Keycloak's paths.
async fn respond(
    web: &Arc<Web>,
    remote: Option<&Remote>,
    endpoint: SsoEndpoint,
    realm: Option<String>,
    request: Request,
) -> Response {
    let (parts, body) = request.into_parts();
    let is_post = parts.method == Method::POST;
    let parameters = if is_post {
        match read_body(body).await {
            Ok(form) => form,
            Err(refused) => return refused,
        }
    } else {
        parts.uri.query().unwrap_or_default().as_bytes().to_vec()
    };
    let caller = match remote {
        Some(remote) => quorid_frontend::caller_without_certificate(remote),
        None => Err(Fault::new("reading a request", "its connection details are missing").into()),
    };
    // Every endpoint needs single sign-on to be set up, and its secret to be on this server.
    let availability = caller.and_then(|caller| Ok((caller, web.service.sso().availability()?)));
    let (caller, sso) = match availability {
        Ok((caller, SsoAvailability::Ready(sso))) => (caller, sso),
        // The console has a login page of its own, which works without single sign-on.
        Ok((_, SsoAvailability::Off)) if endpoint == SsoEndpoint::LogIn && web.console => {
            return pages::redirect(CONSOLE);
        }
        Ok((_, SsoAvailability::Off)) => {
            let text =
                "Single sign-on is not set up here. An admin can set it up with: quorid sso init\n";
            return (StatusCode::NOT_FOUND, text).into_response();
        }
        Ok((_, SsoAvailability::SecretMissing)) => {
            let text = "This server is still waiting for the single sign-on keys.\n";
            let retry_after = [(header::RETRY_AFTER, "1")];
            return (StatusCode::SERVICE_UNAVAILABLE, retry_after, text).into_response();
        }
        Err(error) => return pages::failed(&error, web, web.language(&parts.headers)),
    };
    if let Some(realm) = &realm {
        match web.service.sso().has_realm(realm) {
            Ok(true) => {}
            Ok(false) => {
                let text = "No realm with this name was migrated.\n";
                return (StatusCode::NOT_FOUND, text).into_response();
            }
            Err(fault) => return pages::failed(&fault.into(), web, web.language(&parts.headers)),
        }
    }
    let mut request = SsoHttpRequest {
        web: Arc::clone(web),
        sso,
        current: OnceLock::new(),
        caller,
        headers: parts.headers,
        uri: parts.uri,
        method: parts.method,
        is_post,
        parameters,
    };
    // Some SAML apps send their logout messages to the login URL.
    let endpoint = if endpoint == SsoEndpoint::SamlLogin && saml_logout::is_logout(&request) {
        SsoEndpoint::SamlLogout
    } else {
        endpoint
    };
    request.caller.freshness = endpoint.freshness();
    // Endpoints that build their own response return early. The others yield a `BrowserReply`.
    //
    // The large futures are boxed. Otherwise they would enlarge this function's future, whose
    // memory is copied and wiped for each of the frequent requests of proxies and APIs.
    let reply = match endpoint {
        SsoEndpoint::Discovery => {
            let mut document = discovery(&request.sso.url, &request.sso.public_keys);
            document["ui_locales_supported"] = Language::all().map(Language::tag).collect();
            extend_discovery(&mut document, &request.sso.url);
            return cacheable_response(document);
        }
        SsoEndpoint::Keys => return Box::pin(public_keys(&request)).await,
        SsoEndpoint::Logo if request.parameter("scheme") == "dark" => {
            return pages::image(&request.sso.appearance.dark_logo);
        }
        SsoEndpoint::Logo => return pages::image(&request.sso.appearance.logo),
        SsoEndpoint::Icon => {
            let app = request.parameter("app").parse().ok();
            let icon = app.and_then(|app| request.sso.appearance.app_icons.get(&app));
            return pages::image(icon.map_or(&[], Vec::as_slice));
        }
        SsoEndpoint::Color => return pages::color(&request.sso.appearance.color),
        SsoEndpoint::Token => {
            let response = for_app(Box::pin(apps::token(&request)).await);
            return keycloak::with_credentials(response, &request);
        }
        // At Keycloak's path, a client can also log a user out by posting a refresh token.
        SsoEndpoint::LogOut
            if realm.is_some() && is_post && !request.parameter("refresh_token").is_empty() =>
        {
            return Box::pin(keycloak::log_out(&request)).await;
        }
        SsoEndpoint::CookieCheck => return keycloak::cookie_check(&request.headers),
        SsoEndpoint::SessionCheck => match Box::pin(keycloak::session_check(&request)).await {
            Ok(response) => return response,
            Err(error) => Err(error),
        },
        SsoEndpoint::KeycloakAccount => return Box::pin(keycloak::account(&request)).await,
        SsoEndpoint::SamlLogout => Box::pin(saml_logout::answer(&request)).await,
        SsoEndpoint::UserInfo => return for_app(apps::user_info(&request).await),
        SsoEndpoint::Introspect => return for_app(apps::introspect(&request).await),
        SsoEndpoint::Revoke => return for_app(Box::pin(apps::revoke(&request)).await),
        SsoEndpoint::Register => return created(apps::register(&request).await),
        SsoEndpoint::Push => return created(Box::pin(apps::push(&request)).await),
        SsoEndpoint::Device => return for_app(Box::pin(devices::begin(&request)).await),
        SsoEndpoint::DevicePage => Box::pin(devices::page(&request)).await,
        SsoEndpoint::ForwardAuth => return forward_auth::answer(&request).await,
        SsoEndpoint::Authorize => Box::pin(authorize::begin(&request)).await,
        SsoEndpoint::SamlMetadata => match Box::pin(saml::metadata(&request)).await {
            Ok(response) => return response,
            Err(error) => Err(error),
        },
        SsoEndpoint::SamlCertificate => return saml::certificate(&request),
        SsoEndpoint::SamlLogin => Box::pin(saml::begin(&request)).await,
        SsoEndpoint::SamlStart => Box::pin(saml::start(&request)).await,
        SsoEndpoint::Resume => Box::pin(authorize::resume(&request)).await,
        SsoEndpoint::Consent => Box::pin(authorize::consent(&request)).await,
        SsoEndpoint::LogIn => Box::pin(login::answer(&request)).await,
        SsoEndpoint::ProviderLogin => Ok(Box::pin(providers::begin(&request)).await),
        SsoEndpoint::ProviderCallback => Box::pin(providers::callback(&request)).await,
        SsoEndpoint::LogOut => Box::pin(logout::answer(&request)).await,
    };
    match reply {
        Ok(reply) => reply.into_response(&request),
        Err(error) => pages::failed(&error, web, request.language(None)),
    }
}

/// Returns the JWKS. Apps cache it for an hour, so a lagging server first tries to catch up.
/// Without a quorum, it serves the keys that it has.
async fn public_keys(request: &SsoHttpRequest) -> Response {
    let current = request
        .service()
        .sso()
        .current_issuer_if_leader_answers(&request.caller);
    let keys = match timeout(CATCH_UP_MAX, current).await {
        Ok(Ok(current)) => key_set(&current.public_keys),
        Ok(Err(error @ ServiceError::KeysPending)) => return for_app(Err(error.into())),
        Ok(Err(_)) | Err(_) => key_set(&request.sso.public_keys),
    };
    cacheable_response(keys)
}

async fn read_body(body: Body) -> Result<Vec<u8>, Response> {
    let read = to_bytes(body, FORM_BYTES_MAX).await;
    read.map(Into::into).map_err(|_| {
        let text = "The request is incomplete or larger than 64 KiB.\n";
        (StatusCode::PAYLOAD_TOO_LARGE, text).into_response()
    })
}

/// Like [`for_app`], with status 201 for a success.
fn created(answer: Result<Json, GrantError>) -> Response {
    match answer {
        Ok(document) => document_response(StatusCode::CREATED, &document),
        error => for_app(error),
    }
}

fn cacheable_response(document: Json) -> Response {
    let cache = [(header::CACHE_CONTROL, CACHE_POLICY)];
    (cache, document_response(StatusCode::OK, &document)).into_response()
}

fn document_response(status: StatusCode, document: &Json) -> Response {
    let kind = [(header::CONTENT_TYPE, "application/json")];
    let body = serde_json::to_vec(document).expect("a JSON value has a text");
    (status, kind, body).into_response()
}

#[cfg(test)]
mod tests {
    use quorid_oidc::{
        AUTHORIZE_PATH, DEVICE_PAGE_PATH, DEVICE_PATH, INTROSPECT_PATH, JWKS_PATH, LOGOUT_PATH,
        OAUTH_METADATA_PATH, OPENID_CONFIGURATION_PATH, REGISTER_PATH, REVOKE_PATH, TOKEN_PATH,
        USERINFO_PATH,
    };

    use super::*;

    #[test]
    fn the_endpoints_have_the_paths_that_the_discovery_document_names() {
        for (path, endpoint) in [
            (OPENID_CONFIGURATION_PATH, SsoEndpoint::Discovery),
            (OAUTH_METADATA_PATH, SsoEndpoint::Discovery),
            (JWKS_PATH, SsoEndpoint::Keys),
            (AUTHORIZE_PATH, SsoEndpoint::Authorize),
            (TOKEN_PATH, SsoEndpoint::Token),
            (USERINFO_PATH, SsoEndpoint::UserInfo),
            (INTROSPECT_PATH, SsoEndpoint::Introspect),
            (REVOKE_PATH, SsoEndpoint::Revoke),
            (REGISTER_PATH, SsoEndpoint::Register),
            (LOGOUT_PATH, SsoEndpoint::LogOut),
            (DEVICE_PATH, SsoEndpoint::Device),
            (DEVICE_PAGE_PATH, SsoEndpoint::DevicePage),
        ] {
            let steps: Vec<_> = path.trim_matches('/').split('/').collect();
            let found = ["GET", "POST"].map(|method| ROUTES.find(method, &steps).ok());
            assert!(found.contains(&Some((endpoint, ""))), "{path}");
        }
    }
}
