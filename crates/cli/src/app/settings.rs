//! Settings that an operator pastes into an app.

use quorid_api::SsoConfiguration;
use serde::Serialize;
use serde_json::json;

use super::{
    plan::{SsoAppChangeOutcome, SsoAppChangePlan, SsoAppRegistrationResult},
    record::open_to,
};
use crate::{
    context::CliClientAndOutput,
    errors::{CommandFailure, CommandResult},
    record::{NameValueTextTable, if_empty},
    terminal::{STRONG, escape},
};

/// Scopes with all data that apps usually need.
const SCOPES: &str = "openid profile email groups";
/// Placeholder printed for an existing client secret, because servers cannot show a secret again.
const HIDDEN_SECRET: &str = "CLIENT_SECRET";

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
    /// Single sign-on settings in the app's own configuration format. Empty if the app has no
    /// preset.
    settings: String,
    /// Heading that tells the operator where in the app to enter the settings.
    #[serde(skip)]
    place: &'static str,
    /// One line that says what was done and who may open the app.
    #[serde(skip)]
    pub(super) summary: String,
}

impl SsoAppChangeOutcome {
    /// Prints what a command would do to an app.
    pub(super) fn show(
        &self,
        plan: &SsoAppChangePlan,
        context: &CliClientAndOutput,
    ) -> CommandResult {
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

/// Reads the issuer of the directory. Fails if single sign-on is not set up.
pub(super) async fn issuer(context: &CliClientAndOutput) -> CommandResult<String> {
    let SsoConfiguration { issuer, .. } = context.client.sso().await?;
    match issuer.is_empty() {
        true => Err(CommandFailure::check_failed(
            quorid_api::Reason::InvalidSetting.into(),
            "single sign-on is not set up",
        )
        .hint("quorid sso init https://id.example.org")),
        false => Ok(issuer),
    }
}

impl SsoAppSettingsOutput {
    pub(super) fn new(
        issuer: &str,
        plan: &SsoAppChangePlan,
        app: SsoAppRegistrationResult,
    ) -> Self {
        let (outcome, changed) = app.outcome.name_and_changes();
        let client_id = &plan.spec.name;
        let secret = app.secret.unwrap_or_default();
        let settings = plan.spec.preset.map_or_else(String::new, |preset| {
            let text = preset.settings.replace("{url}", &plan.spec.url);
            let text = text
                .replace("{issuer}", issuer)
                .replace("{client_id}", client_id);
            text.replace("{client_secret}", if_empty(&secret, HIDDEN_SECRET))
        });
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
            redirect_uris: app.redirect_uris,
            settings,
            place: plan.spec.preset.map_or("", |preset| preset.place),
            client_secret: secret,
        }
    }

    /// Prints whether the app was created or changed, and the settings to enter in the app.
    pub(super) fn show(&self, context: &CliClientAndOutput) -> CommandResult {
        let mut rows = NameValueTextTable::default();
        rows.push("issuer", &self.issuer);
        rows.push("discovery URL", &self.discovery_url);
        rows.push("client id", &self.client_id);
        rows.push("client secret", &self.secret_text());
        rows.push("scopes", self.scopes);
        rows.all("redirect URI", &self.redirect_uris);
        let mut text = format!("{}\n\n{}", escape(&self.summary), rows.to_text());
        if !self.settings.is_empty() {
            // The app's settings need no escaping: they consist of a built-in template and
            // validated values, so line breaks are their only control characters.
            text += &format!("\n\n{STRONG}{}:{STRONG:#}\n\n{}", self.place, self.settings);
        }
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
