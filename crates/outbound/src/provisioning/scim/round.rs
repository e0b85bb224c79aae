//! Sends a batch of objects to a SCIM target. One such batch is a *round*.
//!
//! A *copy* is Quorid's stored record of an *item* at the target: a user, a group or a membership.
//! A *step* pairs an item's copy with its desired state. A *comparison* checks all objects against
//! their copies, and holds back mass changes that exceed the deletion threshold. A change is
//! *urgent* if it may take access away.
//!
//! A round *announces* its items by storing their copies as unknown, sends the requests, and stores
//! the results. Whoever finds an unknown copy later, such as a new leader, cannot know whether a
//! request for it is still in flight. So it sends the item immediately, and *repeats* it after a
//! delay, by which time a late request has arrived.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use quorid_directory::{
    ChangeRecord, ObjectId, PlantedBug, Revision, Time, is_planted,
    provisioning::{CopyChange, CopyState, DesiredState, Feature, Item, RemoteCopy, Step},
};
use tokio::{sync::mpsc, time::sleep_until};
use tracing::warn;

use super::{
    Priority, Queue, Task,
    creation::Creations,
    identity::Error,
    is_unknown,
    members::MEMBERS_MAX,
    remote::{Kind, Remote},
    resource::FOREIGN_MEMBERS,
};
use crate::backoff;
use crate::provisioning::{
    failure::{Blame, Failure},
    worker::{Stop, Worker},
};

/// Maximum number of objects in a round.
const OBJECTS_MAX: usize = 32;
/// Once a round has this many items, it takes no more objects.
const ITEMS_MAX: usize = 256;
/// Pause of an item after its first failure. It doubles with each failure.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
/// Longest pause of an item that the target has rejected.
const LONGEST_REFUSAL_PAUSE: Duration = Duration::from_secs(60 * 60);
/// Longest pause of an item after any other failure.
const LONGEST_PAUSE: Duration = Duration::from_secs(30);
/// Number of objects that must fail in a row for the target to count as failing, although a search
/// works.
const SUSPECTS_MAX: usize = 3;
/// Time after which an urgent change no longer waits for the answer to a request about another
/// object.
const INTERRUPT_AFTER: Duration = Duration::from_secs(2);

/// Sends the rounds of one target.
pub(super) struct Sender<'a> {
    pub(super) worker: Worker,
    pub(super) remote: Remote,
    /// Urgent changes. They end a round early.
    pub(super) urgent_changes: &'a mut mpsc::Receiver<Arc<ChangeRecord>>,
    /// Delay before an item whose copy was unknown is sent a second time.
    pub(super) repeat_after: Duration,
    /// Whether a comparison must follow: a group has got a new id, or a user waits for the
    /// threshold's decision.
    pub(super) needs_comparison: bool,
    pub(super) creations: Creations,
    /// The objects that have begun to fail since the last success.
    suspects: BTreeSet<ObjectId>,
}

/// The items of a round. Each step has its copy from before the announcement.
#[derive(Default)]
struct Round {
    /// Items that have no result yet.
    open: BTreeMap<Item, Step>,
    /// The copy to store for each closed item. `None` removes the copy.
    results: BTreeMap<Item, Option<RemoteCopy>>,
    /// Users who got a new id at the target, so that their memberships must be sent again.
    requeue: Vec<ObjectId>,
    /// Revision from before the first request.
    revision: Revision,
}

/// Memberships with their copies, by the kind of change and the target's id of the group.
type MemberBatches = BTreeMap<(MemberChange, String), Vec<(Step, RemoteCopy)>>;

/// Removals sort first, so they are sent before additions.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum MemberChange {
    Removal,
    Addition,
}

impl Round {
    /// Moves an item from the open ones to the results, with the copy to store.
    fn close(&mut self, item: Item, copy: Option<RemoteCopy>) {
        self.open.remove(&item);
        self.results.insert(item, copy);
    }

    /// The open steps whose item matches.
    fn open_steps(&self, matches: fn(&Item) -> bool) -> Vec<Step> {
        let steps = self.open.values().filter(|step| matches(&step.item));
        steps.cloned().collect()
    }
}

impl<'a> Sender<'a> {
    pub(super) fn new(
        worker: Worker,
        remote: Remote,
        urgent_changes: &'a mut mpsc::Receiver<Arc<ChangeRecord>>,
        repeat_after: Duration,
    ) -> Self {
        Self {
            worker,
            remote,
            urgent_changes,
            repeat_after,
            needs_comparison: false,
            creations: Creations::default(),
            suspects: BTreeSet::new(),
        }
    }

    /// Whether creations that no single change has caused wait for the threshold.
    pub(super) fn limits_creation(&self) -> bool {
        self.remote.options.limits_creation && self.worker.progress.is_synchronized
    }

    /// Whether the target must not get a request now, or more urgent work waits.
    pub(super) fn is_paused_or_preempted(&self, priority: Priority) -> bool {
        let has_urgent_work = !self.urgent_changes.is_empty();
        self.worker.is_paused() || (priority == Priority::Normal && has_urgent_work)
    }

    /// Sends the first objects of a queue. Those that the round does not reach stay in it.
    pub(super) async fn send(&mut self, queue: &mut Queue, priority: Priority) -> Result<(), Stop> {
        if queue.is_empty() || self.is_paused_or_preempted(priority) {
            return Ok(());
        }
        let mut tasks = Vec::new();
        let mut round = Round::default();
        let candidates: Vec<_> = queue.iter().take(OBJECTS_MAX).copied().collect();
        for (task, steps) in candidates.iter().zip(self.needed_steps(&candidates)?) {
            if round.open.len() < ITEMS_MAX {
                queue.pop_front();
                if !steps.is_empty() {
                    tasks.push(*task);
                }
                for step in steps {
                    round.open.insert(step.item, step);
                }
            }
        }
        if round.open.is_empty() {
            return Ok(());
        }
        if !is_planted(PlantedBug::RequestUnannounced) {
            self.announce(&tasks, &mut round).await?;
        }
        round.revision = self.worker.view()?.revision()?;
        // Users and groups come first, because a membership needs their ids at the target.
        self.send_objects(&mut round, priority).await?;
        self.send_members(&mut round, priority).await?;
        self.postpone_members(&mut round);
        self.remote.save(&mut self.worker.progress);
        // Unfinished tasks return to the queue, and unsent items get their previous copies back.
        let is_unfinished = |task: &&Task| {
            round.requeue.contains(&task.id) || round.open.keys().any(|item| item.object == task.id)
        };
        for task in tasks.iter().rev().filter(is_unfinished) {
            queue.push_front(*task);
        }
        for (item, step) in round.open {
            round.results.insert(item, step.copy);
        }
        let results = round.results.into_iter();
        let changes = results.map(|(item, copy)| CopyChange { item, copy });
        self.worker.report(changes.collect()).await
    }

    fn require_comparison(&mut self) {
        self.needs_comparison = true;
        self.worker.progress.is_comparing = true;
    }

    /// For each task, in order, the steps that have something to send now.
    fn needed_steps(&mut self, tasks: &[Task]) -> Result<Vec<Vec<Step>>, Stop> {
        let view = self.worker.view()?;
        let plans = view.plans(&tasks.iter().map(|task| task.id).collect::<Vec<_>>())?;
        let mut needed_steps = Vec::new();
        for (mut plan, task) in plans.into_iter().zip(tasks) {
            // Unless the task is exempt from the threshold, steps that may be part of a mass change
            // are left to the comparison.
            let is_held_creation = !task.is_exempt && plan.activates() && self.limits_creation();
            if is_held_creation && self.worker.progress.pending_creations == 0 {
                self.require_comparison();
            }
            let is_offboarding = plan.lacks_access || plan.is_for_checklist;
            if is_held_creation || (is_offboarding && !task.is_exempt) {
                plan.steps.clear();
            }
            // *Evidence* is a recent response that confirms a deprovisioning. Without it, the user
            // is sent even if the copy is up to date.
            let needs_evidence = task.is_exempt && plan.lacks_evidence();
            plan.steps.retain(|step| {
                step.is_needed(view.now) || (needs_evidence && step.item.group.is_none())
            });
            needed_steps.push(plan.steps);
        }
        Ok(needed_steps)
    }

    /// Stores the copies as unknown, then recomputes the plan. This ensures that the state being
    /// sent is at least as recent as any deprovisioning status that was read earlier.
    async fn announce(&mut self, tasks: &[Task], round: &mut Round) -> Result<(), Stop> {
        let retry_at = Some(self.worker.now());
        let unknown = |step: &Step| CopyChange {
            item: step.item,
            copy: Some(RemoteCopy {
                state: CopyState::Unknown,
                retry_at,
                ..copy_with_ids(step)
            }),
        };
        self.worker
            .report(round.open.values().map(unknown).collect())
            .await?;
        let steps = self.needed_steps(tasks)?.into_iter().flatten();
        let mut wanted: BTreeMap<_, _> =
            steps.map(|step| (step.item, step.desired_state)).collect();
        for (item, mut step) in std::mem::take(&mut round.open) {
            match wanted.remove(&item) {
                Some(wanted) => {
                    step.desired_state = wanted;
                    round.open.insert(item, step);
                }
                // The item no longer needs a request, so it gets its previous copy back.
                None => round.close(item, step.copy),
            }
        }
        Ok(())
    }

    /// Sends the open users and groups, one at a time. Only the item of a membership has a `group`.
    async fn send_objects(&mut self, round: &mut Round, priority: Priority) -> Result<(), Stop> {
        let mut steps = round.open_steps(|item| item.group.is_none());
        // Steps that take access away come first.
        steps.sort_by_key(|step| !step.revokes());
        let mut remaining = steps.len();
        for step in steps {
            remaining -= 1;
            if !self.may_send(priority).await? {
                break;
            }
            let mut copy = copy_with_ids(&step);
            let previous_id = copy.id.clone();
            let is_urgent_waiting = priority == Priority::Urgent && remaining > 0;
            let interruption = self.interruption(is_urgent_waiting);
            let sent = tokio::select! {
                biased;
                sent = self.send_object(&step, &mut copy) => sent,
                () = interruption => Err(Error::Failed(interrupted_error())),
            };
            // A `Stop` ends the round here. What remains is the result for this object.
            let sent = Error::split(sent)?;
            if copy.is_group && copy.id.is_empty() && sent.as_ref().is_err_and(Failure::is_refusal)
            {
                self.check_groups().await;
            }
            let sent = self.assign_blame(&step, sent, priority).await;
            let has_new_id = copy.id != previous_id && !copy.id.is_empty();
            if has_new_id && copy.is_group {
                self.require_comparison();
            } else if has_new_id && !previous_id.is_empty() {
                // The memberships still refer to the old id. If this task stops before updating
                // them, the scheduled repeat does.
                copy.retry_at = Some(self.repeat_time());
                round.requeue.push(step.item.object);
            }
            self.creations.note(step.item.object, &copy);
            self.finish(round, &step, copy, sent);
        }
        Ok(())
    }

    /// Completes when the current request is slow and urgent work is waiting. Unless
    /// `is_urgent_waiting` already, it first waits for an urgent change to arrive.
    fn interruption(&self, is_urgent_waiting: bool) -> impl Future<Output = ()> + use<> {
        let urgent = self.worker.next_urgent();
        let mut last_request = self.remote.last_request.subscribe();
        async move {
            if !is_urgent_waiting {
                urgent.await;
            }
            loop {
                // One object may take several requests. Each new one restarts the wait.
                let sent_at = *last_request.borrow_and_update();
                sleep_until(sent_at + INTERRUPT_AFTER).await;
                if *last_request.borrow() == sent_at {
                    return;
                }
            }
        }
    }

    /// After the target has rejected a group, finds out whether it supports groups at all.
    async fn check_groups(&mut self) {
        if !self.remote.proven.contains(Feature::MemberList)
            && self.remote.has_no_groups().await.unwrap_or(false)
        {
            self.remote.lacks.insert(Feature::Groups);
        }
    }

    /// Postpones the memberships of a user who failed to sync until that user's retry, so that the
    /// task does not block the front of the queue.
    fn postpone_members(&self, round: &mut Round) {
        for step in round.open.values().cloned().collect::<Vec<_>>() {
            let user_result = round.results.get(&Item::from(step.item.object));
            if let Some(user) = user_result.and_then(Option::as_ref)
                && !user.error.is_empty()
            {
                round.close(step.item, step.copy);
            }
        }
    }

    /// Sorts the open memberships into batches. Those that need no request, or whose ids at the
    /// target are not known, are closed instead.
    fn batch_members(&self, round: &mut Round) -> Result<MemberBatches, Stop> {
        let mut batches = MemberBatches::new();
        for mut step in round.open_steps(|item| item.group.is_some()) {
            let user_item = Item::from(step.item.object);
            // The user has not been sent yet, so the membership stays open too.
            if round.open.contains_key(&user_item) {
                continue;
            }
            // An earlier round may have found the user of a membership that was announced without
            // an id.
            let user = match round.results.get(&user_item) {
                Some(user) => user.clone(),
                None => self.worker.view()?.copy(&user_item.object)?,
            };
            let user = user.unwrap_or_default();
            if let DesiredState::Member(_, id) = &mut step.desired_state
                && !user.id.is_empty()
            {
                id.clone_from(&user.id);
            }
            let mut copy = copy_with_ids(&step);
            if copy.id.is_empty() {
                copy.id.clone_from(&user.id);
            }
            let change = if step.desired_state == DesiredState::NoMember {
                MemberChange::Removal
            } else {
                MemberChange::Addition
            };
            if step.desired_state == DesiredState::Unmanaged {
                self.finish(round, &step, copy, Ok(()));
            } else if !copy.id.is_empty() && !copy.group.is_empty() {
                batches
                    .entry((change, copy.group.clone()))
                    .or_default()
                    .push((step, copy));
            } else if step.copy.is_none() {
                // An id is missing, and nothing was stored before. The user's next attempt brings
                // the membership along.
                round.close(step.item, None);
            } else if user.error.is_empty() && change == MemberChange::Removal {
                // No failure explains the missing id, so there is nothing to remove.
                self.finish(round, &step, copy, Ok(()));
            } else {
                let failure = Failure::object("the SCIM target does not have the user yet");
                self.finish(round, &step, copy, Err(failure));
            }
        }
        Ok(batches)
    }

    /// Sends the open memberships, in batches for each group.
    async fn send_members(&mut self, round: &mut Round, priority: Priority) -> Result<(), Stop> {
        let batches = self.batch_members(round)?;
        for ((change, group), members) in batches {
            let mut chunks: Vec<_> = members.chunks(MEMBERS_MAX).collect();
            while let Some(chunk) = chunks.pop() {
                if !self.may_send(priority).await? {
                    return Ok(());
                }
                let ids: Vec<_> = chunk.iter().map(|(_, copy)| copy.id.as_str()).collect();
                let (first_step, _) = &chunk[0];
                // A removal is never interrupted: it may have to add members again.
                let sent = if change == MemberChange::Addition {
                    let is_adopted = self.may_have_foreign_members(first_step.item.group)?;
                    let interruption = self.interruption(false);
                    tokio::select! {
                        biased;
                        sent = self.remote.add_members(&group, &ids, is_adopted) => sent,
                        () = interruption => Err(interrupted_error()),
                    }
                } else {
                    self.remote.remove_members(&group, &ids).await
                };
                let sent = self.assign_blame(first_step, sent, priority).await;
                let may_concern_one_member = sent.as_ref().is_err_and(|failure| {
                    failure.blame != Blame::Target
                        && (failure.status.is_some() || failure.is_refusal())
                });
                if chunk.len() > 1 && may_concern_one_member {
                    // One member may be the cause, so send each one separately.
                    chunks.extend(chunk.chunks(1));
                    continue;
                }
                for (step, copy) in chunk {
                    self.finish(round, step, copy.clone(), sent.clone());
                }
            }
        }
        Ok(())
    }

    /// Whether the group at the target may have members that Quorid did not add.
    fn may_have_foreign_members(&self, group: Option<ObjectId>) -> Result<bool, Stop> {
        let Some(group) = group else {
            return Ok(false);
        };
        let copy = self.worker.view()?.copy(&group)?;
        Ok(copy.is_some_and(|copy| copy.unmanaged_bits & FOREIGN_MEMBERS != 0))
    }

    /// Whether the next request may be sent. Normal work first waits a little during a burst of
    /// changes. Fails if this server is no longer the leader.
    async fn may_send(&mut self, priority: Priority) -> Result<bool, Stop> {
        if priority == Priority::Normal && !self.is_paused_or_preempted(priority) {
            self.worker.yield_to_burst().await;
        }
        self.worker.service.deliveries().check_leader()?;
        Ok(!self.is_paused_or_preempted(priority))
    }

    /// Decides whether the object or the target is at fault. An unclear failure is blamed on the
    /// object, unless a probe also fails or several objects fail in a row. A fault of the target
    /// pauses all requests (`Worker::fail`). Returns `sent`, with the final blame.
    async fn assign_blame(
        &mut self,
        step: &Step,
        sent: Result<(), Failure>,
        priority: Priority,
    ) -> Result<(), Failure> {
        let mut failure = match sent {
            Err(failure) if failure.blame == Blame::Interrupted => return Err(failure),
            Err(failure) if failure.blame != Blame::Object => failure,
            // A success, or a rejection of this object alone: the target works.
            answered => {
                self.suspects.clear();
                self.worker.succeed();
                return answered;
            }
        };
        if failure.blame == Blame::Unclear {
            if self.is_paused_or_preempted(priority) {
                return Err(failure);
            }
            match self.remote.probe(Kind::User).await {
                Ok(()) => {
                    self.count_suspect(step, &failure);
                    return Err(failure);
                }
                // Prefer the probe's failure, which may have a `Retry-After`.
                Err(probed) if probed.blame == Blame::Target => failure = probed,
                Err(_) => failure.blame = Blame::Target,
            }
        }
        self.worker.fail(&failure);
        Err(failure)
    }

    /// Counts an unclear failure at a target that answers the probe. Only an item's first failure
    /// counts against the target, so that retries of a few bad objects do not pause all others.
    fn count_suspect(&mut self, step: &Step, failure: &Failure) {
        let is_first_failure = step.copy.as_ref().is_none_or(|copy| copy.failures == 0);
        // A membership counts as its group.
        let suspect = step.item.group.unwrap_or(step.item.object);
        let is_new_suspect = is_first_failure && self.suspects.insert(suspect);
        if self.suspects.len() < SUSPECTS_MAX {
            self.worker.succeed();
        } else if is_new_suspect {
            self.worker.fail(failure);
        }
    }

    /// Closes an item with the result of its request.
    fn finish(
        &self,
        round: &mut Round,
        step: &Step,
        mut copy: RemoteCopy,
        sent: Result<(), Failure>,
    ) {
        let now = self.worker.now();
        match sent {
            Ok(()) => self.record_success(step, &mut copy, round.revision, now),
            Err(failure) => self.record_failure(step, &mut copy, failure, now),
        }
        // Remove the copy if the item is no longer managed, or is gone and needs no repeat.
        let is_obsolete = step.desired_state == DesiredState::Unmanaged
            || (copy.retry_at.is_none()
                && matches!(
                    step.desired_state,
                    DesiredState::NoMember | DesiredState::Purged
                ));
        round.close(step.item, (!is_obsolete).then_some(copy));
    }

    /// `revision` is from before the round's first request.
    fn record_success(&self, step: &Step, copy: &mut RemoteCopy, revision: Revision, now: Time) {
        // An earlier request may still arrive and undo this one, so this one is repeated later.
        let was_unknown = is_unknown(step.copy.as_ref());
        let repeats = was_unknown && !is_planted(PlantedBug::LateRequestStays);
        copy.retry_at = if repeats {
            Some(self.repeat_time())
        } else {
            copy.retry_at.filter(|due| *due > now)
        };
        copy.state = step.desired_state.copy_state();
        copy.failures = 0;
        copy.error = String::new();
        // `check_revision` is the evidence that the user has no active account at the target.
        // Revision 0 means that there is none.
        let is_deactivated = matches!(step.desired_state, DesiredState::Inactive { .. });
        copy.check_revision = if is_deactivated {
            revision
        } else {
            Revision(0)
        };
    }

    fn record_failure(&self, step: &Step, copy: &mut RemoteCopy, failure: Failure, now: Time) {
        let blames_object = failure.blame != Blame::Target;
        if blames_object && copy.error != failure.text {
            let app = &self.worker.app;
            let id = step.item.object.to_string();
            let why = &failure.text;
            warn!(
                event = "object_refused",
                app, id, why, "{app} rejected {id}: {why}"
            );
        }
        copy.failures += 1;
        let longest = if blames_object && failure.is_refusal() {
            LONGEST_REFUSAL_PAUSE
        } else {
            LONGEST_PAUSE
        };
        copy.retry_at = Some(after(now, backoff(FIRST_PAUSE, copy.failures, longest)));
        copy.state = CopyState::Unknown;
        copy.error = failure.text;
    }

    fn repeat_time(&self) -> Time {
        after(self.worker.now(), self.repeat_after)
    }
}

/// The copy of a step, or a new one, with the ids that its request will name.
fn copy_with_ids(step: &Step) -> RemoteCopy {
    let mut copy = step.copy.clone().unwrap_or_default();
    copy.is_group |= matches!(step.desired_state, DesiredState::Group(_));
    if let DesiredState::Member(group, user) = &step.desired_state {
        copy.group.clone_from(group);
        copy.id.clone_from(user);
    }
    copy
}

fn interrupted_error() -> Failure {
    Failure::new(
        Blame::Interrupted,
        "the request was interrupted by a more urgent change",
    )
}

fn after(time: Time, pause: Duration) -> Time {
    time.after(u64::try_from(pause.as_millis()).unwrap_or(u64::MAX))
}
