//! `quorid source list` and `quorid source show`. A source is an HR file or an LDAP server from
//! which users are synced. Quorid can store the passwords that an LDAP source has checked.

use clap::Args;
use quorid_admin::json::Json;
use quorid_api::proto::{ListUnstoredPasswordsRequest, ListUnstoredPasswordsResponse};

use super::read;
use crate::shared::{
    context::Context,
    errors::CommandResult,
    record::{Fields, time},
    run::NoArgs,
    terminal::escape_lines,
};

/// Maximum number of users without a stored password that a summary names.
const NAMED_USERS_MAX: usize = 20;

#[derive(Args, Debug)]
pub(crate) struct ShowArgs {
    /// Name of the source
    name: String,
    /// List only the enabled users who have no stored password, up to 10,000
    #[arg(long)]
    without_password: bool,
}

pub(super) async fn list(_: NoArgs, context: &Context) -> CommandResult {
    let sources = context.client.sources().await?;
    let keys = ["name", "kind", "status", "interval", "last_success_time"];
    context.out.messages(&sources, &keys)
}

pub(super) async fn show(args: ShowArgs, context: &Context) -> CommandResult {
    let source = read(&args.name, context).await?;
    let list_users = ListUnstoredPasswordsRequest { name: args.name };
    if args.without_password {
        let users = context.client.call(list_users).await?;
        return context
            .out
            .result(&Json(&users), escape_lines(&users.usernames));
    }
    let omitted = [
        "paused",
        "ca",
        "overdue",
        "last_sync",
        "preview",
        "pending_request",
        "every",
    ];
    let mut rows = Fields::from_message(&source, &omitted);
    let settings = source.settings.clone().unwrap_or_default();
    let ldap = settings.ldap.unwrap_or_default();
    rows.push_if(!ldap.ca.is_empty(), "ca", "custom");
    if let Some(run) = &source.last_run {
        rows.push("last sync", &time(run.end_time));
        rows.push("result", &run.summary);
        rows.push("error", &run.error);
        rows.all("details", &run.details);
    }
    if ldap.store_passwords && !context.out.is_json() {
        let users = context.client.call(list_users).await?;
        rows.push("no stored password", &summarize(&users));
    }
    context.show(&Json(&source), rows.to_text())
}

/// Formats the number of users without a stored password, and the first few usernames.
pub(super) fn summarize(users: &ListUnstoredPasswordsResponse) -> String {
    let count = users.count;
    if count == 0 {
        return "0".to_owned();
    }
    let named = &users.usernames[..users.usernames.len().min(NAMED_USERS_MAX)];
    let has_more = count > named.len() as u64;
    let ellipsis = if has_more { ", ..." } else { "" };
    format!("{count} ({}{ellipsis})", named.join(", "))
}
