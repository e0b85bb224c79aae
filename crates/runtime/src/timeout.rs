//! A time limit for requests that are retried until they succeed.

use std::time::Duration;

use tokio::time::Instant;

const FACTOR_MAX: u32 = 4;
/// Time for which a slow request raises the limit. Fast requests in between do not lower it,
/// because a server may be slow for some requests only.
const REMEMBERED_FOR: Duration = Duration::from_secs(5 * 60);

/// Raises the time limit for one server to twice the duration of its last slow request, up to four
/// times the base limit. Otherwise every retry would time out like the first attempt.
#[derive(Debug, Clone, Copy, Default)]
pub struct AdaptiveTimeout {
    /// End and duration of the last request that reached the base limit.
    slow_request: Option<(Instant, Duration)>,
}

impl AdaptiveTimeout {
    /// The time limit for the next request. `base_limit` applies if no recent request was slow.
    #[must_use]
    pub fn limit(&self, base_limit: Duration) -> Duration {
        match self.slow_request {
            Some((ended, took)) if ended.elapsed() < REMEMBERED_FOR => {
                (took * 2).min(base_limit * FACTOR_MAX)
            }
            Some(_) | None => base_limit,
        }
    }

    /// Records how long a request took to finish or time out.
    pub fn record(&mut self, base_limit: Duration, took: Duration) {
        if took >= base_limit {
            self.slow_request = Some((Instant::now(), took));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_limit_grows_to_a_bound_and_returns_to_normal() {
        let base_limit = Duration::from_secs(5);
        let mut timeout = AdaptiveTimeout::default();
        for (took_s, limit_s) in [(4, 5), (5, 10), (1, 10), (10, 20), (20, 20)] {
            timeout.record(base_limit, Duration::from_secs(took_s));
            assert_eq!(timeout.limit(base_limit).as_secs(), limit_s);
        }
        tokio::time::advance(REMEMBERED_FOR).await;
        assert_eq!(timeout.limit(base_limit), base_limit);
    }
}
