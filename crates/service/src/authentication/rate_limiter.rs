//! Limits per IP address for requests that need no credentials but write to the Raft log.

use std::{collections::HashMap, time::Duration};

use parking_lot::Mutex;
use quorid_runtime::source::SourceAddress;
use tokio::time::Instant;

/// Maximum number of IP addresses to remember. Beyond that, the one with the oldest last request is
/// removed.
const SOURCES_MAX: usize = 16_384;

/// Allows each IP address `requests_max` requests to this server within any `period`.
pub(super) struct RateLimiter {
    requests_max: usize,
    period: Duration,
    requests: Mutex<HashMap<SourceAddress, Vec<Instant>>>,
}

impl RateLimiter {
    pub(super) fn new(requests_max: usize, period: Duration) -> Self {
        Self {
            requests_max,
            period,
            requests: Mutex::default(),
        }
    }

    /// Whether this IP address may send another request. Records the request if so.
    pub(super) fn try_admit(&self, source: SourceAddress, now: Instant) -> bool {
        let mut requests = self.requests.lock();
        if requests.len() >= SOURCES_MAX && !requests.contains_key(&source) {
            let oldest = requests.iter().min_by_key(|(_, times)| times.last());
            if let Some(oldest) = oldest.map(|(source, _)| *source) {
                requests.remove(&oldest);
            }
        }
        let times = requests.entry(source).or_default();
        times.retain(|time| now < *time + self.period);
        let is_allowed = times.len() < self.requests_max;
        if is_allowed {
            times.push(now);
        }
        is_allowed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Duration = Duration::from_hours(24);

    #[test]
    fn requests_are_limited_by_address_in_bounded_memory() {
        let limiter = RateLimiter::new(20, DAY);
        let now = Instant::now();
        let source =
            |number: u32| SourceAddress::from_ip(std::net::Ipv4Addr::from_bits(number).into());
        let first = (0..40).filter(|_| limiter.try_admit(source(1), now));
        assert_eq!(first.count(), 20);
        assert!(limiter.try_admit(source(2), now));
        assert!(limiter.try_admit(source(1), now + DAY));
        // When the limit of remembered client addresses is reached, a new address is accepted and
        // the oldest one is removed.
        let many = 10..10 + u32::try_from(SOURCES_MAX).expect("few");
        for number in many {
            assert!(limiter.try_admit(source(number), now + DAY), "{number}");
        }
        let remembered = limiter.requests.lock().len();
        assert_eq!(remembered, SOURCES_MAX);
    }
}
