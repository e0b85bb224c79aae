//! Tests of the remedies that a server's test of the table cannot show: old levels, old data, and
//! directories without single sign-on.

use quorid_directory::{
    Command, DirectorySetting, FeatureLevel, HashChange, Hold, MemoryState, NewTokenSpec,
    OauthAppGrant, ObjectKind, ObjectView as _, Operation, Principal, Rejection, RequestId,
    Revision, Role, SchemaViolation, SecondFactorKind, SettingChange, Time, TokenPurpose,
    has_second_factor,
};

use crate::{
    factors::{factor, token},
    support::{
        CommandExecutingTestDirectory, START, account_id, admin, by_group_name, by_login, change,
        change_verifier, command, create_group, create_token, create_with_password, delete,
        logged_in, members, restore, set, token_id, verifier, with_token,
    },
};

const BEFORE: FeatureLevel = FeatureLevel(15);
const ANA: u8 = 1;
const APP: u8 = 2;
const SESSION: u8 = 10;
const OWN: u8 = 11;
const FROM_ADMIN: u8 = 12;
const OF_APP: u8 = 13;

/// Ana has a password, a session, a token of her own and one from an admin. The app has a token.
struct Site(CommandExecutingTestDirectory);

impl Site {
    fn at(level: FeatureLevel) -> Self {
        let mut site = Self(CommandExecutingTestDirectory {
            directory: MemoryState::at_level(level),
            ..CommandExecutingTestDirectory::new()
        });
        site.admin(create_with_password(ANA, "ana", "x"));
        site.admin(Operation::Create {
            id: account_id(APP),
            kind: ObjectKind::Service,
            edits: vec![
                set("login_name", "gitea"),
                set("redirect_uri", "https://git.example.org/"),
            ],
            verifier: Some(verifier("y")),
            members: Vec::new(),
        });
        site.by_password(SESSION, TokenPurpose::Session);
        site.by_password(OWN, TokenPurpose::Program);
        for (name, number) in [("ana", FROM_ADMIN), ("gitea", OF_APP)] {
            site.admin(create_token(
                by_login(name),
                token(number, TokenPurpose::Program),
            ));
        }
        site
    }

    fn run(&mut self, principal: Principal, operation: Operation) -> Result<(), Rejection> {
        let request = RequestId::new(Revision(0), self.0.revision);
        let command = Command {
            principal,
            ..command(request, self.0.revision, operation)
        };
        self.0.execute(&command).result.map(drop)
    }

    #[track_caller]
    fn admin(&mut self, operation: Operation) {
        assert_eq!(self.run(admin(), operation), Ok(()));
    }

    fn by_password(&mut self, number: u8, purpose: TokenPurpose) {
        let create = create_token(by_login("ana"), token(number, purpose));
        assert_eq!(self.run(logged_in(ANA, 1), create), Ok(()));
    }

    fn add_passkey(&mut self) {
        let add = Operation::AddFactors(vec![factor(20, SecondFactorKind::Passkey)]);
        assert_eq!(self.run(with_token(SESSION, ANA), add), Ok(()));
    }

    fn make_admin(&mut self) {
        self.admin(create_group(30, "admins"));
        self.admin(change(
            by_group_name("admins"),
            vec![set("role", "operator")],
        ));
        self.admin(members("admins", vec![by_login("ana")], vec![]));
    }

    fn raise(&mut self) {
        let to = FeatureLevel::SAFE_DEFAULTS;
        self.admin(Operation::RaiseLevel { to });
    }

    fn has(&self, number: u8) -> bool {
        let Ok(token) = self.0.directory.token(&token_id(number));
        token.is_some()
    }

    fn acts_as_admin(&mut self, number: u8) -> bool {
        let configure = Operation::Configure(Vec::new());
        match self.run(with_token(number, ANA), configure) {
            Ok(()) => true,
            Err(Rejection::NotPermitted {
                role: Role::Operator,
                ..
            }) => false,
            Err(other) => panic!("{other}"),
        }
    }
}

#[test]
fn a_new_password_ends_tokens_only_of_users_and_only_from_level_16() {
    for (level, stay) in [(BEFORE, true), (FeatureLevel::SAFE_DEFAULTS, false)] {
        let mut site = Site::at(level);
        for name in ["ana", "gitea"] {
            let password = HashChange::Set(verifier("new"));
            site.admin(change_verifier(by_login(name), password));
        }
        let left = [SESSION, OWN, FROM_ADMIN, OF_APP].map(|number| site.has(number));
        assert_eq!(left, [false, stay, stay, true], "{level}");
    }
}

#[test]
fn a_password_only_token_gains_no_role_even_where_mfa_is_not_required() {
    let mut site = Site::at(FeatureLevel::SAFE_DEFAULTS);
    site.make_admin();
    site.by_password(14, TokenPurpose::Program);
    let acts = [OWN, FROM_ADMIN, 14].map(|number| site.acts_as_admin(number));
    assert_eq!(
        acts,
        [false, true, false],
        "an admin's own password is not enough either"
    );
}

#[test]
fn raising_the_level_trusts_the_tokens_that_are_younger_than_an_mfa_method() {
    let mut site = Site::at(BEFORE);
    site.add_passkey();
    site.by_password(14, TokenPurpose::Program);
    site.make_admin();
    assert!(site.acts_as_admin(OWN));
    site.raise();
    let acts = [OWN, FROM_ADMIN, 14].map(|number| site.acts_as_admin(number));
    assert_eq!(acts, [false, true, true]);
}

#[test]
fn raising_the_level_ends_the_tokens_of_users_who_are_already_disabled() {
    let mut site = Site::at(BEFORE);
    for name in ["ana", "gitea"] {
        site.admin(change(by_login(name), vec![set("disabled", "true")]));
    }
    assert!(site.has(OWN) && site.has(FROM_ADMIN));
    site.raise();
    let left = [OWN, FROM_ADMIN, OF_APP].map(|number| site.has(number));
    assert_eq!(left, [false, false, true]);
}

#[test]
fn raising_the_level_turns_protections_on_and_counts_the_refresh_limit_from_then() {
    let mut site = Site::at(BEFORE);
    let settings = [
        DirectorySetting::RolesNeedSecondFactor,
        DirectorySetting::RefreshTokenLimit,
    ];
    let off = SettingChange::new(settings[0], Some(0)).expect("valid");
    site.admin(Operation::Configure(vec![off]));
    let scopes = "openid offline_access".to_owned();
    let grant = OauthAppGrant::new(account_id(APP), token_id(SESSION), scopes, Time(START));
    let offline = NewTokenSpec {
        grant: Some(grant),
        ..token(15, TokenPurpose::Grant)
    };
    let opened = site.run(
        with_token(SESSION, ANA),
        create_token(by_login("ana"), offline),
    );
    assert_eq!(opened, Ok(()));
    let values = |site: &Site| settings.map(|setting| site.0.directory.setting(setting).ok());
    assert_eq!(values(&site), [Some(0); 2]);

    let raised = Time(START + site.0.revision);
    site.raise();
    let limit_ms = 90 * 24 * 60 * 60 * 1_000;
    assert_eq!(values(&site), [Some(1), Some(limit_ms)]);
    let Ok(grant) = site.0.directory.token(&token_id(15));
    assert_eq!(
        grant.expect("a grant").expires,
        Some(raised.after(limit_ms))
    );
}

#[test]
fn a_user_whose_tombstone_lacks_the_mfa_methods_returns_without_the_password() {
    let hold = Hold::Source("ad".to_owned());
    for is_linked in [false, true] {
        let mut site = Site::at(BEFORE);
        site.add_passkey();
        if is_linked {
            let link = vec![set("password_source", "ad:1"), hold.add()];
            site.admin(change(by_login("ana"), link));
        }
        site.admin(delete(by_login("ana")));
        site.raise();
        site.admin(restore(by_login("ana")));
        site.admin(change(by_login("ana"), vec![hold.lift()]));
        let ana = &site.0.directory.objects()[&account_id(ANA)];
        assert!(!has_second_factor(ana));
        assert_eq!(ana.may_log_in(Time(START)), !is_linked);
        let session = create_token(by_login("ana"), token(16, TokenPurpose::Session));
        let account = account_id(ANA);
        assert_eq!(
            site.run(logged_in(ANA, 1), session),
            Err(Rejection::PasswordChanged { account })
        );
    }
}

#[test]
fn only_a_change_of_the_recorded_time_at_a_source_is_a_new_password() {
    let mut site = Site::at(FeatureLevel::SAFE_DEFAULTS);
    let link = vec![set("password_source", "ad:1")];
    site.admin(change(by_login("ana"), link));
    let token = token(17, TokenPurpose::Program);
    site.admin(create_token(by_login("ana"), token));
    for (time, stays) in [("1", true), ("1", true), ("0", false)] {
        let edits = vec![set("source_password_time", time)];
        site.admin(change(by_login("ana"), edits));
        assert_eq!(site.has(17), stays, "{time}");
    }
}

#[test]
fn a_disabled_or_expired_user_gets_no_reset_link() {
    for edit in [set("disabled", "true"), set("expires", "2020-01-01")] {
        let mut site = Site::at(FeatureLevel::SAFE_DEFAULTS);
        site.admin(change(by_login("ana"), vec![edit]));
        let link = create_token(by_login("ana"), token(18, TokenPurpose::PasswordLink));
        let created = site.run(admin(), link);
        assert!(
            matches!(
                created,
                Err(Rejection::SchemaViolation {
                    violation: SchemaViolation::LinkWhileDisabled,
                    ..
                })
            ),
            "{created:?}"
        );
    }
}
