//! Identity providers of a realm.

use quorid_api::proto::ProviderSettings;

use super::{
    Realm, Record,
    realm::{self, is_placeholder, text},
    site::Names,
};

/// An upstream identity provider. It identifies users by the same subjects as in Keycloak, so their
/// links to it can be imported.
pub struct Provider {
    /// Its service account. `source_name` is its alias.
    pub record: Record,
    /// Its settings, without a name. It creates no accounts.
    pub settings: ProviderSettings,
    /// Its client secret.
    pub secret: String,
}

pub(super) fn translate(
    realm: &Realm,
    names: &mut Names<'_>,
    notes: &mut Vec<String>,
) -> Vec<Provider> {
    let mut providers = Vec::new();
    for provider in &realm.providers {
        let alias = &provider.alias;
        match settings(provider) {
            Ok(settings) => {
                let source_id = realm.source_id(provider.internal_id.as_deref(), "provider", alias);
                let mut record = Record::new(source_id, alias, names.allocate(alias, "provider"));
                record.advise(
                    "does not create users yet, and you must register an additional redirect URI \
                     at the identity provider",
                    "provider show",
                    "",
                );
                providers.push(Provider {
                    record,
                    settings,
                    secret: text(&provider.config, "clientSecret").to_owned(),
                });
            }
            Err(why) => notes.push(format!(
                "the identity provider `{alias}` is left out, along with its links: {why}"
            )),
        }
    }
    providers
}

/// Translates the settings of a provider. The error says why the provider is left out.
fn settings(provider: &realm::Provider) -> Result<ProviderSettings, String> {
    let config = |key| text(&provider.config, key);
    if provider.enabled == Some(false) || provider.link_only {
        return Err("it is not used for login".to_owned());
    }
    if provider
        .post_broker_login_flow_alias
        .as_ref()
        .is_some_and(|alias| !alias.is_empty())
    {
        return Err("a flow controls who can log in through it".to_owned());
    }
    if config("clientSecret").is_empty() || is_placeholder(config("clientSecret")) {
        return Err("the export does not include its secret".to_owned());
    }
    if config("filteredByClaim") == "true" {
        return Err("it filters users by a claim pattern".to_owned());
    }
    let (preset, issuer) = match provider.provider_id.as_str() {
        "oidc" | "keycloak-oidc" if config("issuer").is_empty() => {
            return Err("it has no issuer".to_owned());
        }
        "oidc" | "keycloak-oidc" => ("oidc", config("issuer").to_owned()),
        "microsoft" if config("tenantId").is_empty() => return Err("it has no tenant".to_owned()),
        "microsoft" => (
            "entra",
            format!(
                "https://login.microsoftonline.com/{}/v2.0",
                config("tenantId")
            ),
        ),
        "github" => ("github", config("baseUrl").trim_end_matches('/').to_owned()),
        preset @ ("google" | "gitlab") => (preset, String::new()),
        other => return Err(format!("the type `{other}` is not supported")),
    };
    let domains = config("hostedDomain")
        .split(',')
        .map(str::trim)
        .filter(|domain| !["", "*"].contains(domain));
    Ok(ProviderSettings {
        label: provider.display_name.clone().unwrap_or_default(),
        preset: preset.to_owned(),
        issuer,
        client_id: config("clientId").to_owned(),
        admits: domains.map(|domain| format!("hd={domain}")).collect(),
        ..ProviderSettings::default()
    })
}
