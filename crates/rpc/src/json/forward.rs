//! Passes the calls that only the leader can execute from a follower to the leader. A gRPC client
//! follows `NOT_LEADER` itself, but a client of the public URL cannot choose its server.

use std::sync::{Arc, Weak};

use axum::body::Bytes;
use quorid_admin::{call::Call, methods::unary_method, status};
use quorid_api::Reason;
use quorid_directory::Revision;
use quorid_frontend::Frontend;
use quorid_service::{AtRevision, Caller, ForwardResponse, ForwardedCall};
use tokio::time::timeout;
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use super::routes::Route;
use crate::limits;

/// The only methods that a follower forwards and a leader accepts. All of them need the Admin role.
const METHODS: [&str; 8] = [
    "/quorid.v1.Cluster/AddServer",
    "/quorid.v1.Cluster/MoveServer",
    "/quorid.v1.Cluster/RaiseLevel",
    "/quorid.v1.Cluster/RemoveServer",
    "/quorid.v1.Cluster/ReplaceServer",
    "/quorid.v1.Cluster/TransferLeadership",
    "/quorid.v1.Sso/RenewKeys",
    "/quorid.v1.Sso/SetIssuer",
];

/// Calls the method of a route at this server, or else at the leader if it needs the leader.
pub(super) async fn call_anywhere(
    frontend: &Arc<Frontend>,
    caller: &Caller,
    route: &Route,
    request: Bytes,
) -> Result<AtRevision<Bytes>, Status> {
    let path = route.grpc_path.as_str();
    let call = Call::new(frontend, caller);
    if !METHODS.contains(&path) {
        return (route.call)(call, request).await;
    }
    let result = (route.call)(call, request.clone()).await;
    if !result.as_ref().is_err_and(is_not_leader) {
        return result;
    }
    let cluster = frontend.service.cluster();
    let forwarded = Box::pin(cluster.forward_call(caller, path, request.to_vec()));
    let response = forwarded.await.map_err(status::to_status)?;
    let body = Bytes::from(response.body);
    let code = Code::from_i32(response.code);
    if code != Code::Ok {
        return Err(Status::with_details(code, response.message, body));
    }
    Ok(AtRevision {
        value: body,
        revision: Revision(response.revision),
    })
}

/// Makes this server execute the calls that followers forward. Call it once.
pub fn serve_forwarded_calls(frontend: &Arc<Frontend>) {
    // A strong reference would be a cycle, because the front end owns the node.
    let weak = Arc::downgrade(frontend);
    let cluster = frontend.service.cluster();
    cluster.set_call_handler(Box::new(move |call| {
        Box::pin(execute(Weak::clone(&weak), call))
    }));
}

/// Executes a forwarded call. Its method checks the client's permissions again, and writes the
/// audit line. Returns `None` if this server cannot execute it as the leader.
async fn execute(frontend: Weak<Frontend>, call: ForwardedCall) -> Option<ForwardResponse> {
    if !METHODS.contains(&call.path.as_str()) {
        return None;
    }
    let frontend = frontend.upgrade()?;
    let method = unary_method(&call.path)?;
    let caller = Caller::forwarded(&call);
    let deadline = limits::deadline_max(&call.path);
    let pending = method(Call::new(&frontend, &caller), call.request.into());
    let result = match timeout(deadline, pending).await {
        Ok(result) => result,
        Err(_elapsed) => Err(status::deadline_exceeded(deadline)),
    };
    match result {
        Ok(answer) => Some(ForwardResponse {
            body: answer.value.to_vec(),
            revision: answer.revision.0,
            ..ForwardResponse::default()
        }),
        Err(error) if is_not_leader(&error) => None,
        Err(error) => Some(ForwardResponse {
            code: error.code().into(),
            message: error.message().to_owned(),
            body: error.details().to_vec(),
            revision: 0,
        }),
    }
}

fn is_not_leader(error: &Status) -> bool {
    let info = error.get_details_error_info();
    info.is_some_and(|info| info.reason == Reason::NotLeader.as_str())
}

#[cfg(test)]
mod tests {
    use super::METHODS;
    use crate::json::routes::ROUTES;

    #[test]
    fn every_forwarded_method_has_a_route() {
        for path in METHODS {
            assert!(ROUTES.iter().any(|route| route.grpc_path == path), "{path}");
        }
    }
}
