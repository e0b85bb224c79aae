//! Tests of the rules for groups: names, members, and nested groups.

use crate::support::{
    CommandExecutingTestDirectory, account_id, by_group_name, by_login, change, command, create,
    create_group, create_with, delete, members, names, request_at, set, value,
};
use quorid_directory::{
    DirectoryLimit, Draft, GroupMemberEdits, HashChange, ObjectChangeKind, ObjectKind,
    ObjectSelector, Operation, OwnershipReason, Principal, Rejection, Revision, SchemaViolation,
    all_groups_of,
};

/// Creates a directory with the accounts `ana` (id 1) and `ben` (id 2) and the groups `staff` (id
/// 11), `dev` (id 12) and `ops` (id 13).
fn log() -> CommandExecutingTestDirectory {
    let mut log = CommandExecutingTestDirectory::new();
    for operation in [
        create(1, "ana"),
        create(2, "ben"),
        create_group(11, "staff"),
        create_group(12, "dev"),
        create_group(13, "ops"),
    ] {
        log.run(operation).expect("created");
    }
    log
}

/// All group memberships as pairs of group and member, by the numbers of their ids.
fn memberships(log: &CommandExecutingTestDirectory) -> Vec<(u8, u8)> {
    let all = log.directory.memberships().iter();
    all.map(|membership| {
        (
            membership.group.as_bytes()[0],
            membership.member.as_bytes()[0],
        )
    })
    .collect()
}

#[test]
fn members_are_added_and_removed_and_the_group_says_when() {
    let mut log = log();
    let added = log
        .run(members(
            "Staff",
            vec![by_login("ana"), by_group_name("dev")],
            vec![],
        ))
        .expect("added");
    assert_eq!(
        (added.done, added.object.id),
        (ObjectChangeKind::Changed, account_id(11))
    );
    assert_eq!(added.object.version, Revision(log.revision));
    assert_eq!(memberships(&log), [(11, 1), (11, 12)]);

    let removed = members("staff", vec![by_login("ben")], vec![by_login("ana")]);
    log.run(removed).expect("changed");
    assert_eq!(memberships(&log), [(11, 2), (11, 12)]);
    log.directory.assert_invariants();
}

/// Creates a group with an id, a name and members.
fn create_with_members(id: u8, name: &str, members: Vec<ObjectSelector>) -> Operation {
    Operation::Create {
        id: account_id(id),
        kind: ObjectKind::Group,
        edits: vec![set("group_name", name)],
        verifier: None,
        members,
    }
}

/// Sets the description of `staff` and changes its members, in one command.
fn describe_with_members(
    text: &str,
    add: Vec<ObjectSelector>,
    remove: Vec<ObjectSelector>,
) -> Operation {
    Operation::Change {
        target: by_group_name("staff"),
        expected_version: None,
        edits: vec![set("description", text)],
        verifier: HashChange::Keep,
        members: Some(GroupMemberEdits { add, remove }),
    }
}

#[test]
fn a_group_is_created_with_all_its_members_or_not_at_all() {
    let mut log = log();
    let refused = create_with_members(14, "sales", vec![by_login("ana"), by_login("nobody")]);
    let missing = log.run(refused).expect_err("no such account");
    assert!(matches!(missing, Rejection::NotFound { .. }), "{missing}");
    assert!(!log.directory.objects().contains_key(&account_id(14)));
    assert_eq!(memberships(&log), []);

    let both = vec![by_login("ana"), by_group_name("dev")];
    log.run(create_with_members(14, "sales", both))
        .expect("created");
    assert_eq!(memberships(&log), [(14, 1), (14, 12)]);
    log.directory.assert_invariants();

    let of_account = Operation::Create {
        id: account_id(15),
        kind: ObjectKind::User,
        edits: names("carl", "Carl"),
        verifier: None,
        members: vec![by_login("ana")],
    };
    let refused = log.run(of_account).expect_err("accounts have no members");
    assert!(matches!(refused, Rejection::WrongKind { .. }), "{refused}");
}

#[test]
fn attributes_and_members_change_together_and_one_revert_undoes_both() {
    let mut log = log();
    let described = |log: &CommandExecutingTestDirectory| {
        log.directory.objects()[&account_id(11)].attributes.len() > 1
    };
    let refused = describe_with_members("All", vec![by_group_name("staff")], vec![]);
    let cycle = log.run(refused).expect_err("a group in itself");
    assert!(matches!(cycle, Rejection::GroupCycle { .. }), "{cycle}");
    assert!(!described(&log));

    log.run(describe_with_members("All", vec![by_login("ana")], vec![]))
        .expect("changed");
    assert!(described(&log));
    assert_eq!(memberships(&log), [(11, 1)]);

    let revision = Revision(log.revision);
    log.run(Operation::Revert { revision }).expect("reverted");
    assert!(!described(&log));
    assert_eq!(memberships(&log), []);
    log.directory.assert_invariants();
}

#[test]
fn members_that_are_there_already_change_nothing() {
    let mut log = log();
    log.run(members("staff", vec![by_login("ana")], vec![]))
        .expect("added");
    let version = log.directory.objects()[&account_id(11)].version;
    let again = members("staff", vec![by_login("ana")], vec![by_login("ben")]);
    let changed = log.run(again).expect("nothing to do");
    assert_eq!(changed.object.version, version);
    assert_eq!(memberships(&log), [(11, 1)]);
}

#[test]
fn memberships_survive_renaming_the_group_and_the_account() {
    let mut log = log();
    log.run(members("staff", vec![by_login("ana")], vec![]))
        .expect("added");
    let rename = |target, name, to| change(target, vec![set(name, to)]);
    log.run(rename(by_group_name("staff"), "group_name", "Head office"))
        .expect("renamed");
    log.run(rename(by_login("ana"), "login_name", "ana.lima"))
        .expect("renamed");
    assert_eq!(memberships(&log), [(11, 1)]);
    log.directory.assert_invariants();
}

#[test]
fn deleting_an_account_removes_it_from_all_groups_and_gives_them_a_new_version() {
    let mut log = log();
    log.run(members(
        "staff",
        vec![by_login("ana"), by_group_name("dev")],
        vec![],
    ))
    .expect("added");
    log.run(members(
        "dev",
        vec![by_login("ana"), by_login("ben")],
        vec![],
    ))
    .expect("added");

    log.run(delete(by_login("ana"))).expect("deleted");
    assert_eq!(memberships(&log), [(11, 12), (12, 2)]);
    let version = |id| log.directory.objects()[&account_id(id)].version;
    assert_eq!(
        (version(11), version(12)),
        (Revision(log.revision), Revision(log.revision))
    );
    log.run(delete(by_group_name("dev"))).expect("deleted");
    assert_eq!(memberships(&log), []);
    log.directory.assert_invariants();
}

#[test]
fn groups_in_groups_are_found_from_their_members() {
    let mut log = log();
    log.run(members(
        "staff",
        vec![by_group_name("dev"), by_group_name("ops")],
        vec![],
    ))
    .expect("added");
    log.run(members("dev", vec![by_login("ana")], vec![]))
        .expect("added");
    log.run(members("ops", vec![by_login("ana")], vec![]))
        .expect("added");
    let of = |member| {
        let direct = log.directory.memberships();
        let Ok(groups) = all_groups_of(&account_id(member), |id| {
            let of = direct.iter().filter(|membership| membership.member == *id);
            Ok::<_, std::convert::Infallible>(of.map(|membership| membership.group).collect())
        });
        groups
    };
    assert_eq!(of(1), [account_id(12), account_id(13), account_id(11)]);
    assert_eq!(of(12), [account_id(11)]);
    assert_eq!(of(2), []);
}

#[test]
fn no_group_is_a_member_of_itself() {
    let mut log = log();
    for (group, member) in [("staff", "dev"), ("dev", "ops")] {
        log.run(members(group, vec![by_group_name(member)], vec![]))
            .expect("added");
    }
    for (group, member, ids) in [("ops", "staff", (13, 11)), ("dev", "dev", (12, 12))] {
        let refused = log.run(members(group, vec![by_group_name(member)], vec![]));
        let (group, member) = (account_id(ids.0), account_id(ids.1));
        assert_eq!(refused, Err(Rejection::GroupCycle { group, member }));
    }
    assert_eq!(memberships(&log), [(11, 12), (12, 13)]);
}

#[test]
fn groups_are_nested_eight_deep_at_most() {
    let mut log = CommandExecutingTestDirectory::new();
    for number in 1..=10 {
        log.run(create_group(number, &format!("g{number}")))
            .expect("created");
    }
    let chain = |from: u8| {
        members(
            &format!("g{from}"),
            vec![by_group_name(&format!("g{}", from + 1))],
            vec![],
        )
    };
    // Build two chains of nested groups: 1 > 2 > 3 > 4 and 5 > 6 > 7 > 8 > 9.
    for from in [1, 2, 3, 5, 6, 7, 8] {
        log.run(chain(from)).expect("added");
    }
    let limit = DirectoryLimit::GroupDepth;
    assert_eq!(log.run(chain(4)), Err(Rejection::LimitExceeded { limit }));
    log.run(members("g8", vec![], vec![by_group_name("g9")]))
        .expect("removed");
    log.run(chain(4)).expect("eight");
    assert_eq!(log.run(chain(8)), Err(Rejection::LimitExceeded { limit }));
}

/// Creates the groups `g0` to `g1000`. Ana is in all but the last.
fn thousand_groups() -> CommandExecutingTestDirectory {
    let mut log = CommandExecutingTestDirectory::new();
    log.run(create(1, "ana")).expect("created");
    let group = |number: usize| {
        let Operation::Create { kind, verifier, .. } = create_group(0, "g") else {
            unreachable!("a creation");
        };
        let mut id = [2; 16];
        id[..8].copy_from_slice(&number.to_be_bytes());
        Operation::Create {
            id: quorid_directory::ObjectId::from_bytes(id),
            kind,
            edits: vec![set("group_name", &format!("g{number}"))],
            verifier,
            members: Vec::new(),
        }
    };
    let most = DirectoryLimit::GroupsOfOne.max();
    // Ana joins every 25th group herself, and that one joins the next 24. Each join reads all
    // groups of the member.
    for number in 0..=most {
        log.run(group(number)).expect("created");
    }
    for inner in (0..most).step_by(25) {
        let member = by_group_name(&format!("g{inner}"));
        for outer in inner + 1..inner + 25 {
            log.run(members(&format!("g{outer}"), vec![member.clone()], vec![]))
                .expect("joined");
        }
        log.run(members(&format!("g{inner}"), vec![by_login("ana")], vec![]))
            .expect("joined");
    }
    log
}

#[test]
fn nobody_is_in_more_than_a_thousand_groups() {
    let refused = thousand_groups().run(members("g1000", vec![by_login("ana")], vec![]));
    let limit = DirectoryLimit::GroupsOfOne;
    assert_eq!(refused.err(), Some(Rejection::LimitExceeded { limit }));
}

#[test]
fn rules_put_nobody_into_more_than_a_thousand_groups() {
    let mut log = thousand_groups();
    for inner in (0..=1_000).step_by(25) {
        let rule = vec![set("member_rule", "department=Sales")];
        log.run(change(by_group_name(&format!("g{inner}")), rule))
            .expect("changed");
    }
    let hire = |id, name| {
        create_with(
            id,
            [names(name, name), vec![set("department", "Sales")]].concat(),
            None,
        )
    };
    let limit = DirectoryLimit::GroupsOfOne;
    let too_many = Err(Rejection::LimitExceeded { limit });
    let steps = [
        (hire(3, "ben"), too_many.clone()),
        (delete(by_group_name("g1")), Ok(())),
        (hire(3, "ben"), Ok(())),
        (create_group(9, "outer"), Ok(())),
        (
            members("outer", vec![by_group_name("g1000")], vec![]),
            Ok(()),
        ),
        (hire(4, "eva"), too_many),
    ];
    // Like the state of a server, a draft remembers the outer groups of each rule.
    let mut draft = Draft::new(&log.directory);
    for (revision, (operation, expected)) in (log.revision + 1..).zip(steps) {
        let command = command(request_at(revision, 0), revision, operation);
        assert_eq!(
            draft.execute(Revision(revision), &command),
            Ok(expected),
            "{command:?}"
        );
    }
}

#[test]
fn a_group_is_no_account_and_an_account_no_group() {
    let mut log = log();
    let group_as_account = ObjectSelector::AccountId(account_id(11));
    let account_as_group = ObjectSelector::GroupId(account_id(1));
    let title = || vec![set("title", "Boss")];
    for (operation, id, expected, actual) in [
        (
            delete(group_as_account.clone()),
            11,
            ObjectKind::User,
            ObjectKind::Group,
        ),
        (
            change(group_as_account.clone(), title()),
            11,
            ObjectKind::User,
            ObjectKind::Group,
        ),
        (
            delete(account_as_group),
            1,
            ObjectKind::Group,
            ObjectKind::User,
        ),
        (
            members("staff", vec![group_as_account], vec![]),
            11,
            ObjectKind::User,
            ObjectKind::Group,
        ),
    ] {
        let id = account_id(id);
        let wrong = Rejection::WrongKind {
            id,
            expected,
            actual,
        };
        assert_eq!(log.run(operation), Err(wrong));
    }
    let titled = change(by_group_name("staff"), title());
    let refused = log.run(titled).expect_err("groups have no title");
    assert!(matches!(
        refused,
        Rejection::SchemaViolation {
            violation: SchemaViolation::Kind,
            ..
        }
    ));
}

#[test]
fn unauthenticated_clients_cannot_change_groups() {
    let mut log = log();
    let described = change(by_group_name("staff"), vec![set("description", "all")]);
    for operation in [
        create_group(14, "hr"),
        described,
        delete(by_group_name("staff")),
        members("staff", vec![by_login("ana")], vec![]),
    ] {
        let before = log.directory.objects().clone();
        let refused = log
            .run_as(&Principal::Unauthenticated, operation)
            .expect_err("not an operator");
        assert!(
            matches!(refused, Rejection::NotPermitted { .. }),
            "{refused}"
        );
        assert_eq!(*log.directory.objects(), before);
    }
}

#[test]
fn one_member_that_is_missing_is_an_error_and_no_other_is_added() {
    let mut log = log();
    let with_unknown = members("staff", vec![by_login("ana"), by_login("cleo")], vec![]);
    let object = by_login("cleo");
    assert_eq!(log.run(with_unknown), Err(Rejection::NotFound { object }));
    assert_eq!(memberships(&log), []);
}

#[test]
fn no_two_groups_have_one_name_but_a_group_and_an_account_may() {
    let mut log = log();
    let taken = log.run(create_group(14, "STAFF"));
    let attribute = quorid_directory::GROUP_NAME;
    let holder = account_id(11);
    let taken_name = Rejection::ValueTaken {
        attribute: attribute.into(),
        value: value("group_name", "STAFF"),
        kind: ObjectKind::Group,
        holder,
        ownership: OwnershipReason::Current,
    };
    assert!(taken_name.to_string().contains("belongs to group"));
    assert_eq!(taken, Err(taken_name));
    log.run(create_group(14, "ana"))
        .expect("a group of that name");
}
