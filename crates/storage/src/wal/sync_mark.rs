//! The file `synced`, which says how far the log is on disk.
//!
//! The log cannot prove this for its own end: zeros in place of its last records look like unused
//! space. The mark is written after each sync of the log and before the acknowledgement, without a
//! sync of its own. So it is exact after the process has ended, and may be behind after a power
//! cut. It is never ahead.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::FileExt as _,
    path::Path,
};

use super::record::LogRecord;
use crate::{
    disk,
    log::RaftLogSummary,
    planted::{PlantedStorageBug, is_planted},
};

pub(super) const NAME: &str = "synced";

/// The end of the synced part of the log. It is stored as a summary record.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct SyncMark {
    /// Offset in the log before which all bytes are on disk.
    pub(super) offset: u64,
    /// Summary of the records before `offset`.
    pub(super) summary: RaftLogSummary,
}

impl SyncMark {
    /// Reads the mark of the log in `folder`. A missing or damaged one proves nothing, and has the
    /// offset 0.
    pub(super) fn read(folder: &Path) -> Self {
        let content = fs::read(folder.join(NAME)).unwrap_or_default();
        if let Ok((LogRecord::Summary { summary, synced }, _)) =
            LogRecord::decode(&content.into(), 0)
            && let Some(offset) = synced
            && !is_planted(PlantedStorageBug::SyncMarkIgnored)
        {
            return Self { offset, summary };
        }
        Self::default()
    }

    /// Replaces the mark in a file from [`open`].
    pub(super) fn write(self, file: &File) -> io::Result<()> {
        let mut content = Vec::new();
        self.record().encode(&mut content)?;
        file.write_all_at(&content, 0)
    }

    pub(super) fn record(self) -> LogRecord {
        LogRecord::Summary {
            summary: self.summary,
            synced: Some(self.offset),
        }
    }
}

/// Opens the file of the mark. Creates it if it does not exist.
pub(super) fn open(folder: &Path) -> io::Result<File> {
    let path = folder.join(NAME);
    disk::private().create(true).truncate(false).open(path)
}
