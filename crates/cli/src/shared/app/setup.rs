//! Prints the settings to enter in an app.

use std::path;

use quorid_admin::apps::setup::SECRET_PLACEHOLDER;
use quorid_api::proto::AppSetup;
use quorid_presets::HIDDEN_SECRET;

use crate::shared::{
    context::Context,
    record::{Fields, if_empty, prefixed},
    terminal::{STRONG, escape_lines},
};

/// Absolute path of the cluster's CA certificate on this host.
pub(crate) fn ca_file(context: &Context) -> String {
    let path = path::absolute(&context.ca).unwrap_or_default();
    path.to_string_lossy().into_owned()
}

/// Puts a client secret into the settings. `secret` is empty unless it was just generated.
pub(crate) fn insert_secret(setup: &mut AppSetup, secret: &str) {
    for text in setup.notes.iter_mut().chain([&mut setup.settings]) {
        *text = text.replace(SECRET_PLACEHOLDER, if_empty(secret, HIDDEN_SECRET));
    }
}

/// Returns paragraphs to append to the description of an app: its SAML endpoints, the setup steps,
/// and the settings to paste.
pub(crate) fn to_text(setup: &AppSetup) -> String {
    let mut rows = Fields::default();
    if let Some(saml) = &setup.saml {
        rows.push("metadata URL", &saml.app_metadata_url);
        rows.push("our entity id", &saml.entity_id);
        rows.push("login URL", &saml.login_url);
        rows.push("certificate URL", &saml.certificate_url);
        rows.push("start link", &saml.start_url);
    }
    let mut text = prefixed("\n\n", &rows.to_text());
    text += &prefixed("\n\n", &escape_lines(&setup.notes));
    if !setup.settings.is_empty() {
        // The settings need no escaping: they consist of a built-in template and validated values.
        let heading = &setup.settings_heading;
        text += &format!("\n\n{STRONG}{heading}:{STRONG:#}\n\n{}", setup.settings);
    }
    text
}
