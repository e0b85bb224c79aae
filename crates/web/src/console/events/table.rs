//! Events as the rows of a table.

use quorid_directory::{
    ObjectId, Role,
    events::{Event, EventKind, Interface, LoginFailure, LoginWay, Outcome},
    is_oauth_client,
};
use quorid_service::{Reader, ServiceError, VisibleEvent};

use crate::{
    console::{model::subject, visit::Visit},
    html::page::{HtmlTable, HtmlTableCell, Tone},
    url::Url,
};

const HEAD: [&str; 7] = [
    "Time",
    "Event",
    "User",
    "App",
    "Target",
    "Details",
    "IP address",
];

/// Creates the table, without the columns in which no row has a value. The rows do not repeat the
/// name of `own_app`, the app whose page the table is on.
pub(super) fn create(
    visit: &Visit,
    reader: &Reader,
    events: &[VisibleEvent],
    own_app: Option<ObjectId>,
) -> Result<HtmlTable, ServiceError> {
    let mut rows = Vec::new();
    for shown in events {
        let event = &shown.event;
        let object = |id: Option<ObjectId>, name: &str| match id {
            Some(id) if Some(id) != own_app => object_cell(visit, reader, id, name),
            Some(_) | None => Ok(HtmlTableCell::default()),
        };
        let user = match event.account {
            Some(id) => object_cell(visit, reader, id, &shown.username)?,
            None if !event.admin.is_empty() => HtmlTableCell::text(&event.admin),
            None if event.kind.is_login() => HtmlTableCell::text("(unknown)"),
            None => HtmlTableCell::default(),
        };
        let address = event.address.map(|address| address.to_string());
        rows.push(vec![
            HtmlTableCell::text(visit.time(event.time)),
            kind_cell(event),
            user,
            object(event.app, &shown.app)?,
            object(event.target, &shown.target)?,
            details_cell(shown),
            address.map(HtmlTableCell::text).unwrap_or_default(),
        ]);
    }
    let mut head = HEAD.to_vec();
    for column in (0..HEAD.len()).rev() {
        if rows.iter().all(|row| is_empty(&row[column])) {
            head.remove(column);
            for row in &mut rows {
                row.remove(column);
            }
        }
    }
    Ok(HtmlTable::new(&head, "", rows))
}

fn is_empty(cell: &HtmlTableCell) -> bool {
    cell.lines.is_empty() && cell.badge.is_none()
}

/// Creates the cell with an object's name, which links to its page if the object still exists.
fn object_cell(
    visit: &Visit,
    reader: &Reader,
    id: ObjectId,
    name: &str,
) -> Result<HtmlTableCell, ServiceError> {
    Ok(match reader.object(&id)? {
        Some(app) if is_oauth_client(&app) && visit.has(Role::Operator) => {
            HtmlTableCell::link(name, Url::App(id))
        }
        Some(object) => subject::link(&object),
        None if name.is_empty() => HtmlTableCell::text(id.to_string()),
        None => HtmlTableCell::text(name),
    })
}

/// Creates the cell that says what happened, and how often.
fn kind_cell(event: &Event) -> HtmlTableCell {
    let badge = match (event.kind, event.outcome()) {
        (EventKind::Login, Outcome::Failure) => Tone::Bad.badge("login failed"),
        (EventKind::AppLogin, Outcome::Failure) => Tone::Bad.badge("app login denied"),
        (EventKind::Token, Outcome::Failure) => Tone::Bad.badge("token denied"),
        (kind @ (EventKind::Gap | EventKind::AdminAdded), _) => Tone::Warning.badge(kind.label()),
        (kind, Outcome::Failure) => Tone::Bad.badge(kind.label()),
        (kind @ (EventKind::Change | EventKind::AdminAction), Outcome::Success) => {
            Tone::Plain.badge(kind.label())
        }
        (kind, Outcome::Success) => Tone::Good.badge(kind.label()),
    };
    let mut cell = HtmlTableCell::badge(badge);
    if event.count > 1 {
        let is_gap = event.kind == EventKind::Gap;
        let unit = if is_gap { "events" } else { "times" };
        cell.lines.push(format!("{} {unit}", event.count));
    }
    cell
}

/// Creates the cell with the reason, the action and the method. A change links to its entry on the
/// page *Activity* instead.
fn details_cell(shown: &VisibleEvent) -> HtmlTableCell {
    let event = &shown.event;
    let action = event.action.replace('_', " ");
    if event.kind == EventKind::Change {
        // A detail follows the action's verb, as in "change group: members".
        let text = if event.detail.is_empty() {
            action
        } else {
            let verb = action.split(' ').next().unwrap_or_default();
            format!("{verb} {}", event.detail)
        };
        let url = Url::Changes.with_query(format_args!("until={}", shown.id.revision));
        return HtmlTableCell::link(text, url);
    }
    let is_check = matches!(
        event.kind,
        EventKind::CheckFailed | EventKind::CheckRecovered
    );
    let interface = event
        .interface
        .filter(|interface| *interface != Interface::Web);
    let facts = [
        ("Reason", event.failure.map_or("", LoginFailure::label)),
        (if is_check { "Check" } else { "Action" }, action.as_str()),
        ("Detail", event.detail.as_str()),
        ("Method", event.method.map_or("", LoginWay::label)),
        ("Interface", interface.map_or("", Interface::label)),
    ];
    let lines: Vec<_> = facts
        .into_iter()
        .filter(|(_, text)| !text.is_empty())
        .map(|(label, text)| format!("{label}: {text}"))
        .collect();
    HtmlTableCell::lines(lines)
}
