//! gRPC interface: the services of the package `quorid.v1`, the standard health service, and server
//! reflection.
//!
//! This crate is internal: its public items may change in any version.

mod account_invitations;
mod accounts;
pub mod backup;
mod call;
mod call_middleware;
mod changes;
mod cluster;
mod convert;
mod deleted;
mod dispatch;
mod email;
pub mod errors;
mod factors;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod groups;
mod health;
mod imports;
mod invitations;
mod local;
mod logins;
mod membership_requests;
mod providers;
mod provisioning;
mod reports;
mod requests;
mod schema;
mod site;
mod sources;
mod sso;
mod tokens;
mod validate;

use std::sync::Arc;

use axum::{middleware, response::IntoResponse as _, routing::any};
use quorid_directory::Revision;
use quorid_frontend::{
    Frontend, caller_of,
    methods::{API_SERVICES, DESCRIPTORS},
};
use quorid_service::{Caller, Interface};
use tonic::{
    Request, Response, Status,
    metadata::{AsciiMetadataValue, MetadataMap},
    service::Routes,
};
use tonic_reflection::server as reflection;

pub use self::convert::change as change_message;
use self::errors::RequestError;
pub use self::invitations::shared_email;
pub use self::local::local_client;

/// Name of the gRPC response header with the revision of the directory. Error responses have the
/// header too.
const REVISION_HEADER: &str = "quorid-revision";

/// Creates the router for all gRPC services, with the middleware for their calls.
pub fn router(frontend: &Arc<Frontend>) -> axum::Router {
    let reflection_builder = || {
        DESCRIPTORS.into_iter().fold(
            reflection::Builder::configure(),
            reflection::Builder::register_encoded_file_descriptor_set,
        )
    };
    let built = "the descriptors were made by the build";
    let mut router = Routes::new(health::service(frontend))
        .add_service(reflection_builder().build_v1().expect(built))
        .add_service(reflection_builder().build_v1alpha().expect(built))
        .into_axum_router();
    for service in API_SERVICES.iter() {
        let methods = any(dispatch::dispatch).with_state(Arc::clone(frontend));
        router = router.route(&format!("/{service}/{{*method}}"), methods);
    }
    router
        .layer(middleware::from_fn_with_state(
            Arc::clone(frontend),
            call_middleware::wrap,
        ))
        .route_layer(middleware::from_fn(reject_other_protocols))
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

/// Identifies the client of a gRPC call by its certificate and its `authorization` header. The call
/// of a [`local_client`] already has its `Caller` in the request's extensions.
fn caller<T>(request: &Request<T>) -> Result<Caller, Status> {
    if let Some(local) = request.extensions().get::<Caller>() {
        return Ok(local.clone());
    }
    caller_of(
        request.metadata().as_ref(),
        request.extensions(),
        Interface::Api,
    )
    .map_err(errors::to_status)
}

/// Creates a gRPC response with the header for the revision from which the response was computed.
fn answer<T>(value: T, revision: Revision) -> Response<T> {
    let mut response = Response::new(value);
    note_revision(response.metadata_mut(), revision);
    response
}

/// Adds the header with the revision of the directory to a gRPC response or error.
fn note_revision(metadata: &mut MetadataMap, revision: Revision) {
    let header = AsciiMetadataValue::try_from(revision.to_string())
        .expect("a number is made of ASCII digits");
    metadata.insert(REVISION_HEADER, header);
}

/// Returns the revision of the directory in the header of a gRPC response or error.
fn revision_in(metadata: &MetadataMap) -> Option<Revision> {
    let text = metadata.get(REVISION_HEADER)?.to_str().ok()?;
    text.parse().ok().map(Revision)
}
