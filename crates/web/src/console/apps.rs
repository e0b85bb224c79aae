//! Web console pages with which admins register apps, APIs and M2M applications, and rotate their
//! client secrets.
//!
//! Users log in to an *app*, an *API* accepts access tokens, and an *M2M application*
//! (`Kind::Machine`) calls APIs on its own behalf. Each of them is a service account. The module
//! `model::objects` changes, disables and deletes it like any other account, and [`tokens`] creates
//! its client secrets.

pub(super) mod access;
mod catalog;
mod details;
pub(super) mod grants;
mod group_picker;
pub(super) mod icon;
pub(super) mod new;
pub(super) mod plan;
mod presets;
pub(super) mod preview;
pub(crate) mod reports;
mod saml;
pub(super) mod tried;

use quorid_directory::{
    API_ADDRESS, APP_ADDRESS, APP_NAME, AttributeValue, DirectoryObject, ObjectId, ObjectKind,
    ObjectSelector, Role, TokenPurpose,
    access::OpenTo,
    admin_api,
    app::{App, Kind, Protocol, is_behind_proxy, uses_saml},
    client::primary_id,
    is_api, is_app,
};
use quorid_oidc::{
    AUTHORIZE_PATH, INTROSPECT_PATH, JWKS_PATH, LOGOUT_PATH, OPENID_CONFIGURATION_PATH, TOKEN_PATH,
    USERINFO_PATH,
};
use quorid_service::{Reader, ServiceError, SsoApp, SsoAppListItem, SsoAvailability};

use self::group_picker::GroupPicker;
use super::{
    Reply,
    authentication::{confirmation, tokens},
    events,
    model::{fields::RejectedForm, subject},
    self_service::own_apps::APPS_MAX,
    visit::Visit,
};
use crate::{
    html::page::{Avatar, HtmlTable, HtmlTableCell, Page, PageForm, PageLink, PageSection, Tone},
    url::Url,
};

/// Values of the query parameter `done`, which select a success message.
pub(super) const GRANTED: &str = "granted";
pub(super) const SECRET_REVOKED: &str = "secret-revoked";

/// URL path of the page of an app.
pub(super) fn path(app: &ObjectId) -> Url<'static> {
    Url::App(*app)
}

/// Lists all apps, APIs and M2M applications.
pub(super) async fn list(visit: &Visit) -> Result<Reply, ServiceError> {
    let mut page = Page::new("Applications");
    let is_admin = visit.has(Role::Operator);
    if is_admin && !visit.has_sso()? {
        return Ok(Reply::Page(page.section(sso_setup_section())));
    }
    if visit.query.get("done") == "deleted" {
        page = page.with_success("Deleted. You can restore it for a limited time.");
    }
    let reader = visit.reader().await?;
    let mut rows = Vec::new();
    for (listed, service) in clients(&reader).await? {
        let app = listed.app;
        let kinds = App::parse(&service).kinds();
        let assignees = assignees(&reader, &service).await?;
        let protocol = if uses_saml(&service) {
            "SAML"
        } else if is_behind_proxy(&service) {
            "Forward auth"
        } else {
            "OpenID Connect"
        };
        let types = kinds.iter().map(|kind| match kind {
            Kind::App => protocol.to_owned(),
            Kind::Api | Kind::Machine => kind.title().to_owned(),
        });
        rows.push(vec![
            link(visit, &app),
            HtmlTableCell::lines(types.collect()),
            HtmlTableCell::text(&app.registration.client_id),
            HtmlTableCell::lines(assignees),
            HtmlTableCell::badge(if listed.is_active {
                Tone::Good.badge("active")
            } else {
                Tone::Bad.badge("disabled")
            }),
        ]);
    }
    let lead = match rows.len() {
        APPS_MAX => format!("Showing the first {APPS_MAX}. To list all, run quorid app list."),
        _ => String::new(),
    };
    let head = &["Name", "Type", "Client ID", "Assigned to", "Status"];
    let empty = "There are no applications yet. Add one from the catalog.";
    let table = HtmlTable::new(head, empty, rows);
    if is_admin {
        page = page.button("Add application", Url::NewApp);
    }
    Ok(Reply::Page(
        page.section(PageSection::default().lead(lead).table(table)),
    ))
}

/// Says who has access to an app: the names of its groups or, without any, a description.
async fn assignees(reader: &Reader, app: &DirectoryObject) -> Result<Vec<String>, ServiceError> {
    let parsed = App::parse(app);
    let open_to = reader.open_to(app).await?;
    let names = open_to.groups().iter().map(|group| group.name().to_owned());
    let names: Vec<_> = names.collect();
    // An M2M application has no users, so it needs no description.
    if !names.is_empty() || parsed.kinds() == [Kind::Machine] {
        return Ok(names);
    }
    let description = match open_to {
        OpenTo::Groups(_) => "nobody",
        OpenTo::Everybody if parsed.needs_scope() => "everybody with a scope",
        OpenTo::Everybody => "everybody",
    };
    Ok(vec![description.to_owned()])
}

/// Creates the cell with an app's icon and name.
pub(super) fn link(visit: &Visit, app: &SsoApp) -> HtmlTableCell {
    // Other visitors get the page of the service account, which has the attributes without forms.
    let to = if visit.has(Role::Operator) {
        path(&app.id)
    } else {
        Url::Account(app.id)
    };
    let name = &app.registration.name;
    HtmlTableCell::link(name, to).with_avatar(Avatar::for_app(name, visit.web.app_icon(&app.id)))
}

fn sso_setup_section() -> PageSection {
    let lead = "With single sign-on, users log in to other web applications with their account \
                here. To set it up, you need one URL through which browsers can reach any server.";
    PageSection::new("Single sign-on")
        .lead(lead)
        .action("Set up single sign-on", Url::Appearance)
}

/// Returns the first apps, APIs and M2M applications, each with its service account.
async fn clients(reader: &Reader) -> Result<Vec<(SsoAppListItem, DirectoryObject)>, ServiceError> {
    let mut clients = Vec::new();
    for listed in reader.clients(APPS_MAX).await? {
        let service = reader.find(&ObjectSelector::AccountId(listed.app.id))?;
        clients.extend(service.map(|service| (listed, service)));
    }
    Ok(clients)
}

fn find(reader: &Reader, selector: &ObjectSelector) -> Result<DirectoryObject, ServiceError> {
    let found = reader.find(selector)?;
    let found = found.filter(|object| object.kind == ObjectKind::Service);
    found.ok_or_else(|| subject::missing(reader, selector))
}

fn called_apis(
    reader: &Reader,
    client: &DirectoryObject,
) -> Result<Vec<DirectoryObject>, ServiceError> {
    let mut apis = Vec::new();
    for id in quorid_directory::called_apis(client) {
        if id == admin_api::ID {
            apis.push(admin_api::service());
        } else {
            apis.extend(reader.find(&ObjectSelector::AccountId(id))?.filter(is_api));
        }
    }
    Ok(apis)
}

pub(super) fn avatar(visit: &Visit, app: &DirectoryObject) -> Avatar {
    Avatar::for_app(display_name(app), visit.web.app_icon(&app.id))
}

pub(crate) fn display_name(app: &DirectoryObject) -> &str {
    match app.text(APP_NAME) {
        "" => app.name(),
        name => name,
    }
}

/// The value by which an attribute of a group refers to an app.
fn reference(app: &ObjectId) -> AttributeValue {
    AttributeValue::Text(app.to_string())
}

/// Creates a client secret for an app, and shows it only this once, with the app's other settings.
async fn create_secret(visit: &Visit, selector: &ObjectSelector) -> Result<Reply, ServiceError> {
    // Read the app first: an error after the secret was created would lose the secret.
    let app = find(&visit.reader().await?, selector)?;
    match tokens::create(visit, selector, TokenPurpose::ClientSecret).await {
        Ok(created) => secret_page(visit, &app, &created.text).map(Reply::Page),
        Err(error) => {
            let (status, text) = error.status_and_text();
            let page = page(visit, selector, None).await?;
            Ok(Reply::Page(page.error(status, text)))
        }
    }
}

fn secret_page(visit: &Visit, app: &DirectoryObject, secret: &str) -> Result<Page, ServiceError> {
    let mut page = Page::new(format!("Settings for {}", app.username()))
        .with_success("Copy the client secret now: it is shown only once, and no server stores it.")
        .link("I have copied it", path(&app.id));
    let (settings, endpoint_section) = settings(visit, app, Some(secret))?;
    page.sections = presets::settings(visit, app, Some(secret))?;
    page.sections.push(settings);
    page.sections.extend(endpoint_section);
    Ok(page)
}

/// Creates the page section with the settings that an admin copies into the application's
/// configuration. An app also gets a section with the endpoint URLs.
fn settings(
    visit: &Visit,
    app: &DirectoryObject,
    secret: Option<&str>,
) -> Result<(PageSection, Option<PageSection>), ServiceError> {
    // There is at least one kind. An app that is also an API gets the settings of both.
    let kinds = App::parse(app).kinds();
    let section = PageSection::new(&format!("Settings for the {}", kinds[0].name()));
    let sso = match visit.service().sso().availability()? {
        SsoAvailability::Ready(sso) => sso,
        SsoAvailability::Off => return Ok((sso_setup_section(), None)),
        SsoAvailability::SecretMissing => {
            let lead = "This server is still waiting for the single sign-on keys. Reload the page in a moment.";
            return Ok((section.lead(lead), None));
        }
    };
    if uses_saml(app) {
        let steps = presets::chosen_saml(visit).map_or("", |preset| preset.steps);
        return Ok((saml::settings(section.lead(steps), &sso, app), None));
    }
    let issuer = &sso.url;
    let mut section = section
        .setting("Issuer", issuer.as_str())
        .setting("Discovery URL", issuer.url(OPENID_CONFIGURATION_PATH))
        .setting("Client ID", primary_id(app));
    if let Some(secret) = secret {
        section = section.setting("Client secret", secret);
    }
    for kind in kinds {
        section = match kind {
            Kind::App => section.setting("Scopes", "openid profile email groups"),
            Kind::Api => section
                .setting("Audience", app.text(API_ADDRESS))
                .setting("Public keys", issuer.url(JWKS_PATH))
                .setting("Introspection", issuer.url(INTROSPECT_PATH)),
            Kind::Machine => section
                .setting("Token URL", issuer.url(TOKEN_PATH))
                .setting("Grant type", "client_credentials"),
        };
    }
    let endpoint_section = kinds.contains(&Kind::App).then(|| {
        PageSection::new("Endpoints")
            .setting("Authorization", issuer.url(AUTHORIZE_PATH))
            .setting("Token", issuer.url(TOKEN_PATH))
            .setting("User info", issuer.url(USERINFO_PATH))
            .setting("Public keys", issuer.url(JWKS_PATH))
            .setting("Logout", issuer.url(LOGOUT_PATH))
    });
    Ok((section, endpoint_section))
}

/// Creates the page of an app, an API or an M2M application.
pub(super) async fn page(
    visit: &Visit,
    selector: &ObjectSelector,
    submitted: Option<RejectedForm<'_>>,
) -> Result<Page, ServiceError> {
    let reader = visit.reader().await?;
    let app = find(&reader, selector)?;
    let allowed = visit.allowed_actions(&app).await?;
    let mut page = Page::new(display_name(&app));
    page.avatar = Some(avatar(visit, &app));
    if visit.query.get("done") == "created" {
        // This page is the last of the three steps of adding an application.
        page.badges.push(catalog::step(3));
    }
    if !reader.may_log_in(&app) {
        page.badges.push(Tone::Bad.badge("disabled"));
    }
    if !app.text(APP_ADDRESS).is_empty() {
        page = page.button("Open the app", app.text(APP_ADDRESS));
    }
    if is_app(&app) {
        page = page.link("Icon", Url::SetIcon(app.id));
    }
    page = page.link("Service account", subject::path(app.kind, app.id));
    page.links.extend(reports::link(visit, &page, &app));
    page = page.danger("Delete", Url::DeleteApp(app.id));

    page.add_tab("setup", "Setup", setup_tab(visit, &app)?);
    let assignments = access_tab(visit, &reader, &app).await?;
    page.add_tab("access", "Access", assignments);
    let parsed = App::parse(&app);
    // Only a confidential OAuth client has client secrets.
    let is_oauth = parsed.protocol == Protocol::Oauth;
    if !parsed.is_public && is_oauth {
        let secrets = secrets(visit, selector, &app).await?;
        page.add_tab("credentials", "Credentials", [secrets]);
    }
    let level = reader.level()?;
    let mut claims = vec![preview::section(visit, &reader, &app).await?];
    claims.extend(is_oauth.then(|| access::flows(&app, level)));
    page.add_tab("claims", "Claims", claims);
    let editable = &allowed.attributes;
    let details = details::section(visit, &reader, &app, editable, submitted.as_ref())?;
    page.add_tab("options", "Options", [details]);
    let logins = events::app_section(visit, &reader, &app).await?;
    page.add_tab("logins", "Logins", logins);
    page.tabs
        .push(PageLink::new("Provisioning", Url::Targets(app.id)));
    page.tabs
        .push(PageLink::new("Activity", Url::AccountHistory(app.id)));
    // `submitted` is the rejected form of the tab Options, so show that tab with its errors.
    let tab = if submitted.is_some() {
        "options"
    } else {
        visit.tab()
    };
    page.open_tab(&path(&app.id).to_string(), tab);
    Ok(page)
}

/// Creates the sections with the settings to copy into the application.
fn setup_tab(visit: &Visit, app: &DirectoryObject) -> Result<Vec<PageSection>, ServiceError> {
    let (mut generic, endpoints) = settings(visit, app, None)?;
    // A preset, an entry of the app catalog, may have more specific settings for this app.
    let presets = presets::settings(visit, app, None)?;
    if !presets.is_empty() {
        generic = generic.folded();
    }
    // `tried::section` offers URLs that the app has sent, for an admin to accept.
    let mut sections: Vec<_> = tried::section(app).into_iter().chain(presets).collect();
    sections.push(generic);
    sections.extend(endpoints.map(PageSection::folded));
    Ok(sections)
}

/// Creates the sections that say who has access or, for an M2M application, which APIs it calls.
async fn access_tab(
    visit: &Visit,
    reader: &Reader,
    app: &DirectoryObject,
) -> Result<Vec<PageSection>, ServiceError> {
    if App::parse(app).kinds() == [Kind::Machine] {
        return Ok(vec![apis(reader, app)?]);
    }
    let picker = GroupPicker::read(visit, reader).await?;
    let (groups, allow_all) = access::groups(reader, app, &picker).await?;
    let (scopes, roles) = grants::sections(visit, reader, app, &picker).await?;
    let mut sections = vec![groups];
    sections.extend(scopes.into_iter().chain(roles).chain(allow_all));
    Ok(sections)
}

/// Creates the page section with the APIs that an M2M application calls.
fn apis(reader: &Reader, machine: &DirectoryObject) -> Result<PageSection, ServiceError> {
    let rows = called_apis(reader, machine)?.into_iter().map(|api| {
        // The admin API has no page.
        let name = if api.id == admin_api::ID {
            HtmlTableCell::text(display_name(&api))
        } else {
            HtmlTableCell::link(display_name(&api), path(&api.id))
        };
        vec![name, HtmlTableCell::text(api.text(API_ADDRESS))]
    });
    Ok(PageSection::new("APIs")
        .lead(
            "The application gets the scopes granted to its groups. Each API's page lists \
            these groups.",
        )
        .table(HtmlTable::new(&["API", "URL"], "", rows))
        .quiet_action("Change its groups", subject::path(machine.kind, machine.id)))
}

async fn secrets(
    visit: &Visit,
    selector: &ObjectSelector,
    app: &DirectoryObject,
) -> Result<PageSection, ServiceError> {
    let to = Url::Secrets(app.id).to_string();
    let lead = "To rotate a client secret without downtime, create a new one, configure the \
                application with it, and then revoke the old one.";
    let mut table = tokens::table(visit, selector, TokenPurpose::ClientSecret, &to).await?;
    // An app without a client key needs a secret for its logins. The others get a neutral text.
    if !is_app(app) || App::parse(app).has_key {
        table.empty = "No client secrets.";
    }
    let form = PageForm::new(to, "Create client secret").field(confirmation::field(visit));
    Ok(PageSection::new("Client secrets")
        .lead(lead)
        .table(table)
        .form(form))
}

/// Creates or revokes a client secret.
pub(super) async fn change_secrets(
    visit: &Visit,
    selector: &ObjectSelector,
) -> Result<Reply, ServiceError> {
    // `revoke` returns false if the form names no secret to revoke.
    if tokens::revoke(visit).await? {
        let back = subject::path_here(visit, selector);
        Ok(Reply::To(back.done(SECRET_REVOKED)))
    } else {
        create_secret(visit, selector).await
    }
}
