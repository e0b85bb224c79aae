//! Settings that an admin pastes into an app.

use quorid_admin::{
    Change, Effect,
    apps::{
        attribute::{API_ADDRESS, REDIRECT_URI, WORKLOAD},
        groups::{AppGroups, Grants},
        plan::{Plan, RegisteredApp},
        stored::{call_names, client_id, to_service, values},
    },
};
use quorid_directory::app::{App, Kind};
use quorid_presets::Snippet;
use serde::Serialize;
use serde_json::json;

use super::{
    machine,
    record::{add_grants, open_to},
    saml,
    snippet::{self, Issuer},
};
use crate::shared::{
    context::Context,
    errors::{CommandFailure, CommandResult},
    record::Fields,
    terminal::escape,
};

/// Scopes with all data that apps usually need.
const SCOPES: &str = "openid profile email groups";

/// Settings of an app, as the commands print them.
#[derive(Debug, Serialize)]
pub(crate) struct AppSettings {
    pub(crate) name: String,
    /// Effect of the command on the app: `created`, `changed` or `unchanged`.
    outcome: &'static str,
    /// Names of the changed properties of an app that existed already.
    changed: Vec<String>,
    /// Names of the assigned groups. Empty if everyone or nobody has access.
    groups: Vec<String>,
    everybody: bool,
    issuer: String,
    discovery_url: String,
    token_url: String,
    jwks_url: String,
    introspection_url: String,
    client_id: String,
    /// New client secret. Empty if the app is public, or has a key or a secret already.
    pub(crate) client_secret: String,
    /// Whether the app is a public OAuth client, which cannot store a client secret safely.
    public: bool,
    /// Scopes for a login. Empty for an API or an M2M app.
    scopes: &'static str,
    redirect_uris: Vec<String>,
    /// Hosts of the redirect URIs, if they come from a metadata document.
    redirect_hosts: Vec<String>,
    /// Audience of the tokens, if the service is an API.
    api: String,
    #[serde(flatten)]
    grants: Grants,
    /// Names of the APIs that it calls.
    calls: Vec<String>,
    /// Addresses of these APIs, for the parameter `resource`.
    resources: Vec<String>,
    #[serde(flatten)]
    snippet: Snippet,
    /// The settings of an app that uses SAML. Those for OpenID Connect do not apply to it.
    #[serde(skip_serializing_if = "Option::is_none")]
    saml: Option<saml::Settings>,
    /// One line that says what was done and who has access to the app.
    #[serde(skip)]
    pub(crate) summary: String,
    #[serde(skip)]
    has_key: bool,
    #[serde(skip)]
    has_workload: bool,
}

/// Prints what a plan would do.
pub(crate) fn show_preview(plan: &Plan, context: &Context) -> CommandResult {
    context.out.warn_all(&plan.warnings);
    let json = json!({
        "name": plan.spec.name,
        "outcome": outcome_name(plan),
        "changed": changed(plan),
        "changes": plan.changes,
        "groups": plan.groups(),
        "everybody": plan.is_for_everybody(),
        "redirect_hosts": plan.redirect_hosts,
        "dry_run": true,
        "revision": context.client.session_revision(),
    });
    let text = escape(&summary(plan, true)).into_owned() + &change_lines(&plan.changes);
    context.out.result(&json, text)
}

/// An indented line for each change, with its old and new values.
pub(crate) fn change_lines(changes: &[Change]) -> String {
    let lines = changes
        .iter()
        .map(|change| format!("\n  {}", escape(&change.to_string())));
    lines.collect()
}

/// Prints the failure of one app of a file.
pub(crate) fn report_failure(
    name: &str,
    error: quorid_admin::Error,
    context: &Context,
) -> CommandResult {
    let failure = CommandFailure::from(error);
    if context.out.is_json() {
        let error = json!({"name": name, "outcome": "failed", "error": failure.to_json()});
        return context.out.json(&error);
    }
    let warning = format!("app `{name}`: {}", failure.message);
    context.out.warn(&warning);
    Ok(())
}

fn outcome_name(plan: &Plan) -> &'static str {
    match plan.effect() {
        Effect::Created => "created",
        Effect::Updated => "changed",
        Effect::Unchanged => "unchanged",
    }
}

/// Names of the changed properties of an app that existed already.
fn changed(plan: &Plan) -> Vec<String> {
    if plan.effect() == Effect::Created {
        return Vec::new();
    }
    let changes = plan.changes.iter();
    changes.map(|change| change.name.clone()).collect()
}

/// Describes in one line what was or would be done, and who has access to the app.
fn summary(plan: &Plan, dry_run: bool) -> String {
    let name = &plan.spec.name;
    let changed = changed(plan).join(", ");
    let kind = plan.kind.name();
    let mut line = match (plan.effect(), dry_run) {
        (Effect::Created, true) => format!("would create the {kind} {name}"),
        (Effect::Created, false) => format!("created the {kind} {name}"),
        (Effect::Updated, true) => format!("would change the {kind} {name}: {changed}"),
        (Effect::Updated, false) => format!("changed the {kind} {name}: {changed}"),
        (Effect::Unchanged, _) => format!("the {kind} {name} already exists"),
    };
    if plan.kind != Kind::Machine {
        let assigned = open_to(plan.is_for_everybody(), plan.groups(), plan.needs_scope);
        line += &format!("; assigned to {assigned}");
    }
    if !plan.redirect_hosts.is_empty() {
        line += &format!("; logins redirect to {}", plan.redirect_hosts.join(", "));
    }
    line
}

impl AppSettings {
    pub(crate) fn new(
        issuer: &Issuer,
        plan: &Plan,
        access: &AppGroups,
        app: RegisteredApp,
    ) -> Self {
        let account = &app.account;
        let apis = &app.called_apis;
        let secret = app.secret.unwrap_or_default();
        let snippet = match plan.spec.preset {
            Some(preset) => issuer.fill(preset, account, &plan.spec.url, &secret),
            None if plan.kind == Kind::Machine => {
                machine::snippet(account, apis, access, issuer, &secret)
            }
            None => {
                let steps = plan.spec.saml.preset.map(|preset| preset.steps.to_owned());
                Snippet {
                    notes: steps.into_iter().collect(),
                    ..Snippet::default()
                }
            }
        };
        let resources = apis.iter().flat_map(|api| values(api, API_ADDRESS));
        let token_url = issuer.token_url();
        let issuer = issuer.url.as_str();
        Self {
            name: plan.spec.name.clone(),
            outcome: outcome_name(plan),
            changed: changed(plan),
            summary: summary(plan, false),
            groups: plan.groups().to_vec(),
            everybody: plan.is_for_everybody(),
            issuer: issuer.to_owned(),
            discovery_url: format!("{issuer}/.well-known/openid-configuration"),
            token_url,
            jwks_url: format!("{issuer}/oauth2/jwks"),
            introspection_url: format!("{issuer}/oauth2/introspect"),
            client_id: client_id(account).to_owned(),
            public: app.is_public,
            scopes: if plan.kind == Kind::App { SCOPES } else { "" },
            redirect_uris: values(account, REDIRECT_URI).to_vec(),
            redirect_hosts: plan.redirect_hosts.clone(),
            api: values(account, API_ADDRESS).concat(),
            grants: Grants::read(account, access),
            calls: call_names(account, apis),
            resources: resources
                .map(|address| quorid_directory::admin_api::audience(issuer, address))
                .collect(),
            has_key: App::parse(&to_service(account)).has_key,
            has_workload: !values(account, WORKLOAD).is_empty(),
            snippet,
            saml: app
                .saml
                .and_then(|sso| saml::Settings::for_app(account, &sso)),
            client_secret: secret,
        }
    }

    /// Prints whether the app was created or changed, and the settings to enter in the app.
    pub(crate) fn show(&self, context: &Context) -> CommandResult {
        if let Some(saml) = &self.saml {
            let mut parts = vec![escape(&self.summary).into_owned(), saml.to_text()];
            parts.extend_from_slice(&self.snippet.notes);
            return context.show(self, parts.join("\n\n"));
        }
        let mut rows = Fields::default();
        rows.push("issuer", &self.issuer);
        rows.push("discovery URL", &self.discovery_url);
        if !self.api.is_empty() {
            rows.push("audience", &self.api);
            rows.push("JWKS URL", &self.jwks_url);
            rows.push("introspection URL", &self.introspection_url);
        }
        rows.push_if(!self.calls.is_empty(), "token URL", &self.token_url);
        rows.push("client id", &self.client_id);
        rows.push("client secret", &self.secret_text());
        rows.push("scopes", self.scopes);
        rows.all("redirect URI", &self.redirect_uris);
        rows.all("resource", &self.resources);
        add_grants(&mut rows, &self.grants);
        let summary = escape(&self.summary);
        let snippet = snippet::to_text(&self.snippet);
        let text = format!("{summary}\n\n{}{snippet}", rows.to_text());
        context.show(self, text)?;
        if !self.client_secret.is_empty() {
            let name = &self.name;
            context.out.note(&format!(
                "the client secret is shown only once; `quorid app secret {name}` generates another one"
            ));
        }
        Ok(())
    }

    fn secret_text(&self) -> String {
        match (self.public, self.client_secret.as_str()) {
            (true, _) => "none: the app is public".to_owned(),
            (false, "") if self.has_workload => {
                "none needed: the app presents a token from its identity provider".to_owned()
            }
            (false, "") if self.has_key => "none needed: the app has a client key".to_owned(),
            (false, "") => format!("exists; `quorid app secret {}` adds another one", self.name),
            (false, secret) => secret.to_owned(),
        }
    }
}
