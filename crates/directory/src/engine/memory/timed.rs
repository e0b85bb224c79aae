//! Membership expiry and provisioning state in the in-memory model.

use std::collections::{BTreeMap, BTreeSet};

use super::MemoryState;
use crate::{
    engine::deadline::DueTask,
    groups::{delegation::Notice, members::GroupMembership},
    model::{Revision, Time, id::ObjectId},
    provisioning::{Checklist, Item, ProvisioningTarget, RemoteCopy},
};

impl MemoryState {
    /// Sets or removes the expiry time of a membership, together with its deadline.
    pub(super) fn set_end(&mut self, membership: GroupMembership, end: Option<Time>) {
        let key = (membership.group, membership.member);
        let task = DueTask::EndMembership(membership);
        if let Some(before) = self.ends.remove(&key) {
            assert!(
                self.deadlines.remove(&task.at(before)),
                "every end has a deadline"
            );
        }
        if let Some(end) = end {
            self.ends.insert(key, end);
            self.deadlines.insert(task.at(end));
        }
    }

    /// The expiry times of memberships, by group and member.
    pub fn ends(&self) -> &BTreeMap<(ObjectId, ObjectId), Time> {
        &self.ends
    }

    /// All provisioning targets, in the order of their ids.
    pub fn provisioning_targets(&self) -> impl Iterator<Item = &ProvisioningTarget> {
        self.targets.values()
    }

    /// The queue of emails about delegated groups.
    pub fn group_notices(&self) -> &BTreeSet<Notice> {
        &self.group_notices
    }

    /// The offboarding checklists of all users.
    pub fn checklists(&self) -> &BTreeMap<ObjectId, Checklist> {
        &self.checklists
    }

    /// The known state of all items at SCIM targets, by the revision that added the target and by
    /// item.
    pub fn copies(&self) -> &BTreeMap<(Revision, Item), RemoteCopy> {
        &self.copies
    }
}
