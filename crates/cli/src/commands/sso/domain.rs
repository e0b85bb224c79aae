//! Changing the domain: the confirmation for `quorid sso init --replace`, and `quorid sso
//! reinvite`.

use std::{collections::BTreeSet, time::Duration};

use clap::Args;
use quorid_admin::{abbreviate, json::Json};
use quorid_api::{
    Error,
    proto::{GetDomainImpactRequest, Reinvitation, ReinviteRequest, SetIssuerRequest},
};
use quorid_oidc::OidcIssuerUrl;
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
/// Maximum number of users that the confirmation names.
const NAMES_MAX: usize = 5;

#[derive(Args, Debug)]
pub(crate) struct ReinviteArgs {
    /// Change nothing, and list the users
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    confirmation: ConfirmationOption,
}

/// Reports the consequences of a new issuer, and asks for confirmation on a terminal. Returns the
/// number of users to reinvite, or `None` if no existing issuer is being replaced. A dry run never
/// asks. `yes` is the option `--yes`.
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
    if !dry_run && current_issuer.is_empty() {
        return Ok(None);
    }
    let request = SetIssuerRequest {
        issuer: url.to_owned(),
        former_issuer: current_issuer.clone(),
        dry_run: true,
    };
    let preview = context.client.call(request).await?;
    if !dry_run && preview.issuer == current_issuer {
        return Ok(None);
    }
    context.out.warn_all(&preview.warnings);
    let should_prompt = !yes && can_ask();
    if let Ok(new) = OidcIssuerUrl::normalize(url)
        && (dry_run || should_prompt)
    {
        warn_if_unresolved(&new, context).await;
    }
    let impact = preview.impact.clone().unwrap_or_default();
    let locked_out = impact.locked_out.len();
    // Users without a password cannot log in with an authenticator app or recovery codes either.
    let anyone_loses_access = locked_out > 0 || !impact.without_password.is_empty();
    if dry_run {
        let text = format!("would change the public URL; users locked out: {locked_out}");
        context.out.result(&Json(&preview), text)?;
    } else if should_prompt && anyone_loses_access {
        terminal::confirm("Change the public URL?".to_owned(), "nothing was changed").await?;
    }
    Ok(Some(locked_out + impact.invited.len()))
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
    let client = &context.client;
    if client.sso().await?.issuer.is_empty() {
        return Err(CommandFailure::usage("single sign-on is not set up"));
    }
    let impact = client.call(GetDomainImpactRequest {}).await?;
    if impact.locked_out.is_empty() && impact.invited.is_empty() {
        context
            .out
            .note("no users are locked out by a domain change, and no invitations link to a previous domain");
        return Ok(());
    }
    if args.dry_run {
        for login_name in impact.locked_out.into_iter().chain(impact.invited) {
            let text = format!("would invite {}", escape(&login_name));
            let user = Reinvitation {
                login_name,
                error: String::new(),
            };
            context.out.result(&Json(&user), text)?;
        }
        return Ok(());
    }
    if !impact.locked_out.is_empty() {
        let consequence = format!(
            "these users will lose their passkeys and passwords: {}",
            abbreviate(&impact.locked_out, NAMES_MAX)
        );
        args.confirmation.require(&consequence, context).await?;
    }
    let mut failed = BTreeSet::new();
    loop {
        let response = client.call(ReinviteRequest::default()).await?;
        for user in &response.users {
            let name = &user.login_name;
            let text = if user.error.is_empty() {
                format!("invited {name}")
            } else if failed.insert(name.clone()) {
                format!("{name} was not invited: {}", user.error)
            } else {
                // Each call tries this user again.
                continue;
            };
            context.out.result(&Json(user), escape(&text))?;
        }
        if response.remaining == 0 {
            break;
        }
    }
    if !failed.is_empty() {
        let why = format!("{} could not be invited", failed.len());
        let failure = CommandFailure::partly_done(Cause::CheckFailed, why);
        return Err(failure.hint("quorid mfa reset NAME --link, then give the link to the user"));
    }
    Ok(())
}
