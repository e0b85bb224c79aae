//! The transports of the API: gRPC, with the standard health service and server reflection, and
//! [JSON](json). The methods themselves are in `quorid_admin`.
//!
//! This crate is internal: its public items may change in any version.

mod addresses;
mod call_middleware;
mod dispatch;
mod health;
pub mod json;
mod limits;
mod requests;

use std::sync::Arc;

use axum::{middleware, response::IntoResponse as _, routing::any};
use quorid_admin::status;
use quorid_frontend::{
    Frontend,
    methods::{API_SERVICES, DESCRIPTORS},
};
use tonic::service::Routes;
use tonic_reflection::server as reflection;

/// Creates the router for all gRPC services, with the middleware for their calls.
pub fn router(frontend: &Arc<Frontend>) -> axum::Router {
    let reflection_builder = || {
        DESCRIPTORS.into_iter().fold(
            reflection::Builder::configure(),
            reflection::Builder::register_encoded_file_descriptor_set,
        )
    };
    let built = "the descriptors were made by the build";
    let router = Routes::new(health::service(frontend))
        .add_service(reflection_builder().build_v1().expect(built))
        .add_service(reflection_builder().build_v1alpha().expect(built))
        .into_axum_router();
    with_api_services(router, frontend)
        .layer(middleware::from_fn_with_state(
            Arc::clone(frontend),
            call_middleware::wrap,
        ))
        .route_layer(middleware::from_fn(reject_other_protocols))
}

/// Creates the gRPC router of the HTTPS port, which has only the API's services. As in the JSON
/// API, every call needs valid credentials, which are checked before its body is read.
pub fn public_router(frontend: &Arc<Frontend>) -> axum::Router {
    with_api_services(axum::Router::new(), frontend)
        .route("/quorid.v1.Cluster/Backup", any(deny_backup))
        .route_layer(middleware::from_fn_with_state(
            Arc::clone(frontend),
            call_middleware::require_login,
        ))
        .route_layer(middleware::from_fn_with_state(
            Arc::clone(frontend),
            call_middleware::wrap,
        ))
        .route_layer(middleware::from_fn(reject_other_protocols))
}

/// Keeps password hashes and the cluster secret off a port that is open to the internet.
async fn deny_backup() -> axum::response::Response {
    status::backup_on_https_port().into_http()
}

fn with_api_services(mut router: axum::Router, frontend: &Arc<Frontend>) -> axum::Router {
    for service in API_SERVICES.iter() {
        let methods = any(dispatch::dispatch).with_state(Arc::clone(frontend));
        router = router.route(&format!("/{service}/{{*method}}"), methods);
    }
    router
}

/// Whether a request has a content type of gRPC.
#[must_use]
pub fn is_grpc(headers: &http::HeaderMap) -> bool {
    let kind = headers.get(http::header::CONTENT_TYPE);
    kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"))
}

/// Rejects requests that are not gRPC. A gRPC error has HTTP status 200, which any other client
/// would mistake for success.
async fn reject_other_protocols(
    request: axum::extract::Request,
    next: middleware::Next,
) -> axum::response::Response {
    if is_grpc(request.headers()) {
        return next.run(request).await;
    }
    let text = "nothing was done: this is a gRPC method, which needs the content type \
        application/grpc\n";
    (http::StatusCode::UNSUPPORTED_MEDIA_TYPE, text).into_response()
}
