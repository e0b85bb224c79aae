//! The data directory of a server, and the trait [`Disk`], which a simulation implements
//! differently.

use std::{
    fs::{self, DirBuilder, File, OpenOptions, Permissions, TryLockError},
    io::{self, Write as _},
    os::unix::fs::{
        DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _,
    },
    path::{Path, PathBuf},
    sync::Arc,
};

use rustix::{
    fs::fstatvfs,
    io::Errno,
    process::{Resource, geteuid, getrlimit},
};
use serde::{Deserialize, Serialize};

use super::{
    advice::remedy,
    cluster_secrets::{self, CLUSTER_SECRETS},
    format::DIRECTORY_FORMATS,
    fsync,
    log::{DurableRaftLog, LogOptions},
    page_cache,
    planted::{PlantedStorageBug, is_planted},
    replacement,
    state_file::{OnDiskStateFile, RandomAccessStateFile},
    store::{DAMAGED_STATE, DIFFERING_STATE, STATE},
    wal::FileBackedRaftLog,
};

/// Identity of this server in its cluster, as the file `identity.json` stores it. The server writes
/// the file when it joins the cluster, and updates it at each start and when its knowledge of the
/// members changes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerIdentity {
    /// Format version of the data directory.
    pub format_version: u32,
    /// UUID of the cluster to which the server belongs.
    pub cluster_id: String,
    /// Server id, which the cluster has assigned. A server id is never reused.
    pub server_id: u64,
    /// Name of the server, which the admin has chosen. The server's certificate contains the same
    /// name.
    pub name: String,
    /// Whether the server has ever written its log or state. If so and both are missing, they were
    /// removed, and the server must not continue under its old id.
    pub formed: bool,
    /// Number of times that the server has started since it joined the cluster. An outdated copy of
    /// the data directory is recognised by its lower number.
    #[serde(default)]
    pub starts: u64,
    /// Start marks of the last starts, the newest first. They tell this data directory from a copy
    /// of it that has the same `starts`.
    #[serde(default)]
    pub marks: StartMarks,
    /// Why the server must never run with this data directory again, although it is still a member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_refusal: Option<StoredStartRefusal>,
    /// Log index of the checkpoint from which the last starts began to apply the log.
    #[serde(default)]
    pub replay_checkpoint: u64,
    /// Number of starts that began at `replay_checkpoint`.
    #[serde(default)]
    pub replay_attempts: u32,
    /// Log index of the last committed cluster membership that is known to include this server.
    pub member_as_of: Option<u64>,
    /// Whether the cluster has removed this server. If so, the server must not continue under its
    /// id.
    #[serde(default)]
    pub removed: bool,
    /// The last known members of the cluster, including this server. The server contacts them when
    /// its state does not contain the members.
    #[serde(default)]
    pub members: Vec<IdentityFileClusterMember>,
}

impl ServerIdentity {
    /// Whether this server is known to be the only member of its cluster.
    #[must_use]
    pub fn is_alone(&self) -> bool {
        matches!(&self.members[..], [only] if only.server_id == self.server_id)
    }
}

/// A *start mark* is a random number that a server chooses at each start. These are the marks of
/// consecutive starts, the newest first; 0 if unknown.
pub type StartMarks = [u64; 8];

/// Reason why a data directory must not be used in its cluster any more, with a description of the
/// evidence.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StoredStartRefusal {
    /// The data directory is missing votes or changes that its server has acknowledged.
    Outdated(String),
    /// The data directory has changes that the cluster does not have.
    Diverged(String),
}

/// A member of the cluster, as the identity file of this server describes it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdentityFileClusterMember {
    /// Server id of the member.
    pub server_id: u64,
    /// Name of the member server.
    pub name: String,
    /// Address at which the member accepts connections from other servers: `host:port`.
    pub peer_address: String,
    /// Address at which the member accepts connections from clients: `host:port`.
    pub client_address: String,
    /// Minimum start count, Raft term and log index that this member must have on its disk, because
    /// it has acknowledged them.
    #[serde(default)]
    pub acknowledged: ExpectedProgress,
    /// Peer address of this member in the Raft log. It is set if an admin has changed the address
    /// while the servers were stopped and the log does not contain the new one yet.
    #[serde(default)]
    pub moved_from: Option<String>,
}

/// Minimum start count, Raft term and log index that a server must have on its disk, because it has
/// acknowledged them. If the server later reports lower values, it has lost data or runs with an
/// outdated copy.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpectedProgress {
    /// Number of times that the server has started.
    pub starts: u64,
    /// Start mark (a random number) of the server's last start; 0 if unknown. Two servers that run
    /// with copies of the same data directory have different marks.
    pub mark: u64,
    /// Start marks of the starts before the last one. An older copy of the data directory has
    /// others, however often it is started.
    #[serde(default)]
    pub earlier_marks: StartMarks,
    /// Highest Raft term in which the server is known to have voted.
    pub term: u64,
    /// Log index of a committed entry that the server is known to have stored.
    pub index: u64,
    /// Raft term of an entry, at `index` or later, that the server is known to have stored; 0 if
    /// unknown.
    #[serde(default)]
    pub committed_term: u64,
}

/// Reason why a data directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum DataDirError {
    /// Another process uses the data directory.
    #[error("data directory {path} is in use by another server")]
    Locked {
        /// Path of the data directory that another process uses.
        path: String,
    },
    /// The given path is not a data directory.
    #[error("{path} is not the data directory of a server")]
    Foreign {
        /// The path that is not a data directory.
        path: String,
    },
    /// The data directory has a format version that this binary cannot read.
    #[error(
        "data directory {path} has format version {found}; this binary reads {DIRECTORY_FORMATS}"
    )]
    Format {
        /// Path of the data directory with the unsupported format version.
        path: String,
        /// Format version of the data directory.
        found: u32,
    },
    /// A file in the data directory cannot be read or written.
    #[error("data directory {path}: cannot {action}: {error}")]
    Io {
        /// Path of the data directory with the file that cannot be read or written.
        path: String,
        /// The file operation that failed.
        action: &'static str,
        /// Error of the operating system for the failed file operation.
        error: io::Error,
        /// Advice for the admin on how to fix the error.
        remedy: &'static str,
    },
}

impl DataDirError {
    /// Creates the error for a failed `action` in the data directory at `path`.
    pub(super) fn io(
        path: &Path,
        action: &'static str,
        error: io::Error,
        remedy: &'static str,
    ) -> Self {
        let path = path.display().to_string();
        Self::Io {
            path,
            action,
            error,
            remedy,
        }
    }

    /// Advice for the admin on how to fix the problem with the data directory.
    #[must_use]
    pub fn hint(&self) -> &'static str {
        match self {
            Self::Locked { .. } => {
                "stop that server first; each server needs its own data directory"
            }
            Self::Foreign { .. } => {
                "the directory set as `data_dir` in the server's configuration, such as /var/lib/quorid"
            }
            Self::Format { found: 1, .. } => {
                "restore it as a new cluster, with all accounts and passwords: quorid restore DATA_DIR \
                 --server-config FILE"
            }
            Self::Format { .. } => "run the version of quorid that wrote it, or a newer one",
            Self::Io { remedy, .. } => remedy,
        }
    }
}

/// Adds the path to a disk error, and its likely cause if one is known.
fn with_cause(path: &Path, error: &io::Error) -> io::Error {
    let shown = path.display();
    let cause = likely_cause(path, error).map_or(String::new(), |cause| format!(" ({cause})"));
    io::Error::new(error.kind(), format!("{shown}: {error}{cause}"))
}

/// Explains a disk error by a file with another owner, or by the limit of open files.
fn likely_cause(path: &Path, error: &io::Error) -> Option<String> {
    if error.kind() == io::ErrorKind::PermissionDenied {
        let uid = geteuid().as_raw();
        let (path, owner) = find_foreign_file(path, uid)?;
        let path = path.display();
        return Some(format!(
            "{path} belongs to user {owner}, but the server runs as user {uid}"
        ));
    }
    if error.raw_os_error() == Some(Errno::MFILE.raw_os_error()) {
        let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        return Some(format!(
            "this process is limited to {limit} open files; set the limit with LimitNOFILE= in its unit, or with \
             ulimit -n"
        ));
    }
    None
}

/// Finds a file or folder at or below `path` that does not belong to `user`. Returns its path and
/// the id of its owner.
fn find_foreign_file(path: &Path, user: u32) -> Option<(PathBuf, u32)> {
    // Symbolic links are not followed, because they could form a loop.
    let metadata = fs::symlink_metadata(path).ok()?;
    if metadata.uid() != user {
        return Some((path.to_owned(), metadata.uid()));
    }
    if !metadata.is_dir() {
        return None;
    }
    let mut below = fs::read_dir(path).ok()?.filter_map(Result::ok);
    below.find_map(|entry| find_foreign_file(&entry.path(), user))
}

/// The disk with the log, the state, the identity and the cluster secrets of a server. File names
/// contain no folders.
pub trait Disk: Send + Sync + 'static {
    /// Opens the server's Raft log. Creates it if it does not exist.
    fn open_log(&self, options: &LogOptions) -> io::Result<Arc<dyn DurableRaftLog>>;
    /// Opens a state file. Creates it if it does not exist. With `empty`, removes its content.
    fn open_state(&self, name: &str, empty: bool) -> io::Result<Box<dyn RandomAccessStateFile>>;
    /// Renames a file and replaces an existing file with the new name. The change is on disk when
    /// this returns.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;
    /// Removes a file of the data directory, if it exists.
    fn remove(&self, name: &str) -> io::Result<()>;
    /// Removes all files of the data directory whose names begin with this text.
    fn remove_all(&self, prefix: &str) -> io::Result<()>;
    /// Reads the identity of the server; `None` if the server has not joined a cluster yet.
    fn identity(&self) -> io::Result<Option<ServerIdentity>>;
    /// Stores the identity of the server. The identity is on disk when this returns.
    fn save_identity(&self, identity: &ServerIdentity) -> io::Result<()>;
    /// Reads the cluster secrets, the newest first; none if the server has none. An error states
    /// the path of the file.
    fn cluster_secrets(&self) -> io::Result<Vec<[u8; 32]>>;
    /// Replaces the stored cluster secrets by at most
    /// [`CLUSTER_SECRETS_MAX`](super::CLUSTER_SECRETS_MAX) new ones, the newest first. They are on
    /// disk when this returns.
    fn save_cluster_secrets(&self, secrets: &[[u8; 32]]) -> io::Result<()>;
    /// The [values that may be cluster secrets](super::secret_candidates) in damaged or copied
    /// files.
    fn secret_candidates(&self) -> Vec<[u8; 32]> {
        Vec::new()
    }
    /// Total size of the state's files in bytes.
    fn state_bytes(&self) -> u64;
    /// Free disk space that the server can use, in bytes.
    fn free_bytes(&self) -> io::Result<u64>;
    /// Fails if the log or the state was removed or replaced while the server runs. The open files
    /// would still work, but their data would be lost when the server stops.
    fn check_not_replaced(&self) -> io::Result<()>;
    /// Path of the data directory, for files that are not part of its format. A simulated disk has
    /// none.
    fn local_path(&self) -> Option<&Path> {
        None
    }
}

/// A locked data directory on a real disk. Dropping this value releases the lock.
#[derive(Debug)]
pub struct DataDirectory {
    path: PathBuf,
    /// Open lock file of the data directory. Closing it releases the lock.
    lock: File,
}

pub(super) const IDENTITY: &str = "identity.json";
/// Name of the field with the checksum in the JSON file of the server's identity.
const CHECKSUM: &str = "checksum";
pub(super) const LOCK: &str = "lock";
/// Advice for the admin when the data directory itself cannot be used.
const ACCESS_ADVICE: &str = "check that the directory belongs to the user who runs the server and that its disk has \
    free space";
/// Advice for the admin when the disk of the data directory is full.
pub const FULL_DISK_ADVICE: &str = "free up space on that disk or enlarge it, and start the server \
    again; do not remove anything from the data directory";
pub(super) const LOG: &str = "log";

impl DataDirectory {
    /// Opens and locks a data directory. Creates it if it does not exist. The directory gets the
    /// mode 0700.
    pub fn open(path: &Path) -> Result<Self, DataDirError> {
        let lock = make_and_lock(path)?;
        create_directory(&path.join(LOG)).map_err(inaccessible(path, "create its log folder"))?;
        let directory = Self {
            path: path.to_owned(),
            lock,
        };
        directory
            .check_room()
            .map_err(|error| DataDirError::io(path, "write to it", error, FULL_DISK_ADVICE))?;
        check_identity(path)?;
        Ok(directory)
    }

    /// Writes and removes a test file, so that the server reports a full disk at startup and not at
    /// the first write of a client.
    fn check_room(&self) -> io::Result<()> {
        let name = "room-check";
        let mut file = private()
            .create(true)
            .truncate(true)
            .open(self.path.join(name))?;
        let written = file
            .write_all(&[0x51; 1 << 20])
            .and_then(|()| fsync::sync_data(&file));
        // Measure the free space while the test file exists, and remove it even if writing failed.
        let free = self.free_bytes();
        drop(file);
        self.remove(name)?;
        written.map_err(|error| match free {
            Ok(free) if error.kind() == io::ErrorKind::StorageFull => {
                let why = format!("{error}; its disk has {free} bytes free");
                io::Error::new(error.kind(), why)
            }
            Ok(_) | Err(_) => error,
        })
    }

    fn sync(&self) -> io::Result<()> {
        sync(&self.path)
    }
}

/// Syncs the names of the files in a directory.
pub(super) fn sync(directory: &Path) -> io::Result<()> {
    fsync::sync_all(&File::open(directory)?)
}

/// Creates a directory and its missing parents with mode 0700, and syncs their names.
pub(super) fn create_directory(path: &Path) -> io::Result<()> {
    let path = std::path::absolute(path)?;
    let missing = path.ancestors().take_while(|path| !path.exists()).count();
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(&path)?;
    // The name of a directory is stored in its parent, so sync the parent of each new one.
    for parent in path.ancestors().skip(1).take(missing) {
        match sync(parent) {
            // A parent may be writable without being readable.
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {}
            synced => synced?,
        }
    }
    Ok(())
}

/// Removes a file if it exists.
pub(super) fn remove_file(path: &Path) -> io::Result<()> {
    ignore_missing(fs::remove_file(path))
}

/// Treats an operation on a file that does not exist as done.
pub(super) fn ignore_missing<T>(result: io::Result<T>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Converts the error of an action that needs access to the data directory itself.
fn inaccessible(path: &Path, action: &'static str) -> impl FnOnce(io::Error) -> DataDirError {
    move |error| DataDirError::io(path, action, error, ACCESS_ADVICE)
}

/// Creates a data directory if it does not exist, and locks it. If an earlier process was
/// interrupted while it replaced the directory's content, finishes the replacement.
pub(super) fn make_and_lock(path: &Path) -> Result<File, DataDirError> {
    create_directory(path).map_err(inaccessible(path, "create it"))?;
    fs::set_permissions(path, Permissions::from_mode(0o700))
        .map_err(inaccessible(path, "set its mode to 0700"))?;
    let lock = private().create(true).truncate(false).open(path.join(LOCK));
    let lock = lock.map_err(inaccessible(path, "open its lock file"))?;
    lock_directory(path, &lock)?;
    replacement::complete(path).map_err(inaccessible(path, "put its new content in place"))?;
    Ok(lock)
}

/// Locks an existing data directory. If an earlier process was interrupted while it replaced the
/// directory's content, finishes the replacement.
pub(super) fn lock_existing(path: &Path) -> Result<File, DataDirError> {
    // A copy of a data directory may be missing the empty lock file.
    if !path.join(LOCK).exists() && path.join(IDENTITY).exists() && path.join(STATE).exists() {
        let created = private().create(true).truncate(false).open(path.join(LOCK));
        created
            .and_then(|_| replacement::give_to_owner_of(path, &path.join(LOCK)))
            .map_err(inaccessible(path, "create its lock file"))?;
    }
    let lock = OpenOptions::new().read(true).open(path.join(LOCK));
    let lock = lock.map_err(|error| {
        if let io::ErrorKind::NotFound | io::ErrorKind::NotADirectory = error.kind() {
            let path = path.display().to_string();
            return DataDirError::Foreign { path };
        }
        inaccessible(path, "open its lock file")(error)
    })?;
    lock_directory(path, &lock)?;
    replacement::complete(path).map_err(inaccessible(path, "put its new content in place"))?;
    Ok(lock)
}

pub(super) fn lock_directory(path: &Path, lock: &File) -> Result<(), DataDirError> {
    match lock.try_lock() {
        Ok(()) => Ok(()),
        Err(TryLockError::WouldBlock) => Err(DataDirError::Locked {
            path: path.display().to_string(),
        }),
        Err(TryLockError::Error(error)) => Err(inaccessible(path, "lock it")(error)),
    }
}

/// Fails if the identity in the data directory is damaged or has an unsupported format version.
pub(super) fn check_identity(directory: &Path) -> Result<(), DataDirError> {
    let shown = directory.display().to_string();
    match read_identity(directory) {
        Ok(Some(identity)) if !DIRECTORY_FORMATS.supports(identity.format_version) => {
            Err(DataDirError::Format {
                path: shown,
                found: identity.format_version,
            })
        }
        Ok(Some(_) | None) => Ok(()),
        Err(error) => Err(DataDirError::Io {
            path: shown,
            action: "read its identity",
            remedy: remedy(&error, /* is_alone */ false),
            error: with_cause(&directory.join(IDENTITY), &error),
        }),
    }
}

/// Reads the server's identity from a data directory; `None` if the directory has no identity file.
pub fn read_identity(directory: &Path) -> io::Result<Option<ServerIdentity>> {
    let text = match fs::read(directory.join(IDENTITY)) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    let mut value: serde_json::Value = serde_json::from_slice(&text)?;
    let stored_checksum = value.as_object_mut().and_then(|map| map.remove(CHECKSUM));
    let identity: ServerIdentity = serde_json::from_value(value.clone())?;
    // Whether the stored checksum matches the content, with `version` as its format version.
    let checksum_matches_as = |version: u32| {
        let mut value = value.clone();
        if let Some(stored) = value.get_mut("format_version") {
            *stored = version.into();
        }
        stored_checksum == Some(checksum(&value).into())
    };
    // An unsupported format version is no damage: the caller rejects it with its own error. But if
    // the checksum matches once a supported version is put in its place, the version number itself
    // is damaged.
    let is_damaged = if DIRECTORY_FORMATS.supports(identity.format_version) {
        !checksum_matches_as(identity.format_version)
    } else {
        (DIRECTORY_FORMATS.oldest..=DIRECTORY_FORMATS.newest).any(checksum_matches_as)
    };
    if is_damaged {
        let checksum = checksum(&value);
        let why = format!(
            "it was changed or damaged: its content has the checksum {checksum}, not the stored one"
        );
        return Err(io::Error::new(io::ErrorKind::InvalidData, why));
    }
    Ok(Some(identity))
}

/// Checksum of a server's identity as 8 hexadecimal digits. The caller has removed the checksum
/// field from the identity.
fn checksum(identity: &serde_json::Value) -> String {
    format!("{:08x}", crc32fast::hash(identity.to_string().as_bytes()))
}

/// Reads the cluster secrets from a data directory, the newest first; none if the directory has
/// none. An error states the path of the file.
pub(super) fn read_cluster_secrets(directory: &Path) -> io::Result<Vec<[u8; 32]>> {
    let path = directory.join(CLUSTER_SECRETS);
    match fs::read(&path) {
        Ok(content) => cluster_secrets::decode(&content),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(error),
    }
    .map_err(|error| with_cause(&path, &error))
}

/// Replaces the cluster secrets in a data directory. They are on disk when this returns. A file
/// that cannot be read is kept under another name.
pub(super) fn write_cluster_secrets(directory: &Path, secrets: &[[u8; 32]]) -> io::Result<()> {
    if read_cluster_secrets(directory).is_err() {
        cluster_secrets::set_aside(directory)?;
        sync(directory)?;
    }
    let content = cluster_secrets::encode(secrets);
    write_file(directory, CLUSTER_SECRETS, &content)
}

/// Writes a file of the data directory, or replaces it atomically. The file is on disk when this
/// returns.
pub(super) fn write_file(directory: &Path, name: &str, content: &[u8]) -> io::Result<()> {
    let new = directory.join(format!("{name}.new"));
    let mut file = private().create(true).truncate(true).open(&new)?;
    file.write_all(content)?;
    // If root runs a command, the file must still belong to the user who runs the server.
    if geteuid().is_root() {
        replacement::give_to_owner_of(directory, &new)?;
    }
    if !is_planted(PlantedStorageBug::RenamedBeforeSync) {
        fsync::sync_all(&file)?;
    }
    fs::rename(&new, directory.join(name))?;
    sync(directory)
}

/// Options to read and write a file that, if it is new, only its owner can access.
pub(super) fn private() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.read(true).write(true).mode(0o600);
    options
}

impl Disk for DataDirectory {
    fn open_log(&self, options: &LogOptions) -> io::Result<Arc<dyn DurableRaftLog>> {
        let folder = self.path.join(LOG);
        let log = FileBackedRaftLog::open(&folder, options)
            .map_err(|error| with_cause(&folder, &error))?;
        Ok(Arc::new(log))
    }

    fn open_state(&self, name: &str, empty: bool) -> io::Result<Box<dyn RandomAccessStateFile>> {
        let file = private()
            .create(true)
            .truncate(empty)
            .open(self.path.join(name))?;
        self.sync()?;
        // After a failed sync, the page cache can have data that is not on disk. Evict it, so that
        // reads show what the disk has.
        if !empty {
            page_cache::sync_and_evict(&self.path.join(name))?;
        }
        Ok(Box::new(OnDiskStateFile::new(file)?))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        fs::rename(self.path.join(from), self.path.join(to))?;
        self.sync()
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        remove_file(&self.path.join(name))
    }

    fn remove_all(&self, prefix: &str) -> io::Result<()> {
        for entry in fs::read_dir(&self.path)? {
            let name = entry?.file_name();
            if let Some(name) = name.to_str().filter(|name| name.starts_with(prefix)) {
                self.remove(name)?;
            }
        }
        Ok(())
    }

    fn identity(&self) -> io::Result<Option<ServerIdentity>> {
        read_identity(&self.path)
    }

    fn save_identity(&self, identity: &ServerIdentity) -> io::Result<()> {
        let mut value = serde_json::to_value(identity)?;
        let checksum = checksum(&value);
        if let Some(map) = value.as_object_mut() {
            map.insert(CHECKSUM.to_owned(), checksum.into());
        }
        write_file(&self.path, IDENTITY, &serde_json::to_vec_pretty(&value)?)
    }

    fn cluster_secrets(&self) -> io::Result<Vec<[u8; 32]>> {
        read_cluster_secrets(&self.path)
    }

    fn save_cluster_secrets(&self, secrets: &[[u8; 32]]) -> io::Result<()> {
        write_cluster_secrets(&self.path, secrets)
    }

    fn secret_candidates(&self) -> Vec<[u8; 32]> {
        cluster_secrets::secret_candidates(&self.path)
    }

    fn state_bytes(&self) -> u64 {
        let Ok(entries) = fs::read_dir(&self.path) else {
            return 0;
        };
        entries
            .filter_map(Result::ok)
            .filter(|entry| entry.file_name().as_encoded_bytes().ends_with(b".redb"))
            .filter_map(|entry| entry.metadata().ok())
            // Count the allocated 512-byte blocks. The length would be too high, because the file
            // is sparse and doubles its length as it grows.
            .map(|metadata| metadata.blocks() * 512)
            .sum()
    }

    fn local_path(&self) -> Option<&Path> {
        Some(&self.path)
    }

    fn free_bytes(&self) -> io::Result<u64> {
        let space = fstatvfs(&self.lock)?;
        // Free space that is reserved for root does not count.
        Ok(space.f_bavail.saturating_mul(space.f_frsize))
    }

    fn check_not_replaced(&self) -> io::Result<()> {
        let error_at = |name: &str, why: io::Error| {
            let path = self.path.join(name);
            io::Error::new(why.kind(), format!("{}: {why}", path.display()))
        };
        let metadata =
            |name: &str| fs::metadata(self.path.join(name)).map_err(|why| error_at(name, why));
        // If the path of the lock file leads to another inode than the open lock file, the whole
        // directory was replaced. The log and the state only have to exist.
        let held_lock = self.lock.metadata()?;
        let lock_at_path = metadata(LOCK)?;
        if (held_lock.dev(), held_lock.ino()) != (lock_at_path.dev(), lock_at_path.ino()) {
            let why = io::Error::other("it was replaced by another directory");
            return Err(error_at("", why));
        }
        metadata(LOG)?;
        // The running server keeps using the state file after it has renamed it to one of these.
        let is_set_aside = || metadata(DAMAGED_STATE).is_ok() || metadata(DIFFERING_STATE).is_ok();
        match metadata(STATE) {
            Err(why) if !is_set_aside() => Err(why),
            Ok(_) | Err(_) => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests;
