//! The files with events that are not in the log yet.
//!
//! They are not part of the data directory's format: a server starts without them, and keeps
//! running if it cannot write them.

use std::{
    fs,
    io::{self, Write as _},
    path::{Path, PathBuf},
    sync::Arc,
};

use prost::Message as _;
use quorid_directory::{RequestId, events::Event};
use quorid_runtime::{atomic_file::AtomicFileWriter, seams::Executor};
use quorid_service::{Backlog, Batch};
use quorid_state::{decode_events, encode_events};
use tracing::warn;

use super::recent_logins;

/// File with a [`PendingEvents`].
const PENDING_EVENTS: &str = "pending-events";
/// File in which version 0.5 keeps its logins. It stays unchanged until they are in the log, so
/// that a server still has them after a rollback.
const RECENT_LOGINS: &str = "recent-logins";

/// A stored [`Backlog`]. Its events are in the format of `encode_events`.
#[derive(prost::Message)]
struct PendingEvents {
    #[prost(message, repeated, tag = "1")]
    batches: Vec<PendingBatch>,
    #[prost(bytes = "vec", tag = "2")]
    waiting: Vec<u8>,
}

#[derive(prost::Message)]
struct PendingBatch {
    #[prost(bytes = "vec", tag = "1")]
    request_id: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    events: Vec<u8>,
}

/// The files, and what they are known to contain.
pub(super) struct Files {
    data_dir: Option<PathBuf>,
    threads: Arc<dyn Executor>,
    /// The content of `pending-events`, which exists unless this is empty.
    saved: Arc<Backlog>,
    has_recent_logins: bool,
}

impl Files {
    pub(super) fn new(data_dir: Option<&Path>, threads: Arc<dyn Executor>) -> Self {
        Self {
            data_dir: data_dir.map(Path::to_owned),
            threads,
            saved: Arc::default(),
            has_recent_logins: false,
        }
    }

    /// Returns the logins that version 0.5 has left, the oldest first.
    pub(super) async fn read_recent_logins(&mut self) -> Vec<Event> {
        let events = self.access(RECENT_LOGINS, "read", |path| {
            let decoded = read(path)?.map(|bytes| recent_logins::decode(&bytes));
            Ok(decoded.transpose()?)
        });
        let events = events.await.flatten();
        self.has_recent_logins = events.is_some();
        events.unwrap_or_default()
    }

    pub(super) async fn read_backlog(&mut self) -> Backlog {
        let backlog = self.access(PENDING_EVENTS, "read", |path| {
            read(path)?.map(|bytes| decode(&bytes)).transpose()
        });
        let backlog = backlog.await.flatten().unwrap_or_default();
        self.saved = Arc::new(backlog.clone());
        backlog
    }

    /// Whether `pending-events` has events without a request id.
    pub(super) fn has_waiting_events(&self) -> bool {
        !self.saved.waiting.is_empty()
    }

    /// Replaces `pending-events` if its content differs. An empty backlog removes the file.
    pub(super) async fn save_backlog(&mut self, backlog: Backlog) {
        if backlog == *self.saved {
            return;
        }
        let backlog = Arc::new(backlog);
        let content = Arc::clone(&backlog);
        let written = self.access(PENDING_EVENTS, "write", move |path| write(path, &content));
        if written.await.is_some() {
            self.saved = backlog;
        }
    }

    /// Removes both files, because their events are in the log. If a removal is lost in a crash,
    /// the request ids keep the events from being recorded again.
    pub(super) async fn remove_all(&mut self) {
        self.save_backlog(Backlog::default()).await;
        if std::mem::take(&mut self.has_recent_logins) {
            self.access(RECENT_LOGINS, "remove", remove).await;
        }
    }

    /// Works on a file in the thread pool. Logs an error, and returns `None` then.
    async fn access<T: Send + 'static>(
        &self,
        name: &str,
        verb: &str,
        work: impl FnOnce(&Path) -> anyhow::Result<T> + Send + 'static,
    ) -> Option<T> {
        let path = self.data_dir.as_ref()?.join(name);
        let shown = path.display().to_string();
        let result = self.threads.run_in_pool(move || work(&path)).await.ok()?;
        result
            .inspect_err(|error| warn!(event = "pending_events", "cannot {verb} {shown}: {error}"))
            .ok()
    }
}

fn read(path: &Path) -> io::Result<Option<Vec<u8>>> {
    match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

fn write(path: &Path, backlog: &Backlog) -> anyhow::Result<()> {
    if *backlog == Backlog::default() {
        return remove(path);
    }
    let mut file = AtomicFileWriter::create(path, true)?;
    file.write_all(&encode(backlog))?;
    Ok(file.put_in_place()?)
}

fn remove(path: &Path) -> anyhow::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => Ok(result?),
    }
}

fn encode(backlog: &Backlog) -> Vec<u8> {
    let batches = backlog.batches.iter().map(|batch| PendingBatch {
        request_id: batch.request.as_bytes().to_vec(),
        events: encode_events(&batch.events),
    });
    let stored = PendingEvents {
        batches: batches.collect(),
        waiting: encode_events(&backlog.waiting),
    };
    stored.encode_to_vec()
}

fn decode(bytes: &[u8]) -> anyhow::Result<Backlog> {
    let stored = PendingEvents::decode(bytes)?;
    let mut batches = Vec::new();
    for batch in stored.batches {
        batches.push(Batch {
            request: RequestId::from_bytes(batch.request_id.as_slice().try_into()?)?,
            events: decode_events(&batch.events)?.into(),
        });
    }
    let waiting = decode_events(&stored.waiting)?;
    Ok(Backlog { batches, waiting })
}

#[cfg(test)]
mod tests {
    use quorid_directory::{Revision, Time, events::EventKind};

    use super::*;

    #[test]
    fn a_saved_batch_keeps_its_request_id() {
        let event = |time| Event::new(EventKind::Login, Time(time));
        let batch = Batch {
            request: RequestId::new(Revision(7), 11),
            events: [event(2), event(1)].into(),
        };
        for waiting in [vec![], vec![event(3)]] {
            let batches = vec![batch.clone()];
            let backlog = Backlog { batches, waiting };
            assert_eq!(decode(&encode(&backlog)).expect("valid"), backlog);
        }
    }
}
