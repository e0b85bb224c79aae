//! Tests of users who have a passkey instead of a password.

use quorid_directory::{
    AttributeEdit, FirstPasskey, HashChange, Irreversible, ObjectView as _, Operation, Principal,
    Rejection, Revision, SecondFactorKind, StateView as _, TokenPurpose, has_confirmed_factor,
};

use crate::{
    factors::{factor, token},
    support::{
        CommandExecutingTestDirectory, account_id, admin, by_login, change, change_verifier,
        create_token, create_with, names, set, token_id, verifier, with_token,
    },
    tokens::{DAY_MS, ask_at, ids, password_link},
};

const ANA: u8 = 1;
const LINK: u8 = 10;
const PASSKEY: u8 = 11;
pub(crate) const SESSION: u8 = 12;
const HOUR_MS: u64 = 3_600_000;

/// Creates a user with a link.
fn invited(name: &str, full_name: &str, password: Option<&str>) -> CommandExecutingTestDirectory {
    let mut log = CommandExecutingTestDirectory::new();
    let create = create_with(ANA, names(name, full_name), password.map(verifier));
    log.run(create).expect("made");
    log.run(create_token(by_login(name), password_link(LINK)))
        .expect("created");
    log
}

fn first_passkey(offset: u8, edits: Vec<AttributeEdit>) -> Operation {
    Operation::AddFirstPasskey(Box::new(FirstPasskey {
        edits,
        passkey: factor(PASSKEY + offset, SecondFactorKind::Passkey),
        session: token(SESSION + offset, TokenPurpose::Session),
    }))
}

/// Executes an operation with one of Ana's tokens.
fn ask(
    log: &mut CommandExecutingTestDirectory,
    ms: u64,
    number: u8,
    operation: Operation,
) -> Result<(), Rejection> {
    ask_at(log, ms, with_token(number, ANA), operation)
        .result
        .map(drop)
}

pub(crate) fn ana_with_passkey() -> CommandExecutingTestDirectory {
    let mut log = invited("ana", "Ana", None);
    assert_eq!(ask(&mut log, 1, LINK, first_passkey(0, vec![])), Ok(()));
    log
}

fn ended() -> Result<(), Rejection> {
    let token = token_id(LINK);
    Err(Rejection::TokenEnded { token })
}

fn set_password() -> Operation {
    change_verifier(by_login("ana"), HashChange::Set(verifier("new")))
}

#[test]
fn one_command_uses_up_the_link_and_stores_a_confirmed_passkey_and_a_session() {
    let mut log = ana_with_passkey();
    assert_eq!(ids(&log), [token_id(PASSKEY), token_id(SESSION)]);
    let Ok(tokens) = log.directory.tokens_of(&account_id(ANA));
    assert!(has_confirmed_factor(&tokens));

    let revision = Revision(log.revision);
    let why = Irreversible::Token;
    let reverted = ask_at(&mut log, 2, admin(), Operation::Revert { revision });
    assert_eq!(
        reverted.result,
        Err(Rejection::NotReversible { revision, why })
    );
    assert_eq!(ask(&mut log, 3, LINK, first_passkey(10, vec![])), ended());
    assert_eq!(ask(&mut log, 3, LINK, set_password()), ended());
}

#[test]
fn only_a_valid_link_of_a_newcomer_adds_a_first_passkey() {
    let add = || first_passkey(10, vec![]);
    let account = account_id(ANA);
    let not_new = Err(Rejection::FreshLoginNeeded { account });
    assert_eq!(
        ask(&mut invited("ana", "Ana", Some("x")), 1, LINK, add()),
        not_new
    );
    assert_eq!(
        ask(&mut invited("ana", "Ana", None), 2 * DAY_MS, LINK, add()),
        ended()
    );

    let mut log = ana_with_passkey();
    log.run(create_token(by_login("ana"), password_link(LINK)))
        .expect("created");
    assert_eq!(ask(&mut log, 2, LINK, add()), not_new);
    let out_of_scope = Err(Rejection::OutOfScope { needed: None });
    assert_eq!(ask(&mut log, 2, SESSION, add()), out_of_scope);

    let mut log = invited("ana", "Ana", None);
    for principal in [Principal::Unauthenticated, admin()] {
        assert_eq!(
            ask_at(&mut log, 1, principal, add()).result.map(drop),
            out_of_scope
        );
    }
    log.run(create_with(2, names("ben", "Ben"), None))
        .expect("made");
    let of_ben = ask_at(&mut log, 1, with_token(LINK, 2), add());
    assert_eq!(of_ben.result.map(drop), ended());
    let greedy = first_passkey(0, vec![set("mail", "boss@example.org")]);
    let refused = ask(&mut log, 1, LINK, greedy);
    assert!(
        matches!(refused, Err(Rejection::NotPermitted { .. })),
        "{refused:?}"
    );
    log.run(change(by_login("ana"), vec![set("disabled", "true")]))
        .expect("disabled");
    assert_eq!(ask(&mut log, 2, LINK, add()), ended());
}

#[test]
fn a_new_admin_loses_the_random_password_and_is_not_swept() {
    let mut log = invited("operator-0a1b2c3d", "New operator", Some("random"));
    assert_eq!(
        ask(&mut log, 1, LINK, first_passkey(0, names("olga", "Olga"))),
        Ok(())
    );
    let account = account_id(ANA);
    let sweep = Operation::DeleteUnusedInvitation { account };
    ask_at(&mut log, 9 * DAY_MS, Principal::Unauthenticated, sweep)
        .result
        .expect("decided");
    let Ok(olga) = log.directory.object(&account);
    let olga = olga.expect("kept");
    assert_eq!((olga.username(), olga.password_version), ("olga", None));
}

#[test]
fn a_managers_link_vouches_for_an_account_that_no_stranger_can_take_afterwards() {
    let mut log = CommandExecutingTestDirectory::new();
    let stranger = Principal::Unauthenticated;
    log.run_as(&stranger, create_with(ANA, names("ana", "Ana"), None))
        .expect("made");
    log.run_as(&admin(), create_token(by_login("ana"), password_link(LINK)))
        .expect("created");
    assert_eq!(ask(&mut log, 1, LINK, first_passkey(0, vec![])), Ok(()));
    assert_eq!(
        log.directory.objects()[&account_id(ANA)].is_vouched,
        Some(true)
    );
    log.run_as(&stranger, set_password()).expect_err("refused");
}

#[test]
fn a_recent_passkey_login_replaces_the_password_until_there_is_one() {
    let create = |number| create_token(by_login("ana"), token(number, TokenPurpose::Program));
    let out_of_scope = Err(Rejection::OutOfScope { needed: None });
    for operation in [create(20), set_password()] {
        assert_eq!(
            ask(&mut ana_with_passkey(), HOUR_MS / 2 + 9, SESSION, operation),
            out_of_scope
        );
    }
    let mut log = ana_with_passkey();
    assert_eq!(ask(&mut log, 2, SESSION, create(20)), Ok(()));
    assert_eq!(ask(&mut log, 2, 20, set_password()), out_of_scope);
    assert_eq!(ask(&mut log, 2, SESSION, set_password()), Ok(()));
    assert!(ids(&log).contains(&token_id(SESSION)), "the session stays");
    assert_eq!(ask(&mut log, 3, SESSION, create(21)), out_of_scope);
    assert_eq!(ask(&mut log, 3, SESSION, set_password()), out_of_scope);
}

#[test]
fn the_last_passkey_stays_until_there_is_a_password() {
    let remove = |factor: Option<u8>| Operation::RemoveFactors {
        account: by_login("ana"),
        factor: factor.map(token_id),
    };
    let mut log = ana_with_passkey();
    let app = Operation::AddFactors(vec![factor(20, SecondFactorKind::Totp)]);
    assert_eq!(ask(&mut log, 2, SESSION, app), Ok(()));
    let account = account_id(ANA);
    for factor in [Some(PASSKEY), None] {
        let refused = ask(&mut log, 3, SESSION, remove(factor));
        assert_eq!(refused, Err(Rejection::PasswordNeeded { account }));
    }
    assert_eq!(ask(&mut log, 4, SESSION, set_password()), Ok(()));
    assert_eq!(ask(&mut log, 5, SESSION, remove(Some(PASSKEY))), Ok(()));
}
