//! The filters of the page *Activity*, parsed from its query parameters.

use quorid_directory::{
    ChangeAuthor, ChangeMetadata, ChangeRecord, HistoryRecord, ObjectChangeKind, ObjectKind,
    PasswordEffect, Revision, Time,
};
use quorid_service::{Reader, ServiceError};

use crate::{
    console::{model::subject::find_account, visit::Visit},
    html::page::{FormInputType, HtmlFormField, PageForm, SuggestionKind},
    url::Url,
};

/// The query parameters of the filters, which links to further results keep.
const PARAMETERS: [&str; 5] = ["object", "by", "kind", "change", "before"];

/// Value of a parameter, its label, and the condition that it stands for.
type Choice<T> = (&'static str, &'static str, fn(&T) -> bool);

const KINDS: [Choice<HistoryRecord>; 4] = [
    ("person", "users", |record| {
        has_kind(record, ObjectKind::User)
    }),
    ("group", "groups", |record| {
        has_kind(record, ObjectKind::Group)
    }),
    ("service", "apps and services", |record| {
        has_kind(record, ObjectKind::Service)
    }),
    ("directory", "the directory", |record| {
        record.object().is_none()
    }),
];

const CHANGES: [Choice<ChangeRecord>; 6] = [
    ("created", "created", |change| {
        change.change_kind == ObjectChangeKind::Created
    }),
    ("attributes", "details", |change| {
        change.change_kind == ObjectChangeKind::Changed && !change.attributes.is_empty()
    }),
    ("members", "members", |change| !change.members.is_empty()),
    ("credentials", "passwords, MFA, tokens", |change| {
        change.password != PasswordEffect::Kept || !change.tokens.is_empty()
    }),
    ("deleted", "deleted", |change| {
        matches!(
            change.change_kind,
            ObjectChangeKind::Deleted | ObjectChangeKind::Purged
        )
    }),
    ("restored", "restored", |change| {
        change.change_kind == ObjectChangeKind::Restored
    }),
];

fn has_kind(record: &HistoryRecord, kind: ObjectKind) -> bool {
    record.object().is_some_and(|change| change.kind == kind)
}

/// The conditions that a change must meet. One that is empty or `None` matches every change.
pub(super) struct Filter {
    /// Part of the object's name, in lower case.
    object: String,
    /// Username of the author, the name in an admin's certificate, or `the server`.
    author: String,
    /// The account with the username `author`.
    account: Option<ChangeAuthor>,
    kind: Option<fn(&HistoryRecord) -> bool>,
    change: Option<fn(&ChangeRecord) -> bool>,
    /// The history search applies this one itself, so `matches` ignores it.
    pub(super) before: Option<Time>,
}

impl Filter {
    pub(super) fn parse(visit: &Visit, reader: &Reader) -> Result<Self, ServiceError> {
        let text = |name| visit.query.get(name).trim();
        let account = find_account(reader, text("by"))?;
        Ok(Self {
            object: text("object").to_lowercase(),
            author: text("by").to_owned(),
            account: account.map(|account| ChangeAuthor::Account(account.id)),
            kind: condition_for(&KINDS, text("kind")),
            change: condition_for(&CHANGES, text("change")),
            before: visit.zone.picker_to_time(text("before")),
        })
    }

    pub(super) fn matches(&self, record: &HistoryRecord) -> bool {
        let object = record.object();
        let has_name = |record: &ChangeRecord| record.name.to_lowercase().contains(&self.object);
        let has_change = |is_change: fn(&ChangeRecord) -> bool| object.is_some_and(is_change);
        // A change of the whole directory has no object, so a filter by change or name drops it.
        (self.author.is_empty() || self.matches_author(record.stamp()))
            && self.kind.is_none_or(|is_kind| is_kind(record))
            && self.change.is_none_or(has_change)
            && (self.object.is_empty() || object.is_some_and(has_name))
    }

    fn matches_author(&self, stamp: &ChangeMetadata) -> bool {
        if self.author == ChangeMetadata::SERVER_LABEL {
            return stamp.is_by_server();
        }
        matches!(&stamp.actor, ChangeAuthor::Admin(name) if name.as_str() == self.author)
            || Some(&stamp.actor) == self.account.as_ref()
    }
}

fn condition_for<T>(choices: &[Choice<T>], value: &str) -> Option<fn(&T) -> bool> {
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
