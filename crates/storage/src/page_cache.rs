//! Makes reads come from the disk instead of the page cache.
//!
//! After a failed sync, Linux marks the unwritten pages as clean and keeps them (Rebello et al.,
//! *Can Applications Recover from fsync Failures?*, 2020). The next process would read them, and
//! its own sync would succeed.

use std::{fs::File, io, num::NonZeroU64, path::Path};

use crate::fsync;

/// Syncs a file and evicts it from the cache. Everything that is read from it afterwards is on
/// disk.
pub(crate) fn sync_and_evict(path: &Path) -> io::Result<()> {
    let file = File::open(path)?;
    fsync::sync_data(&file)?;
    evict(&file, None)
}

/// Evicts the clean pages within the first `bytes` of a file, or within all of it.
#[cfg(target_os = "linux")]
pub(crate) fn evict(file: &File, bytes: Option<NonZeroU64>) -> io::Result<()> {
    use rustix::fs::{Advice, fadvise};
    Ok(fadvise(file, 0, bytes, Advice::DontNeed)?)
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn evict(_: &File, _: Option<NonZeroU64>) -> io::Result<()> {
    Ok(())
}

#[cfg(test)]
mod tests;
