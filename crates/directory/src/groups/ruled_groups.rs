//! Groups whose users are determined by a [`MemberRule`]. The members are stored, so readers need
//! not evaluate rules.
//!
//! The command that changes a user also changes their memberships. A new rule is applied by a
//! [`RulePass`].
//!
//! **Invariant:** a rule adds a user to a privileged group only when an admin changes the user or
//! the rule. A group is *privileged* if its members have a role or can get one.
//!
//! The user's history record lists the groups joined and left. The user's attribute values select
//! the candidate rules, which are cached in parsed form (`rule_set.rs`).

use crate::{
    engine::{
        command::{Operation, Principal},
        deadline::DueTask,
        event::{ObjectChangeKind, StateChangeEvent},
        execute::{Execution, ExecutionError, OperationExecution, RuleResult, reject_violation},
        level::FeatureLevel,
        view::StateView,
    },
    groups::{
        members::{
            DirectoryLimit, GroupMembership, MemberValidator, all_groups_of, check_limit,
            touch_group,
        },
        origins::{Origin, Origins},
        staged::CurrentGroupMembers,
        timed_members::EndChange,
    },
    history::{change_record::ChangeRecord, recorded::HistoryRecord},
    model::{
        filter::MemberRule,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind, SchemaViolation},
        schema::{FOLLOWS_CLAIM, MAY_JOIN, MEMBER_RULE, REVIEW_PERIOD, TAKES_REQUESTS},
    },
    permissions::{Role, is_privileged, roles_in_use},
};

/// Reason in the records of a [`RulePass`]. Stored records depend on the text.
const REASON: &str = "the rule of the group";

/// A scan, over several commands, that applies the current rule of a group to all users.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RulePass {
    /// The group.
    pub group: ObjectId,
    /// The object after which the pass continues.
    pub after: ObjectId,
    /// What started the pass.
    pub kind: RulePassKind,
}

/// The cause of a [`RulePass`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RulePassKind {
    /// The rule was set by someone other than an admin, or has to be applied again. The pass adds
    /// nobody to a privileged group.
    Ordinary,
    /// An admin has set the rule, so the pass may add members to a privileged group.
    Promoting,
    /// The rule was undone, so the pass removes the members that only the rule has added.
    Withdrawing,
}

impl ChangeRecord {
    /// Whether this is one of possibly many steps that apply a rule.
    pub(crate) fn is_rule_step(&self) -> bool {
        self.stamp.is_by_server() && self.reason == REASON
    }
}

/// Adds the consequences of rules to an accepted operation, or rejects it. A changed user joins and
/// leaves groups at once; a group with a new rule gets a [`RulePass`].
pub(crate) fn follow_rules<V: StateView>(
    view: &V,
    principal: &Principal,
    operation: &Operation,
    mut executed: Execution,
) -> RuleResult<V> {
    if let Some((change_kind, object)) = &executed.object
        && let Some(HistoryRecord::Object(record)) = executed.record.as_deref_mut()
        && !matches!(
            change_kind,
            ObjectChangeKind::Deleted | ObjectChangeKind::Purged
        )
        && view.level()? >= FeatureLevel::LIFECYCLE
    {
        match object.kind {
            ObjectKind::User => {
                update_user_groups(view, principal, object, record, &mut executed.events)?
            }
            ObjectKind::Group => {
                let pass = pass_for_group(view, principal, operation, object, record)?;
                executed.events.extend(pass);
            }
            ObjectKind::Service => {}
        }
    }
    Ok(executed)
}

/// Checks the rule of a changed group, and returns the event that begins a pass if it needs one.
fn pass_for_group<V: StateView>(
    view: &V,
    principal: &Principal,
    operation: &Operation,
    group: &DirectoryObject,
    record: &ChangeRecord,
) -> RuleResult<V, Option<StateChangeEvent>> {
    let begin_pass = |kind| {
        let pass = RulePass {
            group: group.id,
            after: ObjectId::MIN,
            kind,
        };
        StateChangeEvent::DeadlineStored(DueTask::ApplyRule(pass).at(record.stamp.time))
    };
    let rule_change = record.attributes.get(&MEMBER_RULE);
    let Some(text) = group.texts(MEMBER_RULE).next() else {
        // The group has no rule. If this change reverted the setting of one, the members that only
        // the rule added are removed. If the rule was simply cleared, they stay.
        let is_undone = rule_change.is_some()
            && record.reverts.is_some()
            && view.level()? >= FeatureLevel::ORIGINS;
        return Ok(is_undone.then(|| begin_pass(RulePassKind::Withdrawing)));
    };
    // A rule excludes the other ways by which users join or leave a group on their own.
    let mut conflicting = [FOLLOWS_CLAIM, MAY_JOIN, REVIEW_PERIOD].into_iter();
    if conflicting.any(|attribute| group.has(attribute)) || group.is_set(TAKES_REQUESTS) {
        return reject_for_rule(view, SchemaViolation::RuleAndOtherSource);
    }
    // An unchanged rule needs no pass, except after the commit of a large change of members
    // (`staged.rs`): its members may have been checked before the group got its rule.
    if rule_change.is_none() && !matches!(operation, Operation::CommitStaged(_)) {
        return Ok(None);
    }
    if MemberRule::parse(view.schema(), text).is_err() {
        return reject_for_rule(view, SchemaViolation::InvalidRule);
    }
    let is_additional_rule = rule_change.is_some_and(|change| change.before.is_empty());
    if is_additional_rule {
        let existing_rules = view.indexed(&MemberRule::index_key())?.len();
        check_limit(DirectoryLimit::Rules, existing_rules + 1)?;
    }
    // A restore does not count as setting the rule: while the group was deleted, a user manager
    // could have edited a user to match it.
    let sets_rule = rule_change.is_some() && record.change_kind != ObjectChangeKind::Restored;
    let kind = if sets_rule && is_admin(view, principal)? {
        RulePassKind::Promoting
    } else {
        RulePassKind::Ordinary
    };
    Ok(Some(begin_pass(kind)))
}

/// Updates the rule-based memberships of a new, changed or restored user.
fn update_user_groups<V: StateView>(
    view: &V,
    principal: &Principal,
    user: &DirectoryObject,
    record: &mut ChangeRecord,
    events: &mut Vec<StateChangeEvent>,
) -> RuleResult<V, ()> {
    let schema = view.schema();
    // A new or restored user has no earlier version, and so has matched no rule before.
    let mut before = None;
    if record.change_kind == ObjectChangeKind::Changed {
        // Nothing changes unless the edit concerns an attribute that rules are allowed to test.
        let mut changed_attributes = record
            .attributes
            .keys()
            .filter_map(|number| schema.by_number(*number));
        if !changed_attributes.any(MemberRule::may_name) {
            return Ok(());
        }
        before = view.object(&user.id)?;
    }
    for (group_id, rule) in view.rules()?.candidates(before.iter().chain([user])) {
        let matches = rule.matches(&user.attributes);
        let matched_before = before
            .as_ref()
            .is_some_and(|before| rule.matches(&before.attributes));
        if matches == matched_before {
            continue;
        }
        let Some(group) = view.object(&group_id)? else {
            continue;
        };
        let membership = user.membership_in(group_id);
        if matches && !is_admin(view, principal)? && is_privileged(view, &group_id)? {
            return reject_for_rule(view, SchemaViolation::RulePromotes);
        }
        // An existing user may already be in or out of the group, as the rule requires. A new user
        // is in no group, so these reads are skipped.
        if record.change_kind != ObjectChangeKind::Created {
            let current = CurrentGroupMembers::read(view, &group_id)?;
            if matches == current.contains(&membership)? {
                continue;
            }
            // A staged change of this membership must be stored before the rule changes it.
            current.settle(&membership, events)?;
        }
        push_member_events(view, membership, matches, events)?;
        if !matches && view.membership_end(&group_id, &user.id)?.is_some() {
            events.push(membership.clear_end());
        }
        // The group gets a new version: this command's revision, which the user already has.
        let mut change = touch_group(group, user.version, &record.stamp, events);
        change.joined_by_rule = matches;
        record.groups.push(change);
    }
    check_group_count(view, record)
}

/// Rejects a change by which rules would put a user into too many groups.
fn check_group_count<V: StateView>(view: &V, record: &ChangeRecord) -> RuleResult<V, ()> {
    if !record.groups.iter().any(|change| change.joined_by_rule) {
        return Ok(());
    }
    let mut groups = Vec::new();
    if record.change_kind != ObjectChangeKind::Created {
        groups = all_groups_of(&record.id, |id| view.groups_of(id))?;
    }
    let rules = view.rules()?;
    for (group, _) in record.own_memberships().filter(|(_, joined)| *joined) {
        groups.push(group);
        groups.extend(rules.outer_groups(view, &group)?);
    }
    groups.sort_unstable();
    groups.dedup();
    check_limit(DirectoryLimit::GroupsOfOne, groups.len())
}

/// Rejects adding or removing a user in contradiction to the group's rule, and setting an expiry on
/// a rule-based membership.
pub(crate) fn check_rule<V: StateView>(
    view: &V,
    rule: Option<&MemberRule>,
    membership: &GroupMembership,
    is_added: bool,
    gets_expiry: bool,
) -> RuleResult<V, ()> {
    let (Some(rule), ObjectKind::User) = (rule, membership.kind) else {
        return Ok(());
    };
    let GroupMembership { group, member, .. } = membership;
    // A member whose expiry was set before the group got its rule can always be removed. Otherwise
    // the server's own removal at that expiry would be rejected, and block all later deadlines.
    if !is_added && view.membership_end(group, member)?.is_some() {
        return Ok(());
    }
    let matches = view
        .object(member)?
        .is_some_and(|user| rule.matches(&user.attributes));
    let contradicts_rule = matches != is_added;
    if gets_expiry || contradicts_rule {
        return reject_for_rule(view, SchemaViolation::AgainstRule);
    }
    Ok(())
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Applies a group's rule to the next batch of objects, and adds the result to `events`. It is
    /// never rejected: a user who would be in too many groups is skipped.
    pub(crate) fn apply_rule(
        self,
        pass: RulePass,
        mut events: Vec<StateChangeEvent>,
    ) -> RuleResult<V> {
        let view = self.view;
        let Some(before) = view.object(&pass.group)? else {
            return Ok(self.without_record(events));
        };
        let rule = MemberRule::for_group(view.schema(), &before);
        // A pass ends early if the rule was cleared, unless its job is to undo that rule.
        if rule.is_none() && pass.kind != RulePassKind::Withdrawing {
            return Ok(self.without_record(events));
        }
        let objects = self.next_rule_batch(pass, &mut events)?;
        let mut group = before.clone();
        group.set_version(self.revision, self.stamp.clone());
        let mut record = ChangeRecord {
            reason: REASON.to_owned(),
            ..ChangeRecord::between(Some(&before), &group)
        };
        // Only a rule that an admin has set may add members to a privileged group.
        let may_add = pass.kind == RulePassKind::Promoting || !is_privileged(view, &group.id)?;
        let current = CurrentGroupMembers::read(view, &group.id)?;
        let mut validator = MemberValidator::new(view, group.id);
        for user in objects
            .iter()
            .filter(|object| object.kind == ObjectKind::User)
        {
            let membership = user.membership_in(group.id);
            let is_member = current.contains(&membership)?;
            if rule.is_none() {
                // The rule was undone. A member that someone else has also added stays, and only
                // loses the rule as an origin.
                let mut origins = Origins::read(view, membership, is_member)?;
                origins.remove(&Origin::Rule);
                if origins.is_member() {
                    events.extend(origins.into_event());
                    continue;
                }
            }
            let should_be_member = rule
                .as_ref()
                .is_some_and(|rule| rule.matches(&user.attributes));
            if should_be_member && !may_add {
                continue;
            }
            // The rule alone decides how long a user is a member, so any expiry is removed.
            if is_member && let Some(end) = view.membership_end(&group.id, &user.id)? {
                record.ends.push(EndChange {
                    member: user.id,
                    before: Some(end),
                    after: None,
                });
                events.push(membership.clear_end());
            }
            if should_be_member == is_member {
                continue;
            }
            if should_be_member {
                match validator.check_member(&membership) {
                    Err(ExecutionError::Rejected(_)) => continue,
                    checked => checked?,
                }
            }
            current.settle(&membership, &mut events)?;
            push_member_events(view, membership, should_be_member, &mut events)?;
            record.members.push(membership.change(should_be_member));
        }
        if record.members.is_empty() && record.ends.is_empty() {
            return Ok(self.without_record(events));
        }
        events.push(StateChangeEvent::ObjectStored(group.clone()));
        Ok(Execution::object(group, record, events))
    }

    /// Reads the next objects of a pass, and adds the event that schedules the rest.
    fn next_rule_batch(
        &self,
        pass: RulePass,
        events: &mut Vec<StateChangeEvent>,
    ) -> Result<Vec<DirectoryObject>, V::Error> {
        let batch_size = self.retention.settled_members_max;
        let objects = self.view.objects_after(&pass.after, batch_size)?;
        // After a full batch, more objects may follow. A deadline that is due at once continues the
        // pass.
        if objects.len() == batch_size
            && let Some(last) = objects.last()
        {
            let rest = DueTask::ApplyRule(RulePass {
                after: last.id,
                ..pass
            });
            events.push(StateChangeEvent::DeadlineStored(rest.at(self.stamp.time)));
        }
        Ok(objects)
    }
}

fn is_admin<V: StateView>(view: &V, principal: &Principal) -> Result<bool, V::Error> {
    Ok(matches!(principal, Principal::Admin(_))
        || roles_in_use(view, principal)?.contains(&Role::Operator))
}

/// Adds the events by which a rule adds or removes a member.
fn push_member_events<V: StateView>(
    view: &V,
    membership: GroupMembership,
    is_added: bool,
    events: &mut Vec<StateChangeEvent>,
) -> Result<(), V::Error> {
    if is_added {
        let mut origins = Origins::read(view, membership, false)?;
        origins.add(&Origin::Rule);
        events.push(StateChangeEvent::MemberAdded(membership));
        events.extend(origins.into_event());
    } else {
        events.push(StateChangeEvent::MemberRemoved(membership));
    }
    Ok(())
}

fn reject_for_rule<T, V: StateView>(view: &V, violation: SchemaViolation) -> RuleResult<V, T> {
    reject_violation(view.schema(), MEMBER_RULE, violation)
}
