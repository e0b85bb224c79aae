//! Live pages of the web console: whenever the content of a page changes, the server sends the
//! whole page as a server-sent event.
//!
//! Browsers request the events of a live page at the URL of the page. The stream of events ends
//! with the session, when the server shuts down, and after five minutes. Browsers then reconnect by
//! themselves, which counts as a use of the session.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use axum::{
    body::Bytes,
    response::{IntoResponse as _, Response},
};
use futures_util::stream;
use http::{HeaderMap, Method, StatusCode, header, request::Parts};
use parking_lot::Mutex;
use quorid_directory::{ObjectId, Revision};
use quorid_net::ports::ShutdownPhase;
use quorid_service::{ClusterWatch, LoginCredentials};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

use super::{Reply, navigation, plain, response, routes, visit::Visit};
use crate::html::problem;

const EVENT_STREAM: &str = "text/event-stream";
/// Interval at which the server checks whether a live page has changed. A change of the Raft leader
/// triggers this at once.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum duration of a stream with live updates of a web console page.
const STREAM_LIFETIME: Duration = Duration::from_secs(5 * 60);
/// Interval of keep-alive comments in the stream of a live page, with which both sides detect a
/// broken connection.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(15);
/// A line that begins with a colon is a comment in an event stream, and browsers ignore it.
const KEEP_ALIVE_COMMENT: &str = ":\n\n";
/// Maximum number of live pages that one account may have open in the web console.
const PER_ACCOUNT_MAX: usize = 8;
/// Maximum number of live pages that are open at this server, because the server computes each of
/// them once a second.
const TOTAL_MAX: usize = 256;

/// Number of open live pages of the web console for each account.
#[derive(Clone, Default)]
pub(crate) struct LivePages(Arc<Mutex<BTreeMap<ObjectId, usize>>>);

/// Guard that counts an open web console page with live updates towards the limits, until it is
/// dropped.
struct LivePageGuard {
    all: LivePages,
    account_id: ObjectId,
}

impl LivePages {
    /// Total number of open live pages at this server.
    pub(crate) fn pages(&self) -> usize {
        self.0.lock().values().sum()
    }

    /// Counts a live page that a browser opens. `None` if the account or the server has too many
    /// open live pages.
    fn begin(&self, account_id: ObjectId) -> Option<LivePageGuard> {
        let mut pages = self.0.lock();
        let count = pages.get(&account_id).copied().unwrap_or_default();
        if count >= PER_ACCOUNT_MAX || pages.values().sum::<usize>() >= TOTAL_MAX {
            return None;
        }
        pages.insert(account_id, count + 1);
        let all = self.clone();
        Some(LivePageGuard { all, account_id })
    }
}

impl Drop for LivePageGuard {
    fn drop(&mut self) {
        let mut pages = self.all.0.lock();
        match pages.get_mut(&self.account_id) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(pages.remove(&self.account_id)),
        }
    }
}

/// State of the event stream that updates a live page of the web console.
struct EventStream {
    visit: Visit,
    headers: HeaderMap,
    cluster: ClusterWatch,
    phase: watch::Receiver<ShutdownPhase>,
    /// When the stream ends.
    deadline: Instant,
    /// HTML of the live page that was sent last. Empty before the first event.
    last_html: String,
    /// When the last event or keep-alive comment was sent.
    sent_at: Instant,
    /// Revision of the directory at which the page was computed last; it is computed again only
    /// when that changes. With `None`, it is computed at every check: before the first event, and
    /// if the page also depends on other state.
    revision: Option<Revision>,
    _guard: LivePageGuard,
}

/// Whether the browser requests the server-sent events of a live page.
pub(super) fn wants_events(parts: &Parts) -> bool {
    let accepts = parts.headers.get(header::ACCEPT);
    parts.method == Method::GET
        && accepts.is_some_and(|value| value.as_bytes() == EVENT_STREAM.as_bytes())
}

/// Responds with the event stream of a live page. For other pages, the response is the page itself.
pub(super) async fn follow(mut visit: Visit, parts: Parts) -> Response {
    match routes::answer(&visit, &parts.headers).await {
        Ok(Reply::Page(page)) if page.is_live => {}
        Ok(answer) => return response(answer, &visit),
        Err(error) => {
            let page = problem::page_in(visit.language, &error);
            return response(Reply::Page(page), &visit);
        }
    }
    // The connection is closed if the browser stops reading the events.
    let remote = visit.remote.clone();
    let Some(guard) = visit.web.live_pages.begin(visit.visitor.account.id) else {
        let text = "Too many pages with live updates are open. Close some tabs, or reload this \
            page to see changes.";
        return plain(StatusCode::TOO_MANY_REQUESTS, text);
    };
    // The stream outlives its request, so the caller must be authenticated again at each use.
    visit.caller = visit.caller.after_request();
    let now = Instant::now();
    let event_stream = EventStream {
        cluster: visit.service().cluster().watch(),
        phase: visit.web.phase.clone(),
        visit,
        headers: parts.headers,
        deadline: now + STREAM_LIFETIME,
        last_html: String::new(),
        sent_at: now,
        revision: None,
        _guard: guard,
    };
    let events = stream::unfold(Box::new(event_stream), async |mut event_stream| {
        let event = event_stream.next().await?;
        Some((Bytes::from(event), event_stream))
    });
    let body = remote.answer_in_parts(events);
    // `X-Accel-Buffering: no` stops nginx from holding back events until its buffer is full.
    let unbuffered = (header::HeaderName::from_static("x-accel-buffering"), "no");
    ([(header::CONTENT_TYPE, EVENT_STREAM), unbuffered], body).into_response()
}

impl EventStream {
    /// Returns the next event of a live page, after the page has changed. `None` ends the event
    /// stream.
    async fn next(&mut self) -> Option<String> {
        loop {
            // The first event is sent without waiting.
            if !self.last_html.is_empty() {
                tokio::select! {
                    _ = self.cluster.changed() => {}
                    () = sleep(POLL_INTERVAL) => {}
                    () = ShutdownPhase::Closing.reached(&mut self.phase) => return None,
                }
            }
            if Instant::now() >= self.deadline || !self.refresh_session() {
                return None;
            }
            if self.revision != Some(self.visit.service().revision()) {
                let html = self.compute().await?;
                if html != self.last_html {
                    self.sent_at = Instant::now();
                    let event = event(&html);
                    self.last_html = html;
                    return Some(event);
                }
            }
            if self.sent_at.elapsed() >= KEEP_ALIVE_INTERVAL {
                self.sent_at = Instant::now();
                return Some(KEEP_ALIVE_COMMENT.to_owned());
            }
        }
    }

    /// Computes the HTML of the page, and records its revision. `None` if there is no page to send,
    /// for example because the visitor may not see it any more.
    async fn compute(&mut self) -> Option<String> {
        let Ok(Reply::Page(page)) = routes::answer(&self.visit, &self.headers).await else {
            return None;
        };
        self.revision = page.revision;
        page.with_branding(&self.visit.web)
            .html(
                Some(navigation::frame(&self.visit)),
                self.visit.prefix.as_ref(),
            )
            .ok()
    }

    /// Reads the visitor's account and roles again, and returns whether the session is still valid.
    /// Uses the state of this server, so that live pages work without a Raft leader.
    fn refresh_session(&mut self) -> bool {
        let Some(LoginCredentials::Token { token, .. }) = self.visit.caller.login() else {
            return false;
        };
        let visitor = self.visit.service().sessions().local_user(token);
        match visitor {
            Ok(Some(visitor)) => {
                self.visit.visitor = visitor;
                true
            }
            Ok(None) | Err(_) => false,
        }
    }
}

/// Encodes a web console page as a server-sent event, which also tells the browser to reconnect one
/// second after the stream has ended. The format treats a lone carriage return as a line break, so
/// the text is split there too.
fn event(text: &str) -> String {
    let mut lines = "retry: 1000\n".to_owned();
    for line in text.replace("\r\n", "\n").split_terminator(['\n', '\r']) {
        lines += "data: ";
        lines += line;
        lines.push('\n');
    }
    lines.push('\n');
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn event_has_every_line_as_data_and_an_empty_line_at_its_end() {
        assert_eq!(
            event("<p>\n\ndata\rid: 1</p>\r\n"),
            "retry: 1000\ndata: <p>\ndata: \ndata: data\ndata: id: 1</p>\n\n"
        );
    }

    #[test]
    fn live_pages_are_limited_for_each_account() {
        let followers = LivePages::default();
        let [ana, ben] = [1, 2].map(|byte| ObjectId::from_bytes([byte; 16]));
        let all = |account_id| -> Vec<_> {
            (0..TOTAL_MAX)
                .map_while(|_| followers.begin(account_id))
                .collect()
        };
        let mut pages = all(ana);
        assert_eq!(pages.len(), PER_ACCOUNT_MAX);
        assert_eq!(all(ben).len(), PER_ACCOUNT_MAX);
        pages.pop();
        assert_eq!(all(ana).len(), 1, "one has ended");
        drop(pages);
        assert!(followers.0.lock().is_empty());
    }
}
