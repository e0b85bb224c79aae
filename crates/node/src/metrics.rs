//! Reads the metrics that the Raft engine publishes.
//!
//! **Invariant:** no lock is taken while metrics are borrowed. The engine waits for each borrower
//! before it publishes, and the owner of that lock may wait for the metrics.

use openraft::{
    async_runtime::watch::WatchReceiver as _, metrics::RaftServerMetrics,
    type_config::alias::WatchReceiverOf,
};
use tokio::sync::watch;

use super::types::{RaftEngine, TypeConfig};

/// The only way to read a channel of metrics.
pub(crate) trait Pick<M> {
    /// Returns a copy of some metrics. `part` is a plain function, so that it can capture no lock.
    fn pick<T>(&self, part: fn(&M) -> T) -> T;
}

impl<M: Send + Sync> Pick<M> for WatchReceiverOf<TypeConfig, M> {
    #[expect(clippy::disallowed_methods, reason = "this is the one borrow")]
    fn pick<T>(&self, part: fn(&M) -> T) -> T {
        part(&self.borrow_watched())
    }
}

type ServerMetrics = RaftServerMetrics<TypeConfig>;

/// Follows this server's vote, role and members. The engine's own channel for them also changes
/// with every message from the leader, so one task filters it for all clones.
#[derive(Clone)]
pub(crate) struct RoleWatch {
    metrics: WatchReceiverOf<TypeConfig, ServerMetrics>,
    changes: watch::Receiver<()>,
}

impl RoleWatch {
    /// Also returns the filter, which must be polled. It completes when the engine stops.
    pub(crate) fn new(raft: &RaftEngine) -> (Self, impl Future<Output = ()> + use<>) {
        let (sender, changes) = watch::channel(());
        let mut metrics = raft.server_metrics();
        let mut seen = metrics.pick(Clone::clone);
        let filter = async move {
            while metrics.changed().await.is_ok() {
                let now = metrics.pick(Clone::clone);
                // Copy this field first, so that the comparison ignores it.
                seen.last_leader_contact = now.last_leader_contact;
                if seen != now {
                    seen = now;
                    sender.send_replace(());
                }
            }
        };
        let metrics = raft.server_metrics();
        (Self { metrics, changes }, filter)
    }

    /// Waits for the next change. Fails once the engine has stopped.
    pub(crate) async fn changed(&mut self) -> Result<(), watch::error::RecvError> {
        self.changes.changed().await
    }

    pub(crate) fn pick<T>(&self, part: fn(&ServerMetrics) -> T) -> T {
        self.metrics.pick(part)
    }
}
