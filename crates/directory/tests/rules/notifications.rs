//! Tests of the replicated state of notifications.

use quorid_directory::{
    Operation, Principal, Revision, StateView as _, Time, decide,
    events::{EventKind, LogUpdate},
    notifications::{News, Problem, State, Update},
};

use crate::{
    sso::{log, run},
    support::{CommandExecutingTestDirectory, command, request_at},
};

fn stored(log: &CommandExecutingTestDirectory) -> State {
    let Ok(state) = log.directory.notifications();
    state
}

fn problem() -> Problem {
    Problem {
        check: "quorum".to_owned(),
        subject: "s1".to_owned(),
        summary: "server s1 is not responding".to_owned(),
        fix: String::new(),
    }
}

fn report(state: State, news: News, is_emailed: bool) -> Operation {
    Operation::Notify(Box::new(Update {
        state,
        news: vec![news],
        is_emailed,
    }))
}

#[test]
fn news_waits_for_email_only_if_email_is_set_up() {
    let mut log = log();
    let failed = report(stored(&log), News::Failed(problem()), false);
    run(&mut log, &Principal::Unauthenticated, failed).expect("stored");
    assert_eq!(stored(&log).problems, [problem()]);
    assert!(stored(&log).unsent.is_empty());

    let recovered = report(stored(&log), News::Recovered(problem()), true);
    run(&mut log, &Principal::Unauthenticated, recovered).expect("stored");
    assert!(stored(&log).problems.is_empty());
    assert_eq!(stored(&log).unsent.len(), 1);
}

#[test]
fn of_two_leaders_that_report_the_same_news_only_one_causes_an_event() {
    let mut log = log();
    let failed = report(stored(&log), News::Failed(problem()), true);
    let mut kinds = Vec::new();
    for salt in [1, 2] {
        let ms = log.revision + 1;
        let command = command(request_at(ms, salt), ms, failed.clone());
        let revision = Revision(log.revision + 1);
        let Ok(decision) = decide(&log.directory, revision, &command);
        log.execute(&command);
        let events = LogUpdate::derive(command, &decision, Time(ms)).events;
        kinds.extend(events.iter().map(|event| event.kind));
    }
    assert_eq!(kinds, [EventKind::CheckFailed]);
    assert_eq!(stored(&log).unsent.len(), 1);
}
