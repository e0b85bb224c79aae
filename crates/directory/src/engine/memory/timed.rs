//! The ends of memberships and the deliveries in the model.

use std::collections::{BTreeMap, BTreeSet};

use super::MemoryState;
use crate::{
    engine::deadline::DueTask,
    groups::{delegation::Notice, members::GroupMembership},
    model::{Revision, Time, id::ObjectId},
    provisioning::{Checklist, Item, Receiver, RemoteCopy},
};

impl MemoryState {
    pub(super) fn set_end(&mut self, membership: GroupMembership, end: Option<Time>) {
        let (key, task) = (
            (membership.group, membership.member),
            DueTask::EndMembership(membership),
        );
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

    /// The ends of memberships, by group and member.
    pub fn ends(&self) -> &BTreeMap<(ObjectId, ObjectId), Time> {
        &self.ends
    }

    /// All receivers of deliveries, in the order of their ids.
    pub fn receivers(&self) -> impl Iterator<Item = &Receiver> {
        self.receivers.values()
    }

    /// The queue of mails about delegated groups.
    pub fn group_notices(&self) -> &BTreeSet<Notice> {
        &self.group_notices
    }

    /// The checklists of all users.
    pub fn checklists(&self) -> &BTreeMap<ObjectId, Checklist> {
        &self.checklists
    }

    /// All copies at SCIM receivers.
    pub fn copies(&self) -> &BTreeMap<(Revision, Item), RemoteCopy> {
        &self.copies
    }
}
