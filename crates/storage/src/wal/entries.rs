//! Index of the log's entries in memory, and a cache of the newest payloads.

use std::{collections::VecDeque, io, ops::Range};

use super::{index_after, record::LogRecord};
use crate::log::{LogPayload, RaftLogPosition, RaftLogSummary};

/// The entries of the log that are neither purged nor truncated.
pub(super) struct LogEntryIndex {
    /// Log index of the first item of `locations`.
    first: u64,
    locations: VecDeque<LogEntryLocation>,
    /// Payloads of the last entries. It contains all that are not on disk yet.
    cache: VecDeque<LogPayload>,
    /// Total size of the records of the cached entries.
    cached_bytes: u64,
    cached_bytes_max: u64,
}

struct LogEntryLocation {
    term: u64,
    /// Offsets of the entry's record in the log.
    bytes: Range<u64>,
}

impl LogEntryLocation {
    fn size(&self) -> u64 {
        self.bytes.end - self.bytes.start
    }
}

impl LogEntryIndex {
    pub(super) fn new(cache_bytes: usize) -> Self {
        Self {
            first: 0,
            locations: VecDeque::new(),
            cache: VecDeque::new(),
            cached_bytes: 0,
            cached_bytes_max: cache_bytes as u64,
        }
    }

    /// Applies a record with these offsets. `summary` already contains its effect.
    pub(super) fn update(
        &mut self,
        record: &LogRecord,
        bytes: Range<u64>,
        summary: &RaftLogSummary,
    ) -> io::Result<()> {
        let LogRecord::Entry(at, payload) = record else {
            self.remove_truncated_and_purged(summary);
            return Ok(());
        };
        if self.locations.is_empty() {
            self.first = at.index;
        } else if at.index != self.next_index() {
            let why = format!("the log is missing the entry before {at}");
            return Err(io::Error::new(io::ErrorKind::InvalidData, why));
        }
        let term = at.term;
        let location = LogEntryLocation { term, bytes };
        self.cached_bytes += location.size();
        self.cache.push_back(payload.clone());
        self.locations.push_back(location);
        Ok(())
    }

    /// Drops the entries that `summary` no longer covers: truncated ones from the back, then purged
    /// ones from the front.
    fn remove_truncated_and_purged(&mut self, summary: &RaftLogSummary) {
        while self.next_index() > index_after(summary.last)
            && let Some(truncated) = self.locations.pop_back()
        {
            if self.cache.pop_back().is_some() {
                self.cached_bytes -= truncated.size();
            }
        }
        while self.first < index_after(summary.purged) && !self.locations.is_empty() {
            // The cache has the newest entries, so it has the first one only if it has all.
            if self.cache.len() == self.locations.len() {
                self.evict_oldest();
            }
            self.locations.pop_front();
            self.first += 1;
        }
    }

    /// Evicts the oldest payloads while the cache is too large, if their records end at the offset
    /// `synced` or earlier.
    pub(super) fn shrink_cache(&mut self, synced: u64) {
        while self.cached_bytes > self.cached_bytes_max && self.oldest_cached().bytes.end <= synced
        {
            self.evict_oldest();
        }
    }

    /// Evicts all payloads. They must be on disk.
    pub(super) fn clear_cache(&mut self) {
        self.cache.clear();
        self.cached_bytes = 0;
    }

    fn evict_oldest(&mut self) {
        self.cached_bytes -= self.oldest_cached().size();
        self.cache.pop_front();
    }

    fn oldest_cached(&self) -> &LogEntryLocation {
        &self.locations[self.locations.len() - self.cache.len()]
    }

    /// Log index after the last entry.
    fn next_index(&self) -> u64 {
        self.first + self.locations.len() as u64
    }

    /// Log index from which all entries are cached.
    pub(super) fn first_cached(&self) -> u64 {
        self.next_index() - self.cache.len() as u64
    }

    /// The existing entries with these indexes, each with the offsets of its record.
    pub(super) fn locations(
        &self,
        indexes: Range<u64>,
    ) -> impl Iterator<Item = (RaftLogPosition, Range<u64>)> {
        (indexes.start.max(self.first)..indexes.end.min(self.next_index())).map(|index| {
            let LogEntryLocation { term, bytes } = &self.locations[(index - self.first) as usize];
            (RaftLogPosition { term: *term, index }, bytes.clone())
        })
    }

    /// The existing entries with these indexes. None may be before
    /// [`first_cached`](Self::first_cached).
    pub(super) fn cached(
        &self,
        indexes: Range<u64>,
    ) -> impl Iterator<Item = (RaftLogPosition, LogPayload)> {
        let first = self.first_cached();
        self.locations(indexes)
            .map(move |(at, _)| (at, self.cache[(at.index - first) as usize].clone()))
    }

    /// Position of the entry before this index.
    pub(super) fn position_before(&self, index: u64) -> io::Result<RaftLogPosition> {
        let found = self.locations(index.saturating_sub(1)..index).next();
        found.map(|(at, _)| at).ok_or_else(|| {
            let why = format!("the log has no entry before index {index}");
            io::Error::new(io::ErrorKind::InvalidInput, why)
        })
    }
}
