//! The backlog of a webhook: the changes of the history, merged with the events that it has
//! subscribed to.
//!
//! Both are in the order of the Raft log. A change precedes the events of its own revision.

use std::collections::BTreeMap;

use quorid_directory::{
    HistoryRecord, Revision, Time,
    events::{EventFilter, EventId},
    provisioning::Progress,
};
use quorid_state::{EventRange, ReadView};
use quorid_storage::Fault;

use super::{Backlog, TargetView};
use crate::{
    VisibleEvent,
    events::{Names, removed},
};

/// Something that a webhook has yet to get.
pub enum Pending {
    /// A change of the directory.
    Change(Revision, Box<HistoryRecord>),
    /// The history no longer has the changes up to this revision.
    LostChanges(Revision),
    /// An event of a subscribed type.
    Event(VisibleEvent),
    /// The gap for the events that retention has removed. It has the id of the last of them.
    LostEvents(VisibleEvent),
}

/// The next part of a webhook's backlog.
pub enum WebhookBacklog {
    /// At least one item, in the order of delivery.
    Pending(Vec<Pending>),
    /// Nothing is pending up to this position in the event log. The rest has yet to be read.
    Searching(EventId),
    /// Nothing is pending. With subscriptions, the event log was read up to this position.
    Empty(Option<EventId>),
}

impl Pending {
    /// The revision, and the index of an event. The order of these pairs is that of delivery.
    fn position(&self) -> (Revision, Option<u32>) {
        match self {
            Self::Change(revision, _) | Self::LostChanges(revision) => (*revision, None),
            Self::Event(event) | Self::LostEvents(event) => {
                (event.id.revision, Some(event.id.index))
            }
        }
    }
}

impl TargetView {
    /// Reads what follows the cursors of `progress`: up to `limit` changes, and as many events.
    pub fn webhook_backlog(
        &self,
        progress: &Progress,
        limit: usize,
    ) -> Result<WebhookBacklog, Fault> {
        let mut pending: Vec<Pending> = match self.backlog(progress.cursor, limit)? {
            Backlog::Lost(floor) => vec![Pending::LostChanges(floor)],
            Backlog::Changes(changes) => changes
                .into_iter()
                .map(|(revision, record)| Pending::Change(revision, Box::new(record)))
                .collect(),
        };
        let mut if_empty = WebhookBacklog::Empty(None);
        if let Some(cursor) = progress.event_cursor() {
            let (mut events, read_until, is_complete) = self.events(progress, cursor, limit)?;
            // Either page may end early, and nothing may overtake what follows it.
            if let Some(last_change) = pending.last().map(Pending::position) {
                events.retain(|event| event.position() < last_change);
            }
            if is_complete {
                if_empty = WebhookBacklog::Empty(Some(read_until));
            } else {
                pending.retain(|change| change.position().0 <= read_until.revision);
                if_empty = WebhookBacklog::Searching(read_until);
            }
            pending.append(&mut events);
            pending.sort_by_key(Pending::position);
        }
        if pending.is_empty() {
            return Ok(if_empty);
        }
        Ok(WebhookBacklog::Pending(pending))
    }

    /// Returns a page of pending events, the position after it, and whether the log ends there.
    fn events(
        &self,
        progress: &Progress,
        cursor: EventId,
        limit: usize,
    ) -> Result<(Vec<Pending>, EventId, bool), Fault> {
        let view = &self.view;
        let mut names = Names::new(view);
        let mut events = Vec::new();
        let (floor, _) = view.event_ids()?;
        if cursor < floor {
            let gap = names.show(floor, removed(view, self.now)?)?;
            events.push(Pending::LostEvents(gap));
        }
        let subscriptions = progress.subscriptions.iter();
        let filter = EventFilter {
            kinds: subscriptions
                .map(|subscription| subscription.kind)
                .collect(),
            ..EventFilter::default()
        };
        let page = view.events(&filter, EventRange::After(cursor.max(floor)), limit)?;
        for (id, event) in page.events {
            if progress.awaits_event(id, event.kind) {
                events.push(Pending::Event(names.show(id, event)?));
            }
        }
        let (EventRange::After(read_until) | EventRange::Before(read_until)) = page.rest;
        Ok((events, read_until, page.is_complete))
    }

    /// Time of the next event that the stored progress awaits; `None` if there is none.
    pub(super) fn next_event_time(&self) -> Result<Option<Time>, Fault> {
        let mut filters = BTreeMap::<EventId, EventFilter>::new();
        for subscription in &self.target.progress.subscriptions {
            let filter = filters.entry(subscription.cursor).or_default();
            filter.kinds.push(subscription.kind);
        }
        let mut times = Vec::new();
        for (cursor, filter) in filters {
            let page = self.view.events(&filter, EventRange::After(cursor), 1)?;
            times.extend(page.events.first().map(|(_, event)| event.time));
        }
        Ok(times.into_iter().min())
    }

    /// The value of the field `previous` in the first change after a cursor.
    pub fn previous_change(&self, cursor: Revision) -> Result<Revision, Fault> {
        last_change_until(&self.view, cursor)
    }
}

/// Rounds a revision down to the last recorded change. If the history has no change that early, the
/// result is at most the last revision that was removed from the history.
pub(super) fn last_change_until(view: &ReadView, revision: Revision) -> Result<Revision, Fault> {
    Ok(view
        .last_change_until(revision)?
        .unwrap_or(revision.min(view.changes_floor()?)))
}
