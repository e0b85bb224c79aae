//! Statistics of the requests and elections of the last hour by minute, and recent leader changes.
//! The web console shows the statistics to users who have no Prometheus.
//!
//! The statistics are computed from existing counters once a minute, so requests do no extra work.
//! They use a few kilobytes.

use std::{collections::VecDeque, time::Duration};

use parking_lot::Mutex;
use prometheus::core::Collector as _;
use quorid_directory::{Revision, Time};
use quorid_service::ObservedCluster;
use tokio::time::Instant;

use super::{LATENCIES, Metrics};

/// Interval between two samples of the request counters.
pub(super) const MINUTE: Duration = Duration::from_secs(60);
/// Number of completed minutes for which statistics are kept.
pub const MINUTES: usize = 59;
/// Maximum number of leader changes in the statistics for the web console.
const LEADERSHIP_PERIODS_MAX: usize = 100;

/// Methods whose durations are shown as look-up times. Methods that list objects are not included,
/// because their duration depends on the length of the list, nor are logins, because password
/// checks are slow on purpose.
const LOOK_UPS: [&str; 6] = [
    "quorid.v1.Accounts/GetAccount",
    "quorid.v1.Groups/GetGroup",
    "ldap/compare",
    "ldap/search",
    "scim/get",
    "scim/search",
];

/// Values of a server's counters at one moment. They count from the start of the server.
#[derive(Debug, Clone)]
pub(super) struct ServerCountersSample {
    pub(super) at: Instant,
    pub(super) revision: Revision,
    pub(super) elections: u64,
    pub(super) look_ups: LookupLatencyHistogram,
}

/// Number of look-ups of accounts and groups, by duration.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct LookupLatencyHistogram {
    count: u64,
    /// Number of look-ups of accounts and groups that took at most as long as each limit in
    /// [`LATENCIES`].
    cumulative: [u64; LATENCIES.len()],
}

/// Request and election statistics of one minute, or of the elapsed part of the current minute.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct OneMinuteServerStatistics {
    /// Changes of the directory per second, in the whole cluster.
    pub changes: f64,
    /// Look-ups of accounts and groups per second that this server answered.
    pub look_ups: f64,
    /// 99th percentile of the duration of look-ups of accounts and groups, in ms; none if there
    /// were no look-ups.
    pub look_up_ms: Option<f64>,
    /// Number of elections (new Raft terms) in this minute.
    pub elections: u64,
}

/// Period in which the cluster had the same leader, or had none.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeadershipPeriod {
    /// Time at which this server noticed the new leader, or the loss of the leader.
    pub since: Time,
    /// Raft term in which the leader was elected.
    pub term: u64,
    /// Name of the leader's server; none for a period without a leader.
    pub leader: Option<String>,
}

/// Request and election statistics of the last hour, and recent leaders, as seen by this server.
#[derive(Debug, Default)]
pub(super) struct LastHourServerStatistics {
    minutes: Mutex<Minutes>,
    leadership_periods: Mutex<VecDeque<LeadershipPeriod>>,
}

#[derive(Debug, Default)]
struct Minutes {
    /// The oldest minute is first.
    completed: VecDeque<OneMinuteServerStatistics>,
    /// The counters at the start of the current minute.
    last_sample: Option<ServerCountersSample>,
}

impl LookupLatencyHistogram {
    /// Adds the requests of one method to these counts, if it is in `LOOK_UPS`. `buckets` has the
    /// cumulative bucket counts of the method's latency histogram.
    pub(super) fn add(&mut self, method: &str, count: u64, buckets: impl Iterator<Item = u64>) {
        if LOOK_UPS.contains(&method) {
            self.count += count;
            for (sum, bucket) in self.cumulative.iter_mut().zip(buckets) {
                *sum += bucket;
            }
        }
    }

    /// Returns the number of look-ups, by duration, since an earlier sample of the counters.
    fn since(&self, before: &Self) -> Self {
        let mut cumulative = self.cumulative;
        for (bucket, earlier) in cumulative.iter_mut().zip(before.cumulative) {
            *bucket = bucket.saturating_sub(earlier);
        }
        Self {
            count: self.count.saturating_sub(before.count),
            cumulative,
        }
    }

    /// Returns the 99th percentile of the look-up durations in ms, interpolated within a bucket as
    /// Prometheus does it; none if there were no look-ups.
    fn p99_ms(&self) -> Option<f64> {
        // `rank` is the position of the percentile among the sorted durations. `lower_latency` (in
        // seconds) and `lower_count` are the limit and the cumulative count of the previous bucket.
        let rank = as_float(self.count) * 0.99;
        let (mut lower_latency, mut lower_count) = (0.0, 0.0);
        for (upper_latency, upper_count) in LATENCIES.iter().zip(self.cumulative) {
            let upper_count = as_float(upper_count);
            if upper_count >= rank && upper_count > 0.0 {
                let fraction = (rank - lower_count) / (upper_count - lower_count);
                return Some(
                    1_000.0 * (lower_latency + fraction * (upper_latency - lower_latency)),
                );
            }
            (lower_latency, lower_count) = (*upper_latency, upper_count);
        }
        // The percentile is above the last bucket, so report that bucket's limit.
        (self.count > 0).then_some(1_000.0 * lower_latency)
    }
}

impl ServerCountersSample {
    fn since(&self, before: &Self) -> OneMinuteServerStatistics {
        // Avoids a division by almost zero if the web console requests the statistics right after a
        // sample.
        let seconds = (self.at - before.at).as_secs_f64().max(1.0);
        let look_ups = self.look_ups.since(&before.look_ups);
        let changes = self.revision.0.saturating_sub(before.revision.0);
        OneMinuteServerStatistics {
            changes: as_float(changes) / seconds,
            look_ups: as_float(look_ups.count) / seconds,
            look_up_ms: look_ups.p99_ms(),
            elections: self.elections.saturating_sub(before.elections),
        }
    }
}

impl LastHourServerStatistics {
    /// Records a sample of the counters, and completes the statistics of the current minute.
    pub(super) fn record_sample(&self, now: ServerCountersSample) {
        let mut minutes = self.minutes.lock();
        if let Some(before) = minutes.last_sample.replace(now.clone()) {
            minutes.completed.push_back(now.since(&before));
            if minutes.completed.len() > MINUTES {
                minutes.completed.pop_front();
            }
        }
    }

    /// Returns the statistics of each minute of the last hour. The last minute is the current one,
    /// which is incomplete.
    pub(super) fn minutes(&self, now: &ServerCountersSample) -> Vec<OneMinuteServerStatistics> {
        let minutes = self.minutes.lock();
        let current = minutes.last_sample.as_ref().map(|before| now.since(before));
        minutes.completed.iter().copied().chain(current).collect()
    }

    /// Records the current leader of the cluster if the leader has changed.
    pub(super) fn record_leader(&self, cluster: &ObservedCluster, now: impl FnOnce() -> Time) {
        let leader = cluster
            .leader_member()
            .map(|leader| leader.server.name.clone());
        let mut periods = self.leadership_periods.lock();
        // A re-elected leader begins a new period. A period without a leader may span several
        // terms.
        let is_same_period = periods.back().is_some_and(|last| {
            last.leader == leader && (leader.is_none() || last.term == cluster.term)
        });
        if is_same_period {
            return;
        }
        if periods.len() == LEADERSHIP_PERIODS_MAX {
            periods.pop_front();
        }
        periods.push_back(LeadershipPeriod {
            since: now(),
            term: cluster.term,
            leader,
        });
    }

    /// Returns the recent leaders of the cluster, the latest first.
    pub(super) fn leadership_periods(&self) -> Vec<LeadershipPeriod> {
        self.leadership_periods
            .lock()
            .iter()
            .rev()
            .cloned()
            .collect()
    }
}

impl Metrics {
    /// Returns the statistics of each minute of the last hour. The last minute is the current one,
    /// which is incomplete. `revision` is the current revision of the directory.
    #[must_use]
    pub fn last_hour(&self, revision: Revision) -> Vec<OneMinuteServerStatistics> {
        self.recent.minutes(&self.totals(revision))
    }

    /// Returns the recent leaders of the cluster, the latest first.
    #[must_use]
    pub fn leadership_periods(&self) -> Vec<LeadershipPeriod> {
        self.recent.leadership_periods()
    }

    /// Takes a sample of the counters as they are now.
    pub(super) fn totals(&self, revision: Revision) -> ServerCountersSample {
        let mut look_ups = LookupLatencyHistogram::default();
        let families = self.latency.collect();
        for metric in families.iter().flat_map(|family| family.get_metric()) {
            let method = metric.get_label().first().map_or("", |label| label.value());
            let histogram = metric.get_histogram();
            let buckets = histogram.get_bucket().iter();
            let counts = buckets.map(|bucket| bucket.cumulative_count());
            look_ups.add(method, histogram.get_sample_count(), counts);
        }
        ServerCountersSample {
            at: Instant::now(),
            revision,
            elections: self.elections.get(),
            look_ups,
        }
    }
}

/// Converts a count to a float for computing rates. The lost precision is too small to be visible
/// in a chart.
#[allow(clippy::cast_precision_loss, reason = "counts of a minute are small")]
fn as_float(count: u64) -> f64 {
    count as f64
}

#[cfg(test)]
mod tests {
    use quorid_net::named_server::NamedServer;
    use quorid_service::ClusterMember;

    use super::*;

    fn totals(at: Instant, revision: u64, fast: u64, slow: u64) -> ServerCountersSample {
        let mut look_ups = LookupLatencyHistogram::default();
        // `fast` is the number of look-ups that took up to 1 ms, and `slow` the number of those
        // that took up to 10 ms.
        let within = LATENCIES.iter().map(|latency| match latency {
            latency if *latency < 0.001 => 0,
            latency if *latency < 0.01 => fast,
            _ => fast + slow,
        });
        look_ups.add("ldap/search", fast + slow, within);
        look_ups.add("ldap/bind", 1_000, [1_000; LATENCIES.len()].into_iter());
        ServerCountersSample {
            at,
            revision: Revision(revision),
            elections: revision / 100,
            look_ups,
        }
    }

    #[test]
    fn statistics_cover_an_hour_and_the_current_minute() {
        let recent = LastHourServerStatistics::default();
        let begun = Instant::now();
        assert_eq!(recent.minutes(&totals(begun, 0, 0, 0)), []);
        for minute in 0..100 {
            let at = begun + MINUTE * minute;
            let passed = u64::from(minute);
            recent.record_sample(totals(at, 120 * passed, 99 * passed, passed));
        }
        let at = begun + MINUTE * 99 + Duration::from_secs(10);
        let minutes = recent.minutes(&totals(at, 120 * 99 + 50, 99 * 99, 99));
        assert_eq!(minutes.len(), MINUTES + 1);
        let [.., before, last] = minutes.as_slice() else {
            panic!("{minutes:?}");
        };
        assert!((before.changes - 2.0).abs() < 0.01, "{before:?}");
        assert!((before.look_ups - 100.0 / 60.0).abs() < 0.01, "{before:?}");
        let p99 = before.look_up_ms.expect("there were some");
        assert!((p99 - 1.0).abs() < 0.01, "{before:?}");
        assert!((last.changes - 5.0).abs() < 0.01, "{last:?}");
        assert_eq!(last.look_up_ms, None);
    }

    #[test]
    fn the_99th_percentile_ignores_one_slow_look_up_of_a_hundred() {
        let now = Instant::now();
        for (fast, slow, most) in [(990, 10, 1.01), (980, 20, 10.0), (0, 0, 0.0), (0, 1, 10.0)] {
            let p99 = totals(now, 0, fast, slow).look_ups.p99_ms();
            let p99 = p99.unwrap_or(0.0);
            assert!(p99 <= most && p99 >= most / 2.0, "{fast} {slow}: {p99}");
        }
    }

    #[test]
    fn each_leader_is_recorded_once_per_term_and_so_is_the_time_without_one() {
        let recent = LastHourServerStatistics::default();
        let server = |id: u64| ClusterMember {
            id,
            server: NamedServer {
                name: format!("s{id}"),
                ..NamedServer::default()
            },
            voter: true,
        };
        for (time, term, leader) in [
            (1, 3, Some(1)),
            (2, 3, Some(1)),
            (3, 3, None),
            (4, 4, None),
            (5, 4, Some(2)),
            (6, 5, Some(2)),
        ] {
            let cluster = ObservedCluster {
                cluster_id: String::new(),
                own_id: 1,
                term,
                leader,
                servers: vec![server(1), server(2)],
            };
            recent.record_leader(&cluster, || Time(time));
        }
        let seen = recent
            .leadership_periods()
            .into_iter()
            .map(|period| (period.since.0, period.leader));
        let name = |name: &str| Some(name.to_owned());
        let expected = [(6, name("s2")), (5, name("s2")), (3, None), (1, name("s1"))];
        assert_eq!(seen.collect::<Vec<_>>(), expected);
    }
}
