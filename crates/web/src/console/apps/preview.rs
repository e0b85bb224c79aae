//! Preview of the claims that a user or an M2M application would get.

use http::StatusCode;
use quorid_directory::{
    API_ADDRESS, DirectoryObject, ObjectId, ObjectSelector,
    app::{App, Kind},
    is_api, is_app,
};
use quorid_service::{Preview, PreviewRequest, Reader, ServiceError};
use serde_json::{Map, Value};

use super::{called_apis, clients, display_name, find, path};
use crate::{
    console::{Reply, model::subject::find_account, visit::Visit},
    html::page::{
        FormInputType, HtmlFormField, HtmlTable, HtmlTableCell, Page, PageForm, PageSection,
        SuggestionKind,
    },
    url::Url,
};

/// Creates the form that asks for a preview. `service` is an app, an API or an M2M application.
pub(super) async fn section(
    visit: &Visit,
    reader: &Reader,
    service: &DirectoryObject,
) -> Result<PageSection, ServiceError> {
    let has_user_login = is_app(service);
    let is_api_only = is_api(service) && !has_user_login;
    let is_m2m_only = App::parse(service).kinds() == [Kind::Machine];
    let section = PageSection::new("Preview");
    let field = |name, label| HtmlFormField::new(name, label, visit.form.get(name));
    let mut fields = Vec::new();
    // An API that is not also an app is previewed through one of the clients that call it.
    if is_api_only {
        let callers = callers(reader, &service.id).await?;
        if callers.is_empty() {
            return Ok(section.lead("No application calls this API yet."));
        }
        fields.push(field("client", "Application").with_input(FormInputType::Choice(callers)));
    }
    // A client that is only an M2M application gets no tokens for users.
    if !is_m2m_only {
        let help = if has_user_login {
            "A username."
        } else {
            "A username. Leave it empty to preview an M2M token."
        };
        fields.push(HtmlFormField {
            help: Some(help.to_owned()),
            is_required: has_user_login,
            suggestions: Some(SuggestionKind::Accounts),
            ..field("person", "User")
        });
    }
    let apis = called_apis(reader, service)?;
    if !apis.is_empty() && !is_api_only {
        let no_api = ("", "not specified in the request");
        let api_choices = apis.iter().map(|api| (resource(api), display_name(api)));
        let choices = std::iter::once(no_api).chain(api_choices);
        fields.push(field("resource", "API").with_choices(choices));
    }
    fields.push(
        field("requested", "Requested scopes")
            .with_help("Optional. The scopes that the app would request, separated by spaces."),
    );
    let form = PageForm::new(Url::Preview(service.id), "Preview").fields(fields);
    let lead = "Shows the claims that the tokens would contain, or why the request would be denied. No token is issued.";
    Ok(section.lead(lead).form(form))
}

/// Returns the id and name of each service that may get tokens for an API.
async fn callers(reader: &Reader, api: &ObjectId) -> Result<Vec<(String, String)>, ServiceError> {
    let mut callers = Vec::new();
    for (_, client) in clients(reader).await? {
        if quorid_directory::called_apis(&client).any(|called| called == *api) {
            callers.push((client.id.to_string(), display_name(&client).to_owned()));
        }
    }
    Ok(callers)
}

/// Answers the form with the preview, and the form again.
pub(crate) async fn show(visit: &Visit, selector: &ObjectSelector) -> Result<Reply, ServiceError> {
    let reader = visit.reader().await?;
    let app = find(&reader, selector)?;
    let form = section(visit, &reader, &app).await?;
    let request = request(visit, &reader, &app)?;
    drop(reader);
    let name = display_name(&app);
    let page = Page::new(format!("Claims for {name}")).link(name, path(&app.id));
    let page = match request {
        Some(request) => {
            let preview = visit.service().sso().preview(&visit.caller, request);
            with_result(page, preview.await?.value)
        }
        None => {
            let text = format!("There is no user \"{}\".", visit.form.get("person"));
            page.error(StatusCode::NOT_FOUND, text)
        }
    };
    Ok(Reply::Page(page.section(form)))
}

/// Parses the form. `None` if it names a user who does not exist.
fn request(
    visit: &Visit,
    reader: &Reader,
    app: &DirectoryObject,
) -> Result<Option<PreviewRequest>, ServiceError> {
    let form = &visit.form;
    // Only the form of an API has the field `client`. `app` is then the resource, not the client.
    let (client, resource) = match form.get("client").parse::<ObjectId>() {
        Ok(client) => (client, app.text(API_ADDRESS)),
        Err(_) => (app.id, form.get("resource")),
    };
    let account = match form.get("person").trim() {
        // Without a user, the client gets an M2M token for its own account.
        "" => Some(client),
        input => find_account(reader, input)?.map(|account| account.id),
    };
    Ok(account.map(|account| PreviewRequest {
        app: ObjectSelector::AccountId(client),
        account: ObjectSelector::AccountId(account),
        scope: form.get("requested").trim().to_owned(),
        resource: resource.to_owned(),
    }))
}

fn with_result(mut page: Page, preview: Preview) -> Page {
    if let Some(refusal) = preview.refusal {
        page = page.section(PageSection::new("No tokens").lead(refusal));
    }
    if !preview.requirements.is_empty() {
        page = page.section(PageSection::new("Requirements").items(preview.requirements));
    }
    for (title, claims) in [
        ("SAML assertion", preview.assertion),
        ("ID token", preview.id_token),
        ("Access token", preview.access_token),
    ] {
        let section = claims.map(|claims| PageSection::new(title).table(table(&claims)));
        page.sections.extend(section);
    }
    page
}

/// Values are shown as JSON, because applications distinguish strings, numbers and lists.
fn table(claims: &Map<String, Value>) -> HtmlTable {
    let rows = claims.iter().map(|(name, value)| {
        vec![
            HtmlTableCell::text(name),
            HtmlTableCell::text(value.to_string()),
        ]
    });
    HtmlTable::new(&["Claim", "Value"], "", rows)
}

/// The value of `resource` that selects an API. The admin API has its name there.
fn resource(api: &DirectoryObject) -> &str {
    if api.id == quorid_directory::admin_api::ID {
        api.username()
    } else {
        api.text(API_ADDRESS)
    }
}
