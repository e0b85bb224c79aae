//! Keeps the users and groups of a SCIM target equal to the directory. This file chooses the
//! objects to send next.
//!
//! - The *history* is the directory's list of changes, and the *cursor* is the revision up to which
//!   it has been sent. A change is *urgent* if it may take access away.
//! - A *copy* ([`RemoteCopy`]) is the stored record of what the target has for an object. A
//!   *comparison* checks all objects against their copies.
//! - The *threshold* holds back a large number of deactivations, and optionally of creations, until
//!   an admin approves them.
//!
//! Urgent changes come first. The history, the retries and a comparison take turns, so that none
//! can starve the others.
//!
//! `round` sends a batch, and attributes each failure to one object or to the whole target.
//! `identity` finds an object's resources, `creation` adds them, `offboarding` deactivates them,
//! and `search` reads. `forms` and `members` try alternative request formats until the target
//! accepts one. None of them knows the app catalog's presets, which only set attributes of the app.

mod comparison;
mod creation;
mod examination;
mod forms;
mod identity;
mod lists;
mod members;
mod offboarding;
mod remote;
mod resource;
mod round;
mod search;

use std::{collections::VecDeque, convert::Infallible, sync::Arc, time::Duration};

use quorid_directory::{
    ChangeRecord, ObjectId, Revision,
    provisioning::{CopyState, RemoteCopy},
};
use quorid_runtime::{
    http_client::Client,
    turns::{SEARCHES, turn},
};
use quorid_service::provisioning::{Backlog, DecryptedTarget, TargetView};
use tokio::sync::mpsc;

pub(super) use self::examination::examine;
use self::{comparison::Comparison, remote::Remote, round::Sender};
use super::worker::{Stop, Worker};

/// Number of changes or objects that are read at once.
const PAGE: usize = 64;
/// Maximum number of failed items that are retried as soon as the target's task starts, so that
/// they need not wait for their retry times after an admin resumes the target.
const RETRIED_MAX: usize = 1_000;
/// Maximum time between two checks for due work.
const IDLE_MAX: Duration = Duration::from_secs(60);

/// An object to bring up to date at the target.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Task {
    id: ObjectId,
    /// Whether the object is exempt from the threshold. If not, a deactivation or creation that the
    /// threshold applies to is left to a comparison, which counts them.
    is_exempt: bool,
}

type Queue = VecDeque<Task>;

/// Normal work gives way to urgent changes, which take access away.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Priority {
    Normal,
    Urgent,
}

/// Where a batch of changes comes from.
#[derive(Clone, Copy)]
enum ChangeSource {
    /// Urgent changes, which are sent ahead of the history.
    Urgent,
    /// The changes that follow the revision `after` in the history.
    History { after: Revision },
}

impl Task {
    /// A task that is subject to the threshold.
    fn changed(id: ObjectId) -> Self {
        Self {
            id,
            is_exempt: false,
        }
    }

    fn exempt(id: ObjectId) -> Self {
        Self {
            id,
            is_exempt: true,
        }
    }
}

/// Whether a request for the copy may be in flight or has failed, so that the target's state is not
/// known.
fn is_unknown(copy: Option<&RemoteCopy>) -> bool {
    copy.is_some_and(|copy| copy.state == CopyState::Unknown)
}

/// The queues of one target, and the sender that works through them.
struct Schedule<'a> {
    sender: Sender<'a>,
    comparison: Comparison,
    urgent: Queue,
    retries: Queue,
    /// Objects of the changes after the cursor, up to the revision `read_until`.
    changes: Queue,
    read_until: Revision,
    /// Whether those changes add or remove group members, which may alter the number of users that
    /// the threshold holds back.
    has_member_changes: bool,
}

/// Provisions one target until there is a reason to stop. `repeat_after` is the delay before an
/// item whose state at the target was unknown is sent a second time.
pub(super) async fn run(
    worker: Worker,
    client: &Client,
    target: DecryptedTarget,
    urgent_changes: &mut mpsc::Receiver<Arc<ChangeRecord>>,
    repeat_after: Duration,
) -> Result<Infallible, Stop> {
    let failed = worker.view()?.failed_items(RETRIED_MAX)?;
    let remote = Remote::new(client, target, &worker.progress);
    let mut schedule = Schedule {
        comparison: Comparison::new(&worker.progress),
        urgent: Queue::new(),
        retries: failed.iter().map(|item| Task::exempt(item.id)).collect(),
        changes: Queue::new(),
        read_until: worker.progress.cursor,
        has_member_changes: false,
        sender: Sender::new(worker, remote, urgent_changes, repeat_after),
    };
    loop {
        schedule.step().await?;
    }
}

impl Schedule<'_> {
    /// Sends urgent changes if there are any. Otherwise gives the history, the retries and the
    /// comparison one turn each, and sleeps if none of them has work.
    async fn step(&mut self) -> Result<(), Stop> {
        self.sender.worker.wait_after_failure().await?;
        // A step can read many objects, so it queues with the searches on this thread, and lets
        // small requests run first.
        turn(&SEARCHES, None).await;
        self.read_urgent()?;
        if !self.urgent.is_empty() {
            return self.sender.send(&mut self.urgent, Priority::Urgent).await;
        }
        // During a burst of changes in the directory, normal work waits a little.
        self.sender.worker.yield_to_burst().await;
        let has_changes = self.send_changes().await?;
        let next_retry = self.send_retries().await?;
        let is_comparing = self.comparison.step(&mut self.sender).await?;
        self.sender.worker.report_if_due().await?;
        let has_work = has_changes || is_comparing || next_retry.is_zero();
        if !has_work && !self.sender.is_paused_or_preempted(Priority::Normal) {
            self.sender.worker.idle(next_retry).await;
        }
        Ok(())
    }

    /// Puts new urgent changes before the older ones, which may be thousands.
    fn read_urgent(&mut self) -> Result<(), Stop> {
        let urgent_changes = &mut *self.sender.urgent_changes;
        let records: Vec<_> = std::iter::from_fn(|| urgent_changes.try_recv().ok()).collect();
        if records.is_empty() {
            return Ok(());
        }
        let view = self.sender.worker.view()?;
        let records = records.iter().map(Arc::as_ref);
        let mut tasks = self.tasks_for_changes(&view, records, ChangeSource::Urgent)?;
        tasks.append(&mut self.urgent);
        self.urgent = tasks;
        Ok(())
    }

    /// Returns a task for each object that `records` affect. Also requests a comparison if a change
    /// needs one, and updates `has_member_changes`.
    fn tasks_for_changes<'r>(
        &mut self,
        view: &TargetView,
        records: impl Iterator<Item = &'r ChangeRecord> + Clone,
        source: ChangeSource,
    ) -> Result<Queue, Stop> {
        let is_urgent = matches!(source, ChangeSource::Urgent);
        let after = match source {
            ChangeSource::Urgent => None,
            ChangeSource::History { after } => Some(after),
        };
        let mut tasks = Queue::new();
        for consequences in view.consequences(records, after)? {
            tasks.extend(consequences.exempt_users.into_iter().map(Task::exempt));
            for group in consequences.expired_groups {
                tasks.extend(view.users_in(group)?.into_iter().map(Task::exempt));
            }
            // An urgent change may also add thousands of members. Only its first object is sent
            // now; the others follow when the history reaches the change.
            let limit = if is_urgent { 1 } else { usize::MAX };
            let changed = consequences.changed_objects.into_iter().take(limit);
            tasks.extend(changed.map(Task::changed));
            self.has_member_changes |= consequences.changes_members && !is_urgent;
            if consequences.needs_comparison {
                self.comparison.request(&mut self.sender.worker.progress);
            }
        }
        Ok(tasks)
    }

    /// Sends objects of the changes after the cursor. Returns whether there were any changes.
    async fn send_changes(&mut self) -> Result<bool, Stop> {
        if self.changes.is_empty() && !self.read_changes()? {
            return Ok(false);
        }
        self.sender
            .send(&mut self.changes, Priority::Normal)
            .await?;
        if self.changes.is_empty() {
            let progress = &mut self.sender.worker.progress;
            // The cursor advances only after the whole page is sent, so a failover skips no change.
            progress.cursor = self.read_until;
            // Changed members may alter how many users the threshold holds back, and only a
            // comparison counts them.
            if std::mem::take(&mut self.has_member_changes)
                && progress.pending_deactivations + progress.pending_creations > 0
            {
                self.comparison.request(progress);
            }
        }
        Ok(true)
    }

    /// Queues the objects of the next page of the history. Returns false if there are no new
    /// changes.
    fn read_changes(&mut self) -> Result<bool, Stop> {
        let view = self.sender.worker.view()?;
        match view.backlog(self.read_until, PAGE)? {
            // The history no longer has the changes up to `floor`. A comparison finds their effects
            // instead.
            Backlog::Lost(floor) => {
                self.read_until = floor;
                self.comparison.request(&mut self.sender.worker.progress);
            }
            Backlog::Changes(changes) => {
                let Some((last, _)) = changes.last() else {
                    return Ok(false);
                };
                let after = std::mem::replace(&mut self.read_until, *last);
                let records = changes.iter().filter_map(|(_, record)| record.object());
                self.changes =
                    self.tasks_for_changes(&view, records, ChangeSource::History { after })?;
            }
        }
        Ok(true)
    }

    /// Sends items whose retry is due. Returns how long the task may sleep: zero if any were due,
    /// because more may be, and otherwise until the next retry, at most [`IDLE_MAX`].
    async fn send_retries(&mut self) -> Result<Duration, Stop> {
        if self.retries.is_empty() {
            let view = self.sender.worker.view()?;
            let due = view.due(PAGE)?;
            let due_now = due.iter().take_while(|(time, _)| *time <= view.now);
            self.retries
                .extend(due_now.map(|(_, item)| Task::exempt(item.object)));
            if self.retries.is_empty() {
                return Ok(due.first().map_or(IDLE_MAX, |(time, _)| {
                    IDLE_MAX.min(Duration::from_millis(time.0 - view.now.0))
                }));
            }
        }
        self.sender
            .send(&mut self.retries, Priority::Normal)
            .await?;
        Ok(Duration::ZERO)
    }
}
