//! Tests of the reports about access: the past, periods and drafts against what was recorded at
//! each step.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::ControlFlow,
};

use proptest::prelude::*;
use quorid_directory::{
    AttributeEdit, DirectorySetting, Draft, DueTask, EditAction, FeatureLevel, MemoryState,
    ObjectId, ObjectKind, ObjectSelector, Operation, Retention, Revision, SettingChange,
    StateChangeEvent, StateView as _, Time, TimedMembers, TokenSecretDigest,
    access::{
        report::{Cause, Change, Direction, Entry, Obstacle, Query, Report, ResourceKind, effects},
        timeline::{Index, Setup, Timeline},
    },
};

use crate::{
    access::service,
    sso,
    support::{
        CommandExecutingTestDirectory as Log, START, account_id, by_group_name, by_login, change,
        command, create, create_group, delete, keep, members, number, purge, request_at, restore,
        set, token_id,
    },
    tokens::ask_at,
};

const USERS: [&str; 3] = ["ana", "ben", "cleo"];
const GROUPS: [&str; 3] = ["team", "staff", "all"];
const SERVICES: [&str; 3] = ["wiki", "crm", "billing"];
const STEP_MS: u64 = 1_000;

type Point = (Revision, Time);
/// Roles and scopes, by account and resource.
type Permissions = BTreeMap<(ObjectId, ResourceKind, String), BTreeSet<String>>;

struct Site {
    log: Log,
    ms: u64,
}

impl Site {
    /// Ana is in `team`, which is in `staff`, which opens `wiki`. Ben is in `staff`. `crm` is open
    /// to everybody.
    fn new(log: Log) -> Self {
        let mut site = Self { log, ms: 0 };
        let app = ("redirect_uri", "https://app.example.org/");
        site.run((1..).zip(USERS).map(|(id, name)| create(id, name)));
        site.run((11..).zip(GROUPS).map(|(id, name)| create_group(id, name)));
        site.run([
            service(
                21,
                "billing",
                &[("api_address", "urn:billing"), ("api_scope", "read")],
            ),
            service(22, "wiki", &[app, ("calls_api", "billing")]),
            service(
                23,
                "crm",
                &[app, ("role_filter", "*"), ("open_to", "everybody")],
            ),
            change(
                by_group_name("staff"),
                vec![set("opens_app", "wiki"), set("grants", "billing:read")],
            ),
            members("team", vec![by_login("ana")], vec![]),
            members(
                "staff",
                vec![by_group_name("team"), by_login("ben")],
                vec![],
            ),
        ]);
        site
    }

    fn at_level_14() -> Self {
        Self::new(Log {
            directory: MemoryState::at_level(FeatureLevel(14)),
            ..Log::new()
        })
    }

    fn run(&mut self, operations: impl IntoIterator<Item = Operation>) {
        for operation in operations {
            self.ms += STEP_MS;
            let outcome = self
                .log
                .execute(&command(request_at(self.ms, 0), self.ms, operation));
            outcome.result.expect("accepted");
        }
    }

    fn finish_rules(&mut self) {
        for salt in 1..u8::MAX {
            let Ok(deadlines) = self.log.directory.deadlines(usize::MAX);
            if !deadlines
                .iter()
                .any(|deadline| matches!(deadline.task, DueTask::ApplyRule(_)))
            {
                return;
            }
            self.log.execute(&command(
                request_at(self.ms, salt),
                self.ms,
                Operation::RunDueTask,
            ));
        }
    }

    fn now(&self) -> Point {
        (Revision(self.log.revision), Time(START + self.ms))
    }

    fn setup(&self) -> Setup {
        let services = self
            .log
            .directory
            .objects()
            .values()
            .filter(|object| object.kind == ObjectKind::Service);
        Setup {
            services: services.map(|service| service.id).collect(),
            is_open: false,
        }
    }

    fn forget_history(&mut self) {
        for revision in self
            .log
            .directory
            .changes()
            .keys()
            .copied()
            .collect::<Vec<_>>()
        {
            self.log
                .directory
                .apply(&StateChangeEvent::ChangeForgotten { revision });
        }
    }

    /// The rows of a report, and its purged accounts.
    fn report<T>(
        &self,
        query: &Query,
        [first, last]: [Point; 2],
        rows: fn(&Report<'_, MemoryState>, &ObjectId) -> Vec<T>,
    ) -> Result<(Vec<T>, Vec<ObjectId>), Obstacle> {
        let mut index = Index::default();
        for (revision, record) in self
            .log
            .directory
            .changes()
            .range(Revision(first.0.0 + 1)..)
        {
            index.add(*revision, record);
        }
        let Ok(timeline) = Timeline::new(&self.log.directory, self.setup(), first.0, index);
        let Ok(report) = Report::new(
            query.clone(),
            timeline.at(first.0, first.1),
            timeline.at(last.0, last.1),
        );
        let report = report?;
        let Ok(candidates) = report.candidates();
        Ok((
            candidates
                .accounts
                .iter()
                .flat_map(|account| rows(&report, account))
                .collect(),
            candidates.purged,
        ))
    }

    fn entries(&self, query: &Query, at: Point) -> Result<(Vec<Entry>, Vec<ObjectId>), Obstacle> {
        self.report(query, [at, at], |report, account| {
            report.entries(account).expect("infallible")
        })
    }

    fn changes(&self, query: &Query, period: [Point; 2]) -> Vec<Change> {
        let report = self.report(query, period, |report, account| {
            report.changes(account).expect("infallible")
        });
        report.map_or_else(|_| Vec::new(), |(changes, _)| changes)
    }

    /// No entries for a resource that does not exist.
    fn listed(&self, query: &Query, at: Point) -> Vec<Entry> {
        match self.entries(query, at) {
            Err(Obstacle::Missing(_) | Obstacle::Absent(_)) => Vec::new(),
            found => found.expect("a report").0,
        }
    }
}

fn about(resource: ObjectSelector) -> Query {
    Query {
        resource: Some(resource),
        ..Query::default()
    }
}

fn holders(entries: &[Entry]) -> Vec<&str> {
    entries
        .iter()
        .map(|entry| entry.holder.login_name.as_str())
        .collect()
}

fn permissions(entries: &[Entry]) -> Permissions {
    let permissions = |entry: &Entry| {
        let admission = entry.decision.clone().ok()?;
        let key = (
            entry.holder.id,
            entry.resource.kind,
            entry.resource.name.clone(),
        );
        Some((
            key,
            admission
                .roles
                .into_iter()
                .chain(admission.scopes)
                .collect(),
        ))
    };
    entries.iter().filter_map(permissions).collect()
}

fn replay(mut permissions: Permissions, changes: &[Change]) -> Permissions {
    for change in changes {
        let key = (
            change.holder.id,
            change.resource.kind,
            change.resource.name.clone(),
        );
        let before = permissions.remove(&key);
        assert_eq!(
            before.is_none(),
            change.direction == Direction::Gained,
            "{change:?}"
        );
        let mut after = before.unwrap_or_default();
        assert!(
            change.lost.iter().all(|right| after.remove(right)),
            "{change:?}"
        );
        assert!(
            change
                .gained
                .iter()
                .all(|right| after.insert(right.clone())),
            "{change:?}"
        );
        permissions.extend((change.direction != Direction::Lost).then_some((key, after)));
    }
    permissions
}

fn timed(group: &str, member: ObjectSelector, steps: Option<u64>) -> Operation {
    Operation::AddTimedMembers(TimedMembers {
        group: by_group_name(group),
        expected_version: None,
        members: vec![member],
        duration_ms: steps.map(|steps| steps * STEP_MS),
        expires: None,
        reason: String::new(),
    })
}

fn operation() -> impl Strategy<Value = Operation> {
    use proptest::sample::select;
    let group = || select(&GROUPS[..]);
    let user = || select(&USERS[..]).prop_map(by_login);
    let account = move || prop_oneof![3 => user(), 1 => select(&SERVICES[..]).prop_map(by_login)];
    let member = move || prop_oneof![2 => user(), 1 => group().prop_map(by_group_name)];
    let object = move || prop_oneof![account(), group().prop_map(by_group_name)];
    let edit = |choices: &'static [(&str, &str)]| {
        (select(choices), any::<bool>()).prop_map(|((name, value), clears)| {
            vec![if clears {
                AttributeEdit {
                    attribute: number(name),
                    action: EditAction::Clear,
                }
            } else {
                set(name, value)
            }]
        })
    };
    let of_group = edit(&[
        ("opens_app", "wiki"),
        ("opens_app", "crm"),
        ("grants", "wiki:admin"),
        ("grants", "billing:read"),
        ("role", "reader"),
        ("shared_role", "/clerk"),
        ("member_rule", "department=Sales"),
        ("needs_second_factor", "true"),
    ]);
    let of_account = edit(&[
        ("disabled", "true"),
        ("department", "Sales"),
        ("expires", "2023-11-14T22:14:00Z"),
        ("open_to", "everybody"),
    ]);
    let factor = |value| {
        SettingChange::new(DirectorySetting::RolesNeedSecondFactor, Some(value)).expect("valid")
    };
    prop_oneof![
        5 => (group(), member(), prop::option::of(1..15_u64)).prop_map(|(group, member, steps)| timed(group, member, steps)),
        3 => (group(), member()).prop_map(|(group, member)| members(group, vec![], vec![member])),
        5 => (group(), of_group).prop_map(|(group, edits)| change(by_group_name(group), edits)),
        3 => (account(), of_account).prop_map(|(account, edits)| change(account, edits)),
        3 => object().prop_map(delete),
        7 => object().prop_map(restore),
        3 => Just(Operation::RunDueTask),
        1 => (0..2_u64).prop_map(move |value| Operation::Configure(vec![factor(value)])),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]

    #[test]
    fn the_past_periods_and_drafts_agree_with_what_was_reported_at_each_step(
        operations in prop::collection::vec(operation(), 1..70),
        suspends: bool,
        restorable_steps in 0..60_u64,
    ) {
        check_steps(operations, suspends, restorable_steps);
    }
}

fn check_steps(operations: Vec<Operation>, suspends: bool, restorable_steps: u64) {
    let ended_memberships_max = if suspends { 0 } else { 100 };
    let mut site = Site::new(Log::with(Retention {
        ended_memberships_max,
        ..Retention::STANDARD
    }));
    site.run([Operation::Configure(keep(restorable_steps * STEP_MS, 0))]);
    let queries = [
        Query::default(),
        about(by_login("wiki")),
        about(by_login("billing")),
        about(by_group_name("staff")),
    ];
    let all = |site: &Site| permissions(&site.listed(&queries[0], site.now()));
    let mut recorded = Vec::new();
    for operation in operations {
        recorded.push((
            site.now(),
            queries
                .each_ref()
                .map(|query| site.listed(query, site.now())),
        ));
        site.ms += STEP_MS;
        let before = all(&site);
        let is_restore = matches!(operation, Operation::Restore { .. });
        let command = command(request_at(site.ms, 0), site.ms, operation);
        let mut draft = Draft::new(&site.log.directory);
        let Ok(drafted) = draft.execute(Revision(site.log.revision + 1), &command);
        let mut predicted = Vec::new();
        let Ok(()) = effects(&draft, site.setup(), command.time, |changes| {
            predicted.extend(changes);
            ControlFlow::Continue(())
        });
        assert_eq!(site.log.execute(&command).result.map(drop), drafted);
        site.finish_rules();
        if !is_restore {
            assert_eq!(replay(before, &predicted), all(&site), "{command:?}");
        }
    }
    for (number, (point, reports)) in recorded.iter().enumerate() {
        let (end, later) = &recorded[(number + 9).min(recorded.len() - 1)];
        let mut of_wiki = reports[0].clone();
        of_wiki.retain(|entry| entry.resource.name == "wiki");
        assert_eq!(of_wiki, reports[1]);
        for ((query, entries), later) in queries.iter().zip(reports).zip(later) {
            assert_eq!(
                site.listed(query, *point),
                *entries,
                "{query:?} at {point:?}"
            );
            if number % 6 == 0 {
                let changes = site.changes(query, [*point, *end]);
                assert_eq!(
                    replay(permissions(entries), &changes),
                    permissions(later),
                    "{query:?} since {point:?}"
                );
            }
        }
    }
}

#[test]
fn a_user_whom_a_rule_has_left_out_at_her_restoration_is_no_former_member() {
    let rule = change(
        by_group_name("team"),
        vec![set("member_rule", "department=Sales")],
    );
    check_steps(
        vec![
            delete(by_login("ana")),
            rule,
            restore(by_login("ana")),
            delete(by_group_name("team")),
        ],
        false,
        60,
    );
}

#[test]
fn a_membership_that_awaits_its_removal_demands_a_factor_and_can_be_renewed() {
    let steps = vec![
        change(
            by_group_name("staff"),
            vec![set("needs_second_factor", "true")],
        ),
        timed("staff", by_login("cleo"), Some(1)),
        create(4, "dora"),
        timed("staff", by_login("cleo"), Some(2)),
        delete(by_group_name("staff")),
        Operation::RunDueTask,
        restore(by_group_name("staff")),
        delete(by_group_name("staff")),
    ];
    for suspends in [false, true] {
        check_steps(steps.clone(), suspends, 60);
    }
}

#[test]
fn a_shared_role_is_listed_at_the_apps_that_learn_it() {
    let mut site = Site::new(Log::new());
    site.run([change(
        by_group_name("team"),
        vec![set("shared_role", "/clerk")],
    )]);

    let mut permissions = permissions(&site.listed(&Query::default(), site.now()));

    permissions.retain(|_, roles| roles.contains("/clerk"));
    assert_eq!(
        permissions.into_keys().collect::<Vec<_>>(),
        [(account_id(1), ResourceKind::App, "crm".to_owned())]
    );
}

#[test]
fn an_end_is_not_laid_at_the_author_of_the_next_change() {
    let mut site = Site::new(Log::new());
    let start = site.now();
    site.run([timed("staff", by_login("cleo"), Some(1))]);
    let added = site.now().0;
    site.run([
        change(by_login("cleo"), vec![set("title", "Cook")]),
        Operation::RunDueTask,
    ]);

    let changes = site.changes(&about(by_login("wiki")), [start, site.now()]);

    let [gain, loss] = &changes[..] else {
        panic!("{changes:?}")
    };
    assert!(matches!(gain.cause, Some(Cause::Record { revision, .. }) if revision == added));
    assert!(matches!(loss.cause, Some(Cause::Time(_))) && loss.is_loss());
}

#[test]
fn what_was_purged_is_named_as_missing_and_never_guessed() {
    let mut site = Site::at_level_14();
    let then = site.now();
    let wiki = about(by_login("wiki"));
    site.run(
        ["ben", "cleo"]
            .into_iter()
            .flat_map(|name| [delete(by_login(name)), purge(by_login(name))]),
    );

    let (entries, purged) = site.entries(&wiki, then).expect("a report");
    assert_eq!(
        (holders(&entries), purged),
        (vec!["ana"], vec![account_id(2)])
    );
    let ben = Query {
        account: Some(ObjectSelector::AccountId(account_id(2))),
        ..Query::default()
    };
    assert!(matches!(
        site.entries(&ben, then),
        Err(Obstacle::Purged { .. })
    ));

    site.run([delete(by_group_name("team"))]);
    let deleted = site.now();
    site.run([purge(by_group_name("team"))]);
    assert!(matches!(
        site.entries(&wiki, then),
        Err(Obstacle::Purged {
            kind: ObjectKind::Group,
            ..
        })
    ));
    assert_eq!(site.entries(&wiki, deleted), Ok((vec![], vec![])));
}

#[test]
fn at_level_15_reports_outlast_the_purge_and_the_tombstone_of_a_group() {
    for (group, id) in [("team", 11), ("staff", 12)] {
        for (is_purged, is_older_than_history) in [(true, false), (true, true), (false, true)] {
            let mut site = Site::new(Log::new());
            site.run([
                change(by_group_name("all"), vec![set("opens_app", "wiki")]),
                Operation::Configure(keep(3 * STEP_MS, 0)),
            ]);
            site.run([change(
                by_group_name(group),
                vec![set("description", "Ana's friends")],
            )]);
            if is_older_than_history {
                site.forget_history();
            }
            let then = site.now();
            let expected = permissions(&site.listed(&Query::default(), then));

            site.run([delete(by_group_name(group))]);
            site.run(is_purged.then(|| purge(by_group_name(group))));
            site.run(
                (4..)
                    .zip(["dora", "emil", "finn", "gina"])
                    .map(|(id, name)| create(id, name)),
            );

            assert!(
                !site
                    .log
                    .directory
                    .tombstones()
                    .contains_key(&account_id(id))
            );
            let entries = site.listed(&Query::default(), then);
            assert_eq!(
                permissions(&entries),
                expected,
                "{group} {is_purged} {is_older_than_history}"
            );
            let losses = site.changes(&about(by_login("wiki")), [then, site.now()]);
            assert!(
                losses
                    .iter()
                    .any(|change| change.is_loss() && change.holder.login_name == "ana")
            );
            let all = format!("{entries:?} {:?}", site.log.directory.changes());
            assert_eq!(all.contains("(purged group "), is_purged);
            assert_eq!(
                [all.contains(group), all.contains("friends")],
                [!is_purged; 2],
                "{all}"
            );
        }
    }
}

#[test]
fn the_members_of_a_deleted_group_that_is_older_than_the_history_are_known_while_it_can_be_restored()
 {
    let mut site = Site::at_level_14();
    site.run([Operation::Configure(keep(STEP_MS, 0))]);
    site.forget_history();
    let then = site.now();
    let wiki = about(by_login("wiki"));

    site.run([delete(by_group_name("team"))]);
    assert_eq!(holders(&site.listed(&wiki, then)), ["ana", "ben"]);

    site.run([create(4, "dora")]);
    assert!(
        matches!(site.entries(&wiki, then), Err(Obstacle::MembersUnknown { group, .. }) if group == "team")
    );
    assert_eq!(holders(&site.listed(&about(by_login("crm")), then)), USERS);
}

#[test]
fn a_login_to_an_app_and_each_kind_of_refresh_count_as_its_use() {
    const DAY_MS: u64 = 24 * 3_600_000;
    let mut log = sso::log();
    let digest = |byte| TokenSecretDigest::from_bytes([byte; 32]);
    let uses = [
        sso::open_app(20, "openid offline_access"),
        Operation::NoteTokenUse {
            token: token_id(20),
        },
        Operation::ReplaceRefreshToken {
            grant: token_id(20),
            presented: digest(20),
            next: digest(21),
        },
    ];
    for (day, mut operation) in (0..).zip(uses) {
        if let Operation::CreateToken { token, .. } = &mut operation {
            token.lifetime_ms = Some(9 * DAY_MS);
        }
        ask_at(&mut log, day * DAY_MS, sso::in_session(), operation)
            .result
            .expect("accepted");
        let Ok(checklist) = log.directory.checklist(&account_id(sso::ANA));
        let opened = checklist.and_then(|list| list.line(&account_id(sso::GITEA))?.last_opened);
        let logged_in = log
            .directory
            .last_logins()
            .get(&account_id(sso::ANA))
            .copied();
        assert_eq!(
            [opened, logged_in],
            [Some(Time(START + day * DAY_MS).day()); 2]
        );
    }
}

#[test]
fn a_privileged_account_is_listed_although_it_has_no_role_yet() {
    let mut site = Site::new(Log::new());
    site.run([change(
        by_group_name("all"),
        vec![set("role", "operator"), set("may_join", "team")],
    )]);
    let mut entries = site.listed(
        &Query {
            only_privileged: true,
            ..Query::default()
        },
        site.now(),
    );
    entries.retain(|entry| entry.resource.kind == ResourceKind::Role);
    assert_eq!(holders(&entries), ["ana"]);
}
