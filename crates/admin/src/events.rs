//! The event log as messages of the API, and as CSV.

mod calls;

use prost_types::Timestamp;
use quorid_api::proto;
use quorid_directory::events::{EventKind, Interface, LoginFailure, LoginWay};
use quorid_formats::csv_line;
use quorid_service::VisibleEvent;

use crate::convert::timestamp;

const DAY_SECONDS: i64 = 24 * 60 * 60;

/// Columns of an export. They have the names of the fields in JSON.
const COLUMNS: [&str; 21] = [
    "id",
    "time",
    "type",
    "outcome",
    "count",
    "user_id",
    "username",
    "app_id",
    "app",
    "target_id",
    "target",
    "method",
    "interface",
    "reason",
    "reason_text",
    "ip_address",
    "session",
    "action",
    "admin",
    "detail",
    "revision",
];

/// Converts an event to its message in the API.
#[must_use]
pub fn to_message(event: VisibleEvent) -> proto::Event {
    let VisibleEvent {
        id,
        event,
        username,
        app,
        target,
    } = event;
    proto::Event {
        id: id.to_string(),
        time: Some(timestamp(event.time)),
        r#type: event.kind.as_str().to_owned(),
        outcome: event.outcome().as_str().to_owned(),
        count: event.count,
        user_id: text(event.account),
        username,
        app_id: text(event.app),
        app,
        target_id: text(event.target),
        target,
        method: text(event.method.map(LoginWay::as_str)),
        interface: text(event.interface.map(Interface::as_str)),
        reason: text(event.failure.map(LoginFailure::as_str)),
        reason_text: text(event.failure.map(LoginFailure::label)),
        ip_address: text(event.address),
        session: text(event.session),
        action: event.action,
        admin: event.admin,
        detail: event.detail,
        revision: (event.kind == EventKind::Change).then_some(id.revision.0),
    }
}

/// Returns the midnight (UTC) after a date such as `2026-09-30`; `None` for any other text.
#[must_use]
pub fn end_of_day(date: &str) -> Option<Timestamp> {
    let midnight: Timestamp = format!("{date}T00:00:00Z").parse().ok()?;
    Some(Timestamp {
        seconds: midnight.seconds.checked_add(DAY_SECONDS)?,
        nanos: 0,
    })
}

/// Returns the first line of an export.
#[must_use]
pub fn csv_header() -> Vec<u8> {
    csv_line(&COLUMNS)
}

/// Returns a line of CSV for each event, escaped so that spreadsheets run no value as a formula.
#[must_use]
pub fn csv_rows(events: &[proto::Event]) -> Vec<u8> {
    events.iter().flat_map(csv_row).collect()
}

fn csv_row(event: &proto::Event) -> Vec<u8> {
    let cells: [&str; COLUMNS.len()] = [
        &event.id,
        &text(event.time),
        &event.r#type,
        &event.outcome,
        &event.count.to_string(),
        &event.user_id,
        &event.username,
        &event.app_id,
        &event.app,
        &event.target_id,
        &event.target,
        &event.method,
        &event.interface,
        &event.reason,
        &event.reason_text,
        &event.ip_address,
        &event.session,
        &event.action,
        &event.admin,
        &event.detail,
        &text(event.revision),
    ];
    csv_line(&cells)
}

/// The text of an optional value; empty for `None`.
fn text(value: Option<impl ToString>) -> String {
    value.map(|value| value.to_string()).unwrap_or_default()
}
