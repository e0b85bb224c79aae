//! Completion of staged changes in a copy of the state, which has no leader to do it.
//!
//! A staged change is a change of very many members that takes several commands. In a running
//! cluster, the leader proposes `FinishStaged` until a committed change is complete.

use quorid_directory::{
    Command, Operation, Principal, RequestId, Revision, StagedChangePhase, StateView as _,
};
use quorid_storage::{Fault, IntoStorageFault as _, RaftLogPosition};

use crate::{DirectoryStore, encode_command};

/// Finishes, in memory, the committed staged changes of group members, which writes their missing
/// history records. Otherwise `quorid salvage` would redo only a part of such a change.
pub fn settle_committed_changes(state: &DirectoryStore) -> Result<(), Fault> {
    loop {
        let view = state.read()?;
        let mut changes = view.staged_changes()?.into_iter();
        let change = changes.find(|change| change.phase == StagedChangePhase::Committed);
        let (Some(change), Some(last)) = (change, view.position()?.applied) else {
            return Ok(());
        };
        let command = encode_command(&Command {
            request: RequestId::new(Revision(last.index), change.id.0),
            time: view.last_time()?,
            client: change.stamp.client,
            principal: Principal::Unauthenticated,
            operation: Operation::FinishStaged { change: change.id },
        });
        let at = RaftLogPosition {
            index: last.index + 1,
            ..last
        };
        let reply = state.write(|batch| batch.command(at, &command))?;
        reply.outcome.result.or_fault("settling a staged change")?;
    }
}
