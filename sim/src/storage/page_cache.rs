//! A page cache that outlives a failed sync of the log.
//!
//! The log's file has what the process wrote. A second file beside it has what reached the disk. No
//! later sync writes the difference, because the cache considers these pages clean.

use std::{
    fs::{self, OpenOptions},
    io,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
};

/// Name of the report's counter for this fault.
pub(super) const FIGURE: &str = "failed syncs that left records in the cache only";

/// Hides the content of a file behind the bytes that a failed sync has left in the cache.
pub(super) fn keep(path: &Path, cached: &[u8]) -> io::Result<()> {
    let mut stored = fs::read(path)?;
    stored.truncate(cached.len());
    fs::write(on_disk(path), stored)?;
    overwrite(path, cached)
}

/// Replaces these bytes by those on the disk.
pub(super) fn evict(path: &Path) -> io::Result<()> {
    if on_disk(path).exists() {
        overwrite(path, &fs::read(on_disk(path))?)?;
        fs::remove_file(on_disk(path))?;
    }
    Ok(())
}

fn overwrite(path: &Path, bytes: &[u8]) -> io::Result<()> {
    OpenOptions::new()
        .write(true)
        .open(path)?
        .write_all_at(bytes, 0)
}

fn on_disk(path: &Path) -> PathBuf {
    path.with_extension("disk")
}
