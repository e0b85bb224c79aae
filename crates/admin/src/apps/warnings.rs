//! Warnings about settings that are allowed, but rarely intended.

use futures_util::TryStreamExt as _;
use quorid_api::{Account, AccountKinds, Client, Read, Setting};
use quorid_directory::{
    DirectorySetting, app::PROXY_CALLBACK, duration_ms, providers::is_provider,
};

use super::{
    attribute::{
        ACCESS_TOKEN_LIFETIME, ALLOWS_ENDPOINT_AUDIENCE, ALLOWS_REGISTRATION, CLIENT_ALIAS,
        CLIENT_KEYS_ADDRESS, NEEDS_DPOP, NEEDS_PUSHED_REQUESTS, REDIRECT_URI,
        REFRESH_TOKEN_LIFETIME,
    },
    groups::AppGroups,
    spec::CheckedSpec,
    stored::{is_client, to_service, values},
};
use crate::{Result, model::names::Names};

/// Warns about conflicts that were possible below feature level 14: an app that is also an identity
/// provider, or whose name is another app's client ID.
pub(super) fn for_stored_app(app: &Account, services: &[Account]) -> Vec<String> {
    let name = &app.login_name;
    let mut warnings = Vec::new();
    if is_provider(&to_service(app)) {
        warnings.push(format!(
            "`{name}` is also an identity provider; removing or disabling the app also removes or \
             disables the provider, and vice versa"
        ));
    }
    let has_name =
        |other: &&Account| other.id != app.id && values(other, CLIENT_ALIAS).contains(name);
    if let Some(other) = services.iter().find(has_name) {
        warnings.push(format!(
            "`{name}` is also a client ID of `{}`, so requests with that client ID go to that app \
             instead",
            other.login_name
        ));
    }
    warnings
}

/// Warns about the effects of a request. `redirect_uris` are the app's URIs after the request.
pub(crate) async fn for_request(
    spec: &CheckedSpec,
    stored: &Account,
    redirect_uris: &[String],
    names: &Names,
    client: &Client,
) -> Result<Vec<String>> {
    let name = &spec.name;
    let mut warnings = Vec::new();
    // Whether the request turns on a flag that has no stored value.
    let enables = |flag| !spec.values(flag).is_empty() && values(stored, flag).is_empty();
    if enables(ALLOWS_ENDPOINT_AUDIENCE) {
        warnings.push(format!(
            "another server that `{name}` logs in to with the same key can now impersonate `{name}` here, by \
             advertising this token endpoint as its own"
        ));
    }
    if let [address] = spec.values(CLIENT_KEYS_ADDRESS)
        && spec.document.is_some()
        && values(stored, CLIENT_KEYS_ADDRESS) != [address.as_str()]
    {
        warnings.push(format!(
            "the servers will fetch the keys of `{name}` from {address}"
        ));
    }
    // A reverse proxy that checks access for the app has a redirect URI with this path.
    let is_behind_proxy = redirect_uris
        .iter()
        .any(|uri| uri.ends_with(PROXY_CALLBACK));
    for (attribute, effect) in [
        (NEEDS_PUSHED_REQUESTS, "locks everyone out"),
        (NEEDS_DPOP, "has no effect"),
    ] {
        if is_behind_proxy && !spec.values(attribute).is_empty() {
            warnings.push(format!(
                "{attribute} {effect} when a proxy checks access to `{name}`"
            ));
        }
    }
    let is_new_url = |alias: &String| {
        alias.starts_with("https://") && !values(stored, CLIENT_ALIAS).contains(alias)
    };
    if spec.document.is_none()
        && !redirect_uris.is_empty()
        && spec.values(CLIENT_ALIAS).iter().any(is_new_url)
    {
        warnings.push(format!(
            "a client ID with https:// makes `{name}` an agent: users are asked for consent at each login, so \
             prompt=none fails"
        ));
    }
    if enables(ALLOWS_REGISTRATION) {
        warnings.extend(shared_registrations(redirect_uris, names, client).await?);
    }
    warnings.extend(capped_lifetimes(spec, client).await?);
    Ok(warnings)
}

/// Warns about each app that already allows dynamic client registration with one of these URIs.
async fn shared_registrations(
    redirect_uris: &[String],
    names: &Names,
    client: &Client,
) -> Result<Vec<String>> {
    let mut warnings = Vec::new();
    let filter = format!("{}=true", names.actual(ALLOWS_REGISTRATION));
    let others = client.accounts_of(AccountKinds::Services, &filter, Read::Linearizable);
    for mut other in others.try_collect::<Vec<_>>().await? {
        names.normalize(&mut other.attributes);
        let other_uris = values(&other, REDIRECT_URI);
        if let Some(uri) = redirect_uris.iter().find(|uri| other_uris.contains(uri)) {
            warnings.push(format!(
                "`{}` also allows registration with {uri}; clients that register get the \
                 client ID of the older app",
                other.login_name
            ));
        }
    }
    Ok(warnings)
}

/// Warns about each requested token lifetime that exceeds the limit in the directory's settings.
async fn capped_lifetimes(spec: &CheckedSpec, client: &Client) -> Result<Vec<String>> {
    let mut warnings = Vec::new();
    for (attribute, limit) in [
        (ACCESS_TOKEN_LIFETIME, DirectorySetting::AccessTokenLimit),
        (REFRESH_TOKEN_LIFETIME, DirectorySetting::RefreshTokenLimit),
    ] {
        // A lifetime has one value. If none is requested, the text is empty and does not parse.
        let Some(lifetime_ms) = duration_ms(&spec.values(attribute).concat()) else {
            continue;
        };
        // The value 0 means that the setting imposes no limit.
        let is_lower = |setting: &Setting| {
            setting.name == limit.as_str() && (1..lifetime_ms).contains(&setting.value)
        };
        if client.settings().await?.iter().any(is_lower) {
            warnings.push(format!(
                "the setting {limit} is lower than this {attribute}, so the setting applies instead"
            ));
        }
    }
    Ok(warnings)
}

/// Warns if groups still grant scopes or roles under the former name of a service.
pub async fn after_renaming(former: &str, service: &Account, client: &Client) -> Vec<String> {
    let name = &service.login_name;
    if !is_client(service) || former.eq_ignore_ascii_case(name) {
        return Vec::new();
    }
    // The rename succeeded, so do not fail if the groups cannot be read.
    let Ok(access) = AppGroups::read(client, Read::Linearizable).await else {
        return Vec::new();
    };
    let former = former.to_ascii_lowercase();
    let warnings = access.granted(&former).map(|(group, grant)| {
        let group = &group.group_name;
        format!("grants={grant} of the group `{group}` does not apply to `{name}`; grant it under the new name")
    });
    warnings.collect()
}
