//! gRPC service `Sources`: the HR files and LDAP servers that users are synced from.

use quorid_api::proto::{
    ListSourcesRequest, RecordFileSyncRequest, RemoveSourceRequest, SetSourceRequest, SourceList,
    SyncSourceRequest,
};

use crate::call::{Call, CallResult};

impl Call<'_> {
    pub(crate) async fn list_sources(self, request: ListSourcesRequest) -> CallResult<SourceList> {
        let name = &request.unstored_of;
        Ok(self
            .frontend
            .sources_with_unstored(self.caller, name)
            .await?)
    }

    pub(crate) async fn set_source(self, request: SetSourceRequest) -> CallResult<SourceList> {
        Ok(Box::pin(self.frontend.set_source(self.caller, request)).await?)
    }

    pub(crate) async fn remove_source(
        self,
        request: RemoveSourceRequest,
    ) -> CallResult<SourceList> {
        Ok(self
            .frontend
            .remove_source(self.caller, &request.name)
            .await?)
    }

    pub(crate) async fn sync_source(self, request: SyncSourceRequest) -> CallResult<SourceList> {
        Ok(self.frontend.request_sync(self.caller, &request).await?)
    }

    pub(crate) async fn record_file_sync(
        self,
        request: RecordFileSyncRequest,
    ) -> CallResult<SourceList> {
        Ok(self.frontend.record_file_sync(self.caller, request).await?)
    }
}
