//! A chapter in the tour of `quorid demo`: a follower is cut off from the network for a while.

use std::time::Duration;

use serde_json::json;

use super::{ClockReading, EVENT_TIMEOUT, NETWORK_EVENTS, Timeline, TourState, ledger, whole_ms};
use crate::{
    demo::narrator::ms,
    error::LabResult,
    testbed::{LogEvent, PartitionKind},
};

const WRITE_INTERVAL: Duration = Duration::from_millis(10);
/// Number of account creations to wait for in each phase: before the follower is cut off, while it
/// is cut off, and after it is connected again.
const CREATES: usize = 300;

pub(super) async fn run(tour: &mut TourState<'_>) -> LabResult {
    tour.narrator.chapter(
        "follower_cut_off",
        "A follower loses its network for a while",
    )?;
    tour.narrator.say(
        "A follower that is cut off receives no heartbeats and would start an election. Before \
         that it asks the others whether they would vote for it (a pre-vote). It gets no answer, \
         so it does not increase its term, and it does not disturb the leader when the network is \
         back. It only receives the log entries that it missed.",
    )?;
    let leader = tour.cluster.wait_ready(EVENT_TIMEOUT).await?;
    let follower = tour.follower_of(leader);
    let name = tour.name(follower);
    let writers = tour
        .start_writers("unplugged", WRITE_INTERVAL, CREATES)
        .await?;

    // Cut the follower off until it has noticed that and has missed `CREATES` writes, then let it
    // catch up.
    let cut = ClockReading::now();
    let term = tour.cluster.status(leader).await?.term;
    tour.cluster.cut(follower, PartitionKind::All).await?;
    tour.wait_event(follower, "leader_lost", cut).await?;
    writers.await_creates(CREATES).await?;
    let healed = ClockReading::now();
    tour.cluster.heal().await?;
    let target_revision = tour.cluster.status(leader).await?.applied_index;
    let status = tour.wait_applied(follower, target_revision).await?;
    let caught_up = healed.process.elapsed();
    tour.cluster.wait_ready(EVENT_TIMEOUT).await?;
    let writes = tour.stop_writers(writers, CREATES).await?;

    let events = tour.logged_events(cut, &NETWORK_EVENTS)?;
    let follows = |event: &LogEvent| event.server == follower && event.is("follows");
    let follows_again = events
        .iter()
        .any(|event| event.at >= healed.wall && follows(event));
    let mut timeline = Timeline::new(tour.cluster, cut, &events);
    timeline.begin_with("cut", &format!("{name} is cut off from the network"));
    let restored = format!("{name} is reconnected to the network");
    timeline.add(healed.process, "tour", "healed", &restored);
    timeline.add_catch_up(healed.process + caught_up, &name, &status);
    tour.narrator.timeline(timeline.events)?;
    let leader_now = tour.cluster.leader(EVENT_TIMEOUT).await?;
    let term_now = tour.cluster.status(leader_now).await?.term;
    tour.narrator.figures(json!({
        "server": name,
        "leader": tour.name(leader_now),
        "term": term_now,
        "away_ms": cut.ms_until(healed.process),
        "caught_up_ms": whole_ms(caught_up),
    }));
    tour.narrator.check(
        leader_now == leader && term_now == term,
        "the leader was not disturbed",
        format!(
            "{} is still the leader in term {term_now}",
            tour.name(leader_now)
        ),
    )?;
    tour.narrator.check(
        follows_again,
        "the follower follows again, and caught up",
        format!(
            "{name} has revision {target_revision}, {} after the connection was restored",
            ms(caught_up)
        ),
    )?;
    tour.check_writes_continued(&writes, cut.process)?;
    ledger::verify(tour).await
}
