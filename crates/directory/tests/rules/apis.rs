//! Rules for APIs: used assertions, and the names by which groups grant.

use quorid_directory::{
    Assertion, Command, ObjectKind, Operation, Rejection, Role, SchemaViolation, Time, grant_value,
};

use crate::support::{
    CommandExecutingTestDirectory, START, account_id, by_group_name, by_login, change, command,
    create_group, create_with_password, delete, logged_in, members, rename, request_at, set,
};

/// Creates a service that has an address as the value of `attribute`.
fn create_service(id: u8, name: &str, attribute: &str) -> Operation {
    Operation::Create {
        id: account_id(id),
        kind: ObjectKind::Service,
        edits: vec![set("login_name", name), set(attribute, "https://a.example")],
        verifier: None,
        members: Vec::new(),
    }
}

fn use_at(
    log: &mut CommandExecutingTestDirectory,
    ms: u64,
    client: u8,
    jti: &str,
    until_ms: u64,
) -> bool {
    let assertion = Assertion::new(&account_id(client), jti, Time(START + until_ms));
    let request = request_at(log.revision, 0);
    log.execute(&command(request, ms, Operation::UseAssertion(assertion)))
        .result
        .is_ok()
}

#[test]
fn an_assertion_is_used_once_and_never_after_its_expiry() {
    let mut log = CommandExecutingTestDirectory::new();
    for (ms, client, jti, until_ms, is_accepted) in [
        (1, 1, "a", 100, true),
        (2, 1, "a", 100, false),
        (3, 1, "a", 200, false),
        (4, 2, "a", 100, true),
        (100, 1, "a", 100, false),
        (101, 1, "a", 200, true),
        // The leader's clock is behind the directory's, by which the assertion has expired.
        (50, 2, "a", 100, false),
    ] {
        assert_eq!(
            use_at(&mut log, ms, client, jti, until_ms),
            is_accepted,
            "at {ms}"
        );
    }
}

#[test]
fn a_clock_that_was_ahead_lets_no_assertion_be_used_again() {
    let mut log = CommandExecutingTestDirectory::new();
    assert!(use_at(&mut log, 1, 1, "a", 60_000));
    let id = Assertion::new(&account_id(1), "a", Time(0)).id;
    for jti in 0..50 {
        assert!(use_at(&mut log, 200_000, 1, &jti.to_string(), 300_000));
    }
    assert!(
        log.directory
            .assertions()
            .all(|assertion| assertion.id != id)
    );
    assert!(!use_at(&mut log, 2, 1, "a", 60_000));
    assert!(use_at(&mut log, 2, 1, "b", 60_001));
}

#[test]
fn expired_assertions_do_not_pile_up_and_valid_ones_stay() {
    let mut log = CommandExecutingTestDirectory::new();
    for ms in 1..=2_000 {
        assert!(use_at(&mut log, ms, 1, &ms.to_string(), ms + 100));
    }
    let valid = log
        .directory
        .assertions()
        .filter(|assertion| assertion.expires > Time(START + 2_000));
    assert_eq!(valid.count(), 100);
    assert!(log.directory.assertions().count() < 150);
}

#[test]
fn a_grant_has_the_name_of_its_service_once() {
    for (name, value) in [
        ("read", "billing:read"),
        ("billing:read", "billing:read"),
        ("mcp:tools", "billing:mcp:tools"),
    ] {
        assert_eq!(grant_value("billing", name), value);
    }
}

#[test]
fn a_user_manager_neither_grants_nor_moves_an_api_to_the_name_of_other_grants() {
    let mut log = CommandExecutingTestDirectory::new();
    log.run(create_with_password(1, "ana", "x")).expect("made");
    log.run(create_group(2, "managers")).expect("made");
    log.run(members("managers", vec![by_login("ana")], vec![]))
        .expect("joined");
    log.run(change(
        by_group_name("managers"),
        vec![set("role", "user_manager")],
    ))
    .expect("changed");
    log.run(create_group(3, "staff")).expect("made");
    for (id, name, attribute) in [
        (4, "api", "api_address"),
        (5, "agent", "client_alias"),
        (6, "plain", "description"),
    ] {
        log.run(create_service(id, name, attribute)).expect("made");
    }
    for (operation, is_allowed) in [
        (
            change(by_group_name("staff"), vec![set("grants", "api:read")]),
            false,
        ),
        (
            change(by_login("plain"), vec![set("calls_api", "api")]),
            false,
        ),
        (rename(by_login("api"), "lunch"), false),
        (rename(by_login("agent"), "lunch"), false),
        (rename(by_login("plain"), "lunch"), true),
    ] {
        let command = Command {
            principal: logged_in(1, 1),
            ..command(request_at(log.revision, 1), log.revision, operation)
        };
        match log.execute(&command).result {
            Ok(_) => assert!(is_allowed, "{command:?}"),
            Err(Rejection::NotPermitted { role, .. }) => {
                assert!(!is_allowed && role == Role::Operator)
            }
            Err(other) => panic!("{other:?}"),
        }
    }
}

#[test]
fn the_only_group_that_opens_an_api_is_not_deleted() {
    let mut log = CommandExecutingTestDirectory::new();
    log.run(create_service(1, "payroll", "api_address"))
        .expect("made");
    log.run(create_group(2, "staff")).expect("made");
    log.run(change(
        by_group_name("staff"),
        vec![set("opens_app", "payroll")],
    ))
    .expect("changed");
    let refused = log.run(delete(by_group_name("staff")));
    assert!(matches!(
        refused,
        Err(Rejection::SchemaViolation {
            violation: SchemaViolation::OnlyGroupOfApp,
            ..
        })
    ));
}
