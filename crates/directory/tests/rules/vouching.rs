//! Tests of accounts that a stranger has created or taken.

use quorid_directory::{
    DirectoryObject, FeatureLevel, HashChange, Operation, Principal, Time, TokenScope,
    access::{self, Applicant, Target},
    is_held_by_stranger,
};

use crate::{
    levels::log_at,
    support::{
        CommandExecutingTestDirectory, account_id, admin, by_login, change, change_verifier,
        create, create_token, create_with_password, delete, logged_in, new_token, restore, set,
        verifier, with_token,
    },
    tokens::{ask_at, ids, password_link},
};

const STRANGER: Principal = Principal::Unauthenticated;

fn new_password(salt: &str) -> Operation {
    change_verifier(by_login("ana"), HashChange::Set(verifier(salt)))
}

fn opens(log: &CommandExecutingTestDirectory) -> bool {
    let app = DirectoryObject::draft_service([].into());
    log.directory
        .objects()
        .get(&account_id(1))
        .is_some_and(|account| {
            let Ok(applicant) = Applicant::read(&log.directory, account.clone(), Time(0));
            matches!(
                access::decide(
                    &log.directory,
                    &applicant,
                    Target::Provisioning(&app),
                    Time(0)
                ),
                Ok(Ok(_))
            )
        })
}

#[test]
fn a_taken_account_opens_no_app_until_a_manager_sets_its_password() {
    let mut log = CommandExecutingTestDirectory::new();
    for (by, operation, expected) in [
        (admin(), create(1, "ana"), true),
        (STRANGER, new_password("a"), false),
        (logged_in(1, 2), new_password("b"), false),
        (
            admin(),
            change(by_login("ana"), vec![set("title", "Dr")]),
            false,
        ),
        (admin(), delete(by_login("ana")), false),
        (admin(), restore(by_login("ana")), false),
        (admin(), new_password("c"), true),
        (logged_in(1, 7), new_password("d"), true),
    ] {
        log.run_as(&by, operation).expect("accepted");
        assert_eq!(opens(&log), expected, "revision {}", log.revision);
    }
}

#[test]
fn a_link_vouches_unless_the_account_has_created_it() {
    for (maker, expected) in [(logged_in(1, 1), false), (admin(), true), (STRANGER, true)] {
        let mut log = CommandExecutingTestDirectory::new();
        log.run_as(&STRANGER, create_with_password(1, "ana", "a"))
            .expect("created");
        log.run(change(
            by_login("ana"),
            vec![set("mail", "ana@example.org")],
        ))
        .expect("changed");
        log.run_as(
            &logged_in(1, 1),
            create_token(by_login("ana"), new_token(8, TokenScope::Write)),
        )
        .expect("created");
        let link = create_token(by_login("ana"), password_link(9));
        ask_at(&mut log, 100, maker.clone(), link)
            .result
            .expect("created");
        assert!(!opens(&log));
        log.run_as(&with_token(9, 1), new_password("b"))
            .expect("set");
        assert_eq!(opens(&log), expected, "{maker:?}");
        assert_eq!(ids(&log), [], "the stranger's token ends");
    }
}

#[test]
fn below_level_13_nothing_is_marked_and_the_authors_show_the_stranger() {
    for (creator, setter, expected) in [
        (STRANGER, admin(), true),
        (admin(), STRANGER, true),
        (admin(), admin(), false),
    ] {
        let mut log = log_at(FeatureLevel(12));
        log.run_as(&creator, create(1, "ana")).expect("created");
        log.run_as(&setter, new_password("a")).expect("set");
        let ana = log
            .run_as(&logged_in(1, 2), new_password("b"))
            .expect("set")
            .object;
        assert_eq!(ana.is_vouched, None);
        assert_eq!(is_held_by_stranger(&log.directory, &ana), Ok(expected));
    }
}
