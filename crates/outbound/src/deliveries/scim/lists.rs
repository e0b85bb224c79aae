//! The daily reading of a receiver's users and groups, for what somebody has changed there.
//!
//! It only marks copies as different. The comparison that follows repairs them, behind its brake.

use std::collections::{BTreeMap, BTreeSet};

use http::StatusCode;
use quorid_directory::{
    ObjectId,
    delivery::{CopyChange, CopyState, Item, Plan, RemoteCopy, Wanted},
};

use super::{
    PAGE,
    remote::{Group, User},
    round::Sender,
};
use crate::deliveries::{failure::Failure, worker::Stop};

/// Number of consecutive failures after which the reading is given up.
const FAILURES_MAX: u32 = 3;
/// Maximum number of users that are read.
const USERS_MAX: u64 = 10_000_000;

/// A running reading.
#[derive(Default)]
pub(super) struct Lists {
    phase: Phase,
    failures: u32,
    /// Number of users so far, and the id of the first one on the last page.
    listed: (u64, String),
    /// The persons that the list of users has. `None` if the receiver has not shown all of it.
    seen: Option<BTreeSet<ObjectId>>,
    /// The receiver's id and the members of each group that it has shown whole.
    groups: BTreeMap<ObjectId, (String, BTreeSet<String>)>,
}

#[derive(Default)]
enum Phase {
    #[default]
    Users,
    /// The groups that are still to be read.
    Groups(Vec<ObjectId>),
    /// The copies after this object are checked against the lists.
    Copies(Option<ObjectId>),
}

impl Lists {
    /// Sends one request, or checks one page of copies. Returns whether the reading has ended.
    pub(super) async fn step(&mut self, sender: &mut Sender<'_>) -> Result<bool, Stop> {
        if sender.must_yield(false) {
            return Ok(false);
        }
        sender.worker.service.deliveries().check_leader()?;
        let different = match &self.phase {
            Phase::Users => self.read_users(sender).await?,
            Phase::Groups(left) => self.read_group(sender, left.clone()).await?,
            Phase::Copies(after) => {
                let (ids, plans) = {
                    let view = sender.worker.view()?;
                    let ids = view.objects(false, *after, PAGE)?;
                    let plans = view.plans(&ids)?;
                    (ids, plans)
                };
                if ids.is_empty() {
                    sender.worker.progress.read = Some(sender.worker.now());
                    return Ok(true);
                }
                self.phase = Phase::Copies(ids.last().copied());
                Ok(plans.iter().flat_map(|it| self.check(it)).collect())
            }
        };
        match different {
            Ok(copies) if copies.is_empty() => {}
            Ok(copies) => sender.worker.report(copies).await?,
            Err(failure) => {
                sender.worker.fail(&failure);
                self.failures += 1;
                return Ok(self.failures == FAILURES_MAX);
            }
        }
        self.failures = 0;
        Ok(false)
    }

    async fn read_users(
        &mut self,
        sender: &mut Sender<'_>,
    ) -> Result<Result<Vec<CopyChange>, Failure>, Stop> {
        let (users, total) = match sender.remote.users(self.listed.0 + 1).await {
            Ok(page) => page,
            // The receiver has no list without a filter.
            Err(failure) if failure.is_of_object => (Vec::new(), u64::MAX),
            Err(failure) => return Ok(Err(failure)),
        };
        sender.worker.succeed();
        let view = sender.worker.view()?;
        // A receiver that ignores `startIndex` repeats its first page.
        let first = users
            .first()
            .map(|it| it.id.clone())
            .filter(|it| *it != self.listed.1);
        let mut different = Vec::new();
        if let Some(first) = first.clone() {
            self.listed = (self.listed.0 + users.len() as u64, first);
            for user in &users {
                let Ok(id) = user.external_id.parse() else {
                    continue;
                };
                let plan = view.plans(&[id])?.pop().unwrap_or_default();
                if !plan.steps.is_empty() || view.is_person(&id)? {
                    different.extend(self.check_user(id, user, &plan));
                }
            }
        }
        if first.is_none() || self.listed.0 >= total.min(USERS_MAX) {
            self.seen = (self.listed.0 >= total).then(|| self.seen.take().unwrap_or_default());
            self.phase = Phase::Groups(view.groups()?);
        }
        Ok(Ok(different))
    }

    /// Takes over a user with a person's id, and finds changed attributes.
    fn check_user(&mut self, id: ObjectId, user: &User, plan: &Plan) -> Option<CopyChange> {
        let own = plan.steps.first().filter(|it| it.item.group.is_none());
        let Some((copy, wanted)) = own
            .and_then(|it| Some((it.copy.as_ref()?, &it.wanted)))
            .filter(|(it, _)| !it.id.is_empty())
        else {
            self.seen.get_or_insert_default().insert(id);
            let copy = own.and_then(|it| it.copy.clone()).unwrap_or_default();
            let is_open =
                own.is_some_and(|it| it.copy.is_some()) && copy.state == CopyState::Unknown;
            return (user.is_active && !is_open).then(|| {
                different(
                    id.into(),
                    RemoteCopy {
                        id: user.id.clone(),
                        ..copy
                    },
                )
            });
        };
        if copy.id != user.id || copy.is_group {
            return None;
        }
        self.seen.get_or_insert_default().insert(id);
        let differs = match (copy.state, wanted) {
            (CopyState::Active(_), Wanted::Person(person)) => user.differs_from(person),
            (CopyState::Inactive, _) => user.is_active,
            (CopyState::Active(_) | CopyState::Unknown, _) => false,
        };
        differs.then(|| different(id.into(), copy.clone()))
    }

    async fn read_group(
        &mut self,
        sender: &mut Sender<'_>,
        mut left: Vec<ObjectId>,
    ) -> Result<Result<Vec<CopyChange>, Failure>, Stop> {
        let Some(id) = left.pop() else {
            self.phase = Phase::Copies(None);
            return Ok(Ok(Vec::new()));
        };
        let own = sender
            .worker
            .view()?
            .plans(&[id])?
            .pop()
            .and_then(|mut it| it.steps.pop());
        let mut found = Vec::new();
        if let Some(step) = own.filter(|it| it.is_confirmed())
            && let Some(copy) = step.copy
        {
            let differs = match sender.remote.group(&copy.id).await {
                Ok(Group { name, members }) => {
                    self.groups.insert(id, (copy.id.clone(), members));
                    step.wanted != Wanted::Group(name)
                }
                Err(failure) if failure.is(StatusCode::NOT_FOUND) => true,
                Err(failure) if failure.is_of_object => false,
                Err(failure) => return Ok(Err(failure)),
            };
            found.extend(differs.then(|| different(step.item, copy)));
        }
        self.phase = Phase::Groups(left);
        Ok(Ok(found))
    }

    /// Finds a user that the receiver has lost, and memberships that it lacks or should not have.
    fn check(&self, plan: &Plan) -> Vec<CopyChange> {
        let own = plan.steps.first().filter(|it| it.item.group.is_none());
        let Some((item, user)) = own.and_then(|it| Some((it.item, it.copy.as_ref()?))) else {
            return Vec::new();
        };
        let mut found = Vec::new();
        if user.is_group || user.id.is_empty() {
            return found;
        }
        if matches!(user.state, CopyState::Active(_))
            && self
                .seen
                .as_ref()
                .is_some_and(|it| !it.contains(&item.object))
        {
            found.push(different(item, user.clone()));
        }
        for (group, (remote, members)) in &self.groups {
            let item = Item {
                group: Some(*group),
                ..item
            };
            let copy = plan
                .steps
                .iter()
                .find(|it| it.item == item)
                .and_then(|it| it.copy.clone());
            let state = copy.as_ref().map_or(CopyState::Inactive, |it| it.state);
            if state != CopyState::Unknown
                && members.contains(&user.id) == (state == CopyState::Inactive)
            {
                let (id, group) = (user.id.clone(), remote.clone());
                found.push(different(
                    item,
                    RemoteCopy {
                        id,
                        group,
                        ..copy.unwrap_or_default()
                    },
                ));
            }
        }
        found
    }
}

fn different(item: Item, copy: RemoteCopy) -> CopyChange {
    CopyChange {
        item,
        copy: Some(RemoteCopy {
            state: CopyState::DIFFERENT,
            ..copy
        }),
    }
}
