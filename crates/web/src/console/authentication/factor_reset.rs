//! Web console form with which the help desk resets the second factors of an account.

use quorid_admin::authentication::factor_reset::FactorResetEmailOutcome;
use quorid_directory::{DirectoryObject, ObjectKind, ObjectSelector};
use quorid_languages::Language;
use quorid_service::ServiceError;

use super::links;
use crate::{
    console::{Reply, model::subject::path, visit::Visit},
    html::page::{Page, PageForm, PageSection},
    url::Url,
};

/// Creates the section with the reset button, for the page of an account that has a second factor.
pub(crate) fn section(language: Language, account: &DirectoryObject) -> PageSection {
    let effect = if account.password_version.is_some() {
        language.text("desk-reset-with-password")
    } else {
        language.text("desk-reset-without-password")
    };
    let lead = format!("{effect} {}", language.text("desk-reset-warning"));
    PageSection::new(language.text("desk-factors"))
        .lead(lead)
        .form(
            PageForm::new(
                Url::ResetFactors(account.id),
                language.text("desk-reset-factors"),
            )
            .danger(),
        )
}

pub(crate) async fn reset(visit: &Visit, selector: &ObjectSelector) -> Result<Reply, ServiceError> {
    let (reset, email) = visit.call().reset_mfa(selector.clone()).await?;
    let reset = reset.value;
    let language = visit.language;
    let text = match email {
        FactorResetEmailOutcome::NotNeeded => language.text("desk-reset-not-needed").to_owned(),
        FactorResetEmailOutcome::Sent => {
            language.format("desk-reset-sent", &[("address", &reset.owner.address)])
        }
        FactorResetEmailOutcome::NotSent(why) => {
            language.format("desk-reset-not-sent", &[("why", &why.to_string())])
        }
    };
    let mut page = Page::new(reset.owner.login_name)
        .language(language)
        .with_success(&text);
    let account = visit.reader().await?.find(selector)?;
    if let Some(account) = account.filter(|account| account.password_version.is_none()) {
        let lead = language.text("desk-reset-needs-link");
        page = page.lead(lead).section(links::section(visit, &account));
    }
    let back = path(ObjectKind::User, reset.account);
    Ok(Reply::Page(page.link(language.text("desk-back"), back)))
}
