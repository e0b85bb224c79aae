//! Compares all objects with their copies, after a change that may concern any number of them. A
//! *copy* is the stored record of what the target has for an object.
//!
//! The `leavers` pass finds the users who lose access. The `others` pass finds everything else, and
//! waits for the first. Once a day, a [`Scan`] reads the target's own lists of users and groups. It
//! runs after the `leavers` pass and before the `others` pass.
//!
//! If a pass finds more deactivations or creations than the *threshold* allows, it holds all of
//! them back until an admin approves their number.

use quorid_directory::{
    ObjectId, Time,
    provisioning::{CopyState, Plan, Progress, Step, exceeds_threshold},
};
use tracing::{info, warn};

use super::{PAGE, Priority, Queue, Task, is_unknown, lists::Scan, round::Sender};
use crate::provisioning::worker::Stop;

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// Pause before a failed scan is tried again.
const SCAN_PAUSE_MS: u64 = 10 * 60 * 1_000;

/// The running and the requested comparisons of one target.
#[derive(Default)]
pub(super) struct Comparison {
    leavers: Pass,
    /// Users without access that the running pass has found. They are deactivated when the pass
    /// ends, subject to the threshold.
    leaver_ids: Vec<ObjectId>,
    others: Pass,
    /// New users that the `others` pass has found. If the threshold applies to creations, they wait
    /// until the pass ends.
    arrivals: Vec<ObjectId>,
    /// The daily scan of the target's lists, while it runs.
    scan: Option<Scan>,
    /// Earliest time for the next scan. It delays the retry of one that failed.
    no_scan_before: Time,
}

/// A walk through objects in the order of their ids.
#[derive(Default)]
struct Pass {
    /// Whether a new walk must start, after the running one if there is one.
    is_requested: bool,
    /// Whether a walk has started and has not reached its end.
    is_running: bool,
    /// Last id of the previous page.
    after: Option<ObjectId>,
    /// Objects that the walk has found and that are not sent yet.
    queue: Queue,
}

impl Pass {
    fn has_work(&self) -> bool {
        self.is_requested || self.is_running || !self.queue.is_empty()
    }

    /// Returns the next page of objects, each with the plan that brings it up to date. An empty
    /// list marks the end. Objects without a copy are skipped unless `includes_unsent` is set.
    fn next(
        &mut self,
        sender: &Sender<'_>,
        includes_unsent: bool,
    ) -> Result<Vec<(ObjectId, Plan)>, Stop> {
        if !self.is_running {
            self.is_requested = false;
        }
        let view = sender.worker.view()?;
        let ids = view.objects(includes_unsent, self.after, PAGE)?;
        self.after = ids.last().copied();
        self.is_running = !ids.is_empty();
        let plans = view.plans(&ids)?;
        Ok(ids.into_iter().zip(plans).collect())
    }
}

impl Comparison {
    /// Starts over if an earlier task has left a comparison unfinished.
    pub(super) fn new(progress: &Progress) -> Self {
        let mut new = Self::default();
        new.leavers.is_requested = progress.is_comparing;
        new.others.is_requested = progress.is_comparing;
        new
    }

    pub(super) fn request(&mut self, progress: &mut Progress) {
        self.leavers.is_requested = true;
        self.others.is_requested = true;
        progress.is_comparing = true;
    }

    /// Does one step of the work. Returns whether there was any work to do.
    pub(super) async fn step(&mut self, sender: &mut Sender<'_>) -> Result<bool, Stop> {
        self.others.is_requested |= std::mem::take(&mut sender.needs_comparison);
        let now = sender.worker.now();
        let last_scan = sender.worker.progress.last_listing;
        let is_scan_due = last_scan.is_none_or(|time| time.after(DAY_MS) <= now);
        if self.scan.is_none() && self.no_scan_before <= now && is_scan_due {
            self.scan = Some(Scan::new());
            sender.worker.progress.is_comparing = true;
        }
        if self.leavers.has_work() {
            if self.leavers.queue.is_empty() {
                self.find_leavers(sender)?;
            }
            sender
                .send(&mut self.leavers.queue, Priority::Normal)
                .await?;
        } else if let Some(scan) = &mut self.scan {
            let has_ended = scan.step(sender).await?;
            if has_ended {
                self.scan = None;
                self.no_scan_before = now.after(SCAN_PAUSE_MS);
                // The scan only marks copies as different, so both passes must follow it.
                self.request(&mut sender.worker.progress);
            }
        } else if self.others.has_work() {
            if self.others.queue.is_empty() {
                self.find_others(sender)?;
            }
            sender
                .send(&mut self.others.queue, Priority::Normal)
                .await?;
        } else {
            finish(sender);
            return Ok(false);
        }
        Ok(true)
    }

    /// Examines the next page of the `leavers` pass. Deactivations that the threshold applies to
    /// are collected until the pass ends; other revocations are queued at once.
    fn find_leavers(&mut self, sender: &mut Sender<'_>) -> Result<(), Stop> {
        for (id, plan) in self.leavers.next(sender, /* includes_unsent */ false)? {
            if plan.lacks_access && plan.steps.iter().any(Step::deactivates) {
                self.leaver_ids.push(id);
            } else if plan.steps.iter().any(Step::revokes) {
                self.leavers.queue.push_back(Task::exempt(id));
            }
        }
        if !self.leavers.is_running {
            self.decide_on_leavers(sender)?;
        }
        Ok(())
    }

    /// Queues the collected deactivations, or holds them back if they exceed the threshold.
    fn decide_on_leavers(&mut self, sender: &mut Sender<'_>) -> Result<(), Stop> {
        let view = sender.worker.view()?;
        // Urgent changes may have deactivated some of them meanwhile.
        let mut leaver_ids = Vec::new();
        for id in std::mem::take(&mut self.leaver_ids) {
            if let Some(copy) = view.copy(&id)?
                && copy.state != CopyState::Inactive
            {
                leaver_ids.push(id);
            }
        }
        let accounts = view.target.active_users;
        let count = leaver_ids.len() as u64;
        let progress = &mut sender.worker.progress;
        let app = &sender.worker.app;
        if exceeds_threshold(count, accounts) && count > progress.approved_deactivations {
            // Warn only when the number changes.
            if std::mem::replace(&mut progress.pending_deactivations, count) != count {
                warn!(
                    event = "deactivations_held",
                    app,
                    count,
                    "{count} of {accounts} accounts in {app} would be deactivated; waiting for \
                     admin approval"
                );
            }
            progress.approved_deactivations = 0;
        } else {
            // An approval survives a failover, but must not cover additional users later.
            progress.pending_deactivations = 0;
            progress.approved_deactivations = progress.approved_deactivations.min(count);
            self.leavers
                .queue
                .extend(leaver_ids.into_iter().map(Task::exempt));
        }
        Ok(())
    }

    /// Examines the next page of the `others` pass, and queues the objects that differ from their
    /// copies. At the end of the pass, decides on the `arrivals`.
    fn find_others(&mut self, sender: &mut Sender<'_>) -> Result<(), Stop> {
        // At the start of the pass, queue the groups first, because memberships refer to them.
        if !self.others.is_running {
            let groups = sender.worker.view()?.groups()?.into_iter();
            self.others.queue.extend(groups.map(Task::changed));
        }
        let now = sender.worker.now();
        // Skip failed items: they have their own retry schedule.
        let differs = |step: &Step| step.is_needed(now) && !is_unknown(step.copy.as_ref());
        for (id, plan) in self.others.next(sender, /* includes_unsent */ true)? {
            // A plan that `is_for_checklist` is about a former user who was never sent to the
            // target. Only the deprovisioning status needs it.
            if plan.activates() && sender.limits_creation() {
                self.arrivals.push(id);
            } else if !plan.is_for_checklist && plan.steps.iter().any(differs) {
                self.others.queue.push_back(Task::changed(id));
            }
        }
        if !self.others.is_running {
            self.decide_on_arrivals(sender)?;
        }
        Ok(())
    }

    /// Queues the creation of the new users, or holds them back if they exceed the threshold.
    fn decide_on_arrivals(&mut self, sender: &mut Sender<'_>) -> Result<(), Stop> {
        let arrivals = std::mem::take(&mut self.arrivals);
        let count = arrivals.len() as u64;
        let accounts = sender.worker.view()?.target.active_users;
        let progress = &mut sender.worker.progress;
        let app = &sender.worker.app;
        if exceeds_threshold(count, accounts) && count > progress.approved_creations {
            if std::mem::replace(&mut progress.pending_creations, count) != count {
                warn!(
                    event = "creations_held",
                    app,
                    count,
                    "{app} has {accounts} accounts, and {count} more would be created; waiting for \
                     admin approval"
                );
            }
            progress.approved_creations = 0;
        } else {
            progress.pending_creations = 0;
            progress.approved_creations = progress.approved_creations.min(count);
            self.others
                .queue
                .extend(arrivals.into_iter().map(Task::exempt));
        }
        Ok(())
    }
}

/// Records that the comparison is complete, if one was running.
fn finish(sender: &mut Sender<'_>) {
    let progress = &mut sender.worker.progress;
    let app = &sender.worker.app;
    if std::mem::take(&mut progress.is_comparing) {
        // Approvals must not carry over to the next comparison.
        progress.approved_deactivations = 0;
        progress.approved_creations = 0;
        progress.is_synchronized = true;
        info!(
            event = "receiver_compared",
            app, "compared all users and groups with {app}"
        );
    }
}
