//! Tests of the rules for requests with an idempotency key.

use quorid_directory::{
    Command, CommandOutcome, CommonName, FeatureLevel, Operation, Principal, Rejection, RequestId,
    Retention, StagedChangeCommit, StateChangeEvent, TokenScope,
};

use crate::{
    levels::log_at,
    staged::commit,
    support::{
        CommandExecutingTestDirectory as Log, admin, by_group_name, by_login, change, command,
        create, create_group, create_token, create_with_password, delete, logged_in, members,
        new_token, request_timed, set, set_full_name, with_token,
    },
};

const SMALL: Retention = Retention {
    window: 100,
    outcomes_max: 3,
    later_keys_max: 2,
    ..Retention::STANDARD
};

fn key(text: &str) -> RequestId {
    RequestId::from_key(text).expect("a key")
}

fn send(log: &mut Log, principal: Principal, text: &str, operation: Operation) -> CommandOutcome {
    let command = Command {
        principal,
        ..command(key(text), log.revision, operation)
    };
    log.execute(&command)
}

/// A directory with the user `ana`, whose password has the version 1.
fn with_ana(retention: Retention) -> Log {
    let mut log = Log::with(retention);
    log.run(create_with_password(1, "ana", "x")).expect("done");
    log
}

fn name_ana(name: &str) -> Operation {
    set_full_name(by_login("ana"), None, name)
}

fn accept_keys(log: &mut Log, principal: &Principal, keys: &[&str]) {
    for key in keys {
        let outcome = send(log, principal.clone(), key, name_ana(key));
        outcome.result.expect("accepted");
    }
}

#[test]
fn a_key_has_1_to_255_bytes_and_its_hash_can_be_passed_on_as_text() {
    for (bytes, is_valid) in [(0, false), (1, true), (255, true), (256, false)] {
        assert_eq!(RequestId::from_key(&"k".repeat(bytes)).is_ok(), is_valid);
    }
    let id = key("create-ana");
    assert_eq!(RequestId::from_bytes(*id.as_bytes()), Ok(id));
    assert_eq!(id.to_string().parse::<RequestId>(), Ok(id));
}

#[test]
fn a_retry_gets_the_first_outcome_despite_a_new_id_and_salt() {
    let mut log = Log::new();
    let first = send(&mut log, admin(), "k", create_with_password(1, "ana", "x"));
    assert!(first.result.is_ok());
    let retry = send(&mut log, admin(), "k", create_with_password(2, "ana", "y"));
    assert_eq!(retry, first);
    assert_eq!(log.directory.objects().len(), 1);
}

#[test]
fn a_retry_is_not_stopped_by_the_effect_of_the_first_attempt() {
    let with_etag = set_full_name(by_login("ana"), Some(1), "Ana");
    for operation in [with_etag, delete(by_login("ana"))] {
        let mut log = with_ana(SMALL);
        let first = send(&mut log, admin(), "k", operation.clone());
        assert!(first.result.is_ok());
        assert_eq!(send(&mut log, admin(), "k", operation), first);
    }
}

#[test]
fn a_key_cannot_be_used_for_another_change() {
    let mut log = with_ana(SMALL);
    accept_keys(&mut log, &admin(), &["k"]);
    let reused = send(&mut log, admin(), "k", delete(by_login("ana")));
    let request = key("k");
    assert_eq!(reused.result, Err(Rejection::RequestReused { request }));
}

#[test]
fn a_rejected_request_leaves_its_key_free() {
    let mut log = Log::new();
    assert!(
        send(&mut log, admin(), "k", name_ana("Ana"))
            .result
            .is_err()
    );
    assert!(log.directory.outcomes().is_empty());
    log.run(create(1, "ana")).expect("done");
    assert!(send(&mut log, admin(), "k", name_ana("Ana")).result.is_ok());
}

#[test]
fn clients_neither_see_nor_block_the_keys_of_others() {
    let mut log = with_ana(SMALL);
    accept_keys(&mut log, &admin(), &["k"]);
    let stranger = send(&mut log, Principal::Unauthenticated, "k", name_ana("k"));
    assert!(stranger.result.is_err());
    let other_admin = Principal::Admin(CommonName::from_certificate("otto"));
    for (principal, name) in [(other_admin, "Anna"), (logged_in(1, 1), "Ann")] {
        let outcome = send(&mut log, principal, "k", name_ana(name));
        assert!(outcome.result.is_ok());
        assert_eq!(outcome.revision.0, log.revision);
    }
}

#[test]
fn an_account_can_retry_with_other_credentials() {
    let mut log = with_ana(SMALL);
    let token = new_token(7, TokenScope::Write);
    log.run(create_token(by_login("ana"), token)).expect("done");
    let first = send(&mut log, logged_in(1, 1), "k", name_ana("Ana"));
    assert!(first.result.is_ok());
    assert_eq!(
        send(&mut log, with_token(7, 1), "k", name_ana("Ana")),
        first
    );
}

#[test]
fn a_key_counts_as_new_after_too_many_later_ones() {
    let mut log = with_ana(SMALL);
    let first = send(&mut log, admin(), "k", name_ana("Ana"));
    accept_keys(&mut log, &admin(), &["a", "b"]);
    assert_eq!(send(&mut log, admin(), "k", name_ana("Ana")), first);
    accept_keys(&mut log, &admin(), &["c"]);
    let again = send(&mut log, admin(), "k", name_ana("Ana"));
    assert_eq!(again.revision.0, log.revision);
}

#[test]
fn only_accounts_that_manage_others_can_push_out_the_keys_of_admins() {
    for (role, keeps_key) in [
        (None, true),
        (Some("reader"), true),
        (Some("operator"), false),
    ] {
        let mut log = with_ana(SMALL);
        if let Some(role) = role {
            let give_role = change(by_group_name("staff"), vec![set("role", role)]);
            let join = members("staff", vec![by_login("ana")], Vec::new());
            for operation in [create_group(9, "staff"), give_role, join] {
                log.run(operation).expect("done");
            }
        }
        let token = new_token(7, TokenScope::Write);
        log.run(create_token(by_login("ana"), token)).expect("done");
        let first = send(&mut log, admin(), "k", name_ana("Ana"));
        accept_keys(&mut log, &with_token(7, 1), &["a", "b", "c", "d"]);
        let retry = send(&mut log, admin(), "k", name_ana("Ana"));
        assert_eq!(retry == first, keeps_key, "{role:?}");
    }
}

#[test]
fn keys_take_no_room_from_the_outcomes_of_other_requests() {
    let mut log = with_ana(SMALL);
    log.execute(&command(request_timed(1, 0), 1, name_ana("Ana")));
    accept_keys(&mut log, &admin(), &["a", "b", "c"]);
    let outcome = log.execute(&command(request_timed(9, 0), 9, name_ana("Ann")));
    assert!(outcome.result.is_ok());
    let forgets = |event: &_| matches!(event, StateChangeEvent::OutcomeForgotten { .. });
    assert!(!log.events.iter().any(forgets));
}

#[test]
fn each_commit_of_a_keyed_staged_change_has_the_fingerprint_of_the_whole_change() {
    let whole = create(1, "ana").fingerprint();
    for change in [1, 2] {
        let commit = Operation::CommitStaged(StagedChangeCommit {
            fingerprint: Some(whole),
            ..commit(change, 9, 1)
        });
        assert_eq!(commit.fingerprint(), whole);
    }
}

#[test]
fn keys_need_feature_level_16() {
    let current = FeatureLevel(15);
    let needed = FeatureLevel(16);
    let outcome = send(&mut log_at(current), admin(), "k", create(1, "ana"));
    assert_eq!(
        outcome.result,
        Err(Rejection::FeatureLevel { needed, current })
    );
}
