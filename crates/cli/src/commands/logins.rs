//! `quorid logins`: shows the recent logins of an account or of all, or counts them.

use clap::Args;
use futures_util::TryStreamExt as _;
use quorid_admin::json::Json;
use quorid_api::{
    CountLoginsResponse, ListLoginsResponse, LoginEntry,
    proto::{ListAllLoginsResponse, ListLoginsRequest},
};
use quorid_lab::table::TextTable;

use crate::shared::{
    consistency::ConsistencyOptions,
    context::Context,
    errors::CommandResult,
    record::{if_empty, time},
    terminal::escape,
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid logins ana                  why can't ana log in?
  quorid logins                      logins and failures in each of the last 24 hours
  quorid logins --all --failed       failed logins of all accounts
  quorid logins ana --output json | jq '.logins[] | select(.failure)'

Servers keep login history for 7 days. The audit log is the complete record.";

const COLUMNS: [&str; 6] = ["last time", "count", "result", "method", "at", "IP address"];

#[derive(Args, Debug)]
pub(crate) struct LoginsArgs {
    /// Username, email address or UUID of the account; if omitted, the command shows login counts
    /// for all accounts
    account: Option<String>,
    /// List the logins of all accounts
    #[arg(long, conflicts_with = "account")]
    all: bool,
    /// With --all: list only failures
    #[arg(long, requires = "all")]
    failed: bool,
    #[command(flatten)]
    read: ConsistencyOptions,
}

pub(crate) async fn run(args: LoginsArgs, context: &Context) -> CommandResult {
    if args.all {
        return show_all(args.failed, context).await;
    }
    let Some(account) = &args.account else {
        return show_hours(&context.client.count_logins().await?, context);
    };
    let read = args.read.read(context)?;
    let request = ListLoginsRequest {
        account: context.user_at(account, read).await?.to_string(),
        read: Some(context.client.read_options(read)),
    };
    show_logins(&context.client.call(request).await?, context)
}

fn show_logins(response: &ListLoginsResponse, context: &Context) -> CommandResult {
    warn_about_missing_servers(&response.missing_servers, context);
    let mut table = TextTable::new(&COLUMNS);
    response
        .logins
        .iter()
        .for_each(|entry| table.row(cells(entry)));
    let text = if response.logins.is_empty() {
        format!("{} has no recent logins", escape(&response.login_name))
    } else {
        table.to_string()
    };
    context.out.result(&Json(response), text)
}

async fn show_all(only_failed: bool, context: &Context) -> CommandResult {
    let pages: Vec<_> = context.client.all_logins(only_failed).try_collect().await?;
    let mut all = ListAllLoginsResponse::default();
    for page in pages {
        all.logins.extend(page.logins);
        all.missing_servers.extend(page.missing_servers);
    }
    all.missing_servers.sort();
    all.missing_servers.dedup();
    warn_about_missing_servers(&all.missing_servers, context);
    let mut table = TextTable::new(&[&["username"][..], &COLUMNS].concat());
    for login in &all.logins {
        let entry = login.entry.clone().unwrap_or_default();
        table.row([login.login_name.clone()].into_iter().chain(cells(&entry)));
    }
    context.out.result(&Json(&all), table.to_string())
}

fn cells(entry: &LoginEntry) -> [String; COLUMNS.len()] {
    [
        time(entry.last_time),
        entry.count.to_string(),
        if_empty(&entry.failure_text, "ok").to_owned(),
        entry.way.replace('_', " "),
        if_empty(&entry.app, &entry.interface).to_owned(),
        entry.address.clone(),
    ]
}

fn show_hours(response: &CountLoginsResponse, context: &Context) -> CommandResult {
    warn_about_missing_servers(&response.missing_servers, context);
    let mut table = TextTable::new(&["hour", "succeeded", "failed"]);
    for hour in &response.hours {
        table.row([
            time(hour.start_time),
            hour.succeeded.to_string(),
            hour.failed.to_string(),
        ]);
    }
    context.out.result(&Json(response), table.to_string())
}

/// Each server keeps its own recent logins, so the result is incomplete if some did not respond.
fn warn_about_missing_servers(servers: &[String], context: &Context) {
    if !servers.is_empty() {
        let servers = servers.join(", ");
        let warning = format!("logins may be missing: no response from {servers}");
        context.out.warn(&warning);
    }
}
