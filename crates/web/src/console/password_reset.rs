//! Web console page for forgotten passwords, which sends a link by mail. The response is the same whether or not the
//! account exists, and does not wait for the mail, so that it does not reveal which accounts exist.

use std::sync::Arc;

use quorid_outbound::mail::{MailClient, MailError, PAUSES};
use quorid_service::{Caller, PasswordResetLinkMail};
use tokio::time::sleep;
use tracing::{info, warn};

use super::Reply;
use crate::{
    Web,
    html::{
        forms::FormValues,
        page::{HtmlFormField, Page, PageForm, PageSection, time},
    },
    login::{self, LoginForms, session},
    url::{CONSOLE, Url},
};

/// Creates the page for forgotten passwords with its form, or the response to the sent form.
pub(super) fn answer(
    web: &Arc<Web>,
    caller: Caller,
    query: &FormValues,
    form: Option<&FormValues>,
) -> Reply {
    let next = login::within(form.unwrap_or(query).get("next"));
    let Some(form) = form else {
        let lead = "You will get a mail with a link to set a new password.";
        let section = PageSection::default().lead(lead).form(PageForm {
            to: Url::Forgotten.into(),
            hidden: vec![("next", next.to_owned())],
            fields: vec![HtmlFormField {
                autocomplete: Some("username"),
                is_required: true,
                ..HtmlFormField::new("name", "Login name or mail address", "")
            }],
            submit: "Send the link",
            ..PageForm::default()
        });
        return Reply::Page(Page::new("Forgot your password?").section(section));
    };
    let named = form.get("name").trim().to_owned();
    let login = LoginForms::of_console(web, next).first_page("");
    let web = Arc::clone(web);
    tokio::spawn(async move { send(&web, &caller, &named).await });
    let page = login.with_success(
        "If this account exists, a link is on its way to its mail address. The link is valid for an hour. If you get \
         none, ask your administrator.",
    );
    // The way back is not in the link: an app accepts a login only in the browser that began it.
    Reply::Page(page).with_cookies([session::return_cookie(
        Some(next).filter(|it| *it != CONSOLE),
    )])
}

async fn send(web: &Web, caller: &Caller, named: &str) {
    let Some(mail) = &web.mail else {
        return;
    };
    // The server sends no further mail if too many already wait for the mail server.
    let Some(_place) = mail.place() else {
        warn!(
            event = "mail_failed",
            "no mail was sent: too many wait for the mail server"
        );
        return;
    };
    let link = match web.service.create_reset_mail(caller, named).await {
        Ok(Some(link)) => link,
        Ok(None) => return,
        Err(why) => {
            info!(event = "link_not_mailed", %why, "no password link sent: {why}");
            return;
        }
    };
    let mut pauses = PAUSES.into_iter();
    while let Err(why) = post(web, mail, &link).await {
        let Some(pause) = pauses.next().filter(|_| why.may_pass()) else {
            return;
        };
        sleep(pause).await;
    }
}

/// Sends a password link by mail and logs the result. There is no metric for such mails, because metrics are public and
/// would reveal which accounts exist.
pub(super) async fn post(
    web: &Web,
    mail: &MailClient,
    link: &PasswordResetLinkMail,
) -> Result<(), MailError> {
    let text = text(web, link);
    let sent = mail.send(&link.address, "A new password", text).await;
    match &sent {
        Ok(()) => {
            info!(
                event = "link_mailed",
                account = link.login_name,
                "a link for a new password was mailed for {:?}",
                link.login_name
            );
        }
        Err(why) => {
            warn!(event = "mail_failed", account = link.login_name, %why, "a link for a new password was not mailed for {:?}: {why}", link.login_name);
        }
    }
    sent
}

fn text(web: &Web, link: &PasswordResetLinkMail) -> String {
    format!(
        "Hello {},\n\n\
         open this link to set a new password for your account:\n\n\
         {}\n\n\
         The link works once, until {}. If you have not asked for it, do nothing:\n\
         your password stays as it is.\n",
        link.login_name,
        web.mailed_link(&link.code),
        time(link.expires),
    )
}
