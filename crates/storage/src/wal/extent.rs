//! Reads of entries that are no longer in the cache.

use std::{io, ops::Range, os::unix::fs::FileExt as _, sync::Arc};

use bytes::Bytes;

use super::{
    files::{self, LogFile},
    record::LogRecord,
};
use crate::{
    blocking,
    log::{LogPayload, RaftLogPosition},
};

/// Entries in one file, which are fetched with a single read. The read needs no lock: records never
/// change, and the file stays open after a purge has removed it.
pub(super) struct Extent {
    pub(super) file: Arc<LogFile>,
    /// At least one entry, with its offsets in the log.
    pub(super) entries: Vec<(RaftLogPosition, Range<u64>)>,
}

impl Extent {
    pub(super) fn read(self) -> io::Result<Vec<(RaftLogPosition, LogPayload)>> {
        blocking::assert_allowed();
        let Self { file, entries } = self;
        let start = entries[0].1.start;
        let end = entries[entries.len() - 1].1.end;
        let mut content = vec![0; (end - start) as usize];
        file.handle()?
            .read_exact_at(&mut content, start - file.start)?;
        let content = Bytes::from(content);
        let decode = |(at, bytes): (RaftLogPosition, Range<u64>)| {
            let why = match LogRecord::decode(&content, (bytes.start - start) as usize) {
                Ok((LogRecord::Entry(found, payload), _)) if found == at => {
                    return Ok((at, payload));
                }
                Ok(_) => format!("it is not the entry {at}"),
                Err(unreadable) => unreadable.error.to_string(),
            };
            Err(files::damaged(&file.path, bytes.start - file.start, &why))
        };
        entries.into_iter().map(decode).collect()
    }
}
