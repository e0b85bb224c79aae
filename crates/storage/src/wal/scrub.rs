//! Reads the files of an open log from the disk again, one at a time, to find damage before a start
//! needs them.

use std::{
    io,
    num::NonZeroU64,
    os::unix::fs::{FileExt as _, MetadataExt as _},
    sync::Arc,
};

use parking_lot::Mutex;

use super::{OpenLog, files::LogFile, reader::LogFileContent};
use crate::{log::LogDamage, page_cache};

/// Checks the next file, and returns its damage, if any. The scrub does not advance past a damaged
/// file, so every call reports it until it is purged.
pub(super) fn next_file(log: &Mutex<OpenLog>) -> io::Result<Option<LogDamage>> {
    let (file, synced_end) = log.lock().file_to_scrub();
    let checked = check(&file, synced_end.saturating_sub(file.start));
    let mut log = log.lock();
    let is_last = file.start == log.last_file.start;
    let Err(error) = checked else {
        // After the last file, start again with the oldest.
        log.scrub_from = if is_last { 0 } else { synced_end };
        return Ok(None);
    };
    // Close the damaged file, so that it gets no more records and a purge can remove it.
    if is_last {
        log.begin_file()?;
    }
    // The damaged file is now among the full ones, unless it was purged while it was read.
    let full = log
        .full_files
        .iter()
        .find(|full| full.file.start == file.start);
    let damage = full.map(|full| LogDamage {
        file: file.path.clone(),
        error,
        last: full.last,
    });
    // Send the new file, if one was begun, to the writer thread. Nobody waits for the result.
    log.flush(Box::new(drop))?;
    Ok(damage)
}

impl OpenLog {
    /// The first file after the scrubbed part of the log, and the offset in the log up to which it
    /// is synced.
    fn file_to_scrub(&self) -> (Arc<LogFile>, u64) {
        let full = self.full_files.iter().map(|full| &full.file);
        let mut files = full
            .chain([&self.last_file])
            .skip_while(|file| file.start < self.scrub_from);
        let file = files.next().unwrap_or(&self.last_file);
        let end = files.next().map_or(self.end, |next| next.start);
        (Arc::clone(file), end.min(self.writer.synced()))
    }
}

/// Checks the records in the first `bytes` of a file.
fn check(file: &LogFile, bytes: u64) -> io::Result<()> {
    if bytes == 0 {
        return Ok(());
    }
    let handle = file.handle()?;
    // If the whole folder is gone, the log cannot be repaired; another check detects that and stops
    // the server.
    if handle.metadata()?.nlink() == 0 && file.folder().exists() {
        return Err(io::Error::other("it was removed"));
    }
    // Evict only the synced bytes, so that the page that the next append changes stays cached.
    page_cache::evict(handle, NonZeroU64::new(bytes))?;
    let mut content = vec![0; bytes as usize];
    handle.read_exact_at(&mut content, 0)?;
    let content = LogFileContent::new(file.start, &file.path, content.into());
    match content.read_records(0, |_, _| Ok(()))? {
        (_, None) => Ok(()),
        (at, Some(damage)) => Err(io::Error::other(format!("byte {at}: {}", damage.error))),
    }
}
