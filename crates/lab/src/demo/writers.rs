//! Test clients that create accounts until they are stopped, with the time of each acknowledgement.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use quorid_api::{Client, Error, NewAccount};
use tokio::{
    sync::watch,
    task::JoinSet,
    time::{Instant, interval, timeout},
};

use crate::error::{DemoOrLoadTestError, LabResult};

/// An account whose creation was acknowledged.
#[derive(Debug, Clone)]
pub(super) struct AcknowledgedAccountCreation {
    pub(super) at: Instant,
    pub(super) id: String,
    pub(super) login_name: String,
}

/// Results of the test clients that create accounts.
#[derive(Debug, Default)]
pub(super) struct DemoAccountCreationResults {
    /// Accounts whose creation was acknowledged, in the order of time.
    pub(super) acknowledged: Vec<AcknowledgedAccountCreation>,
    /// Login names of accounts whose creation failed, each with the error.
    pub(super) failed: Vec<(String, String)>,
}

impl DemoAccountCreationResults {
    /// Longest time between two successive acknowledgements, of which the second arrived after
    /// `after`.
    pub(super) fn longest_pause(&self, after: Instant) -> Option<Duration> {
        let times: Vec<_> = self.acknowledged.iter().map(|each| each.at).collect();
        longest_pause(&times, after)
    }

    /// Time of the acknowledgement that ended the longest pause of writes. Earlier acknowledgements
    /// may belong to requests that were in progress when the leader failed.
    pub(super) fn resumed(&self, after: Instant) -> Option<Instant> {
        let pause = self.longest_pause(after)?;
        let pairs = self.acknowledged.windows(2);
        pairs
            .map(|pair| (pair[0].at, pair[1].at))
            .find(|(before, at)| *at > after && *at - *before == pause)
            .map(|(_, at)| at)
    }

    /// Summary of the test clients' errors: `no error`, or the number of errors and the first one.
    pub(super) fn errors(&self) -> String {
        match self.failed.first() {
            None => "no error".to_owned(),
            Some((name, error)) => format!("{} errors, first {name}: {error}", self.failed.len()),
        }
    }
}

fn longest_pause(times: &[Instant], after: Instant) -> Option<Duration> {
    times
        .windows(2)
        .filter(|pair| pair[1] > after)
        .map(|pair| pair[1] - pair[0])
        .max()
}

/// Running test clients that create accounts. They stop when this value is dropped.
pub(super) struct DemoAccountCreationTasks {
    tasks: JoinSet<()>,
    written: Arc<Mutex<DemoAccountCreationResults>>,
    count: watch::Receiver<usize>,
    stop: watch::Sender<bool>,
}

impl DemoAccountCreationTasks {
    /// Starts one task for each client. It creates one account after the other, with at least
    /// `pace` between two.
    pub(super) fn start(clients: Vec<Client>, prefix: &str, pace: Duration) -> Self {
        let written = Arc::new(Mutex::new(DemoAccountCreationResults::default()));
        let (counted, count) = watch::channel(0);
        let (stop, stopped) = watch::channel(false);
        let counted = Arc::new(counted);
        let mut tasks = JoinSet::new();
        for (client, number) in clients.into_iter().zip(1..) {
            tasks.spawn(write(
                client,
                format!("{prefix}-{number}"),
                pace,
                Arc::clone(&written),
                Arc::clone(&counted),
                stopped.clone(),
            ));
        }
        Self {
            tasks,
            written,
            count,
            stop,
        }
    }

    /// Number of accounts whose creation was acknowledged so far.
    pub(super) fn count(&self) -> usize {
        *self.count.borrow()
    }

    /// Waits until the creation of `wanted` more accounts is acknowledged.
    pub(super) async fn more(&mut self, wanted: usize, patience: Duration) -> LabResult {
        let until = self.count() + wanted;
        let reached = self.count.wait_for(|count| *count >= until);
        if let Ok(Ok(_)) = timeout(patience, reached).await {
            return Ok(());
        }
        let written = lock(&self.written);
        Err(DemoOrLoadTestError::WritesStandStill(format!(
            "of {wanted} creates, {} were acknowledged within {patience:?}; {}",
            (written.acknowledged.len() + wanted).saturating_sub(until),
            written.errors()
        )))
    }

    /// Stops the test clients, and waits until each has completed its last request. Returns their
    /// results.
    pub(super) async fn finish(
        mut self,
        patience: Duration,
    ) -> LabResult<DemoAccountCreationResults> {
        self.stop.send_replace(true);
        let all_ended = async { while self.tasks.join_next().await.is_some() {} };
        if timeout(patience, all_ended).await.is_err() {
            return Err(DemoOrLoadTestError::WritesStandStill(format!(
                "some creates got no answer within {patience:?}"
            )));
        }
        Ok(std::mem::take(&mut *lock(&self.written)))
    }
}

async fn write(
    client: Client,
    prefix: String,
    pace: Duration,
    written: Arc<Mutex<DemoAccountCreationResults>>,
    counted: Arc<watch::Sender<usize>>,
    stopped: watch::Receiver<bool>,
) {
    let mut turns = interval(pace);
    turns.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    for number in 1_u64.. {
        turns.tick().await;
        if *stopped.borrow() {
            return;
        }
        let login_name = format!("{prefix}-{number}");
        let new = NewAccount {
            login_name: login_name.clone(),
            real_name: format!("Account {number} of client {prefix}"),
            ..NewAccount::default()
        };
        let created = client.create_account(new).await;
        let mut written = lock(&written);
        match created {
            Ok(account) => {
                written.acknowledged.push(AcknowledgedAccountCreation {
                    at: Instant::now(),
                    id: account.id,
                    login_name,
                });
                counted.send_modify(|count| *count += 1);
            }
            Err(error) => {
                let fatal = !matches!(error, Error::Unavailable(_));
                written.failed.push((login_name, error.to_string()));
                if fatal {
                    return;
                }
            }
        }
    }
}

/// Locks the results of the test clients. Poisoning is ignored, because no code that can panic runs
/// under this lock.
fn lock(
    written: &Mutex<DemoAccountCreationResults>,
) -> std::sync::MutexGuard<'_, DemoAccountCreationResults> {
    written.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(begin: Instant, at_ms: &[u64]) -> DemoAccountCreationResults {
        let acknowledged = at_ms.iter().map(|ms| AcknowledgedAccountCreation {
            at: begin + Duration::from_millis(*ms),
            id: String::new(),
            login_name: String::new(),
        });
        DemoAccountCreationResults {
            acknowledged: acknowledged.collect(),
            failed: Vec::new(),
        }
    }

    #[test]
    fn pause_is_the_longest_that_ends_after_the_moment() {
        let begin = Instant::now();
        let table: [(&[u64], u64, Option<u64>); 6] = [
            (&[], 0, None),
            (&[5], 0, None),
            (&[0, 900, 910, 915], 950, None),
            (&[0, 900, 910, 915], 905, Some(10)),
            (&[0, 10, 20, 420, 425], 15, Some(400)),
            // The pause in writes begins with the last acknowledgement before the kill.
            (&[0, 10, 410], 200, Some(400)),
        ];
        for (times, after, expected) in table {
            let after = begin + Duration::from_millis(after);
            let pause = written(begin, times).longest_pause(after);
            assert_eq!(pause, expected.map(Duration::from_millis), "{times:?}");
        }
    }

    #[test]
    fn writes_resume_with_the_end_of_the_longest_pause() {
        let begin = Instant::now();
        let at = |ms| begin + Duration::from_millis(ms);
        // Writes resume at 420 ms: the acknowledgement at 21 ms belongs to a request that was sent
        // before the failure at 20 ms.
        let written = written(begin, &[0, 10, 21, 420, 425]);
        assert_eq!(written.resumed(at(20)), Some(at(420)));
        assert_eq!(written.resumed(at(500)), None);
    }
}
