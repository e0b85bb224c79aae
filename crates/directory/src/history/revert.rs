//! Reverts one earlier change of an object, unless a later change touched the same values. The
//! revert is a new change, and needs the permissions for the opposite of the earlier one.

use std::collections::BTreeMap;
use std::fmt;

use crate::{
    apps::access::{EVERYBODY, GROUPS},
    engine::{
        command::{GroupMemberEdits, ObjectSelector},
        event::ObjectChangeKind,
        execute::{Execution, ExecutionError, ObjectEdits, OperationExecution, RuleResult, reject},
        rejection::Rejection,
        view::StateView,
    },
    groups::staged::{CurrentGroupMembers, is_unsettled_member},
    history::{
        change_record::{ChangeRecord, GroupMemberChange, PasswordEffect},
        recorded::HistoryRecord,
        versions::{last_change_where, last_record_of_deleted},
    },
    model::{
        Revision,
        edit::{AttributeEdit, EditAction},
        object::DirectoryObject,
        schema::{AttributeLabel, DISABLED, DORMANCY_DEADLINE, HOLDS, OPEN_TO, SECOND_FACTORS},
        value::AttributeValue,
    },
    permissions::{Action, PasswordAction},
};

/// Reason why a change can never be reverted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Irreversible {
    /// The change concerned a password, and old passwords are not stored.
    Password,
    /// The change deleted an object that can no longer be restored.
    Deletion,
    /// The object that the change concerned was erased later.
    Erased,
    /// The change concerned the directory as a whole, such as its settings.
    Directory,
    /// The change created or revoked a token, and only digests of tokens are stored.
    Token,
    /// The server made the change at a deadline, or it changed the expiry of a membership, or the
    /// memberships that it removed would have expired by now.
    Timed,
}

/// Formats the reason so that it can follow the words "the change cannot be undone:".
impl fmt::Display for Irreversible {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Password => "it set or removed a password, and old passwords are not kept",
            Self::Deletion => "it deleted an object that can no longer be restored",
            Self::Erased => "the object that it changed has since been erased",
            Self::Token => {
                "it created or revoked a token or an MFA method; instead, revoke that token or \
                 method, or create a new one"
            }
            Self::Timed => "it has expired, or it changed the expiry of a membership; set the expiry manually instead",
            Self::Directory => "it changed the directory as a whole; change it back manually instead",
        })
    }
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Reverts the change with the revision `target`.
    pub(crate) fn revert(self, target: Revision) -> RuleResult<V> {
        let view = self.view;
        let record = match view.recorded(target)? {
            Some(HistoryRecord::Object(record)) => record,
            Some(HistoryRecord::Directory(_)) => {
                self.check_permissions(Action::Operate)?;
                return Err(irreversible(target, Irreversible::Directory));
            }
            None => {
                return reject(Rejection::NoChange { revision: target });
            }
        };
        // A deletion is reverted by a restore, as long as its tombstone exists.
        if record.change_kind == ObjectChangeKind::Deleted
            && let Some(tombstone) = view.tombstone(&record.id)?
            && tombstone.revision == target
        {
            self.check_permissions(Action::Restore(&tombstone.object))?;
            return Ok(mark_as_revert(target, self.restore(tombstone)?));
        }
        let Some(object) = view.object(&record.id)? else {
            // Without the right to read the history, a client must not learn what happened to a
            // deleted object.
            self.check_permissions(Action::ReadHistory(None))?;
            return Err(deleted_object_error(view, target, &record)?);
        };
        let execution = match record.change_kind {
            ObjectChangeKind::Created | ObjectChangeKind::Restored => {
                self.check_permissions(Action::Delete(&object))?;
                check_untouched(view, target, &object, &record)?;
                self.delete(object)?
            }
            ObjectChangeKind::Changed => self.revert_change(target, object, &record)?,
            ObjectChangeKind::Deleted => {
                self.check_permissions(Action::Delete(&object))?;
                // The object exists, so it has been restored since this deletion.
                let later = Some(object.version);
                return Err(changed_since(target, &record, None, later));
            }
            ObjectChangeKind::Purged => {
                return Err(irreversible(target, Irreversible::Erased));
            }
        };
        Ok(mark_as_revert(target, execution))
    }

    /// Reverts the edits of attributes and members in `record`, which has the revision `target`.
    fn revert_change(
        self,
        target: Revision,
        object: DirectoryObject,
        record: &ChangeRecord,
    ) -> RuleResult<V> {
        let view = self.view;
        let edits = inverse_edits(record);
        // A removed member is added back with its previous expiry, unless that has passed.
        let ends: BTreeMap<_, _> = record
            .ends
            .iter()
            .map(|end| (end.member, end.before))
            .collect();
        let now = self.stamp.time;
        let would_have_expired = |id| matches!(ends.get(&id), Some(Some(end)) if *end <= now);
        let mut members_to_revert = record.members.clone();
        members_to_revert.retain(|change| !would_have_expired(change.member));
        let changed_members = !record.members.is_empty();
        let changed_only_members = changed_members && edits.is_empty();
        // Attributes and members need different permissions, so each has its own checks.
        if !changed_only_members {
            self.check_permissions(Action::Change(&object, &edits, PasswordAction::Keep))?;
            if let Some(why) = record.irreversible_reason() {
                return Err(irreversible(target, why));
            }
            check_attributes(view, target, &object, record)?;
        }
        if changed_members {
            self.check_permissions(Action::ChangeMembers(&object))?;
            let nothing_to_revert = changed_only_members && members_to_revert.is_empty();
            // A new expiry of an existing member cannot be reverted either.
            if nothing_to_revert || !record.members_with_new_end().is_empty() {
                return Err(irreversible(target, Irreversible::Timed));
            }
            check_members(view, target, &object, record, &members_to_revert)?;
        }
        let members = changed_members.then(|| inverse_member_edits(&members_to_revert));
        let changes = ObjectEdits {
            members: members.as_ref(),
            ends: &ends,
            ..ObjectEdits::attributes(&edits)
        };
        self.change(object, &changes)
    }
}

fn mark_as_revert(target: Revision, mut execution: Execution) -> Execution {
    if let Some(record) = execution.record_mut() {
        record.reverts = Some(target);
    }
    execution
}

fn irreversible<E>(revision: Revision, why: Irreversible) -> ExecutionError<E> {
    ExecutionError::Rejected(Rejection::NotReversible { revision, why })
}

impl ChangeRecord {
    /// Whether this change can be undone, unless something has happened since that prevents it.
    pub fn may_be_reverted(&self) -> bool {
        match self.change_kind {
            ObjectChangeKind::Changed => self.irreversible_reason().is_none(),
            ObjectChangeKind::Created | ObjectChangeKind::Restored | ObjectChangeKind::Deleted => {
                !self.is_redacted()
            }
            ObjectChangeKind::Purged => false,
        }
    }

    fn irreversible_reason(&self) -> Option<Irreversible> {
        if self.is_redacted() {
            return Some(Irreversible::Erased);
        }
        if !self.tokens.is_empty() {
            return Some(Irreversible::Token);
        }
        // Changes of expiries have `ends`, and changes at a deadline have a `reason`. They can be
        // reverted only if they added or removed a member, or changed `disabled`.
        let is_timed = !self.ends.is_empty() || !self.reason.is_empty();
        let has_effect_to_undo =
            !self.members.is_empty() || self.attributes.contains_key(&DISABLED);
        if is_timed && !has_effect_to_undo {
            return Some(Irreversible::Timed);
        }
        (self.password != PasswordEffect::Kept).then_some(Irreversible::Password)
    }
}

/// Reason why a change of a deleted object cannot be reverted.
fn deleted_object_error<V: StateView>(
    view: &V,
    target: Revision,
    record: &ChangeRecord,
) -> Result<ExecutionError<V::Error>, V::Error> {
    let last_revision = last_record_of_deleted(view, &record.id)?;
    let last_revision = last_revision.map(|(revision, _)| revision);
    if record.is_redacted() {
        return Ok(irreversible(target, Irreversible::Erased));
    }
    if record.change_kind == ObjectChangeKind::Deleted
        && last_revision.is_none_or(|last_revision| last_revision == target)
    {
        return Ok(irreversible(target, Irreversible::Deletion));
    }
    Ok(changed_since(target, record, None, last_revision))
}

/// The rejection of a revert because the object of `record` was changed again, at `later` if that
/// is known. `attribute` is the one that was changed, if the conflict concerns one.
fn changed_since<E>(
    target: Revision,
    record: &ChangeRecord,
    attribute: Option<AttributeLabel>,
    later: Option<Revision>,
) -> ExecutionError<E> {
    ExecutionError::Rejected(Rejection::ChangedSince {
        revision: target,
        id: record.id,
        kind: record.kind,
        attribute,
        later,
    })
}

/// Reverting a creation deletes the object. This check allows it only if the object was neither
/// changed nor added to a group since its creation.
fn check_untouched<V: StateView>(
    view: &V,
    target: Revision,
    object: &DirectoryObject,
    record: &ChangeRecord,
) -> Result<(), ExecutionError<V::Error>> {
    let newest = if object.version == target {
        // Joining or leaving a group gives the object no new version, but its history mentions it.
        view.mentions(&object.id, None, 1)?.pop()
    } else {
        Some(object.version)
    };
    // A version or a mention after `target` means that the object was touched.
    let later = newest.filter(|newest| *newest > target);
    // A large change of a group's members takes effect before the history mentions each member.
    if later.is_some() || is_unsettled_member(view, object)? {
        return Err(changed_since(target, record, None, later));
    }
    Ok(())
}

/// Checks that the object's attributes still have the values that the change to revert gave them.
fn check_attributes<V: StateView>(
    view: &V,
    target: Revision,
    object: &DirectoryObject,
    record: &ChangeRecord,
) -> Result<(), ExecutionError<V::Error>> {
    // `holds` lists the reasons why an account is `disabled`, so the two form one value: reverting
    // either must not override a later change of the other.
    let changed = |number| record.attributes.contains_key(&number);
    let coupled_conflict = match (changed(DISABLED), changed(HOLDS)) {
        // The change concerned only `disabled`, but the account has holds now.
        (true, false) if object.has(HOLDS) => Some(&HOLDS),
        // The change concerned only `holds`, but the account is enabled now.
        (false, true) if !object.is_set(DISABLED) => Some(&DISABLED),
        _ => None,
    };
    let mut attributes = record.attributes.iter();
    let conflict = attributes.find(|(number, change)| change.after != object.values(**number));
    let Some(number) = conflict.map(|(number, _)| number).or(coupled_conflict) else {
        return Ok(());
    };
    // The revert is rejected. Search the history only to name the conflicting change in the error.
    let affects_attribute = |later: &ChangeRecord| later.attributes.contains_key(number);
    let later =
        last_change_where(view, target, object, affects_attribute)?.map(|(revision, _)| revision);
    let name = view.schema().name(*number);
    Err(changed_since(target, record, Some(name), later))
}

/// Checks that no later change touched the members of the group that the change to revert added or
/// removed, and that the removed ones still exist.
fn check_members<V: StateView>(
    view: &V,
    target: Revision,
    group: &DirectoryObject,
    record: &ChangeRecord,
    members: &[GroupMemberChange],
) -> Result<(), ExecutionError<V::Error>> {
    let current = CurrentGroupMembers::read(view, &group.id)?;
    for change in members {
        let membership = change.membership_in(group.id);
        let exists = view.object(&change.member)?.is_some();
        if exists && current.contains(&membership)? == change.added {
            continue;
        }
        // Name the conflicting change in the error: one of the group's members, or one of the
        // member itself, such as its deletion.
        let affects_member = |later: &ChangeRecord| {
            let mut members = later.members.iter();
            members.any(|member| member.member == change.member) || later.id == change.member
        };
        let later =
            last_change_where(view, target, group, affects_member)?.map(|(revision, _)| revision);
        return Err(changed_since(target, record, None, later));
    }
    Ok(())
}

/// The edits that give the attributes in `record` their earlier values.
fn inverse_edits(record: &ChangeRecord) -> Vec<AttributeEdit> {
    let everybody = [AttributeValue::Text(EVERYBODY.to_owned())];
    let mut edits = Vec::new();
    for (&attribute, change) in &record.attributes {
        let action = if !change.before.is_empty() {
            EditAction::Replace(change.before.clone())
        } else if attribute == OPEN_TO && change.after == everybody {
            // Do not clear `open_to`: if no group is assigned any more, an empty value also
            // admits everyone.
            EditAction::Replace(vec![AttributeValue::Text(GROUPS.to_owned())])
        } else {
            EditAction::Clear
        };
        edits.push(AttributeEdit { attribute, action });
    }
    // `irreversible_reason` rejects a change of MFA methods, with a clearer error than an edit of
    // this read-only attribute would get.
    edits.retain(|edit| edit.attribute != SECOND_FACTORS);
    // An inactive account that is enabled again gets a new warning, not its old deadline.
    if record.attributes.contains_key(&DISABLED) {
        edits.retain(|edit| edit.attribute != DORMANCY_DEADLINE);
    }
    edits
}

/// The members to add to a group and to remove from it in order to revert these changes.
fn inverse_member_edits(members: &[GroupMemberChange]) -> GroupMemberEdits {
    let mut edits = GroupMemberEdits::default();
    for change in members {
        let selector = ObjectSelector::from_id(change.kind, change.member);
        if change.added {
            edits.remove.push(selector);
        } else {
            edits.add.push(selector);
        }
    }
    edits
}
