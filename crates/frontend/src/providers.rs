//! Conversion of an upstream identity provider's settings to an API message.

use quorid_api::proto::ProviderSettings;
use quorid_service::providers::Settings;

/// Converts the settings of a provider to their message.
#[must_use]
pub fn provider_settings(settings: Settings) -> ProviderSettings {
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
