//! Limits the number of log messages that unauthenticated clients can cause.

use std::{fmt, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;

const WINDOW: Duration = Duration::from_secs(10);
const LINES_MAX: u32 = 10;

/// Limit for log messages about unauthenticated clients: ten messages are written in ten seconds,
/// and further ones are only counted.
#[derive(Default)]
pub struct LineLimit(Mutex<Option<LogRateLimitWindow>>);

struct LogRateLimitWindow {
    started: Instant,
    lines: u32,
    left_out: u64,
}

/// Number of suppressed log messages. It is displayed as a suffix of the next message, or not at
/// all if it is zero.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SuppressedCount(u64);

impl fmt::Display for SuppressedCount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            0 => Ok(()),
            more => write!(f, " (and {more} more before that)"),
        }
    }
}

impl LineLimit {
    /// Returns the number of log messages that were suppressed before this one, or none if this
    /// message must be suppressed too.
    pub fn admit(&self, now: Instant) -> Option<SuppressedCount> {
        let mut window = self.0.lock();
        if let Some(window) = window
            .as_mut()
            .filter(|window| now - window.started < WINDOW)
        {
            if window.lines == LINES_MAX {
                window.left_out += 1;
                return None;
            }
            window.lines += 1;
            return Some(SuppressedCount(0));
        }
        let next = LogRateLimitWindow {
            started: now,
            lines: 1,
            left_out: 0,
        };
        let left_out = window.replace(next).map_or(0, |ended| ended.left_out);
        Some(SuppressedCount(left_out))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ten_lines_pass_in_ten_seconds_and_the_rest_is_counted() {
        let now = Instant::now();
        let limit = LineLimit::default();
        let passed = (0..100).filter_map(|_| limit.admit(now));
        assert!(passed.eq([SuppressedCount(0); 10]));
        assert_eq!(limit.admit(now + WINDOW), Some(SuppressedCount(90)));
        assert_eq!(limit.admit(now + WINDOW), Some(SuppressedCount(0)));
        assert_eq!(
            SuppressedCount(90).to_string(),
            " (and 90 more before that)"
        );
    }
}
