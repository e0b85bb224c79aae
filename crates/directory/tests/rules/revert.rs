//! Tests of reverts: the values that a revert restores, and the later changes that prevent it.

use crate::support::{
    CommandExecutingTestDirectory, TestCommandObjectChange, account_id, by_group_name, by_login,
    change, change_verifier, command, create, create_group, create_with_password, delete,
    logged_in, members, request_at, set, verifier,
};
use quorid_directory::{
    AttributeEdit, DirectoryHistoryReader as _, EditAction, HashChange, Irreversible,
    ObjectChangeKind, ObjectKind, Operation, Rejection, Revision, Role, Schema,
};

/// Creates a directory with the accounts `ana` (id 1, with a password) and `ben` (id 2) and the
/// group `staff` (id 11). `ana` joins `staff` at revision 4.
fn log() -> CommandExecutingTestDirectory {
    let mut log = CommandExecutingTestDirectory::new();
    for operation in [
        create_with_password(1, "ana", "x"),
        create(2, "ben"),
        create_group(11, "staff"),
        members("staff", vec![by_login("ana")], vec![]),
    ] {
        log.run(operation).expect("done");
    }
    log
}

fn revert(revision: u64) -> Operation {
    let revision = Revision(revision);
    Operation::Revert { revision }
}

fn phone(text: &str) -> Operation {
    change(by_login("ana"), vec![set("phone", text)])
}

fn since(
    revision: u64,
    id: u8,
    kind: ObjectKind,
    attribute: Option<&str>,
    later: u64,
) -> Rejection {
    let number = |name: &str| Schema::builtin().by_name(name).expect("a name").number;
    Rejection::ChangedSince {
        revision: Revision(revision),
        id: account_id(id),
        kind,
        attribute: attribute.map(|name| Schema::builtin().name(number(name))),
        later: Some(Revision(later)),
    }
}

fn attributes(made: &TestCommandObjectChange) -> Vec<Vec<quorid_directory::AttributeValue>> {
    made.object.attributes.values().cloned().collect()
}

#[test]
fn a_revert_restores_attributes_and_its_record_names_the_reverted_change() {
    let mut log = log();
    let before = log.run(phone("+351 21")).expect("5").object;
    let edits = vec![
        set("phone", "+351 22"),
        set("title", "Head"),
        set("login_name", "anna"),
    ];
    log.run(change(by_login("ana"), edits)).expect("6");
    let undone = log.run(revert(6)).expect("7");
    assert_eq!(undone.done, ObjectChangeKind::Changed);
    assert_eq!(undone.object.attributes, before.attributes);
    assert_eq!(undone.object.version, Revision(7));
    let Ok(Some(record)) = log.directory.change(Revision(7)) else {
        panic!("no record");
    };
    assert_eq!(record.reverts, Some(Revision(6)));
    // A revert is a change, so it can be reverted too.
    let again = log.run(revert(7)).expect("8");
    assert_eq!(again.object.username(), "anna");
    assert_eq!(attributes(&again).len(), 4);
    log.directory.assert_invariants();
}

#[test]
fn a_later_change_of_the_same_values_prevents_a_revert_and_is_named() {
    let mut log = log();
    log.run(phone("+351 21")).expect("5");
    log.run(change(by_login("ana"), vec![set("title", "Head")]))
        .expect("6");
    log.run(phone("+351 22")).expect("7");
    let before = log.directory.objects().clone();
    let refused = log.run(revert(5)).expect_err("the phone is another one");
    assert_eq!(refused, since(5, 1, ObjectKind::User, Some("phone"), 7));
    let message = refused.to_string();
    assert!(
        message.contains("revision 5") && message.contains("phone of account"),
        "{message}"
    );
    assert!(message.contains("at revision 7"), "{message}");
    assert_eq!(*log.directory.objects(), before);
    // A later change of other attributes does not prevent the revert.
    log.run(revert(6)).expect("the title is as it was left");
    // The phone number was changed and changed back since revision 5. That does not prevent a
    // revert of revision 5 either.
    log.run(phone("+351 21")).expect("done");
    log.run(revert(5)).expect("as it was left");
}

#[test]
fn a_revert_restores_the_members() {
    let mut log = log();
    let add = vec![by_login("ben")];
    log.run(members("staff", add, vec![by_login("ana")]))
        .expect("5");
    log.run(revert(5)).expect("6");
    let all = log
        .directory
        .memberships()
        .iter()
        .map(|membership| membership.member);
    assert_eq!(all.collect::<Vec<_>>(), [account_id(1)]);
    // The account `ben` is not a member any more, so the change that added it cannot be reverted
    // again.
    let refused = log.run(revert(5)).expect_err("undone already");
    assert_eq!(refused, since(5, 11, ObjectKind::Group, None, 6));
    log.run(revert(6)).expect("8");
    log.run(delete(by_login("ben"))).expect("9");
    let refused = log.run(revert(8)).expect_err("Ben is gone");
    assert_eq!(refused, since(8, 11, ObjectKind::Group, None, 9));
    log.directory.assert_invariants();
}

#[test]
fn a_creation_is_reverted_only_if_the_object_did_not_change_since() {
    let mut log = log();
    let refused = log.run(revert(1)).expect_err("Ana is in a group");
    assert_eq!(refused, since(1, 1, ObjectKind::User, None, 4));
    let refused = log.run(revert(3)).expect_err("staff has a member");
    assert_eq!(refused, since(3, 11, ObjectKind::Group, None, 4));
    let gone = log.run(revert(2)).expect("Ben is as he was made");
    assert_eq!(
        (gone.done, gone.object.username()),
        (ObjectChangeKind::Deleted, "ben")
    );
    let refused = log.run(revert(2)).expect_err("he is gone");
    assert_eq!(refused, since(2, 2, ObjectKind::User, None, 7));
    log.directory.assert_invariants();
}

#[test]
fn passwords_and_deletions_without_a_tombstone_cannot_be_reverted() {
    let mut log = log().that_keeps_nothing();
    let set_password = |salt| {
        let to = HashChange::Set(verifier(salt));
        change_verifier(by_login("ana"), to)
    };
    log.run(set_password("y")).expect("5");
    log.run(delete(by_login("ben"))).expect("6");
    for (revision, why) in [(5, Irreversible::Password), (6, Irreversible::Deletion)] {
        let refused = log.run(revert(revision)).expect_err("not reversible");
        let revision = Revision(revision);
        assert_eq!(refused, Rejection::NotReversible { revision, why });
    }
    for revision in [0, 8, 99] {
        let refused = log.run(revert(revision)).expect_err("no change");
        let revision = Revision(revision);
        assert_eq!(refused, Rejection::NoChange { revision });
    }
}

#[test]
fn a_value_that_somebody_else_took_meanwhile_stays_theirs() {
    let mut log = log().that_keeps_nothing();
    log.run(change(by_login("ana"), vec![set("login_name", "anna")]))
        .expect("5");
    log.run(create(9, "ana")).expect("6");
    let refused = log.run(revert(5)).expect_err("taken");
    assert!(matches!(refused, Rejection::ValueTaken { holder, .. } if holder == account_id(9)));
}

#[test]
fn a_revert_needs_the_permissions_of_the_opposite_change() {
    let mut log = log();
    log.run(change(by_login("ana"), vec![set("title", "Head")]))
        .expect("5");
    log.run(phone("+351 21")).expect("6");
    let ana = logged_in(1, 1);
    let refused = log.run_as(&ana, revert(5)).expect_err("for managers");
    assert!(matches!(
        refused,
        Rejection::NotPermitted {
            attribute: Some(_),
            role: Role::UserManager
        }
    ));
    log.run_as(&ana, revert(6)).expect("her own phone");
    let refused = log.run_as(&ana, revert(4)).expect_err("not her group");
    assert!(matches!(refused, Rejection::NotPermitted { .. }));
    let refused = log.run_as(&ana, revert(2)).expect_err("not her account");
    assert!(matches!(refused, Rejection::NotPermitted { .. }));
    // Only clients that can read the history may learn from a rejection that the object was
    // deleted.
    log.run(delete(by_login("ben"))).expect("deleted");
    let refused = log.run_as(&ana, revert(2)).expect_err("not her account");
    assert!(matches!(refused, Rejection::NotPermitted { .. }));
}

#[test]
fn a_retried_revert_is_executed_once() {
    let mut log = log();
    log.run(phone("+351 21")).expect("5");
    let undo = command(request_at(50, 0), 50, revert(5));
    let first = log.execute(&undo);
    let clear = AttributeEdit {
        attribute: Schema::builtin().by_name("phone").expect("one").number,
        action: EditAction::Clear,
    };
    log.run(change(by_login("ana"), vec![clear])).expect("done");
    assert_eq!(log.execute(&undo), first);
    assert_ne!(
        undo.fingerprint(),
        command(request_at(50, 0), 50, revert(6)).fingerprint()
    );
    let staff = by_group_name("staff");
    assert!(log.run(delete(staff)).is_ok());
}
