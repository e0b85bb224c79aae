//! The upstream identity providers of a file. One request stores all settings of a provider.
//!
//! A *quirk* is a way in which a provider departs from the standard.

use quorid_api::{Client, Password, Provider, ProviderSettings};
use quorid_directory::{PROVIDER_QUIRK, Schema, providers::Permission};
use quorid_service::{
    providers::{Preset, Settings},
    secret_fingerprint,
};

use super::{file::ProviderEntry, object::Object};
use crate::{
    Change, Error, Result,
    model::{entry::non_default, names::builtin_row},
};

/// The settings to store for a provider.
pub(super) struct ProviderUpdate {
    settings: ProviderSettings,
    secret: Option<Password>,
    is_new: bool,
    /// The attributes that differ, and `secret`.
    pub(super) changes: Vec<Change>,
}

impl ProviderUpdate {
    /// Checks an entry, and compares it. `None` if the stored provider equals it.
    pub(super) fn new(entry: &ProviderEntry, stored: Option<&Provider>) -> Result<Option<Self>> {
        let old = stored
            .and_then(|provider| provider.settings.clone())
            .unwrap_or_default();
        let new = settings(entry, &old)?;
        let secret = entry.secret.clone();
        // Empty if no secret is stored.
        let fingerprint = stored.map_or("", |provider| &provider.secret_fingerprint);
        // A client id needs a secret, and the stored one is never sent to another issuer.
        let can_keep_secret = !fingerprint.is_empty() && old.issuer == new.issuer;
        if !new.client_id.is_empty() && secret.is_none() && !can_keep_secret {
            let reason = (!fingerprint.is_empty())
                .then(|| format!(", because the stored secret is for {}", old.issuer));
            return Err(Error::input(format!(
                "it needs a secret_file{}",
                reason.unwrap_or_default()
            )));
        }
        // Send the secret only if it is new, or is for a new issuer.
        let secret = secret.filter(|secret| {
            secret_fingerprint(secret.reveal().as_bytes()) != fingerprint
                || old.issuer != new.issuer
        });
        let compared = attributes(&old).into_iter().zip(attributes(&new));
        let mut changes: Vec<_> = compared
            .map(|((name, before), (_, after))| Change::between(name, &before, &after))
            .filter(|change| !change.old.is_empty() || !change.new.is_empty())
            .collect();
        // Compare the provider's public keys as JSON, so that formatting is no change.
        let as_json = |text: &str| {
            serde_json::from_str::<serde_json::Value>(text).map_err(|_| text.to_owned())
        };
        if as_json(&old.keys) != as_json(&new.keys) {
            changes.push(Change::without_values("provider_keys"));
        }
        changes.extend(secret.as_ref().map(|_| Change::without_values("secret")));
        Ok((!changes.is_empty()).then_some(Self {
            settings: new,
            secret,
            is_new: stored.is_none(),
            changes,
        }))
    }

    pub(super) async fn send(&self, client: &Client) -> Result {
        let secret = self.secret.as_ref().map_or("", Password::reveal);
        let settings = self.settings.clone();
        if self.is_new {
            let provider = Provider {
                settings: Some(settings),
                ..Provider::default()
            };
            let request = quorid_api::proto::CreateProviderRequest {
                provider: Some(provider),
                client_secret: secret.to_owned(),
                request_id: String::new(),
            };
            client.call(request).await?;
        } else {
            client.save_provider(settings, secret).await?;
        }
        Ok(())
    }
}

/// Whether a provider's entry has a dedicated key for the attribute with this built-in name.
pub(super) fn has_provider_key(attribute: &str) -> bool {
    attribute.starts_with("provider_") || attribute == "app_name"
}

/// The settings as the values of their attributes, without the provider's public keys.
fn attributes(settings: &ProviderSettings) -> [(&'static str, Vec<String>); 9] {
    let one = |text: &str| -> Vec<_> { non_default(text.to_owned()).into_iter().collect() };
    [
        ("app_name", one(&settings.label)),
        ("provider_preset", one(&settings.preset)),
        ("provider_issuer", one(&settings.issuer)),
        ("provider_client_id", one(&settings.client_id)),
        ("provider_scope", settings.scopes.clone()),
        ("provider_admits", settings.admits.clone()),
        ("provider_creates", one(&settings.creates.to_string())),
        ("provider_links_by", one(&settings.links_by)),
        ("provider_trusted_amr", settings.trusted_amr.clone()),
    ]
}

/// Adds the flags and the quirks of an entry to the attributes of its service account. Omitted ones
/// are cleared.
pub(super) fn set_permissions(
    entry: &ProviderEntry,
    schema: &Schema,
    object: &mut Object,
) -> Result {
    for (permission, flag) in [
        (Permission::LocalLogins, entry.allow_local_logins),
        (Permission::Guests, entry.allow_guests),
        (Permission::Names, entry.confirm_names),
    ] {
        let row = builtin_row(schema, permission.attribute());
        let value = (flag == Some(true)).then(|| "true".to_owned());
        object.set(row, value.as_slice())?;
    }
    let implied = entry
        .preset
        .as_deref()
        .and_then(Preset::parse)
        .and_then(Preset::quirk);
    let mut quirks = entry.quirks.clone().unwrap_or_default();
    quirks.extend(implied.map(|quirk| quirk.as_str().to_owned()));
    object.set(builtin_row(schema, PROVIDER_QUIRK), &quirks)
}

/// An entry's settings, with the defaults that the server would fill in.
fn settings(entry: &ProviderEntry, stored: &ProviderSettings) -> Result<ProviderSettings> {
    let text = |value: &Option<String>| value.as_deref().unwrap_or_default().trim().to_owned();
    let issuer = entry
        .tenant
        .as_deref()
        .map_or_else(|| text(&entry.issuer), Preset::tenant_issuer);
    // Unless the entry names a preset, derive it from the issuer, or else from the provider's name.
    let preset = match &entry.preset {
        Some(name) => Preset::parse(name).ok_or_else(|| {
            Error::input(
                "preset must be google, entra, gitlab, github, adfs, okta, keycloak or oidc",
            )
        })?,
        None => match Preset::for_issuer(&issuer) {
            // Keep the stored preset while the issuer stays, because users' links to the provider
            // depend on it.
            Some(known) if issuer == stored.issuer => {
                Preset::parse(&stored.preset).unwrap_or(known)
            }
            Some(known) => known,
            None => Preset::for_name(&entry.name).unwrap_or_default(),
        },
    };
    if entry.tenant.is_some() && (preset != Preset::Entra || entry.issuer.is_some()) {
        return Err(Error::input(
            "only the entra preset takes a tenant instead of an issuer",
        ));
    }
    let list = |values: &Option<Vec<String>>| values.clone().unwrap_or_default();
    let domains = list(&entry.domains)
        .into_iter()
        .map(|domain| preset.domain(&domain));
    let organisations = list(&entry.organisations)
        .into_iter()
        .map(|name| preset.organisation(&name));
    let mut settings = Settings {
        name: entry.name.to_ascii_lowercase(),
        label: text(&entry.display_name),
        preset,
        issuer,
        client_id: text(&entry.client_id),
        scopes: list(&entry.scopes),
        admits: domains
            .chain(organisations)
            .chain(list(&entry.admits))
            .collect(),
        creates: entry.create_accounts == Some(true),
        links_by: text(&entry.link_by),
        trusted_amr: list(&entry.trusted_amr),
        keys: text(&entry.keys),
        quirks: Vec::new(),
    };
    settings.complete();
    quorid_service::providers::check_settings(&settings)
        .map_err(|why| Error::input(why.to_string()))?;
    Ok(crate::providers::provider_settings(settings))
}

impl From<ProviderSettings> for ProviderEntry {
    fn from(settings: ProviderSettings) -> Self {
        Self {
            name: settings.name,
            preset: non_default(settings.preset),
            issuer: non_default(settings.issuer),
            client_id: non_default(settings.client_id),
            display_name: non_default(settings.label),
            scopes: non_default(settings.scopes),
            admits: non_default(settings.admits),
            create_accounts: non_default(settings.creates),
            link_by: non_default(settings.links_by),
            trusted_amr: non_default(settings.trusted_amr),
            keys: non_default(settings.keys),
            ..Self::default()
        }
    }
}
