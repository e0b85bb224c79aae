//! `quorid password-link`: prints a link with which a user sets a new password in a browser.

use std::time::Duration;

use clap::Args;
use quorid_api::{
    AccountName, NewPasswordLink, Read,
    proto::{CreatePasswordLinkResponse, ListFactorsRequest},
};
use serde_json::json;

use crate::{
    commands::token::lifetime,
    shared::{context::Context, errors::CommandResult, record::time, terminal::escape},
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid password-link ana                   prints a link for Ana, valid for a day
  quorid password-link ana --expires 1h
  quorid password-link --new-admin           for a new admin who has no account yet

Anyone who has the link can use it once, so send it only to the account's owner. Creating a new link invalidates the
previous one. If an LDAP source checks the user's password, the link only confirms their MFA methods.";

const WEEK: Duration = Duration::from_secs(7 * 24 * 60 * 60);

#[derive(Args, Debug)]
pub(crate) struct PasswordLinkArgs {
    /// Username, email address or UUID of the account to create the link for
    #[arg(required_unless_present = "new_operator")]
    account: Option<String>,
    /// Lifetime of the link, such as 1h or 3d; at most a week [default: a day]
    #[arg(long, value_name = "TIME", value_parser = within_a_week)]
    expires: Option<Duration>,
    /// Create a user with the Admin role, who chooses a username in the browser
    #[arg(long = "new-admin", conflicts_with = "account")]
    new_operator: bool,
}

/// Parses the validity of a password link. The maximum is checked by the client, so that no account
/// is created for a link that a server would refuse.
fn within_a_week(text: &str) -> Result<Duration, String> {
    let span = lifetime(text)?;
    if span <= WEEK {
        Ok(span)
    } else {
        Err(format!(
            "`{text}` is more than a week; choose a shorter lifetime, and create another link when it is needed"
        ))
    }
}

pub(crate) async fn run(args: PasswordLinkArgs, context: &Context) -> CommandResult {
    let lifetime = args.expires;
    let link = match args.account {
        Some(account) => {
            let user = context.user(&account).await?;
            let new = NewPasswordLink {
                lifetime,
                ..NewPasswordLink::of(user.clone())
            };
            let link = context.client.create_password_link(new).await?;
            note_if_mfa_required(&user, context).await;
            link
        }
        None => context.client.create_operator_link(lifetime).await?,
    };
    let expires = time(link.expire_time);
    if context.out.is_json() {
        return context.out.json(&json!({
            "url": link.url,
            "expire_time": expires,
            "revision": context.client.session_revision(),
        }));
    }
    show(&link, context)
}

pub(crate) fn show(link: &CreatePasswordLinkResponse, context: &Context) -> CommandResult {
    let note = format!(
        "the link works once and is valid until {}; anyone who has it can use it",
        time(link.expire_time)
    );
    context.out.note(&note);
    if link.only_confirms_mfa {
        context.out.note(
            "the link only confirms the user's MFA methods; reset the password at the LDAP source",
        );
    }
    context.out.line(escape(&link.url))
}

/// Notes that the link is not enough to log in if the user has an MFA method. Errors are ignored,
/// because the link has already been created and this is only advice.
async fn note_if_mfa_required(user: &AccountName, context: &Context) {
    let request = ListFactorsRequest {
        account: user.to_string(),
        read: Some(context.client.read_options(Read::Linearizable)),
    };
    if let Ok(listed) = context.client.call(request).await
        && !listed.factors.is_empty()
    {
        let name = listed.login_name;
        context.out.note(&format!(
            "{name} still needs MFA after using this link; if the MFA method is lost, run: quorid \
             mfa reset {name} --link"
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_are_good_for_a_week_at_most() {
        assert_eq!(within_a_week("7d"), Ok(WEEK));
        for text in ["8d", "7d 1s", "soon"] {
            assert!(within_a_week(text).is_err(), "{text}");
        }
    }
}
