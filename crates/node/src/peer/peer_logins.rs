//! Transport of recent logins between servers. The service layer stores and interprets them.

use futures_util::future::join_all;
use tokio::time::timeout;
use tonic::{Response, Status};

use super::{
    peer_status::ANSWER_TIMEOUT,
    wire::proto::{RecentLoginsRequest, RecentLoginsResponse},
};
use crate::RaftNode;

/// Function that returns this server's hourly counts of logins, and the logins that are asked for.
pub(crate) type LoginsCallback =
    Box<dyn Fn(&RecentLoginsRequest) -> RecentLoginsResponse + Send + Sync>;

impl RaftNode {
    /// Sets the function that returns this server's logins for other servers. Call it once.
    pub fn set_login_provider(&self, callback: LoginsCallback) {
        let set = self.inner.logins.set(callback);
        assert!(set.is_ok(), "a node has one service");
    }

    /// Asks all other members for their logins. Returns the name of each with its answer, which is
    /// `None` if the server is silent or too old.
    pub async fn peer_logins(
        &self,
        request: &RecentLoginsRequest,
    ) -> Vec<(String, Option<RecentLoginsResponse>)> {
        let state = self.state();
        let requests = state.others().map(|other| async {
            let peers = &self.parts().peers;
            let mut client = peers.vote_client(other.id, &other.server);
            let answer = timeout(ANSWER_TIMEOUT, client.recent_logins(request.clone())).await;
            let logins = answer.ok().and_then(Result::ok).map(Response::into_inner);
            (other.server.name.clone(), logins)
        });
        join_all(requests).await
    }
}

/// Answers another server that asks for this server's logins.
pub(crate) fn answer(
    node: &RaftNode,
    request: &RecentLoginsRequest,
) -> Result<RecentLoginsResponse, Status> {
    let callback = node.inner.logins.get();
    let callback = callback.ok_or_else(|| Status::unavailable("this server is starting"))?;
    Ok(callback(request))
}
