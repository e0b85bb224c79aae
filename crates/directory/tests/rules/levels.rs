//! Tests of feature levels: the commands that a directory accepts at each level.

use quorid_directory::{
    AttributeNumber, Command, Definition, Effect, FeatureLevel, MemoryState, NewTokenSpec,
    ObjectView as _, Operation, Principal, Rejection, Revision, StateChangeEvent, Time,
    TokenPurpose, TokenScope, reject_above_level,
};

use crate::{
    site_attributes::badge,
    sources::add_source,
    support::{
        CommandExecutingTestDirectory, START, admin, by_login, change, command, create,
        create_token, create_with, create_with_password, logged_in, names, new_token, request_at,
        revoke_tokens, set, with_token,
    },
};

const NEWER: FeatureLevel = FeatureLevel(FeatureLevel::SUPPORTED.0 + 1);

fn raise(to: FeatureLevel) -> Operation {
    Operation::RaiseLevel { to }
}

pub(crate) fn log_at(level: FeatureLevel) -> CommandExecutingTestDirectory {
    CommandExecutingTestDirectory {
        directory: MemoryState::at_level(level),
        ..CommandExecutingTestDirectory::new()
    }
}

fn level(log: &CommandExecutingTestDirectory) -> FeatureLevel {
    let Ok(level) = log.directory.level();
    level
}

fn run(
    log: &mut CommandExecutingTestDirectory,
    principal: &Principal,
    operation: Operation,
) -> Result<Effect, Rejection> {
    let ms = log.revision + 1;
    let command = Command {
        principal: principal.clone(),
        ..command(request_at(ms, 0), ms, operation)
    };
    log.execute(&command).result
}

#[test]
fn a_command_of_an_unknown_level_is_refused_without_decoding_it() {
    let mut log = log_at(FeatureLevel::BASE);
    run(&mut log, &admin(), create(1, "ana")).expect("made");
    let time = Time(START + 99);
    let Ok(decision) = reject_above_level(&log.directory, Revision(9), time, NEWER);
    let current = FeatureLevel::BASE;
    let needed = NEWER;
    let refused = Err(Rejection::FeatureLevel { needed, current });
    assert_eq!(decision.outcome.result, refused);
    assert_eq!(decision.events, [StateChangeEvent::ClockSet { now: time }]);
    let Ok(earlier) = reject_above_level(&log.directory, Revision(9), Time(START), NEWER);
    assert_eq!(earlier.events, []);
}

#[test]
fn the_level_is_raised_by_admins_and_stays() {
    let mut log = log_at(FeatureLevel::BASE);
    let ana = create_with_password(1, "ana", "salt");
    run(&mut log, &admin(), ana).expect("made");
    for unprivileged in [Principal::Unauthenticated, logged_in(1, 1)] {
        let refused = run(&mut log, &unprivileged, raise(FeatureLevel::SUPPORTED));
        assert!(
            matches!(refused, Err(Rejection::NotPermitted { .. })),
            "{refused:?}"
        );
        assert_eq!(level(&log), FeatureLevel::BASE);
    }
    let raised = run(&mut log, &admin(), raise(FeatureLevel::SUPPORTED));
    assert_eq!(raised, Ok(Effect::Directory));
    let to = FeatureLevel::SUPPORTED;
    assert!(log.events.contains(&StateChangeEvent::LevelRaised { to }));
    assert_eq!(level(&log), to);

    let again = run(&mut log, &admin(), raise(to));
    assert_eq!(again, Ok(Effect::Directory));
    assert!(!log.events.contains(&StateChangeEvent::LevelRaised { to }));
}

#[test]
fn the_level_is_never_lowered() {
    let mut log = log_at(FeatureLevel::SUPPORTED);
    let (to, current) = (FeatureLevel::BASE, FeatureLevel::SUPPORTED);
    let refused = run(&mut log, &admin(), raise(to));
    assert_eq!(refused, Err(Rejection::LevelTooLow { to, current }));
    assert_eq!(level(&log), current);
}

#[test]
fn a_request_refused_for_its_level_is_executed_after_the_level_was_raised() {
    let mut log = log_at(FeatureLevel::OLDEST_SERVED);
    run(&mut log, &admin(), create(1, "ana")).expect("made");
    let add_alias = change(by_login("ana"), vec![set("login_alias", "ana@corp")]);
    let asked = command(request_at(9, 0), 9, add_alias);
    let refused = log.execute(&asked).result;
    assert!(
        matches!(refused, Err(Rejection::FeatureLevel { .. })),
        "{refused:?}"
    );
    run(&mut log, &admin(), raise(FeatureLevel::SUPPORTED)).expect("raised");
    log.execute(&asked).result.expect("executed");
}

#[test]
fn a_custom_attribute_may_have_the_name_of_a_built_in_one_of_a_higher_level_and_keeps_it() {
    let name = "second_factors";
    let define = || {
        let mut properties = badge();
        properties.name = name.to_owned();
        let definition = Definition::new(properties).expect("a valid definition");
        Operation::DefineAttribute { definition }
    };
    let refused = run(&mut log_at(FeatureLevel(9)), &admin(), define());
    assert!(
        matches!(refused, Err(Rejection::AttributeExists { .. })),
        "{refused:?}"
    );

    let mut log = log_at(FeatureLevel(8));
    run(&mut log, &admin(), define()).expect("defined");
    run(&mut log, &admin(), raise(FeatureLevel(9))).expect("raised");
    let found = log.directory.schema().by_name(name).map(|row| row.number);
    assert_eq!(found, Ok(AttributeNumber(1000)));
}

#[test]
fn a_renamed_account_keeps_its_default_home_from_level_10_on() {
    use crate::support::{account_id, by_login, change, create, rename};
    use quorid_directory::{AttributeEdit, HOME, Revision};

    for (level, expected) in [(9, ""), (10, "/home/ana")] {
        let mut log = log_at(FeatureLevel(level));
        let posix = vec![AttributeEdit::assign_posix_number()];
        for operation in [
            create(1, "ana"),
            change(by_login("ana"), posix),
            rename(by_login("ana"), "ana-lima"),
            create(2, "ben"),
            rename(by_login("ben"), "ben-okri"),
        ] {
            log.run(operation).expect("done");
        }
        let object = |log: &CommandExecutingTestDirectory, id| {
            log.directory.objects()[&account_id(id)].clone()
        };
        assert_eq!(object(&log, 1).text(HOME), expected);
        assert_eq!(object(&log, 2).text(HOME), "", "it has no POSIX number");

        let revision: Revision = object(&log, 1).version;
        log.run(Operation::Revert { revision }).expect("undone");
        let ana = object(&log, 1);
        assert_eq!((ana.username(), ana.text(HOME)), ("ana", ""));
    }
}

#[test]
fn login_aliases_and_confirmation_links_need_level_16() {
    let link = |number| NewTokenSpec {
        purpose: TokenPurpose::PasswordLink,
        ..new_token(number, TokenScope::Write)
    };
    for (level, is_accepted) in [(FeatureLevel(15), false), (FeatureLevel(16), true)] {
        let mut log = log_at(level);
        for operation in [
            add_source(),
            create_with(
                1,
                [names("ana", "Ana"), vec![set("password_source", "ad:1")]].concat(),
                None,
            ),
            create(2, "ben"),
            create_token(by_login("ben"), link(2)),
        ] {
            run(&mut log, &admin(), operation).expect("accepted");
        }
        for (principal, operation) in [
            (
                admin(),
                change(by_login("ana"), vec![set("login_alias", "ana@corp")]),
            ),
            (admin(), create_token(by_login("ana"), link(1))),
            (with_token(2, 2), revoke_tokens(by_login("ben"), Some(2))),
        ] {
            let result = run(&mut log, &principal, operation);
            assert_eq!(result.is_ok(), is_accepted, "{level:?}: {result:?}");
        }
    }
}
