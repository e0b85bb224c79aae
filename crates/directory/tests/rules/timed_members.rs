//! Tests of memberships that end, of joining, and of the other deadlines.

use proptest::prelude::*;
use quorid_directory::{
    Command, FeatureLevel, FirstPasskey, GroupMemberEdits, HistoryRecord, MemoryState,
    ObjectSelector, ObjectView as _, Operation, Principal, Rejection, RequestId, Retention,
    Revision, SecondFactorKind, StateView as _, TemporaryJoin, Time, TimedMembers, TokenPurpose,
    access::Applicant,
};

use crate::{
    factors::{factor, token},
    staged::{commit, finish, stage},
    support::{
        CommandExecutingTestDirectory, START, account_id, admin, by_group_name, by_login, change,
        command, create, create_group, create_token, create_with_password, delete, logged_in,
        members, new_token, restore, set, with_token,
    },
    tokens::password_link,
};

const ANA: u8 = 1;
const BEN: u8 = 2;
const MONA: u8 = 3;
const ADMINS: u8 = 20;
const ONCALL: u8 = 21;
const SESSION: u8 = 12;
const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;

/// A directory with a clock. It has the users `mona`, `ben` and `ana`, and the groups `admins` and
/// `oncall`.
struct Site {
    log: CommandExecutingTestDirectory,
    now_ms: u64,
}

impl Site {
    fn new() -> Self {
        Self::with_log(CommandExecutingTestDirectory::new())
    }

    fn with_log(log: CommandExecutingTestDirectory) -> Self {
        let mut site = Self { log, now_ms: 0 };
        site.operate(create_with_password(MONA, "mona", "x"));
        site.operate(create_with_password(BEN, "ben", "x"));
        site.operate(create(ANA, "ana"));
        site.operate(create_group(ADMINS, "admins"));
        site.operate(create_group(ONCALL, "oncall"));
        site
    }

    /// Members of `oncall` may join `admins` for 2 h. Ana is one, and has just logged in with a
    /// passkey.
    fn with_joining() -> Self {
        let mut site = Self::new();
        let rules = vec![set("may_join", "oncall"), set("longest_membership", "2h")];
        site.operate(change(by_group_name("admins"), rules));
        site.operate(members("oncall", vec![ana(), by_login("ben")], vec![]));
        site.operate(create_token(ana(), password_link(10)));
        let first = FirstPasskey {
            edits: Vec::new(),
            passkey: factor(11, SecondFactorKind::Passkey),
            session: token(SESSION, TokenPurpose::Session),
        };
        assert_eq!(
            site.run(
                &with_token(10, ANA),
                Operation::AddFirstPasskey(Box::new(first))
            ),
            Ok(())
        );
        site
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

    /// Sets the clock, and does what the leader then does.
    fn pass_until(&mut self, ms: u64) {
        self.now_ms = ms;
        while self.log.directory.deadlines(1).is_ok_and(|deadlines| {
            deadlines
                .iter()
                .any(|deadline| deadline.time.0 <= START + ms)
        }) {
            self.operate(Operation::RunDueTask);
        }
    }

    fn is_admin(&self, number: u8) -> bool {
        let Ok(groups) = self.log.directory.groups_of(&account_id(number));
        groups.contains(&account_id(ADMINS))
    }

    /// The end of Ana's membership of `admins`.
    fn end(&self) -> Option<u64> {
        let Ok(end) = self
            .log
            .directory
            .membership_end(&account_id(ADMINS), &account_id(ANA));
        end.map(|end| end.0 - START)
    }

    fn last_reason(&self) -> &str {
        let last = self.log.directory.changes().values().next_back();
        &last
            .and_then(HistoryRecord::object)
            .expect("a change")
            .reason
    }

    fn join_as(&mut self, principal: &Principal, duration_ms: u64) -> Result<(), Rejection> {
        let (group, reason) = (account_id(ADMINS), "outage".to_owned());
        self.run(
            principal,
            Operation::Join(TemporaryJoin {
                group,
                duration_ms,
                reason,
            }),
        )
    }

    fn join(&mut self, duration_ms: u64) -> Result<(), Rejection> {
        self.join_as(&with_token(SESSION, ANA), duration_ms)
    }
}

fn ana() -> ObjectSelector {
    by_login("ana")
}

fn admins() -> ObjectSelector {
    by_group_name("admins")
}

fn add(group: &str, member: ObjectSelector, duration_ms: Option<u64>) -> Operation {
    Operation::AddTimedMembers(TimedMembers {
        group: by_group_name(group),
        expected_version: None,
        members: vec![member],
        duration_ms,
        expires: None,
        reason: "ticket 4711".to_owned(),
    })
}

#[test]
fn a_membership_ends_at_its_time_by_an_ordinary_change() {
    let mut site = Site::new();
    site.operate(add("admins", ana(), Some(HOUR_MS)));
    assert_eq!(site.last_reason(), "ticket 4711");
    site.operate(members("admins", vec![ana()], vec![]));
    site.now_ms = HOUR_MS - 1;
    site.operate(Operation::RunDueTask);
    assert_eq!((site.is_admin(ANA), site.end()), (true, Some(HOUR_MS)));

    site.pass_until(HOUR_MS);
    assert_eq!((site.is_admin(ANA), site.end()), (false, None));
    assert_eq!(site.last_reason(), "the time is over");
}

#[test]
fn an_end_is_replaced_or_removed_only_on_request() {
    for (again, end) in [
        (
            vec![add("admins", ana(), Some(3 * HOUR_MS))],
            Some(3 * HOUR_MS),
        ),
        (vec![add("admins", ana(), None)], None),
        (
            vec![
                members("admins", vec![], vec![ana()]),
                members("admins", vec![ana()], vec![]),
            ],
            None,
        ),
    ] {
        let mut site = Site::new();
        site.operate(add("admins", ana(), Some(HOUR_MS)));
        again
            .into_iter()
            .for_each(|operation| site.operate(operation));
        site.pass_until(2 * HOUR_MS);
        assert_eq!((site.is_admin(ANA), site.end()), (true, end));
    }
}

#[test]
fn a_revert_never_makes_a_membership_permanent() {
    let mut site = Site::new();
    site.operate(add("admins", ana(), Some(HOUR_MS)));
    site.operate(members("admins", vec![], vec![ana()]));
    site.operate(Operation::Revert {
        revision: Revision(site.log.revision),
    });
    assert_eq!((site.is_admin(ANA), site.end()), (true, Some(HOUR_MS)));
    site.pass_until(HOUR_MS);
    let refused = site.run(
        &admin(),
        Operation::Revert {
            revision: Revision(site.log.revision),
        },
    );
    assert!(
        matches!(refused, Err(Rejection::NotReversible { .. })),
        "{refused:?}"
    );
}

#[test]
fn a_group_within_a_group_ends_with_the_last_path_to_it() {
    let mut site = Site::new();
    site.operate(add("admins", by_group_name("oncall"), Some(3 * HOUR_MS)));
    site.operate(add("oncall", ana(), Some(2 * HOUR_MS)));
    site.operate(add("admins", ana(), Some(HOUR_MS)));
    let ends = |site: &Site| {
        let directory = &site.log.directory;
        let Ok(ana) = Applicant::read(
            directory,
            directory.objects()[&account_id(ANA)].clone(),
            Time(START),
        );
        let (_, end) = ana
            .group_names()
            .iter()
            .find(|(name, _)| name == "admins")
            .expect("a member");
        (*end < Time::NEVER).then(|| end.0 - START)
    };
    assert_eq!(ends(&site), Some(2 * HOUR_MS));
    site.operate(add("admins", ana(), None));
    assert_eq!(ends(&site), None);
}

proptest! {
    /// Deletions, restores, reverts and staged changes, also of groups that count as large.
    #[test]
    fn no_sequence_of_other_changes_keeps_a_member_beyond_the_end(steps in prop::collection::vec(0_u64..9, 0..14), limit in 0_usize..4) {
        let retention = Retention { ended_memberships_max: limit + 1, settled_members_max: 1, ..Retention::STANDARD };
        let mut site = Site::with_log(CommandExecutingTestDirectory::with(retention));
        site.operate(members("admins", vec![by_login("ben"), by_login("mona")], vec![]));
        site.operate(add("admins", ana(), Some(HOUR_MS)));
        for (number, step) in (1..).zip(steps) {
            let again = || GroupMemberEdits { add: vec![ana()], remove: vec![] };
            let operations = match step {
                0 => vec![delete(ana())],
                1 => vec![restore(ana())],
                2 => vec![delete(admins())],
                3 => vec![restore(admins())],
                4 if site.end().is_some() => vec![members("admins", vec![ana()], vec![])],
                5 if site.end().is_some() => {
                    let committed = Operation::CommitStaged(commit(number, ADMINS, 1));
                    vec![stage(number, ADMINS, 0, again()), committed, finish(number)]
                }
                6 => vec![Operation::Revert { revision: Revision(site.log.revision) }],
                7 => {
                    site.pass_until(HOUR_MS);
                    vec![]
                }
                _ => vec![change(by_login("ben"), vec![set("title", &format!("t{number}"))])],
            };
            for operation in operations {
                let _may_fail = site.run(&admin(), operation);
            }
        }
        for target in [admins(), ana()] {
            let _may_exist = site.run(&admin(), restore(target));
        }
        site.pass_until(HOUR_MS);
        prop_assert!(!site.is_admin(ANA) && site.is_admin(BEN));
        prop_assert!(site.log.directory.ends().is_empty());
    }
}

#[test]
fn users_join_for_no_longer_than_the_group_and_their_own_membership_allow() {
    let mut site = Site::with_joining();
    assert_eq!(
        (site.join(MINUTE_MS), site.end()),
        (Ok(()), Some(MINUTE_MS))
    );
    assert_eq!(site.last_reason(), "outage");
    assert_eq!(
        (site.join(u64::MAX), site.end()),
        (Ok(()), Some(2 * HOUR_MS))
    );
    assert_eq!((site.join(0), site.is_admin(ANA)), (Ok(()), false));
    site.operate(add("oncall", ana(), Some(HOUR_MS)));
    assert_eq!((site.join(u64::MAX), site.end()), (Ok(()), Some(HOUR_MS)));
    site.operate(add("admins", ana(), None));
    assert_eq!((site.join(MINUTE_MS), site.join(0)), (Ok(()), Ok(())));
    assert_eq!((site.is_admin(ANA), site.end()), (true, None));
}

#[test]
fn nobody_joins_without_a_fresh_second_factor_and_a_group_that_allows_it() {
    let mut site = Site::with_joining();
    let session = create_token(by_login("ben"), token(30, TokenPurpose::Session));
    assert_eq!(site.run(&logged_in(BEN, 2), session), Ok(()));
    site.operate(create_token(
        ana(),
        new_token(31, quorid_directory::TokenScope::Write),
    ));
    for principal in [
        Principal::Unauthenticated,
        admin(),
        logged_in(BEN, 2),
        with_token(30, BEN),
        with_token(31, ANA),
        with_token(SESSION, BEN),
    ] {
        assert!(
            site.join_as(&principal, MINUTE_MS).is_err(),
            "{principal:?}"
        );
    }
    assert!(!site.is_admin(ANA) && !site.is_admin(BEN));

    for obstacle in [
        members("oncall", vec![], vec![ana()]),
        change(ana(), vec![set("disabled", "true")]),
    ] {
        let mut site = Site::with_joining();
        site.operate(obstacle);
        assert!(site.join(MINUTE_MS).is_err() && !site.is_admin(ANA));
    }
    site.now_ms = 20 * MINUTE_MS;
    assert_eq!(
        site.join(MINUTE_MS),
        Err(Rejection::SecondFactorNeeded {
            account: account_id(ANA)
        })
    );
}

#[test]
fn a_user_manager_cannot_reach_a_role_through_a_group_that_may_join_it() {
    let attempts = || {
        [
            members("oncall", vec![by_login("mona")], vec![]),
            add("oncall", by_login("mona"), Some(HOUR_MS)),
            members("inner", vec![by_login("mona")], vec![]),
            create_token(ana(), password_link(40)),
        ]
    };
    for (has_role, attempt) in [false, true]
        .into_iter()
        .flat_map(|has_role| attempts().map(|attempt| (has_role, attempt)))
    {
        let mut site = Site::with_joining();
        site.operate(create_group(22, "managers"));
        site.operate(change(
            by_group_name("managers"),
            vec![set("role", "user_manager")],
        ));
        site.operate(members("managers", vec![by_login("mona")], vec![]));
        site.operate(create_group(23, "inner"));
        site.operate(members("oncall", vec![by_group_name("inner")], vec![]));
        if has_role {
            site.operate(change(admins(), vec![set("role", "operator")]));
        }
        let result = site.run(&logged_in(MONA, 1), attempt.clone());
        assert_eq!(result.is_err(), has_role, "{attempt:?}: {result:?}");
        assert!(
            site.run(
                &logged_in(MONA, 1),
                change(admins(), vec![set("may_join", "managers")])
            )
            .is_err()
        );
    }
}

#[test]
fn the_expiry_of_an_account_is_a_change_even_if_it_was_set_at_an_older_level() {
    for level in [FeatureLevel(12), FeatureLevel(13)] {
        let mut log = CommandExecutingTestDirectory::new();
        log.directory = MemoryState::at_level(level);
        let mut site = Site::with_log(log);
        // 100 s after the start.
        site.operate(change(ana(), vec![set("expires", "2023-11-14T22:15:00Z")]));
        if level < FeatureLevel(13) {
            assert_eq!(site.log.directory.deadlines(1), Ok(vec![]));
            site.operate(Operation::RaiseLevel {
                to: FeatureLevel(13),
            });
        }
        site.pass_until(99_999);
        let changes = site.log.directory.changes().len();
        site.pass_until(100_000);
        assert_eq!(site.log.directory.changes().len(), changes + 1);
        assert_eq!(site.last_reason(), "the account has expired");
    }
}
