//! Settings that an operator pastes into an app.

use serde::Serialize;
use serde_json::json;

use super::{
    plan::{SsoAppChangeOutcome, SsoAppChangePlan, SsoAppRegistrationResult},
    record::{REDIRECT_URI, open_to, values},
    snippet::{Issuer, Snippet},
};
use crate::{context::Context, errors::CommandResult, record::Fields, terminal::escape};

/// Scopes with all data that apps usually need.
const SCOPES: &str = "openid profile email groups";

/// Settings of an app, as the commands print them.
#[derive(Debug, Serialize)]
pub(super) struct SsoAppSettingsOutput {
    name: String,
    /// Effect of the command on the app: `created`, `changed` or `unchanged`.
    outcome: &'static str,
    /// Names of the changed properties of an app that existed already.
    changed: Vec<String>,
    /// Names of the groups whose members may open the app. Empty if everybody may.
    groups: Vec<String>,
    issuer: String,
    discovery_url: String,
    client_id: String,
    /// New client secret. Empty if the app is public or has one already.
    pub(super) client_secret: String,
    /// Whether the app is a public OAuth client, which cannot store a client secret safely.
    public: bool,
    scopes: &'static str,
    redirect_uris: Vec<String>,
    #[serde(flatten)]
    snippet: Snippet,
    /// One line that says what was done and who may open the app.
    #[serde(skip)]
    pub(super) summary: String,
}

impl SsoAppChangeOutcome {
    /// Prints what a command would do to an app.
    pub(super) fn show(&self, plan: &SsoAppChangePlan, context: &Context) -> CommandResult {
        let (outcome, changed) = self.name_and_changes();
        let json = json!({
            "name": plan.spec.name,
            "outcome": outcome,
            "changed": changed,
            "groups": plan.groups,
            "dry_run": true,
            "revision": context.client.session_revision(),
        });
        context.out.result(&json, escape(&self.summary(plan, true)))
    }

    /// Name of the outcome in JSON output, and the names of the changed properties.
    fn name_and_changes(&self) -> (&'static str, &[String]) {
        match self {
            Self::Created => ("created", &[]),
            Self::Changed(changed) => ("changed", changed),
            Self::Unchanged => ("unchanged", &[]),
        }
    }

    /// Describes in one line what was done or would be done, and who may open the app.
    fn summary(&self, plan: &SsoAppChangePlan, dry_run: bool) -> String {
        let (name, changed) = (&plan.spec.name, self.name_and_changes().1.join(", "));
        let done = match (self, dry_run) {
            (Self::Created, true) => format!("would create the app {name}"),
            (Self::Created, false) => format!("created the app {name}"),
            (Self::Changed(_), true) => format!("would change the app {name}: {changed}"),
            (Self::Changed(_), false) => format!("changed the app {name}: {changed}"),
            (Self::Unchanged, _) => format!("the app {name} exists already"),
        };
        format!("{done}; open to {}", open_to(&plan.groups))
    }
}

impl SsoAppSettingsOutput {
    pub(super) fn new(
        issuer: &Issuer,
        plan: &SsoAppChangePlan,
        app: SsoAppRegistrationResult,
    ) -> Self {
        let (outcome, changed) = app.outcome.name_and_changes();
        let client_id = &plan.spec.name;
        let secret = app.secret.unwrap_or_default();
        let snippet = plan.spec.preset.map_or_else(Snippet::default, |preset| {
            Snippet::new(preset, issuer, &app.account, &plan.spec.url, &secret)
        });
        let issuer = issuer.url.as_str();
        Self {
            name: client_id.clone(),
            outcome,
            changed: changed.to_vec(),
            summary: app.outcome.summary(plan, false),
            groups: plan.groups.clone(),
            issuer: issuer.to_owned(),
            discovery_url: format!("{issuer}/.well-known/openid-configuration"),
            client_id: client_id.clone(),
            public: app.is_public,
            scopes: SCOPES,
            redirect_uris: values(&app.account, REDIRECT_URI).to_vec(),
            snippet,
            client_secret: secret,
        }
    }

    /// Prints whether the app was created or changed, and the settings to enter in the app.
    pub(super) fn show(&self, context: &Context) -> CommandResult {
        let mut rows = Fields::default();
        rows.push("issuer", &self.issuer);
        rows.push("discovery URL", &self.discovery_url);
        rows.push("client id", &self.client_id);
        rows.push("client secret", &self.secret_text());
        rows.push("scopes", self.scopes);
        rows.all("redirect URI", &self.redirect_uris);
        let (summary, snippet) = (escape(&self.summary), self.snippet.to_text());
        let text = format!("{summary}\n\n{}{snippet}", rows.to_text());
        context.show(self, text)?;
        if !self.client_secret.is_empty() {
            let name = &self.name;
            context.out.note(&format!(
                "the client secret is shown only once; `quorid app secret {name}` makes another one"
            ));
        }
        Ok(())
    }

    fn secret_text(&self) -> String {
        match (self.public, self.client_secret.as_str()) {
            (true, _) => "none: the app is public".to_owned(),
            (false, "") => format!("exists; `quorid app secret {}` adds another one", self.name),
            (false, secret) => secret.to_owned(),
        }
    }
}
