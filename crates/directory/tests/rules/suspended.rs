//! Tests of the limits by which deleting or purging a large group takes as long as for a small one.

use std::collections::BTreeMap;

use proptest::prelude::*;
use quorid_directory::{
    DirectoryHistoryReader as _, DirectoryLimit, FeatureLevel, HistoryRecord, MemoryState,
    ObjectSelector, ObjectView as _, Operation, Rejection, Retention, Revision, StateView as _,
};

use crate::support::{
    CommandExecutingTestDirectory, account_id, by_group_name, by_login, command, create,
    create_group, delete, keep, members, purge, request_at, restore,
};

/// Id of the group `g0`. Accounts have lower ids.
const FIRST_GROUP: u8 = 250;

fn account(number: u8) -> ObjectSelector {
    by_login(&format!("a{number}"))
}

fn group(number: u8) -> ObjectSelector {
    by_group_name(&format!("g{number}"))
}

/// Creates a directory with three groups that each contain all of `accounts` accounts.
fn filled(
    level: FeatureLevel,
    ended_memberships_max: usize,
    accounts: u8,
) -> CommandExecutingTestDirectory {
    let mut log = CommandExecutingTestDirectory::with(Retention {
        ended_memberships_max,
        ..Retention::STANDARD
    });
    log.directory = MemoryState::at_level(level);
    for number in 0..accounts {
        log.run(create(number, &format!("a{number}")))
            .expect("created");
    }
    for number in 0..3 {
        let name = format!("g{number}");
        log.run(create_group(FIRST_GROUP + number, &name))
            .expect("created");
        log.run(members(&name, (0..accounts).map(account).collect(), vec![]))
            .expect("joined");
    }
    log
}

#[test]
fn no_command_changes_many_memberships_of_a_large_group() {
    let mut log = filled(FeatureLevel::SUPPORTED, 100, 200);
    let story = [
        delete(group(0)),
        restore(group(0)),
        delete(group(0)),
        purge(group(0)),
    ];
    let later = (0..13).map(|number| create(200 + number, &format!("b{number}")));
    for operation in story.into_iter().chain(later) {
        log.run(operation).expect("done");
        assert!(log.events.len() < 30, "{:?}", log.events);
    }
    assert_eq!(log.directory.suspended_groups(), Ok(vec![]));
    assert_eq!(log.directory.memberships().len(), 2 * 200);
}

#[test]
fn accounts_that_are_restored_before_their_group_do_not_make_its_restore_large() {
    for is_group_deleted_first in [true, false] {
        let mut log = filled(FeatureLevel::SUPPORTED, 10, 50);
        let mut story: Vec<_> = (0..50).map(account).map(delete).collect();
        story.insert(
            if is_group_deleted_first { 0 } else { 50 },
            delete(group(0)),
        );
        story.extend((0..50).map(account).chain([group(0)]).map(restore));
        for operation in story {
            log.run(operation).expect("done");
        }
        assert!(log.events.len() < 30, "{:?}", log.events);
        assert_eq!(log.directory.memberships().len(), 3 * 50);
    }
}

#[test]
fn below_feature_level_10_all_memberships_end_at_once() {
    let mut log = filled(FeatureLevel(9), 10, 20);
    log.run(delete(group(0))).expect("deleted");
    assert_eq!(log.directory.suspended_groups(), Ok(vec![]));
    assert_eq!(log.directory.all_former_memberships().len(), 20);
}

#[test]
fn a_group_with_too_many_groups_is_deleted_after_some_were_removed() {
    let limit = DirectoryLimit::SubgroupsOfDeleted;
    for (level, is_refused) in [(FeatureLevel(10), false), (FeatureLevel::SUPPORTED, true)] {
        let mut log = filled(level, 10, 0);
        log.retention.deleted_subgroups_max = 1;
        log.run(members("g0", vec![group(1), group(2)], vec![]))
            .expect("joined");
        let refusal = log.run(delete(group(0))).err();
        assert_eq!(
            refusal,
            is_refused.then_some(Rejection::LimitExceeded { limit })
        );
        if is_refused {
            log.run(members("g0", vec![], vec![group(2)]))
                .expect("left");
            log.run(delete(group(0))).expect("deleted");
        }
    }
}

#[test]
fn a_long_history_is_redacted_in_steps_and_reads_as_redacted_at_once() {
    let [mut stepwise, mut at_once] = [1_000, u64::MAX].map(|bytes_max| {
        let mut log = filled(FeatureLevel::SUPPORTED, 10, 1);
        log.retention.redacted_bytes_max = bytes_max;
        for _ in 0..100 {
            log.run(members("g0", vec![], vec![account(0)]))
                .expect("left");
            log.run(members("g0", vec![account(0)], vec![]))
                .expect("joined");
        }
        log.run(delete(group(0))).expect("deleted");
        log
    });
    let later = (1..10).map(|number| create(number, &format!("b{number}")));
    for (step, operation) in [purge(group(0))].into_iter().chain(later).enumerate() {
        stepwise.run(operation.clone()).expect("done");
        at_once.run(operation).expect("done");
        assert!(stepwise.events.len() < 50, "{:?}", stepwise.events);
        assert!(step > 0 || stepwise.directory.changes() != at_once.directory.changes());
        for revision in at_once.directory.changes().keys() {
            assert_eq!(
                stepwise.directory.recorded(*revision),
                at_once.directory.recorded(*revision)
            );
        }
    }
    assert!(stepwise.directory.deferred_redactions().is_empty());
    assert_eq!(stepwise.directory.changes(), at_once.directory.changes());
}

#[test]
fn from_feature_level_13_a_restore_does_not_delay_the_expiry_of_other_objects() {
    let both_orders = [[account(0), group(0)], [group(0), account(0)]];
    for [restored, expiring] in both_orders {
        for ended_memberships_max in [0, usize::MAX] {
            let is_kept = |level| {
                let mut log = filled(level, ended_memberships_max, 2);
                let story = [
                    (100, delete(restored.clone())),
                    (101, Operation::Configure(keep(4, 0))),
                    (102, delete(expiring.clone())),
                    (200, restore(restored.clone())),
                ];
                for (ms, operation) in story {
                    log.execute(&command(request_at(ms, 0), ms, operation))
                        .result
                        .expect("done");
                    log.directory.assert_invariants();
                }
                let ids = [account_id(0), account_id(FIRST_GROUP)];
                ids.iter().any(|id| log.directory.tombstone(id) != Ok(None))
            };
            assert!(!is_kept(FeatureLevel::SUPPORTED));
            // Servers of older versions must come to the same state.
            assert!(ended_memberships_max == 0 || is_kept(FeatureLevel(12)));
        }
    }
}

fn operation() -> impl Strategy<Value = Operation> {
    let object = prop_oneof![(0_u8..3).prop_map(account), (0_u8..3).prop_map(group)];
    let kept_ms = proptest::sample::select(&[0, 4, 1_000][..]);
    prop_oneof![
        5 => object.clone().prop_map(delete),
        5 => object.clone().prop_map(restore),
        1 => object.clone().prop_map(purge),
        2 => (0..3, object.clone()).prop_map(|(to, member)| members(&format!("g{to}"), vec![member], vec![])),
        1 => (0..3, object).prop_map(|(of, member)| members(&format!("g{of}"), vec![], vec![member])),
        1 => kept_ms.prop_map(|ms| Operation::Configure(keep(ms, 0))),
    ]
}

/// The history without the lists that only the deletion of a small group records.
fn without_last_members(directory: &MemoryState) -> BTreeMap<Revision, HistoryRecord> {
    let mut changes = directory.changes().clone();
    for record in changes.values_mut() {
        if let HistoryRecord::Object(record) = record {
            record.last_members = None;
        }
    }
    changes
}

proptest! {
    #[test]
    fn suspended_memberships_give_the_same_answers_as_ended_ones(
        operations in proptest::collection::vec(operation(), 1..40),
        ended_memberships_max in prop_oneof![Just(0), 18_usize..21],
    ) {
        let [mut suspending, mut ending] = [ended_memberships_max, usize::MAX].map(|max| filled(FeatureLevel::SUPPORTED, max, 20));
        for (ms, operation) in (100..).zip(operations) {
            let command = command(request_at(ms, 0), ms, operation);
            prop_assert_eq!(suspending.execute(&command), ending.execute(&command));
            let (one, other) = (&suspending.directory, &ending.directory);
            one.assert_invariants();
            prop_assert_eq!(one.objects(), other.objects());
            prop_assert_eq!(without_last_members(one), without_last_members(other));
            for id in (0..20).chain(FIRST_GROUP..FIRST_GROUP + 3).map(account_id) {
                prop_assert_eq!(one.groups_of(&id), other.groups_of(&id));
            }
        }
    }
}
