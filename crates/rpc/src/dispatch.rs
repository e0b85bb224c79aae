//! Routes a gRPC call of the package `quorid.v1` to its method.

use std::{future::ready, sync::Arc};

use axum::{
    extract::{Request, State},
    response::Response,
};
use prost::bytes::Bytes;
use quorid_admin::methods::{UnaryMethod, unary_method};
use quorid_api::{Draft, encoded::BytesCodec, proto::WatchClusterRequest};
use quorid_directory::{ClientAddress, SsoConfiguration};
use quorid_frontend::Frontend;
use quorid_service::Caller;
use tonic::{Status, codec::Codec, server::Grpc};
use tonic_prost::ProstCodec;
use tower::service_fn;

use crate::requests;
use quorid_admin::{
    call::{Call, answer, caller},
    cluster::calls as cluster,
    history::calls as changes,
};

/// Maximum size in bytes of a gRPC message from a client, for most services.
const MESSAGE_BYTES_MAX: usize = 64 * 1024;

pub(super) async fn dispatch(State(frontend): State<Arc<Frontend>>, request: Request) -> Response {
    let uri = request.uri().clone();
    let path = uri.path();
    let frontend = &frontend;
    let response = match path {
        "/quorid.v1.Requests/Exchange" => {
            let method = service_fn(|request| ready(requests::exchange(frontend, request)));
            let mut server = server(ProstCodec::default(), path);
            server.streaming(method, request).await
        }
        "/quorid.v1.Changes/WatchChanges" => {
            let method = service_fn(|request| changes::watch_changes(frontend, request));
            let mut server = server(ProstCodec::default(), path);
            server.server_streaming(method, request).await
        }
        "/quorid.v1.Cluster/WatchCluster" => {
            let method = service_fn(|_: tonic::Request<WatchClusterRequest>| {
                ready(Ok(tonic::Response::new(cluster::watch_cluster(frontend))))
            });
            let mut server = server(ProstCodec::default(), path);
            server.server_streaming(method, request).await
        }
        "/quorid.v1.Cluster/Backup" => {
            let method = service_fn(|request| cluster::backup(frontend, request));
            let mut server = server(ProstCodec::default(), path);
            server.server_streaming(method, request).await
        }
        _ => match unary_method(path) {
            Some(method) => {
                let method = service_fn(|request| call_unary(frontend, path, method, request));
                server(BytesCodec, path).unary(method, request).await
            }
            None => Status::unimplemented("").into_http(),
        },
    };
    response.map(axum::body::Body::new)
}

/// Returns tonic's handler for a call, with the size limit of the call's service.
fn server<C: Codec>(codec: C, path: &str) -> Grpc<C> {
    let bytes_max = if path.starts_with("/quorid.v1.Reports/") {
        Draft::BYTES_MAX
    } else if path.starts_with("/quorid.v1.Sso/") {
        // These messages can contain the login page's two logos.
        MESSAGE_BYTES_MAX + 2 * SsoConfiguration::LOGO_BYTES_MAX
    } else {
        MESSAGE_BYTES_MAX
    };
    Grpc::new(codec).max_decoding_message_size(bytes_max)
}

async fn call_unary(
    frontend: &Arc<Frontend>,
    path: &str,
    method: UnaryMethod,
    request: tonic::Request<Bytes>,
) -> Result<tonic::Response<Bytes>, Status> {
    // A client finds the leader with `GetCluster`, even if its credentials are malformed. That
    // method never looks at its caller.
    let caller = if path == "/quorid.v1.Cluster/GetCluster" {
        Caller::new(ClientAddress::server())
    } else {
        caller(&request)?
    };
    let response = method(Call::new(frontend, &caller), request.into_inner()).await?;
    Ok(answer(response.value, response.revision))
}
