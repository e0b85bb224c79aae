//! Tests of the accounts that wait for a new admin: when they are deleted, and when they stay.

use quorid_directory::{HashChange, Operation, Principal};

use crate::{
    support::{
        CommandExecutingTestDirectory, account_id, admin, by_login, change_verifier, create_token,
        create_with, names, rename, revoke_tokens, set_full_name, verifier,
    },
    tokens::{DAY_MS, ask_at, password_link},
};

const NAME: &str = "operator-0a1b2c3d";

/// Creates an account with a link that is valid for a day, executes `meanwhile`, and returns
/// whether the account is deleted as unused at the time `ms`.
fn is_deleted(meanwhile: Option<Operation>, ms: u64) -> bool {
    let mut log = CommandExecutingTestDirectory::new();
    log.run(create_with(
        1,
        names(NAME, "New operator"),
        Some(verifier("random")),
    ))
    .expect("made");
    log.run(create_token(by_login(NAME), password_link(1)))
        .expect("created");
    if let Some(operation) = meanwhile {
        ask_at(&mut log, 10, admin(), operation)
            .result
            .expect("done");
    }
    let deletion = Operation::DeleteUnusedInvitation {
        account: account_id(1),
    };
    ask_at(&mut log, ms, Principal::Unauthenticated, deletion)
        .result
        .expect("decided");
    !log.directory.objects().contains_key(&account_id(1))
}

#[test]
fn the_account_is_deleted_when_its_link_has_expired_or_was_revoked() {
    assert!(!is_deleted(None, DAY_MS - 1));
    assert!(is_deleted(None, DAY_MS + 10));
    assert!(is_deleted(
        Some(revoke_tokens(by_login(NAME), Some(1))),
        DAY_MS / 2
    ));
}

#[test]
fn an_account_that_somebody_has_taken_over_stays() {
    for sign_of_use in [
        change_verifier(by_login(NAME), HashChange::Set(verifier("own"))),
        rename(by_login(NAME), "olga"),
        set_full_name(by_login(NAME), None, "Olga"),
        Operation::NoteLogin {
            account: account_id(1),
        },
    ] {
        assert!(
            !is_deleted(Some(sign_of_use.clone()), 2 * DAY_MS),
            "{sign_of_use:?}"
        );
    }
}
