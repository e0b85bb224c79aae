//! Upstream identity providers.

mod calls;

use quorid_api::{AccountName, Client, DeleteAccount, Provider, ProviderSettings};
use quorid_service::providers::Settings;

use crate::{Error, ErrorKind, Result};

/// Reads the provider with this name, which must exist.
pub async fn find(name: &str, client: &Client) -> Result<Provider> {
    match client.providers(Some(name)).await?.pop() {
        Some(provider) if !name.is_empty() => Ok(provider),
        _ => Err(Error::new(
            ErrorKind::NoProvider,
            format!("there is no identity provider `{name}`"),
        )
        .hint("quorid provider list")),
    }
}

/// Deletes a provider, which is stored as a service account.
pub async fn delete(provider: &Provider, client: &Client) -> Result {
    let deletion = DeleteAccount::of(AccountName::meant_by(&provider.id));
    client.delete_account(deletion).await?;
    Ok(())
}

/// Converts the settings of a provider to their message.
pub(crate) fn provider_settings(settings: Settings) -> ProviderSettings {
    ProviderSettings {
        name: settings.name,
        label: settings.label,
        preset: settings.preset.as_str().to_owned(),
        issuer: settings.issuer,
        client_id: settings.client_id,
        scopes: settings.scopes,
        admits: settings.admits,
        creates: settings.creates,
        links_by: settings.links_by,
        trusted_amr: settings.trusted_amr,
        keys: settings.keys,
    }
}
