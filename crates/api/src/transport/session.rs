//! The session of a client: the revisions that it has seen. With them, it can read its own writes
//! on any server.

use std::{
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use tokio::time::Instant;
use tonic::metadata::MetadataMap;

/// Metadata key in every response and error. The value is the revision of the directory from which
/// the response was made.
const REVISION_KEY: &str = "quorid-revision";

/// How long the revision of a response can be used for new request ids. An id is valid for 262,144
/// revisions, and no cluster makes more than a small fraction of that in this time.
const FRESH_FOR: Duration = Duration::from_secs(2);

/// Highest revision in any response to a client and its clones, and the revision in the latest
/// response.
#[derive(Debug, Default)]
pub(crate) struct RevisionsSeenByClient {
    revision: AtomicU64,
    last: AtomicU64,
    /// Time of the latest response with a revision.
    noted: Mutex<Option<Instant>>,
}

impl RevisionsSeenByClient {
    pub(crate) fn revision(&self) -> u64 {
        self.revision.load(Ordering::Acquire)
    }

    pub(crate) fn last(&self) -> u64 {
        self.last.load(Ordering::Acquire)
    }

    /// Whether a response has arrived recently enough to use the revision in a new request id.
    pub(crate) fn is_fresh(&self) -> bool {
        let noted = self.noted.lock().unwrap_or_else(PoisonError::into_inner);
        noted.is_some_and(|time| time.elapsed() < FRESH_FOR)
    }

    pub(crate) fn raise(&self, revision: u64) {
        self.revision.fetch_max(revision, Ordering::AcqRel);
    }

    /// Records the revision in a response, if the response has one.
    pub(crate) fn note(&self, revision: Option<u64>) {
        if let Some(revision) = revision {
            self.raise(revision);
            self.last.store(revision, Ordering::Release);
            *self.noted.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
        }
    }
}

/// Revision of the directory in the metadata of a response or an error; `None` if the metadata has
/// none.
pub(crate) fn revision_in(metadata: &MetadataMap) -> Option<u64> {
    let text = metadata.get(REVISION_KEY)?.to_str().ok()?;
    text.parse().ok()
}
