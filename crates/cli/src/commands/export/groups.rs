//! Reads a group with its members, as exports write it.

use std::pin::pin;

use futures_util::StreamExt as _;
use quorid_api::{Error, Group, GroupName, Read, Reason};
use quorid_formats::groups::ParsedGroup;

use crate::shared::{
    context::Context,
    errors::{CommandFailure, CommandResult},
    record,
    terminal::escape,
};

/// Reads a group's permanent members. Expiring ones are left out, because an import would make them
/// permanent. `None` if the group has been deleted in the meantime.
pub(crate) async fn with_members(
    group: Group,
    read: Read,
    context: &Context,
) -> CommandResult<Option<ParsedGroup>> {
    let mut exported = ParsedGroup {
        group_name: group.group_name,
        attributes: record::by_name(group.attributes),
        id: group.id.clone(),
        ..ParsedGroup::default()
    };
    let Ok(id) = group.id.parse() else {
        let id = group.id;
        let why = format!("a server returned the group ID `{id}`, which is not a UUID");
        return Err(CommandFailure::fault(why));
    };
    let mut members = pin!(context.client.members(GroupName::Id(id), read));
    let mut expiring = 0;
    while let Some(member) = members.next().await {
        match member {
            Ok(member) if member.end_time.is_some() => expiring += 1,
            Ok(member) if member.group_name.is_empty() => exported.members.push(member.login_name),
            Ok(member) => exported.member_groups.push(member.group_name),
            Err(Error::Rejected(why)) if why.reason == Reason::GroupNotFound => return Ok(None),
            Err(error) => return Err(error.into()),
        }
    }
    if expiring > 0 {
        let name = escape(&exported.group_name);
        context.out.warn(&format!(
            "{name}: {expiring} expiring memberships are left out; only a backup keeps them"
        ));
    }
    Ok(Some(exported))
}
