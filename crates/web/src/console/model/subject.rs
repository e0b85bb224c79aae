//! The common parts of the pages of accounts, groups and apps: the object, its paths, and the
//! sections that all of them have.

use http::StatusCode;
use quorid_directory::{
    DISABLED, DirectoryObject, GROUP_NAME, GroupName, HOLDS, Hold, LOGIN_NAME, MIGRATED_STATE,
    MIGRATED_VALUES, ObjectId, ObjectKind, ObjectSelector, PROVIDER_LINK, REAL_NAME, ROLE,
    Rejection, Role, SECOND_FACTORS, SOURCE_ATTRIBUTES, SOURCE_REVOCATIONS, Username,
};
use quorid_languages::Language;
use quorid_service::{AllowedObjectActions, Reader, ServiceError};

use super::{fields, labels};
use crate::{
    console::{Reply, visit::Visit},
    html::{
        icons::Icon,
        page::{Avatar, HtmlTableCell, PageForm, PageSection, day},
    },
    url::Url,
};

/// The answer to a form on the page of an object, or the status and text with which that page is
/// shown again.
pub(crate) type FormOutcome = Result<Reply, (StatusCode, String)>;

/// The account or group that a page is about, as the visitor sees it.
pub(crate) struct Subject {
    pub(crate) reader: Reader,
    pub(crate) object: DirectoryObject,
    pub(crate) allowed: AllowedObjectActions,
}

impl Subject {
    pub(crate) async fn read(
        visit: &Visit,
        selector: &ObjectSelector,
    ) -> Result<Self, ServiceError> {
        let reader = visit.reader().await?;
        let object = get(&reader, selector)?;
        let allowed = visit.allowed_actions(&object).await?;
        Ok(Self {
            reader,
            object,
            allowed,
        })
    }
}

/// URL path of the web console page for an account or group.
pub(crate) fn path(kind: ObjectKind, id: ObjectId) -> Url<'static> {
    match kind {
        ObjectKind::User | ObjectKind::Service => Url::Account(id),
        ObjectKind::Group => Url::Group(id),
    }
}

pub(crate) fn avatar(object: &DirectoryObject) -> Avatar {
    match object.kind {
        ObjectKind::User => Avatar::for_account(object.name(), object.text(REAL_NAME)),
        ObjectKind::Service => Avatar::with_icon(object.name(), Icon::Terminal),
        ObjectKind::Group => Avatar::with_icon(object.name(), Icon::Group),
    }
}

/// Creates the table cell with an object's name, which links to its page.
pub(crate) fn link(object: &DirectoryObject) -> HtmlTableCell {
    HtmlTableCell::link(object.name(), path(object.kind, object.id))
}

/// URL path of the page for the object that an id selects, or of the start page for a name.
pub(crate) fn path_of(selector: &ObjectSelector) -> Url<'static> {
    match selector {
        ObjectSelector::AccountId(id) => path(ObjectKind::User, *id),
        ObjectSelector::GroupId(id) => path(ObjectKind::Group, *id),
        ObjectSelector::Username(_) | ObjectSelector::GroupName(_) => Url::Console,
    }
}

/// URL path of the page from which the visitor acted on an object. An app has two pages: its own,
/// and that of its service account.
pub(crate) fn path_here(visit: &Visit, selector: &ObjectSelector) -> Url<'static> {
    if let ObjectSelector::AccountId(id) = selector
        && is_app_page(visit)
    {
        return Url::App(*id);
    }
    if is_profile(visit) {
        Url::Profile
    } else {
        path_of(selector)
    }
}

pub(crate) fn is_profile(visit: &Visit) -> bool {
    visit.path == "account"
}

pub(crate) fn is_app_page(visit: &Visit) -> bool {
    visit.path.starts_with("apps/")
}

/// Reads an object. Fails if it does not exist, or if the visitor may not see it.
pub(crate) fn get(
    reader: &Reader,
    selector: &ObjectSelector,
) -> Result<DirectoryObject, ServiceError> {
    reader
        .find(selector)?
        .ok_or_else(|| missing(reader, selector))
}

pub(crate) fn missing(reader: &Reader, selector: &ObjectSelector) -> ServiceError {
    let object = selector.clone();
    ServiceError::rejected(Rejection::NotFound { object }, reader.revision())
}

/// Creates the section *Delete* for the page of an account or group.
pub(crate) fn delete_section(
    visit: &Visit,
    language: Language,
    to: Url<'_>,
    object: &DirectoryObject,
) -> PageSection {
    let form = PageForm::new(to, language.text("desk-delete"))
        .hidden("version", object.version.etag())
        .danger();
    let section = PageSection::new(language.text("desk-delete"))
        .lead(language.text("desk-delete-lead"))
        .form(form);
    if visit.has(Role::UserManager) {
        return section.quiet_action(language.text("desk-delete-effects"), to);
    }
    section
}

fn hold_label(language: Language, hold: &Hold) -> String {
    match hold {
        Hold::Manual => language.text("desk-hold-manual").to_owned(),
        Hold::Inactivity => language.text("desk-hold-inactivity").to_owned(),
        Hold::Scim(client) => language.format("desk-hold-scim", &[("name", client)]),
        Hold::Source(source) => language.format("desk-hold-source", &[("name", source)]),
    }
}

/// Creates the page section with the attributes that the visitor can read.
pub(crate) fn facts(
    visit: &Visit,
    reader: &Reader,
    object: &DirectoryObject,
) -> Result<PageSection, ServiceError> {
    let language = visit.language;
    let mut section = PageSection::new(language.text("profile-details"));
    // The title, the badge and the sign-in methods show these.
    let shown_elsewhere = [
        LOGIN_NAME,
        GROUP_NAME,
        DISABLED,
        HOLDS,
        SECOND_FACTORS,
        PROVIDER_LINK,
    ];
    // Only the next sync or migration has a use for these.
    let sync_state = [
        MIGRATED_STATE,
        MIGRATED_VALUES,
        SOURCE_ATTRIBUTES,
        SOURCE_REVOCATIONS,
    ];
    // A *hold* is one reason why a user is disabled, such as an admin's decision or inactivity.
    let holds = object.holds();
    if object.kind == ObjectKind::User && !holds.is_empty() && reader.shows(object, HOLDS) {
        let holds = holds.iter().map(|hold| hold_label(language, hold));
        let label = language.text("desk-disabled-by");
        section = section.fact(label, holds.collect::<Vec<_>>().join("\n"));
    }
    for row in reader.schema().rows() {
        let value = if row.number == ROLE {
            fields::role_labels(language, object).join("\n")
        } else {
            fields::readable_values(reader, &visit.zone, row, object)?
        };
        let is_omitted = shown_elsewhere.contains(&row.number) || sync_state.contains(&row.number);
        if !value.is_empty() && !is_omitted {
            section = section.fact(&labels::for_staff(language, row), value);
        }
    }
    if let Some(login) = reader.last_login(&object.id)? {
        section = section.fact(language.text("desk-last-login"), day(login));
    }
    let created = visit.translated_time(object.created.time);
    let changed = visit.translated_time(object.changed.time);
    Ok(section
        .fact(language.text("desk-created"), created)
        .fact(language.text("desk-last-change"), changed)
        .setting(language.text("desk-id"), object.id))
}

/// Parses the URL path of an account's or group's web console page, without `/console/`.
pub(crate) fn selector(path: &str) -> Option<ObjectSelector> {
    let (kind, id) = path.split_once('/')?;
    match kind {
        "accounts" => id.parse().ok().map(ObjectSelector::AccountId),
        "groups" => id.parse().ok().map(ObjectSelector::GroupId),
        _ => None,
    }
}

pub(crate) fn account_selectors(ids: impl IntoIterator<Item = ObjectId>) -> Vec<ObjectSelector> {
    ids.into_iter().map(ObjectSelector::AccountId).collect()
}

/// Finds the group with a name that a visitor typed.
pub(crate) fn find_group(
    reader: &Reader,
    input: &str,
) -> Result<Option<DirectoryObject>, ServiceError> {
    match GroupName::parse(input.trim()) {
        Ok(name) => reader.find(&ObjectSelector::GroupName(name)),
        Err(_) => Ok(None),
    }
}

/// Finds the account with a username that a visitor typed.
pub(crate) fn find_account(
    reader: &Reader,
    input: &str,
) -> Result<Option<DirectoryObject>, ServiceError> {
    match Username::parse(input) {
        Ok(name) => reader.find(&ObjectSelector::Username(name)),
        Err(_) => Ok(None),
    }
}
