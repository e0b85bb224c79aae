//! Limits how often read-only tokens have the SCIM targets queried again.
//!
//! Each such query is a command in the log. It is delayed instead of denied, because
//! `quorid provisioning status --wait` needs only the read scope.

use std::time::Duration;

use tokio::{
    sync::Mutex,
    time::{Instant, sleep_until},
};

/// Minimum time between two queries. It is below a client's default time limit for one attempt.
const INTERVAL: Duration = Duration::from_secs(1);

/// The queue that all read-only tokens share at one server.
#[derive(Default)]
pub(crate) struct RecheckQueue {
    last_turn: Mutex<Option<Instant>>,
}

impl RecheckQueue {
    pub(super) async fn wait_for_turn(&self) {
        let mut last_turn = self.last_turn.lock().await;
        if let Some(last) = *last_turn {
            sleep_until(last + INTERVAL).await;
        }
        *last_turn = Some(Instant::now());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn concurrent_rechecks_take_turns() {
        let queue = RecheckQueue::default();
        let start = Instant::now();
        queue.wait_for_turn().await;
        assert_eq!(start.elapsed(), Duration::ZERO);
        tokio::join!(queue.wait_for_turn(), queue.wait_for_turn());
        assert!(start.elapsed() >= 2 * INTERVAL);
    }
}
