//! `quorid disable` and `quorid enable`: end the access of an account, and give it back.

use std::{collections::BTreeSet, pin::pin};

use clap::Args;
use futures_util::StreamExt as _;
use quorid_api::{Account, AccountName, AttributeEdit, Error, Read, Reason, UpdateAccount};
use quorid_directory::{DEFAULT_ID_TOKEN_LIFETIME_MS, token_lifetime_ms};
use serde::Serialize;
use serde_json::json;

use crate::{
    commands::delivery::Receipt,
    shared::{
        builtin::Names,
        context::Context,
        errors::CommandResult,
        record::{now_ms, time_of_ms, values},
        terminal::escape,
    },
};

pub(crate) const DISABLE_EXAMPLES: &str = "\
Examples:
  quorid account disable ana                 from the printed revision on, every server refuses ana
  quorid account disable ana --wait          returns when every app has confirmed, or names those that have not
  quorid account disable ana --output json | jq -r '.apps[] | select(.told | not).client_id'

The output lists the apps that the account was logged in to. The account keeps its attributes and groups.
`quorid account enable ana` lets it log in again.";

pub(crate) const ENABLE_EXAMPLES: &str = "\
Examples:
  quorid account enable ana                  ana can log in again, with the same password";

#[derive(Args, Debug)]
pub(crate) struct ActivationArgs {
    /// Login name or UUID of the account
    login_name: String,
}

#[derive(Args, Debug)]
pub(crate) struct DisableArgs {
    #[command(flatten)]
    account: ActivationArgs,
    /// Wait until every app that gets deliveries has confirmed, for 30 s or --timeout
    #[arg(long)]
    wait: bool,
}

/// An app to which the account was logged in.
#[derive(Debug, Serialize)]
struct AppLogoutStatusOutput {
    client_id: String,
    /// Whether the servers send this app a logout notice when the account's session ends.
    told: bool,
    /// Lifetime of the app's ID tokens in ms. An app that does not ask the server may accept one for that long.
    #[serde(skip)]
    id_token_lifetime_ms: Option<u64>,
}

impl AppLogoutStatusOutput {
    /// `account` is the app's service account. An app that was deleted meanwhile has none, and cannot be told.
    fn new(client_id: String, account: Option<&Account>) -> Self {
        let value = |name| values(&account?.attributes, name).first();
        Self {
            client_id,
            told: value("logout_notice_address").is_some(),
            id_token_lifetime_ms: value("id_token_lifetime").and_then(|it| token_lifetime_ms(it)),
        }
    }
}

/// Time in ms after which all tokens of these apps have expired. The default lifetime of ID tokens also covers access
/// tokens.
fn longest_token_lifetime_ms(apps: &[AppLogoutStatusOutput]) -> u64 {
    let lifetimes = apps.iter().filter_map(|app| app.id_token_lifetime_ms);
    lifetimes.fold(DEFAULT_ID_TOKEN_LIFETIME_MS, u64::max)
}

/// Disables an account. Prints from when its logins are refused, and which apps may still treat it
/// as logged in.
pub(crate) async fn disable(args: DisableArgs, context: &Context) -> CommandResult {
    let name = AccountName::meant_by(&args.account.login_name);
    let apps = connected_apps(&name, context).await?;
    let account = set_disabled(name, "true", context).await?;
    let revision = context.client.session_revision();
    let until = time_of_ms(now_ms().saturating_add(longest_token_lifetime_ms(&apps)));
    let login_name = escape(&account.login_name);
    let receipt = async || {
        let receipt = Receipt::read(&AccountName::meant_by(&account.id), true, context).await;
        receipt.map_err(|failure| failure.after(&format!("{login_name} is disabled")))
    };
    if context.out.is_json() {
        let mut json = json!({
            "disabled": account.login_name,
            "apps": apps,
            "tokens_expire_time": if apps.is_empty() { "" } else { &until },
            "revision": revision,
        });
        if !args.wait {
            return context.out.json(&json);
        }
        let receipt = receipt().await?;
        json["receipt"] = json!(receipt);
        context.out.json(&json)?;
        return receipt.check();
    }
    context.out.line(format!(
        "{login_name} is disabled: every server refuses it from revision {revision} on"
    ))?;
    for app in &apps {
        let client_id = escape(&app.client_id);
        context.out.line(if app.told {
            format!("  {client_id}: is told that the session has ended")
        } else {
            format!("  {client_id}: is not told, and may keep its own session")
        })?;
    }
    if !apps.is_empty() {
        context.out.line(format!(
            "until {until}, these apps may accept a token that they got before"
        ))?;
    }
    if !args.wait {
        return Ok(());
    }
    context.out.flush()?;
    let receipt = receipt().await?;
    context.out.line(receipt.to_text())?;
    receipt.check()
}

/// Lets an account log in again.
pub(crate) async fn enable(args: ActivationArgs, context: &Context) -> CommandResult {
    let account = set_disabled(AccountName::meant_by(&args.login_name), "false", context).await?;
    let text = format!("{} can log in again", escape(&account.login_name));
    context.report("enabled", &account.login_name, text)
}

pub(crate) async fn set_disabled(
    name: AccountName,
    value: &str,
    context: &Context,
) -> CommandResult<Account> {
    let mut change = UpdateAccount::of(name);
    change.edits = vec![AttributeEdit::replace("disabled", [value.to_owned()])];
    Ok(context.client.update_account(change).await?)
}

/// Returns the apps to which an account is logged in by single sign-on, or may still be.
async fn connected_apps(
    name: &AccountName,
    context: &Context,
) -> CommandResult<Vec<AppLogoutStatusOutput>> {
    let mut client_ids = BTreeSet::new();
    let mut grants = pin!(context.client.app_grants(Some(name), Read::Linearizable));
    while let Some(grant) = grants.next().await {
        client_ids.insert(grant?.label);
    }
    let mut ended = pin!(
        context
            .client
            .ended_app_grants(Some(name), Read::Linearizable)
    );
    while let Some(grant) = ended.next().await {
        match grant {
            // Servers of version 0.2 keep no ended grants.
            Err(Error::Rejected(it)) if it.reason == Reason::InvalidMessage => break,
            grant => client_ids.insert(grant?.label),
        };
    }
    if client_ids.is_empty() {
        return Ok(Vec::new());
    }
    let names = Names::read(&context.client, Read::Stale).await?;
    let mut apps = Vec::new();
    for client_id in client_ids {
        let app = AccountName::meant_by(&client_id);
        let mut account = context.client.get_account(&app, Read::Stale).await.ok();
        if let Some(account) = &mut account {
            names.normalize(&mut account.attributes);
        }
        apps.push(AppLogoutStatusOutput::new(client_id, account.as_ref()));
    }
    Ok(apps)
}

#[cfg(test)]
mod tests {
    use quorid_api::Attribute;

    use super::*;

    fn app(name: &str, value: &str) -> AppLogoutStatusOutput {
        let mut account = Account::default();
        account.attributes.push(Attribute {
            name: name.to_owned(),
            values: vec![value.to_owned()],
        });
        AppLogoutStatusOutput::new("app".to_owned(), Some(&account))
    }

    #[test]
    fn the_receipt_names_the_apps_that_are_told_and_covers_the_longest_lifetime() {
        let apps = [
            app("id_token_lifetime", "5m"),
            app("logout_notice_address", "https://app.example.org/logout"),
            AppLogoutStatusOutput::new("deleted".to_owned(), None),
            app("id_token_lifetime", "8h"),
        ];
        assert_eq!(
            apps.each_ref().map(|it| it.told),
            [false, true, false, false]
        );
        let hours = |apps| longest_token_lifetime_ms(apps) / 3_600_000;
        assert_eq!(
            [hours(&apps[..1]), hours(&apps[..3]), hours(&apps)],
            [1, 1, 8]
        );
    }
}
