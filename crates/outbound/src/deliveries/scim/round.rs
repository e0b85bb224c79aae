//! A round: some objects are announced, sent, and stored with their results.
//!
//! The announcement stores their copies as unknown. Whoever finds such a copy later cannot tell whether a request for it is
//! still on its way. So the item is sent at once, and again after a while, when a late request has arrived.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use http::StatusCode;
use quorid_directory::{
    ChangeRecord, ObjectId, PlantedBug, Time,
    delivery::{CopyChange, CopyState, Item, RemoteCopy, Step, Wanted},
    is_planted,
};
use tokio::sync::mpsc;
use tracing::warn;

use super::{
    Queue, Task,
    remote::{Kind, Remote},
};
use crate::deliveries::{
    failure::{Failure, backoff},
    worker::{Stop, Worker},
};

/// Maximum number of objects in a round.
const OBJECTS_MAX: usize = 32;
/// Number of items from which a round takes no further object.
const ITEMS_MAX: usize = 256;
/// Maximum number of members in one request. AWS accepts no more.
const MEMBERS_MAX: usize = 100;
/// Pause of an item after its first failure, and the longest one after a failure of the receiver and after a refusal.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(30);
const LONGEST_REFUSAL_PAUSE: Duration = Duration::from_secs(60 * 60);

/// Sends the rounds of one receiver.
pub(super) struct Sender<'a> {
    pub(super) worker: Worker,
    pub(super) remote: Remote,
    /// Urgent changes. They end a round early.
    pub(super) overtaking: &'a mut mpsc::Receiver<Arc<ChangeRecord>>,
    pub(super) repeat_after: Duration,
    /// Whether a group has got a new id, so that a comparison must add its members.
    pub(super) has_new_group: bool,
}

/// The items of a round. Each step has its copy from before the announcement.
#[derive(Default)]
struct Round {
    open: BTreeMap<Item, Step>,
    results: BTreeMap<Item, Option<RemoteCopy>>,
    /// Objects whose other items must follow.
    again: Vec<ObjectId>,
}

impl Sender<'_> {
    /// Whether the receiver must not get a request now, or more urgent work waits.
    pub(super) fn must_yield(&self, is_urgent: bool) -> bool {
        self.worker.is_paused() || !is_urgent && !self.overtaking.is_empty()
    }

    /// Sends the first objects of a queue. Those that the round does not reach stay in it.
    pub(super) async fn send(&mut self, queue: &mut Queue, is_urgent: bool) -> Result<(), Stop> {
        if queue.is_empty() || self.must_yield(is_urgent) {
            return Ok(());
        }
        let (mut tasks, mut round) = (Vec::new(), Round::default());
        let first = Vec::from_iter(queue.iter().take(OBJECTS_MAX).copied());
        for (task, steps) in first.iter().zip(self.needed(&first)?) {
            if round.open.len() < ITEMS_MAX {
                tasks.extend(
                    queue
                        .pop_front()
                        .filter(|_| !steps.is_empty())
                        .map(|_| *task),
                );
                round.open.extend(steps.into_iter().map(|it| (it.item, it)));
            }
        }
        if round.open.is_empty() {
            return Ok(());
        }
        if !is_planted(PlantedBug::RequestUnannounced) {
            self.announce(&tasks, &mut round).await?;
        }
        self.send_objects(&mut round, is_urgent).await?;
        self.send_members(&mut round, is_urgent).await?;
        let is_open = |task: &&Task| {
            round.again.contains(&task.id) || round.open.keys().any(|it| it.object == task.id)
        };
        tasks
            .iter()
            .rev()
            .filter(is_open)
            .for_each(|task| queue.push_front(*task));
        round
            .results
            .extend(round.open.into_iter().map(|(item, step)| (item, step.copy)));
        self.worker
            .report(
                round
                    .results
                    .into_iter()
                    .map(|(item, copy)| CopyChange { item, copy })
                    .collect(),
            )
            .await
    }

    /// The items of each task that have something to send.
    fn needed(&self, tasks: &[Task]) -> Result<Vec<Vec<Step>>, Stop> {
        let view = self.worker.view()?;
        let plans = view.plans(&Vec::from_iter(tasks.iter().map(|it| it.id)))?;
        let needed = plans.into_iter().zip(tasks).map(|(mut plan, task)| {
            let is_allowed = task.may_leave || !plan.is_outside;
            plan.steps.retain(|it| is_allowed && it.is_needed(view.now));
            plan.steps
        });
        Ok(needed.collect())
    }

    /// Stores the copies as unknown, and decides again. So a receipt that was read before has seen no older state than
    /// the one that is sent.
    async fn announce(&mut self, tasks: &[Task], round: &mut Round) -> Result<(), Stop> {
        let due = Some(self.worker.now());
        let unknown = |step: &Step| CopyChange {
            item: step.item,
            copy: Some(RemoteCopy {
                state: CopyState::Unknown,
                due,
                ..identified(step)
            }),
        };
        self.worker
            .report(round.open.values().map(unknown).collect())
            .await?;
        let mut wanted = BTreeMap::from_iter(
            self.needed(tasks)?
                .into_iter()
                .flatten()
                .map(|it| (it.item, it.wanted)),
        );
        for (item, mut step) in std::mem::take(&mut round.open) {
            match wanted.remove(&item) {
                Some(wanted) => {
                    step.wanted = wanted;
                    round.open.insert(item, step);
                }
                None => drop(round.results.insert(item, step.copy)),
            }
        }
        Ok(())
    }

    async fn send_objects(&mut self, round: &mut Round, is_urgent: bool) -> Result<(), Stop> {
        let mut steps = Vec::from_iter(
            round
                .open
                .values()
                .filter(|it| it.item.group.is_none())
                .cloned(),
        );
        steps.sort_by_key(|it| !it.revokes());
        for step in steps {
            if !self.may_send(is_urgent).await? {
                break;
            }
            let mut copy = identified(&step);
            let known = copy.id.clone();
            let sent = self.send_object(&step, &mut copy.id).await?;
            self.note(&sent);
            let is_new = sent.is_ok() && copy.id != known && !copy.id.is_empty();
            if is_new && copy.is_group {
                (self.has_new_group, self.worker.progress.is_comparing) = (true, true);
            } else if is_new && !known.is_empty() {
                // The memberships name the former id. The repetition finds them if this task ends first.
                copy.due = Some(self.repetition());
                round.again.push(step.item.object);
            }
            self.finish(round, &step, copy, sent);
        }
        Ok(())
    }

    /// Sends a user or a group. `id` is the receiver's id of it, as far as that is known.
    async fn send_object(
        &mut self,
        step: &Step,
        id: &mut String,
    ) -> Result<Result<(), Failure>, Stop> {
        let (object, wanted) = (step.item.object, &step.wanted);
        let is_group =
            matches!(wanted, Wanted::Group(_)) || step.copy.as_ref().is_some_and(|it| it.is_group);
        let kind = if is_group { Kind::Group } else { Kind::User };
        let is_repetition =
            step.is_confirmed() && step.copy.as_ref().is_some_and(|it| it.due.is_some());
        if *wanted == Wanted::Gone
            && !self.remote.deletes
            && (is_group || step.is_confirmed() && !is_repetition)
        {
            return Ok(Ok(()));
        }
        if !id.is_empty() && !is_repetition {
            match self.remote.write(kind, id, object, wanted).await {
                Err(failure) if failure.is(StatusCode::NOT_FOUND) => {}
                written => return Ok(written),
            }
        }
        let found = match self.remote.find(kind, object, wanted).await {
            Ok(found) => found,
            Err(failure) => return Ok(Err(failure)),
        };
        let is_claimed = match found
            .namesake
            .as_ref()
            .and_then(|it| it.external_id.parse().ok())
        {
            Some(other) => self.worker.view()?.copy(&other)?.is_some(),
            None => false,
        };
        let namesake = found.namesake.filter(|it| it.is_active && !is_claimed);
        let mut ids = found.own;
        match namesake.map(|it| it.id) {
            Some(other) if self.remote.adopts => ids.push(other),
            // A receipt must not confirm that the person is out.
            Some(other) if other != *id && matches!(wanted, Wanted::Inactive(_)) => {
                let why = "it has an active user of this name that it did not get from here; deactivate that one there, or set scim_adopts";
                return Ok(Err(Failure::of_object(why)));
            }
            Some(_) | None => {}
        }
        // Some receivers do not keep `externalId`.
        ids.extend((is_repetition && !id.is_empty() && !ids.contains(id)).then(|| id.clone()));
        ids.sort_by_key(|it| it != id);
        Ok(self.remote.converge(kind, &ids, object, wanted, id).await)
    }

    async fn send_members(&mut self, round: &mut Round, is_urgent: bool) -> Result<(), Stop> {
        let mut batches: BTreeMap<(bool, String), Vec<(Step, RemoteCopy)>> = BTreeMap::new();
        for mut step in Vec::from_iter(
            round
                .open
                .values()
                .filter(|it| it.item.group.is_some())
                .cloned(),
        ) {
            let own = Item::from(step.item.object);
            if round.open.contains_key(&own) {
                continue;
            }
            let user = round
                .results
                .get(&own)
                .cloned()
                .flatten()
                .unwrap_or_default();
            if let (Wanted::Member(_, id), false) = (&mut step.wanted, user.id.is_empty()) {
                id.clone_from(&user.id);
            }
            let mut copy = identified(&step);
            if copy.id.is_empty() {
                copy.id.clone_from(&user.id);
            }
            let is_added = step.wanted != Wanted::NoMember;
            if !copy.id.is_empty() && !copy.group.is_empty() {
                batches
                    .entry((is_added, copy.group.clone()))
                    .or_default()
                    .push((step, copy));
            } else if step.copy.is_none() {
                // The user's next attempt brings the membership along.
                round.open.remove(&step.item);
                round.results.insert(step.item, None);
            } else if user.error.is_empty() && !is_added {
                self.finish(round, &step, copy, Ok(()));
            } else {
                self.finish(
                    round,
                    &step,
                    copy,
                    Err(Failure::of_object(
                        "the receiver does not have the user yet",
                    )),
                );
            }
        }
        for ((is_added, group), members) in batches {
            let mut chunks = Vec::from_iter(members.chunks(MEMBERS_MAX));
            while let Some(chunk) = chunks.pop() {
                if !self.may_send(is_urgent).await? {
                    return Ok(());
                }
                let ids = Vec::from_iter(chunk.iter().map(|(_, copy)| copy.id.as_str()));
                let sent = self.remote.change_members(&group, is_added, &ids).await;
                self.note(&sent);
                if chunk.len() > 1 && sent.as_ref().is_err_and(|it| it.is_of_object) {
                    // One member may be the cause.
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

    async fn may_send(&mut self, is_urgent: bool) -> Result<bool, Stop> {
        if !is_urgent && !self.must_yield(false) {
            self.worker.yield_to_burst().await;
        }
        self.worker.service.deliveries().check_leader()?;
        Ok(!self.must_yield(is_urgent))
    }

    fn note(&mut self, sent: &Result<(), Failure>) {
        match sent {
            Err(failure) if !failure.is_of_object => self.worker.fail(failure),
            Ok(()) | Err(_) => self.worker.succeed(),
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
        let was_unknown = step
            .copy
            .as_ref()
            .is_some_and(|it| it.state == CopyState::Unknown);
        match sent {
            Ok(()) => {
                let repeats = was_unknown && !is_planted(PlantedBug::LateRequestStays);
                copy.due = if repeats {
                    Some(self.repetition())
                } else {
                    copy.due.filter(|it| *it > now)
                };
                (copy.state, copy.failures, copy.error) = (step.wanted.state(), 0, String::new());
            }
            Err(failure) => {
                if failure.is_of_object && copy.error != failure.text {
                    let (app, id, why) = (
                        &self.worker.app,
                        step.item.object.to_string(),
                        &failure.text,
                    );
                    warn!(
                        event = "object_refused",
                        app, id, why, "{app} refuses {id}: {why}"
                    );
                }
                copy.failures += 1;
                let longest = if failure.is_of_object {
                    LONGEST_REFUSAL_PAUSE
                } else {
                    LONGEST_PAUSE
                };
                copy.due = Some(after(now, backoff(FIRST_PAUSE, copy.failures, longest)));
                (copy.state, copy.error) = (CopyState::Unknown, failure.text);
            }
        }
        let is_over = copy.due.is_none() && matches!(step.wanted, Wanted::NoMember | Wanted::Gone);
        round.open.remove(&step.item);
        round.results.insert(step.item, (!is_over).then_some(copy));
    }

    fn repetition(&self) -> Time {
        after(self.worker.now(), self.repeat_after)
    }
}

/// The copy of a step, or a new one, with the ids that its request will name.
fn identified(step: &Step) -> RemoteCopy {
    let mut copy = step.copy.clone().unwrap_or_default();
    copy.is_group |= matches!(step.wanted, Wanted::Group(_));
    if let Wanted::Member(group, user) = &step.wanted {
        (copy.group, copy.id) = (group.clone(), user.clone());
    }
    copy
}

fn after(time: Time, pause: Duration) -> Time {
    time.after(u64::try_from(pause.as_millis()).unwrap_or(u64::MAX))
}
