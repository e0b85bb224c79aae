//! A load test: many clients send requests, each in its own task.

mod account;
mod quorid;
mod threads;

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

/// Histogram for the latencies of requests.
pub use hdrhistogram::Histogram;
use parking_lot::Mutex;
use rand::RngExt as _;
use serde_json::{Value, json};
use tokio::{runtime::Handle, task::JoinSet};

pub(crate) use self::quorid::known_names;
pub use self::{
    account::{AccountSeries, BenchAccount},
    quorid::{LoadTestConnections, LoadTestLookupOptions, QuoridLoadTestClient},
    threads::LoadTestThreads,
};
use crate::error::{LabError, LabResult};

/// Largest latency that a load test can record, in microseconds: five minutes.
const LATENCY_MAX_US: u64 = 300_000_000;
/// Pause of a test client after an error, so that it does not overload a failed cluster.
const PAUSE_AFTER_ERROR: Duration = Duration::from_millis(10);
const DEFAULT_DURATION: Duration = Duration::from_secs(10);

/// Latency quantiles that reports of load tests contain, by name.
pub const QUANTILES: [(&str, f64); 5] = [
    ("p50", 0.5),
    ("p90", 0.9),
    ("p95", 0.95),
    ("p99", 0.99),
    ("p99.9", 0.999),
];

/// A client of a load test that sends one request after the other, to Quorid or to a program that
/// it is compared with.
pub trait LoadTestClient: Send + 'static {
    /// Sends a request that creates an account.
    fn create(
        &self,
        account: &BenchAccount,
    ) -> impl Future<Output = Result<(), FailedLoadTestRequest>> + Send;

    /// Sends a request that reads an account.
    fn lookup(
        &self,
        username: String,
    ) -> impl Future<Output = Result<(), FailedLoadTestRequest>> + Send;
}

/// A failed request of a load test.
pub struct FailedLoadTestRequest {
    /// Name under which the load test counts this error.
    pub name: String,
    /// Error with which the request failed.
    pub error: Box<LabError>,
}

/// Kind of requests that a load test sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoadTestRequestKind {
    /// Create accounts without password
    Create,
    /// Look up accounts chosen at random by username
    Lookup,
    /// Create and look up accounts
    Mixed,
}

/// Parameters of a load test.
#[derive(Clone, Debug)]
pub struct LoadTestOptions {
    /// Kind of requests that the load test sends.
    pub kind: LoadTestRequestKind,
    /// Number of concurrent clients. Each has its own session and sends one request after the
    /// other.
    pub clients: u32,
    /// Time during which the load test starts requests. Default: 10 s, or no limit if there is a
    /// `count`.
    pub duration: Option<Duration>,
    /// Number of requests that the load test sends. `None` for no limit.
    pub count: Option<u64>,
    /// Prefix for the usernames of accounts that the load test creates.
    pub prefix: String,
    /// Percentage of lookups if the load test mixes lookups and creates.
    pub reads_percent: u8,
}

/// A prepared load test, whose connections are open before the measurement begins.
pub struct PreparedLoadTest<S> {
    /// Clients of the load test, each paired with the runtime thread that drives its connection.
    sessions: Vec<(S, Handle)>,
    plan: Arc<LoadTestPlan>,
    /// Threads of the clients, which this field keeps alive during the load test.
    _threads: LoadTestThreads,
}

/// Parameters and measurements that all clients of a load test share.
struct LoadTestPlan {
    options: LoadTestOptions,
    /// Accounts that the load test creates.
    accounts: AccountSeries,
    /// Usernames of existing accounts, from which lookups choose.
    usernames: Vec<String>,
    progress: LoadTestProgress,
    /// Measurements of all clients. A histogram for each would take gigabytes with thousands of
    /// clients.
    result: Mutex<LoadTestResult>,
}

/// Progress of the load test, shared by all clients.
#[derive(Default)]
struct LoadTestProgress {
    /// Number of requests that were started. It also numbers the accounts that are created.
    started: AtomicU64,
    succeeded: AtomicU64,
    /// Time of the last successful response, in microseconds since the start of the load test.
    last_success_us: AtomicU64,
    longest_gap_us: AtomicU64,
}

impl LoadTestProgress {
    /// Counts a success, `now_us` after the start of the test, and the gap since the previous one.
    /// Clients may report out of order; a late report has no gap.
    fn record_success(&self, now_us: u64) {
        self.succeeded.fetch_add(1, Ordering::Relaxed);
        let last = self.last_success_us.fetch_max(now_us, Ordering::Relaxed);
        self.longest_gap_us
            .fetch_max(now_us.saturating_sub(last), Ordering::Relaxed);
    }
}

/// Measurements of a load test.
pub struct LoadTestResult {
    /// Time from the first request of the load test to the last response.
    pub elapsed: Duration,
    /// Latencies of successful requests, in microseconds.
    pub latency: Histogram<u64>,
    /// Number of failed requests by the name of the error.
    pub errors: BTreeMap<String, u64>,
    /// Longest time without a successful response to any client.
    pub longest_gap: Duration,
    first_error: Option<LabError>,
}

impl LoadTestResult {
    /// Returns measurements that contain no request yet.
    pub fn new() -> LabResult<Self> {
        let latency = Histogram::new_with_max(LATENCY_MAX_US, 3)
            .map_err(|error| LabError::fault(format!("no histogram: {error}")))?;
        Ok(Self {
            elapsed: Duration::ZERO,
            latency,
            errors: BTreeMap::new(),
            longest_gap: Duration::ZERO,
            first_error: None,
        })
    }

    fn record_failure(&mut self, FailedLoadTestRequest { name, error }: FailedLoadTestRequest) {
        *self.errors.entry(name).or_default() += 1;
        self.first_error.get_or_insert(*error);
    }

    /// Adds the duration, latencies and errors of another run. `longest_gap` stays as it is.
    pub(crate) fn add(&mut self, other: Self) -> LabResult {
        self.elapsed += other.elapsed;
        self.latency
            .add(&other.latency)
            .map_err(|error| LabError::fault(format!("histograms do not add up: {error}")))?;
        for (reason, count) in other.errors {
            *self.errors.entry(reason).or_default() += count;
        }
        self.first_error = self.first_error.take().or(other.first_error);
        Ok(())
    }

    /// Number of successful requests per second.
    pub fn per_second(&self) -> f64 {
        self.latency.len() as f64 / self.elapsed.as_secs_f64().max(0.001)
    }

    /// Number of failed requests in the load test.
    pub fn failures(&self) -> u64 {
        self.errors.values().sum()
    }

    /// Converts all measurements of the load test to JSON.
    pub fn to_json(&self) -> Value {
        json!({
            "seconds": self.elapsed.as_secs_f64(),
            "succeeded": self.latency.len(),
            "failed": self.failures(),
            "per_second": self.per_second(),
            "latency_us": latency_us(&self.latency),
            "longest_gap_ms": self.longest_gap.as_secs_f64() * 1_000.0,
            "errors": self.errors,
        })
    }

    /// Fails with the first error if no request of the load test was successful.
    pub fn into_result(self) -> LabResult {
        match self.first_error {
            Some(error) if self.latency.is_empty() => Err(error),
            Some(_) | None => Ok(()),
        }
    }
}

impl<S: LoadTestClient> PreparedLoadTest<S> {
    /// Prepares a load test with connected clients. Each client runs on the given thread. Lookups
    /// choose from `usernames`.
    pub fn new(
        mut options: LoadTestOptions,
        sessions: Vec<(S, Handle)>,
        threads: LoadTestThreads,
        usernames: Vec<String>,
    ) -> LabResult<Self> {
        if usernames.is_empty() && options.kind == LoadTestRequestKind::Lookup {
            return Err(LabError::NoAccounts);
        }
        if options.count.is_none() {
            options.duration.get_or_insert(DEFAULT_DURATION);
        }
        Ok(Self {
            sessions,
            plan: Arc::new(LoadTestPlan {
                accounts: AccountSeries::new(&options.prefix),
                usernames,
                options,
                progress: LoadTestProgress::default(),
                result: Mutex::new(LoadTestResult::new()?),
            }),
            _threads: threads,
        })
    }

    /// Runs the load test. Requests that are in progress at its end are completed and counted.
    /// `progress` gets a status text four times per second.
    pub async fn run(self, progress: impl Fn(String)) -> LabResult<LoadTestResult> {
        let began = Instant::now();
        let mut tasks = JoinSet::new();
        for (session, thread) in self.sessions {
            tasks.spawn_on(run_client(session, Arc::clone(&self.plan), began), &thread);
        }
        let mut tick = tokio::time::interval(Duration::from_millis(250));
        loop {
            tokio::select! {
                ended = tasks.join_next() => match ended {
                    Some(joined) => joined?,
                    None => break,
                },
                _ = tick.tick() => {
                    let count = self.plan.progress.succeeded.load(Ordering::Relaxed);
                    let rate = count as f64 / began.elapsed().as_secs_f64().max(0.001);
                    progress(format!("{count} done, {rate:.0}/s"));
                }
            }
        }
        // All clients have ended. Take their measurements out of the shared plan.
        let mut result = std::mem::replace(&mut *self.plan.result.lock(), LoadTestResult::new()?);
        result.elapsed = began.elapsed();
        let gap_us = self.plan.progress.longest_gap_us.load(Ordering::Relaxed);
        result.longest_gap = Duration::from_micros(gap_us);
        Ok(result)
    }
}

/// Sends one request after the other, until the test's duration is over or all clients together
/// have started `options.count` requests.
async fn run_client(session: impl LoadTestClient, plan: Arc<LoadTestPlan>, began: Instant) {
    // Usernames of accounts that this client has created. Mixed lookups choose from them, too.
    let mut created_names: Vec<String> = Vec::new();
    let options = &plan.options;
    while options
        .duration
        .is_none_or(|duration| began.elapsed() < duration)
    {
        let number = plan.progress.started.fetch_add(1, Ordering::Relaxed);
        if options.count.is_some_and(|count| number >= count) {
            break;
        }
        let name_to_look_up = plan.choose_lookup(&created_names);
        let sent = Instant::now();
        let result = match name_to_look_up {
            Some(name) => session.lookup(name).await,
            None => {
                let account = plan.accounts.account(number);
                let created = session.create(&account).await;
                if created.is_ok() && options.kind == LoadTestRequestKind::Mixed {
                    created_names.push(account.login_name);
                }
                created
            }
        };
        match result {
            Ok(()) => {
                let latency_us = micros(sent.elapsed());
                plan.result.lock().latency.saturating_record(latency_us);
                plan.progress.record_success(micros(began.elapsed()));
            }
            Err(failed) => {
                plan.result.lock().record_failure(failed);
                tokio::time::sleep(PAUSE_AFTER_ERROR).await;
            }
        }
    }
}

impl LoadTestPlan {
    /// Chooses the next request: the username to look up, or `None` to create an account. A mixed
    /// test also creates one while there is no account to look up.
    fn choose_lookup(&self, created_names: &[String]) -> Option<String> {
        let mut random = rand::rng();
        let is_lookup = match self.options.kind {
            LoadTestRequestKind::Create => false,
            LoadTestRequestKind::Lookup => true,
            LoadTestRequestKind::Mixed => random.random_range(0..100) < self.options.reads_percent,
        };
        let choices = self.usernames.len() + created_names.len();
        if !is_lookup || choices == 0 {
            return None;
        }
        // `choice` is an index into `usernames` followed by `created_names`.
        let choice = random.random_range(0..choices);
        match choice.checked_sub(self.usernames.len()) {
            None => Some(self.usernames[choice].clone()),
            Some(index) => Some(created_names[index].clone()),
        }
    }
}

/// Quantiles, maximum and mean of latencies as JSON, in microseconds.
pub fn latency_us(latency: &Histogram<u64>) -> Value {
    let mut us: serde_json::Map<_, _> = QUANTILES
        .iter()
        .map(|(name, quantile)| {
            let name = name.replace('.', "_");
            (name, json!(latency.value_at_quantile(*quantile)))
        })
        .collect();
    us.insert("max".to_owned(), json!(latency.max()));
    us.insert("mean".to_owned(), json!(latency.mean()));
    Value::Object(us)
}

pub(crate) fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn longest_gap_is_the_longest_time_without_any_success() {
        let progress = LoadTestProgress::default();
        for now_us in [100, 400, 350, 900, 950] {
            progress.record_success(now_us);
        }
        assert_eq!(progress.longest_gap_us.load(Ordering::Relaxed), 500);
        assert_eq!(progress.succeeded.load(Ordering::Relaxed), 5);
    }

    #[test]
    fn run_fails_only_if_nothing_succeeded() {
        let down = || {
            let mut result = LoadTestResult::new().expect("the bounds are valid");
            result.record_failure(FailedLoadTestRequest {
                name: "TLS".to_owned(),
                error: Box::new(LabError::fault("no certificate")),
            });
            result
        };
        assert!(down().into_result().is_err());
        let mut some = down();
        some.latency.saturating_record(10);
        assert!(some.into_result().is_ok());
    }

    #[test]
    fn json_has_rate_quantiles_gap_and_errors() {
        let mut result = LoadTestResult::new().expect("the bounds are valid");
        for us in 1..=1_000 {
            result.latency.saturating_record(us * 10);
        }
        result.elapsed = Duration::from_secs(2);
        result.longest_gap = Duration::from_millis(340);
        result.errors.insert("BUSY".to_owned(), 3);
        let json = result.to_json();
        assert_eq!(json["succeeded"], 1_000);
        assert_eq!(json["failed"], 3);
        assert_eq!(json["per_second"], 500.0);
        for (quantile, us) in [
            ("p50", 5_003),
            ("p95", 9_503),
            ("p99", 9_903),
            ("p99_9", 9_991),
            ("max", 10_007),
        ] {
            assert_eq!(json["latency_us"][quantile], us, "{quantile}");
        }
        assert_eq!(json["errors"]["BUSY"], 3);
        assert_eq!(json["longest_gap_ms"], 340.0);
    }
}
