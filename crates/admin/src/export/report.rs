//! A list of users for auditors, with all their current memberships.

use std::{
    collections::{BTreeSet, HashMap},
    pin::pin,
};

use futures_util::{StreamExt as _, TryStreamExt as _};
use quorid_api::{
    Account, AccountKinds, Client, Error as ApiError, GroupName, Read, Reason,
    proto::{AccessQuery, ListAccessRequest},
};
use quorid_directory::{
    DEPARTMENT, DISABLED, EXPIRES, HOLDS, Hold, LoginBlock, MAIL, ROLE, SECOND_FACTORS, Schema,
    TITLE, Time,
};
use quorid_formats::csv_line;

use super::{
    IN_FLIGHT, Sink,
    extras::last_login,
    record::{day, time},
};
use crate::{
    Result,
    apps::access::{Query, Table},
    model::{
        names::{is_set, values},
        schema,
    },
};

const COLUMNS: [&str; 13] = [
    "username",
    "full_name",
    "email",
    "status",
    "department",
    "title",
    "groups",
    "inherited_groups",
    "roles",
    "mfa",
    "last_login",
    "created",
    "id",
];

/// All direct memberships of the directory.
#[derive(Default)]
pub(super) struct Memberships {
    groups: Vec<GroupSummary>,
    /// Maps the ID of an account or group to its memberships. Each is an index into `groups` and
    /// the expiry time, which is empty for a permanent membership.
    direct: HashMap<String, Vec<(usize, String)>>,
}

struct GroupSummary {
    id: String,
    name: String,
    roles: Vec<String>,
}

impl Memberships {
    pub(super) async fn read(schema: &Schema, read: Read, client: &Client) -> Result<Self> {
        let mut memberships = Self::default();
        let mut groups = pin!(client.groups(read));
        while let Some(group) = groups.try_next().await? {
            let members = client.members(GroupName::meant_by(&group.id), read);
            let members: Vec<_> = match members.try_collect().await {
                Err(ApiError::Rejected(why)) if why.reason == Reason::GroupNotFound => continue,
                members => members?,
            };
            for member in members {
                let direct = memberships.direct.entry(member.id).or_default();
                // The group is pushed below, so its index is the current length.
                direct.push((memberships.groups.len(), time(member.end_time)));
            }
            memberships.groups.push(GroupSummary {
                roles: values(&group.attributes, &schema.name(ROLE).name).to_vec(),
                id: group.id,
                name: group.group_name,
            });
        }
        Ok(memberships)
    }

    /// Describes the memberships of an account that expire.
    pub(super) fn expiring(&self, account: &str) -> Vec<String> {
        let direct = self.direct_groups(account).iter();
        let expiring = direct.filter(|(_, expiry)| !expiry.is_empty());
        expiring.map(|group| self.describe(group)).collect()
    }

    fn direct_groups(&self, member: &str) -> &[(usize, String)] {
        self.direct.get(member).map_or(&[], Vec::as_slice)
    }

    fn describe(&self, (group, expiry): &(usize, String)) -> String {
        let name = &self.groups[*group].name;
        if expiry.is_empty() {
            name.clone()
        } else {
            format!("{name} (until {expiry})")
        }
    }

    /// The cells with an account's direct groups, inherited groups and roles.
    fn cells(&self, account: &str) -> [String; 3] {
        let direct = self.direct_groups(account);
        // Walk up from the direct groups to all groups that contain them. Roles come from both.
        let mut to_visit: Vec<_> = direct.iter().map(|(group, _)| *group).collect();
        let mut visited: BTreeSet<_> = to_visit.iter().copied().collect();
        let mut inherited = BTreeSet::new();
        let mut roles = BTreeSet::new();
        while let Some(group) = to_visit.pop() {
            let group = &self.groups[group];
            roles.extend(group.roles.iter().cloned());
            for (parent, _) in self.direct_groups(&group.id) {
                if visited.insert(*parent) {
                    inherited.insert(self.groups[*parent].name.clone());
                    to_visit.push(*parent);
                }
            }
        }
        let direct = direct.iter().map(|group| self.describe(group)).collect();
        [direct, inherited, roles].map(|names| names.into_iter().collect::<Vec<_>>().join("; "))
    }
}

/// Writes the report as CSV. The status of each user is evaluated at `now`.
pub async fn report<S: Sink>(
    now: Time,
    read: Read,
    client: &Client,
    sink: &mut S,
) -> Result<(), S::Error> {
    // Check permissions with a one-row access query. A caller who is denied it cannot see statuses
    // and roles, so the report would be wrong.
    let query = Some(AccessQuery {
        page_size: 1,
        ..AccessQuery::default()
    });
    let permission_probe = Query::Entries(ListAccessRequest {
        query,
        ..ListAccessRequest::default()
    });
    Table::read(client, permission_probe, 1).await?;
    let schema = &schema::read(client, Read::Linearizable).await?;
    let memberships = Memberships::read(schema, read, client).await?;
    sink.add(&csv_line(&COLUMNS))?;
    let users = client.accounts_of(AccountKinds::Persons, "", read);
    let users =
        users.map_ok(|user| async move { Ok((last_login(&user, read, client).await?, user)) });
    let mut users = users.try_buffered(IN_FLIGHT).boxed();
    while let Some((last_login, user)) = users.try_next().await? {
        let joined = |number| values(&user.attributes, &schema.name(number).name).join("; ");
        let [groups, inherited, roles] = memberships.cells(&user.id);
        let cells = [
            user.login_name.clone(),
            user.real_name.clone(),
            joined(MAIL),
            status(&user, schema, now),
            joined(DEPARTMENT),
            joined(TITLE),
            groups,
            inherited,
            roles,
            joined(SECOND_FACTORS),
            day(&last_login).to_owned(),
            time(user.create_time),
            user.id.clone(),
        ];
        sink.add(&csv_line(&cells))?;
    }
    Ok(())
}

fn status(user: &Account, schema: &Schema, now: Time) -> String {
    let values_of = |number| values(&user.attributes, &schema.name(number).name);
    let text = |number| values_of(number).first().map_or("", String::as_str);
    match LoginBlock::evaluate(text, now) {
        None if text(EXPIRES).is_empty() => "active".to_owned(),
        None => format!("active (until {})", text(EXPIRES)),
        Some(LoginBlock::Expired) => "expired".to_owned(),
        Some(LoginBlock::NotYetValid) => "not started".to_owned(),
        Some(LoginBlock::Disabled) => {
            let stored = values_of(HOLDS).iter().map(String::as_str);
            let holds = Hold::list(is_set(values_of(DISABLED)), stored);
            let holds: Vec<_> = holds.iter().map(Hold::to_string).collect();
            format!("disabled ({})", holds.join(", "))
        }
    }
}
