//! Forms that create an app, an API or an M2M application: the step after the [`catalog`].
//!
//! A *preset* is an entry of the catalog, which supplies the settings of a known application. A
//! submitted form becomes an [`AppSpec`], which [`save`] compares with the directory and applies.

use http::StatusCode;
use quorid_admin::{
    Pasted,
    apps::{
        groups::Grant,
        plan::{Intent, Request, Saved, save},
        spec::AppSpec,
    },
};
use quorid_directory::{
    API_ADDRESS, APP_ADDRESS, APP_NAME, ASKS_CONSENT, AttributeNumber, CALLS_API, CLIENT_FLOW,
    CLIENT_KEY, OPENS_APP, ObjectId, ObjectKind, ObjectSelector, PUBLIC_CLIENT, REDIRECT_URI,
    WORKLOAD, app::Kind, client::Flow,
};
use quorid_presets::{SamlPreset, SsoAppPreset};
use quorid_service::{ChangeRequest, Fault, Reader, ServiceError};

use super::{catalog, find, page, path, plan, presets, saml, secret_page, sso_setup_section};
use crate::{
    console::{
        Reply,
        authentication::confirmation,
        model::{
            fields::{self, FormFieldErrors},
            subject,
        },
        visit::Visit,
    },
    html::{
        page::{Avatar, HtmlFormField, Page, PageForm, SuggestionKind, non_empty},
        problem,
    },
    url::Url,
};

/// Hidden field that marks a form with flow checkboxes, because browsers omit unselected
/// checkboxes.
const HAS_FLOWS: &str = "has-flows";
/// The field that says who has access to an app or an API, and its values.
const ACCESS: &str = "access";
const SOME_USERS: &str = "groups";
const ALL_USERS: &str = "all";
/// The field for the organisation's account at the service of a SAML preset.
const TENANT: &str = "tenant";
/// The fields that are folded, together with the flows.
const FOLDED: [&str; 4] = [
    "a-public_client",
    "a-asks_consent",
    "a-client_key",
    "a-workload",
];

/// The parts of the form that differ between the three kinds.
struct Form {
    title: &'static str,
    lead: &'static str,
    submit: &'static str,
    url: Url<'static>,
    attributes: &'static [&'static str],
    /// Attribute that makes a service account one of this kind, and the error if it is missing.
    required: (AttributeNumber, &'static str),
    groups: GroupsField,
    /// The flows that are selected at first.
    flows: &'static [Flow],
    /// Title of the folded fields.
    fold: &'static str,
}

/// The field that names groups: those with access to an app, those that grant the scopes of an API,
/// or those that an M2M application joins.
struct GroupsField {
    name: &'static str,
    label: &'static str,
    help: &'static str,
}

const APP: Form = Form {
    title: "Add an OpenID Connect app",
    lead: "Set up the application and choose who has access. The next step shows the settings to copy.",
    submit: "Create app",
    url: Url::NewApp,
    flows: &[Flow::AuthorizationCode, Flow::RefreshToken],
    fold: "Client type, consent and flows",
    attributes: &[
        "app_name",
        "login_name",
        "app_address",
        "redirect_uri",
        "public_client",
        "asks_consent",
    ],
    required: (REDIRECT_URI, "Enter at least one redirect URI."),
    groups: GroupsField {
        name: "groups",
        label: "Assigned groups",
        help: "Group names.",
    },
};

const SAML_APP: Form = Form {
    title: "Add a SAML app",
    flows: &[],
    attributes: &["app_name", "login_name", "app_address"],
    ..APP
};

/// Attributes in the form for a preset, which supplies the others.
const PRESET_ATTRIBUTES: &[&str] = &["app_address", "app_name", "login_name"];

const API: Form = Form {
    title: "Add an API",
    lead: "An API accepts access tokens that other applications request for it.",
    submit: "Create API",
    url: Url::NewApi,
    flows: &[Flow::TokenExchange],
    fold: "Flows",
    attributes: &["app_name", "login_name", "api_address"],
    required: (API_ADDRESS, "Enter the URL of the API."),
    groups: GroupsField {
        name: "scopes",
        label: "Scopes",
        help: "One scope per line, with the group that grants it, such as billing:read=staff. You can add the group later.",
    },
};

const MACHINE: Form = Form {
    title: "Add a machine-to-machine app",
    lead: "A machine-to-machine app calls APIs on its own behalf, without a user.",
    submit: "Create app",
    url: Url::NewMachine,
    flows: &[Flow::ClientCredentials],
    fold: "Credentials and flows",
    attributes: &[
        "app_name",
        "login_name",
        "calls_api",
        "client_key",
        "workload",
    ],
    required: (CALLS_API, "Enter at least one API to call."),
    groups: GroupsField {
        name: "groups",
        label: "Groups",
        help: "Group names. The app is added to these groups, and gets the scopes \
         granted to them.",
    },
};

impl Form {
    fn for_kind(visit: &Visit, kind: Kind) -> &'static Self {
        match kind {
            Kind::App if saml::is_chosen(visit) || presets::chosen_saml(visit).is_some() => {
                &SAML_APP
            }
            Kind::App => &APP,
            Kind::Api => &API,
            Kind::Machine => &MACHINE,
        }
    }
}

/// Reason why a form created nothing.
enum CreateError {
    Fields(FormFieldErrors),
    Other(StatusCode, String),
    Service(ServiceError),
}

impl From<ServiceError> for CreateError {
    fn from(error: ServiceError) -> Self {
        Self::Service(error)
    }
}

impl From<quorid_admin::Error> for CreateError {
    fn from(error: quorid_admin::Error) -> Self {
        match problem::plan_failure(&error) {
            Ok((status, text)) => Self::Other(status, text),
            Err(error) => Self::Service(error),
        }
    }
}

/// Shows the catalog, or the empty form for what was chosen there.
pub(crate) async fn show(visit: &Visit, kind: Kind) -> Result<Reply, ServiceError> {
    // The catalog leads to the form for an API or an M2M application, a preset, or a protocol.
    let is_chosen = kind != Kind::App
        || preset_names(visit, kind).is_some()
        || visit.query.find("protocol").is_some();
    let page = if !visit.has_sso()? {
        Page::new("Add application").section(sso_setup_section())
    } else if is_chosen {
        form_page(visit, kind, &FormFieldErrors::new()).await?
    } else {
        catalog::page()
    };
    Ok(Reply::Page(page))
}

async fn form_page(
    visit: &Visit,
    kind: Kind,
    errors: &FormFieldErrors,
) -> Result<Page, ServiceError> {
    let reader = visit.reader().await?;
    let form = Form::for_kind(visit, kind);
    let preset = preset_for(visit, kind);
    let saml_preset = saml_preset_for(visit, kind);
    let mut form_fields = Vec::new();
    if let Some(preset) = saml_preset {
        let tenant = HtmlFormField::new(TENANT, "Account or organization", visit.form.get(TENANT));
        let help = format!("Enter {}.", preset.tenant);
        form_fields.push(tenant.with_help(help).required());
    }
    let (mut folded, common): (Vec<_>, Vec<_>) = attribute_fields(visit, &reader, kind, errors)
        .into_iter()
        .partition(|field| FOLDED.contains(&field.name.as_str()));
    form_fields.extend(common);
    let takes_metadata = needs_metadata(visit, kind);
    form_fields.extend(takes_metadata.then(|| saml::metadata_field(visit)));
    let some_users = if kind == Kind::Api {
        "Groups with a scope"
    } else {
        "Selected groups"
    };
    form_fields.extend((kind != Kind::Machine).then(|| {
        HtmlFormField::new(ACCESS, "Who has access", visit.form.get(ACCESS))
            .with_choices([(SOME_USERS, some_users), (ALL_USERS, "All users")])
    }));
    let groups = &form.groups;
    form_fields.push(HtmlFormField {
        help: Some(groups.help.to_owned()),
        suggestions: (kind != Kind::Api).then_some(SuggestionKind::Groups),
        // Errors are keyed by attribute, and `set_access` uses `OPENS_APP` for this field.
        error: errors.get(&OPENS_APP).cloned(),
        ..HtmlFormField::lines(groups.name, groups.label, visit.form.get(groups.name))
    });
    let flows = flows_field(visit, &reader, form, errors);
    // `HAS_FLOWS` makes `spec` use the default flows if none is selected. So it is also sent by a
    // preset's form, which has no flow checkboxes.
    let has_flows = flows.is_some().then(|| (HAS_FLOWS, "true".to_owned()));
    if preset.is_none() {
        folded.extend(flows);
    }
    let mut password = confirmation::field(visit);
    if let Some(first) = folded.first_mut() {
        first.fold(form.fold);
        if let Some(password) = &mut password {
            password.legend("Confirmation");
        }
    }
    form_fields.extend(folded);
    form_fields.extend(password);
    let chosen = preset_names(visit, kind);
    // A hidden field carries the choice from the catalog: a preset, or else the protocol SAML.
    let catalog_choice = match chosen {
        Some((name, _)) => Some(("preset", name.to_owned())),
        None => takes_metadata.then(|| ("protocol", "saml".to_owned())),
    };
    let page_form = PageForm {
        id: Some("new-app"),
        hidden: catalog_choice.into_iter().chain(has_flows).collect(),
        fields: form_fields,
        dry_run: Some("Show changes"),
        ..PageForm::new(form.url, form.submit)
    };
    let mut page = Page::new(chosen.map_or(form.title.to_owned(), |(_, app)| format!("Add {app}")));
    page.avatar = chosen.map(|(_, app)| Avatar::for_app(app, None));
    page.badges.push(catalog::step(2));
    Ok(page
        .lead(form.lead)
        .link("Back to the catalog", Url::NewApp)
        .form(page_form))
}

/// The fields for the attributes of this kind of app, with the entered values or those that the
/// preset suggests.
fn attribute_fields(
    visit: &Visit,
    reader: &Reader,
    kind: Kind,
    errors: &FormFieldErrors,
) -> Vec<HtmlFormField> {
    let form = Form::for_kind(visit, kind);
    let preset = preset_for(visit, kind);
    let saml_preset = saml_preset_for(visit, kind);
    // The suggested names. A preset for a web server has no title and suggests none, because it
    // protects some other app.
    let (name, title) = preset
        .map(|preset| (preset.name, preset.title))
        .or(saml_preset.map(|preset| (preset.name, preset.title)))
        .filter(|(_, title)| !title.is_empty())
        .unwrap_or_default();
    let attribute_field = |attribute: &&str| {
        let row = reader.schema().by_builtin_name(attribute)?;
        let mut input = fields::as_app_option(row, fields::field(row));
        let suggested = match *attribute {
            "app_name" => title,
            "login_name" => name,
            _ => "",
        };
        input.value = visit.form.find(&input.name).unwrap_or(suggested).to_owned();
        if row.number == APP_ADDRESS && preset.is_some_and(SsoAppPreset::needs_url) {
            input.is_required = true;
            "Application URL".clone_into(&mut input.label);
            input.help = Some("The app's URL, such as https://app.example.org.".to_owned());
        }
        input.error = errors.get(&row.number).cloned();
        let (required, _) = form.required;
        input.is_required |= row.number == required;
        Some(input)
    };
    let attributes = preset.map_or(form.attributes, |_| PRESET_ATTRIBUTES);
    attributes.iter().filter_map(attribute_field).collect()
}

/// The checkboxes for the flows, unless this kind of app has none.
fn flows_field(
    visit: &Visit,
    reader: &Reader,
    form: &Form,
    errors: &FormFieldErrors,
) -> Option<HtmlFormField> {
    if form.flows.is_empty() {
        return None;
    }
    let row = reader.schema().by_number(CLIENT_FLOW)?;
    let input = fields::as_app_option(row, fields::field(row));
    let name = fields::name(row);
    let mut selected: Vec<_> = visit.form.all(&name).collect();
    if selected.is_empty() {
        selected.extend(form.flows.iter().map(|flow| flow.as_str()));
    }
    Some(HtmlFormField {
        value: selected.join("\n"),
        error: errors.get(&CLIENT_FLOW).cloned(),
        ..input
    })
}

fn preset_for(visit: &Visit, kind: Kind) -> Option<&'static SsoAppPreset> {
    if kind != Kind::App {
        return None;
    }
    presets::chosen(visit)
}

fn saml_preset_for(visit: &Visit, kind: Kind) -> Option<&'static SamlPreset> {
    if kind != Kind::App {
        return None;
    }
    presets::chosen_saml(visit)
}

/// The name and the display name of the chosen preset, for either protocol.
fn preset_names(visit: &Visit, kind: Kind) -> Option<(&'static str, &'static str)> {
    let oidc = preset_for(visit, kind).map(|preset| (preset.name, preset.program()));
    oidc.or(saml_preset_for(visit, kind).map(|preset| (preset.name, preset.title)))
}

/// Whether the form is for a custom SAML app, whose metadata the admin pastes.
fn needs_metadata(visit: &Visit, kind: Kind) -> bool {
    kind == Kind::App && saml::is_chosen(visit)
}

/// Creates an app, an API or an M2M application, and shows its settings and, only this once, its
/// client secret.
pub(crate) async fn create(visit: &Visit, kind: Kind) -> Result<Reply, ServiceError> {
    let (errors, status, text) = match write(visit, kind).await {
        Ok(reply) => return Ok(reply),
        Err(CreateError::Fields(errors)) => {
            let text = "Nothing was created: correct the highlighted fields.";
            (errors, StatusCode::UNPROCESSABLE_ENTITY, text.to_owned())
        }
        Err(CreateError::Other(status, text)) => (FormFieldErrors::new(), status, text),
        Err(CreateError::Service(error)) if problem::is_session_ended(&error) => return Err(error),
        Err(CreateError::Service(error)) => {
            let status = problem::status(&error);
            let text = problem::text(&error);
            (FormFieldErrors::new(), status, text)
        }
    };
    let page = form_page(visit, kind, &errors).await?;
    Ok(Reply::Page(page.error(status, text)))
}

/// Executes the plan of the form, or only shows it.
async fn write(visit: &Visit, kind: Kind) -> Result<Reply, CreateError> {
    let mut pasted = Pasted::default();
    let spec = spec(visit, &visit.reader().await?, kind, &mut pasted)?.check(&pasted)?;
    let client = visit.client_as(confirmation::caller(visit)?);
    // Resolve the groups before anything is created, so that an unknown name creates nothing.
    let mut groups_to_join = Vec::new();
    if kind == Kind::Machine {
        let reader = visit.reader().await?;
        for name in group_lines(visit, kind) {
            groups_to_join.push(group_id(&reader, name)?);
        }
    }
    let request = Request::new(spec, Intent::Create, plan::is_dry_run(visit));
    let Saved { plan, account } = save(request, &client, &pasted).await?;
    if plan::is_dry_run(visit) {
        let mut page = form_page(visit, kind, &FormFieldErrors::new()).await?;
        plan::show(visit, &plan, &mut page).await;
        return Ok(Reply::Page(page));
    }
    let app = plan.register(account, &client).await?;
    let id = app
        .account
        .id
        .parse()
        .map_err(|why| ServiceError::from(Fault::new("reading an id", why)))?;
    let selector = ObjectSelector::AccountId(id);
    // The app exists now, and an error page would lose its client secret. So a failure to join a
    // group is only a warning.
    let mut warnings = plan.warnings;
    for group in groups_to_join {
        let join = ChangeRequest::adding_member(ObjectSelector::GroupId(group), selector.clone());
        if let Err(error) = visit.modify(join).await {
            warnings.push(format!(
                "the M2M app was not added to all its groups: {error}"
            ));
        }
    }
    // A client secret or a warning must be in this response, because a redirect would lose it.
    let mut page = match app.secret {
        Some(secret) => secret_page(visit, &find(&visit.reader().await?, &selector)?, &secret)?,
        None if warnings.is_empty() => {
            let mut to = path(&id).done("created");
            // The SAML preset is not stored, so pass it to the next page, which shows its
            // instructions.
            to.extend(
                saml_preset_for(visit, kind).map(|preset| format!("&preset={}", preset.name)),
            );
            return Ok(Reply::To(to));
        }
        None => page(visit, &selector, None).await?.with_success("Created."),
    };
    page.badges.push(catalog::step(3));
    Ok(Reply::Page(page.with_warnings(&warnings)))
}

/// Converts the form to a spec. The fields check the syntax of each value, and `AppSpec::check`
/// checks the rest later. A spec only refers to client keys and metadata, so their text is added to
/// `pasted`.
fn spec(
    visit: &Visit,
    reader: &Reader,
    kind: Kind,
    pasted: &mut Pasted,
) -> Result<AppSpec, CreateError> {
    let form = Form::for_kind(visit, kind);
    let edits = fields::edits(reader, None, ObjectKind::Service, &visit.form)?;
    let edits = edits.map_err(CreateError::Fields)?;
    // `values` and `value` read what the form has for an attribute; `None` if it is empty.
    let values = |attribute| {
        let edit = edits.iter().find(|edit| edit.attribute == attribute);
        edit.map(plan::texts)
    };
    let value = |attribute| values(attribute)?.pop();
    let preset = preset_names(visit, kind);
    let takes_metadata = needs_metadata(visit, kind);
    let (required, if_missing) = form.required;
    // A preset or SAML metadata supplies the required attribute itself.
    if preset.is_none() && !takes_metadata && values(required).is_none() {
        return Err(CreateError::Fields(
            [(required, if_missing.to_owned())].into(),
        ));
    }
    let default_flows = || form.flows.iter().map(Flow::to_string).collect();
    let flows = values(CLIENT_FLOW).or_else(|| visit.form.find(HAS_FLOWS).map(|_| default_flows()));
    let options = [
        APP_NAME,
        PUBLIC_CLIENT,
        ASKS_CONSENT,
        API_ADDRESS,
        CALLS_API,
        WORKLOAD,
    ]
    .into_iter()
    .filter_map(|attribute| Some((attribute, values(attribute)?)))
    .filter(|(_, values)| !values.is_empty())
    .chain(flows.map(|flows| (CLIENT_FLOW, flows)));
    let mut spec = AppSpec {
        // Read the name as typed, not from `edits`: if it has capitals, that spelling becomes an
        // additional client id. The form field of an attribute is named `a-ATTRIBUTE`.
        name: visit.form.get("a-login_name").trim().to_owned(),
        preset: Some(preset.map_or("", |(name, _)| name).to_owned()),
        tenant: saml_preset_for(visit, kind).map(|_| visit.form.get(TENANT).trim().to_owned()),
        url: value(APP_ADDRESS),
        redirect_uris: values(REDIRECT_URI).unwrap_or_default(),
        options: options.collect(),
        keys: values(CLIENT_KEY).map(|keys| keys.iter().map(|key| pasted.add(key)).collect()),
        metadata: takes_metadata.then(|| pasted.add(visit.form.get("metadata"))),
        ..AppSpec::default()
    };
    set_access(&mut spec, visit, kind)?;
    Ok(spec)
}

/// Sets who has access. For an app or an API, the form must either choose all users or name groups
/// or scopes, but not both.
fn set_access(spec: &mut AppSpec, visit: &Visit, kind: Kind) -> Result<(), CreateError> {
    let reject = |text: &str| Err(CreateError::Fields([(OPENS_APP, text.to_owned())].into()));
    let lines = group_lines(visit, kind);
    let is_for_all = visit.form.get(ACCESS) == ALL_USERS;
    spec.everybody = is_for_all.then_some(true);
    match kind {
        // `write` adds an M2M application to its groups after creating it.
        Kind::Machine => {}
        Kind::App | Kind::Api if is_for_all && lines.is_empty() => {}
        Kind::App if is_for_all => return reject("Remove the groups, or choose Selected groups."),
        Kind::Api if is_for_all => {
            return reject("Remove the scopes, or choose Groups with a scope.");
        }
        Kind::App if lines.is_empty() => {
            return reject("Enter at least one group, or choose All users.");
        }
        Kind::Api if lines.is_empty() => {
            return reject("Enter at least one scope, or choose All users.");
        }
        Kind::App => spec.groups = Some(lines.into_iter().map(str::to_owned).collect()),
        Kind::Api => spec.scopes = Some(lines.into_iter().map(scope).collect()),
    }
    Ok(())
}

/// The lines of the field that names groups.
fn group_lines(visit: &Visit, kind: Kind) -> Vec<&str> {
    let name = Form::for_kind(visit, kind).groups.name;
    let lines = visit.form.get(name).lines().map(str::trim);
    lines.filter(|line| !line.is_empty()).collect()
}

/// Reads `SCOPE` or `SCOPE=GROUP`.
fn scope(line: &str) -> Grant {
    let (name, group) = line.split_once('=').unwrap_or((line, ""));
    Grant {
        name: name.trim().to_owned(),
        groups: non_empty(group.trim()).into_iter().collect(),
    }
}

fn group_id(reader: &Reader, name: &str) -> Result<ObjectId, CreateError> {
    let group = subject::find_group(reader, name)?;
    group.map(|group| group.id).ok_or_else(|| {
        let text = format!("There is no group \"{name}\". Nothing was created.");
        CreateError::Other(StatusCode::NOT_FOUND, text)
    })
}
