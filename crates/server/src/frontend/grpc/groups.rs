//! gRPC service `quorid.v1.Groups`.

use quorid_api::proto::{
    self, ChangeMembersRequest, CreateGroupRequest, DeleteGroupRequest, GetGroupRequest,
    ListGroupsRequest, ListGroupsResponse, ListMembersRequest, ListMembersResponse,
    UpdateGroupRequest, groups_server::Groups,
};

use super::{
    call::{UnaryGrpcResult, grpc_service},
    convert::{self, pages}, schema_with,
};
use crate::{frontend::SharedFrontendServices, service::{ObjectChangeRequest, ObjectDeletionRequest, ReadConsistency, RequestingClient}};

grpc_service!(Groups {
    get_group(GetGroupRequest) -> proto::Group;
    list_groups(ListGroupsRequest) -> ListGroupsResponse;
    create_group(CreateGroupRequest) -> proto::Group;
    update_group(UpdateGroupRequest) -> proto::Group;
    delete_group(DeleteGroupRequest) -> ();
    change_members(ChangeMembersRequest) -> proto::Group;
    list_members(ListMembersRequest) -> ListMembersResponse;
});

async fn list_groups(
    request: ListGroupsRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<ListGroupsResponse> {
    let size = convert::page_size(request.page_size)?;
    let after = pages::GROUPS.start(&request.page_token)?;
    let consistency = convert::consistency(request.read)?;
    let service = &frontend.service;
    let page = service.groups(caller, after, size, consistency).await?;
    Ok(page.map(|page| ListGroupsResponse { groups: page.items.iter().map(convert::group).collect(), next_page_token: pages::GROUPS.token(page.next), }))
}

async fn list_members(
    request: ListMembersRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<ListMembersResponse> {
    let group = convert::group_name(&request.name)?;
    let size = convert::page_size(request.page_size)?;
    let after = pages::MEMBERS.start(&request.page_token)?;
    let consistency = convert::consistency(request.read)?;
    let service = &frontend.service;
    let page = service.members(caller, &group, after, size, consistency);
    Ok(page.await?.map(|page| ListMembersResponse { members: page.items.iter().map(convert::member).collect(), next_page_token: pages::MEMBERS.token(page.next), }))
}

pub(super) async fn get_group(
    request: GetGroupRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<proto::Group> {
    let group = convert::group_name(&request.name)?;
    let consistency = convert::consistency(request.read)?;
    let service = &frontend.service;
    let found = service
        .get(caller, &group, request.with_groups, consistency)
        .await?;
    Ok(found.map(|found| proto::Group {
        groups: found.groups,
        ..convert::group(&found.shown)
    }))
}

pub(super) async fn create_group(
    request: CreateGroupRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<proto::Group> {
    let given = request.group.iter().flat_map(|it| &it.attributes);
    let names = given.map(|it| it.name.as_str());
    let newest = ReadConsistency::Linearizable;
    let schema = schema_with(&frontend.service, caller, names, newest).await?;
    let new = convert::new_group(&schema, request)?;
    let members_changed = !new.members.is_empty();
    let created = frontend.service.create(caller, new).await?;
    Ok(created.map(|shown| proto::Group {
        members_changed,
        ..convert::group(&shown)
    }))
}

pub(super) async fn update_group(
    request: UpdateGroupRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<proto::Group> {
    let names = request.edits.iter().map(|it| it.attribute.as_str());
    let newest = ReadConsistency::Linearizable;
    let schema = schema_with(&frontend.service, caller, names, newest).await?;
    let change = convert::group_change(&schema, &request)?;
    let members_changed = change.members.is_some();
    let changed = frontend.service.modify(caller, change).await?;
    Ok(changed.map(|shown| proto::Group {
        members_changed,
        ..convert::group(&shown)
    }))
}

pub(super) async fn delete_group(
    request: DeleteGroupRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<()> {
    let removal = ObjectDeletionRequest {
        target: convert::group_name(&request.name)?,
        expected_version: convert::expected_version(&request.etag)?,
        current_password: None,
        request: convert::request_id(&request.request_id)?,
    };
    let deleted = frontend.service.delete(caller, removal).await?;
    Ok(deleted.map(drop))
}

pub(super) async fn change_members(
    request: ChangeMembersRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<proto::Group> {
    let change = ObjectChangeRequest {
        expected_version: convert::expected_version(&request.etag)?,
        members: Some(convert::members(&request.add, &request.remove)?),
        request: convert::request_id(&request.request_id)?,
        ..ObjectChangeRequest::new(convert::group_name(&request.name)?, Vec::new())
    };
    let changed = frontend.service.modify(caller, change).await?;
    Ok(changed.map(|shown| convert::group(&shown)))
}
