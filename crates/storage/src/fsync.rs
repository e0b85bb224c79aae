//! Every sync of the data directory passes through here, so that the simulation can cut the power
//! at each of them. The observer exists only with the feature `planted-bugs`.

use std::{
    fs::{File, Metadata},
    io,
};

pub(crate) fn sync_data(file: &File) -> io::Result<()> {
    announce(|| file.metadata());
    file.sync_data()
}

pub(crate) fn sync_all(file: &File) -> io::Result<()> {
    announce(|| file.metadata());
    file.sync_all()
}

#[cfg(feature = "planted-bugs")]
static OBSERVER: std::sync::OnceLock<fn(&Metadata)> = std::sync::OnceLock::new();

/// Calls `observer` before each sync of a file or directory. Only the first call has an effect.
#[cfg(feature = "planted-bugs")]
#[doc(hidden)]
pub fn observe_syncs(observer: fn(&Metadata)) {
    OBSERVER.get_or_init(|| observer);
}

/// Tells the observer that a file is about to be synced.
#[cfg(feature = "planted-bugs")]
pub(crate) fn announce(file: impl FnOnce() -> io::Result<Metadata>) {
    if let Some(observer) = OBSERVER.get()
        && let Ok(file) = file()
    {
        observer(&file);
    }
}

#[cfg(not(feature = "planted-bugs"))]
pub(crate) fn announce(_: impl FnOnce() -> io::Result<Metadata>) {}
