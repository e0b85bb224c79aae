//! Tests of password reset links: the clients that can create them, and when they become invalid.

use quorid_directory::{FeatureLevel, HashChange, Operation, Principal, Rejection, Role};

use crate::{
    levels::log_at,
    support::{
        CommandExecutingTestDirectory, admin, by_group_name, by_login, change, change_verifier,
        create_group, create_token, create_with_password, logged_in, members, set, token_id,
        verifier, with_token,
    },
    tokens::{ask_at, ids, password_link},
};

const MINUTE_MS: u64 = 60_000;

/// Creates a directory with three accounts that have passwords: `ana` with an email address, `ben`
/// with the help desk role, and `olga` with the admin role.
fn log() -> CommandExecutingTestDirectory {
    let mut log = CommandExecutingTestDirectory::new();
    for (id, name) in [(1, "ana"), (2, "ben"), (3, "olga")] {
        log.run(create_with_password(id, name, "x")).expect("made");
    }
    let email = set("mail", "ana@example.org");
    log.run(change(by_login("ana"), vec![email]))
        .expect("changed");
    give(&mut log, 5, Role::HelpDesk, "ben");
    give(&mut log, 6, Role::Operator, "olga");
    log
}

/// Gives an account a role through a new group.
pub(crate) fn give(log: &mut CommandExecutingTestDirectory, group: u8, role: Role, name: &str) {
    let given = set("role", role.as_str());
    for operation in [
        create_group(group, role.as_str()),
        change(by_group_name(role.as_str()), vec![given]),
        members(role.as_str(), vec![by_login(name)], vec![]),
    ] {
        log.run(operation).expect("changed");
    }
}

/// An operation that creates a password reset link for the account `ana`.
fn link(number: u8) -> Operation {
    create_token(by_login("ana"), password_link(number))
}

#[test]
fn a_link_for_a_privileged_account_must_come_from_the_account_or_an_admin() {
    for (maker, is_good) in [
        (Principal::Unauthenticated, false),
        (logged_in(2, 2), false),
        (logged_in(1, 1), true),
        (logged_in(3, 3), true),
        (admin(), true),
    ] {
        let mut log = log();
        let made = ask_at(&mut log, MINUTE_MS, maker.clone(), link(9));
        made.result.expect("created");
        give(&mut log, 7, Role::Reader, "ana");
        assert_eq!(ids(&log), [token_id(9)]);
        let set = change_verifier(by_login("ana"), HashChange::Set(verifier("new")));
        let answer = log.run_as(&with_token(9, 1), set).map(|_| ());
        let token = token_id(9);
        let expected = if is_good {
            Ok(())
        } else {
            Err(Rejection::TokenEnded { token })
        };
        assert_eq!(answer, expected, "{maker:?}");
    }
}

#[test]
fn links_requested_without_login_need_a_pause_after_any_other_link() {
    let mut log = log();
    for (number, ms, maker, is_made) in [
        (1, MINUTE_MS, Principal::Unauthenticated, true),
        (2, 16 * MINUTE_MS - 1, Principal::Unauthenticated, false),
        (3, 16 * MINUTE_MS, Principal::Unauthenticated, true),
        (4, 17 * MINUTE_MS, admin(), true),
        (5, 32 * MINUTE_MS - 1, Principal::Unauthenticated, false),
        (6, 32 * MINUTE_MS, Principal::Unauthenticated, true),
    ] {
        let made = ask_at(&mut log, ms, maker, link(number)).result;
        assert_eq!(made.is_ok(), is_made, "{number}: {made:?}");
    }
}

#[test]
fn a_link_requested_without_login_replaces_only_links_of_that_kind() {
    let mut log = log();
    for (number, ms, maker, left) in [
        (1, MINUTE_MS, logged_in(2, 2), vec![1]),
        (2, 20 * MINUTE_MS, Principal::Unauthenticated, vec![1, 2]),
        (3, 40 * MINUTE_MS, Principal::Unauthenticated, vec![1, 3]),
        (4, 41 * MINUTE_MS, logged_in(2, 2), vec![4]),
    ] {
        let made = ask_at(&mut log, ms, maker, link(number));
        made.result.expect("created");
        let left: Vec<_> = left.into_iter().map(token_id).collect();
        assert_eq!(ids(&log), left);
    }
}

#[test]
fn a_link_requested_without_login_is_no_change_of_the_account() {
    let mut log = log();
    let rest = |log: &CommandExecutingTestDirectory| {
        let directory = &log.directory;
        (directory.objects().clone(), directory.changes().clone())
    };
    let before = rest(&log);
    for (number, ms) in [(1, MINUTE_MS), (2, 20 * MINUTE_MS)] {
        let made = ask_at(&mut log, ms, Principal::Unauthenticated, link(number));
        made.result.expect("created");
        assert_eq!(ids(&log), [token_id(number)]);
    }
    assert_eq!(rest(&log), before);
}

#[test]
fn a_link_ends_with_the_address_from_level_13() {
    for maker in [Principal::Unauthenticated, admin()] {
        for (level, address, left) in [
            (13, "lima@example.org", 0),
            (13, "Ana@example.org", 1),
            (12, "lima@example.org", 1),
        ] {
            let mut log = log_at(FeatureLevel(level));
            let email = |address| change(by_login("ana"), vec![set("mail", address)]);
            log.run(create_with_password(1, "ana", "x")).expect("made");
            log.run(email("ana@example.org")).expect("changed");
            ask_at(&mut log, MINUTE_MS, maker.clone(), link(9))
                .result
                .expect("created");
            log.run(email(address)).expect("changed");
            assert_eq!(ids(&log).len(), left, "{level} {address}");
        }
    }
}
