//! Exchange of status information between servers, so that a client can ask one server for the
//! status of all servers.
//!
//! The gRPC front end encodes and decodes the status. This module only transports the bytes.

use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use tokio::time::timeout;
use tonic::Status;

use super::{peer_service::IntoGrpcStatus as _, wire::proto};
use crate::{RaftNode, start::bootstrap::status_text};

/// Time-out for another server's answer with its status. After that, the server counts as
/// unreachable.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(500);

/// Status of a server, as it is sent to other servers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PeerStatus {
    /// An encoded `ServerStatus` message of the public API.
    pub status: Vec<u8>,
    /// An encoded `SiteReport` message of the public API.
    pub site: Vec<u8>,
}

/// Function that returns the status of this server; `None` while the server is shutting down.
pub type ServerStatusCallback = Box<dyn Fn() -> Option<PeerStatus> + Send + Sync>;

impl RaftNode {
    /// Sets the function that returns this server's status for other servers. Call it once.
    pub fn set_status_provider(&self, describe: ServerStatusCallback) {
        let set = self.inner.describe.set(describe);
        assert!(set.is_ok(), "a node has one front end");
    }

    /// Asks all other members for their status. Returns the status of each by server id, or the
    /// reason why it is missing.
    pub async fn peer_statuses(&self) -> Vec<(u64, Result<PeerStatus, String>)> {
        let state = self.state();
        let peers = &self.parts().peers;
        let requests = state.others().map(|other| async {
            let mut client = peers.vote_client(other.id, &other.server);
            let answer = timeout(ANSWER_TIMEOUT, client.describe(proto::DescribeRequest {}));
            let result = match answer.await {
                Ok(Ok(answer)) => {
                    let proto::DescribeResponse { status, site } = answer.into_inner();
                    Ok(PeerStatus { status, site })
                }
                Ok(Err(status)) => Err(status_text(&status)),
                Err(_) => Err(format!(
                    "no response within {} ms",
                    ANSWER_TIMEOUT.as_millis()
                )),
            };
            (other.id, result)
        });
        join_all(requests).await
    }
}

/// Answers another server that asks for this server's status. The work runs in the thread pool,
/// because it reads the state.
pub(crate) async fn answer(node: RaftNode) -> Result<proto::DescribeResponse, Status> {
    let threads = Arc::clone(&node.parts().threads);
    let describe = move || node.inner.describe.get().and_then(|describe| describe());
    let report = threads.run_in_pool(describe).await.or_internal()?;
    let PeerStatus { status, site } =
        report.ok_or_else(|| Status::unavailable("this server is starting or stopping"))?;
    Ok(proto::DescribeResponse { status, site })
}
