//! A chapter in the tour of `quorid demo`: the servers start and elect a leader.

use serde_json::json;

use super::{ClockReading, EVENT_TIMEOUT, Timeline, TourState};
use crate::{demo::narrator::Narrator, error::LabResult, testbed::Testbed};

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
    narrator: &mut Narrator,
) -> LabResult<ClockReading> {
    narrator.chapter("election", "Three servers start, and elect a leader")?;
    narrator.say(&format!(
        "Each server is a {} of its own, with its own certificate, log and disk. Changes need a \
         leader, which puts them in order. A server without a leader becomes a candidate and asks \
         for votes. The candidate with a majority becomes the leader, in a term that increases \
         with every election. The following events are from the servers' logs.",
        cluster.platform()
    ))?;
    let began = ClockReading::now();
    cluster.start_all().await?;
    Ok(began)
}

/// Shows the election that followed [`start`], and checks that all servers follow one leader.
pub(super) async fn run(tour: &mut TourState<'_>, began: ClockReading) -> LabResult {
    let report = tour.watcher.leader_since(began.process, None).await?;
    let leader = tour.cluster.wait_ready(EVENT_TIMEOUT).await?;
    let events = tour.logged_events(began, &TIMELINE_EVENTS)?;
    let mut timeline = Timeline::new(tour.cluster, began, &events);
    timeline.add_leader_report(&report);
    tour.narrator.timeline(timeline.events)?;
    let statuses = tour.cluster.statuses().await;
    // The leader's id and the term, as each server reports them. An id of 0 means no leader.
    let leaders: Vec<_> = statuses
        .iter()
        .map(|(_, status)| (status.leader_id, status.term))
        .collect();
    let all_agree = leaders.len() == tour.cluster.len()
        && leaders
            .iter()
            .all(|(id, term)| (*id, *term) == leaders[0] && *id != 0);
    let elections = events.iter().filter(|event| event.is("elected")).count();
    let name = tour.name(leader);
    let term = leaders.first().map_or(0, |(_, term)| *term);
    let elected = events.iter().rev().find(|event| event.is("elected"));
    tour.narrator.figures(json!({
        "leader": name,
        "term": term,
        "elections": elections,
        "elected_ms": elected.map(|event| began.ms_until_wall(event.at)),
        "heard_from": report.sender(),
        "heard_ms": began.ms_until(report.at),
    }));
    tour.narrator.check(
        all_agree,
        "all three servers follow one leader",
        format!("{name}, in term {term}, elections: {elections}"),
    )?;
    tour.show(&["cluster", "status"]).await?;
    Ok(())
}
