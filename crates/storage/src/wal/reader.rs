//! Reads the files of a log that is not open. A starting server and `quorid check` both use this
//! code, so they reject the same damage.
//!
//! A *torn tail* is a half-written end that a power cut or a crash has left. It was never
//! acknowledged, so it is not an error. The *sync mark* is the offset up to which the log is known
//! to have been on disk.

use std::{
    fs, io,
    ops::Range,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use rustix::io::Errno;

use super::{
    files, index_after,
    record::{LogRecord, UnreadableLogRecord},
    sync_mark::SyncMark,
};
use crate::log::{RaftLogPosition, RaftLogSummary, StoredRaftVote};

/// Summary of the Raft log files of a stopped server.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RaftLogFilesSummary {
    /// Number of files of the Raft log.
    pub files: usize,
    /// Total size of the files of the Raft log, in bytes.
    pub bytes: u64,
    /// Position of the last log entry that was purged.
    pub purged: Option<RaftLogPosition>,
    /// Position of the last log entry. If all entries were purged, position of the last purged one.
    pub last: Option<RaftLogPosition>,
    /// Position of the last log entry that was recorded as committed. Later entries may be
    /// committed too.
    pub committed: Option<RaftLogPosition>,
    /// The last vote of this server in a Raft election.
    pub vote: Option<StoredRaftVote>,
    /// Number of bytes at the end of the log that a power cut or a crash has left half written. The
    /// next start of the server removes them.
    pub torn: u64,
}

/// Reads all records of the log in `folder` in order, without changing the files. `each` gets the
/// offset of a record's file in the log, the offsets of the record in the log, and the record.
/// Fails on any damage except a torn tail.
pub(crate) fn read_each(
    folder: &Path,
    mut each: impl FnMut(u64, Range<u64>, &LogRecord) -> io::Result<()>,
) -> io::Result<RaftLogFilesSummary> {
    let mark = SyncMark::read(folder);
    let files = files::list(folder)?;
    // Files at the end may have no complete record yet. Those before them count as started.
    let started_files = count_started_files(&files)?;
    let mut totals = RaftLogFilesSummary::default();
    let mut summary = RaftLogSummary::default();
    let mut end = 0;
    // Index of the first entry that the files can provide; `None` until a record is read.
    let mut first_index: Option<u64> = None;
    for (n, (start, path)) in files.iter().enumerate() {
        let file = LogFileContent::read(*start, path)?;
        let is_contiguous = if n == 0 {
            // Purging removes files, so the oldest may begin anywhere. But then the record of that
            // purge must be in some file.
            *start == 0 || started_files > 0
        } else {
            // A file that is not started has no records that would have to follow the earlier ones.
            n >= started_files || *start == end
        };
        if !is_contiguous {
            return Err(file.damage_at(0, "the file before it is missing or truncated"));
        }
        totals.files += 1;
        totals.bytes += file.bytes.len() as u64;
        let (valid_bytes, damage) = file.read_records(0, |bytes, record| {
            record.apply_to(&mut summary)?;
            let next_index = index_after(summary.last);
            first_index = Some(first_index.map_or(next_index, |first| first.min(next_index)));
            end = bytes.end;
            each(*start, bytes, record)
        })?;
        if let Some(damage) = damage {
            // Only the end of the log can be torn.
            let is_next_file_started = n + 1 < started_files;
            if is_next_file_started {
                let why = format!("files follow it: {}", damage.error);
                return Err(file.damage_at(valid_bytes, &why));
            }
            file.check_is_torn(valid_bytes, &damage, mark.offset)?;
            totals.torn += file.written_bytes_from(valid_bytes) as u64;
        }
    }
    // Finally, check that nothing is missing at the end of the log, or at its beginning.
    if end < mark.offset {
        return Err(end_is_missing(end, mark));
    }
    let from = index_after(summary.purged);
    if let Some(first_index) = first_index.filter(|first| *first > from) {
        let to = first_index - 1;
        let why = format!("its oldest file is missing, which held entries {from} to {to}");
        return Err(io::Error::new(io::ErrorKind::InvalidData, why));
    }
    Ok(RaftLogFilesSummary {
        purged: summary.purged,
        last: summary.last,
        committed: summary.committed,
        vote: summary.vote,
        ..totals
    })
}

/// The number of *started* files: those up to the last one that begins with a complete record. Only
/// that one and later ones can be torn, because a file gets its first record after the previous
/// file is on disk. Version 0.1.0 creates the file earlier, but leaves it empty.
fn count_started_files(files: &[(u64, PathBuf)]) -> io::Result<usize> {
    for (n, (start, path)) in files.iter().enumerate().rev() {
        if LogRecord::decode(&LogFileContent::read(*start, path)?.bytes, 0).is_ok() {
            return Ok(n + 1);
        }
    }
    Ok(0)
}

/// The error for a log that ends before its sync mark.
pub(super) fn end_is_missing(end: u64, mark: SyncMark) -> io::Error {
    let synced = mark.offset;
    let why = format!(
        "its last file is missing or truncated: it ends after {end} bytes, but {synced} bytes had \
         already been synced to disk"
    );
    io::Error::new(io::ErrorKind::InvalidData, why)
}

/// A file of the Raft log, with its content.
pub(super) struct LogFileContent {
    /// Offset of the file within the whole log.
    pub(super) start: u64,
    pub(super) path: PathBuf,
    pub(super) bytes: Bytes,
    /// Offset in the file from which all bytes are zero.
    pub(super) zeros_from: usize,
}

impl LogFileContent {
    pub(super) fn read(start: u64, path: &Path) -> io::Result<Self> {
        match fs::read(path) {
            Ok(bytes) => Ok(Self::new(start, path, bytes.into())),
            // The disk has a bad sector, or the file system has found a wrong checksum.
            Err(error) if Errno::from_io_error(&error) == Some(Errno::IO) => {
                let why = format!("{} is unreadable: {error}", path.display());
                Err(io::Error::new(io::ErrorKind::InvalidData, why))
            }
            Err(error) => Err(error),
        }
    }

    pub(super) fn new(start: u64, path: &Path, bytes: Bytes) -> Self {
        let last = bytes.iter().rposition(|byte| *byte != 0);
        Self {
            start,
            path: path.to_owned(),
            bytes,
            zeros_from: last.map_or(0, |last| last + 1),
        }
    }

    /// Calls `each` for the readable records from the offset `at` of the file on, with their
    /// offsets in the log. Returns the offset at which they end, and the unreadable record after
    /// them unless the file ends there.
    pub(super) fn read_records(
        &self,
        mut at: usize,
        mut each: impl FnMut(Range<u64>, &LogRecord) -> io::Result<()>,
    ) -> io::Result<(usize, Option<UnreadableLogRecord>)> {
        while at < self.bytes.len() {
            match LogRecord::decode(&self.bytes, at) {
                Ok((record, end)) => {
                    each(self.start + at as u64..self.start + end as u64, &record)?;
                    at = end;
                }
                Err(damage) => return Ok((at, Some(damage))),
            }
        }
        Ok((at, None))
    }

    /// All log records with a valid checksum after this offset, each with its own offset. The
    /// length of an unreadable record is unknown, so the search tries every byte.
    pub(super) fn records_after(&self, at: usize) -> impl Iterator<Item = (usize, LogRecord)> {
        (at + 1..self.zeros_from)
            .filter(|from| LogRecord::may_begin(&self.bytes[*from..]))
            .filter_map(|from| Some((from, LogRecord::decode(&self.bytes, from).ok()?.0)))
    }

    /// The error for a damaged record at the offset `at` of this file.
    pub(super) fn damage_at(&self, at: usize, why: &str) -> io::Error {
        files::damaged(&self.path, at as u64, why)
    }
}
