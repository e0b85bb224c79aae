//! Group memberships: their rules and limits.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use crate::{
    engine::{
        command::ObjectSelector,
        event::StateChangeEvent,
        execute::{ExecutionError, OperationExecution, RuleResult, find, reject, reject_kind},
        level::FeatureLevel,
        rejection::Rejection,
        view::StateView,
    },
    groups::{
        origins::{Origin, Origins},
        ruled_groups::check_rule,
        staged::CurrentGroupMembers,
        suspended::suspended_memberships,
        timed_members::EndChange,
    },
    history::change_record::{ChangedGroup, GroupMemberChange},
    model::{
        ChangeMetadata, Revision, Time,
        filter::MemberRule,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind},
    },
};

/// The relation between a group and one of its members.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GroupMembership {
    /// Id of the group that has the member.
    pub group: ObjectId,
    /// Whether the member is a user, a service or a group.
    pub kind: ObjectKind,
    /// Id of the member: an account or another group.
    pub member: ObjectId,
}

impl GroupMembership {
    /// The history entry that says whether this member was added or removed.
    pub(crate) fn change(self, added: bool) -> GroupMemberChange {
        GroupMemberChange {
            kind: self.kind,
            member: self.member,
            added,
        }
    }

    /// The history entry that says that this member was removed.
    pub(crate) fn removal(self) -> GroupMemberChange {
        self.change(false)
    }

    /// The event that removes the stored expiry of this membership.
    pub(crate) fn clear_end(self) -> StateChangeEvent {
        StateChangeEvent::MembershipEndSet {
            membership: self,
            end: None,
        }
    }
}

impl GroupMemberChange {
    /// The membership of this member in a group.
    pub(crate) fn membership_in(self, group: ObjectId) -> GroupMembership {
        GroupMembership {
            group,
            kind: self.kind,
            member: self.member,
        }
    }
}

impl DirectoryObject {
    /// The membership of this object in a group, whether it exists or not.
    pub(crate) fn membership_in(&self, group: ObjectId) -> GroupMembership {
        GroupMembership {
            group,
            kind: self.kind,
            member: self.id,
        }
    }
}

/// A limit on a number or size in the directory, such as the number of tokens of one account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DirectoryLimit {
    /// Nesting depth of groups, from the outermost to the innermost one.
    GroupDepth,
    /// Number of groups that contain one object, directly or through other groups.
    GroupsOfOne,
    /// Highest POSIX number that can be assigned.
    Numbers,
    /// Number of memberships that the server reads to check the new members in one change.
    MembershipsLookedAt,
    /// Number of custom attributes, which admins add to the schema.
    SiteAttributes,
    /// Total size of the attributes of one object, in bytes.
    ObjectBytes,
    /// Number of former usernames that are reserved for one account.
    ReservedNames,
    /// Number of tokens of one account.
    Tokens,
    /// Number of password reset links that unauthenticated clients can have emailed to one account
    /// within 15 minutes.
    MailedLinks,
    /// Number of passkeys of one account.
    Passkeys,
    /// Number of groups that are direct members of a group that is deleted.
    SubgroupsOfDeleted,
    /// Number of groups that one request adds to a group and removes from it.
    SubgroupsChangedAtOnce,
    /// Number of groups with a rule.
    Rules,
    /// Number of sources of users.
    Sources,
}

impl DirectoryLimit {
    /// Highest number or size that this limit allows.
    pub const fn max(self) -> usize {
        match self {
            Self::GroupDepth => 8,
            Self::GroupsOfOne | Self::Rules => 1_000,
            Self::MembershipsLookedAt => 100_000,
            Self::Numbers => 4_294_967_294,
            Self::SiteAttributes => 256,
            Self::ObjectBytes => 65_536,
            Self::ReservedNames | Self::Passkeys => 16,
            Self::Tokens | Self::Sources => 64,
            Self::MailedLinks => 1,
            Self::SubgroupsOfDeleted => 2_000,
            Self::SubgroupsChangedAtOnce => 5_000,
        }
    }
}

impl fmt::Display for DirectoryLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let max = self.max();
        match self {
            Self::GroupDepth => write!(
                f,
                "groups would be nested more than {max} deep; add the member to an outer group instead"
            ),
            Self::GroupsOfOne => write!(
                f,
                "the member would be in more than {max} groups, including nested groups; remove it from some groups \
                 first"
            ),
            Self::Numbers => write!(
                f,
                "the directory has no POSIX numbers left to assign (the maximum is {max}); \
                 specify an unused number"
            ),
            Self::ObjectBytes => write!(
                f,
                "the attributes would exceed {max} bytes in total; shorten or clear some"
            ),
            Self::ReservedNames => write!(
                f,
                "the account would have more than {max} former usernames reserved for it; reuse one of them, or ask \
                 an admin to release some"
            ),
            Self::Tokens => write!(
                f,
                "the account would have more than {max} tokens; revoke unused ones"
            ),
            Self::Passkeys => write!(
                f,
                "the account would have more than {max} passkeys; remove unused ones"
            ),
            Self::SubgroupsOfDeleted => write!(
                f,
                "the group has more than {max} groups as members; remove some of those groups first"
            ),
            Self::SubgroupsChangedAtOnce => write!(
                f,
                "the request adds and removes more than {max} groups as members; change fewer of them at once"
            ),
            Self::Rules => write!(
                f,
                "more than {max} groups would have a rule; remove some rules first"
            ),
            Self::Sources => write!(
                f,
                "there would be more than {max} sources; remove one first"
            ),
            Self::MailedLinks => write!(
                f,
                "a password reset link was issued for this account less than 15 minutes ago; use that one, or try \
                 again later"
            ),
            Self::SiteAttributes => write!(
                f,
                "at most {max} custom attributes can be added; use an existing one"
            ),
            Self::MembershipsLookedAt => write!(
                f,
                "checking this change would mean reading more than {max} memberships; \
                 change fewer members at once"
            ),
        }
    }
}

/// The members of one group that a command adds and removes.
#[derive(Default)]
pub(crate) struct GroupMemberChanges {
    /// Changes of members to record in the history. Added members that the group already had are
    /// left out, and so are removed members that it did not have.
    pub(crate) changes: Vec<GroupMemberChange>,
    /// Changes of membership expiries to record in the history.
    pub(crate) ends: Vec<EndChange>,
    pub(crate) events: Vec<StateChangeEvent>,
}

/// Computes which members a group gets and loses. Adding an existing member or removing a missing
/// one changes nothing, unless `ends` has a different expiry for it (`None` for a permanent
/// membership).
///
/// A membership lasts while it has an [`Origin`], which says who added it. `writer` is the origin
/// of this change. A source of users, such as an HR file, removes only its own origin, so a member
/// that it removes may stay.
pub(crate) fn change_members<V: StateView>(
    view: &V,
    group: &DirectoryObject,
    add: &[ObjectSelector],
    remove: &[ObjectSelector],
    ends: &BTreeMap<ObjectId, Option<Time>>,
    writer: &Origin,
) -> Result<GroupMemberChanges, ExecutionError<V::Error>> {
    let mut changed = GroupMemberChanges::default();
    if add.is_empty() && remove.is_empty() {
        return Ok(changed);
    }
    check_is_group(group)?;
    let current = CurrentGroupMembers::read(view, &group.id)?;
    let mut validator = MemberValidator::new(view, group.id);
    let rule = MemberRule::for_group(view.schema(), group);
    for (membership, is_addition) in requested_memberships(view, group.id, add, remove)? {
        let member = membership.member;
        let was_member = current.contains(&membership)?;
        // The origins that remain decide whether the membership exists afterwards.
        let mut origins = Origins::read(view, membership, was_member)?;
        let rule_applies = rule.is_some() && membership.kind == ObjectKind::User;
        if current.awaits_manual_origin(&membership)? {
            origins.request_addition(&Origin::Manual, rule_applies);
        }
        if is_addition {
            origins.request_addition(writer, rule_applies);
        } else {
            origins.request_removal(writer, rule_applies);
        }
        let will_be_member = origins.is_member();
        let joins_or_leaves = was_member != will_be_member;
        let origins_event = origins.into_event();
        // If a large change has staged this member (see `staged.rs`), move it into the stored
        // memberships first, because origins belong to a stored membership.
        if joins_or_leaves || origins_event.is_some() {
            current.settle(&membership, &mut changed.events)?;
        }
        changed.events.extend(origins_event);
        // Then the expiry. Only a member has one, and it stays unless `ends` names the member.
        let stored_expiry = view.membership_end(&group.id, &member)?;
        let old_expiry = if was_member { stored_expiry } else { None };
        let requested_expiry = ends.get(&member).copied().unwrap_or(old_expiry);
        let new_expiry = if will_be_member {
            requested_expiry
        } else {
            None
        };
        if joins_or_leaves || old_expiry != new_expiry {
            check_rule(
                view,
                rule.as_ref(),
                &membership,
                will_be_member,
                new_expiry.is_some(),
            )?;
        }
        if old_expiry != new_expiry {
            changed.ends.push(EndChange {
                member,
                before: old_expiry,
                after: new_expiry,
            });
            changed.events.push(StateChangeEvent::MembershipEndSet {
                membership,
                end: new_expiry,
            });
        }
        // Finally the membership itself.
        if !joins_or_leaves {
            continue;
        }
        changed.changes.push(membership.change(will_be_member));
        let event = if will_be_member {
            validator.check_member(&membership)?;
            StateChangeEvent::MemberAdded(membership)
        } else {
            StateChangeEvent::MemberRemoved(membership)
        };
        changed.events.push(event);
    }
    Ok(changed)
}

pub(crate) fn check_is_group<E>(object: &DirectoryObject) -> Result<(), ExecutionError<E>> {
    if object.kind != ObjectKind::Group {
        return reject_kind(object, ObjectKind::Group);
    }
    Ok(())
}

/// The memberships that a command names, each with whether it should exist. A removal overrides an
/// addition.
pub(crate) fn requested_memberships<V: StateView>(
    view: &V,
    group: ObjectId,
    add: &[ObjectSelector],
    remove: &[ObjectSelector],
) -> Result<BTreeMap<GroupMembership, bool>, ExecutionError<V::Error>> {
    let mut requested = BTreeMap::new();
    for (selectors, added) in [(add, true), (remove, false)] {
        for selector in selectors {
            requested.insert(find(view, selector)?.membership_in(group), added);
        }
    }
    Ok(requested)
}

/// The memberships that end and the groups that change when an object is deleted.
#[derive(Default)]
pub(crate) struct EndedMemberships {
    /// The deleted object's memberships in groups and, if it is a group, the memberships of its own
    /// members.
    pub(crate) memberships: Vec<GroupMembership>,
    /// Events that store the groups which lose the deleted object as a member, with their new
    /// version.
    pub(crate) events: Vec<StateChangeEvent>,
    /// The groups that lose the deleted object as a member, for the history record.
    pub(crate) groups: Vec<ChangedGroup>,
}

/// Rejects the deletion of a group with more than `groups_max` groups as direct members. The
/// accounts of a large deleted group are *suspended*: they stay stored, but are hidden. That is not
/// possible for nested groups, because restoring them has to check for cycles.
pub(crate) fn check_nested_groups<V: StateView>(
    view: &V,
    deleted: &DirectoryObject,
    groups_max: usize,
) -> Result<(), ExecutionError<V::Error>> {
    if deleted.kind != ObjectKind::Group || view.level()? < FeatureLevel::BOUNDED_GROUP_DELETION {
        return Ok(());
    }
    let nested = view.members(&deleted.id, ObjectKind::Group, groups_max + 1)?;
    if nested.len() > groups_max {
        let limit = DirectoryLimit::SubgroupsOfDeleted;
        return reject(Rejection::LimitExceeded { limit });
    }
    Ok(())
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Determines which memberships end and which groups change when an object is deleted.
    ///
    /// `is_large_group` says that the object is a group whose accounts are too many to remove at
    /// once, so only its subgroups leave it (`suspended.rs`). `unrecorded_groups` are those from
    /// which a staged change has removed the object, without a history record so far (`staged.rs`).
    /// They get a new version too.
    pub(crate) fn memberships_of_deleted(
        &self,
        deleted: &DirectoryObject,
        is_large_group: bool,
        unrecorded_groups: Vec<ObjectId>,
    ) -> RuleResult<V, EndedMemberships> {
        let view = self.view;
        let mut ended = EndedMemberships::default();
        let parents = view.groups_of(&deleted.id)?;
        let in_parents = parents.iter().map(|&group| deleted.membership_in(group));
        ended.memberships.extend(in_parents);
        for group in parents.into_iter().chain(unrecorded_groups) {
            if let Some(group) = view.object(&group)? {
                let change = touch_group(group, self.revision, &self.stamp, &mut ended.events);
                ended.groups.push(change);
            }
        }
        // An account also leaves the large deleted groups that still store it. A group loses its
        // own members.
        ended.memberships.extend(if deleted.kind.is_account() {
            suspended_memberships(view, deleted)?
        } else if is_large_group {
            stored_memberships(view, deleted.id, ObjectKind::GROUPS, usize::MAX)?
        } else {
            stored_memberships(view, deleted.id, ObjectKind::ALL, usize::MAX)?
        });
        Ok(ended)
    }
}

/// Adds the event that gives a group a new version because it has gained or lost a member. Returns
/// the entry for the member's history record.
pub(crate) fn touch_group(
    mut group: DirectoryObject,
    revision: Revision,
    stamp: &ChangeMetadata,
    events: &mut Vec<StateChangeEvent>,
) -> ChangedGroup {
    let change = ChangedGroup {
        group: group.id,
        previous: group.version,
        joined_by_rule: false,
    };
    group.set_version(revision, stamp.clone());
    events.push(StateChangeEvent::ObjectStored(group));
    change
}

/// The first stored memberships of a group whose members are of these kinds, at most `limit`.
pub(crate) fn stored_memberships<V: StateView>(
    view: &V,
    group: ObjectId,
    kinds: &[ObjectKind],
    limit: usize,
) -> Result<Vec<GroupMembership>, V::Error> {
    let mut memberships = Vec::new();
    for &kind in kinds {
        let members = view.members(&group, kind, limit - memberships.len())?;
        memberships.extend(members.into_iter().map(|member| GroupMembership {
            group,
            kind,
            member,
        }));
    }
    Ok(memberships)
}

/// All groups that contain an object, directly or through other groups. Groups with a shorter path
/// to the object come first, and groups at the same distance are ordered by id.
pub fn all_groups_of<E>(
    member: &ObjectId,
    mut groups_of: impl FnMut(&ObjectId) -> Result<Vec<ObjectId>, E>,
) -> Result<Vec<ObjectId>, E> {
    let mut found = Vec::new();
    let mut visited = BTreeSet::new();
    let mut layer = vec![*member];
    while !layer.is_empty() {
        // Sorting a list of groups once is faster than inserting them into a sorted set.
        let mut parents = Vec::new();
        for member in &layer {
            parents.append(&mut groups_of(member)?);
        }
        parents.sort_unstable();
        parents.dedup();
        parents.retain(|group| visited.insert(*group));
        found.extend(&parents);
        layer = parents;
    }
    Ok(found)
}

/// All group memberships that one command adds.
#[derive(Default)]
pub(crate) struct AddedMemberships {
    /// The groups that each member is added to.
    groups_of: BTreeMap<ObjectId, Vec<ObjectId>>,
    /// The subgroups that each group gets.
    groups_within: BTreeMap<ObjectId, Vec<ObjectId>>,
    /// Cache of the groups that directly contain an object. The search for outer groups reaches an
    /// object on several paths.
    cache: RefCell<BTreeMap<ObjectId, Vec<ObjectId>>>,
}

impl AddedMemberships {
    pub(crate) fn add(&mut self, membership: &GroupMembership) {
        let group = membership.group;
        let member = membership.member;
        self.groups_of.entry(member).or_default().push(group);
        if membership.kind == ObjectKind::Group {
            self.groups_within.entry(group).or_default().push(member);
        }
    }

    /// The groups that directly contain an object, including those that the current command adds it
    /// to.
    fn direct_groups_of<V: StateView>(
        &self,
        view: &V,
        id: &ObjectId,
    ) -> Result<Vec<ObjectId>, V::Error> {
        if let Some(groups) = self.cache.borrow().get(id) {
            return Ok(groups.clone());
        }
        let mut groups = view.groups_of(id)?;
        groups.extend(self.groups_of.get(id).into_iter().flatten());
        self.cache.borrow_mut().insert(*id, groups.clone());
        Ok(groups)
    }

    fn groups_within(&self, group: &ObjectId) -> impl Iterator<Item = ObjectId> {
        self.groups_within.get(group).into_iter().flatten().copied()
    }
}

/// Checks the new members of one group: they must not create a cycle of groups or exceed a limit.
pub(crate) struct MemberValidator<'v, V> {
    view: &'v V,
    group: ObjectId,
    /// For the restore of a deleted object: all memberships that it regains, which the view does
    /// not have yet. `None` for any other change.
    regained: Option<&'v AddedMemberships>,
    /// Computed at the first check, and reused for the other members.
    ancestry: Option<Ancestry>,
    /// Counts against [`DirectoryLimit::MembershipsLookedAt`].
    memberships_read: usize,
    /// Cache of the direct groups of the groups that new members are in.
    parent_cache: BTreeMap<ObjectId, Vec<ObjectId>>,
}

/// The groups that a new member of a group ends up in.
struct Ancestry {
    /// The group itself, and all groups that contain it.
    groups: BTreeSet<ObjectId>,
    /// Number of groups on the longest path from the group outwards, including the group.
    depth: usize,
}

impl<'v, V: StateView> MemberValidator<'v, V> {
    pub(crate) fn new(view: &'v V, group: ObjectId) -> Self {
        Self {
            view,
            group,
            regained: None,
            ancestry: None,
            memberships_read: 0,
            parent_cache: BTreeMap::new(),
        }
    }

    /// Creates a check for memberships that a restored object regains. It reads any number of
    /// memberships, because all of the regained ones existed before.
    pub(crate) fn for_restore(
        view: &'v V,
        group: ObjectId,
        regained: &'v AddedMemberships,
    ) -> Self {
        Self {
            regained: Some(regained),
            ..Self::new(view, group)
        }
    }

    fn is_restore(&self) -> bool {
        self.regained.is_some()
    }

    pub(crate) fn check_member(
        &mut self,
        membership: &GroupMembership,
    ) -> Result<(), ExecutionError<V::Error>> {
        let group = self.group;
        let member = membership.member;
        // The ancestry is taken out because the reads below need `&mut self`. It is put back at the
        // end; after a rejection, the next check reads it again.
        let ancestry = match self.ancestry.take() {
            Some(ancestry) => ancestry,
            None => self.read_ancestry(group)?,
        };
        if membership.kind == ObjectKind::Group {
            if ancestry.groups.contains(&member) {
                return reject(Rejection::GroupCycle { group, member });
            }
            let depth = ancestry.depth + self.inner_depth(member)?;
            check_limit(DirectoryLimit::GroupDepth, depth)?;
        }
        let mut other_groups = self.current_groups(member)?;
        other_groups.retain(|group| !ancestry.groups.contains(group));
        let group_count = ancestry.groups.len() + other_groups.len();
        check_limit(DirectoryLimit::GroupsOfOne, group_count)?;
        self.ancestry = Some(ancestry);
        Ok(())
    }

    /// All groups that a new member is in already.
    fn current_groups(
        &mut self,
        member: ObjectId,
    ) -> Result<Vec<ObjectId>, ExecutionError<V::Error>> {
        if self.is_restore() || self.view.level()? < FeatureLevel::BOUNDED_WORK {
            // Only `self.groups_of` sees the regained memberships of a restore. It also counts the
            // reads, which older feature levels require here.
            return all_groups_of(&member, |id| self.groups_of(id));
        }
        // These reads are not counted, because `DirectoryLimit::GroupsOfOne` already bounds them.
        all_groups_of(&member, |id| {
            if let Some(groups) = self.parent_cache.get(id) {
                return Ok(groups.clone());
            }
            let groups = self.view.groups_of(id)?;
            // Cache only groups: each new member is looked up once, but their groups repeat.
            if *id != member {
                self.parent_cache.insert(*id, groups.clone());
            }
            Ok(groups)
        })
    }

    fn read_ancestry(&mut self, group: ObjectId) -> Result<Ancestry, ExecutionError<V::Error>> {
        let outer = all_groups_of(&group, |id| self.groups_of(id))?;
        Ok(Ancestry {
            groups: outer.into_iter().chain([group]).collect(),
            depth: nesting_depth(group, |id| self.groups_of(id))?,
        })
    }

    /// Nesting depth of the groups inside this group, including the group itself.
    fn inner_depth(&mut self, group: ObjectId) -> Result<usize, ExecutionError<V::Error>> {
        nesting_depth(group, |group| {
            let remaining = DirectoryLimit::MembershipsLookedAt
                .max()
                .saturating_sub(self.memberships_read);
            // Read one more than `remaining`, so that `count_reads` notices an excess. A restore
            // has no limit.
            let limit = match self.regained {
                Some(_) => usize::MAX,
                None => remaining + 1,
            };
            let mut subgroups = self.view.members(group, ObjectKind::Group, limit)?;
            if let Some(regained) = self.regained {
                subgroups.extend(regained.groups_within(group));
            }
            self.count_reads(subgroups.len())?;
            Ok(subgroups)
        })
    }

    /// The groups that directly contain an object. Unlike `view.groups_of`, it counts the reads or,
    /// for a restore, includes the regained memberships.
    fn groups_of(&mut self, id: &ObjectId) -> Result<Vec<ObjectId>, ExecutionError<V::Error>> {
        if let Some(regained) = self.regained {
            return Ok(regained.direct_groups_of(self.view, id)?);
        }
        let groups = self.view.groups_of(id)?;
        self.count_reads(groups.len())?;
        Ok(groups)
    }

    /// Rejects the change once it has read too many memberships. A restore has no limit.
    fn count_reads(&mut self, memberships: usize) -> Result<(), ExecutionError<V::Error>> {
        if self.is_restore() {
            return Ok(());
        }
        self.memberships_read += memberships;
        check_limit(DirectoryLimit::MembershipsLookedAt, self.memberships_read)
    }
}

pub(crate) fn check_limit<E>(limit: DirectoryLimit, count: usize) -> Result<(), ExecutionError<E>> {
    if count <= limit.max() {
        Ok(())
    } else {
        reject(Rejection::LimitExceeded { limit })
    }
}

/// Number of objects on the longest path that begins at `from` and follows `next`. The search stops
/// beyond the maximum nesting depth of groups.
fn nesting_depth<E>(
    from: ObjectId,
    mut next: impl FnMut(&ObjectId) -> Result<Vec<ObjectId>, ExecutionError<E>>,
) -> Result<usize, ExecutionError<E>> {
    let mut depth = 0;
    let mut layer = BTreeSet::from([from]);
    while !layer.is_empty() && depth <= DirectoryLimit::GroupDepth.max() {
        depth += 1;
        let mut next_layer = BTreeSet::new();
        for id in &layer {
            next_layer.extend(next(id)?);
        }
        layer = next_layer;
    }
    Ok(depth)
}
