//! Completion of a change of voters that was interrupted.
//!
//! Unless all old and new majorities overlap, Raft changes the voters in two log entries. The first
//! one begins joint consensus, in which every decision needs a majority of the old voters and a
//! majority of the new ones. The second one ends it. `openraft` proposes the second entry in the
//! future of the caller, so it is missing if the request was cancelled or the leader has failed.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use openraft::{ChangeMembers, ServerState};
use quorid_directory::{PlantedBug, is_planted};
use tokio::time::timeout;
use tracing::{debug, info};

use super::changes::CHANGE_TIMEOUT;
use crate::{
    NodeParts,
    types::{RaftEngine, current_members},
};

/// Interval at which a leader tries again to end joint consensus.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Whether the latest membership in this server's log has both old and new voters.
pub(crate) fn is_joint(raft: &RaftEngine) -> bool {
    current_members(raft).membership().get_joint_config().len() > 1
}

/// Ends joint consensus whenever this server leads and no request is about to end it. A request
/// that changes the members holds `membership_lock`.
pub(crate) async fn complete_changes(parts: Arc<NodeParts>) {
    let raft = &parts.raft;
    let mut metrics = parts.role.clone();
    loop {
        let leads = metrics.pick(|now| now.state) == ServerState::Leader;
        if !leads || !is_joint(raft) || is_planted(PlantedBug::JointConsensusLeft) {
            match metrics.changed().await {
                Ok(()) => continue,
                Err(_) => return,
            }
        }
        if let Ok(_guard) = parts.membership_lock.try_lock() {
            // An empty change makes the engine write the entry that ends joint consensus. That
            // entry also removes the outgoing voters, because no command demotes a voter to a
            // permanent learner.
            let no_change = ChangeMembers::AddVoterIds(BTreeSet::new());
            let second_step = raft.change_membership(no_change, /* retain */ false);
            match timeout(CHANGE_TIMEOUT, second_step).await {
                Ok(Ok(_)) => info!(
                    event = "member_change_completed",
                    "completed an interrupted membership change"
                ),
                Ok(Err(error)) => debug!("cannot complete the change of members yet: {error}"),
                Err(_) => debug!("no majority has confirmed the change of members yet"),
            }
        }
        if let Ok(Err(_)) = timeout(RETRY_INTERVAL, metrics.changed()).await {
            return;
        }
    }
}
