//! A chapter in the tour of `quorid demo`: a follower is cut off from the network for a while.

use std::time::Duration;

use crate::testbed::{ParsedServerLogLine, TestbedNetworkPartitionKind};
use serde_json::json;

use super::{
    DemoTourState, NETWORK_EVENTS, PATIENCE, WallAndMonotonicTime, ledger, moment, whole_ms,
};
use crate::{demo::narrator::ms, error::LabResult};

const PACE: Duration = Duration::from_millis(10);
/// Number of account creations to wait for in each phase: before the follower is cut off, while it
/// is cut off, and after it is connected again.
const CREATES: usize = 300;

pub(super) async fn tell(tour: &mut DemoTourState<'_>) -> LabResult {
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
    let leader = tour.cluster.wait_ready(PATIENCE).await?;
    let others = (0..tour.cluster.len()).rev();
    let follower = others.clone().find(|server| *server != leader);
    let follower = follower.expect("the tour has three servers");
    let name = tour.name(follower);
    let mut writers = tour.writers("unplugged", PACE)?;
    writers.more(CREATES, PATIENCE).await?;

    let cut = WallAndMonotonicTime::now();
    let term = tour.cluster.status(leader).await?.term;
    tour.cluster
        .cut(follower, TestbedNetworkPartitionKind::All)
        .await?;
    let lost = tour.cluster.wait_event(cut.wall, PATIENCE, |event| {
        event.server == follower && event.is("leader_lost")
    });
    lost.await?;
    writers.more(CREATES, PATIENCE).await?;
    let healed = WallAndMonotonicTime::now();
    tour.cluster.heal().await?;
    let goal = tour.cluster.status(leader).await?.applied_index;
    let status = tour.cluster.wait_applied(follower, goal, PATIENCE).await?;
    let caught_up = healed.process.elapsed();
    tour.cluster.wait_ready(PATIENCE).await?;
    writers.more(CREATES, PATIENCE).await?;
    let written = writers.finish(PATIENCE).await?;
    tour.ledger.add(&written);

    let events = tour.logged_events(cut, &NETWORK_EVENTS)?;
    let follows = |event: &ParsedServerLogLine| event.server == follower && event.is("follows");
    let follows_again = events
        .iter()
        .any(|event| event.at >= healed.wall && follows(event));
    let mut moments = tour.moments(&events, cut);
    moments.insert(
        0,
        moment(
            0,
            "tour",
            "cut",
            format!("{name} is cut off from everybody"),
        ),
    );
    let back = cut.ms_until(healed.process);
    moments.push(moment(
        back,
        "tour",
        "healed",
        format!("the connection of {name} is restored"),
    ));
    moments.push(moment(
        cut.ms_until(healed.process + caught_up),
        &name,
        "caught_up",
        format!("has applied revision {}", status.applied_index),
    ));
    tour.narrator.timeline(moments)?;
    let now = tour.cluster.leader(PATIENCE).await?;
    let term_now = tour.cluster.status(now).await?.term;
    tour.narrator.figures(json!({
        "server": name,
        "leader": tour.name(now),
        "term": term_now,
        "away_ms": back,
        "caught_up_ms": whole_ms(caught_up),
    }));
    tour.narrator.check(
        now == leader && term_now == term,
        "the leader was not disturbed",
        format!("{} still leads, still in term {term_now}", tour.name(now)),
    )?;
    tour.narrator.check(
        follows_again,
        "the follower follows again, and caught up",
        format!(
            "{name} has revision {}, {} after the connection was restored",
            goal,
            ms(caught_up)
        ),
    )?;
    tour.check_writes_went_on(&written, cut.process)?;
    ledger::verify(tour).await
}
