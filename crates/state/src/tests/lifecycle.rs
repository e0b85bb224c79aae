//! Requests, reviews, rules and inactivity in random order, on disk and in the model.

use std::collections::BTreeSet;

use proptest::{sample::select, strategy::ValueTree as _, test_runner::TestRunner};
use quorid_directory::{StateView as _, delegation::Step};

use super::*;

const USERS: u8 = 4;
const OWNER: u8 = 0;
const OWNED: u8 = 10;
const RULED: u8 = 11;
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// The name of a kind of step, its author, and the operation.
type Action = (&'static str, Principal, Operation);

fn account(number: u8) -> ObjectSelector {
    ObjectSelector::AccountId(object_id(number))
}

fn group(number: u8) -> ObjectSelector {
    ObjectSelector::GroupId(object_id(number))
}

/// The first commands create the users, in their order.
fn user(number: u8) -> Principal {
    Principal::Account {
        id: object_id(number),
        password: Revision(u64::from(number) + 1),
    }
}

fn set(target: ObjectSelector, name: &str, value: &str) -> Operation {
    let attribute = Schema::builtin().by_name(name).expect("an attribute");
    Operation::Change {
        target,
        expected_version: None,
        edits: vec![AttributeEdit::set(
            attribute.number,
            AttributeValue::Text(value.to_owned()),
        )],
        verifier: HashChange::Keep,
        members: None,
    }
}

fn setup() -> impl Iterator<Item = Action> {
    let settings = [
        (DirectorySetting::DormantAfter, 90),
        (DirectorySetting::Tombstones, 365),
    ]
    .map(|(setting, days)| SettingChange::new(setting, Some(days * DAY_MS)).expect("valid"));
    (0..USERS)
        .map(|number| create(number, number, true))
        .chain([
            create_group(OWNED, OWNED),
            create_group(RULED, RULED),
            set(group(OWNED), "owned_by", username(OWNER).as_str()),
            set(group(OWNED), "takes_requests", "true"),
            set(group(OWNED), "review_period", "10d"),
            Operation::Configure(settings.to_vec()),
        ])
        .map(|operation| ("setup", admin(), operation))
}

fn action() -> impl Strategy<Value = Action> {
    (1..USERS, select(&[OWNED, RULED][..]), select(&["Sales", "Support"][..])).prop_flat_map(|(number, either, department)| {
        let ask = Step::Ask { group: group(OWNED), reason: "work".to_owned() };
        let answer = |approves| Operation::Delegation(Step::Answer { group: group(OWNED), account: account(number), approves });
        let delete = |target| Operation::Delete { target, expected_version: None };
        let server = Principal::Unauthenticated;
        let rare = vec![
            ("delete", admin(), delete(account(number))),
            ("delete", admin(), delete(group(either))),
            ("rule", admin(), set(group(RULED), "member_rule", &format!("department={department}"))),
        ];
        let usual = vec![
            ("ask", user(number), Operation::Delegation(ask)),
            ("withdraw", user(number), Operation::Delegation(Step::Withdraw(group(OWNED)))),
            ("approve", user(OWNER), answer(true)),
            ("refuse", user(OWNER), answer(false)),
            ("move", admin(), set(account(number), "department", department)),
            ("restore", admin(), Operation::Restore { target: account(number) }),
            ("restore", admin(), Operation::Restore { target: group(either) }),
            ("dormancy", server.clone(), Operation::HandleInactivity { account: object_id(number) }),
        ];
        prop_oneof![1 => select(rare), 12 => select(usual), 3 => Just(("deadline", server, Operation::RunDueTask))]
    })
}

#[test]
fn delegation_and_rules_are_stored_as_in_the_model_and_pass_the_checks_of_a_snapshot() {
    let folder = TempDir::new().expect("a temporary folder");
    let store = store(&folder);
    let mut model = MemoryState::new();
    let actions = proptest::collection::vec(action(), 600).new_tree(&mut TestRunner::default());
    let mut accepted = BTreeSet::new();

    for (index, (kind, principal, operation)) in
        (1..).zip(setup().chain(actions.expect("drawn").current()))
    {
        let command = Command {
            principal,
            time: Time(NOW_MS + index * DAY_MS / 5),
            ..command(index, operation)
        };
        let at = RaftLogPosition { term: 1, index };
        let reply = store
            .write(|state| state.command(at, &encode_command(&command)))
            .expect("written");
        assert_eq!(
            reply,
            model.execute(Revision(index), &command),
            "{command:?}"
        );
        accepted.extend(reply.outcome.result.is_ok().then_some(kind));
        if index % 50 == 0 {
            let view = store.read().expect("a view");
            assert_eq!(view.difference(&model).expect("read"), None, "at {index}");
            let loaded = snapshots::load_all(&store, snapshots::chunks(&store).0);
            assert!(loaded.is_ok(), "{:?}", loaded.err());
        }
    }

    assert_eq!(
        accepted.into_iter().collect::<Vec<_>>().join(" "),
        "approve ask deadline delete dormancy move refuse restore rule setup withdraw"
    );
}

#[test]
fn the_cached_groups_around_a_ruled_group_follow_their_changes() {
    const MIDDLE: u8 = 12;
    const TOP: u8 = 13;
    let folder = TempDir::new().expect("a temporary folder");
    let store = store(&folder);
    let members = |outer, add, remove| Operation::Change {
        target: group(outer),
        expected_version: None,
        edits: Vec::new(),
        verifier: HashChange::Keep,
        members: Some(GroupMemberEdits { add, remove }),
    };
    let steps = [
        (create_group(RULED, RULED), vec![]),
        (create_group(MIDDLE, MIDDLE), vec![]),
        (create_group(TOP, TOP), vec![]),
        (set(group(RULED), "member_rule", "department=Sales"), vec![]),
        (members(MIDDLE, vec![group(RULED)], vec![]), vec![MIDDLE]),
        (members(TOP, vec![group(MIDDLE)], vec![]), vec![MIDDLE, TOP]),
        (
            Operation::Delete {
                target: group(TOP),
                expected_version: None,
            },
            vec![MIDDLE],
        ),
        (Operation::Restore { target: group(TOP) }, vec![MIDDLE, TOP]),
        (members(MIDDLE, vec![], vec![group(RULED)]), vec![]),
    ];

    for (index, (operation, expected)) in (1..).zip(steps) {
        let outer = store.write(|state| {
            let at = RaftLogPosition { term: 1, index };
            let reply = state.command(at, &encode_command(&command(index, operation)))?;
            reply.outcome.result.expect("accepted");
            state.rules()?.outer_groups(state, &object_id(RULED))
        });
        assert_eq!(
            outer.expect("written"),
            expected.into_iter().map(object_id).collect::<Vec<_>>(),
            "at {index}"
        );
    }
}
