//! Start of a time line, which combines server logs with events of this process.

use std::time::{Duration, SystemTime};

use tokio::time::Instant;

/// One instant, read from two clocks: the system clock, which the server logs use, and the
/// monotonic clock of this process.
#[derive(Debug, Clone, Copy)]
pub(super) struct ClockReading {
    pub(super) wall: SystemTime,
    pub(super) process: Instant,
}

impl ClockReading {
    pub(super) fn now() -> Self {
        Self {
            wall: SystemTime::now(),
            process: Instant::now(),
        }
    }

    /// Time in ms from the start of the time line until `at`. Negative if `at` is earlier.
    pub(super) fn millis_until(self, at: Instant) -> f64 {
        if at >= self.process {
            millis(at - self.process)
        } else {
            -millis(self.process - at)
        }
    }

    /// Time in ms from the start of the time line until `at`, which is a time of the system clock,
    /// as in the server logs.
    pub(super) fn millis_until_wall(self, at: SystemTime) -> f64 {
        match at.duration_since(self.wall) {
            Ok(after) => millis(after),
            Err(before) => -millis(before.duration()),
        }
    }

    /// Time in whole ms from the start of the time line until `at`.
    pub(super) fn ms_until(self, at: Instant) -> i64 {
        self.millis_until(at) as i64
    }

    /// Time in whole ms from the start of the time line until `at`, which is a time of the system
    /// clock.
    pub(super) fn ms_until_wall(self, at: SystemTime) -> i64 {
        self.millis_until_wall(at) as i64
    }
}

fn millis(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1e3
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_clocks_count_from_the_same_moment() {
        let began = ClockReading::now();
        let later = Duration::from_millis(250);
        assert_eq!(began.ms_until(began.process + later), 250);
        assert_eq!(began.ms_until_wall(began.wall + later), 250);
        assert_eq!(began.ms_until_wall(began.wall - later), -250);
    }
}
