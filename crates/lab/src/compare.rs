//! Benchmark that compares two kinds of requests: how much more one costs than the other.
//!
//! The two kinds alternate on the same cluster, so other load on the host affects both equally.
//!
//! Each kind is a *side* of the comparison: side 0 is the baseline, and side 1 is the kind whose
//! cost is limited. The comments below call them the first and the second kind.

mod request;
mod test_data;

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use quorid_api::{Client, Read};
use tokio::{runtime::Handle, task::JoinSet};

use self::{request::BenchmarkedRequest, test_data::TestData};
use crate::{
    error::LabResult,
    load::{LoadTestConnections, LoadTestResult, micros},
};

/// Two kinds of requests that a benchmark compares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ComparisonKind {
    /// Compares adding a member to a large group with changing an attribute of an account.
    Member,
    /// Compares a lookup of an account with all its groups with a lookup without them.
    Groups,
    /// Compares a lookup by email address with a lookup by username.
    Email,
    /// Compares a search by title, which uses an index, with a lookup by username.
    Title,
}

/// Limit for the result of a comparison: how much more one kind of requests may cost than the
/// other.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum CostLimit {
    /// Maximum ratio between the times of the second and the first kind of requests, for equal
    /// numbers of requests.
    Ratio(f64),
    /// Maximum difference between the median latencies of the two compared kinds of requests.
    Extra(Duration),
}

impl ComparisonKind {
    /// Labels for the two kinds of requests that the benchmark compares: first the baseline, then
    /// the kind whose additional cost is limited.
    pub fn sides(self) -> [&'static str; 2] {
        match self {
            Self::Member => ["change an account", "add a member"],
            Self::Groups => ["lookup", "lookup with groups"],
            Self::Email => ["lookup by login name", "lookup by mail"],
            Self::Title => ["lookup by login name", "search by title"],
        }
    }

    /// Default number of requests of each kind per round of a comparison. They take about half a
    /// second, which is long enough for a comparison.
    pub fn default_requests(self) -> u64 {
        match self {
            Self::Member => 5_000,
            Self::Groups => 1_000,
            Self::Email | Self::Title => 10_000,
        }
    }

    /// Limit for the cost of the second kind of requests, relative to the first.
    pub fn bound(self) -> CostLimit {
        match self {
            Self::Member => CostLimit::Ratio(2.0),
            Self::Groups => CostLimit::Extra(Duration::from_millis(1)),
            // A lookup by email address should cost the same as one by username. The limit is a
            // tenth higher, because of noise on a busy machine.
            Self::Email => CostLimit::Ratio(1.1),
            // A search by title should cost as much as a lookup by email address, plus one more row
            // of the index.
            Self::Title => CostLimit::Ratio(1.2),
        }
    }
}

/// Parameters of a benchmark that compares two kinds of requests.
#[derive(Clone, Debug)]
pub struct ComparisonBenchmarkOptions {
    /// The two kinds of requests to compare.
    pub pair: ComparisonKind,
    /// Number of concurrent clients. Each has its own session and makes one request after the
    /// other. [`ComparisonKind::Groups`] uses only one client, because it compares latencies and
    /// not throughput.
    pub clients: u32,
    /// Number of rounds of the comparison. Each kind of requests runs once per round.
    pub rounds: u32,
    /// Number of requests of each kind in a round of the comparison.
    pub requests: usize,
    /// Number of accounts to prepare for the comparison: existing ones as members of the large
    /// group, or new ones with email addresses or titles to look up.
    pub accounts: usize,
    /// Prefix for the names of accounts and groups that the comparison creates.
    pub prefix: String,
    /// Read consistency of the lookups that the benchmark compares.
    pub read: Read,
}

/// Result of a benchmark that compares two kinds of requests.
pub struct ComparisonBenchmarkResult {
    /// Measurements of the first kind of requests, then of the second kind, which is compared with
    /// it.
    pub sides: [LoadTestResult; 2],
    /// For each round of the comparison, the time of the second kind of requests divided by the
    /// time of the first. Sorted, lowest first.
    pub ratios: Vec<f64>,
    /// Description of the test data, such as `a group of 100000 members`.
    pub description: String,
}

impl ComparisonBenchmarkResult {
    /// Median over all rounds of the ratio between the times of the second and the first kind of
    /// requests.
    pub fn ratio(&self) -> f64 {
        let count = self.ratios.len();
        if count == 0 {
            return f64::NAN;
        }
        // With an odd count, both indexes are the same.
        (self.ratios[(count - 1) / 2] + self.ratios[count / 2]) / 2.0
    }

    /// Difference between the median latencies of two kinds of requests in ms: the second kind
    /// minus the first.
    pub fn extra_ms(&self) -> f64 {
        let [baseline, other] = &self.sides;
        let median = |side: &LoadTestResult| side.latency.value_at_quantile(0.5) as f64 / 1_000.0;
        median(other) - median(baseline)
    }

    /// Whether the second kind of requests costs no more than the limit allows, relative to the
    /// first.
    pub fn is_within(&self, bound: CostLimit) -> bool {
        match bound {
            CostLimit::Ratio(max) => self.ratio() <= max,
            CostLimit::Extra(max) => self.extra_ms() <= max.as_secs_f64() * 1_000.0,
        }
    }
}

/// Prepares the test data and compares two kinds of requests. `progress` gets a description of each
/// step.
pub async fn run(
    options: &ComparisonBenchmarkOptions,
    connections: &LoadTestConnections,
    progress: impl Fn(String),
) -> LabResult<ComparisonBenchmarkResult> {
    connections.open().await?;
    let sessions = connections.sessions(options.clients);
    let test_data = TestData::make(options, &sessions, &progress).await?;
    // This comparison is about latency, not throughput, so only one client sends requests.
    let measured_sessions = if options.pair == ComparisonKind::Groups {
        sessions.get(..1).unwrap_or_default()
    } else {
        &sessions
    };
    let mut sides = [LoadTestResult::new()?, LoadTestResult::new()?];
    let mut ratios = Vec::new();
    for round in 0..options.rounds {
        progress(format!("round {} of {}", round + 1, options.rounds));
        test_data.reset(&sessions).await?;
        let mut durations = [Duration::ZERO; 2];
        // Alternate in each round which of the two compared kinds of requests runs first.
        let first_side = round as usize % 2;
        for side in [first_side, 1 - first_side] {
            let result = send_all(measured_sessions, test_data.requests(side, round)).await?;
            durations[side] = result.elapsed;
            sides[side].add(result)?;
        }
        let [baseline_secs, other_secs] = durations.map(|duration| duration.as_secs_f64());
        // The lower bound prevents a division by zero.
        ratios.push(other_secs / baseline_secs.max(0.000_001));
    }
    ratios.sort_by(f64::total_cmp);
    Ok(ComparisonBenchmarkResult {
        sides,
        ratios,
        description: test_data.description,
    })
}

/// Sends all requests, one at a time per client. `sessions` are the clients, each with the thread
/// that runs its connection. Stops at the first error.
async fn send_all(
    sessions: &[(Client, Handle)],
    requests: Vec<BenchmarkedRequest>,
) -> LabResult<LoadTestResult> {
    let started = Instant::now();
    let requests = Arc::new(requests);
    let next = Arc::new(AtomicUsize::new(0));
    let mut tasks = JoinSet::new();
    for (session, thread) in sessions {
        let work = run_client(session.clone(), Arc::clone(&requests), Arc::clone(&next));
        tasks.spawn_on(work, thread);
    }
    let mut total = LoadTestResult::new()?;
    while let Some(result) = tasks.join_next().await {
        total.add(result??)?;
    }
    // The clients ran concurrently and report no time of their own.
    total.elapsed = started.elapsed();
    Ok(total)
}

/// Sends requests with one client until none are left. `next` is the index of the next unsent
/// request, which all clients share.
async fn run_client(
    client: Client,
    requests: Arc<Vec<BenchmarkedRequest>>,
    next: Arc<AtomicUsize>,
) -> LabResult<LoadTestResult> {
    let mut result = LoadTestResult::new()?;
    while let Some(request) = requests.get(next.fetch_add(1, Ordering::Relaxed)) {
        let start = Instant::now();
        request.send(&client).await?;
        result.latency.saturating_record(micros(start.elapsed()));
    }
    Ok(result)
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]
mod tests {
    use super::*;

    fn compared(ratios: &[f64], medians_us: [u64; 2]) -> ComparisonBenchmarkResult {
        let sides = medians_us.map(|us| {
            let mut side = LoadTestResult::new().unwrap();
            side.latency.saturating_record(us);
            side
        });
        ComparisonBenchmarkResult {
            sides,
            ratios: ratios.to_vec(),
            description: String::new(),
        }
    }

    #[test]
    fn ratio_is_the_median_of_the_rounds() {
        for (ratios, median) in [
            (&[1.5][..], 1.5),
            (&[1.0, 2.0], 1.5),
            (&[1.0, 1.2, 9.0], 1.2),
        ] {
            assert_eq!(compared(ratios, [1, 1]).ratio(), median);
        }
    }

    #[test]
    fn a_bound_limits_the_ratio_or_the_additional_latency() {
        let slow = compared(&[2.5], [200, 1_400]);
        assert!(slow.is_within(CostLimit::Ratio(3.0)));
        assert!(!slow.is_within(CostLimit::Ratio(2.0)));
        assert!(slow.is_within(CostLimit::Extra(Duration::from_millis(2))));
        assert!(!slow.is_within(CostLimit::Extra(Duration::from_millis(1))));
    }
}
