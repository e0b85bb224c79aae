//! Tests of deleted objects, which can be restored or erased, and of reserved usernames.

use quorid_directory::{
    ChangeRecord, CommandOutcome, DirectoryHistoryReader as _, DirectoryLimit, Effect,
    GroupMembership, Irreversible, ObjectChangeKind, ObjectKind, ObjectSelector, Operation,
    OwnershipReason, Principal, Rejection, Revision, Time, object_in_first_answer,
};

use crate::support::{
    CommandExecutingTestDirectory, START, account_id, by_group_name, by_login, change, command,
    create, create_group, create_with_password, delete, free_name, keep, logged_in, login, members,
    number, purge, rename, request_at, restore, set, value,
};

/// Time for which deleted objects can be restored in these tests, in ms.
const KEPT: u64 = 1_000;
/// Time for which former usernames are reserved in these tests, in ms.
const RESERVED: u64 = 3_000;

/// Creates a directory with the accounts `ana` and `ben` and the groups `staff` and `dev`. `staff`
/// contains `ben` and `dev`, and `dev` contains `ana`. The last command has revision 7.
fn log() -> CommandExecutingTestDirectory {
    let mut log = CommandExecutingTestDirectory::new();
    for change in keep(KEPT, RESERVED) {
        log.directory
            .apply(&quorid_directory::StateChangeEvent::SettingChanged(change));
    }
    for operation in [
        create_with_password(1, "ana", "x"),
        create(2, "ben"),
        create_group(3, "staff"),
        create_group(4, "dev"),
        members("dev", vec![by_login("ana")], vec![]),
        members("staff", vec![by_login("ben"), by_group_name("dev")], vec![]),
        change(
            by_login("ana"),
            vec![
                set("mail", "ana@example.org"),
                set("posix_number", "500"),
                set("title", "Head"),
            ],
        ),
    ] {
        log.run(operation).expect("done");
    }
    log
}

/// Executes an admin's request with a time that is `ms` milliseconds after the start of the test.
fn run_at(
    log: &mut CommandExecutingTestDirectory,
    ms: u64,
    operation: Operation,
) -> Result<Effect, Rejection> {
    let CommandOutcome { result, .. } = log.execute(&command(request_at(ms, 0), ms, operation));
    log.directory.assert_invariants();
    result
}

fn record(log: &CommandExecutingTestDirectory, revision: u64) -> ChangeRecord {
    let Ok(record) = log.directory.change(Revision(revision));
    record.expect("a record")
}

fn member(group: u8, kind: ObjectKind, member: u8) -> GroupMembership {
    GroupMembership {
        group: account_id(group),
        kind,
        member: account_id(member),
    }
}

#[test]
fn a_deleted_account_comes_back_as_it_was_with_id_password_groups_and_numbers() {
    let mut log = log();
    let before = log.directory.clone();
    log.run(delete(by_login("ana"))).expect("8");
    log.directory.assert_invariants();
    assert!(!log.directory.objects().contains_key(&account_id(1)));
    assert_eq!(
        log.run(change(by_login("ana"), vec![set("title", "x")])),
        Err(Rejection::NotFound {
            object: by_login("ana")
        })
    );
    let restored = log.run(restore(by_login("ana"))).expect("10");
    log.directory.assert_invariants();
    assert_eq!(restored.done, ObjectChangeKind::Restored);
    let object = &log.directory.objects()[&account_id(1)];
    assert_eq!(*object, restored.object);
    let was = &before.objects()[&account_id(1)];
    assert_eq!(object.attributes, was.attributes);
    assert_eq!(object.created, was.created);
    assert_eq!(object.password_version, was.password_version);
    assert_eq!(object.version, Revision(10));
    assert_eq!(log.directory.verifiers(), before.verifiers());
    assert_eq!(log.directory.memberships(), before.memberships());
    assert_eq!(log.directory.unique(), before.unique());
    assert!(
        log.directory.tombstones().is_empty() && log.directory.all_former_memberships().is_empty()
    );
    // Restoring a deleted member also gives its group a new version.
    assert_eq!(
        log.directory.objects()[&account_id(4)].version,
        Revision(10)
    );
    // The restored account has its old password.
    let phone = change(by_login("ana"), vec![set("phone", "112")]);
    log.run_as(&logged_in(1, 1), phone).expect("may");
}

#[test]
fn a_restored_object_continues_its_history_with_all_earlier_versions() {
    let mut log = log();
    let was = log.directory.objects()[&account_id(1)].clone();
    let deletion = command(request_at(8, 0), 8, delete(by_login("ana")));
    let deleted = log.execute(&deletion);
    log.run(restore(by_login("ana"))).expect("9");
    log.run(rename(by_login("ana"), "anna")).expect("10");
    let restored = record(&log, 9);
    assert_eq!(
        (restored.change_kind, restored.previous),
        (ObjectChangeKind::Restored, Some(Revision(8)))
    );
    assert_eq!(record(&log, 8).previous, Some(Revision(7)));
    // A retry of the deletion gets the answer to the first attempt.
    let Ok(Effect::Object(change)) = deleted.result else {
        panic!("{deleted:?}");
    };
    let Ok(answer) = object_in_first_answer(&log.directory, &change);
    assert_eq!(answer, was);
    log.directory.assert_invariants();
}

#[test]
fn unique_values_of_a_deleted_object_stay_taken_until_its_tombstone_ends() {
    let mut log = log();
    run_at(&mut log, 100, delete(by_login("ana"))).expect("deleted");
    for (name, text) in [
        ("login_name", "ana"),
        ("mail", "ANA@example.org"),
        ("posix_number", "500"),
    ] {
        let ben = change(by_login("ben"), vec![set(name, text)]);
        let taken = Rejection::ValueTaken {
            attribute: number(name).into(),
            value: value(name, text),
            kind: ObjectKind::User,
            holder: account_id(1),
            ownership: OwnershipReason::Deleted,
        };
        assert!(taken.to_string().contains("deleted and can be restored"));
        assert_eq!(log.run(ben).map(|made| made.object), Err(taken), "{name}");
    }
    // The first command after the tombstone has expired removes it. Then all unique values of the
    // deleted account are free, except the username, which is reserved, and the POSIX number,
    // which another object gets only if an admin chooses it.
    let title = |text| change(by_login("ben"), vec![set("title", text)]);
    run_at(&mut log, 100 + KEPT - 1, title("a")).expect("done");
    assert_eq!(log.directory.tombstones().len(), 1);
    run_at(&mut log, 100 + KEPT, title("b")).expect("done");
    assert!(
        log.directory.tombstones().is_empty() && log.directory.all_former_memberships().is_empty()
    );
    let gone = run_at(&mut log, 100 + KEPT + 1, restore(by_login("ana")));
    let object = by_login("ana");
    assert_eq!(gone, Err(Rejection::NotDeleted { object }));
    let email = vec![set("mail", "ana@example.org"), set("posix_number", "500")];
    run_at(&mut log, 100 + KEPT + 2, change(by_login("ben"), email)).expect("free");
    let again = |log: &mut CommandExecutingTestDirectory, ms| run_at(log, ms, create(9, "ana"));
    let refused = again(&mut log, 100 + RESERVED - 1).expect_err("reserved");
    let held = OwnershipReason::Reserved(Time(START + 100 + RESERVED));
    assert!(
        matches!(&refused, Rejection::ValueTaken { ownership: actual, .. } if *actual == held),
        "{refused:?}"
    );
    assert!(refused.to_string().contains("is reserved for account"));
    again(&mut log, 100 + RESERVED).expect("free");
}

#[test]
fn a_former_username_is_reserved_for_its_last_owner() {
    let mut log = log();
    run_at(&mut log, 100, rename(by_login("ana"), "anna")).expect("renamed");
    let by_old_name = run_at(&mut log, 101, delete(by_login("ana")));
    let object = by_login("ana");
    assert_eq!(by_old_name, Err(Rejection::NotFound { object }));
    run_at(&mut log, 102, rename(by_login("ben"), "ana")).expect_err("reserved");
    run_at(&mut log, 103, create(9, "ana")).expect_err("reserved");
    // An account can get its reserved former username back. Then the name that it gives up is
    // reserved.
    run_at(&mut log, 104, rename(by_login("anna"), "ana")).expect("its own");
    run_at(&mut log, 105, rename(by_login("ben"), "anna")).expect_err("reserved");
    run_at(&mut log, 104 + RESERVED, rename(by_login("ben"), "anna")).expect("free");
    let reserved: Vec<_> = log.directory.reserved().keys().collect();
    assert_eq!(reserved.len(), 1, "{reserved:?}");
    assert_eq!(reserved[0].owner, account_id(2));
}

#[test]
fn an_admin_frees_a_name_before_its_time() {
    let mut log = log();
    log.run(rename(by_login("ana"), "anna")).expect("renamed");
    let free = |log: &mut CommandExecutingTestDirectory, name: &str| {
        let ms = log.revision + 1;
        run_at(log, ms, free_name(name))
    };
    assert_eq!(free(&mut log, "ana"), Ok(Effect::Directory));
    log.run(create(9, "ana")).expect("free");
    log.run(delete(by_login("ben"))).expect("deleted");
    for name in ["ana", "anna", "ben", "nobody"] {
        let refused = Rejection::NotReserved { name: login(name) };
        assert!(refused.to_string().contains(name));
        assert_eq!(free(&mut log, name), Err(refused));
    }
}

#[test]
fn reserved_names_of_one_account_are_limited() {
    let mut log = log();
    let most = DirectoryLimit::ReservedNames.max();
    let name = |number: usize| format!("ana{number}");
    log.run(rename(by_login("ana"), &name(0))).expect("one");
    for number in 1..most {
        log.run(rename(by_login(&name(number - 1)), &name(number)))
            .expect("within the limit");
    }
    let limit = DirectoryLimit::ReservedNames;
    let last = by_login(&name(most - 1));
    let refused = log.run(rename(last.clone(), "more"));
    assert_eq!(
        refused.map(|made| made.object),
        Err(Rejection::LimitExceeded { limit })
    );
    log.run(rename(last, "ana")).expect("one of these");
    log.directory.assert_invariants();
}

#[test]
fn a_purge_leaves_no_value_of_it_anywhere() {
    let mut log = log();
    log.run(rename(by_login("ana"), "anna")).expect("8");
    let deletion = log.run(delete(by_login("anna"))).expect("9");
    let purged = log.run(purge(by_login("anna"))).expect("10");
    log.directory.assert_invariants();
    assert_eq!(purged.done, ObjectChangeKind::Purged);
    assert_eq!(purged.object.version, deletion.object.version);
    assert!(purged.object.attributes.is_empty());
    for revision in [1, 7, 8, 9, 10] {
        let record = record(&log, revision);
        assert!(record.is_redacted() && record.attributes.is_empty());
        assert_eq!(record.origin, None);
    }
    let all = format!("{:?}", log.directory.changes());
    for word in ["anna", "ana@example.org", "Head"] {
        assert!(!all.contains(word), "{word}");
    }
    // Erasing the account frees both of its former usernames at once, and it cannot be restored.
    log.run(create(8, "ana")).expect("free");
    log.run(create(9, "anna")).expect("free");
    let object = ObjectSelector::AccountId(account_id(1));
    for again in [restore(object.clone()), purge(object.clone())] {
        let refused = log.run(again).map(|made| made.object);
        let object = object.clone();
        assert_eq!(refused, Err(Rejection::NotDeleted { object }));
    }
    for revision in [1, 9, 10] {
        let revision = Revision(revision);
        let refused = log.run(Operation::Revert { revision });
        let why = Irreversible::Erased;
        let erased = Rejection::NotReversible { revision, why };
        assert_eq!(refused.map(|made| made.object), Err(erased));
    }
}

#[test]
fn a_purge_erases_the_history_after_the_restore_period() {
    let id = ObjectSelector::AccountId(account_id(1));
    for target in [id.clone(), by_login("ana")] {
        let mut log = log();
        log.run(delete(by_login("ana"))).expect("8");
        log.run(restore(id.clone())).expect("9");
        assert!(log.run(purge(target.clone())).is_err(), "she exists");
        log.run(delete(by_login("ana"))).expect("11");
        let mut later = |number, operation| {
            let command = command(request_at(number, 0), KEPT + 100 + number, operation);
            log.execute(&command).result.map(drop)
        };
        later(12, create(8, "cleo")).expect("the tombstone expires");
        let gone = Err(Rejection::NotDeleted { object: id.clone() });
        assert_eq!(later(13, restore(id.clone())), gone);
        later(14, purge(target)).expect("purged");
        assert_eq!(later(15, purge(id.clone())), gone);
        later(16, create(9, "ana")).expect("the username is free");
        log.directory.assert_invariants();
        assert!(!format!("{:?}", log.directory.changes()).contains("ana@example.org"));
    }
}

#[test]
fn a_retried_purge_gets_the_first_answer() {
    let mut log = log();
    log.run(delete(by_login("ana"))).expect("8");
    let purge = command(request_at(9, 0), 9, purge(by_login("ana")));
    let first = log.execute(&purge);
    let object = log.object.clone();
    assert_eq!(log.execute(&purge), first);
    let Ok(Effect::Object(change)) = first.result else {
        panic!("{first:?}");
    };
    let Ok(again) = object_in_first_answer(&log.directory, &change);
    assert_eq!(Some(again), object);
}

#[test]
fn only_deleted_objects_of_the_named_kind_are_restored_or_purged() {
    let mut log = log();
    for target in [by_login("ana"), by_login("nobody"), by_group_name("dev")] {
        for operation in [restore(target.clone()), purge(target.clone())] {
            let refused = log.run(operation).map(|made| made.object);
            let object = target.clone();
            assert_eq!(refused, Err(Rejection::NotDeleted { object }));
        }
    }
    log.run(delete(by_group_name("dev"))).expect("deleted");
    let refused = log.run(restore(ObjectSelector::AccountId(account_id(4))));
    assert!(
        matches!(
            refused,
            Err(Rejection::WrongKind {
                actual: ObjectKind::Group,
                ..
            })
        ),
        "{refused:?}"
    );
    // The id of a deleted object stays in use until its tombstone expires, so no new object can
    // have it.
    let reused = log.run(create(4, "cleo")).expect_err("in use");
    assert!(matches!(reused, Rejection::RequestReused { .. }));
}

#[test]
fn a_membership_returns_in_whichever_order_group_and_member_are_restored() {
    for member_first in [true, false] {
        for deleted_first in [by_login("ana"), by_group_name("dev")] {
            let mut log = log();
            let before = log.directory.memberships().clone();
            let other = if deleted_first == by_login("ana") {
                by_group_name("dev")
            } else {
                by_login("ana")
            };
            log.run(delete(deleted_first)).expect("deleted");
            log.run(delete(other)).expect("deleted");
            log.directory.assert_invariants();
            let mut order = [by_login("ana"), by_group_name("dev")];
            if !member_first {
                order.reverse();
            }
            for target in order {
                log.run(restore(target)).expect("restored");
                log.directory.assert_invariants();
            }
            assert_eq!(*log.directory.memberships(), before);
            assert!(log.directory.all_former_memberships().is_empty());
        }
    }
}

#[test]
fn a_restored_group_has_no_purged_members() {
    let mut log = log();
    log.run(delete(by_group_name("dev"))).expect("deleted");
    log.run(delete(by_login("ana"))).expect("deleted");
    log.run(purge(by_login("ana"))).expect("erased");
    log.run(restore(by_group_name("dev"))).expect("restored");
    log.directory.assert_invariants();
    let left: Vec<_> = log.directory.memberships().iter().copied().collect();
    let staff = [
        member(3, ObjectKind::User, 2),
        member(3, ObjectKind::Group, 4),
    ];
    assert_eq!(left, staff);
}

#[test]
fn a_group_is_not_restored_into_a_cycle() {
    let mut log = log();
    log.run(create_group(5, "team")).expect("made");
    log.run(members("dev", vec![by_group_name("team")], vec![]))
        .expect("staff > dev > team");
    log.run(delete(by_group_name("dev"))).expect("deleted");
    log.run(members("team", vec![by_group_name("staff")], vec![]))
        .expect("team > staff");
    let before = log.directory.clone();
    let refused = log
        .run(restore(by_group_name("dev")))
        .map(|made| made.object);
    assert!(
        matches!(refused, Err(Rejection::GroupCycle { .. })),
        "{refused:?}"
    );
    assert_eq!(log.directory.objects(), before.objects());
    log.run(members("team", vec![], vec![by_group_name("staff")]))
        .expect("taken out");
    log.run(restore(by_group_name("dev"))).expect("restored");
    log.directory.assert_invariants();
}

#[test]
fn a_deletion_is_undone_and_its_undoing_too() {
    let mut log = log();
    let revert = |revision| Operation::Revert {
        revision: Revision(revision),
    };
    log.run(delete(by_login("ana"))).expect("8");
    let back = log.run(revert(8)).expect("9");
    assert_eq!(back.done, ObjectChangeKind::Restored);
    assert_eq!(record(&log, 9).reverts, Some(Revision(8)));
    let refused = log.run(revert(8)).map(|made| made.object);
    assert!(
        matches!(refused, Err(Rejection::ChangedSince { later, .. }) if later == Some(Revision(9))),
        "{refused:?}"
    );
    let gone = log.run(revert(9)).expect("11");
    assert_eq!(gone.done, ObjectChangeKind::Deleted);
    log.run(revert(11)).expect("12");
    log.run(change(by_login("ana"), vec![set("title", "x")]))
        .expect("13");
    log.run(revert(12)).expect_err("changed since");
    log.directory.assert_invariants();
}

#[test]
fn only_admins_restore_an_account_that_would_get_a_role_back() {
    let mut log = log();
    let manager = create_with_password(9, "mona", "x");
    log.run(manager).expect("8");
    log.run(create_group(10, "managers")).expect("9");
    log.run(change(
        by_group_name("managers"),
        vec![set("role", "user_manager")],
    ))
    .expect("10");
    let mona_joins = members("managers", vec![by_login("mona")], vec![]);
    log.run(mona_joins).expect("11");
    log.run(members("managers", vec![by_login("ana")], vec![]))
        .expect("12");
    for name in ["ana", "ben"] {
        log.run(delete(by_login(name))).expect("deleted");
    }
    let mona = logged_in(9, 8);
    let refused = log.run_as(&mona, restore(by_login("ana")));
    assert!(matches!(refused, Err(Rejection::NotPermitted { .. })));
    log.run_as(&mona, restore(by_login("ben"))).expect("may");
    let refused = log.run_as(&Principal::Unauthenticated, restore(by_login("ana")));
    assert!(matches!(refused, Err(Rejection::NotPermitted { .. })));
    log.run(restore(by_login("ana"))).expect("an operator may");
}

#[test]
fn only_admins_restore_an_account_whose_deleted_group_has_a_role() {
    // The deleted account was a member of the group with the role, directly or through a nested
    // group.
    for inner in [None, Some("dev")] {
        let mut log = log();
        log.run(create_with_password(9, "mona", "x")).expect("8");
        for (id, name, role) in [(10, "managers", "user_manager"), (11, "admins", "operator")] {
            log.run(create_group(id, name)).expect("made");
            let role = vec![set("role", role)];
            log.run(change(by_group_name(name), role)).expect("given");
        }
        let mona = vec![by_login("mona")];
        log.run(members("managers", mona, vec![])).expect("joined");
        let member = inner.map_or(by_login("ana"), by_group_name);
        log.run(members("admins", vec![member], vec![]))
            .expect("joined");
        log.run(delete(by_login("ana"))).expect("deleted");
        for name in inner.into_iter().chain(["admins"]) {
            log.run(delete(by_group_name(name))).expect("deleted");
        }
        let mona = logged_in(9, 8);
        let refused = log.run_as(&mona, restore(by_login("ana")));
        assert!(
            matches!(refused, Err(Rejection::NotPermitted { .. })),
            "{inner:?}: {refused:?}"
        );
        log.run(restore(by_login("ana"))).expect("an operator may");
        log.directory.assert_invariants();
    }
}

#[test]
fn a_freed_name_is_in_no_record_after_a_purge() {
    let mut log = log();
    log.run(rename(by_login("ana"), "anna")).expect("8");
    let ms = log.revision + 1;
    run_at(&mut log, ms, free_name("ana")).expect("9");
    log.run(delete(by_login("anna"))).expect("10");
    log.run(purge(by_login("anna"))).expect("11");
    let all = format!("{:?}", log.directory.changes());
    assert!(!all.contains("\"ana\"") && !all.contains("anna"), "{all}");
}

#[test]
fn each_command_ends_a_few_expired_tombstones_and_reservations_until_none_is_left() {
    let mut log = log();
    for number in 20..30 {
        log.run(create(number, &format!("user{number}")))
            .expect("made");
    }
    for number in 20..30 {
        log.run(delete(by_login(&format!("user{number}"))))
            .expect("deleted");
    }
    let mut left = vec![log.directory.expiries().len()];
    let later = 2 * KEPT.max(RESERVED);
    for number in 0..12 {
        let title = if number % 2 == 0 { "a" } else { "b" };
        let title = change(by_login("ben"), vec![set("title", title)]);
        run_at(&mut log, later + number, title).expect("done");
        left.push(log.directory.expiries().len());
    }
    assert_eq!(left, [10, 8, 6, 4, 2, 0, 0, 0, 0, 0, 0, 0, 0]);
}
