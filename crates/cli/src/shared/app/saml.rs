//! Apps that use SAML: their properties from metadata or a preset, and the settings to enter in them.

use std::{fs::File, path::Path};

use quorid_api::{Account, ChangeSsoRequest, SsoConfiguration};
use quorid_directory::{AttributeSyntax, OauthSyntax};
use quorid_formats::text::read_text;
use quorid_presets::{SamlPreset, is_plain_name};
use quorid_saml::{CERTIFICATE_PATH, LOGIN_PATH, METADATA_PATH, START_PATH, ServiceProvider};
use serde::Serialize;

use super::{
    record::{SAML_ATTRIBUTE, SAML_ENTITY, SAML_KEY, values},
    spec::{AppSpec, distinct, valid},
};
use crate::shared::{
    context::Context,
    errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    record::Fields,
};

/// Properties that only SAML apps have.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Spec {
    pub(crate) attributes: Vec<(&'static str, Vec<String>)>,
    pub(crate) preset: Option<&'static SamlPreset>,
    /// Whether the app's metadata accepts only mail addresses as names.
    pub(crate) needs_mail: bool,
}

impl AppSpec {
    /// Takes the options for SAML. The consumers of metadata and presets become redirect URIs.
    pub(crate) fn take_saml(&mut self) -> CommandResult<Spec> {
        let mut spec = Spec {
            preset: self.preset.as_deref().and_then(SamlPreset::named),
            ..Spec::default()
        };
        let (mut entity, mut attributes) = (self.saml_entity.take(), self.saml_attributes.take());
        if let Some(preset) = spec.preset {
            let why = format!("the preset {} needs {}", preset.name, preset.tenant);
            let tenant = self.tenant.take().filter(|it| is_plain_name(it));
            let tenant = tenant.ok_or_else(|| CommandFailure::usage(why).hint("--tenant NAME"))?;
            let fill = |text: &str| text.replace("{tenant}", &tenant);
            entity.get_or_insert(fill(preset.entity_id));
            attributes
                .get_or_insert_default()
                .extend(preset.attributes.iter().map(|it| fill(it)));
            self.redirect_uris.push(fill(preset.consumer));
            self.preset = None;
        }
        if self.tenant.is_some() {
            return Err(
                CommandFailure::usage("a tenant belongs to a preset for SAML").hint("--preset aws"),
            );
        }
        if let Some(file) = self.metadata.take() {
            let app = read_metadata(&file)?;
            entity.get_or_insert(app.entity_id);
            self.redirect_uris.extend(app.consumers);
            spec.needs_mail = app.needs_mail;
        }
        let wanted = [
            (
                SAML_ENTITY,
                AttributeSyntax::Oauth(OauthSyntax::ClientId),
                entity.map(|it| vec![it]),
            ),
            (
                SAML_ATTRIBUTE,
                AttributeSyntax::Oauth(OauthSyntax::SamlAttribute),
                attributes,
            ),
            (
                SAML_KEY,
                AttributeSyntax::Line { bytes_max: 16 },
                self.saml_key.take().map(|it| vec![it]),
            ),
        ];
        for (attribute, syntax, texts) in wanted {
            if let Some(texts) = texts {
                let values = texts.iter().map(|it| valid(syntax, it, attribute));
                spec.attributes
                    .push((attribute, distinct(values.collect::<Result<_, _>>()?)));
            }
        }
        Ok(spec)
    }
}

fn read_metadata(file: &Path) -> CommandResult<ServiceProvider> {
    let doing = format!("cannot read the metadata `{}`", file.display());
    let text = File::open(file)
        .and_then(read_text)
        .or_failure(CommandFailure::input, &doing)?;
    ServiceProvider::parse(&text).or_failure(CommandFailure::input, doing)
}

/// Fails unless the servers have the key that an app should get.
pub(crate) async fn check_key(id: &str, context: &Context) -> CommandResult {
    if context
        .client
        .sso()
        .await?
        .saml_keys
        .iter()
        .any(|it| it.id == id)
    {
        return Ok(());
    }
    Err(
        CommandFailure::usage(format!("there is no key for SAML with the id `{id}`"))
            .hint("quorid sso show"),
    )
}

/// The identity provider, as one app needs to know it.
#[derive(Debug, Serialize)]
pub(crate) struct Settings {
    entity_id: String,
    metadata_url: String,
    login_url: String,
    certificate_url: String,
    /// Link that logs a person in to the app.
    start_url: String,
}

impl Settings {
    /// Makes the first key for SAML if there is none. `None` for an app that does not use SAML.
    pub(crate) async fn prepare(app: &Account, context: &Context) -> CommandResult<Option<Self>> {
        if values(app, SAML_ENTITY).is_empty() {
            return Ok(None);
        }
        let first_key = ChangeSsoRequest {
            saml_keys_min: 1,
            ..ChangeSsoRequest::default()
        };
        Ok(Self::of(app, &context.client.change_sso(first_key).await?))
    }

    pub(crate) fn of(app: &Account, sso: &SsoConfiguration) -> Option<Self> {
        let chosen = sso
            .saml_keys
            .iter()
            .find(|it| values(app, SAML_KEY).contains(&it.id));
        let (key, issuer) = (&chosen.or(sso.saml_keys.first())?.id, &sso.issuer);
        Some(Self {
            entity_id: format!("{issuer}{METADATA_PATH}"),
            metadata_url: format!("{issuer}{METADATA_PATH}?key={key}"),
            login_url: format!("{issuer}{LOGIN_PATH}"),
            certificate_url: format!("{issuer}{CERTIFICATE_PATH}?key={key}"),
            start_url: format!("{issuer}{START_PATH}?app={}", app.id),
        })
    }

    pub(crate) fn to_text(&self) -> String {
        let mut rows = Fields::default();
        rows.push("metadata URL", &self.metadata_url);
        rows.push("our entity id", &self.entity_id);
        rows.push("login URL", &self.login_url);
        rows.push("certificate URL", &self.certificate_url);
        rows.push("start link", &self.start_url);
        rows.to_text()
    }
}
