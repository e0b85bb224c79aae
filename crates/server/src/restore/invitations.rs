//! Empties the queue of invitations in a restored state. The old cluster may have sent them after
//! the backup, and a restore for a test must not email anybody.

use quorid_directory::{InvitationFailure, InvitationStage, InvitationState, StateChangeEvent};
use quorid_state::DirectoryStore;
use quorid_storage::Fault;

use super::amend;

/// Number of invitations per transaction.
const PAGE: usize = 1024;

/// Fails all queued invitations, so that an admin can list them and send them again.
pub(super) fn fail_queued(state: &DirectoryStore) -> Result<(), Fault> {
    let time = state.read()?.last_time()?;
    let reason = InvitationFailure::Restored;
    let failed = InvitationState::Failed { time, reason };
    loop {
        let queued = state
            .read()?
            .invitations(&InvitationStage::QUEUED, None, PAGE)?;
        if queued.is_empty() {
            return Ok(());
        }
        amend(state, |batch| {
            for mut invitation in queued {
                invitation.state = failed.clone();
                batch.record(&StateChangeEvent::InvitationStored(Box::new(invitation)))?;
            }
            Ok(())
        })?;
    }
}
