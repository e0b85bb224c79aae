//! The filters of the page *Activity*, parsed from its query parameters.

use quorid_directory::{ObjectKind, Revision, Time};
use quorid_service::{ChangeCategory, ChangeFilter, ChangeSubject, Reader, ServiceError};

use crate::{
    console::visit::Visit,
    html::page::{FormInputType, HtmlFormField, PageForm, SuggestionKind},
    url::Url,
};

/// The query parameters of the filters, which links to further results keep.
const PARAMETERS: [&str; 5] = ["object", "by", "kind", "change", "before"];

/// Value of a parameter, its label, and the condition that it stands for.
type Choice<T> = (&'static str, &'static str, T);

const KINDS: [Choice<ChangeSubject>; 4] = [
    ("person", "users", ChangeSubject::Object(ObjectKind::User)),
    ("group", "groups", ChangeSubject::Object(ObjectKind::Group)),
    (
        "service",
        "apps and services",
        ChangeSubject::Object(ObjectKind::Service),
    ),
    ("directory", "the directory", ChangeSubject::Directory),
];

const CHANGES: [Choice<ChangeCategory>; 6] = [
    ("created", "created", ChangeCategory::Created),
    ("attributes", "details", ChangeCategory::Attributes),
    ("members", "members", ChangeCategory::Members),
    (
        "credentials",
        "passwords, MFA, tokens",
        ChangeCategory::Credentials,
    ),
    ("deleted", "deleted", ChangeCategory::Deleted),
    ("restored", "restored", ChangeCategory::Restored),
];

/// Parses all filters except [`before`].
pub(super) fn parse(visit: &Visit, reader: &Reader) -> Result<ChangeFilter, ServiceError> {
    let text = |name| visit.query.get(name).trim();
    let subject = condition_for(&KINDS, text("kind"));
    let category = condition_for(&CHANGES, text("change"));
    ChangeFilter::new(reader, text("object"), text("by"), subject, category)
}

/// The time before which the changes were made.
pub(super) fn before(visit: &Visit) -> Option<Time> {
    visit.zone.picker_to_time(visit.query.get("before").trim())
}

fn condition_for<T: Copy>(choices: &[Choice<T>], value: &str) -> Option<T> {
    let found = choices.iter().find(|(known, ..)| *known == value);
    found.map(|(.., condition)| *condition)
}

pub(super) fn form(visit: &Visit) -> PageForm {
    let field = |name, label| HtmlFormField::new(name, label, visit.query.get(name));
    PageForm::search(Url::Changes, "Search")
        .field(field("object", "User or group"))
        .field(field("by", "Changed by").with_suggestions(SuggestionKind::Accounts))
        .field(field("kind", "Type").with_input(selection(&KINDS)))
        .field(field("change", "Change").with_input(selection(&CHANGES)))
        .field(field("before", "Before").with_input(FormInputType::DateTime))
}

/// Creates the drop-down list for a filter.
fn selection<T>(choices: &[Choice<T>]) -> FormInputType {
    let labels = choices.iter().map(|(value, label, _)| (*value, *label));
    FormInputType::choice([("", "any")].into_iter().chain(labels))
}

/// Returns the URL of the page with the visitor's filters. The page begins at the revision `until`,
/// or else with the newest change. With `is_complete`, the search continues until the page is full.
pub(super) fn url(visit: &Visit, until: Option<Revision>, is_complete: bool) -> String {
    let given = PARAMETERS.map(|name| (name, visit.query.get(name)));
    let query = form_urlencoded::Serializer::new(String::new())
        .extend_pairs(given.iter().filter(|(_, value)| !value.is_empty()))
        .extend_pairs(until.map(|until| ("until", until.to_string())))
        .extend_pairs(is_complete.then_some(("complete", "yes")))
        .finish();
    Url::Changes.with_query(query)
}
