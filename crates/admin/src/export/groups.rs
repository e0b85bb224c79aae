//! Exports groups with their members.

use std::pin::pin;

use futures_util::StreamExt as _;
use quorid_api::{Client, Error as ApiError, Group, GroupName, Read, Reason};
use quorid_directory::Schema;
use quorid_formats::{
    AccountFileFormat, csv_line,
    groups::{GroupField, ParsedGroup},
};

use super::{Sink, json_line, record};
use crate::{Error, ErrorKind, Result, model::schema};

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
    let mut groups = pin!(client.groups(read));
    let mut count = 0;
    while let Some(group) = groups.next().await {
        let Some(line) = with_members(group?, read, client, sink).await? else {
            continue;
        };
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

/// Reads a group's permanent members. Expiring ones are left out, because an import would make them
/// permanent. `None` if the group has been deleted in the meantime.
pub(super) async fn with_members(
    group: Group,
    read: Read,
    client: &Client,
    sink: &mut impl Sink,
) -> Result<Option<ParsedGroup>> {
    let mut exported = ParsedGroup {
        group_name: group.group_name,
        attributes: record::by_name(group.attributes),
        id: group.id.clone(),
        ..ParsedGroup::default()
    };
    let Ok(id) = group.id.parse() else {
        let id = group.id;
        let why = format!("a server returned the group ID `{id}`, which is not a UUID");
        return Err(Error::new(ErrorKind::Fault, why));
    };
    let mut members = pin!(client.members(GroupName::Id(id), read));
    let mut expiring = 0;
    while let Some(member) = members.next().await {
        match member {
            Ok(member) if member.end_time.is_some() => expiring += 1,
            Ok(member) if member.group_name.is_empty() => exported.members.push(member.login_name),
            Ok(member) => exported.member_groups.push(member.group_name),
            Err(ApiError::Rejected(why)) if why.reason == Reason::GroupNotFound => return Ok(None),
            Err(error) => return Err(error.into()),
        }
    }
    if expiring > 0 {
        let name = &exported.group_name;
        sink.warn(&format!(
            "{name}: {expiring} expiring memberships are left out; only a backup keeps them"
        ));
    }
    Ok(Some(exported))
}
