//! Staged changes: changes of more members of a group than one command may write.
//!
//! Several commands store the accounts to add and to remove as *staged members*, which have no
//! effect yet. One command commits them, together with the rest of the group's change. From then on
//! they override the stored memberships, so readers see the whole change at once. Further commands
//! *settle* them: they move them into the stored memberships, and record them in the history.
//!
//! Only accounts are staged. Groups are added and removed by the commit, because they have to be
//! checked for cycles.

use crate::{
    engine::{
        command::{GroupMemberEdits, HashChange, ObjectSelector, Operation, RequestFingerprint},
        event::StateChangeEvent,
        execute::{Execution, ExecutionError, OperationExecution, RuleResult, find, reject},
        level::FeatureLevel,
        rejection::Rejection,
        view::StateView,
    },
    groups::{
        members::{
            GroupMemberChanges, GroupMembership, MemberValidator, check_is_group,
            requested_memberships,
        },
        origins::{Origin, Origins},
        ruled_groups::check_rule,
        timed_members::EndChange,
    },
    history::change_record::{ChangeRecord, GroupMemberChange},
    model::{
        ChangeMetadata, Revision,
        edit::AttributeEdit,
        filter::MemberRule,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind},
        schema::MEMBER_RULE,
    },
    permissions::Action,
};

/// Maximum number of staged changes at one time. Every lookup of an account's groups reads them
/// all.
const STAGED_CHANGES_MAX: usize = 16;

/// Id of a staged change. A server generated it at random.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StagedChangeId(pub u64);

/// A change of one group's members that takes several commands.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StagedChange {
    /// Id of the staged change.
    pub id: StagedChangeId,
    /// Id of the group. Before the commit, the group need not exist.
    pub group: ObjectId,
    /// Time, author and client address of the last command that staged members or committed them.
    pub stamp: ChangeMetadata,
    /// Whether the staged members have an effect, or can still get one.
    pub phase: StagedChangePhase,
}

/// Progress of a staged change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StagedChangePhase {
    /// The change can get more members, and can be committed.
    Open {
        /// Number of commands that have staged members.
        steps: u32,
    },
    /// The staged members override the stored memberships. The group exists, and has no other
    /// committed change.
    Committed,
    /// The change will never be committed, and its members are being removed.
    Abandoned,
}

/// Position of a command in a staged change. A command is rejected unless all earlier steps are
/// still stored, so that a partial change is never committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StagedChangeStep {
    /// Id of the staged change.
    pub change: StagedChangeId,
    /// Id of the group whose members change.
    pub group: ObjectId,
    /// Number of commands that have staged members before this one.
    pub earlier_steps: u32,
}

/// The last part of a staged change, which makes all of it effective.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StagedChangeCommit {
    /// The staged change to commit.
    pub step: StagedChangeStep,
    /// Whether the commit creates the group. Otherwise it changes an existing one.
    pub creates_group: bool,
    /// Reject the commit unless the existing group has this version; `None` accepts any version.
    pub expected_version: Option<Revision>,
    /// Changes of the group's attributes.
    pub edits: Vec<AttributeEdit>,
    /// Members that were not staged, because they are groups.
    pub subgroups: GroupMemberEdits,
    /// Fingerprint of the whole change, if its request has an idempotency key. That of the commit
    /// alone would omit the staged members, and differ in each retry.
    pub fingerprint: Option<RequestFingerprint>,
}

impl StagedChangeCommit {
    /// The creation or change of the group, without the staged members.
    pub fn operation(&self) -> Operation {
        if self.creates_group {
            Operation::Create {
                id: self.step.group,
                kind: ObjectKind::Group,
                edits: self.edits.clone(),
                verifier: None,
                members: self.subgroups.add.clone(),
            }
        } else {
            Operation::Change {
                target: ObjectSelector::GroupId(self.step.group),
                expected_version: self.expected_version,
                edits: self.edits.clone(),
                verifier: HashChange::Keep,
                members: Some(self.subgroups.clone()),
            }
        }
    }
}

/// The result of taking one batch of members out of a staged change.
struct Batch {
    /// The events and, for a committed change, the entries for the history.
    members: GroupMemberChanges,
    /// Whether staged members are left.
    has_more: bool,
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Checks accounts that a group gets and loses, and stores those whose membership would change.
    pub(crate) fn stage_members(
        self,
        step: &StagedChangeStep,
        members: &GroupMemberEdits,
    ) -> RuleResult<V> {
        let view = self.view;
        let StagedChangeStep { change, group, .. } = *step;
        self.check_may_stage(group)?;
        // The first step opens the change, if there is room. A later one must continue it.
        let staged_changes = view.staged_changes()?;
        let is_new =
            step.earlier_steps == 0 && staged_changes.iter().all(|staged| staged.id != change);
        if !is_new {
            check_open(&staged_changes, step)?;
        } else if staged_changes.len() >= STAGED_CHANGES_MAX {
            return reject(Rejection::StagingFailed { group });
        }
        let mut events = vec![StateChangeEvent::StagedChangeStored(StagedChange {
            id: change,
            group,
            stamp: self.stamp.clone(),
            phase: StagedChangePhase::Open {
                steps: step.earlier_steps.saturating_add(1),
            },
        })];
        let current = CurrentGroupMembers::read(view, &group)?;
        let mut validator = MemberValidator::new(view, group);
        let rule = view
            .object(&group)?
            .and_then(|group| MemberRule::for_group(view.schema(), &group));
        for (membership, added) in
            requested_memberships(view, group, &members.add, &members.remove)?
        {
            let GroupMembership { kind, member, .. } = membership;
            if !kind.is_account() {
                return reject(Rejection::WrongKind {
                    id: member,
                    expected: ObjectKind::User,
                    actual: kind,
                });
            }
            if current.contains(&membership)? == added {
                // The membership is already as requested. Stage it only if it lacks the manual
                // origin. Either way, this step overrides an earlier one that staged the opposite.
                if added && add_manual_origin(view, membership)?.is_some() {
                    let member = membership.change(added);
                    events.push(StateChangeEvent::StagedMemberStored { change, member });
                } else if let Some(member) = view.staged_member(change, kind, &member)? {
                    events.push(StateChangeEvent::StagedMemberRemoved { change, member });
                }
                continue;
            }
            let gets_expiry = false;
            check_rule(view, rule.as_ref(), &membership, added, gets_expiry)?;
            if added {
                validator.check_member(&membership)?;
            }
            let member = membership.change(added);
            events.push(StateChangeEvent::StagedMemberStored { change, member });
        }
        Ok(self.without_record(events))
    }

    /// Checks that the client may change the members of a group or, if it does not exist yet, may
    /// create it.
    fn check_may_stage(&self, id: ObjectId) -> RuleResult<V, ()> {
        if let Some(group) = self.view.object(&id)? {
            self.check_permissions(Action::ChangeMembers(&group))?;
            return check_is_group(&group);
        }
        self.check_permissions(Action::Create(ObjectKind::Group, &[]))?;
        // A deleted group seems to have no members, so their removal would be lost if it is
        // restored.
        if self.view.tombstone(&id)?.is_some() {
            let object = ObjectSelector::GroupId(id);
            return reject(Rejection::NotFound { object });
        }
        Ok(())
    }

    /// Creates or changes a group, makes its staged members effective, and settles the first ones.
    pub(crate) fn commit_staged(self, commit: &StagedChangeCommit) -> RuleResult<V> {
        let view = self.view;
        let StagedChangeStep { change, group, .. } = commit.step;
        // Create or change the group as an ordinary operation, which also checks the client's
        // permissions. Nothing is stored if one of the checks below rejects the commit.
        let executed = OperationExecution {
            stamp: self.stamp.clone(),
            ..self
        }
        .execute(&commit.operation())?;
        check_open(&view.staged_changes()?, &commit.step)?;
        CurrentGroupMembers::read(view, &group)?.check_no_committed_change()?;
        let committed = StagedChange {
            id: change,
            group,
            stamp: self.stamp.clone(),
            phase: StagedChangePhase::Committed,
        };
        let batch = self.take_batch(&committed)?;
        // Readers already see the members that are still staged, so the group needs a new version
        // for them too.
        let needs_new_version = batch.has_more || !batch.members.changes.is_empty();
        self.with_settled(executed, batch.members, needs_new_version)
    }

    /// Processes the next members of a staged change. If it is committed, they move into the stored
    /// memberships. Otherwise they are discarded, and the change can no longer be committed.
    pub(crate) fn finish_staged(mut self, id: StagedChangeId) -> RuleResult<V> {
        let mut staged_changes = self.view.staged_changes()?.into_iter();
        let Some(mut change) = staged_changes.find(|staged| staged.id == id) else {
            return Ok(self.no_change());
        };
        if change.phase != StagedChangePhase::Committed {
            change.phase = StagedChangePhase::Abandoned;
            let discarded = self.take_batch(&change)?.members;
            return Ok(self.without_record(discarded.events));
        }
        let group = find(self.view, &ObjectSelector::GroupId(change.group))?;
        let settled = self.take_batch(&change)?.members;
        // The history names the client who asked for the change, not the server that settles it.
        self.stamp = ChangeMetadata {
            time: self.stamp.time,
            ..change.stamp
        };
        let needs_new_version = !settled.changes.is_empty();
        self.with_settled(Execution::unchanged(group), settled, needs_new_version)
    }

    /// Takes the next batch of members out of a staged change, and settles them if the change is
    /// committed. Its last event stores `change`, including a new phase, or removes the change if
    /// no member is left.
    fn take_batch(&self, change: &StagedChange) -> Result<Batch, V::Error> {
        let batch_size = self.retention.settled_members_max;
        let members = self.view.staged_members(change.id, batch_size + 1)?;
        let has_more = members.len() > batch_size;
        let mut removed = GroupMemberChanges::default();
        for member in members.into_iter().take(batch_size) {
            let has_effect = remove_staged_member(self.view, change, member, &mut removed.events)?;
            removed.changes.extend(has_effect.then_some(member));
            let expiry = self.view.membership_end(&change.group, &member.member)?;
            // A member that leaves also loses its expiry, which the history must show.
            if has_effect && !member.added && expiry.is_some() {
                removed.ends.push(EndChange {
                    member: member.member,
                    before: expiry,
                    after: None,
                });
            }
        }
        removed.events.push(if has_more {
            StateChangeEvent::StagedChangeStored(change.clone())
        } else {
            StateChangeEvent::StagedChangeRemoved { change: change.id }
        });
        Ok(Batch {
            members: removed,
            has_more,
        })
    }

    /// Adds settled members to the result of an operation on their group. With `needs_new_version`,
    /// the group gets a new version and a history record even if the operation itself changed
    /// nothing.
    fn with_settled(
        self,
        mut executed: Execution,
        settled: GroupMemberChanges,
        needs_new_version: bool,
    ) -> RuleResult<V> {
        if needs_new_version
            && executed.record.is_none()
            && let Some((_, before)) = &executed.object
        {
            let mut after = before.clone();
            after.set_version(self.revision, self.stamp);
            let record = ChangeRecord::between(Some(before), &after);
            let mut events = vec![StateChangeEvent::ObjectStored(after.clone())];
            // The operation made no history record, but may have events that change the origins of
            // subgroups. Older feature levels drop these events.
            if self.view.level()? >= FeatureLevel::COMMIT_KEEPS_ORIGINS {
                events.append(&mut executed.events);
            }
            executed = Execution::object(after, record, events);
        }
        if let Some(record) = executed.record_mut() {
            record.members.extend(settled.changes);
            record.ends.extend(settled.ends);
        }
        executed.events.extend(settled.events);
        Ok(executed)
    }
}

/// Rejects a step unless its change is open and has exactly the earlier steps.
fn check_open<E>(
    staged_changes: &[StagedChange],
    step: &StagedChangeStep,
) -> Result<(), ExecutionError<E>> {
    let open = StagedChangePhase::Open {
        steps: step.earlier_steps,
    };
    let is_open = |staged: &StagedChange| {
        staged.id == step.change && staged.group == step.group && staged.phase == open
    };
    if !staged_changes.iter().any(is_open) {
        return reject(Rejection::StagingFailed { group: step.group });
    }
    Ok(())
}

/// Adds the events that remove a staged member and, if its change is committed, settle it. Returns
/// whether a stored membership changes.
fn remove_staged_member<V: StateView>(
    view: &V,
    change: &StagedChange,
    member: GroupMemberChange,
    events: &mut Vec<StateChangeEvent>,
) -> Result<bool, V::Error> {
    events.push(StateChangeEvent::StagedMemberRemoved {
        change: change.id,
        member,
    });
    let membership = member.membership_in(change.group);
    if change.phase != StagedChangePhase::Committed {
        return Ok(false);
    }
    // A source may have added the member already, or another command may have added or removed it
    // between its staging and the commit.
    if view.is_member(&membership)? == member.added {
        if member.added {
            events.extend(add_manual_origin(view, membership)?);
        }
        return Ok(false);
    }
    if member.added {
        events.push(StateChangeEvent::MemberAdded(membership));
    } else {
        events.push(StateChangeEvent::MemberRemoved(membership));
        let end = view.membership_end(&change.group, &member.member)?;
        events.extend(end.map(|_| membership.clear_end()));
    }
    Ok(true)
}

/// The event that gives an existing membership the manual origin, as an ordinary request to add the
/// member does. `None` if its origins stay as they are.
fn add_manual_origin<V: StateView>(
    view: &V,
    membership: GroupMembership,
) -> Result<Option<StateChangeEvent>, V::Error> {
    if view.level()? < FeatureLevel::COMMIT_KEEPS_ORIGINS {
        return Ok(None);
    }
    let group = view.object(&membership.group)?;
    let has_rule = group.is_some_and(|group| group.has(MEMBER_RULE));
    let rule_applies = has_rule && membership.kind == ObjectKind::User;
    let is_member = true;
    let mut origins = Origins::read(view, membership, is_member)?;
    origins.request_addition(&Origin::Manual, rule_applies);
    Ok(origins.into_event())
}

/// Adds the events that must precede the deletion of an object: an account is removed from all
/// staged changes, and settled in the committed ones. Returns the groups that it has left without a
/// history record so far.
///
/// A group with a committed change cannot be deleted yet, because settling continues its history.
pub(crate) fn prepare_deletion<V: StateView>(
    view: &V,
    object: &DirectoryObject,
    events: &mut Vec<StateChangeEvent>,
) -> Result<Vec<ObjectId>, ExecutionError<V::Error>> {
    let mut groups_left = Vec::new();
    if !object.kind.is_account() {
        CurrentGroupMembers::read(view, &object.id)?.check_no_committed_change()?;
        return Ok(groups_left);
    }
    for change in view.staged_changes()? {
        if let Some(member) = view.staged_member(change.id, object.kind, &object.id)? {
            let has_effect = remove_staged_member(view, &change, member, events)?;
            groups_left.extend((has_effect && !member.added).then_some(change.group));
        }
    }
    Ok(groups_left)
}

/// Whether a committed change has added or removed this object, but is not yet in its history.
pub(crate) fn is_unsettled_member<V: StateView>(
    view: &V,
    object: &DirectoryObject,
) -> Result<bool, V::Error> {
    for change in view.staged_changes()? {
        if change.phase == StagedChangePhase::Committed
            && view
                .staged_member(change.id, object.kind, &object.id)?
                .is_some()
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The direct members of one group as readers see them: the stored memberships, overridden by a
/// committed change.
pub(crate) struct CurrentGroupMembers<'v, V> {
    view: &'v V,
    committed: Option<StagedChange>,
}

impl<'v, V: StateView> CurrentGroupMembers<'v, V> {
    pub(crate) fn read(view: &'v V, group: &ObjectId) -> Result<Self, V::Error> {
        let mut staged_changes = view.staged_changes()?.into_iter();
        let committed = staged_changes
            .find(|staged| staged.group == *group && staged.phase == StagedChangePhase::Committed);
        Ok(Self { view, committed })
    }

    pub(crate) fn contains(&self, membership: &GroupMembership) -> Result<bool, V::Error> {
        match self.committed_entry(membership)? {
            Some((_, member)) => Ok(member.added),
            None => self.view.is_member(membership),
        }
    }

    /// Whether settling will give this membership the manual origin.
    pub(crate) fn awaits_manual_origin(
        &self,
        membership: &GroupMembership,
    ) -> Result<bool, V::Error> {
        let entry = self.committed_entry(membership)?;
        let is_added = entry.is_some_and(|(_, member)| member.added);
        Ok(is_added && self.view.level()? >= FeatureLevel::COMMIT_KEEPS_ORIGINS)
    }

    /// Adds the events that settle one member, if it is staged. They must precede another change of
    /// its membership.
    pub(crate) fn settle(
        &self,
        membership: &GroupMembership,
        events: &mut Vec<StateChangeEvent>,
    ) -> Result<(), V::Error> {
        if let Some((change, member)) = self.committed_entry(membership)? {
            remove_staged_member(self.view, change, member, events)?;
        }
        Ok(())
    }

    /// The group's committed change and its entry for this member, if it has one.
    fn committed_entry(
        &self,
        membership: &GroupMembership,
    ) -> Result<Option<(&StagedChange, GroupMemberChange)>, V::Error> {
        let Some(change) = &self.committed else {
            return Ok(None);
        };
        let member = self
            .view
            .staged_member(change.id, membership.kind, &membership.member)?;
        Ok(member.map(|member| (change, member)))
    }

    /// Rejects the command while the members of a committed change are still being settled.
    fn check_no_committed_change(&self) -> Result<(), ExecutionError<V::Error>> {
        match &self.committed {
            Some(StagedChange { id, group, .. }) => reject(Rejection::MembersNotSettled {
                group: *group,
                change: *id,
            }),
            None => Ok(()),
        }
    }
}
