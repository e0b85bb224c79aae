//! Tests of the stored state with suspended memberships.

use quorid_directory::{Retention, StateView as _, decide_with};

use super::*;

/// Executes a command with other retention limits, and stores its events on disk and in the model.
pub(super) fn write_with(
    retention: &Retention,
    store: &DirectoryStore,
    model: &mut MemoryState,
    index: u64,
    command: &Command,
) {
    let written = store.write(|state| {
        let decision = decide_with(retention, &*state, Revision(index), command)?;
        assert!(decision.outcome.result.is_ok(), "{decision:?}");
        for event in &decision.events {
            state.record(event)?;
            model.apply(event);
        }
        state.applied(RaftLogPosition { term: 1, index });
        Ok(())
    });
    written.expect("written");
}

#[test]
fn suspended_memberships_are_stored_as_in_the_model_and_pass_the_checks_of_a_snapshot() {
    let retention = Retention {
        ended_memberships_max: 20,
        redacted_bytes_max: 0,
        ..Retention::STANDARD
    };
    let account = |number| ObjectSelector::AccountId(object_id(number));
    let group = || ObjectSelector::GroupId(object_id(99));
    let delete = |target| Operation::Delete {
        target,
        expected_version: None,
    };
    let join = Operation::Change {
        target: group(),
        expected_version: None,
        edits: Vec::new(),
        verifier: HashChange::Keep,
        members: Some(GroupMemberEdits {
            add: (0..30).map(account).collect(),
            remove: Vec::new(),
        }),
    };
    // Operations, each with a flag: whether the memberships of the group are suspended afterwards.
    let story = [
        (create_group(99, 0), false),
        (join, false),
        (delete(group()), true),
        (delete(account(0)), true),
        (Operation::Restore { target: group() }, false),
        (delete(group()), true),
        (Operation::Purge { target: group() }, true),
        // This command also redacts the rest of the group's history.
        (delete(account(1)), true),
        (delete(account(29)), false),
    ];
    let accounts = (0..30).map(|number| (create(number, number, false), false));
    let folder = TempDir::new().expect("folder");
    let (store, mut model) = (store(&folder), MemoryState::new());

    for (index, (operation, is_suspended)) in (1..).zip(accounts.chain(story)) {
        write_with(
            &retention,
            &store,
            &mut model,
            index,
            &command(index, operation),
        );

        let view = store.read().expect("a view");
        assert_eq!(view.difference(&model).expect("read"), None, "{index}");
        assert_eq!(
            view.suspended_groups().expect("read").len(),
            usize::from(is_suspended),
            "{index}"
        );
        if is_suspended {
            assert_eq!(view.groups_of(&object_id(20)).expect("read"), []);
            let mut chunks = snapshots::chunks(&store).0;
            snapshots::load_all(&store, chunks.clone()).expect("a valid snapshot");
            chunks.retain(|chunk| chunk.table != member::SUSPENDED.raw.number);
            assert!(snapshots::load_all(&store, chunks).is_err());
        }
    }
    assert!(model.memberships().is_empty());
}
