//! `quorid events`: searches, exports and follows the event log.

use std::{
    net::IpAddr,
    path::{Path, PathBuf},
    pin::pin,
    slice,
    time::Duration,
};

use clap::{Args, builder::PossibleValuesParser};
use futures_util::{Stream, StreamExt as _, TryStreamExt as _, stream};
use prost_types::Timestamp;
use quorid_admin::{
    events::{csv_header, csv_rows, end_of_day},
    json::Json,
};
use quorid_api::{
    Error, Reason,
    proto::{Event, EventFilter, ListEventsRequest, ListEventsResponse, SearchEventsRequest},
};
use quorid_directory::events::EventKind;
use quorid_lab::table::{TextColumn, TextTable};
use tokio::time::sleep;

use super::access::parse_ago;
use crate::shared::{
    consistency::ConsistencyOptions,
    context::Context,
    destination::CliOutputDestination,
    errors::{Cause, CommandFailure, CommandResult},
    record::{if_empty, prefixed, time},
    terminal::escape,
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid events                              the newest events
  quorid events ana --outcome failure --since 7d
  quorid events --app payroll --since 2026-07-01 --until 2026-09-30 --csv payroll.csv
  quorid events --follow --output json       new events, until Ctrl-C
  quorid events --follow --after start       all stored events, then new ones
  quorid events --follow --after 4711-0      continues after this event

Auditors, user managers and admins can read all events. The help desk can read the logins of a user without a role.";

/// Number of events in a table without `--limit`.
const TABLE_ROWS: usize = 50;
/// Time for which a server holds a request of `--follow` while there are no events.
const WAIT: prost_types::Duration = prost_types::Duration {
    seconds: 10,
    nanos: 0,
};
/// Pause after a request of `--follow` that no server has answered.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

const COLUMNS: &[TextColumn<Event>] = &[
    ("time", |event| {
        time(event.time.map(|time| Timestamp { nanos: 0, ..time }))
    }),
    ("type", |event| event.r#type.clone()),
    ("user", user),
    ("at", |event| {
        if_empty(if_empty(&event.app, &event.app_id), &event.interface).to_owned()
    }),
    ("result", |event| {
        if_empty(&event.reason_text, &event.outcome).to_owned()
    }),
    ("IP address", |event| event.ip_address.clone()),
    ("details", details),
];

#[derive(Args, Debug)]
pub(crate) struct EventsArgs {
    /// Username, email address or UUID of an account that acted or was acted on [default: all
    /// accounts]
    account: Option<String>,
    /// Show only events of this app or API
    #[arg(long, value_name = "NAME")]
    app: Option<String>,
    /// Show only successes or failures
    #[arg(long, value_parser = ["success", "failure"])]
    outcome: Option<String>,
    /// Show only events from this IP address; for admins
    #[arg(long, value_name = "IP")]
    ip_address: Option<IpAddr>,
    /// Show only events of these types
    #[arg(
        long = "type",
        value_name = "TYPE,..",
        value_delimiter = ',',
        value_parser = PossibleValuesParser::new(EventKind::ALL.iter().copied().map(EventKind::as_str))
    )]
    kinds: Vec<String>,
    /// Show only events since this time or day (UTC), or since a duration ago, such as 7d
    #[arg(long, value_name = "DATE", value_parser = parse_since)]
    since: Option<Timestamp>,
    /// Show only events before this time, or up to the end of this day (UTC)
    #[arg(long, value_name = "DATE", value_parser = parse_until)]
    until: Option<Timestamp>,
    /// Maximum number of events [default: 50 in a table; all in JSON and CSV]
    #[arg(long, value_name = "NUMBER")]
    limit: Option<usize>,
    /// Write the events to this file as CSV; `-` for standard output
    #[arg(long, value_name = "FILE")]
    csv: Option<PathBuf>,
    /// Keep running and show each new event, oldest first; without --after or --since, show only
    /// events from now on
    #[arg(long, conflicts_with_all = ["until", "limit", "csv"])]
    follow: bool,
    /// With --follow, continue after the event with this ID; `start` begins with the oldest event
    #[arg(long, value_name = "ID", requires = "follow")]
    after: Option<String>,
    #[command(flatten)]
    read: ConsistencyOptions,
}

pub(crate) async fn run(args: EventsArgs, context: &Context) -> CommandResult {
    let has_account = args.account.is_some();
    show(args, context).await.map_err(|failure| {
        if failure.cause == Cause::Reason(Reason::NotPermitted) && !has_account {
            failure.hint("quorid events USERNAME, for the logins of one account")
        } else if failure.cause == Cause::Reason(Reason::AccountNotFound) {
            failure.hint("its ID, if it was deleted long ago; the events in JSON and CSV have it")
        } else {
            failure
        }
    })
}

async fn show(args: EventsArgs, context: &Context) -> CommandResult {
    let read = args.read.read(context)?;
    let user = match &args.account {
        Some(account) => context.user_at(account, read).await?.to_string(),
        None => String::new(),
    };
    let read = Some(context.client.read_options(read));
    let ip_address = args.ip_address.map(|address| address.to_string());
    let filter = Some(EventFilter {
        user,
        app: args.app.unwrap_or_default(),
        outcome: args.outcome.unwrap_or_default(),
        ip_address: ip_address.unwrap_or_default(),
        r#type: args.kinds,
        since: args.since,
        until: args.until,
    });
    if args.follow {
        let start = if args.since.is_some() { "start" } else { "now" };
        let request = ListEventsRequest {
            after: args.after.unwrap_or_else(|| start.to_owned()),
            filter,
            read,
            ..ListEventsRequest::default()
        };
        return follow(request, context).await;
    }

    let is_table = args.csv.is_none() && !context.out.is_json();
    let default_limit = if is_table { TABLE_ROWS } else { usize::MAX };
    let limit = args.limit.unwrap_or(default_limit);
    let mut request = SearchEventsRequest {
        // One more event tells a table whether it is complete.
        page_size: i32::try_from(limit.saturating_add(1)).unwrap_or(i32::MAX),
        page_token: String::new(),
        filter,
        read,
    };
    let first = context.client.call(request.clone()).await?;
    if let Some(start) = first.log_start_time
        && let Some(earliest) = args.since.or(args.until)
        && (earliest.seconds, earliest.nanos) < (start.seconds, start.nanos)
    {
        let start = time(Some(Timestamp { nanos: 0, ..start }));
        let warning = format!("the event log begins at {start}, and has no earlier events");
        context.out.warn(&warning);
    }
    request.page_token = first.next_page_token;
    let rest = (!request.page_token.is_empty()).then(|| context.client.list(request));
    let events = stream::iter(first.events)
        .map(Ok)
        .chain(stream::iter(rest).flatten());
    match &args.csv {
        Some(path) => export(events.take(limit), path, context).await,
        None if is_table => print_table(events, limit, context).await,
        None => context.out.table(events.take(limit), COLUMNS).await,
    }
}

async fn print_table(
    events: impl Stream<Item = Result<Event, Error>>,
    limit: usize,
    context: &Context,
) -> CommandResult {
    let mut events: Vec<_> = events.take(limit.saturating_add(1)).try_collect().await?;
    if events.is_empty() {
        context.out.note("no events match");
        return Ok(());
    }
    let has_more = events.len() > limit;
    events.truncate(limit);
    let table = TextTable::from_items(&events, COLUMNS);
    context.out.line(table.to_string())?;
    if has_more {
        let hint = "there are older events; use a higher --limit, or --csv FILE to export all";
        context.out.note(hint);
    }
    Ok(())
}

async fn export(
    events: impl Stream<Item = Result<Event, Error>>,
    path: &Path,
    context: &Context,
) -> CommandResult {
    let mut events = pin!(events);
    let mut destination = CliOutputDestination::overwrite(Some(path)).await?;
    destination.add(&csv_header())?;
    let mut count = 0_u64;
    while let Some(event) = events.try_next().await? {
        destination.add(&csv_rows(slice::from_ref(&event)))?;
        count += 1;
    }
    if let Some(path) = destination.finish()? {
        let noun = if count == 1 { "event" } else { "events" };
        context
            .out
            .note(&format!("wrote {count} {noun} to {}", path.display()));
    }
    Ok(())
}

async fn follow(mut request: ListEventsRequest, context: &Context) -> CommandResult {
    // Only this request fails if no server responds, which may mean that the addresses are wrong.
    let mut page = context.client.call(request.clone()).await?;
    request.wait = Some(WAIT);
    loop {
        for event in &page.events {
            print_line(event, context)?;
            context.out.flush()?;
        }
        request.after = page.cursor;
        page = next_page(&request, context).await?;
    }
}

/// Repeats a request until a server responds, however long an outage lasts.
async fn next_page(
    request: &ListEventsRequest,
    context: &Context,
) -> CommandResult<ListEventsResponse> {
    let mut has_warned = false;
    loop {
        match context.client.call(request.clone()).await {
            Ok(page) => return Ok(page),
            Err(Error::Unavailable(outage)) => {
                if !has_warned {
                    context.out.warn(&format!("still trying: {outage}"));
                    has_warned = true;
                }
                sleep(RETRY_PAUSE).await;
            }
            Err(error) => {
                let hint = format!("--after {}, to continue from here", request.after);
                return Err(CommandFailure::from(error).hint(hint));
            }
        }
    }
}

fn print_line(event: &Event, context: &Context) -> CommandResult {
    if context.out.is_json() {
        return context.out.json(&Json(event));
    }
    context.out.line(escape(&text_line(event)))
}

/// An event as a line without a header, where only its position identifies a column.
fn text_line(event: &Event) -> String {
    let mut cells = vec![event.id.clone()];
    cells.extend(
        COLUMNS
            .iter()
            .map(|(_, cell)| if_empty(&cell(event), "-").to_owned()),
    );
    cells.join("  ")
}

/// The account, admin certificate or source that acted.
fn user(event: &Event) -> String {
    let account = if_empty(&event.username, &event.user_id);
    if !account.is_empty() {
        account.to_owned()
    } else if event.admin.is_empty()
        && EventKind::parse(&event.r#type).is_some_and(EventKind::is_login)
    {
        "(unknown)".to_owned()
    } else {
        prefixed("admin ", &event.admin)
    }
}

fn details(event: &Event) -> String {
    let target = if_empty(&event.target, &event.target_id);
    let mut parts = vec![
        event.method.replace('_', " "),
        format!("{} {target}", event.action.replace('_', " "))
            .trim()
            .to_owned(),
        event.detail.clone(),
    ];
    if event.count > 1 {
        parts.push(format!("{} times", event.count));
    }
    parts.retain(|part| !part.is_empty());
    parts.join(", ")
}

fn parse_since(text: &str) -> Result<Timestamp, &'static str> {
    text.parse::<Timestamp>().or_else(|_| parse_ago(text)).map_err(|_| {
        "expected a date such as 2026-03-31, a time such as 2026-03-31T14:30:00+01:00, or a duration such as 7d"
    })
}

/// Like [`parse_since`], but a date alone stands for the end of that day.
fn parse_until(text: &str) -> Result<Timestamp, &'static str> {
    end_of_day(text).map_or_else(|| parse_since(text), Ok)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_period_of_days_includes_its_last_day() {
        for (parsed, expected) in [
            (parse_since("2026-07-01"), "2026-07-01T00:00:00Z"),
            (parse_until("2026-09-30"), "2026-10-01T00:00:00Z"),
            (
                parse_until("2026-09-30T12:00:00+02:00"),
                "2026-09-30T10:00:00Z",
            ),
        ] {
            assert_eq!(time(parsed.ok()), expected);
        }
        assert!(parse_since("7d").is_ok());
        assert!(parse_until("yesterday").is_err());
    }

    #[test]
    fn a_followed_line_has_every_column() {
        for (kind, expected) in [
            (
                "login",
                "7-0  1970-01-01T00:00:00Z  login  (unknown)  web  failure  -  -",
            ),
            (
                "denial",
                "7-0  1970-01-01T00:00:00Z  denial  -  web  failure  -  -",
            ),
        ] {
            let event = Event {
                id: "7-0".to_owned(),
                time: Some(Timestamp::default()),
                r#type: kind.to_owned(),
                interface: "web".to_owned(),
                outcome: "failure".to_owned(),
                ..Event::default()
            };
            assert_eq!(text_line(&event), expected);
        }
    }

    #[test]
    fn names_stay_text_in_a_table_and_in_csv() {
        let events = [Event {
            username: "ana\u{1b}[2J".to_owned(),
            app: "=1+1".to_owned(),
            ..Event::default()
        }];
        let table = TextTable::from_items(&events, COLUMNS).to_string();
        assert!(table.contains("ana\\u{1b}[2J"), "{table}");
        let csv = String::from_utf8(csv_rows(&events)).expect("UTF-8");
        assert!(csv.contains(",'=1+1,"), "{csv}");
    }
}
