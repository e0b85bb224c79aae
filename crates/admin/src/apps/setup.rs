//! The settings to enter in an app, and the setup steps of its preset.
//!
//! A *preset* is the app catalog's template for one product. Filled in, it is a *snippet*. The
//! directory does not store the preset, so it is recognized from the app's registered URLs.

mod machine;

use std::net::Ipv4Addr;

use quorid_api::{
    Account, Reason, SsoConfiguration,
    proto::{AppSamlSetup, AppSetup},
};
use quorid_directory::{
    admin_api,
    app::{App, Kind, Protocol},
};
use quorid_presets::{PUBLIC_AUTHORITIES, SamlPreset, Snippet, SnippetValues, SsoAppPreset};
use quorid_saml::{CERTIFICATE_PATH, LOGIN_PATH, METADATA_PATH, START_PATH};

use super::{
    attribute::{
        API_ADDRESS, APP_ADDRESS, ID_TOKEN_LIFETIME, LOGOUT_NOTICE_ADDRESS, REDIRECT_URI, SAML_KEY,
    },
    groups::AppGroups,
    spec::parse_url,
    stored::{client_id, to_service, values},
};
use crate::{Error, Result};

/// Placeholder for a client secret in the settings, because servers cannot show a secret again.
pub const SECRET_PLACEHOLDER: &str = "{client_secret}";
/// Scopes with all data that apps usually need.
const LOGIN_SCOPES: &str = "openid profile email groups";

/// The data from which an app's settings are made. Attributes have their default names.
#[derive(Debug)]
pub struct Setup<'a> {
    /// The app's service account.
    pub app: &'a Account,
    /// The APIs that it calls.
    pub apis: &'a [Account],
    /// The groups of these APIs. Only an M2M app needs them.
    pub groups: &'a AppGroups,
    /// The issuer and the keys for SAML.
    pub sso: &'a SsoConfiguration,
    /// Path of the cluster's CA certificate. Empty if it is not known.
    pub ca_file: &'a str,
}

/// Fails if single sign-on is not set up.
pub fn require_issuer(sso: SsoConfiguration) -> Result<SsoConfiguration> {
    if sso.issuer.is_empty() {
        let why = "apps need single sign-on, which is not set up";
        let error = Error::refused(Reason::InvalidSetting, why);
        return Err(error.hint("quorid sso init https://id.example.org"));
    }
    Ok(sso)
}

impl Setup<'_> {
    /// Returns the settings for `preset`, or for the presets that match the app if it is empty.
    pub fn describe(&self, preset: &str) -> AppSetup {
        let service = to_service(self.app);
        let app = App::parse(&service);
        let mut presets = Vec::new();
        let mut snippet = Snippet::default();
        let mut saml = None;
        if app.protocol == Protocol::Saml {
            saml = self.saml();
            if let Some(preset) = SamlPreset::named(preset) {
                presets.push(preset.name.to_owned());
                snippet.notes.push(preset.steps.to_owned());
            }
        } else if app.kind == Kind::Machine {
            snippet = machine::snippet(self);
        } else {
            let url = values(self.app, APP_ADDRESS).first();
            let url = url.and_then(|url| parse_url(url).ok()).unwrap_or_default();
            let uris = values(self.app, REDIRECT_URI);
            let requested = Some(preset).filter(|name| !name.is_empty());
            let matching = SsoAppPreset::matching(&self.app.login_name, &url, uris, requested);
            if let [only] = matching.as_slice() {
                snippet = self.fill(only, &url);
            }
            presets.extend(matching.iter().map(|preset| preset.name.to_owned()));
        }
        let issuer = &self.sso.issuer;
        let login_scopes = if app.kind == Kind::App {
            LOGIN_SCOPES
        } else {
            ""
        };
        AppSetup {
            issuer: issuer.clone(),
            discovery_url: format!("{issuer}/.well-known/openid-configuration"),
            token_url: self.token_url(),
            jwks_url: format!("{issuer}/oauth2/jwks"),
            introspection_url: format!("{issuer}/oauth2/introspect"),
            login_scopes: login_scopes.to_owned(),
            resources: self.resources(),
            saml,
            presets,
            settings: snippet.settings,
            settings_heading: snippet.place.to_owned(),
            notes: snippet.notes,
        }
    }

    /// The error for a requested preset that does not match the app.
    pub(super) fn preset_mismatch(&self, preset: &str) -> Error {
        let name = &self.app.login_name;
        let why = format!("the URLs of the app `{name}` do not match the preset `{preset}`");
        Error::invalid(why).with_field("preset").hint(format!(
            "quorid app modify {} --preset {} --url https://app.example.org",
            machine::quoted(name),
            machine::quoted(preset)
        ))
    }

    fn token_url(&self) -> String {
        format!("{}/oauth2/token", self.sso.issuer)
    }

    fn resources(&self) -> Vec<String> {
        let addresses = self.apis.iter().flat_map(|api| values(api, API_ADDRESS));
        addresses
            .map(|address| admin_api::audience(&self.sso.issuer, address))
            .collect()
    }

    /// The path of the cluster's CA certificate, if that CA probably issued the issuer's
    /// certificate because its host is not a public domain.
    fn private_ca(&self) -> Option<&str> {
        let host = self
            .sso
            .issuer
            .trim_start_matches("https://")
            .split(':')
            .next();
        let host = host.unwrap_or_default();
        let private_tlds = ["arpa", "internal", "lan", "local", "localhost", "test"];
        let is_private = host.parse::<Ipv4Addr>().is_ok()
            || host
                .rsplit_once('.')
                .is_none_or(|(_, tld)| private_tlds.contains(&tld));
        (is_private && !self.ca_file.is_empty()).then_some(self.ca_file)
    }

    /// `url` and the app's name must be validated.
    fn fill(&self, preset: &SsoAppPreset, url: &str) -> Snippet {
        let app = self.app;
        let values = SnippetValues {
            name: &app.login_name,
            client_id: client_id(app),
            url,
            secret: Some(SECRET_PLACEHOLDER),
            id_token_lifetime: values(app, ID_TOKEN_LIFETIME).first().map(String::as_str),
            takes_backchannel_logouts: !values(app, LOGOUT_NOTICE_ADDRESS).is_empty(),
            issuer: &self.sso.issuer,
            authorities: self.private_ca().unwrap_or(PUBLIC_AUTHORITIES),
        };
        Snippet::new(preset, &values)
    }

    /// `None` if the cluster has no key for SAML.
    fn saml(&self) -> Option<AppSamlSetup> {
        let keys = &self.sso.saml_keys;
        let chosen = keys
            .iter()
            .find(|key| values(self.app, SAML_KEY).contains(&key.id));
        let key = &chosen.or(keys.first())?.id;
        let issuer = &self.sso.issuer;
        let id = &self.app.id;
        Some(AppSamlSetup {
            entity_id: format!("{issuer}{METADATA_PATH}"),
            metadata_url: format!("{issuer}{METADATA_PATH}?key={key}"),
            app_metadata_url: format!("{issuer}{METADATA_PATH}?app={id}"),
            login_url: format!("{issuer}{LOGIN_PATH}"),
            certificate_url: format!("{issuer}{CERTIFICATE_PATH}?key={key}"),
            start_url: format!("{issuer}{START_PATH}?app={id}"),
        })
    }
}
