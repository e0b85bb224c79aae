//! All events of a search as a CSV file, which the server reads and sends part by part.

use std::sync::Arc;

use axum::body::Body;
use futures_util::{StreamExt as _, future, stream};
use http::StatusCode;
use quorid_admin::events::{csv_header, csv_rows, to_message};
use quorid_directory::events::EventId;
use quorid_service::{
    Caller, EventQuery, EventSearchPage, ReadConsistency, ServiceError, VisibleEvent,
};

use crate::{
    Web,
    console::{BYTE_ORDER_MARK, Reply, visit::Visit},
    html::page::Page,
};

/// Maximum number of events that an export holds in memory.
const PART_EVENTS: usize = 500;

/// The rest of an export.
struct Export {
    web: Arc<Web>,
    caller: Caller,
    query: EventQuery,
    /// Position of the next part; `None` after the last.
    next: Option<EventId>,
}

/// Responds with the file. `first` is the first page of the search for `query`.
pub(super) fn begin(visit: &Visit, query: EventQuery, first: EventSearchPage) -> Reply {
    // A slot limits the streams of a connection, and closes it if the browser stops reading.
    let Ok(slot) = visit.remote.begin_stream(/* is_watch */ true) else {
        let text = "Too many exports are running. Try again when one has finished.";
        let page = Page::new("Events").error(StatusCode::TOO_MANY_REQUESTS, text);
        return page.into();
    };
    let head = [BYTE_ORDER_MARK.into(), csv_header(), rows(first.events)].concat();
    let export = Export {
        web: Arc::clone(&visit.web),
        // The export outlives its request, so the caller must be authenticated again for each part.
        caller: visit.caller.clone().after_request(),
        query,
        next: first.next,
    };
    // An error aborts the response, so that the browser does not keep the file as a complete one.
    let rest = stream::try_unfold(export, Export::read_part);
    let body = Body::from_stream(stream::once(future::ok(head)).chain(rest));
    Reply::Csv {
        name: "events.csv",
        content: visit.remote.answer_in_stream(body, slot),
    }
}

impl Export {
    async fn read_part(mut self) -> Result<Option<(Vec<u8>, Self)>, ServiceError> {
        if self.next.is_none() {
            return Ok(None);
        }
        // Without this, a fast download would keep other requests from running on this thread.
        tokio::task::yield_now().await;
        let search = self.web.service.events().search(
            &self.caller,
            &self.query,
            self.next,
            PART_EVENTS,
            ReadConsistency::Stale,
        );
        let found = search.await?.value;
        self.next = found.next;
        Ok(Some((rows(found.events), self)))
    }
}

fn rows(events: Vec<VisibleEvent>) -> Vec<u8> {
    let messages: Vec<_> = events.into_iter().map(to_message).collect();
    csv_rows(&messages)
}
