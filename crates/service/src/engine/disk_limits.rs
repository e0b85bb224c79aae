//! Rules for operations that are refused while the servers' disks are almost full.
//!
//! Such an operation must be refused before it is proposed, because every server has to apply all
//! entries of the Raft log, whether its disk has space or not.

use quorid_directory::{
    AttributeEdit, AttributeValue, EditAction, Operation, PlantedBug, RequestId, delegation,
    is_planted, providers::Step,
};

use crate::{Caller, DirectoryService, ServiceError};

/// Maximum size of the new attribute values in one change while disks are almost full, in bytes.
/// This is enough for a name, a status or an address.
const EDIT_BYTES_MAX: usize = 1024;

/// Whether the operation makes the directory larger.
///
/// Returns false for operations that an admin needs while disks are almost full: deleting,
/// disabling accounts, new passwords, small values, settings, and undoing a deletion or a change.
fn needs_disk_space(operation: &Operation) -> bool {
    if let Operation::Provider(step) = operation {
        return matches!(**step, Step::Create { .. });
    }
    if let Operation::ChangeSourceMembers(request) = operation {
        return !request.members.add.is_empty();
    }
    let Operation::Change { edits, members, .. } = operation else {
        return matches!(
            operation,
            Operation::Create { .. }
                | Operation::AddTimedMembers(_)
                | Operation::Delegation(
                    delegation::Step::Ask { .. } | delegation::Step::Answer { approves: true, .. }
                )
                | Operation::Import(_)
        );
    };
    let adds_members = members
        .as_ref()
        .is_some_and(|members| !members.add.is_empty());
    adds_members || edits.iter().map(added_bytes).sum::<usize>() > EDIT_BYTES_MAX
}

fn added_bytes(edit: &AttributeEdit) -> usize {
    let bytes = |value: &AttributeValue| value.as_text().map_or(size_of::<u64>(), str::len);
    match &edit.action {
        EditAction::Add(values) | EditAction::Replace(values) => values.iter().map(bytes).sum(),
        EditAction::Remove(_) | EditAction::Clear | EditAction::Assign => 0,
    }
}

impl DirectoryService {
    /// Returns an error if the operation makes the directory larger and too few servers have free
    /// disk space. A repeated request is allowed if the Raft log already has the outcome of the
    /// first attempt, which is then returned.
    pub(crate) async fn check_growth(
        &self,
        caller: &Caller,
        request: Option<RequestId>,
        operation: &Operation,
    ) -> Result<(), ServiceError> {
        let Some(shortage) = self.node.shortage() else {
            return Ok(());
        };
        if !needs_disk_space(operation) || is_planted(PlantedBug::RoomIgnored) {
            return Ok(());
        }
        if let Some(request) = request {
            // The first attempt may still be in the log, so apply the log before looking for its
            // outcome.
            self.node
                .wait_log_applied_anywhere(caller.if_not_leader)
                .await?;
            if self.stored_outcome(caller, request).await?.is_some() {
                return Ok(());
            }
        }
        Err(ServiceError::InsufficientStorage {
            in_detail: caller.admin.is_some(),
            shortage,
        })
    }
}

#[cfg(test)]
mod tests {
    use quorid_directory::{
        AttributeEdit, GroupMemberEdits, HashChange, LOGIN_NAME, ObjectSelector, REAL_NAME,
        Username,
    };

    use super::*;

    fn change(bytes: usize) -> Operation {
        Operation::Change {
            target: ana(),
            expected_version: None,
            edits: vec![
                AttributeEdit::set(LOGIN_NAME, AttributeValue::Text("x".repeat(bytes / 2))),
                AttributeEdit::set(
                    REAL_NAME,
                    AttributeValue::Text("x".repeat(bytes - bytes / 2)),
                ),
            ],
            verifier: HashChange::Remove,
            members: None,
        }
    }

    fn ana() -> ObjectSelector {
        ObjectSelector::Username(Username::parse("ana").expect("a name"))
    }

    fn members(add: Vec<ObjectSelector>, remove: Vec<ObjectSelector>) -> Operation {
        Operation::Change {
            target: ana(),
            expected_version: None,
            edits: Vec::new(),
            verifier: HashChange::Keep,
            members: Some(GroupMemberEdits { add, remove }),
        }
    }

    #[test]
    fn removing_members_and_small_changes_need_no_free_disk_space() {
        for (operation, expected) in [
            (change(EDIT_BYTES_MAX), false),
            (change(EDIT_BYTES_MAX + 1), true),
            (members(vec![], vec![ana()]), false),
            (members(vec![ana()], vec![ana()]), true),
            (Operation::Purge { target: ana() }, false),
        ] {
            assert_eq!(needs_disk_space(&operation), expected, "{operation:?}");
        }
    }
}
