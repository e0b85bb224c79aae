//! Reads the metrics that the Raft engine publishes.
//!
//! **Invariant:** no lock is taken while metrics are borrowed. The engine waits for each borrower before it publishes, and
//! the owner of that lock may wait for the metrics.

use openraft::{async_runtime::watch::WatchReceiver as _, type_config::alias::WatchReceiverOf};

use super::types::TypeConfig;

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
