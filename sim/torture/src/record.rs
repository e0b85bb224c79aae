//! Record of the requests and answers of all test clients in one campaign, the test of one cluster
//! with faults.

use std::{
    fmt,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{SystemTime, UNIX_EPOCH},
};

use quorid_history::{RecordedClientOperation, TestClientEnvironment, TestClientResponse};

/// Record of the requests and answers in the test of one cluster with faults. Clones share the same
/// data.
#[derive(Clone, Default)]
pub(crate) struct TortureTestRecorder(Arc<TortureTestRecorderInner>);

#[derive(Default)]
struct TortureTestRecorderInner {
    /// Logical clock for requests and answers. Each operation of a client takes two timestamps.
    moments: AtomicU64,
    cell: AtomicU64,
    acknowledged: AtomicU64,
    over: AtomicBool,
    kept: Mutex<RecordedTortureTestEvents>,
}

#[derive(Default)]
struct RecordedTortureTestEvents {
    operations: Vec<RecordedClientOperation>,
    violations: Vec<String>,
}

impl TortureTestRecorder {
    /// Switches the test clients to new usernames. Each fault has its own names, so that the
    /// linearizability search stays small.
    pub(crate) fn next_cell(&self) {
        self.0.cell.fetch_add(1, Ordering::SeqCst);
    }

    /// Returns the number of changes that were acknowledged so far.
    pub(crate) fn acknowledged(&self) -> u64 {
        self.0.acknowledged.load(Ordering::SeqCst)
    }

    /// Tells the test clients to start no more requests.
    pub(crate) fn end(&self) {
        self.0.over.store(true, Ordering::SeqCst);
    }

    pub(crate) fn is_over(&self) -> bool {
        self.0.over.load(Ordering::SeqCst)
    }

    /// Returns all operations of the test clients, and all violations. Call this after the clients
    /// have finished. A request without a recorded answer is a violation.
    pub(crate) fn take(&self) -> (Vec<RecordedClientOperation>, Vec<String>) {
        let kept = std::mem::take(&mut *self.lock());
        let mut violations = kept.violations;
        let moments = self.0.moments.load(Ordering::SeqCst);
        if moments != 2 * kept.operations.len() as u64 {
            violations.push(format!(
                "the history is incomplete: {} operations, but {moments} timestamps",
                kept.operations.len()
            ));
        }
        (kept.operations, violations)
    }

    fn lock(&self) -> MutexGuard<'_, RecordedTortureTestEvents> {
        self.0.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Converts a time to ms of Unix time.
pub(crate) fn unix_ms(at: SystemTime) -> u64 {
    let since = at.duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

impl TestClientEnvironment for TortureTestRecorder {
    fn now_ms(&self) -> u64 {
        unix_ms(SystemTime::now())
    }

    fn next_timestamp(&self) -> u64 {
        self.0.moments.fetch_add(1, Ordering::SeqCst) + 1
    }

    /// Returns `u64::MAX`, which disables the checks against the commit index, because real servers
    /// do not show theirs.
    fn highest_committed(&self) -> u64 {
        u64::MAX
    }

    fn cell(&self) -> u64 {
        self.0.cell.load(Ordering::SeqCst)
    }

    fn record(&self, operation: RecordedClientOperation) {
        let look_up = operation.request.request().is_none();
        let done = matches!(
            operation.answer,
            TestClientResponse::Account { .. } | TestClientResponse::Deleted { .. }
        );
        if done && !look_up {
            self.0.acknowledged.fetch_add(1, Ordering::SeqCst);
        }
        self.lock().operations.push(operation);
    }

    /// Does nothing, because tests of real servers write no trace.
    fn note(&self, _what: fmt::Arguments<'_>) {}

    fn record_violation(&self, what: String) {
        self.lock().violations.push(what);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_question_that_has_no_end_is_a_violation() {
        let record = TortureTestRecorder::default();
        assert!(record.take().1.is_empty());
        record.next_timestamp();
        assert_eq!(record.take().1.len(), 1);
    }
}
