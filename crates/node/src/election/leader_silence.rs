//! Starts an election as soon as the lease of a silent leader is over.
//!
//! The Raft engine would wait for another random time-out, so that two servers do not become
//! candidates at the same time. Followers of the same leader do not need this, because they start
//! elections in a fixed order.

use std::{sync::Arc, time::Duration};

use tokio::time::sleep;

use super::succession::{FollowedLeader, election_delay};
use crate::{NodeParts, metrics::Pick as _};

/// Time that the Raft engine may take to process a message of the leader. The leader's lease begins
/// only after that, so the election starts later by this time.
const MARGIN: Duration = Duration::from_millis(3);

/// Starts an election whenever the leader has sent no message for the length of its lease.
pub(crate) async fn watch_for_silence(parts: Arc<NodeParts>) {
    let contact = &parts.local.contact;
    let lease = parts.config.timing.lease();
    let silence_limit = lease + MARGIN;
    loop {
        sleep(silence_limit.saturating_sub(contact.silence())).await;
        if contact.silence() < silence_limit {
            continue;
        }
        let leader = parts.raft.server_metrics().pick(FollowedLeader::followed);
        if let Some(leader) = leader {
            // A long heartbeat interval indicates hosts or disks that may stall, so it also
            // lengthens the delay.
            let turn_min = parts.config.timing.heartbeat() / 4;
            let turn = election_delay(&parts.round_trips, leader.id).max(turn_min);
            if parts.run_elections(&leader, turn).await.is_err() {
                return;
            }
        }
        // If this election finds no new leader, the random election time-outs of the Raft engine
        // follow, because this server may be the one that is cut off from the others.
        while contact.silence() >= silence_limit {
            // Sleeping this long misses nothing: if the leader sends a message now, its next
            // silence reaches the limit only after a lease.
            sleep(lease).await;
        }
    }
}
