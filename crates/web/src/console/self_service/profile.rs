//! *My account*: what the directory has about the visitor, and the form for the part that everybody
//! may change. Both are translated.

use quorid_directory::{ObjectSelector, SchemaAttribute, WriteAccess, providers::has_link};
use quorid_service::ServiceError;

use super::own;
use crate::{
    console::{
        authentication::recovery,
        model::{
            fields::{self, RejectedForm},
            labels,
            subject::Subject,
        },
        visit::Visit,
    },
    html::page::{Page, PageForm, PageSection},
    url::Url,
};

pub(crate) fn selector(visit: &Visit) -> ObjectSelector {
    ObjectSelector::AccountId(visit.visitor.account.id)
}

pub(crate) async fn page(visit: &Visit) -> Result<Page, ServiceError> {
    let Subject { reader, object, .. } = Subject::read(visit, &selector(visit)).await?;
    let language = visit.language;
    let mut details = PageSection::new(language.text("profile-details"));
    for row in reader.schema().rows() {
        let value = fields::readable_values(&reader, &visit.zone, row, &object)?;
        if let Some(label) = labels::for_owner(language, row)
            && !value.is_empty()
        {
            details = details.fact(&label, value);
        }
    }
    let mut groups: Vec<_> = reader
        .memberships(&object.id)?
        .into_iter()
        .map(|membership| membership.name)
        .collect();
    groups.sort_by_cached_key(|name| name.to_lowercase());
    if !groups.is_empty() {
        details = details.fact(language.text("profile-groups"), groups.join(", "));
    }
    let password_label = if visit.has_password() {
        "profile-password"
    } else {
        "password-first"
    };
    let mut page = Page::new(language.text("profile-title"))
        .language(language)
        .with_success(success_message(visit))
        .button(language.text("profile-edit"), Url::EditProfile);
    if own::has_password_at_source(visit)? {
        let text = language.text("password-at-source");
        details = details.fact(language.text("login-password"), text);
    } else if own::may_set_password(visit)? {
        page = page.link(language.text(password_label), Url::OwnPassword);
    }
    page = page
        .link(language.text("profile-factors"), Url::Factors)
        .link(language.text("profile-sessions"), Url::Sessions)
        .link(
            language.text("profile-history"),
            Url::AccountHistory(object.id),
        )
        .link(language.text("profile-tokens"), Url::Tokens(object.id));
    if has_link(&visit.visitor.account) || !visit.service().providers().offers()?.is_empty() {
        page = page.link(language.text("providers-title"), Url::OwnLinks);
    }
    if !visit
        .service()
        .groups()
        .joinable_groups(&visit.visitor)?
        .is_empty()
    {
        page = page.link(language.text("access-title"), Url::Access);
    }
    page.sections.extend(recovery::warning(visit)?);
    crate::console::groups::requests::with_link(visit, page.section(details))
}

/// Message about the action that has led to the visitor's start page or to *My account*.
pub(crate) fn success_message(visit: &Visit) -> &'static str {
    let language = visit.language;
    match visit.query.get("done") {
        "saved" => language.text("profile-saved"),
        "password" => language.text("profile-password-changed"),
        "welcome" => language.text("profile-welcome"),
        _ => "",
    }
}

pub(crate) async fn form_page(
    visit: &Visit,
    submitted: Option<RejectedForm<'_>>,
) -> Result<Page, ServiceError> {
    let Subject {
        reader,
        object,
        mut allowed,
    } = Subject::read(visit, &selector(visit)).await?;
    let language = visit.language;
    let schema = reader.schema();
    let is_owner_writable = |row: &SchemaAttribute| row.changed_by == WriteAccess::Owner;
    allowed
        .attributes
        .retain(|attribute| schema.by_number(*attribute).is_some_and(is_owner_writable));
    let mut inputs = fields::fields(
        &reader,
        &visit.zone,
        &object,
        &allowed.attributes,
        submitted.as_ref(),
    )?;
    labels::translate_own(language, schema, &mut inputs, submitted.as_ref());
    let form = PageForm::new(Url::Profile, language.text("profile-save"))
        .hidden("version", object.version.etag())
        .hidden(fields::ZONE_FIELD, visit.zone.name())
        .fields(inputs);
    Ok(Page::new(language.text("profile-title"))
        .language(language)
        .lead(language.text("profile-other-details"))
        .link(language.text("profile-cancel"), Url::Profile)
        .form(form))
}
