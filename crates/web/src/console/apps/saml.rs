//! SAML parts of the pages of apps: metadata in the form of a new app, and the settings to enter in
//! the app.

use quorid_directory::{DirectoryObject, SAML_KEY};
use quorid_saml::{LOGIN_PATH, METADATA_PATH};
use quorid_service::Issuer;

use crate::{
    console::visit::Visit,
    html::page::{HtmlFormField, PageSection},
};

/// Whether the visitor has asked for the form of a new SAML app.
pub(super) fn is_chosen(visit: &Visit) -> bool {
    visit.parameter("protocol") == "saml"
}

pub(super) fn metadata_field(visit: &Visit) -> HtmlFormField {
    HtmlFormField::lines("metadata", "Metadata", visit.form.get("metadata"))
        .with_help("The app's service provider metadata, in XML.")
        .required()
}

pub(super) fn settings(section: PageSection, sso: &Issuer, app: &DirectoryObject) -> PageSection {
    let Some(certificate) = sso.saml_certificate(app.text(SAML_KEY)) else {
        return section.setting(
            "There is no SAML key yet. An admin can add one with",
            "quorid sso saml-key add",
        );
    };
    let metadata = sso.url.url(METADATA_PATH);
    section
        .setting("Metadata", format!("{metadata}?app={}", app.id))
        .setting("Entity ID", metadata)
        .setting("Login URL", sso.url.url(LOGIN_PATH))
        .setting("Certificate", certificate.to_pem())
}
