//! Web console form for forgotten passwords, which sends a link by email. The response is the same
//! whether or not the account exists, and does not wait for the email, so that it does not reveal
//! which accounts exist.

use std::sync::Arc;

use quorid_languages::Language;
use quorid_outbound::email::{Email, EmailClient, EmailError, PAUSES};
use quorid_service::{Caller, PasswordResetLinkEmail};
use tokio::time::sleep;
use tracing::{info, warn};

use crate::{
    Web,
    console::Reply,
    html::forms::FormValues,
    login::{self, LoginForms, session},
    url::CONSOLE,
};

/// Handles the form of the page *Can't log in?*.
pub(crate) fn answer(
    web: &Arc<Web>,
    caller: Caller,
    language: Language,
    form: &FormValues,
) -> Reply {
    let next = login::safe_next_path(form.get("next"));
    let name = form.get("name").trim().to_owned();
    let login = LoginForms::for_console(web, language, next).first_page("");
    let web = Arc::clone(web);
    tokio::spawn(async move { send(&web, &caller, language, &name).await });
    let page = login.with_success(language.text("reset-sent"));
    // Keep the return path in a cookie, not in the link: an app accepts a login only in the browser
    // that began it.
    Reply::Page(page).with_cookies([session::return_cookie(
        Some(next).filter(|path| *path != CONSOLE),
    )])
}

/// Emails a link in the language of the account, or else in that of the page.
async fn send(web: &Web, caller: &Caller, language: Language, name: &str) {
    let Some(email_client) = &web.email() else {
        return;
    };
    // Reserve a place in the email queue first, so that no link is created that cannot be sent.
    let Some(_queue_slot) = email_client.try_reserve() else {
        warn!(
            event = "mail_failed",
            "email not sent: too many emails are queued for the mail server"
        );
        return;
    };
    let mut link = match web
        .service
        .passwords()
        .create_reset_email(caller, name)
        .await
    {
        Ok(Some(link)) => link,
        Ok(None) => return,
        Err(why) => {
            info!(event = "link_not_mailed", %why, "password reset link not sent: {why}");
            return;
        }
    };
    if Language::find(&link.recipient.locale).is_none() {
        link.recipient.locale = language.tag().to_owned();
    }
    let mut retry_delays = PAUSES.into_iter();
    while let Err(why) = send_link(web, email_client, &link).await {
        match retry_delays.next() {
            Some(pause) if why.is_transient() => sleep(pause).await,
            Some(_) | None => return,
        }
    }
}

/// Sends a password link by email and logs the result. There is no metric for such emails, because
/// metrics are public and would reveal which accounts exist.
pub(crate) async fn send_link(
    web: &Web,
    email_client: &EmailClient,
    link: &PasswordResetLinkEmail,
) -> Result<(), EmailError> {
    let language = email_client.language(&link.recipient.locale);
    let brand = email_client.brand(&web.service);
    let site = [("site", brand.name.as_str())];
    // If an LDAP source checks the password, the link cannot reset it and only confirms MFA
    // methods.
    let (subject, lead, button) = if link.only_confirms {
        let lead = ["password-at-source", "link-confirm-lead"].map(|id| language.text(id));
        ("reset-source-subject", lead.join(" "), "factors-confirm")
    } else {
        let lead = language.format("reset-email-lead", &site);
        ("reset-subject", lead, "reset-email-button")
    };
    let email = Email::new(language, &language.format(subject, &site))
        .greet(&link.recipient.name)
        .paragraph(&lead)
        .fact(language.text("email-username"), &link.recipient.login_name)
        .button(language.text(button), &web.emailed_link(&link.code))
        .expiry(link.expires, email_client.time_left_ms(link.expires))
        .note(language.text("reset-email-note"));
    let sent = email_client
        .send(&link.recipient.address, &brand, &email)
        .await;
    match &sent {
        Ok(()) => {
            info!(
                event = "link_mailed",
                account = link.recipient.login_name,
                "sent a password reset link to {:?}",
                link.recipient.login_name
            );
        }
        Err(why) => {
            warn!(event = "mail_failed", account = link.recipient.login_name, %why, "failed to \
                send a password reset link to {:?}: {why}", link.recipient.login_name);
        }
    }
    sent
}
