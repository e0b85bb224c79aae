//! Completion of a change of voters that was interrupted.
//!
//! Raft changes the voters in two log entries. The first one begins joint consensus, in which every decision needs a
//! majority of the old voters and a majority of the new ones. The second one ends it. `openraft` proposes the second
//! entry in the future of the caller, so it is missing if the request was cancelled or the leader has failed.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use openraft::{
    ChangeMembers, ServerState,
    async_runtime::watch::WatchReceiver as _,
    errors::{ClientWriteError, RaftError},
};
use tokio::{sync::Mutex, time::timeout};
use tracing::{debug, info};

use super::{
    membership::CHANGE_TIMEOUT,
    types::{RaftEngine, TypeConfig, current_members},
};

/// Interval at which a leader tries again to end joint consensus.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// During joint consensus, returns the ids of the old voters that are not among the new ones. `None` at other times.
pub(super) fn leaving_voters(raft: &RaftEngine) -> Option<BTreeSet<u64>> {
    match current_members(raft)
        .membership()
        .get_joint_config()
        .as_slice()
    {
        [old, .., new] => Some(old - new),
        [] | [_] => None,
    }
}

/// Ends joint consensus whenever this server leads and no request is about to end it. A request that changes the
/// members holds the lock `changing`.
pub(super) async fn complete_changes(raft: RaftEngine, changing: Arc<Mutex<()>>) {
    let mut metrics = raft.server_metrics();
    loop {
        let leads = metrics.borrow_watched().state == ServerState::Leader;
        let Some(leaving) = leaving_voters(&raft).filter(|_| leads) else {
            match metrics.changed().await {
                Ok(()) => continue,
                Err(_) => return,
            }
        };
        if let Ok(_locked) = changing.try_lock() {
            match timeout(CHANGE_TIMEOUT, complete(&raft, leaving)).await {
                Ok(Ok(())) => info!(
                    event = "member_change_completed",
                    "completed a change of members that was interrupted"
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

/// Ends joint consensus, and removes the voters that leave. No command turns a voter into a learner that stays.
async fn complete(
    raft: &RaftEngine,
    leaving: BTreeSet<u64>,
) -> Result<(), RaftError<TypeConfig, ClientWriteError<TypeConfig>>> {
    let no_change = ChangeMembers::AddVoterIds(BTreeSet::new());
    raft.change_membership(no_change, true).await?;
    if !leaving.is_empty() {
        raft.change_membership(ChangeMembers::RemoveNodes(leaving), true)
            .await?;
    }
    Ok(())
}
