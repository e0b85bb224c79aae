//! Test clients that create accounts until they are stopped, with the time of each acknowledgement.

use std::time::Duration;

use quorid_api::{Account, Client, Error, NewAccount};
use tokio::{
    sync::watch,
    task::JoinSet,
    time::{Instant, interval, timeout},
};

use super::EVENT_TIMEOUT;
use crate::error::{LabError, LabResult};

/// An account whose creation was acknowledged.
#[derive(Debug, Clone)]
pub(super) struct AcknowledgedWrite {
    pub(super) at: Instant,
    pub(super) id: String,
    pub(super) login_name: String,
}

/// Results of the test clients that create accounts.
#[derive(Debug, Default)]
pub(super) struct WriteResults {
    /// Accounts whose creation was acknowledged, in the order of time.
    pub(super) acknowledged: Vec<AcknowledgedWrite>,
    /// Usernames of accounts whose creation failed, each with the error.
    pub(super) failed: Vec<(String, String)>,
}

impl WriteResults {
    /// Longest time between two successive acknowledgements, of which the second arrived after
    /// `after`.
    pub(super) fn longest_pause(&self, after: Instant) -> Option<Duration> {
        self.pauses(after).map(|(pause, _)| pause).max()
    }

    /// Time of the acknowledgement that ended the longest pause of writes. Earlier acknowledgements
    /// may belong to requests that were in progress when the leader failed.
    pub(super) fn resumed(&self, after: Instant) -> Option<Instant> {
        let longest = self.longest_pause(after)?;
        let found = self.pauses(after).find(|(pause, _)| *pause == longest);
        found.map(|(_, end)| end)
    }

    /// Length and end of each pause between two acknowledgements that ends after `after`.
    fn pauses(&self, after: Instant) -> impl Iterator<Item = (Duration, Instant)> {
        let pairs = self.acknowledged.windows(2);
        let pauses = pairs.map(|pair| (pair[1].at - pair[0].at, pair[1].at));
        pauses.filter(move |(_, end)| *end > after)
    }

    /// Summary of the test clients' errors: `no error`, or the number of errors and the first one.
    pub(super) fn errors(&self) -> String {
        match self.failed.first() {
            None => "no error".to_owned(),
            Some((name, error)) => format!("{} errors, first {name}: {error}", self.failed.len()),
        }
    }
}

/// Running test clients that create accounts. They stop when this value is dropped.
pub(super) struct Writers {
    tasks: JoinSet<()>,
    writes: watch::Sender<WriteResults>,
    stop: watch::Sender<bool>,
}

impl Writers {
    /// Starts one task for each client. It creates one account after the other, with at least
    /// `pace` between two.
    pub(super) fn start(clients: Vec<Client>, prefix: &str, pace: Duration) -> Self {
        let writes = watch::Sender::default();
        let stop = watch::Sender::new(false);
        let mut tasks = JoinSet::new();
        for (client, number) in clients.into_iter().zip(1..) {
            let prefix = format!("{prefix}-{number}");
            let stopped = stop.subscribe();
            tasks.spawn(write(client, prefix, pace, writes.clone(), stopped));
        }
        Self {
            tasks,
            writes,
            stop,
        }
    }

    /// Waits until the creation of `count` more accounts is acknowledged.
    pub(super) async fn await_creates(&self, count: usize) -> LabResult {
        let mut results = self.writes.subscribe();
        let target = results.borrow().acknowledged.len() + count;
        let reached = results.wait_for(|results| results.acknowledged.len() >= target);
        if timeout(EVENT_TIMEOUT, reached).await.is_ok() {
            return Ok(());
        }
        let writes = self.writes.borrow();
        Err(LabError::WritesStandStill(format!(
            "of {count} creates, {} were acknowledged within {EVENT_TIMEOUT:?}; {}",
            (writes.acknowledged.len() + count).saturating_sub(target),
            writes.errors()
        )))
    }

    /// Stops the test clients, and waits until each has completed its last request. Returns their
    /// results.
    pub(super) async fn finish(mut self) -> LabResult<WriteResults> {
        self.stop.send_replace(true);
        let all_ended = async { while self.tasks.join_next().await.is_some() {} };
        if timeout(EVENT_TIMEOUT, all_ended).await.is_err() {
            return Err(LabError::WritesStandStill(format!(
                "some creates got no answer within {EVENT_TIMEOUT:?}"
            )));
        }
        Ok(self.writes.send_replace(Default::default()))
    }
}

/// Creates accounts until `stopped` is true, and records each outcome in `writes`. It continues
/// after `Error::Unavailable`, but ends at any other error.
async fn write(
    client: Client,
    prefix: String,
    pace: Duration,
    writes: watch::Sender<WriteResults>,
    stopped: watch::Receiver<bool>,
) {
    let mut ticker = interval(pace);
    ticker.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    for number in 1_u64.. {
        ticker.tick().await;
        if *stopped.borrow() {
            return;
        }
        let username = format!("{prefix}-{number}");
        let new = NewAccount {
            login_name: username.clone(),
            real_name: format!("Account {number} of client {prefix}"),
            ..NewAccount::default()
        };
        match client.create_account(new).await {
            Ok(Account { id, .. }) => writes.send_modify(|writes| {
                let at = Instant::now();
                let created = AcknowledgedWrite {
                    at,
                    id,
                    login_name: username,
                };
                writes.acknowledged.push(created);
            }),
            Err(error) => {
                writes.send_modify(|results| results.failed.push((username, error.to_string())));
                if !matches!(error, Error::Unavailable(_)) {
                    return;
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn writes(begin: Instant, at_ms: &[u64]) -> WriteResults {
        let acknowledged = at_ms.iter().map(|ms| AcknowledgedWrite {
            at: begin + Duration::from_millis(*ms),
            id: String::new(),
            login_name: String::new(),
        });
        WriteResults {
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
            let pause = writes(begin, times).longest_pause(after);
            assert_eq!(pause, expected.map(Duration::from_millis), "{times:?}");
        }
    }

    #[test]
    fn writes_resume_with_the_end_of_the_longest_pause() {
        let begin = Instant::now();
        let at = |ms| begin + Duration::from_millis(ms);
        // Writes resume at 420 ms: the acknowledgement at 21 ms belongs to a request that was sent
        // before the failure at 20 ms.
        let writes = writes(begin, &[0, 10, 21, 420, 425]);
        assert_eq!(writes.resumed(at(20)), Some(at(420)));
        assert_eq!(writes.resumed(at(500)), None);
    }
}
