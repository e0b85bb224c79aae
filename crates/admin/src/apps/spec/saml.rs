//! The properties of an app that uses SAML, from metadata or a preset.

use std::path::Path;

use quorid_directory::{SAML_ATTRIBUTE, SAML_ENTITY};
use quorid_presets::SamlPreset;
use quorid_saml::ServiceProvider;

use super::AppSpec;
use crate::{Error, Files, Result};

/// Properties that only SAML apps have.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SamlSpec {
    /// The preset from the app catalog.
    pub preset: Option<&'static SamlPreset>,
    /// The app's metadata.
    pub metadata: Option<ServiceProvider>,
}

impl AppSpec {
    /// Takes the metadata out of `self`, and `preset` if it names a SAML preset. Adds the options
    /// and the assertion consumer URLs that they supply.
    pub(super) fn take_saml(&mut self, files: &dyn Files) -> Result<SamlSpec> {
        let mut spec = SamlSpec {
            preset: self.preset.as_deref().and_then(SamlPreset::named),
            ..SamlSpec::default()
        };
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
            self.options
                .set_default(SAML_ENTITY, &fill(preset.entity_id));
            let mut mappings = self.options.take(SAML_ATTRIBUTE).unwrap_or_default();
            mappings.extend(preset.attributes.iter().map(|attribute| fill(attribute)));
            self.options.set(SAML_ATTRIBUTE, mappings);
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
            self.options.set_default(SAML_ENTITY, &app.entity_id);
            self.redirect_uris.extend_from_slice(&app.consumers);
            spec.metadata = Some(app);
        }
        Ok(spec)
    }
}

fn read_metadata(file: &Path, files: &dyn Files) -> Result<ServiceProvider> {
    let context = format!("cannot read {}", files.describe("the metadata", file));
    let invalid = |why: String| Error::input(why).context(&context);
    let text = files.read(file).map_err(|why| invalid(why.to_string()))?;
    ServiceProvider::parse(&text).map_err(|why| invalid(why.to_string()))
}
