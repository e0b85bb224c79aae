//! Tests of the origins of memberships: each writer removes what it has added.

use std::collections::BTreeSet;

use proptest::{
    prelude::*,
    test_runner::{RngAlgorithm, TestRng},
};
use quorid_directory::{
    AttributeEdit, EditAction, GroupMemberEdits, MEMBER_RULE, ObjectKind, ObjectView as _,
    Operation, Origin, Rejection, Revision, SourceMembers, origins_of,
};

use crate::{
    delegation::{Site, add, configure, remove},
    support::{
        account_id, by_group_name, by_login, change, create_group, delete, purge, restore, set,
    },
};

const ANA: u8 = 2;
const BEN: u8 = 3;
const MONA: u8 = 4;
const PAYROLL: u8 = 30;

fn site() -> Site {
    let mut site = Site::new();
    site.operate(create_group(PAYROLL, "payroll"));
    site
}

pub(crate) fn by_source(source: &str, group: &str, is_added: bool) -> Operation {
    let mut members = GroupMemberEdits::default();
    let list = if is_added {
        &mut members.add
    } else {
        &mut members.remove
    };
    list.push(by_login("ana"));
    Operation::ChangeSourceMembers(SourceMembers {
        group: by_group_name(group),
        expected_version: None,
        source: source.to_owned(),
        members,
    })
}

/// Why a user is in `payroll`; empty if they are not.
fn origins(site: &Site, user: u8) -> BTreeSet<String> {
    let state = &site.log.directory;
    state.assert_invariants();
    let Ok(groups) = state.groups_of(&account_id(user));
    if !groups.contains(&account_id(PAYROLL)) {
        return BTreeSet::new();
    }
    let group = &state.objects()[&account_id(PAYROLL)];
    let Ok(origins) = origins_of(state, group, ObjectKind::User, &account_id(user));
    origins.iter().map(Origin::to_string).collect()
}

fn only(origin: &str) -> BTreeSet<String> {
    BTreeSet::from([origin.to_owned()])
}

/// Gives `payroll` a rule that Ana and Ben match, and returns the revision of that change.
fn set_rule(site: &mut Site) -> Revision {
    for name in ["ana", "ben"] {
        site.operate(change(by_login(name), vec![set("department", "Sales")]));
    }
    site.operate(configure("payroll", "member_rule", "department=*"));
    let revision = Revision(site.log.revision);
    site.pass_days(0);
    revision
}

#[test]
fn writers_in_random_order_remove_only_what_they_have_added() {
    for seed in 0..20 {
        let mut random = TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]);
        let mut site = site();
        let mut model = BTreeSet::new();
        for step in 0..60 {
            let source = ["import:hr", "import:ad"][random.random_range(0..2)];
            let operation = match random.random_range(0..10) {
                0 => {
                    model.insert("manual".to_owned());
                    add("payroll", "ana")
                }
                1 => {
                    model.clear();
                    remove("payroll", "ana")
                }
                2..=4 => {
                    model.insert(source.to_owned());
                    by_source(source, "payroll", true)
                }
                5..=7 => {
                    model.remove(source);
                    by_source(source, "payroll", false)
                }
                8 => {
                    let sides = [by_login("ana"), by_group_name("payroll")];
                    for operation in sides
                        .clone()
                        .map(delete)
                        .into_iter()
                        .chain(sides.map(restore))
                    {
                        site.operate(operation);
                    }
                    add("team", "ana")
                }
                _ => {
                    // The rule does not match her, so it removes her. Its undo adds nobody.
                    model.clear();
                    site.operate(configure("payroll", "member_rule", "title=Boss"));
                    let revision = Revision(site.log.revision);
                    site.pass_days(0);
                    site.operate(Operation::Revert { revision });
                    site.pass_days(0);
                    add("team", "ana")
                }
            };
            site.operate(operation.clone());
            assert_eq!(origins(&site, ANA), model, "seed {seed}, step {step}");
            let objects = site.log.directory.objects().clone();
            site.operate(operation);
            assert_eq!(site.log.directory.objects(), &objects, "a second run");
            assert_eq!(origins(&site, ANA), model, "a second run");
        }
    }
}

#[test]
fn undoing_a_rule_removes_only_those_whom_it_has_added() {
    let mut site = site();
    site.operate(add("payroll", "ben"));
    let revision = set_rule(&mut site);
    site.operate(change(by_login("mona"), vec![set("department", "IT")]));
    assert_eq!(
        [ANA, MONA].map(|user| origins(&site, user)),
        [only("rule"), only("rule")]
    );
    assert_eq!(origins(&site, BEN), &only("rule") | &only("manual"));

    site.operate(Operation::Revert { revision });
    site.pass_days(0);
    assert_eq!(origins(&site, BEN), only("manual"));
    assert!(origins(&site, ANA).is_empty() && origins(&site, MONA).is_empty());
}

#[test]
fn clearing_a_rule_keeps_its_members() {
    let mut site = site();
    set_rule(&mut site);
    let clear = AttributeEdit {
        attribute: MEMBER_RULE,
        action: EditAction::Clear,
    };
    site.operate(change(by_group_name("payroll"), vec![clear]));
    site.pass_days(0);
    assert_eq!(origins(&site, ANA), only("manual"));
}

#[test]
fn a_source_cannot_remove_a_member_whom_the_rule_keeps() {
    let mut site = site();
    site.operate(by_source("import:hr", "payroll", true));
    set_rule(&mut site);
    site.operate(by_source("import:hr", "payroll", false));
    assert_eq!(origins(&site, ANA), only("rule"));
}

#[test]
fn a_source_needs_the_permission_to_change_members() {
    let mut site = site();
    for (client, group) in [(BEN, "payroll"), (MONA, "managers")] {
        let result = site.run(client, by_source("import:hr", group, true));
        assert!(
            matches!(result, Err(Rejection::NotPermitted { .. })),
            "{result:?}"
        );
    }
    assert_eq!(
        site.run(MONA, by_source("import:hr", "payroll", true)),
        Ok(())
    );
}

#[test]
fn origins_do_not_outlive_a_purge_or_an_expired_deletion() {
    for is_purged in [true, false] {
        let mut site = site();
        site.operate(by_source("import:hr", "payroll", true));
        site.operate(delete(by_login("ana")));
        if is_purged {
            site.operate(purge(by_login("ana")));
        } else {
            site.pass_days(400);
            site.operate(add("team", "ben"));
            site.operate(remove("team", "ben"));
        }
        let state = &site.log.directory;
        let stored = quorid_directory::StateView::stored_origins(
            state,
            &account_id(PAYROLL),
            &account_id(ANA),
        );
        assert_eq!(stored, Ok(Vec::new()), "purged: {is_purged}");
    }
}
