//! Web console pages on which admins see and change the email settings, and send a test email.

use http::StatusCode;
use quorid_api::proto::{EmailStatus, UpdateEmailRequest};
use quorid_directory::MAIL;
use quorid_outbound::email::{EmailSettings, MailTlsMode};
use quorid_service::ServiceError;

use crate::{
    console::{
        Reply,
        model::{fields, message_form::MessageForm},
        site,
        visit::Visit,
    },
    html::page::{FormInputType, HtmlFormField, Page, PageForm, PageSection},
    url::Url,
};

/// Shows the page, after sending the test email that its form asks for.
pub(crate) async fn answer(visit: &Visit) -> Result<Reply, ServiceError> {
    let page = Page::new("Email")
        .lead("Quorid sends invitations, password reset links and security alerts by email.");
    let Some(email) = visit.web.email() else {
        let section = PageSection::new("Email is not set up")
            .lead(format!("The server {} sends no email.", visit.web.name));
        return Ok(Reply::Page(
            page.button("Set up email", Url::SmtpServer)
                .section(section),
        ));
    };
    let page = match visit.query.get("done") {
        "saved" => page.with_success("Saved for all servers. Now send a test email."),
        _ => page,
    };
    let page = page.link("Edit settings", Url::SmtpServer);
    let page = if visit.is_form_submission() {
        send(visit, page).await?
    } else {
        page
    };
    let page = page.section(facts(visit, &email.settings));
    Ok(Reply::Page(page.section(test_form(visit))))
}

async fn send(visit: &Visit, page: Page) -> Result<Page, ServiceError> {
    let to = match fields::parse(&visit.reader().await?, MAIL, visit.form.get("to")) {
        Ok(to) => to.to_string(),
        Err(why) => {
            let text = format!("Nothing was sent. {why}");
            return Ok(page.invalid_input(text));
        }
    };
    Ok(match visit.call().send_test_email(&to).await? {
        Ok(()) => page.with_success(&format!(
            "The SMTP server accepted an email to {to}. Check that it arrives and is not marked as spam."
        )),
        // A reverse proxy might replace a page with the status 502.
        Err(why) => page.error(StatusCode::CONFLICT, format!("Nothing was sent: {why}")),
    })
}

/// Shows or saves the form for the site's SMTP server.
pub(crate) async fn settings(visit: &Visit) -> Result<Reply, ServiceError> {
    const TITLE: &str = "SMTP server";
    if let Some(page) = site::without_sso(visit, TITLE) {
        return Ok(page.into());
    }
    let etag = visit.call().site_etag().await?;
    let stored = visit.call().site().await?.value;
    let shown = UpdateEmailRequest {
        email: Some(EmailStatus {
            settings: stored.mail,
            ..EmailStatus::default()
        }),
        ..UpdateEmailRequest::default()
    };
    let mut inputs = MessageForm::new(&shown, visit.is_form_submission().then_some(&visit.form));
    adjust(&mut inputs, !stored.mail_secret_fingerprint.is_empty());
    let read = inputs.read::<UpdateEmailRequest>();
    let form = PageForm::new(Url::SmtpServer, "Test and save").fields(inputs.into_fields());
    let overridden = stored
        .report
        .unwrap_or_default()
        .servers_with_own_mail
        .join(", ");
    let overridden = (!overridden.is_empty()).then(|| {
        format!(
            "the [mail] table in the configuration file overrides these settings on: {overridden}"
        )
    });
    let page = Page::new(TITLE)
        .lead("These settings apply to all servers. They are saved only if the SMTP server accepts the login and the sender.")
        .form(site::finish(form, visit, &etag))
        .with_warnings(overridden.as_slice());
    if !visit.is_form_submission() {
        return Ok(page.into());
    }
    let (mut request, mask) = match read {
        Ok(read) => read,
        Err(error) => return Ok(page.plan_error(&error)?.into()),
    };
    // An empty host turns email off, and clears the other settings too.
    if visit.form.get("server").trim().is_empty() {
        request.email = None;
    }
    // A password may begin or end with a space.
    request.secret = visit.form.get("secret").to_owned();
    request.update_mask = Some(mask);
    request.etag = visit.form.get(site::VERSION).to_owned();
    Ok(match site::save(visit, request).await? {
        Ok(()) => Reply::To(Url::Email.done("saved")),
        Err((status, text)) => page.error(status, text).into(),
    })
}

fn adjust(inputs: &mut MessageForm, has_secret: bool) {
    inputs
        .input("server")
        .help("For example, mail.example.org:587. Leave it empty to turn off email.");
    let tls = inputs.input("tls");
    tls.help = None;
    tls.input(FormInputType::choice([
        ("starttls", "STARTTLS, as on port 587"),
        ("implicit", "TLS, as on port 465"),
        ("none", "none, for a relay on each server's host"),
    ]));
    site::explain_secret(inputs.input("secret"), has_secret);
}

fn facts(visit: &Visit, settings: &EmailSettings) -> PageSection {
    let encryption = match settings.tls {
        MailTlsMode::Starttls => "STARTTLS",
        MailTlsMode::Implicit => "TLS",
        MailTlsMode::None => "none: the relay is on the same host",
    };
    let login = match (&settings.user, &settings.oauth) {
        (Some(user), Some(oauth)) => {
            format!("{user}, via XOAUTH2 as the client {}", oauth.client_id)
        }
        (Some(user), None) => user.clone(),
        (None, _) => "none".to_owned(),
    };
    PageSection::new(&format!("Settings of the server {}", visit.web.name))
        .lead(if visit.web.shared.mail.is_some() {
            "These settings come from the [mail] table of the server's configuration file, which overrides the \
             cluster-wide settings."
        } else {
            "These settings apply to all servers."
        })
        .fact("SMTP server", settings.server())
        .fact("Sender", &settings.from)
        .fact("Encryption", encryption)
        .fact("Login", login)
}

fn test_form(visit: &Visit) -> PageSection {
    let own = visit.visitor.account.texts(MAIL).next();
    let to = visit.form.find("to").or(own).unwrap_or_default();
    PageSection::new("Test").form(
        PageForm::new(Url::Email, "Send a test email").field(
            HtmlFormField::new("to", "Email address", to)
                .required()
                .with_autocomplete("email"),
        ),
    )
}
