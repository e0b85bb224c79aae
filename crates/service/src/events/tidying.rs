//! The leader's job that removes old events, and those of purged accounts.

use std::time::Duration;

use quorid_directory::{Operation, Time, events::Step};
use tokio::time::{Instant, sleep};

use super::Events;
use crate::{IfNotLeader, ServiceError};

/// Time after which tidying gives way to the leader's other jobs.
const TURN: Duration = Duration::from_secs(5);
/// Pause between two commands, in which the state machine is free for logins.
const PAUSE: Duration = Duration::from_millis(20);
/// Largest jump forward after which the wall clock is still trusted.
const JUMP_MAX: Duration = Duration::from_hours(1);
/// Time for which no event expires after a larger jump, so that an admin can correct the clock.
const DISTRUST: Duration = Duration::from_hours(24);

impl Events<'_> {
    /// Proposes commands until the log is tidy, or for one turn.
    pub(crate) async fn tidy(self, clock: &mut ClockWatch) -> Result<(), ServiceError> {
        let service = self.service;
        if !self.is_enabled()? {
            return Ok(());
        }
        let end = Instant::now() + TURN;
        while Instant::now() < end {
            let now = service.time();
            let expires = clock.observe(now);
            if !service
                .node
                .read()?
                .events_need_tidying(expires.then_some(now))?
            {
                break;
            }
            let mut command = service.own_command(Operation::Events(Step::Tidy { expires }));
            // The clock may have jumped since it was checked.
            command.time = now;
            service
                .propose_command(IfNotLeader::Refuse, command)
                .await?;
            sleep(PAUSE).await;
        }
        Ok(())
    }
}

/// Detects jumps of the wall clock, so that a wrong clock does not make all events expire.
pub(crate) struct ClockWatch {
    last_time: Time,
    last_instant: Instant,
    trusted_from: Instant,
}

impl ClockWatch {
    pub(crate) fn new(time: Time) -> Self {
        let now = Instant::now();
        Self {
            last_time: time,
            last_instant: now,
            trusted_from: now,
        }
    }

    /// Notes a reading of the wall clock, and returns whether the clock can be trusted.
    pub(crate) fn observe(&mut self, time: Time) -> bool {
        let now = Instant::now();
        let advance = Duration::from_millis(time.0.saturating_sub(self.last_time.0));
        if advance > now - self.last_instant + JUMP_MAX {
            self.trusted_from = now + DISTRUST;
        }
        self.last_time = time;
        self.last_instant = now;
        now >= self.trusted_from
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_clock_is_distrusted_for_a_day_after_a_jump_forward() {
        let at = |hours: u64| Time(hours * 3_600_000);
        let mut watch = ClockWatch::new(at(100));
        for (elapsed_hours, shown_hours, is_trusted) in [
            (5, 105, true),
            (1, 107, true),
            (1, 50, true),
            (1, 53, false),
            (23, 76, false),
            (1, 77, true),
        ] {
            advance(Duration::from_hours(elapsed_hours)).await;
            assert_eq!(watch.observe(at(shown_hours)), is_trusted, "{shown_hours}");
        }
    }
}
