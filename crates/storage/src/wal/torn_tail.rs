//! Repairs the end of the Raft log after a power cut: removes half-written records, which were never acknowledged.
//!
//! A disk writes sectors of 512 bytes, each one completely or not at all, in any order. Data that was written but not
//! synced before a power cut may be complete, missing, or have gaps of zeros. docs/decisions/storage.md explains the
//! rule that decides which records are removed.

use std::{
    fs::{self, OpenOptions},
    io,
    ops::Range,
    path::{Path, PathBuf},
};

use bytes::Bytes;

use super::{
    files,
    record::{LogRecord, TYPE_BYTES, UnreadableLogRecord},
};
use crate::{
    disk,
    log::{RaftLogPosition, RaftLogStorageOptions, RaftLogSummary, StoredRaftVote},
};

/// Size of a disk sector in bytes. A disk writes a sector completely or not at all.
const SECTOR_BYTES: usize = 512;

/// A file of the Raft log, with its content.
struct LogFileContent {
    /// Offset of the file within the whole log.
    start: u64,
    path: PathBuf,
    bytes: Bytes,
    /// Offset in the file from which all bytes are zero.
    zeros_from: usize,
}

/// Removes half-written records and preallocated zeros at the end of the log in `folder`. If that could remove
/// acknowledged records, returns an error and changes nothing.
pub(super) fn repair(folder: &Path) -> io::Result<()> {
    let mut files = files::list(folder)?;
    while let Some((start, path)) = files.pop() {
        let file = LogFileContent::read(start, path)?;
        let (valid_bytes, damage) = file.read_records(|_, _| Ok(()))?;
        if let Some(damage) = damage {
            file.check_is_torn(valid_bytes, &damage)?;
        }
        if valid_bytes > 0 {
            return file.shorten(valid_bytes);
        }
        // A new log file gets its first record only after the previous file is on disk. So a file without a complete
        // record can be removed, but the previous file must exist.
        if start > 0 && files.is_empty() {
            return Err(file.refused(0, "the file before it is missing"));
        }
        file.log_removal(0);
        fs::remove_file(&file.path)?;
        disk::sync(folder)?;
    }
    Ok(())
}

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
    /// Position of the last log entry that was recorded as committed. Later entries may be committed too.
    pub committed: Option<RaftLogPosition>,
    /// The last vote of this server in a Raft election.
    pub vote: Option<StoredRaftVote>,
    /// Number of bytes at the end of the log that a power cut or a crash has left half written. The next start of the
    /// server removes them.
    pub torn: u64,
}

/// Reads all records of the log in `folder` in order, without changing the files. `each` gets the offset of a record's
/// file in the log, the offsets of the record in the log, and the record.
pub(crate) fn read_each(
    folder: &Path,
    mut each: impl FnMut(u64, Range<u64>, &LogRecord) -> io::Result<()>,
) -> io::Result<RaftLogFilesSummary> {
    let mut content = RaftLogFilesSummary::default();
    let mut summary = RaftLogSummary::default();
    let mut end = 0;
    let files = files::list(folder)?;
    for (n, (start, path)) in files.iter().enumerate() {
        let file = LogFileContent::read(*start, path.clone())?;
        if n > 0 && *start != end {
            return Err(file.refused(0, "the file before it is missing or cut off"));
        }
        end = *start + file.bytes.len() as u64;
        content.files += 1;
        content.bytes += file.bytes.len() as u64;
        let (valid_bytes, damage) = file.read_records(|bytes, record| {
            record.apply_to(&mut summary)?;
            each(*start, bytes, record)
        })?;
        if let Some(damage) = damage {
            // Released versions create the next log file before this file is completely on disk. But once the next
            // file has a record, this file was synced, so a power cut cannot have caused the damage.
            let followed = files[n + 1..].iter().map(|(_, path)| has_record(path));
            if followed.collect::<io::Result<Vec<_>>>()?.contains(&true) {
                let why = format!("files follow it: {}", damage.error);
                return Err(file.refused(valid_bytes, &why));
            }
            file.check_is_torn(valid_bytes, &damage)?;
            content.torn = file.written_bytes_from(valid_bytes) as u64;
            break;
        }
    }
    Ok(RaftLogFilesSummary {
        purged: summary.purged,
        last: summary.last,
        committed: summary.committed,
        vote: summary.vote,
        ..content
    })
}

/// Whether the log file begins with a complete record.
fn has_record(path: &Path) -> io::Result<bool> {
    Ok(LogRecord::decode(&fs::read(path)?.into(), 0).is_ok())
}

impl LogFileContent {
    fn read(start: u64, path: PathBuf) -> io::Result<Self> {
        let bytes = Bytes::from(fs::read(&path)?);
        let last = bytes.iter().rposition(|byte| *byte != 0);
        Ok(Self {
            start,
            path,
            bytes,
            zeros_from: last.map_or(0, |last| last + 1),
        })
    }

    /// Calls `each` for the readable records, with their offsets in the log. Returns their total size, and the
    /// unreadable record after them unless the file ends there.
    fn read_records(
        &self,
        mut each: impl FnMut(Range<u64>, &LogRecord) -> io::Result<()>,
    ) -> io::Result<(usize, Option<UnreadableLogRecord>)> {
        let mut at = 0;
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

    /// Returns an error if a power cut does not explain the damage of the record at the offset `at`, or if a later
    /// record proves that the damaged one had been synced.
    fn check_is_torn(&self, at: usize, damage: &UnreadableLogRecord) -> io::Result<()> {
        let UnreadableLogRecord { read_to, error } = damage;
        if at >= self.zeros_from {
            return Ok(());
        }
        if self.was_synced(at) {
            let why = format!("later records prove that it was on the disk already: {error}");
            return Err(self.refused(at, &why));
        }
        // The zeros after the written part were preallocated, so they count as the end of the file. They may begin within
        // a sector, if its page reached the disk while a record was being copied into it. Fewer than four missing bytes
        // look like a checksum that ends in zeros.
        let written_end = self.zeros_from.next_multiple_of(SECTOR_BYTES);
        let passes_end = error.kind() == io::ErrorKind::UnexpectedEof
            || *read_to > written_end
            || *read_to >= self.zeros_from + size_of::<u32>();
        let is_short =
            passes_end && self.records_after(at).next().is_none() && !self.has_flipped_type(at);
        if is_short || self.lost_a_sector(at..written_end.min(*read_to)) {
            return Ok(());
        }
        let why = format!("no power cut causes such damage: {error}");
        Err(self.refused(at, &why))
    }

    /// Whether the record at this offset is valid with one bit of its type changed. A record of another type may be
    /// longer, so it would look cut off.
    fn has_flipped_type(&self, at: usize) -> bool {
        (0..u8::BITS).any(|bit| {
            let mut bytes = self.bytes[at..].to_vec();
            if let Some(lowest) = bytes.get_mut(TYPE_BYTES - 1) {
                *lowest ^= 1 << bit;
            }
            LogRecord::decode(&bytes.into(), 0).is_ok()
        })
    }

    /// Number of bytes from this offset on, without zeros at the end that may have been preallocated.
    fn written_bytes_from(&self, at: usize) -> usize {
        let zeros = self.bytes.len() - self.zeros_from.max(at);
        match zeros as u64 > RaftLogStorageOptions::default().preallocated_bytes {
            true => self.bytes.len() - at,
            false => self.zeros_from.saturating_sub(at),
        }
    }

    /// Whether a later log record contains a synced position beyond this offset. Then the log record at this offset had
    /// been on disk.
    fn was_synced(&self, at: usize) -> bool {
        let offset = self.start + at as u64;
        self.records_after(at).any(
            |record| matches!(record, LogRecord::Summary { synced, .. } if synced > Some(offset)),
        )
    }

    /// All log records with a valid checksum after this offset. The length of an unreadable record is unknown, so the
    /// search tries every byte.
    fn records_after(&self, at: usize) -> impl Iterator<Item = LogRecord> {
        (at + 1..self.zeros_from)
            .filter(|from| LogRecord::may_begin(&self.bytes[*from..]))
            .filter_map(|from| Some(LogRecord::decode(&self.bytes, from).ok()?.0))
    }

    /// Whether a disk sector with a part of the damaged record was never written: its bytes from the record on are all
    /// zero. The first bytes of a record type are always zero, so they alone prove nothing.
    fn lost_a_sector(&self, record: Range<usize>) -> bool {
        (record.start / SECTOR_BYTES..record.end.div_ceil(SECTOR_BYTES)).any(|sector| {
            let from = record.start.max(sector * SECTOR_BYTES);
            let to = self.bytes.len().min((sector + 1) * SECTOR_BYTES);
            let of_type_only = from == record.start && to - from < TYPE_BYTES;
            !of_type_only && self.bytes[from..to].iter().all(|byte| *byte == 0)
        })
    }

    fn shorten(&self, valid_bytes: usize) -> io::Result<()> {
        if valid_bytes == self.bytes.len() {
            return Ok(());
        }
        self.log_removal(valid_bytes);
        let file = OpenOptions::new().write(true).open(&self.path)?;
        file.set_len(valid_bytes as u64)?;
        file.sync_all()
    }

    fn log_removal(&self, offset: usize) {
        let (file, bytes) = (self.path.display(), self.written_bytes_from(offset));
        if bytes == 0 {
            // No warning is needed for space that was allocated but never written.
            return;
        }
        tracing::warn!(
            event = "log_tail_cut",
            %file,
            offset,
            bytes,
            "removed {bytes} bytes from the end of the log, which a power cut or a crash had left half \
             written and which were never acknowledged: {file} from byte {offset} on"
        );
    }

    fn refused(&self, at: usize, why: &str) -> io::Error {
        files::damaged(&self.path, at as u64, why)
    }
}
