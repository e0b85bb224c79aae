//! The Raft log on disk: one sequence of records, which is split into files.
//!
//! A call encodes its records and updates the log's summary and index in memory. The thread of
//! [`writer`] does all writes to the disk.
//!
//! To *purge* is to remove the oldest entries, and to *truncate* is to remove the newest. A *sync
//! mark* states the offset up to which the log is on disk, so that a start can tell later damage
//! from a write that a power cut interrupted. Summary records carry one, and so does a separate
//! file.
//!
//! **Invariant:** votes and entries are in one ordered log, and a vote is on disk before it is
//! granted.

mod entries;
mod extent;
pub(crate) mod files;
pub(crate) mod reader;
pub(crate) mod record;
mod scrub;
mod sync_mark;
pub(crate) mod tail;
#[cfg(test)]
pub(crate) mod tests;
mod torn_tail;
mod writer;

use std::{collections::VecDeque, fs::File, io, ops::Range, path::Path, sync::Arc};

use parking_lot::Mutex;

use self::{
    entries::LogEntryIndex,
    extent::Extent,
    files::LogFile,
    record::LogRecord,
    sync_mark::SyncMark,
    writer::{LogFlush, LogWriter},
};
use super::{
    log::{
        DurableRaftLog, LogDamage, LogOptions, LogPayload, LogRead, RaftLogFlushCallback,
        RaftLogPosition, RaftLogSummary, StoredRaftVote,
    },
    planted::{PlantedStorageBug, is_planted},
};

/// The Raft log in a folder of files.
pub(super) struct FileBackedRaftLog(Mutex<OpenLog>);

/// The part of the log that is in memory. An offset counts all bytes since the log was created.
struct OpenLog {
    /// The state that all records so far add up to, such as the last, committed and purged
    /// positions. A *summary record* stores it in the log.
    summary: RaftLogSummary,
    entries: LogEntryIndex,
    /// All files but the last, the oldest first.
    full_files: VecDeque<FullFile>,
    last_file: Arc<LogFile>,
    /// Offset at which the next record begins.
    end: u64,
    /// The synced offset that the last summary record states, if any did since opening.
    marked_synced: Option<u64>,
    /// Offset from which the scrub, the periodic search for damage, continues.
    scrub_from: u64,
    /// Work for the writer thread that was not sent yet.
    next_flush: LogFlush,
    file_bytes_max: u64,
    writer: LogWriter,
    /// The locked folder. It is the last field, so that the lock lasts until the writer thread has
    /// ended.
    _lock: File,
}

/// A log file that gets no more records.
struct FullFile {
    file: Arc<LogFile>,
    /// Position of the log's last entry when the file ended.
    last: Option<RaftLogPosition>,
}

/// The index that follows a position; 0 without one.
fn index_after(at: Option<RaftLogPosition>) -> u64 {
    at.map_or(0, |at| at.index.saturating_add(1))
}

impl FileBackedRaftLog {
    /// Opens the log in an existing folder. Removes records at the end that a power cut has left
    /// half written; they were never acknowledged. Any other damage is an error, and changes
    /// nothing.
    pub(super) fn open(folder: &Path, options: &LogOptions) -> io::Result<Self> {
        let lock = File::open(folder)?;
        lock.try_lock()?;
        // An earlier process may have been killed between a write and its sync, or that sync may
        // have failed. So sync the newest files and read them from the disk, not the page cache.
        // This covers two files, because version 0.1.0 creates the next one before that sync.
        for (_, path) in files::list(folder)?.iter().rev().take(2) {
            if !is_planted(PlantedStorageBug::PageCacheTrusted) {
                (options.sync_and_evict)(path)?;
            }
        }
        // Replay all records to rebuild the summary and the index. Every file is collected in
        // `full_files`, and the last one is taken out again below.
        let mut summary = RaftLogSummary::default();
        let mut entries = LogEntryIndex::new(options.cache_bytes);
        let mut full_files = VecDeque::<FullFile>::new();
        let mut end = 0;
        reader::read_each(folder, |file_start, bytes, record| {
            if bytes.start == file_start {
                let file = Arc::new(LogFile::open(folder, file_start)?);
                full_files.push_back(FullFile { file, last: None });
            }
            record.apply_to(&mut summary)?;
            end = bytes.end;
            entries.update(record, bytes, &summary)?;
            // A cached payload would keep the whole content of its file in memory.
            entries.clear_cache();
            if let Some(current) = full_files.back_mut() {
                current.last = summary.last;
            }
            Ok(())
        })?;
        torn_tail::cut(folder, end)?;
        let last_file = match full_files.pop_back() {
            Some(newest) => newest.file,
            None => Arc::new(LogFile::planned(folder, 0)),
        };
        let mark = SyncMark {
            offset: end,
            summary,
        };
        let mut log = OpenLog {
            summary,
            entries,
            full_files,
            writer: LogWriter::start(Arc::clone(&last_file), mark, options.preallocated_bytes)?,
            last_file,
            end,
            marked_synced: None,
            scrub_from: 0,
            next_flush: LogFlush::default(),
            file_bytes_max: options.file_bytes,
            _lock: lock,
        };
        // A new log begins with a summary, like every later file.
        if end == 0 {
            log.encode(&log.summary_record())?;
        }
        Ok(Self(Mutex::new(log)))
    }

    /// Adds records to the log and requests a sync. `done` runs when they are on disk.
    fn write(
        &self,
        add: impl FnOnce(&mut OpenLog) -> io::Result<()>,
        done: RaftLogFlushCallback,
    ) -> io::Result<()> {
        let mut log = self.0.lock();
        log.writer.check()?;
        let synced = log.writer.synced();
        log.entries.shrink_cache(synced);
        // If more of the log is on disk by now, state that in a summary record.
        if synced > log.marked_synced.unwrap_or(0) {
            log.marked_synced = Some(synced);
            let record = log.summary_record();
            log.add(record)?;
        }
        add(&mut log)?;
        log.flush(done)
    }
}

impl OpenLog {
    fn summary_record(&self) -> LogRecord {
        LogRecord::Summary {
            summary: self.summary,
            synced: self.marked_synced,
        }
    }

    /// Adds a record to the next flush. Begins a new file if the last one is full.
    fn add(&mut self, record: LogRecord) -> io::Result<()> {
        // Apply the record to a copy, so that `self.summary` is unchanged if applying or encoding
        // fails.
        let mut summary = self.summary;
        record.apply_to(&mut summary)?;
        let bytes = self.encode(&record)?;
        self.summary = summary;
        self.entries.update(&record, bytes, &summary)?;
        if self.end - self.last_file.start >= self.file_bytes_max {
            self.begin_file()?;
        }
        Ok(())
    }

    fn begin_file(&mut self) -> io::Result<()> {
        let next = Arc::new(self.last_file.next(self.end));
        let file = std::mem::replace(&mut self.last_file, next);
        let last = self.summary.last;
        self.full_files.push_back(FullFile { file, last });
        // Each file begins with a summary, so that the files before it can be removed.
        self.encode(&self.summary_record()).map(drop)
    }

    /// Encodes a record at the end of the log, and returns its offsets.
    fn encode(&mut self, record: &LogRecord) -> io::Result<Range<u64>> {
        let start = self.end;
        self.end += record.encode(self.next_flush.buffer_of(&self.last_file))?;
        Ok(start..self.end)
    }

    /// Sends the added records to the writer thread, with the files that contain only purged
    /// entries.
    fn flush(&mut self, done: RaftLogFlushCallback) -> io::Result<()> {
        let purged = self.summary.purged;
        // A full file is obsolete once the last position at its end has been purged.
        let is_obsolete = |full: &mut FullFile| purged.is_some() && full.last <= purged;
        while let Some(full) = self.full_files.pop_front_if(is_obsolete) {
            self.next_flush.obsolete_files.push(full.file);
        }
        self.next_flush.summary = self.summary;
        self.writer.send(std::mem::take(&mut self.next_flush), done)
    }

    /// Locates the entries with these indexes, grouped by the file that contains them.
    fn extents(&self, indexes: Range<u64>) -> Vec<Extent> {
        let locations: Vec<_> = self.entries.locations(indexes).collect();
        let file_start = |bytes: &Range<u64>| self.file_at(bytes.start).start;
        let runs = locations.chunk_by(|(_, one), (_, next)| file_start(one) == file_start(next));
        // A run is never empty, and all its records are in the file of the first.
        runs.map(|run| Extent {
            file: Arc::clone(self.file_at(run[0].1.start)),
            entries: run.to_vec(),
        })
        .collect()
    }

    /// The log file that contains this byte offset of the whole log.
    fn file_at(&self, offset: u64) -> &Arc<LogFile> {
        if offset >= self.last_file.start {
            return &self.last_file;
        }
        let starts_before = |full: &FullFile| full.file.start <= offset;
        &self.full_files[self.full_files.partition_point(starts_before) - 1].file
    }
}

impl Drop for OpenLog {
    fn drop(&mut self) {
        // Ignore errors: only a committed position can still be unwritten, and the server does not
        // depend on it. As a callback, `drop` discards the result.
        let _ = self.flush(Box::new(drop));
    }
}

impl DurableRaftLog for FileBackedRaftLog {
    fn state(&self) -> RaftLogSummary {
        self.0.lock().summary
    }

    fn append(
        &self,
        entries: Vec<(RaftLogPosition, LogPayload)>,
        done: RaftLogFlushCallback,
    ) -> io::Result<()> {
        let mut records = entries
            .into_iter()
            .map(|(at, payload)| LogRecord::Entry(at, payload));
        self.write(|log| records.try_for_each(|record| log.add(record)), done)
    }

    fn save_vote(&self, vote: StoredRaftVote, done: RaftLogFlushCallback) -> io::Result<()> {
        self.write(|log| log.add(LogRecord::Vote(vote)), done)
    }

    fn save_committed(&self, committed: RaftLogPosition) -> io::Result<()> {
        let mut log = self.0.lock();
        log.writer.check()?;
        // The cluster can commit an entry before this server has it. The committed position is then
        // recorded later, when this server's log has the entry.
        if log.summary.last < Some(committed) || log.summary.committed >= Some(committed) {
            return Ok(());
        }
        // The record is written with the next flush.
        log.add(LogRecord::Committed(committed))
    }

    fn truncate(&self, index: u64, done: RaftLogFlushCallback) -> io::Result<()> {
        let truncate = |log: &mut OpenLog| {
            let RaftLogSummary { last, purged, .. } = log.summary;
            if last.is_none_or(|last| last.index < index) {
                return Ok(());
            }
            // `kept` is the last position that remains. If that entry was purged, `log.entries` no
            // longer has it.
            let first_unpurged = purged.map_or(0, |at| at.index + 1);
            let kept = if index == first_unpurged {
                purged
            } else {
                Some(log.entries.position_before(index)?)
            };
            log.add(LogRecord::TruncatedAfter(kept))
        };
        self.write(truncate, done)
    }

    fn purge(&self, upto: RaftLogPosition, done: RaftLogFlushCallback) -> io::Result<()> {
        let purge = |log: &mut OpenLog| match log.summary.purged {
            Some(purged) if upto.index <= purged.index => Ok(()),
            Some(_) | None => log.add(LogRecord::Purged(upto)),
        };
        self.write(purge, done)
    }

    fn begin_read(&self, from: u64, to: u64) -> io::Result<LogRead> {
        let log = self.0.lock();
        // Entries before `first_cached` are read from the files, later and without the lock. The
        // others are taken from the cache now.
        let first_cached = log.entries.first_cached();
        let extents = log.extents(from..to.min(first_cached));
        let cached: Vec<_> = log.entries.cached(from.max(first_cached)..to).collect();
        if extents.is_empty() {
            return Ok(LogRead::Cached(cached));
        }
        Ok(LogRead::OnDisk(Box::new(move || {
            let mut entries = Vec::new();
            for extent in extents {
                entries.extend(extent.read()?);
            }
            entries.extend(cached);
            Ok(entries)
        })))
    }

    fn end_index_within(&self, from: u64, to: u64, bytes_max: u64) -> u64 {
        let log = self.0.lock();
        let mut entries = log.entries.locations(from..to);
        let Some((_, first)) = entries.next() else {
            return to;
        };
        let beyond = entries.find(|(_, bytes)| bytes.end - first.start > bytes_max);
        beyond.map_or(to, |(at, _)| at.index)
    }

    fn scrub(&self) -> io::Result<Option<LogDamage>> {
        scrub::next_file(&self.0)
    }

    fn disk_bytes(&self) -> u64 {
        let log = self.0.lock();
        let first = log.full_files.front();
        log.end - first.map_or(&log.last_file, |full| &full.file).start
    }
}
