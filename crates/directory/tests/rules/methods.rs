//! Tests of the login and recovery methods that work for a user.

use quorid_directory::{
    HashChange, LoginSupport, Operation,
    RecoveryGap::{NoPassword, NoReset, SingleFactor},
    SecondFactorKind::{Passkey, RecoveryCode, Totp},
    SourceStep, Time, WorkingMethods,
};

use crate::{
    factors::factor,
    first_passkeys::{SESSION, ana_with_passkey},
    providers,
    sources::add_source,
    support::{
        CommandExecutingTestDirectory as Log, START, account_id, admin, by_group_name, by_login,
        change, change_verifier, create_group, create_with_password, members, set, verifier,
        with_token,
    },
    tokens::ask_at,
};

const ANA: u8 = 1;
const FULL: LoginSupport<'_> = LoginSupport {
    passkey_host: Some("id.example.org"),
    sends_email: true,
};

fn methods(log: &Log, user: u8, support: LoginSupport<'_>) -> WorkingMethods {
    let user = &log.directory.objects()[&account_id(user)];
    let Ok(methods) = WorkingMethods::read(&log.directory, Time(START + 9), user, support);
    methods
}

fn run(log: &mut Log, operation: Operation) {
    ask_at(log, 3, admin(), operation).result.expect("done");
}

fn modify(name: &str, attribute: &str, value: &str) -> Operation {
    change(by_login(name), vec![set(attribute, value)])
}

#[test]
fn codes_count_only_if_a_first_step_leads_to_them() {
    let email = || vec![modify("ana", "mail", "ana@example.org")];
    let role = || {
        vec![
            create_group(5, "staff"),
            change(by_group_name("staff"), vec![set("role", "reader")]),
            members("staff", vec![by_login("ana")], vec![]),
        ]
    };
    let password = || {
        vec![change_verifier(
            by_login("ana"),
            HashChange::Set(verifier("x")),
        )]
    };
    for (added, changes, sends_email, expected) in [
        (None, vec![], true, Some(NoPassword)),
        (None, email(), true, Some(SingleFactor)),
        (None, password(), true, Some(SingleFactor)),
        (Some(Passkey), vec![], false, None),
        (Some(Totp), vec![], true, Some(NoPassword)),
        (Some(Totp), password(), false, None),
        (Some(RecoveryCode), vec![], true, Some(NoPassword)),
        (Some(RecoveryCode), email(), true, None),
        (Some(RecoveryCode), email(), false, Some(NoPassword)),
        (
            Some(RecoveryCode),
            [email(), role()].concat(),
            true,
            Some(NoPassword),
        ),
        (
            Some(RecoveryCode),
            [password(), role()].concat(),
            true,
            None,
        ),
    ] {
        let mut log = ana_with_passkey();
        if let Some(kind) = added {
            let add = Operation::AddFactors(vec![factor(20, kind)]);
            let outcome = ask_at(&mut log, 2, with_token(SESSION, ANA), add);
            outcome.result.expect("added");
        }
        for operation in changes.clone() {
            run(&mut log, operation);
        }
        let support = LoginSupport {
            sends_email,
            ..FULL
        };
        let gap = methods(&log, ANA, support).gap;
        assert_eq!(gap, expected, "{added:?}, {changes:?}, {sends_email}");
    }
}

#[test]
fn a_source_keeps_the_emailed_link_and_its_removal_takes_the_password() {
    let mut log = Log::new();
    run(&mut log, create_with_password(ANA, "ana", "x"));
    assert_eq!(methods(&log, ANA, FULL).gap, Some(NoReset));
    let remove_source = Operation::Source(Box::new(SourceStep::Remove("ad".to_owned())));
    run(&mut log, add_source());
    for (operation, password, reset_email) in [
        (modify("ana", "mail", "ana@example.org"), true, true),
        (modify("ana", "password_source", "ad:1"), true, true),
        (remove_source, false, true),
    ] {
        run(&mut log, operation);
        let found = methods(&log, ANA, FULL);
        assert_eq!(
            (found.password, found.reset_email, found.gap),
            (password, reset_email, None)
        );
    }
}

#[test]
fn a_bound_user_depends_on_an_active_provider() {
    const BEN: u8 = 3;
    let mut log = providers::directory();
    run(&mut log, modify("ben", "mail", "ben@example.org"));
    let found = methods(&log, BEN, FULL);
    assert_eq!(
        (found.provider, found.reset_email, found.gap),
        (true, false, None)
    );

    run(&mut log, modify("acme", "disabled", "true"));
    let found = methods(&log, BEN, FULL);
    assert_eq!((found.provider, found.gap), (false, Some(NoReset)));
}
