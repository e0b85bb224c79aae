//! Stops the timer of the Raft engine while the engine has no use for it.
//!
//! The engine wakes five times in each heartbeat interval, to send heartbeats or to start an election. A follower that
//! hears its leader does neither, and neither does the only member of a cluster.

use std::{sync::Arc, time::Duration};

use openraft::{ServerState, async_runtime::watch::WatchReceiver as _};
use tokio::time::timeout;

use super::{leader_contact::LastLeaderContact, types::RaftEngine};

/// Runs the engine's timer, except on a leader without other members, and on a server whose leader was silent for less
/// than `silence_max`. No election time-out may be shorter than that.
pub(super) async fn run_when_needed(
    raft: RaftEngine,
    contact: Arc<LastLeaderContact>,
    silence_max: Duration,
) {
    let mut metrics = raft.server_metrics();
    loop {
        let (state, members) = {
            let now = metrics.borrow_watched();
            (
                now.state,
                now.membership_config.membership().nodes().count(),
            )
        };
        let left = silence_max.saturating_sub(contact.silence());
        let is_idle = match state {
            ServerState::Leader => members == 1,
            ServerState::Follower | ServerState::Learner => !left.is_zero(),
            ServerState::Candidate | ServerState::Shutdown => false,
        };
        raft.runtime_config().tick(!is_idle);
        let pause = if left.is_zero() { silence_max } else { left };
        if let Ok(Err(_)) = timeout(pause, metrics.changed()).await {
            return;
        }
    }
}
