//! gRPC service `quorid.v1.Sso`: configuration of single sign-on.

use quorid_api::proto::{
    ChangeSsoRequest, ClaimsPreview, GetSsoRequest, PreviewClaimsRequest, SsoConfiguration,
};

use super::{
    call::{GrpcCall, GrpcResult},
    convert,
};

impl GrpcCall<'_> {
    pub(super) async fn get_sso(self, _: GetSsoRequest) -> GrpcResult<SsoConfiguration> {
        let found = self.service.sso().overview(self.caller).await?;
        Ok(found.map(|sso| convert::sso_configuration(sso, self.frontend)))
    }

    pub(super) async fn change_sso(
        self,
        request: ChangeSsoRequest,
    ) -> GrpcResult<SsoConfiguration> {
        let change = convert::sso_change(request)?;
        let service = self.service;
        let changed = service
            .sso()
            .configure(self.caller, change, &self.frontend.threads);
        Ok(changed
            .await?
            .map(|sso| convert::sso_configuration(sso, self.frontend)))
    }

    pub(super) async fn preview_claims(
        self,
        request: PreviewClaimsRequest,
    ) -> GrpcResult<ClaimsPreview> {
        let request = convert::preview_request(request)?;
        let preview = self.service.sso().preview(self.caller, request).await?;
        Ok(preview.map(convert::claims_preview))
    }
}
