//! The form with the attributes of an app, an API or a machine.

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
        model::fields::{self, WebFormWithErrors},
        visit::Visit,
    },
    html::page::{FormInputType, HtmlFormField, PageForm, PageSection},
};

/// Gives the input for a built-in attribute the wording that it has on the pages of apps.
pub(super) fn worded(attribute: AttributeNumber, mut field: HtmlFormField) -> HtmlFormField {
    let Some(option) = OPTIONS.iter().find(|option| option.attribute == attribute) else {
        return field;
    };
    option.label.clone_into(&mut field.label);
    if !option.hint.is_empty() {
        field.help = Some(option.hint.to_owned());
    }
    if let Some([unset, set]) = option.choices {
        // A boolean attribute can be off by being absent or `false`. The "off" choice keeps the
        // stored variant, so that saving the form changes nothing.
        let unset_value = if field.value == "false" { "false" } else { "" };
        field.input = FormInputType::choice(vec![(unset_value, unset), ("true", set)]);
    }
    field
}

/// The form with the options that apply. Other attributes are on the page of the service account.
pub(super) fn section(
    visit: &Visit,
    reading: &Reader,
    app: &DirectoryObject,
    may: &BTreeSet<AttributeNumber>,
    given: Option<&WebFormWithErrors<'_>>,
) -> Result<PageSection, ServiceError> {
    let parsed = App::parse(app);
    let options = OPTIONS.iter().filter(|option| {
        option.protocols.contains(parsed.protocol)
            && parsed
                .kinds()
                .iter()
                .any(|kind| option.kinds.contains(kind))
    });
    let mut inputs = fields::fields(reading, &visit.zone, app, may, given)?;
    let mut ordered = Vec::new();
    let mut section = None;
    for option in options {
        let name = reading
            .schema()
            .by_number(option.attribute)
            .map(fields::name);
        let position = name.and_then(|name| inputs.iter().position(|input| input.name == name));
        let Some(position) = position else {
            continue;
        };
        let mut input = worded(option.attribute, inputs.swap_remove(position));
        input.is_required |= option.attribute == REDIRECT_URI && parsed.kind == Kind::App;
        if section != Some(option.section) {
            section = Some(option.section);
            input.legend = Some(option.section.title());
        }
        ordered.push(input);
    }
    Ok(PageSection::new("Details").form(PageForm {
        to: path(&app.id).into(),
        hidden: vec![("version", app.version.etag())],
        fields: ordered,
        submit: "Save",
        has_dry_run: true,
        ..PageForm::default()
    }))
}
