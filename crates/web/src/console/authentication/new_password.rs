//! The form field for a new password, and its rules.

use quorid_directory::{ClearTextPassword, DirectoryObject, ObjectId};
use quorid_languages::Language;
use quorid_passwords::NIST_LENGTH_MIN;
use quorid_service::{DirectoryService, ServiceError};

use crate::html::{
    forms::FormValues,
    page::{FormInputType, HtmlFormField},
    problem::{sentence, weak_password},
};

const NAME: &str = "new-password";

/// Minimum length of a new password for this account, or for a new one. An operator's password opens everything, so the
/// console applies the rules of NIST SP 800-63B-4 to it, whatever the server's configuration says.
pub(crate) fn length_min(
    service: &DirectoryService,
    account: Option<&ObjectId>,
) -> Result<usize, ServiceError> {
    let is_operator = account
        .map(|it| service.permissions().is_operator(it))
        .transpose()?
        == Some(true);
    Ok(service
        .passwords()
        .password_length_min()
        .max(if is_operator { NIST_LENGTH_MIN } else { 0 }))
}

/// Creates the form field in which the visitor enters a new password for this account.
pub(crate) fn field(
    service: &DirectoryService,
    language: Language,
    account: Option<&ObjectId>,
) -> Result<HtmlFormField, ServiceError> {
    let length_min = length_min(service, account)?;
    Ok(HtmlFormField {
        help: Some(language.plural("password-advice", length_min as u64, &[])),
        password_length_min: Some(length_min),
        input: FormInputType::NewPassword,
        autocomplete: Some(NAME),
        is_required: true,
        ..HtmlFormField::new(NAME, language.text("password-new"), "")
    })
}

/// Reads the new password of a form, or returns a message for the visitor. The service checks the rules that apply to
/// all accounts.
pub(crate) fn parse(
    service: &DirectoryService,
    language: Language,
    account: Option<&DirectoryObject>,
    form: &FormValues,
) -> Result<Result<ClearTextPassword, String>, ServiceError> {
    let operator = match account {
        Some(account) if service.permissions().is_operator(&account.id)? => {
            Some(account.login_name())
        }
        Some(_) | None => None,
    };
    Ok(parse_for(service, language, operator, form))
}

/// Like [`parse`], also for an account that does not exist yet. `operator` is its login name if it is to be an operator.
pub(crate) fn parse_for(
    service: &DirectoryService,
    language: Language,
    operator: Option<&str>,
    form: &FormValues,
) -> Result<ClearTextPassword, String> {
    let password = ClearTextPassword::parse(form.get(NAME)).map_err(|why| {
        if language == Language::ENGLISH {
            sentence(&why.to_string())
        } else {
            language.text("password-malformed").to_owned()
        }
    })?;
    if let Some(login_name) = operator {
        password
            .check_without_login_name(login_name)
            .and_then(|()| {
                password.strength(
                    service
                        .passwords()
                        .password_length_min()
                        .max(NIST_LENGTH_MIN),
                )
            })
            .and_then(|()| password.check_not_predictable(login_name))
            .map_err(|why| {
                let reason = weak_password(language, why);
                language.format("password-of-operator", &[("reason", &reason)])
            })?;
    }
    Ok(password)
}
