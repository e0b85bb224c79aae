//! The files of the log. Each is named after the offset in the log at which it begins, such as
//! `r-00_000_000_000_004_194_400.wal`.

use std::{
    fs::{self, File, OpenOptions},
    io,
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    sync::OnceLock,
};

use crate::disk;

/// A file of an open log. The handle stays open, so that a read cannot fail because clients hold
/// all file descriptors.
#[derive(Debug)]
pub(super) struct LogFile {
    /// Offset in the log at which the file begins.
    pub(super) start: u64,
    pub(super) path: PathBuf,
    /// Unset until the writer thread has created the file.
    handle: OnceLock<File>,
}

impl LogFile {
    /// A file that does not exist yet.
    pub(super) fn planned(folder: &Path, start: u64) -> Self {
        Self {
            start,
            path: folder.join(name(start)),
            handle: OnceLock::new(),
        }
    }

    /// Opens an existing file.
    pub(super) fn open(folder: &Path, start: u64) -> io::Result<Self> {
        let file = Self::planned(folder, start);
        let opened = OpenOptions::new().read(true).write(true).open(&file.path)?;
        Ok(Self {
            handle: OnceLock::from(opened),
            ..file
        })
    }

    /// The planned file that follows this one at the offset `start`.
    pub(super) fn next(&self, start: u64) -> Self {
        Self::planned(self.folder(), start)
    }

    /// Creates the file unless it is open. Its name is on disk when this returns.
    pub(super) fn create(&self) -> io::Result<()> {
        if self.handle.get().is_none() {
            let mut options = OpenOptions::new();
            options.read(true).write(true).create_new(true).mode(0o600);
            let created = options.open(&self.path)?;
            disk::sync(self.folder())?;
            self.handle.get_or_init(|| created);
        }
        Ok(())
    }

    pub(super) fn handle(&self) -> io::Result<&File> {
        let missing = || io::Error::other(format!("{} was not created", self.path.display()));
        self.handle.get().ok_or_else(missing)
    }

    pub(super) fn folder(&self) -> &Path {
        self.path.parent().expect("the path is a folder and a name")
    }
}

/// The files of the log in order, each with its offset in the log.
pub(crate) fn list(folder: &Path) -> io::Result<Vec<(u64, PathBuf)>> {
    let mut files = Vec::new();
    if !folder.try_exists()? {
        return Ok(files);
    }
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if let Some(start) = entry.file_name().to_str().and_then(start_of) {
            files.push((start, entry.path()));
        }
    }
    files.sort_unstable();
    Ok(files)
}

/// The error for a damaged record at this byte of a file.
pub(super) fn damaged(path: &Path, at: u64, why: &str) -> io::Error {
    let file = path.display();
    let why = format!("{file}: the record at byte {at} is damaged, and {why}");
    io::Error::new(io::ErrorKind::InvalidData, why)
}

fn name(start: u64) -> String {
    let digits = format!("{start:020}");
    // The 20 digits are split into a group of two and six groups of three.
    let groups: Vec<_> = (2..20).step_by(3).map(|at| &digits[at..at + 3]).collect();
    format!("r-{}_{}.wal", &digits[..2], groups.join("_"))
}

fn start_of(file_name: &str) -> Option<u64> {
    let digits = file_name.strip_prefix("r-")?.strip_suffix(".wal")?;
    let start = digits.replace('_', "").parse().ok()?;
    (name(start) == file_name).then_some(start)
}
