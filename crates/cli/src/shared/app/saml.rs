//! The settings to enter in an app that uses SAML.

use quorid_admin::apps::{attribute::SAML_KEY, stored::values};
use quorid_api::{Account, SsoConfiguration};
use quorid_saml::{CERTIFICATE_PATH, LOGIN_PATH, METADATA_PATH, START_PATH};
use serde::Serialize;

use crate::shared::record::Fields;

/// The identity provider settings for one app.
#[derive(Debug, Serialize)]
pub(crate) struct Settings {
    entity_id: String,
    /// Metadata with only the app's current certificate.
    metadata_url: String,
    /// Metadata with the app's settings, and with the next certificate too.
    app_metadata_url: String,
    login_url: String,
    certificate_url: String,
    /// Link that logs a user in to the app.
    start_url: String,
}

impl Settings {
    pub(crate) fn for_app(app: &Account, sso: &SsoConfiguration) -> Option<Self> {
        let mut keys = sso.saml_keys.iter();
        let chosen = keys.find(|key| values(app, SAML_KEY).contains(&key.id));
        let key = &chosen.or(sso.saml_keys.first())?.id;
        let issuer = &sso.issuer;
        Some(Self {
            entity_id: format!("{issuer}{METADATA_PATH}"),
            metadata_url: format!("{issuer}{METADATA_PATH}?key={key}"),
            app_metadata_url: format!("{issuer}{METADATA_PATH}?app={}", app.id),
            login_url: format!("{issuer}{LOGIN_PATH}"),
            certificate_url: format!("{issuer}{CERTIFICATE_PATH}?key={key}"),
            start_url: format!("{issuer}{START_PATH}?app={}", app.id),
        })
    }

    pub(crate) fn to_text(&self) -> String {
        let mut rows = Fields::default();
        rows.push("metadata URL", &self.app_metadata_url);
        rows.push("our entity id", &self.entity_id);
        rows.push("login URL", &self.login_url);
        rows.push("certificate URL", &self.certificate_url);
        rows.push("start link", &self.start_url);
        rows.to_text()
    }
}
