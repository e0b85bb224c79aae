//! gRPC service `quorid.v1.Deleted`: deleted accounts and groups, and reserved usernames.

use quorid_api::proto::{
    FreeNameRequest, ListDeletedRequest, ListDeletedResponse, ListReservedNamesRequest,
    ListReservedNamesResponse, PurgeGroupRequest, PurgeRequest, RestoreGroupRequest,
    RestoreRequest, RestoreResponse,
};

use crate::{
    call::{Call, CallResult},
    convert::{self, pages},
};

impl Call<'_> {
    pub(crate) async fn list_deleted(
        self,
        request: ListDeletedRequest,
    ) -> CallResult<ListDeletedResponse> {
        let size = convert::page_size(request.page_size)?;
        let after = pages::DELETED.start(&request.page_token)?;
        let consistency = convert::consistency(request.read)?;
        let history = self.service.history();
        let page = history
            .deleted(self.caller, after, size, consistency)
            .await?;
        Ok(page.map(|page| ListDeletedResponse {
            objects: page.items.iter().map(convert::deleted_object).collect(),
            next_page_token: pages::DELETED.token(page.next),
        }))
    }

    pub(crate) async fn restore(self, request: RestoreRequest) -> CallResult<RestoreResponse> {
        let target = convert::object_name(&request.name)?;
        let id = convert::request_id(&request.request_id)?;
        let restored = self
            .service
            .history()
            .restore(self.caller, target, id)
            .await?;
        Ok(restored.map(|shown| convert::restored(&shown)))
    }

    pub(crate) async fn restore_group(
        self,
        request: RestoreGroupRequest,
    ) -> CallResult<RestoreResponse> {
        let RestoreGroupRequest { name, request_id } = request;
        convert::group_name(&name)?;
        self.restore(RestoreRequest { name, request_id }).await
    }

    pub(crate) async fn purge(self, request: PurgeRequest) -> CallResult<()> {
        let target = convert::object_name(&request.name)?;
        let id = convert::request_id(&request.request_id)?;
        Ok(self
            .service
            .history()
            .purge(self.caller, target, id)
            .await?
            .map(drop))
    }

    pub(crate) async fn purge_group(self, request: PurgeGroupRequest) -> CallResult<()> {
        let PurgeGroupRequest { name, request_id } = request;
        convert::group_name(&name)?;
        self.purge(PurgeRequest { name, request_id }).await
    }

    pub(crate) async fn list_reserved_names(
        self,
        request: ListReservedNamesRequest,
    ) -> CallResult<ListReservedNamesResponse> {
        let size = convert::page_size(request.page_size)?;
        let after = pages::RESERVED_NAMES.start(&request.page_token)?;
        let consistency = convert::consistency(request.read)?;
        let history = self.service.history();
        let page = history.reserved_names(self.caller, after, size, consistency);
        Ok(page.await?.map(|page| ListReservedNamesResponse {
            names: page.items.iter().map(convert::reserved_name).collect(),
            next_page_token: pages::RESERVED_NAMES.token(page.next),
        }))
    }

    pub(crate) async fn free_name(self, request: FreeNameRequest) -> CallResult<()> {
        let name = convert::username(&request.login_name)?;
        let id = convert::request_id(&request.request_id)?;
        Ok(self
            .service
            .history()
            .free_name(self.caller, name, id)
            .await?)
    }
}
