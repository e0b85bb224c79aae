//! Generates staged changes of members: new users are staged and committed, and then settled while
//! other commands change or delete them.

use std::collections::VecDeque;

use quorid_directory::{
    AttributeEdit, GroupMemberEdits, GroupName, HashChange, ObjectId, ObjectSelector, Operation,
    StagedChangeCommit, StagedChangeId, StagedChangeStep,
};
use quorid_history::chance::SeededRandomGenerator;

use super::{commands::random_id, second_factors::create_user};

/// Name of the report's counter for accepted commits.
pub(super) const FIGURE: &str = "staged changes: commits";

/// Number of different ids of changes. They are reused, so that a change that a power cut left is
/// finished later.
const CHANGE_IDS: u64 = 4;
/// Number of users that one change adds.
const USERS: usize = 3;

/// Generator of the commands of one staged change after the other.
#[derive(Default)]
pub(super) struct StagedChangeCommandGenerator {
    planned: VecDeque<Operation>,
    /// The group of the last change, and the users that it added.
    last: Option<(ObjectId, Vec<ObjectSelector>)>,
}

impl StagedChangeCommandGenerator {
    pub(super) fn next(&mut self, chance: &mut SeededRandomGenerator) -> Operation {
        if self.planned.is_empty() {
            self.plan(chance);
        }
        self.planned.pop_front().expect("a plan has commands")
    }

    /// Plans a change that creates a group with new users, or replaces some members of the last
    /// group by them. Some groups are deleted afterwards, which suspends their memberships.
    fn plan(&mut self, chance: &mut SeededRandomGenerator) {
        let users = [(); USERS].map(|()| random_id(chance));
        self.planned.extend(users.map(|id| create_user(id, chance)));
        let add = users.map(ObjectSelector::AccountId).to_vec();
        let existing = self.last.take().filter(|_| chance.percent(50));
        let creates_group = existing.is_none();
        let (group, remove) = existing.unwrap_or_else(|| (random_id(chance), Vec::new()));
        let change = StagedChangeId(chance.in_range(1..=CHANGE_IDS));
        let step = |earlier_steps| StagedChangeStep {
            change,
            group,
            earlier_steps,
        };
        let finishes = add.len() + remove.len();
        let members = GroupMemberEdits {
            add: add.clone(),
            remove,
        };
        self.planned.push_back(Operation::StageMembers {
            step: step(0),
            members,
        });
        let name = GroupName::parse(&format!("group {:x}", chance.next())).expect("a valid name");
        if chance.percent(80) {
            self.planned
                .push_back(Operation::CommitStaged(StagedChangeCommit {
                    step: step(1),
                    creates_group,
                    expected_version: None,
                    edits: vec![AttributeEdit::group_name(&name)],
                    subgroups: GroupMemberEdits::default(),
                    fingerprint: None,
                }));
        }
        let mut kept = add;
        let leaving = kept.pop().expect("a change adds persons");
        self.planned.push_back(if chance.percent(50) {
            Operation::Delete {
                target: leaving,
                expected_version: None,
            }
        } else {
            Operation::Change {
                target: ObjectSelector::GroupId(group),
                expected_version: None,
                edits: Vec::new(),
                verifier: HashChange::Keep,
                members: Some(GroupMemberEdits {
                    add: Vec::new(),
                    remove: vec![leaving],
                }),
            }
        });
        self.planned
            .extend((1..finishes).map(|_| Operation::FinishStaged { change }));
        if chance.percent(30) {
            self.planned.push_back(Operation::Delete {
                target: ObjectSelector::GroupId(group),
                expected_version: None,
            })
        } else {
            self.last = Some((group, kept))
        }
    }
}
