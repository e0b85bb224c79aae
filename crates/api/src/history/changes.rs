//! Calls that read and stream changes of the directory.

use std::{fmt, sync::Arc};

use futures_util::{Stream, stream};
use tokio::time::{self, Instant};
use tonic::Streaming;

use crate::{
    AccountName, Client, Error, GroupName, Read,
    proto::{
        Change, ListChangesRequest, ListChangesResponse, ListHistoryRequest, ListHistoryResponse,
        WatchChangesRequest, WatchChangesResponse, changes_client::ChangesClient,
    },
    transport::{
        attempt_limits::AttemptLimits, backoff::RetryBackoff, failure::CallTryFailure,
        retries::FailedCallTries, server::ServerConnectionPool,
    },
};

/// Names an account or a group in a call that reads its history, restores it or purges it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HistoryOf {
    /// An account. A deleted account is found by its id, and by its username as long as it can be
    /// restored.
    Account(AccountName),
    /// A group. A deleted group is found by its id, and by its name as long as it can be restored.
    Group(GroupName),
}

impl fmt::Display for HistoryOf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Account(account) => account.fmt(f),
            Self::Group(group) => group.fmt(f),
        }
    }
}

/// Position in the history at which a stream of changes begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Since {
    /// The stream begins after this revision. If changes after it are no longer stored, the stream
    /// yields only a [`Rejected`](crate::Rejected) with reason `CHANGES_GONE`.
    Revision(u64),
    /// The stream begins with the oldest change that is still stored.
    Oldest,
    /// The stream begins at the current revision and yields only new changes.
    Now,
}

impl Since {
    fn request(self) -> WatchChangesRequest {
        let (since_revision, from_the_oldest) = match self {
            Self::Revision(revision) => (revision, revision == 0),
            Self::Oldest => (0, true),
            Self::Now => (0, false),
        };
        WatchChangesRequest {
            since_revision,
            from_the_oldest,
        }
    }
}

/// Consecutive changes of the directory, and the revision up to which the client has all changes.
#[derive(Clone, Debug, PartialEq)]
pub struct ChangesBatch {
    /// Changes of the directory in the order of their revisions; may be empty.
    pub changes: Vec<Change>,
    /// All changes up to this revision have been delivered. The caller can store it and continue
    /// the stream from here later.
    pub revision: u64,
}

impl Client {
    /// Returns one page of changes in the order of their revisions. `since`: only changes after
    /// this revision, 0 for all. `page_size`: maximum number of changes, 0 for the server's
    /// default.
    pub async fn list_changes(
        &self,
        since: u64,
        page_size: u32,
        read: Read,
    ) -> Result<ListChangesResponse, Error> {
        let request = ListChangesRequest {
            since_revision: since,
            page_size: page_size.try_into().unwrap_or(i32::MAX),
            read: Some(self.read_options(read)),
        };
        self.read(read, request).await
    }

    /// Returns one page of the changes of an account or group, newest first. `page_size`: maximum
    /// number of changes, 0 for the server's default. `page_token`: `next_page_token` of the
    /// previous page, empty for the first.
    pub async fn list_history(
        &self,
        of: &HistoryOf,
        page_size: u32,
        page_token: &str,
        read: Read,
    ) -> Result<ListHistoryResponse, Error> {
        let request = ListHistoryRequest {
            name: of.to_string(),
            page_size: page_size.try_into().unwrap_or(i32::MAX),
            page_token: page_token.to_owned(),
            read: Some(self.read_options(read)),
        };
        self.read(read, request).await
    }

    /// Streams every change of the directory, once and in order, then each new change as it is
    /// made. If the server fails, the stream continues at another server; while no server can be
    /// reached, it waits. The stream ends after an error: a server refused the request, or no
    /// server answered the first request within the deadline. Must be polled in a tokio runtime.
    pub fn watch_changes(
        &self,
        since: Since,
    ) -> impl Stream<Item = Result<ChangesBatch, Error>> + Send + use<> {
        let watch = ClientChangeStreamState {
            client: self.clone(),
            since,
            has_answered: false,
            source: None,
        };
        stream::unfold(Some(watch), |watch| async move {
            let mut watch = watch?;
            match watch.next().await {
                Ok(batch) => Some((Ok(batch), Some(watch))),
                Err(error) => Some((Err(error), None)),
            }
        })
    }
}

/// State of one stream of changes, which may continue at another server.
struct ClientChangeStreamState {
    client: Client,
    since: Since,
    /// Whether any server has sent a message on this stream yet.
    has_answered: bool,
    /// The server that currently sends the changes, and its response stream.
    source: Option<(Arc<ServerConnectionPool>, Streaming<WatchChangesResponse>)>,
}

impl ClientChangeStreamState {
    async fn next(&mut self) -> Result<ChangesBatch, Error> {
        let start = Instant::now();
        let mut tried = Vec::new();
        let mut trail = FailedCallTries::default();
        let mut backoff = RetryBackoff::default();
        let mut limits = AttemptLimits::new(self.client.inner.attempt_timeout);
        loop {
            // Once the stream has begun, the deadline applies to each attempt separately.
            let mut remaining = self.client.deadline;
            if !self.has_answered {
                remaining = remaining.saturating_sub(start.elapsed());
            }
            // Give every attempt at least `attempt_timeout`. A shorter one would probably time out,
            // and that timeout would replace the server's earlier, more informative error in
            // `trail`.
            let deadline = Instant::now() + remaining.max(self.client.inner.attempt_timeout);
            let failure = match self.receive(&mut tried, &limits, deadline).await {
                Some(Ok(batch)) => {
                    self.since = Since::Revision(batch.revision);
                    self.has_answered = true;
                    return Ok(batch);
                }
                Some(Err(CallTryFailure::Final(rejected))) => return Err(rejected.into()),
                Some(Err(failure @ CallTryFailure::Busy(_, retry_after))) => {
                    backoff.wait_at_least(retry_after);
                    failure
                }
                Some(Err(
                    failure @ (CallTryFailure::NotLeader(_) | CallTryFailure::Undecided(_)),
                )) => failure,
                None => {
                    // Every server was tried for the stream of changes, so pause before trying them
                    // again.
                    tried.clear();
                    time::sleep(backoff.next()).await;
                    continue;
                }
            };
            if let Some(server) = tried.last() {
                limits.record(&server.endpoint, &failure);
                trail.note("watch_changes", server, &failure);
            }
            if !self.has_answered && start.elapsed() >= self.client.deadline {
                return Err(trail.error(start, &self.client.inner.caller.finder));
            }
        }
    }

    /// Receives the next message of the stream of changes, from the current server or else from a
    /// server that is not in `tried`. `None` if all servers were tried.
    async fn receive(
        &mut self,
        tried: &mut Vec<Arc<ServerConnectionPool>>,
        limits: &AttemptLimits,
        deadline: Instant,
    ) -> Option<Result<ChangesBatch, CallTryFailure>> {
        if self.source.is_none() {
            let finder = &self.client.inner.caller.finder;
            let server = finder.for_any(tried)?;
            tried.push(server.clone());
            let until = limits.next(&server.endpoint, deadline).until;
            match self.open(&server, until).await {
                Ok(stream) => self.source = Some((server, stream)),
                Err(failure) => return Some(Err(failure)),
            }
        }
        let (server, stream) = self.source.as_mut()?;
        let ended = match stream.message().await {
            Ok(Some(message)) => {
                return Some(Ok(ChangesBatch {
                    changes: message.changes,
                    revision: message.revision,
                }));
            }
            // The server closed the stream. Treat that like a timeout, so that the stream continues
            // at another server.
            Ok(None) => CallTryFailure::timed_out(false),
            Err(status) => CallTryFailure::from(status),
        };
        if !server.is_among(tried) {
            tried.push(server.clone());
        }
        self.source = None;
        Some(Err(ended))
    }

    async fn open(
        &self,
        server: &Arc<ServerConnectionPool>,
        until: Instant,
    ) -> Result<Streaming<WatchChangesResponse>, CallTryFailure> {
        let request = self.since.request();
        let opening = async {
            let connection = server.connection().await?;
            let mut changes = ChangesClient::new(connection);
            let answer = changes.watch_changes(request).await?;
            Ok(answer.into_inner())
        };
        match time::timeout_at(until, opening).await {
            Ok(opened) => opened,
            Err(_) => Err(CallTryFailure::timed_out(false)),
        }
    }
}
