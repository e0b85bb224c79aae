//! Accounts that are bound to the provider that created them.

use quorid_directory::{
    FirstPasskey, OauthAppGrant, SSH_PUBLIC_KEY, SecondFactorKind, SecondFactorLogin,
    SecondFactorProof, StateChangeEvent, StateView as _, Time,
};

use super::*;
use crate::{
    factors::factor,
    support::{START, create_token, create_with_password, delete, members, purge, rename, restore},
};

const BOUND: Result<(), Rejection> = Err(Rejection::Provider(Refusal::Bound));
const LINK: u8 = 30;

fn password(salt: &str) -> Operation {
    change_verifier(by_login("ben"), HashChange::Set(verifier(salt)))
}

fn password_link() -> Operation {
    create_token(by_login("ben"), token(LINK, TokenPurpose::PasswordLink))
}

fn program_token() -> Operation {
    create_token(by_login("ben"), token(31, TokenPurpose::Program))
}

fn unlink() -> Operation {
    Operation::Provider(Box::new(Step::Unlink {
        account: by_login("ben"),
        provider: account_id(ACME),
    }))
}

fn other_link(log: &Log) -> Link {
    let Ok(provider) = log.directory.object(&account_id(OTHER));
    Link::new(&provider.expect("a provider"), "ben", "")
}

/// The directory below the level of bound accounts. Ben has an email address.
fn older_directory() -> Log {
    let mut log = directory_at(FeatureLevel(13));
    log.run(modify("ben", "mail", "ben@example.org"))
        .expect("set");
    log
}

#[test]
fn a_bound_account_makes_no_other_way_in() {
    for (is_raised, is_allowed, expected) in [
        (false, false, Ok(())),
        (true, false, BOUND),
        (true, true, Ok(())),
    ] {
        let mut log = older_directory();
        if is_raised {
            raise_level(&mut log);
        }
        if is_allowed {
            log.run(modify("acme", "provider_allows_local_logins", "true"))
                .expect("set");
        }
        let ben = ben(&mut log);
        let link_other = Operation::Provider(Box::new(Step::Link(other_link(&log))));
        assert_eq!(run(&mut log, STRANGER, password_link()), expected);
        for operation in [
            link_other,
            password_link(),
            program_token(),
            password("a"),
            unlink(),
        ] {
            assert_eq!(
                run(&mut log, ben.clone(), operation.clone()),
                expected,
                "{operation:?}"
            );
        }
    }
}

#[test]
fn the_binding_outlasts_changes_of_the_account_and_the_provider() {
    for operations in [
        vec![unlink()],
        vec![rename(by_login("ben"), "bo"), rename(by_login("bo"), "ben")],
        vec![delete(by_login("ben")), restore(by_login("ben"))],
        vec![modify("acme", "disabled", "true")],
        vec![modify("acme", "provider_issuer", "https://new.example")],
        vec![modify("other", "provider_allows_local_logins", "true")],
        vec![unlink(), delete(by_login("acme"))],
        vec![delete(by_login("acme")), purge(by_login("acme"))],
    ] {
        let mut log = older_directory();
        raise_level(&mut log);
        for operation in &operations {
            run(&mut log, admin(), operation.clone()).expect("done");
        }
        assert_eq!(
            run(&mut log, STRANGER, password_link()),
            BOUND,
            "{operations:?}"
        );
        assert!(run(&mut log, STRANGER, password("a")).is_err());
    }
}

#[test]
fn undoing_the_permission_stops_emailed_links_and_other_providers() {
    let mut log = older_directory();
    raise_level(&mut log);
    log.run(modify("acme", "provider_allows_local_logins", "true"))
        .expect("set");
    let revision = Revision(log.revision);
    let ben = ben(&mut log);
    let link = other_link(&log);
    ask(&mut log, ben, Step::Link(link.clone())).expect("linked");
    run(&mut log, STRANGER, password_link()).expect("mailed");

    log.run(Operation::Revert { revision }).expect("undone");

    assert_eq!(run(&mut log, with_token(LINK, BEN), password("a")), BOUND);
    let login = Step::LogIn {
        link,
        account: account_id(BEN),
        session: token(21, TokenPurpose::Session),
        login: quorid_directory::ProviderLogin::default(),
    };
    assert_eq!(ask(&mut log, by(OTHER), login), BOUND);
}

#[test]
fn only_an_admin_gives_a_first_password() {
    let mut log = directory();
    log.run(create_with_password(9, "mia", "m")).expect("made");
    let manager = logged_in(9, log.revision);
    log.run(change(
        by_group_name("web"),
        vec![set("role", "user_manager")],
    ))
    .expect("set");
    log.run(members("web", vec![by_login("mia")], vec![]))
        .expect("added");
    run(&mut log, manager.clone(), unlink()).expect("unlinked");
    for operation in [password("a"), password_link()] {
        assert_eq!(run(&mut log, manager.clone(), operation), BOUND);
    }

    log.run(password_link()).expect("made");
    let passkey = Operation::AddFirstPasskey(Box::new(FirstPasskey {
        edits: Vec::new(),
        passkey: factor(40, SecondFactorKind::Passkey),
        session: token(21, TokenPurpose::Session),
    }));
    assert_eq!(run(&mut log, with_token(LINK, BEN), passkey), BOUND);
    assert_eq!(run(&mut log, with_token(LINK, BEN), password("a")), Ok(()));
    assert_eq!(run(&mut log, manager, password("b")), Ok(()));
}

#[test]
fn an_earlier_password_stays_but_is_not_reset_by_email() {
    let mut log = older_directory();
    let ben = ben(&mut log);
    run(&mut log, ben, password("a")).expect("set");
    let by_password = logged_in(BEN, log.revision);
    raise_level(&mut log);
    assert_eq!(run(&mut log, by_password, password("b")), Ok(()));
    assert_eq!(run(&mut log, STRANGER, password_link()), BOUND);
}

#[test]
fn a_passkey_is_only_a_second_factor() {
    let mut log = directory();
    let ben = ben(&mut log);
    let add = Operation::AddFactors(vec![factor(40, SecondFactorKind::Passkey)]);
    run(&mut log, ben, add).expect("added");
    let login = |link| {
        Operation::LogIn(Box::new(SecondFactorLogin {
            account: account_id(BEN),
            proof: SecondFactorProof {
                token: token_id(40),
                step: 100,
                sign_count: 0,
            },
            session: token(21, TokenPurpose::Session),
            device: None,
            confirms: false,
            link,
        }))
    };
    assert_eq!(run(&mut log, with_token(40, BEN), login(None)), BOUND);
    let link = link(&log, "ben");
    assert_eq!(run(&mut log, by(ACME), login(Some(link))), Ok(()));
}

#[test]
fn a_refusal_ends_logins_and_tokens_and_takes_the_keys_of_a_bound_account() {
    for (allows_local_logins, kept) in [("false", 0), ("true", 1)] {
        let mut log = older_directory();
        let app = Operation::Create {
            id: account_id(9),
            kind: ObjectKind::Service,
            edits: vec![
                set("login_name", "wiki"),
                set("redirect_uri", "https://wiki.example/"),
                set("logout_notice_address", "https://wiki.example/logout"),
            ],
            verifier: None,
            members: Vec::new(),
        };
        log.run(app).expect("made");
        let ben = ben(&mut log);
        let mut grant = token(41, TokenPurpose::Grant);
        let scope = "openid offline_access".to_owned();
        grant.grant = Some(OauthAppGrant::new(
            account_id(9),
            token_id(SESSION),
            scope,
            Time(START),
        ));
        for operation in [
            create_token(by_login("ben"), grant),
            program_token(),
            modify("ben", "ssh_public_key", KEY),
        ] {
            run(&mut log, ben.clone(), operation).expect("done");
        }
        let revoke = Step::Revoke(link(&log, "ben"));
        raise_level(&mut log);
        log.run(modify(
            "acme",
            "provider_allows_local_logins",
            allows_local_logins,
        ))
        .expect("set");
        for principal in [STRANGER, by(OTHER), ben] {
            assert!(ask(&mut log, principal, revoke.clone()).is_err());
        }

        assert_eq!(ask(&mut log, by(ACME), revoke), Ok(()));

        assert!(
            log.events
                .iter()
                .any(|event| matches!(event, StateChangeEvent::BackchannelLogoutStored(_)))
        );
        let Ok(tokens) = log.directory.tokens_of(&account_id(BEN));
        assert_eq!(tokens, []);
        let Ok(account) = log.directory.object(&account_id(BEN));
        assert_eq!(account.expect("there").values(SSH_PUBLIC_KEY).len(), kept);
    }
}

#[test]
fn an_account_whose_only_way_in_is_a_link_gets_no_password_by_email() {
    let mut log = directory();
    let link_for_cleo =
        |number| create_token(by_login("cleo"), token(number, TokenPurpose::PasswordLink));
    for operation in [
        crate::support::create(9, "cleo"),
        modify("cleo", "mail", "cleo@example.org"),
        link_for_cleo(LINK),
    ] {
        log.run(operation).expect("done");
    }
    let step = Step::Link(link(&log, "cleo"));
    assert_eq!(ask(&mut log, with_token(LINK, 9), step), Ok(()));
    assert_eq!(run(&mut log, STRANGER, link_for_cleo(31)), BOUND);
    log.run(modify("acme", "provider_allows_local_logins", "true"))
        .expect("set");
    assert_eq!(run(&mut log, STRANGER, link_for_cleo(31)), Ok(()));
}
