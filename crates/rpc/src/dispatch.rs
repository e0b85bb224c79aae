//! Routes a gRPC call of the package `quorid.v1` to its method.

use std::{future::ready, sync::Arc};

use axum::{
    extract::{Request, State},
    response::Response,
};
use futures_util::TryStreamExt as _;
use prost::bytes::Bytes;
use quorid_admin::methods::{UnaryMethod, unary_method};
use quorid_api::{encoded::BytesCodec, proto::WatchClusterRequest};
use quorid_directory::ClientAddress;
use quorid_frontend::{Frontend, caller_of};
use quorid_service::{Caller, Interface};
use tonic::{Status, codec::Codec, server::Grpc};
use tonic_prost::ProstCodec;
use tower::service_fn;

use crate::{
    addresses,
    limits::{self, MESSAGE_BYTES_MAX},
    requests,
};
use quorid_admin::{
    call::{Call, answer},
    cluster::calls as cluster,
    history::calls as changes,
    status,
};

pub(super) async fn dispatch(State(frontend): State<Arc<Frontend>>, request: Request) -> Response {
    let uri = request.uri().clone();
    let path = uri.path();
    let frontend = &frontend;
    let response = match path {
        "/quorid.v1.Requests/Exchange" => {
            let method = service_fn(|request| ready(requests::exchange(frontend, request)));
            let mut server = server(ProstCodec::default(), MESSAGE_BYTES_MAX);
            server.streaming(method, request).await
        }
        "/quorid.v1.Changes/WatchChanges" => {
            let method = service_fn(|request| changes::watch_changes(frontend, request));
            let mut server = server(ProstCodec::default(), MESSAGE_BYTES_MAX);
            server.server_streaming(method, request).await
        }
        "/quorid.v1.Cluster/WatchCluster" => {
            let method = service_fn(|request: tonic::Request<WatchClusterRequest>| {
                let hides_addresses = request.extensions().get::<addresses::Hidden>().is_some();
                let views = cluster::watch_cluster(frontend).map_ok(move |mut view| {
                    if hides_addresses {
                        addresses::hide(&mut view.servers);
                    }
                    view
                });
                ready(Ok(tonic::Response::new(views)))
            });
            let mut server = server(ProstCodec::default(), MESSAGE_BYTES_MAX);
            server.server_streaming(method, request).await
        }
        "/quorid.v1.Cluster/Backup" => {
            let method = service_fn(|request| cluster::backup(frontend, request));
            let mut server = server(ProstCodec::default(), MESSAGE_BYTES_MAX);
            server.server_streaming(method, request).await
        }
        _ => match unary_method(path) {
            Some(method) => {
                let caller = caller_of(request.headers(), request.extensions(), Interface::Api);
                let caller = caller.map_err(status::to_status);
                let (bytes_max, permit) = match &caller {
                    Ok(caller) => match limits::admit_transfer(frontend, path, caller).await {
                        Ok(permit) => (limits::message_bytes_max(path), permit),
                        Err(status) => return status.into_http(),
                    },
                    Err(_) => (MESSAGE_BYTES_MAX, None),
                };
                let request = if permit.is_some() {
                    request.map(limits::require_progress)
                } else {
                    request
                };
                let method =
                    service_fn(|request| call_unary(frontend, path, method, &caller, request));
                server(BytesCodec, bytes_max).unary(method, request).await
            }
            None => Status::unimplemented("").into_http(),
        },
    };
    response.map(axum::body::Body::new)
}

/// Returns tonic's handler for a call whose request messages have at most this size.
fn server<C: Codec>(codec: C, bytes_max: usize) -> Grpc<C> {
    Grpc::new(codec).max_decoding_message_size(bytes_max)
}

async fn call_unary(
    frontend: &Arc<Frontend>,
    path: &str,
    method: UnaryMethod,
    caller: &Result<Caller, Status>,
    request: tonic::Request<Bytes>,
) -> Result<tonic::Response<Bytes>, Status> {
    // A client finds the leader with `GetCluster`, even if its credentials are malformed. That
    // method never looks at its caller.
    let caller = if path == "/quorid.v1.Cluster/GetCluster" {
        &Caller::new(ClientAddress::server())
    } else {
        caller.as_ref().map_err(Status::clone)?
    };
    let hides_addresses = request.extensions().get::<addresses::Hidden>().is_some();
    let mut response = method(Call::new(frontend, caller), request.into_inner()).await?;
    if hides_addresses {
        response.value = addresses::hide_in_response(path, response.value);
    }
    Ok(answer(response.value, response.revision))
}
