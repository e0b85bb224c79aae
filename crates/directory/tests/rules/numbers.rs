//! Tests of POSIX numbers, which the directory or an admin assigns.

use crate::support::{
    CommandExecutingTestDirectory, account_id, by_group_name, by_login, change, create,
    create_group, delete, names, number, purge, set, value,
};
use quorid_directory::{
    AttributeEdit, AttributeValue, EditAction, GROUP_NAME, LOGIN_NAME, NUMBERS_FROM, ObjectKind,
    ObjectSelector, Operation, OwnershipReason, POSIX_NUMBER, Rejection, SchemaViolation,
};

fn assign(target: ObjectSelector) -> Operation {
    change(target, vec![AttributeEdit::assign_posix_number()])
}

fn give(target: ObjectSelector, number: &str) -> Operation {
    change(target, vec![set("posix_number", number)])
}

fn take_away(target: ObjectSelector) -> Operation {
    let edit = AttributeEdit {
        attribute: POSIX_NUMBER,
        action: EditAction::Clear,
    };
    change(target, vec![edit])
}

fn number_of(log: &CommandExecutingTestDirectory, id: u8) -> Option<u64> {
    match log.directory.objects()[&account_id(id)].values(POSIX_NUMBER) {
        [AttributeValue::Number(number)] => Some(*number),
        _ => None,
    }
}

fn log() -> CommandExecutingTestDirectory {
    let mut log = CommandExecutingTestDirectory::new();
    for operation in [
        create(1, "ana"),
        create(2, "ben"),
        create_group(11, "staff"),
    ] {
        log.run(operation).expect("created");
    }
    log
}

#[test]
fn accounts_and_groups_get_numbers_of_one_space() {
    let mut log = log();
    for target in [by_login("ana"), by_group_name("staff"), by_login("ben")] {
        log.run(assign(target)).expect("a number");
    }
    let numbers = [1, 11, 2].map(|id| number_of(&log, id));
    let from = NUMBERS_FROM;
    assert_eq!(numbers, [Some(from), Some(from + 1), Some(from + 2)]);
    log.run(assign(by_login("ana"))).expect("it has one");
    assert_eq!(number_of(&log, 1), Some(from), "and keeps it");
    log.directory.assert_invariants();
}

#[test]
fn a_new_account_gets_its_number_at_once() {
    let mut log = CommandExecutingTestDirectory::new();
    let edits = [
        names("ana", "Ana"),
        vec![AttributeEdit::assign_posix_number()],
    ]
    .concat();
    let new = Operation::Create {
        id: account_id(1),
        kind: ObjectKind::User,
        edits,
        verifier: None,
        members: Vec::new(),
    };
    log.run(new).expect("created");
    assert_eq!(number_of(&log, 1), Some(NUMBERS_FROM));
}

#[test]
fn no_posix_number_is_assigned_twice() {
    let mut log = log();
    log.run(assign(by_login("ana"))).expect("a number");
    log.run(delete(by_login("ana"))).expect("deleted");
    log.run(assign(by_login("ben"))).expect("a number");
    assert_eq!(number_of(&log, 2), Some(NUMBERS_FROM + 1));
    log.run(take_away(by_login("ben"))).expect("cleared");
    log.run(assign(by_login("ben"))).expect("a number");
    assert_eq!(number_of(&log, 2), Some(NUMBERS_FROM + 2));
    // The directory does not assign a POSIX number that an admin chose for a group, even after
    // the group is deleted.
    let next = (NUMBERS_FROM + 3).to_string();
    log.run(give(by_group_name("staff"), &next)).expect("free");
    log.run(delete(by_group_name("staff"))).expect("deleted");
    log.run(take_away(by_login("ben"))).expect("cleared");
    log.run(assign(by_login("ben"))).expect("a number");
    assert_eq!(number_of(&log, 2), Some(NUMBERS_FROM + 4));
    log.directory.assert_invariants();
}

#[test]
fn an_admin_gives_any_number_that_nobody_has() {
    let mut log = log();
    log.run(give(by_login("ana"), "500")).expect("free");
    let taken = Rejection::ValueTaken {
        attribute: POSIX_NUMBER.into(),
        value: value("posix_number", "500"),
        kind: ObjectKind::User,
        holder: account_id(1),
        ownership: OwnershipReason::Current,
    };
    assert_eq!(log.run(give(by_group_name("staff"), "500")), Err(taken));
    // An object can get its former POSIX number again. Another object can get the number only after
    // the former owner was erased.
    log.run(take_away(by_login("ana"))).expect("cleared");
    log.run(give(by_login("ana"), "500")).expect("its own");
    log.run(delete(by_login("ana"))).expect("deleted");
    let kept = log.run(give(by_login("ben"), "500"));
    kept.expect_err("it would come back with its account");
    log.run(purge(by_login("ana"))).expect("erased");
    log.run(give(by_login("ben"), "500")).expect("left");
    assert_eq!(number_of(&log, 2), Some(500));
    log.directory.assert_invariants();
}

#[test]
fn an_object_with_a_posix_number_needs_a_posix_name() {
    let mut log = log();
    log.run(create(3, "νίκος")).expect("created");
    log.run(create_group(12, "Head office")).expect("created");
    for (operation, attribute) in [
        (assign(by_login("νίκος")), LOGIN_NAME),
        (assign(by_group_name("Head office")), GROUP_NAME),
    ] {
        let violation = SchemaViolation::PosixName;
        let refused = Rejection::SchemaViolation {
            attribute: attribute.into(),
            violation,
        };
        assert_eq!(log.run(operation), Err(refused));
    }
    log.run(assign(by_login("ana"))).expect("a number");
    let renamed = vec![set("login_name", "ana+lima")];
    let renamed = log.run(change(by_login("ana"), renamed));
    assert!(matches!(
        renamed,
        Err(Rejection::SchemaViolation {
            violation: SchemaViolation::PosixName,
            ..
        })
    ));
}

#[test]
fn only_numbers_are_assigned() {
    let mut log = log();
    let edit = AttributeEdit {
        attribute: number("title"),
        action: EditAction::Assign,
    };
    let refused = log.run(change(by_login("ana"), vec![edit]));
    assert!(matches!(
        refused,
        Err(Rejection::SchemaViolation {
            violation: SchemaViolation::Value,
            ..
        })
    ));
}

#[test]
fn a_posix_name_has_dots_from_level_13_but_never_begins_with_one() {
    for (level, name, is_valid) in [
        (13, "ana.lima", true),
        (12, "ana.lima", false),
        (13, ".", false),
        (13, "..", false),
        (13, ".ssh", false),
    ] {
        let mut log = crate::levels::log_at(quorid_directory::FeatureLevel(level));
        log.run(create(1, name)).expect("created");
        log.run(create_group(2, name)).expect("created");
        for (target, attribute) in [
            (by_login(name), LOGIN_NAME),
            (by_group_name(name), GROUP_NAME),
        ] {
            let refused = (!is_valid).then(|| Rejection::SchemaViolation {
                attribute: attribute.into(),
                violation: SchemaViolation::PosixName,
            });
            assert_eq!(log.run(assign(target)).err(), refused, "{name} at {level}");
        }
    }
}
