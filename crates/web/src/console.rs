//! Web console: HTML pages on the client port of every server.
//!
//! A session of the web console is a token in a cookie, and the service checks it like any other
//! token. The pages themselves decide no permissions. All of them work without scripts; `script.js`
//! only adds convenience.
//!
//! The *visitor* is the logged-in user, and a [`Visit`] is one of their requests.

mod accounts;
mod apps;
mod authentication;
mod cluster;
mod events;
mod file_forms;
mod groups;
mod history;
mod live;
mod model;
mod navigation;
mod outage;
mod overview;
mod permissions;
mod providers;
mod provisioning;
mod routes;
mod search;
mod self_service;
mod site;
mod upload;
mod visit;

use std::{sync::Arc, time::Duration};

use axum::{
    Router,
    body::{Body, to_bytes},
    extract::{Request, State},
    response::{IntoResponse as _, Response},
    routing::{any, get},
};
use http::{HeaderMap, HeaderValue, Method, StatusCode, header, request::Parts};
use quorid_formats::with_text_mark;
use quorid_frontend::{
    envelope::{EnvelopeError, RequestEnvelope},
    http_status, metrics,
};
use quorid_languages::Language;
use quorid_net::ports::{Remote, hold_until_sent};
use quorid_runtime::traces;
use quorid_service::{Caller, Fault, Freshness, ServiceError};
use tonic::Code;

#[cfg(any(test, feature = "fuzzing"))]
pub use self::upload::fuzzing;
use self::{
    accounts::importing,
    authentication::{links, password_reset},
    site::appearance,
    visit::Visit,
};
pub(crate) use self::{accounts::importing::Imports, live::LivePages};
use crate::{
    Web,
    html::{
        assets, cookies,
        forms::{self, FormValues},
        page::{Page, TAB, forwarding_page},
        prefix::ProxyPathPrefix,
        problem,
    },
    login::{self, LoginFormOutcome, LoginForms, session},
    url::{CONSOLE, Path, Url},
};

/// Maximum size in bytes of a form that a browser sends to the web console. An account with the
/// maximum number of SSH keys fits.
const FORM_BYTES_MAX: usize = 64 * 1024;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// Start of a CSV file. Without it, Excel does not read the file as UTF-8.
const BYTE_ORDER_MARK: &str = "\u{feff}";

/// URL path at which password managers look for the form that changes a password (W3C, "A
/// Well-Known URL for Changing Passwords").
const CHANGE_PASSWORD: &str = "/.well-known/change-password";

/// Security headers of all web console responses. Pages load resources from this server only, run
/// no inline scripts, and cannot be shown in a frame.
const HEADERS: [(&str, &str); 7] = [
    (
        "content-security-policy",
        "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; form-action 'self'; \
         base-uri 'none'; frame-ancestors 'none'",
    ),
    ("x-frame-options", "DENY"),
    ("x-content-type-options", "nosniff"),
    // With this policy, the `Referer` header has only the host, even in requests to this server,
    // because the path of a page can contain a password reset link.
    ("referrer-policy", "strict-origin"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("cache-control", "no-store"),
];

/// Content of the web console's response to a request.
enum Reply {
    Page(Page),
    /// Page of a login. It has no navigation bar, even if the request came with a session.
    LoginPage(Page),
    /// Redirect to another page of the web console.
    To(String),
    /// Plain text for the page's script.
    Text(String),
    /// CSV file that the browser saves under this name.
    Csv {
        name: &'static str,
        content: Body,
    },
    /// Another response, with these values of `Set-Cookie`.
    WithCookies(Box<Self>, Vec<String>),
    /// Redirect to the login page of the web console, which also deletes the session cookie.
    LoggedOut,
}

impl From<Page> for Reply {
    fn from(page: Page) -> Self {
        Self::Page(page)
    }
}

impl Reply {
    /// Creates a CSV file, escaped so that spreadsheets do not run values as formulas. All records
    /// must have the same length.
    fn csv(name: &'static str, records: impl IntoIterator<Item = Vec<String>>) -> Self {
        const MEMORY: &str = "a vector accepts records of equal length";
        let mut writer = csv::Writer::from_writer(Vec::from(BYTE_ORDER_MARK));
        for record in records {
            let cells = record.iter().map(|cell| with_text_mark(cell));
            writer.write_record(cells).expect(MEMORY);
        }
        Self::Csv {
            name,
            content: writer.into_inner().expect(MEMORY).into(),
        }
    }

    fn with_cookies(self, cookies: impl IntoIterator<Item = String>) -> Self {
        Self::WithCookies(Box::new(self), cookies.into_iter().collect())
    }

    /// Gives a page the name, colour and logo of the organisation. A `LoginPage` becomes a `Page`,
    /// which renders the same without a session.
    fn with_branding(self, web: &Web) -> Self {
        match self {
            Self::Page(page) | Self::LoginPage(page) => Self::Page(page.with_branding(web)),
            Self::WithCookies(inner, cookies) => inner.with_branding(web).with_cookies(cookies),
            Self::To(_) | Self::Text(_) | Self::Csv { .. } | Self::LoggedOut => self,
        }
    }
}

impl LoginFormOutcome {
    /// Converts the result to a response of the web console. A browser that has logged in continues
    /// at `next`.
    fn console_response(self, language: Language, next: &str) -> Reply {
        match self {
            Self::Page(page) => Reply::LoginPage(*page),
            Self::LoggedIn(session) => {
                let next = login::safe_next_path(next).to_owned();
                // After a form is submitted, the CSP directive `form-action` blocks redirects that
                // end at an app. So a target outside the console is reached through a forwarding
                // page.
                let response = if next.starts_with(CONSOLE) {
                    Reply::To(next)
                } else {
                    Reply::LoginPage(forwarding_page(language, next))
                };
                response.with_cookies(session::login_cookies(&session))
            }
        }
    }
}

/// Creates the HTTP routes of the web console. `/` redirects to the console.
pub(super) fn router(web: &Arc<Web>) -> Router {
    Router::new()
        .route(
            "/",
            get(async |headers: HeaderMap| {
                with_prefix(
                    ProxyPathPrefix::from_headers(&headers),
                    redirect(Url::Console, []),
                )
            }),
        )
        .route(
            CHANGE_PASSWORD,
            get(async || redirect(Url::OwnPassword, [])),
        )
        .route(CONSOLE, any(handle))
        .route(&format!("{CONSOLE}/{{*path}}"), any(handle))
        .with_state(Arc::clone(web))
}

/// Creates the routes of the files and the help page that the login page needs, for servers without
/// the web console.
pub(super) fn files_router(web: &Arc<Web>) -> Router {
    Router::new()
        .route(&Url::Style.to_string(), get(handle))
        .route(&Url::Script.to_string(), get(handle))
        .route(&Url::Forgotten.to_string(), get(handle))
        .with_state(Arc::clone(web))
}

/// HTTP methods and paths of all pages and forms of the web console.
pub(super) fn routes() -> Vec<(&'static str, String)> {
    let mut all = routes::ROUTES.list(CONSOLE);
    all.push(("GET", "/".to_owned()));
    all.push(("GET", CHANGE_PASSWORD.to_owned()));
    all
}

/// Handles a web console request: adds the security headers, and records metrics and a trace.
async fn handle(State(web): State<Arc<Web>>, request: Request) -> Response {
    let method_label = match *request.method() {
        Method::POST => "console/change",
        _ => "console/read",
    };
    let remote = request.extensions().get::<Remote>().cloned();
    let envelope = RequestEnvelope {
        frontend: &web,
        method: metrics::MethodLabel::named(method_label),
        parent: traces::parent(request.headers()),
        remote: remote.as_ref(),
        deadline: REQUEST_TIMEOUT,
    };
    let language = web.language(request.headers());
    let error_response = |why| match why {
        EnvelopeError::TooManyRequests => {
            let text = language.text("problem-too-many-requests");
            plain(StatusCode::TOO_MANY_REQUESTS, text)
        }
        EnvelopeError::Overloaded(refusal) => {
            let page = plain(
                StatusCode::SERVICE_UNAVAILABLE,
                language.text("problem-unavailable"),
            );
            ([(header::RETRY_AFTER, refusal.retry_after.as_secs())], page).into_response()
        }
        EnvelopeError::TimedOut => {
            let text = language.text("problem-timed-out");
            plain(StatusCode::GATEWAY_TIMEOUT, text)
        }
    };
    let prefix = ProxyPathPrefix::from_headers(request.headers());
    let responding = async { with_prefix(prefix, respond(&web, request).await) };
    let response_code = |response: &Response| metrics_code(response.status());
    let (mut response, permit) = envelope
        .run(responding, error_response, response_code)
        .await;
    add_security_headers(&mut response);
    response.map(|body| hold_until_sent(body, permit))
}

fn add_security_headers(response: &mut Response) {
    let headers = response.headers_mut();
    for (name, value) in HEADERS {
        if !headers.contains_key(name) {
            headers.insert(name, HeaderValue::from_static(value));
        }
    }
}

/// Adds the path under which a reverse proxy serves the console, if any, to a redirect.
fn with_prefix(prefix: Option<ProxyPathPrefix>, response: Response) -> Response {
    match prefix {
        Some(prefix) => prefix.add_to_redirect(response),
        None => response,
    }
}

/// Returns the code of an HTTP status in metrics and traces.
fn metrics_code(status: StatusCode) -> Code {
    match status {
        StatusCode::CONFLICT => Code::Aborted,
        status => http_status::code(status),
    }
}

/// The path of a request below the console. If it matches a route, also that route and the path's
/// variable part: an id, a name or a link's code.
fn path_and_route(parts: &Parts) -> (&str, Option<(Path, &str)>) {
    let path = parts.uri.path().strip_prefix(CONSOLE);
    let path = path.unwrap_or_default().trim_matches('/');
    let found = routes::find(parts.method == Method::POST, path);
    (path, found.map(|(route, name)| (route.path, name)))
}

/// Routes a request: static files and uploads first, then pages with or without a session.
async fn respond(web: &Arc<Web>, request: Request) -> Response {
    let (parts, body) = request.into_parts();
    let (path, route_and_name) = path_and_route(&parts);
    let route = route_and_name.map(|(route, _)| route);
    if route == Some(Path::Style) {
        return assets::style();
    }
    if route == Some(Path::Script) {
        return assets::script(parts.uri.query());
    }
    // Forms with a file have their own size limits. Their handlers read the body and authenticate.
    if route == Some(Path::Import) && file_forms::has_file(&parts) {
        return importing::upload(web, &parts, body).await;
    }
    if route == Some(Path::Appearance) && file_forms::has_file(&parts) {
        return appearance::change(web, &parts, body).await;
    }
    if route == Some(Path::SetIcon) && file_forms::has_file(&parts) {
        return apps::icon::change(web, &parts, body).await;
    }
    let form = match read_form(web, &parts, body).await {
        Ok(form) => form,
        Err((status, text)) => return plain(status, text),
    };
    let query = FormValues::parse(parts.uri.query().unwrap_or_default().as_bytes());
    let is_anonymous =
        route.is_some_and(|route| ignores_session(web, route, &query, form.is_some()));
    let ui_locales = web.ui_locales(form.as_ref().unwrap_or(&query));
    let language = web.choose_language(&ui_locales, None, &parts.headers);
    let reply = match authenticate(web, &parts).await {
        Ok((_, Some(mut visit))) if !is_anonymous => {
            let account = Some(&visit.visitor.account);
            visit.language = web.choose_language(&ui_locales, account, &parts.headers);
            visit.query = query;
            visit.form = form.unwrap_or_default();
            if live::wants_events(&parts) {
                return live::follow(visit, parts).await;
            }
            let response = respond_authenticated(&visit, &parts).await;
            // A form may succeed because another request has already made its change. Wait until
            // all servers with a read lease have that change, so that the next page shows it.
            if !parts.method.is_safe() {
                web.service.await_settled().await;
            }
            return response;
        }
        Ok((caller, _)) => {
            respond_unauthenticated(web, caller, language, &parts, (route, path), &query, form)
                .await
        }
        Err(error) if problem::is_majority_lost(&error) => {
            let page = outage::with_advice(outage::page(language), web, &parts.headers);
            Ok(Box::pin(page).await.into())
        }
        Err(error) => Err(error),
    };
    let reply = reply.unwrap_or_else(|error| Reply::Page(problem::page_in(language, &error)));
    anonymous_response(reply.with_branding(web), &parts.headers)
}

/// Whether a request is part of a new login or a password reset. It is then handled as
/// unauthenticated, even if the browser already has a session.
fn ignores_session(web: &Web, route: Path, query: &FormValues, has_form: bool) -> bool {
    if route == Path::ConsoleLogin {
        return has_form || query.find(login::AGAIN).is_some();
    }
    // The page for a forgotten password, and its form if this server sends reset emails.
    if route == Path::Forgotten {
        return !has_form || web.sends_reset_email();
    }
    routes::is_password_link(route)
}

/// Parses the form in a POST request to the web console. `None` for GET. Rejects forms that a page
/// of another web site sent.
async fn read_form(
    web: &Web,
    parts: &Parts,
    body: Body,
) -> Result<Option<FormValues>, (StatusCode, &'static str)> {
    match parts.method {
        Method::GET | Method::HEAD => return Ok(None),
        Method::POST => {}
        _ => {
            let text = "This method is not supported. Use GET for pages and POST for forms.";
            return Err((StatusCode::METHOD_NOT_ALLOWED, text));
        }
    }
    if !forms::is_same_origin(&parts.headers, &parts.uri) {
        let text = web.language(&parts.headers).text("problem-other-site");
        return Err((StatusCode::FORBIDDEN, text));
    }
    let Ok(bytes) = to_bytes(body, FORM_BYTES_MAX).await else {
        let text = "Nothing was changed: the form is incomplete or larger than 64 KiB. Use the command line for larger \
                    values.";
        return Err((StatusCode::PAYLOAD_TOO_LARGE, text));
    };
    Ok(Some(FormValues::parse(&bytes)))
}

/// Authenticates a web console request by its session cookie. Returns the client, and the logged-in
/// visitor if the session is valid.
async fn authenticate(
    web: &Arc<Web>,
    parts: &Parts,
) -> Result<(Caller, Option<Visit>), ServiceError> {
    let (path, route) = path_and_route(parts);
    let remote = parts.extensions.get::<Remote>();
    let remote = remote
        .ok_or_else(|| Fault::new("reading a request", "its connection details are missing"))?;
    let mut caller = quorid_frontend::caller_without_certificate(remote)?;
    // Pages and the login may read under a read lease, without asking the leader.
    if parts.method.is_safe() || matches!(route, Some((Path::ConsoleLogin, _))) {
        caller.freshness = Freshness::Leased;
    }
    let Some((token, token_text)) = session::token(&parts.headers) else {
        return Ok((caller, None));
    };
    let visitor = web.service.sessions().authenticate(&caller, token).await?;
    let visit = visitor.map(|(authenticated, visitor)| {
        Visit::new(
            web,
            authenticated,
            visitor,
            token_text,
            &parts.headers,
            remote,
            (path, route),
        )
    });
    Ok((caller, visit))
}

/// Responds to a web console request without a valid session.
async fn respond_unauthenticated(
    web: &Arc<Web>,
    caller: Caller,
    language: Language,
    parts: &Parts,
    (route, path): (Option<Path>, &str),
    query: &FormValues,
    form: Option<FormValues>,
) -> Result<Reply, ServiceError> {
    match (route, form) {
        (Some(route), form) if routes::is_password_link(route) => {
            links::follow(web, caller, parts, (path, query), form).await
        }
        (Some(Path::Forgotten), None) => Ok(login::help::page(web, language, query).into()),
        (Some(Path::Forgotten), Some(form)) if web.sends_reset_email() => {
            Ok(password_reset::answer(web, caller, language, &form))
        }
        (Some(Path::ConsoleLogin), Some(form)) => {
            let forms = LoginForms::from_parameters(web, language, &form);
            let outcome = forms.submit(&caller, &parts.headers, &form).await;
            Ok(outcome.console_response(language, form.get("next")))
        }
        (Some(Path::ConsoleLogin), None) => {
            let forms = LoginForms::from_parameters(web, language, query);
            let page = forms.first_page(/* name */ "");
            Ok(Reply::LoginPage(outage::with_warning(page, web)))
        }
        // Log out even if the session has timed out: the user may still be logged in to its apps.
        (Some(Path::ConsoleLogout), Some(_)) => {
            self_service::own::log_out(web, &caller, &parts.headers, /* everywhere */ false).await
        }
        // Any other page needs a session, so log in first and return to it afterwards.
        (_, None) => {
            let next = parts.uri.path_and_query();
            let next = next.map_or(CONSOLE, |next| next.as_str());
            Ok(Reply::To(login::path(next, /* again */ false)))
        }
        // Any other form is rejected, because its session has ended.
        (_, Some(_)) => {
            let page =
                LoginForms::for_console(web, language, CONSOLE).first_page(/* name */ "");
            Ok(page.forbidden("problem-session-ended").into())
        }
    }
}

/// Responds to a web console request with a valid session.
async fn respond_authenticated(visit: &Visit, parts: &Parts) -> Response {
    let is_form = parts.method == Method::POST;
    if is_form && !visit.has_csrf_token() {
        let page = Page::translated(visit.language, "problem-title-failed");
        return response(page.forbidden("problem-other-session").into(), visit);
    }
    let mut outcome = routes::answer(visit, &parts.headers).await;
    match &mut outcome {
        // The navigation bar shows how many requests wait for the visitor's answer.
        Ok(Reply::Page(_)) => navigation::count_requests(visit).await,
        Ok(Reply::To(to)) => keep_tab(to, visit.form.get(TAB)),
        Ok(_) | Err(_) => {}
    }
    respond_to(visit, outcome)
}

/// Adds the tab that a form was on to the redirect `to`, if that reports a success (`?done=`).
/// `tab` comes from the browser, so it is accepted only if it has nothing but lowercase letters.
fn keep_tab(to: &mut String, tab: &str) {
    let is_valid_tab = !tab.is_empty() && tab.bytes().all(|byte| byte.is_ascii_lowercase());
    if is_valid_tab && to.contains("?done=") {
        *to += &format!("&{TAB}={tab}");
    }
}

/// Converts the outcome of a visitor's request to the response.
fn respond_to(visit: &Visit, outcome: Result<Reply, ServiceError>) -> Response {
    let reply = match outcome {
        Err(error) if problem::is_session_ended(&error) => Reply::LoggedOut,
        Err(error) => Reply::Page(problem::page_in(visit.language, &error)),
        Ok(reply) => reply,
    };
    response(reply, visit)
}

/// Adds the error for visitors who open a page that only admins may use.
fn for_admins_only(page: Page) -> Page {
    let text = "Only admins can do this. If you need this role, ask an admin.";
    page.error(StatusCode::FORBIDDEN, text)
}

fn not_found_page(visit: &Visit) -> Page {
    let language = visit.language;
    Page::translated(language, "problem-title-no-page")
        .error(StatusCode::NOT_FOUND, language.text("problem-no-page"))
        .link(language.text("problem-back"), Url::Console)
}

/// Creates the response to a request with a session.
fn response(reply: Reply, visit: &Visit) -> Response {
    render(reply, Some(visit), visit.prefix.as_ref())
}

/// Creates the response to a request without a session.
fn anonymous_response(reply: Reply, headers: &HeaderMap) -> Response {
    render(reply, None, ProxyPathPrefix::from_headers(headers).as_ref())
}

/// Converts a reply to HTTP. With a `visit`, a page gets the branding and the navigation bar;
/// without one, the caller has to add the branding.
fn render(reply: Reply, visit: Option<&Visit>, prefix: Option<&ProxyPathPrefix>) -> Response {
    let has_navigation = !matches!(reply, Reply::LoginPage(_));
    match reply {
        Reply::Page(page) | Reply::LoginPage(page) => {
            let page = match visit {
                Some(visit) => page.with_branding(&visit.web),
                None => page,
            };
            let frame = match visit {
                Some(visit) if has_navigation => Some(navigation::frame(visit)),
                Some(_) | None => None,
            };
            match page.html(frame, prefix) {
                Ok(html) => {
                    let kind = [(header::CONTENT_TYPE, "text/html; charset=utf-8")];
                    (page.status, kind, html).into_response()
                }
                Err(error) => plain(StatusCode::INTERNAL_SERVER_ERROR, &error.to_string()),
            }
        }
        Reply::To(to) => redirect(to, []),
        Reply::Text(text) => text.into_response(),
        Reply::Csv { name, content } => {
            let headers = [
                (header::CONTENT_TYPE, b"text/csv; charset=utf-8".to_vec()),
                (
                    header::CONTENT_DISPOSITION,
                    format!("attachment; filename=\"{name}\"").into_bytes(),
                ),
            ];
            (headers, content).into_response()
        }
        Reply::WithCookies(inner, cookies) => {
            cookies::with_cookies(render(*inner, visit, prefix), cookies)
        }
        Reply::LoggedOut => redirect(Url::ConsoleLogin, [session::expired_cookie()]),
    }
}

/// Creates a redirect with HTTP status 303, so that reloading the next page does not send the form
/// again.
fn redirect(to: impl Into<String>, cookies: impl IntoIterator<Item = String>) -> Response {
    let mut response = StatusCode::SEE_OTHER.into_response();
    let headers = response.headers_mut();
    let to = HeaderValue::try_from(to.into().into_bytes());
    let to = to.unwrap_or(HeaderValue::from_static(CONSOLE));
    headers.insert(header::LOCATION, to);
    cookies::with_cookies(response, cookies)
}

fn plain(status: StatusCode, text: &str) -> Response {
    (status, format!("{text}\n")).into_response()
}
