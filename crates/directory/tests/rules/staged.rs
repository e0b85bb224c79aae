//! Tests of changes of members that are staged by several commands, and committed at once.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use quorid_directory::{
    FeatureLevel, GroupMemberEdits, ObjectChangeKind, ObjectId, ObjectSelector, ObjectView as _,
    Operation, Origin, Principal, Rejection, Retention, Revision, SourceMembers,
    StagedChangeCommit, StagedChangeId, StagedChangeStep, StateView as _,
};

use crate::{
    levels::log_at,
    support::{
        CommandExecutingTestDirectory, account_id, admin, by_group_name, command, create,
        create_group, delete, members, request_at, restore, set,
    },
};

/// Id of the group `staff`. Accounts have lower ids.
const STAFF: u8 = 250;

fn step(change: u64, group: u8, earlier_steps: u32) -> StagedChangeStep {
    StagedChangeStep {
        change: StagedChangeId(change),
        group: account_id(group),
        earlier_steps,
    }
}

pub(crate) fn stage(
    change: u64,
    group: u8,
    earlier_steps: u32,
    members: GroupMemberEdits,
) -> Operation {
    let step = step(change, group, earlier_steps);
    Operation::StageMembers { step, members }
}

pub(crate) fn commit(change: u64, group: u8, earlier_steps: u32) -> StagedChangeCommit {
    StagedChangeCommit {
        step: step(change, group, earlier_steps),
        creates_group: false,
        expected_version: None,
        edits: Vec::new(),
        subgroups: GroupMemberEdits::default(),
        fingerprint: None,
    }
}

pub(crate) fn finish(change: u64) -> Operation {
    let change = StagedChangeId(change);
    Operation::FinishStaged { change }
}

fn account(number: u8) -> ObjectSelector {
    ObjectSelector::AccountId(account_id(number))
}

fn edits(
    add: impl IntoIterator<Item = u8>,
    remove: impl IntoIterator<Item = u8>,
) -> GroupMemberEdits {
    GroupMemberEdits {
        add: add.into_iter().map(account).collect(),
        remove: remove.into_iter().map(account).collect(),
    }
}

/// A directory with 40 accounts, of which the first 20 are in the group `staff`. A command settles
/// two members.
fn filled() -> CommandExecutingTestDirectory {
    let mut log = CommandExecutingTestDirectory::with(Retention {
        settled_members_max: 2,
        ..Retention::STANDARD
    });
    for number in 0..40 {
        log.run(create(number, &format!("a{number}")))
            .expect("created");
    }
    log.run(create_group(STAFF, "staff")).expect("created");
    log.run(members("staff", (0..20).map(account).collect(), vec![]))
        .expect("joined");
    log
}

impl CommandExecutingTestDirectory {
    /// Executes an operation that need not change an object, and checks the invariants afterwards.
    fn step_as(&mut self, principal: Principal, operation: Operation) -> Result<(), Rejection> {
        let ms = self.revision + 1;
        let mut command = command(request_at(ms, 0), ms, operation);
        command.principal = principal;
        let result = self.execute(&command).result;
        self.directory.assert_invariants();
        result.map(drop)
    }

    fn step(&mut self, operation: Operation) -> Result<(), Rejection> {
        self.step_as(admin(), operation)
    }

    fn accounts_in(&self, group: u8) -> Vec<u8> {
        let is_in = |number: &u8| {
            let Ok(groups) = self.directory.groups_of(&account_id(*number));
            groups.contains(&account_id(group))
        };
        (0..40).filter(is_in).collect()
    }

    fn version_of(&self, object: u8) -> Revision {
        self.directory.objects()[&account_id(object)].version
    }

    fn has_staged_changes(&self) -> bool {
        self.directory.staged_changes() != Ok(Vec::new())
    }

    /// The members of `staff` according to a program that has followed the history from its
    /// beginning.
    fn staff_by_history(&self) -> BTreeSet<ObjectId> {
        let mut members = BTreeSet::new();
        for record in self
            .directory
            .changes()
            .values()
            .filter_map(|change| change.object())
        {
            let own = match record.change_kind {
                ObjectChangeKind::Deleted => record.groups.first().map(|_| (record.id, false)),
                ObjectChangeKind::Restored => Some((record.id, !record.groups.is_empty())),
                ObjectChangeKind::Created
                | ObjectChangeKind::Changed
                | ObjectChangeKind::Purged => None,
            };
            for (member, added) in record
                .members
                .iter()
                .map(|member| (member.member, member.added))
                .chain(own)
            {
                if added {
                    members.insert(member)
                } else {
                    members.remove(&member)
                };
            }
        }
        members
    }
}

#[test]
fn a_commit_adds_an_origin_to_a_subgroup_from_level_16() {
    const TEAM: u8 = 251;
    let source = Origin::Source("import:hr".to_owned());
    for (level, expected) in [
        (FeatureLevel(15), vec![source.clone()]),
        (FeatureLevel(16), vec![source, Origin::Manual]),
    ] {
        let mut log = log_at(level);
        log.run(create(1, "ana")).expect("created");
        log.run(create_group(STAFF, "staff")).expect("created");
        log.run(create_group(TEAM, "team")).expect("created");
        let subgroups = GroupMemberEdits {
            add: vec![by_group_name("team")],
            remove: Vec::new(),
        };
        log.step(Operation::ChangeSourceMembers(SourceMembers {
            group: by_group_name("staff"),
            expected_version: None,
            source: "import:hr".to_owned(),
            members: subgroups.clone(),
        }))
        .expect("synced");

        log.step(stage(1, STAFF, 0, edits([1], [])))
            .expect("staged");
        log.step(Operation::CommitStaged(StagedChangeCommit {
            subgroups,
            ..commit(1, STAFF, 1)
        }))
        .expect("committed");

        assert_eq!(log.accounts_in(STAFF), [1]);
        let Ok(origins) = log
            .directory
            .stored_origins(&account_id(STAFF), &account_id(TEAM));
        assert_eq!(origins, expected, "level {level}");
    }
}

#[test]
fn a_source_cannot_remove_an_account_that_a_staged_change_has_added_too() {
    const ACCOUNTS: [u8; 5] = [1, 2, 3, 4, 5];
    let sync = |members| {
        Operation::ChangeSourceMembers(SourceMembers {
            group: by_group_name("staff"),
            expected_version: None,
            source: "import:hr".to_owned(),
            members,
        })
    };
    for (level, expected) in [(15, &[][..]), (16, &ACCOUNTS[..4])] {
        let mut log = log_at(FeatureLevel(level));
        log.retention.settled_members_max = 2;
        for account in ACCOUNTS {
            log.run(create(account, &format!("user{account}")))
                .expect("created");
        }
        log.run(create_group(STAFF, "staff")).expect("created");
        log.step(sync(edits(ACCOUNTS, []))).expect("synced");
        log.step(stage(1, STAFF, 0, edits([1, 2, 3, 4], [])))
            .expect("staged");
        // The commit settles two of the four.
        log.step(Operation::CommitStaged(commit(1, STAFF, 1)))
            .expect("committed");

        log.step(sync(edits([], ACCOUNTS))).expect("synced");

        assert_eq!(log.accounts_in(STAFF), expected, "level {level}");
    }
}

#[test]
fn readers_see_nothing_before_the_commit_and_everything_after_it() {
    let mut log = filled();
    let (version, revision) = (log.version_of(STAFF), log.revision);
    log.step(stage(1, STAFF, 0, edits(10..40, [])))
        .expect("staged");
    log.step(stage(1, STAFF, 1, edits([], (0..10).chain([39]))))
        .expect("staged");
    assert_eq!(log.accounts_in(STAFF), (0..20).collect::<Vec<_>>());
    assert_eq!(log.version_of(STAFF), version);

    let renaming = StagedChangeCommit {
        expected_version: Some(version),
        edits: vec![set("group_name", "admins")],
        ..commit(1, STAFF, 2)
    };
    let group = log
        .run(Operation::CommitStaged(renaming))
        .expect("committed")
        .object;

    assert_eq!(group.name(), "admins");
    while log.has_staged_changes() {
        assert_eq!(log.accounts_in(STAFF), (10..39).collect::<Vec<_>>());
        assert!(log.events.len() <= 11, "{:?}", log.events);
        log.step_as(Principal::Unauthenticated, finish(1))
            .expect("settled");
    }
    assert_eq!(log.accounts_in(STAFF), (10..39).collect::<Vec<_>>());
    assert_eq!(log.staff_by_history(), (10..39).map(account_id).collect());
    let records = log.directory.changes().range(Revision(revision + 1)..);
    let authors: Vec<_> = records
        .map(|(_, record)| record.stamp().actor.clone())
        .collect();
    assert_eq!(authors, vec![admin().actor(); 15]);
}

#[test]
fn a_new_group_appears_with_all_of_its_members() {
    let mut log = filled();
    log.step(stage(1, 251, 0, edits(0..30, [])))
        .expect("staged");
    let creation = |name| {
        Operation::CommitStaged(StagedChangeCommit {
            creates_group: true,
            edits: vec![set("group_name", name)],
            subgroups: GroupMemberEdits {
                add: vec![by_group_name("staff")],
                remove: Vec::new(),
            },
            ..commit(1, 251, 1)
        })
    };

    let refused = log.step(creation("staff"));
    assert!(
        matches!(refused, Err(Rejection::ValueTaken { .. })),
        "{refused:?}"
    );
    assert_eq!(log.accounts_in(251), []);

    log.step(creation("everybody")).expect("created");
    assert_eq!(log.accounts_in(251), (0..30).collect::<Vec<_>>());
    assert_eq!(
        log.directory.groups_of(&account_id(STAFF)),
        Ok(vec![account_id(251)])
    );
}

#[test]
fn a_change_that_lacks_a_step_or_was_abandoned_is_not_committed() {
    let mut log = filled();
    let failed = Err(Rejection::StagingFailed {
        group: account_id(STAFF),
    });
    log.step(stage(1, STAFF, 0, edits(20..30, [])))
        .expect("staged");
    assert_eq!(log.step(stage(1, STAFF, 2, edits(30..40, []))), failed);
    assert_eq!(
        log.step(Operation::CommitStaged(commit(1, STAFF, 2))),
        failed
    );

    while log.has_staged_changes() {
        log.step(finish(1)).expect("discarded");
        assert_eq!(log.step(stage(1, STAFF, 1, edits(30..40, []))), failed);
        assert_eq!(
            log.step(Operation::CommitStaged(commit(1, STAFF, 1))),
            failed
        );
    }

    assert_eq!(log.accounts_in(STAFF), (0..20).collect::<Vec<_>>());
    assert_eq!(log.directory.staged_member_count(), 0);
}

#[test]
fn staging_and_committing_need_the_right_to_change_members() {
    let mut log = filled();
    log.step(stage(1, STAFF, 0, edits(20..30, [])))
        .expect("staged");
    for operation in [
        stage(2, STAFF, 0, edits(20..30, [])),
        stage(2, 251, 0, edits(20..30, [])),
        Operation::CommitStaged(commit(1, STAFF, 1)),
    ] {
        let refused = log.step_as(Principal::Unauthenticated, operation);
        assert!(
            matches!(refused, Err(Rejection::NotPermitted { .. })),
            "{refused:?}"
        );
    }
}

#[test]
fn groups_are_not_staged_and_at_most_16_changes_are() {
    let mut log = filled();
    let itself = GroupMemberEdits {
        add: vec![by_group_name("staff")],
        remove: Vec::new(),
    };
    let refused = log.step(stage(0, STAFF, 0, itself));
    assert!(
        matches!(refused, Err(Rejection::WrongKind { .. })),
        "{refused:?}"
    );

    let begun =
        (0..20).filter(|change| log.step(stage(*change, STAFF, 0, edits([30], []))).is_ok());
    assert_eq!(begun.count(), 16);
    log.step(stage(0, STAFF, 1, edits([31], [])))
        .expect("an open change continues");
}

#[test]
fn a_change_without_effect_keeps_the_version() {
    let mut log = filled();
    let version = log.version_of(STAFF);
    log.step(stage(1, STAFF, 0, edits(0..20, 20..40)))
        .expect("staged");
    log.step(Operation::CommitStaged(commit(1, STAFF, 1)))
        .expect("committed");
    assert_eq!(
        (log.version_of(STAFF), log.has_staged_changes()),
        (version, false)
    );
}

#[test]
fn a_group_is_settled_before_its_deletion_or_next_commit() {
    let mut log = filled();
    log.step(stage(1, STAFF, 0, edits([], 0..10)))
        .expect("staged");
    log.step(stage(2, STAFF, 0, edits(30..40, [])))
        .expect("staged");
    log.step(Operation::CommitStaged(commit(1, STAFF, 1)))
        .expect("committed");
    let waiting = [
        delete(by_group_name("staff")),
        Operation::CommitStaged(commit(2, STAFF, 1)),
    ];
    let not_settled = Err(Rejection::MembersNotSettled {
        group: account_id(STAFF),
        change: StagedChangeId(1),
    });
    for _ in 0..4 {
        for operation in waiting.clone() {
            assert_eq!(log.step(operation), not_settled);
        }
        log.step(finish(1)).expect("settled");
    }

    let [deletion, commit] = waiting;
    log.step(deletion).expect("deleted");
    for operation in [stage(2, STAFF, 1, edits([], 10..20)), commit.clone()] {
        let refused = log.step(operation);
        assert!(
            matches!(refused, Err(Rejection::NotFound { .. })),
            "{refused:?}"
        );
    }
    log.step(restore(by_group_name("staff"))).expect("restored");
    log.step(commit).expect("committed");
    assert_eq!(
        log.accounts_in(STAFF),
        (10..20).chain(30..40).collect::<Vec<_>>()
    );
}

#[test]
fn the_creation_of_an_account_is_not_reverted_after_a_commit_has_added_it() {
    let mut log = filled();
    let revision = log.version_of(39);
    log.step(stage(1, STAFF, 0, edits(30..40, [])))
        .expect("staged");
    log.step(Operation::CommitStaged(commit(1, STAFF, 1)))
        .expect("committed");
    let refused = log.step(Operation::Revert { revision });
    assert!(
        matches!(refused, Err(Rejection::ChangedSince { .. })),
        "{refused:?}"
    );
}

#[derive(Debug, Clone)]
enum RandomStep {
    Stage {
        change: u64,
        account: u8,
        added: bool,
    },
    Commit {
        change: u64,
    },
    Finish {
        change: u64,
    },
    ChangeMember {
        account: u8,
        added: bool,
    },
    Delete {
        account: u8,
    },
    Restore {
        account: u8,
    },
}

fn random_steps() -> impl Strategy<Value = Vec<RandomStep>> {
    let (change, account) = (|| 0..2_u64, || 16..24_u8);
    let step = prop_oneof![
        12 => (change(), account(), any::<bool>())
            .prop_map(|(change, account, added)| RandomStep::Stage { change, account, added }),
        2 => change().prop_map(|change| RandomStep::Commit { change }),
        1 => change().prop_map(|change| RandomStep::Finish { change }),
        3 => (account(), any::<bool>()).prop_map(|(account, added)| RandomStep::ChangeMember { account, added }),
        1 => account().prop_map(|account| RandomStep::Delete { account }),
        2 => account().prop_map(|account| RandomStep::Restore { account }),
    ];
    prop::collection::vec(step, 1..80)
}

fn edits_of(accounts: impl IntoIterator<Item = (u8, bool)> + Clone) -> GroupMemberEdits {
    let those = |added| {
        accounts
            .clone()
            .into_iter()
            .filter(move |member| member.1 == added)
            .map(|member| member.0)
    };
    edits(those(true), those(false))
}

fn change_staff(GroupMemberEdits { add, remove }: GroupMemberEdits) -> Operation {
    members("staff", add, remove)
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(100) })]

    #[test]
    fn a_commit_has_the_effect_of_one_command_whatever_runs_between_the_steps(steps in random_steps()) {
        let (mut log, mut expected) = (filled(), filled());
        log.retention.settled_members_max = 1;
        // For each open change: its number of steps, and the accounts whose membership differed
        // when they were staged.
        let mut open: BTreeMap<u64, (u32, BTreeMap<u8, bool>)> = BTreeMap::new();
        for step in steps {
            let earlier_steps = |change| open.get(&change).map_or(0, |staged| staged.0);
            let in_both = match step {
                RandomStep::Stage { change, account, added } => {
                    if log.step(stage(change, STAFF, earlier_steps(change), edits_of([(account, added)]))).is_ok() {
                        let (steps, differences) = open.entry(change).or_default();
                        *steps += 1;
                        differences.remove(&account);
                        differences.extend((expected.accounts_in(STAFF).contains(&account) != added).then_some((account, added)));
                    }
                    None
                }
                RandomStep::Commit { change } => {
                    if log.step(Operation::CommitStaged(commit(change, STAFF, earlier_steps(change)))).is_ok() {
                        let (_, differences) = open.remove(&change).expect("it was open");
                        expected.step(change_staff(edits_of(differences))).expect("changed");
                    }
                    None
                }
                RandomStep::Finish { change } => {
                    log.step(finish(change)).expect("finished");
                    open.remove(&change);
                    None
                }
                RandomStep::ChangeMember { account, added } => Some(change_staff(edits_of([(account, added)]))),
                RandomStep::Delete { account: number } => {
                    open.values_mut().for_each(|(_, differences)| differences.retain(|key, _| *key != number));
                    Some(delete(account(number)))
                }
                RandomStep::Restore { account: number } => Some(restore(account(number))),
            };
            if let Some(operation) = in_both {
                prop_assert_eq!(log.step(operation.clone()), expected.step(operation));
            }
            prop_assert_eq!(log.directory.current_memberships(), expected.directory.current_memberships());
        }
        while log.has_staged_changes() {
            log.step(finish(0)).and(log.step(finish(1))).expect("finished");
        }
        prop_assert_eq!(log.directory.memberships(), expected.directory.memberships());
        prop_assert_eq!(log.staff_by_history(), expected.staff_by_history());
    }
}
