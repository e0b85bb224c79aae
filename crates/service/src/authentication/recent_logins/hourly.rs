//! Counts the logins in each hour of the last week.
//!
//! The dashboard asks at every refresh, so each server keeps the numbers in memory, and reads only
//! the events that were recorded since the last request.

use std::collections::BTreeMap;

use quorid_directory::{
    Time,
    events::{Event, EventFilter, EventId, EventKind, Outcome},
};
use quorid_runtime::turns::{SEARCHES, turn};
use quorid_state::EventRange;

use super::{HOUR_MS, Logins, STEP_EVENTS};
use crate::{AtRevision, Caller, ServiceError};

/// Number of hours whose logins are counted.
const HOURS: u64 = 7 * 24;

/// Numbers of logins in the last hours.
#[derive(Debug)]
pub struct HourlyLogins {
    /// The hours, the oldest first. The last one is the current, incomplete hour.
    pub hours: Vec<LoginCounts>,
    /// Names of the servers whose logins are missing.
    pub missing_servers: Vec<String>,
}

/// Numbers of logins in one hour.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LoginCounts {
    /// Beginning of the hour.
    pub start: Time,
    /// Successful logins. Opening an app in an existing session is not counted.
    pub succeeded: u64,
    /// Failed logins, including those with an unknown name.
    pub failed: u64,
}

impl LoginCounts {
    const fn zero(start: Time) -> Self {
        Self {
            start,
            succeeded: 0,
            failed: 0,
        }
    }
}

/// The numbers of logins in the event log, up to a position.
#[derive(Debug, Clone, Default)]
pub(crate) struct Tally {
    cursor: EventId,
    /// The hours that had logins, by their beginning.
    hours: BTreeMap<Time, LoginCounts>,
}

impl Logins<'_> {
    /// Returns the numbers of logins in each of the last hours, at most a week of them, for those
    /// who may read the history.
    pub async fn hourly(
        self,
        caller: &Caller,
        hour_count: u64,
    ) -> Result<AtRevision<HourlyLogins>, ServiceError> {
        let service = self.service;
        service.refresh_permissions(caller).await?;
        service.authorize_auditor(caller, "counting logins").await?;
        let now = service.clock.now();
        let tally = loop {
            if let Some(tally) = self.advance_tally(hour_start(now, HOURS - 1))? {
                break tally;
            }
            turn(&SEARCHES, caller.source()).await;
        };
        let hours = (0..hour_count.min(HOURS)).rev();
        let view = service.node.read()?;
        let hourly = HourlyLogins {
            hours: hours.map(|ago| tally.hour(hour_start(now, ago))).collect(),
            missing_servers: self.missing_servers(&view)?,
        };
        AtRevision::read_from(&view, hourly)
    }

    /// Counts one step of new events. At the end of the log, returns a copy of the tally that also
    /// has the events that wait at this server.
    fn advance_tally(self, since: Time) -> Result<Option<Tally>, ServiceError> {
        let filter = EventFilter {
            kinds: vec![EventKind::Login, EventKind::AppLogin, EventKind::Gap],
            since: Some(since),
            ..EventFilter::default()
        };
        // The view is opened under the lock, so that it is never older than the cursor.
        let mut tally = self.service.authentication.login_tally.lock();
        let (view, pending) = self.snapshot(&filter)?;
        let page = view.events(&filter, EventRange::After(tally.cursor), STEP_EVENTS)?;
        for (_, event) in &page.events {
            tally.add(event);
        }
        let (EventRange::After(cursor) | EventRange::Before(cursor)) = page.rest;
        tally.cursor = cursor;
        tally.hours.retain(|start, _| *start >= since);
        if !page.is_complete {
            return Ok(None);
        }
        let mut current = tally.clone();
        drop(tally);
        for event in &pending {
            current.add(event);
        }
        Ok(Some(current))
    }
}

impl Tally {
    /// Counts a login, an app login or a gap.
    fn add(&mut self, event: &Event) {
        if event.kind == EventKind::Gap && event.action != "login" {
            return;
        }
        let start = hour_start(event.time, 0);
        let hour = self.hours.entry(start).or_insert(LoginCounts::zero(start));
        if event.outcome() == Outcome::Failure {
            hour.failed = hour.failed.saturating_add(event.count);
        } else if event.kind == EventKind::Login {
            hour.succeeded = hour.succeeded.saturating_add(event.count);
        }
    }

    fn hour(&self, start: Time) -> LoginCounts {
        let counts = self.hours.get(&start).copied();
        counts.unwrap_or(LoginCounts::zero(start))
    }
}

/// Beginning of the hour that is `hours_ago` hours before the one with this time.
const fn hour_start(time: Time, hours_ago: u64) -> Time {
    Time((time.0 / HOUR_MS).saturating_sub(hours_ago) * HOUR_MS)
}

#[cfg(test)]
mod tests {
    use super::{super::LoginFailure, *};

    #[test]
    fn opening_an_app_is_no_login_and_omitted_logins_are_failures() {
        let denied = Some(LoginFailure::Disabled);
        for (kind, failure, action, expected) in [
            (EventKind::Login, None, "", (3, 0)),
            (EventKind::Login, denied, "", (0, 3)),
            (EventKind::AppLogin, None, "", (0, 0)),
            (EventKind::AppLogin, denied, "", (0, 3)),
            (EventKind::Gap, None, "login", (0, 3)),
            (EventKind::Gap, None, "", (0, 0)),
        ] {
            let event = Event {
                count: 3,
                failure,
                action: action.to_owned(),
                ..Event::new(kind, Time(2 * HOUR_MS - 1))
            };
            let mut tally = Tally::default();
            tally.add(&event);
            let hour = tally.hour(Time(HOUR_MS));
            assert_eq!((hour.succeeded, hour.failed), expected, "{event:?}");
        }
    }
}
