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
        // The times of the acknowledgements are recorded, not printed.
        let acknowledged = writes.acknowledged.iter();
        let times_ms = acknowledged.map(|write| self.began.millis_until(write.at));
        tour.narrator.acknowledged(times_ms);
        Ok(())
    }

    /// Records the figures of the failover for the JSON results. Then checks that the servers
    /// elected a new leader, that a client was informed, and that writes continued without errors.
    pub(super) fn check(&self, tour: &mut TourState<'_>, writes: &WriteResults) -> LabResult {
        let elected = self.survivor_events().rfind(|event| event.is("elected"));
        let term = elected.and_then(|event| event.number("term")).unwrap_or(0);
        let detection = self.detection().map(|event| {
            let after_ms = self.began.ms_until_wall(event.at);
            (tour.name(event.server), after_ms)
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
        let detection_text = detection.map_or_else(
            || "no server noticed".to_owned(),
            |(who, after_ms)| format!("{who} noticed after {after_ms} ms"),
        );
        let is_replaced =
            self.new != self.old && elected.is_some_and(|event| event.server == self.new);
        tour.narrator.check(
            is_replaced,
            "the servers replaced their leader by themselves",
            format!("{detection_text}; {new} was elected in term {term}"),
        )?;
        let is_notified =
            self.report.leader() == new && self.report.sender() != tour.name(self.old);
        tour.narrator.check(
            is_notified,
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

    /// Log events of all servers but the failed leader.
    fn survivor_events(&self) -> impl DoubleEndedIterator<Item = &LogEvent> {
        self.events.iter().filter(|event| event.server != self.old)
    }

    /// The first sign that a server has noticed the failure, such as the event `candidate`. The
    /// event `follows` only names the leader that a server follows, so it does not count.
    fn detection(&self) -> Option<&LogEvent> {
        self.survivor_events().find(|event| !event.is("follows"))
    }
}
