//! Tests of the directory's settings: the clients that can change them, and the effect.

use quorid_directory::{
    Command, DirectoryHistoryReader as _, DirectorySetting, DirectoryWideChange, Effect,
    FeatureLevel, HistoryRecord, ObjectView as _, Operation, Principal, Rejection, Revision, Role,
    SettingChange, SettingDiff,
};

use crate::levels::log_at;
use crate::support::{CommandExecutingTestDirectory, command, request_at};

const HOUR_MS: u64 = 3_600_000;

fn history_ms(log: &CommandExecutingTestDirectory) -> u64 {
    let Ok(value) = log.directory.setting(DirectorySetting::History);
    value
}

fn configure(request: u64, value: Option<u64>) -> Command {
    let change = SettingChange::new(DirectorySetting::History, value).expect("within bounds");
    let operation = Operation::Configure(vec![change]);
    command(request_at(request, 0), request, operation)
}

#[test]
fn a_setting_has_its_default_until_it_is_set_and_after_it_is_reset() {
    let mut log = CommandExecutingTestDirectory::new();
    let default = DirectorySetting::History.default_value();
    assert_eq!(history_ms(&log), default);
    for (request, value, expected) in [
        (1, Some(HOUR_MS), HOUR_MS),
        (2, Some(HOUR_MS + 9), HOUR_MS + 9),
        (3, None, default),
    ] {
        let outcome = log.execute(&configure(request, value));
        assert_eq!(outcome.result, Ok(Effect::Directory));
        assert_eq!(history_ms(&log), expected);
    }
}

#[test]
fn a_retry_of_an_older_change_leaves_a_newer_one() {
    let mut log = CommandExecutingTestDirectory::new();
    for command in [
        configure(1, Some(HOUR_MS)),
        configure(2, Some(2 * HOUR_MS)),
        configure(1, Some(HOUR_MS)),
    ] {
        let outcome = log.execute(&command);
        assert_eq!(outcome.result, Ok(Effect::Directory));
    }
    assert_eq!(history_ms(&log), 2 * HOUR_MS);
}

#[test]
fn a_change_of_settings_is_recorded_with_the_values_before_and_after() {
    let mut log = CommandExecutingTestDirectory::new();
    for (request, value) in [(1, Some(HOUR_MS)), (2, Some(HOUR_MS)), (3, None)] {
        log.execute(&configure(request, value));
    }
    let default = DirectorySetting::History.default_value();
    for (revision, expected) in [
        (1, Some((default, HOUR_MS))),
        (2, None),
        (3, Some((HOUR_MS, default))),
    ] {
        let Ok(recorded) = log.directory.recorded(Revision(revision));
        let change = recorded.map(|recorded| match recorded {
            HistoryRecord::Directory(record) => record.change,
            HistoryRecord::Object(record) => panic!("no object was changed: {record:?}"),
        });
        let setting = DirectorySetting::History;
        let expected = expected.map(|(before, after)| {
            let record = SettingDiff {
                setting,
                before,
                after,
            };
            DirectoryWideChange::Settings(vec![record])
        });
        assert_eq!(change, expected, "{revision}");
    }
    log.directory.assert_invariants();
}

#[test]
fn only_admins_change_settings() {
    let mut log = CommandExecutingTestDirectory::new();
    let unauthenticated = Command {
        principal: Principal::Unauthenticated,
        ..configure(1, Some(HOUR_MS))
    };
    let refused = Rejection::NotPermitted {
        attribute: None,
        role: Role::Operator,
    };
    assert_eq!(log.execute(&unauthenticated).result, Err(refused));
    assert_eq!(history_ms(&log), DirectorySetting::History.default_value());
}

#[test]
fn confirmations_are_off_in_a_new_directory_and_a_higher_level_never_changes_them() {
    let setting = DirectorySetting::Confirmations;
    for (level, set, expected) in [
        (11, None, 0),
        (12, None, 1),
        (12, Some(0), 0),
        (13, None, 0),
        (13, Some(1), 1),
    ] {
        let mut log = log_at(FeatureLevel(level));
        if set.is_some() {
            let change = SettingChange::new(setting, set).expect("within bounds");
            log.execute(&command(
                request_at(1, 0),
                1,
                Operation::Configure(vec![change]),
            ));
            let Ok(recorded) = log.directory.recorded(Revision(1));
            assert!(
                recorded.is_some(),
                "it differs from the default of level {level}"
            );
        }
        for (to, number) in (level..=FeatureLevel::SUPPORTED.0)
            .map(FeatureLevel)
            .zip(1..)
        {
            let raised = log.execute(&command(
                request_at(1, number),
                1,
                Operation::RaiseLevel { to },
            ));
            assert!(raised.result.is_ok(), "{raised:?}");
            let Ok(stored) = log.directory.stored_setting(setting);
            assert_eq!(
                setting.value_at(to, stored),
                expected,
                "from {level} to {to}"
            );
        }
    }
}

#[test]
fn only_the_raise_to_safe_defaults_turns_archiving_on() {
    let setting = DirectorySetting::LogArchive;
    for (levels, expected) in [(&[15][..], 0), (&[16], 1), (&[15, 16], 1)] {
        let mut log = log_at(FeatureLevel(14));
        for (&level, number) in levels.iter().zip(1..) {
            let to = FeatureLevel(level);
            let raise = command(request_at(1, number), 1, Operation::RaiseLevel { to });
            assert!(log.execute(&raise).result.is_ok());
        }
        assert_eq!(log.directory.setting(setting), Ok(expected), "{levels:?}");
    }
    assert_eq!(setting.value_at(FeatureLevel(14), None), 0);
    assert_eq!(setting.value_at(FeatureLevel::SAFE_DEFAULTS, Some(0)), 0);
}
