//! Changing the domain: the confirmation for `quorid sso init --replace`, and `quorid sso
//! reinvite`.
//!
//! Passkeys work only on the domain for which they were created. A user is *stranded* if none of
//! their passkeys works on the new domain, and *locked out* if they also have neither an
//! authenticator app nor recovery codes.

use std::time::Duration;

use clap::Args;
use quorid_admin::site::domain::StrandedUsers;
use quorid_api::Error;
use quorid_oidc::OidcIssuerUrl;
use serde_json::json;
use tokio::{net::lookup_host, time::timeout};

use crate::shared::{
    confirmation::ConfirmationOption,
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
    password::can_ask,
    terminal::{self, escape},
};

pub(super) const EXAMPLES: &str = "\
Examples:
  quorid sso reinvite --dry-run              lists the users who would get an email
  quorid sso reinvite

Users whose only passkeys are for a previous domain lose those passkeys and their password, and get an email with a
link to set up their login again. Until you run this command, you can restore their access by switching back to the
previous domain. Pending invitations are resent with the new domain. The exit code is 7 if a user could not be
invited.";

const LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Args, Debug)]
pub(crate) struct ReinviteArgs {
    /// Change nothing, and list the users
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    confirmation: ConfirmationOption,
}

/// Reports the consequences of a new issuer, and asks for confirmation on a terminal. Returns the
/// number of users to reinvite, or `None` if no existing issuer is being replaced. A dry run always
/// reports, even if the issuer stays the same, and never asks. `yes` is the option `--yes`.
pub(super) async fn confirm(
    url: &str,
    dry_run: bool,
    yes: bool,
    context: &Context,
) -> CommandResult<Option<usize>> {
    let current_issuer = match context.client.sso().await {
        Ok(sso) => sso.issuer,
        // The servers will reject the change itself too, with a more specific reason.
        Err(Error::Rejected(_)) if !dry_run => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    let new = OidcIssuerUrl::normalize(url).ok();
    let is_different = |new: &OidcIssuerUrl| new.as_str() != current_issuer;
    let replaces_issuer = !current_issuer.is_empty() && new.as_ref().is_some_and(is_different);
    if !dry_run && !replaces_issuer {
        return Ok(None);
    }
    let stranded = StrandedUsers::find(url, &context.client).await?;
    context.out.warn_all(stranded.warnings());
    let should_prompt = !yes && can_ask();
    if let Some(new) = new
        && (dry_run || should_prompt)
    {
        warn_if_unresolved(&new, context).await;
    }
    let locked_out: Vec<_> = stranded
        .locked_out
        .iter()
        .map(|user| &user.login_name)
        .collect();
    // Users without a password cannot log in with an authenticator app or recovery codes either.
    let anyone_loses_access = !locked_out.is_empty() || !stranded.without_password.is_empty();
    if dry_run {
        // `others` counts the stranded users who are not locked out.
        let json = json!({ "dry_run": true, "locked_out": locked_out, "others": stranded.others });
        let count = locked_out.len();
        let text = format!("would change the public URL; users locked out: {count}");
        context.out.result(&json, text)?;
    } else if should_prompt && anyone_loses_access {
        terminal::confirm("Change the public URL?".to_owned(), "nothing was changed").await?;
    }
    Ok(Some(locked_out.len() + stranded.invitations.len()))
}

async fn warn_if_unresolved(issuer: &OidcIssuerUrl, context: &Context) {
    let host = issuer.host();
    let lookup = timeout(LOOKUP_TIMEOUT, lookup_host((host, issuer.port()))).await;
    if !matches!(lookup, Ok(Ok(_))) {
        let warning = format!("{host} does not resolve on this host");
        context.out.warn(&warning);
    }
}

pub(super) async fn reinvite(args: ReinviteArgs, context: &Context) -> CommandResult {
    let issuer = context.client.sso().await?.issuer;
    if issuer.is_empty() {
        return Err(CommandFailure::usage("single sign-on is not set up"));
    }
    let stranded = StrandedUsers::find(&issuer, &context.client).await?;
    if stranded.locked_out.is_empty() && stranded.invitations.is_empty() {
        context
            .out
            .note("no users are locked out by a domain change, and no invitations link to a previous domain");
        return Ok(());
    }
    if !args.dry_run && !stranded.locked_out.is_empty() {
        let consequence = format!(
            "these users will lose their passkeys and passwords: {}",
            stranded.names()
        );
        args.confirmation.require(&consequence, context).await?;
    }
    let mut failed_count = 0;
    let mut report = |name: &str, invited: Result<(), String>| -> CommandResult {
        let text = match &invited {
            Ok(()) if args.dry_run => format!("would invite {name}"),
            Ok(()) => format!("invited {name}"),
            Err(why) => format!("{name} was not invited: {why}"),
        };
        let error = invited.as_ref().err().map_or("", String::as_str);
        let json = json!({ "login_name": name, "dry_run": args.dry_run, "error": error });
        context.out.result(&json, escape(&text))?;
        if invited.is_err() {
            failed_count += 1;
        }
        Ok(())
    };
    if args.dry_run {
        for user in &stranded.locked_out {
            report(&user.login_name, Ok(()))?;
        }
        for invitation in &stranded.invitations {
            report(&invitation.login_name, Ok(()))?;
        }
        return Ok(());
    }
    for user in &stranded.locked_out {
        // The inner error concerns only this user. The outer one ends the command.
        let invited = user.invite_again(&context.client).await?;
        report(&user.login_name, invited.map_err(|why| why.to_string()))?;
    }
    for resent in stranded.resend_invitations(&context.client).await? {
        report(&resent.login_name, resent.sent)?;
    }
    if failed_count > 0 {
        let why = format!("{failed_count} could not be invited");
        let failure = CommandFailure::partly_done(Cause::CheckFailed, why);
        return Err(failure.hint("quorid mfa reset NAME --link, then give the link to the user"));
    }
    Ok(())
}
