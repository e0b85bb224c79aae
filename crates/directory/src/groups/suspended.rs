//! Suspended memberships: the accounts of a large group that was deleted.
//!
//! Removing all memberships of a large group in one command would take too much time and memory. So
//! its deletion only marks the group. Its memberships stay stored, and `groups_of` leaves them out.
//! Restoring the group removes the mark. Once the group can no longer be restored, each later
//! command removes a few of them.

use crate::{
    engine::{event::StateChangeEvent, level::FeatureLevel, view::StateView},
    groups::members::{GroupMembership, stored_memberships},
    model::object::{DirectoryObject, ObjectKind},
};

/// Maximum number of suspended memberships that one command removes besides its own work. It is
/// small, because hundreds of commands may share one transaction.
const REMOVED_MAX: usize = 16;

/// Whether the deletion of an object suspends memberships: it is a group with more than
/// `accounts_max` accounts as direct members.
pub(crate) fn is_large_group<V: StateView>(
    view: &V,
    object: &DirectoryObject,
    accounts_max: usize,
) -> Result<bool, V::Error> {
    if object.kind != ObjectKind::Group || view.level()? < FeatureLevel::SUSPENDED_MEMBERSHIPS {
        return Ok(false);
    }
    let limit = accounts_max.saturating_add(1);
    let accounts = stored_memberships(view, object.id, ObjectKind::ACCOUNTS, limit)?;
    Ok(accounts.len() > accounts_max)
}

/// The suspended memberships of an account.
pub(crate) fn suspended_memberships<V: StateView>(
    view: &V,
    account: &DirectoryObject,
) -> Result<Vec<GroupMembership>, V::Error> {
    let mut memberships = Vec::new();
    for group in view.suspended_groups()? {
        let membership = account.membership_in(group);
        if view.is_member(&membership)? {
            memberships.push(membership);
        }
    }
    Ok(memberships)
}

/// The events that give a restored object its membership in a group that is still deleted.
///
/// A small deleted group keeps its members as *former memberships*: rows beside its tombstone, from
/// which a restore adds them again. An account gets a suspended membership instead if the group is
/// marked, or already has `former_max` former memberships. Subgroups are never suspended.
pub(crate) fn rejoin_deleted_group<V: StateView>(
    view: &V,
    membership: GroupMembership,
    former_max: usize,
) -> Result<Vec<StateChangeEvent>, V::Error> {
    let group = membership.group;
    if membership.kind.is_account() && view.level()? >= FeatureLevel::SUSPENDED_MEMBERSHIPS {
        let added = StateChangeEvent::MemberAdded(membership);
        if view.suspended_groups()?.contains(&group) {
            return Ok(vec![added]);
        }
        if view.former_memberships(&group)?.len() >= former_max {
            let mark = StateChangeEvent::MembershipsSuspended { group };
            return Ok(vec![mark, added]);
        }
    }
    Ok(vec![StateChangeEvent::FormerMembershipStored {
        deleted_id: group,
        membership,
    }])
}

/// Adds events that remove some suspended memberships of a group that can no longer be restored,
/// and unmark the group once all are removed.
pub(crate) fn remove_unrestorable<V: StateView>(
    view: &V,
    events: &mut Vec<StateChangeEvent>,
) -> Result<(), V::Error> {
    for group in view.suspended_groups()? {
        // A group with a tombstone can still be restored.
        if view.tombstone(&group)?.is_some() {
            continue;
        }
        let memberships = stored_memberships(view, group, ObjectKind::ACCOUNTS, REMOVED_MAX)?;
        let is_last_batch = memberships.len() < REMOVED_MAX;
        for removal in memberships.into_iter().map(StateChangeEvent::MemberRemoved) {
            // The command itself removes the membership if it deletes the account.
            if !events.contains(&removal) {
                events.push(removal);
            }
        }
        if is_last_batch {
            events.push(StateChangeEvent::SuspensionEnded { group });
        }
        // One command works on one group only.
        break;
    }
    Ok(())
}
