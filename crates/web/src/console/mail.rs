//! Web console page on which operators see this server's mail settings, and send a test mail.

use http::StatusCode;
use quorid_directory::MAIL;
use quorid_outbound::mail::{MailSettings, MailTlsMode};
use quorid_service::ServiceError;

use super::{Reply, fields, visit::Visit};
use crate::{
    html::page::{HtmlFormField, Page, PageForm, PageSection},
    url::Url,
};

const PROVIDER_LINES: &str = "\
[mail]
server = \"mail.example.org:587\"
from = \"id@example.org\"
user = \"id\"
password_file = \"/etc/quorid/mail.password\"";

const RELAY_LINES: &str = "\
[mail]
server = \"localhost:25\"
from = \"id@example.org\"
tls = \"none\"";

/// Shows the page, after sending the test mail that its form asks for.
pub(super) async fn answer(visit: &Visit) -> Result<Reply, ServiceError> {
    let page = Page::new("Mail").lead("Quorid mails invitations, links for forgotten passwords, and notices about changed credentials.");
    let Some(settings) = &visit.web.shared.mail else {
        return Ok(Reply::Page(page.section(how_to_set_up(visit))));
    };
    let page = if visit.is_form() {
        send(visit, page).await?
    } else {
        page
    };
    let page = page.section(facts(visit, settings));
    Ok(Reply::Page(page.section(test_form(visit))))
}

async fn send(visit: &Visit, page: Page) -> Result<Page, ServiceError> {
    let to = match fields::parse(&visit.reading().await?, MAIL, visit.form.get("to")) {
        Ok(to) => to.to_string(),
        Err(why) => {
            let text = format!("Nothing was sent. {why}");
            return Ok(page.error(StatusCode::UNPROCESSABLE_ENTITY, text));
        }
    };
    Ok(match visit.web.send_test_mail(&visit.caller, &to).await? {
        Ok(()) => page.with_success(&format!(
            "The mail server has accepted a mail to {to}. Check that it arrives, and not as spam."
        )),
        // A reverse proxy might replace a page with the status 502.
        Err(why) => page.error(StatusCode::CONFLICT, format!("Nothing was sent: {why}")),
    })
}

fn how_to_set_up(visit: &Visit) -> PageSection {
    let lead = format!(
        "The server {} sends no mail. Add one of these tables at the end of /etc/quorid/quorid.toml on each server, with \
         your values, and restart it. The user quorid must be able to read the file with the password.",
        visit.web.name
    );
    PageSection::new("Mail is not set up")
        .lead(lead)
        .setting("Lines for a mail provider", PROVIDER_LINES)
        .setting("Lines for a relay on the same machine", RELAY_LINES)
}

fn facts(visit: &Visit, settings: &MailSettings) -> PageSection {
    let encryption = match settings.tls {
        MailTlsMode::Starttls => "STARTTLS",
        MailTlsMode::Implicit => "TLS",
        MailTlsMode::None => "none: the relay is on the same machine",
    };
    let login = match (&settings.user, &settings.oauth) {
        (Some(user), Some(oauth)) => {
            format!("{user}, by XOAUTH2 as the client {}", oauth.client_id)
        }
        (Some(user), None) => user.clone(),
        (None, _) => "none".to_owned(),
    };
    PageSection::new(&format!("Settings of the server {}", visit.web.name))
        .lead("Each server has its own, in the table [mail] of its configuration file.")
        .fact("Mail server", settings.server())
        .fact("Sender", &settings.from)
        .fact("Encryption", encryption)
        .fact("Login", login)
}

fn test_form(visit: &Visit) -> PageSection {
    let own = visit.visitor.account.texts(MAIL).next();
    let to = visit.form.find("to").or(own).unwrap_or_default();
    PageSection::new("Test").form(PageForm {
        to: Url::Mail.into(),
        fields: vec![HtmlFormField {
            is_required: true,
            autocomplete: Some("email"),
            ..HtmlFormField::new("to", "Mail address", to)
        }],
        submit: "Send a test mail",
        ..PageForm::default()
    })
}
