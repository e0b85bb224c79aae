//! Pauses between the retries of a call.

use std::time::Duration;

/// Upper limit of the first pause.
const FIRST_MS: u64 = 10;
const MAX_MS: u64 = 500;
/// Longest pause that a server can ask for.
const REQUESTED_MAX: Duration = Duration::from_secs(10);

/// Exponential backoff with full jitter: a random pause of up to 10 ms, 20 ms, ... 500 ms, so that
/// clients whose calls failed together do not retry together.
#[derive(Debug, Default)]
pub(crate) struct RetryBackoff {
    /// Number of pauses so far. Each one doubles the upper limit.
    rounds: u32,
    /// Minimum of the next pause.
    requested: Duration,
}

impl RetryBackoff {
    /// Upper limit of the next pause before a retry, in ms.
    fn bound_ms(&self) -> u64 {
        (FIRST_MS << self.rounds.min(16)).min(MAX_MS)
    }

    pub(crate) fn next(&mut self) -> Duration {
        let bound_us = self.bound_ms() * 1_000;
        self.rounds += 1;
        let requested = std::mem::take(&mut self.requested);
        requested.max(Duration::from_micros(rand::random_range(0..=bound_us)))
    }

    /// Makes the next pause at least as long as an overloaded server has requested, plus up to 50%
    /// jitter. Returns that time.
    pub(crate) fn wait_at_least(&mut self, requested: Duration) -> Duration {
        let requested = requested.min(REQUESTED_MAX);
        self.requested = rand::random_range(requested..=requested + requested / 2);
        self.requested
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_grow_to_half_a_second_and_stay_there() {
        let mut backoff = RetryBackoff::default();
        for bound_ms in [10, 20, 40, 80, 160, 320, 500, 500] {
            assert_eq!(backoff.bound_ms(), bound_ms);
            assert!(backoff.next() <= Duration::from_millis(bound_ms));
        }
        backoff.rounds = u32::MAX - 1;
        assert!(backoff.next() <= Duration::from_millis(MAX_MS));
    }

    #[test]
    fn the_pause_that_a_server_asks_for_holds_once_and_is_bounded() {
        let mut backoff = RetryBackoff::default();
        backoff.wait_at_least(Duration::from_secs(1));
        assert!((1000..=1500).contains(&backoff.next().as_millis()));
        assert!(backoff.next() <= Duration::from_millis(20));
        backoff.wait_at_least(Duration::MAX);
        assert!((10..=15).contains(&backoff.next().as_secs()));
    }
}
