//! The check of how far back the event log reaches.

use quorid_directory::Time;
use quorid_service::EventLogExtent;

use super::{Finding, Status, problem, warning};

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// The extent of the event log, and its limits.
#[derive(Debug, Clone, Copy, Default)]
pub(in crate::doctor) struct EventLog {
    oldest: Option<Time>,
    bytes: u64,
    /// Whether any events were removed because of a limit.
    was_trimmed: bool,
    age_max_ms: u64,
    bytes_max: u64,
}

impl EventLog {
    pub(in crate::doctor) fn new(extent: &EventLogExtent, age_max_ms: u64, bytes_max: u64) -> Self {
        Self {
            oldest: extent.oldest,
            bytes: extent.bytes,
            was_trimmed: extent.floor.revision.0 > 0,
            age_max_ms,
            bytes_max,
        }
    }
}

/// `log` is `None` below the feature level of the event log.
pub(super) fn check(log: Option<EventLog>, now: Time) -> Finding {
    let Some(log) = log else {
        return problem(
            Status::Unknown,
            "the replicated event log begins when the feature level rises to 16",
            "once all servers are upgraded: quorid cluster raise-level",
        );
    };
    let held_ms = now.0.saturating_sub(log.oldest.unwrap_or(now).0);
    let held = days(held_ms);
    let limit = days(log.age_max_ms);
    // A log that is far from full is short for another reason: the age limit was raised.
    let is_full = log.was_trimmed && log.bytes >= log.bytes_max / 2;
    if is_full && held_ms < log.age_max_ms / 4 * 3 {
        return warning(
            format!(
                "the event log holds only {held} instead of {limit}, because of its size limit"
            ),
            "quorid cluster settings --set events_bytes=SIZE; or lower the setting `events`",
        );
    }
    Ok(format!(
        "the event log holds {held}; events are kept for {limit}"
    ))
}

fn days(ms: u64) -> String {
    match ms / DAY_MS {
        0 => "less than a day".to_owned(),
        1 => "1 day".to_owned(),
        days => format!("{days} days"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::doctor::findings::{Facts, Trouble};

    /// The checks of which admins are notified.
    fn notified(event_log: Option<EventLog>, now: Time) -> Vec<String> {
        let facts = Facts {
            now,
            event_log,
            ..Facts::default()
        };
        let problems = Trouble::find(&facts).problems.into_iter();
        problems.map(|problem| problem.check).collect()
    }

    #[test]
    fn only_a_log_that_its_size_limit_cuts_short_gets_a_warning_and_a_notification() {
        let now = Time(1_000 * DAY_MS);
        for (held_days, bytes, was_trimmed, is_ok) in [
            (30, 99, false, true),
            (30, 99, true, false),
            (350, 99, true, true),
            (30, 10, true, true),
        ] {
            let log = EventLog {
                oldest: Some(Time(now.0 - held_days * DAY_MS)),
                bytes,
                was_trimmed,
                age_max_ms: 400 * DAY_MS,
                bytes_max: 100,
            };
            let finding = check(Some(log), now);
            assert_eq!(finding.is_ok(), is_ok, "{log:?}");
            let expected: &[&str] = if is_ok { &[] } else { &["event_log"] };
            assert_eq!(notified(Some(log), now), expected, "{log:?}");
            let summary = finding.unwrap_or_else(|problem| problem.summary);
            assert!(summary.contains(&format!("{held_days} days")), "{summary}");
        }
        assert!(check(None, now).is_err_and(|problem| problem.status == Status::Unknown));
        assert_eq!(notified(None, now), [""; 0]);
    }
}
