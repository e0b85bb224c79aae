//! The members of a group in a file.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::TryStreamExt as _;
use quorid_api::{AccountName, Client, GroupName, MemberChanges, MemberName, Read};
use quorid_formats::entries::normal_name;

use super::{
    directory::{Directory, Kind, key},
    file::GroupEntry,
};
use crate::{Change, Result};

/// Names of members by their kind. `None` leaves those of a kind as they are.
#[derive(Debug, Default)]
pub(super) struct Members {
    pub(super) persons: Option<BTreeSet<String>>,
    pub(super) services: Option<BTreeSet<String>>,
    pub(super) groups: Option<BTreeSet<String>>,
}

impl Members {
    pub(super) fn of(entry: &GroupEntry) -> Self {
        let set = |names: &Option<Vec<String>>, normal: fn(&str) -> String| {
            names
                .as_ref()
                .map(|all| all.iter().map(|name| normal(name)).collect())
        };
        Self {
            persons: set(&entry.members, normal_name),
            services: set(&entry.member_services, normal_name),
            groups: set(&entry.member_groups, key),
        }
    }

    /// Reads the lasting members of a group. Those with an end are not a part of the configuration.
    pub(super) async fn read(
        client: &Client,
        directory: &Directory,
        group: &str,
    ) -> Result<[BTreeSet<String>; 3]> {
        let mut all = [const { BTreeSet::new() }; 3];
        let mut members =
            std::pin::pin!(client.members(GroupName::meant_by(group), Read::Linearizable));
        while let Some(member) = members.try_next().await? {
            if member.end_time.is_some() {
                continue;
            }
            if member.group_name.is_empty() {
                all[usize::from(directory.get(Kind::Service, &member.login_name).is_some())]
                    .insert(member.login_name);
            } else {
                all[2].insert(key(&member.group_name));
            }
        }
        Ok(all)
    }

    /// The changes that give the group with this name these members.
    pub(super) async fn changes(
        &self,
        client: &Client,
        directory: &Directory,
        group: &str,
    ) -> Result<MemberChanges> {
        let wanted = [&self.persons, &self.services, &self.groups];
        let present = match directory
            .get(Kind::Group, group)
            .filter(|_| wanted.iter().any(|names| names.is_some()))
        {
            Some(stored) => Self::read(client, directory, &stored.id).await?,
            None => Default::default(),
        };
        let account: fn(&String) -> MemberName =
            |name| MemberName::Account(AccountName::Login(name.clone()));
        let names = [account, account, |name| {
            MemberName::Group(GroupName::Name(name.clone()))
        }];
        let mut changes = MemberChanges::default();
        for ((wanted, present), name) in wanted.into_iter().zip(&present).zip(names) {
            if let Some(wanted) = wanted {
                changes.add.extend(wanted.difference(present).map(name));
                changes.remove.extend(present.difference(wanted).map(name));
            }
        }
        Ok(changes)
    }
}

/// Finds a way from a group back to itself. `inner` has the member groups that the file lists, and gets those of the
/// directory for the other groups.
pub(super) async fn find_cycle(
    client: &Client,
    directory: &Directory,
    inner: &mut BTreeMap<String, BTreeSet<String>>,
    start: &str,
) -> Result<Option<Vec<String>>> {
    let mut ways = vec![vec![start.to_owned()]];
    let mut seen = BTreeSet::new();
    while let Some(way) = ways.pop() {
        let last = &way[way.len() - 1];
        if let Some(stored) = directory
            .get(Kind::Group, last)
            .filter(|_| !inner.contains_key(last))
        {
            let [_, _, groups] = Members::read(client, directory, &stored.id).await?;
            inner.insert(last.clone(), groups);
        }
        for next in inner
            .get(last)
            .into_iter()
            .flatten()
            .filter(|name| seen.insert((*name).clone()))
        {
            let longer = [&way[..], std::slice::from_ref(next)].concat();
            if next == start {
                return Ok(Some(longer));
            }
            ways.push(longer);
        }
    }
    Ok(None)
}

/// The names of those who leave and of those who join.
pub(super) fn shown(changes: &MemberChanges) -> Change {
    let name = |member: &MemberName| match member {
        MemberName::Account(AccountName::Login(name))
        | MemberName::Group(GroupName::Name(name)) => name.clone(),
        MemberName::Account(AccountName::Id(id)) | MemberName::Group(GroupName::Id(id)) => {
            id.to_string()
        }
    };
    Change {
        name: "members".to_owned(),
        old: changes.remove.iter().map(name).collect(),
        new: changes.add.iter().map(name).collect(),
    }
}
