//! Tests of the owners of groups, of requests for membership, and of reviews.

use quorid_directory::{
    Command, HashChange, ObjectId, ObjectKind, ObjectSelector, ObjectView as _, Operation,
    Principal, Rejection, RequestId, Revision, SchemaViolation, StateView as _, TimedMembers,
    TokenScope,
    delegation::{Notice, Refusal, RequestState, Step},
};

use crate::support::{
    CommandExecutingTestDirectory, START, account_id, admin, by_group_name, by_login, change,
    change_verifier, command, create, create_group, create_token, create_with_password, delete,
    members, names, new_token, purge, rename, restore, set, verifier, with_token,
};

const OLGA: u8 = 1;
const ANA: u8 = 2;
const BEN: u8 = 3;
const MONA: u8 = 4;
const TEAM: u8 = 20;
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// A directory with a clock. Olga owns `team`, which takes requests. Mona is in `managers`, and Ben
/// in `leads`.
pub(crate) struct Site {
    pub(crate) log: CommandExecutingTestDirectory,
    now_ms: u64,
}

impl Site {
    pub(crate) fn new() -> Self {
        let mut site = Self {
            log: CommandExecutingTestDirectory::new(),
            now_ms: 0,
        };
        for (id, name) in [(OLGA, "olga"), (ANA, "ana"), (BEN, "ben"), (MONA, "mona")] {
            site.operate(create_with_password(id, name, "x"));
        }
        for (id, name) in [(TEAM, "team"), (21, "leads"), (22, "managers")] {
            site.operate(create_group(id, name));
        }
        site.operate(configure("team", "owned_by", "olga"));
        site.operate(configure("team", "takes_requests", "true"));
        site.operate(configure("managers", "role", "user_manager"));
        site.operate(add("managers", "mona"));
        site.operate(add("leads", "ben"));
        site
    }

    pub(crate) fn run_as(
        &mut self,
        principal: Principal,
        operation: Operation,
    ) -> Result<(), Rejection> {
        let request = RequestId::new(Revision(0), self.log.revision);
        let command = Command {
            principal,
            ..command(request, self.now_ms, operation)
        };
        self.log.execute(&command).result.map(drop)
    }

    /// Runs an operation with the present password of an account.
    pub(crate) fn run(&mut self, account: u8, operation: Operation) -> Result<(), Rejection> {
        let id = account_id(account);
        let stored = self.log.directory.objects().get(&id);
        let password = stored
            .and_then(|account| account.password_version)
            .unwrap_or(Revision(0));
        self.run_as(Principal::Account { id, password }, operation)
    }

    #[track_caller]
    pub(crate) fn operate(&mut self, operation: Operation) {
        assert_eq!(self.run_as(admin(), operation), Ok(()));
    }

    /// Advances the clock, and does what the leader then does.
    pub(crate) fn pass_days(&mut self, days: u64) {
        self.now_ms += days * DAY_MS;
        while self.log.directory.deadlines(1).is_ok_and(|first| {
            first
                .iter()
                .any(|deadline| deadline.time.0 <= START + self.now_ms)
        }) {
            self.operate(Operation::RunDueTask);
        }
    }

    fn is_in_team(&self, account: u8) -> bool {
        let Ok(groups) = self.log.directory.groups_of(&account_id(account));
        groups.contains(&account_id(TEAM))
    }

    fn requests(&self, object: u8) -> Vec<RequestState> {
        let Ok(requests) = self.log.directory.membership_requests(&account_id(object));
        requests.iter().map(|request| request.state).collect()
    }

    fn take_notices(&mut self) -> Vec<Notice> {
        let notices: Vec<_> = self
            .log
            .directory
            .group_notices()
            .clone()
            .into_iter()
            .collect();
        for notice in &notices {
            self.operate(Operation::Delegation(Step::Emailed(*notice)));
        }
        notices
    }
}

pub(crate) fn configure(group: &str, attribute: &str, value: &str) -> Operation {
    change(by_group_name(group), vec![set(attribute, value)])
}

pub(crate) fn add(group: &str, username: &str) -> Operation {
    members(group, vec![by_login(username)], vec![])
}

pub(crate) fn remove(group: &str, username: &str) -> Operation {
    members(group, vec![], vec![by_login(username)])
}

pub(crate) fn nest(group: &str, inner: &str) -> Operation {
    members(group, vec![by_group_name(inner)], vec![])
}

pub(crate) fn renew(group: &str, member: ObjectSelector, days: Option<u64>) -> Operation {
    Operation::AddTimedMembers(TimedMembers {
        group: by_group_name(group),
        expected_version: None,
        members: vec![member],
        duration_ms: days.map(|days| days * DAY_MS),
        expires: None,
        reason: String::new(),
    })
}

pub(crate) fn ask(group: &str) -> Operation {
    Operation::Delegation(Step::Ask {
        group: by_group_name(group),
        reason: "quarter".to_owned(),
    })
}

pub(crate) fn answer(group: &str, username: &str, approves: bool) -> Operation {
    Operation::Delegation(Step::Answer {
        group: by_group_name(group),
        account: by_login(username),
        approves,
    })
}

fn withdraw(group: &str) -> Operation {
    Operation::Delegation(Step::Withdraw(by_group_name(group)))
}

fn refused(refusal: Refusal) -> Result<(), Rejection> {
    Err(Rejection::Delegation(refusal))
}

#[track_caller]
fn assert_not_permitted(result: Result<(), Rejection>) {
    let rejection = result.expect_err("a refusal");
    assert!(
        matches!(rejection, Rejection::NotPermitted { .. }),
        "{rejection}"
    );
}

#[test]
fn an_owner_changes_the_members_of_her_group_and_nothing_else() {
    let mut site = Site::new();
    assert_eq!(site.run(OLGA, add("team", "ana")), Ok(()));
    assert!(site.is_in_team(ANA));
    assert_not_permitted(site.run(ANA, add("team", "ben")));
    assert_eq!(site.run(OLGA, remove("team", "ana")), Ok(()));
    let revision = Revision(site.log.revision);
    let mut with_edit = add("team", "ana");
    if let Operation::Change { edits, .. } = &mut with_edit {
        edits.push(set("description", "mine"));
    }
    for operation in [
        add("leads", "ana"),
        nest("managers", "team"),
        configure("team", "role", "reader"),
        configure("team", "owned_by", "ana"),
        configure("team", "opens_app", "ana"),
        configure("team", "group_name", "admins"),
        with_edit,
        delete(by_group_name("team")),
        rename(by_login("ana"), "anna"),
        Operation::Revert { revision },
    ] {
        assert_not_permitted(site.run(OLGA, operation));
    }
    for other in ["leads", "missing"] {
        assert_eq!(
            site.run(OLGA, nest("team", other)),
            refused(Refusal::OtherGroup)
        );
    }
    assert!(!site.is_in_team(ANA));
}

#[test]
fn ownership_follows_the_account_and_the_owning_group() {
    let mut site = Site::new();
    site.operate(configure("team", "owned_by_group", "leads"));
    for (operation, account, owns) in [
        (rename(by_login("olga"), "o"), OLGA, true),
        (
            change(by_login("o"), vec![set("disabled", "true")]),
            OLGA,
            false,
        ),
        (delete(by_login("o")), OLGA, false),
        (purge(by_login("o")), BEN, true),
        (create_with_password(9, "olga", "x"), 9, false),
        (delete(by_group_name("leads")), BEN, false),
        (restore(by_group_name("leads")), BEN, true),
        (remove("leads", "ben"), BEN, false),
    ] {
        site.operate(operation.clone());
        assert_eq!(
            site.run(account, add("team", "ana")).is_ok(),
            owns,
            "{operation:?}"
        );
    }
}

#[test]
fn neither_a_token_for_reading_nor_a_stranger_acts_as_an_owner_or_asks() {
    let mut site = Site::new();
    site.operate(create_token(
        by_login("olga"),
        new_token(1, TokenScope::Read),
    ));
    site.operate(create(9, "unclaimed"));
    site.operate(add("leads", "unclaimed"));
    site.operate(configure("team", "owned_by_group", "leads"));
    let take = change_verifier(by_login("unclaimed"), HashChange::Set(verifier("y")));
    assert_eq!(site.run_as(Principal::Unauthenticated, take), Ok(()));
    for operation in [add("team", "ana"), ask("team")] {
        let by_token = site.run_as(with_token(1, OLGA), operation.clone());
        assert!(matches!(by_token, Err(Rejection::OutOfScope { .. })));
        assert!(site.run(9, operation.clone()).is_err());
        assert!(site.run_as(Principal::Unauthenticated, operation).is_err());
    }
}

#[test]
fn the_error_for_a_cycle_of_owners_says_what_its_limit_counts() {
    let message = SchemaViolation::OwnerCycle.to_string();
    assert!(message.contains("1,000 owning groups"), "{message}");
}

#[test]
fn a_cycle_of_owners_is_refused_even_through_a_deleted_group() {
    let mut site = Site::new();
    site.operate(create_group(23, "board"));
    site.operate(configure("team", "owned_by_group", "leads"));
    site.operate(configure("leads", "owned_by_group", "board"));
    site.operate(delete(by_group_name("leads")));
    for owning in ["board", "team"] {
        let result = site.run(MONA, configure("board", "owned_by_group", owning));
        assert!(
            matches!(
                result,
                Err(Rejection::SchemaViolation {
                    violation: SchemaViolation::OwnerCycle,
                    ..
                })
            ),
            "{result:?}"
        );
    }
}

#[test]
fn the_owners_of_a_privileged_group_are_protected_and_change_no_members() {
    for promotion in [
        configure("team", "role", "reader"),
        nest("managers", "team"),
        configure("managers", "may_join", "team"),
    ] {
        let mut site = Site::new();
        site.operate(configure("team", "owned_by_group", "leads"));
        site.operate(renew("team", by_login("ben"), Some(1)));
        assert_eq!(site.run(ANA, ask("team")), Ok(()));
        site.operate(promotion);
        for operation in [
            remove("team", "ben"),
            add("team", "ana"),
            answer("team", "ana", true),
            renew("team", by_login("ben"), None),
        ] {
            assert_eq!(
                site.run(OLGA, operation.clone()),
                refused(Refusal::Privileged)
            );
            assert_not_permitted(site.run(MONA, operation));
        }
        assert_not_permitted(site.run(
            MONA,
            change_verifier(by_login("olga"), HashChange::Set(verifier("y"))),
        ));
        assert_not_permitted(site.run(MONA, add("leads", "ana")));
        site.operate(answer("team", "ana", true));
        assert!(site.is_in_team(ANA) && site.is_in_team(BEN));
    }
}

#[test]
fn an_approval_adds_the_user_once_and_can_be_reverted() {
    let mut site = Site::new();
    assert_eq!(site.run(ANA, ask("team")), Ok(()));
    assert!(matches!(site.take_notices()[..], [Notice::Asked(_)]));
    for (account, group) in [(ANA, "team"), (BEN, "team"), (BEN, "missing")] {
        assert_not_permitted(site.run(account, answer(group, "ana", true)));
    }
    assert_eq!(site.run(OLGA, answer("team", "ana", true)), Ok(()));
    let revision = Revision(site.log.revision);
    assert!(site.is_in_team(ANA));
    assert_eq!(site.requests(ANA), [RequestState::Approved]);
    assert!(matches!(site.take_notices()[..], [Notice::Answered(_)]));
    assert_eq!(site.run(ANA, ask("team")), refused(Refusal::AlreadyMember));

    site.operate(Operation::Revert { revision });
    assert_eq!(
        site.run(OLGA, answer("team", "ana", true)),
        refused(Refusal::NoRequest)
    );
    assert!(!site.is_in_team(ANA));
}

#[test]
fn nobody_approves_their_own_request_and_no_owner_adds_or_renews_herself() {
    let mut site = Site::new();
    for (account, name) in [(OLGA, "olga"), (MONA, "mona")] {
        assert_eq!(site.run(account, ask("team")), Ok(()));
        assert_eq!(
            site.run(account, answer("team", name, true)),
            refused(Refusal::OwnMembership)
        );
    }
    assert_eq!(
        site.run(OLGA, add("team", "olga")),
        refused(Refusal::OwnMembership)
    );
    assert_eq!(site.run(MONA, answer("team", "olga", true)), Ok(()));
    site.operate(add("leads", "olga"));
    site.operate(nest("team", "leads"));
    for member in [by_login("olga"), by_group_name("leads")] {
        assert_eq!(
            site.run(OLGA, renew("team", member, Some(1))),
            refused(Refusal::OwnMembership)
        );
    }
}

#[test]
fn a_request_that_has_lost_its_basis_cannot_be_approved() {
    let cases: [fn(&mut Site); 7] = [
        |site| site.now_ms += 14 * DAY_MS,
        |site| assert_eq!(site.run(ANA, withdraw("team")), Ok(())),
        |site| site.operate(answer("team", "ana", false)),
        |site| site.operate(configure("team", "takes_requests", "false")),
        |site| site.operate(change(by_login("ana"), vec![set("disabled", "true")])),
        |site| {
            site.operate(delete(by_login("ana")));
            site.operate(restore(by_login("ana")));
        },
        |site| {
            site.operate(delete(by_group_name("team")));
            site.operate(restore(by_group_name("team")));
        },
    ];
    for (number, case) in cases.into_iter().enumerate() {
        let mut site = Site::new();
        assert_eq!(site.run(ANA, ask("team")), Ok(()));
        case(&mut site);
        let result = site.run(OLGA, answer("team", "ana", true));
        assert!(matches!(result, Err(Rejection::Delegation(_))), "{number}");
        site.pass_days(14);
        assert!(
            !site.is_in_team(ANA)
                && site.requests(ANA).is_empty()
                && site.take_notices().is_empty(),
            "{number}"
        );
    }
}

#[test]
fn a_user_cannot_flood_the_owners() {
    let mut site = Site::new();
    for group in ["leads", "missing"] {
        assert_eq!(site.run(ANA, ask(group)), refused(Refusal::NotRequestable));
    }
    for id in 30..40 {
        let group = format!("group{id}");
        site.operate(create_group(id, &group));
        site.operate(configure(&group, "takes_requests", "true"));
        for step in [ask(&group), withdraw(&group)] {
            assert_eq!(site.run(ANA, step), Ok(()));
            assert_eq!(site.run(ANA, ask(&group)), refused(Refusal::AlreadyAsked));
        }
    }
    assert_eq!(
        site.run(ANA, ask("team")),
        refused(Refusal::TooManyRequests)
    );
    site.pass_days(1);
    assert_eq!(site.run(ANA, ask("group30")), Ok(()));
    site.pass_days(13);
    assert_eq!(site.requests(ANA), [RequestState::Open]);
}

#[test]
fn a_group_has_at_most_500_open_requests() {
    let mut site = Site::new();
    for number in 1..=500_u128 {
        let id = ObjectId::from_bytes(number.to_be_bytes());
        site.operate(Operation::Create {
            id,
            kind: ObjectKind::User,
            edits: names(&format!("p{number}"), "P"),
            verifier: Some(verifier("x")),
            members: Vec::new(),
        });
        let password = Revision(site.log.revision);
        assert_eq!(
            site.run_as(Principal::Account { id, password }, ask("team")),
            Ok(())
        );
    }
    assert_eq!(
        site.run(ANA, ask("team")),
        refused(Refusal::TooManyRequests)
    );
    site.operate(add("team", "p1"));
    assert_eq!(site.run(ANA, ask("team")), Ok(()));
}

#[test]
fn memberships_under_review_end_unless_they_are_renewed() {
    let mut site = Site::new();
    site.operate(configure("team", "review_period", "90d"));
    assert_eq!(site.run(OLGA, add("team", "ana")), Ok(()));
    assert_eq!(site.run(BEN, ask("team")), Ok(()));
    assert_eq!(site.run(MONA, answer("team", "ben", true)), Ok(()));
    site.pass_days(89);
    for days in [None, Some(91)] {
        assert_eq!(
            site.run(OLGA, renew("team", by_login("ana"), days)),
            refused(Refusal::BeyondReview)
        );
    }
    assert_eq!(
        site.run(OLGA, renew("team", by_login("ana"), Some(90))),
        Ok(())
    );
    assert_eq!(site.run(OLGA, add("team", "ben")), Ok(()));
    site.pass_days(1);
    assert!(site.is_in_team(ANA) && !site.is_in_team(BEN));
    site.pass_days(89);
    assert!(!site.is_in_team(ANA));
}

#[test]
fn reminders_come_weekly_while_the_group_exists() {
    let mut site = Site::new();
    for (operation, expected) in [
        (configure("team", "review_period", "90d"), 2),
        (configure("team", "review_period", "180d"), 2),
        (delete(by_group_name("team")), 0),
        (restore(by_group_name("team")), 2),
    ] {
        site.operate(operation);
        let mut reminders = 0;
        for _ in 0..14 {
            site.pass_days(1);
            reminders += site.take_notices().len();
        }
        assert_eq!(reminders, expected);
    }
}
