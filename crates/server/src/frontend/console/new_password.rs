//! The form field for a new password, and its rules.

use quorid_directory::{ClearTextPassword, DirectoryObject, ObjectId};

use super::{
    page::{FormInputType, HtmlFormField},
    problem::sentence,
    visit::SubmittedFormValues,
};
use crate::{
    passwords::NIST_LENGTH_MIN,
    service::{DirectoryService, ServiceError},
};

const NAME: &str = "new-password";

/// Minimum length of a new password for this account, or for a new one. An operator's password opens everything, so the
/// console applies the rules of NIST SP 800-63B-4 to it, whatever the server's configuration says.
pub(super) fn length_min(
    service: &DirectoryService,
    account: Option<&ObjectId>,
) -> Result<usize, ServiceError> {
    let is_operator = account.map(|it| service.is_operator(it)).transpose()? == Some(true);
    Ok(service
        .password_length_min()
        .max(if is_operator { NIST_LENGTH_MIN } else { 0 }))
}

/// Creates the form field in which the visitor enters a new password for this account.
pub(super) fn field(
    service: &DirectoryService,
    account: Option<&ObjectId>,
) -> Result<HtmlFormField, ServiceError> {
    let length_min = length_min(service, account)?;
    Ok(HtmlFormField {
        help: format!(
            "At least {length_min} characters of any kind, for example four words, without the login name."
        ),
        password_length_min: Some(length_min),
        input: FormInputType::NewPassword,
        autocomplete: NAME,
        is_required: true,
        ..HtmlFormField::new(NAME, "New password", "")
    })
}

/// Reads the new password of a form, or returns a message for the visitor. The service checks the rules that apply to
/// all accounts.
pub(super) fn parse(
    service: &DirectoryService,
    account: Option<&DirectoryObject>,
    form: &SubmittedFormValues,
) -> Result<Result<ClearTextPassword, String>, ServiceError> {
    let password = match ClearTextPassword::parse(form.get(NAME)) {
        Ok(password) => password,
        Err(why) => return Ok(Err(sentence(&why.to_string()))),
    };
    if let Some(account) = account
        && service.is_operator(&account.id)?
    {
        let strong = password.strength(length_min(service, Some(&account.id))?);
        if let Err(why) = strong.and_then(|()| password.check_not_predictable(account.login_name()))
        {
            return Ok(Err(format!(
                "{} Stricter rules apply to operators.",
                sentence(&why.to_string())
            )));
        }
    }
    Ok(Ok(password))
}
