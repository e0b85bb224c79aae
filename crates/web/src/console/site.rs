//! Pages for site-wide settings: email, backups, sources, appearance and the public URL. This file
//! has the parts that their forms share.

pub(crate) mod appearance;
pub(crate) mod backups;
pub(crate) mod domain;
pub(crate) mod email;
pub(crate) mod sources;

use http::StatusCode;
use quorid_api::proto::ChangeSiteRequest;
use quorid_service::{ServiceError, SsoUpdateError};

use super::{authentication::confirmation, visit::Visit};
use crate::{
    html::{
        page::{BoundFields, HtmlFormField, Page},
        problem,
    },
    url::Url,
};

/// Form field of a secret, which no page shows.
pub(super) const SECRET: &str = "secret";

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

pub(super) fn secret_field(label: &str, is_stored: bool) -> HtmlFormField {
    HtmlFormField {
        help: is_stored.then(|| "Leave it empty to keep the stored one.".to_owned()),
        ..HtmlFormField::password(SECRET, label, "off")
    }
}

/// Adds the field for a number, and reads a submitted one into `value`. An empty field stands for
/// 0. For invalid input, a message is stored in `error`.
pub(super) fn number(
    bound: &mut BoundFields<'_>,
    (name, label): (&str, &str),
    value: &mut u32,
    error: &mut Option<String>,
) {
    let mut text = if *value == 0 {
        String::new()
    } else {
        value.to_string()
    };
    bound.text(name, label, &mut text);
    match text.parse() {
        Ok(number) => *value = number,
        Err(_) if text.is_empty() => *value = 0,
        Err(_) => *error = Some(format!("`{text}` is not a whole number")),
    }
}

/// Saves a settings form, which the visitor must have confirmed with their password or a recent
/// login. If `invalid` has an error from reading the form, nothing is saved.
///
/// The inner error has the status and the text with which the form is shown again.
pub(super) async fn save(
    visit: &Visit,
    request: &ChangeSiteRequest,
    invalid: Option<String>,
) -> Result<Result<(), (StatusCode, String)>, ServiceError> {
    if let Some(why) = invalid {
        return Ok(Err((StatusCode::UNPROCESSABLE_ENTITY, unchanged(&why))));
    }
    let saved = async {
        let caller = confirmation::caller(visit)?;
        visit.call_as(&caller).store_site(request).await
    };
    match Box::pin(saved).await {
        Ok(()) => Ok(Ok(())),
        Err(error) => failure(error).map(Err),
    }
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
