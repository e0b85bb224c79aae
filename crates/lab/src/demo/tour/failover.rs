//! Output and checks for a change of leader after a failure, in the tour of `quorid demo`.

use serde_json::json;

use super::{ClockReading, PAUSE_MAX, Timeline, TourState, whole_ms};
use crate::{
    demo::{narrator::ms, watcher::LeaderReport, writers::WriteResults},
    error::LabResult,
    testbed::LogEvent,
};

/// Data about the replacement of a failed leader by another server.
pub(super) struct Failover {
    /// Time at which the old leader failed.
    pub(super) began: ClockReading,
    /// Type of the leader's failure as a time line event, such as `kill`.
    pub(super) failure_kind: &'static str,
    /// Description of the leader's failure that follows the name of the old leader, such as
    /// `is killed with SIGKILL`.
    pub(super) failure_description: &'static str,
    /// Index of the leader that failed.
    pub(super) old: usize,
    /// Index of the server that replaced it.
    pub(super) new: usize,
    /// Log events of the servers during the change of leader.
    pub(super) events: Vec<LogEvent>,
    /// First message that informed a client about the new leader.
    pub(super) report: LeaderReport,
}

impl Failover {
    /// Prints the events of the change of leader as a time line.
    pub(super) fn show(&self, tour: &mut TourState<'_>, writes: &WriteResults) -> LabResult {
        let mut timeline = Timeline::new(tour.cluster, self.began, &self.events);
        let old = tour.name(self.old);
        let what = format!("leader {old} {}", self.failure_description);
        timeline.begin_with(self.failure_kind, &what);
        timeline.add_leader_report(&self.report);
        if let Some(resumed) = writes.resumed(self.began.process) {
            let what = "the first write is acknowledged by the new leader";
            timeline.add(resumed, "client", "acknowledged", what);
        }
        tour.narrator.timeline(timeline.events)?;
        let acknowledged = writes.acknowledged.iter();
        let acknowledged = acknowledged.map(|write| self.began.millis_until(write.at));
        tour.narrator.acknowledged(acknowledged);
        Ok(())
    }

    /// Checks that the servers elected a new leader, that a client was informed, and that writes
    /// continued.
    pub(super) fn check(&self, tour: &mut TourState<'_>, writes: &WriteResults) -> LabResult {
        let is_survivor = |event: &&LogEvent| event.server != self.old;
        let elected = self.events.iter().filter(is_survivor);
        let elected = elected.rev().find(|event| event.is("elected"));
        let term = elected.and_then(|event| event.number("term")).unwrap_or(0);
        // The first event that a surviving server logs after the leader's failure, such as
        // `candidate`, marks when it detected the failure. The event `follows` does not count.
        let mut survivor_events = self.events.iter().filter(is_survivor);
        let detection = survivor_events
            .find(|event| !event.is("follows"))
            .map(|event| {
                let after = self.began.ms_until_wall(event.at);
                (tour.name(event.server), after)
            });
        let new = tour.name(self.new);
        let heard_ms = self.began.ms_until(self.report.at);
        let pause = writes.longest_pause(self.began.process);
        let creates_after_failure = writes
            .acknowledged
            .iter()
            .filter(|write| write.at > self.began.process)
            .count();
        tour.narrator.figures(json!({
            "old": tour.name(self.old),
            "new": new,
            "term": term,
            "noticed_by": detection.as_ref().map(|(who, _)| who),
            "noticed_ms": detection.as_ref().map(|(_, ms)| ms),
            "elected_ms": elected.map(|event| self.began.ms_until_wall(event.at)),
            "heard_from": self.report.sender(),
            "heard_ms": heard_ms,
            "pause_ms": pause.map(whole_ms),
            "creates": writes.acknowledged.len(),
            "creates_later": creates_after_failure,
            "errors": writes.failed.len(),
        }));
        let detection = detection.map_or_else(
            || "no server noticed".to_owned(),
            |(who, ms)| format!("{who} noticed after {ms} ms"),
        );
        let is_replaced =
            self.new != self.old && elected.is_some_and(|event| event.server == self.new);
        tour.narrator.check(
            is_replaced,
            "the servers replaced their leader by themselves",
            format!("{detection}; {new} was elected in term {term}"),
        )?;
        tour.narrator.check(
            self.report.leader() == new && self.report.sender() != tour.name(self.old),
            "a server notified a listening client",
            format!(
                "{}, {heard_ms} ms after the {}",
                self.report.sender(),
                self.failure_kind
            ),
        )?;
        tour.narrator.check(
            pause.is_some_and(|pause| pause < PAUSE_MAX),
            format!("writes paused for less than {} s", PAUSE_MAX.as_secs()),
            pause.map_or_else(|| "they never resumed".to_owned(), ms),
        )?;
        tour.narrator.check(
            writes.failed.is_empty(),
            "no client saw an error",
            format!(
                "{} creates acknowledged, {creates_after_failure} of them after the {}, {}",
                writes.acknowledged.len(),
                self.failure_kind,
                writes.errors()
            ),
        )
    }
}
