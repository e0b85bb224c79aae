//! The memberships that a sync changes.
//!
//! A membership has *origins*, which say who has added it; a source is one of them. A *row* is a
//! user's record after matching, and a *dynamic group* gets its members from a rule.
//!
//! Indexes of groups refer to the planner's `groups.list`, and those of accounts to its snapshot of
//! the directory. The source is a file in `Mode::Sync`, an LDAP server that is being replaced in
//! `Mode::Migration`, an LDAP server that is synced on a schedule in `Mode::Live`, and a Keycloak
//! export in `Mode::Realm`.

mod send;

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    mem::take,
    pin::pin,
};

use futures_util::TryStreamExt as _;
use quorid_api::{
    AccountName, AttributeEdit, Client, Group, GroupName, MemberName, Read, proto::MemberRun,
};
use quorid_directory::{MANAGED_BY, MEMBER_RULE, Schema};
use uuid::Uuid;

use super::{
    Mode, Planner, Writer,
    groups::PlannedGroup,
    plan::{Absence, GroupsLeft},
    text,
};
use crate::Result;

#[derive(Default)]
pub(super) struct Members {
    pub(super) changes: Vec<GroupChange>,
    /// Rows whose new attributes take them out of a dynamic group. They join their other groups
    /// before those attributes are written, so that they keep an app that both groups grant.
    movers: HashSet<usize>,
}

pub(super) struct GroupChange {
    /// Index of the group.
    pub(super) group: usize,
    pub(super) joiners: Vec<Joiner>,
    pub(super) leavers: Vec<Leaver>,
    /// Whether leavers lose the whole membership, and not only this source's origin of it.
    removes_all_origins: bool,
    /// The edit that records which LDAP replica has removed a nested group, so that a lagging
    /// replica cannot add it again (see `replicas`).
    pub(super) marker_edit: Option<AttributeEdit>,
}

impl GroupChange {
    fn new(group: usize) -> Self {
        Self {
            group,
            joiners: Vec::new(),
            leavers: Vec::new(),
            removes_all_origins: false,
            marker_edit: None,
        }
    }
}

/// Which unlisted users the source removes from an existing group without a rule:
///
/// - from a group that it owns, or takes over in this run: any permanent member;
/// - from a mirrored group: any member;
/// - from other groups: the members that have the source's origin.
#[derive(Clone, Copy)]
struct Authority {
    is_owned: bool,
    /// A migration that deletes missing users mirrors the groups whose members it lists in full.
    is_mirrored: bool,
    /// Whether a member may have been added by this source, although it does not own the group.
    may_have_origin: bool,
    may_remove_users: bool,
}

impl Authority {
    /// `None` if the group does not exist yet, or the source does not affect it.
    fn over(planner: &Planner, group: &PlannedGroup) -> Option<Self> {
        let Writer { schema, source, .. } = &planner.writer;
        let stored = group.stored.as_ref()?;
        let owner = text(schema, &stored.attributes, MANAGED_BY);
        let is_owned = match source.mode {
            Mode::Sync => owner == source.id || (owner.is_empty() && group.entry.is_some()),
            Mode::Live => owner == source.id || group.entry.is_some(),
            Mode::Migration | Mode::Realm => false,
        };
        let is_mirrored =
            planner.deletes_missing && group.entry.as_ref().is_some_and(|entry| entry.is_complete);
        let may_have_origin = !owner.is_empty() || source.mode == Mode::Migration;
        let may_remove_users = !has_rule(schema, stored) && (is_owned || may_have_origin);
        (may_remove_users || group.entry.is_some()).then_some(Self {
            is_owned,
            is_mirrored,
            may_have_origin,
            may_remove_users,
        })
    }
}

/// A new member. Rows and groups are given by their indexes.
pub(super) enum Joiner {
    Row(usize),
    /// An account without a row.
    Account(Uuid),
    Group(usize),
}

pub(super) struct Leaver {
    member: MemberName,
    /// The username before the run, or the name of a group.
    pub(super) name: String,
    /// Index of the account; `None` for a group.
    pub(super) account: Option<usize>,
    /// Whether a user loses access, which counts toward the deletion threshold.
    pub(super) is_loss: bool,
}

/// The members that the source lists for one group and that have not been found in it yet.
#[derive(Default)]
struct MissingMembers<'a> {
    /// A flag for each row. All groups share the slice, because a set for each is much slower.
    rows: &'a mut [bool],
    accounts: BTreeSet<usize>,
    groups: BTreeSet<usize>,
}

impl MissingMembers<'_> {
    /// Removes a current member, who need not be added. Returns whether the source lists them.
    fn mark_found(&mut self, account: usize, row: Option<usize>) -> bool {
        row.is_some_and(|row| take(&mut self.rows[row])) || self.accounts.remove(&account)
    }
}

/// A group that the source adds to another, unless that forms a cycle.
struct NewNesting {
    /// Index of the outer group's change in `Members::changes`.
    change: usize,
    outer: usize,
    inner: usize,
}

/// Compares the current members of groups with the source.
struct Comparison<'a> {
    planner: &'a Planner,
    absence: &'a Absence,
    groups_by_id: HashMap<Uuid, usize>,
    /// The nested groups that stay, by the index of the outer one.
    nesting: HashMap<usize, Vec<usize>>,
}

impl Members {
    /// Finds who joins and leaves each group. A source removes any permanent member from its own
    /// groups, but from other groups only the members that it added. A nesting that would form a
    /// cycle is rejected.
    pub(super) async fn compare(
        planner: &mut Planner,
        client: &Client,
        absence: &Absence,
        groups_left: &GroupsLeft,
    ) -> Result<Self> {
        let mut members = Self::default();
        if planner.writer.source.mode == Mode::Realm || !planner.has_groups {
            return Ok(members);
        }
        let groups = &planner.groups.list;
        let mut listed_rows = vec![Vec::new(); groups.len()];
        let rows = planner.rows.iter().enumerate();
        for (row_index, row) in rows.filter(|(_, row)| row.is_accepted()) {
            if let Some(index) = row.account
                && row.record().is_some()
                && groups_left.contains_key(&index)
            {
                members.movers.insert(row_index);
            }
            for &group in &row.groups {
                listed_rows[group].push(row_index);
            }
        }
        let ids = groups.iter().enumerate();
        let mut comparison = Comparison {
            planner,
            absence,
            groups_by_id: ids
                .filter_map(|(index, group)| Some((group.id.as_ref()?.parse().ok()?, index)))
                .collect(),
            nesting: HashMap::new(),
        };
        let authorities: Vec<_> = groups
            .iter()
            .map(|group| Authority::over(planner, group))
            .collect();
        let compared = groups.iter().zip(&authorities);
        let compared = compared.filter(|(_, authority)| authority.is_some());
        let compared =
            compared.filter_map(|(group, _)| group.id.as_deref().map(GroupName::meant_by));
        let mut current_members = pin!(client.memberships(compared.collect(), Read::Linearizable));
        let mut nestings = Vec::new();
        let mut row_flags = vec![false; planner.rows.len()];
        for (index, mut rows) in listed_rows.into_iter().enumerate() {
            let group = &groups[index];
            if authorities[index].is_none() && group.entry.is_none() {
                continue;
            }
            let mut missing = MissingMembers {
                rows: &mut row_flags,
                ..MissingMembers::default()
            };
            for &row in &rows {
                missing.rows[row] = true;
            }
            if let Some(entry) = &group.entry {
                missing.accounts.clone_from(&entry.accounts);
                missing.groups.clone_from(&entry.groups);
            }
            let mut change = match authorities[index] {
                Some(authority) => {
                    let runs = current_members.try_next().await?;
                    let runs = runs.expect("each compared group has an item");
                    comparison.compare_group(index, authority, &runs, &mut missing)
                }
                // The group does not exist yet.
                None => GroupChange::new(index),
            };
            // Taking the flags clears them for the next group, and drops duplicate rows.
            rows.retain(|row| take(&mut missing.rows[*row]));
            change.joiners.extend(rows.into_iter().map(Joiner::Row));
            for account in missing.accounts {
                let id = planner.snapshot.entries[account].id;
                change.joiners.push(Joiner::Account(id));
            }
            for inner in missing.groups {
                nestings.push(NewNesting {
                    change: members.changes.len(),
                    outer: index,
                    inner,
                });
            }
            members.changes.push(change);
        }
        // Sort by name, so that the order of the entries does not decide which nesting of a cycle
        // is rejected.
        nestings.sort_by_key(|nesting| (&groups[nesting.outer].name, &groups[nesting.inner].name));
        let mut cycles = Vec::new();
        for nesting in nestings {
            let NewNesting { outer, inner, .. } = nesting;
            if comparison.forms_cycle(outer, inner) {
                cycles.push((outer, groups[inner].name.clone()));
            } else {
                comparison.nesting.entry(outer).or_default().push(inner);
                let change = &mut members.changes[nesting.change];
                change.joiners.push(Joiner::Group(inner));
            }
        }
        for (outer, inner) in cycles {
            let why = format!("its member `{inner}` contains it, and groups cannot form a cycle");
            planner.groups.list[outer].reject(why);
        }
        Ok(members)
    }
}

impl Comparison<'_> {
    /// Finds the members who leave a group, and removes its current members from `missing`.
    fn compare_group(
        &mut self,
        index: usize,
        authority: Authority,
        current_members: &[MemberRun],
        missing: &mut MissingMembers<'_>,
    ) -> GroupChange {
        let planner = self.planner;
        let Authority {
            is_owned,
            is_mirrored,
            may_have_origin,
            may_remove_users,
        } = authority;
        let mut change = GroupChange::new(index);
        change.removes_all_origins = is_owned || is_mirrored;
        for run in current_members {
            let has_origin = may_have_origin && run.origins.contains(&planner.writer.origin);
            if run.are_groups {
                for id in run.members() {
                    let leaver = self.nested_group(index, id, missing, is_mirrored || has_origin);
                    change.leavers.extend(leaver);
                }
                continue;
            }
            // A membership with an end time stays, even in the source's own groups.
            let is_removable = if is_owned {
                run.end_time.is_none()
            } else {
                is_mirrored || has_origin
            };
            // A member with another origin stays in a group that the source does not own, and so
            // loses nothing.
            let is_loss = !planner.deletes_missing && (is_owned || run.origins.len() == 1);
            for id in run.members() {
                let Some(&account) = planner.snapshot.by_id.get(&id) else {
                    continue;
                };
                let is_listed = missing.mark_found(account, planner.row_of[account]);
                if !is_listed
                    && may_remove_users
                    && is_removable
                    && self.is_excluded(account, index)
                {
                    change.leavers.push(Leaver {
                        member: MemberName::Account(AccountName::Id(id)),
                        name: planner.snapshot.account(account).login_name,
                        account: Some(account),
                        is_loss,
                    });
                }
            }
        }
        change
    }

    /// Whether the source says that an account is not a member of a group, as opposed to saying
    /// nothing about it. A row that is rejected outright says nothing about groups.
    fn is_excluded(&self, account: usize, group: usize) -> bool {
        let planner = self.planner;
        match planner.row_of[account].map(|row| &planner.rows[row]) {
            Some(row) => row.lists_groups() && !row.groups.contains(&group),
            None if planner.writer.source.mode == Mode::Migration => true,
            None => planner.is_missing(self.absence, account),
        }
    }

    /// Returns a nested group as a leaver if it must be removed. Groups nested by an admin stay.
    fn nested_group(
        &mut self,
        outer: usize,
        id: Uuid,
        missing: &mut MissingMembers<'_>,
        may_remove: bool,
    ) -> Option<Leaver> {
        let inner = *self.groups_by_id.get(&id)?;
        if missing.groups.remove(&inner) || !may_remove {
            self.nesting.entry(outer).or_default().push(inner);
            return None;
        }
        Some(Leaver {
            member: MemberName::Group(GroupName::Id(id)),
            name: self.planner.groups.list[inner].name.clone(),
            account: None,
            is_loss: false,
        })
    }

    /// Whether adding `inner` to `outer` forms a cycle, because `inner` is `outer` or contains it
    /// at any depth.
    fn forms_cycle(&self, outer: usize, inner: usize) -> bool {
        let mut seen = HashSet::from([inner]);
        let mut pending = vec![inner];
        while let Some(group) = pending.pop() {
            let nested = self.nesting.get(&group).into_iter().flatten();
            pending.extend(nested.filter(|nested| seen.insert(**nested)));
        }
        seen.contains(&outer)
    }
}

fn has_rule(schema: &Schema, group: &Group) -> bool {
    !text(schema, &group.attributes, MEMBER_RULE).is_empty()
}
