//! Round-trip times to the other members, measured by the `Hello` calls to them.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use parking_lot::Mutex;

/// Number of measurements that are kept for each member. The shortest is used, because lost
/// packets, new connections and busy hosts only add time.
const SAMPLES_MAX: usize = 10;
/// Number of measurements that a member needs before it counts.
const SAMPLES_MIN: usize = 5;

/// The last measurements by server id, the newest first.
#[derive(Debug, Default)]
pub(crate) struct RoundTrips(Mutex<BTreeMap<u64, VecDeque<Duration>>>);

impl RoundTrips {
    pub(crate) fn record(&self, server: u64, took: Duration) {
        let mut all = self.0.lock();
        let samples = all.entry(server).or_default();
        samples.truncate(SAMPLES_MAX - 1);
        samples.push_front(took);
    }

    pub(crate) fn retain(&self, is_member: impl Fn(u64) -> bool) {
        self.0.lock().retain(|server, _| is_member(*server));
    }

    /// Round-trip time to the farthest member. One that has stopped answering keeps its last time.
    pub(crate) fn longest(&self) -> Option<Duration> {
        self.longest_to(|_| true)
    }

    /// Round-trip time to the farthest of the members whose ids `include` accepts.
    pub(crate) fn longest_to(&self, include: impl Fn(u64) -> bool) -> Option<Duration> {
        let all = self.0.lock();
        all.iter()
            .filter(|(server, samples)| include(**server) && samples.len() >= SAMPLES_MIN)
            .filter_map(|(_, samples)| samples.iter().min())
            .max()
            .copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_farthest_member_counts_with_its_shortest_recent_time() {
        let trips = RoundTrips::default();
        let longest_ms = |server, times: &[u64]| {
            for ms in times {
                trips.record(server, Duration::from_millis(*ms));
            }
            trips.longest().map(|duration| duration.as_millis())
        };
        assert_eq!(longest_ms(1, &[300, 2, 2, 2]), None);
        assert_eq!(longest_ms(1, &[900]), Some(2));
        assert_eq!(longest_ms(2, &[101, 100, 400, 100, 100]), Some(100));
        assert_eq!(longest_ms(2, &[150; SAMPLES_MAX]), Some(150));
        trips.retain(|server| server == 1);
        assert_eq!(longest_ms(1, &[]), Some(2));
    }
}
