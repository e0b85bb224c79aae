//! A chapter in the tour of `quorid demo`: the servers start and elect a leader.

use serde_json::json;

use super::{ClockReading, DemoTimeline, DemoTourState, EVENT_TIMEOUT};
use crate::{demo::narrator::DemoTourPrinter, error::LabResult, testbed::Testbed};

const TIMELINE_EVENTS: [&str; 6] = [
    "listening",
    "enlisted",
    "forming",
    "candidate",
    "elected",
    "follows",
];

/// Starts the servers for the tour of `quorid demo`. Returns the start time, for the time line.
pub(super) async fn start(
    cluster: &mut Testbed,
    narrator: &mut DemoTourPrinter,
) -> LabResult<ClockReading> {
    narrator.chapter("election", "Three servers start, and elect a leader")?;
    narrator.say(&format!(
        "Each server is a {} of its own, with its own certificate, log and disk. Changes need a \
         leader, which puts them in order. A server without a leader becomes a candidate and asks \
         for votes. The candidate with a majority becomes the leader, in a term that increases \
         with every election. The following events are from the servers' logs.",
        cluster.what()
    ))?;
    let began = ClockReading::now();
    cluster.start_all().await?;
    Ok(began)
}

pub(super) async fn run(tour: &mut DemoTourState<'_>, began: ClockReading) -> LabResult {
    let heard = tour.watcher.leader_since(began.process, None).await?;
    let leader = tour.cluster.wait_ready(EVENT_TIMEOUT).await?;
    let events = tour.logged_events(began, &TIMELINE_EVENTS)?;
    let mut timeline = DemoTimeline::new(tour.cluster, began, &events);
    timeline.add_leader_report(&heard);
    tour.narrator.timeline(timeline.events)?;
    let statuses = tour.cluster.statuses().await;
    let leaders: Vec<_> = statuses
        .iter()
        .map(|(_, status)| (status.leader_id, status.term))
        .collect();
    let agreed = leaders.len() == tour.cluster.len()
        && leaders
            .iter()
            .all(|seen| *seen == leaders[0] && seen.0 != 0);
    let elections = events.iter().filter(|event| event.is("elected")).count();
    let name = tour.name(leader);
    let term = leaders.first().map_or(0, |(_, term)| *term);
    let elected = events.iter().rev().find(|event| event.is("elected"));
    tour.narrator.figures(json!({
        "leader": name,
        "term": term,
        "elections": elections,
        "elected_ms": elected.map(|event| began.ms_until_wall(event.at)),
        "heard_from": heard.sender(),
        "heard_ms": began.ms_until(heard.at),
    }));
    tour.narrator.check(
        agreed,
        "all three servers follow one leader",
        format!("{name}, in term {term}, elections: {elections}"),
    )?;
    tour.show(&["cluster", "status"]).await?;
    Ok(())
}
