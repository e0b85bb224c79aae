//! Conversion of groups and their members between gRPC messages and types of the directory.

use quorid_api::proto;
use quorid_directory::{
    GroupMemberEdits, GroupName, InvalidObjectId, ObjectKind, ObjectSelector, Origin, Schema,
    SourceMembers, TimedMembers, parse_reason,
};
use quorid_service::{ChangeRequest, CreateRequest, GroupMember, VisibleObject};

use super::{
    RequestError, account_name, address, edit, escaped, expected_version, initial_edits,
    object_kind, other_attributes, posix_number_edit, referenced, request_id, set, timestamp,
};

/// Converts a gRPC request to create a group.
pub(crate) fn new_group(
    schema: &Schema,
    request: proto::CreateGroupRequest,
) -> Result<CreateRequest, RequestError> {
    let requested = request.group.unwrap_or_default();
    let name = vec![set(schema, "group_name", &requested.group_name)?];
    let edits = [
        name,
        initial_edits(schema, &requested.attributes)?,
        posix_number_edit(request.assign_posix_number),
    ];
    Ok(CreateRequest {
        members: object_names(&request.members)?,
        request: request_id(&request.request_id)?,
        ..CreateRequest::new(ObjectKind::Group, edits.concat())
    })
}

/// Converts a request to change attributes and members of a group. Fails if it changes nothing.
pub(crate) fn group_change(
    schema: &Schema,
    request: &proto::UpdateGroupRequest,
) -> Result<ChangeRequest, RequestError> {
    let (add, remove) = (&request.add_members, &request.remove_members);
    let has_members = !add.is_empty() || !remove.is_empty();
    if request.edits.is_empty() && !has_members {
        return Err(RequestError::FieldMask(
            "nothing to change: specify at least one edit".to_owned(),
        ));
    }
    let edits = request
        .edits
        .iter()
        .map(|requested| edit(schema, requested));
    let edits = edits.collect::<Result<_, _>>()?;
    Ok(ChangeRequest {
        expected_version: expected_version(&request.etag)?,
        members: has_members.then(|| members(add, remove)).transpose()?,
        request: request_id(&request.request_id)?,
        ..ChangeRequest::new(group_name(&request.name)?, edits)
    })
}

/// Converts a gRPC request to add and remove group members. Fails if the request has no members, or
/// the same object in both lists.
pub(crate) fn members(add: &[String], remove: &[String]) -> Result<GroupMemberEdits, RequestError> {
    if add.is_empty() && remove.is_empty() {
        return Err(RequestError::FieldMask(
            "nothing to change: specify at least one member to add or remove".to_owned(),
        ));
    }
    let (add, remove) = (object_names(add)?, object_names(remove)?);
    match add.iter().find(|member| remove.contains(member)) {
        Some(both) => Err(RequestError::FieldMask(format!(
            "{both} cannot be both added and removed; list it only once"
        ))),
        None => Ok(GroupMemberEdits { add, remove }),
    }
}

/// Parses a request to add and remove members on behalf of a source, such as an HR sync. A
/// membership records its origins: `manual`, a rule, an identity provider or a named source.
pub(crate) fn source_members(
    request: &proto::ChangeMembersRequest,
) -> Result<SourceMembers, RequestError> {
    let source = Origin::parse_source(&request.source).map_err(|why| RequestError::Argument {
        field: "source",
        why,
    })?;
    let reserved = "`manual`, `rule` and `provider:NAME` are reserved; choose another source name";
    Ok(SourceMembers {
        group: group_name(&request.name)?,
        expected_version: expected_version(&request.etag)?,
        source: source.ok_or_else(|| RequestError::Message(reserved.to_owned()))?,
        members: members(&request.add, &request.remove)?,
    })
}

/// Parses a request to add members with an expiry, or to make them permanent.
pub(crate) fn timed_members(
    request: &proto::AddTimedMembersRequest,
) -> Result<TimedMembers, RequestError> {
    // Exactly one of `seconds` and `permanent` must be set.
    if request.permanent != (request.seconds == 0) {
        return Err(RequestError::Message(
            "specify either `seconds` or `permanent`".to_owned(),
        ));
    }
    let reason = reason(&request.reason)?;
    Ok(TimedMembers {
        group: group_name(&request.name)?,
        expected_version: expected_version(&request.etag)?,
        members: members(&request.add, &[])?.add,
        duration_ms: (!request.permanent).then(|| u64::from(request.seconds) * 1_000),
        expires: None,
        reason,
    })
}

/// Parses the reason that a request gives for a membership.
pub(crate) fn reason(text: &str) -> Result<String, RequestError> {
    parse_reason(text).map_err(|why| RequestError::Argument {
        field: "reason",
        why,
    })
}

fn object_names(names: &[String]) -> Result<Vec<ObjectSelector>, RequestError> {
    names.iter().map(|name| object_name(name)).collect()
}

/// Parses the resource name of a group: `groups/{id}` or `groups/name:{group_name}`.
pub(crate) fn group_name(name: &str) -> Result<ObjectSelector, RequestError> {
    let rest = name.strip_prefix("groups/").ok_or_else(|| {
        RequestError::GroupName(format!(
            "`{}` does not name a group; use its ID or name (in gRPC, groups/{{id}} or \
             groups/name:{{group_name}})",
            escaped(name)
        ))
    })?;
    if let Some(group_name) = rest.strip_prefix("name:") {
        return GroupName::parse(group_name)
            .map(ObjectSelector::GroupName)
            .map_err(|why| RequestError::GroupName(format!("`{}`: {why}", escaped(group_name))));
    }
    let id = rest
        .parse()
        .map_err(|error: InvalidObjectId| RequestError::GroupName(error.to_string()))?;
    Ok(ObjectSelector::GroupId(id))
}

/// Parses the resource name of an account or a group.
pub(crate) fn object_name(name: &str) -> Result<ObjectSelector, RequestError> {
    if name.starts_with("groups/") {
        group_name(name)
    } else {
        account_name(name)
    }
}

/// Converts a group to a gRPC message.
pub(crate) fn group(shown: &VisibleObject) -> proto::Group {
    let group = &shown.object;
    proto::Group {
        name: format!("groups/{}", group.id),
        id: group.id.to_string(),
        group_name: group.group_name().to_owned(),
        create_time: Some(timestamp(group.created.time)),
        create_address: address(shown, &group.created),
        create_actor: group.created.author(),
        update_time: Some(timestamp(group.changed.time)),
        update_address: address(shown, &group.changed),
        update_actor: group.changed.author(),
        actors: super::actors(shown),
        etag: group.version.etag(),
        attributes: other_attributes(shown),
        groups: Vec::new(),
        referenced: referenced(shown),
        members_changed: false,
    }
}

/// Converts a member of a group to a gRPC message.
pub(crate) fn member(member: &GroupMember) -> proto::Member {
    let (list, username, group_name) = match member.kind {
        ObjectKind::User | ObjectKind::Service => ("accounts", member.name.clone(), String::new()),
        ObjectKind::Group => ("groups", String::new(), member.name.clone()),
    };
    proto::Member {
        origins: member.origins.iter().map(Origin::to_string).collect(),
        name: format!("{list}/{}", member.id),
        id: member.id.to_string(),
        login_name: username,
        group_name,
        end_time: member.end.map(timestamp),
        kind: object_kind(member.kind).into(),
        display_name: member.name.clone(),
    }
}
