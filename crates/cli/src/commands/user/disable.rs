//! `quorid disable` and `quorid enable`: revoke and restore an account's access.

use clap::Args;
use quorid_admin::{
    apps::logout::{connected_apps, longest_token_lifetime_ms},
    model::names::Names,
};
use quorid_api::{Account, AccountName, AttributeEdit, Client, Read, UpdateAccount};
use quorid_directory::{DISABLED, HOLDS, Hold, Revision};
use serde_json::json;

use crate::{
    commands::provisioning::Checklist,
    shared::{
        context::Context,
        errors::CommandResult,
        record::{now_ms, time_of_ms},
        terminal::escape,
    },
};

pub(crate) const DISABLE_EXAMPLES: &str = "\
Examples:
  quorid user disable ana                 all servers deny ana access as of the printed revision
  quorid user disable ana --wait          waits until every app has confirmed, and lists the remaining manual steps
  quorid user disable ana --output json | jq -r '.apps[] | select(.told | not).client_id'

The output lists the apps that the account was logged in to. The account keeps its attributes and groups. Neither a
sync nor a SCIM client can re-enable the account; use `quorid user enable ana`.";

pub(crate) const ENABLE_EXAMPLES: &str = "\
Examples:
  quorid user enable ana                  ana can log in again, with the same password

This enables the account, whoever disabled it. If a source or SCIM client still lists the user as inactive, it will
disable the account again. The output names any such source or client.";

#[derive(Args, Debug)]
pub(crate) struct ActivationArgs {
    /// Username, email address or UUID of the account
    #[arg(value_name = "USERNAME")]
    login_name: String,
}

#[derive(Args, Debug)]
pub(crate) struct DisableArgs {
    #[command(flatten)]
    account: ActivationArgs,
    /// Wait until every provisioned app has confirmed the change, for up to 30 s or the time set by
    /// --timeout
    #[arg(long)]
    wait: bool,
    /// Change nothing, and print what the account would lose
    #[arg(long, conflicts_with = "wait")]
    dry_run: bool,
}

/// Disables an account. Prints the revision from which access is denied, and the apps that may
/// still treat the account as logged in.
pub(crate) async fn disable(args: DisableArgs, context: &Context) -> CommandResult {
    let name = context.user(&args.account.login_name).await?;
    if args.dry_run {
        let account = set_disabled(name, "true", &context.client(true)).await?;
        let text = format!("would disable {}", account.login_name);
        return context.report("would_disable", &account.login_name, text);
    }
    // Read the apps first, because disabling revokes the account's sessions.
    let apps = connected_apps(&name, &context.client).await?;
    let account = set_disabled(name, "true", &context.client).await?;
    let revision = context.client.session_revision();
    let tokens_expire_time = time_of_ms(now_ms().saturating_add(longest_token_lifetime_ms(&apps)));
    let username = escape(&account.login_name);
    let wait_for_apps = async || {
        // The etag is the revision of the last change, so it is older if the account was already
        // disabled.
        let was_just_disabled = account.etag == Revision(revision).etag();
        let id = AccountName::meant_by(&account.id);
        let checklist = Checklist::wait(&id, was_just_disabled, context).await;
        checklist.map_err(|failure| failure.after(&format!("{username} is disabled")))
    };
    if context.out.is_json() {
        let mut json = json!({
            "disabled": account.login_name,
            "apps": apps,
            "tokens_expire_time": if apps.is_empty() { "" } else { &tokens_expire_time },
            "revision": revision,
        });
        if !args.wait {
            return context.out.json(&json);
        }
        let checklist = wait_for_apps().await?;
        json["offboarding"] = quorid_admin::json::to_value(&checklist.0);
        context.out.json(&json)?;
        return checklist.check();
    }
    context.out.line(format!(
        "{username} is disabled: all servers deny access as of revision {revision}"
    ))?;
    for app in &apps {
        let client_id = escape(&app.client_id);
        context
            .out
            .line(format!("  {client_id}: {}", app.consequence()))?;
    }
    if !apps.is_empty() {
        context.out.line(format!(
            "these apps may accept previously issued tokens until {tokens_expire_time}"
        ))?;
    }
    if !args.wait {
        return Ok(());
    }
    context.out.flush()?;
    let checklist = wait_for_apps().await?;
    context.out.line(checklist.to_text(&account.login_name))?;
    checklist.check()
}

/// Enables an account, and warns about sources or SCIM clients that may disable it again.
pub(crate) async fn enable(args: ActivationArgs, context: &Context) -> CommandResult {
    let client = &context.client;
    let name = context.user(&args.login_name).await?;
    // A *hold* records who has disabled the account. Enabling lifts all holds, so read them first.
    let before = client.get_account(&name, Read::Linearizable).await;
    let account = set_disabled(name, "false", client).await?;
    let revision = client.session_revision();
    // The warning is best effort: a client without read access must still be able to enable.
    let holds = match (before, Names::read(client, Read::Linearizable).await) {
        (Ok(before), Ok(names)) => {
            let stored = names.values(&before.attributes, HOLDS).iter();
            let is_disabled = names.is_set(&before.attributes, DISABLED);
            Hold::list(is_disabled, stored.map(String::as_str))
        }
        _ => Vec::new(),
    };
    for hold in holds.iter().filter(|hold| hold.is_reapplied()) {
        context.out.warn(&format!(
            "{hold} had disabled {}, and will do so again unless you change the user's status in that system",
            account.login_name
        ));
    }
    let json = json!({
        "enabled": account.login_name,
        "revision": revision,
        "lifted_holds": holds.iter().map(Hold::to_string).collect::<Vec<_>>(),
    });
    let text = format!("{} can log in again", escape(&account.login_name));
    context.out.result(&json, text)
}

/// Sets the `disabled` attribute to `value`, which is `"true"` or `"false"`.
pub(crate) async fn set_disabled(
    name: AccountName,
    value: &str,
    client: &Client,
) -> CommandResult<Account> {
    let mut change = UpdateAccount::of(name);
    change.edits = vec![AttributeEdit::replace("disabled", [value.to_owned()])];
    Ok(client.update_account(change).await?)
}
