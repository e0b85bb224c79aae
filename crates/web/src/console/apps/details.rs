//! The form with the attributes of an app, an API or an M2M application.

use std::collections::BTreeSet;

use quorid_directory::{
    API_ADDRESS, API_SCOPE, APP_ADDRESS, APP_NAME, AttributeNumber, CALLS_API, CLIENT_ALIAS,
    DirectoryObject, LOGIN_NAME, REDIRECT_URI, SAML_ENTITY, Section,
    app::{App, Kind},
    app_options::{AppOption, OPTIONS},
};
use quorid_service::{Reader, ServiceError};

use super::path;
use crate::{
    console::{
        model::fields::{self, RejectedForm},
        visit::Visit,
    },
    html::page::{PageForm, PageSection},
};

/// The options that are never folded.
const COMMON: [AttributeNumber; 7] = [
    APP_NAME,
    LOGIN_NAME,
    APP_ADDRESS,
    REDIRECT_URI,
    SAML_ENTITY,
    API_ADDRESS,
    API_SCOPE,
];

/// Creates the form with the options that apply to the app's protocol and kinds. Other attributes
/// are on the page of the service account.
pub(super) fn section(
    visit: &Visit,
    reader: &Reader,
    app: &DirectoryObject,
    editable: &BTreeSet<AttributeNumber>,
    submitted: Option<&RejectedForm<'_>>,
) -> Result<PageSection, ServiceError> {
    let parsed = App::parse(app);
    let options = OPTIONS.iter().filter(|option| {
        option.protocols.contains(parsed.protocol)
            && parsed
                .kinds()
                .iter()
                .any(|kind| option.kinds.contains(kind))
    });
    // Create inputs for all attributes, then pick those of the options, in the order of `OPTIONS`.
    let mut inputs = fields::fields(reader, &visit.zone, app, editable, submitted)?;
    let mut ordered = Vec::new();
    for option in options {
        let Some(row) = reader.schema().by_number(option.attribute) else {
            continue;
        };
        let name = fields::name(row);
        let Some(position) = inputs.iter().position(|input| input.name == name) else {
            continue;
        };
        let mut input = fields::as_app_option(row, inputs.swap_remove(position));
        input.is_required |= option.attribute == REDIRECT_URI && parsed.kind == Kind::App;
        ordered.push((folded_section(option, parsed.kind), input));
    }
    Ok(PageSection::new("Details").form(PageForm {
        hidden: vec![("version", app.version.etag())],
        fields: fields::fold_sections(ordered),
        dry_run: Some("Show changes"),
        ..PageForm::new(path(&app.id), "Save")
    }))
}

/// The section that an option is folded into. `None` for a common option.
fn folded_section(option: &AppOption, kind: Kind) -> Option<Section> {
    let attribute = option.attribute;
    if COMMON.contains(&attribute) || (attribute == CALLS_API && kind == Kind::Machine) {
        None
    } else if attribute == CLIENT_ALIAS {
        // It would be the only option in its section.
        Some(Section::Credentials)
    } else {
        Some(option.section)
    }
}
