//! Upstream identity providers.

mod calls;

use quorid_api::{Client, Provider, ProviderSettings};
use quorid_directory::providers::Permission;
use quorid_service::providers::{Preset, Settings, Status};

use crate::{
    Error, ErrorKind, Result,
    status::{CallError, RequestError},
};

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

/// Chooses the preset of a new or changed provider, and turns `tenant`, `domains` and
/// `organisations` into settings. `given` has only the settings of the request.
pub(crate) fn expand(
    provider: &mut Provider,
    given: &ProviderSettings,
    stored: &ProviderSettings,
) -> Result<(), CallError> {
    let settings = provider.settings.get_or_insert_default();
    settings.name.make_ascii_lowercase();
    let has_tenant = !provider.tenant.is_empty();
    if has_tenant {
        settings.issuer = Preset::tenant_issuer(&provider.tenant);
    }
    if given.preset.is_empty() {
        // An unchanged issuer keeps its preset, because the users' links depend on it.
        let known = Preset::for_issuer(&settings.issuer);
        let preset = if settings.issuer == stored.issuer {
            Preset::parse(&stored.preset).or(known)
        } else {
            known.or(Preset::parse(&stored.preset))
        };
        let preset = preset
            .or(Preset::for_name(&settings.name))
            .unwrap_or_default();
        preset.as_str().clone_into(&mut settings.preset);
    }
    let preset = Preset::parse(&settings.preset).unwrap_or_default();
    if has_tenant && (preset != Preset::Entra || !given.issuer.is_empty()) {
        let why = "only Entra ID has a tenant, which replaces the issuer";
        return Err(CallError::invalid_setting("tenant", why.to_owned()));
    }
    let domains = provider.domains.iter().map(|domain| preset.domain(domain));
    let organizations = provider
        .organisations
        .iter()
        .map(|name| preset.organisation(name));
    let mut admits: Vec<_> = domains.chain(organizations).collect();
    if given.admits.is_empty() {
        keep_other_claims(&mut admits, &settings.admits);
    } else {
        admits.extend_from_slice(&given.admits);
    }
    settings.admits = admits;
    Ok(())
}

/// Adds the stored `CLAIM=VALUE` rules for the claims that `admits` does not name, so that a new
/// domain does not lift a restriction to an organization.
pub fn keep_other_claims(admits: &mut Vec<String>, stored: &[String]) {
    let claim = |rule: &str| rule.split('=').next().map(|claim| claim.trim().to_owned());
    let mut kept = stored.to_vec();
    kept.retain(|old| admits.iter().all(|new| claim(new) != claim(old)));
    admits.extend(kept);
}

/// Reads the settings and the quirks of a provider.
pub(crate) fn settings(provider: &Provider) -> Result<Settings, CallError> {
    let given = provider.settings.clone().unwrap_or_default();
    let preset = Preset::parse(&given.preset).or(given.preset.is_empty().then_some(Preset::Oidc));
    let preset = preset.ok_or_else(|| {
        let why = "`preset` must be google, entra, gitlab, github, adfs, okta, keycloak or oidc";
        RequestError::Message(why.to_owned())
    })?;
    let mut quirks = Vec::new();
    for quirk in &provider.quirks {
        quirks.push(quirk.parse().map_err(|_| {
            let why = format!("unknown quirk `{}`", quirk.escape_debug());
            CallError::invalid_setting("quirks", why)
        })?);
    }
    Ok(Settings {
        name: given.name,
        label: given.label,
        preset,
        issuer: given.issuer,
        client_id: given.client_id,
        scopes: given.scopes,
        admits: given.admits,
        creates: given.creates,
        links_by: given.links_by,
        trusted_amr: given.trusted_amr,
        keys: given.keys,
        quirks,
    })
}

/// Replaces the settings and the quirks of a provider.
#[must_use]
pub fn with_settings(mut provider: Provider, settings: Settings) -> Provider {
    let quirks = settings.quirks.iter();
    provider.quirks = quirks.map(|quirk| quirk.as_str().to_owned()).collect();
    provider.settings = Some(ProviderSettings {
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
    });
    provider
}

/// Converts a stored provider to its message.
#[must_use]
pub fn message(status: Status) -> Provider {
    let provider = Provider {
        allow_local_logins: status.permissions.contains(&Permission::LocalLogins),
        allow_guests: status.permissions.contains(&Permission::Guests),
        confirm_names: status.permissions.contains(&Permission::Names),
        id: status.id.to_string(),
        etag: status.version.etag(),
        state: status.state.as_str().to_owned(),
        explanation: status.state.explanation().to_owned(),
        secret_fingerprint: status.secret_fingerprint,
        redirect_uri: status.redirect_uri,
        links: status.links as u64,
        ..Provider::default()
    };
    with_settings(provider, status.settings)
}
