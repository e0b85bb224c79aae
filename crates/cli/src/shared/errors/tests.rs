//! Tests of the exit codes, reasons and texts of failed commands.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::time::Duration;

use quorid_api::{FailedTry, Obstacle};

use super::*;

fn rejected(code: Code, reason: &str) -> CommandFailure {
    CommandFailure::from(Error::Rejected(Rejected {
        code,
        reason: Reason::from(reason),
        message: "no".to_owned(),
        metadata: BTreeMap::from([("login_name".to_owned(), "ana".to_owned())]),
    }))
}

#[test]
fn every_reason_of_the_server_has_its_exit_code() {
    for (code, reason, exit) in [
        (
            Code::AlreadyExists,
            "LOGIN_NAME_TAKEN",
            CliExitCode::Rejected,
        ),
        (Code::NotFound, "ACCOUNT_NOT_FOUND", CliExitCode::NotFound),
        (Code::Aborted, "ETAG_MISMATCH", CliExitCode::Rejected),
        (
            Code::Unauthenticated,
            "PASSWORD_NEEDED",
            CliExitCode::NotAllowed,
        ),
        (
            Code::Unauthenticated,
            "WRONG_PASSWORD",
            CliExitCode::NotAllowed,
        ),
        (
            Code::Unauthenticated,
            "LOGIN_NEEDED",
            CliExitCode::NotAllowed,
        ),
        (
            Code::PermissionDenied,
            "OPERATOR_NEEDED",
            CliExitCode::NotAllowed,
        ),
        (
            Code::FailedPrecondition,
            "REQUEST_EXPIRED",
            CliExitCode::Rejected,
        ),
        (
            Code::InvalidArgument,
            "INVALID_LOGIN_NAME",
            CliExitCode::Rejected,
        ),
        (Code::ResourceExhausted, "BUSY", CliExitCode::Unavailable),
        (Code::Unavailable, "NO_QUORUM", CliExitCode::Unavailable),
        (
            Code::Aborted,
            "CHANGE_IN_PROGRESS",
            CliExitCode::Unavailable,
        ),
        (Code::Internal, "FAULT", CliExitCode::Fault),
        (Code::Unimplemented, "", CliExitCode::Fault),
    ] {
        assert_eq!(rejected(code, reason).exit, exit, "{reason}");
    }
}

#[test]
fn exit_codes_are_the_documented_numbers() {
    let codes = [
        CliExitCode::Rejected,
        CliExitCode::Usage,
        CliExitCode::NotFound,
        CliExitCode::NotAllowed,
        CliExitCode::Unavailable,
        CliExitCode::Fault,
        CliExitCode::PartlyDone,
        CliExitCode::Restart,
    ];
    assert_eq!(codes.map(|exit| exit as u8), [1, 2, 3, 4, 5, 6, 7, 8]);
}

#[test]
fn an_unknown_method_suggests_an_upgrade_but_no_irreversible_raise() {
    let text = rejected(Code::Unimplemented, "").to_text();
    assert!(text.contains("upgrade all servers first"), "{text}");
    assert!(!text.contains("raise-level"), "{text}");
}

fn silence(obstacle: Obstacle, outcome_unknown: bool) -> Error {
    let tries = ["one:1", "two:2"].map(|server| FailedTry {
        server: server.to_owned(),
        problem: "cannot connect".to_owned(),
    });
    Error::Unavailable(Unavailable {
        obstacle,
        tries: tries.to_vec(),
        waited: Duration::from_secs(30),
        outcome_unknown,
    })
}

#[test]
fn each_obstacle_has_its_reason_and_stale_reads_are_suggested_where_they_work() {
    for (obstacle, reason, stale_reads) in [
        (Obstacle::Unreachable, "UNREACHABLE", false),
        (Obstacle::Silent, "UNAVAILABLE", false),
        (Obstacle::LeaderSilent, "UNAVAILABLE", true),
        (Obstacle::NoLeader, "NO_LEADER", true),
        (Obstacle::NoMajority, "NO_QUORUM", true),
        (Obstacle::Busy, "BUSY", false),
        (Obstacle::Behind, "BEHIND", true),
    ] {
        let failure = CommandFailure::from(silence(obstacle, false));
        assert_eq!(failure.exit, CliExitCode::Unavailable);
        assert_eq!(failure.to_json()["reason"], reason);
        let offered = failure.to_text().contains("--consistency stale");
        assert_eq!(offered, stale_reads, "{reason}");
    }
}

#[test]
fn an_unknown_outcome_is_reported_in_text_and_json() {
    let failure = CommandFailure::from(silence(Obstacle::Silent, true));
    assert_eq!(failure.exit, CliExitCode::Unavailable);
    assert!(failure.to_text().contains("may have been made"));
    let json = failure.to_json();
    assert_eq!(json["outcome_unknown"], true);
    assert_eq!(json["reason"], "OUTCOME_UNKNOWN");
    assert_eq!(json["metadata"]["tried"], "one:1,two:2");
}

#[test]
fn json_has_code_reason_message_and_metadata() {
    let json = rejected(Code::AlreadyExists, "LOGIN_NAME_TAKEN").to_json();
    assert_eq!(json["code"], "ALREADY_EXISTS");
    assert_eq!(json["reason"], "LOGIN_NAME_TAKEN");
    assert_eq!(json["message"], "no");
    assert_eq!(json["metadata"]["username"], "ana");
    assert_eq!(json["exit_code"], 1);
}

#[test]
fn hints_name_this_programs_options() {
    let text = rejected(Code::Unauthenticated, "PASSWORD_NEEDED").to_text();
    assert!(text.contains("--password-stdin"), "{text}");
    let text = rejected(Code::PermissionDenied, "OPERATOR_NEEDED").to_text();
    assert!(text.contains("--cert"), "{text}");
    let text = rejected(Code::NotFound, "ACCOUNT_NOT_FOUND").to_text();
    assert!(text.contains("quorid user list"), "{text}");
}

#[test]
fn hints_stand_below_the_message_and_in_a_field() {
    let failure = CommandFailure::usage("no\nand why")
        .hint("this")
        .hint("that");
    assert_eq!(failure.to_text(), "no\n  and why\n  try: this\n  try: that");
    assert_eq!(failure.to_json()["message"], "no\nand why");
    assert_eq!(failure.to_json()["hints"], json!(["this", "that"]));
}

#[test]
fn an_interruption_is_reported_only_if_something_was_done() {
    assert!(CommandFailure::interrupted().quiet);
    assert!(
        !CommandFailure::interrupted()
            .after("one line imported")
            .quiet
    );
    assert!(
        CommandFailure::closed_pipe()
            .after("one line imported")
            .quiet
    );
}

#[test]
fn control_characters_in_a_message_are_escaped() {
    let text = CommandFailure::usage("a\u{1b}[2J\nb").to_text();
    assert_eq!(text, "a\\u{1b}[2J\n  b");
}
