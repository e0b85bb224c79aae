//! `quorid export --report`: a list of users for auditors, with all their current memberships.

use std::{
    collections::{BTreeSet, HashMap},
    path::Path,
    pin::pin,
};

use futures_util::TryStreamExt as _;
use quorid_api::{
    Account, AccountKinds, Error, GroupName, Read, Reason,
    proto::{AccessQuery, ListAccessRequest},
};
use quorid_directory::{
    AccountBar, DEPARTMENT, DISABLED, EXPIRES, HOLDS, Hold, MAIL, ROLE, SECOND_FACTORS, Schema,
    TITLE,
};
use quorid_plans::{
    access::{Question, Table},
    names::{is_set, values},
};
use quorid_runtime::seams::{Clock as _, SystemClock};

use super::{IN_FLIGHT, extras::last_login};
use crate::{
    commands::schema,
    shared::{
        context::Context,
        destination::{CliOutputDestination, csv_line},
        errors::CommandResult,
        record::time,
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
    /// The name and the roles of each group, with its id.
    groups: Vec<(String, String, Vec<String>)>,
    /// By the id of an account or a group: the index of each of its groups, with the end of the
    /// membership, which is empty if it has none.
    direct: HashMap<String, Vec<(usize, String)>>,
}

impl Memberships {
    pub(super) async fn read(
        schema: &Schema,
        read: Read,
        context: &Context,
    ) -> CommandResult<Self> {
        let mut memberships = Self::default();
        let mut groups = pin!(context.client.groups(read));
        while let Some(group) = groups.try_next().await? {
            let members = context.client.members(GroupName::meant_by(&group.id), read);
            let members: Vec<_> = match members.try_collect().await {
                Err(Error::Rejected(why)) if why.reason == Reason::GroupNotFound => continue,
                members => members?,
            };
            for member in members {
                let membership = (memberships.groups.len(), time(member.end_time));
                memberships
                    .direct
                    .entry(member.id)
                    .or_default()
                    .push(membership);
            }
            let roles = values(&group.attributes, &schema.name(ROLE).name).to_vec();
            memberships.groups.push((group.id, group.group_name, roles));
        }
        Ok(memberships)
    }

    /// Describes the memberships of an account that expire.
    pub(super) fn expiring(&self, account: &str) -> Vec<String> {
        let expiring = self
            .direct_groups(account)
            .iter()
            .filter(|(_, end)| !end.is_empty());
        expiring
            .map(|membership| self.describe(membership))
            .collect()
    }

    fn direct_groups(&self, member: &str) -> &[(usize, String)] {
        self.direct.get(member).map_or(&[], Vec::as_slice)
    }

    fn describe(&self, (group, end): &(usize, String)) -> String {
        let (_, name, _) = &self.groups[*group];
        if end.is_empty() {
            name.clone()
        } else {
            format!("{name} (until {end})")
        }
    }

    /// The cells with an account's direct groups, inherited groups and roles.
    fn cells(&self, account: &str) -> [String; 3] {
        let direct = self.direct_groups(account);
        let mut open: Vec<_> = direct.iter().map(|(group, _)| *group).collect();
        let mut reached: BTreeSet<_> = open.iter().copied().collect();
        let (mut inherited, mut roles) = (BTreeSet::new(), BTreeSet::new());
        while let Some(group) = open.pop() {
            let (id, _, own_roles) = &self.groups[group];
            roles.extend(own_roles.iter().cloned());
            for (outer, _) in self
                .direct_groups(id)
                .iter()
                .filter(|(outer, _)| reached.insert(*outer))
            {
                inherited.insert(self.groups[*outer].1.clone());
                open.push(*outer);
            }
        }
        let direct = direct
            .iter()
            .map(|membership| self.describe(membership))
            .collect();
        [direct, inherited, roles].map(|names| names.into_iter().collect::<Vec<_>>().join("; "))
    }
}

pub(super) async fn write(out: Option<&Path>, read: Read, context: &Context) -> CommandResult {
    // Others cannot see statuses and roles, so their report would be wrong. The server rejects them
    // here.
    let query = Some(AccessQuery {
        page_size: 1,
        ..AccessQuery::default()
    });
    let question = Question::Entries(ListAccessRequest {
        query,
        ..ListAccessRequest::default()
    });
    Table::read(&context.client, question, 1).await?;
    let schema = schema::load_schema(context).await?;
    let memberships = Memberships::read(schema, read, context).await?;
    let mut to = CliOutputDestination::open(out, true).await?;
    to.add(&csv_line(&COLUMNS))?;
    let users = context.client.accounts_of(AccountKinds::Persons, "", read);
    let users = users.map_ok(async |user| Ok((last_login(&user, read, context).await?, user)));
    let mut users = pin!(users.try_buffered(IN_FLIGHT));
    while let Some((last_login, user)) = users.try_next().await? {
        let all = |number| values(&user.attributes, &schema.name(number).name).join("; ");
        let [groups, inherited, roles] = memberships.cells(&user.id);
        let cells = [
            user.login_name.clone(),
            user.real_name.clone(),
            all(MAIL),
            status(&user, schema),
            all(DEPARTMENT),
            all(TITLE),
            groups,
            inherited,
            roles,
            all(SECOND_FACTORS),
            last_login.split('T').take(1).collect(),
            time(user.create_time),
            user.id.clone(),
        ];
        to.add(&csv_line(&cells))?;
    }
    to.finish().map(drop)
}

fn status(user: &Account, schema: &Schema) -> String {
    let all = |number| values(&user.attributes, &schema.name(number).name);
    let text = |number| all(number).first().map_or("", String::as_str);
    match AccountBar::evaluate(text, SystemClock.now()) {
        None if text(EXPIRES).is_empty() => "active".to_owned(),
        None => format!("active (until {})", text(EXPIRES)),
        Some(AccountBar::Expired) => "expired".to_owned(),
        Some(AccountBar::NotYetValid) => "not started".to_owned(),
        Some(AccountBar::Disabled) => {
            let holds = Hold::list(is_set(all(DISABLED)), all(HOLDS).iter().map(String::as_str));
            let holds: Vec<_> = holds.iter().map(Hold::to_string).collect();
            format!("disabled ({})", holds.join(", "))
        }
    }
}
