//! Tests of the steps of providers: the rules check again what a server has seen before it proposed
//! them.

mod binding;
mod chosen_names;

use quorid_directory::{
    FeatureLevel, HashChange, ObjectKind, ObjectView as _, Operation, Principal, Rejection,
    Revision, TokenPurpose,
    providers::{Link, Refusal, Step},
};

use crate::{
    factors::token,
    levels::log_at,
    support::{
        CommandExecutingTestDirectory as Log, account_id, admin, by_group_name, by_login, change,
        change_verifier, create_group, create_with, logged_in, names, set, token_id, verifier,
        with_token,
    },
    tokens::ask_at,
};

const ACME: u8 = 1;
const OTHER: u8 = 2;
const BEN: u8 = 3;
const GROUP: u8 = 4;
const SESSION: u8 = 20;
const KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl";
const STRANGER: Principal = Principal::Unauthenticated;

fn run(log: &mut Log, principal: Principal, operation: Operation) -> Result<(), Rejection> {
    ask_at(log, 1, principal, operation).result.map(drop)
}

fn modify(name: &str, attribute: &str, value: &str) -> Operation {
    change(by_login(name), vec![set(attribute, value)])
}

fn raise_level(log: &mut Log) {
    let to = FeatureLevel::SUPPORTED;
    run(log, admin(), Operation::RaiseLevel { to }).expect("raised");
}

/// Begins a fresh session of ben.
fn ben(log: &mut Log) -> Principal {
    let step = log_in(log);
    ask(log, by(ACME), step).expect("logged in");
    with_token(SESSION, BEN)
}

fn ask(log: &mut Log, principal: Principal, step: Step) -> Result<(), Rejection> {
    ask_at(log, 1, principal, Operation::Provider(Box::new(step)))
        .result
        .map(drop)
}

/// The secret of a provider has the provider's number.
fn by(provider: u8) -> Principal {
    with_token(provider, provider)
}

fn set_secret(provider: u8, token: u8) -> Step {
    Step::SetSecret {
        provider: account_id(provider),
        token: token_id(token),
        secret: vec![1],
        issuer: None,
    }
}

fn link(log: &Log, subject: &str) -> Link {
    let Ok(provider) = log.directory.object(&account_id(ACME));
    Link::new(&provider.expect("a provider"), subject, "a label")
}

fn create(log: &Log, id: u8, name: &str) -> Step {
    Step::Create {
        link: link(log, name),
        id: account_id(id),
        edits: names(name, "Someone"),
    }
}

fn log_in(log: &Log) -> Step {
    Step::LogIn {
        link: link(log, "ben"),
        account: account_id(BEN),
        session: token(SESSION, TokenPurpose::Session),
        login: quorid_directory::ProviderLogin {
            is_fresh: true,
            is_trusted: false,
        },
    }
}

/// Two providers that create accounts, ben from the first, and a group that follows it.
pub(crate) fn directory() -> Log {
    directory_at(FeatureLevel::SUPPORTED)
}

fn directory_at(level: FeatureLevel) -> Log {
    let mut log = log_at(level);
    for (id, name) in [(ACME, "acme"), (OTHER, "other")] {
        let attributes = [
            ("login_name", name),
            ("provider_issuer", "https://idp.example"),
            ("provider_creates", "true"),
            ("provider_admits", "a=b"),
        ];
        let edits = attributes.map(|(name, value)| set(name, value)).into();
        let create = Operation::Create {
            id: account_id(id),
            kind: ObjectKind::Service,
            edits,
            verifier: None,
            members: Vec::new(),
        };
        log.run(create).expect("made");
        assert_eq!(ask(&mut log, admin(), set_secret(id, id)), Ok(()));
    }
    let step = create(&log, BEN, "ben");
    assert_eq!(ask(&mut log, by(ACME), step), Ok(()));
    log.run(create_group(GROUP, "web")).expect("made");
    log.run(change(
        by_group_name("web"),
        vec![set("follows_claim", "acme:groups=web")],
    ))
    .expect("set");
    log
}

fn steps(log: &Log) -> [Step; 3] {
    [
        log_in(log),
        create(log, 9, "cleo"),
        Step::Follow {
            link: link(log, "ben"),
            group: account_id(GROUP),
            is_member: true,
        },
    ]
}

#[test]
fn only_the_present_secret_of_an_enabled_provider_vouches() {
    let mut log = directory();
    for step in steps(&log) {
        for principal in [
            Principal::Unauthenticated,
            admin(),
            by(OTHER),
            with_token(OTHER, ACME),
        ] {
            assert!(ask(&mut log, principal, step.clone()).is_err(), "{step:?}");
        }
        assert_eq!(ask(&mut log, by(ACME), step), Ok(()));
    }
    for operation in [
        change(by_login("acme"), vec![set("disabled", "true")]),
        change(
            by_login("acme"),
            vec![set("provider_issuer", "https://new.example")],
        ),
        Operation::Provider(Box::new(set_secret(ACME, 30))),
    ] {
        let mut log = directory();
        let steps = steps(&log);
        log.run(operation).expect("changed");
        for step in steps {
            assert_eq!(
                ask(&mut log, by(ACME), step),
                Err(Rejection::Provider(Refusal::ProviderInactive))
            );
        }
    }
}

#[test]
fn a_new_issuer_removes_the_secret_from_level_16_on() {
    for (level, keeps_secret) in [
        (FeatureLevel::OLDEST_SERVED, true),
        (FeatureLevel::SUPPORTED, false),
    ] {
        let mut log = directory_at(level);
        let edits = vec![set("provider_issuer", "https://idp.example/tenant")];
        log.run(change(by_login("acme"), edits)).expect("changed");
        let tokens = log.directory.tokens();
        assert_eq!(tokens.contains_key(&token_id(ACME)), keeps_secret);
        assert!(tokens.contains_key(&token_id(OTHER)));
    }
}

#[test]
fn a_secret_is_stored_only_for_the_issuer_that_the_admin_saw() {
    let step = Step::SetSecret {
        provider: account_id(ACME),
        token: token_id(30),
        secret: vec![1],
        issuer: Some("https://idp.example".to_owned()),
    };
    let account = account_id(ACME);
    let changed = Err(Rejection::DestinationChanged { account });
    for (attribute, value, expected) in [
        ("provider_admits", "c=d", Ok(())),
        ("provider_issuer", "https://new.example", changed.clone()),
        ("provider_issuer", "https://idp.example/tenant", changed),
    ] {
        let mut log = directory();
        log.run(modify("acme", attribute, value)).expect("changed");

        assert_eq!(ask(&mut log, admin(), step.clone()), expected, "{value}");

        let is_stored = log.directory.tokens().contains_key(&token_id(30));
        assert_eq!(is_stored, expected.is_ok(), "{value}");
    }
    let operation = Operation::Provider(Box::new(step));
    assert_eq!(
        operation.required_level(),
        Some(FeatureLevel::SAFE_DEFAULTS)
    );
}

#[test]
fn a_provider_does_only_what_its_settings_allow() {
    let mut log = directory();
    let not_allowed = Err(Rejection::Provider(Refusal::NotAllowed));
    let edits = [names("cleo", "Cleo"), vec![set("posix_number", "1")]].concat();
    let step = Step::Create {
        link: link(&log, "cleo"),
        id: account_id(9),
        edits,
    };
    assert_eq!(ask(&mut log, by(ACME), step), not_allowed);
    let step = Step::Adopt {
        link: link(&log, "cleo"),
        external_id: "1".to_owned(),
    };
    assert_eq!(ask(&mut log, by(ACME), step), not_allowed);
    let disable = change(by_login("ben"), vec![set("disabled", "true")]);
    assert_eq!(
        ask_at(&mut log, 1, by(ACME), disable).result.map(drop),
        Err(Rejection::OutOfScope { needed: None })
    );

    let [_, create, follow] = steps(&log);
    log.run(change(
        by_login("acme"),
        vec![set("provider_creates", "false")],
    ))
    .expect("changed");
    assert_eq!(ask(&mut log, by(ACME), create), not_allowed);
    log.run(change(by_group_name("web"), vec![set("role", "reader")]))
        .expect("changed");
    assert_eq!(
        ask(&mut log, by(ACME), follow),
        Err(Rejection::Provider(Refusal::Privileged))
    );
}

#[test]
fn no_edit_or_revert_makes_a_link() {
    let mut log = directory();
    let forged = set("provider_link", &link(&log, "eve").to_string());
    assert!(log.run(change(by_login("ben"), vec![forged])).is_err());
    let unlink = Step::Unlink {
        account: by_login("ben"),
        provider: account_id(ACME),
    };
    assert_eq!(ask(&mut log, admin(), unlink), Ok(()));
    let revision = Revision(log.revision);
    assert!(log.run(Operation::Revert { revision }).is_err());
    let step = log_in(&log);
    assert_eq!(
        ask(&mut log, by(ACME), step),
        Err(Rejection::Provider(Refusal::NotLinked))
    );
}

#[test]
fn a_new_password_does_not_vouch_for_an_account_that_a_stranger_has_linked() {
    let mut log = directory();
    let eve = create_with(9, names("eve", "Eve"), Some(verifier("a")));
    ask_at(&mut log, 1, Principal::Unauthenticated, eve)
        .result
        .expect("made");
    let session = Operation::CreateToken {
        account: by_login("eve"),
        token: token(SESSION, TokenPurpose::Session),
    };
    let password = log.revision;
    ask_at(&mut log, 1, logged_in(9, password), session)
        .result
        .expect("logged in");
    let step = Step::Link(link(&log, "eve"));
    assert_eq!(ask(&mut log, with_token(SESSION, 9), step), Ok(()));
    log.run(change_verifier(
        by_login("eve"),
        HashChange::Set(verifier("b")),
    ))
    .expect("set");
    let Ok(eve) = log.directory.object(&account_id(9));
    assert_eq!(eve.expect("there").is_vouched, Some(false));
}
