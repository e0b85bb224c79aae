//! `quorid app`: registers applications that log users in by single sign-on, and prints their
//! settings.
//!
//! An app is a service account with redirect URIs. The same commands manage APIs, which have a URL,
//! and M2M apps, which only call APIs. The client ID of each is its username or an alias.

mod add;
mod api;
mod apply;
mod icon;
mod preview;
mod secret;
mod show;

use std::process::ExitCode;

use add::AddAppArgs;
use apply::ApplyAppsArgs;
use clap::{Args, Subcommand};
use icon::IconArgs;
use preview::PreviewArgs;
use quorid_api::{AccountName, DeleteAccount, Read, proto::DeleteAppRequest};
use quorid_presets::{PRESETS, SAML_PRESETS};
use secret::SecretArgs;
use show::ShowAppArgs;

use crate::shared::{
    consistency::ConsistencyOptions,
    context::Context,
    errors::CommandResult,
    options::ConnectionOptions,
    run::{ClientArgs, client},
};

const CREATE_EXAMPLES: &str = "\
Examples:
  quorid app create gitea --url https://git.example.org --group engineers
  quorid app create wiki --redirect-uri https://wiki.example.org/oidc/callback --everybody
  quorid app create kubelogin --group admins                an app without a client secret
  quorid app create crm --metadata crm.xml --group sales    an app that uses SAML
  quorid app create gitea --url https://git.example.org --everybody --output json | jq -r .client_secret
  quorid app create billing --api https://billing.example.org --scope billing:read=staff
  quorid app create reports --calls billing  an M2M app, which gets tokens for that API
  quorid app create assistant --document https://assistant.example.org/client.json --calls billing --group staff

The command prints the settings to paste into the app. If the command is interrupted, run it again to resume.";

const MODIFY_EXAMPLES: &str = "\
Examples:
  quorid app modify wiki --flow authorization_code --flow refresh_token --pkce
  quorid app modify wiki --everybody         grants access to everyone, not just the app's groups
  quorid app modify wiki --calls billing --role admin=engineers --claim dept=department

List options, such as --group and --redirect-uri, add to the app's current values. To replace a list,
pass '' first, as in --group '' --group staff.";

const APPLY_EXAMPLES: &str = "\
Examples:
  quorid app apply apps.toml --dry-run
  quorid app apply apps.toml

A file with two apps and an API:

  [[app]]
  name = \"gitea\"
  url = \"https://git.example.org\"
  groups = [\"engineers\"]

  [[app]]
  name = \"wiki\"
  redirect_uris = [\"https://wiki.example.org/oidc/callback\"]
  everybody = true
  calls = [\"billing\"]
  roles = { admin = [\"engineers\"] }
  claims = { dept = \"department\" }

  [[app]]
  name = \"billing\"
  api = \"https://billing.example.org\"
  scopes = { \"billing:read\" = [\"staff\"] }";

const LIST_EXAMPLES: &str = "\
Examples:
  quorid app list
  quorid app list --output json | jq -r 'select(.everybody).name'";

const SHOW_EXAMPLES: &str = "\
Examples:
  quorid app show gitea                      includes its client secrets, and when they were last used
  quorid app show wiki --preset nginx        includes the configuration for this reverse proxy";

const PREVIEW_EXAMPLES: &str = "\
Examples:
  quorid app preview wiki ana                Ana's claims, or why she is denied access
  quorid app preview wiki ana --scope \"openid billing:read\"
  quorid app preview reports                 the token that this M2M app gets
  quorid app preview wiki ana --output json | jq -e .allowed";

const ICON_EXAMPLES: &str = "\
Examples:
  quorid app icon gitea gitea.svg
  quorid app icon gitea --remove";

const DELETE_EXAMPLES: &str = "\
Examples:
  quorid app delete gitea                    users can no longer log in to it
  quorid restore gitea                       restores it, without its client secrets";

const SECRET_EXAMPLES: &str = "\
Examples:
  quorid app secret gitea                    adds a client secret; the old one still works
  quorid app secret gitea --revoke 3f9c2a7b1d0e4c55

To rotate a client secret without downtime, add a new one, configure the app with it, and revoke the old one.";

#[derive(Debug, Subcommand)]
pub(crate) enum AppCommand {
    /// Registers an app, API or M2M app, and prints its settings
    #[command(after_help = create_help())]
    Create(Box<ClientArgs<AddAppArgs>>),
    /// Modifies an app, an API or an M2M app
    #[command(after_help = MODIFY_EXAMPLES)]
    Modify(Box<ClientArgs<AddAppArgs>>),
    /// Registers or updates the apps listed in a TOML or JSON file
    #[command(after_help = APPLY_EXAMPLES)]
    Apply(ClientArgs<ApplyAppsArgs>),
    /// Lists all apps, APIs and M2M apps with their assigned groups
    #[command(after_help = LIST_EXAMPLES)]
    List(ClientArgs<ConsistencyOptions>),
    /// Shows an app's settings and client secrets (values hidden)
    #[command(after_help = SHOW_EXAMPLES)]
    Show(ClientArgs<ShowAppArgs>),
    /// Shows a user's claims for an app, or why access is denied
    #[command(after_help = PREVIEW_EXAMPLES)]
    Preview(ClientArgs<PreviewArgs>),
    /// Sets or removes an app's icon
    #[command(after_help = ICON_EXAMPLES)]
    Icon(ClientArgs<IconArgs>),
    /// Deletes an app and its service account
    #[command(after_help = DELETE_EXAMPLES)]
    Delete(ClientArgs<RemoveAppArgs>),
    /// Adds a client secret to an app, or revokes one
    #[command(after_help = SECRET_EXAMPLES)]
    Secret(ClientArgs<SecretArgs>),
}

#[derive(Args, Debug)]
pub(crate) struct RemoveAppArgs {
    /// Name (client ID) of the app
    name: String,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
}

fn create_help() -> String {
    let oidc = PRESETS.iter().map(|preset| preset.name);
    let saml = SAML_PRESETS.iter().map(|preset| preset.name);
    let presets: Vec<_> = oidc.chain(saml).collect();
    format!("{CREATE_EXAMPLES}\n\nPresets: {}.", presets.join(", "))
}

impl AppCommand {
    pub(crate) fn run(self, outer: ConnectionOptions) -> ExitCode {
        match self {
            Self::Create(command) => client(outer, *command, add::create),
            Self::Modify(command) => client(outer, *command, add::modify),
            Self::Apply(command) => client(outer, command, apply::run),
            Self::List(command) => client(outer, command, show::list),
            Self::Show(command) => client(outer, command, show::run),
            Self::Preview(command) => client(outer, command, preview::run),
            Self::Icon(command) => client(outer, command, icon::run),
            Self::Delete(command) => client(outer, command, remove),
            Self::Secret(command) => client(outer, command, secret::run),
        }
    }
}

async fn remove(args: RemoveAppArgs, context: &Context) -> CommandResult {
    let app = api::get(&args.name, Read::Linearizable, context).await?;
    context.out.warn_all(&app.warnings);
    let request = DeleteAppRequest {
        name: app.id.clone(),
        dry_run: args.dry_run,
        ..DeleteAppRequest::default()
    };
    context.client.call(request).await?;
    if args.dry_run {
        // This sends nothing. The draft's effects on access are printed after the command.
        let drafting = context.client(true).unvalidated();
        let deletion = DeleteAccount::of(AccountName::meant_by(&app.id));
        drafting.delete_account(deletion).await?;
    }
    context.report_deletion(&app.name, args.dry_run)
}
