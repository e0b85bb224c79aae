//! Writes files atomically: a file appears under its name only when its content is complete and
//! synced.

use std::{
    fs::{self, File, OpenOptions, TryLockError},
    io::{self, BufWriter, Write},
    os::unix::fs::{
        FileTypeExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, fchown,
    },
    path::{Path, PathBuf},
};

use rustix::fs::{Advice, fadvise};

/// Maximum number of symbolic links that a path may lead through, as on Linux.
const LINKS_MAX: usize = 40;
/// Suffix of the temporary name under which a file is written.
pub const PARTIAL: &str = ".partial";

/// File that is being written as `<name>.partial`, accessible only to its owner. Dropping this
/// value deletes the partial file, unless [`put_in_place`](Self::put_in_place) was called.
#[derive(Debug)]
pub struct AtomicFileWriter {
    /// Final path of the file that is being written, as given by the caller.
    path: PathBuf,
    /// Path of the file to replace, after following symbolic links. The links themselves stay.
    target: PathBuf,
    partial: PathBuf,
    /// Writer of the partial file. The file is locked, so that two processes cannot write it.
    writer: BufWriter<File>,
    /// Whether the partial file has been renamed, so that there is nothing to delete.
    in_place: bool,
}

/// Reason why a file cannot be written atomically.
#[derive(Debug, thiserror::Error)]
pub enum AtomicFileError {
    /// A file with this path already exists and must not be replaced.
    #[error("`{0}` already exists")]
    Exists(String),
    /// The path for the new file is that of a directory.
    #[error("`{0}` is a directory")]
    Directory(String),
    /// The path is a device, a pipe or an open file of a process, such as `/dev/stdout`. Renaming a
    /// file to this path would delete the device or pipe. The caller can write to the path
    /// directly.
    #[error("`{0}` is not a regular file, so it was not replaced")]
    Special(String),
    /// Another process is currently writing the same file.
    #[error("`{0}` is being written by another process")]
    Busy(String),
    /// The operating system reported an error while the file was written.
    #[error("cannot write `{path}`: {error}")]
    Io {
        /// Path of the file that cannot be written.
        path: String,
        /// Error of the operating system while writing the file.
        error: io::Error,
    },
}

impl AtomicFileWriter {
    /// Starts to write a file. With `replace`, an existing regular file is replaced at the end,
    /// even behind a symbolic link. Devices and pipes are never replaced.
    pub fn create(path: &Path, replace: bool) -> Result<Self, AtomicFileError> {
        let path_text = || path.display().to_string();
        let io_error = |error| AtomicFileError::Io {
            path: path_text(),
            error,
        };
        let existing = match fs::metadata(path) {
            Ok(metadata) if metadata.is_dir() => {
                return Err(AtomicFileError::Directory(path_text()));
            }
            Ok(metadata) => Some(metadata.file_type()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(io_error(error)),
        };
        // `target` is `None` for an open file of a process, such as `/dev/stdout`.
        let target = resolve_links(path).map_err(io_error)?;
        // Like a regular file, a block device has content that could be lost. Without `replace`, it
        // is reported as `Exists`, because a caller may respond to `Special` by writing to it.
        let has_content = |file_type: fs::FileType| {
            file_type.is_block_device() || (file_type.is_file() && target.is_some())
        };
        if !replace && existing.is_some_and(has_content) {
            return Err(AtomicFileError::Exists(path_text()));
        }
        if existing.is_some_and(|file_type| !file_type.is_file()) {
            return Err(AtomicFileError::Special(path_text()));
        }
        let Some(target) = target else {
            return Err(AtomicFileError::Special(path_text()));
        };
        let partial = partial_of(&target);
        let Some(file) = lock_partial(&partial).map_err(io_error)? else {
            return Err(AtomicFileError::Busy(path_text()));
        };
        // Deletes the content that an interrupted process may have left in the partial file.
        file.set_len(0).map_err(io_error)?;
        Ok(Self {
            path: path.to_owned(),
            target,
            partial,
            writer: BufWriter::new(file),
            in_place: false,
        })
    }

    /// Final path of the file that is being written, as given by the caller.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Syncs the written content and opens it for reading from the start, to verify it. Drops
    /// cached pages if possible, so that the content is read from the disk.
    pub fn read_back(&mut self) -> io::Result<File> {
        self.sync()?;
        let file = File::open(&self.partial)?;
        // `fadvise` is only a hint to the operating system, which may keep the cached pages.
        let _ = fadvise(&file, 0, None, Advice::DontNeed);
        Ok(file)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.writer.flush()?;
        self.writer.get_ref().sync_all()
    }

    /// Completes the file: syncs the partial file and renames it to its final path. It gets the
    /// owner, group and mode of a file that it replaces.
    pub fn put_in_place(mut self) -> io::Result<()> {
        inherit_access(self.writer.get_ref(), &self.target)?;
        self.sync()?;
        fs::rename(&self.partial, &self.target)?;
        self.in_place = true;
        // The rename is durable only once the folder is synced.
        File::open(folder_of(&self.target))?.sync_all()
    }
}

/// Opens or creates a partial file, and locks it. Returns `None` if another writer has the lock.
fn lock_partial(partial: &Path) -> io::Result<Option<File>> {
    loop {
        // Do not truncate it yet: another process may be writing it.
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .custom_flags(rustix::fs::OFlags::NOFOLLOW.bits().cast_signed())
            .open(partial)?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Ok(None),
            Err(TryLockError::Error(error)) => return Err(error),
        }
        // Between the open and the lock, the previous writer may have renamed this file to its
        // final name. Then the path no longer leads to it, and a new partial file is needed.
        let at_path = fs::symlink_metadata(partial);
        let locked = file.metadata()?;
        if at_path.is_ok_and(|found| (found.dev(), found.ino()) == (locked.dev(), locked.ino())) {
            return Ok(Some(file));
        }
    }
}

/// Gives a new file the owner, group and mode of the file at `replaced`, if there is one, so that
/// the same programs can read it. Only root may change the owner. If the group cannot be preserved
/// either, the new group gets no permissions.
pub fn inherit_access(new: &File, replaced: &Path) -> io::Result<()> {
    const STICKY: u32 = 0o1000;
    const GROUP_PERMISSIONS: u32 = 0o070;
    let old = match fs::metadata(replaced) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        old => old?,
    };
    // In a shared directory such as /tmp, anybody may have put a file there in order to get the new
    // content.
    let is_shared = fs::metadata(folder_of(replaced))?.mode() & STICKY != 0;
    if is_shared && old.uid() != new.metadata()?.uid() {
        return Ok(());
    }
    let keeps_group = fchown(new, Some(old.uid()), Some(old.gid())).is_ok()
        || fchown(new, None, Some(old.gid())).is_ok();
    let mut mode = old.mode() & 0o777;
    if !keeps_group {
        mode &= !GROUP_PERMISSIONS;
    }
    // File systems without modes, such as FAT, reject every change, so try only a needed one.
    if new.metadata()?.mode() & 0o777 == mode {
        Ok(())
    } else {
        new.set_permissions(fs::Permissions::from_mode(mode))
    }
}

/// Returns the path of the partial file that is used while `path` is written. Returns none if its
/// links cannot be resolved, or lead to an open file of a process, such as `/dev/stdout`.
#[must_use]
pub fn partial_path(path: &Path) -> Option<PathBuf> {
    let target = resolve_links(path).ok().flatten()?;
    Some(partial_of(&target))
}

fn partial_of(target: &Path) -> PathBuf {
    let mut partial = target.as_os_str().to_owned();
    partial.push(PARTIAL);
    partial.into()
}

/// The folder that contains a file; `.` for a bare file name.
#[must_use]
pub fn folder_of(path: &Path) -> &Path {
    let folder = path.parent();
    let folder = folder.filter(|folder| !folder.as_os_str().is_empty());
    folder.unwrap_or(Path::new("."))
}

/// Follows the symbolic links of a path, even if the file at the end does not exist yet. Returns
/// none if the path leads to an open file of a process below `/proc`, which cannot be replaced.
fn resolve_links(path: &Path) -> io::Result<Option<PathBuf>> {
    // The errors for a path that is not a symbolic link, or does not exist.
    const NOT_A_LINK: [io::ErrorKind; 2] = [io::ErrorKind::InvalidInput, io::ErrorKind::NotFound];
    let mut path = path.to_owned();
    for _ in 0..=LINKS_MAX {
        let folder = fs::canonicalize(folder_of(&path))?;
        if folder.starts_with("/proc") {
            return Ok(None);
        }
        match fs::read_link(&path) {
            Ok(next) => path = folder.join(next),
            Err(error) if NOT_A_LINK.contains(&error.kind()) => return Ok(Some(path)),
            Err(error) => return Err(error),
        }
    }
    Err(io::Error::other("too many symbolic links"))
}

impl Write for AtomicFileWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.writer.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.writer.flush()
    }
}

impl Drop for AtomicFileWriter {
    fn drop(&mut self) {
        if !self.in_place {
            // If the partial file cannot be deleted, the next process that writes the same file
            // overwrites it.
            let _ = fs::remove_file(&self.partial);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::{fd::AsRawFd as _, unix::fs::symlink};

    use super::*;

    fn names(folder: &Path) -> Vec<String> {
        let names = fs::read_dir(folder).expect("a folder").map(|entry| {
            let name = entry.expect("an entry").file_name();
            name.into_string().expect("text")
        });
        let mut names: Vec<_> = names.collect();
        names.sort();
        names
    }

    #[test]
    fn a_file_appears_when_it_is_whole_and_is_replaced_only_if_that_is_wanted() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("a");
        let mut file = AtomicFileWriter::create(&path, false).expect("begun");
        file.write_all(b"one").expect("written");
        assert_eq!(names(folder.path()), ["a.partial"]);
        let second = AtomicFileWriter::create(&path, false).expect_err("busy");
        assert!(matches!(second, AtomicFileError::Busy(_)), "{second}");
        file.put_in_place().expect("in place");
        assert_eq!(fs::read(&path).expect("a file"), b"one");
        assert_eq!(fs::metadata(&path).expect("a file").mode() & 0o777, 0o600);

        let again = AtomicFileWriter::create(&path, false).expect_err("there");
        assert!(matches!(again, AtomicFileError::Exists(_)), "{again}");
        // The test creates the partial file that an interrupted process would leave.
        fs::write(folder.path().join("a.partial"), b"something longer").expect("written");
        let mut file = AtomicFileWriter::create(&path, true).expect("begun");
        file.write_all(b"two").expect("written");
        file.put_in_place().expect("in place");
        assert_eq!(fs::read(&path).expect("a file"), b"two");

        drop(AtomicFileWriter::create(&path, true).expect("begun"));
        assert_eq!(names(folder.path()), ["a"]);
    }

    #[test]
    fn a_link_stays_and_its_target_is_replaced() {
        let folder = tempfile::tempdir().expect("a folder");
        let elsewhere = folder.path().join("elsewhere");
        fs::create_dir(&elsewhere).expect("a folder");
        fs::write(elsewhere.join("old"), b"old").expect("written");
        for (link, to) in [
            ("one", "elsewhere/old"),
            ("two", "one"),
            ("dangling", "elsewhere/new"),
        ] {
            let link = folder.path().join(link);
            symlink(to, &link).expect("a link");
            let mut file = AtomicFileWriter::create(&link, true).expect("begun");
            file.write_all(to.as_bytes()).expect("written");
            file.put_in_place().expect("in place");
            assert_eq!(fs::read_link(&link).expect("still a link"), Path::new(to));
            assert_eq!(fs::read(&link).expect("a file"), to.as_bytes());
        }
        assert_eq!(names(&elsewhere), ["new", "old"]);
        let refused =
            AtomicFileWriter::create(&folder.path().join("one"), false).expect_err("there");
        assert!(matches!(refused, AtomicFileError::Exists(_)), "{refused}");
    }

    #[test]
    fn only_regular_files_are_replaced() {
        let folder = tempfile::tempdir().expect("a folder");
        let link = folder.path().join("link");
        symlink("/dev/null", &link).expect("a link");
        let open = File::create(folder.path().join("open")).expect("a file");
        let open = PathBuf::from(format!("/proc/self/fd/{}", open.as_raw_fd()));
        for special in [Path::new("/dev/null"), &link, &open] {
            for replace in [false, true] {
                let refused = AtomicFileWriter::create(special, replace).expect_err("special");
                assert!(matches!(refused, AtomicFileError::Special(_)), "{refused}");
            }
        }
        let refused = AtomicFileWriter::create(folder.path(), true).expect_err("a folder");
        assert!(
            matches!(refused, AtomicFileError::Directory(_)),
            "{refused}"
        );
        assert_eq!(names(folder.path()), ["link", "open"]);
    }

    #[test]
    fn a_replaced_file_keeps_its_owner_group_and_mode() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("people.csv");
        fs::write(&path, "old").expect("written");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).expect("set");
        // Only root can do this. Other users test the mode alone.
        let _ = std::os::unix::fs::chown(&path, Some(12_345), Some(12_346));
        let access = || {
            fs::metadata(&path)
                .map(|metadata| {
                    (
                        metadata.uid(),
                        metadata.gid(),
                        metadata.mode(),
                        metadata.len(),
                    )
                })
                .expect("a file")
        };
        let (uid, gid, mode, _) = access();
        let writer = AtomicFileWriter::create(&path, true).expect("begun");
        writer.put_in_place().expect("replaced");
        assert_eq!(access(), (uid, gid, mode, 0));
    }
}
