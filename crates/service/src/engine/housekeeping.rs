//! Periodic work that no request starts.

use std::{sync::Arc, time::Duration};

use tokio::time::sleep;
use tracing::debug;

use crate::{DirectoryService, accounts::inactivity::Sweep, events::tidying::ClockWatch};

/// Interval at which the leader looks for work.
const INTERVAL: Duration = Duration::from_secs(10);

impl DirectoryService {
    /// Finishes interrupted changes of members, deletes unused invitations, disables inactive
    /// accounts and tidies the event log, whenever this server is the Raft leader. Returns when the
    /// server stops.
    pub fn housekeeping(self: &Arc<Self>) -> impl Future<Output = ()> + use<> {
        let service = Arc::downgrade(self);
        let mut clock = ClockWatch::new(self.time());
        async move {
            let mut sweep = Sweep::default();
            loop {
                sleep(INTERVAL).await;
                let Some(service) = service.upgrade() else {
                    return;
                };
                // A follower watches its clock too, because it may lead later.
                clock.observe(service.time());
                if service.node.check_leader().is_err() {
                    continue;
                }
                if let Err(error) = service.groups().finish_interrupted_changes().await {
                    debug!("interrupted changes of members are finished later: {error}");
                }
                if let Err(error) = service.accounts().follow_inactivity(&mut sweep).await {
                    debug!("dormant accounts are warned or disabled later: {error}");
                }
                if let Err(error) = service.accounts().delete_unused_invitations().await {
                    debug!("unused invitations are deleted later: {error}");
                }
                if let Err(error) = service.events().tidy(&mut clock).await {
                    debug!("the event log is tidied later: {error}");
                }
            }
        }
    }
}
