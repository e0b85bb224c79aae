//! Routes of the client port: those of the interfaces, health checks, and metrics for Prometheus.

mod fail_fast;

use std::{fmt::Display, sync::Arc, time::Duration};

use axum::{
    Router,
    extract::{Request, State},
    response::{IntoResponse as _, Response},
    routing::{MethodRouter, get},
};
use http::{StatusCode, Uri, header};
use quorid_admin::status;
use quorid_frontend::Frontend;
use quorid_net::{
    ports::{Remote, ShutdownPhase, hold_until_sent},
    tls::Holder,
};
pub use quorid_rpc::json::OPENAPI;
use quorid_rpc::{is_grpc, json};
use quorid_runtime::source::IpNetwork;
use quorid_service::{DirectoryService, ServiceError};
use quorid_web::Web;
use tokio::{
    sync::{Semaphore, SetOnce},
    time::timeout,
};
use tonic::Status;
use tower::ServiceExt as _;

/// Response header with the floating IP for which keepalived checks this server.
pub const FLOATING_IP_HEADER: &str = "quorid-floating-ip";

/// Path that succeeds only while a server without data waits for a cluster.
pub const JOINABLE_PATH: &str = "/joinable";

const PATHS: &str = "there is nothing at this path; try: /healthz, /readyz, /leader, /metrics, /scim/v2/Users, \
     /api/v1/openapi.json\n";

/// Creates the routes of the client port. The path of a request decides which interface answers.
pub(crate) fn router(frontend: &Arc<Frontend>, web: &Arc<Web>) -> Router {
    quorid_rpc::router(frontend)
        .fallback(not_found)
        .merge(probe_router(probes(), web))
        .merge(json::router(frontend))
        .merge(quorid_scim::router(frontend))
        .merge(fail_fast::wrap(web.router(), web))
}

/// Creates the routes of the HTTPS port: those of the proxy port, and gRPC for authenticated clients,
/// which `quorid login` needs.
pub(crate) fn https_router(frontend: &Arc<Frontend>, web: &Arc<Web>) -> Router {
    public_router(frontend, web).merge(quorid_rpc::public_router(frontend))
}

/// Creates the routes of the proxy port: those of the client port, without gRPC and metrics.
pub(crate) fn public_router(frontend: &Arc<Frontend>, web: &Arc<Web>) -> Router {
    let probes = probes().into_iter().filter(|(path, _)| *path != "/metrics");
    probe_router(probes, web)
        .merge(json::router(frontend))
        .merge(quorid_scim::router(frontend))
        .merge(fail_fast::wrap(web.router(), web))
}

fn probe_router(probes: impl IntoIterator<Item = Probe>, web: &Arc<Web>) -> Router {
    let mut router: Router<Arc<Web>> = Router::new();
    for (path, handler) in probes {
        router = router.route(path, handler);
    }
    router.with_state(Arc::clone(web))
}

/// Creates the routes of port 80: HTTP-01 challenges, and a redirect to the public URL.
pub(crate) fn redirect_router(frontend: &Arc<Frontend>) -> Router {
    Router::new()
        .fallback(challenge_or_redirect)
        .with_state(Arc::clone(frontend))
}

async fn challenge_or_redirect(State(frontend): State<Arc<Frontend>>, uri: Uri) -> Response {
    if let Some(token) = uri.path().strip_prefix("/.well-known/acme-challenge/") {
        // The answer to the pending challenge has the form `TOKEN.THUMBPRINT` (RFC 8555, section
        // 8.1).
        let answer = frontend.service.certificates().challenge().await;
        let answer = answer.map(|(_, answer)| answer);
        let answer = answer.filter(|answer| answer.split('.').next() == Some(token));
        return answer.ok_or(StatusCode::NOT_FOUND).into_response();
    }
    let Some(issuer) = frontend.issuer() else {
        return StatusCode::SERVICE_UNAVAILABLE.into_response();
    };
    // The target's host never comes from the request.
    let path = uri.path_and_query().map(|path| path.as_str());
    let path = path.filter(|path| path.starts_with('/')).unwrap_or("/");
    let location = [(header::LOCATION, issuer.url.url(path).into_bytes())];
    (StatusCode::PERMANENT_REDIRECT, location).into_response()
}

/// HTTP methods and paths of all endpoints except gRPC, such as `GET /console/accounts/{id}`.
pub fn all() -> impl Iterator<Item = (&'static str, String)> {
    let probes = probes()
        .into_iter()
        .map(|(path, _)| ("GET", path.to_owned()));
    probes
        .chain(json::routes())
        .chain(quorid_scim::routes())
        .chain(quorid_web::routes())
}

/// How long an SSO request waits for a starting server, as it would wait for a leader.
const START_WAIT: Duration = Duration::from_secs(5);
/// Maximum number of requests that wait for startup. The interfaces' own limits do not apply yet.
const WAITING_MAX: usize = 256;

/// HTTP router of the client port, which opens before the server is ready. Until then, requests get
/// a response that says why the server is not ready. SSO requests wait first, because OAuth clients
/// do not fail over to another server.
#[derive(Debug, Clone, Default)]
pub struct LateRouter(Arc<SetOnce<Router>>);

impl LateRouter {
    /// Passes all further HTTP requests on the client port to `router`. Panics if called twice.
    pub fn open(&self, router: Router) {
        assert!(self.0.set(router).is_ok(), "a server starts once");
    }

    /// Returns an HTTP router that answers "starting" until `open` was called. `is_empty` says
    /// whether the server started without data.
    pub fn router(&self, is_empty: bool) -> Router {
        let router_cell = Arc::clone(&self.0);
        let waiting = Arc::new(Semaphore::new(WAITING_MAX));
        Router::new().fallback(async move |request: Request| {
            if !router_cell.initialized()
                && quorid_web::is_sso_path(request.uri().path())
                && let Ok(_permit) = waiting.try_acquire()
            {
                let _ = timeout(START_WAIT, router_cell.wait()).await;
            }
            match router_cell.get() {
                Some(router) => {
                    let Ok(response) = router.clone().oneshot(request).await;
                    response
                }
                None => starting(&request, is_empty),
            }
        })
    }
}

fn starting(request: &Request, is_empty: bool) -> Response {
    if is_grpc(request.headers()) {
        return status::starting().into_http();
    }
    match request.uri().path() {
        "/healthz" => "alive\n".into_response(),
        path if path.starts_with(json::PATH) => {
            json::Problem::from(status::starting()).into_response()
        }
        JOINABLE_PATH if is_empty => "this server has no data yet\n".into_response(),
        _ => (StatusCode::SERVICE_UNAVAILABLE, status::STARTING).into_response(),
    }
}

/// The path and handler of an endpoint for monitoring.
type Probe = (&'static str, MethodRouter<Arc<Web>>);

/// The health checks and `/metrics`, all for the method `GET`.
fn probes() -> [Probe; 4] {
    [
        ("/healthz", get(async || "alive\n")),
        ("/readyz", get(ready)),
        ("/leader", get(leads)),
        ("/metrics", get(metrics)),
    ]
}

/// Handles `/readyz`, which succeeds if this server can process requests. The endpoint is
/// unauthenticated, so it does not read the state.
async fn ready(State(web): State<Arc<Web>>, request: Request) -> Response {
    let remote = request.extensions().get::<Remote>();
    let has_own_key = remote
        .is_some_and(|remote| matches!(&remote.holder, Holder::Server(name) if *name == web.name));
    if has_own_key {
        return ready_for_keepalived(&web, request.uri());
    }
    readiness(&web)
}

/// Handles `/readyz` for a client with this server's own key: keepalived's check, or the command
/// that waits for it. If ACME is on, the server must also serve HTTPS to be ready.
///
/// The query may report the *floating IP*, the address that keepalived moves between servers.
/// Joining servers copy that address, so no other client may report it.
fn ready_for_keepalived(web: &Web, uri: &Uri) -> Response {
    let reported = uri
        .query()
        .and_then(|query| query.strip_prefix("floating_ip=")?.parse().ok());
    if let Some(address) = reported {
        web.entrance.note_floating_ip(address);
    }
    let response = match web.check_entrance() {
        Ok(()) => readiness(web),
        Err(why) => not_ready(why),
    };
    ([(FLOATING_IP_HEADER, web.entrance.floating_ip())], response).into_response()
}

fn readiness(web: &Web) -> Response {
    if web.phase() != ShutdownPhase::Serving {
        return not_ready("the server is shutting down");
    }
    match web.service.cluster().check_ready() {
        Ok(()) => ready_body(&web.service).into_response(),
        Err(why) => not_ready(why),
    }
}

fn not_ready(why: impl Display) -> Response {
    let text = format!("not ready: {why}\n");
    (StatusCode::SERVICE_UNAVAILABLE, text).into_response()
}

/// Handles `/leader`, which succeeds if this server is the Raft leader. Load balancers use it to
/// send requests to the leader only.
async fn leads(State(web): State<Arc<Web>>) -> Response {
    let leads =
        web.phase() == ShutdownPhase::Serving && web.service.cluster().watch().borrow().leads();
    if leads {
        "leads\n".into_response()
    } else {
        let text = "another server is the leader, or there is none\n";
        (StatusCode::SERVICE_UNAVAILABLE, text).into_response()
    }
}

/// Body of a successful response to `/readyz`, with a warning if disk space is low. The server
/// stays ready then, because load balancers must still send it the requests that free space.
fn ready_body(service: &DirectoryService) -> String {
    let mut text = "ready\n".to_owned();
    if let Some(shortage) = service.cluster().disk_shortage() {
        text += &format!(
            "new accounts, groups and members are rejected: too little free disk space on {}\n",
            shortage.servers()
        );
    } else if service.cluster().is_disk_low() {
        text += "this server has too little free disk space\n";
    }
    text
}

async fn metrics(State(web): State<Arc<Web>>, request: Request) -> Response {
    let remote = request.extensions().get::<Remote>();
    if let Some(networks) = &web.metrics_from
        && !remote.is_some_and(|remote| may_read_metrics(remote, networks))
    {
        let text = "your IP address is not in the metrics_from setting\n";
        return (StatusCode::FORBIDDEN, text).into_response();
    }
    // The request counts against the limit of its IP address until the response is sent.
    let permit = remote.map(Remote::begin);
    let is_over_limit = matches!(permit, Some(None));
    if is_over_limit {
        let text = "too many requests from your IP address are still being processed; try again in a moment\n";
        return (StatusCode::TOO_MANY_REQUESTS, text).into_response();
    }
    let text = match metrics_text(&web) {
        Ok(text) => text,
        Err(error) => {
            return (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n")).into_response();
        }
    };
    let content_type = [(
        header::CONTENT_TYPE,
        "text/plain; version=0.0.4; charset=utf-8",
    )];
    let response = (content_type, text).into_response();
    response.map(|body| hold_until_sent(body, permit))
}

/// Updates the metrics that are read from the state, and formats all metrics for Prometheus.
fn metrics_text(web: &Web) -> Result<String, ServiceError> {
    let service = &web.service;
    let metrics = &web.metrics;
    let status = service.cluster().status()?;
    metrics.count_invitations(service.account_invitations().counts()?);
    metrics.show_targets(&service.deliveries().statuses()?);
    metrics.show_sources(&service.sources().stored()?, service.time());
    metrics.count_slow_searches(service.objects().slow_searches());
    let events = service.events();
    metrics.count_events(events.buffer_counts(), events.extent()?.bytes);
    Ok(metrics.text(
        &status,
        web.expiry.now(),
        service.passwords().passwords_in_flight(),
        service.passwords().failed_logins(),
        service.history().watchers() + web.live_pages(),
        service.admission().refused(),
    ))
}

fn may_read_metrics(remote: &Remote, networks: &[IpNetwork]) -> bool {
    let is_admin = matches!(remote.holder, Holder::Admin(_));
    if is_admin && !remote.is_revoked() {
        return true;
    }
    networks
        .iter()
        .any(|network| network.contains(remote.address.ip()))
}

/// Responds to a request with an unknown path: with a gRPC status for gRPC clients, else with HTTP
/// status 404.
async fn not_found(request: Request) -> Response {
    if is_grpc(request.headers()) {
        let path = request.uri().path();
        return Status::unimplemented(format!("there is no method {path} here")).into_http();
    }
    (StatusCode::NOT_FOUND, PATHS).into_response()
}

#[cfg(test)]
mod tests {
    use axum::body::Body;
    use tokio::time::{Instant, sleep};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_single_sign_on_waits_for_a_server_that_starts_and_not_for_long() {
        let late = LateRouter::default();
        let status = async |path| {
            let request = Request::post(path).body(Body::empty()).unwrap();
            late.router(false).oneshot(request).await.unwrap().status()
        };
        let start = Instant::now();
        assert_eq!(status("/readyz").await, StatusCode::SERVICE_UNAVAILABLE);
        assert_eq!(start.elapsed(), Duration::ZERO);
        assert_eq!(
            status("/oauth2/token").await,
            StatusCode::SERVICE_UNAVAILABLE
        );
        assert_eq!(start.elapsed(), START_WAIT);
        let opening = async {
            sleep(START_WAIT / 2).await;
            late.open(Router::new().fallback(async || "a token"));
        };
        assert_eq!(
            tokio::join!(status("/oauth2/token"), opening).0,
            StatusCode::OK
        );
    }
}
