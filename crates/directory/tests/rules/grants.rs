//! Property test of the life of grants: random logins, refreshes, copies, revocations, time-outs
//! and new keys, against a model that knows which secrets work and which apps still have to be
//! told.

use std::collections::{BTreeMap, BTreeSet};

use proptest::{prelude::*, strategy::ValueTree as _, test_runner::TestRunner};
use quorid_directory::{
    AttributeEdit, CLIENT_FLOW, Command, EditAction, LoginPageAppearance, NewTokenSpec,
    OauthAppGrant, ObjectId, ObjectKind, ObjectSelector, ObjectView as _, Operation, Principal,
    Revision, SsoConfiguration, StateChangeEvent, StateView as _, Time, TokenId, TokenPurpose,
    TokenScope, TokenSecretDigest, TokenSelector, has_stale_logins, is_grant_valid,
};

use crate::support::{
    CommandExecutingTestDirectory, START, account_id, admin, by_group_name, change, command,
    create_group, create_token, create_with_password, logged_in, members, new_token, request_seen,
    set, value,
};

const USERS: [u8; 2] = [1, 2];
/// Only members of the group `staff` may open this app.
const WIKI: u8 = 3;
const CLOUD: u8 = 4;
/// This app takes no back-channel logouts.
const GITEA: u8 = 5;

const SECOND: u64 = 1_000;
const MINUTE: u64 = 60 * SECOND;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;

/// Sessions and grants are named by their distance from the newest one.
#[derive(Debug, Clone, Copy)]
enum Step {
    LogIn(u8),
    Use(usize),
    LogOut(usize),
    Open {
        session: usize,
        app: u8,
        offline: bool,
        times: usize,
    },
    ApproveDevice {
        session: usize,
        app: u8,
    },
    /// Another session approves the device code of a grant.
    ApproveAgain {
        session: usize,
        grant: usize,
    },
    Poll(usize),
    /// Presents the refresh token that was current `age` rotations ago.
    Refresh {
        grant: usize,
        age: u8,
    },
    Release(usize),
    Revoke(usize),
    Disable(u8),
    Member(u8, bool),
    Rekey,
    Wait(u64),
    Sweep,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let (user, app, recent) = (|| 1..=2_u8, || WIKI..=GITEA, || 0..3_usize);
    let times = prop_oneof![30 => Just(1), 1 => Just(65)];
    let age = prop_oneof![4 => Just(0), 3 => Just(1), 1 => Just(2)];
    let long = prop::sample::select(vec![11 * MINUTE, 40 * MINUTE, 13 * HOUR, 16 * DAY]);
    let step = prop_oneof![
        6 => user().prop_map(Step::LogIn),
        2 => recent().prop_map(Step::Use),
        1 => recent().prop_map(Step::LogOut),
        8 => (recent(), app(), any::<bool>(), times)
            .prop_map(|(session, app, offline, times)| Step::Open { session, app, offline, times }),
        3 => (recent(), app()).prop_map(|(session, app)| Step::ApproveDevice { session, app }),
        2 => (recent(), recent()).prop_map(|(session, grant)| Step::ApproveAgain { session, grant }),
        6 => recent().prop_map(Step::Poll),
        14 => (recent(), age).prop_map(|(grant, age)| Step::Refresh { grant, age }),
        1 => recent().prop_map(Step::Release),
        1 => recent().prop_map(Step::Revoke),
        1 => user().prop_map(Step::Disable),
        2 => (user(), any::<bool>()).prop_map(|(user, is)| Step::Member(user, is)),
        1 => Just(Step::Rekey),
        6 => (SECOND..15 * SECOND).prop_map(Step::Wait),
        3 => long.prop_map(Step::Wait),
        3 => Just(Step::Sweep),
    ];
    prop::collection::vec(step, 20..100)
}

#[derive(Debug, Clone, Copy)]
struct Session {
    id: TokenId,
    user: u8,
    began: u64,
    used: u64,
    is_revoked: bool,
}

#[derive(Debug, Clone, Copy)]
struct Grant {
    id: TokenId,
    session: usize,
    app: u8,
    offline: bool,
    device: Option<TokenId>,
    /// Time at which the app got its current refresh token.
    issued: Option<u64>,
    rotations: u8,
    used: u64,
    is_revoked: bool,
}

/// A directory, and what the model expects of it.
struct World {
    log: CommandExecutingTestDirectory,
    now: u64,
    sessions: Vec<Session>,
    grants: Vec<Grant>,
    staff: BTreeSet<u8>,
    /// Sessions and apps that have got a grant since their last notice.
    untold: BTreeSet<(usize, u8)>,
    /// Notices of the running step.
    told: BTreeSet<(usize, u8)>,
    /// Names of the rare cases that have happened.
    seen: BTreeSet<&'static str>,
}

impl World {
    fn after(steps: &[Step]) -> Self {
        let mut log = CommandExecutingTestDirectory::new();
        let users =
            USERS.map(|number| create_with_password(number, &format!("person{number}"), "x"));
        let apps = [WIKI, CLOUD, GITEA].map(create_app);
        let staff = [
            create_group(9, "staff"),
            change(by_group_name("staff"), vec![set("opens_app", "app3")]),
            members("staff", USERS.map(account).into(), Vec::new()),
        ];
        for operation in users.into_iter().chain(apps).chain(staff) {
            log.run(operation).expect("set up");
        }
        let mut world = Self {
            log,
            now: START + SECOND,
            sessions: Vec::new(),
            grants: Vec::new(),
            staff: USERS.into(),
            untold: BTreeSet::new(),
            told: BTreeSet::new(),
            seen: BTreeSet::new(),
        };
        let open = Step::Open {
            session: 0,
            app: CLOUD,
            offline: true,
            times: 1,
        };
        for step in [Step::Rekey, Step::LogIn(1), open].iter().chain(steps) {
            world.take(*step);
            world.check();
        }
        world
    }

    fn take(&mut self, step: Step) {
        self.now += 1;
        let (now, sessions, grants) = (self.now, self.sessions.len(), self.grants.len());
        let session_at = |back: usize| sessions.saturating_sub(back + 1);
        let grant_at = |back: usize| grants.saturating_sub(back + 1);
        match step {
            Step::LogIn(user) => self.log_in(user),
            Step::Use(back) => {
                let at = session_at(back);
                let Session {
                    id: token, used, ..
                } = self.sessions[at];
                assert!(self.as_server(Operation::NoteTokenUse { token }));
                if self.is_open(at) {
                    self.sessions[at].used = used.max(now - now % (5 * MINUTE));
                }
            }
            Step::LogOut(back) => {
                let at = session_at(back);
                self.run(self.principal(at), revoke(self.sessions[at].id));
                self.sessions[at].is_revoked = true;
                self.assert_told(|session, _| session == at);
            }
            Step::Open {
                session,
                app,
                offline,
                times,
            } => {
                for _ in 0..times {
                    self.open(session_at(session), app, offline, None);
                }
            }
            Step::ApproveDevice { session, app } => {
                let pending = self.new_token(TokenPurpose::DeviceLogin, Some(10 * MINUTE));
                let device = Some(pending.id);
                assert!(self.as_server(create_token(account(app), pending)));
                self.open(session_at(session), app, false, device);
            }
            Step::ApproveAgain { session, grant } => {
                let Grant { app, device, .. } = self.grants[grant_at(grant)];
                self.open(session_at(session), app, false, device);
            }
            Step::Poll(back) => self.poll(grant_at(back)),
            Step::Refresh { grant, age } => self.refresh(grant_at(grant), age),
            Step::Release(back) => {
                let grant = self.grants[grant_at(back)].id;
                self.as_server(Operation::ReleaseGrant { grant });
                self.grants[grant_at(back)].is_revoked = true;
            }
            Step::Revoke(back) => {
                if self.run(admin(), revoke(self.grants[grant_at(back)].id)) {
                    self.expect_revocation(grant_at(back));
                }
            }
            Step::Disable(user) => {
                for value in ["true", "false"] {
                    let edits = vec![set("disabled", value)];
                    assert!(self.run(admin(), change(account(user), edits)));
                }
                self.end_logins_of(user);
                self.assert_told(|session, _| self.sessions[session].user == user);
            }
            Step::Member(user, true) => {
                assert!(self.run(admin(), members("staff", vec![account(user)], Vec::new())));
                self.staff.insert(user);
            }
            Step::Member(user, false) => {
                assert!(self.run(admin(), members("staff", Vec::new(), vec![account(user)])));
                self.staff.remove(&user);
            }
            Step::Rekey => self.rekey(),
            Step::Wait(ms) => self.now += ms,
            Step::Sweep => self.sweep(),
        }
    }

    /// Exactly the grants of the model are valid, no app is told without a cause, and ended grants
    /// do not pile up.
    fn check(&mut self) {
        let directory = &self.log.directory;
        for grant in &self.grants {
            let stored = directory.tokens().get(&grant.id);
            let user = account_id(self.sessions[grant.session].user);
            assert!(
                stored.is_none_or(|token| token.account == user),
                "{grant:?}"
            );
            let is_valid = stored
                .is_some_and(|token| is_grant_valid(directory, token, Time(self.now)) == Ok(true));
            assert_eq!(is_valid, self.is_valid(grant), "{grant:?}");
        }
        let mut ended = BTreeMap::new();
        for token in directory
            .tokens()
            .values()
            .filter(|token| token.is_ended_grant())
        {
            let grant = token.grant.as_ref().expect("a grant");
            let Ok(session) = directory.token(&grant.session);
            let login = (token.account, grant.app, session.map(|session| session.id));
            assert_eq!(ended.insert(login, token), None, "one is enough");
        }
        for (session, app) in std::mem::take(&mut self.told) {
            assert!(
                self.is_over(session) || !self.may_open(session, app),
                "{session} {app}"
            );
        }
    }

    fn log_in(&mut self, user: u8) {
        let token = self.new_token(TokenPurpose::Session, Some(12 * HOUR));
        let (id, began) = (token.id, self.now);
        assert!(self.run(
            logged_in(user, user.into()),
            create_token(account(user), token)
        ));
        self.sessions.push(Session {
            id,
            user,
            began,
            used: began,
            is_revoked: false,
        });
        self.assert_told(|at, _| self.sessions[at].user == user && self.is_over(at));
    }

    fn open(&mut self, session: usize, app: u8, offline: bool, device: Option<TokenId>) {
        self.now += 1;
        let Session { id, user, .. } = self.sessions[session];
        let scopes = if offline { "offline_access" } else { "openid" };
        let mut grant = OauthAppGrant::new(account_id(app), id, scopes.to_owned(), Time(START));
        if let Some(pending) = device {
            grant = grant.for_device(pending);
        }
        let token = NewTokenSpec {
            grant: Some(grant),
            ..self.new_token(TokenPurpose::Grant, None)
        };
        let id = token.id;
        let is_used_up = device.is_some() && self.grants.iter().any(|grant| grant.device == device);
        let is_allowed = self.is_open(session) && self.may_open(session, app);
        self.note("a second approval", is_allowed && is_used_up);
        let is_accepted = self.run(self.principal(session), create_token(account(user), token));
        assert_eq!(is_accepted, is_allowed && !is_used_up);
        if !is_accepted {
            return;
        }
        let is_peer = |at: &usize| {
            let grant = &self.grants[*at];
            (self.sessions[grant.session].user, grant.app, grant.offline) == (user, app, offline)
                && self.is_valid(grant)
        };
        let peers: Vec<_> = (0..self.grants.len()).filter(is_peer).collect();
        if peers.len() == 64 {
            let unused = peers.into_iter().min_by_key(|at| self.grants[*at].used);
            self.grants[unused.expect("a grant")].is_revoked = true;
            self.note("an eviction", true);
        }
        let (used, issued) = (self.now, device.is_none().then_some(self.now));
        self.grants.push(Grant {
            id,
            session,
            app,
            offline,
            device,
            issued,
            rotations: 0,
            used,
            is_revoked: false,
        });
        self.untold.extend((app != GITEA).then_some((session, app)));
    }

    fn poll(&mut self, at: usize) {
        let grant = self.grants[at];
        let is_in_time = grant.issued.is_none() || grant.rotations == 0 && self.is_retry(&grant);
        let is_valid = self.is_valid(&grant);
        self.note(
            "a used device code",
            is_valid && grant.device.is_some() && !is_in_time,
        );
        let is_accepted = self.as_server(Operation::RedeemGrant { grant: grant.id });
        assert_eq!(is_accepted, is_valid && is_in_time, "{grant:?}");
        if is_accepted {
            self.grants[at].issued.get_or_insert(self.now);
        }
    }

    fn refresh(&mut self, at: usize, age: u8) {
        let (grant, now) = (self.grants[at], self.now);
        let age = age.min(grant.rotations);
        let [presented, next] = [0, 1]
            .map(|offset| TokenSecretDigest::from_bytes([grant.rotations - age + offset; 32]));
        let is_accepted = self.as_server(Operation::ReplaceRefreshToken {
            grant: grant.id,
            presented,
            next,
        });
        assert_eq!(
            is_accepted,
            self.is_valid(&grant) && grant.issued.is_some(),
            "{grant:?}"
        );
        if !is_accepted {
            return;
        }
        if age == 0 {
            self.grants[at] = Grant {
                rotations: grant.rotations + 1,
                issued: Some(now),
                used: now,
                ..grant
            };
        } else if age == 1 && self.is_retry(&grant) {
            self.note("a retry", true);
        } else {
            self.note("a late predecessor", age == 1);
            self.expect_revocation(at);
        }
    }

    fn rekey(&mut self) {
        let Ok(stored) = self.log.directory.sso_configuration();
        let sso = SsoConfiguration {
            issuer: "https://id.example.org".to_owned(),
            secret: u128::from(self.log.revision).to_be_bytes(),
            earlier_secrets: Vec::new(),
            site: quorid_directory::Site::default(),
            saml_keys: Vec::new(),
            keys: Vec::new(),
            appearance: LoginPageAppearance::default(),
            version: stored.map_or(Revision(0), |token| token.version),
        };
        assert!(self.run(admin(), Operation::ConfigureSso(Box::new(sso))));
        for user in USERS {
            self.end_logins_of(user);
        }
    }

    fn sweep(&mut self) {
        for account in USERS.map(account_id) {
            let is_stale = |model: &Self| {
                has_stale_logins(&model.log.directory, Time(model.now), &account) == Ok(true)
            };
            if is_stale(self) {
                assert!(self.as_server(Operation::EndStaleLogins { account }));
            }
            assert!(!is_stale(self), "one command is enough");
        }
        for at in 0..self.grants.len() {
            let Grant { session, app, .. } = self.grants[at];
            self.grants[at].is_revoked |= !self.may_open(session, app);
        }
        self.note(
            "a lost group",
            self.told.iter().any(|(at, _)| self.is_open(*at)),
        );
        self.assert_told(|at, app| self.is_over(at) || !self.may_open(at, app));
    }

    fn expect_revocation(&mut self, at: usize) {
        let Grant { session, app, .. } = self.grants[at];
        self.grants[at].is_revoked = true;
        assert_eq!(self.told.remove(&(session, app)), app != GITEA);
    }

    fn end_logins_of(&mut self, user: u8) {
        for session in &mut self.sessions {
            session.is_revoked |= session.user == user;
        }
        for grant in &mut self.grants {
            grant.is_revoked |= self.sessions[grant.session].user == user;
        }
    }

    #[track_caller]
    fn assert_told(&self, is_due: impl Fn(usize, u8) -> bool) {
        let forgotten = self
            .untold
            .iter()
            .find(|(session, app)| is_due(*session, *app));
        assert_eq!(forgotten, None, "an app was not told");
    }

    fn is_over(&self, session: usize) -> bool {
        let session = self.sessions[session];
        session.is_revoked || session.began + 12 * HOUR <= self.now
    }

    fn is_open(&self, session: usize) -> bool {
        !self.is_over(session) && self.now < self.sessions[session].used + HOUR
    }

    fn may_open(&self, session: usize, app: u8) -> bool {
        app != WIKI || self.staff.contains(&self.sessions[session].user)
    }

    fn is_valid(&self, grant: &Grant) -> bool {
        let idle_max = grant.issued.map_or(10 * MINUTE, |_| 30 * DAY);
        !grant.is_revoked
            && self.now < grant.used + idle_max
            && (grant.offline || self.is_open(grant.session))
            && self.may_open(grant.session, grant.app)
    }

    fn is_retry(&self, grant: &Grant) -> bool {
        grant
            .issued
            .is_some_and(|issued| self.now <= issued + 10 * SECOND)
    }

    fn note(&mut self, case: &'static str, has_happened: bool) {
        self.seen.extend(has_happened.then_some(case));
    }

    fn principal(&self, session: usize) -> Principal {
        let Session { id, user, .. } = self.sessions[session];
        Principal::Token {
            id,
            account: account_id(user),
        }
    }

    fn new_token(&self, purpose: TokenPurpose, lifetime_ms: Option<u64>) -> NewTokenSpec {
        let id = TokenId::from_bytes(self.log.revision.to_be_bytes());
        NewTokenSpec {
            id,
            purpose,
            lifetime_ms,
            ..new_token(0, TokenScope::Write)
        }
    }

    fn as_server(&mut self, operation: Operation) -> bool {
        self.run(Principal::Unauthenticated, operation)
    }

    /// Executes a command, and collects its notices. Returns whether it was accepted.
    fn run(&mut self, principal: Principal, operation: Operation) -> bool {
        let request = request_seen(self.log.revision, 0);
        let command = Command {
            principal,
            ..command(request, self.now - START, operation)
        };
        let outcome = self.log.execute(&command);
        for event in &self.log.events {
            if let StateChangeEvent::BackchannelLogoutStored(notice) = event {
                let session = self
                    .sessions
                    .iter()
                    .position(|session| session.id == notice.session);
                let login = (session.expect("a session"), number(notice.app));
                assert_eq!(number(notice.account), self.sessions[login.0].user);
                self.untold.remove(&login);
                self.told.insert(login);
            }
        }
        outcome.result.is_ok()
    }
}

fn create_app(number: u8) -> Operation {
    let flows = ["authorization_code", "refresh_token", "device_code"];
    let mut edits = vec![
        set("login_name", &format!("app{number}")),
        set("redirect_uri", "https://app.example.org/"),
        set("open_to", "everybody"),
        AttributeEdit {
            attribute: CLIENT_FLOW,
            action: EditAction::Replace(flows.map(|flow| value("client_flow", flow)).into()),
        },
    ];
    let address = set("logout_notice_address", "https://app.example.org/logout");
    edits.extend((number != GITEA).then_some(address));
    Operation::Create {
        id: account_id(number),
        kind: ObjectKind::Service,
        edits,
        verifier: None,
        members: Vec::new(),
    }
}

fn revoke(id: TokenId) -> Operation {
    Operation::RevokeTokens {
        tokens: TokenSelector::Id(id),
    }
}

fn account(number: u8) -> ObjectSelector {
    ObjectSelector::AccountId(account_id(number))
}

fn number(id: ObjectId) -> u8 {
    id.as_bytes()[0]
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn grants_follow_the_model(steps in steps()) {
        World::after(&steps);
    }
}

#[test]
fn the_random_steps_reach_the_rare_cases() {
    let mut runner = TestRunner::deterministic();
    let runs = (0..100).map(|_| steps().new_tree(&mut runner).expect("steps").current());
    let seen: BTreeSet<_> = runs.flat_map(|steps| World::after(&steps).seen).collect();
    let cases = [
        "a late predecessor",
        "a lost group",
        "a retry",
        "a second approval",
        "a used device code",
        "an eviction",
    ];
    assert_eq!(seen, cases.into());
}
