//! Pauses provisioning and webhooks in a restored state, because a test restore must not change
//! production apps.

use quorid_directory::StateChangeEvent;
use quorid_state::DirectoryStore;
use quorid_storage::Fault;

use super::amend;

pub(super) fn pause_all(state: &DirectoryStore) -> Result<(), Fault> {
    let targets = state.read()?.provisioning_targets()?;
    if targets.is_empty() {
        return Ok(());
    }
    let revision = state.read()?.revision()?;
    let level = state.read()?.level()?;
    amend(state, |batch| {
        for mut target in targets {
            target.pause_after_restore(revision, level);
            batch.record(&StateChangeEvent::TargetStored(Box::new(target)))?;
        }
        Ok(())
    })
}
