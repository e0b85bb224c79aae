//! Hands leadership over when this server's disk has stopped answering. Heartbeats do not wait for
//! the disk, so the followers would never notice it. A disk that is only slow keeps its leader.

use std::{sync::atomic::Ordering, time::Duration};

use tokio::{task::JoinHandle, time::sleep};
use tracing::error;

use crate::{RaftNode, forwarding::answer_followers::WeakNode, metrics::Pick as _};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Watches whether committed entries get applied and requests get read, until the node stops.
pub(crate) async fn watch(node: WeakNode) {
    let mut progress = 0;
    let mut rows_read = 0;
    // An empty task that probes the client connection threads. If those are blocked on the disk,
    // nothing is proposed, so no backlog would reveal the stall.
    let mut probe = None::<JoinHandle<()>>;
    // Sum of check intervals rather than elapsed time, so that a suspension of the whole process
    // does not count.
    let mut stalled_for = Duration::ZERO;
    loop {
        sleep(CHECK_INTERVAL).await;
        let Some(node) = node.upgrade() else {
            return;
        };
        let has_progressed = replace_count(&mut progress, node.parts().store.progress());
        let has_read = replace_count(&mut rows_read, node.parts().store.rows_read());
        let is_probe_waiting = probe.as_ref().is_some_and(|probe| !probe.is_finished());
        if !is_probe_waiting {
            probe = Some(node.parts().threads.connection_runtime().spawn(async {}));
        }
        // Work is waiting if committed entries are not applied yet, or if the connection threads
        // neither ran the probe nor read rows. Threads that read rows are busy, not blocked.
        let is_work_waiting = node.has_backlog() || (is_probe_waiting && !has_read);
        if has_progressed || !is_work_waiting {
            stalled_for = Duration::ZERO;
            node.inner.is_stalled.store(false, Ordering::Relaxed);
            continue;
        }
        stalled_for += CHECK_INTERVAL;
        let config = node.config();
        let election_max_ms = config.timing.election_max_ms;
        let stall_limit = config.write_timeout + Duration::from_millis(2 * election_max_ms);
        if stalled_for < stall_limit {
            continue;
        }
        let was_stalled = node.inner.is_stalled.swap(true, Ordering::Relaxed);
        if !was_stalled {
            error!(
                event = "state_stalled",
                "this server has made no progress for {stalled_for:?}; its disk may be unresponsive"
            );
        }
        if node.state().leads()
            && let Some(successor) = node.successor()
        {
            node.hand_over(&successor).await;
            // Restart the wait, so that leadership does not rotate at full speed if all disks hang.
            stalled_for = Duration::ZERO;
        }
    }
}

/// Stores a new count, and returns whether it differs.
fn replace_count(count: &mut u64, new: u64) -> bool {
    std::mem::replace(count, new) != new
}

impl RaftNode {
    /// Whether committed entries or requests have waited for seconds without any progress of the
    /// state.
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
