//! `quorid sso`: sets up single sign-on, shows it and changes it.

mod domain;
mod saml_keys;

use std::{collections::BTreeMap, fs, process::ExitCode};

use clap::{Args, Subcommand};
use quorid_api::{
    ChangeSsoRequest, Error, SsoConfiguration,
    proto::{self, SsoSigningKey},
};
use quorid_directory::SiteText;
use quorid_node::secrets::ADVICE;
use serde::Serialize;

use crate::shared::{
    confirmation::ConfirmationOption,
    context::Context,
    errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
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
    Modify(ClientArgs<AppearanceOptions>),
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
    appearance: AppearanceOptions,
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

/// Options for the name, colour and logo on the login page. An empty value resets the property.
#[derive(Args, Debug)]
pub(crate) struct AppearanceOptions {
    /// Name of your organization on the login page
    #[arg(long, value_name = "TEXT")]
    name: Option<String>,
    /// Color of buttons and links, as #rrggbb
    #[arg(long, value_name = "COLOR")]
    accent: Option<String>,
    /// Logo: a PNG, JPEG, WebP or SVG file of up to 64 KiB
    #[arg(long, value_name = "FILE")]
    logo: Option<String>,
    /// Logo for dark mode
    #[arg(long, value_name = "FILE")]
    dark_logo: Option<String>,
    /// Support contact shown on every page: an email address, a URL or a line of text
    #[arg(long, value_name = "TEXT")]
    help_contact: Option<String>,
    /// Link to your privacy policy
    #[arg(long, value_name = "URL")]
    privacy_url: Option<String>,
    /// Link to your terms of use
    #[arg(long, value_name = "URL")]
    terms_url: Option<String>,
    /// Link to your legal notice
    #[arg(long, value_name = "URL")]
    imprint_url: Option<String>,
    /// Custom invitation message, shown after the greeting
    #[arg(long, value_name = "TEXT")]
    invitation_text: Option<String>,
}

impl SsoCliCommand {
    pub(crate) fn run(self, outer: ConnectionOptions) -> ExitCode {
        match self {
            Self::Init(c) => client(outer, c, init),
            Self::Show(c) => client(outer, c, async |_, context| {
                show(&context.client.sso().await?, context)
            }),
            Self::Modify(c) => client(outer, c, set),
            Self::Reinvite(c) => client(outer, c, domain::reinvite),
            Self::Rekey(c) => client(outer, c, rekey),
            Self::SamlKey(c) => c.run(outer),
        }
    }
}

impl AppearanceOptions {
    fn into_request(self) -> CommandResult<ChangeSsoRequest> {
        let read = |path: String| match path.as_str() {
            "" => Ok(Vec::new()),
            path => fs::read(path).or_cannot_read(format!("`{path}`")),
        };
        let texts = [
            (SiteText::HelpContact, self.help_contact),
            (SiteText::PrivacyUrl, self.privacy_url),
            (SiteText::TermsUrl, self.terms_url),
            (SiteText::ImprintUrl, self.imprint_url),
            (SiteText::InvitationText, self.invitation_text),
        ];
        let texts = texts.into_iter().filter_map(|(text, value)| {
            Some(proto::SiteText {
                name: text.as_str().to_owned(),
                value: value?,
            })
        });
        Ok(ChangeSsoRequest {
            name: self.name,
            color: self.accent,
            logo: self.logo.map(read).transpose()?,
            dark_logo: self.dark_logo.map(read).transpose()?,
            texts: texts.collect(),
            ..ChangeSsoRequest::default()
        })
    }
}

async fn set(args: AppearanceOptions, context: &Context) -> CommandResult {
    let change = args.into_request()?;
    if change == ChangeSsoRequest::default() {
        let failure = CommandFailure::usage("no changes specified");
        return Err(failure.hint("--name, --accent or --logo"));
    }
    show(&context.client.change_sso(change).await?, context)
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
    let change = ChangeSsoRequest {
        renew_keys: true,
        ..ChangeSsoRequest::default()
    };
    let sso = context.client.change_sso(change).await?;
    show(&sso, context)
}

async fn init(args: InitSsoArgs, context: &Context) -> CommandResult {
    let issuer = match args.url {
        Some(url) => url,
        None => server_url(context).await?,
    };
    let change = ChangeSsoRequest {
        issuer,
        replace_issuer: args.replace,
        ..args.appearance.into_request()?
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
    if context.out.is_json() {
        return context.out.json(&SsoConfigurationJson {
            issuer: &sso.issuer,
            name: &sso.name,
            color: &sso.color,
            logo_bytes: sso.logo.len(),
            dark_logo_bytes: sso.dark_logo.len(),
            texts: sso
                .texts
                .iter()
                .map(|text| (&*text.name, &*text.value))
                .collect(),
            keys: &sso.keys,
            saml_keys: &sso.saml_keys,
            ready: sso.ready,
            revision: context.client.session_revision(),
        });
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
    rows.push("name", &sso.name);
    rows.push("color", &sso.color);
    for (name, image) in [("logo", &sso.logo), ("dark logo", &sso.dark_logo)] {
        rows.push_if(!image.is_empty(), name, &format!("{} bytes", image.len()));
    }
    for text in &sso.texts {
        rows.push(&text.name.replace('_', " "), &text.value);
    }
    for key in &sso.keys {
        rows.push("signing key", &describe(key));
    }
    for key in &sso.saml_keys {
        let text = format!("{}, created {}", key.id, day(&time(key.publish_time)));
        rows.push("SAML key", &text);
    }
    let not_ready = &format!("no: the leader does not have the cluster secret; {ADVICE}");
    rows.push("ready", if sso.ready { "yes" } else { not_ready });
    context.out.line(rows.to_text())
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

/// JSON output for the configuration of single sign-on.
#[derive(Serialize)]
struct SsoConfigurationJson<'a> {
    /// OpenID Connect issuer URL. Empty if single sign-on is not set up.
    issuer: &'a str,
    name: &'a str,
    color: &'a str,
    logo_bytes: usize,
    dark_logo_bytes: usize,
    texts: BTreeMap<&'a str, &'a str>,
    keys: &'a [SsoSigningKey],
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    saml_keys: &'a [SsoSigningKey],
    ready: bool,
    revision: u64,
}
