//! Replaces the whole content of a data directory atomically, even if the process is interrupted.
//!
//! The directory itself may be the root of a disk, which cannot be renamed. So the replacement uses
//! folders inside it:
//!
//! 1. The new content is prepared in `next.partial`.
//! 2. When it is complete and on disk, that folder is renamed to `next`. This is the commit point.
//! 3. Each old file is moved into `replaced`, and its successor out of `next`. After an
//!    interruption, the next process that opens the directory finishes this.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::{MetadataExt as _, lchown},
    path::{Path, PathBuf},
    sync::Arc,
};

use super::{
    cluster_secrets::with_newest,
    disk::{self, DataDirError, DataDirectory, IDENTITY, LOCK, LOG, ServerIdentity, sync},
    log::RaftLogPosition,
    store::{DAMAGED_STATE, STATE},
    wal::tail::LogTail,
};

/// Name of the folder in which the new content of a data directory is prepared.
const PARTIAL: &str = "next.partial";
/// Name of the folder with the complete new content of a data directory.
const NEXT: &str = "next";
/// Name of the folder to which the previous content of a data directory is moved.
const REPLACED: &str = "replaced";

const REPLACED_LOG: &str = "replaced/log";

/// The files and folders of a data directory, in the order in which they are replaced. The identity
/// is the last one, because a log and a state without an identity are not used. The cluster secrets
/// stay as they are.
const PARTS: [&str; 4] = [LOG, STATE, DAMAGED_STATE, IDENTITY];

/// A replacement of a data directory's content. The directory is locked until this value is
/// dropped. Without a call of [`put_in_place`](Self::put_in_place), the directory keeps its old
/// content.
#[derive(Debug)]
pub struct DataDirectoryReplacement {
    path: PathBuf,
    _lock: File,
}

impl DataDirectoryReplacement {
    /// Begins to replace the content of a data directory. Creates the directory if it does not
    /// exist.
    pub fn begin(path: &Path) -> Result<Self, DataDirError> {
        let lock = disk::make_and_lock(path)?;
        let replacement = Self {
            path: path.to_owned(),
            _lock: lock,
        };
        if exists(&path.join(REPLACED)) {
            let why =
                format!("`{REPLACED}` in it still has the content from an earlier replacement");
            let error = io::Error::new(io::ErrorKind::AlreadyExists, why);
            let remedy = "move that folder elsewhere, or remove it if it is no longer needed";
            return Err(DataDirError::io(path, "replace its content", error, remedy));
        }
        disk::create_directory(&replacement.partial()).map_err(|error| {
            let remedy =
                "check that the directory belongs to this user and that its disk has free space";
            DataDirError::io(path, "create a folder for its new content", error, remedy)
        })?;
        Ok(replacement)
    }

    /// Identity of the server in the old content of the data directory; `None` if it has none.
    pub fn identity(&self) -> io::Result<Option<ServerIdentity>> {
        disk::read_identity(&self.path)
    }

    /// Reads the entries of the old log after a checkpoint, also if the log is damaged.
    pub fn log_after(&self, checkpoint: Option<RaftLogPosition>) -> io::Result<LogTail> {
        LogTail::read(&self.path.join(LOG), checkpoint)
    }

    /// Copies the state from the old content of the data directory into the new content, if there
    /// is one.
    pub fn copy_state(&self) -> io::Result<()> {
        let copied = fs::copy(self.path.join(STATE), self.partial().join(STATE));
        disk::ignore_missing(copied)
    }

    /// Moves the state of another data directory on the same disk into the new content.
    pub fn move_state_from(&self, other: &Path) -> io::Result<()> {
        fs::rename(other.join(STATE), self.partial().join(STATE))
    }

    /// Adds a cluster secret to those in the data directory. The secrets are not replaced with the
    /// rest of the directory's content, because a new cluster with the old state still needs them.
    pub fn add_cluster_secret(&self, secret: [u8; 32]) -> io::Result<()> {
        // An unreadable file counts as empty. Writing renames a damaged file instead of overwriting
        // it.
        let stored = disk::read_cluster_secrets(&self.path).unwrap_or_default();
        disk::write_cluster_secrets(&self.path, &with_newest(secret, &stored))
    }

    /// Opens the new content as a data directory. The caller must close it before
    /// [`put_in_place`](Self::put_in_place).
    pub fn open(&self) -> Result<Arc<DataDirectory>, DataDirError> {
        DataDirectory::open(&self.partial()).map(Arc::new)
    }

    /// Replaces the old content of the data directory by the new content. Returns the folder with
    /// the old content, if there was any. After an error, the new content may already be valid;
    /// then the next process that opens the directory finishes the replacement.
    pub fn put_in_place(self) -> io::Result<Option<PathBuf>> {
        let partial = self.partial();
        fs::remove_file(partial.join(LOCK))?;
        give_to_owner_of(&self.path, &partial)?;
        give_to_owner_of(&self.path, &self.path.join(LOCK))?;
        sync(&partial.join(LOG))?;
        sync(&partial)?;
        // This rename is the commit point, so the new content must be synced before it.
        fs::rename(&partial, self.path.join(NEXT))?;
        sync(&self.path)?;
        complete(&self.path)?;
        let replaced = self.path.join(REPLACED);
        Ok(replaced.exists().then_some(replaced))
    }

    fn partial(&self) -> PathBuf {
        self.path.join(PARTIAL)
    }
}

impl Drop for DataDirectoryReplacement {
    fn drop(&mut self) {
        // If the folder with the incomplete new content cannot be removed now, the next process
        // that opens the data directory removes it.
        let _ = remove_partial(&self.path);
    }
}

/// Finishes an interrupted replacement of a data directory's content, if the new content is
/// complete. Removes incomplete new content.
pub(super) fn complete(path: &Path) -> io::Result<()> {
    remove_partial(path)?;
    while let Some(step) = next_step(path)? {
        step.take(path)?;
    }
    Ok(())
}

fn remove_partial(path: &Path) -> io::Result<()> {
    disk::ignore_missing(fs::remove_dir_all(path.join(PARTIAL)))
}

/// One step of the replacement of a data directory's content. The files in the directory alone
/// determine the next step, so the replacement can continue after a crash.
#[derive(Debug, PartialEq, Eq)]
enum ReplacementStep {
    /// Moves a part of the old content into the folder `REPLACED`.
    SetAside(&'static str),
    /// Moves a part of the new content from the folder `NEXT` into the data directory.
    PutInPlace(&'static str),
    /// Removes an empty folder for old content.
    RemoveEmpty(&'static str),
    /// Removes the folder `NEXT`, which ends the replacement.
    RemoveNext,
}

/// The next step; `None` if no committed replacement is in progress.
fn next_step(path: &Path) -> io::Result<Option<ReplacementStep>> {
    let next = path.join(NEXT);
    if !exists(&next) {
        return Ok(None);
    }
    for name in PARTS {
        // Once the old part was set aside, one of the same name in the data directory is new.
        let was_set_aside = exists(&path.join(REPLACED).join(name));
        let has_successor = exists(&next.join(name));
        // A damaged state file has no successor, but goes with the old content.
        let is_outdated = has_successor || name == DAMAGED_STATE;
        if is_outdated && !was_set_aside && exists(&path.join(name)) {
            return Ok(Some(ReplacementStep::SetAside(name)));
        }
        if has_successor {
            return Ok(Some(ReplacementStep::PutInPlace(name)));
        }
    }
    // Even an unused data directory has a log folder. It is not worth keeping if it is empty.
    for name in [REPLACED_LOG, REPLACED] {
        let folder = path.join(name);
        if exists(&folder) && fs::read_dir(&folder)?.next().is_none() {
            return Ok(Some(ReplacementStep::RemoveEmpty(name)));
        }
    }
    Ok(Some(ReplacementStep::RemoveNext))
}

/// Like [`Path::exists`], but also true for a broken symbolic link.
fn exists(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok()
}

impl ReplacementStep {
    fn take(self, path: &Path) -> io::Result<()> {
        let next = path.join(NEXT);
        let replaced = path.join(REPLACED);
        match self {
            Self::SetAside(name) => {
                if !replaced.exists() {
                    disk::create_directory(&replaced)?;
                    give_to_owner_of(path, &replaced)?;
                }
                fs::rename(path.join(name), replaced.join(name))?;
                sync(&replaced)?;
            }
            Self::PutInPlace(name) => {
                fs::rename(next.join(name), path.join(name))?;
                sync(&next)?;
            }
            Self::RemoveEmpty(name) => fs::remove_dir(path.join(name))?,
            Self::RemoveNext => fs::remove_dir_all(&next)?,
        }
        sync(path)
    }
}

/// Changes the owner of a file or folder, with its content, to the owner of the data directory.
/// This is needed when root runs a command for the user who runs the server.
pub(super) fn give_to_owner_of(directory: &Path, path: &Path) -> io::Result<()> {
    let owner = fs::metadata(directory)?;
    let file = fs::symlink_metadata(path)?;
    if (owner.uid(), owner.gid()) != (file.uid(), file.gid()) {
        lchown(path, Some(owner.uid()), Some(owner.gid()))?;
    }
    if file.is_dir() {
        for entry in fs::read_dir(path)? {
            give_to_owner_of(directory, &entry?.path())?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{DIRECTORY_FORMATS, disk::Disk};

    fn identity(server_id: u64) -> ServerIdentity {
        ServerIdentity {
            format_version: DIRECTORY_FORMATS.newest,
            cluster_id: format!("cluster {server_id}"),
            server_id,
            name: "s1".to_owned(),
            formed: true,
            ..ServerIdentity::default()
        }
    }

    /// Writes an identity, a state and a log that contain this server id.
    fn fill(directory: &DataDirectory, path: &Path, server_id: u64) {
        directory
            .save_identity(&identity(server_id))
            .expect("written");
        for name in [STATE, "log/entries"] {
            fs::write(path.join(name), format!("{name} of {server_id}")).expect("written");
        }
    }

    fn holds(path: &Path, server_id: u64) {
        let found = disk::read_identity(path).expect("read").expect("one");
        assert_eq!(found.server_id, server_id);
        for name in [STATE, "log/entries"] {
            let text = fs::read_to_string(path.join(name)).expect("a file");
            assert_eq!(text, format!("{name} of {server_id}"));
        }
    }

    /// Creates a data directory whose new content is complete but not moved yet, as after a power
    /// cut at that moment.
    fn with_next(folder: &Path) -> PathBuf {
        let path = folder.join("data");
        fill(&DataDirectory::open(&path).expect("opened"), &path, 1);
        fs::write(path.join(DAMAGED_STATE), "damaged").expect("written");
        let replacement = DataDirectoryReplacement::begin(&path).expect("begun");
        let partial = replacement.partial();
        fill(&replacement.open().expect("opened"), &partial, 2);
        fs::rename(&partial, path.join(NEXT)).expect("renamed");
        path
    }

    #[test]
    fn new_content_is_complete_after_a_power_cut_at_any_step() {
        let mut steps = 0;
        loop {
            let folder = tempfile::tempdir().expect("a folder");
            let path = with_next(folder.path());
            let mut left = steps;
            while left > 0
                && let Some(step) = next_step(&path).expect("a step")
            {
                step.take(&path).expect("taken");
                left -= 1;
            }
            // Both `lock_existing` and `open` must finish an interrupted replacement of the data
            // directory's content.
            match steps % 2 {
                0 => drop(disk::lock_existing(&path).expect("opened")),
                _ => drop(DataDirectory::open(&path).expect("opened")),
            }
            holds(&path, 2);
            holds(&path.join(REPLACED), 1);
            assert!(!path.join(DAMAGED_STATE).exists() && !path.join(NEXT).exists());
            if left > 0 {
                break;
            }
            steps += 1;
        }
        assert!(steps >= 8, "{steps}");
    }

    #[test]
    fn a_directory_stays_as_it_was_until_its_new_content_is_complete() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("data");
        let directory = DataDirectory::open(&path).expect("opened");
        fill(&directory, &path, 1);
        let in_use = DataDirectoryReplacement::begin(&path).expect_err("in use");
        assert!(matches!(in_use, DataDirError::Locked { .. }), "{in_use}");
        drop(directory);
        let replacement = DataDirectoryReplacement::begin(&path).expect("begun");
        let content = replacement.open().expect("opened");
        fill(&content, &replacement.partial(), 2);
        drop((replacement, content));
        holds(&path, 1);
        assert!(!path.join(PARTIAL).exists());

        // A killed process leaves the folder with the incomplete new content behind.
        fs::create_dir(path.join(PARTIAL)).expect("made");
        drop(DataDirectory::open(&path).expect("opened"));
        holds(&path, 1);
        assert!(!path.join(PARTIAL).exists());

        let replacement = DataDirectoryReplacement::begin(&path).expect("begun");
        replacement.copy_state().expect("copied");
        let copy = fs::read_to_string(replacement.partial().join(STATE));
        assert_eq!(copy.expect("a copy"), "state.redb of 1");
        let content = replacement.open().expect("opened");
        fill(&content, &replacement.partial(), 3);
        drop(content);
        let replaced = replacement.put_in_place().expect("in place");
        holds(&path, 3);
        holds(&replaced.expect("there was something"), 1);
        // The first replacement kept the old content of the data directory. A second replacement
        // must not overwrite it.
        DataDirectoryReplacement::begin(&path).expect_err("something is there");
    }

    #[test]
    fn cluster_secrets_stay_when_the_content_is_replaced() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("data");
        let directory = DataDirectory::open(&path).expect("opened");
        fill(&directory, &path, 1);
        let secrets = [[1; 32], [2; 32]];
        directory.save_cluster_secrets(&secrets).expect("written");
        drop(directory);

        let replacement = DataDirectoryReplacement::begin(&path).expect("begun");
        fill(
            &replacement.open().expect("opened"),
            &replacement.partial(),
            2,
        );
        replacement.add_cluster_secret([3; 32]).expect("added");
        let replaced = replacement.put_in_place().expect("in place");
        holds(&path, 2);
        let directory = DataDirectory::open(&path).expect("opened");
        let found = directory.cluster_secrets().expect("read");
        assert_eq!(found, [[3; 32], [1; 32], [2; 32]]);
        let replaced = disk::read_cluster_secrets(&replaced.expect("the old content"));
        assert!(replaced.expect("read").is_empty());
    }

    #[test]
    fn an_empty_directory_leaves_nothing_behind() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("data");
        drop(DataDirectory::open(&path).expect("opened"));
        let replacement = DataDirectoryReplacement::begin(&path).expect("begun");
        fill(
            &replacement.open().expect("opened"),
            &replacement.partial(),
            1,
        );
        assert_eq!(replacement.put_in_place().expect("in place"), None);
        holds(&path, 1);
    }
}
