//! Types of the Raft log's entries, and the trait with which the consensus engine uses the log.

use std::{
    fmt, io,
    path::{Path, PathBuf},
};

use bytes::Bytes;

use crate::page_cache;

/// Position of an entry in the Raft log. Positions are ordered by term, then by index.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct RaftLogPosition {
    /// Term of the leader that created the log entry.
    pub term: u64,
    /// Index of the log entry. Indexes are consecutive and begin with 0.
    pub index: u64,
}

impl fmt::Display for RaftLogPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.index, self.term)
    }
}

/// The last vote of a server in a Raft election, and whether the candidate won.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoredRaftVote {
    /// Raft term of the election.
    pub term: u64,
    /// Server id of the candidate that got the vote.
    pub candidate: u64,
    /// Whether a majority voted for the candidate, which makes it the leader of the term.
    pub committed: bool,
}

/// Content of a log entry. The log does not interpret it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LogPayload {
    /// An empty log entry, with which a new leader begins its term.
    Blank,
    /// An encoded command, which changes the directory.
    Command(Bytes),
    /// An encoded cluster membership.
    Membership(Bytes),
}

impl LogPayload {
    /// The encoded content; empty for a blank entry.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        match self {
            Self::Blank => &[],
            Self::Command(bytes) | Self::Membership(bytes) => bytes,
        }
    }
}

/// Summary of the Raft log: the last, purged and committed positions, and the last vote.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RaftLogSummary {
    /// Position of the last log entry. If all entries were purged, position of the last purged one.
    pub last: Option<RaftLogPosition>,
    /// Position of the last log entry that was purged.
    pub purged: Option<RaftLogPosition>,
    /// Position of the last log entry that was recorded as committed.
    pub committed: Option<RaftLogPosition>,
    /// The last vote of this server in a Raft election.
    pub vote: Option<StoredRaftVote>,
}

/// A damaged file of an open log.
#[derive(Debug)]
pub struct LogDamage {
    /// Path of the file.
    pub file: PathBuf,
    /// Description of the damage.
    pub error: io::Error,
    /// The file is removed when the log is purged up to this position.
    pub last: Option<RaftLogPosition>,
}

/// Callback that runs once a log write is on disk, or has failed permanently.
pub type RaftLogFlushCallback = Box<dyn FnOnce(io::Result<()>) + Send>;

/// Entries of the log as they were at one moment, whatever is written or removed later.
pub enum LogRead {
    /// All of them were in memory.
    Cached(Entries),
    /// Some of them must be read from the disk. The function returns all of them, and blocks.
    OnDisk(Box<dyn FnOnce() -> io::Result<Entries> + Send>),
}

type Entries = Vec<(RaftLogPosition, LogPayload)>;

/// Options of the Raft log on disk.
#[derive(Debug, Clone)]
pub struct LogOptions {
    /// Size of the cache for the newest entries, which followers will soon request, in bytes.
    pub cache_bytes: usize,
    /// Size in bytes at which a log file is closed and a new one is started.
    pub file_bytes: u64,
    /// The last file is filled with zeros up to the next multiple of this size, in bytes. Must not
    /// be 0.
    pub preallocated_bytes: u64,
    /// Syncs a file and evicts it from the page cache. The simulation has a cache of its own.
    pub sync_and_evict: fn(&Path) -> io::Result<()>,
}

impl Default for LogOptions {
    fn default() -> Self {
        Self {
            cache_bytes: 1 << 20,
            file_bytes: 4 << 20,
            preallocated_bytes: 256 << 10,
            sync_and_evict: page_cache::sync_and_evict,
        }
    }
}

/// A Raft log on disk. Votes and entries are written in the order of the calls: when a
/// [`RaftLogFlushCallback`] reports success, all earlier writes are on disk too. No write waits for
/// the disk, so the caller must limit how much it appends before the callbacks have run.
///
/// An error of a write or a sync is final: the log accepts no more writes, and the server stops. A
/// repeated fsync could report success although data was lost.
pub trait DurableRaftLog: Send + Sync + 'static {
    /// Returns the last, purged and committed positions of the Raft log, and the last vote.
    fn state(&self) -> RaftLogSummary;
    /// Appends entries to the log. They can be read at once; `done` runs when they are on disk.
    fn append(
        &self,
        entries: Vec<(RaftLogPosition, LogPayload)>,
        done: RaftLogFlushCallback,
    ) -> io::Result<()>;
    /// Writes this server's vote in a Raft election. `done` runs when the vote is on disk.
    fn save_vote(&self, vote: StoredRaftVote, done: RaftLogFlushCallback) -> io::Result<()>;
    /// Records the last committed log position. This may reach the disk at any later time.
    fn save_committed(&self, committed: RaftLogPosition) -> io::Result<()>;
    /// Removes all log entries from `index` on.
    fn truncate(&self, index: u64, done: RaftLogFlushCallback) -> io::Result<()>;
    /// Removes all log entries up to and including `upto`.
    fn purge(&self, upto: RaftLogPosition, done: RaftLogFlushCallback) -> io::Result<()>;
    /// Reads the existing log entries from index `from` up to but excluding `to`, in order.
    fn read(&self, from: u64, to: u64) -> io::Result<Entries> {
        match self.begin_read(from, to)? {
            LogRead::Cached(entries) => Ok(entries),
            LogRead::OnDisk(read) => read(),
        }
    }
    /// Like [`read`](Self::read), but leaves it to the caller which thread waits for the disk.
    fn begin_read(&self, from: u64, to: u64) -> io::Result<LogRead>;
    /// Returns the index after the last entry from `from` on that still fits into about
    /// `bytes_max`, but at most `to`. The first entry always fits. Reads nothing from the disk.
    fn end_index_within(&self, from: u64, to: u64, bytes_max: u64) -> u64;
    /// Reads the next few MiB of the log from the disk to look for damage, and blocks meanwhile.
    /// Once it finds a damaged file, every call reports that file until it is purged.
    fn scrub(&self) -> io::Result<Option<LogDamage>>;
    /// Size of the records of the Raft log in bytes.
    fn disk_bytes(&self) -> u64;
}
