//! Timeouts that grow, so that a retry does not fail for the same reason as the attempt before it.

use std::{future::Future, time::Duration};

use parking_lot::Mutex;
use tokio::time::{Instant, error::Elapsed, timeout};

/// The longest timeout. It lets a message of 1 MiB cross a link of 70 kbit/s.
const LIMIT_MAX: Duration = Duration::from_secs(120);

/// The timeout for the retry of an attempt that has failed after this time.
pub(super) fn lengthen(waited: Duration) -> Duration {
    (2 * waited).min(LIMIT_MAX)
}

/// A timeout that doubles when it expires, and shrinks again when the work becomes faster.
pub(super) struct Patience {
    initial: Duration,
    limit: Mutex<Duration>,
}

impl Patience {
    pub(super) fn new(initial: Duration) -> Self {
        Self {
            initial,
            limit: Mutex::new(initial),
        }
    }

    pub(super) async fn wait<T>(&self, work: impl Future<Output = T>) -> Result<T, Elapsed> {
        let limit = *self.limit.lock();
        let began = Instant::now();
        let result = timeout(limit, work).await;
        *self.limit.lock() = lengthen(began.elapsed()).max(self.initial);
        result
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn slow_work_succeeds_after_some_attempts_and_fast_work_resets_the_limit() {
        let patience = Patience::new(Duration::from_secs(5));
        for (seconds, succeeds) in [
            (12, false),
            (12, false),
            (12, true),
            (12, true),
            (1, true),
            (6, false),
        ] {
            let result = patience.wait(sleep(Duration::from_secs(seconds))).await;
            assert_eq!(result.is_ok(), succeeds);
        }
    }
}
