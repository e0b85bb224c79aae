//! The forms that request access: to one app, or to any group that takes requests.

use quorid_directory::ObjectId;
use quorid_service::{
    ServiceError,
    delegation::{GroupSummary, Offer},
};

use super::{DESCRIPTION_CHARS_MAX, duration};
use crate::{
    console::visit::Visit,
    html::{
        forms::ACTION,
        page::{FormInputType, HtmlFormField, Page, PageForm, PageSection, shortened},
    },
    url::Url,
};

/// Creates the page for the app that the query or the form names. `None` if the visitor cannot
/// request it, for whatever reason.
pub(super) fn app_page(
    visit: &Visit,
    is_pending: impl Fn(ObjectId) -> bool,
) -> Result<Option<Page>, ServiceError> {
    let language = visit.language;
    let Ok(id) = visit.parameter("app").parse::<ObjectId>() else {
        return Ok(None);
    };
    let choices = choices(visit, Some(&id), is_pending)?;
    let mut apps = choices.iter().flat_map(|(_, offer)| &offer.apps);
    let Some(app) = apps.find(|app| app.id == id) else {
        return Ok(None);
    };
    let mut section = PageSection::default();
    let mut form = form(visit);
    form.hidden.push(("app", id.to_string()));
    // If only one group gives access to the app, there is nothing to choose.
    if let [(group, offer)] = choices.as_slice() {
        form.hidden.push(("group", group.id.to_string()));
        section = section.fact(
            language.text("home-access"),
            Offer::title(Some(offer), &group.name),
        );
        if !group.description.is_empty() {
            section = section.fact(language.text("owners-description"), &group.description);
        }
        section = section.fact(language.text("owners-duration"), duration(language, offer));
    } else {
        form.fields.insert(0, group_field(visit, &choices));
    }
    let title = language.format("owners-ask-app", &[("app", &app.registration.name)]);
    let page = Page::new(title).language(language);
    Ok(Some(page.section(section.form(form))))
}

/// Creates the section that offers every group that the visitor can request.
pub(super) fn section(
    visit: &Visit,
    is_pending: impl Fn(ObjectId) -> bool,
) -> Result<PageSection, ServiceError> {
    let section = PageSection::new(visit.language.text("owners-ask"));
    let choices = choices(visit, None, is_pending)?;
    if choices.is_empty() {
        return Ok(section.lead(visit.language.text("owners-none-requestable")));
    }
    let mut form = form(visit);
    form.fields.insert(0, group_field(visit, &choices));
    Ok(section.form(form))
}

/// Returns the groups that the visitor can request and has no pending request for, each with the
/// access that it gives. With `app`, only the groups for that app.
fn choices(
    visit: &Visit,
    app: Option<&ObjectId>,
    is_pending: impl Fn(ObjectId) -> bool,
) -> Result<Vec<(GroupSummary, Offer)>, ServiceError> {
    let delegation = visit.service().delegation();
    let mut choices = Vec::new();
    for group in delegation.requestable_groups(&visit.visitor.account, app)? {
        if !is_pending(group.id) {
            choices.extend(delegation.offer(&group.id)?.map(|offer| (group, offer)));
        }
    }
    Ok(choices)
}

fn group_field(visit: &Visit, choices: &[(GroupSummary, Offer)]) -> HtmlFormField {
    let language = visit.language;
    let options = choices.iter().map(|(group, offer)| {
        let mut parts = vec![
            Offer::title(Some(offer), &group.name),
            duration(language, offer),
            shortened(&group.description, DESCRIPTION_CHARS_MAX),
        ];
        parts.retain(|part| !part.is_empty());
        (group.id.to_string(), parts.join(" \u{b7} "))
    });
    let label = language.text("home-access");
    HtmlFormField::new("group", label, visit.parameter("group"))
        .with_input(FormInputType::Choice(options.collect()))
}

/// Creates the form without its group.
fn form(visit: &Visit) -> PageForm {
    let language = visit.language;
    let label = language.text("access-reason");
    let reason = HtmlFormField::new("reason", label, visit.form.get("reason"))
        .with_help(language.text("owners-reason-help"));
    PageForm::new(Url::Requests, language.text("owners-send"))
        .hidden(ACTION, "ask")
        .field(reason.required())
}
