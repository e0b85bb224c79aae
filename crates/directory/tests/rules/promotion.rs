//! A seeded test that only admins give roles. All others conspire, with every account that they can
//! take over.

use std::collections::{BTreeMap, BTreeSet};

use proptest::{
    prelude::*,
    test_runner::{RngAlgorithm, TestRng},
};
use quorid_directory::{
    GroupMemberEdits, HashChange, ObjectId, ObjectView as _, Operation, Revision, Role,
    StateView as _, Time, all_groups_of, latest_end, roles_of,
};

use crate::{
    delegation::{Site, add, answer, ask, configure, nest, remove, renew},
    staged::{commit, stage},
    support::{
        account_id, by_group_name, by_login, change, change_verifier, create_group,
        create_with_password, delete, restore, set, verifier,
    },
};

const SEEDS: u8 = 12;
const STEPS: usize = 400;
/// Their ids count from 1.
const USERS: [&str; 8] = ["olga", "ana", "ben", "mona", "hedy", "rita", "carl", "dora"];
/// Their ids count from 20.
const GROUPS: [&str; 10] = [
    "team", "leads", "managers", "desk", "staff", "admins", "oncall", "inner", "spare", "ruled",
];
const KINDS: usize = 19;

#[test]
fn no_sequence_of_actions_without_an_admin_gives_anybody_a_role() {
    let mut accepted = BTreeSet::new();
    let roles = Role::ALL.into_iter().filter(|role| *role != Role::Operator);
    for (seed, role) in (0..SEEDS).zip(roles.cycle()) {
        let mut random = TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]);
        let mut site = arranged(&mut random, role);
        let mut before = holdings(&site);
        for step in 0..STEPS {
            // The user manager and the first owner can do most, so they act most often.
            let actor = pick(&mut random, &[1, 1, 1, 2, 3, 4, 4, 4, 4, 5, 6, 7, 8]);
            let kind = random.random_range(0..KINDS);
            for operation in operations(kind, &mut random, &site) {
                if site.run(actor, operation.clone()).is_err() {
                    continue;
                }
                let after = holdings(&site);
                for (key, holding) in &after {
                    let is_kept = before.get(key).is_some_and(|earlier| {
                        holding.until <= earlier.until
                            && (holding.password == earlier.password || key.0 == account_id(actor))
                    });
                    assert!(
                        is_kept,
                        "seed {seed}, step {step}: {actor} gives {key:?} by {operation:?}"
                    );
                }
                accepted.insert(kind);
                before = after;
            }
            if step % 100 == 99 {
                site.pass_days(1);
            }
        }
    }
    assert_eq!(accepted, (0..KINDS).collect(), "some actions never succeed");
}

/// A site in which an admin has given every group an owner, and has made mistakes that others could
/// revert. Rita has `role`.
fn arranged(random: &mut TestRng, role: Role) -> Site {
    let mut site = Site::new();
    for (id, name) in (5..).zip(&USERS[4..]) {
        site.operate(create_with_password(id, name, "x"));
    }
    for (id, name) in (23..).zip(&GROUPS[3..]) {
        site.operate(create_group(id, name));
    }
    for operation in [
        configure("desk", "role", "help_desk"),
        configure("staff", "role", role.as_str()),
        configure("admins", "role", "operator"),
        configure("admins", "may_join", "oncall"),
        configure("inner", "owned_by_group", "leads"),
        nest("desk", "inner"),
        nest("desk", "ruled"),
        add("desk", "hedy"),
        add("staff", "rita"),
        renew("inner", by_login("ben"), Some(2)),
        add("admins", "dora"),
        remove("admins", "dora"),
    ] {
        site.operate(operation);
    }
    for group in GROUPS {
        site.operate(configure(
            group,
            "owned_by",
            pick(random, &["olga", "olga", "ben", "mona", "hedy"]),
        ));
        if !["spare", "ruled"].contains(&group) {
            site.operate(configure(group, "takes_requests", "true"));
        }
    }
    // Its pass is still due when the others begin.
    site.operate(configure("ruled", "member_rule", "department=it"));
    site
}

fn operations(kind: usize, random: &mut TestRng, site: &Site) -> Vec<Operation> {
    let user = pick(random, &USERS);
    let group = pick(random, &GROUPS);
    let other = pick(random, &GROUPS);
    let department = pick(random, &["it", "sales"]);
    let object = pick(
        random,
        &[by_login("carl"), by_login("dora"), by_group_name(group)],
    );
    vec![match kind {
        0 => add(group, user),
        1 => remove(group, user),
        2 => nest(group, other),
        3 => renew(
            group,
            by_login(user),
            pick(random, &[None, Some(1), Some(30)]),
        ),
        4 | 5 => ask(group),
        6 => return USERS.map(|user| answer(group, user, true)).to_vec(),
        7 => configure(group, "owned_by", user),
        8 => configure(group, "owned_by_group", other),
        9 => {
            let role = pick(random, &Role::ALL).as_str();
            let (attribute, value) = pick(
                random,
                &[
                    ("role", role),
                    ("may_join", other),
                    ("review_period", "30d"),
                ],
            );
            configure(group, attribute, value)
        }
        10 => change_verifier(
            by_login(user),
            HashChange::Set(verifier(&site.log.revision.to_string())),
        ),
        11 => change(by_login(user), vec![set("department", department)]),
        12 => delete(object),
        13 | 14 => restore(object),
        15 => {
            let id = random.random_range(20..30);
            let edits = GroupMemberEdits {
                add: vec![by_login(user)],
                remove: Vec::new(),
            };
            let change = random.random();
            return vec![
                stage(change, id, 0, edits),
                Operation::CommitStaged(commit(change, id, 1)),
            ];
        }
        16 => configure(group, "member_rule", &format!("department={department}")),
        _ => {
            let revisions = site
                .log
                .directory
                .changes()
                .keys()
                .copied()
                .collect::<Vec<_>>();
            Operation::Revert {
                revision: pick(random, &revisions),
            }
        }
    }]
}

fn pick<T: Clone>(random: &mut TestRng, choices: &[T]) -> T {
    choices[random.random_range(0..choices.len())].clone()
}

/// A user's hold on a role through one group.
struct Holding {
    until: Time,
    /// Whoever sets the password gets the role too.
    password: Option<Revision>,
}

/// The roles that users have or can take by joining, by user, group and role.
fn holdings(site: &Site) -> BTreeMap<(ObjectId, ObjectId, Role), Holding> {
    let state = &site.log.directory;
    let Ok(now) = state.clock();
    let (users, groups): (Vec<_>, Vec<_>) = state
        .objects()
        .values()
        .partition(|object| object.kind.is_account());
    let mut holdings = BTreeMap::new();
    for group in groups {
        let Ok(roles) = roles_of(state, &group.id);
        for role in roles {
            for user in &users {
                let Ok(own) = all_groups_of(&user.id, |id| state.groups_of(id));
                let Ok(joinable) = latest_end(state, group, &user.id, now);
                let Ok(end) = state.membership_end(&group.id, &user.id);
                if own.contains(&group.id) || joinable.is_some() {
                    let holding = Holding {
                        until: end.unwrap_or(Time(u64::MAX)),
                        password: user.password_version,
                    };
                    holdings.insert((user.id, group.id, role), holding);
                }
            }
        }
    }
    holdings
}
