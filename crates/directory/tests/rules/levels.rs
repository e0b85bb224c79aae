//! Tests of feature levels: the commands that a directory accepts at each level.

use quorid_directory::provisioning::{Question, Tick};
use quorid_directory::{
    ApiAccess, Assertion, AttributeEdit, AttributeNumber, AttributeValue, Command, CommonName,
    Definition, DirectorySetting, Effect, FeatureLevel, GroupMemberEdits, HashChange, HolderName,
    HolderRevocation, LoginPageAppearance, MemoryState, NewTokenSpec, ObjectKind, ObjectView as _,
    Operation, Principal, Rejection, Revision, SettingChange, SsoConfiguration, SsoSigningKey,
    StateChangeEvent, Time, TokenPurpose, TokenScope, TokenSecretDigest, reject_above_level,
};

use crate::{
    site_attributes::badge,
    sources::add_source,
    staged::{commit, finish, stage},
    support::{
        CommandExecutingTestDirectory, START, account_id, by_login, change, change_verifier,
        command, create, create_group, create_token, create_with, create_with_password, delete,
        free_name, logged_in, members, names, new_token, operator, purge, rename, request_at,
        request_timed, restore, revoke_tokens, set, set_real_name, token_id, verifier, with_token,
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

fn configure() -> Operation {
    let change =
        SettingChange::new(DirectorySetting::History, Some(3_600_000)).expect("within bounds");
    Operation::Configure(vec![change])
}

fn revoke() -> Operation {
    Operation::Revoke(HolderRevocation {
        holder: HolderName::Operator(CommonName::of_certificate("ana")),
        issued_until: Time(START),
    })
}

fn lock() -> Operation {
    Operation::Lock {
        account: account_id(1),
        until: Time(START),
    }
}

/// An operation that changes several settings, one of which needs a higher feature level than the others.
fn configure_lockout() -> Operation {
    let changes = [
        DirectorySetting::History,
        DirectorySetting::Lockout,
        DirectorySetting::Tombstones,
    ];
    let changes = changes.map(|it| SettingChange::new(it, None).expect("the default"));
    Operation::Configure(changes.to_vec())
}

fn define() -> Operation {
    let definition = Definition::new(badge()).expect("as a site may define it");
    Operation::DefineAttribute { definition }
}

fn create_with_members() -> Operation {
    let Operation::Create { edits, .. } = create_group(5, "sales") else {
        unreachable!("a creation");
    };
    Operation::Create {
        id: account_id(5),
        kind: ObjectKind::Group,
        edits,
        verifier: None,
        members: vec![by_login("ana")],
    }
}

fn describe_with_members() -> Operation {
    Operation::Change {
        target: crate::support::by_group_name("staff"),
        expected_version: None,
        edits: vec![set("description", "All")],
        verifier: HashChange::Keep,
        members: Some(GroupMemberEdits::default()),
    }
}

fn create_service() -> Operation {
    Operation::Create {
        id: account_id(4),
        kind: ObjectKind::Service,
        edits: vec![set("login_name", "gitea")],
        verifier: None,
        members: Vec::new(),
    }
}

fn client_secret() -> NewTokenSpec {
    NewTokenSpec {
        purpose: TokenPurpose::ClientSecret,
        ..new_token(1, TokenScope::Read)
    }
}

fn sso() -> SsoConfiguration {
    SsoConfiguration {
        issuer: "https://id.example.org".to_owned(),
        secret: [0; 16],
        keys: Vec::new(),
        appearance: LoginPageAppearance::default(),
        earlier_secrets: Vec::new(),
        site: quorid_directory::Site::default(),
        saml_keys: Vec::new(),
        version: Revision(0),
    }
}

fn configure_sso_with_key(algorithm: &str) -> Operation {
    let mut sso = sso();
    sso.publish_key(SsoSigningKey {
        algorithm: algorithm.to_owned(),
        public: vec![1],
        private: vec![2],
        published: Time(START),
        signs_from: None,
        replaced: None,
    });
    Operation::ConfigureSso(Box::new(sso))
}

/// An edit of the first custom attribute.
fn of_site() -> AttributeEdit {
    AttributeEdit::set(
        AttributeNumber(1000),
        AttributeValue::Text("B 7".to_owned()),
    )
}

/// All kinds of operations, each with the feature level that it needs.
fn operations() -> Vec<(Operation, FeatureLevel)> {
    let keep = HashChange::Remove;
    let renewed = HashChange::Rehash(verifier("x"));
    vec![
        (create(1, "ana"), FeatureLevel::BASE),
        (create_group(2, "staff"), FeatureLevel::BASE),
        (rename(by_login("ana"), "ben"), FeatureLevel::BASE),
        (
            set_real_name(by_login("ana"), None, "Ana B"),
            FeatureLevel::BASE,
        ),
        (change_verifier(by_login("ana"), keep), FeatureLevel::BASE),
        (change_verifier(by_login("ana"), renewed), FeatureLevel(5)),
        (
            members("staff", vec![by_login("ana")], vec![]),
            FeatureLevel::BASE,
        ),
        (create_with_members(), FeatureLevel(7)),
        (describe_with_members(), FeatureLevel(7)),
        (delete(by_login("ana")), FeatureLevel::BASE),
        (restore(by_login("ana")), FeatureLevel(2)),
        (purge(by_login("ana")), FeatureLevel(2)),
        (free_name("ana"), FeatureLevel(2)),
        (configure(), FeatureLevel(2)),
        (define(), FeatureLevel(2)),
        (change(by_login("ana"), vec![of_site()]), FeatureLevel(2)),
        (create_with(3, vec![of_site()], None), FeatureLevel(2)),
        (create_service(), FeatureLevel(2)),
        (
            change(by_login("ana"), vec![set("external_id", "okta:7")]),
            FeatureLevel(2),
        ),
        (
            change(by_login("ana"), vec![set("manager", "ben")]),
            FeatureLevel(2),
        ),
        (revoke(), FeatureLevel(3)),
        (lock(), FeatureLevel(4)),
        (configure_lockout(), FeatureLevel(4)),
        (
            change(
                by_login("ana"),
                vec![set("locked_until", "2026-12-31T18:00:00Z")],
            ),
            FeatureLevel(4),
        ),
        (
            create_token(by_login("ana"), new_token(1, TokenScope::Read)),
            FeatureLevel(5),
        ),
        (revoke_tokens(by_login("ana"), None), FeatureLevel(5)),
        (
            Operation::NoteTokenUse { token: token_id(1) },
            FeatureLevel(5),
        ),
        (
            create_token(by_login("ana"), client_secret()),
            FeatureLevel(8),
        ),
        (Operation::ConfigureSso(Box::new(sso())), FeatureLevel(8)),
        (
            Operation::ConfigureCertificates(Box::default()),
            FeatureLevel(15),
        ),
        (Operation::ForgetLogoutNotices(Vec::new()), FeatureLevel(8)),
        (
            Operation::UseAssertion(Assertion::new(&account_id(1), "1", Time(1))),
            FeatureLevel(13),
        ),
        (
            change(
                by_login("gitea"),
                vec![set("api_address", "https://a.example")],
            ),
            FeatureLevel(13),
        ),
        (
            change(by_login("gitea"), vec![set("claim", "a=title")]),
            FeatureLevel(13),
        ),
        (
            create_token(
                by_login("ana"),
                NewTokenSpec {
                    api: Some(ApiAccess {
                        is_optional: false,
                        api: account_id(2),
                        scopes: Vec::new(),
                    }),
                    ..client_secret()
                },
            ),
            FeatureLevel(13),
        ),
        (
            Operation::RedeemGrant { grant: token_id(1) },
            FeatureLevel(13),
        ),
        (
            Operation::ReleaseGrant { grant: token_id(1) },
            FeatureLevel(13),
        ),
        (
            Operation::EndStaleLogins {
                account: account_id(1),
            },
            FeatureLevel(13),
        ),
        (
            Operation::ReplaceRefreshToken {
                grant: token_id(1),
                presented: TokenSecretDigest::from_bytes([1; 32]),
                next: TokenSecretDigest::from_bytes([2; 32]),
            },
            FeatureLevel(8),
        ),
        (
            change(
                by_login("gitea"),
                vec![set("redirect_uri", "https://git.example.org/")],
            ),
            FeatureLevel(8),
        ),
        (configure_sso_with_key("RS256"), FeatureLevel(8)),
        (configure_sso_with_key("ES256"), FeatureLevel(9)),
        (
            change(by_login("gitea"), vec![set("id_token_lifetime", "8h")]),
            FeatureLevel(9),
        ),
        (
            change(by_login("gitea"), vec![set("signing_algorithm", "ES256")]),
            FeatureLevel(9),
        ),
        (
            Operation::CountWrongCode {
                factor: token_id(1),
            },
            FeatureLevel(9),
        ),
        (Operation::AddFactors(Vec::new()), FeatureLevel(9)),
        (
            Operation::RemoveFactors {
                account: by_login("ana"),
                factor: None,
            },
            FeatureLevel(9),
        ),
        (
            Operation::ConfigureSso(Box::new(SsoConfiguration {
                earlier_secrets: vec![vec![1]],
                ..sso()
            })),
            FeatureLevel(9),
        ),
        (
            change(by_login("gitea"), vec![set("needs_second_factor", "true")]),
            FeatureLevel(9),
        ),
        (
            Operation::NoteLogin {
                account: account_id(1),
            },
            FeatureLevel(12),
        ),
        (
            Operation::DeleteUnusedInvitation {
                account: account_id(1),
            },
            FeatureLevel(12),
        ),
        (
            stage(1, 9, 0, GroupMemberEdits::default()),
            FeatureLevel(13),
        ),
        (Operation::CommitStaged(commit(1, 9, 1)), FeatureLevel(13)),
        (finish(1), FeatureLevel(13)),
        (crate::delegation::ask("team"), FeatureLevel(14)),
        (
            crate::delegation::configure("team", "owned_by", "ana"),
            FeatureLevel(14),
        ),
        (
            Operation::TickOff(Tick {
                account: account_id(1),
                app: account_id(2),
                is_done: true,
            }),
            FeatureLevel(14),
        ),
        (
            Operation::AskReceivers(Question {
                account: account_id(1),
                apps: Vec::new(),
            }),
            FeatureLevel(14),
        ),
        (
            change(by_login("gitea"), vec![set("scim_lacks", "patch")]),
            FeatureLevel(14),
        ),
        (
            crate::origins::by_source("import:hr", "team", true),
            FeatureLevel(15),
        ),
        (
            change(by_login("ana"), vec![set("holds", "import:hr")]),
            FeatureLevel(15),
        ),
        (add_source(), FeatureLevel(15)),
        (raise(FeatureLevel::SUPPORTED), FeatureLevel::BASE),
        (raise(NEWER), FeatureLevel::BASE),
    ]
}

#[test]
fn each_operation_needs_its_level_and_is_refused_below_it_with_nothing_changed() {
    for (operation, needed) in operations() {
        let asked = command(request_at(1, 0), 1, operation);
        assert_eq!(asked.level(), needed, "{asked:?}");
        let mut is = FeatureLevel::BASE;
        while is < needed {
            let mut log = log_at(is);
            let refused = log.execute(&asked).result;
            assert_eq!(refused, Err(Rejection::FeatureLevel { needed, is }));
            let now = Time(START + 1);
            assert_eq!(log.events, [StateChangeEvent::ClockSet { now }]);
            is = FeatureLevel(is.0 + 1);
        }
    }
}

#[test]
fn a_client_with_a_token_needs_the_feature_level_of_tokens() {
    let asked = Command {
        principal: with_token(1, 1),
        ..command(request_at(1, 0), 1, create(1, "ana"))
    };
    assert_eq!(asked.level(), FeatureLevel(5));
}

#[test]
fn a_request_id_with_a_time_needs_a_level_of_its_own() {
    let asked = command(request_timed(1, 0), 1, create(1, "ana"));
    assert_eq!(asked.level(), FeatureLevel(6));
}

#[test]
fn a_command_of_an_unknown_level_is_refused_without_decoding_it() {
    let mut log = log_at(FeatureLevel::BASE);
    run(&mut log, &operator(), create(1, "ana")).expect("made");
    let time = Time(START + 99);
    let Ok(decision) = reject_above_level(&log.directory, Revision(9), time, NEWER);
    let is = FeatureLevel::BASE;
    let needed = NEWER;
    let refused = Err(Rejection::FeatureLevel { needed, is });
    assert_eq!(decision.outcome.result, refused);
    assert_eq!(decision.events, [StateChangeEvent::ClockSet { now: time }]);
    let Ok(earlier) = reject_above_level(&log.directory, Revision(9), Time(START), NEWER);
    assert_eq!(earlier.events, []);
}

#[test]
fn the_level_is_raised_by_operators_and_stays() {
    let mut log = log_at(FeatureLevel::BASE);
    let ana = create_with_password(1, "ana", "salt");
    run(&mut log, &operator(), ana).expect("made");
    for unprivileged in [Principal::Unauthenticated, logged_in(1, 1)] {
        let refused = run(&mut log, &unprivileged, raise(FeatureLevel::SUPPORTED));
        assert!(
            matches!(refused, Err(Rejection::NotPermitted { .. })),
            "{refused:?}"
        );
        assert_eq!(level(&log), FeatureLevel::BASE);
    }
    let raised = run(&mut log, &operator(), raise(FeatureLevel::SUPPORTED));
    assert_eq!(raised, Ok(Effect::Directory));
    let to = FeatureLevel::SUPPORTED;
    assert!(log.events.contains(&StateChangeEvent::LevelRaised { to }));
    assert_eq!(level(&log), to);

    let again = run(&mut log, &operator(), raise(to));
    assert_eq!(again, Ok(Effect::Directory));
    assert!(!log.events.contains(&StateChangeEvent::LevelRaised { to }));
}

#[test]
fn the_level_is_never_lowered() {
    let mut log = log_at(FeatureLevel::SUPPORTED);
    let (to, is) = (FeatureLevel::BASE, FeatureLevel::SUPPORTED);
    let refused = run(&mut log, &operator(), raise(to));
    assert_eq!(refused, Err(Rejection::LevelTooLow { to, is }));
    assert_eq!(level(&log), is);
}

#[test]
fn a_request_refused_for_its_level_is_executed_after_the_level_was_raised() {
    let mut log = log_at(FeatureLevel::BASE);
    let asked = command(request_at(1, 0), 1, configure());
    let refused = log.execute(&asked).result;
    assert!(
        matches!(refused, Err(Rejection::FeatureLevel { .. })),
        "{refused:?}"
    );
    run(&mut log, &operator(), raise(FeatureLevel::SUPPORTED)).expect("raised");
    assert_eq!(log.execute(&asked).result, Ok(Effect::Directory));
    let Ok(set) = log.directory.setting(DirectorySetting::History);
    assert_eq!(set, 3_600_000);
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
    let refused = run(&mut log_at(FeatureLevel(9)), &operator(), define());
    assert!(
        matches!(refused, Err(Rejection::AttributeExists { .. })),
        "{refused:?}"
    );

    let mut log = log_at(FeatureLevel(8));
    run(&mut log, &operator(), define()).expect("defined");
    run(&mut log, &operator(), raise(FeatureLevel(9))).expect("raised");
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
        assert_eq!((ana.login_name(), ana.text(HOME)), ("ana", ""));
    }
}

#[test]
fn hashes_that_older_servers_cannot_verify_need_level_10() {
    use crate::support::{by_login, change_verifier};
    use quorid_directory::{HashChange, StoredHash};

    for (hash, level) in [("$6$a$b", 1), ("$y$j9T$a$b", 10), ("$wp$2y$10$a", 10)] {
        let hash = StoredHash::parse(hash).expect("a hash");
        let operation = change_verifier(by_login("ana"), HashChange::Set(hash));
        assert_eq!(operation.level(), FeatureLevel(level));
    }
}

#[test]
fn names_that_older_servers_cannot_look_up_need_level_10() {
    use crate::support::create;

    assert_eq!(create(1, "ana@example.org").level(), FeatureLevel(1));
    assert_eq!(create(1, "ana#ext#@example.org").level(), FeatureLevel(10));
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
            run(&mut log, &operator(), operation).expect("accepted");
        }
        for (principal, operation) in [
            (
                operator(),
                change(by_login("ana"), vec![set("login_alias", "ana@corp")]),
            ),
            (operator(), create_token(by_login("ana"), link(1))),
            (with_token(2, 2), revoke_tokens(by_login("ben"), Some(2))),
        ] {
            let result = run(&mut log, &principal, operation);
            assert_eq!(result.is_ok(), is_accepted, "{level:?}: {result:?}");
        }
    }
}
