//! Web console page on which operators set the site's name, logo and colour.

use std::sync::Arc;

use axum::{body::Body, response::Response};
use http::{StatusCode, request::Parts};
use quorid_directory::{LoginPageAppearance, Role, SsoConfiguration};
use quorid_oidc::OidcIssuerUrl;
use quorid_service::{
    LoginPageAppearanceChange, ServiceError, SsoAvailability, SsoUpdate, SsoUpdateError,
};

use super::{
    Reply,
    file_forms::{FileForm, UploadedFile},
    for_operators_only, respond_to,
    visit::Visit,
};
use crate::{
    Web,
    html::{
        page::{FormInputType, HtmlFormField, Page, PageForm, PageSection},
        problem,
    },
    url::Url,
};

/// The colour of `style.css` for light pages. A picker cannot be empty, so choosing it means no colour of the site's own.
const DEFAULT_COLOR: &str = "#1f5fa8";

const FORM: FileForm = FileForm {
    role: Role::Operator,
    bytes_max: SsoConfiguration::LOGO_BYTES_MAX,
    too_large: "Nothing was changed: the logo is larger than 64 KiB. Choose a smaller image.",
    page: show,
};

pub(super) fn show(visit: &Visit) -> Result<Page, ServiceError> {
    let page = Page::new("Appearance");
    if !visit.has(Role::Operator) {
        return Ok(for_operators_only(page));
    }
    let sso = visit.service().sso().availability()?;
    let cluster = visit.service().cluster().watch().borrow().clone();
    if let (SsoAvailability::Off, false, Some(leader)) =
        (&sso, cluster.leads(), cluster.leader_member())
    {
        let (name, address) = (&leader.server.name, &leader.server.client_address);
        let lead = "The appearance is stored with single sign-on, which is not set up yet. Only the leader can set it up.";
        let to = Url::Appearance.at(address);
        return Ok(page
            .link(&format!("Continue at {name}, the leader"), to)
            .section(PageSection::default().lead(lead)));
    }
    let mut fields = match &sso {
        SsoAvailability::Ready(sso) => fields(visit, &sso.appearance),
        SsoAvailability::Off => fields(visit, &LoginPageAppearance::default()),
        // The stored values are not available, and saving an empty form would erase them.
        SsoAvailability::SecretMissing => {
            let why = "This server does not have the secret of single sign-on yet. Try again in a moment, or at another server.";
            return Ok(page.error(StatusCode::SERVICE_UNAVAILABLE, why));
        }
    };
    if matches!(sso, SsoAvailability::Off) {
        let help = "Saving sets up single sign-on at this address. Apps and passkeys are bound to it, so it should stay.";
        let usual = usual_issuer(&visit.web);
        fields.push(HtmlFormField {
            help: Some(help.to_owned()),
            is_required: true,
            ..HtmlFormField::new(
                "issuer",
                "Address of the login page",
                visit.form.find("issuer").unwrap_or(&usual),
            )
        });
    }
    let form = PageForm {
        to: Url::Appearance.into(),
        fields,
        submit: "Save",
        ..PageForm::default()
    };
    let lead = "The login page and all pages of the console show these.";
    let (page, done) = match visit.query.get("done") {
        "saved" => (page, "Saved."),
        "set-up" => (
            page.button("New app", Url::NewApp),
            "Saved. Single sign-on is set up, so you can add apps.",
        ),
        _ => (page, ""),
    };
    Ok(page
        .with_success(done)
        .section(PageSection::default().lead(lead).form(form)))
}

/// The setting `url`, or else the address of the console.
fn usual_issuer(web: &Web) -> String {
    let of_console = || {
        let host = web.console_address.split('/').next().unwrap_or_default();
        format!("https://{}", host.trim_end_matches(":443"))
    };
    web.shared.url.clone().unwrap_or_else(of_console)
}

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
        HtmlFormField {
            input: FormInputType::Color,
            ..field("color", "Colour of buttons and links", color)
        },
        HtmlFormField {
            input: FormInputType::File,
            help: Some("PNG, JPEG, WebP or SVG, up to 64 KiB.".to_owned()),
            ..HtmlFormField::new("logo", "New logo", "")
        },
    ];
    fields.extend((!stored.logo.is_empty()).then(|| HtmlFormField {
        input: FormInputType::Checkbox { is_checked: false },
        ..HtmlFormField::new("remove-logo", "Remove the logo", "yes")
    }));
    fields
}

pub(super) async fn change(web: &Arc<Web>, head: &Parts, body: Body) -> Response {
    let (visit, logo) = match FORM.read(web, head, body).await {
        Ok(read) => read,
        Err(refusal) => return refusal,
    };
    let done = visit.form.find("issuer").map_or("saved", |_| "set-up");
    save(
        &FORM,
        &visit,
        request(&visit, logo),
        Url::Appearance.done(done),
    )
    .await
}

/// Stores the update that a form asks for and leads to `next`, or shows the form again with the reason.
pub(super) async fn save(
    form: &FileForm,
    visit: &Visit,
    update: Result<SsoUpdate, String>,
    next: String,
) -> Response {
    let invalid = |why: String| {
        let text = format!("Nothing was changed: {why}.");
        form.refuse(visit, StatusCode::UNPROCESSABLE_ENTITY, &text)
    };
    let update = match update {
        Ok(update) => update,
        Err(why) => return invalid(why),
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

fn request(visit: &Visit, logo: Option<UploadedFile>) -> Result<SsoUpdate, String> {
    let form = &visit.form;
    let logo = logo
        .map(|it| it.content.to_vec())
        .or(form.find("remove-logo").map(|_| Vec::new()));
    let color = form
        .find("color")
        .map(|it| if it == DEFAULT_COLOR { "" } else { it });
    let appearance = LoginPageAppearanceChange::parse(
        form.find("name").map(str::to_owned),
        color.map(str::to_owned),
        logo,
    );
    let issuer = form
        .find("issuer")
        .map(OidcIssuerUrl::normalize)
        .transpose();
    Ok(SsoUpdate {
        issuer: issuer.map_err(|why| why.to_string())?,
        appearance: appearance.map_err(|why| why.to_string())?,
        ..SsoUpdate::default()
    })
}
