//! The owners of a group, and the changes of its members that they may make.
//!
//! A *privileged* group is one whose members have a role or can get one. A group's *review period*
//! is the longest membership that an owner can grant.

use std::collections::{BTreeMap, BTreeSet};

use super::{Refusal, Review, refuse};
use crate::{
    engine::{
        command::{GroupMemberEdits, ObjectSelector, Principal},
        execute::{ExecutionError, OperationExecution, RuleResult, find, reject_violation},
        rejection::Rejection,
        view::{ObjectView, StateView},
    },
    groups::{members::all_groups_of, staged::CurrentGroupMembers},
    model::{
        Time,
        edit::AttributeEdit,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind, SchemaViolation, SearchKey},
        schema::{OWNED_BY, OWNED_BY_GROUP},
    },
    permissions::{Action, authorize, is_member_of_any, is_privileged},
};

/// Maximum number of groups that own one group, directly or through others.
const OWNING_GROUPS_MAX: usize = 1_000;

/// The source of a client's right to change the members of a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Authority {
    /// A role, which allows every change of them.
    Role,
    /// Ownership alone.
    Owner,
}

/// The duration of the memberships that an owner grants.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Term {
    /// The review period, if the group has one. Existing members keep their expiry.
    Default,
    /// The memberships expire this many ms after the command.
    Milliseconds(u64),
    /// The memberships never expire.
    Permanent,
}

/// Checks whether a client may change members of a group, and by what right. The outer error is a
/// failed read. The inner one denies the change, with the rejection from [`authorize`].
pub fn authority<O: ObjectView>(
    view: &O,
    now: Time,
    principal: &Principal,
    group: &DirectoryObject,
) -> Result<Result<Authority, Rejection>, O::Error> {
    let by_role = authorize(view, now, principal, Action::ChangeMembers(group))?;
    // `authorize` checks roles last. So `NotPermitted` means that the client's login and the scope
    // of its token are valid, and that only a role is missing.
    if matches!(by_role, Err(Rejection::NotPermitted { .. }))
        && let Some(account) = principal.account()
        && is_owner(view, &account, group)?
    {
        return Ok(Ok(Authority::Owner));
    }
    Ok(by_role.map(|()| Authority::Role))
}

/// Whether an account owns a group: it is listed in `owned_by`, or it is a member of a group in
/// `owned_by_group`. An account that an unauthenticated client created or claimed owns nothing.
pub fn is_owner<O: ObjectView>(
    view: &O,
    account: &ObjectId,
    group: &DirectoryObject,
) -> Result<bool, O::Error> {
    let is_listed = group.referenced_ids(OWNED_BY).any(|id| id == *account)
        || is_member_of_any(
            view,
            account,
            group.referenced_ids(OWNED_BY_GROUP).collect(),
        )?;
    Ok(is_listed && can_own(view, account)?)
}

/// Whether an account may act as an owner. With `access = "open"`, an unauthenticated client can
/// create an account, or claim one that has no password. Such an account (`is_vouched` is
/// `Some(false)`) does not count as an owner.
fn can_own<O: ObjectView>(view: &O, account: &ObjectId) -> Result<bool, O::Error> {
    Ok(view
        .object(account)?
        .is_some_and(|account| account.is_vouched != Some(false)))
}

/// The groups that an account owns.
pub fn owned_groups<O: ObjectView>(
    view: &O,
    account: &ObjectId,
) -> Result<BTreeSet<ObjectId>, O::Error> {
    let groups_referencing =
        |attribute, id: &ObjectId| view.indexed(&SearchKey::for_text(attribute, id));
    let mut owned: BTreeSet<_> = groups_referencing(OWNED_BY, account)?.into_iter().collect();
    for group in all_groups_of(account, |member| view.groups_of(member))? {
        owned.extend(groups_referencing(OWNED_BY_GROUP, &group)?);
    }
    if !owned.is_empty() && !can_own(view, account)? {
        owned.clear();
    }
    Ok(owned)
}

/// Those owners of a group who can log in. The list may be incomplete: the search through the
/// owning groups and their subgroups stops once it has `limit` candidates.
pub fn owners<V: StateView>(
    view: &V,
    now: Time,
    group: &DirectoryObject,
    limit: usize,
) -> Result<Vec<DirectoryObject>, V::Error> {
    let mut candidates: BTreeSet<_> = group.referenced_ids(OWNED_BY).collect();
    let mut pending: Vec<_> = group.referenced_ids(OWNED_BY_GROUP).collect();
    let mut visited = BTreeSet::new();
    while candidates.len() < limit
        && let Some(owning_group) = pending.pop()
    {
        if visited.insert(owning_group) {
            let remaining = limit - candidates.len();
            candidates.extend(view.members(&owning_group, ObjectKind::User, remaining)?);
            pending.extend(view.nested_groups(&owning_group)?);
        }
    }
    let mut owners = Vec::new();
    for id in candidates {
        // `view.members` also lists the accounts of a large group that was deleted. They are no
        // longer owners, so check each account.
        if is_owner(view, &id, group)? {
            owners.extend(view.object(&id)?.filter(|account| account.may_log_in(now)));
        }
    }
    Ok(owners)
}

/// Rejects edits after which a group owns itself, directly or through other groups. `group` already
/// has the edits. Deleted groups count, because they may be restored. A search that exceeds
/// [`OWNING_GROUPS_MAX`] gets the same error as a cycle.
pub(crate) fn check_cycle<O: ObjectView>(
    view: &O,
    group: &DirectoryObject,
    edits: &[AttributeEdit],
) -> Result<(), ExecutionError<O::Error>> {
    if edits.iter().all(|edit| edit.attribute != OWNED_BY_GROUP) {
        return Ok(());
    }
    let mut pending: Vec<_> = group.referenced_ids(OWNED_BY_GROUP).collect();
    let mut visited = BTreeSet::new();
    while let Some(id) = pending.pop() {
        if id == group.id || visited.len() > OWNING_GROUPS_MAX {
            return reject_violation(view.schema(), OWNED_BY_GROUP, SchemaViolation::OwnerCycle);
        }
        if !visited.insert(id) {
            continue;
        }
        let deleted = view.tombstone(&id)?.map(|tombstone| tombstone.object);
        if let Some(owning_group) = view.object(&id)?.or(deleted) {
            pending.extend(owning_group.referenced_ids(OWNED_BY_GROUP));
        }
    }
    Ok(())
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Whether the client may change members of this group only because it owns the group.
    pub(crate) fn acts_as_owner(&self, group: &DirectoryObject) -> Result<bool, V::Error> {
        let has_owners = group.has(OWNED_BY) || group.has(OWNED_BY_GROUP);
        Ok(has_owners
            && authority(self.view, self.stamp.time, self.principal, group)?
                == Ok(Authority::Owner))
    }

    /// Changes members on behalf of an owner. The group must not be privileged, no membership may
    /// outlast the review period, and owners can add neither new subgroups nor themselves. The
    /// caller must have checked that the client owns the group.
    pub(crate) fn change_as_owner(
        self,
        group: DirectoryObject,
        members: &GroupMemberEdits,
        term: Term,
        reason: &str,
    ) -> RuleResult<V> {
        if is_privileged(self.view, &group.id)? {
            return refuse(Refusal::Privileged);
        }
        let now = self.stamp.time;
        let latest_expiry = Review::for_group(&group).map(|review| now.after(review.period_ms));
        let expiry = match term {
            Term::Default => latest_expiry,
            Term::Milliseconds(ms) => Some(now.after(ms)),
            Term::Permanent => None,
        };
        let outlasts_review =
            latest_expiry.is_some_and(|latest| expiry.is_none_or(|expiry| expiry > latest));
        if outlasts_review {
            return refuse(Refusal::BeyondReview);
        }
        // Only the errors matter here: an owner may not name a group that is not a member.
        for selector in &members.remove {
            self.find_for_owner(&group, selector)?;
        }
        // The members that this change adds or renews, each with its new expiry.
        let mut expiries = BTreeMap::new();
        for selector in &members.add {
            let (member, is_member) = self.find_for_owner(&group, selector)?;
            // An existing member keeps its expiry, unless the owner has chosen a term.
            let keeps_expiry = is_member && matches!(term, Term::Default);
            if !keeps_expiry {
                expiries.insert(member, expiry);
            }
        }
        // Owners cannot add or renew themselves, either directly or through a group that they are
        // in.
        if let Some(owner) = self.principal.account() {
            let own_groups = all_groups_of(&owner, |member| self.view.groups_of(member))?;
            if expiries.contains_key(&owner)
                || own_groups.iter().any(|id| expiries.contains_key(id))
            {
                return refuse(Refusal::OwnMembership);
            }
        }
        self.change_timed(group, members, &expiries, reason)
    }

    /// The id of an object that an owner names, and whether it is a direct member. Unknown groups
    /// and groups that are not members get the same error, so that the owner cannot learn which
    /// groups exist.
    fn find_for_owner(
        &self,
        group: &DirectoryObject,
        selector: &ObjectSelector,
    ) -> Result<(ObjectId, bool), ExecutionError<V::Error>> {
        let is_group = selector.kind() == ObjectKind::Group;
        let member = match find(self.view, selector) {
            Err(ExecutionError::Rejected(_)) if is_group => return refuse(Refusal::OtherGroup),
            found => found?,
        };
        let membership = member.membership_in(group.id);
        let is_member = CurrentGroupMembers::read(self.view, &group.id)?.contains(&membership)?;
        if is_group && !is_member {
            return refuse(Refusal::OtherGroup);
        }
        Ok((member.id, is_member))
    }
}
