//! The members of a group in a file.
//!
//! A *temporary* member is one whose membership expires. A `whole` file claims to be complete, so
//! applying it also removes what it omits.

use std::{
    collections::{BTreeMap, BTreeSet},
    pin::pin,
    time::{Duration, SystemTime},
};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorid_api::{
    AccountName, Client, GroupName, MemberChanges, MemberName, Read, proto::MemberRun,
};
use quorid_directory::MAY_JOIN;
use quorid_formats::entries::stored_username;

use super::{
    directory::{Directory, Kind},
    file::GroupEntry,
};
use crate::{
    Change, Error, Result,
    accounts::confirmation,
    model::{names::name_key, requests::find_account},
};

/// Maximum duration of a membership that users give themselves.
const SELF_JOIN_MAX: Duration = Duration::from_hours(24);
/// Number of new members that are looked up at the same time.
const IN_FLIGHT: usize = 32;

/// Names of members by their kind. `None` leaves the members of that kind unchanged.
#[derive(Debug, Default)]
pub(super) struct Members {
    pub(super) users: Option<BTreeSet<String>>,
    pub(super) services: Option<BTreeSet<String>>,
    pub(super) groups: Option<BTreeSet<String>>,
    /// `None` allows any temporary member.
    temporary: Option<TemporaryLimits>,
}

/// The temporary members that a `whole` file allows.
#[derive(Debug)]
struct TemporaryLimits {
    /// Latest allowed expiry, by member name.
    listed: BTreeMap<String, SystemTime>,
    /// Latest allowed expiry for users who joined the group themselves.
    self_join_until: SystemTime,
}

/// A group's current members, each with the expiry of the membership.
#[derive(Default)]
pub(super) struct CurrentMembers {
    pub(super) users: Expiries,
    pub(super) services: Expiries,
    pub(super) groups: Expiries,
}

/// The expiry of each membership, by the member's name. `None` never expires.
pub(super) type Expiries = BTreeMap<String, Option<SystemTime>>;

impl Members {
    /// Reads the lists of an entry. `whole_at` is the current time if the file sets `whole`, and
    /// `None` otherwise.
    pub(super) fn from_entry(entry: &GroupEntry, whole_at: Option<SystemTime>) -> Result<Self> {
        let normalized = |names: &Option<Vec<String>>, normalize: fn(&str) -> String| {
            names
                .as_ref()
                .map(|all| all.iter().map(|name| normalize(name)).collect())
        };
        let mut listed = BTreeMap::new();
        for (name, expiry) in &entry.temporary_members {
            let expiry = humantime::parse_rfc3339(expiry).map_err(|_| {
                Error::input(format!(
                    "the expiry of `{name}` must look like 2027-01-31T12:00:00Z"
                ))
            })?;
            listed.insert(name_key(name), expiry);
        }
        // In a whole file, an omitted list of services or groups is an empty one.
        let empty_if_whole = || whole_at.map(|_| BTreeSet::new());
        Ok(Self {
            users: normalized(&entry.members, stored_username),
            services: normalized(&entry.member_services, stored_username).or_else(empty_if_whole),
            groups: normalized(&entry.member_groups, name_key).or_else(empty_if_whole),
            temporary: whole_at.map(|now| TemporaryLimits {
                listed,
                self_join_until: now + SELF_JOIN_MAX,
            }),
        })
    }

    /// Whether only services or groups are listed, so that the names of users are not needed.
    pub(super) fn lists_only_non_users(&self) -> bool {
        self.users.is_none() && (self.services.is_some() || self.groups.is_some())
    }

    /// Returns the changes that make `group` match these lists, and the number of current members
    /// that were compared. `current` has the group's members if they have been read already.
    pub(super) async fn changes(
        &self,
        client: &Client,
        directory: &Directory,
        group: &str,
        current: Option<CurrentMembers>,
    ) -> Result<(MemberChanges, usize)> {
        let is_compared = self.users.is_some() || self.services.is_some() || self.groups.is_some();
        if !is_compared {
            return Ok((MemberChanges::default(), 0));
        }
        let stored = directory.get(Kind::Group, group);
        let current = match current {
            Some(current) => current,
            None => CurrentMembers::by_name(client, directory, group).await?,
        };
        let listed_users = self.users.iter().flatten();
        let new_users = listed_users.filter(|name| !is_permanent(&current.users, name));
        check_confirmed(client, directory, new_users.cloned().collect())
            .await
            .map_err(|error| error.context(&format!("group `{group}`")))?;
        let is_joinable =
            stored.is_some_and(|stored| !directory.values(stored, MAY_JOIN).is_empty());
        let account_member: fn(&String) -> MemberName =
            |name| MemberName::Account(AccountName::Login(name.clone()));
        let group_member = |name: &String| MemberName::Group(GroupName::Name(name.clone()));
        let mut changes = MemberChanges::default();
        let mut compared = 0;
        // Compare each kind of member. Only users can join a group themselves.
        for (listed, current, to_member, may_join) in [
            (&self.users, current.users, account_member, is_joinable),
            (&self.services, current.services, account_member, false),
            (&self.groups, current.groups, group_member, false),
        ] {
            let Some(listed) = listed else { continue };
            compared += current.len();
            // A listed member whose membership expires is added again, as a permanent one.
            let missing = listed.iter().filter(|name| !is_permanent(&current, name));
            changes.add.extend(missing.map(to_member));
            // An unlisted member is removed, unless it is a temporary one that may stay.
            let surplus = current.iter().filter(|(name, expiry)| {
                let is_allowed = |expiry| self.allows_temporary(name, expiry, may_join);
                !listed.contains(*name) && !expiry.is_some_and(is_allowed)
            });
            changes
                .remove
                .extend(surplus.map(|(name, _)| to_member(name)));
        }
        Ok((changes, compared))
    }

    /// Whether a temporary member may stay although the member list omits it. `may_join` is whether
    /// it could have joined the group itself.
    fn allows_temporary(&self, name: &str, expiry: SystemTime, may_join: bool) -> bool {
        self.temporary.as_ref().is_none_or(|temporary| {
            let latest = temporary.listed.get(&name_key(name));
            let is_listed = latest.is_some_and(|latest| expiry <= *latest);
            is_listed || (may_join && expiry <= temporary.self_join_until)
        })
    }
}

/// Rejects a new member whose username is unconfirmed: someone else may have taken the name before
/// the intended user got an account.
async fn check_confirmed(client: &Client, directory: &Directory, names: Vec<String>) -> Result {
    if names.is_empty() {
        return Ok(());
    }
    let schema = &directory.schema;
    let services = directory.services.iter();
    let providers = services.filter(|service| confirmation::is_provider(schema, service));
    let providers: Vec<_> = providers.map(|provider| provider.id.clone()).collect();
    let lookups = stream::iter(names).map(|name| async move {
        let name = AccountName::Login(name);
        find_account(client, &name).await
    });
    let mut accounts = lookups.buffered(IN_FLIGHT).boxed();
    while let Some(result) = accounts.next().await {
        if let Some(account) = result?
            && confirmation::is_missing(schema, &account, &providers)
        {
            let why = confirmation::explain(schema, &account.login_name);
            return Err(Error::input(why));
        }
    }
    Ok(())
}

impl CurrentMembers {
    pub(super) async fn read(client: &Client, directory: &Directory, group: &str) -> Result<Self> {
        let mut current = Self::default();
        let mut members = pin!(client.members(GroupName::meant_by(group), Read::Linearizable));
        while let Some(member) = members.try_next().await? {
            let expiry = member
                .end_time
                .and_then(|expiry| SystemTime::try_from(expiry).ok());
            if !member.group_name.is_empty() {
                current
                    .groups
                    .insert(directory.group_key(&member.group_name), expiry);
            } else if directory.get(Kind::Service, &member.login_name).is_some() {
                current.services.insert(member.login_name, expiry);
            } else {
                current.users.insert(member.login_name, expiry);
            }
        }
        Ok(current)
    }

    /// Like [`read`](Self::read), but by name. A group that does not exist yet has no members.
    pub(super) async fn by_name(
        client: &Client,
        directory: &Directory,
        name: &str,
    ) -> Result<Self> {
        match directory.get(Kind::Group, name) {
            Some(group) => Self::read(client, directory, &group.id).await,
            None => Ok(Self::default()),
        }
    }

    /// Reads the services and groups that are members of many groups, in a few requests. The result
    /// has each of the `names`; a group that does not exist yet has no members.
    pub(super) async fn without_users(
        client: &Client,
        directory: &Directory,
        names: BTreeSet<String>,
    ) -> Result<BTreeMap<String, Self>> {
        let mut all = BTreeMap::new();
        let mut stored_names = Vec::new();
        let mut ids = Vec::new();
        for name in names {
            if let Some(group) = directory.get(Kind::Group, &name) {
                ids.push(GroupName::meant_by(&group.id));
                stored_names.push(name);
            } else {
                all.insert(name, Self::default());
            }
        }
        let mut members = pin!(client.memberships(ids, Read::Linearizable));
        for name in stored_names {
            let runs = members.try_next().await?;
            let runs = runs.expect("each group has an item");
            all.insert(name, Self::from_runs(directory, &runs));
        }
        Ok(all)
    }

    /// Selects the members that `directory` has, which excludes users.
    fn from_runs(directory: &Directory, runs: &[MemberRun]) -> Self {
        let mut current = Self::default();
        for run in runs {
            let expiry = run
                .end_time
                .and_then(|expiry| SystemTime::try_from(expiry).ok());
            for id in run.members() {
                match directory.key_by_id(&id.to_string()) {
                    Some((Kind::Group, key)) => current.groups.insert(key, expiry),
                    Some((Kind::Service, key)) => current.services.insert(key, expiry),
                    None => continue,
                };
            }
        }
        current
    }

    pub(super) fn count(&self) -> usize {
        self.users.len() + self.services.len() + self.groups.len()
    }
}

fn is_permanent(members: &Expiries, name: &str) -> bool {
    members.get(name).is_some_and(Option::is_none)
}

/// The names of the members whose membership never expires.
pub(super) fn permanent_members(members: &Expiries) -> impl Iterator<Item = &String> {
    members
        .iter()
        .filter(|(_, expiry)| expiry.is_none())
        .map(|(name, _)| name)
}

/// Completes `member_groups`, which maps a group's name to the groups in it. It starts with the
/// file's lists, and gets the stored ones of all other groups that those contain at any depth.
pub(super) async fn add_stored_nesting(
    client: &Client,
    directory: &Directory,
    member_groups: &mut BTreeMap<String, BTreeSet<String>>,
) -> Result {
    loop {
        let mut unread: BTreeSet<_> = member_groups.values().flatten().cloned().collect();
        unread.retain(|name| !member_groups.contains_key(name));
        if unread.is_empty() {
            return Ok(());
        }
        for (name, current) in CurrentMembers::without_users(client, directory, unread).await? {
            let nested = permanent_members(&current.groups).cloned().collect();
            member_groups.insert(name, nested);
        }
    }
}

/// Searches depth-first for a path of nested groups from `start` back to itself. `member_groups`
/// must be [complete](add_stored_nesting).
pub(super) fn find_cycle(
    member_groups: &BTreeMap<String, BTreeSet<String>>,
    start: &str,
) -> Option<Vec<String>> {
    let mut paths = vec![vec![start.to_owned()]];
    let mut seen = BTreeSet::new();
    while let Some(path) = paths.pop() {
        let last = &path[path.len() - 1];
        for next in &member_groups[last] {
            if !seen.insert(next.clone()) {
                continue;
            }
            let extended = [&path[..], std::slice::from_ref(next)].concat();
            if next == start {
                return Some(extended);
            }
            paths.push(extended);
        }
    }
    None
}

/// Describes the removed and added members for output.
pub(super) fn to_change(changes: &MemberChanges) -> Change {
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
