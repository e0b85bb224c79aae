//! The methods of `quorid.v1.Directory` for groups.

use quorid_api::proto::{
    CreateDirectoryGroupRequest, DeleteDirectoryGroupRequest, DirectoryGroup,
    GetDirectoryGroupRequest, ListDirectoryGroupsRequest, ListDirectoryGroupsResponse,
    UpdateDirectoryGroupRequest,
};
use quorid_directory::{GROUP_NAME, ObjectKind};
use quorid_service::VisibleObject;

use crate::{
    call::{Call, CallResult},
    convert::{self, pages, timestamp},
    model::{
        patch::{Mask, Patch},
        resource,
    },
};

const KIND: ObjectKind = ObjectKind::Group;
const MASK_FIELDS: [&str; 4] = ["name", "attributes", "assign_posix_number", "groups"];

impl Call<'_> {
    pub(crate) async fn list_directory_groups(
        self,
        request: ListDirectoryGroupsRequest,
    ) -> CallResult<ListDirectoryGroupsResponse> {
        let size = convert::page_size(request.page_size)?;
        let after = pages::GROUPS.start(&request.page_token)?;
        let consistency = convert::consistency(request.read)?;
        let groups = self.service.groups();
        let page = groups.list(self.caller, after, size, consistency).await?;
        Ok(page.map(|page| ListDirectoryGroupsResponse {
            groups: page.items.iter().map(message).collect(),
            next_page_token: pages::GROUPS.token(page.next),
        }))
    }

    pub(crate) async fn get_directory_group(
        self,
        request: GetDirectoryGroupRequest,
    ) -> CallResult<DirectoryGroup> {
        let found = self.get_resource(KIND, &request.name, request.read).await?;
        Ok(found.map(|found| DirectoryGroup {
            groups: found.groups,
            ..message(&found.shown)
        }))
    }

    pub(crate) async fn create_directory_group(
        self,
        request: CreateDirectoryGroupRequest,
    ) -> CallResult<DirectoryGroup> {
        let patch = patch(request.group.unwrap_or_default(), &Mask::default());
        let members = self.new_members(request.new_members).await?;
        let created = self.create_resource(KIND, patch, members, &request.request_id);
        let mut group = created.await?.map(|shown| message(&shown));
        self.clear_provisional(&mut group.value.etag, Some(&mut group.value.id));
        Ok(group)
    }

    pub(crate) async fn update_directory_group(
        self,
        request: UpdateDirectoryGroupRequest,
    ) -> CallResult<DirectoryGroup> {
        let mask = Mask::parse(request.update_mask, &MASK_FIELDS)?;
        let patch = patch(request.group.unwrap_or_default(), &mask);
        let updated = self.update_resource(KIND, &request.name, patch, &request.request_id);
        let mut group = updated.await?.map(|shown| message(&shown));
        self.clear_provisional(&mut group.value.etag, None);
        Ok(group)
    }

    pub(crate) async fn delete_directory_group(
        self,
        request: DeleteDirectoryGroupRequest,
    ) -> CallResult<()> {
        self.delete_resource(KIND, &request.name, &request.etag, &request.request_id)
            .await
    }
}

fn patch(group: DirectoryGroup, mask: &Mask) -> Patch {
    Patch {
        names: vec![(GROUP_NAME, mask.select("name", group.name))],
        attributes: mask.select("attributes", group.attributes).flatten(),
        assign_posix_number: mask.select("assign_posix_number", group.assign_posix_number),
        groups: mask.select("groups", group.groups),
        etag: group.etag,
        ..Patch::default()
    }
}

pub(super) fn message(shown: &VisibleObject) -> DirectoryGroup {
    let group = &shown.object;
    DirectoryGroup {
        id: group.id.to_string(),
        name: group.group_name().to_owned(),
        attributes: Some(resource::attributes(shown)),
        create_time: Some(timestamp(group.created.time)),
        update_time: Some(timestamp(group.changed.time)),
        etag: group.version.etag(),
        ..DirectoryGroup::default()
    }
}
