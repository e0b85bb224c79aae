//! The properties of an app that uses SAML, from metadata or a preset.

use std::path::Path;

use quorid_directory::{AttributeSyntax, OauthSyntax, app_options::Protocols};
use quorid_presets::SamlPreset;
use quorid_saml::ServiceProvider;

use super::{AppSpec, distinct, valid};
use crate::{
    Error, Files, Result,
    app::attribute::{SAML_ATTRIBUTE, SAML_ENTITY, SAML_KEY, SAML_RELAY_STATE, SAML_SCOPE},
};

/// Properties that only SAML apps have.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SamlSpec {
    /// Attributes of the service account, with their values.
    pub attributes: Vec<(&'static str, Vec<String>)>,
    /// The preset from the app catalog.
    pub preset: Option<&'static SamlPreset>,
    /// The app's metadata.
    pub metadata: Option<ServiceProvider>,
}

impl AppSpec {
    /// Takes the options for SAML. The consumers of metadata and presets become redirect URIs.
    pub(super) fn take_saml(&mut self, files: &dyn Files) -> Result<SamlSpec> {
        let mut spec = SamlSpec {
            preset: self.preset.as_deref().and_then(SamlPreset::named),
            ..SamlSpec::default()
        };
        let mut entity = self.saml_entity.take();
        let mut attributes = self.saml_attributes.take();
        if let Some(preset) = spec.preset {
            let why = format!("the preset {} needs {}", preset.name, preset.tenant);
            let tenant = self.tenant.take().filter(|tenant| preset.is_tenant(tenant));
            let tenant = tenant.ok_or_else(|| Error::invalid(why).hint("--tenant NAME"))?;
            let fill = |text: &str| text.replace("{tenant}", &tenant);
            entity.get_or_insert(fill(preset.entity_id));
            attributes
                .get_or_insert_default()
                .extend(preset.attributes.iter().map(|attribute| fill(attribute)));
            self.redirect_uris.push(fill(preset.consumer));
            self.preset = None;
        }
        if self.tenant.is_some() {
            return Err(
                Error::invalid("a tenant can only be used with a SAML preset").hint("--preset aws"),
            );
        }
        if let Some(file) = self.metadata.take() {
            let app = read_metadata(&file, files)?;
            entity.get_or_insert(app.entity_id.clone());
            self.redirect_uris.extend_from_slice(&app.consumers);
            spec.metadata = Some(app);
        }
        let wanted = [
            (
                SAML_ENTITY,
                AttributeSyntax::Oauth(OauthSyntax::ClientId),
                entity.map(|entity| vec![entity]),
            ),
            (
                SAML_ATTRIBUTE,
                AttributeSyntax::Oauth(OauthSyntax::SamlAttribute),
                attributes,
            ),
            (
                SAML_KEY,
                AttributeSyntax::Line { bytes_max: 16 },
                self.saml_key.take().map(|key| vec![key]),
            ),
            (
                SAML_SCOPE,
                AttributeSyntax::Oauth(OauthSyntax::SamlScope),
                self.saml_scope.take().map(|scope| vec![scope]),
            ),
            (
                SAML_RELAY_STATE,
                AttributeSyntax::Line { bytes_max: 2048 },
                self.saml_relay_state.take().map(|state| vec![state]),
            ),
        ];
        for (attribute, syntax, texts) in wanted {
            if let Some(texts) = texts {
                let values = texts.iter().map(|text| valid(syntax, text, attribute));
                spec.attributes
                    .push((attribute, distinct(values.collect::<Result<_, _>>()?)));
            }
        }
        spec.attributes.extend(
            self.flags
                .attributes(|protocols| protocols == Protocols::Saml),
        );
        Ok(spec)
    }
}

fn read_metadata(file: &Path, files: &dyn Files) -> Result<ServiceProvider> {
    let context = format!("cannot read {}", files.describe("the metadata", file));
    let invalid = |why: String| Error::input(why).after(&context);
    let text = files.read(file).map_err(|why| invalid(why.to_string()))?;
    ServiceProvider::parse(&text).map_err(|why| invalid(why.to_string()))
}
