//! Lists of the members of a group, which are read in steps so that other requests need not wait.

use std::collections::{BTreeMap, btree_map::Entry};

use quorid_directory::{
    GroupMembership, ObjectId, ObjectKind, ObjectView as _, StagedChangePhase, StateView as _,
};
use quorid_state::GroupMembersStep;

use super::{Reader, ServiceError};

/// Position in a list of group members. The list may contain all accounts of the directory.
#[derive(Debug, Clone)]
pub struct GroupMemberCursor {
    /// Groups whose members are listed, one group after the other.
    groups: Vec<ObjectId>,
    /// Position in `groups` of each group, by which an account that is in several groups is listed
    /// only once. `None` if the list has only the direct members of one group.
    nested_indexes: Option<BTreeMap<ObjectId, usize>>,
    /// Index in `groups` of the group that is being listed.
    group_index: usize,
    /// Position within that group. `None` at its start.
    after: Option<GroupMembership>,
}

impl Reader {
    /// Reads at most `limit` visible direct members of a group that follow `after`. The position of
    /// the next step may be that of a hidden member, so it must not be sent to a client.
    pub fn members_step(
        &self,
        group: &ObjectId,
        after: Option<&GroupMembership>,
        limit: usize,
    ) -> Result<GroupMembersStep, ServiceError> {
        let mut step = self.view.members_step(group, after, limit)?;
        step.members
            .retain(|member| self.visibility.shows_object(member.kind, &member.member));
        Ok(step)
    }

    /// Returns the `limit` visible direct members of a group that follow `after`, and whether there
    /// are more. Only the last page has fewer.
    pub async fn members_page(
        &self,
        group: &ObjectId,
        mut after: Option<GroupMembership>,
        limit: usize,
    ) -> Result<(Vec<GroupMembership>, bool), ServiceError> {
        let mut members = Vec::new();
        loop {
            // One member more than the limit is read, so that hidden or removed members do not
            // decide whether a page follows.
            let step = self.members_step(group, after.as_ref(), limit.saturating_add(1))?;
            members.extend(step.members);
            after = step.next;
            let has_more = members.len() > limit;
            if has_more || after.is_none() {
                members.truncate(limit);
                return Ok((members, has_more));
            }
            self.wait_for_turn().await;
        }
    }

    /// Starts listing the direct members of a group.
    #[must_use]
    pub fn members(&self, group: &ObjectId) -> GroupMemberCursor {
        GroupMemberCursor {
            groups: vec![*group],
            nested_indexes: None,
            group_index: 0,
            after: None,
        }
    }

    /// Starts listing all accounts in a group, including those in nested groups.
    pub fn accounts_in(&self, group: &ObjectId) -> Result<GroupMemberCursor, ServiceError> {
        let mut members = self.members(group);
        let mut group_indexes = BTreeMap::from([(*group, 0)]);
        let mut group_index = 0;
        // Breadth-first search: `members.groups` is both the queue and the result.
        while let Some(group) = members.groups.get(group_index) {
            for subgroup in self.view.nested_groups(group)? {
                if let Entry::Vacant(entry) = group_indexes.entry(subgroup) {
                    entry.insert(members.groups.len());
                    members.groups.push(subgroup);
                }
            }
            group_index += 1;
        }
        members.nested_indexes = Some(group_indexes);
        Ok(members)
    }

    /// Returns the kinds and names of the next group members, at most `limit`. The returned list
    /// may be empty although more members follow, until the list [has
    /// ended](GroupMemberCursor::has_ended).
    pub fn next_members(
        &self,
        members: &mut GroupMemberCursor,
        limit: usize,
    ) -> Result<Vec<(ObjectKind, String)>, ServiceError> {
        let Some(group) = members.groups.get(members.group_index) else {
            return Ok(Vec::new());
        };
        let step = self.members_step(group, members.after.as_ref(), limit)?;
        let mut names = Vec::with_capacity(step.members.len());
        // A list that includes nested groups has their accounts in place of the groups themselves.
        let lists_only_accounts = members.nested_indexes.is_some();
        for GroupMembership { kind, member, .. } in &step.members {
            if (lists_only_accounts && !kind.is_account())
                || self.is_already_listed(members, member)?
            {
                continue;
            }
            let name = self.name_of(*kind, member)?;
            names.extend(name.map(|name| (*kind, name)));
        }
        members.after = step.next;
        if step.next.is_none() {
            members.group_index += 1;
        }
        Ok(names)
    }

    /// Whether one of the listed groups has a large change of members that is committed, but not
    /// yet moved into the stored memberships. The list may then take many steps, because it skips
    /// the rows of removed members.
    pub fn has_unsettled_members(&self, members: &GroupMemberCursor) -> Result<bool, ServiceError> {
        let mut changes = self.view.staged_changes()?.into_iter();
        Ok(changes.any(|change| {
            change.phase == StagedChangePhase::Committed && members.groups.contains(&change.group)
        }))
    }

    /// Whether the account is also in a group whose members were already listed.
    fn is_already_listed(
        &self,
        members: &GroupMemberCursor,
        account: &ObjectId,
    ) -> Result<bool, ServiceError> {
        let Some(group_indexes) = &members.nested_indexes else {
            return Ok(false);
        };
        if members.group_index == 0 {
            return Ok(false);
        }
        let groups = self.view.groups_of(account)?;
        let mut own_indexes = groups.iter().filter_map(|group| group_indexes.get(group));
        Ok(own_indexes.any(|index| *index < members.group_index))
    }
}

impl GroupMemberCursor {
    /// Whether all members of the group were returned.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        self.group_index == self.groups.len()
    }
}
