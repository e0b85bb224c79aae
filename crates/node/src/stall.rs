//! Hands leadership over when this server's disk has stopped answering. Heartbeats do not wait for the disk, so the
//! followers would never notice it. A disk that is only slow keeps its leader.

use std::{sync::atomic::Ordering, time::Duration};

use tokio::time::sleep;
use tracing::error;

use super::{RaftNode, answer_followers::WeakRaftNodeHandle, metrics::Pick as _};

const LOOK: Duration = Duration::from_secs(1);

/// Watches whether committed entries get applied, until the node stops.
pub(super) async fn watch(node: WeakRaftNodeHandle) {
    let mut progress = 0;
    // A sum of looks, so that the suspension of the whole process does not count.
    let mut waited = Duration::ZERO;
    loop {
        sleep(LOOK).await;
        let Some(node) = node.upgrade() else {
            return;
        };
        let before = std::mem::replace(&mut progress, node.inner.store.progress());
        if before != progress || !node.has_backlog() {
            waited = Duration::ZERO;
            node.inner.is_stalled.store(false, Ordering::Relaxed);
            continue;
        }
        waited += LOOK;
        let config = node.config();
        if waited < config.write_timeout + Duration::from_millis(2 * config.timing.election_max_ms)
        {
            continue;
        }
        if !node.inner.is_stalled.swap(true, Ordering::Relaxed) {
            error!(
                event = "state_stalled",
                "this server has applied nothing for {waited:?}; its disk may hang"
            );
        }
        if node.state().leads()
            && let Some(successor) = node.successor()
        {
            node.hand_over(&successor).await;
            // If all disks hang, leadership must not circle at full speed.
            waited = Duration::ZERO;
        }
    }
}

impl RaftNode {
    /// Whether committed entries have waited for seconds without any progress of the state.
    #[must_use]
    pub fn is_stalled(&self) -> bool {
        self.inner.is_stalled.load(Ordering::Relaxed)
    }

    fn has_backlog(&self) -> bool {
        self.raft()
            .metrics()
            .pick(|now| now.local_committed > now.last_applied)
    }
}
