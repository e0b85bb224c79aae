//! Passes the calls that only the leader can execute from a follower to the leader. A gRPC client
//! follows `NOT_LEADER` itself, but a client of the public URL cannot choose its server, and
//! neither can a plan that runs on a server.

use prost::bytes::Bytes;
use quorid_api::Reason;
use quorid_directory::Revision;
use quorid_service::{AtRevision, IfNotLeader};
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use crate::{call::Call, methods::UnaryMethod, status};

/// The only methods that a follower forwards and a leader accepts. All of them need the Admin role.
pub const METHODS: [&str; 9] = [
    "/quorid.v1.Cluster/AddServer",
    "/quorid.v1.Cluster/MoveServer",
    "/quorid.v1.Cluster/RaiseLevel",
    "/quorid.v1.Cluster/RemoveServer",
    "/quorid.v1.Cluster/ReplaceServer",
    "/quorid.v1.Cluster/TransferLeadership",
    "/quorid.v1.Sso/ChangeSso",
    "/quorid.v1.Sso/RenewKeys",
    "/quorid.v1.Sso/SetIssuer",
];

/// Calls the method with this gRPC path at this server, or else at the leader if it needs the
/// leader and the caller allows forwarding.
pub async fn call_anywhere(
    call: Call<'_>,
    path: &str,
    method: UnaryMethod,
    request: Bytes,
) -> Result<AtRevision<Bytes>, Status> {
    if call.caller.if_not_leader == IfNotLeader::Refuse || !METHODS.contains(&path) {
        return method(call, request).await;
    }
    let result = method(call, request.clone()).await;
    if !result.as_ref().is_err_and(is_not_leader) {
        return result;
    }
    let cluster = call.service.cluster();
    let forwarded = Box::pin(cluster.forward_call(call.caller, path, request.to_vec()));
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

/// Whether a call has failed because it needs the leader.
#[must_use]
pub fn is_not_leader(error: &Status) -> bool {
    let info = error.get_details_error_info();
    info.is_some_and(|info| info.reason == Reason::NotLeader.as_str())
}

#[cfg(test)]
mod tests {
    use super::METHODS;
    use crate::methods::unary_method;

    #[test]
    fn every_forwarded_method_exists() {
        for path in METHODS {
            assert!(unary_method(path).is_some(), "{path}");
        }
    }
}
