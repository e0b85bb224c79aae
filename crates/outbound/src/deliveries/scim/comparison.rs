//! Comparisons of all objects with their copies, after a change that may concern any number of them.
//!
//! One pass finds the persons who lose access, and has the brake. Another finds everything else, and waits for the first.
//! Once a day, the receiver's own lists are read before them.

use std::time::Duration;

use quorid_directory::{
    ObjectId, Time,
    delivery::{CopyState, Plan, Progress, Step, brakes},
};
use tracing::{info, warn};

use super::{PAGE, Queue, Task, lists::Lists, round::Sender};
use crate::deliveries::worker::Stop;

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// Pause after lists that could not be read.
const LISTS_PAUSE: Duration = Duration::from_secs(10 * 60);

/// The running and the requested comparisons of one receiver.
#[derive(Default)]
pub(super) struct Comparison {
    leavers: Pass,
    /// Persons that the running pass has found outside. They wait for its end, and then for the brake.
    outside: Vec<ObjectId>,
    others: Pass,
    lists: Option<Lists>,
    no_lists_before: Time,
}

/// A walk through objects in the order of their ids.
#[derive(Default)]
struct Pass {
    /// Whether the walk begins again when it has ended.
    is_requested: bool,
    is_running: bool,
    after: Option<ObjectId>,
    queue: Queue,
}

impl Pass {
    fn has_work(&self) -> bool {
        self.is_requested || self.is_running || !self.queue.is_empty()
    }

    /// Compares the next objects. An empty list is the end.
    fn next(
        &mut self,
        sender: &Sender<'_>,
        with_others: bool,
    ) -> Result<Vec<(ObjectId, Plan)>, Stop> {
        if !self.is_running {
            self.is_requested = false;
        }
        let view = sender.worker.view()?;
        let ids = view.objects(with_others, self.after, PAGE)?;
        (self.after, self.is_running) = (ids.last().copied(), !ids.is_empty());
        let plans = view.plans(&ids)?;
        Ok(ids.into_iter().zip(plans).collect())
    }
}

impl Comparison {
    pub(super) fn new(progress: &Progress) -> Self {
        let mut new = Self::default();
        (new.leavers.is_requested, new.others.is_requested) =
            (progress.is_comparing, progress.is_comparing);
        new
    }

    pub(super) fn request(&mut self, progress: &mut Progress) {
        (
            self.leavers.is_requested,
            self.others.is_requested,
            progress.is_comparing,
        ) = (true, true, true);
    }

    /// Does a little of the work. Returns whether there was any.
    pub(super) async fn step(&mut self, sender: &mut Sender<'_>) -> Result<bool, Stop> {
        self.others.is_requested |= std::mem::take(&mut sender.has_new_group);
        let now = sender.worker.now();
        if self.lists.is_none()
            && self.no_lists_before <= now
            && sender
                .worker
                .progress
                .read
                .is_none_or(|it| it.after(DAY_MS) <= now)
        {
            self.lists = Some(Lists::default());
            sender.worker.progress.is_comparing = true;
        }
        if self.leavers.has_work() {
            if self.leavers.queue.is_empty() {
                self.find_leavers(sender)?;
            }
            sender.send(&mut self.leavers.queue, false).await?;
        } else if let Some(lists) = &mut self.lists {
            if lists.step(sender).await? {
                self.lists = None;
                self.no_lists_before = now.after(LISTS_PAUSE.as_secs() * 1_000);
                self.request(&mut sender.worker.progress);
            }
        } else if self.others.has_work() {
            if self.others.queue.is_empty() {
                self.find_others(sender)?;
            }
            sender.send(&mut self.others.queue, false).await?;
        } else {
            let (progress, app) = (&mut sender.worker.progress, &sender.worker.app);
            if std::mem::take(&mut progress.is_comparing) {
                progress.allowed = 0;
                info!(
                    event = "receiver_compared",
                    app, "compared all persons and groups of {app}"
                );
            }
            return Ok(false);
        }
        Ok(true)
    }

    fn find_leavers(&mut self, sender: &mut Sender<'_>) -> Result<(), Stop> {
        for (id, plan) in self.leavers.next(sender, false)? {
            if plan.is_outside && plan.steps.iter().any(Step::deactivates) {
                self.outside.push(id);
            } else if plan.steps.iter().any(Step::revokes) {
                self.leavers.queue.push_back(Task::leaving(id));
            }
        }
        if self.leavers.is_running {
            return Ok(());
        }
        let (outside, accounts) = (
            std::mem::take(&mut self.outside),
            sender.worker.view()?.receiver.accounts,
        );
        let (count, progress, app) = (
            outside.len() as u64,
            &mut sender.worker.progress,
            &sender.worker.app,
        );
        if brakes(count, accounts) && count > progress.allowed {
            if std::mem::replace(&mut progress.held, count) != count {
                warn!(
                    event = "deactivations_held",
                    app,
                    count,
                    "{count} of {accounts} accounts at {app} would be deactivated; an operator must approve that"
                );
            }
            progress.allowed = 0;
        } else {
            // An approval lasts through a failover, but covers nobody else afterwards.
            (progress.held, progress.allowed) = (0, progress.allowed.min(count));
            self.leavers
                .queue
                .extend(outside.into_iter().map(Task::leaving));
        }
        Ok(())
    }

    fn find_others(&mut self, sender: &Sender<'_>) -> Result<(), Stop> {
        // Members need their groups.
        if !self.others.is_running {
            self.others.queue.extend(
                sender
                    .worker
                    .view()?
                    .groups()?
                    .into_iter()
                    .map(Task::changed),
            );
        }
        let now = sender.worker.now();
        // An item that has failed has a time of its own.
        let differs = |step: &Step| {
            step.is_needed(now)
                && step
                    .copy
                    .as_ref()
                    .is_none_or(|it| it.state != CopyState::Unknown)
        };
        let found = self.others.next(sender, true)?.into_iter();
        let found = found.filter(|(_, plan)| plan.steps.iter().any(differs));
        self.others
            .queue
            .extend(found.map(|(id, _)| Task::changed(id)));
        Ok(())
    }
}
