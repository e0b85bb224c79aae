//! Exports groups with their members.

use std::{collections::HashMap, pin::pin};

use futures_util::TryStreamExt as _;
use quorid_api::{Client, Error as ApiError, Group, GroupName, Read, Reason, proto::MemberRun};
use quorid_directory::Schema;
use quorid_formats::{
    AccountFileFormat, csv_line,
    groups::{GroupField, ParsedGroup},
};
use uuid::Uuid;

use super::{Sink, json_line, record};
use crate::{Error, Result, model::schema};

/// Writes all groups as CSV or JSON Lines, and returns their number.
pub async fn groups<S: Sink>(
    format: AccountFileFormat,
    read: Read,
    client: &Client,
    sink: &mut S,
) -> Result<u64, S::Error> {
    let schema = match format {
        AccountFileFormat::Csv => &schema::read(client, Read::Linearizable).await?,
        // Each exported line names its attributes, so the custom attributes of the schema are not
        // needed.
        AccountFileFormat::Jsonl => Schema::builtin(),
        AccountFileFormat::Ldif => {
            let why = "groups cannot be exported alone as LDIF: an LDIF file contains accounts too";
            return Err(Error::invalid(why).hint("quorid export").into());
        }
    };
    let fields: Vec<_> = GroupField::all(schema).collect();
    if format == AccountFileFormat::Csv {
        let names: Vec<_> = fields.iter().map(|field| field.name()).collect();
        sink.add(&csv_line(&names))?;
    }
    let groups = read_all(read, client).await?;
    let mut names = Names::new(&groups);
    let mut accounts = pin!(client.accounts(read));
    while let Some(account) = accounts.try_next().await? {
        names.insert(&account.id, account.login_name);
    }
    let mut count = 0;
    for group in groups {
        let line = group.into_line(&names, sink);
        sink.add(&match format {
            AccountFileFormat::Csv => {
                let texts: Vec<_> = fields.iter().map(|field| field.text(&line)).collect();
                csv_line(&texts)
            }
            AccountFileFormat::Jsonl | AccountFileFormat::Ldif => json_line(&line)?,
        })?;
        count += 1;
    }
    Ok(count)
}

/// A group with its direct members.
pub(super) struct GroupMembers {
    pub(super) group: Group,
    pub(super) runs: Vec<MemberRun>,
}

/// Reads all groups in the order of their names, except those that are deleted in the meantime.
pub(super) async fn read_all(read: Read, client: &Client) -> Result<Vec<GroupMembers>> {
    let groups: Vec<Group> = client.groups(read).try_collect().await?;
    let mut all = Vec::new();
    let mut pending = vec![groups.as_slice()];
    while let Some(part) = pending.pop() {
        let ids = part.iter().map(|group| GroupName::meant_by(&group.id));
        let members = client.memberships(ids.collect(), read);
        let members: Vec<_> = match members.try_collect().await {
            // The error does not say which group is gone, so each half is read on its own.
            Err(ApiError::Rejected(why)) if why.reason == Reason::GroupNotFound => {
                if part.len() > 1 {
                    pending.extend(part.chunks(part.len().div_ceil(2)).rev());
                }
                continue;
            }
            members => members?,
        };
        for (group, runs) in part.iter().cloned().zip(members) {
            all.push(GroupMembers { group, runs });
        }
    }
    Ok(all)
}

impl GroupMembers {
    /// Converts the group and its permanent members. A member without a name has been deleted in
    /// the meantime, and is left out.
    pub(super) fn into_line(self, names: &Names, sink: &mut impl Sink) -> ParsedGroup {
        self.warn_of_expiring(sink);
        let mut line = ParsedGroup {
            group_name: self.group.group_name,
            attributes: record::by_name(self.group.attributes),
            id: self.group.id,
            ..ParsedGroup::default()
        };
        for run in self.runs.iter().filter(|run| run.end_time.is_none()) {
            let members = run.members().filter_map(|id| names.0.get(&id)).cloned();
            if run.are_groups {
                line.member_groups.extend(members);
            } else {
                line.members.extend(members);
            }
        }
        line
    }

    /// Warns that expiring memberships are left out. An import would make them permanent.
    pub(super) fn warn_of_expiring(&self, sink: &mut impl Sink) {
        let expiring = self.runs.iter().filter(|run| run.end_time.is_some());
        let count = expiring.flat_map(MemberRun::members).count();
        if count > 0 {
            let name = &self.group.group_name;
            sink.warn(&format!(
                "{name}: {count} expiring memberships are left out; only a backup keeps them"
            ));
        }
    }
}

/// Usernames and group names, by ID. Accounts must be read after the memberships, so that only
/// deleted members are missing.
pub(super) struct Names(HashMap<Uuid, String>);

impl Names {
    pub(super) fn new(groups: &[GroupMembers]) -> Self {
        let mut names = Self(HashMap::new());
        for GroupMembers { group, .. } in groups {
            names.insert(&group.id, group.group_name.clone());
        }
        names
    }

    pub(super) fn insert(&mut self, id: &str, name: String) {
        if let Ok(id) = id.parse() {
            self.0.insert(id, name);
        }
    }
}
