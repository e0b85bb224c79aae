//! gRPC service `quorid.v1.Sso`: configuration of single sign-on.

use quorid_api::proto::{
    ChangeSsoRequest, ClaimsPreview, GetSsoRequest, PreviewClaimsRequest, SsoConfiguration,
};
use quorid_oidc::OidcIssuerUrl;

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
        mut request: ChangeSsoRequest,
    ) -> CallResult<SsoConfiguration> {
        // A plain HTTP issuer must equal the setting `url`, where only a test server can have one.
        let test_issuer = OidcIssuerUrl::parse_loopback(&request.issuer)
            .filter(|issuer| self.frontend.shared.url.as_deref() == Some(issuer.as_str()));
        if test_issuer.is_some() {
            request.issuer.clear();
        }
        let mut change = convert::sso_change(request)?;
        change.issuer = change.issuer.or(test_issuer);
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
