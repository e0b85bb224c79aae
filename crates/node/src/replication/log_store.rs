//! The log storage of `openraft`, on top of a [`DurableRaftLog`].
//!
//! **Invariant:** the engine grants a vote, and follows a leader, only through the log's
//! `save_vote`. That records the vote in memory, for the read barriers of others, before it writes
//! it to disk.
//!
//! A committed entry is read for the state machine in two steps, to bound memory: `entries_stream`
//! replaces a large command with empty bytes, and `load_command` reads it again just before it is
//! applied.

use std::{
    fmt::Debug,
    io,
    ops::{Bound, Range, RangeBounds},
    sync::Arc,
};

use bytes::Bytes;
use futures_util::{Stream, TryStreamExt as _, stream};
use openraft::{
    EntryPayload, OptionalSend, RaftLogReader,
    storage::{IOFlushed, LogState, RaftLogStorage},
};
use quorid_runtime::seams::Executor;
use quorid_storage::{DurableRaftLog, Fault, LogRead, RaftLogFlushCallback};
use tokio::{
    sync::{Semaphore, oneshot, watch},
    time::Instant,
};

use super::{checkpoints::SyncedIndex, lag::LagTracker};
use crate::{
    peer::wire,
    reads::last_vote::LastVote,
    types::{RaftEntry, RaftLogId, RaftVote, TypeConfig},
};

/// Maximum size of the entries that wait in memory for the disk, in bytes. Above it, the Raft
/// engine waits too.
const UNSYNCED_BYTES_MAX: usize = 8 << 20;
/// Size of the entries that are read at once for a message to a follower or for the state, in
/// bytes. A larger entry is read alone.
const READ_BYTES_MAX: u64 = 1 << 20;

/// Size in bytes from which a committed command stays on disk until it is applied.
const UNLOADED_BYTES_MIN: usize = 4 << 10;

/// The Raft log. The Raft engine writes to the log, and the engine's replication tasks read from
/// it.
#[derive(Clone)]
pub(crate) struct RaftLogStore {
    log: Arc<dyn DurableRaftLog>,
    last_vote: Arc<LastVote>,
    lag: Arc<LagTracker>,
    synced_index: SyncedIndex,
    /// One permit for each byte of entries that may wait for the disk.
    unsynced_bytes: Arc<Semaphore>,
    threads: Arc<dyn Executor>,
    /// Stops the server after an error that the engine does not wait for.
    fault: watch::Sender<Option<Fault>>,
}

impl RaftLogStore {
    /// Creates the Raft log storage. `last_vote` tracks this server's latest vote: first the one on
    /// disk, then each new vote before it is saved.
    pub(crate) fn new(
        log: Arc<dyn DurableRaftLog>,
        last_vote: Arc<LastVote>,
        lag: Arc<LagTracker>,
        threads: Arc<dyn Executor>,
        fault: watch::Sender<Option<Fault>>,
    ) -> Self {
        if let Some(vote) = log.state().vote {
            last_vote.note(wire::vote(vote));
        }
        let synced_index = SyncedIndex::default();
        // Log entries that exist when the server starts count as synced to disk.
        synced_index.note(log.state().last.map(|last| last.index));
        Self {
            log,
            last_vote,
            lag,
            synced_index,
            unsynced_bytes: Arc::new(Semaphore::new(UNSYNCED_BYTES_MAX)),
            threads,
            fault,
        }
    }

    /// The index up to which the Raft log is synced to disk.
    pub(crate) fn synced_index(&self) -> &SyncedIndex {
        &self.synced_index
    }

    /// Records that the state has all entries up to this one.
    pub(crate) fn record_applied(&self, index: u64) {
        self.lag.record_applied(index);
    }

    /// Reads the command of an entry that `entries_stream` has returned without it. Returns any
    /// other entry unchanged.
    pub(crate) async fn load_command(&self, entry: RaftEntry) -> io::Result<RaftEntry> {
        // Only an empty command has been unloaded; see `unload_large_command`.
        if !matches!(&entry.payload, EntryPayload::Normal(command) if command.0.is_empty()) {
            return Ok(entry);
        }
        let index = entry.log_id.index;
        let loaded = self.read(index..index + 1).await?.pop();
        loaded.ok_or_else(|| io::Error::other(format!("entry {index} is missing from the log")))
    }

    async fn read(&self, indexes: Range<u64>) -> io::Result<Vec<RaftEntry>> {
        let entries = match self.log.begin_read(indexes.start, indexes.end)? {
            LogRead::Cached(entries) => entries,
            LogRead::OnDisk(read) => self.threads.run_in_pool(read).await??,
        };
        let entries = entries
            .into_iter()
            .map(|(at, payload)| wire::entry(at, payload));
        entries
            .map(|entry| entry.map_err(io::Error::other))
            .collect()
    }

    /// Reads the first entries with these indexes, up to [`READ_BYTES_MAX`].
    async fn read_limited(&self, indexes: Range<u64>) -> io::Result<Vec<RaftEntry>> {
        let Range { start, end } = indexes;
        self.read(start..self.log.end_index_within(start, end, READ_BYTES_MAX))
            .await
    }
}

/// Replaces a large command with empty bytes, which tell [`RaftLogStore::load_command`] to read it
/// from the log again.
fn unload_large_command(mut entry: RaftEntry) -> RaftEntry {
    if let EntryPayload::Normal(command) = &mut entry.payload {
        command.0 = if command.0.len() >= UNLOADED_BYTES_MIN {
            Bytes::new()
        } else {
            // A slice would keep the buffer alive that it shares with large commands.
            Bytes::copy_from_slice(&command.0)
        };
    }
    entry
}

fn indexes_of(range: &impl RangeBounds<u64>) -> Range<u64> {
    let from = match range.start_bound() {
        Bound::Included(&index) => index,
        Bound::Excluded(&index) => index.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let to = match range.end_bound() {
        Bound::Included(&index) => index.saturating_add(1),
        Bound::Excluded(&index) => index,
        Bound::Unbounded => u64::MAX,
    };
    from..to
}

/// Writes to the Raft log and waits until the data is on disk.
pub(crate) async fn write_durably(
    write: impl FnOnce(RaftLogFlushCallback) -> io::Result<()>,
) -> io::Result<()> {
    let (sender, receiver) = oneshot::channel();
    // The Raft engine does not wait for the result any more if it is shutting down, so an error
    // is ignored.
    write(Box::new(move |result| drop(sender.send(result))))?;
    receiver
        .await
        .map_err(|_| io::Error::other("the log was closed"))?
}

impl RaftLogReader<TypeConfig> for RaftLogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<RaftEntry>, io::Error> {
        self.read(indexes_of(&range)).await
    }

    /// Reads the entries for one message to a follower, which refuses messages above a size.
    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<RaftEntry>, io::Error> {
        self.read_limited(start..end).await
    }

    /// Reads committed entries for the state machine. The engine collects them all in memory, and a
    /// backlog of large commands may not fit, so those are left for [`Self::load_command`].
    ///
    /// The engine purges none of them meanwhile: a checkpoint covers only applied entries, and a
    /// received snapshot is installed after these.
    async fn entries_stream<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = Result<RaftEntry, io::Error>> + OptionalSend {
        let Range { start, end } = indexes_of(&range);
        let store = &*self;
        let pieces = stream::try_unfold(start, move |next| async move {
            if next >= end {
                return Ok::<_, io::Error>(None);
            }
            let piece = store.read_limited(next..end).await?;
            let Some(last) = piece.last() else {
                return Ok(None);
            };
            let next = last.log_id.index + 1;
            let entries = piece.into_iter().map(unload_large_command).map(Ok);
            Ok(Some((stream::iter(entries), next)))
        });
        pieces.try_flatten()
    }

    async fn read_vote(&mut self) -> Result<Option<RaftVote>, io::Error> {
        Ok(self.log.state().vote.map(wire::vote))
    }
}

impl RaftLogStorage<TypeConfig> for RaftLogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let state = self.log.state();
        Ok(LogState {
            last_purged_log_id: state.purged.map(wire::log_id),
            last_log_id: state.last.map(wire::log_id),
        })
    }

    async fn get_log_reader(&mut self) -> Self::LogReader {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &RaftVote) -> Result<(), io::Error> {
        self.last_vote.note(*vote);
        let stored = wire::log_vote(vote);
        let began = Instant::now();
        write_durably(|done| self.log.save_vote(stored, done)).await?;
        self.last_vote.record_persisted(vote, began.elapsed());
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<RaftLogId>) -> Result<(), io::Error> {
        // This server's latest vote names the leader that it follows.
        if let Some(vote) = self.last_vote.get() {
            self.lag.record_commit(&vote, committed);
        }
        match committed {
            Some(committed) => self.log.save_committed(wire::log_pos(&committed)),
            None => Ok(()),
        }
    }

    async fn read_committed(&mut self) -> Result<Option<RaftLogId>, io::Error> {
        Ok(self.log.state().committed.map(wire::log_id))
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: IOFlushed<TypeConfig>,
    ) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = RaftEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<_> = entries.into_iter().map(wire::payload).collect();
        let first = entries.first().map_or(0, |(at, _)| at.index);
        let last = entries.last().map_or(0, |(at, _)| at.index);
        let bytes: usize = entries.iter().map(|(_, entry)| entry.bytes().len()).sum();
        // Wait while too many bytes are unsynced. A batch above the limit takes all permits,
        // because it could never get more.
        let permits = Arc::clone(&self.unsynced_bytes)
            .acquire_many_owned(bytes.min(UNSYNCED_BYTES_MAX) as u32)
            .await
            .map_err(io::Error::other)?;
        trace_entries("appended", first, last);
        let synced_index = self.synced_index.clone();
        self.log.append(
            entries,
            Box::new(move |result| {
                drop(permits);
                trace_entries("synced", first, last);
                match &result {
                    Ok(()) => synced_index.note(Some(last)),
                    Err(_) => synced_index.fail(),
                }
                callback.io_completed(result);
            }),
        )
    }

    async fn truncate_after(&mut self, last_log_id: Option<RaftLogId>) -> Result<(), io::Error> {
        let last_kept = last_log_id.map(|last| last.index);
        let first_removed = last_kept.map_or(0, |index| index + 1);
        write_durably(|done| self.log.truncate(first_removed, done)).await?;
        self.synced_index.note_truncation(last_kept);
        Ok(())
    }

    /// Does not wait for the disk, because the engine sends no heartbeats meanwhile. A purge that a
    /// crash undoes leaves only entries that a checkpoint has too.
    async fn purge(&mut self, log_id: RaftLogId) -> Result<(), io::Error> {
        let upto = wire::log_pos(&log_id);
        let fault = self.fault.clone();
        let done = move |result: io::Result<()>| {
            if let Err(error) = result {
                fault.send_replace(Some(Fault::new("purging the log", error)));
            }
        };
        self.log.purge(upto, Box::new(done))
    }
}

/// Traces when Raft log entries are appended, synced and applied. Enabled by the log target
/// `quorid::entries`.
pub(crate) fn trace_entries(event: &'static str, first: u64, last: u64) {
    tracing::trace!(
        target: "quorid::entries",
        event,
        first,
        last,
        "entries {first} to {last}: {event}"
    );
}
