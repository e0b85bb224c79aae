//! Whole API calls that a follower passes to the leader, because they are more than one command:
//! a change of the members, for example. This module only transports their bytes.
//!
//! **Invariant:** such a call need not be idempotent, so it is repeated only if the leader has
//! answered that it does not lead.

use quorid_directory::{ClientAddress, CommonName, ObjectId, Principal, Revision, TokenId};
use quorid_runtime::seams::BoxFuture;
use quorid_state::proto::{self as state, principal};
use tonic::{Code, Status};
use tracing::debug;

use super::{
    leader_channel::ForwardedRequestError,
    leader_operations::{Leader, LeaderSearch},
};
use crate::{
    ClusterMember, RaftNode, ServerUnavailable,
    peer::{
        peer_service::IntoGrpcStatus as _,
        wire::proto::{ForwardRequest, ForwardResponse},
    },
    start::bootstrap::status_text,
};

/// A call of the API whose client another server has authenticated.
#[derive(Debug, Clone)]
pub struct ForwardedCall {
    /// gRPC path of the method.
    pub path: String,
    /// The encoded request message.
    pub request: Vec<u8>,
    /// The identity that the client has proved.
    pub principal: Principal,
    /// Network address of the client.
    pub client: ClientAddress,
    /// Whether the change is only validated.
    pub dry_run: bool,
}

/// Function that executes a forwarded call. Its future runs on a thread for clients, and returns
/// `None` if the call must go to another leader.
pub type ForwardedCallHandler =
    Box<dyn Fn(ForwardedCall) -> BoxFuture<'static, Option<ForwardResponse>> + Send + Sync>;

impl RaftNode {
    /// Sets the function that executes forwarded calls while this server leads. Call it once.
    pub fn set_call_handler(&self, handler: ForwardedCallHandler) {
        let set = self.inner.calls.set(handler);
        assert!(set.is_ok(), "a node has one front end");
    }

    /// Has the current leader execute a call, and waits until [`RaftNode::read`] shows its effect.
    /// Only the search for a leader has a time limit: the caller must limit the call itself.
    pub fn forward_call(
        &self,
        call: ForwardedCall,
    ) -> BoxFuture<'_, Result<ForwardResponse, ServerUnavailable>> {
        Box::pin(async move {
            let mut search = LeaderSearch::new(self);
            let response = loop {
                let response = match search.next().await? {
                    Leader::Local => self.execute_call(call.clone()).await?,
                    Leader::Remote(leader) => self.send_call(&leader, &call).await?,
                };
                match response {
                    Some(response) => break response,
                    None => search
                        .record_failure(ForwardedRequestError::Retry(self.not_leader(None)))?,
                }
            };
            // The outcome is known even if this server never gets the revision, as after its
            // removal.
            if let Err(why) = self.wait_applied(Revision(response.revision)).await {
                debug!("answering a forwarded call before its effect is visible: {why}");
            }
            Ok(response)
        })
    }

    /// Sends a call to `leader`. Returns `None` if that server does not lead.
    async fn send_call(
        &self,
        leader: &ClusterMember,
        call: &ForwardedCall,
    ) -> Result<Option<ForwardResponse>, ServerUnavailable> {
        let request = ForwardRequest {
            path: call.path.clone(),
            request: call.request.clone(),
            principal: Some(principal_message(&call.principal)),
            client: call.client.as_str().to_owned(),
            dry_run: call.dry_run,
        };
        // Unlike other requests, this one outlasts a change of the leader, which it may cause. If
        // the leader becomes unreachable, the connection's pings end it.
        let mut client = self.inner.leader.client(leader);
        match client.forward(request).await {
            Ok(response) => Ok(Some(response.into_inner())),
            Err(status) if status.code() == Code::FailedPrecondition => Ok(None),
            // The leader runs version 0.5.
            Err(status) if status.code() == Code::Unimplemented => {
                Err(self.not_leader(Some(leader.id)))
            }
            Err(status) => {
                debug!("a forwarded call failed: {}", status_text(&status));
                Err(ServerUnavailable::OutcomeUnknown)
            }
        }
    }

    /// Executes a call at this server. Returns `None` if it must go to another leader.
    async fn execute_call(
        &self,
        call: ForwardedCall,
    ) -> Result<Option<ForwardResponse>, ServerUnavailable> {
        let Some(handler) = self.inner.calls.get() else {
            return Ok(None);
        };
        // A task of its own keeps the state away from the consensus thread. It also outlives the
        // follower's connection, which a removal of that follower closes halfway.
        let task = self.parts().threads.spawn(handler(call));
        task.await.map_err(|_| ServerUnavailable::OutcomeUnknown)
    }
}

/// Executes a call for a client of another server.
pub(crate) async fn answer(
    node: &RaftNode,
    request: ForwardRequest,
) -> Result<ForwardResponse, Status> {
    let principal = request.principal.and_then(principal_from);
    let call = ForwardedCall {
        path: request.path,
        request: request.request,
        principal: principal.ok_or_else(|| Status::invalid_argument("malformed principal"))?,
        client: ClientAddress::parse(&request.client).or_invalid()?,
        dry_run: request.dry_run,
    };
    let response = node.execute_call(call).await.or_unavailable()?;
    response.ok_or_else(|| Status::failed_precondition("this server does not lead"))
}

fn principal_message(principal: &Principal) -> state::Principal {
    let principal = match principal {
        Principal::Unauthenticated => principal::Principal::Anyone(state::Nothing {}),
        Principal::Admin(name) => principal::Principal::Operator(name.to_string()),
        Principal::Account { id, password } => {
            principal::Principal::Account(state::PrincipalAccount {
                id: id.as_bytes().to_vec(),
                password: password.0,
            })
        }
        Principal::Token { id, account } => principal::Principal::Token(state::PrincipalToken {
            id: id.as_bytes().to_vec(),
            account: account.as_bytes().to_vec(),
        }),
    };
    state::Principal {
        principal: Some(principal),
    }
}

fn principal_from(message: state::Principal) -> Option<Principal> {
    Some(match message.principal? {
        principal::Principal::Anyone(_) => Principal::Unauthenticated,
        principal::Principal::Operator(name) => {
            Principal::Admin(CommonName::from_certificate(&name))
        }
        principal::Principal::Account(account) => Principal::Account {
            id: ObjectId::from_bytes(account.id.try_into().ok()?),
            password: Revision(account.password),
        },
        principal::Principal::Token(token) => Principal::Token {
            id: TokenId::from_bytes(token.id.try_into().ok()?),
            account: ObjectId::from_bytes(token.account.try_into().ok()?),
        },
    })
}
