//! Greeting messages that the members of a cluster send each other once a second. They keep
//! connections open for a failover, exchange the list of members, and measure round trips. They
//! also detect a server that was removed from the cluster, or that has lost data which it had
//! acknowledged.

use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use quorid_net::named_server::NamedServer;
use tokio::time::{Instant, sleep, timeout};
use tracing::debug;

use super::{standing_channels::Lane, wire::proto};
use crate::{NodeParts, start::bootstrap, tasks::ticker};

/// Interval of the greeting messages to other members, and time-out of each message.
const ROUND: Duration = Duration::from_secs(1);

/// Minimum pause between two rounds of greeting messages to other members. Each call from an
/// unknown server triggers a round, so the rate must be limited.
const PAUSE_MIN: Duration = Duration::from_millis(50);

/// Sends greeting messages to the other members until the Raft engine stops. When an unknown server
/// calls, greets them at once, because they may know that server.
pub(crate) async fn greet(parts: Arc<NodeParts>) {
    let mut timer = ticker(ROUND);
    let registry = &parts.local.registry;
    loop {
        tokio::select! {
            _ = timer.tick() => {}
            () = registry.wait_unknown_caller() => {}
        }
        let others = registry.members_to_greet();
        parts.peers.standing().retain(&others);
        let is_greeted = |server: u64| others.iter().any(|(id, _)| *id == server);
        parts.round_trips.retain(is_greeted);
        join_all(others.iter().map(|peer| greet_one(&parts, peer))).await;
        sleep(PAUSE_MIN).await;
    }
}

/// Sends a greeting message to another member. If it answers, opens the connections that a new
/// leader needs.
async fn greet_one(parts: &NodeParts, (id, server): &(u64, NamedServer)) {
    let peers = &parts.peers;
    let mut client = peers.vote_client(*id, server);
    let hello = client.hello(bootstrap::hello_request(&parts.config, server));
    let began = Instant::now();
    match timeout(ROUND, hello).await {
        Ok(Ok(answer)) => {
            parts.round_trips.record(*id, began.elapsed());
            peers.standing().record_answer(server);
            let answer = answer.into_inner();
            if answer.server_id == *id
                && let Some(members) = answer.roll
            {
                parts.local.registry.update_from_peer(members);
            }
            let open = |lane| async move {
                let mut client = peers.standing_client(lane, *id, server);
                client.clock(proto::ClockRequest {}).await
            };
            // Any call opens a connection. If that fails, the next round retries.
            let calls = join_all([Lane::Heartbeats, Lane::Entries].map(open));
            drop(timeout(ROUND, calls).await);
        }
        Ok(Err(status)) => {
            let why = bootstrap::status_text(&status);
            debug!("no connection for votes to {}: {why}", server.name);
        }
        Err(_) => peers.standing().record_time_out(server),
    }
}
