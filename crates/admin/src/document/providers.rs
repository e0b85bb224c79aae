//! The upstream identity providers of a file. One request stores all settings of a provider.

use quorid_api::{
    Client, Password, Provider, ProviderSettings,
    proto::{CreateProviderRequest, UpdateProviderRequest},
};
use quorid_service::{
    providers::{Preset, check_settings},
    secret_fingerprint,
};
use tonic::Status;

use super::resource;
use crate::{Change, Error, Result, providers, status::CallError};

/// The settings to store for a provider.
pub(super) struct ProviderUpdate {
    provider: Provider,
    secret: Option<Password>,
    is_new: bool,
    /// The keys that differ, and `secret`.
    pub(super) changes: Vec<Change>,
}

impl ProviderUpdate {
    /// Checks an entry, and compares it. `None` if the stored provider equals it.
    pub(super) fn new(
        entry: &Provider,
        secret: Option<&Password>,
        stored: Option<&Provider>,
    ) -> Result<Option<Self>> {
        let old = stored.cloned().unwrap_or_default();
        let old_settings = old.settings.clone().unwrap_or_default();
        let new = complete(entry, &old_settings)?;
        let settings = new.settings.clone().unwrap_or_default();
        // The stored secret is never sent to another issuer.
        let has_secret = !old.secret_fingerprint.is_empty();
        let can_keep_secret = has_secret && old_settings.issuer == settings.issuer;
        if !settings.client_id.is_empty() && secret.is_none() && !can_keep_secret {
            let reason = has_secret
                .then(|| format!(", because the stored secret is for {}", old_settings.issuer));
            let reason = reason.unwrap_or_default();
            return Err(Error::input(format!("it needs a secret_file{reason}")));
        }
        let secret = secret.filter(|secret| {
            !can_keep_secret
                || secret_fingerprint(secret.reveal().as_bytes()) != old.secret_fingerprint
        });
        let mut changes = resource::changes(&old, &new);
        changes.extend(secret.map(|_| Change::without_values("secret")));
        Ok((!changes.is_empty()).then_some(Self {
            provider: new,
            secret: secret.cloned(),
            is_new: stored.is_none(),
            changes,
        }))
    }

    pub(super) async fn send(&self, client: &Client) -> Result {
        let provider = Some(self.provider.clone());
        let client_secret = self.secret.as_ref().map_or("", Password::reveal).to_owned();
        if self.is_new {
            let request = CreateProviderRequest {
                provider,
                client_secret,
                ..CreateProviderRequest::default()
            };
            client.call(request).await?;
        } else {
            let request = UpdateProviderRequest {
                provider,
                client_secret,
                update_mask: Some(resource::full_mask::<Provider>()),
                ..UpdateProviderRequest::default()
            };
            client.call(request).await?;
        }
        Ok(())
    }
}

/// Returns an entry as the server would store it.
fn complete(entry: &Provider, stored: &ProviderSettings) -> Result<Provider> {
    let invalid = |error: CallError| Error::input(Status::from(error).message());
    let given = entry.settings.clone().unwrap_or_default();
    // An omitted preset is reset to its default. Only a well-known issuer keeps the stored one,
    // because the users' links depend on it.
    let keeps_preset = Preset::for_issuer(&stored.issuer).is_some()
        && (given.issuer == stored.issuer || !entry.tenant.is_empty());
    let defaults = ProviderSettings::default();
    let base = if keeps_preset { stored } else { &defaults };
    let mut provider = entry.clone();
    providers::expand(&mut provider, &given, base).map_err(invalid)?;
    let mut settings = providers::settings(&provider).map_err(invalid)?;
    settings.complete();
    check_settings(&settings).map_err(|why| Error::input(why.to_string()))?;
    provider.tenant.clear();
    provider.domains.clear();
    provider.organisations.clear();
    Ok(providers::with_settings(provider, settings))
}

/// Whether a provider's entry has a dedicated key for the attribute with this built-in name.
pub(super) fn has_provider_key(attribute: &str) -> bool {
    attribute.starts_with("provider_") || attribute == "app_name"
}

/// Returns the attribute that stores a key, as the history names it.
pub(super) fn attribute(key: &str) -> String {
    let name = match key {
        "display_name" => return "app_name".to_owned(),
        "scopes" => "scope",
        "create_accounts" => "creates",
        "link_by" => "links_by",
        "allow_local_logins" => "allows_local_logins",
        "allow_guests" => "allows_guests",
        "confirm_names" => "confirms_names",
        "quirks" => "quirk",
        key => key,
    };
    format!("provider_{name}")
}
