//! `quorid access`: shows who has access to what, why, and since when.

use std::{path::PathBuf, pin::pin, time::SystemTime};

use clap::Args;
use futures_util::TryStreamExt as _;
use prost::{Message, Name};
use prost_types::Timestamp;
use quorid_admin::{
    apps::access::{Query, Table, gaps},
    json::Json,
};
use quorid_api::{
    AccountName, GroupName,
    proto::{AccessPage, AccessQuery, ListAccessChangesRequest, ListAccessRequest},
};
use quorid_lab::table::TextTable;

use crate::shared::{
    context::Context,
    destination::{CliOutputDestination, csv_line},
    errors::CommandResult,
    record::time,
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid access ana                          Ana's apps, APIs and roles
  quorid access ana --app payroll            why Ana does or does not have access
  quorid access --app payroll --at 2026-03-03
  quorid access --app payroll --since 2026-01-01
  quorid access --group staff                the group's users, including those in nested groups
  quorid access --unused 90d
  quorid access --privileged --csv privileged.csv

Auditors, user managers and admins can run this command. The help desk can only view one account's current access.";

const EXPECTED_TIME: &str =
    "expected a date such as 2026-03-31, or a time such as 2026-03-31T14:30:00+01:00";

#[derive(Args, Debug)]
pub(crate) struct AccessArgs {
    /// Username, email address or UUID of a user or an M2M app [default: all accounts]
    account: Option<String>,
    /// Show only this app or API
    #[arg(long, value_name = "NAME")]
    app: Option<String>,
    /// List the members of this group, including those of nested groups
    #[arg(long, value_name = "NAME", conflicts_with = "app")]
    group: Option<String>,
    /// Show access as of this time, or as of the end of this day (UTC). With --since, this sets the
    /// end of the period
    #[arg(long, value_name = "DATE", value_parser = parse_end)]
    at: Option<Timestamp>,
    /// List who gained and lost access since this time or day (UTC), and who made each change
    #[arg(long, value_name = "DATE", value_parser = parse_start, conflicts_with = "refused")]
    since: Option<Timestamp>,
    /// With --since, also list access extensions
    #[arg(long, requires = "since")]
    renewals: bool,
    /// Also list denied access, with the reasons
    #[arg(long = "denied")]
    refused: bool,
    /// Show only privileged access: accounts that have a role or can grant themselves one, and
    /// admin certificates that are in use
    #[arg(long)]
    privileged: bool,
    /// Show only apps that the user has not opened for this long, such as 90d
    #[arg(long, value_name = "DURATION", value_parser = parse_ago, conflicts_with_all = ["at", "since", "group"])]
    unused: Option<Timestamp>,
    /// Write the report to this file as CSV; `-` for standard output
    #[arg(long, value_name = "FILE")]
    csv: Option<PathBuf>,
}

pub(crate) async fn run(args: AccessArgs, context: &Context) -> CommandResult {
    let user = match &args.account {
        Some(account) => context.user(account).await?.to_string(),
        None => String::new(),
    };
    let query = args.query(user);
    if context.out.is_json() && args.csv.is_none() {
        return stream(query, context).await;
    }
    let table = Table::read(&context.client, query, usize::MAX).await?;
    context.out.warn_all(gaps(&table.state));
    if let Some(path) = &args.csv {
        let mut destination = CliOutputDestination::overwrite(Some(path)).await?;
        for record in table.records() {
            destination.add(&csv_line(&record))?;
        }
        return destination.finish().map(drop);
    }
    let (headings, rows) = table.display_rows();
    if !rows.is_empty() {
        let headings: Vec<_> = headings.iter().map(|text| text.to_lowercase()).collect();
        let mut text = TextTable::new(&headings.iter().map(String::as_str).collect::<Vec<_>>());
        rows.iter().for_each(|row| text.row(row));
        context.out.line(text.to_string())?;
    }
    let count = rows.len();
    let noun = if count == 1 { "line" } else { "lines" };
    let summary = format!("{count} {noun}, as of {}", time(table.state.time));
    context.out.note(&summary);
    Ok(())
}

impl AccessArgs {
    /// Builds the request for the report. `user` is the account's name in the API, or empty for all
    /// accounts.
    fn query(&self, user: String) -> Query {
        let account = |name: &String| AccountName::meant_by(name).to_string();
        let group = |name: &String| GroupName::meant_by(name).to_string();
        let group = self.group.as_ref().map(group);
        let query = Some(AccessQuery {
            account: user,
            resource: self.app.as_ref().map(account).or(group).unwrap_or_default(),
            time: self.at,
            ..AccessQuery::default()
        });
        if self.since.is_some() {
            return Query::Changes(ListAccessChangesRequest {
                query,
                since: self.since,
                with_renewals: self.renewals,
                only_privileged: self.privileged,
            });
        }
        // Admin certificates are listed only in the complete report of current privileged access.
        let is_unfiltered = self.account.is_none() && self.app.is_none() && self.group.is_none();
        let is_current = self.at.is_none() && self.unused.is_none();
        Query::Entries(ListAccessRequest {
            with_certificates: self.privileged && is_unfiltered && is_current,
            query,
            with_refused: self.refused,
            only_privileged: self.privileged,
            unused_since: self.unused,
        })
    }
}

/// Prints each row as a line of JSON, when its page arrives.
async fn stream(query: Query, context: &Context) -> CommandResult {
    match query {
        Query::Entries(request) => {
            let mut responses = pin!(context.client.access(request));
            while let Some(response) = responses.try_next().await? {
                print_page(&response.entries, response.page.as_ref(), context)?;
            }
        }
        Query::Changes(request) => {
            let mut responses = pin!(context.client.access_changes(request));
            while let Some(response) = responses.try_next().await? {
                print_page(&response.changes, response.page.as_ref(), context)?;
            }
        }
    }
    context.out.flush()
}

fn print_page<M: Message + Name + 'static>(
    rows: &[M],
    page: Option<&AccessPage>,
    context: &Context,
) -> CommandResult {
    context.out.warn_all(page.into_iter().flat_map(gaps));
    rows.iter().try_for_each(|row| context.out.json(&Json(row)))
}

fn parse_start(text: &str) -> Result<Timestamp, &'static str> {
    text.parse().map_err(|_| EXPECTED_TIME)
}

/// Parses a time. A date alone stands for the end of that day in UTC.
pub(super) fn parse_end(text: &str) -> Result<Timestamp, &'static str> {
    parse_start(&format!("{text}T23:59:59.999Z")).or_else(|_| parse_start(text))
}

pub(super) fn parse_ago(text: &str) -> Result<Timestamp, &'static str> {
    let then = humantime::parse_duration(text)
        .ok()
        .and_then(|duration| SystemTime::now().checked_sub(duration));
    then.map(Timestamp::from)
        .ok_or("expected a duration such as 90d")
}
