//! Limits how many passwords an import makes the server hash concurrently.
//!
//! A small host needs half a second per hash. With too many in flight, the last ones would time out
//! in the queue, and logins would wait behind them.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::{sync::Semaphore, time::Instant};

/// Initial limit for concurrent requests with a password.
const INITIAL_LIMIT: usize = 2;
/// The limit grows by one with each request that is faster than this, and shrinks with each that
/// takes twice as long.
const FAST: Duration = Duration::from_millis(500);

/// Adaptive limit for requests with a password.
pub(super) struct PasswordRequestLimit {
    permits: Semaphore,
    limit: Mutex<usize>,
    limit_max: usize,
}

impl PasswordRequestLimit {
    pub(super) fn up_to(limit_max: usize) -> Self {
        Self {
            permits: Semaphore::new(INITIAL_LIMIT),
            limit: Mutex::new(INITIAL_LIMIT),
            limit_max,
        }
    }

    /// Runs a request as soon as the limit allows it, and adapts the limit to its duration.
    pub(super) async fn run<T>(&self, request: impl Future<Output = T>) -> T {
        let permit = self
            .permits
            .acquire()
            .await
            .expect("the semaphore is never closed");
        let start = Instant::now();
        let result = request.await;
        let elapsed = start.elapsed();
        let mut limit = self.limit.lock();
        if elapsed < FAST && *limit < self.limit_max {
            *limit += 1;
            self.permits.add_permits(1);
        } else if elapsed > 2 * FAST && *limit > 1 {
            *limit -= 1;
            permit.forget();
        }
        result
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn no_request_waits_long_in_the_queue_of_a_server_and_a_fast_one_gets_many() {
        for (hash_ms, limit_min) in [(600, 1), (5, 64)] {
            let limit = PasswordRequestLimit::up_to(64);
            let thread = Semaphore::new(1);
            let request = || async {
                let start = Instant::now();
                let _hashing = thread.acquire().await;
                tokio::time::sleep(Duration::from_millis(hash_ms)).await;
                start.elapsed()
            };
            let elapsed = join_all((0..200).map(|_| limit.run(request()))).await;
            assert!(
                elapsed.iter().all(|time| *time < 3 * FAST),
                "{hash_ms}: {elapsed:?}"
            );
            assert!(*limit.limit.lock() >= limit_min, "{hash_ms}");
        }
    }
}
