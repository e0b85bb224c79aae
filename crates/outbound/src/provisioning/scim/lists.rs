//! The daily scan of a target's users and groups, which finds changes made directly at the target.
//!
//! The scan repairs nothing. The next comparison does, subject to the deletion threshold.
//!
//! A *copy* is Quorid's stored record of a user, group or membership at the target. The scan marks
//! a copy as different if the target shows something else. It also notes *namesakes*: active
//! accounts at the target that have a local user's name or email address, but that Quorid does not
//! manage.

use std::collections::{BTreeMap, BTreeSet};

use quorid_directory::{
    DirectoryObject, ObjectId, Revision,
    provisioning::{
        CopyChange, CopyState, DesiredState, Feature, Item, Observation, Plan, RemoteCopy,
    },
};
use quorid_service::{Fault, provisioning::TargetView};
use tracing::warn;

use super::{
    PAGE, Priority,
    identity::Error,
    is_unknown,
    remote::Kind,
    resource::{Attribute, Resource},
    round::Sender,
    search::{Listing, Lookup},
};
use crate::provisioning::{failure::Blame, worker::Stop};

/// Number of consecutive failures after which the scan is abandoned.
const FAILURES_MAX: u32 = 3;

/// A scan in progress.
pub(super) struct Scan {
    phase: Phase,
    failures: u32,
    users: Listing,
    /// Maps the target's user ids to local users. Many targets do not return `externalId`.
    owners: BTreeMap<String, ObjectId>,
    /// Local users whose account is in the target's list.
    seen: BTreeSet<ObjectId>,
    /// Local users with a namesake in the target's list.
    namesakes: BTreeSet<ObjectId>,
    /// The groups that the target returned with their members, by their local ids.
    groups: BTreeMap<ObjectId, RemoteGroup>,
}

/// A group as the target has returned it. All ids are the target's.
struct RemoteGroup {
    id: String,
    members: BTreeSet<String>,
}

enum Phase {
    /// Reads which parts of SCIM the target supports.
    Features,
    /// Fills `owners` from the copies, starting after this object.
    Ids(Option<ObjectId>),
    /// Reads the target's list of users, page by page.
    Users,
    /// The groups that are still to be read.
    Groups(Vec<ObjectId>),
    /// The copies after this object are checked against the lists.
    Copies(Option<ObjectId>),
}

/// The copies to store after one step.
type Outcome = Result<Vec<CopyChange>, Error>;

impl Scan {
    pub(super) fn new() -> Self {
        Self {
            phase: Phase::Features,
            failures: 0,
            users: Listing::new(Kind::User),
            owners: BTreeMap::new(),
            seen: BTreeSet::new(),
            namesakes: BTreeSet::new(),
            groups: BTreeMap::new(),
        }
    }

    /// Sends one request, or checks one page of copies. Returns whether the scan has ended,
    /// because it is complete or has failed [`FAILURES_MAX`] times in a row.
    pub(super) async fn step(&mut self, sender: &mut Sender<'_>) -> Result<bool, Stop> {
        if sender.is_paused_or_preempted(Priority::Normal) {
            return Ok(false);
        }
        sender.worker.service.deliveries().check_leader()?;
        let result = match &self.phase {
            Phase::Features => self.read_features(sender).await,
            Phase::Ids(after) => self.collect_ids(&sender.worker.view()?, *after),
            Phase::Users => self.read_users(sender).await,
            Phase::Groups(remaining) => self.read_group(sender, remaining.clone()).await,
            Phase::Copies(after) => {
                let view = sender.worker.view()?;
                let ids = view.objects(/* includes_uncopied */ false, *after, PAGE)?;
                if ids.is_empty() {
                    sender.worker.progress.last_listing = Some(sender.worker.now());
                    self.report_namesakes(sender);
                    return Ok(true);
                }
                self.phase = Phase::Copies(ids.last().copied());
                Ok(self.check_copies(&view, &ids)?)
            }
        };
        let result = Error::split(result)?;
        sender.remote.save(&mut sender.worker.progress);
        match result {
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

    async fn read_features(&mut self, sender: &mut Sender<'_>) -> Outcome {
        let remote = &mut sender.remote;
        remote.read_configuration().await?;
        if remote.lacks.contains(Feature::Groups) && !remote.has_no_groups().await? {
            remote.lacks.remove(Feature::Groups);
        }
        self.phase = Phase::Ids(None);
        Ok(Vec::new())
    }

    fn collect_ids(&mut self, view: &TargetView, after: Option<ObjectId>) -> Outcome {
        let ids = view.objects(/* includes_uncopied */ false, after, PAGE)?;
        for id in &ids {
            if let Some(copy) = view.copy(id)?
                && !copy.is_group
                && !copy.id.is_empty()
            {
                self.owners.insert(copy.id, *id);
            }
        }
        self.phase = ids
            .last()
            .map_or(Phase::Users, |last| Phase::Ids(Some(*last)));
        Ok(Vec::new())
    }

    async fn read_users(&mut self, sender: &mut Sender<'_>) -> Outcome {
        let users = self.users.next(&mut sender.remote).await?;
        sender.worker.succeed();
        let view = sender.worker.view()?;
        // One local user may have several users on a page.
        let mut changed = BTreeMap::new();
        for user in &users {
            // Find the local user: the account's owner by stored id or `externalId`, or else the
            // user whose namesake it is.
            let external_id = user.get(Attribute::ExternalId).parse().ok();
            let owner = match self.owners.get(&user.id).copied().or(external_id) {
                Some(id) if view.copy(&id)?.is_some() || view.is_user(&id)? => Some(id),
                Some(_) | None => None,
            };
            let id = match owner {
                Some(id) => id,
                None => match namesake_of(&view, user)? {
                    Some(local_user) => local_user.id,
                    None => continue,
                },
            };
            // A change from earlier on this page is not stored yet, and takes precedence.
            let copy = changed.get(&id).cloned().or(view.copy(&id)?);
            let checked = if owner.is_some() {
                self.check_user(id, user, copy, &view.plans(&[id])?[0])
            } else {
                self.note_namesake(id, user, copy)
            };
            changed.extend(checked.map(|copy| (id, copy)));
        }
        if self.users.is_done {
            self.phase = Phase::Groups(view.groups()?);
        }
        let changes = changed
            .into_iter()
            .map(|(id, copy)| copy_change(id.into(), copy));
        Ok(changes.collect())
    }

    /// Compares the target's `user` with the copy and plan of its local user `id`. If they differ,
    /// returns the copy marked as different, with the target's id.
    fn check_user(
        &mut self,
        id: ObjectId,
        user: &Resource,
        copy: Option<RemoteCopy>,
        plan: &Plan,
    ) -> Option<RemoteCopy> {
        let is_unknown = is_unknown(copy.as_ref());
        let copy = copy.unwrap_or_default();
        if copy.is_group || (!copy.id.is_empty() && copy.id != user.id) {
            return None;
        }
        self.seen.insert(id);
        let differs = match (copy.state, plan.own_step().map(|step| &step.desired_state)) {
            // The account has the local user's id as `externalId`, but the copy does not know it.
            _ if copy.id.is_empty() => user.is_active() && !is_unknown,
            (CopyState::Active(_), Some(DesiredState::User(local_user))) => {
                user.differs_from(local_user, copy.unmanaged_bits)
            }
            (CopyState::Inactive, _) => user.is_active(),
            (CopyState::Active(_) | CopyState::Unknown, _) => false,
        };
        differs.then(|| {
            mark_different(RemoteCopy {
                id: user.id.clone(),
                ..copy
            })
        })
    }

    /// Records `user` as a namesake of the local user `id`. Returns the changed copy, or `None` if
    /// the copy knows this namesake.
    fn note_namesake(
        &mut self,
        id: ObjectId,
        user: &Resource,
        copy: Option<RemoteCopy>,
    ) -> Option<RemoteCopy> {
        let before = copy.unwrap_or_else(RemoteCopy::absent);
        // A copy has only one `namesake`. For the first one that this scan finds, only that field
        // counts; further ones may also be among `other_ids`.
        let is_first = self.namesakes.insert(id);
        let is_known =
            before.namesake == user.id || (!is_first && before.other_ids.contains(&user.id));
        if is_known {
            return None;
        }
        let mut copy = RemoteCopy {
            // Withdraws the confirmation that the user has no active account at the target.
            check_revision: Revision(0),
            ..before
        };
        copy.record(Observation::Names(&user.names()));
        copy.record(Observation::Active(&user.id));
        Some(copy)
    }

    fn report_namesakes(&self, sender: &Sender<'_>) {
        let app = &sender.worker.app;
        let count = self.namesakes.len();
        if count > 0 && !sender.worker.progress.is_synchronized {
            warn!(
                event = "existing_users_found",
                app,
                count,
                "{count} users already have an account in {app} that Quorid did not create"
            );
        }
    }

    /// Reads the last of the `remaining` groups and notes its members. Marks its copy as different
    /// if the target has lost or renamed the group.
    async fn read_group(
        &mut self,
        sender: &mut Sender<'_>,
        mut remaining: Vec<ObjectId>,
    ) -> Outcome {
        let Some(id) = remaining.pop() else {
            self.phase = Phase::Copies(None);
            return Ok(Vec::new());
        };
        let plan = sender.worker.view()?.plans(&[id])?.pop();
        let group_step = plan.and_then(|mut plan| plan.steps.pop());
        let mut changes = Vec::new();
        if let Some(step) = group_step.filter(|step| step.is_confirmed())
            && let Some(copy) = step.copy
        {
            let differs = match sender.remote.group(&copy.id).await {
                Ok(Lookup::Found(group)) => {
                    if !sender.remote.is_lacking(Feature::MemberList) {
                        let remote_group = RemoteGroup {
                            id: copy.id.clone(),
                            members: group.members(),
                        };
                        self.groups.insert(id, remote_group);
                    }
                    let name = Attribute::DisplayName;
                    copy.unmanaged_bits & name.bit() == 0
                        && step.desired_state != DesiredState::Group(group.get(name))
                }
                // The target has lost the group.
                Ok(Lookup::Absent) => true,
                Ok(Lookup::Unreadable) => false,
                // A failure that concerns only this group must not stop the scan.
                Err(failure) if failure.blame == Blame::Object => false,
                // Nor must an unclear one, if a probe shows that groups otherwise work.
                Err(failure)
                    if failure.blame == Blame::Unclear
                        && sender.remote.probe(Kind::Group).await.is_ok() =>
                {
                    false
                }
                Err(failure) => return Err(failure.into()),
            };
            if differs {
                changes.push(copy_change(step.item, mark_different(copy)));
            }
        }
        self.phase = Phase::Groups(remaining);
        Ok(changes)
    }

    /// Checks the copies of the users among `ids`, and their memberships, against what was read.
    fn check_copies(&self, view: &TargetView, ids: &[ObjectId]) -> Result<Vec<CopyChange>, Stop> {
        let mut changes = Vec::new();
        for (id, plan) in ids.iter().zip(view.plans(ids)?) {
            if let Some(copy) = view.copy(id)?.filter(|copy| !copy.is_group) {
                changes.extend(self.check_copy(*id, copy.clone()));
                changes.extend(self.check_memberships(*id, &copy, &plan));
            }
        }
        Ok(changes)
    }

    /// Finds a user that the target has lost, and a namesake that is no longer active.
    fn check_copy(&self, id: ObjectId, before: RemoteCopy) -> Option<CopyChange> {
        if !self.users.is_whole {
            return None;
        }
        let mut copy = before.clone();
        // An account that was created after `owners` was filled may be missing from the list.
        let was_known = self.owners.get(&copy.id) == Some(&id);
        if matches!(copy.state, CopyState::Active(_)) && was_known && !self.seen.contains(&id) {
            copy = mark_different(copy);
        }
        // If the copy has an error, its own retry rechecks the namesake.
        if !self.namesakes.contains(&id) && copy.error.is_empty() {
            copy.dismiss_namesake();
        }
        (copy != before).then(|| copy_change(id.into(), copy))
    }

    /// Finds the memberships that are missing at the target or should not be there.
    fn check_memberships(&self, id: ObjectId, user: &RemoteCopy, plan: &Plan) -> Vec<CopyChange> {
        if user.id.is_empty() {
            return Vec::new();
        }
        let mut changes = Vec::new();
        for (group, remote_group) in &self.groups {
            let item = Item {
                object: id,
                group: Some(*group),
            };
            let step = plan.steps.iter().find(|step| step.item == item);
            let copy = step.and_then(|step| step.copy.clone());
            let state = copy.as_ref().map_or(CopyState::Inactive, |copy| copy.state);
            let is_member = remote_group.members.contains(&user.id);
            // The copy, not the directory, says what to expect: only changes at the target count.
            let should_be_member = state != CopyState::Inactive;
            if state != CopyState::Unknown && is_member != should_be_member {
                let copy = RemoteCopy {
                    id: user.id.clone(),
                    group: remote_group.id.clone(),
                    ..copy.unwrap_or_default()
                };
                changes.push(copy_change(item, mark_different(copy)));
            }
        }
        changes
    }
}

/// The local user with the same name or email address as an active `user` of the target, unless
/// Quorid manages that account.
pub(super) fn namesake_of(
    view: &TargetView,
    user: &Resource,
) -> Result<Option<DirectoryObject>, Fault> {
    let mut local_users = Vec::new();
    for name in user.names() {
        local_users.extend(view.find_users(&name)?);
    }
    for local_user in &local_users {
        let is_managed = |copy: RemoteCopy| copy.id == user.id;
        if user.belongs_to(local_user.id) || view.copy(&local_user.id)?.is_some_and(is_managed) {
            return Ok(None);
        }
    }
    if !user.is_active() {
        return Ok(None);
    }
    Ok(local_users.into_iter().next())
}

fn mark_different(copy: RemoteCopy) -> RemoteCopy {
    RemoteCopy {
        state: CopyState::DIFFERENT,
        ..copy
    }
}

/// The change that stores `copy` for `item`.
pub(super) fn copy_change(item: Item, copy: RemoteCopy) -> CopyChange {
    CopyChange {
        item,
        copy: Some(copy),
    }
}
