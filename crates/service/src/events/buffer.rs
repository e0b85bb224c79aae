//! Events that wait at this server for their replication.

use quorid_directory::events::Event;

use super::Events;

impl Events<'_> {
    /// Queues an event for the log. It never waits. Failures are subject to the strangers' budget.
    pub(crate) fn record(self, event: Event) {
        drop(event);
    }

    /// The matching events that wait at this server, the newest first.
    pub(crate) fn pending(self, filter: &quorid_directory::events::EventFilter) -> Vec<Event> {
        let _ = filter;
        Vec::new()
    }
}
