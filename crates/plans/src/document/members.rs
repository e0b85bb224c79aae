//! The members of a group in a file.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, SystemTime},
};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorid_api::{
    AccountName, Client, Error as ApiError, GroupName, MemberChanges, MemberName, Read, Reason,
};
use quorid_directory::MAY_JOIN;
use quorid_formats::entries::normal_name;

use super::{
    directory::{Directory, Kind, key},
    file::GroupEntry,
};
use crate::{Change, Error, Result, confirmation};

/// Longest time for which users can join a group by themselves.
const JOINED_MAX: Duration = Duration::from_hours(24);
/// Number of new members that are looked up at the same time.
const IN_FLIGHT: usize = 32;

/// Names of members by their kind. `None` leaves those of a kind as they are.
#[derive(Debug, Default)]
pub(super) struct Members {
    pub(super) users: Option<BTreeSet<String>>,
    pub(super) services: Option<BTreeSet<String>>,
    pub(super) groups: Option<BTreeSet<String>>,
    /// `None` accepts all members with an end.
    temporary: Option<Temporary>,
}

/// The members with an end that a whole file accepts.
#[derive(Debug)]
struct Temporary {
    /// Latest ends by name.
    listed: BTreeMap<String, SystemTime>,
    /// Latest end of those who have joined by themselves.
    joined_until: SystemTime,
}

/// The members that a group has, each with the end of the membership.
#[derive(Default)]
pub(super) struct Present {
    pub(super) users: Ends,
    pub(super) services: Ends,
    pub(super) groups: Ends,
}

pub(super) type Ends = BTreeMap<String, Option<SystemTime>>;

impl Members {
    /// Reads the lists of an entry. `whole_at` is the present time, if the file is whole.
    pub(super) fn from_entry(entry: &GroupEntry, whole_at: Option<SystemTime>) -> Result<Self> {
        let set = |names: &Option<Vec<String>>, normal: fn(&str) -> String| {
            names
                .as_ref()
                .map(|all| all.iter().map(|name| normal(name)).collect())
        };
        let mut listed = BTreeMap::new();
        for (name, end) in &entry.temporary_members {
            let end = humantime::parse_rfc3339(end).map_err(|_| {
                Error::input(format!(
                    "the expiry of `{name}` must look like 2027-01-31T12:00:00Z"
                ))
            })?;
            listed.insert(key(name), end);
        }
        let none = || whole_at.map(|_| BTreeSet::new());
        Ok(Self {
            users: set(&entry.members, normal_name),
            services: set(&entry.member_services, normal_name).or_else(none),
            groups: set(&entry.member_groups, key).or_else(none),
            temporary: whole_at.map(|now| Temporary {
                listed,
                joined_until: now + JOINED_MAX,
            }),
        })
    }

    /// The changes that give the group with this name these members, and the number of members that
    /// were compared.
    pub(super) async fn changes(
        &self,
        client: &Client,
        directory: &Directory,
        group: &str,
    ) -> Result<(MemberChanges, usize)> {
        let is_compared = self.users.is_some() || self.services.is_some() || self.groups.is_some();
        let stored = if is_compared {
            directory.get(Kind::Group, group)
        } else {
            None
        };
        let present = match stored {
            Some(stored) => Present::read(client, directory, &stored.id).await?,
            None => Present::default(),
        };
        let joining = self.users.iter().flatten();
        let joining = joining.filter(|name| present.users.get(*name) != Some(&None));
        check_confirmed(client, directory, joining.cloned().collect())
            .await
            .map_err(|error| error.after(&format!("group `{group}`")))?;
        let is_joinable =
            stored.is_some_and(|stored| !directory.values(stored, MAY_JOIN).is_empty());
        let account: fn(&String) -> MemberName =
            |name| MemberName::Account(AccountName::Login(name.clone()));
        let group = |name: &String| MemberName::Group(GroupName::Name(name.clone()));
        let mut changes = MemberChanges::default();
        let mut compared = 0;
        for (wanted, present, member, may_join) in [
            (&self.users, present.users, account, is_joinable),
            (&self.services, present.services, account, false),
            (&self.groups, present.groups, group, false),
        ] {
            let Some(wanted) = wanted else { continue };
            compared += present.len();
            let missing = wanted
                .iter()
                .filter(|name| present.get(*name) != Some(&None));
            changes.add.extend(missing.map(member));
            let surplus = present.iter().filter(|(name, end)| {
                !wanted.contains(*name) && !end.is_some_and(|end| self.accepts(name, end, may_join))
            });
            changes.remove.extend(surplus.map(|(name, _)| member(name)));
        }
        Ok((changes, compared))
    }

    fn accepts(&self, name: &str, end: SystemTime, may_join: bool) -> bool {
        self.temporary.as_ref().is_none_or(|temporary| {
            temporary
                .listed
                .get(&key(name))
                .is_some_and(|latest| end <= *latest)
                || may_join && end <= temporary.joined_until
        })
    }
}

/// Rejects a new member whose username is unconfirmed: a stranger may have taken the name before
/// the user whom the file means got an account.
async fn check_confirmed(client: &Client, directory: &Directory, names: Vec<String>) -> Result {
    if names.is_empty() {
        return Ok(());
    }
    let schema = &directory.schema;
    let services = directory.services.iter();
    let providers = services.filter(|service| confirmation::is_provider(schema, service));
    let providers: Vec<_> = providers.map(|provider| provider.id.clone()).collect();
    let lookups = stream::iter(names).map(async |name| {
        let name = AccountName::Login(name);
        client.get_account(&name, Read::Linearizable).await
    });
    let mut accounts = std::pin::pin!(lookups.buffered(IN_FLIGHT));
    while let Some(found) = accounts.next().await {
        let account = match found {
            Err(ApiError::Rejected(why)) if why.reason == Reason::AccountNotFound => continue,
            found => found?,
        };
        if confirmation::is_missing(schema, &account, &providers) {
            return Err(Error::input(confirmation::explain(
                schema,
                &account.login_name,
            )));
        }
    }
    Ok(())
}

impl Present {
    pub(super) async fn read(client: &Client, directory: &Directory, group: &str) -> Result<Self> {
        let mut present = Self::default();
        let mut members =
            std::pin::pin!(client.members(GroupName::meant_by(group), Read::Linearizable));
        while let Some(member) = members.try_next().await? {
            let end = member
                .end_time
                .and_then(|end| SystemTime::try_from(end).ok());
            if !member.group_name.is_empty() {
                present
                    .groups
                    .insert(directory.group_key(&member.group_name), end);
            } else if directory.get(Kind::Service, &member.login_name).is_some() {
                present.services.insert(member.login_name, end);
            } else {
                present.users.insert(member.login_name, end);
            }
        }
        Ok(present)
    }

    pub(super) fn count(&self) -> usize {
        self.users.len() + self.services.len() + self.groups.len()
    }
}

/// The names of the members without an end.
pub(super) fn lasting(members: &Ends) -> impl Iterator<Item = &String> {
    members
        .iter()
        .filter(|(_, end)| end.is_none())
        .map(|(name, _)| name)
}

/// Finds a way from a group back to itself. `inner` has the member groups that the file lists, and
/// gets those of the directory for the other groups.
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
        if let Some(stored) = directory.get(Kind::Group, last)
            && !inner.contains_key(last)
        {
            let present = Present::read(client, directory, &stored.id).await?;
            inner.insert(last.clone(), lasting(&present.groups).cloned().collect());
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
    Change {
        name: "members".to_owned(),
        old: changes.remove.iter().map(name).collect(),
        new: changes.add.iter().map(name).collect(),
    }
}

pub(super) fn name(member: &MemberName) -> String {
    match member {
        MemberName::Account(AccountName::Login(name))
        | MemberName::Group(GroupName::Name(name)) => name.clone(),
        MemberName::Account(AccountName::Id(id)) | MemberName::Group(GroupName::Id(id)) => {
            id.to_string()
        }
    }
}
