//! Records of object changes: author, time, and the values before and after. They never contain a
//! password or its hash.
//!
//! To *purge* or *erase* a deleted object is to remove its personal data. Its records are then
//! *redacted*: they lose their names and values.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    authentication::token::TokenEffect,
    engine::event::ObjectChangeKind,
    groups::timed_members::EndChange,
    model::{
        ChangeAuthor, ChangeMetadata, ClientAddress, Revision,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind},
        schema::{
            AttributeNumber, GRANTS, MAY_JOIN, NEEDS_SECOND_FACTOR, OPENS_APP, OWNED_BY,
            OWNED_BY_GROUP, ROLE, SHARED_ROLE,
        },
        value::AttributeValue,
    },
};

/// The attributes of a group that control access.
const ACCESS_ATTRIBUTES: [AttributeNumber; 8] = [
    OPENS_APP,
    GRANTS,
    ROLE,
    SHARED_ROLE,
    NEEDS_SECOND_FACTOR,
    OWNED_BY,
    OWNED_BY_GROUP,
    MAY_JOIN,
];

/// Record of one change of an object, stored under the revision of the command that made the
/// change. Commands that changed nothing have no record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChangeRecord {
    /// Time, author and client address of the recorded change.
    pub stamp: ChangeMetadata,
    /// How the object changed: created, changed, deleted, restored or purged.
    pub change_kind: ObjectChangeKind,
    /// Id of the changed object.
    pub id: ObjectId,
    /// Whether the changed object is a user, a service or a group.
    pub kind: ObjectKind,
    /// Username or group name after the change; for a deletion, the name before it. Empty if the
    /// object was erased.
    pub name: String,
    /// Version of the object before the change. It is also the revision of the object's previous
    /// record, so these fields link the whole history of an object.
    pub previous: Option<Revision>,
    /// Attributes of the object whose values changed.
    pub attributes: BTreeMap<AttributeNumber, AttributeValuesChange>,
    /// Whether the change set, removed or kept the object's password.
    pub password: PasswordEffect,
    /// Value of [`DirectoryObject::is_vouched`] before the change.
    pub was_vouched: Option<bool>,
    /// Members that were added to the group or removed from it.
    pub members: Vec<GroupMemberChange>,
    /// Members of the group whose membership expiry was set, changed or removed.
    pub ends: Vec<EndChange>,
    /// The reason that the author gave for a membership, or the server's reason for a change that
    /// it made on its own. Usually it is empty.
    pub reason: String,
    /// Groups that this object left or joined: by its deletion, its restoration, or their rules.
    pub groups: Vec<ChangedGroup>,
    /// Services that got `open_to=groups`, because the changed group was assigned to them or
    /// unassigned from them.
    pub closed_apps: Vec<ClosedApp>,
    /// Tokens of the account that were created or revoked. Tokens that ended because the account
    /// was deleted are not included.
    pub tokens: Vec<TokenEffect>,
    /// For a deletion: time, author and client address of the object's creation and of its last
    /// change, so that the object can be reconstructed. Unrelated to the origins of memberships.
    pub origin: Option<Box<ObjectStamps>>,
    /// For the deletion of a group: its members, which reports still need after the group can no
    /// longer be restored. `None` for a large group, and below feature level 15.
    pub last_members: Option<Vec<GroupMemberChange>>,
    /// Revision of the earlier change that this change undid; `None` for a change that is not a
    /// revert.
    pub reverts: Option<Revision>,
}

/// Values of an attribute before and after a change.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AttributeValuesChange {
    /// Values of the attribute before the change; empty if the object did not have it.
    pub before: Vec<AttributeValue>,
    /// Values of the attribute after the change; empty if the object no longer has it.
    pub after: Vec<AttributeValue>,
}

/// Effect of a change on an account's password, as the history records it. The record contains
/// neither the password nor its hash.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PasswordEffect {
    /// The change did not affect the object's password.
    Kept,
    /// The change set or replaced the account's password.
    Set {
        /// Revision that set the previous password; `None` if the account had none.
        before: Option<Revision>,
    },
    /// The change removed the account's password.
    Removed {
        /// Revision that set the removed password.
        before: Revision,
    },
}

/// A member that was added to a group or removed from it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GroupMemberChange {
    /// Whether the member is a user, a service or a group.
    pub kind: ObjectKind,
    /// Id of the member that was added or removed.
    pub member: ObjectId,
    /// Whether the member was added to the group. Otherwise it was removed.
    pub added: bool,
}

/// A group whose members changed because one of them was deleted or restored, or started or stopped
/// matching its rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ChangedGroup {
    /// Id of the group whose members changed.
    pub group: ObjectId,
    /// Version of the group before it lost or regained the member. Such a change gives the group a
    /// new version.
    pub previous: Revision,
    /// Whether the group's rule has added the member.
    pub joined_by_rule: bool,
}

/// A service that a change of a group has *closed*: it got `open_to=groups`, which limits access to
/// the members of its assigned groups, and a new version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClosedApp {
    /// Id of the service.
    pub app: ObjectId,
    /// Its version before the change.
    pub previous: Revision,
    /// Its values of `open_to` before the change.
    pub before: Vec<AttributeValue>,
}

/// Creation and last change of an object that was deleted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectStamps {
    /// Time, author and client address of the object's creation.
    pub created: ChangeMetadata,
    /// Time, author and client address of the object's last change before its deletion.
    pub changed: ChangeMetadata,
}

impl ChangeRecord {
    /// Record of a change of an object, without names, values or other details.
    fn bare(
        stamp: ChangeMetadata,
        change_kind: ObjectChangeKind,
        object: &DirectoryObject,
    ) -> Self {
        Self {
            stamp,
            change_kind,
            id: object.id,
            kind: object.kind,
            name: String::new(),
            previous: None,
            attributes: BTreeMap::new(),
            password: PasswordEffect::Kept,
            was_vouched: None,
            members: Vec::new(),
            ends: Vec::new(),
            reason: String::new(),
            groups: Vec::new(),
            closed_apps: Vec::new(),
            tokens: Vec::new(),
            origin: None,
            last_members: None,
            reverts: None,
        }
    }

    /// Record of a change that turned the object `before` into `after`. `before` is `None` for a
    /// new object.
    pub(crate) fn between(before: Option<&DirectoryObject>, after: &DirectoryObject) -> Self {
        let password_before = before.and_then(|object| object.password_version);
        let change_kind = match before {
            Some(_) => ObjectChangeKind::Changed,
            None => ObjectChangeKind::Created,
        };
        Self {
            name: after.name().to_owned(),
            previous: before.map(|object| object.version),
            attributes: difference(before, Some(after)),
            password: password_effect(password_before, after.password_version),
            was_vouched: before.and_then(|object| object.is_vouched),
            ..Self::bare(after.changed.clone(), change_kind, after)
        }
    }

    /// Record of the deletion of an object.
    pub(crate) fn for_deletion(
        stamp: ChangeMetadata,
        object: &DirectoryObject,
        groups: Vec<ChangedGroup>,
    ) -> Self {
        Self {
            name: object.name().to_owned(),
            previous: Some(object.version),
            attributes: difference(Some(object), None),
            password: password_effect(object.password_version, None),
            groups,
            origin: Some(Box::new(ObjectStamps {
                created: object.created.clone(),
                changed: object.changed.clone(),
            })),
            was_vouched: object.is_vouched,
            ..Self::bare(stamp, ObjectChangeKind::Deleted, object)
        }
    }

    /// Record of the purge of a deleted object. It contains no names or values.
    pub(crate) fn for_purge(
        stamp: ChangeMetadata,
        object: &DirectoryObject,
        deletion: Revision,
    ) -> Self {
        Self {
            previous: Some(deletion),
            ..Self::bare(stamp, ObjectChangeKind::Purged, object)
        }
    }

    /// Version that the object with this id had before the recorded change; `None` if the change
    /// created the object or did not concern it.
    pub fn previous_version(&self, id: &ObjectId) -> Option<Revision> {
        if *id == self.id {
            return self.previous;
        }
        if let Some(change) = self.groups.iter().find(|change| change.group == *id) {
            return Some(change.previous);
        }
        self.closed_app(id).map(|closed| closed.previous)
    }

    /// The groups that the changed object joined (`true`) or left (`false`) because it was deleted
    /// or restored, or because of their rules.
    pub fn own_memberships(&self) -> impl Iterator<Item = (ObjectId, bool)> {
        let is_restored = self.change_kind == ObjectChangeKind::Restored;
        self.groups
            .iter()
            .map(move |change| (change.group, is_restored || change.joined_by_rule))
    }

    pub(crate) fn closed_app(&self, id: &ObjectId) -> Option<&ClosedApp> {
        self.closed_apps.iter().find(|closed| closed.app == *id)
    }

    /// Whether the recorded change gave the object with this id a new version. It also gives one to
    /// groups that lost or regained the object as a member, and to apps that it closed.
    pub fn changed(&self, id: &ObjectId) -> bool {
        *id == self.id || self.previous_version(id).is_some()
    }

    /// Objects whose history lists this change although it gave them no new version: members that
    /// were added or removed, and a deleted or purged object.
    pub fn mentions(&self) -> impl Iterator<Item = ObjectId> {
        let members = self.members.iter().map(|change| change.member);
        let is_removal = matches!(
            self.change_kind,
            ObjectChangeKind::Deleted | ObjectChangeKind::Purged
        );
        members
            .chain(self.members_with_new_end())
            .chain(is_removal.then_some(self.id))
    }

    /// Members that were neither added nor removed, but whose expiry changed.
    pub fn members_with_new_end(&self) -> BTreeSet<ObjectId> {
        let mut members: BTreeSet<_> = self.ends.iter().map(|end| end.member).collect();
        for change in &self.members {
            members.remove(&change.member);
        }
        members
    }

    /// Approximate size of the history record on disk, in bytes. All servers must compute the same
    /// number, because the size limit of the history depends on it.
    pub fn bytes(&self) -> u64 {
        // The constants are estimates. Changing one would change which records the history keeps.
        let value_bytes = |value: &AttributeValue| match value {
            AttributeValue::Text(text) => 4 + text.len(),
            AttributeValue::Number(_) => 8,
        };
        let attributes = self.attributes.values().flat_map(|change| {
            let values = change.before.iter().chain(&change.after);
            // Each attribute takes 8 bytes besides its values.
            values.map(value_bytes).chain([8])
        });
        let last_members = self.last_members.as_ref().map_or(0, Vec::len);
        let id_entries =
            self.members.len() * 2 + self.groups.len() + self.closed_apps.len() + last_members;
        let stamp_bytes = if self.origin.is_some() { 96 } else { 0 };
        let tokens = self
            .tokens
            .iter()
            .map(|token| 16 + token.label.as_str().len());
        let text_bytes = self.name.len() + self.reason.len();
        let list_bytes = 24 * id_entries + 40 * self.ends.len() + tokens.sum::<usize>();
        let bytes = 96 + text_bytes + attributes.sum::<usize>() + list_bytes + stamp_bytes;
        bytes as u64
    }

    /// A copy of the history record without names and values, for an object that was erased. Time
    /// and kind of the change remain. If the object itself was the author, its network address is
    /// removed too.
    ///
    /// With `keeps_permissions`, a group's record keeps what the group gave access to. That is not
    /// personal data, and reports about other objects need it.
    #[must_use]
    pub fn redacted(&self, keeps_permissions: bool) -> Self {
        let keeps_permissions = keeps_permissions && self.kind == ObjectKind::Group;
        let mut attributes = self.attributes.clone();
        attributes.retain(|number, _| keeps_permissions && ACCESS_ATTRIBUTES.contains(number));
        let mut stamp = self.stamp.clone();
        if stamp.actor == ChangeAuthor::Account(self.id) {
            stamp.client = ClientAddress::unknown();
        }
        Self {
            stamp,
            name: String::new(),
            attributes,
            tokens: Vec::new(),
            origin: if keeps_permissions {
                self.origin.clone()
            } else {
                None
            },
            reason: String::new(),
            ..self.clone()
        }
    }

    /// Whether names and values were removed from this history record.
    pub fn is_redacted(&self) -> bool {
        self.name.is_empty()
    }
}

/// What happened to a password, given the revisions that set the old and the new one. `None` means
/// no password.
fn password_effect(before: Option<Revision>, after: Option<Revision>) -> PasswordEffect {
    match (before, after) {
        (_, Some(_)) if before != after => PasswordEffect::Set { before },
        (Some(before), None) => PasswordEffect::Removed { before },
        (_, Some(_)) | (None, None) => PasswordEffect::Kept,
    }
}

/// The attributes whose values differ between two versions of an object.
fn difference(
    before: Option<&DirectoryObject>,
    after: Option<&DirectoryObject>,
) -> BTreeMap<AttributeNumber, AttributeValuesChange> {
    let mut changes: BTreeMap<AttributeNumber, AttributeValuesChange> = BTreeMap::new();
    for (number, values) in before.iter().flat_map(|object| &object.attributes) {
        if after.is_none_or(|object| object.values(*number) != values.as_slice()) {
            changes.entry(*number).or_default().before = values.clone();
        }
    }
    for (number, values) in after.iter().flat_map(|object| &object.attributes) {
        if before.is_none_or(|object| object.values(*number) != values.as_slice()) {
            changes.entry(*number).or_default().after = values.clone();
        }
    }
    changes
}
