//! A chapter in the tour of `quorid demo`: the killed leader restarts as a follower.

use serde_json::json;
use tokio::time::Instant;

use super::{
    ClockReading, EVENT_TIMEOUT, Timeline, TourState, ledger, revision_at_start, whole_ms,
};
use crate::error::LabResult;

const TIMELINE_EVENTS: [&str; 5] = [
    "listening",
    "opened",
    "follows",
    "elected",
    "snapshot_installed",
];

/// Restarts the server with the index `old`, the leader that an earlier chapter killed, and checks
/// that it catches up from the log.
pub(super) async fn run(tour: &mut TourState<'_>, old: usize) -> LabResult {
    let name = tour.name(old);
    tour.narrator
        .chapter("leader_back", "The old leader comes back")?;
    tour.narrator.say(&format!(
        "{name} opens its last checkpoint and applies the later log entries. It learns of a leader \
         with a higher term and follows it. The leader sends the log entries that it missed. A \
         revision is the number of the last log entry that a server has applied.",
    ))?;
    let leader = tour.cluster.leader(EVENT_TIMEOUT).await?;
    let target_revision = tour.cluster.status(leader).await?.applied_index;
    let began = ClockReading::now();
    tour.cluster.start(old).await?;
    let status = tour.wait_applied(old, target_revision).await?;
    let caught_up_at = Instant::now();
    let caught_up_ms = whole_ms(caught_up_at - began.process);
    tour.cluster.wait_ready(EVENT_TIMEOUT).await?;

    let mut events = tour.logged_events(began, &TIMELINE_EVENTS)?;
    events.retain(|event| event.server == old);
    let mut timeline = Timeline::new(tour.cluster, began, &events);
    timeline.begin_with("started", &format!("{name} is restarted"));
    timeline.add_catch_up(caught_up_at, &name, &status);
    tour.narrator.timeline(timeline.events)?;

    let from_revision = revision_at_start(&events);
    tour.narrator.figures(json!({
        "server": name,
        "leader": tour.name(leader),
        "from_revision": from_revision,
        "to_revision": status.applied_index,
        "missed": status.applied_index.saturating_sub(from_revision),
        "caught_up_ms": caught_up_ms,
    }));
    let leader_now = tour.cluster.leader(EVENT_TIMEOUT).await?;
    tour.narrator.check(
        leader_now == leader && events.iter().any(|event| event.is("follows")),
        "the old leader rejoins as a follower",
        format!("{name} follows {}", tour.name(leader)),
    )?;
    let by_snapshot = events.iter().any(|event| event.is("snapshot_installed"));
    tour.narrator.check(
        !by_snapshot
            && status.applied_index >= target_revision
            && from_revision > 0
            && from_revision < target_revision,
        "it catches up from the log",
        format!(
            "from revision {from_revision} to {}, {caught_up_ms} ms after its start",
            status.applied_index
        ),
    )?;
    ledger::verify(tour).await
}
