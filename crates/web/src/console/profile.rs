//! *My account*: what the directory has about the visitor, and the form for the part that everybody may change. Both are
//! translated.

use quorid_directory::{LOCALE, ObjectSelector, SchemaAttribute, WriteAccess, provider::has_link};
use quorid_languages::Language;
use quorid_service::ServiceError;

use super::{
    fields::{self, WebFormWithErrors},
    own,
    subject::Subject,
    visit::Visit,
};
use crate::{
    html::page::{FormInputType, HtmlFormField, Page, PageForm, PageSection},
    url::Url,
};

/// The built-in attributes that the page shows, each with the message of its label.
const LABELS: [(&str, &str); 21] = [
    ("login_name", "profile-login-name"),
    ("real_name", "profile-real-name"),
    ("given_name", "profile-given-name"),
    ("family_name", "profile-family-name"),
    ("mail", "profile-mail"),
    ("phone", "profile-phone"),
    ("title", "profile-job-title"),
    ("department", "profile-department"),
    ("employee_number", "profile-employee-number"),
    ("locale", "profile-locale"),
    ("zone", "profile-zone"),
    ("ssh_public_key", "profile-ssh-keys"),
    ("description", "profile-description"),
    ("posix_number", "profile-posix-number"),
    ("home", "profile-home"),
    ("shell", "profile-shell"),
    ("gecos", "profile-gecos"),
    ("valid_from", "profile-valid-from"),
    ("expires", "profile-expires"),
    ("manager", "profile-manager"),
    ("external_id", "profile-external-id"),
];

/// The languages that the form offers, each in its own words.
const LANGUAGES: [(&str, &str); 5] = [
    ("de", "Deutsch"),
    ("en", "English"),
    ("es", "Español"),
    ("fr", "Français"),
    ("pt", "Português"),
];

pub(super) fn selector(visit: &Visit) -> ObjectSelector {
    ObjectSelector::AccountId(visit.visitor.account.id)
}

pub(super) async fn page(visit: &Visit) -> Result<Page, ServiceError> {
    let Subject {
        reading, object, ..
    } = Subject::read(visit, &selector(visit)).await?;
    let language = visit.language;
    let mut details = PageSection::new(language.text("profile-details"));
    for row in reading.schema().rows() {
        let value = fields::readable_values(&reading, &visit.zone, row, &object)?;
        if let Some(label) = label(language, row).filter(|_| !value.is_empty()) {
            details = details.fact(&label, value);
        }
    }
    let mut groups: Vec<_> = reading
        .memberships(&object.id)?
        .into_iter()
        .map(|it| it.name)
        .collect();
    groups.sort_by_cached_key(|it| it.to_lowercase());
    if !groups.is_empty() {
        details = details.fact(language.text("profile-groups"), groups.join(", "));
    }
    let password = if visit.has_password() {
        "profile-password"
    } else {
        "password-first"
    };
    let mut page = Page::new(language.text("profile-title"))
        .language(language)
        .with_success(success_message(visit))
        .button(language.text("profile-edit"), Url::EditProfile);
    if own::may_set_password(visit)? {
        page = page.link(language.text(password), Url::OwnPassword);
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
    if !visit.service().joinable_groups(&visit.visitor)?.is_empty() {
        page = page.link(language.text("access-title"), Url::Access);
    }
    Ok(page.section(details))
}

/// Message about the action that has led to the visitor's start page or to *My account*.
pub(super) fn success_message(visit: &Visit) -> &'static str {
    match visit.query.get("done") {
        "saved" => visit.language.text("profile-saved"),
        "password" => visit.language.text("profile-password-changed"),
        "welcome" => visit.language.text("profile-welcome"),
        _ => "",
    }
}

pub(super) async fn form_page(
    visit: &Visit,
    given: Option<WebFormWithErrors<'_>>,
) -> Result<Page, ServiceError> {
    let Subject {
        reading,
        object,
        mut allowed,
    } = Subject::read(visit, &selector(visit)).await?;
    let (language, schema) = (visit.language, reading.schema());
    let is_own = |row: &SchemaAttribute| row.changed_by == WriteAccess::Owner;
    allowed
        .attributes
        .retain(|it| schema.by_number(*it).is_some_and(is_own));
    let mut inputs = fields::fields(
        &reading,
        &visit.zone,
        &object,
        &allowed.attributes,
        given.as_ref(),
    )?;
    for input in &mut inputs {
        if let Some(row) = schema
            .rows()
            .iter()
            .find(|row| fields::name(row) == input.name)
        {
            let is_invalid = given
                .as_ref()
                .is_some_and(|it| it.wrong.contains_key(&row.number));
            translate(language, row, input, is_invalid);
        }
    }
    let form = PageForm {
        to: Url::Profile.into(),
        hidden: vec![
            ("version", object.version.etag()),
            (fields::ZONE_FIELD, visit.zone.name().to_owned()),
        ],
        fields: inputs,
        submit: language.text("profile-save"),
        ..PageForm::default()
    };
    Ok(Page::new(language.text("profile-title"))
        .language(language)
        .lead(language.text("profile-other-details"))
        .link(language.text("profile-cancel"), Url::Profile)
        .section(PageSection::default().form(form)))
}

fn translate(
    language: Language,
    row: &SchemaAttribute,
    input: &mut HtmlFormField,
    is_invalid: bool,
) {
    if let Some(label) = label(language, row) {
        input.label = label;
    }
    input.help = match row.usual_name() {
        Some("zone") => Some(language.text("profile-zone-help").to_owned()),
        Some("ssh_public_key") => Some(language.text("profile-ssh-keys-help").to_owned()),
        _ => (row.values_max > 1).then(|| language.text("profile-lines-help").to_owned()),
    };
    // The rules give their reasons only in English.
    if is_invalid && language != Language::ENGLISH {
        input.error = Some(language.text("profile-invalid").to_owned());
    }
    if row.number == LOCALE {
        let mut choices = vec![("", language.text("profile-browser-language"))];
        choices.extend(LANGUAGES);
        if choices.iter().all(|(tag, _)| *tag != input.value) {
            choices.push((&input.value, &input.value));
        }
        input.input = FormInputType::choice(choices);
    }
}

/// Label of an attribute. `None` for those that only the staff needs, such as `locked_until`.
fn label(language: Language, row: &SchemaAttribute) -> Option<String> {
    let Some(usual) = row.usual_name() else {
        return Some(fields::label(row));
    };
    let (_, message) = LABELS.iter().find(|(name, _)| *name == usual)?;
    Some(language.text(message).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_form_offers_every_language() {
        let offered = LANGUAGES.map(|(tag, _)| tag);
        let missing = Language::all().filter(|it| !offered.contains(&it.tag()));
        assert_eq!(missing.map(Language::tag).collect::<Vec<_>>(), [""; 0]);
    }
}
