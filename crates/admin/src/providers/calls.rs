//! gRPC service `quorid.v1.Providers`: identity providers, and users' links to them.

use quorid_api::{
    proto,
    proto::{
        ListProviderLinksRequest, ListProviderLinksResponse, ListProvidersRequest,
        ListProvidersResponse, RemoveProviderLinkRequest, SaveProviderRequest, TestProviderRequest,
        TestProviderResponse,
    },
};
use quorid_frontend::provider_settings;
use quorid_service::{
    AtRevision, ReadConsistency,
    providers::{Error, Preset, Settings, ShownLink, Status},
};
use zeroize::Zeroizing;

use crate::{
    call::{Call, CallResult},
    convert,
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
            providers: all.into_iter().map(provider).collect(),
        }))
    }

    pub(crate) async fn save_provider(
        self,
        request: SaveProviderRequest,
    ) -> CallResult<proto::Provider> {
        let secret = Zeroizing::new(request.client_secret);
        let given = request.settings.unwrap_or_default();
        let preset =
            Preset::parse(&given.preset).or(given.preset.is_empty().then_some(Preset::Oidc));
        let settings = Settings {
            name: given.name,
            label: given.label,
            preset: preset.ok_or_else(|| {
                RequestError::Message(
                    "`preset` must be google, entra, gitlab, github, adfs, okta, keycloak or oidc"
                        .to_owned(),
                )
            })?,
            issuer: given.issuer,
            client_id: given.client_id,
            scopes: given.scopes,
            admits: given.admits,
            creates: given.creates,
            links_by: given.links_by,
            trusted_amr: given.trusted_amr,
            keys: given.keys,
            quirks: Vec::new(),
        };
        Ok(self
            .service
            .providers()
            .save(self.caller, settings, None, &secret)
            .await?
            .map(provider))
    }

    pub(crate) async fn test_provider(
        self,
        request: TestProviderRequest,
    ) -> CallResult<TestProviderResponse> {
        let error = match self
            .service
            .providers()
            .test(self.caller, &request.name)
            .await
        {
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
        let provider = request
            .provider_id
            .parse()
            .map_err(|_| RequestError::Message("`provider_id` is not a UUID".to_owned()))?;
        providers.unlink(self.caller, &account, provider).await?;
        // This server has applied the removal by now, so even a stale read reflects it.
        Ok(providers
            .links(self.caller, &account, ReadConsistency::Stale)
            .await?
            .map(links))
    }
}

fn provider(status: Status) -> proto::Provider {
    proto::Provider {
        id: status.id.to_string(),
        settings: Some(provider_settings(status.settings)),
        state: status.state.as_str().to_owned(),
        explanation: status.state.explanation().to_owned(),
        secret_fingerprint: status.secret_fingerprint,
        redirect_uri: status.redirect_uri,
        links: status.links as u64,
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
