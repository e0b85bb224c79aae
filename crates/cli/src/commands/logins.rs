//! `quorid logins`: shows the recent logins of an account, or counts those of all.

use clap::Args;
use quorid_api::{AccountName, CountLoginsResponse, ListLoginsResponse};
use quorid_lab::table::TextTable;
use serde_json::json;

use crate::shared::{
    consistency::ConsistencyOptions,
    context::Context,
    errors::CommandResult,
    record::{if_empty, time},
    terminal::escape,
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid logins ana                  why can ana not log in?
  quorid logins                      logins and failures in each of the last 24 hours
  quorid logins ana --output json | jq '.logins[] | select(.failure != \"\")'

Servers keep logins in memory for 7 days, and lose theirs at a restart. The audit log is the durable record.";

#[derive(Args, Debug)]
pub(crate) struct LoginsArgs {
    /// Login name or UUID of the account; without it, the logins of all accounts are counted
    account: Option<String>,
    #[command(flatten)]
    read: ConsistencyOptions,
}

pub(crate) async fn run(args: LoginsArgs, context: &Context) -> CommandResult {
    let Some(account) = &args.account else {
        return show_hours(&context.client.count_logins().await?, context);
    };
    let (account, read) = (AccountName::meant_by(account), args.read.read(context)?);
    show_logins(&context.client.list_logins(&account, read).await?, context)
}

fn show_logins(listed: &ListLoginsResponse, context: &Context) -> CommandResult {
    warn_of_missing(&listed.missing_servers, context);
    let mut table = TextTable::new(&["last time", "count", "result", "way", "at", "address"]);
    let mut logins = Vec::new();
    for it in &listed.logins {
        table.row([
            time(it.last_time).as_str(),
            &it.count.to_string(),
            if_empty(&it.failure_text, "ok"),
            &it.way.replace('_', " "),
            if_empty(&it.app, &it.interface),
            &it.address,
        ]);
        logins.push(json!({
            "first_time": time(it.first_time),
            "last_time": time(it.last_time),
            "count": it.count,
            "address": it.address,
            "way": it.way,
            "interface": it.interface,
            "app": it.app,
            "failure": it.failure,
        }));
    }
    let text = if logins.is_empty() {
        format!("{} has no recent logins", escape(&listed.login_name))
    } else {
        table.to_string()
    };
    let json = json!({
        "login_name": listed.login_name,
        "logins": logins,
        "missing_servers": listed.missing_servers,
    });
    context.out.result(&json, text)
}

fn show_hours(counted: &CountLoginsResponse, context: &Context) -> CommandResult {
    warn_of_missing(&counted.missing_servers, context);
    let mut table = TextTable::new(&["hour", "succeeded", "failed"]);
    let mut hours = Vec::new();
    for it in &counted.hours {
        let start = time(it.start_time);
        table.row([
            start.as_str(),
            &it.succeeded.to_string(),
            &it.failed.to_string(),
        ]);
        hours.push(json!({"start_time": start, "succeeded": it.succeeded, "failed": it.failed}));
    }
    let json = json!({"hours": hours, "missing_servers": counted.missing_servers});
    context.out.result(&json, table.to_string())
}

fn warn_of_missing(servers: &[String], context: &Context) {
    if !servers.is_empty() {
        let servers = servers.join(", ");
        let warning = format!("logins may be missing: no answer from {servers}");
        context.out.warn(&warning);
    }
}
