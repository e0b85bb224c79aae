//! The leader's search for logins that became invalid without a command for their account.
//!
//! A *login* is a browser session or an OAuth grant. It is *stale* if it is still stored as valid,
//! although it has timed out or lost its access.
//!
//! New keys, or a change of a group or an app, can invalidate any number of logins, too many for
//! one command. Servers deny them immediately anyway. This sweep revokes them permanently, account
//! by account, so that their apps are notified.
//!
//! [`sweep`] chooses the accounts, and this module proposes the commands. The progress is
//! replicated as a cursor, at which a new leader continues.

mod sweep;

use std::{sync::Arc, time::Duration};

use futures_util::future::try_join_all;
use quorid_directory::{ObjectId, ObjectView as _, Operation, TokenId, has_stale_logins};
use quorid_node::IfNotLeader;
use quorid_runtime::seams::Executor;
use quorid_storage::Fault;
use tokio::time::{Instant, sleep};
use tracing::{debug, info};

use self::sweep::{Pace, Sweep};
use super::Sso;
use crate::{DirectoryService, ServiceError};

/// Interval at which the leader looks for changes.
const IDLE_PAUSE: Duration = Duration::from_millis(500);
/// Pause between two steps of the daily pass over all accounts, which no change has triggered.
const ROUTINE_PAUSE: Duration = Duration::from_millis(400);

impl DirectoryService {
    /// Ends stale logins whenever this server is the leader. Returns when the server stops.
    pub fn sweep_stale_logins(
        self: &Arc<Self>,
        threads: Arc<dyn Executor>,
    ) -> impl Future<Output = ()> + use<> {
        let service = Arc::downgrade(self);
        async move {
            let mut sweep = None;
            let mut pause = IDLE_PAUSE;
            loop {
                sleep(pause).await;
                let Some(service) = service.upgrade() else {
                    return;
                };
                pause = service
                    .sso()
                    .sweep_step(&mut sweep, &*threads)
                    .await
                    .unwrap_or_else(|error| {
                        debug!("the search for stale logins returns to its stored cursor: {error}");
                        IDLE_PAUSE
                    });
            }
        }
    }
}

impl Sso<'_> {
    /// Runs one step of the sweep, and returns the pause before the next. `running` carries the
    /// progress from step to step. On an error or on a follower, it is cleared, so that the next
    /// step reloads the stored cursor.
    async fn sweep_step(
        self,
        running: &mut Option<Sweep>,
        threads: &dyn Executor,
    ) -> Result<Duration, ServiceError> {
        let node = &self.service.node;
        // Only the successful end of this function puts the sweep back.
        let previous = running.take();
        // Only the leader sweeps, and only if single sign-on was ever set up.
        if node.check_leader().is_err() || node.read()?.sso_version()?.is_none() {
            return Ok(IDLE_PAUSE);
        }
        let view = node.read()?;
        let now = self.service.clock.now();
        let started = Instant::now();
        let search = move || -> Result<_, Fault> {
            let mut sweep = match previous {
                Some(sweep) => sweep,
                None => Sweep::resume(&view, now)?,
            };
            let step = sweep.step(&view, now)?;
            Ok((step, sweep))
        };
        let (step, sweep) = threads.run_in_pool(search).await??;
        let pause = match step.pace {
            Pace::Idle => IDLE_PAUSE,
            Pace::Routine => ROUTINE_PAUSE,
            // Pause for as long as the step took, so that the sweep uses half a core.
            Pace::Urgent => started
                .elapsed()
                .clamp(Duration::from_millis(1), ROUTINE_PAUSE),
        };
        let revocations = step
            .stale
            .into_iter()
            .map(|account| self.end_stale_logins(account, IfNotLeader::Refuse));
        try_join_all(revocations).await?;
        // Store the cursor only after the revocations, or a new leader could skip these accounts.
        if let Some(cursor) = step.cursor {
            self.service
                .propose_own(Operation::NoteSweep(cursor))
                .await?;
        }
        *running = Some(sweep);
        Ok(pause)
    }

    /// Revokes all stale logins of the account that owns the grant `id`, which a request has found
    /// to be without access. If no leader answers, the sweep revokes them later.
    pub(super) async fn end_lost_grant(self, id: &TokenId) -> Result<(), Fault> {
        let node = &self.service.node;
        let token = node.read()?.token(id)?;
        let Some(token) = token.filter(|token| !token.is_ended_grant()) else {
            return Ok(());
        };
        if !node.knows_leader(IfNotLeader::Forward) {
            return Ok(());
        }
        if !has_stale_logins(&node.read()?, self.service.clock.now(), &token.account)? {
            return Ok(());
        }
        let result = self
            .end_stale_logins(token.account, IfNotLeader::Forward)
            .await;
        if let Err(error) = result {
            debug!("a lost grant is ended by the next pass: {error}");
        }
        Ok(())
    }

    async fn end_stale_logins(
        self,
        account: ObjectId,
        if_not_leader: IfNotLeader,
    ) -> Result<(), ServiceError> {
        let command = self
            .service
            .own_command(Operation::EndStaleLogins { account });
        self.service.propose_command(if_not_leader, command).await?;
        info!(event = "logins_ended", %account, "revoked sessions of account {account} that timed \
            out or no longer have access");
        Ok(())
    }
}
