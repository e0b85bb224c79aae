//! Time lines in the tour of `quorid demo`, which combine the servers' logs with what the tour and
//! its clients saw.

use quorid_api::ServerStatus;
use tokio::time::Instant;

use crate::{
    demo::{narrator::TimelineEvent, start_time::ClockReading, watcher::LeaderReport},
    testbed::{LogEvent, Testbed},
};

/// Events of a time line, not yet sorted by time.
pub(super) struct Timeline {
    start: ClockReading,
    pub(super) events: Vec<TimelineEvent>,
}

impl Timeline {
    /// Creates a time line that begins at `start`, with events from the servers' logs.
    pub(super) fn new(cluster: &Testbed, start: ClockReading, logged: &[LogEvent]) -> Self {
        let to_event = |line: &LogEvent| {
            let who = cluster.name(line.server);
            let what = line.message.trim_start_matches(&format!("{who}: "));
            TimelineEvent {
                term: line.number("term"),
                ..event(start.ms_until_wall(line.at), who, &line.event, what)
            }
        };
        let events = logged.iter().map(to_event).collect();
        Self { start, events }
    }

    /// Adds the action of the tour with which the time line begins.
    pub(super) fn begin_with(&mut self, kind: &str, what: &str) {
        self.events.insert(0, event(0, "tour", kind, what));
    }

    pub(super) fn add(&mut self, at: Instant, who: &str, kind: &str, what: &str) {
        let ms = self.start.ms_until(at);
        self.events.push(event(ms, who, kind, what));
    }

    /// Adds the moment when a client learned of a new leader.
    pub(super) fn add_leader_report(&mut self, report: &LeaderReport) {
        let ms = self.start.ms_until(report.at);
        self.events.push(TimelineEvent {
            told_by: Some(report.sender()),
            ..event(ms, "client", "heard", &report.sentence())
        });
    }

    /// Adds the moment when a server had caught up with the leader.
    pub(super) fn add_catch_up(&mut self, at: Instant, server: &str, status: &ServerStatus) {
        let what = format!("caught up to revision {}", status.applied_index);
        self.add(at, server, "caught_up", &what);
    }
}

fn event(ms: i64, who: &str, kind: &str, what: &str) -> TimelineEvent {
    TimelineEvent {
        ms,
        who: who.to_owned(),
        event: kind.to_owned(),
        what: what.to_owned(),
        term: None,
        told_by: None,
    }
}
