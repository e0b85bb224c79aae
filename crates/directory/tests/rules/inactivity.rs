//! Tests of inactive accounts.

use quorid_directory::{DISABLED, DirectorySetting, Operation, Revision, SettingChange};

use crate::support::{
    CommandExecutingTestDirectory, account_id, by_group_name, by_login, change, command,
    create_group, create_with_password, delete, members, request_at, restore, set,
};

const ANA: u8 = 1;
const BEN: u8 = 2;
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

#[derive(Debug, PartialEq)]
enum State {
    Active,
    Warned,
    Disabled,
}

/// A directory in which Ana and Ben were created on day 0, and are inactive after 5 days.
struct Site(CommandExecutingTestDirectory);

impl Site {
    fn new() -> Self {
        let mut site = Self(CommandExecutingTestDirectory::new());
        site.run(0, create_with_password(ANA, "ana", "x"));
        site.run(0, create_with_password(BEN, "ben", "x"));
        site.run(0, dormant_after(5));
        site
    }

    fn run(&mut self, day: u64, operation: Operation) {
        let command = command(request_at(self.0.revision, 0), day * DAY_MS, operation);
        self.0.execute(&command).result.expect("accepted");
    }

    /// The state of Ana's account after the leader's step on this day.
    fn ana_on(&mut self, day: u64) -> State {
        let step = Operation::HandleInactivity {
            account: account_id(ANA),
        };
        self.run(day, step);
        let ana = &self.0.directory.objects()[&account_id(ANA)];
        if ana.text(DISABLED) == "true" {
            State::Disabled
        } else if ana.inactivity_deadline().is_some() {
            State::Warned
        } else {
            State::Active
        }
    }
}

fn dormant_after(days: u64) -> Operation {
    let change = SettingChange::new(DirectorySetting::DormantAfter, Some(days * DAY_MS));
    Operation::Configure(vec![change.expect("within bounds")])
}

fn login(account: u8) -> Operation {
    Operation::NoteLogin {
        account: account_id(account),
    }
}

#[test]
fn an_account_is_disabled_only_two_weeks_after_a_warning() {
    use State::{Active, Disabled, Warned};
    let mut site = Site::new();
    assert_eq!(
        [5, 100, 113, 114].map(|day| site.ana_on(day)),
        [Active, Warned, Warned, Disabled]
    );

    site.run(
        115,
        Operation::Revert {
            revision: Revision(site.0.revision),
        },
    );
    assert_eq!([115, 128].map(|day| site.ana_on(day)), [Warned, Warned]);

    site.run(128, delete(by_login("ana")));
    site.run(130, restore(by_login("ana")));
    assert_eq!([130, 144].map(|day| site.ana_on(day)), [Warned, Disabled]);
}

#[test]
fn a_login_an_exemption_or_another_setting_ends_a_warning() {
    for reprieve in [
        login(ANA),
        change(by_login("ana"), vec![set("never_dormant", "true")]),
        change(
            by_login("ana"),
            vec![set("valid_from", "2023-12-01T00:00:00Z")],
        ),
        dormant_after(0),
        dormant_after(90),
    ] {
        let mut site = Site::new();
        assert_eq!(site.ana_on(6), State::Warned);
        site.run(6, reprieve.clone());
        assert_eq!(site.ana_on(20), State::Active, "{reprieve:?}");
    }
}

#[test]
fn an_admin_is_disabled_only_while_another_is_active() {
    for (meanwhile, expected) in [
        (login(BEN), State::Disabled),
        (
            change(by_login("ben"), vec![set("disabled", "true")]),
            State::Active,
        ),
        (
            members("admins", vec![], vec![by_login("ben")]),
            State::Active,
        ),
    ] {
        let mut site = Site::new();
        site.run(0, create_group(9, "admins"));
        site.run(
            0,
            change(by_group_name("admins"), vec![set("role", "operator")]),
        );
        site.run(
            0,
            members("admins", vec![by_login("ana"), by_login("ben")], vec![]),
        );
        assert_eq!(site.ana_on(10), State::Active);
        site.run(10, login(BEN));
        assert_eq!(site.ana_on(10), State::Warned);
        site.run(23, login(BEN));
        site.run(24, meanwhile);
        assert_eq!(site.ana_on(24), expected);
    }
}
