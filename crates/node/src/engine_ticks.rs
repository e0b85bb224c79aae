//! Stops the timer of the Raft engine while the engine has no use for it.
//!
//! The engine wakes five times in each heartbeat interval, to send heartbeats or to start an election. A follower that
//! hears its leader does neither. A leader only sends heartbeats, for which one wake-up in each interval is enough.

use std::{sync::Arc, time::Duration};

use openraft::{ServerState, async_runtime::watch::WatchReceiver as _};
use tokio::time::timeout;

use super::{Timing, leader_contact::LastLeaderContact, metrics::Pick as _, types::RaftEngine};

/// Runs the engine's timer only on a server that may have to start an election. On a leader, triggers the heartbeats.
pub(super) async fn run_when_needed(
    raft: RaftEngine,
    contact: Arc<LastLeaderContact>,
    timing: Timing,
) {
    let silence_max = Duration::from_millis(timing.election_min_ms);
    let mut metrics = raft.server_metrics();
    loop {
        let (state, has_peers) = metrics.pick(|now| {
            let mut members = now.membership_config.membership().nodes();
            (now.state, members.any(|(id, _)| *id != now.id))
        });
        let left = silence_max.saturating_sub(contact.silence());
        raft.runtime_config().tick(match state {
            ServerState::Leader => false,
            ServerState::Follower | ServerState::Learner => left.is_zero(),
            ServerState::Candidate | ServerState::Shutdown => true,
        });
        let mut pause = if left.is_zero() { silence_max } else { left };
        if state == ServerState::Leader && has_peers {
            if raft.trigger().heartbeat().await.is_err() {
                return;
            }
            pause = Duration::from_millis(timing.heartbeat_ms);
        }
        if let Ok(Err(_)) = timeout(pause, metrics.changed()).await {
            return;
        }
    }
}
