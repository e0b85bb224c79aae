//! `quorid login` and `quorid logout`: get, store and revoke an admin access token.

mod browser;
mod oauth;

use std::{
    fs,
    path::{self, PathBuf},
    process::ExitCode,
    time::Duration,
};

use clap::Args;
use quorid_admin::trim_secret;
use quorid_api::Reason;
use quorid_directory::admin_api::{READ_SCOPE, WRITE_SCOPE};
use quorid_oidc::{InvalidOidcIssuerUrl, OidcIssuerUrl};
use serde_json::json;

use self::oauth::Issuer;
use crate::shared::{
    context::Context,
    errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    files::read_file,
    login::{Login, now_s},
    options::ConnectionOptions,
    run::{ClientArgs, NoArgs, with_settings},
    settings::ClientSettings,
    terminal::{CliOutputWriter, escape},
};

pub(crate) const LOGIN_EXAMPLES: &str = "\
Examples:
  quorid login https://id.example.org
  quorid login https://id.example.org --device
  quorid login https://id.example.org --app deploy --workload-token-file token.jwt

Later commands use the login, unless an option or a variable sets servers or credentials. The system's
CAs are trusted, and any in --ca. Behind a reverse proxy, also specify --servers.";

pub(crate) const LOGOUT_EXAMPLES: &str = "\
Examples:
  quorid logout";

/// Time limit for the check that ordinary commands work with a new login.
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Args, Debug)]
pub(crate) struct LoginArgs {
    /// The cluster's public URL
    #[arg(value_parser = parse_url)]
    url: OidcIssuerUrl,
    /// Show a code to confirm in a browser on any device; the default if no browser can be opened
    #[arg(long)]
    device: bool,
    /// Get a login that cannot make changes
    #[arg(long)]
    read_only: bool,
    /// File with the identity token of a CI job, to log in without a browser
    #[arg(long, value_name = "FILE", requires = "app", conflicts_with = "device")]
    workload_token_file: Option<PathBuf>,
    /// The M2M app that has the job as a workload
    #[arg(long, value_name = "NAME", requires = "workload_token_file")]
    app: Option<String>,
}

pub(crate) fn login(outer: ConnectionOptions, command: ClientArgs<LoginArgs>) -> ExitCode {
    let args = command.args;
    let options = command.options.over(outer);
    // The configuration file may describe another cluster, so its servers are not used.
    let has_servers = !options.servers.is_empty();
    with_settings(options, async move |settings| {
        let path = login_path(settings)?;
        let out = CliOutputWriter {
            format: settings.format,
        };
        let ca = settings
            .explicit_ca
            .as_ref()
            .map(path::absolute)
            .transpose();
        let ca = ca.or_cannot_read("the CA certificate")?;
        let issuer = Issuer::new(args.url.clone(), ca.as_deref(), settings)?;
        let token = get_token(&args, &issuer, out).await?;
        let login = Login {
            url: args.url.to_string(),
            token: token.access_token,
            expires_at_s: now_s().saturating_add(token.expires_in),
            app: args.app,
            ca,
            servers: if has_servers {
                settings.servers.clone()
            } else {
                Vec::new()
            },
            any_server: settings.any_server,
        };
        // A corrupt file is just replaced.
        let previous = Login::load(&path).ok().flatten();
        login.store(&path)?;
        if let Some(previous) = previous
            && let Err(failure) = revoke(&previous, settings).await
        {
            out.warn(&format!(
                "the previous login was not revoked: {}",
                failure.message
            ));
        }
        if !settings.prefers_login && !has_servers {
            out.warn(
                "commands ignore this login while QUORID_SERVERS, QUORID_CERT, QUORID_USER or \
                 QUORID_TOKEN is set",
            );
        }
        report(&login, settings, out).await
    })
}

async fn get_token(
    args: &LoginArgs,
    issuer: &Issuer,
    out: CliOutputWriter,
) -> CommandResult<oauth::Token> {
    issuer.check().await?;
    let scope = if args.read_only {
        READ_SCOPE
    } else {
        WRITE_SCOPE
    };
    if let (Some(app), Some(path)) = (&args.app, &args.workload_token_file) {
        let assertion = read_file(path).or_cannot_read(format!("`{}`", path.display()))?;
        return issuer
            .workload_token(app, trim_secret(&assertion), scope)
            .await;
    }
    // Without `offline_access`, the login would end with the browser's session.
    let scope = format!("offline_access {scope}");
    if !args.device
        && let Some(token) = browser::log_in(issuer, &scope, out).await?
    {
        return Ok(token);
    }
    issuer.device_token(&scope, out).await
}

/// Prints the new login. Warns if ordinary commands, which use gRPC, do not work with it.
async fn report(login: &Login, settings: &ClientSettings, out: CliOutputWriter) -> CommandResult {
    let settings = ClientSettings {
        timeout: settings.timeout.or(Some(CHECK_TIMEOUT)),
        ..settings.clone()
    };
    let context = Context::with_login(&settings, Some(login.clone()))?;
    let username = context.username().await.unwrap_or_else(|failure| {
        let failure = context.explain(failure);
        out.warn(&format!("only `quorid api` may work: {}", failure.message));
        out.warn_all(failure.hints.iter().map(|hint| format!("try: {hint}")));
        None
    });
    let url = &login.url;
    let expire_time = login.expire_time();
    let name = username.as_ref().map(|name| format!(" as {name}"));
    let name = name.unwrap_or_default();
    let text = format!("logged in to {url}{name} until {expire_time}");
    let json = json!({ "username": username, "url": url, "expire_time": expire_time });
    out.result(&json, escape(&text))
}

pub(crate) fn logout(outer: ConnectionOptions, command: ClientArgs<NoArgs>) -> ExitCode {
    with_settings(command.options.over(outer), async |settings| {
        let path = login_path(settings)?;
        let Some(login) = Login::load(&path)? else {
            return Err(CommandFailure::denied(
                Reason::LoginNeeded,
                "you are not logged in",
            ));
        };
        let file = path.display();
        // The file stays until the login is revoked, so that the command can be repeated.
        revoke(&login, settings).await.map_err(|failure| {
            failure.after("cannot revoke the login").hint(format!(
                "again later, or delete {file} and let the login expire"
            ))
        })?;
        fs::remove_file(&path).or_failure(CommandFailure::io, format!("cannot delete {file}"))?;
        let out = CliOutputWriter {
            format: settings.format,
        };
        let text = format!("logged out of {}", login.url);
        out.result(&json!({ "url": login.url }), escape(&text))
    })
}

async fn revoke(login: &Login, settings: &ClientSettings) -> CommandResult {
    if login.has_expired() {
        return Ok(());
    }
    let issuer = Issuer::new(login.issuer()?, login.ca.as_deref(), settings)?;
    if login.app.is_some() {
        issuer.revoke_workload_token(&login.token).await
    } else {
        issuer.revoke(&login.token).await
    }
}

fn login_path(settings: &ClientSettings) -> CommandResult<PathBuf> {
    Login::path(settings).ok_or_else(|| {
        CommandFailure::usage("there is no directory for the login")
            .hint("set HOME or XDG_CONFIG_HOME")
    })
}

/// Parses a URL, whose `https://` may be omitted.
fn parse_url(text: &str) -> Result<OidcIssuerUrl, InvalidOidcIssuerUrl> {
    if text.contains("://") {
        OidcIssuerUrl::normalize(text)
    } else {
        OidcIssuerUrl::normalize(&format!("https://{text}"))
    }
}
