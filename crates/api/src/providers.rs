//! Calls about upstream identity providers, and the links of users to them.
//!
//! A *link* connects a user to their identity at one provider, so that they can log in through it.

use crate::{
    AccountName, Client, Error, Read,
    proto::{
        ListProviderLinksRequest, ListProvidersRequest, Provider, ProviderLink, ProviderSettings,
        RemoveProviderLinkRequest, SaveProviderRequest, TestProviderRequest,
    },
};

impl Client {
    /// Lists all providers, or the one with this name. Only for admins.
    pub async fn providers(&self, name: Option<&str>) -> Result<Vec<Provider>, Error> {
        let name = name.unwrap_or_default().to_owned();
        Ok(self
            .read(Read::Stale, ListProvidersRequest { name })
            .await?
            .providers)
    }

    /// Adds a provider, or replaces all its settings. An empty secret keeps the stored one. Only
    /// for admins.
    pub async fn save_provider(
        &self,
        settings: ProviderSettings,
        client_secret: &str,
    ) -> Result<Provider, Error> {
        let request = SaveProviderRequest {
            settings: Some(settings),
            client_secret: client_secret.to_owned(),
        };
        // The server responds only after it has contacted the provider. A retry stores the same
        // settings, so it needs no request id.
        self.long_write(request).await
    }

    /// Lets the leader fetch the documents of a provider. The inner error says why that has failed.
    /// Only for admins.
    pub async fn test_provider(&self, name: &str) -> Result<Result<(), String>, Error> {
        let request = TestProviderRequest {
            name: name.to_owned(),
        };
        let error = self.long_read(request).await?.error;
        Ok(if error.is_empty() { Ok(()) } else { Err(error) })
    }

    /// Lists the links of an account. For the account itself and for clients with a role.
    pub async fn provider_links(
        &self,
        account: &AccountName,
        read: Read,
    ) -> Result<Vec<ProviderLink>, Error> {
        let request = ListProviderLinksRequest {
            account: account.to_string(),
            read: Some(self.read_options(read)),
        };
        Ok(self.read(read, request).await?.links)
    }

    /// Removes the link of an account to the provider with this id, and revokes the account's
    /// sessions. Returns the other links.
    pub async fn remove_provider_link(
        &self,
        account: &AccountName,
        provider_id: &str,
    ) -> Result<Vec<ProviderLink>, Error> {
        let request = RemoveProviderLinkRequest {
            account: account.to_string(),
            provider_id: provider_id.to_owned(),
        };
        Ok(self.long_write(request).await?.links)
    }
}
