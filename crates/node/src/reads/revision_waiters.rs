//! Queue of readers that wait until this server has applied a revision.
//!
//! Each reader is woken only when its revision is applied. If every change woke all readers,
//! thousands of readers that wait for a revision which never comes would use up the leader's
//! processor time.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use quorid_directory::Revision;
use tokio::sync::oneshot;

/// Maximum number of readers that wait for a revision.
const READERS_MAX: usize = 16_384;
/// Maximum distance between the last applied revision and a revision that a reader waits for. No
/// server is ever that far behind, so a higher revision does not exist.
const AHEAD_MAX: u64 = 1_000_000_000;

/// Queue of the readers that wait for a revision on this server.
#[derive(Default)]
pub(crate) struct RevisionWaiters(Mutex<RevisionWaiterQueue>);

#[derive(Default)]
struct RevisionWaiterQueue {
    /// Waiting readers by the revision that they wait for. The second number in the key is unique
    /// for each reader.
    readers: BTreeMap<(Revision, u64), oneshot::Sender<()>>,
    /// The number that was last used as the second part of a key in `readers`.
    last_ticket: u64,
    has_waker_task: bool,
}

/// A reader that waits for a revision. Dropping this value removes the reader from the queue.
pub(crate) struct RevisionWaiter<'w> {
    queue: &'w RevisionWaiters,
    key: (Revision, u64),
    woken: oneshot::Receiver<()>,
}

impl RevisionWaiters {
    /// Adds a reader to the queue for a revision. Returns `None` if too many readers wait, or if
    /// the revision is too far ahead to exist.
    pub(crate) fn join(&self, revision: Revision, applied: Revision) -> Option<RevisionWaiter<'_>> {
        let mut queue = self.0.lock();
        if queue.readers.len() == READERS_MAX || revision.0.saturating_sub(applied.0) > AHEAD_MAX {
            return None;
        }
        queue.last_ticket += 1;
        let key = (revision, queue.last_ticket);
        let (wake, woken) = oneshot::channel();
        queue.readers.insert(key, wake);
        Some(RevisionWaiter {
            queue: self,
            key,
            woken,
        })
    }

    /// Claims the job of waking the readers. Returns false if a task already has it. After true,
    /// the caller must start a task that calls [`wake`](Self::wake) after each change, until `wake`
    /// returns false.
    pub(crate) fn start_following(&self) -> bool {
        !std::mem::replace(&mut self.0.lock().has_waker_task, true)
    }

    /// Wakes all readers whose revision this server has applied. Returns true if other readers
    /// still wait. After false, the calling task must end: the next reader starts a new one.
    pub(crate) fn wake(&self, applied: Revision) -> bool {
        let mut queue = self.0.lock();
        while let Some(reader) = queue.readers.first_entry()
            && reader.key().0 <= applied
        {
            // Sending fails only if the reader does not wait any more.
            let _ = reader.remove().send(());
        }
        queue.has_waker_task = !queue.readers.is_empty();
        queue.has_waker_task
    }

    /// Wakes all waiting readers with an error, because this server will apply no further entries.
    pub(crate) fn end(&self) {
        let mut queue = self.0.lock();
        // Dropping a reader's sender wakes it.
        queue.readers.clear();
        queue.has_waker_task = false;
    }
}

impl RevisionWaiter<'_> {
    /// Waits until this server has applied the reader's revision. Returns false if the server shuts
    /// down first.
    pub(crate) async fn woken(&mut self) -> bool {
        (&mut self.woken).await.is_ok()
    }
}

impl Drop for RevisionWaiter<'_> {
    fn drop(&mut self) {
        self.queue.0.lock().readers.remove(&self.key);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    const NOW: Revision = Revision(7);

    #[test]
    fn each_reader_is_woken_by_its_revision() {
        let queue = RevisionWaiters::default();
        let mut readers: Vec<_> = [9, 8, 9]
            .map(|revision| queue.join(Revision(revision), NOW).expect("a place"))
            .into();
        assert!(queue.start_following());
        assert!(!queue.start_following());
        let woken = |reader: &mut RevisionWaiter<'_>| reader.woken().now_or_never();
        assert!(queue.wake(Revision(8)));
        assert_eq!(
            readers.iter_mut().map(woken).collect::<Vec<_>>(),
            [None, Some(true), None]
        );
        drop(readers.remove(0));
        assert!(!queue.wake(Revision(9)));
        assert_eq!(woken(&mut readers[1]), Some(true));
        assert!(queue.start_following());

        let mut last = queue.join(Revision(10), NOW).expect("a place");
        queue.end();
        assert_eq!(woken(&mut last), Some(false));
    }

    #[test]
    fn impossible_revisions_and_too_many_readers_are_refused() {
        let queue = RevisionWaiters::default();
        assert!(queue.join(Revision(1 << 63), NOW).is_none());
        let next = || queue.join(Revision(8), NOW);
        let crowd: Vec<_> = std::iter::repeat_with(next)
            .map_while(|waiter| waiter)
            .collect();
        assert_eq!(crowd.len(), READERS_MAX);
        drop(crowd);
        assert!(next().is_some());
    }
}
