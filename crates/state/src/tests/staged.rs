//! Tests of the stored state with staged changes.

use quorid_directory::{
    Retention, StagedChangeCommit, StagedChangeId, StagedChangeStep, StateView as _,
};
use quorid_storage::ReadOnlyDataDirectory;

use super::{suspended::write_with, *};

/// Number of accounts. Stored and staged members are merged in lists of 256.
const ACCOUNTS: u64 = 600;

fn account_id(number: u64) -> ObjectId {
    ObjectId::new(Uuid::from_u64_pair(1, number))
}

fn create_account(number: u64) -> Operation {
    let name = Username::parse(&format!("name{number}")).expect("valid");
    Operation::Create {
        id: account_id(number),
        kind: ObjectKind::User,
        edits: vec![
            AttributeEdit::username(&name),
            AttributeEdit::full_name(&FullName::parse("Some One").expect("valid")),
        ],
        verifier: None,
        members: Vec::new(),
    }
}

/// Number of members according to the history that `quorid salvage` reads from a copy of the state.
fn salvaged_members(store: &DirectoryStore, folder: &TempDir) -> usize {
    store.checkpoint().expect("a checkpoint");
    let path = folder.path().join("copy.redb");
    fs::copy(folder.path().join("data/state.redb"), &path).expect("copied");
    let disk = Arc::new(ReadOnlyDataDirectory::with_state_file(&path));
    let copy = DirectoryStore::open(disk, StateStoreOptions::default()).expect("opened");
    settle_committed_changes(&copy).expect("settled");
    let mut members = 0;
    let view = copy.read().expect("a view");
    let read = view.changes(Revision(ACCOUNTS), |_, record| {
        for member in &record.object().expect("a change of the group").members {
            members = if member.added {
                members + 1
            } else {
                members - 1
            };
        }
        Ok(true)
    });
    read.expect("read");
    members
}

#[test]
fn staged_members_are_read_as_in_the_model_and_pass_the_checks_of_a_snapshot() {
    let retention = Retention {
        settled_members_max: 150,
        ..Retention::STANDARD
    };
    let (group, change) = (object_id(0), StagedChangeId(7));
    let accounts = |is_wanted: fn(&u64) -> bool| {
        (0..ACCOUNTS)
            .filter(is_wanted)
            .map(|number| ObjectSelector::AccountId(account_id(number)))
            .collect::<Vec<_>>()
    };
    let step = |earlier_steps| StagedChangeStep {
        change,
        group,
        earlier_steps,
    };
    let story = [
        create_group(0, 0),
        Operation::Change {
            target: ObjectSelector::GroupId(group),
            expected_version: None,
            edits: Vec::new(),
            verifier: HashChange::Keep,
            members: Some(GroupMemberEdits {
                add: accounts(|number| *number < 450 || number % 3 == 0),
                remove: Vec::new(),
            }),
        },
        Operation::StageMembers {
            step: step(0),
            members: GroupMemberEdits {
                add: accounts(|number| number % 3 == 1),
                remove: accounts(|number| (5..430).contains(number) || number % 6 == 0),
            },
        },
        Operation::CommitStaged(StagedChangeCommit {
            step: step(1),
            creates_group: false,
            expected_version: None,
            edits: Vec::new(),
            subgroups: GroupMemberEdits::default(),
            fingerprint: None,
        }),
        Operation::FinishStaged { change },
        Operation::FinishStaged { change },
        Operation::FinishStaged { change },
    ];
    let creations = (0..ACCOUNTS).map(create_account);
    let folder = TempDir::new().expect("folder");
    let (store, mut model) = (store(&folder), MemoryState::new());
    let (mut salvaged, mut short_steps) = (Vec::new(), 0);

    for (index, operation) in (1..).zip(creations.chain(story)) {
        let command = command(index, operation);
        assert_eq!(
            decode_command(&encode_command(&command)).expect("decoded"),
            command
        );
        write_with(&retention, &store, &mut model, index, &command);
        if index <= ACCOUNTS {
            continue;
        }

        let view = store.read().expect("a view");
        assert_eq!(view.difference(&model).expect("read"), None, "{index}");
        let (mut paged, mut after) = (Vec::new(), None);
        loop {
            let step = view.members_step(&group, after.as_ref(), 5).expect("read");
            short_steps += usize::from(step.members.len() < 5 && step.next.is_some());
            paged.extend(step.members);
            after = step.next;
            if after.is_none() {
                break;
            }
        }
        assert_eq!(
            paged,
            model.current_memberships().into_iter().collect::<Vec<_>>(),
            "{index}"
        );
        if !view.staged_changes().expect("read").is_empty() {
            salvaged.push(salvaged_members(&store, &folder));
            let mut chunks = snapshots::chunks(&store).0;
            snapshots::load_all(&store, chunks.clone()).expect("a valid snapshot");
            chunks.retain(|chunk| chunk.table != groups::staged::TABLE.raw.number);
            assert!(snapshots::load_all(&store, chunks).is_err());
        }
    }
    assert!(short_steps > 0, "a step ends among the removed members");
    let members = model.memberships().len();
    assert_eq!(model.staged_member_count(), 0);
    assert_eq!(salvaged, [500, members, members, members]);
}
