//! Web console form with which the help desk resets the second factors of an account.

use quorid_directory::{DirectoryObject, ObjectKind, ObjectSelector};
use quorid_frontend::factor_reset::FactorResetMailOutcome;
use quorid_service::ServiceError;

use super::{Reply, links, subject::path, visit::Visit};
use crate::{
    html::page::{Page, PageForm, PageSection},
    url::Url,
};

/// Creates the section with the reset button, for the page of an account that has a second factor.
pub(super) fn section(account: &DirectoryObject) -> PageSection {
    let effect = if account.password_version.is_some() {
        "If the owner has lost all second factors and recovery codes, a reset lets them log in with the password alone."
    } else {
        "The owner has no password. If they have lost their passkeys, reset these, and then give them a new link."
    };
    let lead = format!(
        "{effect} First make sure that it is the owner who asks. Their sessions end, and they get a mail. A reset cannot \
         be undone."
    );
    PageSection::new("Second factors")
        .lead(lead)
        .form(PageForm {
            to: Url::ResetFactors(account.id).into(),
            submit: "Reset second factors",
            is_danger: true,
            ..PageForm::default()
        })
}

pub(super) async fn reset(visit: &Visit, named: &ObjectSelector) -> Result<Reply, ServiceError> {
    let reset = visit.web.reset_factors(&visit.caller, named.clone(), None);
    let (reset, mail) = reset.await?;
    let reset = reset.value;
    let text = match mail {
        FactorResetMailOutcome::NotNeeded => "The account has no second factor.".to_owned(),
        FactorResetMailOutcome::Sent => format!(
            "The second factors were reset. A mail is on its way to {}.",
            reset.mail_address
        ),
        FactorResetMailOutcome::NotSent(why) => {
            format!("The second factors were reset. Tell the owner yourself, because {why}.")
        }
    };
    let mut page = Page::new(reset.login_name).with_success(&text);
    let account = visit.reading().await?.find(named)?;
    if let Some(account) = account.filter(|it| it.password_version.is_none()) {
        let lead = "The account has no password, so its owner needs a link to log in again.";
        page = page.lead(lead).section(links::section(visit, &account));
    }
    let back = path(ObjectKind::Person, reset.account);
    Ok(Reply::Page(page.link("Back to the account", back)))
}
