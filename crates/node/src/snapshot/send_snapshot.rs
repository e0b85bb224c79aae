//! Sends a snapshot as a stream of messages, and detects when the receiver stops reading the
//! stream.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use futures_util::{Stream, StreamExt as _, future, stream};
use quorid_runtime::seams::Executor;
use quorid_state::DirectoryStore;
use quorid_storage::{Fault, ROW_FORMATS, SnapshotChunk, SnapshotReader, SnapshotTotals};

use crate::{
    peer::wire::{
        self,
        proto::{self, snapshot_part::Part},
    },
    types::{RaftSnapshotMetadata, RaftVote},
};

/// Time without progress after which a sender releases its view of the state. Flow control admits
/// megabytes at once, so progress comes in large steps on a slow link.
pub(crate) const SNAPSHOT_STEP_TIMEOUT: Duration = Duration::from_secs(5 * 60);

/// Timeout of pings during the first attempt of a transfer.
pub(crate) const SNAPSHOT_PING_TIMEOUT: Duration = Duration::from_secs(10);

/// Value of a transfer's progress counter after the last message.
const ALL_SENT: u64 = u64::MAX;

/// The first message of a snapshot transfer. It has the snapshot's log position, membership and
/// format.
pub(crate) fn snapshot_head(
    vote: &RaftVote,
    meta: &RaftSnapshotMetadata,
    reader: &SnapshotReader,
) -> Result<proto::SnapshotHead, Fault> {
    Ok(proto::SnapshotHead {
        vote: Some(wire::vote_message(vote)),
        meta: Some(wire::snapshot_meta_message(meta)),
        format_version: ROW_FORMATS.newest,
        level: DirectoryStore::level_of(reader)?.0,
    })
}

/// Converts a snapshot into a stream of messages for another server. If the state cannot be read,
/// the stream ends without the last message, and the receiver discards the snapshot.
pub(crate) fn snapshot_parts(
    head: proto::SnapshotHead,
    reader: SnapshotReader,
    threads: Arc<dyn Executor>,
    progress: Arc<AtomicU64>,
) -> impl Stream<Item = proto::SnapshotPart> + Send + 'static {
    let part = |part| proto::SnapshotPart { part: Some(part) };
    let head = part(Part::Head(head));
    let rest = stream::unfold(Some(reader), move |reader| {
        let threads = Arc::clone(&threads);
        let progress = Arc::clone(&progress);
        async move {
            let reader = reader?;
            progress.fetch_add(1, Ordering::Relaxed);
            match read_next_chunk(reader, &*threads).await {
                Ok((Some(chunk), reader)) => Some((part(Part::Chunk(chunk.into())), Some(reader))),
                Ok((None, reader)) => {
                    progress.store(ALL_SENT, Ordering::Relaxed);
                    let SnapshotTotals { rows, crc32 } = reader.totals();
                    let tail = proto::SnapshotTail { rows, crc32 };
                    Some((part(Part::Tail(tail)), None))
                }
                Err(fault) => {
                    tracing::error!(%fault, "sending a snapshot failed");
                    None
                }
            }
        }
    });
    stream::once(future::ready(head)).chain(rest)
}

/// Reads the next chunk of a snapshot from disk in the thread pool.
pub(crate) async fn read_next_chunk(
    mut reader: SnapshotReader,
    threads: &dyn Executor,
) -> Result<(Option<SnapshotChunk>, SnapshotReader), Fault> {
    let read = move || {
        let next = reader.next_chunk();
        (next, reader)
    };
    let (next, reader) = threads.run_in_pool(read).await?;
    Ok((next?, reader))
}

/// Completes when the progress counter of a snapshot transfer did not change within the time-out
/// for one chunk.
///
/// Never completes after the last message. The receiver then checks the whole state, which takes
/// longer the larger it is, and a time-out would restart the transfer for ever. Pings detect a
/// receiver that is gone.
pub(crate) async fn stalled(progress: Arc<AtomicU64>) {
    let mut before = progress.load(Ordering::Relaxed);
    loop {
        tokio::time::sleep(SNAPSHOT_STEP_TIMEOUT).await;
        let now = progress.load(Ordering::Relaxed);
        if now == before && now != ALL_SENT {
            return;
        }
        before = now;
    }
}

#[cfg(test)]
mod tests {
    use quorid_runtime::seams::CallerThreadExecutor;
    use quorid_storage::{DataDirectory, StateStoreOptions};
    use tokio::time::timeout;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_transfer_stalls_only_before_its_last_message() {
        let folder = tempfile::TempDir::new().expect("a temporary folder");
        let disk = DataDirectory::open(&folder.path().join("data")).expect("a data directory");
        let store = DirectoryStore::open(Arc::new(disk), StateStoreOptions::default());
        let store = store.expect("a state");
        for (messages_read, stalls) in [(1, true), (usize::MAX, false)] {
            let progress = Arc::new(AtomicU64::new(0));
            let parts = snapshot_parts(
                proto::SnapshotHead::default(),
                store.snapshot().expect("a snapshot"),
                Arc::new(CallerThreadExecutor),
                Arc::clone(&progress),
            );
            assert!(parts.take(messages_read).count().await > 0);
            let stalled = timeout(SNAPSHOT_STEP_TIMEOUT * 100, stalled(progress)).await;
            assert_eq!(stalled.is_ok(), stalls);
        }
    }
}
