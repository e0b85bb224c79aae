//! `quorid logins`: shows the recent logins of an account or of all, or counts them.

use std::{
    cmp::{self, Reverse},
    collections::{BTreeMap, btree_map},
    pin::pin,
};

use clap::Args;
use futures_util::TryStreamExt as _;
use prost_types::Timestamp;
use quorid_admin::json::Json;
use quorid_api::{
    CountLoginsResponse, ListLoginsResponse, LoginEntry,
    proto::{AccountLogins, ListAllLoginsResponse, ListLoginsRequest},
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

Lists cover the last 7 days. `quorid events` searches and exports older logins too.";

const DAY_S: i64 = 24 * 60 * 60;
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
    let mut pages = pin!(context.client.all_logins(only_failed));
    let mut all = ListAllLoginsResponse::default();
    let mut merged = MergedLogins::default();
    while let Some(page) = pages.try_next().await? {
        for logins in page.logins {
            merged.add(logins);
        }
        all.missing_servers.extend(page.missing_servers);
    }
    all.logins = merged.into_newest();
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

/// Entries by day, and by the texts in which identical logins agree. A server merges them only
/// within a page.
#[derive(Default)]
struct MergedLogins(BTreeMap<(Option<i64>, [String; 6]), AccountLogins>);

impl MergedLogins {
    fn add(&mut self, logins: AccountLogins) {
        let Some(new) = &logins.entry else {
            return;
        };
        let day = new.last_time.map(|last| last.seconds / DAY_S);
        let texts = [
            &logins.account_id,
            &new.address,
            &new.way,
            &new.interface,
            &new.app,
            &new.failure,
        ];
        match self.0.entry((day, texts.map(String::clone))) {
            btree_map::Entry::Vacant(vacant) => {
                vacant.insert(logins);
            }
            btree_map::Entry::Occupied(occupied) => {
                let known = occupied.into_mut().entry.get_or_insert_default();
                known.count = known.count.saturating_add(new.count);
                known.first_time =
                    cmp::min_by_key(known.first_time, new.first_time, |at| order(*at));
                known.last_time = cmp::max_by_key(known.last_time, new.last_time, |at| order(*at));
            }
        }
    }

    fn into_newest(self) -> Vec<AccountLogins> {
        let mut all: Vec<_> = self.0.into_values().collect();
        all.sort_by_key(|logins| {
            Reverse(logins.entry.as_ref().map(|entry| order(entry.last_time)))
        });
        all
    }
}

/// A time in a form that can be compared.
fn order(time: Option<Timestamp>) -> Option<(i64, i32)> {
    time.map(|time| (time.seconds, time.nanos))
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

/// During an upgrade, a server does not see the logins of the others.
fn warn_about_missing_servers(servers: &[String], context: &Context) {
    if !servers.is_empty() {
        let servers = servers.join(", ");
        let warning = format!("logins at {servers} are missing until the upgrade is complete");
        context.out.warn(&warning);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn logins(account_id: &str, first_s: i64, last_s: i64, count: u64) -> AccountLogins {
        let at = |seconds| Some(Timestamp { seconds, nanos: 0 });
        AccountLogins {
            account_id: account_id.to_owned(),
            login_name: String::new(),
            entry: Some(LoginEntry {
                first_time: at(first_s),
                last_time: at(last_s),
                count,
                ..LoginEntry::default()
            }),
        }
    }

    #[test]
    fn identical_logins_of_a_day_are_merged_across_pages() {
        let next_day = logins("ana", DAY_S, DAY_S, 1);
        let ben = logins("ben", 9, 9, 1);
        let mut merged = MergedLogins::default();
        merged.add(next_day.clone());
        merged.add(logins("ana", 5, 7, 2));
        merged.add(ben.clone());
        merged.add(logins("ana", 1, 3, 4));
        assert_eq!(
            merged.into_newest(),
            [next_day, ben, logins("ana", 1, 7, 6)]
        );
    }
}
