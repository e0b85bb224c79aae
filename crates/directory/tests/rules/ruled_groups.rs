//! Tests of groups whose users follow from a rule.

use proptest::prelude::*;
use quorid_directory::{
    DirectoryHistoryReader as _, MEMBER_RULE, ObjectKind, ObjectView as _, Operation, Principal,
    Rejection, Retention, Revision, Schema, SchemaViolation, SearchFilter, StateView as _,
    TimedMembers,
};

use crate::support::{
    CommandExecutingTestDirectory, account_id, admin, by_group_name, by_login, change, command,
    create_group, create_with, create_with_password, delete, logged_in, members, names, purge,
    rename, request_at, restore, set,
};

const ANA: u8 = 1;
const BEN: u8 = 2;
const MONA: u8 = 9;
const SALES: u8 = 20;
const SUPPORT: u8 = 21;

/// A directory in which Ana is in Sales and Ben in Support. Each department has a group by rule.
/// Mona manages users.
struct Site(CommandExecutingTestDirectory);

impl Site {
    fn new() -> Self {
        let mut site = Self(CommandExecutingTestDirectory::with(Retention {
            settled_members_max: 2,
            ..Retention::STANDARD
        }));
        site.operate([
            create_with_password(MONA, "mona", "x"),
            create_group(30, "managers"),
            change(by_group_name("managers"), vec![set("role", "user_manager")]),
            members("managers", vec![by_login("mona")], vec![]),
            hire(ANA, "ana", "Sales"),
            create_group(SALES, "sales"),
            create_group(SUPPORT, "support"),
            rule("sales", "department=sales"),
            rule("support", "department=Sup*"),
            hire(BEN, "ben", "Support"),
        ]);
        site
    }

    /// Executes each operation, and then all deadlines.
    fn operate(&mut self, operations: impl IntoIterator<Item = Operation>) {
        for operation in operations {
            self.0.run(operation).expect("accepted");
            self.settle();
        }
    }

    fn attempt(&mut self, operation: Operation) -> bool {
        let ms = self.0.revision + 1;
        self.0
            .execute(&command(request_at(ms, 0), ms, operation))
            .result
            .is_ok()
    }

    fn settle(&mut self) {
        while self.0.directory.deadlines(1) != Ok(Vec::new()) {
            assert!(self.attempt(Operation::RunDueTask));
        }
    }

    fn violation(&mut self, principal: &Principal, operation: Operation) -> SchemaViolation {
        let before = self.0.directory.objects().clone();
        let result = self.0.run_as(principal, operation);
        let Err(Rejection::SchemaViolation { violation, .. }) = result else {
            panic!("{result:?}");
        };
        assert_eq!(*self.0.directory.objects(), before);
        violation
    }

    fn users(&self, group: u8) -> Vec<u8> {
        let Ok(ids) = self
            .0
            .directory
            .members(&account_id(group), ObjectKind::User, usize::MAX);
        ids.iter().map(|id| id.as_bytes()[0]).collect()
    }
}

fn hire(id: u8, name: &str, department: &str) -> Operation {
    create_with(
        id,
        [names(name, name), vec![set("department", department)]].concat(),
        None,
    )
}

fn transfer(name: &str, department: &str) -> Operation {
    change(by_login(name), vec![set("department", department)])
}

fn rule(group: &str, text: &str) -> Operation {
    change(by_group_name(group), vec![set("member_rule", text)])
}

fn timed(group: &str, name: &str, duration_ms: u64) -> Operation {
    Operation::AddTimedMembers(TimedMembers {
        group: by_group_name(group),
        expected_version: None,
        members: vec![by_login(name)],
        duration_ms: Some(duration_ms),
        expires: None,
        reason: String::new(),
    })
}

#[test]
fn a_mover_changes_groups_in_one_command_whose_record_outlives_a_purge() {
    let mut site = Site::new();
    let moved = site
        .0
        .run_as(&logged_in(MONA, 1), transfer("ana", "Support"));
    let revision = moved.expect("moved").object.version;
    assert!(site.users(SALES).is_empty());
    assert_eq!(site.users(SUPPORT), [ANA, BEN]);

    site.operate([
        Operation::Revert { revision },
        rename(by_login("ana"), "anna"),
    ]);
    assert_eq!([site.users(SALES), site.users(SUPPORT)], [[ANA], [BEN]]);

    site.operate([delete(by_login("anna")), purge(by_login("anna"))]);
    let record = site
        .0
        .directory
        .change(revision)
        .unwrap()
        .expect("a record");
    assert!(record.is_redacted());
    assert!(
        record
            .own_memberships()
            .eq([(account_id(SALES), false), (account_id(SUPPORT), true)])
    );
}

#[test]
fn bad_rules_and_changes_against_a_rule_are_refused() {
    use SchemaViolation::{AgainstRule, InvalidRule, RuleAndOtherSource};
    let mut site = Site::new();
    for (operation, expected) in [
        (rule("sales", "phone=112"), InvalidRule),
        (rule("sales", "title=a or not login_name=a*"), InvalidRule),
        (rule("sales", "mail=*"), InvalidRule),
        (rule("sales", "locked_until=*"), InvalidRule),
        (rule("sales", "last_login>=2026-01-01"), InvalidRule),
        (rule("sales", "department="), InvalidRule),
        (rule("sales", "floor=1"), InvalidRule),
        (rule("sales", "not disabled=true"), InvalidRule),
        (rule("sales", "manager=mona"), InvalidRule),
        (
            change(by_group_name("sales"), vec![set("may_join", "support")]),
            RuleAndOtherSource,
        ),
        (members("sales", vec![by_login("ben")], vec![]), AgainstRule),
        (members("sales", vec![], vec![by_login("ana")]), AgainstRule),
        (timed("sales", "ana", 9), AgainstRule),
    ] {
        assert_eq!(
            site.violation(&admin(), operation.clone()),
            expected,
            "{operation:?}"
        );
    }
}

#[test]
fn only_an_admin_gives_a_role_through_a_rule() {
    let mona = logged_in(MONA, 1);
    for privilege in [
        change(by_group_name("sales"), vec![set("role", "operator")]),
        members("managers", vec![by_group_name("sales")], vec![]),
        change(by_group_name("managers"), vec![set("may_join", "sales")]),
        change(
            by_group_name("managers"),
            vec![set("owned_by_group", "sales")],
        ),
    ] {
        let mut site = Site::new();
        site.operate([
            hire(3, "eva", "Field"),
            delete(by_login("eva")),
            transfer("ana", "Support"),
        ]);
        let revision = Revision(site.0.revision);
        site.operate([
            privilege,
            rule("sales", "department=Sales or department=Field"),
        ]);
        for operation in [
            transfer("ben", "Sales"),
            hire(4, "max", "Sales"),
            restore(by_login("eva")),
            Operation::Revert { revision },
        ] {
            assert_eq!(
                site.violation(&mona, operation),
                SchemaViolation::RulePromotes
            );
        }
        assert!(site.0.run_as(&mona, rule("sales", "department=*")).is_err());

        site.operate([delete(by_group_name("sales"))]);
        site.0
            .run_as(&mona, transfer("ben", "Sales"))
            .expect("no rule objects");
        site.operate([
            restore(by_group_name("sales")),
            change(by_login("ben"), vec![set("title", "Clerk")]),
        ]);
        assert!(site.users(SALES).is_empty());

        site.operate([transfer("ana", "Sales")]);
        assert_eq!(site.users(SALES), [ANA]);
    }
}

#[test]
fn a_rule_of_a_user_manager_adds_nobody_once_the_group_has_a_role() {
    let mut site = Site::new();
    site.0
        .run_as(&logged_in(MONA, 1), rule("sales", "not title=*"))
        .expect("an ordinary group");
    site.operate([change(
        by_group_name("sales"),
        vec![set("role", "operator")],
    )]);
    assert_eq!(site.users(SALES), [ANA]);
}

#[test]
fn an_end_from_before_the_rule_does_not_remove_a_user_who_matches() {
    for duration_ms in [1, 100] {
        let mut site = Site::new();
        site.operate([create_group(22, "crew")]);
        assert!(site.attempt(timed("crew", "ana", duration_ms)));
        site.operate([rule("crew", "department=Sales")]);
        assert_eq!(site.users(22), [ANA]);
    }
}

fn any_operation() -> impl Strategy<Value = Operation> {
    use proptest::sample::select;
    let user = || select(vec!["ana", "ben"]);
    let group = || select(vec!["sales", "support"]);
    let object = move || prop_oneof![user().prop_map(by_login), group().prop_map(by_group_name)];
    let rules = select(vec![
        "department=SALES",
        "department=s*",
        "not department=Sales",
        "not description=true and department=Support",
        "department=IT or description=*",
        "department=IT or department=Sa*",
    ]);
    prop_oneof![
        (user(), select(vec!["Sales", "Support", "IT"])).prop_map(|(name, to)| transfer(name, to)),
        (user(), select(vec!["true", "false"]))
            .prop_map(|(name, flag)| change(by_login(name), vec![set("description", flag)])),
        (group(), rules).prop_map(|(group, text)| rule(group, text)),
        (group(), user()).prop_map(|(group, name)| members(group, vec![by_login(name)], vec![])),
        object().prop_map(delete),
        object().prop_map(restore),
        (18..50_u64).prop_map(|revision| Operation::Revert {
            revision: Revision(revision)
        }),
        Just(Operation::RunDueTask),
    ]
}

proptest! {
    #[test]
    fn members_are_those_whom_a_search_finds(operations in prop::collection::vec(any_operation(), 1..40)) {
        let mut site = Site::new();
        for operation in operations {
            site.attempt(operation);
        }
        site.settle();
        let state = &site.0.directory;
        for id in [SALES, SUPPORT] {
            let Ok(Some(group)) = state.object(&account_id(id)) else { continue };
            let filter = SearchFilter::parse(Schema::builtin(), group.text(MEMBER_RULE)).expect("a filter");
            let users = state.objects().values().filter(|object| object.kind == ObjectKind::User);
            let found = users.filter(|user| filter.matches(state, user) == Ok(true));
            prop_assert_eq!(site.users(id), found.map(|user| user.id.as_bytes()[0]).collect::<Vec<_>>());
        }
    }
}
