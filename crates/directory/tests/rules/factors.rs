//! Tests of second factors: each code and signature is accepted once, wrong codes lock, and who
//! changes factors.

use quorid_directory::{
    Command, DirectoryLimit, DirectorySetting, FactorCredential, HashChange, Impact, Irreversible,
    LoginMethod, LoginRequirement, NewSecondFactor, NewTokenSpec, OauthAppGrant, ObjectKind,
    ObjectView as _, Operation, Principal, Rejection, RequestId, Revision, Role, SECOND_FACTORS,
    SchemaViolation,
    SecondFactorKind::{self, Passkey, RecoveryCode, Totp},
    SecondFactorLogin, SecondFactorProof, SettingChange, StateChangeEvent, StateView as _, Time,
    TokenLabel, TokenPurpose, TokenScope, TokenSecretDigest, has_confirmed_factor, is_grant_valid,
};

use crate::support::{
    CommandExecutingTestDirectory, START, account_id, admin, by_group_name, by_login, change,
    change_verifier, command, create_group, create_token, create_with_password, delete, logged_in,
    members, new_token, restore, revoke_tokens, set, token_id, verifier, with_token,
};

const ANA: u8 = 1;
const APP: u8 = 9;
/// Numbers of Ana's tokens.
const SESSION: u8 = 10;
const TOTP: u8 = 20;
const PASSKEY: u8 = 21;
const RECOVERY: u8 = 22;
const DEVICE: u8 = 23;
const MINUTE_MS: u64 = 60_000;

/// Directory with the user `ana`, and a clock that the test sets.
struct FactorTestDirectory {
    log: CommandExecutingTestDirectory,
    now_ms: u64,
    last_session: u8,
}

impl FactorTestDirectory {
    /// Ana has a password and a session, and no second factor.
    fn new() -> Self {
        let mut directory = Self {
            log: CommandExecutingTestDirectory::new(),
            now_ms: 0,
            last_session: 100,
        };
        directory.operate(create_with_password(ANA, "ana", "x"));
        let session = create_token(by_login("ana"), token(SESSION, TokenPurpose::Session));
        assert_eq!(directory.run(&by_password(), session), Ok(()));
        directory
    }

    /// Ana has added one factor of each kind in her session.
    fn enrolled() -> Self {
        let mut directory = Self::new();
        let factors = [(TOTP, Totp), (PASSKEY, Passkey), (RECOVERY, RecoveryCode)];
        assert_eq!(directory.add(SESSION, &factors), Ok(()));
        directory
    }

    fn run(&mut self, principal: &Principal, operation: Operation) -> Result<(), Rejection> {
        let request = RequestId::new(Revision(0), self.log.revision);
        let command = Command {
            principal: principal.clone(),
            ..command(request, self.now_ms, operation)
        };
        self.log.execute(&command).result.map(drop)
    }

    #[track_caller]
    fn operate(&mut self, operation: Operation) {
        assert_eq!(self.run(&admin(), operation), Ok(()));
    }

    fn add(&mut self, session: u8, factors: &[(u8, SecondFactorKind)]) -> Result<(), Rejection> {
        let factors = factors.iter().map(|(number, kind)| factor(*number, *kind));
        let add = Operation::AddFactors(factors.collect());
        self.run(&with_token(session, ANA), add)
    }

    /// Logs Ana in by a factor, and returns the number of the new session.
    fn log_in_as(
        &mut self,
        principal: &Principal,
        (factor, step, sign_count): (u8, u64, u32),
        device: Option<u8>,
    ) -> Result<u8, Rejection> {
        self.last_session += 1;
        let login = SecondFactorLogin {
            account: account_id(ANA),
            proof: SecondFactorProof {
                token: token_id(factor),
                step,
                sign_count,
            },
            session: token(self.last_session, TokenPurpose::Session),
            device: device.map(|number| token(number, TokenPurpose::RememberedDevice)),
            confirms: false,
            link: None,
        };
        self.run(principal, Operation::LogIn(Box::new(login)))?;
        Ok(self.last_session)
    }

    fn log_in(&mut self, factor: u8, step: u64) -> Result<u8, Rejection> {
        self.log_in_as(&by_password(), (factor, step, 0), None)
    }

    fn remember_device(&mut self) {
        let login = self.log_in_as(&by_password(), (TOTP, 1, 0), Some(DEVICE));
        assert!(login.is_ok() && self.has(DEVICE), "{login:?}");
    }

    fn wrong_code(&mut self) -> Result<(), Rejection> {
        let factor = token_id(TOTP);
        self.run(&by_password(), Operation::CountWrongCode { factor })
    }

    fn has(&self, number: u8) -> bool {
        self.method_of(number).is_some()
    }

    fn method_of(&self, number: u8) -> Option<LoginMethod> {
        let Ok(token) = self.log.directory.token(&token_id(number));
        token.map(|token| token.login)
    }

    fn listed_kinds(&self) -> Vec<String> {
        let ana = &self.log.directory.objects()[&account_id(ANA)];
        let kinds = ana.values(SECOND_FACTORS).iter();
        kinds.map(ToString::to_string).collect()
    }

    /// Creates a group with one attribute and one member.
    fn group(&mut self, (id, name): (u8, &str), (attribute, value): (&str, &str), member: &str) {
        self.operate(create_group(id, name));
        self.operate(change(by_group_name(name), vec![set(attribute, value)]));
        self.operate(members(name, vec![by_login(member)], vec![]));
    }

    fn needs_second_factor(&self, account: u8) -> bool {
        let Ok(needs) =
            LoginRequirement::SecondFactor.applies_to(&self.log.directory, &account_id(account));
        needs
    }
}

fn by_password() -> Principal {
    logged_in(ANA, 1)
}

pub(crate) fn token(number: u8, purpose: TokenPurpose) -> NewTokenSpec {
    NewTokenSpec {
        purpose,
        ..new_token(number, TokenScope::Write)
    }
}

pub(crate) fn factor(number: u8, kind: SecondFactorKind) -> NewSecondFactor {
    NewSecondFactor {
        id: token_id(number),
        kind,
        label: TokenLabel::default(),
        digest: TokenSecretDigest::from_bytes([number; 32]),
        credential: FactorCredential::default(),
    }
}

fn remove(factor: Option<u8>) -> Operation {
    Operation::RemoveFactors {
        account: by_login("ana"),
        factor: factor.map(token_id),
    }
}

fn refused<T>(number: u8) -> Result<T, Rejection> {
    let token = token_id(number);
    Err(Rejection::FactorRefused { token })
}

fn factor_needed() -> Result<(), Rejection> {
    let account = account_id(ANA);
    Err(Rejection::SecondFactorNeeded { account })
}

fn create_app() -> Operation {
    Operation::Create {
        id: account_id(APP),
        kind: ObjectKind::Service,
        edits: vec![
            set("login_name", "gitea"),
            set("redirect_uri", "https://git.example.org/"),
            set("open_to", "everybody"),
        ],
        verifier: None,
        members: Vec::new(),
    }
}

fn open_app(number: u8) -> Operation {
    let grant = OauthAppGrant::new(
        account_id(APP),
        token_id(SESSION),
        "openid".to_owned(),
        Time(START),
    );
    let token = NewTokenSpec {
        grant: Some(grant),
        ..token(number, TokenPurpose::Grant)
    };
    create_token(by_login("ana"), token)
}

#[test]
fn the_first_factor_ends_other_sessions_and_logins_by_password_alone() {
    let mut directory = FactorTestDirectory::new();
    let session = |number| create_token(by_login("ana"), token(number, TokenPurpose::Session));
    assert_eq!(directory.run(&by_password(), session(11)), Ok(()));

    assert_eq!(directory.add(SESSION, &[(TOTP, Totp)]), Ok(()));

    assert_eq!(directory.listed_kinds(), ["totp"]);
    assert!(!directory.has(11));
    let method = directory.method_of(SESSION);
    assert_eq!(method, Some(LoginMethod::PasswordAnd(Totp)));
    assert_eq!(directory.run(&by_password(), session(12)), factor_needed());
}

#[test]
fn a_time_step_and_a_recovery_code_are_accepted_once() {
    let mut directory = FactorTestDirectory::enrolled();
    assert!(directory.log_in(TOTP, 7).is_ok());
    assert_eq!(directory.log_in(TOTP, 7), refused(TOTP));
    assert_eq!(directory.log_in(TOTP, 6), refused(TOTP));
    assert!(directory.log_in(TOTP, 8).is_ok());

    assert!(directory.log_in(RECOVERY, 0).is_ok());
    assert_eq!(directory.log_in(RECOVERY, 0), refused(RECOVERY));
}

#[test]
fn a_passkey_accepts_only_challenges_that_were_issued_after_its_last_login() {
    let mut directory = FactorTestDirectory::enrolled();
    let issued = directory.log.revision;
    assert!(directory.log_in(PASSKEY, issued).is_ok());
    let issued_later = directory.log.revision;
    assert_eq!(directory.log_in(PASSKEY, issued), refused(PASSKEY));
    assert!(directory.log_in(PASSKEY, issued_later).is_ok());
}

#[test]
fn a_counter_that_does_not_rise_refuses_only_passkeys_that_cannot_be_copied() {
    for is_synced in [false, true] {
        let mut directory = FactorTestDirectory::new();
        let mut passkey = factor(PASSKEY, Passkey);
        (passkey.credential.sign_count, passkey.credential.is_synced) = (5, is_synced);
        let add = Operation::AddFactors(vec![passkey]);
        assert_eq!(directory.run(&with_token(SESSION, ANA), add), Ok(()));
        for (sign_count, is_accepted) in [(6, true), (6, is_synced), (2, is_synced), (7, true)] {
            let proof = (PASSKEY, directory.log.revision, sign_count);
            let login = directory.log_in_as(&by_password(), proof, None);
            assert_eq!(login.is_ok(), is_accepted, "{sign_count}, {is_synced}");
        }
    }
}

#[test]
fn only_a_passkey_of_an_active_account_logs_in_without_the_password() {
    let mut directory = FactorTestDirectory::enrolled();
    directory.remember_device();
    let alone = |directory: &mut FactorTestDirectory, factor| {
        directory.log_in_as(&with_token(factor, ANA), (factor, 1_000, 0), None)
    };
    for factor in [TOTP, RECOVERY, DEVICE, SESSION] {
        assert_eq!(alone(&mut directory, factor), refused(factor));
    }
    let session = alone(&mut directory, PASSKEY).expect("logged in");
    assert_eq!(directory.method_of(session), Some(LoginMethod::Passkey));

    directory.operate(change(by_login("ana"), vec![set("disabled", "true")]));
    assert_eq!(alone(&mut directory, PASSKEY), refused(PASSKEY));
}

#[test]
fn a_factor_completes_no_login_by_the_password_of_another_account() {
    let mut directory = FactorTestDirectory::enrolled();
    directory.operate(create_with_password(2, "ben", "y"));
    let ben = logged_in(2, directory.log.revision);
    let account = account_id(ANA);
    let login = directory.log_in_as(&ben, (TOTP, 1, 0), None);
    assert_eq!(login, Err(Rejection::PasswordNeeded { account }));
}

#[test]
fn ten_wrong_codes_lock_codes_twice_as_long_each_time_but_no_other_factor() {
    let mut directory = FactorTestDirectory::enrolled();
    for minutes in [15, 30, 60] {
        for _ in 0..10 {
            assert_eq!(directory.wrong_code(), Ok(()));
        }
        let until = Time(START + directory.now_ms + minutes * MINUTE_MS);
        let locked = Rejection::CodesLocked { until };
        assert_eq!(directory.wrong_code(), Err(locked.clone()));
        assert_eq!(directory.log_in(TOTP, 1), Err(locked));
        assert!(directory.log_in(PASSKEY, 1_000).is_ok());
        directory.now_ms += minutes * MINUTE_MS;
    }
    assert!(directory.log_in(TOTP, 1).is_ok());
    for _ in 0..10 {
        assert_eq!(directory.wrong_code(), Ok(()));
    }
    let until = Time(START + directory.now_ms + 15 * MINUTE_MS);
    assert_eq!(
        directory.wrong_code(),
        Err(Rejection::CodesLocked { until })
    );
    assert!(directory.log_in(RECOVERY, 0).is_ok());
}

#[test]
fn a_login_that_remembers_its_device_removes_expired_tokens_once() {
    let mut directory = FactorTestDirectory::enrolled();
    let token = NewTokenSpec {
        lifetime_ms: Some(MINUTE_MS),
        ..new_token(99, TokenScope::Read)
    };
    directory.operate(create_token(by_login("ana"), token));
    directory.now_ms += 120 * MINUTE_MS;
    directory.remember_device();
    let removal = StateChangeEvent::TokenRemoved { id: token_id(99) };
    let removals = directory
        .log
        .events
        .iter()
        .filter(|event| **event == removal);
    assert_eq!(removals.count(), 1);
}

#[test]
fn a_remembered_device_ends_with_a_new_password_a_removed_factor_and_a_reset() {
    let new_password = change_verifier(by_login("ana"), HashChange::Set(verifier("z")));
    for operation in [new_password, remove(Some(PASSKEY)), remove(None)] {
        let mut directory = FactorTestDirectory::enrolled();
        directory.remember_device();
        let session = directory.log_in(DEVICE, 0).expect("logged in");
        let method = directory.method_of(session);
        assert_eq!(method, Some(LoginMethod::RememberedDevice));

        directory.operate(operation);
        assert!(!directory.has(DEVICE));
    }
}

#[test]
fn users_change_their_factors_only_shortly_after_a_login_with_one() {
    let mut directory = FactorTestDirectory::enrolled();
    directory.remember_device();
    let by_device = directory.log_in(DEVICE, 0).expect("logged in");
    directory.operate(create_token(
        by_login("ana"),
        token(30, TokenPurpose::Program),
    ));
    let stale = Err(Rejection::FreshLoginNeeded {
        account: account_id(ANA),
    });
    assert_eq!(directory.run(&by_password(), remove(None)), stale);
    for weak in [by_device, 30] {
        assert_eq!(directory.run(&with_token(weak, ANA), remove(None)), stale);
        assert_eq!(directory.add(weak, &[(40, Passkey)]), stale);
    }
    assert_eq!(directory.add(SESSION, &[(40, Passkey)]), Ok(()));
    directory.now_ms += 30 * MINUTE_MS;
    assert_eq!(directory.add(SESSION, &[(41, Passkey)]), stale);
}

#[test]
fn revoking_tokens_leaves_second_factors() {
    let mut directory = FactorTestDirectory::enrolled();
    let by_id = directory.run(&by_password(), revoke_tokens(by_login("ana"), Some(TOTP)));
    let token = token_id(TOTP);
    assert_eq!(by_id, Err(Rejection::TokenNotFound { token }));
    directory.operate(revoke_tokens(by_login("ana"), None));
    let left = [SESSION, TOTP, PASSKEY, RECOVERY].map(|id| directory.has(id));
    assert_eq!(left, [false, true, true, true]);
}

#[test]
fn an_app_and_recovery_codes_replace_earlier_ones_and_passkeys_are_limited() {
    let mut directory = FactorTestDirectory::enrolled();
    let new = [(40, Totp), (41, RecoveryCode)];
    assert_eq!(directory.add(SESSION, &new), Ok(()));
    let left = [TOTP, RECOVERY, PASSKEY, 40, 41].map(|id| directory.has(id));
    assert_eq!(left, [false, false, true, true, true]);

    for number in 50..65 {
        assert_eq!(directory.add(SESSION, &[(number, Passkey)]), Ok(()));
    }
    let limit = DirectoryLimit::Passkeys;
    let surplus = directory.add(SESSION, &[(65, Passkey)]);
    assert_eq!(surplus, Err(Rejection::LimitExceeded { limit }));
}

#[test]
fn recovery_codes_end_with_the_last_other_factor() {
    let mut directory = FactorTestDirectory::enrolled();
    let own = with_token(SESSION, ANA);
    assert_eq!(directory.listed_kinds(), ["passkey", "totp"]);
    assert_eq!(directory.run(&own, remove(Some(TOTP))), Ok(()));
    assert_eq!(directory.listed_kinds(), ["passkey"]);
    assert!(directory.has(RECOVERY));

    assert_eq!(directory.run(&own, remove(Some(PASSKEY))), Ok(()));
    assert!(directory.listed_kinds().is_empty() && !directory.has(RECOVERY));
    assert_eq!(directory.add(SESSION, &[(40, RecoveryCode)]), Ok(()));
    assert!(!directory.has(40));
}

#[test]
fn the_help_desk_resets_ordinary_accounts_and_admins_privileged_ones() {
    let not_permitted = |role| {
        let attribute = None;
        Err(Rejection::NotPermitted { attribute, role })
    };
    for (role_of_ben, role_of_ana, expected) in [
        ("reader", None, not_permitted(Role::HelpDesk)),
        ("help_desk", None, Ok(())),
        ("user_manager", None, Ok(())),
        (
            "user_manager",
            Some("reader"),
            not_permitted(Role::Operator),
        ),
        ("operator", Some("operator"), Ok(())),
    ] {
        let mut directory = FactorTestDirectory::enrolled();
        directory.operate(create_with_password(2, "ben", "y"));
        let ben = logged_in(2, directory.log.revision);
        directory.group((3, "helpers"), ("role", role_of_ben), "ben");
        if let Some(role) = role_of_ana {
            directory.group((4, "staff"), ("role", role), "ana");
        }
        assert_eq!(directory.run(&ben, remove(None)), expected, "{role_of_ben}");
        let Ok(tokens) = directory.log.directory.tokens_of(&account_id(ANA));
        assert_eq!(tokens.is_empty(), expected.is_ok(), "{role_of_ben}");
    }
}

#[test]
fn the_list_of_factors_is_neither_edited_nor_undone_and_returns_with_its_user() {
    let mut directory = FactorTestDirectory::enrolled();
    let revision = Revision(directory.log.revision);
    let undone = directory.run(&admin(), Operation::Revert { revision });
    let why = Irreversible::Token;
    assert_eq!(undone, Err(Rejection::NotReversible { revision, why }));

    let edit = change(by_login("ana"), vec![set("second_factors", "totp")]);
    let read_only = Rejection::SchemaViolation {
        attribute: SECOND_FACTORS.into(),
        violation: SchemaViolation::ReadOnly,
    };
    assert_eq!(directory.run(&admin(), edit), Err(read_only));

    directory.operate(delete(by_login("ana")));
    directory.operate(restore(by_login("ana")));
    assert_eq!(directory.listed_kinds(), ["passkey", "totp"]);
    assert!(
        [TOTP, PASSKEY, RECOVERY]
            .into_iter()
            .all(|factor| directory.has(factor))
    );
}

#[test]
fn groups_and_roles_require_a_second_factor_of_users_only() {
    let mut directory = FactorTestDirectory::new();
    directory.operate(create_app());
    directory.group((3, "readers"), ("role", "reader"), "ana");
    directory.operate(members("readers", vec![by_login("gitea")], vec![]));
    let needs =
        |directory: &FactorTestDirectory| [ANA, APP].map(|id| directory.needs_second_factor(id));
    assert_eq!(needs(&directory), [false, false]);

    for (setting, value) in [
        (DirectorySetting::RolesNeedSecondFactor, 1),
        (DirectorySetting::RolesNeedSecondFactor, 0),
        (DirectorySetting::EverybodyNeedsSecondFactor, 1),
        (DirectorySetting::EverybodyNeedsSecondFactor, 0),
    ] {
        let setting = SettingChange::new(setting, Some(value));
        directory.operate(Operation::Configure(vec![setting.expect("valid")]));
        assert_eq!(needs(&directory), [value == 1, false]);
    }

    directory.group((4, "staff"), ("needs_second_factor", "true"), "gitea");
    assert_eq!(needs(&directory), [false, false]);
    directory.operate(members("staff", vec![by_group_name("readers")], vec![]));
    assert_eq!(needs(&directory), [true, false]);
}

#[test]
fn a_session_without_a_required_factor_can_only_add_one() {
    let mut directory = FactorTestDirectory::new();
    directory.operate(create_app());
    directory.group((4, "staff"), ("needs_second_factor", "true"), "ana");
    let own = with_token(SESSION, ANA);
    let rename = || change(by_login("ana"), vec![set("real_name", "Ana B")]);
    assert_eq!(directory.run(&own, rename()), factor_needed());
    assert_eq!(directory.run(&own, open_app(50)), factor_needed());

    assert_eq!(directory.add(SESSION, &[(TOTP, Totp)]), Ok(()));
    assert_eq!(directory.run(&own, rename()), Ok(()));
    assert_eq!(directory.run(&own, open_app(50)), Ok(()));
}

#[test]
fn an_app_that_begins_to_require_a_factor_loses_the_logins_without_one() {
    let mut directory = FactorTestDirectory::new();
    directory.operate(create_app());
    let own = with_token(SESSION, ANA);
    let is_valid = |directory: &FactorTestDirectory, number| {
        let Ok(grant) = directory.log.directory.token(&token_id(number));
        let Ok(is_valid) = is_grant_valid(
            &directory.log.directory,
            &grant.expect("stored"),
            Time(START),
        );
        is_valid
    };
    assert_eq!(directory.run(&own, open_app(50)), Ok(()));
    assert!(is_valid(&directory, 50));

    let require = vec![set("needs_second_factor", "true")];
    directory.operate(change(by_login("gitea"), require));
    assert!(!is_valid(&directory, 50));
    assert_eq!(directory.run(&own, open_app(51)), factor_needed());

    assert_eq!(directory.add(SESSION, &[(TOTP, Totp)]), Ok(()));
    assert_eq!(directory.run(&own, open_app(51)), Ok(()));
    assert!(is_valid(&directory, 51));
}

#[test]
fn removing_or_replacing_a_factor_ends_all_other_sessions_and_devices() {
    for operation in [
        remove(Some(PASSKEY)),
        Operation::AddFactors(vec![factor(40, Totp)]),
    ] {
        let mut directory = FactorTestDirectory::enrolled();
        directory.remember_device();
        let other = directory.log_in(PASSKEY, 1_000).expect("logged in");
        assert_eq!(directory.run(&with_token(SESSION, ANA), operation), Ok(()));
        assert_eq!(
            [SESSION, other, DEVICE].map(|id| directory.has(id)),
            [true, false, false]
        );
    }
}

#[test]
fn a_password_alone_cannot_have_factors_dropped_by_a_deletion() {
    let mut directory = FactorTestDirectory::enrolled();
    let (attribute, role) = (None, Role::UserManager);
    let not_permitted = Err(Rejection::NotPermitted { attribute, role });
    assert_eq!(
        directory.run(&by_password(), delete(by_login("ana"))),
        not_permitted
    );

    let remove_password = change_verifier(by_login("ana"), HashChange::Remove);
    assert_eq!(directory.run(&by_password(), remove_password), Ok(()));
    let set_password = change_verifier(by_login("ana"), HashChange::Set(verifier("z")));
    for operation in [delete(by_login("ana")), set_password] {
        assert_eq!(
            directory.run(&Principal::Unauthenticated, operation),
            not_permitted
        );
    }
}

#[test]
fn only_the_same_account_continues_a_session_by_a_new_login() {
    let mut directory = FactorTestDirectory::new();
    let session = |name| create_token(by_login(name), token(SESSION, TokenPurpose::Session));
    assert_eq!(directory.run(&by_password(), session("ana")), Ok(()));

    directory.operate(create_with_password(2, "ben", "y"));
    let ben = logged_in(2, directory.log.revision);
    let taken = directory.run(&ben, session("ben"));
    assert!(
        matches!(taken, Err(Rejection::RequestReused { .. })),
        "{taken:?}"
    );
}

#[test]
fn factors_without_the_mark_of_feature_level_13_are_confirmed() {
    for is_unconfirmed in [false, true] {
        let mut directory = FactorTestDirectory::new();
        let mut app = factor(TOTP, Totp);
        app.credential.is_unconfirmed = is_unconfirmed;
        let add = Operation::AddFactors(vec![app, factor(RECOVERY, RecoveryCode)]);

        assert_eq!(directory.run(&with_token(SESSION, ANA), add), Ok(()));

        let Ok(tokens) = directory.log.directory.tokens_of(&account_id(ANA));
        assert_eq!(has_confirmed_factor(&tokens), !is_unconfirmed);
    }
}

#[test]
fn a_login_by_a_factor_skips_the_holders_of_read_leases_unless_it_uses_the_factor_up() {
    let mut directory = FactorTestDirectory::enrolled();
    for (factor, expected) in [
        (TOTP, Impact::Login),
        (PASSKEY, Impact::Login),
        (RECOVERY, Impact::Change),
    ] {
        directory
            .log_in_as(&by_password(), (factor, 1_000, 1_000), None)
            .expect("logged in");
        assert_eq!(directory.log.impact, expected, "{factor}");
    }
}
