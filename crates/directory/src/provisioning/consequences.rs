//! Finds the users and groups that a change in the directory affects at an app's SCIM target.
//!
//! The deletion threshold makes mass deactivations and creations wait for an admin's approval.
//! Changes of a few users, and expired memberships, are *exempt* from it.
//!
//! A *copy* records what the target has of one user, group or membership. A *comparison* checks all
//! objects against their copies, not only those of recent changes.

use std::collections::BTreeSet;

use super::{Options, Scope};
use crate::{
    engine::{event::ObjectChangeKind, view::StateView},
    history::change_record::{ChangeRecord, GroupMemberChange},
    model::{
        id::ObjectId,
        object::ObjectKind,
        schema::{
            DISABLED, EXPIRES, MAIL, NEEDS_CONFIRMED_NAME, OPEN_TO, OPENS_APP, SAML_SCOPE, SUBJECT,
            VALID_FROM,
        },
        value::AttributeValue,
    },
};

/// Up to this many deactivations or creations never need an admin's approval.
const SMALL_CHANGE_MAX: usize = 10;

/// The work that one change causes for a target.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Consequences {
    /// Objects that may differ now.
    pub changed_objects: Vec<ObjectId>,
    /// Users who may have gained or lost access, and bypass the threshold, because they are few or
    /// their access has expired.
    pub exempt_users: Vec<ObjectId>,
    /// Nested groups whose membership has expired. The users in them, at any depth, bypass the
    /// threshold too.
    pub expired_groups: Vec<ObjectId>,
    /// Whether other objects may differ too, so that all must be compared with their copies.
    pub needs_comparison: bool,
    /// Whether the members of one of the app's groups have changed. That can change which users
    /// wait for an approval.
    pub changes_members: bool,
}

/// Whether this many deactivations or creations need an admin's approval: more than ten, and more
/// than a fifth of all accounts.
pub fn exceeds_threshold(count: u64, accounts: u64) -> bool {
    count > SMALL_CHANGE_MAX as u64 && count * 5 > accounts
}

/// Whether a change may have taken access away from a few users. Such a change is sent before
/// others.
pub fn is_urgent(record: &ChangeRecord) -> bool {
    let removed = record.members.iter().filter(|member| !member.added).count();
    let may_block_login = record.kind.is_account() && may_affect_login(record);
    // Memberships that the user lost by being deleted, or by the membership rule of a group.
    let has_left_group =
        record.kind == ObjectKind::User && record.own_memberships().any(|(_, joined)| !joined);
    // A membership rule is applied in steps. Each may be small while their total is large.
    let removes_few_members = (1..=SMALL_CHANGE_MAX).contains(&removed) && !record.is_rule_step();
    may_block_login
        || has_left_group
        || removes_few_members
        || expired_members(record).next().is_some()
}

/// Whether a change may have deleted an account, or decided whether it can log in.
pub(super) fn may_affect_login(record: &ChangeRecord) -> bool {
    match record.change_kind {
        ObjectChangeKind::Deleted => true,
        // A change to an account has a reason only if expiry, inactivity or a denial by an identity
        // provider caused it.
        ObjectChangeKind::Changed => {
            let attributes = [DISABLED, EXPIRES, VALID_FROM];
            !record.reason.is_empty()
                || attributes
                    .iter()
                    .any(|attribute| record.attributes.contains_key(attribute))
        }
        ObjectChangeKind::Created | ObjectChangeKind::Restored | ObjectChangeKind::Purged => false,
    }
}

/// The members that a change has removed because their membership had expired.
pub fn expired_members(record: &ChangeRecord) -> impl Iterator<Item = &GroupMemberChange> {
    // `ends` has the old and the new expiry of each membership whose expiry has changed. An expired
    // membership has no new one, and its old one is not in the future.
    let expired = record.ends.iter().filter(|expiry| {
        expiry.after.is_none() && expiry.before.is_some_and(|time| time <= record.stamp.time)
    });
    let expired: BTreeSet<_> = expired.map(|expiry| expiry.member).collect();
    let removed = record.members.iter().filter(|member| !member.added);
    removed.filter(move |member| expired.contains(&member.member))
}

impl<V: StateView> Scope<'_, V> {
    /// The groups that are assigned to the app, and those within them at any depth. `ended` are
    /// former memberships, as `(group, member)`, that are followed as if they still existed.
    pub fn groups_at_any_depth(
        &self,
        ended: &[(ObjectId, ObjectId)],
    ) -> Result<BTreeSet<ObjectId>, V::Error> {
        let mut groups = BTreeSet::new();
        let mut pending = self.assigned_groups.clone();
        while let Some(group) = pending.pop() {
            if groups.insert(group) {
                pending.extend(self.view.nested_groups(&group)?);
                let former = ended.iter().filter(|(outer, _)| *outer == group);
                pending.extend(former.map(|(_, member)| *member));
            }
        }
        Ok(groups)
    }

    /// The work that a change causes.
    ///
    /// `groups` are the [`groups_at_any_depth`](Self::groups_at_any_depth), including the groups
    /// whose membership has expired since the change. A group that has left in another way may be
    /// missing. That is safe: its removal causes a comparison, which covers the group's earlier
    /// changes.
    pub fn consequences(&self, groups: &BTreeSet<ObjectId>, record: &ChangeRecord) -> Consequences {
        let mut consequences = Consequences::default();
        // Whether the changed object has joined or left one of the app's groups by its deletion or
        // restore, or by a membership rule. Other changes of members are in the group's record.
        let joins_or_leaves = record
            .groups
            .iter()
            .any(|outer| groups.contains(&outer.group));
        match record.kind {
            ObjectKind::User => {
                let is_created_or_removed = record.change_kind != ObjectChangeKind::Changed;
                let email = record.attributes.get(&MAIL);
                let loses_email = email.is_some_and(|email| email.after.is_empty());
                // Each of these can give or take the access of this one user only. A restore counts
                // as a creation.
                if is_created_or_removed
                    || may_affect_login(record)
                    || joins_or_leaves
                    || loses_email
                {
                    consequences.exempt_users.push(record.id);
                } else {
                    consequences.changed_objects.push(record.id);
                }
            }
            ObjectKind::Service => {
                // A change to one of these options of the app itself can affect any of its users.
                let mut options = [SUBJECT, SAML_SCOPE, OPEN_TO, NEEDS_CONFIRMED_NAME]
                    .iter()
                    .chain(&Options::ATTRIBUTES);
                consequences.needs_comparison = record.id == self.app.id
                    && options.any(|option| record.attributes.contains_key(option));
            }
            ObjectKind::Group => {
                consequences.changed_objects.push(record.id);
                let app = AttributeValue::Text(self.app.id.to_string());
                let assigned_apps = record.attributes.get(&OPENS_APP);
                let changes_assignment = assigned_apps
                    .is_some_and(|apps| apps.before.contains(&app) != apps.after.contains(&app));
                // A redacted record has lost its values, so it may have changed the assignment too.
                consequences.needs_comparison =
                    record.is_redacted() || changes_assignment || joins_or_leaves;
                if groups.contains(&record.id) {
                    consequences.add_members(record);
                }
            }
        }
        consequences
    }
}

impl Consequences {
    /// Adds the work for the changed members of one of the app's groups.
    fn add_members(&mut self, record: &ChangeRecord) {
        let expired: BTreeSet<_> = expired_members(record)
            .map(|member| member.member)
            .collect();
        let mut added = Vec::new();
        let mut removed = Vec::new();
        for member in &record.members {
            let id = member.member;
            match member.kind {
                ObjectKind::User if expired.contains(&id) => self.exempt_users.push(id),
                ObjectKind::User if member.added => added.push(id),
                ObjectKind::User => removed.push(id),
                ObjectKind::Group if expired.contains(&id) => self.expired_groups.push(id),
                ObjectKind::Group => self.needs_comparison = true,
                ObjectKind::Service => {}
            }
        }
        self.changes_members = !record.members.is_empty();
        // A group with a membership rule gets its members in several steps. Never exempt those:
        // each may be small while their total is large.
        let exempt_max = if record.is_rule_step() {
            0
        } else {
            SMALL_CHANGE_MAX
        };
        // Many removals are left to a comparison, which applies the threshold.
        if removed.len() > exempt_max {
            self.needs_comparison = true;
        } else {
            self.exempt_users.extend(removed);
        }
        // Many additions are ordinary changes, which are not exempt from the threshold.
        if added.len() > exempt_max {
            self.changed_objects.extend(added);
        } else {
            self.exempt_users.extend(added);
        }
    }
}
