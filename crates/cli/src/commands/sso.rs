//! `quorid sso`: sets up single sign-on, shows it and changes it.

mod domain;
mod saml_keys;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use quorid_admin::{
    json::{self, Json},
    site::appearance,
};
use quorid_api::{
    ChangeSsoRequest, Error, SsoConfiguration,
    proto::{Appearance, RenewKeysRequest, SsoSigningKey, UpdateAppearanceRequest},
};
use quorid_node::secrets::ADVICE;

use crate::shared::{
    confirmation::ConfirmationOption,
    context::Context,
    errors::{CommandFailure, CommandResult},
    flags::Flags,
    options::ConnectionOptions,
    record::{Fields, day, time},
    run::{ClientArgs, NoArgs, client},
};

const INIT_EXAMPLES: &str = "\
Examples:
  quorid sso init                            uses the servers' `url` setting
  quorid sso init https://id.example.org
  quorid sso init https://id.example.org --name \"Example Ltd\" --accent '#1f5fa8' --logo logo.svg
  quorid app create gitea --url https://git.example.org --everybody    next step: add an app
  quorid sso init https://login.example.org --replace --dry-run    shows who would be locked out

Browsers and apps must be able to reach all servers at this URL.";

const SHOW_EXAMPLES: &str = "\
Examples:
  quorid sso show
  quorid sso show --output json | jq -r .issuer";

const MODIFY_EXAMPLES: &str = "\
Examples:
  quorid sso modify --name \"Example Ltd\" --accent '#1f5fa8'
  quorid sso modify --logo logo.png --dark-logo white.png
  quorid sso modify --help-contact help@example.org --privacy-url https://example.org/privacy
  quorid sso modify --logo ''                removes the logo";

const REKEY_EXAMPLES: &str = "\
Examples:
  quorid sso rekey                           if the keys may be compromised

The servers rotate the keys automatically every 90 days, without logging anyone out. This command replaces them
immediately: all sessions and app tokens are revoked, apps get a back-channel logout, and users must log in again.";

pub(crate) const OPEN_ACCESS_WARNING: &str = "this directory has open access: anonymous clients can create accounts \
    and take over those without a password, and anyone can claim an unused username. Anonymously created accounts \
    have no access to apps until a manager sets their password. Prefer `access = \"closed\"` on all servers, but \
    check the accounts first: with closed access, servers trust accounts that were created anonymously while the \
    feature level was below 13";

#[derive(Debug, Subcommand)]
pub(crate) enum SsoCliCommand {
    /// Sets up single sign-on at a public URL (the issuer)
    #[command(after_help = INIT_EXAMPLES)]
    Init(ClientArgs<InitSsoArgs>),
    /// Shows the public URL, signing keys and login page branding
    #[command(after_help = SHOW_EXAMPLES)]
    Show(ClientArgs<NoArgs>),
    /// Changes the name, color, logos and text on the login page
    #[command(after_help = MODIFY_EXAMPLES)]
    Modify(ClientArgs<Flags<Appearance>>),
    /// Reinvites locked-out and pending users after a domain change
    #[command(after_help = domain::EXAMPLES)]
    Reinvite(ClientArgs<domain::ReinviteArgs>),
    /// Replaces all keys now; users must log in to their apps again
    #[command(after_help = REKEY_EXAMPLES)]
    Rekey(ClientArgs<ConfirmationOption>),
    /// Rotates the SAML key, one app at a time
    #[command(subcommand, after_help = saml_keys::EXAMPLES)]
    SamlKey(saml_keys::Command),
}

#[derive(Args, Debug)]
pub(crate) struct InitSsoArgs {
    /// Public URL for browsers and apps, such as https://id.example.org [default: the servers'
    /// `url` setting]
    url: Option<String>,
    #[command(flatten)]
    appearance: Flags<Appearance>,
    /// Replace the current public URL; all apps must then be reconfigured, and passkeys do not work
    /// on a different domain
    #[arg(long)]
    replace: bool,
    /// Change nothing, and show who would be locked out by the new URL
    #[arg(long, requires = "replace")]
    dry_run: bool,
    /// Do not ask for confirmation if the new URL locks users out
    #[arg(long, requires = "replace")]
    yes: bool,
}

impl SsoCliCommand {
    pub(crate) fn run(self, outer: ConnectionOptions) -> ExitCode {
        match self {
            Self::Init(c) => client(outer, c, init),
            Self::Show(c) => client(outer, c, async |_, context| {
                show(&context.client.sso().await?, context)
            }),
            Self::Modify(c) => client(outer, c, modify),
            Self::Reinvite(c) => client(outer, c, domain::reinvite),
            Self::Rekey(c) => client(outer, c, rekey),
            Self::SamlKey(c) => c.run(outer),
        }
    }
}

async fn modify(flags: Flags<Appearance>, context: &Context) -> CommandResult {
    let (appearance, given) = flags.read()?;
    if given.paths.is_empty() {
        let failure = CommandFailure::usage("no changes specified");
        return Err(failure.hint("--name, --accent or --logo"));
    }
    let request = UpdateAppearanceRequest {
        appearance: Some(appearance),
        update_mask: Some(given),
        etag: String::new(),
    };
    let saved = context.client.call(request).await?;
    let rows = appearance_rows(&saved).to_text();
    let text = format!("updated the branding\n\n{rows}");
    context.show(&Json(&saved), text.trim_end().to_owned())
}

async fn rekey(confirmation: ConfirmationOption, context: &Context) -> CommandResult {
    match context.client.sso().await {
        Ok(sso) => {
            if !sso.issuer.is_empty() && !sso.ready {
                context.out.warn(&format!(
                    "the leader does not have the cluster secret; {ADVICE}"
                ));
            }
            if !sso.saml_keys.is_empty() {
                context.out.warn("this also replaces the SAML keys: no SAML app works until it has the new certificate");
            }
        }
        // The servers will reject the change itself too, with a more specific reason.
        Err(Error::Rejected(_)) => {}
        Err(error) => return Err(error.into()),
    }
    confirmation
        .require("all users must log in to their apps again", context)
        .await?;
    show(
        &context.client.call(RenewKeysRequest::default()).await?,
        context,
    )
}

async fn init(args: InitSsoArgs, context: &Context) -> CommandResult {
    let issuer = match args.url {
        Some(url) => url,
        None => server_url(context).await?,
    };
    let (branding, given) = args.appearance.read()?;
    // One request sets both, so that invalid branding leaves the public URL as it is.
    let change = ChangeSsoRequest {
        issuer,
        replace_issuer: args.replace,
        ..appearance::to_request(branding, |field| {
            given.paths.iter().any(|path| path == field)
        })
    };
    // Stays `None` unless an existing issuer is replaced.
    let mut reinvite_count = None;
    if args.replace {
        reinvite_count = domain::confirm(&change.issuer, args.dry_run, args.yes, context).await?;
        if args.dry_run {
            return Ok(());
        }
    }
    let sso = context.client.change_sso(change).await?;
    show(&sso, context)?;
    let issuer = &sso.issuer;
    let out = context.out;
    if sso.open_access {
        out.warn(OPEN_ACCESS_WARNING);
    }
    out.note(&format!(
        "make sure that browsers can reach the servers at {issuer}"
    ));
    match reinvite_count {
        None => out.note(
            "then add an app, such as: quorid app create gitea --url https://git.example.org --everybody",
        ),
        Some(0) => {}
        Some(_) => out.note(
            "once the new URL works and is final, reinvite locked-out users and resend pending \
            invitations: quorid sso reinvite",
        ),
    }
    Ok(())
}

async fn server_url(context: &Context) -> CommandResult<String> {
    let url = context.client.sso().await?.server_url;
    if url.is_empty() {
        let why = "no URL specified, and the leader has no `url` setting";
        return Err(CommandFailure::usage(why).hint("quorid sso init https://id.example.org"));
    }
    Ok(url)
}

fn show(sso: &SsoConfiguration, context: &Context) -> CommandResult {
    let issuer = &sso.issuer;
    let url = &sso.server_url;
    if !issuer.is_empty() && !url.is_empty() && issuer != url {
        context.out.warn(&format!(
            "links use the servers' `url` setting ({url:?}), but passkeys and apps work only at \
             {issuer}; make them match"
        ));
    }
    // The previous release has no `GetAppearance`, and an upgrade uses this command.
    let branding = appearance::extract(sso);
    if context.out.is_json() {
        let mut json = json::to_value(sso);
        json["appearance"] = json::to_value(&branding);
        return context.show(&json, String::new());
    }
    if sso.issuer.is_empty() {
        context
            .out
            .note("`quorid sso init https://id.example.org` sets it up");
        return context.out.line("single sign-on is not set up");
    }
    let mut rows = Fields::default();
    rows.push("issuer", &sso.issuer);
    let discovery_url = format!("{issuer}/.well-known/openid-configuration");
    rows.push("discovery URL", &discovery_url);
    for key in &sso.keys {
        rows.push("signing key", &describe(key));
    }
    for key in &sso.saml_keys {
        let text = format!("{}, created {}", key.id, day(&time(key.publish_time)));
        rows.push("SAML key", &text);
    }
    let not_ready = &format!("no: the leader does not have the cluster secret; {ADVICE}");
    rows.push("ready", if sso.ready { "yes" } else { not_ready });
    let text = format!(
        "{}\n\n{}",
        rows.to_text(),
        appearance_rows(&branding).to_text()
    );
    context.out.line(text.trim_end())
}

fn appearance_rows(branding: &Appearance) -> Fields {
    let mut rows = Fields::from_message(branding, &["logo", "dark_logo"]);
    for (name, image) in [("logo", &branding.logo), ("dark logo", &branding.dark_logo)] {
        rows.push_if(!image.is_empty(), name, &format!("{} bytes", image.len()));
    }
    rows
}

/// Describes a signing key of single sign-on in one line.
fn describe(key: &SsoSigningKey) -> String {
    let state = if key.sign_time.is_none() {
        let published = time(key.publish_time);
        format!("published {}, not signing yet", day(&published))
    } else if key.replace_time.is_none() {
        format!("signing since {}", day(&time(key.sign_time)))
    } else {
        format!("replaced {}", day(&time(key.replace_time)))
    };
    format!("{} ({}), {state}", key.id, key.algorithm)
}
