//! gRPC service `quorid.v1.Providers`: identity providers, and users' links to them.

use quorid_api::{
    AccountName, DeleteAccount, proto,
    proto::{
        CreateProviderRequest, DeleteProviderRequest, GetProviderRequest, ListProviderLinksRequest,
        ListProviderLinksResponse, ListProvidersRequest, ListProvidersResponse,
        RemoveProviderLinkRequest, SaveProviderRequest, TestProviderRequest, TestProviderResponse,
        UpdateProviderRequest,
    },
};
use quorid_directory::{ObjectId, providers::Permission};
use quorid_service::{
    AtRevision, ReadConsistency,
    providers::{Error, SaveOptions, ShownLink},
};
use zeroize::Zeroizing;

use super::{expand, message, settings};
use crate::{
    ErrorKind,
    call::{Call, CallResult},
    convert, patch,
    status::RequestError,
};

impl Call<'_> {
    pub(crate) async fn list_providers(
        self,
        request: ListProvidersRequest,
    ) -> CallResult<ListProvidersResponse> {
        let name = Some(request.name.as_str()).filter(|name| !name.is_empty());
        let listed = self.service.providers().list(self.caller, name).await?;
        Ok(listed.map(|all| ListProvidersResponse {
            providers: all.into_iter().map(message).collect(),
        }))
    }

    pub(crate) async fn save_provider(
        self,
        request: SaveProviderRequest,
    ) -> CallResult<proto::Provider> {
        let secret = Zeroizing::new(request.client_secret);
        let settings = settings(&proto::Provider {
            settings: request.settings,
            ..proto::Provider::default()
        })?;
        Ok(self
            .service
            .providers()
            .save(self.caller, settings, None, &secret, SaveOptions::default())
            .await?
            .map(message))
    }

    pub(crate) async fn get_provider(
        self,
        request: GetProviderRequest,
    ) -> CallResult<proto::Provider> {
        self.provider(&request.name).await
    }

    pub(crate) async fn create_provider(
        self,
        request: CreateProviderRequest,
    ) -> CallResult<proto::Provider> {
        let call = self.first_attempt(&request.request_id, &request).await?;
        let secret = Zeroizing::new(request.client_secret);
        let mut provider = request.provider.unwrap_or_default();
        let given = provider.settings.clone().unwrap_or_default();
        let Some(call) = call else {
            return self.provider(&given.name.to_ascii_lowercase()).await;
        };
        expand(&mut provider, &given, &proto::ProviderSettings::default())?;
        let options = SaveOptions {
            creates: true,
            ..SaveOptions::default()
        };
        call.store_provider(provider, &secret, options).await
    }

    pub(crate) async fn update_provider(
        self,
        request: UpdateProviderRequest,
    ) -> CallResult<proto::Provider> {
        let given = request
            .provider
            .as_ref()
            .and_then(|provider| provider.settings.as_ref());
        let key = given.map_or("", |given| &given.name);
        let Some(call) = self.first_attempt(&request.request_id, &request).await? else {
            return self.provider(key).await;
        };
        let options = SaveOptions {
            expected_version: convert::expected_version(&request.etag)?,
            ..SaveOptions::default()
        };
        let stored = self.provider(key).await?.value;
        let old = stored.settings.clone().unwrap_or_default();
        let stored = UpdateProviderRequest {
            provider: Some(stored),
            ..UpdateProviderRequest::default()
        };
        let mask = request.update_mask.as_ref();
        let merged = patch::merge(&stored, &request, mask)?;
        let mut provider = merged.provider.unwrap_or_default();
        // The request may have the ID in place of the name.
        provider
            .settings
            .get_or_insert_default()
            .name
            .clone_from(&old.name);
        // Values outside the mask do not count as given.
        let masked = patch::merge(&UpdateProviderRequest::default(), &request, mask)?;
        let given = masked.provider.and_then(|provider| provider.settings);
        expand(&mut provider, &given.unwrap_or_default(), &old)?;
        call.store_provider(provider, &Zeroizing::new(request.client_secret), options)
            .await
    }

    pub(crate) async fn delete_provider(self, request: DeleteProviderRequest) -> CallResult<()> {
        let Some(call) = self.first_attempt(&request.request_id, &request).await? else {
            return self.at_current_revision(());
        };
        let provider = self.provider(&request.name).await?.value;
        let deletion = DeleteAccount {
            etag: Some(request.etag).filter(|etag| !etag.is_empty()),
            request_id: call.last_command().map(|id| id.uuid()),
            ..DeleteAccount::of(AccountName::meant_by(&provider.id))
        };
        self.client().delete_account(deletion).await?;
        call.use_up_key().await;
        self.at_current_revision(())
    }

    /// Reads the provider with this ID or name, for an admin.
    async fn provider(self, key: &str) -> CallResult<proto::Provider> {
        let id = key.parse::<ObjectId>().ok();
        let name = id.is_none().then_some(key);
        let AtRevision { value, revision } =
            self.service.providers().list(self.caller, name).await?;
        let found = value
            .into_iter()
            .find(|status| id.is_none_or(|id| status.id == id));
        let value = message(found.ok_or_else(|| {
            let why = format!("there is no identity provider `{}`", key.escape_debug());
            crate::Error::new(ErrorKind::NoProvider, why)
        })?);
        Ok(AtRevision { value, revision })
    }

    /// Stores all settings of a provider, including its permissions and quirks.
    async fn store_provider(
        self,
        new: proto::Provider,
        secret: &str,
        options: SaveOptions,
    ) -> CallResult<proto::Provider> {
        let settings = settings(&new)?;
        let permissions: Vec<_> = [
            (Permission::LocalLogins, new.allow_local_logins),
            (Permission::Guests, new.allow_guests),
            (Permission::Names, new.confirm_names),
        ]
        .into_iter()
        .filter_map(|(permission, is_set)| is_set.then_some(permission))
        .collect();
        let options = SaveOptions {
            request: self.last_command(),
            ..options
        };
        let saved = self.service.providers().save(
            self.caller,
            settings,
            Some(&permissions),
            secret,
            options,
        );
        let mut saved = saved.await?.map(message);
        self.use_up_key().await;
        self.clear_provisional(&mut saved.value.etag, None);
        Ok(saved)
    }

    pub(crate) async fn test_provider(
        self,
        request: TestProviderRequest,
    ) -> CallResult<TestProviderResponse> {
        let provider = self.provider(&request.name).await?.value;
        let name = provider.settings.unwrap_or_default().name;
        let error = match self.service.providers().test(self.caller, &name).await {
            Ok(()) => String::new(),
            // A failure of the provider is the result of the test, not an error of the call.
            Err(error @ (Error::Protocol(_) | Error::Unreachable(_))) => error.to_string(),
            Err(error) => return Err(error.into()),
        };
        Ok(AtRevision {
            value: TestProviderResponse { error },
            revision: self.service.revision(),
        })
    }

    pub(crate) async fn list_provider_links(
        self,
        request: ListProviderLinksRequest,
    ) -> CallResult<ListProviderLinksResponse> {
        let account = convert::account_name(&request.account)?;
        let consistency = convert::consistency(request.read)?;
        Ok(self
            .service
            .providers()
            .links(self.caller, &account, consistency)
            .await?
            .map(links))
    }

    pub(crate) async fn remove_provider_link(
        self,
        request: RemoveProviderLinkRequest,
    ) -> CallResult<ListProviderLinksResponse> {
        let account = convert::account_name(&request.account)?;
        let providers = self.service.providers();
        let key = &request.provider_id;
        let provider = if let Ok(id) = key.parse() {
            id
        } else {
            let links = providers.links(self.caller, &account, ReadConsistency::Linearizable);
            let links = links.await?.value;
            // A link to a deleted provider has an empty name.
            let has_name =
                |link: &&ShownLink| !key.is_empty() && link.provider_name.eq_ignore_ascii_case(key);
            let why = "the provider is neither a UUID nor the name of a linked provider";
            let link = links.iter().find(has_name);
            link.ok_or_else(|| RequestError::Message(why.to_owned()))?
                .provider
        };
        providers.unlink(self.caller, &account, provider).await?;
        // This server has applied the removal by now, so even a stale read reflects it.
        let mut remaining = providers
            .links(self.caller, &account, ReadConsistency::Stale)
            .await?;
        // After a dry run, the link still exists.
        remaining.value.retain(|link| link.provider != provider);
        Ok(remaining.map(links))
    }
}

fn links(links: Vec<ShownLink>) -> ListProviderLinksResponse {
    let link = |link: ShownLink| proto::ProviderLink {
        provider_id: link.provider.to_string(),
        provider: link.provider_name,
        label: link.label,
        usable: link.is_usable,
    };
    ListProviderLinksResponse {
        links: links.into_iter().map(link).collect(),
    }
}
