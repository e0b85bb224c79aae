//! A chapter in the tour of `quorid demo`: all servers are killed at once.

use std::time::Duration;

use serde_json::json;

use super::{ClockReading, EVENT_TIMEOUT, Timeline, TourState, ledger, whole_ms};
use crate::{demo::narrator::ms, error::LabResult};

const TIMELINE_EVENTS: [&str; 4] = ["opened", "candidate", "elected", "follows"];
const WRITE_INTERVAL: Duration = Duration::from_millis(10);
/// Number of account creations to wait for before the servers are killed, and again afterwards.
const CREATES: usize = 200;

pub(super) async fn run(tour: &mut TourState<'_>) -> LabResult {
    tour.narrator
        .chapter("all_killed", "All servers are killed at once")?;
    tour.narrator.say(
        "All three servers are killed with kill -9 while clients write, as in a power failure, and then restarted. \
         Every acknowledged change was on the disks of a majority before it was acknowledged, so none is lost. The \
         clients retry their unanswered requests, and each is executed exactly once after the restart.",
    )?;
    tour.cluster.wait_ready(EVENT_TIMEOUT).await?;
    let writers = tour.start_writers("dark", WRITE_INTERVAL, CREATES).await?;
    let killed = ClockReading::now();
    tour.cluster.kill9_all().await?;
    tour.cluster.start_all().await?;
    let writes = tour.stop_writers(writers, CREATES).await?;
    let leader = tour.cluster.leader(EVENT_TIMEOUT).await?;

    let events = tour.logged_events(killed, &TIMELINE_EVENTS)?;
    let mut timeline = Timeline::new(tour.cluster, killed, &events);
    timeline.begin_with("kill", "all servers are killed with SIGKILL and restarted");
    if let Some(resumed) = writes.resumed(killed.process) {
        let what = "the first write after the restart is acknowledged";
        timeline.add(resumed, "client", "acknowledged", what);
    }
    tour.narrator.timeline(timeline.events)?;
    let term = tour.cluster.status(leader).await?.term;
    let pause = writes.longest_pause(killed.process);
    tour.narrator.figures(json!({
        "leader": tour.name(leader),
        "term": term,
        "pause_ms": pause.map(whole_ms),
        "creates": writes.acknowledged.len(),
        "errors": writes.failed.len(),
    }));
    tour.narrator.check(
        writes.failed.is_empty() && pause.is_some(),
        "the cluster recovers by itself, and no client gets an error",
        format!(
            "{} is the leader in term {term}; writes paused for {}; {} creates, {}",
            tour.name(leader),
            pause.map_or_else(|| "ever".to_owned(), ms),
            writes.acknowledged.len(),
            writes.errors()
        ),
    )?;
    ledger::verify(tour).await
}
