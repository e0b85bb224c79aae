//! Keeps the users and groups of a SCIM receiver equal to the directory. This file chooses the objects to send next.
//!
//! Urgent changes come first. The history, the retries and a comparison take turns, so that none can starve the others.

mod comparison;
mod lists;
mod remote;
mod round;

use std::{collections::VecDeque, convert::Infallible, sync::Arc, time::Duration};

use quorid_directory::{ChangeRecord, ObjectId, Revision, delivery::Consequences};
use quorid_runtime::{
    http_client::Client,
    turns::{SEARCHES, turn},
};
use quorid_service::deliveries::{Backlog, Target};
use tokio::sync::mpsc;

use self::{comparison::Comparison, remote::Remote, round::Sender};
use super::{
    failure::Failure,
    worker::{Stop, Worker},
};

/// Number of changes or objects that are read at once.
const PAGE: usize = 64;
/// Maximum number of failed items that a new task tries at once, so that `resume` need not wait for their pauses.
const RETRIED_MAX: usize = 1_000;
/// Longest time without a look for due work.
const IDLE: Duration = Duration::from_secs(60);

/// An object to compare with its copies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Task {
    id: ObjectId,
    /// Whether a person who is outside may be deactivated. Otherwise a comparison decides that, behind its brake.
    may_leave: bool,
}

type Queue = VecDeque<Task>;

impl Task {
    fn changed(id: ObjectId) -> Self {
        Self {
            id,
            may_leave: false,
        }
    }

    fn leaving(id: ObjectId) -> Self {
        Self {
            id,
            may_leave: true,
        }
    }
}

struct Schedule<'a> {
    sender: Sender<'a>,
    comparison: Comparison,
    urgent: Queue,
    retries: Queue,
    /// Objects of the changes after the cursor, up to the revision `read_until`.
    changes: Queue,
    read_until: Revision,
}

pub(super) async fn run(
    worker: Worker,
    client: &Client,
    target: Target,
    overtaking: &mut mpsc::Receiver<Arc<ChangeRecord>>,
    repeat_after: Duration,
) -> Result<Infallible, Stop> {
    let (remote, failed) = {
        let view = worker.view()?;
        (
            Remote::new(client, target).with_options_of(&view.app),
            view.failed_items(RETRIED_MAX)?,
        )
    };
    let mut schedule = Schedule {
        comparison: Comparison::new(&worker.progress),
        urgent: Queue::new(),
        retries: failed.iter().map(|it| Task::leaving(it.id)).collect(),
        changes: Queue::new(),
        read_until: worker.progress.cursor,
        sender: Sender {
            worker,
            remote,
            overtaking,
            repeat_after,
            has_new_group: false,
        },
    };
    loop {
        schedule.step().await?;
    }
}

pub(super) async fn test(client: &Client, target: Target) -> Result<(), Failure> {
    Remote::new(client, target).test().await
}

impl Schedule<'_> {
    async fn step(&mut self) -> Result<(), Stop> {
        self.sender.worker.wait_after_failure().await?;
        turn(&SEARCHES, None).await;
        self.read_urgent()?;
        if !self.urgent.is_empty() {
            return self.sender.send(&mut self.urgent, true).await;
        }
        self.sender.worker.yield_to_burst().await;
        let has_changes = self.send_changes().await?;
        let next_retry = self.send_retries().await?;
        let is_comparing = self.comparison.step(&mut self.sender).await?;
        self.sender.worker.report_if_due().await?;
        if !has_changes && !is_comparing && !next_retry.is_zero() && !self.sender.must_yield(false)
        {
            self.sender.worker.idle(next_retry).await;
        }
        Ok(())
    }

    fn read_urgent(&mut self) -> Result<(), Stop> {
        let overtaking = &mut *self.sender.overtaking;
        if self.urgent.is_empty() && !overtaking.is_empty() {
            let records: Vec<_> = std::iter::from_fn(|| overtaking.try_recv().ok())
                .take(PAGE)
                .collect();
            for it in self
                .sender
                .worker
                .view()?
                .consequences(records.iter().map(Arc::as_ref))?
            {
                self.add(it, true);
            }
        }
        Ok(())
    }

    fn add(&mut self, consequences: Consequences, is_urgent: bool) {
        let queue = if is_urgent {
            &mut self.urgent
        } else {
            &mut self.changes
        };
        queue.extend(consequences.removed.into_iter().map(Task::leaving));
        // An urgent change may also add thousands of members, which wait for their turn.
        let changed = consequences
            .changed
            .into_iter()
            .take(if is_urgent { 1 } else { usize::MAX });
        queue.extend(changed.map(Task::changed));
        if consequences.needs_comparison
            || consequences.admits && self.sender.worker.progress.held > 0
        {
            self.comparison.request(&mut self.sender.worker.progress);
        }
    }

    /// Sends objects of the changes after the cursor. Returns whether there were any changes.
    async fn send_changes(&mut self) -> Result<bool, Stop> {
        if self.changes.is_empty() && !self.read_changes()? {
            return Ok(false);
        }
        self.sender.send(&mut self.changes, false).await?;
        if self.changes.is_empty() {
            self.sender.worker.progress.cursor = self.read_until;
        }
        Ok(true)
    }

    fn read_changes(&mut self) -> Result<bool, Stop> {
        let view = self.sender.worker.view()?;
        match view.backlog(self.read_until, PAGE)? {
            Backlog::Lost(floor) => {
                self.read_until = floor;
                self.comparison.request(&mut self.sender.worker.progress);
            }
            Backlog::Changes(changes) => {
                let Some((last, _)) = changes.last() else {
                    return Ok(false);
                };
                self.read_until = *last;
                for it in view.consequences(changes.iter().filter_map(|(_, it)| it.object()))? {
                    self.add(it, false);
                }
            }
        }
        Ok(true)
    }

    /// Sends items whose time has come. Returns the time until the next one.
    async fn send_retries(&mut self) -> Result<Duration, Stop> {
        if self.retries.is_empty() {
            let view = self.sender.worker.view()?;
            let due = view.due(PAGE)?;
            let now = due.iter().take_while(|(time, _)| *time <= view.now);
            self.retries
                .extend(now.map(|(_, item)| Task::leaving(item.object)));
            if self.retries.is_empty() {
                return Ok(due.first().map_or(IDLE, |(time, _)| {
                    IDLE.min(Duration::from_millis(time.0 - view.now.0))
                }));
            }
        }
        self.sender.send(&mut self.retries, false).await?;
        Ok(Duration::ZERO)
    }
}
