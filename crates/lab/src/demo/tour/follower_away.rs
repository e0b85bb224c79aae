//! A chapter in the tour of `quorid demo`: a follower is down until the leader has removed the log
//! entries that it needs.

use std::time::Duration;

use serde_json::json;
use tokio::time::{Instant, sleep};

use super::{
    ClockReading, EVENT_TIMEOUT, Timeline, TourState, ledger, revision_at_start, whole_ms,
};
use crate::{
    demo::narrator::ms,
    error::{LabError, LabResult},
};

const TIMELINE_EVENTS: [&str; 5] = [
    "opened",
    "follows",
    "elected",
    "snapshot_receiving",
    "snapshot_installed",
];
const WRITE_INTERVAL: Duration = Duration::from_millis(4);
/// Number of account creations to wait for before the follower is killed, and again after it has
/// caught up.
const CREATES: usize = 200;
const POLL: Duration = Duration::from_millis(20);

pub(super) async fn run(tour: &mut TourState<'_>) -> LabResult {
    tour.narrator
        .chapter("follower_away", "A follower is away for too long")?;
    tour.narrator.say(
        "A follower is killed while clients write. Two of three servers are still a majority, so \
         writes continue. Servers keep only part of their logs: in this tour about 500 entries \
         before the last checkpoint, 200,000 by default. If the follower needs entries that the \
         leader has removed, the leader sends it a snapshot of the whole state, followed by the \
         later log entries.",
    )?;
    let leader = tour.cluster.wait_ready(EVENT_TIMEOUT).await?;
    let follower = tour.follower_of(leader);
    let name = tour.name(follower);
    let writers = tour.start_writers("away", WRITE_INTERVAL, CREATES).await?;
    let killed = Instant::now();
    tour.cluster.kill9(follower).await?;
    // The leader's last log index is an upper bound for that of the killed follower.
    let follower_last_index = tour.cluster.status(leader).await?.last_log_index;
    let purged = wait_purged(tour, leader, follower_last_index).await?;
    let away = killed.elapsed();

    // The entries that the follower needs are gone, so after its restart it must get a snapshot.
    let began = ClockReading::now();
    tour.cluster.start(follower).await?;
    let installed = tour
        .wait_event(follower, "snapshot_installed", began)
        .await?;
    let target_revision = tour.cluster.status(leader).await?.applied_index;
    let status = tour.wait_applied(follower, target_revision).await?;
    let caught_up = began.process.elapsed();
    let writes = tour.stop_writers(writers, CREATES).await?;

    let mut events = tour.logged_events(began, &TIMELINE_EVENTS)?;
    events.retain(|event| event.server == follower);
    let from_revision = revision_at_start(&events);
    tour.narrator.facts(&[
        (
            "killed",
            format!("{name}, a follower, at revision {from_revision}"),
        ),
        ("away for", ms(away)),
        (
            "meanwhile",
            format!("the leader removed its log entries up to {purged}"),
        ),
    ])?;
    let mut timeline = Timeline::new(tour.cluster, began, &events);
    timeline.begin_with("started", &format!("{name} is restarted"));
    let revision = status.applied_index;
    let what = format!("caught up with the leader at revision {revision}");
    timeline.add(began.process + caught_up, &name, "caught_up", &what);
    tour.narrator.timeline(timeline.events)?;
    tour.narrator.figures(json!({
        "server": name,
        "away_ms": whole_ms(away),
        "from_revision": from_revision,
        "purged": purged,
        "snapshot_revision": installed.number("revision"),
        "to_revision": status.applied_index,
        "caught_up_ms": whole_ms(caught_up),
    }));
    tour.narrator.check(
        installed.number("revision").unwrap_or(0) >= purged
            && status.applied_index >= target_revision,
        "a follower that was away for too long catches up from a snapshot",
        format!(
            "{name} from revision {from_revision} to {revision}, {} after its start",
            ms(caught_up)
        ),
    )?;
    tour.check_writes_continued(&writes, killed)?;
    ledger::verify(tour).await
}

/// Waits until the leader has purged entries after `follower_last_index`, so that the follower
/// needs a snapshot. Returns the index of the last purged entry.
async fn wait_purged(
    tour: &TourState<'_>,
    leader: usize,
    follower_last_index: u64,
) -> LabResult<u64> {
    let deadline = Instant::now() + EVENT_TIMEOUT;
    loop {
        let purged = tour.cluster.status(leader).await?.purged_index;
        if purged > follower_last_index {
            return Ok(purged);
        }
        if Instant::now() >= deadline {
            return Err(LabError::LogNotPurged {
                first: purged,
                waited: EVENT_TIMEOUT,
            });
        }
        sleep(POLL).await;
    }
}
