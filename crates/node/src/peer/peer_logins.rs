//! Transport of recent logins between servers. The service layer stores and interprets them.

use futures_util::future::join_all;
use tokio::time::timeout;
use tonic::Status;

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
    pub fn report_logins_by(&self, report: LoginsCallback) {
        let set = self.inner.logins.set(report);
        assert!(set.is_ok(), "a node has one service");
    }

    /// Asks all other members for their logins. Returns the name of each with its answer, which is
    /// `None` if the server is silent or too old.
    pub async fn logins_of_others(
        &self,
        request: &RecentLoginsRequest,
    ) -> Vec<(String, Option<RecentLoginsResponse>)> {
        let state = self.state();
        let others = state
            .servers
            .iter()
            .filter(|server| server.id != state.this);
        let asked = others.map(|other| async {
            let peers = &self.parts().peers;
            let mut client = peers.vote_connection_client(other.id, &other.server);
            let answer = client.recent_logins(request.clone());
            let answer = timeout(ANSWER_TIMEOUT, answer)
                .await
                .ok()
                .and_then(Result::ok);
            (
                other.server.name.clone(),
                answer.map(|answer| answer.into_inner()),
            )
        });
        join_all(asked).await
    }
}

/// Answers another server that asks for this server's logins.
pub(crate) fn answer(
    node: &RaftNode,
    request: &RecentLoginsRequest,
) -> Result<RecentLoginsResponse, Status> {
    let report = node.inner.logins.get();
    let report = report.ok_or_else(|| Status::unavailable("this server is starting"))?;
    Ok(report(request))
}
