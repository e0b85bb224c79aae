//! Lets a follower detect that the leader's process has ended, without waiting for the end of its
//! lease.
//!
//! When a process ends, its connections close and its port refuses new ones. So a follower whose
//! connection from the leader closes tries to connect to the leader's peer port. Only a refused
//! connection counts as death. If a proxy or NAT resets the connections of a living leader, its
//! port stays open. If the network is cut, there is no answer, and the election time-outs apply.
//!
//! A follower that detects the death ends its own lease and starts an election with the usual
//! pre-vote, in the order that `succession` defines. A voter that has not detected the death keeps
//! the leader's lease and refuses to vote for another server.
//!
//! The detection only affects how soon there is a new leader. Safety does not depend on it: a wrong
//! detection causes a needless election at worst.
//!
//! **Invariant:** only two things end a follower's lease early: a planned handover, and a closed
//! connection from the leader followed by *connection refused* at its port. Resetting a leader's
//! connections does not unseat it.

use std::{
    collections::BTreeSet,
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use openraft::raft::TransferLeaderRequest;
use parking_lot::Mutex;
use quorid_directory::{PlantedBug, is_planted};
use quorid_runtime::seams::Network;
use tokio::{
    sync::Notify,
    time::{sleep, timeout},
};
use tracing::{debug, info};

use super::succession::{FollowedLeader, election_delay};
use crate::{NodeParts, metrics::Pick as _};

/// Pauses before the connection attempts that test whether the leader's process has ended. A
/// process that ends may close its connections before its port, so one attempt is not enough.
const PAUSES_MS: [u64; 7] = [0, 1, 2, 4, 8, 16, 32];

/// Time-out of a connection attempt that tests whether the leader's process has ended, beyond the
/// measured round trip. If only the process has ended, its host refuses the connection at once.
const PROBE_TIMEOUT: Duration = Duration::from_millis(100);

/// Closed connections from other servers, and counters of detected deaths of the leader.
#[derive(Default)]
pub(crate) struct LeaderDeathDetector {
    disconnects: Disconnects,
    probes: AtomicU64,
    detections: AtomicU64,
}

impl LeaderDeathDetector {
    /// Records that a connection from the server with this name was closed.
    pub(crate) fn connection_ended(&self, name: &str) {
        self.disconnects.note(name);
    }

    /// Number of times that a connection from the leader closed and this server then probed the
    /// leader's port.
    pub(crate) fn probe_count(&self) -> u64 {
        self.probes.load(Ordering::Relaxed)
    }

    /// Number of times that the leader's port refused a connection, so that this server considered
    /// the leader dead.
    pub(crate) fn death_count(&self) -> u64 {
        self.detections.load(Ordering::Relaxed)
    }
}

/// Names of servers whose connections to this server closed. `next` returns each name once.
#[derive(Default)]
struct Disconnects {
    names: Mutex<BTreeSet<String>>,
    arrival: Notify,
}

impl Disconnects {
    fn note(&self, name: &str) {
        self.names.lock().insert(name.to_owned());
        self.arrival.notify_one();
    }

    async fn next(&self) -> String {
        loop {
            let name = self.names.lock().pop_first();
            match name {
                Some(name) => return name,
                None => self.arrival.notified().await,
            }
        }
    }
}

/// Starts an election whenever the leader's process has ended.
pub(crate) async fn watch_for_deaths(parts: Arc<NodeParts>) {
    let deaths = &parts.local.deaths;
    let network = parts.peers.standing().dialer().network();
    loop {
        let name = deaths.disconnects.next().await;
        let leader = parts.raft.server_metrics().pick(FollowedLeader::followed);
        let Some(leader) = leader.filter(|leader| leader.name == name) else {
            continue;
        };
        let round_trip = parts.round_trips.longest().unwrap_or_default();
        let is_dead = is_gone(&**network, &leader.address, round_trip).await;
        deaths.probes.fetch_add(1, Ordering::Relaxed);
        if !is_dead {
            debug!("a connection from the leader {name} ended, but its port does not refuse");
            continue;
        }
        deaths.detections.fetch_add(1, Ordering::Relaxed);
        info!(
            event = "leader_gone",
            term = leader.vote.leader_id.term,
            leader = name,
            "leader {name} is down: its connections closed, and its port refuses new connections"
        );
        // To end the dead leader's lease early, the local Raft engine is told that the leader
        // transfers leadership to itself. The message has no other effect.
        let hand_over = TransferLeaderRequest::new(leader.vote, leader.id, None);
        // The running Raft engine accepts every message that hands over leadership, so an error
        // means that the engine has stopped.
        if parts.raft.handle_transfer_leader(hand_over).await.is_err() {
            return;
        }
        // Messages of the leader that arrive later do not stop the election, because the leader may
        // have sent them before it died.
        let turn = election_delay(&parts.round_trips, leader.id);
        if parts.run_elections(&leader, turn).await.is_err() {
            return;
        }
    }
}

/// Returns true if the process that listened at this address has ended.
async fn is_gone(network: &dyn Network, address: &str, round_trip: Duration) -> bool {
    if is_planted(PlantedBug::LeaseEndsWithoutDeath) {
        return true;
    }
    let mut has_timed_out = false;
    for pause_ms in PAUSES_MS {
        sleep(Duration::from_millis(pause_ms)).await;
        match timeout(round_trip + PROBE_TIMEOUT, network.connect(address)).await {
            Ok(Ok(_connection)) => {}
            Ok(Err(error)) => return error.kind() == io::ErrorKind::ConnectionRefused,
            // The first time-out is tolerated, because one packet may have been lost.
            Err(_) if !has_timed_out => has_timed_out = true,
            Err(_) => return false,
        }
    }
    false
}

#[cfg(test)]
mod tests;
