//! Whether this server should get requests, and how fast it should accept bulk writes.

use std::time::Duration;

use tokio::time::sleep;

use crate::{RaftNode, metrics::Pick as _};

/// Readiness also changes as time passes, so there is no event to wait for.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Reason why a load balancer should not send requests to a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NotReady {
    /// The server has heard from no leader since it started, or for longer than an election takes.
    #[error("no leader is known; is a majority of the servers up and connected?")]
    NoLeader,
    /// The state has made no progress for seconds.
    #[error("the server is not applying changes; is its disk responding?")]
    Stalled,
    /// Requests would wait long for committed entries.
    #[error("the server is catching up with the leader")]
    Behind,
    /// The server cannot serve single sign-on yet.
    #[error("the server is fetching the cluster secret")]
    FetchingSecret,
}

impl RaftNode {
    /// Succeeds if this server can serve requests promptly. Reads nothing from disk.
    pub fn check_ready(&self) -> Result<(), NotReady> {
        let tracker = self.parts().local.contact.tracker();
        let state = self.state();
        let leads = state.leads();
        // A leader stays ready under any load. Otherwise a large import could make all servers
        // unready, and leave a load balancer without a target.
        let keeps_up = tracker.keeps_up() || (leads && self.has_applied_term(state.term));
        if !leads && !tracker.has_contact() {
            Err(NotReady::NoLeader)
        } else if self.is_stalled() {
            Err(NotReady::Stalled)
        } else if !keeps_up {
            Err(NotReady::Behind)
        } else if self.parts().secrets.is_fetching() {
            Err(NotReady::FetchingSecret)
        } else {
            Ok(())
        }
    }

    /// Whether this server has applied an entry of this term. A leader serves nobody before that.
    pub(crate) fn has_applied_term(&self, term: u64) -> bool {
        let applied = self.raft().data_metrics().pick(|now| now.last_applied);
        applied.is_some_and(|last| last.leader_id.term >= term)
    }

    /// Waits until [`check_ready`](Self::check_ready) succeeds.
    pub async fn wait_ready(&self) {
        while self.check_ready().is_err() {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// The time that a bulk write should wait, so that some voter stays able to take over.
    #[must_use]
    pub fn write_delay(&self) -> Duration {
        if self.state().leads() {
            self.parts().peers.followers().write_delay()
        } else {
            self.parts().local.contact.write_delay()
        }
    }
}
