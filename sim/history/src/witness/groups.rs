//! Checks the answers about groups, POSIX numbers, attributes and logins against the replayed log.

use std::collections::BTreeMap;

use quorid_api::Reason;
use quorid_directory::{
    AttributeValue, DirectoryObject, GROUP_NAME, GroupMembership, GroupName, LOGIN_NAME,
    ObjectChangeKind, POSIX_NUMBER, REAL_NAME, Schema, UniqueValueKey,
};

use super::{
    answers::is_fresh,
    replay::{DirectoryModelFromCommittedLog, ModelObjectChange, as_of},
    shown,
};
use crate::operation::{
    RecordedClientOperation, TestClientReadConsistency, TestClientRequest, TestClientResponse,
    TestRequestAccountSelector,
};

impl DirectoryModelFromCommittedLog {
    /// Checks that the directory never gives a POSIX number to a second account or group, even
    /// after its first owner was deleted. Returns a description of the violation.
    pub(super) fn find_reused_number(&self, object: &DirectoryObject) -> Option<String> {
        numbers(object).find_map(|number| {
            let holder = self.numbers.get(&number)?;
            let again = *holder != object.id;
            again.then(|| {
                format!(
                    "POSIX number {number} of {} already belonged to {holder}",
                    object.id
                )
            })
        })
    }

    pub(super) fn note_numbers(&mut self, object: &DirectoryObject) {
        self.numbers
            .extend(numbers(object).map(|number| (number, object.id)));
    }

    pub(super) fn note_member(&mut self, index: u64, membership: GroupMembership, joins: bool) {
        let timeline = self.members.entry(membership.group).or_default();
        let last = timeline.last().and_then(|(_, members)| members.clone());
        let mut members = last.unwrap_or_default();
        if joins {
            self.memberships.insert(membership);
            members.insert(membership.member);
        } else {
            self.memberships.remove(&membership);
            members.remove(&membership.member);
        }
        timeline.push((index, Some(members)));
    }

    fn group_at(&self, group: &GroupName, revision: u64) -> Option<&DirectoryObject> {
        let id = as_of(
            self.unique.get(&UniqueValueKey::group_name(group)),
            revision,
        )?;
        as_of(self.objects.get(id), revision)
    }

    /// Returns the UUIDs of a group's members at a revision of the directory. `None` if the group
    /// did not exist.
    fn members_at(&self, group: &GroupName, revision: u64) -> Option<Vec<String>> {
        let group = self.group_at(group, revision)?;
        let members = as_of(self.members.get(&group.id), revision);
        let ids = members.into_iter().flatten();
        Some(ids.map(ToString::to_string).collect())
    }

    pub(super) fn explains_members(
        &self,
        group: &GroupName,
        freshness: TestClientReadConsistency,
        answer: &TestClientResponse,
        floor: u64,
    ) -> Result<(), String> {
        let (listed, revision) = match answer {
            TestClientResponse::Members { members, revision } => (Some(members.clone()), *revision),
            TestClientResponse::Rejected {
                reason: Reason::GroupNotFound,
                revision,
            } => (None, *revision),
            TestClientResponse::Unavailable { .. } => return Ok(()),
            TestClientResponse::Account { .. }
            | TestClientResponse::Deleted { .. }
            | TestClientResponse::Directory { .. }
            | TestClientResponse::Level { .. }
            | TestClientResponse::Rejected { .. } => {
                return Err(
                    "the request for a list of members got an answer of another type".to_owned(),
                );
            }
        };
        is_fresh(freshness, revision, floor)?;
        let expected = self.members_at(group, revision);
        if listed != expected {
            return Err(format!(
                "at revision {revision} the members were {expected:?}"
            ));
        }
        Ok(())
    }

    /// Checks the answer to a login with the correct password. The login must succeed unless the
    /// account was disabled.
    pub(super) fn explains_login(
        &self,
        account: &TestRequestAccountSelector,
        freshness: TestClientReadConsistency,
        operation: &RecordedClientOperation,
        floor: u64,
    ) -> Result<(), String> {
        let answer = &operation.answer;
        let kept_out = |account: Option<&DirectoryObject>| {
            account
                .map(shown)
                .is_some_and(|object| object.is_disabled())
        };
        match answer {
            TestClientResponse::Account { revision, .. }
                if kept_out(self.at(account, *revision)) =>
            {
                Err("a disabled account logged in".to_owned())
            }
            // The refusal of a login does not state the revision at which the server checked the
            // account. So any revision during the request may explain it.
            TestClientResponse::Rejected {
                reason: Reason::WrongPassword,
                ..
            } => {
                let from = match freshness {
                    TestClientReadConsistency::Linearizable => floor,
                    TestClientReadConsistency::AtLeast(revision) => revision,
                    TestClientReadConsistency::Stale => 0,
                };
                let was = (from..=operation.committed.min(self.last))
                    .any(|at| kept_out(self.at(account, at)));
                let why = || "the login of an account that was not disabled was refused".to_owned();
                was.then_some(()).ok_or_else(why)
            }
            TestClientResponse::Account { .. }
            | TestClientResponse::Members { .. }
            | TestClientResponse::Deleted { .. }
            | TestClientResponse::Directory { .. }
            | TestClientResponse::Level { .. }
            | TestClientResponse::Rejected { .. }
            | TestClientResponse::Unavailable { .. } => {
                self.explains_look(account, freshness, answer, floor)
            }
        }
    }

    /// Checks that the change of a group which the log has at `revision` is the one that the client
    /// requested.
    pub(super) fn is_group_as_asked(
        &self,
        asked: &TestClientRequest,
        change: &ModelObjectChange,
        revision: u64,
    ) -> bool {
        let object = &change.object;
        let is = |group: &GroupName| {
            let before = self.group_at(group, revision.saturating_sub(1));
            before.map(|before| before.id) == Some(object.id)
        };
        match (asked, change.done) {
            (
                TestClientRequest::CreateGroup {
                    group,
                    numbered,
                    role,
                    ..
                },
                ObjectChangeKind::Created,
            ) => {
                let named = object.group_name() == group.as_str();
                named
                    && object.values(POSIX_NUMBER).is_empty() != *numbered
                    && has(object, "role", *role)
            }
            (TestClientRequest::DeleteGroup { group, .. }, ObjectChangeKind::Deleted) => is(group),
            (
                TestClientRequest::ChangeMember {
                    group,
                    account,
                    joins,
                    ..
                },
                ObjectChangeKind::Changed,
            ) => {
                let members = self.members_at(group, revision).unwrap_or_default();
                let member = self
                    .at(account, revision)
                    .map(|object| object.id.to_string());
                is(group) && member.is_some_and(|id| members.contains(&id) == *joins)
            }
            _ => false,
        }
    }
}

fn numbers(object: &DirectoryObject) -> impl Iterator<Item = u64> {
    object
        .values(POSIX_NUMBER)
        .iter()
        .filter_map(|value| match value {
            AttributeValue::Number(number) => Some(*number),
            AttributeValue::Text(_) => None,
        })
}

/// Returns whether an attribute of an account or group has exactly this value. With `None`, the
/// attribute must be empty.
pub(super) fn has(object: &DirectoryObject, name: &str, value: Option<&str>) -> bool {
    let row = Schema::builtin().by_name(name);
    row.is_ok_and(|attribute| object.text(attribute.number) == value.unwrap_or(""))
}

/// Returns all attributes of an account or group except its names, which
/// [`AccountOrGroupSeenByTestClient`] has in separate fields.
pub(super) fn other_attributes(object: &DirectoryObject) -> BTreeMap<String, Vec<String>> {
    let shown_apart = [LOGIN_NAME, REAL_NAME, GROUP_NAME];
    let rest = object.attributes.iter();
    rest.filter(|(number, _)| !shown_apart.contains(number))
        .filter_map(|(number, values)| {
            let text = |value: &AttributeValue| match value {
                AttributeValue::Text(text) => text.clone(),
                AttributeValue::Number(number) => number.to_string(),
            };
            let name = Schema::builtin().by_number(*number)?.name.to_string();
            Some((name, values.iter().map(text).collect()))
        })
        .collect()
}
