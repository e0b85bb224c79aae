//! gRPC service `quorid.v1.Groups`.

use quorid_api::proto::{
    self, AddTimedMembersRequest, ChangeMembersRequest, CreateGroupRequest, DeleteGroupRequest,
    GetGroupRequest, ListGroupsRequest, ListGroupsResponse, ListMembersRequest,
    ListMembersResponse, UpdateGroupRequest,
};
use quorid_service::{ChangeRequest, DeleteRequest};

use crate::{
    call::{Call, CallResult},
    convert::{self, pages},
};

impl Call<'_> {
    pub(crate) async fn list_groups(
        self,
        request: ListGroupsRequest,
    ) -> CallResult<ListGroupsResponse> {
        let size = convert::page_size(request.page_size)?;
        let after = pages::GROUPS.start(&request.page_token)?;
        let consistency = convert::consistency(request.read)?;
        let groups = self.service.groups();
        let page = groups.list(self.caller, after, size, consistency).await?;
        Ok(page.map(|page| ListGroupsResponse {
            groups: page.items.iter().map(convert::group).collect(),
            next_page_token: pages::GROUPS.token(page.next),
        }))
    }

    pub(crate) async fn list_members(
        self,
        request: ListMembersRequest,
    ) -> CallResult<ListMembersResponse> {
        let group = convert::group_name(&request.name)?;
        let size = convert::page_size(request.page_size)?;
        let only = request.only.iter().map(|name| convert::object_name(name));
        let only = only.collect::<Result<Vec<_>, _>>()?;
        let after = pages::MEMBERS.start(&request.page_token)?;
        let consistency = convert::consistency(request.read)?;
        let groups = self.service.groups();
        let page = groups.members(self.caller, &group, &only, after, size, consistency);
        Ok(page.await?.map(|page| ListMembersResponse {
            members: page.items.iter().map(convert::member).collect(),
            next_page_token: pages::MEMBERS.token(page.next),
        }))
    }

    pub(crate) async fn get_group(self, request: GetGroupRequest) -> CallResult<proto::Group> {
        let group = convert::group_name(&request.name)?;
        let consistency = convert::consistency(request.read)?;
        let objects = self.service.objects();
        let found = objects
            .get(self.caller, &group, request.with_groups, consistency)
            .await?;
        Ok(found.map(|found| proto::Group {
            groups: found.groups,
            ..convert::group(&found.shown)
        }))
    }

    pub(crate) async fn create_group(
        self,
        request: CreateGroupRequest,
    ) -> CallResult<proto::Group> {
        let attributes = request.group.iter().flat_map(|group| &group.attributes);
        let names = attributes.map(|attribute| attribute.name.as_str());
        let schema = self.schema_with(names).await?;
        let new = convert::new_group(&schema, request)?;
        let members_changed = !new.members.is_empty();
        let created = self.service.objects().create(self.caller, new).await?;
        Ok(created.map(|shown| proto::Group {
            members_changed,
            ..convert::group(&shown)
        }))
    }

    pub(crate) async fn update_group(
        self,
        request: UpdateGroupRequest,
    ) -> CallResult<proto::Group> {
        let names = request.edits.iter().map(|edit| edit.attribute.as_str());
        let schema = self.schema_with(names).await?;
        let change = convert::group_change(&schema, &request)?;
        let members_changed = change.members.is_some();
        let changed = self.service.objects().modify(self.caller, change).await?;
        Ok(changed.map(|shown| proto::Group {
            members_changed,
            ..convert::group(&shown)
        }))
    }

    pub(crate) async fn delete_group(self, request: DeleteGroupRequest) -> CallResult<()> {
        let removal = DeleteRequest {
            target: convert::group_name(&request.name)?,
            expected_version: convert::expected_version(&request.etag)?,
            current_password: None,
            request: convert::request_id(&request.request_id)?,
        };
        let deleted = self.service.objects().delete(self.caller, removal).await?;
        Ok(deleted.map(drop))
    }

    pub(crate) async fn add_timed_members(
        self,
        request: AddTimedMembersRequest,
    ) -> CallResult<proto::Group> {
        let timed = convert::timed_members(&request)?;
        let id = convert::request_id(&request.request_id)?;
        let changed = self
            .service
            .groups()
            .add_timed_members(self.caller, timed, id)
            .await?;
        Ok(changed.map(|shown| convert::group(&shown)))
    }

    pub(crate) async fn change_members(
        self,
        request: ChangeMembersRequest,
    ) -> CallResult<proto::Group> {
        if !request.source.is_empty() {
            let members = convert::source_members(&request)?;
            let id = convert::request_id(&request.request_id)?;
            let groups = self.service.groups();
            let changed = groups
                .change_source_members(self.caller, members, id)
                .await?;
            return Ok(changed.map(|shown| convert::group(&shown)));
        }
        let change = ChangeRequest {
            expected_version: convert::expected_version(&request.etag)?,
            members: Some(convert::members(&request.add, &request.remove)?),
            request: convert::request_id(&request.request_id)?,
            ..ChangeRequest::new(convert::group_name(&request.name)?, Vec::new())
        };
        let changed = self.service.objects().modify(self.caller, change).await?;
        Ok(changed.map(|shown| convert::group(&shown)))
    }
}
