//! gRPC service `Sources`: the HR files and LDAP servers that users are synced from.

use quorid_api::proto::{
    ListSourcesRequest, RecordFileSyncRequest, RemoveSourceRequest, SetSourceRequest, SourceList,
    SyncSourceRequest,
};

use super::call::{GrpcCall, GrpcResult};

impl GrpcCall<'_> {
    pub(super) async fn list_sources(self, request: ListSourcesRequest) -> GrpcResult<SourceList> {
        let name = &request.unstored_of;
        Ok(self
            .frontend
            .sources_with_unstored(self.caller, name)
            .await?)
    }

    pub(super) async fn set_source(self, request: SetSourceRequest) -> GrpcResult<SourceList> {
        Ok(Box::pin(self.frontend.set_source(self.caller, request)).await?)
    }

    pub(super) async fn remove_source(
        self,
        request: RemoveSourceRequest,
    ) -> GrpcResult<SourceList> {
        Ok(self
            .frontend
            .remove_source(self.caller, &request.name)
            .await?)
    }

    pub(super) async fn sync_source(self, request: SyncSourceRequest) -> GrpcResult<SourceList> {
        Ok(self.frontend.request_sync(self.caller, &request).await?)
    }

    pub(super) async fn record_file_sync(
        self,
        request: RecordFileSyncRequest,
    ) -> GrpcResult<SourceList> {
        Ok(self.frontend.record_file_sync(self.caller, request).await?)
    }
}
