//! gRPC service `quorid.v1.Sso`: configuration of single sign-on.

use quorid_api::proto::{
    ChangeSsoRequest, ClaimsPreview, GetSsoRequest, PreviewClaimsRequest, SsoConfiguration,
};

use crate::{
    call::{Call, CallResult},
    convert,
};

impl Call<'_> {
    pub(crate) async fn get_sso(self, _: GetSsoRequest) -> CallResult<SsoConfiguration> {
        let found = self.service.sso().overview(self.caller).await?;
        Ok(found.map(|sso| convert::sso_configuration(sso, self.frontend)))
    }

    pub(crate) async fn change_sso(
        self,
        request: ChangeSsoRequest,
    ) -> CallResult<SsoConfiguration> {
        let change = convert::sso_change(request)?;
        let sso = self.service.sso();
        let changed = sso.configure(self.caller, change, &self.frontend.threads);
        Ok(changed
            .await?
            .map(|sso| convert::sso_configuration(sso, self.frontend)))
    }

    pub(crate) async fn preview_claims(
        self,
        request: PreviewClaimsRequest,
    ) -> CallResult<ClaimsPreview> {
        let request = convert::preview_request(request)?;
        let preview = self.service.sso().preview(self.caller, request).await?;
        Ok(preview.map(convert::claims_preview))
    }
}
