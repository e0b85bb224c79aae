//! The memberships that a sync changes, and the groups that it owns. The importer adds the groups
//! of each row; every other change of members is here.

use std::{
    collections::{BTreeMap, BTreeSet},
    pin::pin,
};

use futures_util::TryStreamExt as _;
use quorid_api::{
    AccountName, Client, Group, GroupName, MemberChanges, MemberName, Read, UpdateGroup,
};
use quorid_directory::{MANAGED_BY, MEMBER_RULE, Schema};
use uuid::Uuid;

use super::{Planner, Writer, group_key, set, text};
use crate::{Error, Result, import::report::Loss, members::change_members_as};

#[derive(Default)]
pub(super) struct Members {
    /// Keys of the groups that accepted rows name.
    named: BTreeSet<String>,
    /// Users who join a group before their new attributes take them out of a dynamic one, by the
    /// group's id.
    early: BTreeMap<String, Vec<MemberName>>,
    /// Users who leave a group, by its id.
    removals: BTreeMap<String, Vec<MemberName>>,
    /// Users who lose only the source's origin, because somebody else manages the group.
    withdrawals: BTreeMap<String, Vec<MemberName>>,
}

impl Members {
    /// Finds the source's users whose rows no longer name a group: permanent members of its own
    /// groups, and those whom it has added to others. `movers` has the indexes of the accounts that
    /// leave a dynamic group.
    pub(super) async fn compare(
        planner: &Planner,
        client: &Client,
        movers: &BTreeMap<usize, BTreeSet<String>>,
        losses: &mut BTreeMap<String, Loss>,
    ) -> Result<Self> {
        let Writer { schema, source, .. } = &planner.writer;
        let mut members = Self::default();
        if source.mode.is_migration() || !planner.has_groups {
            return Ok(members);
        }
        let mut joining = BTreeMap::<_, BTreeSet<_>>::new();
        for row in planner.rows.iter().filter(|row| row.is_accepted()) {
            for key in row.groups.iter().map(|name| group_key(name)) {
                if let Some(index) = row.account.filter(|index| movers.contains_key(index)) {
                    joining.entry(key.clone()).or_default().insert(index);
                }
                members.named.insert(key);
            }
        }
        let origin = planner.writer.origin();
        let is_complete = planner.is_complete();
        let member_name =
            |index: usize| MemberName::Account(AccountName::Id(planner.snapshot.entries[index].id));
        for group in planner
            .groups
            .iter()
            .filter(|group| !has_rule(schema, group))
        {
            let key = group_key(&group.group_name);
            let owner = text(schema, &group.attributes, MANAGED_BY);
            let is_owned = owner == source.id || members.adopts(schema, group);
            let may_have_origin = !owner.is_empty() && !origin.is_empty();
            let mut joining = joining.remove(&key).unwrap_or_default();
            if !is_owned && !may_have_origin && joining.is_empty() {
                continue;
            }
            let leaves = |index: usize| match planner.row_of[index].map(|row| &planner.rows[row]) {
                Some(row) => {
                    row.is_accepted() && row.groups.iter().all(|name| group_key(name) != key)
                }
                None => is_complete && planner.snapshot.entries[index].is_claimed,
            };
            let mut present =
                pin!(client.members(GroupName::meant_by(&group.id), Read::Linearizable));
            while let Some(member) = present.try_next().await? {
                let id = Uuid::try_parse(&member.id).ok();
                let Some(&index) = id.and_then(|id| planner.snapshot.by_id.get(&id)) else {
                    continue;
                };
                joining.remove(&index);
                let (list, is_loss) = if is_owned && member.end_time.is_none() {
                    (&mut members.removals, true)
                } else if !is_owned
                    && may_have_origin
                    && member.origins.iter().any(|name| name == origin)
                {
                    (&mut members.withdrawals, member.origins.len() == 1)
                } else {
                    continue;
                };
                if !leaves(index) {
                    continue;
                }
                list.entry(group.id.clone())
                    .or_default()
                    .push(member_name(index));
                if is_loss {
                    let loss = losses.entry(member.login_name).or_default();
                    loss.groups.insert(group.group_name.clone());
                }
            }
            let early = joining.into_iter().map(member_name).collect();
            members.early.insert(group.id.clone(), early);
        }
        Ok(members)
    }

    /// Adds the members who cannot wait for the importer, which reports it if they are rejected.
    pub(super) async fn add_early(&self, client: &Client, origin: &str) -> Result {
        for (group, add) in &self.early {
            let changes = MemberChanges {
                add: add.clone(),
                remove: Vec::new(),
            };
            let added = change_members_as(client, origin, group, changes).await;
            if let Err(error) = added.map_err(Error::from)
                && !error.concerns_one_object()
            {
                return Err(error);
            }
        }
        Ok(())
    }

    pub(super) async fn remove(&self, client: &Client, origin: &str) -> Result {
        for (origin, groups) in [("", &self.removals), (origin, &self.withdrawals)] {
            for (group, remove) in groups {
                let changes = MemberChanges {
                    add: Vec::new(),
                    remove: remove.clone(),
                };
                change_members_as(client, origin, group, changes).await?;
            }
        }
        Ok(())
    }

    /// Claims the groups that the rows name, so that a later file without them still empties them.
    pub(super) async fn adopt_groups(&self, client: &Client, writer: &Writer) -> Result {
        if self.named.is_empty() {
            return Ok(());
        }
        let Writer { schema, source, .. } = writer;
        let groups: Vec<_> = client.groups(Read::Linearizable).try_collect().await?;
        for group in groups.iter().filter(|group| self.adopts(schema, group)) {
            let change = UpdateGroup {
                group: GroupName::meant_by(&group.id),
                etag: None,
                edits: vec![set(schema, MANAGED_BY, &source.id)],
                request_id: None,
            };
            client.update_group(change).await?;
        }
        Ok(())
    }

    fn adopts(&self, schema: &Schema, group: &Group) -> bool {
        text(schema, &group.attributes, MANAGED_BY).is_empty()
            && !has_rule(schema, group)
            && self.named.contains(&group_key(&group.group_name))
    }
}

fn has_rule(schema: &Schema, group: &Group) -> bool {
    !text(schema, &group.attributes, MEMBER_RULE).is_empty()
}
