//! The properties of an app that uses SAML, from metadata or a preset.

use std::path::Path;

use quorid_directory::app_options::Protocols;
use quorid_presets::SamlPreset;
use quorid_saml::ServiceProvider;

use super::{AppSpec, as_list, push_checked};
use crate::{
    Error, Files, Result,
    apps::attribute::{SAML_ATTRIBUTE, SAML_ENTITY, SAML_KEY, SAML_RELAY_STATE, SAML_SCOPE},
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
    /// Moves the SAML options out of `self`, including `preset` if it names a SAML preset. Adds the
    /// assertion consumer URLs of that preset and of the metadata to `self.redirect_uris`.
    pub(super) fn take_saml(&mut self, files: &dyn Files) -> Result<SamlSpec> {
        let mut spec = SamlSpec {
            preset: self.preset.as_deref().and_then(SamlPreset::named),
            ..SamlSpec::default()
        };
        let mut entity = self.saml_entity.take();
        let mut mappings = self.saml_attributes.take();
        if let Some(preset) = spec.preset {
            // `preset.tenant` describes what the app calls its tenant.
            let why = format!("the preset {} needs {}", preset.name, preset.tenant);
            let tenant = self.tenant.take().filter(|tenant| preset.is_tenant(tenant));
            let tenant = tenant.ok_or_else(|| {
                Error::invalid(why)
                    .with_field("tenant")
                    .hint("--tenant NAME")
            })?;
            let fill = |text: &str| text.replace("{tenant}", &tenant);
            entity.get_or_insert(fill(preset.entity_id));
            mappings
                .get_or_insert_default()
                .extend(preset.attributes.iter().map(|attribute| fill(attribute)));
            self.redirect_uris.push(fill(preset.consumer));
            self.preset = None;
        }
        // A SAML preset would have taken the tenant above.
        if self.tenant.is_some() {
            return Err(
                Error::invalid("a tenant can only be used with a SAML preset")
                    .with_field("tenant")
                    .hint("--preset aws"),
            );
        }
        if let Some(file) = self.metadata.take() {
            let app = read_metadata(&file, files).map_err(|error| error.with_field("metadata"))?;
            entity.get_or_insert(app.entity_id.clone());
            self.redirect_uris.extend_from_slice(&app.consumers);
            spec.metadata = Some(app);
        }
        for (attribute, texts) in [
            (SAML_ENTITY, as_list(entity)),
            (SAML_ATTRIBUTE, mappings),
            (SAML_KEY, as_list(self.saml_key.take())),
            (SAML_SCOPE, as_list(self.saml_scope.take())),
            (SAML_RELAY_STATE, as_list(self.saml_relay_state.take())),
        ] {
            push_checked(&mut spec.attributes, attribute, texts)?;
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
    let invalid = |why: String| Error::input(why).context(&context);
    let text = files.read(file).map_err(|why| invalid(why.to_string()))?;
    ServiceProvider::parse(&text).map_err(|why| invalid(why.to_string()))
}
