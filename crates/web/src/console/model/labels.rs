//! Translations of the labels of attributes, and of their fields in forms.
//!
//! The *owner* is a user on the page *My account*. The *staff* are the help desk, auditors, user
//! managers and admins, on the admin pages. A *message* is the id of a translated text.

use quorid_directory::{AccountType, DirectoryObject, LOCALE, Schema, SchemaAttribute};
use quorid_languages::Language;

use super::fields::{self, RejectedForm, row_of};
use crate::html::{
    local_time::VisitorTimeZone,
    page::{FormInputType, HtmlFormField},
};

/// The built-in attributes that *My account* shows, each with the message of its label.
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

/// The languages that the form offers, each by its native name.
const LANGUAGES: [(&str, &str); 5] = [
    ("de", "Deutsch"),
    ("en", "English"),
    ("es", "Español"),
    ("fr", "Français"),
    ("pt", "Português"),
];

/// Like [`LABELS`], for those that only the staff needs. The attributes of apps and providers keep
/// their names.
const STAFF_LABELS: [(&str, &str); 4] = [
    ("role", "desk-roles"),
    ("disabled", "desk-is-disabled"),
    ("locked_until", "desk-locked-until"),
    ("group_name", "desk-group-name"),
];

/// Headings of the sections of a form, with their messages.
const LEGENDS: [(&str, &str); 4] = [
    ("Contact", "desk-contact"),
    ("Organization", "desk-organisation"),
    ("Access", "desk-access"),
    ("Other", "desk-other"),
];

/// Returns the type of an object, such as "service account", for lists that mix types.
pub(crate) fn object_type(language: Language, object: &DirectoryObject) -> &'static str {
    language.text(match AccountType::from_object(object) {
        None => "desk-kind-group",
        Some(AccountType::User) => "desk-kind-user",
        Some(AccountType::ServiceAccount) => "desk-kind-service",
        Some(AccountType::App) => "desk-kind-app",
        Some(AccountType::Provider) => "desk-kind-provider",
    })
}

/// Label of an attribute on admin pages.
pub(crate) fn for_staff(language: Language, row: &SchemaAttribute) -> String {
    match staff_message(row) {
        Some(message) if language != Language::ENGLISH => language.text(message).to_owned(),
        Some(_) | None => fields::label(row),
    }
}

fn staff_message(row: &SchemaAttribute) -> Option<&'static str> {
    let mut known = LABELS.iter().chain(&STAFF_LABELS);
    let (_, message) = known.find(|(name, _)| row.builtin_name() == Some(name))?;
    Some(message)
}

/// Translates the fields of the form of *My account*.
pub(crate) fn translate_own(
    language: Language,
    schema: &Schema,
    inputs: &mut [HtmlFormField],
    submitted: Option<&RejectedForm<'_>>,
) {
    for input in inputs {
        if let Some(row) = row_of(schema, input) {
            translate(language, row, input, submitted);
        }
    }
}

/// Translates the fields of the form behind *Edit*.
pub(crate) fn translate_for_staff(
    language: Language,
    schema: &Schema,
    zone: &VisitorTimeZone,
    inputs: &mut [HtmlFormField],
    submitted: Option<&RejectedForm<'_>>,
) {
    if language == Language::ENGLISH {
        return;
    }
    for input in inputs {
        if let Some((_, message)) = LEGENDS
            .iter()
            .find(|(legend, _)| input.legend == Some(legend))
        {
            input.legend = Some(language.text(message));
        }
        if let Some(row) = row_of(schema, input).filter(|row| staff_message(row).is_some()) {
            translate(language, row, input, submitted);
            input.label = for_staff(language, row);
        }
        if matches!(input.input, FormInputType::DateTime) {
            input.help = Some(language.format("desk-zone", &[("zone", zone.name())]));
        }
    }
}

fn translate(
    language: Language,
    row: &SchemaAttribute,
    input: &mut HtmlFormField,
    submitted: Option<&RejectedForm<'_>>,
) {
    if let Some(label) = for_owner(language, row) {
        input.label = label;
    }
    input.help = match row.builtin_name() {
        Some("zone") => Some(language.text("profile-zone-help").to_owned()),
        Some("ssh_public_key") => Some(language.text("profile-ssh-keys-help").to_owned()),
        _ => (row.values_max > 1).then(|| language.text("profile-lines-help").to_owned()),
    };
    // Validation errors exist only in English.
    if submitted.is_some_and(|form| form.errors.contains_key(&row.number))
        && language != Language::ENGLISH
    {
        input.error = Some(language.text("profile-invalid").to_owned());
    }
    if row.number == LOCALE {
        let mut choices = vec![("", language.text("profile-browser-language"))];
        choices.extend(LANGUAGES);
        // Keep a stored locale that is not among the choices, so that saving does not change it.
        if choices.iter().all(|(tag, _)| *tag != input.value) {
            choices.push((&input.value, &input.value));
        }
        input.input = FormInputType::choice(choices);
    }
}

/// Label of an attribute on *My account*. `None` for those that only the staff needs, such as
/// `locked_until`.
pub(crate) fn for_owner(language: Language, row: &SchemaAttribute) -> Option<String> {
    let Some(builtin_name) = row.builtin_name() else {
        return Some(fields::label(row));
    };
    let (_, message) = LABELS.iter().find(|(name, _)| *name == builtin_name)?;
    Some(language.text(message).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_form_offers_every_language() {
        let offered = LANGUAGES.map(|(tag, _)| tag);
        let missing = Language::all().filter(|language| !offered.contains(&language.tag()));
        assert_eq!(missing.map(Language::tag).collect::<Vec<_>>(), [""; 0]);
    }
}
