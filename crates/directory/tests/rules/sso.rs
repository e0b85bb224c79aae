//! Tests of single sign-on: who can open an app, how long the app keeps its access, and its refresh
//! tokens.

use quorid_directory::{
    ClientAddress, Command, DirectorySetting, Effect, HashChange, Impact, LoginPageAppearance,
    MemoryState, NewTokenSpec, OauthAppGrant, ObjectKind, ObjectView as _, Operation, Principal,
    Rejection, Revision, SchemaViolation, SettingChange, SsoConfiguration, StateView as _, Time,
    TokenPurpose, TokenScope, TokenSecretDigest, is_grant_valid,
};

use crate::support::{
    CommandExecutingTestDirectory, START, account_id, admin, by_group_name, by_login, change,
    change_verifier, command, create_group, create_token, create_with_password, delete, logged_in,
    members, new_token, request_at, revoke_tokens, set, token_id, verifier, with_token,
};

pub(crate) const ANA: u8 = 1;
pub(crate) const GITEA: u8 = 2;
const SESSION: u8 = 10;
const GRANT: u8 = 20;
const HOUR_MS: u64 = 3_600_000;

/// Creates a directory with the app `gitea`, and with the user `ana`, who has a session in a
/// browser.
pub(crate) fn log() -> CommandExecutingTestDirectory {
    let mut log = CommandExecutingTestDirectory::new();
    log.run(create_with_password(ANA, "ana", "x"))
        .expect("made");
    let app = Operation::Create {
        id: account_id(GITEA),
        kind: ObjectKind::Service,
        edits: vec![
            set("login_name", "gitea"),
            set("redirect_uri", "https://git.example.org/"),
            set("open_to", "everybody"),
        ],
        verifier: None,
        members: Vec::new(),
    };
    log.run(app).expect("made");
    let session = NewTokenSpec {
        purpose: TokenPurpose::Session,
        lifetime_ms: Some(12 * HOUR_MS),
        ..new_token(SESSION, TokenScope::Write)
    };
    let session = create_token(by_login("ana"), session);
    run(&mut log, &logged_in(ANA, 1), session).expect("logged in");
    log
}

pub(crate) fn run(
    log: &mut CommandExecutingTestDirectory,
    principal: &Principal,
    operation: Operation,
) -> Result<(), Rejection> {
    let ms = log.revision + 1;
    run_at(log, ms, principal, operation)
}

fn run_at(
    log: &mut CommandExecutingTestDirectory,
    ms: u64,
    principal: &Principal,
    operation: Operation,
) -> Result<(), Rejection> {
    let salt = u8::try_from(log.revision).expect("few");
    let command = Command {
        principal: principal.clone(),
        ..command(request_at(ms, salt), ms, operation)
    };
    log.execute(&command).result.map(drop)
}

pub(crate) fn open_app(number: u8, scopes: &str) -> Operation {
    let grant = OauthAppGrant::new(
        account_id(GITEA),
        token_id(SESSION),
        scopes.to_owned(),
        Time(START),
    );
    let token = NewTokenSpec {
        purpose: TokenPurpose::Grant,
        grant: Some(grant),
        ..new_token(number, TokenScope::Read)
    };
    create_token(by_login("ana"), token)
}

pub(crate) fn in_session() -> Principal {
    with_token(SESSION, ANA)
}

fn is_valid(log: &CommandExecutingTestDirectory, number: u8, ms: u64) -> bool {
    let Ok(token) = log.directory.token(&token_id(number));
    let Some(token) = token else {
        return false;
    };
    let Ok(valid) = is_grant_valid(&log.directory, &token, Time(START + ms));
    valid
}

#[test]
fn only_members_of_the_groups_of_an_app_may_open_it() {
    let mut log = log();
    run(&mut log, &in_session(), open_app(GRANT, "openid")).expect("open to all");

    log.run(create_group(3, "engineers")).expect("made");
    log.run(create_group(4, "backend")).expect("made");
    log.run(members("engineers", vec![by_group_name("backend")], vec![]))
        .expect("nested");
    log.run(change(
        by_group_name("engineers"),
        vec![set("opens_app", "gitea")],
    ))
    .expect("changed");
    assert!(
        !is_valid(&log, GRANT, 20),
        "the app loses its access at once"
    );
    let refused = run(&mut log, &in_session(), open_app(21, "openid"));
    assert_eq!(
        refused,
        Err(Rejection::AppNotOpen {
            app: account_id(GITEA)
        })
    );

    log.run(members("backend", vec![by_login("ana")], vec![]))
        .expect("joined");
    assert!(is_valid(&log, GRANT, 20));
    run(&mut log, &in_session(), open_app(22, "openid")).expect("a member of a nested group");

    log.run(change(by_login("gitea"), vec![set("disabled", "true")]))
        .expect("disabled");
    assert!(!is_valid(&log, GRANT, 20));
    assert!(run(&mut log, &in_session(), open_app(23, "openid")).is_err());
}

#[test]
fn the_only_group_that_may_open_an_app_is_not_deleted() {
    let mut log = log();
    for (number, name) in [(3, "engineers"), (4, "writers")] {
        log.run(create_group(number, name)).expect("made");
        let opens = change(by_group_name(name), vec![set("opens_app", "gitea")]);
        log.run(opens).expect("changed");
    }
    log.run(delete(by_group_name("writers")))
        .expect("the other group is left");
    let refused = log.run(delete(by_group_name("engineers")));
    assert!(
        matches!(
            refused,
            Err(Rejection::SchemaViolation {
                violation: SchemaViolation::OnlyGroupOfApp,
                ..
            })
        ),
        "{refused:?}"
    );
    log.run(delete(by_login("gitea"))).expect("deleted");
    log.run(delete(by_group_name("engineers")))
        .expect("there is no app any more");
}

#[test]
fn an_app_is_opened_only_in_the_session_that_the_grant_names() {
    let mut log = log();
    run(
        &mut log,
        &admin(),
        create_token(by_login("ana"), new_token(5, TokenScope::Write)),
    )
    .expect("a token for a program");
    for principal in [
        Principal::Unauthenticated,
        admin(),
        logged_in(ANA, 1),
        with_token(5, ANA),
        with_token(SESSION, GITEA),
    ] {
        let refused = run(&mut log, &principal, open_app(GRANT, "openid"));
        assert!(refused.is_err(), "{principal:?}");
    }
    run(&mut log, &in_session(), open_app(GRANT, "openid")).expect("in the session");
    let app = with_token(GRANT, ANA);
    for operation in [
        change(by_login("ana"), vec![]),
        revoke_tokens(by_login("ana"), Some(SESSION)),
        revoke_tokens(by_login("ana"), None),
    ] {
        let refused = run(&mut log, &app, operation);
        assert_eq!(refused, Err(Rejection::OutOfScope { needed: None }));
    }
    run(&mut log, &app, revoke_tokens(by_login("ana"), Some(GRANT))).expect("its own access");
}

#[test]
fn one_request_makes_one_grant_whichever_server_proposes_it() {
    let mut log = log();
    let request = request_at(50, 0);
    let ask = |ms| Command {
        principal: in_session(),
        ..command(request, ms, open_app(GRANT, "openid"))
    };
    let first = log.execute(&ask(50));
    assert_eq!(first.result, Ok(Effect::Directory));
    assert_eq!(log.execute(&ask(60)), first);
    run(
        &mut log,
        &admin(),
        revoke_tokens(by_login("ana"), Some(GRANT)),
    )
    .expect("revoked");
    assert_eq!(log.execute(&ask(70)), first);
    assert!(
        !is_valid(&log, GRANT, 70),
        "a retry does not create the revoked grant again"
    );
}

#[test]
fn access_ends_with_the_session_unless_it_is_offline_and_always_with_the_account() {
    let ends: [(&str, Operation, bool); 5] = [
        (
            "logout",
            revoke_tokens(by_login("ana"), Some(SESSION)),
            true,
        ),
        (
            "another name",
            change(by_login("ana"), vec![set("real_name", "Ana B")]),
            true,
        ),
        (
            "another password",
            change_verifier(by_login("ana"), HashChange::Set(verifier("y"))),
            false,
        ),
        (
            "disabled",
            change(by_login("ana"), vec![set("disabled", "true")]),
            false,
        ),
        ("deleted", delete(by_login("ana")), false),
    ];
    for (what, operation, offline_stays) in ends {
        let mut log = log();
        run(&mut log, &in_session(), open_app(GRANT, "openid")).expect("open");
        run(
            &mut log,
            &in_session(),
            open_app(21, "openid offline_access"),
        )
        .expect("open");
        run(&mut log, &admin(), operation).expect(what);
        assert_eq!(is_valid(&log, GRANT, 30), what == "another name", "{what}");
        assert_eq!(is_valid(&log, 21, 30), offline_stays, "{what}");
    }
}

#[test]
fn a_refresh_token_is_replaced_and_an_old_one_ends_the_access() {
    let digest = |number: u8| TokenSecretDigest::from_bytes([number; 32]);
    let replace = |presented, next| Operation::ReplaceRefreshToken {
        grant: token_id(GRANT),
        presented: digest(presented),
        next: digest(next),
    };
    let mut log = log();
    run(&mut log, &in_session(), open_app(GRANT, "openid")).expect("open");
    let nobody = Principal::Unauthenticated;
    for (presented, next, valid) in [
        (GRANT, 31, true),
        // The response with the new refresh token was lost, so the app presents the previous one
        // again.
        (GRANT, 31, true),
        (31, 32, true),
        (31, 32, true),
        // Reusing the oldest refresh token indicates theft, so the app loses its access.
        (GRANT, 31, false),
    ] {
        run(&mut log, &nobody, replace(presented, next)).expect("decided");
        assert_eq!(is_valid(&log, GRANT, 30), valid, "{presented} {next}");
    }
    let token = token_id(GRANT);
    assert_eq!(
        run(&mut log, &nobody, replace(32, 33)),
        Err(Rejection::TokenEnded { token })
    );
}

#[test]
fn a_session_ends_after_the_configured_time_without_use() {
    let mut log = log();
    let longer = SettingChange::new(DirectorySetting::SessionIdle, Some(8 * HOUR_MS));
    log.execute(&command(
        request_at(40, 0),
        40,
        Operation::Configure(vec![longer.expect("valid")]),
    ));
    let session = NewTokenSpec {
        purpose: TokenPurpose::Session,
        ..new_token(11, TokenScope::Write)
    };
    let session = create_token(by_login("ana"), session);
    run_at(&mut log, 50, &logged_in(ANA, 1), session).expect("logged in");
    let is_expired = |number, hours: u64| {
        let Ok(token) = log.directory.token(&token_id(number));
        token
            .expect("there")
            .is_expired(Time(START + hours * HOUR_MS))
    };
    assert!(is_expired(SESSION, 2), "it began with the default");
    assert!(!is_expired(11, 7));
    assert!(is_expired(11, 9));
}

fn configuration(directory: &MemoryState) -> Option<SsoConfiguration> {
    let Ok(sso) = directory.sso_configuration();
    sso
}

#[test]
fn admins_configure_single_sign_on_and_nobody_overwrites_a_newer_configuration() {
    let mut log = log();
    let first = SsoConfiguration {
        issuer: "https://id.example.org".to_owned(),
        secret: [1; 16],
        earlier_secrets: Vec::new(),
        site: quorid_directory::Site::default(),
        saml_keys: Vec::new(),
        keys: Vec::new(),
        appearance: LoginPageAppearance::default(),
        version: Revision(0),
    };
    let configure = |sso: &SsoConfiguration| Operation::ConfigureSso(Box::new(sso.clone()));
    let refused = run(&mut log, &in_session(), configure(&first));
    assert!(
        matches!(refused, Err(Rejection::NotPermitted { .. })),
        "{refused:?}"
    );

    run(&mut log, &admin(), configure(&first)).expect("configured");
    let stored = configuration(&log.directory).expect("stored");
    assert_eq!(stored.version, Revision(log.revision));

    let other = SsoConfiguration {
        issuer: "https://login.example.org".to_owned(),
        ..first
    };
    run(&mut log, &admin(), configure(&other)).expect("decided");
    assert_eq!(
        configuration(&log.directory),
        Some(stored.clone()),
        "it was read before the change"
    );

    // A server can rotate the signing keys without an admin, but cannot change other settings of
    // single sign-on.
    let nobody = Principal::Unauthenticated;
    run(&mut log, &nobody, configure(&stored)).expect("a rotation");
    assert_eq!(
        configuration(&log.directory).map(|configuration| configuration.version),
        Some(Revision(log.revision))
    );
    let mut with_saml = stored.clone();
    with_saml.saml_keys.push(quorid_directory::SsoSigningKey {
        algorithm: "RS256".to_owned(),
        public: Vec::new(),
        private: Vec::new(),
        published: Time(0),
        signs_from: None,
        replaced: None,
    });
    assert!(run(&mut log, &nobody, configure(&with_saml)).is_err());
    let mut with_email = stored.clone();
    with_email.site.mail = Some(quorid_directory::SiteEmail::default());
    assert!(run(&mut log, &nobody, configure(&with_email)).is_err());
    let secret = SsoConfiguration {
        secret: [2; 16],
        ..stored
    };
    assert!(run(&mut log, &nobody, configure(&secret)).is_err());
}

#[test]
fn an_app_is_told_once_that_a_session_has_ended_in_which_it_was_opened() {
    let address = set("logout_notice_address", "https://git.example.org/logout");
    let ends = [
        revoke_tokens(by_login("ana"), Some(SESSION)),
        revoke_tokens(by_login("ana"), None),
        change(by_login("ana"), vec![set("disabled", "true")]),
        delete(by_login("ana")),
    ];
    for operation in ends {
        let mut log = log();
        run(&mut log, &in_session(), open_app(GRANT, "openid")).expect("open");
        log.run(change(by_login("gitea"), vec![address.clone()]))
            .expect("changed");
        run(
            &mut log,
            &in_session(),
            open_app(21, "openid offline_access"),
        )
        .expect("open");
        run(&mut log, &admin(), operation.clone()).expect("ended");
        let notices: Vec<_> = log.directory.backchannel_logouts().cloned().collect();
        let [notice] = &notices[..] else {
            panic!("{notices:?} after {operation:?}");
        };
        let key = (notice.session, notice.app);
        assert_eq!(
            (key, notice.account),
            ((token_id(SESSION), account_id(GITEA)), account_id(ANA))
        );

        let forget = Operation::ForgetBackchannelLogouts(vec![key, key]);
        run(&mut log, &Principal::Unauthenticated, forget.clone()).expect("told");
        assert_eq!(log.directory.backchannel_logouts().count(), 0);
        run(&mut log, &Principal::Unauthenticated, forget).expect("nothing left to do");
    }
}

#[test]
fn device_logins_of_one_address_do_not_cancel_those_of_another() {
    let mut log = log();
    for number in 100..200 {
        let pending = NewTokenSpec {
            purpose: TokenPurpose::DeviceLogin,
            ..new_token(number, TokenScope::Read)
        };
        let address = if number == 100 {
            "192.0.2.1:4000".to_owned()
        } else {
            format!("[2001:db8::{number}]:{number}")
        };
        let (ms, begin) = (number.into(), create_token(by_login("gitea"), pending));
        let command = Command {
            client: ClientAddress::parse(&address).expect("an address"),
            ..command(request_at(ms, 0), ms, begin)
        };
        log.execute(&command).result.expect("begun");
    }
    let Ok(pending) = log.directory.tokens_of(&account_id(GITEA));
    assert_eq!((pending.len(), pending[0].id), (64, token_id(100)));
}

#[test]
fn only_a_login_that_ends_nothing_skips_the_holders_of_read_leases() {
    let session = |number| {
        let token = NewTokenSpec {
            purpose: TokenPurpose::Session,
            digest: new_token(99, TokenScope::Write).digest,
            ..new_token(number, TokenScope::Write)
        };
        create_token(by_login("ana"), token)
    };
    let ana = logged_in(ANA, 1);
    let server = Principal::Unauthenticated;
    let soon = HOUR_MS / 2;
    for (ms, principal, operation, expected) in [
        (soon, &ana, session(11), Impact::Login),
        (soon, &in_session(), open_app(21, "openid"), Impact::Login),
        (
            soon,
            &server,
            Operation::NoteTokenUse {
                token: token_id(SESSION),
            },
            Impact::Login,
        ),
        // This one clears yesterday's session and grant away.
        (24 * HOUR_MS, &ana, session(11), Impact::Login),
        // This one replaces the secret of the browser's session.
        (soon, &ana, session(SESSION), Impact::Change),
        (
            soon,
            &ana,
            create_token(by_login("ana"), new_token(11, TokenScope::Read)),
            Impact::Change,
        ),
        (
            soon,
            &ana,
            revoke_tokens(by_login("ana"), Some(SESSION)),
            Impact::Change,
        ),
        (soon, &server, session(11), Impact::Answer),
    ] {
        let mut log = log();
        run(&mut log, &in_session(), open_app(GRANT, "openid")).expect("open");
        let command = Command {
            principal: principal.clone(),
            ..command(request_at(ms, 0), ms, operation)
        };
        for expected in [expected, Impact::Answer] {
            log.execute(&command);
            assert_eq!(log.impact, expected, "{command:?}");
        }
    }

    // The 65th session ends the first.
    let mut log = log();
    for count in 2..=65 {
        run(&mut log, &ana, session(100 + count)).expect("logged in");
        assert_eq!(log.impact == Impact::Change, count == 65);
    }
}
