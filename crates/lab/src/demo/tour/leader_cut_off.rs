//! A chapter in the tour of `quorid demo`: the leader is cut off from the network, and later
//! connected again.

use std::time::Duration;

use serde_json::json;

use super::{
    ClockReading, EVENT_TIMEOUT, NETWORK_EVENTS, Timeline, TourState, WRITERS, failover::Failover,
    ledger, whole_ms,
};
use crate::{error::LabResult, testbed::PartitionKind};

const WRITE_INTERVAL: Duration = Duration::from_millis(10);
/// Time limit for the old leader to stop serving, from when a client hears of the new one. The
/// expiry of the old leader's lease causes both events, so the limit only allows for a busy
/// machine.
const STOPS_WITHIN: Duration = Duration::from_millis(1500);
/// Number of account creations to wait for in each phase: before the leader is cut off, while it is
/// cut off, and after it is connected again.
const CREATES: usize = 300;

pub(super) async fn run(tour: &mut TourState<'_>) -> LabResult {
    tour.narrator
        .chapter("leader_cut_off", "The leader's network is cut")?;
    tour.narrator.say(&format!(
        "The leader keeps running, but it can neither send nor receive anything. It cannot know whether it is still \
         the leader. So when it has not heard from a majority for the length of its lease, it rejects changes and \
         linearizable reads. The others then elect a new leader. Meanwhile, {WRITERS} clients keep creating \
         accounts."
    ))?;
    let old = tour.cluster.wait_ready(EVENT_TIMEOUT).await?;
    let writers = tour.start_writers("cut", WRITE_INTERVAL, CREATES).await?;

    let cut = ClockReading::now();
    tour.cluster.cut(old, PartitionKind::All).await?;
    let name = tour.name(old);
    let report = tour.watcher.leader_since(cut.process, Some(&name)).await?;
    // The time of the report is converted to the system clock, to compare it with a log event.
    let replaced_at = cut.wall + (report.at - cut.process);
    let new = tour.cluster.leader(EVENT_TIMEOUT).await?;
    let majority_lost = tour.wait_event(old, "majority_lost", cut).await?;
    writers.await_creates(CREATES).await?;
    let events = tour.logged_events(cut, &NETWORK_EVENTS)?;

    let healed = ClockReading::now();
    tour.cluster.heal().await?;
    let stepped_down = tour.wait_event(old, "stepped_down", healed).await?;
    let target_revision = tour.cluster.status(new).await?.applied_index;
    let status = tour.wait_applied(old, target_revision).await?;
    let caught_up = healed.process.elapsed();
    tour.cluster.wait_ready(EVENT_TIMEOUT).await?;
    let writes = tour.stop_writers(writers, CREATES).await?;

    let failover = Failover {
        began: cut,
        failure_kind: "cut",
        failure_description: "is cut off from the network",
        old,
        new,
        events,
        report,
    };
    failover.show(tour, &writes)?;
    failover.check(tour, &writes)?;
    tour.narrator.check(
        majority_lost.at < replaced_at + STOPS_WITHIN,
        "the old leader stopped serving by itself",
        format!(
            "{name}, {} ms after the cut",
            cut.ms_until_wall(majority_lost.at)
        ),
    )?;

    tour.narrator.say(&format!(
        "The connection is restored. {name} learns of the higher term and steps down. It removes \
         log entries that never reached a majority, and receives those that it missed."
    ))?;
    let events = tour.logged_events(healed, &NETWORK_EVENTS)?;
    let mut timeline = Timeline::new(tour.cluster, healed, &events);
    timeline.begin_with("healed", &format!("{name} is reconnected to the network"));
    timeline.add_catch_up(healed.process + caught_up, &name, &status);
    tour.narrator.timeline(timeline.events)?;
    let leader = tour.cluster.leader(EVENT_TIMEOUT).await?;
    tour.narrator.figures(json!({
        "stopped_ms": cut.ms_until_wall(majority_lost.at),
        "healed_ms": cut.ms_until(healed.process),
        "stepped_down_ms": healed.ms_until_wall(stepped_down.at),
        "caught_up_ms": whole_ms(caught_up),
    }));
    tour.narrator.check(
        leader == new,
        "the old leader stepped down and got back in sync",
        format!(
            "{name} stepped down after {} ms, had revision {} after {} ms, follows {}",
            healed.ms_until_wall(stepped_down.at),
            status.applied_index,
            caught_up.as_millis(),
            tour.name(leader)
        ),
    )?;
    ledger::verify(tour).await
}
