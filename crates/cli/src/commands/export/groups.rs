//! Reads a group with its members, as exports write it.

use std::pin::pin;

use futures_util::StreamExt as _;
use quorid_api::{Error, Group, GroupName, Read, Reason};
use quorid_formats::groups::ParsedGroup;

use crate::shared::{context::Context, errors::CommandFailure, record, terminal::escape};

/// Reads the permanent members of a group: an import would make the others permanent too. None if
/// the group was deleted meanwhile.
pub(crate) async fn with_members(
    group: Group,
    read: Read,
    context: &Context,
) -> Result<Option<ParsedGroup>, CommandFailure> {
    let mut line = ParsedGroup {
        group_name: group.group_name,
        attributes: record::by_name(group.attributes),
        id: group.id.clone(),
        ..ParsedGroup::default()
    };
    let Ok(id) = group.id.parse() else {
        let why = format!(
            "a server returned the group ID `{}`, which is not a UUID",
            group.id
        );
        return Err(CommandFailure::fault(why));
    };
    let (mut members, mut timed) = (pin!(context.client.members(GroupName::Id(id), read)), 0);
    while let Some(member) = members.next().await {
        match member {
            Ok(member) if member.end_time.is_some() => timed += 1,
            Ok(member) if member.group_name.is_empty() => line.members.push(member.login_name),
            Ok(member) => line.member_groups.push(member.group_name),
            Err(Error::Rejected(why)) if why.reason == Reason::GroupNotFound => return Ok(None),
            Err(error) => return Err(error.into()),
        }
    }
    if timed > 0 {
        let name = escape(&line.group_name);
        context.out.warn(&format!(
            "{name}: {timed} expiring memberships are left out; only a backup keeps them"
        ));
    }
    Ok(Some(line))
}
