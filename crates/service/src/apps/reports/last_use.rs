//! Finds the days on which users had last opened their apps at a past time.
//!
//! The offboarding checklist has only the latest day. If that precedes the report, it is the
//! answer. The other users are looked up in the event log, in one pass for the whole page.

use std::collections::BTreeMap;

use quorid_directory::{
    ObjectId, ObjectKind, StateView as _, Time,
    access::report::{Entry, ResourceKind},
    events::{EventFilter, EventId, EventKind, Outcome},
};
use quorid_state::{EventRange, ReadView};
use quorid_storage::Fault;

/// Number of app logins that are read at once.
const STEP_EVENTS: usize = 10_000;
/// Number of steps after which the search ends. A user whose first login came after the report's
/// time would otherwise make each page read the whole log.
const STEPS_MAX: usize = 50;

/// The missing days, by user and app.
type Missing<'a> = BTreeMap<(ObjectId, ObjectId), &'a mut Option<Time>>;

/// Sets `last_opened` in the entries of a report about `time`. The entries of an account must be
/// adjacent.
pub(super) fn fill(entries: &mut [Entry], view: &ReadView, time: Time) -> Result<(), Fault> {
    let mut missing = Missing::new();
    for own in entries.chunk_by_mut(|one, other| one.holder.id == other.holder.id) {
        let user = own[0].holder.id;
        if own[0].holder.kind != ObjectKind::User {
            continue;
        }
        let Some(checklist) = view.checklist(&user)? else {
            continue;
        };
        for entry in own {
            if entry.resource.kind == ResourceKind::App
                && let Some(app) = entry.resource.id
                && let Some(latest) = checklist.line(&app).and_then(|line| line.last_opened)
            {
                if latest < time.day() {
                    entry.last_opened = Some(latest);
                } else {
                    missing.insert((user, app), &mut entry.last_opened);
                }
            }
        }
    }
    search(missing, view, time)
}

fn search(mut missing: Missing<'_>, view: &ReadView, time: Time) -> Result<(), Fault> {
    let filter = EventFilter {
        account: common(missing.keys().map(|(user, _)| *user)),
        app: common(missing.keys().map(|(_, app)| *app)),
        kinds: vec![EventKind::AppLogin],
        outcome: Some(Outcome::Success),
        until: Some(time.after(1)),
        ..EventFilter::default()
    };
    let mut range = EventRange::Before(EventId::MAX);
    for _ in 0..STEPS_MAX {
        if missing.is_empty() {
            break;
        }
        let page = view.events(&filter, range, STEP_EVENTS)?;
        for (_, event) in &page.events {
            if let Some(key) = event.account.zip(event.app)
                && let Some(last_opened) = missing.remove(&key)
            {
                *last_opened = Some(event.time.day());
            }
        }
        if page.is_complete {
            break;
        }
        range = page.rest;
    }
    Ok(())
}

/// The id, if all are the same. The index of the log can then skip the events of others.
fn common(mut ids: impl Iterator<Item = ObjectId>) -> Option<ObjectId> {
    let first = ids.next()?;
    ids.all(|id| id == first).then_some(first)
}
