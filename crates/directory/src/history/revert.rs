//! Reverts one earlier change of an object, unless a later change touched the same values. The
//! revert is a new change, and needs the permissions for the opposite of the earlier one.

use std::collections::BTreeMap;
use std::fmt;

use crate::{
    apps::access::{EVERYBODY, GROUPS},
    engine::{
        command::{GroupMemberEdits, ObjectSelector},
        event::ObjectChangeKind,
        execute::{
            Execution, ExecutionError, OperationExecution, RequestedObjectChanges, RuleResult,
            change, reject,
        },
        rejection::Rejection,
        view::StateView,
    },
    groups::{
        members::GroupMembership,
        staged::{CurrentGroupMembers, is_unsettled_member},
    },
    history::{
        change_record::{ChangeRecord, GroupMemberChange, PasswordEffect},
        recorded::HistoryRecord,
        versions::last_change_where,
    },
    model::{
        Revision,
        edit::{AttributeEdit, EditAction},
        id::ObjectId,
        object::{DirectoryObject, ObjectKind},
        schema::{AttributeNumber, DISABLED, DORMANCY_DEADLINE, HOLDS, OPEN_TO, SECOND_FACTORS},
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
    /// The change was caused by time, or moved the end of a membership.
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
    /// Reverts the change with the revision `of`.
    pub(crate) fn revert(self, of: Revision) -> RuleResult<V> {
        let view = self.view;
        let record = match view.recorded(of)? {
            Some(HistoryRecord::Object(record)) => record,
            Some(HistoryRecord::Directory(_)) => {
                self.check_permissions(Action::Operate)?;
                return Err(irreversible(of, Irreversible::Directory));
            }
            None => {
                return reject(Rejection::NoChange { revision: of });
            }
        };
        if record.done == ObjectChangeKind::Deleted
            && let Some(tombstone) = view.tombstone(&record.id)?
            && tombstone.revision == of
        {
            self.check_permissions(Action::Restore(&tombstone.object))?;
            return Ok(reverting(of, self.restore(tombstone)?));
        }
        let Some(object) = view.object(&record.id)? else {
            // Without the right to read the history, a client must not learn what happened to a
            // deleted object.
            self.check_permissions(Action::ReadHistory(None))?;
            return Err(irreversible_or_gone(view, of, &record)?);
        };
        let executed = match record.done {
            ObjectChangeKind::Created | ObjectChangeKind::Restored => {
                self.check_permissions(Action::Delete(&object))?;
                check_untouched(view, of, &object)?;
                self.delete(object)?
            }
            ObjectChangeKind::Changed => {
                let mut edits = edits_back(&record);
                // A change of second factors is refused below, with a better reason than its
                // read-only attribute.
                edits.retain(|edit| edit.attribute != SECOND_FACTORS);
                // An inactive account that is enabled again gets a new warning.
                if record.attributes.contains_key(&DISABLED) {
                    edits.retain(|edit| edit.attribute != DORMANCY_DEADLINE);
                }
                // A removed member returns with the end that it had, unless that has passed.
                let ends: BTreeMap<_, _> = record
                    .ends
                    .iter()
                    .map(|end| (end.member, end.before))
                    .collect();
                let is_over = |id| {
                    ends.get(&id)
                        .copied()
                        .flatten()
                        .is_some_and(|end| end <= self.stamp.time)
                };
                let mut undone = record.members.clone();
                undone.retain(|change| !is_over(change.member));
                let members = (!record.members.is_empty()).then(|| opposite(&undone));
                if members.is_none() || !edits.is_empty() {
                    self.check_permissions(Action::Change(&object, &edits, PasswordAction::Keep))?;
                    check_reversible(of, &record)?;
                    check_attributes(view, of, &object, &record)?;
                }
                if members.is_some() {
                    self.check_permissions(Action::ChangeMembers(&object))?;
                    if undone.is_empty() && edits.is_empty() || !record.with_other_end().is_empty()
                    {
                        return Err(irreversible(of, Irreversible::Timed));
                    }
                    check_members(view, of, &object, &undone)?;
                }
                let changes = RequestedObjectChanges {
                    password_by: None,
                    members: members.as_ref(),
                    ends: &ends,
                    ..RequestedObjectChanges::of_attributes(&edits)
                };
                change(view, self.revision, self.stamp, object, &changes)?
            }
            ObjectChangeKind::Deleted => {
                self.check_permissions(Action::Delete(&object))?;
                let later = Some(object.version);
                return Err(since(of, object.id, object.kind, None, later));
            }
            ObjectChangeKind::Purged => {
                return Err(irreversible(of, Irreversible::Erased));
            }
        };
        Ok(reverting(of, executed))
    }
}

fn reverting(of: Revision, mut executed: Execution) -> Execution {
    if let Some(HistoryRecord::Object(record)) = executed.record.as_deref_mut() {
        record.reverts = Some(of);
    }
    executed
}

fn irreversible<E>(revision: Revision, why: Irreversible) -> ExecutionError<E> {
    ExecutionError::Rejected(Rejection::NotReversible { revision, why })
}

fn check_reversible<E>(of: Revision, record: &ChangeRecord) -> Result<(), ExecutionError<E>> {
    record
        .irreversible_reason()
        .map_or(Ok(()), |why| Err(irreversible(of, why)))
}

impl ChangeRecord {
    /// Whether this change can be undone, unless something has happened since that prevents it.
    pub fn may_be_reverted(&self) -> bool {
        match self.done {
            ObjectChangeKind::Changed => self.irreversible_reason().is_none(),
            ObjectChangeKind::Created | ObjectChangeKind::Restored | ObjectChangeKind::Deleted => {
                !self.is_redacted()
            }
            ObjectChangeKind::Purged => false,
        }
    }

    fn irreversible_reason(&self) -> Option<Irreversible> {
        match self.password {
            _ if self.is_redacted() => Some(Irreversible::Erased),
            _ if !self.tokens.is_empty() => Some(Irreversible::Token),
            _ if self.members.is_empty()
                && !self.attributes.contains_key(&DISABLED)
                && !(self.ends.is_empty() && self.reason.is_empty()) =>
            {
                Some(Irreversible::Timed)
            }
            PasswordEffect::Set { .. } | PasswordEffect::Removed { .. } => {
                Some(Irreversible::Password)
            }
            PasswordEffect::Kept => None,
        }
    }
}

/// Reason why a change of a deleted object cannot be reverted.
fn irreversible_or_gone<V: StateView>(
    view: &V,
    of: Revision,
    record: &ChangeRecord,
) -> Result<ExecutionError<V::Error>, V::Error> {
    let end = crate::history::versions::last_record_of_deleted(view, &record.id)?;
    let end = end.map(|(revision, _)| revision);
    if record.is_redacted() {
        return Ok(irreversible(of, Irreversible::Erased));
    }
    if record.done == ObjectChangeKind::Deleted && end.is_none_or(|end| end == of) {
        return Ok(irreversible(of, Irreversible::Deletion));
    }
    Ok(since(of, record.id, record.kind, None, end))
}

fn since<E>(
    revision: Revision,
    id: ObjectId,
    kind: ObjectKind,
    attribute: Option<crate::model::schema::AttributeLabel>,
    later: Option<Revision>,
) -> ExecutionError<E> {
    ExecutionError::Rejected(Rejection::ChangedSince {
        revision,
        id,
        kind,
        attribute,
        later,
    })
}

/// Reverting a creation deletes the object. This check allows it only if the object was neither
/// changed nor added to a group since its creation.
fn check_untouched<V: StateView>(
    view: &V,
    of: Revision,
    object: &DirectoryObject,
) -> Result<(), ExecutionError<V::Error>> {
    let later = match object.version {
        version if version != of => Some(version),
        _ => view.mentions(&object.id, None, 1)?.pop(),
    };
    match later.filter(|later| *later > of) {
        None if !is_unsettled_member(view, object)? => Ok(()),
        later => Err(since(of, object.id, object.kind, None, later)),
    }
}

/// Checks that the object's attributes still have the values that the change to revert gave them.
fn check_attributes<V: StateView>(
    view: &V,
    of: Revision,
    object: &DirectoryObject,
    record: &ChangeRecord,
) -> Result<(), ExecutionError<V::Error>> {
    let is_another = |number: &AttributeNumber| {
        let left = record
            .attributes
            .get(number)
            .map(|change| change.after.as_slice());
        left.is_some_and(|left| left != object.values(*number))
    };
    // The flag and the holds are one value: undoing either must not overrule a later writer.
    let changed = |number| record.attributes.contains_key(&number);
    let other_half = match (changed(DISABLED), changed(HOLDS)) {
        (true, false) if !object.values(HOLDS).is_empty() => Some(&HOLDS),
        (false, true) if !object.is_set(DISABLED) => Some(&DISABLED),
        _ => None,
    };
    let differing = record.attributes.keys().find(|number| is_another(number));
    let Some(number) = differing.or(other_half) else {
        return Ok(());
    };
    let changes_it = |record: &ChangeRecord| record.attributes.contains_key(number);
    let later = last_change_where(view, of, object, changes_it)?.map(|(revision, _)| revision);
    let name = view.schema().name(*number);
    Err(since(of, object.id, object.kind, Some(name), later))
}

/// Checks that no later change touched the members of the group that the change to revert added or
/// removed, and that the removed ones still exist.
fn check_members<V: StateView>(
    view: &V,
    of: Revision,
    group: &DirectoryObject,
    members: &[GroupMemberChange],
) -> Result<(), ExecutionError<V::Error>> {
    let current = CurrentGroupMembers::read(view, &group.id)?;
    for change in members {
        let membership = GroupMembership {
            group: group.id,
            kind: change.kind,
            member: change.member,
        };
        let is_there = view.object(&change.member)?.is_some();
        if is_there && current.contains(&membership)? == change.added {
            continue;
        }
        let moves_it = |record: &ChangeRecord| {
            let mut members = record.members.iter();
            members.any(|member| member.member == change.member) || record.id == change.member
        };
        let later = last_change_where(view, of, group, moves_it)?.map(|(revision, _)| revision);
        return Err(since(of, group.id, group.kind, None, later));
    }
    Ok(())
}

fn edits_back(record: &ChangeRecord) -> Vec<AttributeEdit> {
    let everybody = [AttributeValue::Text(EVERYBODY.to_owned())];
    let attributes = record.attributes.iter();
    attributes
        .map(|(&attribute, change)| {
            let action = if !change.before.is_empty() {
                EditAction::Replace(change.before.clone())
            } else if attribute == OPEN_TO && change.after == everybody {
                // Its groups may have left since, and then no value means everybody too.
                EditAction::Replace(vec![AttributeValue::Text(GROUPS.to_owned())])
            } else {
                EditAction::Clear
            };
            AttributeEdit { attribute, action }
        })
        .collect()
}

/// The members to add to a group and to remove from it in order to revert these changes.
fn opposite(members: &[GroupMemberChange]) -> GroupMemberEdits {
    let named = |added: bool| {
        let members = members.iter().filter(move |change| change.added == added);
        members
            .map(|change| ObjectSelector::from_id(change.kind, change.member))
            .collect()
    };
    GroupMemberEdits {
        add: named(false),
        remove: named(true),
    }
}
