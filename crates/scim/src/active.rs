//! The attribute `active`. A SCIM client adds and lifts only its own [`Hold`].
//!
//! A *hold* is one reason why an account is disabled. The account stays disabled while it has any
//! hold, so one client cannot reactivate a user whom another has deactivated.

use quorid_directory::{AttributeEdit, DISABLED, DirectoryObject, HOLDS, Hold, SchemaAttribute};

use super::draft::ScimDraftChanges;

/// Whether SCIM requests cannot write an attribute. `holds` is read-only, because a client that
/// sent back a stale copy of it would lift the holds of other clients.
pub(super) fn is_read_only(row: &SchemaAttribute) -> bool {
    row.is_read_only() || row.number == HOLDS
}

impl ScimDraftChanges {
    /// Replaces the edit of `disabled` with an edit of the client's hold. `user` is `None` if it is
    /// new.
    pub(super) fn with_hold(mut self, client: &str, user: Option<&DirectoryObject>) -> Self {
        if let Some(is_active) = self.is_active {
            let own = Hold::Scim(client.to_owned());
            let holds = user.map(DirectoryObject::holds).unwrap_or_default();
            self.edits.retain(|edit| edit.attribute != DISABLED);
            self.edits.extend(hold_edit(&own, &holds, is_active));
        }
        self
    }
}

/// Returns the edit that adds or lifts the client's `own` hold, given the user's current `holds`.
/// `None` if there is nothing to change.
fn hold_edit(own: &Hold, holds: &[Hold], is_active: bool) -> Option<AttributeEdit> {
    if is_active {
        // A deactivation from before the cluster supported holds may have been stored as a manual
        // hold. The directory's rules decide whether the client may lift it.
        (holds.contains(own) || holds == [Hold::Manual]).then(|| own.lift())
    } else {
        (!holds.contains(own)).then(|| own.add())
    }
}
