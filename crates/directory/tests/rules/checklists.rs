//! Tests of the list of apps in which a user may have an account.

use quorid_directory::{
    FeatureLevel, MemoryState, Operation, Principal, StateView as _,
    provisioning::{Checklist, DoneMark},
};

use crate::{
    sso::{ANA, GITEA, in_session, log, open_app, run},
    support::{
        CommandExecutingTestDirectory as Log, account_id, admin, by_group_name, by_login, change,
        create, create_group, create_with_password, delete, logged_in, members, purge, restore,
        revoke_tokens, set,
    },
};

fn checklist(log: &Log) -> Option<Checklist> {
    let Ok(checklist) = log.directory.checklist(&account_id(ANA));
    checklist
}

/// For Gitea's line: whether a login is known, and whether it is marked as done.
fn line(log: &Log) -> Option<(bool, bool)> {
    let line = checklist(log)?.line(&account_id(GITEA))?.clone();
    Some((line.has_login, line.done_mark.is_some()))
}

fn set_disabled(value: &str) -> Operation {
    change(by_login("ana"), vec![set("disabled", value)])
}

fn tick(is_done: bool) -> Operation {
    Operation::MarkDone(DoneMark {
        account: account_id(ANA),
        app: account_id(GITEA),
        is_done,
    })
}

fn operate(log: &mut Log, operations: impl IntoIterator<Item = Operation>) {
    for operation in operations {
        run(log, &admin(), operation).expect("done");
    }
}

#[test]
fn a_login_stays_on_the_list_after_it_has_ended() {
    let mut log = log();
    run(&mut log, &in_session(), open_app(20, "openid")).expect("logged in");

    operate(
        &mut log,
        [revoke_tokens(by_login("ana"), None), set_disabled("true")],
    );

    assert_eq!(line(&log), Some((true, false)));
}

#[test]
fn an_app_of_her_group_stays_on_the_list_after_she_was_taken_out_of_it() {
    let mut log = log();
    let opens = change(by_group_name("staff"), vec![set("opens_app", "gitea")]);
    operate(
        &mut log,
        [
            create_group(9, "staff"),
            opens,
            members("staff", vec![by_login("ana")], vec![]),
        ],
    );
    assert_eq!(line(&log), None);

    operate(
        &mut log,
        [
            set_disabled("true"),
            members("staff", vec![], vec![by_login("ana")]),
        ],
    );

    assert_eq!(line(&log), Some((false, false)));
}

#[test]
fn a_tick_lasts_until_she_returns_or_is_purged() {
    let mut log = log();
    run(&mut log, &in_session(), open_app(20, "openid")).expect("logged in");
    for (operation, is_ticked) in [
        (tick(true), Some(false)),
        (set_disabled("true"), Some(false)),
        (tick(true), Some(true)),
        (tick(false), Some(false)),
        (tick(true), Some(true)),
        (delete(by_login("ana")), Some(true)),
        (restore(by_login("ana")), Some(true)),
        (set_disabled("false"), Some(false)),
        (delete(by_login("ana")), Some(false)),
        (tick(true), Some(true)),
        (restore(by_login("ana")), Some(false)),
        (delete(by_login("ana")), Some(false)),
        (purge(by_login("ana")), None),
    ] {
        operate(&mut log, [operation.clone()]);
        assert_eq!(line(&log).map(|(_, tick)| tick), is_ticked, "{operation:?}");
    }
    assert_eq!(checklist(&log), None);
}

#[test]
fn only_those_who_may_delete_her_mark_done_her_lines() {
    let mut log = log();
    operate(&mut log, [create_with_password(3, "ben", "x")]);
    let ben = logged_in(3, log.revision);
    operate(&mut log, [set_disabled("true")]);
    for principal in [&Principal::Unauthenticated, &ben, &logged_in(ANA, 1)] {
        assert!(
            run(&mut log, principal, tick(true)).is_err(),
            "{principal:?}"
        );
    }
    let role = change(by_group_name("managers"), vec![set("role", "user_manager")]);
    operate(
        &mut log,
        [
            create_group(9, "managers"),
            role,
            members("managers", vec![by_login("ben")], vec![]),
        ],
    );

    run(&mut log, &ben, tick(true)).expect("a user manager");

    assert_eq!(line(&log), Some((false, true)));
}

#[test]
fn no_list_is_stored_while_older_servers_may_be_members() {
    let mut log = Log {
        directory: MemoryState::at_level(FeatureLevel(13)),
        ..Log::new()
    };
    operate(&mut log, [create(ANA, "ana"), set_disabled("true")]);
    assert_eq!(checklist(&log), None);
}
