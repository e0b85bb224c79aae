//! Tests of the day of an account's last login.

use quorid_directory::{
    FeatureLevel, MemoryState, ObjectView as _, Operation, Principal, Time, TokenScope,
};

use crate::{
    support::{
        CommandExecutingTestDirectory, START, account_id, admin, by_login, create_token,
        create_with_password, delete, logged_in, new_token, restore, token_id,
    },
    tokens::{DAY_MS, ask_at, session},
};

/// Creates a directory with the account `ana`, which has a password and token 1.
fn log_at(level: FeatureLevel) -> CommandExecutingTestDirectory {
    let mut log = CommandExecutingTestDirectory {
        directory: MemoryState::at_level(level),
        ..CommandExecutingTestDirectory::new()
    };
    log.run(create_with_password(1, "ana", "x")).expect("made");
    log.run(create_token(
        by_login("ana"),
        new_token(1, TokenScope::Read),
    ))
    .expect("created");
    log
}

fn last_login(log: &CommandExecutingTestDirectory) -> Option<Time> {
    let Ok(day) = log.directory.last_login(&account_id(1));
    day
}

/// The ways to log in: with a password, with a token, and to a session.
fn logins() -> [(Principal, Operation); 3] {
    [
        (
            Principal::Unauthenticated,
            Operation::NoteLogin {
                account: account_id(1),
            },
        ),
        (
            Principal::Unauthenticated,
            Operation::NoteTokenUse { token: token_id(1) },
        ),
        (logged_in(1, 1), create_token(by_login("ana"), session(2))),
    ]
}

#[test]
fn every_kind_of_login_stores_its_day_and_leaves_the_account_unchanged() {
    for (principal, login) in logins() {
        let mut log = log_at(FeatureLevel::SUPPORTED);
        let before = log.directory.objects().clone();
        assert_eq!(last_login(&log), None);
        ask_at(&mut log, 3 * DAY_MS, principal, login.clone())
            .result
            .expect("stored");
        assert_eq!(
            last_login(&log),
            Some(Time((START / DAY_MS + 3) * DAY_MS)),
            "{login:?}"
        );
        assert_eq!(log.directory.objects(), &before, "{login:?}");
    }
}

#[test]
fn no_login_is_stored_while_older_servers_may_be_members() {
    for (principal, login) in logins() {
        let mut log = log_at(FeatureLevel(11));
        ask_at(&mut log, DAY_MS, principal, login.clone());
        assert_eq!(last_login(&log), None, "{login:?}");
    }
}

#[test]
fn a_deletion_removes_the_last_login() {
    let mut log = log_at(FeatureLevel::SUPPORTED);
    let [(principal, login), ..] = logins();
    ask_at(&mut log, 5, principal.clone(), login.clone())
        .result
        .expect("stored");
    ask_at(&mut log, 6, admin(), delete(by_login("ana")))
        .result
        .expect("deleted");
    ask_at(&mut log, 7, principal, login)
        .result
        .expect_err("no such account");
    ask_at(&mut log, 8, admin(), restore(by_login("ana")))
        .result
        .expect("restored");
    assert_eq!(last_login(&log), None);
}
