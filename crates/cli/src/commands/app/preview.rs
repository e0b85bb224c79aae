//! `quorid app preview`: prints the claims that an app would get for a user, or why access is
//! denied.

use clap::Args;
use quorid_admin::apps::stored::{account_name, find, to_service};
use quorid_api::{Read, proto::PreviewClaimsRequest};
use quorid_directory::is_app;
use serde::Serialize;
use serde_json::{Map, Value};

use crate::shared::{
    context::Context,
    errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    record::Fields,
    terminal::{STRONG, escape_lines},
};

#[derive(Args, Debug)]
pub(crate) struct PreviewArgs {
    /// Name of the app or M2M app
    name: String,
    /// Username, email address or UUID of the user whose login to preview [default: preview the
    /// token that the client gets for itself]
    person: Option<String>,
    /// Scopes that the app requests, separated by spaces [default for a user: openid profile email
    /// phone groups]
    #[arg(long, value_name = "SCOPES")]
    scope: Option<String>,
    /// URL of the API for which the app requests a token
    #[arg(long, value_name = "URL")]
    resource: Option<String>,
}

type Claims = Map<String, Value>;

#[derive(Serialize)]
struct Preview {
    name: String,
    login_name: String,
    allowed: bool,
    /// Why access is denied. Empty if it is allowed.
    refusal: String,
    /// The requirements of a login besides the password.
    requirements: Vec<String>,
    id_token: Option<Claims>,
    access_token: Option<Claims>,
    #[serde(skip_serializing_if = "Option::is_none")]
    assertion: Option<Claims>,
}

pub(super) async fn run(args: PreviewArgs, context: &Context) -> CommandResult {
    let app = find(&args.name, Read::Linearizable, &context.client).await?;
    let account = match &args.person {
        Some(user) => {
            let name = context.user(user).await?;
            let account = context.client.get_account(&name, Read::Linearizable);
            account.await?
        }
        None => app.clone(),
    };
    if args.person.is_none() && is_app(&to_service(&app)) {
        let name = &app.login_name;
        let failure = CommandFailure::usage(format!("users log in to `{name}`, so specify a user"));
        return Err(failure.hint(format!("quorid app preview {name} PERSON")));
    }
    let request = PreviewClaimsRequest {
        app: account_name(&app).to_string(),
        account: account_name(&account).to_string(),
        scope: args.scope.unwrap_or_default(),
        resource: args.resource.unwrap_or_default(),
    };
    let answer = context.client.call(request).await?;
    let preview = Preview {
        name: app.login_name,
        login_name: account.login_name,
        allowed: answer.refusal.is_empty(),
        refusal: answer.refusal,
        requirements: answer.requirements,
        assertion: claims(&answer.assertion_json)?,
        id_token: claims(&answer.id_token_json)?,
        access_token: claims(&answer.access_token_json)?,
    };
    context.show(&preview, preview.to_text())
}

/// Parses the claims of one token. `None` if `json` is empty, because the app gets no such token.
fn claims(json: &str) -> CommandResult<Option<Claims>> {
    let claims = (!json.is_empty()).then(|| serde_json::from_str(json));
    let claims = claims.transpose();
    claims.or_failure(CommandFailure::fault, "the server sent invalid claims")
}

impl Preview {
    fn to_text(&self) -> String {
        let app = &self.name;
        let user = &self.login_name;
        let is_own_token = app == user;
        let verdict = match (self.allowed, is_own_token) {
            (true, true) => format!("{app} gets a token"),
            (true, false) => format!("{user} has access to {app}"),
            (false, true) => format!("{app} gets no token"),
            (false, false) => format!("{user} does not have access to {app}"),
        };
        let summary = [&verdict, &self.refusal];
        let lines = summary.into_iter().chain(&self.requirements);
        let mut text = escape_lines(lines.filter(|line| !line.is_empty()));
        for (title, claims) in [
            ("SAML assertion", &self.assertion),
            ("ID token", &self.id_token),
            ("Access token", &self.access_token),
        ] {
            let Some(claims) = claims else { continue };
            let mut rows = Fields::default();
            for (name, value) in claims {
                let json = value.to_string();
                rows.push(name, value.as_str().unwrap_or(&json));
            }
            text += &format!("\n\n{STRONG}{title}:{STRONG:#}\n\n{}", rows.to_text());
        }
        text
    }
}
