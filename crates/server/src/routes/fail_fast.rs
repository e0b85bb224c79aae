//! Responds with 503 immediately if this server is cut off from the cluster and the client can fail
//! over to another server.
//!
//! Otherwise a request waits for a leader. Meanwhile keepalived would move the floating IP to
//! another server, and the browser would get neither a response nor a TCP reset.

use std::{sync::Arc, time::Duration};

use axum::{
    Router,
    extract::{Request, State},
    middleware::{self, Next},
    response::{IntoResponse as _, Response},
};
use http::{Method, StatusCode, header};
use quorid_net::ports::Remote;
use quorid_service::NotReady;
use quorid_web::Web;
use tokio::time::sleep;

/// Header with which a reverse proxy says that it tries another server after a 503. Its value is
/// then `refuse`.
const HEADER: &str = "quorid-if-not-ready";
/// Time for an API request to succeed from local state, as for JWKS or `sso.stale_reads`.
const GRACE: Duration = Duration::from_millis(200);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const TEXT: &str = "This server cannot reach a majority of the servers. Try again in a moment.\n";

/// Adds the middleware to `routes`. It applies on the HTTPS port, if the server has a floating IP,
/// or if the request asks for it with [`HEADER`].
pub(super) fn wrap(routes: Router, web: &Arc<Web>) -> Router {
    routes.layer(middleware::from_fn_with_state(
        Arc::clone(web),
        reject_if_cut_off,
    ))
}

async fn reject_if_cut_off(State(web): State<Arc<Web>>, request: Request, next: Next) -> Response {
    let headers = request.headers();
    let remote = request.extensions().get::<Remote>();
    let can_fail_over = remote.is_some_and(|remote| remote.port == "https")
        || headers.get(HEADER).is_some_and(|value| value == "refuse")
        || !web.entrance.floating_ip().is_empty();
    if !can_fail_over {
        return next.run(request).await;
    }
    let accept = headers
        .get(header::ACCEPT)
        .and_then(|value| value.to_str().ok());
    let is_page = accept.is_some_and(|accept| accept.contains("text/html"));
    let should_reload = is_page && request.method() == Method::GET;
    let page_headers = is_page.then(|| headers.clone());
    let until_cut_off = async {
        // Pages get no grace period, because a login page from stale state would have a challenge
        // that other servers reject.
        if !is_page {
            sleep(GRACE).await;
        }
        while web.service.cluster().check_ready() != Err(NotReady::NoLeader) {
            sleep(POLL_INTERVAL).await;
        }
    };
    // The request is abandoned as soon as `until_cut_off` ends. `biased` polls that first, so a
    // page is not even begun on a server that is already cut off.
    tokio::select! {
        biased;
        () = until_cut_off => {}
        response = next.run(request) => return response,
    }
    let response = match page_headers {
        Some(headers) => Box::pin(web.no_majority_response(&headers, should_reload)).await,
        None => (StatusCode::SERVICE_UNAVAILABLE, TEXT).into_response(),
    };
    let headers = [
        (header::RETRY_AFTER, "1"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    (headers, response).into_response()
}
