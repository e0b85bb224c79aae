//! Tests of tokens: the limit for one account, their expiry, and their records in the history.

use quorid_directory::{
    AccountToken, AttributeEdit, Command, CommandOutcome, DirectoryLimit, EditAction, Effect,
    HashChange, Irreversible, NewTokenSpec, ObjectView as _, Operation, Principal, Rejection,
    Revision, Role, StateChangeEvent, StateView as _, Time, TokenId, TokenPurpose, TokenScope,
};

use crate::support::{
    CommandExecutingTestDirectory, START, account_id, admin, by_group_name, by_login, change,
    change_verifier, command, create, create_group, create_token, create_with_password, delete,
    logged_in, members, new_token, request_at, restore, revoke_tokens, set, token_id, verifier,
    with_token,
};

pub(crate) const DAY_MS: u64 = 86_400_000;

/// Creates a directory with the account `gitea`, which has token 1, and the account `ana`, which
/// has a password.
fn log() -> CommandExecutingTestDirectory {
    let mut log = CommandExecutingTestDirectory::new();
    log.run(create(1, "gitea")).expect("made");
    log.run(create_with_password(2, "ana", "x")).expect("made");
    log.run(create_token(
        by_login("gitea"),
        new_token(1, TokenScope::Write),
    ))
    .expect("created");
    log
}

fn token(log: &CommandExecutingTestDirectory, number: u8) -> Option<AccountToken> {
    let Ok(token) = log.directory.token(&token_id(number));
    token
}

pub(crate) fn ids(log: &CommandExecutingTestDirectory) -> Vec<TokenId> {
    log.directory.tokens().keys().copied().collect()
}

fn phone() -> Operation {
    change(by_login("gitea"), vec![set("phone", "112")])
}

fn set_phone() -> AttributeEdit {
    set("phone", "112")
}

fn disabled(text: &str) -> Operation {
    change(by_login("gitea"), vec![set("disabled", text)])
}

/// Executes a new request with a time that is `ms` milliseconds after the start of the test.
pub(crate) fn ask_at(
    log: &mut CommandExecutingTestDirectory,
    ms: u64,
    principal: Principal,
    operation: Operation,
) -> CommandOutcome {
    let salt = u8::try_from(log.revision).expect("few");
    log.execute(&Command {
        principal,
        ..command(request_at(ms, salt), ms, operation)
    })
}

pub(crate) fn session(number: u8) -> NewTokenSpec {
    NewTokenSpec {
        purpose: TokenPurpose::Session,
        ..new_token(number, TokenScope::Write)
    }
}

#[test]
fn a_token_is_valid_until_it_is_revoked_or_its_account_is_disabled_or_deleted() {
    for (ends, heals) in [
        (revoke_tokens(by_login("gitea"), Some(1)), None),
        (revoke_tokens(by_login("gitea"), None), None),
        (disabled("true"), Some(disabled("false"))),
        (delete(by_login("gitea")), None),
    ] {
        let mut log = log();
        log.run_as(&with_token(1, 1), phone()).expect("good");
        log.run(ends.clone()).expect("ended");
        let refused = log.run_as(&with_token(1, 1), create(9, "new"));
        let token = token_id(1);
        assert_eq!(refused, Err(Rejection::TokenEnded { token }), "{ends:?}");
        if let Some(heals) = heals {
            log.run(heals).expect("enabled");
            let refused = log.run_as(&with_token(1, 1), phone());
            assert_eq!(refused, Err(Rejection::TokenEnded { token }));
        }
    }
}

#[test]
fn a_restored_account_has_none_of_its_former_tokens() {
    let mut log = log();
    log.run(delete(by_login("gitea"))).expect("deleted");
    assert_eq!(ids(&log), []);
    log.run(restore(by_login("gitea"))).expect("restored");
    assert!(log.run_as(&with_token(1, 1), phone()).is_err());
}

#[test]
fn a_token_is_valid_for_its_own_account_only() {
    let refused = log().run_as(&with_token(1, 2), phone());
    let token = token_id(1);
    assert_eq!(refused, Err(Rejection::TokenEnded { token }));
}

#[test]
fn a_token_ends_at_its_time_and_is_forgotten_when_the_next_one_is_issued() {
    let mut log = log();
    let brief = NewTokenSpec {
        lifetime_ms: Some(DAY_MS),
        ..new_token(2, TokenScope::Write)
    };
    log.run(create_token(by_login("gitea"), brief))
        .expect("created");
    let created = token(&log, 2).expect("there");
    let expires = created.expires.expect("it ends");
    assert_eq!(expires, created.created.time.after(DAY_MS));
    let end = expires.0 - START;
    for (ms, good) in [(end - 1, true), (end, false)] {
        let asked = ask_at(&mut log, ms, with_token(2, 1), phone());
        assert_eq!(asked.result.is_ok(), good, "{ms}");
    }
    let next = create_token(by_login("gitea"), new_token(3, TokenScope::Read));
    ask_at(&mut log, end, admin(), next)
        .result
        .expect("created");
    assert_eq!(ids(&log), [1, 3].map(token_id));
}

#[test]
fn tokens_are_limited_and_one_session_too_many_ends_the_oldest() {
    let mut log = log();
    let most = u8::try_from(DirectoryLimit::Tokens.max()).expect("few");
    for number in 2..=most {
        log.run(create_token(
            by_login("gitea"),
            new_token(number, TokenScope::Read),
        ))
        .expect("created");
    }
    let one_more = create_token(by_login("gitea"), new_token(200, TokenScope::Read));
    let limit = DirectoryLimit::Tokens;
    assert_eq!(log.run(one_more), Err(Rejection::LimitExceeded { limit }));

    let mut log = self::log();
    let before = log.directory.objects().clone();
    for number in 2..=most + 2 {
        let begun = create_token(by_login("ana"), session(number));
        let begun = ask_at(&mut log, number.into(), logged_in(2, 2), begun);
        assert_eq!(begun.result, Ok(Effect::Directory));
    }
    let left: Vec<_> = (3..=most + 2).map(token_id).collect();
    assert_eq!(ids(&log)[1..], left);
    assert_eq!(
        *log.directory.objects(),
        before,
        "a login changes no account"
    );
}

#[test]
fn no_session_starts_for_another_account_or_with_a_token() {
    let refused = log().run(create_token(by_login("ana"), session(9)));
    let account = account_id(2);
    assert_eq!(refused, Err(Rejection::PasswordNeeded { account }));
    let by_token = log().run_as(
        &with_token(1, 1),
        create_token(by_login("gitea"), session(9)),
    );
    assert_eq!(by_token, Err(Rejection::OutOfScope { needed: None }));
}

#[test]
fn the_day_of_the_last_use_is_kept_and_nothing_else_changes() {
    let mut log = log();
    let rest = |log: &CommandExecutingTestDirectory| {
        let directory = &log.directory;
        (directory.objects().clone(), directory.changes().clone())
    };
    let before = rest(&log);
    for (ms, noted) in [(DAY_MS, 1), (DAY_MS + 5, 0), (2 * DAY_MS, 1)] {
        let token = token_id(1);
        let used = Operation::NoteTokenUse { token };
        let outcome = ask_at(&mut log, ms, Principal::Unauthenticated, used);
        assert_eq!(outcome.result, Ok(Effect::Directory));
        let stored = log.events.iter();
        let stored = stored.filter(|event| matches!(event, StateChangeEvent::TokenStored(_)));
        assert_eq!(stored.count(), noted, "{ms}");
        let used = self::token(&log, 1).and_then(|token| token.used_at);
        assert_eq!(used, Some(Time(START + ms).day()));
    }
    assert_eq!(rest(&log), before);
}

#[test]
fn the_history_records_tokens_and_a_revert_cannot_restore_them() {
    let mut log = log();
    let revoked = log.run(revoke_tokens(by_login("gitea"), Some(1)));
    let revision = revoked.expect("revoked").object.version;
    let record = log.directory.changes()[&revision].object().cloned();
    let tokens = record.expect("of an object").tokens;
    let told = tokens
        .iter()
        .map(|token| (token.id, token.label.as_str(), token.created));
    assert_eq!(told.collect::<Vec<_>>(), [(token_id(1), "token 1", false)]);
    let back = log.run(Operation::Revert { revision });
    let why = Irreversible::Token;
    assert_eq!(back, Err(Rejection::NotReversible { revision, why }));
    let again = log.run(revoke_tokens(by_login("gitea"), Some(1)));
    let token = token_id(1);
    assert_eq!(again, Err(Rejection::TokenNotFound { token }));
}

#[test]
fn groups_have_no_tokens() {
    let mut log = log();
    log.run(create_group(5, "staff")).expect("made");
    let refused = log.run(create_token(
        by_group_name("staff"),
        new_token(9, TokenScope::Read),
    ));
    let wrong_kind = matches!(refused, Err(Rejection::WrongKind { .. }));
    assert!(wrong_kind, "{refused:?}");
}

#[test]
fn a_revoked_role_has_no_effect_through_a_token_either() {
    let mut log = log();
    log.run(create_group(5, "managers")).expect("made");
    let given = set("role", Role::UserManager.as_str());
    let cleared = AttributeEdit {
        action: EditAction::Clear,
        ..given.clone()
    };
    let role = |edit| change(by_group_name("managers"), vec![edit]);
    log.run(role(given)).expect("given");
    let joined = members("managers", vec![by_login("gitea")], vec![]);
    log.run(joined).expect("joined");
    log.run_as(&with_token(1, 1), create(6, "ben"))
        .expect("may");
    log.run(role(cleared)).expect("taken away");
    let refused = log.run_as(&with_token(1, 1), create(7, "cleo"));
    let not_permitted = matches!(refused, Err(Rejection::NotPermitted { .. }));
    assert!(not_permitted, "{refused:?}");
}

#[test]
fn a_session_ends_when_the_password_changes_or_the_account_is_disabled() {
    let set_password = |text: &str| Operation::Change {
        target: by_login("ana"),
        expected_version: None,
        edits: Vec::new(),
        verifier: HashChange::Set(verifier(text)),
        members: None,
    };
    let disable = change(by_login("ana"), vec![set("disabled", "true")]);
    let rename = change(by_login("ana"), vec![set("phone", "112")]);
    for (operation, left) in [
        (set_password("new"), vec![]),
        (disable, vec![]),
        (rename, vec![9]),
    ] {
        let mut log = log();
        let began = create_token(by_login("ana"), session(9));
        let begun = ask_at(&mut log, 0, logged_in(2, 2), began);
        assert_eq!(begun.result, Ok(Effect::Directory));
        log.run(operation.clone()).expect("changed");
        let mut ids = ids(&log);
        ids.retain(|id| *id != token_id(1));
        let left: Vec<_> = left.into_iter().map(token_id).collect();
        assert_eq!(ids, left, "{operation:?}");
    }
}

#[test]
fn a_new_hash_of_the_same_password_ends_no_session() {
    let mut log = log();
    let began = create_token(by_login("ana"), session(9));
    let begun = ask_at(&mut log, 0, logged_in(2, 2), began);
    assert_eq!(begun.result, Ok(Effect::Directory));
    let anew = HashChange::Rehash(verifier("pepper"));
    log.run_as(&logged_in(2, 2), change_verifier(by_login("ana"), anew))
        .expect("replaced");
    assert_eq!(
        log.directory.verifier(&account_id(2)),
        Ok(Some(verifier("pepper")))
    );
    assert!(token(&log, 9).is_some());
    let account = &log.directory.objects()[&account_id(2)];
    assert_eq!(
        (account.version, account.password_version),
        (Revision(2), Some(Revision(2))),
        "a client that logged in before the new hash stays logged in"
    );
}

pub(crate) fn password_link(number: u8) -> NewTokenSpec {
    NewTokenSpec {
        purpose: TokenPurpose::PasswordLink,
        lifetime_ms: Some(DAY_MS),
        ..new_token(number, TokenScope::Write)
    }
}

#[test]
fn a_link_sets_the_password_of_its_account_once_and_does_nothing_else() {
    let set = |name: &str| change_verifier(by_login(name), HashChange::Set(verifier("new")));
    let mut log = log();
    log.run(create_token(by_login("ana"), password_link(9)))
        .expect("created");
    for refused in [
        set("gitea"),
        change(by_login("ana"), vec![set_phone()]),
        change_verifier(by_login("ana"), HashChange::Remove),
        delete(by_login("ana")),
        create_token(by_login("ana"), new_token(10, TokenScope::Read)),
        create_token(by_login("ana"), password_link(10)),
        revoke_tokens(by_login("ana"), None),
    ] {
        let answer = log.run_as(&with_token(9, 2), refused.clone());
        assert_eq!(
            answer,
            Err(Rejection::OutOfScope { needed: None }),
            "{refused:?}"
        );
    }
    log.run_as(&with_token(9, 2), set("ana")).expect("set");
    let token = token_id(9);
    let again = log.run_as(&with_token(9, 2), set("ana"));
    assert_eq!(again, Err(Rejection::TokenEnded { token }));
}

#[test]
fn links_requested_without_login_need_an_email_address_and_no_role() {
    let mut log = log();
    let link = |number| create_token(by_login("ana"), password_link(number));
    let refused = log.run_as(&Principal::Unauthenticated, link(7));
    let account = account_id(2);
    assert_eq!(refused, Err(Rejection::PasswordNeeded { account }));
    let email = set("mail", "ana@example.org");
    log.run(change(by_login("ana"), vec![email]))
        .expect("changed");
    let made = ask_at(&mut log, 0, Principal::Unauthenticated, link(8));
    made.result.expect("created");
    log.run(create_group(5, "readers")).expect("made");
    let role = set("role", Role::Reader.as_str());
    log.run(change(by_group_name("readers"), vec![role]))
        .expect("given");
    log.run(members("readers", vec![by_login("ana")], vec![]))
        .expect("joined");
    let refused = log.run_as(&Principal::Unauthenticated, link(9));
    let not_permitted = matches!(refused, Err(Rejection::NotPermitted { .. }));
    assert!(not_permitted, "{refused:?}");
}

#[test]
fn a_link_ends_at_its_time_with_a_newer_link_and_with_a_new_password() {
    let link = |log: &mut CommandExecutingTestDirectory, number| {
        let created = create_token(by_login("ana"), password_link(number));
        log.run(created).expect("created");
    };
    let mut log = log();
    link(&mut log, 8);
    link(&mut log, 9);
    assert_eq!(ids(&log), [1, 9].map(token_id));
    let set = || change_verifier(by_login("ana"), HashChange::Set(verifier("new")));
    let late = ask_at(&mut log, 2 * DAY_MS, with_token(9, 2), set());
    let token = token_id(9);
    assert_eq!(late.result, Err(Rejection::TokenEnded { token }));
    ask_at(&mut log, 2 * DAY_MS, admin(), set())
        .result
        .expect("set");
    assert_eq!(ids(&log), [token_id(1)]);

    // An account without a password can have a password reset link too.
    let mut log = self::log();
    let created = create_token(by_login("gitea"), password_link(9));
    log.run(created).expect("created");
    log.run(change_verifier(
        by_login("gitea"),
        HashChange::Set(verifier("new")),
    ))
    .expect("set");
    assert_eq!(ids(&log), [], "a user's API token ends too");
}

#[test]
fn an_unused_session_ends() {
    let mut log = log();
    let began = create_token(by_login("ana"), session(9));
    let begun = ask_at(&mut log, 0, logged_in(2, 2), began);
    assert_eq!(begun.result, Ok(Effect::Directory));
    let idle = AccountToken::IDLE_MAX_MS;
    let phone = || change(by_login("ana"), vec![set("phone", "112")]);
    for (ms, good) in [
        (idle - 1, true),
        (2 * idle - 600_000, true),
        (3 * idle, false),
    ] {
        let asked = ask_at(&mut log, ms, with_token(9, 2), phone());
        assert_eq!(asked.result.is_ok(), good, "{ms}");
        let token = token_id(9);
        let used = Operation::NoteTokenUse { token };
        ask_at(&mut log, ms, Principal::Unauthenticated, used)
            .result
            .expect("noted");
    }
}
