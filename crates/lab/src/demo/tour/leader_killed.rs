//! A chapter in the tour of `quorid demo`: the leader is killed while clients write.

use std::time::Duration;

use super::{
    ClockReading, EVENT_TIMEOUT, FAILOVER_EVENTS, TourState, WRITERS, failover::Failover, ledger,
};
use crate::error::LabResult;

const WRITE_INTERVAL: Duration = Duration::from_millis(10);
/// Number of account creations to wait for before the leader is killed, and again afterwards.
const CREATES: usize = 300;

/// Kills the leader while clients write, and shows the election. Returns the index of the killed
/// server, which is not restarted.
pub(super) async fn run(tour: &mut TourState<'_>) -> LabResult<usize> {
    tour.narrator
        .chapter("leader_killed", "The leader is killed")?;
    tour.narrator.say(&format!(
        "{WRITERS} clients keep creating accounts while the leader's process is killed with kill -9, so it cannot \
         write or send anything more. The others see that its port refuses connections, or that its heartbeats \
         stop. Then they ask for votes, one after the other. A server gets votes only if its log contains every \
         acknowledged change. Clients retry their requests with the same request IDs, so nothing is done twice."
    ))?;
    let old = tour.cluster.wait_ready(EVENT_TIMEOUT).await?;
    let writers = tour
        .start_writers("killed", WRITE_INTERVAL, CREATES)
        .await?;

    let killed = ClockReading::now();
    tour.cluster.kill9(old).await?;
    let old_name = tour.name(old);
    let report = tour.watcher.leader_since(killed.process, Some(&old_name));
    let report = report.await?;
    let new = tour.cluster.leader(EVENT_TIMEOUT).await?;
    let writes = tour.stop_writers(writers, CREATES).await?;

    let mut events = tour.logged_events(killed, &FAILOVER_EVENTS)?;
    events.retain(|event| event.server != old);
    let failover = Failover {
        began: killed,
        failure_kind: "kill",
        failure_description: "is killed with SIGKILL",
        old,
        new,
        events,
        report,
    };
    failover.show(tour, &writes)?;
    failover.check(tour, &writes)?;
    tour.show(&["cluster", "status"]).await?;
    ledger::verify(tour).await?;
    Ok(old)
}
