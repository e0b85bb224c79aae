//! gRPC service `quorid.v1.Sso`: branding and signing keys.

use quorid_api::{
    Reason,
    proto::{
        Appearance, ChangeSsoRequest, CreateSamlKeysRequest, DeleteSamlKeyRequest,
        GetAppearanceRequest, GetSsoRequest, RenewKeysRequest, SsoConfiguration,
        UpdateAppearanceRequest,
    },
};
use quorid_service::{SsoConfigurationOverview, SsoUpdate};

use super::{appearance, saml_keys};
use crate::{
    Error, ErrorKind,
    call::{Call, CallResult},
    convert, patch,
    status::CallError,
};

impl Call<'_> {
    pub(crate) async fn get_appearance(self, _: GetAppearanceRequest) -> CallResult<Appearance> {
        let stored = self.service.sso().overview(self.caller).await?;
        Ok(stored.map(|sso| self.appearance(sso)))
    }

    pub(crate) async fn update_appearance(
        self,
        request: UpdateAppearanceRequest,
    ) -> CallResult<Appearance> {
        let stored = self.get_appearance(GetAppearanceRequest {}).await?.value;
        let given = request.appearance.unwrap_or_default();
        let new = patch::merge(&stored, &given, request.update_mask.as_ref())?;
        let change = appearance::to_request(new, |_| true);
        let update = SsoUpdate {
            expected_version: convert::expected_version(&request.etag)?,
            ..convert::sso_change(change)?
        };
        let sso = self.service.sso();
        let changed = sso.configure(self.caller, update, &self.frontend.threads);
        Ok(changed.await?.map(|sso| self.appearance(sso)))
    }

    fn appearance(self, sso: SsoConfigurationOverview) -> Appearance {
        let etag = sso
            .configuration
            .as_ref()
            .map(|stored| stored.version.etag());
        Appearance {
            etag: etag.unwrap_or_default(),
            ..appearance::extract(&convert::sso_configuration(sso, self.frontend))
        }
    }

    pub(crate) async fn renew_keys(
        self,
        request: RenewKeysRequest,
    ) -> CallResult<SsoConfiguration> {
        let update = SsoUpdate {
            renews_keys: true,
            renewal_request: convert::request_id(&request.request_id)?,
            ..SsoUpdate::default()
        };
        let renewed = self
            .service
            .sso()
            .configure(self.caller, update, &self.frontend.threads);
        Ok(renewed
            .await?
            .map(|sso| convert::sso_configuration(sso, self.frontend)))
    }

    pub(crate) async fn create_saml_keys(
        self,
        request: CreateSamlKeysRequest,
    ) -> CallResult<SsoConfiguration> {
        let count_max = quorid_directory::SsoConfiguration::SAML_KEYS_MAX;
        if !(1..=count_max).contains(&(request.count as usize)) {
            let why = format!("`count` must be from 1 to {count_max}");
            return Err(CallError::invalid_setting("count", why));
        }
        let change = ChangeSsoRequest {
            saml_keys_min: request.count,
            ..ChangeSsoRequest::default()
        };
        self.change_sso(change).await
    }

    pub(crate) async fn delete_saml_key(self, request: DeleteSamlKeyRequest) -> CallResult<()> {
        let Some(call) = self.first_attempt(&request.request_id, &request).await? else {
            return self.at_current_revision(());
        };
        let keys = self.get_sso(GetSsoRequest {}).await?.value.saml_keys;
        if !keys.iter().any(|key| key.id == request.id) {
            let why = "no SAML key has this ID";
            return Err(Error::new(ErrorKind::NotFound(Reason::KeyNotFound), why).into());
        }
        Box::pin(saml_keys::check_removal(&request.id, &self.client())).await?;
        let change = ChangeSsoRequest {
            remove_saml_key: request.id,
            ..ChangeSsoRequest::default()
        };
        let changed = self.change_sso(change).await?;
        call.use_up_key().await;
        Ok(changed.map(drop))
    }
}
