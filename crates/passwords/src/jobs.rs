//! Hashing jobs that outlive their requests.
//!
//! A client aborts an attempt after two seconds and sends the request again. If a hash takes
//! longer, every attempt would restart it and none would finish. So a retry waits for the job that
//! an earlier attempt has started.

use std::{collections::HashMap, time::Duration};

use parking_lot::Mutex;
use quorid_runtime::source::SourceAddress;
use quorid_storage::{Fault, IntoStorageFault as _};
use tokio::{sync::watch, time::Instant};

/// Time after the start of a job for which retries can get its result.
const KEPT_FOR: Duration = Duration::from_secs(120);
const KEPT_MAX: usize = 1024;
/// A job is dropped after more than this many lookups for other passwords in its scope. Two,
/// because one request may carry two passwords. A higher limit would let an attacker cancel every
/// request that is not answered quickly, so that no guess is counted.
const MISSES_MAX: u32 = 2;

/// Requests that may share a job. Sharing between accounts would give them the same salt, and quick
/// answers would reveal which of them do not exist.
#[derive(Debug, Clone, Copy)]
pub struct Scope<'a> {
    /// Address of the client.
    pub source: Option<SourceAddress>,
    /// Id or name of the account that the password is for.
    pub account: &'a [u8],
}

/// Identity of a job.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Key {
    /// Address of the client, and a keyed digest of the account.
    pub(super) scope: (Option<SourceAddress>, [u8; 32]),
    /// Keyed digest of account, stored hash and password.
    pub(super) input: [u8; 32],
}

/// `None` while the job is running.
type Outcome<T> = Option<Result<T, Fault>>;

/// A job that is running or has ended.
#[derive(Clone)]
pub(super) struct Job<T> {
    outcome: watch::Receiver<Outcome<T>>,
    expires_at: Instant,
    /// Number of lookups in this job's scope that found no job. See [`MISSES_MAX`].
    misses: u32,
}

impl<T: Clone> Job<T> {
    pub(super) async fn result(mut self) -> Result<T, Fault> {
        let outcome = self.outcome.wait_for(Option::is_some).await;
        let outcome = outcome.or_fault("hashing a password on another thread")?;
        outcome.clone().expect("the job has ended")
    }
}

/// Running jobs, and those whose first request did not wait for the result.
pub(super) struct Jobs<T>(Mutex<HashMap<Key, Job<T>>>);

impl<T: Clone> Jobs<T> {
    pub(super) fn new() -> Self {
        Self(Mutex::default())
    }

    /// Finds an unexpired job. If `key` has no job, counts a miss against every job in its scope.
    pub(super) fn get(&self, key: &Key) -> Option<Job<T>> {
        let mut jobs = self.0.lock();
        let job = jobs.get(key).cloned();
        if job.is_none() {
            jobs.retain(|other, job| {
                job.misses += u32::from(other.scope == key.scope);
                job.misses <= MISSES_MAX
            });
        }
        job.filter(|job| Instant::now() < job.expires_at)
    }

    /// Registers a job, and returns it with the sender for its result. Evicts the oldest job if the
    /// table is full.
    pub(super) fn insert(&self, key: Key) -> (watch::Sender<Outcome<T>>, Job<T>) {
        let mut jobs = self.0.lock();
        let now = Instant::now();
        jobs.retain(|_, job| now < job.expires_at);
        if jobs.len() >= KEPT_MAX {
            let oldest = jobs.values().map(|job| job.expires_at).min();
            jobs.retain(|_, job| Some(job.expires_at) != oldest);
        }
        let (sender, outcome) = watch::channel(None);
        let expires_at = now + KEPT_FOR;
        let job = Job {
            outcome,
            expires_at,
            misses: 0,
        };
        jobs.insert(key, job.clone());
        (sender, job)
    }

    pub(super) fn remove(&self, key: &Key) {
        self.0.lock().remove(key);
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn jobs_are_bounded_in_number_and_age() {
        let jobs = Jobs::<bool>::new();
        let key = |number: usize| Key {
            scope: (None, [0; 32]),
            input: std::array::from_fn(|at| number.to_le_bytes()[at % 2]),
        };
        for number in 0..=KEPT_MAX {
            jobs.insert(key(number));
            advance(Duration::from_millis(1)).await;
        }
        assert!(jobs.get(&key(0)).is_none() && jobs.get(&key(1)).is_some());
        advance(KEPT_FOR).await;
        assert!(jobs.get(&key(KEPT_MAX)).is_none());
    }
}
