//! Tests of locks after too many wrong passwords: their effect on an account, and how they end.

use quorid_directory::{
    Command, DirectoryObject, HashChange, ObjectView as _, Operation, Principal, Rejection, Time,
};

use crate::support::{
    CommandExecutingTestDirectory, START, account_id, by_login, change, change_verifier, command,
    create_with_password, request_at, set, verifier,
};

const MINUTE_MS: u64 = 60_000;

fn lock(request: u64, until: u64) -> Command {
    let operation = Operation::Lock {
        account: account_id(1),
        until: Time(until),
    };
    Command {
        principal: Principal::Unauthenticated,
        ..command(request_at(request, 0), request, operation)
    }
}

fn run(log: &mut CommandExecutingTestDirectory, request: u64, operation: Operation) {
    let outcome = log.execute(&command(request_at(request, 0), request, operation));
    outcome.result.expect("done");
}

fn with_ana() -> CommandExecutingTestDirectory {
    let mut log = CommandExecutingTestDirectory::new();
    run(&mut log, 1, create_with_password(1, "ana", "salt"));
    log
}

fn ana(log: &CommandExecutingTestDirectory) -> DirectoryObject {
    let Ok(ana) = log.directory.object(&account_id(1));
    ana.expect("there")
}

#[test]
fn an_account_is_locked_until_a_time_and_what_it_may_do_stays() {
    let mut log = with_ana();
    let until = START + 15 * MINUTE_MS;
    log.execute(&lock(2, until)).result.expect("locked");
    let ana = ana(&log);
    assert!(ana.is_locked(Time(until - 1)));
    assert!(!ana.is_locked(Time(until)));
    assert!(ana.may_log_in(Time(START)), "where it has logged in before");
}

#[test]
fn a_shorter_lock_does_not_end_a_longer_one() {
    let mut log = with_ana();
    for (request, minutes) in [(2, 15), (3, 5)] {
        let locked = log.execute(&lock(request, START + minutes * MINUTE_MS));
        locked.result.expect("locked");
    }
    assert!(ana(&log).is_locked(Time(START + 14 * MINUTE_MS)));
}

#[test]
fn a_new_password_or_clearing_the_attribute_ends_a_lock() {
    let cleared = quorid_directory::AttributeEdit {
        action: quorid_directory::EditAction::Clear,
        ..set("locked_until", "2026-12-31")
    };
    let new = HashChange::Set(verifier("pepper"));
    for lifts in [
        change(by_login("ana"), vec![cleared]),
        change_verifier(by_login("ana"), new),
    ] {
        let mut log = with_ana();
        log.execute(&lock(2, START + MINUTE_MS))
            .result
            .expect("locked");
        run(&mut log, 3, set_title());
        assert!(ana(&log).is_locked(Time(START)), "other changes leave it");
        run(&mut log, 4, lifts);
        assert!(!ana(&log).is_locked(Time(START)));
    }
}

fn set_title() -> Operation {
    change(by_login("ana"), vec![set("title", "Dr")])
}

#[test]
fn a_lock_of_a_missing_account_is_refused_and_a_far_future_time_is_valid() {
    let refused = CommandExecutingTestDirectory::new()
        .execute(&lock(1, START))
        .result;
    assert!(
        matches!(refused, Err(Rejection::NotFound { .. })),
        "{refused:?}"
    );
    let mut log = with_ana();
    log.execute(&lock(2, u64::MAX)).result.expect("locked");
    assert!(ana(&log).is_locked(Time(START)));
}
