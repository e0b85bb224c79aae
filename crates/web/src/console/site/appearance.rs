//! Web console page on which admins set the site's name, logos, colour and texts.

use std::sync::Arc;

use axum::{body::Body, response::Response};
use http::{StatusCode, request::Parts};
use quorid_directory::{LoginPageAppearance, Role, SiteText, SsoConfiguration};
use quorid_oidc::OidcIssuerUrl;
use quorid_service::{
    LoginPageAppearanceChange, ServiceError, SsoAvailability, SsoUpdate, SsoUpdateError,
};

use crate::{
    Web,
    console::{
        Reply,
        file_forms::{FileForm, UploadedFile},
        for_admins_only, respond_to,
        visit::Visit,
    },
    html::{
        page::{FormInputType, HtmlFormField, Page, PageForm, PageSection},
        problem::{self, InvalidInput},
    },
    url::Url,
};

/// The colour that `style.css` uses on light pages. A colour picker cannot be empty, so this value
/// stands for no custom colour, and is stored as an empty text.
const DEFAULT_COLOR: &str = "#1f5fa8";

const DARK_LOGO: &str = "dark-logo";

const FORM: FileForm = FileForm {
    role: Role::Operator,
    bytes_max: SsoConfiguration::LOGO_BYTES_MAX,
    too_large: "Nothing was changed: the logo is larger than 64 KiB. Choose a smaller image.",
    page: show,
};

pub(crate) fn show(visit: &Visit) -> Result<Page, ServiceError> {
    let page = Page::new("Appearance");
    if !visit.has(Role::Operator) {
        return Ok(for_admins_only(page));
    }
    let sso = visit.service().sso().availability()?;
    let cluster = visit.service().cluster().watch().borrow().clone();
    let needs_setup = matches!(sso, SsoAvailability::Off);
    if needs_setup
        && !cluster.leads()
        && let Some(leader) = cluster.leader_member()
    {
        let name = &leader.server.name;
        let address = &leader.server.client_address;
        let lead = "Appearance settings require single sign-on, which is not set up yet. You can \
            set it up only on the leader.";
        let to = Url::Appearance.at(address);
        return Ok(page
            .link(&format!("Continue on the leader, {name}"), to)
            .section(PageSection::default().lead(lead)));
    }
    let mut fields = match &sso {
        SsoAvailability::Ready(sso) => fields(visit, &sso.appearance),
        SsoAvailability::Off => fields(visit, &LoginPageAppearance::default()),
        // The stored values are not available, and saving an empty form would erase them.
        SsoAvailability::SecretMissing => {
            let why = "This server does not have the single sign-on secret yet. Try again in a moment, or on another \
                server.";
            return Ok(page.error(StatusCode::SERVICE_UNAVAILABLE, why));
        }
    };
    if needs_setup {
        let help = "Saving sets up single sign-on at this URL. Apps and passkeys are bound to the URL, so avoid \
            changing it later.";
        let default_url = default_issuer(&visit.web);
        let url = visit.form.find("issuer").unwrap_or(&default_url);
        let issuer = HtmlFormField::new("issuer", "Login page URL", url);
        fields.push(issuer.with_help(help).required());
    }
    let form = PageForm::new(Url::Appearance, "Save").fields(fields);
    let lead = "These settings apply to the login page and all pages of the console.";
    let (page, done) = match visit.query.get("done") {
        "saved" => (page, "Saved."),
        "set-up" => (
            page.button("New app", Url::NewApp),
            "Saved. Single sign-on is set up, so you can add apps.",
        ),
        _ => (page, ""),
    };
    let mut page = page
        .with_success(done)
        .section(PageSection::default().lead(lead).form(form));
    if let SsoAvailability::Ready(sso) = &sso {
        page = page.link("Change the domain", Url::Domain);
        page.sections.extend(dark_logo_section(&sso.appearance));
    }
    Ok(page)
}

/// Creates the form for the dark mode logo, which is offered only once there is a main logo.
fn dark_logo_section(stored: &LoginPageAppearance) -> Option<PageSection> {
    if stored.logo.is_empty() {
        return None;
    }
    let remove = HtmlFormField::checkbox("remove-dark-logo", "Remove this logo", false);
    let form = PageForm::new(Url::Appearance, "Set the dark logo")
        .hidden("scheme", "dark")
        .field(HtmlFormField::file(DARK_LOGO, "Logo for dark mode"))
        .field((!stored.dark_logo.is_empty()).then_some(remove))
        .quiet();
    let lead = "Browsers in dark mode show it instead of the other logo.";
    Some(PageSection::new("Dark mode").lead(lead).form(form))
}

/// The setting `url`, or else the console's origin.
fn default_issuer(web: &Web) -> String {
    let console_origin = || {
        let host = web.console_address.split('/').next().unwrap_or_default();
        format!("https://{}", host.trim_end_matches(":443"))
    };
    web.url().unwrap_or_else(console_origin)
}

/// Creates the fields of the main form. After a rejected submission, they keep what was entered.
fn fields(visit: &Visit, stored: &LoginPageAppearance) -> Vec<HtmlFormField> {
    let color = if stored.color.is_empty() {
        DEFAULT_COLOR
    } else {
        &stored.color
    };
    let field = |name, label, stored| {
        HtmlFormField::new(name, label, visit.form.find(name).unwrap_or(stored))
    };
    let mut fields = vec![
        field("name", "Site name", &stored.name),
        field("color", "Color of buttons and links", color).with_input(FormInputType::Color),
        HtmlFormField::file("logo", "New logo").with_help("PNG, JPEG, WebP or SVG, up to 64 KiB."),
    ];
    if !stored.logo.is_empty() {
        let remove = HtmlFormField::checkbox("remove-logo", "Remove the logo", false);
        fields.push(remove);
    }
    for text in SiteText::ALL {
        let (label, help) = match text {
            SiteText::HelpContact => (
                "Help contact",
                Some("An email address, a URL or a line of text. Every page shows it."),
            ),
            SiteText::PrivacyUrl => ("URL of the privacy policy", None),
            SiteText::TermsUrl => ("URL of the terms of use", None),
            SiteText::ImprintUrl => ("URL of the legal notice", None),
            SiteText::InvitationText => (
                "Custom invitation message",
                Some("Appears after the greeting. The same text is used for every language."),
            ),
        };
        fields.push(HtmlFormField {
            help: help.map(str::to_owned),
            input: if text == SiteText::InvitationText {
                FormInputType::Lines
            } else {
                FormInputType::Line
            },
            ..field(text.as_str(), label, stored.text(text).unwrap_or_default())
        });
    }
    fields
}

pub(crate) async fn change(web: &Arc<Web>, head: &Parts, body: Body) -> Response {
    let (visit, logo) = match FORM.read(web, head, body).await {
        Ok(read) => read,
        Err(refusal) => return refusal,
    };
    // The form has the field `issuer` only if saving it sets up single sign-on.
    let done = visit.form.find("issuer").map_or("saved", |_| "set-up");
    let update = parse_update(&visit, logo);
    save(&FORM, &visit, update, Url::Appearance.done(done)).await
}

/// Stores the update that a form asks for and leads to `next`, or shows the form again with the
/// reason.
pub(crate) async fn save(
    form: &FileForm,
    visit: &Visit,
    update: Result<SsoUpdate, InvalidInput>,
    next: String,
) -> Response {
    let invalid = |why: String| {
        let text = format!("Nothing was changed: {why}.");
        form.refuse(visit, StatusCode::UNPROCESSABLE_ENTITY, &text)
    };
    let update = match update {
        Ok(update) => update,
        Err(InvalidInput(why)) => return invalid(why),
    };
    let sso = visit.service().sso();
    match sso
        .configure(&visit.caller, update, &visit.web.threads)
        .await
    {
        Ok(_) => respond_to(visit, Ok(Reply::To(next))),
        Err(SsoUpdateError::Failed(error)) => {
            form.refuse(visit, problem::status(&error), &problem::text(&error))
        }
        Err(why) => invalid(why.to_string()),
    }
}

/// Reads the main form or the form for the dark logo. Settings that the form lacks stay as they
/// are.
fn parse_update(visit: &Visit, logo: Option<UploadedFile>) -> Result<SsoUpdate, InvalidInput> {
    let form = &visit.form;
    let wants_removal =
        form.find("remove-logo").is_some() || form.find("remove-dark-logo").is_some();
    // An empty file removes the stored logo, and `None` keeps it.
    let file = match logo {
        Some(upload) => Some(upload.content.to_vec()),
        None if wants_removal => Some(Vec::new()),
        None => None,
    };
    let (logo, dark_logo) = if form.get("scheme") == "dark" {
        (None, file)
    } else {
        (file, None)
    };
    let color = form
        .find("color")
        .map(|color| if color == DEFAULT_COLOR { "" } else { color });
    let appearance = LoginPageAppearanceChange::parse(
        form.find("name").map(str::to_owned),
        color.map(str::to_owned),
        logo,
    );
    let mut appearance = appearance.and_then(|change| change.with_dark_logo(dark_logo));
    for text in SiteText::ALL {
        if let Some(value) = form.find(text.as_str()) {
            appearance = appearance.and_then(|change| change.with_text(text, value));
        }
    }
    let issuer = form
        .find("issuer")
        .map(OidcIssuerUrl::normalize)
        .transpose();
    Ok(SsoUpdate {
        issuer: issuer.map_err(|why| InvalidInput(why.to_string()))?,
        appearance: appearance.map_err(|why| InvalidInput(why.to_string()))?,
        ..SsoUpdate::default()
    })
}
