//! gRPC service `quorid.v1.Site`: mail and backups as settings of all servers.

use quorid_api::proto::{ChangeSiteRequest, GetSiteRequest, SiteSettings, site_server::Site};

use super::call::{GrpcCall, GrpcResult, grpc_service};

grpc_service!(Site {
    get_site(GetSiteRequest) -> SiteSettings;
    change_site(ChangeSiteRequest) -> SiteSettings;
});

impl GrpcCall<'_> {
    async fn get_site(self, _: GetSiteRequest) -> GrpcResult<SiteSettings> {
        Ok(self.frontend.site(self.caller).await?)
    }

    async fn change_site(self, request: ChangeSiteRequest) -> GrpcResult<SiteSettings> {
        self.frontend.change_site(self.caller, &request).await?;
        Ok(self.frontend.site(self.caller).await?)
    }
}
