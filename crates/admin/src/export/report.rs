//! A list of users for auditors, with all their current memberships.

use std::{
    collections::{BTreeSet, HashMap},
    pin::pin,
};

use futures_util::TryStreamExt as _;
use quorid_api::{
    Account, AccountKinds, Client, Read,
    proto::{AccessQuery, ListAccessRequest},
};
use quorid_directory::{
    DEPARTMENT, DISABLED, EXPIRES, HOLDS, Hold, LoginBlock, MAIL, ROLE, SECOND_FACTORS, Schema,
    TITLE, Time,
};
use quorid_formats::csv_line;
use uuid::Uuid;

use super::{
    Sink,
    groups::{self, GroupMembers},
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
    direct: HashMap<Uuid, Vec<(usize, String)>>,
}

struct GroupSummary {
    id: String,
    name: String,
    roles: Vec<String>,
}

impl Memberships {
    pub(super) fn new(schema: &Schema, groups: Vec<GroupMembers>) -> Self {
        let mut memberships = Self::default();
        for (index, GroupMembers { group, runs }) in groups.into_iter().enumerate() {
            for run in runs {
                let expiry = time(run.end_time);
                for member in run.members() {
                    let direct = memberships.direct.entry(member).or_default();
                    direct.push((index, expiry.clone()));
                }
            }
            memberships.groups.push(GroupSummary {
                roles: values(&group.attributes, &schema.name(ROLE).name).to_vec(),
                id: group.id,
                name: group.group_name,
            });
        }
        memberships
    }

    /// The names of the groups that an account is a permanent member of.
    pub(super) fn permanent(&self, account: &str) -> Vec<String> {
        let direct = self.direct_groups(account).iter();
        let permanent = direct.filter(|(_, expiry)| expiry.is_empty());
        permanent.map(|group| self.describe(group)).collect()
    }

    /// Describes the memberships of an account that expire.
    pub(super) fn expiring(&self, account: &str) -> Vec<String> {
        let direct = self.direct_groups(account).iter();
        let expiring = direct.filter(|(_, expiry)| !expiry.is_empty());
        expiring.map(|group| self.describe(group)).collect()
    }

    fn direct_groups(&self, member: &str) -> &[(usize, String)] {
        let id = Uuid::try_parse(member).ok();
        let direct = id.and_then(|id| self.direct.get(&id));
        direct.map_or(&[], Vec::as_slice)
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
    let memberships = Memberships::new(schema, groups::read_all(read, client).await?);
    sink.add(&csv_line(&COLUMNS))?;
    let mut users = pin!(client.accounts_with_last_login(AccountKinds::Persons, read));
    while let Some(user) = users.try_next().await? {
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
            day(&time(user.last_login_day)).to_owned(),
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
