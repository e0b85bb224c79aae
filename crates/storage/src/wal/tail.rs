//! Reads the entries after a checkpoint from a log that may be damaged, for `quorid recover` and
//! `quorid salvage`.
//!
//! The reader skips what is unreadable, a *gap*. A gap is harmless once a later record names a
//! position that the checkpoint or an entry before the gap has: logs that share an entry are equal
//! up to it (Raft, section 5.3).

use std::{io, path::Path};

use super::{
    files, index_after,
    reader::{LogFileContent, end_is_missing},
    record::LogRecord,
    sync_mark::SyncMark,
};
use crate::{
    damage::is_wrong_data,
    log::{LogPayload, RaftLogPosition, RaftLogSummary},
};

/// The part of a log that follows a checkpoint.
#[derive(Debug, Default)]
pub struct LogTail {
    checkpoint: Option<RaftLogPosition>,
    /// The entries after the checkpoint, without a hole.
    pub entries: Vec<(RaftLogPosition, LogPayload)>,
    /// Summary of all readable records, also of those after `gap`.
    pub summary: RaftLogSummary,
    /// The damage at which `entries` end; `None` if nothing is lost.
    pub gap: Option<io::Error>,
    /// Whether the log is known to end where it should: it has a sync mark (the recorded offset up
    /// to which it was on disk), and no half-written records at its end.
    pub is_end_proven: bool,
}

impl LogTail {
    /// Reads the log in `folder` without changing it. Fails only if the files are inaccessible.
    pub(crate) fn read(folder: &Path, checkpoint: Option<RaftLogPosition>) -> io::Result<Self> {
        let mut tail = Self {
            checkpoint,
            ..Self::default()
        };
        let mark = SyncMark::read(folder);
        let files = files::list(folder)?;
        tail.is_end_proven = mark.offset > 0;
        let mut end = 0;
        for (n, (start, path)) in files.iter().enumerate() {
            let file = match LogFileContent::read(*start, path) {
                Ok(file) => file,
                Err(error) if is_wrong_data(&error) => {
                    tail.open_gap(error);
                    continue;
                }
                Err(error) => return Err(error),
            };
            if *start != end {
                tail.open_gap(file.damage_at(0, "the file before it is missing or truncated"));
            }
            end = tail.read_file(&file, mark, n + 1 == files.len())?;
        }
        // Synced records are missing at the end. The mark still has their summary.
        if end < mark.offset {
            tail.open_gap(end_is_missing(end, mark));
            tail.add(&mark.record());
        }
        Ok(tail)
    }

    /// Position of the last of `entries`, or of the checkpoint if there are none.
    #[must_use]
    pub fn last(&self) -> Option<RaftLogPosition> {
        self.entries.last().map(|(at, _)| *at).or(self.checkpoint)
    }

    /// Adds all readable records of a file, and continues after damage. Returns the offset in the
    /// log at which the records end.
    fn read_file(
        &mut self,
        file: &LogFileContent,
        mark: SyncMark,
        is_last: bool,
    ) -> io::Result<u64> {
        let mut from = 0;
        loop {
            let (at, damage) = file.read_records(from, |bytes, record| {
                self.add(record);
                // The sync mark acts as a summary record at its offset.
                if bytes.end == mark.offset {
                    self.add(&mark.record());
                }
                Ok(())
            })?;
            let end = file.start + at as u64;
            // A half-written end of the last file was never acknowledged, so it is not a gap.
            let is_torn =
                |damage: &_| is_last && file.check_is_torn(at, damage, mark.offset).is_ok();
            let damage = match damage {
                Some(damage) if !is_torn(&damage) => damage,
                Some(_) | None => {
                    let has_half_written_bytes = at < file.zeros_from;
                    self.is_end_proven &= !has_half_written_bytes;
                    return Ok(end);
                }
            };
            self.open_gap(file.damage_at(at, &format!("unreadable: {}", damage.error)));
            let next = file.records_after(at).next().map(|(next, _)| next);
            // Resume at the next readable record, or at the sync mark if that comes first. The mark
            // is at a record boundary too, and its summary may close the gap. If it is outdated,
            // more damage may follow it.
            let mark_in_file = mark.offset.saturating_sub(file.start) as usize;
            let gap_end = next.unwrap_or(file.bytes.len());
            if at < mark_in_file && mark_in_file <= gap_end {
                self.add(&mark.record());
                from = mark_in_file;
            } else if let Some(next) = next {
                from = next;
            } else {
                return Ok(end);
            }
        }
    }

    /// Records that something is unreadable or missing. An earlier gap that is still open is kept.
    fn open_gap(&mut self, damage: io::Error) {
        self.gap.get_or_insert(damage);
    }

    fn add(&mut self, record: &LogRecord) {
        // A record after a gap may contradict those before it. It has its effect anyway.
        let _ = record.apply_to(&mut self.summary);
        match record {
            LogRecord::Entry(at, payload) => self.add_entry(*at, payload),
            LogRecord::TruncatedAfter(last)
            | LogRecord::Summary {
                summary: RaftLogSummary { last, .. },
                ..
            } => match self.count_entries_up_to(*last) {
                Some(kept) => self.continue_after(kept),
                None => self.record_missing_entry(),
            },
            LogRecord::Purged(_) if self.summary.purged > self.last() => {
                self.record_missing_entry()
            }
            LogRecord::Vote(_) | LogRecord::Committed(_) | LogRecord::Purged(_) => {}
        }
    }

    fn add_entry(&mut self, at: RaftLogPosition, payload: &LogPayload) {
        // The checkpoint or `entries` already has this entry.
        if let Some(kept) = self.count_entries_up_to(Some(at)) {
            self.continue_after(kept);
            return;
        }
        // A gap may hide that a later leader has replaced the entries before this one. The leader
        // of one term never replaces its own.
        let has_new_term = self
            .entries
            .last()
            .is_some_and(|(last, _)| last.term != at.term);
        let may_be_replaced = self.gap.is_some() && has_new_term;
        if at.index != self.next_index() || may_be_replaced {
            self.record_missing_entry();
            return;
        }
        self.entries.push((at, payload.clone()));
        self.gap = None;
    }

    /// The number of `entries` up to and including `position`: 0 if the checkpoint covers it, and
    /// `None` if neither the checkpoint nor `entries` has it.
    fn count_entries_up_to(&self, position: Option<RaftLogPosition>) -> Option<usize> {
        let index = |at: Option<RaftLogPosition>| at.map(|at| at.index);
        // Positions are ordered by term first, so the first test also covers a higher index with
        // an older term. Such an entry can remain if the checkpoint is a received snapshot, and
        // was never committed.
        if position <= self.checkpoint || index(position) <= index(self.checkpoint) {
            return Some(0);
        }
        let found = self
            .entries
            .binary_search_by_key(&position, |(at, _)| Some(*at));
        found.ok().map(|n| n + 1)
    }

    /// Keeps only the first `kept` entries, because a record has shown that the log continues after
    /// them. This closes the gap, if any.
    fn continue_after(&mut self, kept: usize) {
        self.entries.truncate(kept);
        self.gap = None;
    }

    fn next_index(&self) -> u64 {
        index_after(self.last())
    }

    fn record_missing_entry(&mut self) {
        let why = format!("entry {} is missing", self.next_index());
        self.open_gap(io::Error::new(io::ErrorKind::InvalidData, why));
    }
}
