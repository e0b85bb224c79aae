//! The form with the attributes of an app, an API or an M2M application.

use std::collections::BTreeSet;

use quorid_directory::{
    AttributeNumber, DirectoryObject, REDIRECT_URI,
    app::{App, Kind},
    app_options::OPTIONS,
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
    // The first input of each group of options gets the heading of that group.
    let mut inputs = fields::fields(reader, &visit.zone, app, editable, submitted)?;
    let mut ordered = Vec::new();
    let mut current_group = None;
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
        if current_group != Some(option.section) {
            current_group = Some(option.section);
            input.legend = Some(option.section.title());
        }
        ordered.push(input);
    }
    Ok(PageSection::new("Details").form(PageForm {
        hidden: vec![("version", app.version.etag())],
        fields: ordered,
        dry_run: Some("Show changes"),
        ..PageForm::new(path(&app.id), "Save")
    }))
}
