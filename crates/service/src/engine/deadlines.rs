//! The leader's task that processes deadlines: it expires memberships and sessions, and records
//! when accounts become valid or expire.
//!
//! The command `RunDueTask` names no deadline: it processes the earliest one that is due when it
//! is applied. So this module only decides how many commands to propose, and when.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures_util::future::try_join_all;
use quorid_directory::{DueTask, Operation, StateView as _};
use tokio::time::sleep;
use tracing::debug;

use crate::{DirectoryService, IfNotLeader, ServiceError};

/// Maximum time between two checks of the earliest deadline.
const POLL_INTERVAL: Duration = Duration::from_millis(400);
/// Number of deadlines that are read at once. The commands for them are proposed together.
const BATCH_SIZE: usize = 32;

impl DirectoryService {
    /// Processes due deadlines, the earliest first, whenever this server is the leader. Returns
    /// when the server stops.
    pub fn pass_deadlines(self: &Arc<Self>) -> impl Future<Output = ()> + use<> {
        let service = Arc::downgrade(self);
        async move {
            while let Some(service) = service.upgrade() {
                let pause = service.pass_due_deadlines().await.unwrap_or_else(|error| {
                    debug!("deadlines are passed later: {error}");
                    POLL_INTERVAL
                });
                drop(service);
                sleep(pause).await;
            }
        }
    }

    /// Processes the deadlines that are due, and returns the time until the next check. That is
    /// zero if any was due, because more may follow.
    async fn pass_due_deadlines(&self) -> Result<Duration, ServiceError> {
        if self.node.check_leader().is_err() {
            return Ok(POLL_INTERVAL);
        }
        let deadlines = self.node.read()?.deadlines(BATCH_SIZE)?;
        let now = self.clock.now();
        let wait = deadlines.first().map_or(POLL_INTERVAL, |deadline| {
            Duration::from_millis(deadline.time.0.saturating_sub(now.0))
        });
        let due = deadlines.iter().filter(|deadline| deadline.time <= now);
        // One command ends the due memberships of a group together, so keep only the first such
        // task of each group. Other tasks have no `group`.
        let mut groups = BTreeSet::new();
        let tasks = due
            .map(|deadline| deadline.task)
            .filter(|task| task.group().is_none_or(|group| groups.insert(group)));
        let commands: Vec<_> = tasks.map(|task| self.pass_deadline(task)).collect();
        try_join_all(commands).await?;
        Ok(wait.min(POLL_INTERVAL))
    }

    /// Proposes one command. `task` is what the command is expected to do, and only decides whether
    /// it is written to the audit log.
    async fn pass_deadline(&self, task: DueTask) -> Result<(), ServiceError> {
        // Only tasks that change an object get an audit line.
        if matches!(
            task,
            DueTask::EndMembership(_) | DueTask::PassValidity(_) | DueTask::ApplyRule(_)
        ) {
            return self.propose_audited(Operation::RunDueTask).await;
        }
        let command = self.own_command(Operation::RunDueTask);
        self.propose_command(IfNotLeader::Refuse, command).await?;
        Ok(())
    }
}
