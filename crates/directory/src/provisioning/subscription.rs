//! The positions of a webhook in the event log.
//!
//! Each type of events has its own cursor. A type that an admin adds therefore starts at that
//! change, while the other types keep their backlog.

use super::Progress;
use crate::{
    events::{EventId, EventKind},
    model::{Revision, object::DirectoryObject, schema::WEBHOOK_EVENTS},
};

/// A webhook's subscription to one type of events.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Subscription {
    /// The type.
    pub kind: EventKind,
    /// Only events after this position remain to be sent.
    pub cursor: EventId,
}

impl Subscription {
    /// Parses a value of `webhook_events`. `change` is invalid, because every webhook gets changes
    /// from the history.
    pub(crate) fn parse_kind(name: &str) -> Option<EventKind> {
        EventKind::parse(name).filter(|kind| *kind != EventKind::Change)
    }
}

impl Progress {
    /// The earliest cursor of the subscriptions; `None` if there are none.
    pub fn event_cursor(&self) -> Option<EventId> {
        let subscriptions = self.subscriptions.iter();
        subscriptions.map(|subscription| subscription.cursor).min()
    }

    /// Whether an event remains to be sent.
    pub fn awaits_event(&self, id: EventId, kind: EventKind) -> bool {
        let mut subscriptions = self.subscriptions.iter();
        subscriptions.any(|subscription| subscription.kind == kind && subscription.cursor < id)
    }

    /// Records that no event up to and including a position remains to be sent.
    pub fn pass_events(&mut self, until: EventId) {
        for subscription in &mut self.subscriptions {
            subscription.cursor = subscription.cursor.max(until);
        }
    }

    /// Records that no event of an earlier revision remains to be sent.
    pub fn pass_events_before(&mut self, revision: Revision) {
        self.pass_events(EventId::end_of(Revision(revision.0.saturating_sub(1))));
    }

    /// Makes the subscriptions match the app's attribute. New ones start after `revision`.
    pub(super) fn subscribe(&mut self, app: &DirectoryObject, revision: Revision) {
        let known = std::mem::take(&mut self.subscriptions);
        let cursor = EventId::end_of(revision);
        for kind in app
            .texts(WEBHOOK_EVENTS)
            .filter_map(Subscription::parse_kind)
        {
            let kept = known.iter().find(|subscription| subscription.kind == kind);
            let subscription = kept.copied().unwrap_or(Subscription { kind, cursor });
            self.subscriptions.push(subscription);
        }
    }
}
