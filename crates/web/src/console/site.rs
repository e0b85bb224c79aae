//! Pages for site-wide settings: email, backups, sources, appearance and the public URL. This file
//! has the parts that their forms share.

pub(crate) mod appearance;
pub(crate) mod backups;
pub(crate) mod domain;
pub(crate) mod email;
pub(crate) mod sources;

use http::StatusCode;
use quorid_api::{Reason, Request};
use quorid_languages::Language;
use quorid_service::{ServiceError, SsoUpdateError};

use super::{authentication::confirmation, visit::Visit};
use crate::{
    html::{
        page::{HtmlFormField, Page, PageForm},
        problem,
    },
    url::Url,
};

/// Hidden form field with the etag of the settings that the admin saw.
pub(super) const VERSION: &str = "version";

/// Returns a page that asks to set up single sign-on first, if it is off. Secrets in these settings
/// are encrypted with its cluster secret.
pub(super) fn without_sso(visit: &Visit, title: &str) -> Option<Page> {
    let lead = "These settings require single sign-on, which is not set up yet.";
    visit.web.issuer().is_none().then(|| {
        Page::new(title)
            .lead(lead)
            .button("Set the name and URL", Url::Appearance)
    })
}

/// Sets the help of an input for a secret, which no page shows.
fn explain_secret(input: &mut HtmlFormField, is_stored: bool) {
    input.help = is_stored.then(|| "Leave it empty to keep the stored one.".to_owned());
}

/// Appends the etag and the confirmation to a form. A form that is shown again keeps its etag,
/// because it also keeps its values.
pub(super) fn finish(form: PageForm, visit: &Visit, etag: &str) -> PageForm {
    let mut confirmation = confirmation::field(visit);
    if let Some(field) = &mut confirmation {
        field.legend("Confirmation");
    }
    form.hidden(VERSION, visit.form.find(VERSION).unwrap_or(etag))
        .field(confirmation)
}

/// Sends the request of a form, which the visitor must have confirmed with their password or a
/// recent login.
///
/// The inner error has the status and the text with which the form is shown again.
async fn save(
    visit: &Visit,
    request: impl Request,
) -> Result<Result<(), (StatusCode, String)>, ServiceError> {
    let client = match confirmation::caller(visit) {
        Ok(caller) => visit.client_as(caller),
        Err(error) => return failure(error.into()).map(Err),
    };
    match Box::pin(client.call(request)).await {
        Ok(_) => Ok(Ok(())),
        Err(error) => call_failure(error).map(Err),
    }
}

/// Returns the status and the text for a failed call. Fails if the visitor's session has ended.
pub(super) fn call_failure(error: quorid_api::Error) -> Result<(StatusCode, String), ServiceError> {
    if let quorid_api::Error::Rejected(why) = &error
        && why.reason == Reason::EtagMismatch
    {
        let text = Language::ENGLISH.text("problem-conflict");
        return Ok((StatusCode::CONFLICT, text.to_owned()));
    }
    problem::plan_failure(&error.into())
}

/// Returns the status and the text for a failed change. Fails if the visitor's session has ended.
fn failure(error: SsoUpdateError) -> Result<(StatusCode, String), ServiceError> {
    let SsoUpdateError::Failed(error) = error else {
        let text = unchanged(&error.to_string());
        return Ok((StatusCode::UNPROCESSABLE_ENTITY, text));
    };
    if problem::is_session_ended(&error) {
        return Err(error);
    }
    Ok((problem::status(&error), problem::text(&error)))
}

/// Formats the message for a rejected form.
fn unchanged(why: &str) -> String {
    format!("Nothing was changed. {}", problem::sentence(why))
}
