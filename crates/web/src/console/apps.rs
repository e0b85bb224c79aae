//! Web console pages with which operators register apps for single sign-on and replace their client secrets.
//!
//! An app is a service account with redirect URIs. `objects` changes, disables and deletes it like any other account, and
//! `tokens` creates its client secrets.

use http::StatusCode;
use quorid_directory::{
    AttributeEdit, AttributeValue, DirectoryObject, EditAction, GroupName, OPENS_APP, ObjectId,
    ObjectKind, ObjectSelector, PUBLIC_CLIENT, REDIRECT_URI, TokenPurpose,
};
use quorid_oidc::{
    AUTHORIZE_PATH, JWKS_PATH, LOGOUT_PATH, OPENID_CONFIGURATION_PATH, TOKEN_PATH, USERINFO_PATH,
};
use quorid_service::{ChangeRequest, CreateRequest, Reader, ServiceError, SsoAvailability};

use super::{
    Reply,
    fields::{self, FormFieldErrors, WebFormWithErrors},
    objects,
    own_apps::APPS_MAX,
    tokens,
    visit::Visit,
};
use crate::{
    html::{
        page::{
            ButtonForm, FormInputType, HtmlFormField, HtmlTable, HtmlTableCell, Page, PageForm,
            PageSection,
        },
        problem,
    },
    url::{Object, Url},
};

/// Web console form field for an attribute of a single sign-on app, with its label and help text.
struct SsoAppFormField {
    attribute: &'static str,
    label: &'static str,
    help: &'static str,
    /// Labels for the values false and true of a boolean attribute. Empty for other attributes.
    choices: [&'static str; 2],
    /// Whether this field also appears in the form that creates an app.
    is_for_new: bool,
}

const fn text(attribute: &'static str, label: &'static str, help: &'static str) -> SsoAppFormField {
    SsoAppFormField {
        attribute,
        label,
        help,
        choices: ["", ""],
        is_for_new: true,
    }
}

const fn flag(
    attribute: &'static str,
    label: &'static str,
    choices: [&'static str; 2],
) -> SsoAppFormField {
    SsoAppFormField {
        choices,
        ..text(attribute, label, "")
    }
}

/// Form fields on an app's web console page. All other attributes are edited on the page of the
/// app's service account.
const FIELDS: [SsoAppFormField; 13] = [
    text("app_name", "Name", "As people see it, such as Gitea."),
    text(
        "login_name",
        "Client ID",
        "A short name such as gitea. The app's settings must have the same one.",
    ),
    text(
        "app_address",
        "Start page",
        "Where people open the app, such as https://git.example.org/.",
    ),
    text(
        "redirect_uri",
        "Redirect URIs",
        "Where a login returns to the app. Its documentation may call this a callback URL. One on each line.",
    ),
    flag(
        "public_client",
        "The app runs",
        [
            "on a server, and keeps a client secret",
            "in browsers, on phones or desktops, without a secret",
        ],
    ),
    flag(
        "asks_consent",
        "Before the app gets data",
        ["nobody is asked", "each person is asked"],
    ),
    SsoAppFormField {
        is_for_new: false,
        ..text(
            "logout_uri",
            "Addresses after a logout",
            "Where a logout returns to the app. One on each line.",
        )
    },
    SsoAppFormField {
        is_for_new: false,
        ..text(
            "logout_notice_address",
            "Address for logout notices",
            "Where the app learns that a session has ended (back-channel logout).",
        )
    },
    SsoAppFormField {
        is_for_new: false,
        ..text(
            "id_token_lifetime",
            "Lifetime of ID tokens",
            "From 1m to 24h, such as 8h. If this is empty, it is one hour.",
        )
    },
    SsoAppFormField {
        is_for_new: false,
        ..text(
            "signing_algorithm",
            "Signing algorithm",
            "Every app accepts RS256. Some must be configured for ES256.",
        )
    },
    SsoAppFormField {
        is_for_new: false,
        ..flag(
            "needs_second_factor",
            "Second factor",
            ["not required by this app", "required"],
        )
    },
    SsoAppFormField {
        is_for_new: false,
        ..flag(
            "needs_fresh_login",
            "Fresh login",
            ["not required by this app", "required"],
        )
    },
    SsoAppFormField {
        is_for_new: false,
        ..flag(
            "disabled",
            "State",
            ["people can log in", "disabled: nobody can log in"],
        )
    },
];

impl SsoAppFormField {
    fn worded(&self, field: HtmlFormField) -> HtmlFormField {
        let [unset, set] = self.choices;
        // A boolean attribute can be off by being absent or `false`. The "off" choice keeps the
        // stored variant, so that saving the form changes nothing.
        let unset_value = if field.value == "false" { "false" } else { "" };
        let input = match set {
            "" => field.input,
            _ => FormInputType::choice(vec![(unset_value, unset), ("true", set)]),
        };
        HtmlFormField {
            label: self.label.to_owned(),
            help: match self.help {
                "" => field.help,
                help => Some(help.to_owned()),
            },
            input,
            is_required: field.is_required || self.attribute == "redirect_uri",
            ..field
        }
    }
}

/// URL path of the page of an app.
pub(super) fn path(app: &ObjectId) -> Url<'static> {
    Url::Object(Object::App(*app))
}

/// Lists all apps.
pub(super) async fn list(visit: &Visit) -> Result<Reply, ServiceError> {
    let mut page = Page::new("All apps");
    if matches!(visit.service().sso().availability()?, SsoAvailability::Off) {
        return Ok(Reply::Page(page.section(how_to_set_up())));
    }
    if visit.query.get("done") == "deleted" {
        page = page.with_success("Deleted. You can restore it for a while.");
    }
    let reading = visit.reading().await?;
    let mut rows = Vec::new();
    for listed in reading.apps(APPS_MAX).await? {
        let app = listed.app;
        let groups = reading.groups_that_open(&app.id).await?;
        let groups: Vec<_> = groups.iter().map(|group| group.name().to_owned()).collect();
        rows.push(vec![
            HtmlTableCell::link(&app.registration.name, path(&app.id).into()),
            HtmlTableCell::text(&app.registration.client_id),
            HtmlTableCell::lines(match groups.is_empty() {
                true => vec!["everybody".to_owned()],
                false => groups,
            }),
            HtmlTableCell::text(if listed.is_active {
                "active"
            } else {
                "disabled"
            }),
        ]);
    }
    let lead = match rows.len() {
        APPS_MAX => format!("The first {APPS_MAX}. `quorid app list` lists all of them."),
        _ => String::new(),
    };
    let head = &["Name", "Client ID", "Open to", "State"];
    let table = HtmlTable::new(head, "There are no apps yet.", rows.into_iter());
    let page = page
        .link("New app", Url::NewApp)
        .section(PageSection::default().lead(lead).table(table));
    Ok(Reply::Page(page))
}

fn how_to_set_up() -> PageSection {
    let lead = "With single sign-on, people log in to other web applications with their account here. It is not set up \
                yet. Choose the address under which browsers reach all servers, and run this command:";
    PageSection::new("Single sign-on")
        .lead(lead)
        .setting("Command", "quorid sso init https://id.example.org")
}

/// Shows the form for a new app.
pub(super) async fn new(visit: &Visit) -> Result<Reply, ServiceError> {
    let page = match visit.service().sso().availability()? {
        SsoAvailability::Off => Page::new("New app").section(how_to_set_up()),
        SsoAvailability::Ready(_) | SsoAvailability::SecretMissing => {
            new_page(visit, &visit.reading().await?, &FormFieldErrors::new())
        }
    };
    Ok(Reply::Page(page))
}

fn new_page(visit: &Visit, reading: &Reader, wrong: &FormFieldErrors) -> Page {
    let given = |field: &SsoAppFormField| {
        let row = reading.schema().by_usual_name(field.attribute)?;
        let mut input = fields::field(row);
        input.value = visit.form.get(&input.name).to_owned();
        input.error = wrong.get(&row.number).cloned();
        Some(field.worded(input))
    };
    let mut all: Vec<_> = FIELDS
        .iter()
        .filter(|it| it.is_for_new)
        .filter_map(given)
        .collect();
    all.push(HtmlFormField {
        help: Some(
            "Names of groups, one on each line. Without a group, everybody may open it.".to_owned(),
        ),
        input: FormInputType::Lines,
        ..HtmlFormField::new(
            "groups",
            "Groups that may open it",
            visit.form.get("groups"),
        )
    });
    all.push(tokens::own_password());
    let form = PageForm {
        to: Url::NewApp.into(),
        fields: all,
        submit: "Create app",
        ..PageForm::default()
    };
    Page::new("New app")
        .link("All apps", Url::AllApps)
        .section(PageSection::default().form(form))
}

/// Creates a single sign-on app, and shows its settings and, only this once, its client secret.
///
/// This takes several writes, in the same order as `quorid app add`. The redirect URIs are set
/// last, so nobody can log in to the app before its allowed groups are set.
pub(super) async fn create(visit: &Visit) -> Result<Reply, ServiceError> {
    let reading = visit.reading().await?;
    let again = |wrong: &FormFieldErrors, status, text: &str| {
        let page = new_page(visit, &reading, wrong).error(status, text);
        Ok(Reply::Page(page))
    };
    let marked = "Nothing was created: see the fields that are marked.";
    let edits = match fields::edits(&reading, None, ObjectKind::Service, &visit.form)? {
        Ok(edits) => edits,
        Err(wrong) => return again(&wrong, StatusCode::UNPROCESSABLE_ENTITY, marked),
    };
    let (addresses, edits): (Vec<_>, Vec<_>) = edits
        .into_iter()
        .partition(|edit| edit.attribute == REDIRECT_URI);
    if addresses.is_empty() {
        let text = "An app needs at least one address to which a login returns.";
        let wrong = FormFieldErrors::from([(REDIRECT_URI, text.to_owned())]);
        return again(&wrong, StatusCode::UNPROCESSABLE_ENTITY, marked);
    }
    let mut groups = Vec::new();
    let names = visit.form.get("groups").lines().map(str::trim);
    for name in names.filter(|name| !name.is_empty()) {
        match find_group(&reading, name)? {
            Some(group) => groups.push(group.id),
            None => {
                let text = format!("There is no group \"{name}\". Nothing was created.");
                return again(&FormFieldErrors::new(), StatusCode::NOT_FOUND, &text);
            }
        }
    }
    let new = CreateRequest::new(ObjectKind::Service, edits);
    let created = match visit.by_password() {
        Ok(caller) => visit.service().create(&caller, new).await,
        Err(error) => Err(error),
    };
    let app = match created {
        Ok(created) => created.value.object,
        Err(error) if problem::is_session_ended(&error) => return Err(error),
        Err(error) => {
            let (status, text) = (problem::status(&error), problem::text(&error));
            return again(&FormFieldErrors::new(), status, &text);
        }
    };
    drop(reading);
    let (app, is_public) = (app.id, app.text(PUBLIC_CLIENT) == "true");
    let named = ObjectSelector::AccountId(app);
    let finished = async {
        for group in groups {
            let edit = EditAction::Add(vec![reference(&app)]);
            change_group(visit, group, edit).await?;
        }
        let change = ChangeRequest::new(named.clone(), addresses);
        visit.service().modify(&visit.caller, change).await
    };
    match finished.await {
        Err(error) => {
            let text = format!(
                "The service account was created, but the app is not finished: {} Add below what is missing.",
                problem::text(&error)
            );
            let page = page(visit, &named, None).await?;
            Ok(Reply::Page(page.error(problem::status(&error), text)))
        }
        Ok(_) if is_public => Ok(Reply::To(path(&app).done("created"))),
        Ok(_) => with_secret(visit, &named).await,
    }
}

fn reference(app: &ObjectId) -> AttributeValue {
    AttributeValue::Text(app.to_string())
}

fn find_group(reading: &Reader, name: &str) -> Result<Option<DirectoryObject>, ServiceError> {
    match GroupName::parse(name) {
        Ok(name) => reading.find(&ObjectSelector::GroupName(name)),
        Err(_) => Ok(None),
    }
}

/// Changes which apps the members of a group may open.
async fn change_group(
    visit: &Visit,
    group: ObjectId,
    action: EditAction,
) -> Result<(), ServiceError> {
    let edit = AttributeEdit {
        attribute: OPENS_APP,
        action,
    };
    let change = ChangeRequest::new(ObjectSelector::GroupId(group), vec![edit]);
    visit.service().modify(&visit.caller, change).await?;
    Ok(())
}

/// Creates a client secret for an app, and shows it only this once, with the app's other settings.
async fn with_secret(visit: &Visit, named: &ObjectSelector) -> Result<Reply, ServiceError> {
    match tokens::create(visit, named, TokenPurpose::ClientSecret).await {
        Ok(created) => {
            let app = created.shown.token.account;
            let client_id = &created.shown.login_name;
            let page = Page::new(format!("Settings for {client_id}"))
                .lead("Copy the client secret now: it is shown only once, and no server stores it.")
                .link("I have copied it", path(&app));
            let [settings, addresses] = settings(visit, client_id, Some(&created.text))?;
            Ok(Reply::Page(page.section(settings).section(addresses)))
        }
        Err(error) => {
            let (status, text) = error.shown();
            let page = page(visit, named, None).await?;
            Ok(Reply::Page(page.error(status, text)))
        }
    }
}

/// Creates the page sections with the OpenID Connect settings that an operator copies into the
/// app's configuration.
fn settings(
    visit: &Visit,
    client_id: &str,
    secret: Option<&str>,
) -> Result<[PageSection; 2], ServiceError> {
    let section = PageSection::new("Settings for the app");
    let sso = match visit.service().sso().availability()? {
        SsoAvailability::Ready(sso) => sso,
        SsoAvailability::Off => return Ok([how_to_set_up(), PageSection::default()]),
        SsoAvailability::SecretMissing => {
            let lead = "This server is still waiting for the keys of single sign-on. Reload the page in a moment.";
            return Ok([section.lead(lead), PageSection::default()]);
        }
    };
    let issuer = &sso.issuer;
    let mut section = section
        .setting("Issuer", issuer.as_str())
        .setting("Discovery address", issuer.url(OPENID_CONFIGURATION_PATH))
        .setting("Client ID", client_id);
    if let Some(secret) = secret {
        section = section.setting("Client secret", secret);
    }
    let addresses = PageSection::new("If the app asks for each address")
        .setting("Authorization", issuer.url(AUTHORIZE_PATH))
        .setting("Token", issuer.url(TOKEN_PATH))
        .setting("User info", issuer.url(USERINFO_PATH))
        .setting("Public keys", issuer.url(JWKS_PATH))
        .setting("Logout", issuer.url(LOGOUT_PATH));
    Ok([
        section.setting("Scopes", "openid profile email groups"),
        addresses,
    ])
}

/// Creates the page of an app.
pub(super) async fn page(
    visit: &Visit,
    named: &ObjectSelector,
    given: Option<WebFormWithErrors<'_>>,
) -> Result<Page, ServiceError> {
    let reading = visit.reading().await?;
    let found = reading
        .find(named)?
        .filter(|it| it.kind == ObjectKind::Service);
    let app = found.ok_or_else(|| objects::missing(&reading, named))?;
    let allowed = visit.service().allowed_actions(&visit.caller, &app).await?;
    let text = |name: &str| {
        let row = reading.schema().by_usual_name(name);
        let value = row.and_then(|row| app.values(row.number).first());
        value.map_or_else(String::new, ToString::to_string)
    };
    let (name, address) = (text("app_name"), text("app_address"));
    let mut page = Page::new(if name.is_empty() { app.name() } else { &name });
    page = page.link("All apps", Url::AllApps);
    if !address.is_empty() {
        page = page.link("Open the app", address);
    }
    let account = objects::path(app.kind, app.id);
    page = page
        .link("Service account", account)
        .link("History", Url::History(Object::of(app.kind, app.id)));
    let [settings, addresses] = settings(visit, app.login_name(), None)?;
    page = page.section(settings);
    if text("public_client") != "true" {
        page = page.section(secrets(visit, named, &app).await?);
    }
    page = page.section(groups(&reading, &app).await?);
    let mut inputs = fields::fields(
        &reading,
        &visit.zone,
        &app,
        &allowed.attributes,
        given.as_ref(),
    )?;
    let ordered = FIELDS.iter().filter_map(|field| {
        let name = fields::name(reading.schema().by_usual_name(field.attribute)?);
        let at = inputs.iter().position(|input| input.name == name)?;
        Some(field.worded(inputs.swap_remove(at)))
    });
    let details = PageForm {
        to: path(&app.id).into(),
        hidden: vec![("version", app.version.etag())],
        fields: ordered.collect(),
        submit: "Save",
        ..PageForm::default()
    };
    page = page
        .section(PageSection::new("Details").form(details))
        .section(addresses);
    Ok(page.section(objects::delete_section(Object::App(app.id), &app)))
}

async fn secrets(
    visit: &Visit,
    named: &ObjectSelector,
    app: &DirectoryObject,
) -> Result<PageSection, ServiceError> {
    let to = Url::Secrets(app.id).to_string();
    let lead = "To replace a client secret without an interruption: create another one, put it into the app, and revoke \
                the old one.";
    let table = tokens::table(visit, named, TokenPurpose::ClientSecret, &to).await?;
    let form = PageForm {
        to,
        fields: vec![tokens::own_password()],
        submit: "Create client secret",
        ..PageForm::default()
    };
    Ok(PageSection::new("Client secrets")
        .lead(lead)
        .table(table)
        .form(form))
}

async fn groups(reading: &Reader, app: &DirectoryObject) -> Result<PageSection, ServiceError> {
    let to = Url::GroupsOf(Object::App(app.id)).to_string();
    let groups = reading.groups_that_open(&app.id).await?;
    let lead = match groups.len() {
        0 => "Everybody may open this app. Once you add a group, only its members may.",
        1 => "Only members of this group may open the app. If you remove the group, everybody may.",
        _ => "Only members of these groups may open the app.",
    };
    let rows = groups.into_iter().map(|group| {
        let remove = ButtonForm {
            name: "Remove",
            about: group.name().to_owned(),
            to: to.clone(),
            hidden: vec![("remove", group.id.to_string())],
        };
        vec![
            HtmlTableCell::link(
                group.name(),
                objects::path(ObjectKind::Group, group.id).into(),
            ),
            HtmlTableCell::button(Some(remove)),
        ]
    });
    let table = HtmlTable::new(&["Group", "Action"], "", rows);
    let form = PageForm {
        to: to.clone(),
        fields: vec![HtmlFormField {
            is_required: true,
            ..HtmlFormField::new("add", "Add a group", "")
        }],
        submit: "Add",
        ..PageForm::default()
    };
    Ok(PageSection::new("Who may open it")
        .lead(lead)
        .table(table)
        .form(form))
}

/// Adds a group whose members may open the app, or removes one.
pub(super) async fn change_groups(
    visit: &Visit,
    named: &ObjectSelector,
) -> Result<Reply, ServiceError> {
    let reading = visit.reading().await?;
    let app = reading
        .find(named)?
        .ok_or_else(|| objects::missing(&reading, named))?;
    let (group, action) = match visit.form.get("remove").parse::<ObjectId>() {
        Ok(group) => (group, EditAction::Remove(vec![reference(&app.id)])),
        Err(_) => {
            let name = visit.form.get("add").trim();
            let Some(group) = find_group(&reading, name)? else {
                let text = format!("There is no group \"{name}\". Nothing was changed.");
                let page = page(visit, named, None)
                    .await?
                    .error(StatusCode::NOT_FOUND, text);
                return Ok(Reply::Page(page));
            };
            (group.id, EditAction::Add(vec![reference(&app.id)]))
        }
    };
    drop(reading);
    change_group(visit, group, action).await?;
    Ok(Reply::To(path(&app.id).done("saved")))
}

/// Creates or revokes a client secret.
pub(super) async fn change_secrets(
    visit: &Visit,
    named: &ObjectSelector,
) -> Result<Reply, ServiceError> {
    match tokens::revoke(visit).await? {
        true => Ok(Reply::To(objects::path_here(visit, named).done("saved"))),
        false => with_secret(visit, named).await,
    }
}

/// Adds a redirect URI to an app's registration. An operator triggers this with a button on the
/// error page for an unregistered URI.
pub(super) async fn allow_redirect_uri(
    visit: &Visit,
    named: &ObjectSelector,
) -> Result<Reply, ServiceError> {
    let reading = visit.reading().await?;
    let row = reading.schema().by_number(REDIRECT_URI);
    let parsed = row.map(|row| row.syntax.parse(visit.form.get("add")));
    drop(reading);
    let Some(Ok(uri)) = parsed else {
        let text = "This is not a valid redirect URI. Nothing was changed.";
        let page = page(visit, named, None).await?;
        return Ok(Reply::Page(
            page.error(StatusCode::UNPROCESSABLE_ENTITY, text),
        ));
    };
    let edit = AttributeEdit {
        attribute: REDIRECT_URI,
        action: EditAction::Add(vec![uri]),
    };
    let change = ChangeRequest::new(named.clone(), vec![edit]);
    visit.service().modify(&visit.caller, change).await?;
    Ok(Reply::To(objects::path_here(visit, named).done("saved")))
}
