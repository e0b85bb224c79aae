//! The providers of a file. The servers store all settings of one in a single request.

use quorid_api::{Client, Password, Provider, ProviderSettings};
use quorid_directory::{Schema, provider::Permission};
use quorid_service::{
    providers::{Preset, Settings},
    secret_fingerprint,
};

use super::{ProviderEntry, document::read_secret, object::Object};
use crate::shared::errors::{CommandFailure, CommandResult};

/// The settings to store for a provider.
pub(super) struct Saving {
    settings: ProviderSettings,
    secret: Option<Password>,
    /// Names of the attributes that differ, and `secret`.
    pub(super) fields: Vec<String>,
}

impl Saving {
    /// Checks an entry, and compares it. `None` if the stored provider equals it.
    pub(super) fn new(
        entry: &ProviderEntry,
        stored: Option<&Provider>,
    ) -> CommandResult<Option<Self>> {
        let old = stored
            .and_then(|it| it.settings.clone())
            .unwrap_or_default();
        let new = settings(entry, &old)?;
        let secret = read_secret(entry.secret_file.as_deref())?.or(entry.secret.clone());
        let fingerprint = stored.map_or("", |it| &it.secret_fingerprint);
        if !new.client_id.is_empty()
            && secret.is_none()
            && (fingerprint.is_empty() || old.issuer != new.issuer)
        {
            return Err(CommandFailure::input("it needs a secret_file"));
        }
        let secret = secret.filter(|it| {
            secret_fingerprint(it.reveal().as_bytes()) != fingerprint || old.issuer != new.issuer
        });
        let differs = |one: &[String], other: &[String]| {
            one.iter().any(|it| !other.contains(it)) || other.iter().any(|it| !one.contains(it))
        };
        let keys = |text: &str| serde_json::from_str::<serde_json::Value>(text).ok();
        let fields = [
            ("app_name", old.label != new.label),
            ("provider_preset", old.preset != new.preset),
            ("provider_issuer", old.issuer != new.issuer),
            ("provider_client_id", old.client_id != new.client_id),
            ("provider_scope", differs(&old.scopes, &new.scopes)),
            ("provider_admits", differs(&old.admits, &new.admits)),
            ("provider_creates", old.creates != new.creates),
            ("provider_links_by", old.links_by != new.links_by),
            (
                "provider_trusted_amr",
                differs(&old.trusted_amr, &new.trusted_amr),
            ),
            ("provider_keys", keys(&old.keys) != keys(&new.keys)),
            ("secret", secret.is_some()),
        ];
        let fields = Vec::from_iter(
            fields
                .into_iter()
                .filter(|it| it.1)
                .map(|it| it.0.to_owned()),
        );
        Ok((!fields.is_empty()).then_some(Self {
            settings: new,
            secret,
            fields,
        }))
    }

    pub(super) async fn send(&self, client: &Client) -> CommandResult {
        let secret = self.secret.as_ref().map_or("", Password::reveal);
        client.save_provider(self.settings.clone(), secret).await?;
        Ok(())
    }
}

/// Adds the flags of an entry to the attributes of its service account. One that is left out is cleared.
pub(super) fn set_permissions(
    entry: &ProviderEntry,
    schema: &Schema,
    object: &mut Object,
) -> CommandResult {
    for (permission, flag) in [
        (Permission::LocalLogins, entry.allow_local_logins),
        (Permission::Guests, entry.allow_guests),
        (Permission::Names, entry.confirm_names),
    ] {
        let row = schema
            .by_number(permission.attribute())
            .expect("the attribute is built in");
        let value = (flag == Some(true)).then(|| "true".to_owned());
        object.set(row, value.as_slice())?;
    }
    Ok(())
}

/// The settings of an entry as the servers complete them.
fn settings(entry: &ProviderEntry, stored: &ProviderSettings) -> CommandResult<ProviderSettings> {
    let text = |value: &Option<String>| value.as_deref().unwrap_or_default().trim().to_owned();
    let issuer = entry
        .tenant
        .as_deref()
        .map_or_else(|| text(&entry.issuer), Preset::tenant_issuer);
    let preset = match &entry.preset {
        Some(name) => Preset::parse(name).ok_or_else(|| {
            CommandFailure::input("preset is google, entra, gitlab, github or oidc")
        })?,
        None => match Preset::for_issuer(&issuer) {
            // The provider's links depend on its stored preset.
            Some(known) if issuer == stored.issuer => {
                Preset::parse(&stored.preset).unwrap_or(known)
            }
            Some(known) => known,
            None => Preset::parse(&entry.name).unwrap_or_default(),
        },
    };
    if entry.tenant.is_some() && (preset != Preset::Entra || entry.issuer.is_some()) {
        return Err(CommandFailure::input(
            "only the preset entra has a tenant, instead of an issuer",
        ));
    }
    let list = |values: &Option<Vec<String>>| values.clone().unwrap_or_default();
    let domains = list(&entry.domains)
        .into_iter()
        .map(|it| preset.domain(&it));
    let organisations = list(&entry.organisations)
        .into_iter()
        .map(|it| preset.organisation(&it));
    let mut it = Settings {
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
    };
    it.complete();
    quorid_service::providers::check_settings(&it)
        .map_err(|why| CommandFailure::input(why.to_string()))?;
    Ok(quorid_grpc::provider_settings(it))
}

impl From<ProviderSettings> for ProviderEntry {
    fn from(it: ProviderSettings) -> Self {
        let text = |value: String| Some(value).filter(|it| !it.is_empty());
        let list = |values: Vec<String>| Some(values).filter(|it| !it.is_empty());
        Self {
            name: it.name,
            preset: text(it.preset),
            issuer: text(it.issuer),
            client_id: text(it.client_id),
            display_name: text(it.label),
            scopes: list(it.scopes),
            admits: list(it.admits),
            create_accounts: it.creates.then_some(true),
            link_by: text(it.links_by),
            trusted_amr: list(it.trusted_amr),
            keys: text(it.keys),
            ..Self::default()
        }
    }
}
