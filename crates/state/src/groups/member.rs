//! Memberships of groups. Each membership has two rows, so that it can be found both from the group
//! and from the member.
//!
//! A change of very many members is *staged*: several commands store its members apart
//! (`staged.rs`), and one command commits it. Later commands move the members to these tables. A
//! *step* is one page of the members of a group.
//!
//! **Invariant:** a large group that was deleted keeps its membership rows, which are then called
//! *suspended*. `groups_of` leaves the group out, and every reader of a group's members checks
//! first that the group exists.
//!
//! **Invariant:** the staged members of a committed change override the membership rows of their
//! group. Readers get memberships only from `groups_of` and `step`; the directory's rules get them
//! from `CurrentGroupMembers`.

use std::collections::BTreeSet;

use quorid_directory::{
    GroupMemberChange, GroupMembership, ObjectId, ObjectKind, PlantedBug, StagedChangeId,
    is_planted,
};
use quorid_storage::{Fault, StateReadView, StateTable, StateTableReader, TableWriteBatch};

use super::staged;
use crate::{
    field::{ensure_valid, inconsistent, missing, object_id, sixteen},
    model::object,
    scan::{first_rows, first_with_prefix, rows_with_prefix},
    table,
    typed_table::{Table, row_bytes},
};

/// Minimum number of stored members, and of staged ones, that one step reads to merge them.
const MERGED_ROWS_MIN: usize = 256;

/// Result of one step through the direct members of a group.
#[derive(Debug)]
pub struct GroupMembersStep {
    /// Memberships in the order of kind and id. The list may be short or empty although more
    /// follow.
    pub members: Vec<GroupMembership>,
    /// Position after which the next step begins, which need not be a member; `None` if no members
    /// follow.
    pub next: Option<GroupMembership>,
}

/// Memberships by group. Key: group id (16 bytes), kind of the member (1 byte, see
/// `ObjectKind::byte`) and id of the member (16 bytes). Value: empty.
pub(crate) const TABLE: Table<GroupMembership> = Table::of_keys(7, "members", check_row);

/// Memberships by member. Key: id of the member (16 bytes) and group id (16 bytes). Value: empty.
pub(crate) const GROUPS_OF: StateTable = StateTable {
    check_whole: check_both_directions,
    is_scattered: true,
    ..table(8, "groups_of", check_group_of)
};

/// Deleted groups whose memberships are suspended: they stay in the other two tables, and have no
/// effect. Key: group id (16 bytes). Value: empty.
pub(crate) const SUSPENDED: Table<ObjectId> =
    Table::of_keys(21, "suspended", check_suspended).with_check(check_groups);

/// Checks that the member of a membership exists, and that its group is not an account. A snapshot
/// loads the objects first. `check_groups` checks the memberships of accounts whose group is
/// missing.
fn check_row(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    let membership = membership(key)?;
    let kind_of =
        |id| -> Result<_, Fault> { Ok(object::find(batch, id)?.map(|object| object.kind)) };
    let is_group_valid = match kind_of(&membership.group)? {
        Some(kind) => kind == ObjectKind::Group,
        // The membership can only be a suspended one, whose member is always an account.
        None => membership.kind.is_account(),
    };
    let is_valid = is_group_valid && kind_of(&membership.member)? == Some(membership.kind);
    let why = "a membership names a group or a member that does not exist";
    ensure_valid(is_valid && value.is_empty(), why)
}

/// Checks that a row of `groups_of` (groups by member) belongs to a row of `members`. A snapshot
/// loads `members` first.
fn check_group_of(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    let (member, group) = member_and_group(key)?;
    let membership = object::find(batch, &member)?.map(|object| GroupMembership {
        group,
        kind: object.kind,
        member,
    });
    let exists = match membership {
        Some(membership) => TABLE.contains(batch, &membership)?,
        None => false,
    };
    let why = "a membership is stored for the member but not for the group";
    ensure_valid(exists && value.is_empty(), why)
}

/// Checks that every row of `members` has a matching row in `groups_of`. `check_group_of` has
/// checked that every row of `groups_of` has one in `members`.
fn check_both_directions(view: &StateReadView) -> Result<(), Fault> {
    let of_groups = view.count(&TABLE.raw)?;
    let of_members = view.count(&GROUPS_OF)?;
    if of_groups != of_members {
        return inconsistent(format!(
            "groups have {of_groups} members, but members have {of_members} groups"
        ));
    }
    Ok(())
}

/// Checks that a group whose memberships are suspended does not exist.
fn check_suspended(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    let is_valid = object::find(batch, &object_id(key)?)?.is_none() && value.is_empty();
    let why = "the memberships of an existing group are suspended";
    ensure_valid(is_valid, why)
}

/// Checks the stored number of groups, and that the group of every membership exists or is listed
/// in [`SUSPENDED`].
fn check_groups(view: &StateReadView) -> Result<(), Fault> {
    crate::model::counts::check(view)?;
    let suspended = suspended_groups(view)?;
    let mut previous_group = None;
    view.scan(&TABLE.raw, None, |key, _| {
        let group = membership(key)?.group;
        // The rows are sorted by group, so each group is looked up only at its first row.
        let is_first_row = previous_group.replace(group) != Some(group);
        if is_first_row && !suspended.contains(&group) && object::find(view, &group)?.is_none() {
            inconsistent(format!("the group {group} has members, but does not exist"))?;
        }
        Ok(true)
    })
}

/// Ids of the deleted groups whose memberships are suspended, in ascending order. Usually there are
/// none.
pub(crate) fn suspended_groups(rows: &impl StateTableReader) -> Result<Vec<ObjectId>, Fault> {
    first_rows(rows, &SUSPENDED.raw, None, usize::MAX, |key, _| {
        object_id(key)
    })
}

pub(crate) fn put(
    batch: &mut TableWriteBatch<'_>,
    membership: &GroupMembership,
) -> Result<(), Fault> {
    TABLE.insert(batch, membership)?;
    batch.insert(&GROUPS_OF, &group_of_key(membership), &[])
}

pub(crate) fn remove(
    batch: &mut TableWriteBatch<'_>,
    membership: &GroupMembership,
) -> Result<(), Fault> {
    TABLE.remove(batch, membership)?;
    batch.remove(&GROUPS_OF, &group_of_key(membership))
}

/// Groups that have the object as a direct member, in the order of group ids. Suspended memberships
/// do not count, and the staged members of committed changes do.
pub(crate) fn groups_of(
    rows: &impl StateTableReader,
    member: &ObjectId,
) -> Result<Vec<ObjectId>, Fault> {
    let mut groups = rows_with_prefix(rows, &GROUPS_OF, member.as_bytes(), |key, _| {
        Ok(member_and_group(key)?.1)
    })?;
    // Only the simulation plants the bug that skips this filter.
    if !groups.is_empty() && !is_planted(PlantedBug::SuspendedMembershipCounts) {
        let suspended = suspended_groups(rows)?;
        groups.retain(|group| suspended.binary_search(group).is_err());
    }
    apply_committed_changes(rows, member, &mut groups)?;
    Ok(groups)
}

/// Adds and removes the groups that `member` joins or leaves by a committed change whose members
/// are still staged. `groups` is sorted, and stays so.
fn apply_committed_changes(
    rows: &impl StateTableReader,
    member: &ObjectId,
    groups: &mut Vec<ObjectId>,
) -> Result<(), Fault> {
    for change in staged::committed(rows)? {
        // The key of a staged member includes its kind, which is unknown here, so each is tried.
        for &kind in ObjectKind::ACCOUNTS {
            let Some(staged) = staged::member(rows, change.id, kind, member)? else {
                continue;
            };
            match groups.binary_search(&change.group) {
                Err(at) if staged.added => groups.insert(at, change.group),
                Ok(at) if !staged.added => drop(groups.remove(at)),
                Ok(_) | Err(_) => {}
            }
        }
    }
    Ok(())
}

/// Stored direct members of a group that are of one kind: users, services or groups. They are in
/// the order of their ids, and at most `limit`.
pub(crate) fn of_kind(
    rows: &impl StateTableReader,
    group: &ObjectId,
    kind: ObjectKind,
    limit: usize,
) -> Result<Vec<ObjectId>, Fault> {
    let prefix = kind_prefix(group, kind);
    let member = |key: &[u8], _: &[u8]| Ok(membership(key)?.member);
    first_with_prefix(rows, &TABLE.raw, &prefix, None, limit, member)
}

/// Reads at most `limit` direct members of a group that follow `after`. The limit must not be 0. Of
/// each table, it reads about `limit` rows, or [`MERGED_ROWS_MIN`] if that is more.
pub(crate) fn step(
    rows: &impl StateTableReader,
    group: &ObjectId,
    after: Option<&GroupMembership>,
    limit: usize,
) -> Result<GroupMembersStep, Fault> {
    assert!(limit > 0, "a step without members would not advance");
    let changes = staged::committed(rows)?;
    match changes.iter().find(|change| change.group == *group) {
        Some(change) => merged_step(rows, group, change.id, after, limit),
        None => stored_step(rows, group, after, limit),
    }
}

/// Like [`step`], for a group with a committed change: reads a page of stored members and a page of
/// staged ones, and applies the staged additions and removals to the stored members.
fn merged_step(
    rows: &impl StateTableReader,
    group: &ObjectId,
    change: StagedChangeId,
    after: Option<&GroupMembership>,
    limit: usize,
) -> Result<GroupMembersStep, Fault> {
    let rows_max = limit.max(MERGED_ROWS_MIN);
    let stored = stored_step(rows, group, after, rows_max)?;
    let staged_after = after.map(|after| (after.kind, after.member));
    let staged = staged::members(rows, change, staged_after, rows_max)?;
    let membership = |edit: &GroupMemberChange| GroupMembership {
        group: *group,
        kind: edit.kind,
        member: edit.member,
    };
    // More rows may follow a full page, and the merge is correct only as far as both pages are
    // complete. So the step ends where the first full page ends; `None` if neither is full.
    let staged_end = staged.get(rows_max - 1).map(membership);
    let merged_end = [stored.next, staged_end].into_iter().flatten().min();
    let mut merged: BTreeSet<_> = stored.members.into_iter().collect();
    for edit in &staged {
        if edit.added {
            merged.insert(membership(edit));
        } else {
            merged.remove(&membership(edit));
        }
    }
    merged.retain(|membership| merged_end.is_none_or(|end| *membership <= end));
    let mut members: Vec<_> = merged.into_iter().collect();
    let next = if members.len() > limit {
        members.truncate(limit);
        members.last().copied()
    } else {
        merged_end
    };
    Ok(GroupMembersStep { members, next })
}

/// Like [`step`], without staged members.
fn stored_step(
    rows: &impl StateTableReader,
    group: &ObjectId,
    after: Option<&GroupMembership>,
    limit: usize,
) -> Result<GroupMembersStep, Fault> {
    let prefix = group.as_bytes();
    let after = after.map(row_key);
    // One more row shows whether members follow.
    let rows_max = limit.saturating_add(1);
    let decode = |key: &[u8], _: &[u8]| membership(key);
    let mut members =
        first_with_prefix(rows, &TABLE.raw, prefix, after.as_deref(), rows_max, decode)?;
    let next = (members.len() > limit).then(|| members[limit - 1]);
    members.truncate(limit);
    Ok(GroupMembersStep { members, next })
}

pub(crate) fn row_key(membership: &GroupMembership) -> Vec<u8> {
    let kind = kind_prefix(&membership.group, membership.kind);
    [kind.as_slice(), membership.member.as_bytes()].concat()
}

/// First part of the table keys of all members of one kind in a group.
fn kind_prefix(group: &ObjectId, kind: ObjectKind) -> Vec<u8> {
    [group.as_bytes().as_slice(), &[kind.byte()]].concat()
}

fn group_of_key(membership: &GroupMembership) -> Vec<u8> {
    [*membership.member.as_bytes(), *membership.group.as_bytes()].concat()
}

/// Decodes a key of [`TABLE`]. A key that is too short leaves empty parts, which are rejected.
pub(crate) fn membership(key: &[u8]) -> Result<GroupMembership, Fault> {
    let (group, rest) = key.split_at_checked(16).unwrap_or_default();
    let (kind, member) = rest.split_first().unwrap_or((&0, &[]));
    Ok(GroupMembership {
        group: ObjectId::from_bytes(sixteen(group, "group id")?),
        kind: ObjectKind::from_byte(*kind).ok_or_else(|| missing("kind of a member"))?,
        member: ObjectId::from_bytes(sixteen(member, "member id")?),
    })
}

/// Decodes a key of [`GROUPS_OF`] into the ids of the member and the group.
fn member_and_group(key: &[u8]) -> Result<(ObjectId, ObjectId), Fault> {
    let (member, group) = key.split_at_checked(16).unwrap_or_default();
    Ok((
        ObjectId::from_bytes(sixteen(member, "member id")?),
        ObjectId::from_bytes(sixteen(group, "group id")?),
    ))
}

row_bytes! { GroupMembership: |membership| row_key(membership); }
