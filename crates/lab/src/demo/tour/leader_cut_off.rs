//! A chapter in the tour of `quorid demo`: the leader is cut off from the network, and later connected again.

use std::time::Duration;

use crate::testbed::TestbedNetworkPartitionKind;
use serde_json::json;

use super::{
    DemoTourState, NETWORK_EVENTS, PATIENCE, WRITERS, WallAndMonotonicTime,
    failover::DemoFailoverMeasurement, ledger, moment, whole_ms,
};
use crate::error::LabResult;

const PACE: Duration = Duration::from_millis(10);
/// Time limit for the old leader to stop serving. It is several times the leader lease, to allow for a busy machine.
const STOPS_WITHIN: Duration = Duration::from_secs(2);
/// Number of account creations to wait for in each phase: before the leader is cut off, while it is
/// cut off, and after it is connected again.
const CREATES: usize = 300;

pub(super) async fn tell(tour: &mut DemoTourState<'_>) -> LabResult {
    tour.narrator
        .chapter("leader_cut_off", "The leader's network is cut")?;
    tour.narrator.say(&format!(
        "The leader keeps running, but it can neither send nor receive anything. It cannot know \
         whether it is still the leader. So when no majority has answered it for the length of its \
         lease, it refuses changes and linearizable reads. The others then elect a new leader. All \
         the time, {WRITERS} clients create accounts."
    ))?;
    let old = tour.cluster.wait_ready(PATIENCE).await?;
    let mut writers = tour.writers("cut", PACE)?;
    writers.more(CREATES, PATIENCE).await?;

    let cut = WallAndMonotonicTime::now();
    tour.cluster
        .cut(old, TestbedNetworkPartitionKind::All)
        .await?;
    let old_name = tour.name(old);
    let heard = tour
        .watcher
        .other_leader_since(cut.process, &old_name, PATIENCE);
    let heard = heard.await?;
    let new = tour.cluster.leader(PATIENCE).await?;
    let lost = tour.cluster.wait_event(cut.wall, PATIENCE, |event| {
        event.server == old && event.is("majority_lost")
    });
    let lost = lost.await?;
    writers.more(CREATES, PATIENCE).await?;
    let events = tour.logged_events(cut, &NETWORK_EVENTS)?;

    let healed = WallAndMonotonicTime::now();
    tour.cluster.heal().await?;
    let stepped_down = tour.cluster.wait_event(healed.wall, PATIENCE, |event| {
        event.server == old && event.is("stepped_down")
    });
    let stepped_down = stepped_down.await?;
    let goal = tour.cluster.status(new).await?.applied_index;
    let status = tour.cluster.wait_applied(old, goal, PATIENCE).await?;
    let caught_up = healed.process.elapsed();
    tour.cluster.wait_ready(PATIENCE).await?;
    writers.more(CREATES, PATIENCE).await?;
    let written = writers.finish(PATIENCE).await?;
    tour.ledger.add(&written);

    let name = tour.name(old);
    let failover = DemoFailoverMeasurement {
        began: cut,
        harm: "cut",
        harmed: "is cut off from everybody",
        old,
        new,
        events,
        heard,
    };
    failover.show(tour, &written)?;
    failover.check(tour, &written)?;
    tour.narrator.check(
        lost.at < cut.wall + STOPS_WITHIN,
        "the old leader stopped serving by itself",
        format!("{name}, {} ms after the cut", cut.ms_until_wall(lost.at)),
    )?;

    tour.narrator.say(&format!(
        "The connection is restored. {name} learns of the higher term and steps down. It removes \
         log entries that never reached a majority, and receives those that it missed."
    ))?;
    let mut moments = tour.moments(&tour.logged_events(healed, &NETWORK_EVENTS)?, healed);
    moments.insert(
        0,
        moment(
            0,
            "tour",
            "healed",
            format!("the connection of {name} is restored"),
        ),
    );
    moments.push(moment(
        healed.ms_until(healed.process + caught_up),
        &name,
        "caught_up",
        format!("has applied revision {}", status.applied_index),
    ));
    tour.narrator.timeline(moments)?;
    let leader = tour.cluster.leader(PATIENCE).await?;
    tour.narrator.figures(json!({
        "stopped_ms": cut.ms_until_wall(lost.at),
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
