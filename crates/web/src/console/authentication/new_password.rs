//! The form field for a new password. The service checks its strength.

use quorid_directory::{ClearTextPassword, DirectoryObject};
use quorid_languages::Language;
use quorid_service::DirectoryService;

use crate::html::{
    forms::FormValues,
    page::{FormInputType, HtmlFormField},
    problem::{InvalidInput, sentence},
};

const NAME: &str = "new-password";

/// Creates the form field in which the visitor enters a new password for this account, or for a new
/// one.
pub(crate) fn field(
    service: &DirectoryService,
    language: Language,
    account: Option<&DirectoryObject>,
) -> HtmlFormField {
    let length_min = service.passwords().length_min(account);
    HtmlFormField {
        help: Some(language.plural("password-advice", length_min as u64, &[])),
        password_length_min: Some(length_min),
        input: FormInputType::NewPassword,
        autocomplete: Some(NAME),
        is_required: true,
        ..HtmlFormField::new(NAME, language.text("password-new"), "")
    }
}

/// Reads the new password of a form, or returns a message for the visitor.
pub(crate) fn parse(
    language: Language,
    form: &FormValues,
) -> Result<ClearTextPassword, InvalidInput> {
    ClearTextPassword::parse(form.get(NAME)).map_err(|why| {
        if language == Language::ENGLISH {
            InvalidInput(sentence(&why.to_string()))
        } else {
            InvalidInput(language.text("password-malformed").to_owned())
        }
    })
}
