//! Time limit of a loop that polls a test cluster until a condition holds.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::{TestbedError, TestbedResult};

/// Interval at which the testbed checks a condition that it waits for.
const POLL: Duration = Duration::from_millis(10);

/// A wait for a condition, with a time limit.
pub(super) struct ConditionWait {
    condition: String,
    time_limit: Duration,
    began: Instant,
}

impl ConditionWait {
    /// Begins to wait. `condition` describes the condition in the error after a time-out.
    pub(super) fn begin(condition: impl Into<String>, time_limit: Duration) -> Self {
        Self {
            condition: condition.into(),
            time_limit,
            began: Instant::now(),
        }
    }

    pub(super) fn time_left(&self) -> Duration {
        self.time_limit.saturating_sub(self.began.elapsed())
    }

    /// Pauses before the next check, or fails if the time is over. `last` is the state that the
    /// last check found.
    pub(super) async fn pause(&self, last: String) -> TestbedResult {
        if self.time_left().is_zero() {
            let what = self.condition.clone();
            let waited = self.time_limit;
            return Err(TestbedError::TimedOut { what, waited, last });
        }
        sleep(POLL).await;
        Ok(())
    }
}
