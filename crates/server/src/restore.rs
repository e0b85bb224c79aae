//! The command `quorid restore`: creates the data directory for the first server of a new cluster
//! from a backup, or from a data directory of format version 1.

mod certificates;
mod format_one;
mod invitations;
mod later;
mod provisioning;
pub mod rebuild;
pub(crate) mod sessions;

use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use quorid_directory::{Certificates, FeatureLevel, Restore, Revision, StateView as _, Time};
use quorid_net::named_server::NamedServer;
use quorid_node::{begin_new_cluster, secrets};
use quorid_runtime::seams::ThreadRandom;
use quorid_state::{DirectoryStore, StateWriteBatch};
use quorid_storage::{
    DataDirError, DataDirectory, DataDirectoryReplacement, Disk, Fault, IntoStorageFault as _,
    LogOptions, ServerIdentity, StateStoreOptions, secret_candidates,
};
use rustix::fs::fstatvfs;

use crate::backup::{
    BackupDecryptionKeys, BackupFileError, BackupReader, VerifiedBackupSummary, check,
};
use crate::certificate_files;
pub use format_one::NonCanonicalAccount;
pub use later::LaterRevocations;

/// Size of the cache for pages of the state during a restore, in bytes. A smaller cache makes the
/// restore slower.
const CACHE_BYTES: usize = 64 << 20;

/// Options for a restore.
#[derive(Debug, Clone, Default)]
pub struct RestoreOptions {
    /// The current time, which marks the end of the period whose changes are lost.
    pub now: Time,
    /// Whether this is a restore drill: a test in which the new cluster opens no outgoing
    /// connections.
    pub is_drill: bool,
    /// The credentials to revoke.
    pub revocations: Revocations,
}

/// What a restore revokes in addition to all sessions and password links.
#[derive(Debug, Clone, Default)]
pub struct Revocations {
    /// Revokes all server certificates issued up to this time, including those of servers that
    /// joined after the backup.
    pub servers: Option<Time>,
    /// Whether to drop the CA key and the server certificates that it signed in advance, because
    /// the cluster gets another CA.
    pub drops_ca: bool,
    /// Public keys that replace the backup keys in the cluster-wide settings, if those have any.
    pub recipients: Option<Vec<String>>,
}

/// Result of restoring a backup: the new cluster of one server.
#[derive(Debug)]
pub struct BackupRestoreSummary {
    /// Summary of the directory that was restored.
    pub content: RestoredDirectorySummary,
    /// Cluster id and server id of the new cluster's first server.
    pub identity: ServerIdentity,
    /// Revision at which the new cluster starts.
    pub revision: u64,
    /// Folder to which the previous content of the data directory was moved, if there was any.
    pub replaced: Option<PathBuf>,
    /// Restored accounts that cannot be found by username, because the current version normalizes
    /// these names differently.
    pub noncanonical: Vec<NonCanonicalAccount>,
    /// Whether single sign-on is set up in the restored directory.
    pub has_sso: bool,
    /// Whether single sign-on needs a cluster secret that neither the backup nor the data directory
    /// had.
    pub lacks_secret: bool,
    /// Feature level of the restored directory.
    pub level: FeatureLevel,
}

/// Summary of the restored directory at the revision of the backup.
#[derive(Debug)]
pub struct RestoredDirectorySummary {
    /// Revision of the directory at which the backup was made.
    pub revision: u64,
    /// The time up to which the restored directory has all changes.
    pub time: Time,
    /// Number of accounts in the restored directory.
    pub accounts: u64,
    /// Number of groups in the restored directory.
    pub groups: u64,
    /// SHA-256 of the restored state, in hexadecimal.
    pub digest: String,
}

/// Reason why the backup could not be restored.
#[derive(Debug, thiserror::Error)]
pub enum BackupRestoreError {
    /// The name or an address of the new cluster's server is invalid.
    #[error("{0}")]
    Server(String),
    /// The backup file cannot be opened, or is not a regular file.
    #[error("cannot read backup `{path}`: {error}")]
    File {
        /// Path of the backup file that cannot be opened.
        path: String,
        /// Error of the operating system while opening the backup file.
        error: io::Error,
    },
    /// The backup file is invalid, damaged or cannot be decrypted.
    #[error("`{path}` cannot be restored: {error}")]
    Backup {
        /// Path of the backup file that cannot be restored.
        path: String,
        /// Reason why the backup file cannot be used.
        error: BackupFileError,
    },
    /// The data directory already belongs to a server.
    #[error(
        "data directory {path} belongs to server {server_id}, {name}, of cluster {cluster_id}; a backup can only be \
         restored into an empty one"
    )]
    InUse {
        /// Path of the data directory that was chosen for the restore, although it belongs to a
        /// server.
        path: String,
        /// Server id of the server to which the data directory chosen for the restore belongs.
        server_id: u64,
        /// Name of the server to which the data directory chosen for the restore belongs.
        name: String,
        /// Id of the cluster to which the data directory chosen for the restore belongs.
        cluster_id: String,
    },
    /// The data directory for the restored state cannot be opened.
    #[error(transparent)]
    Directory(#[from] DataDirError),
    /// The disk has too little free space for the restored state.
    #[error("the restore needs {needed} bytes, but the disk that holds {path} has room for {free}")]
    NoSpace {
        /// Path of the data directory on the full disk.
        path: String,
        /// Size of the rows in the backup, in bytes.
        needed: u64,
        /// Free space on the disk of the data directory, in bytes.
        free: u64,
    },
    /// A disk failed, or the rows of the backup are inconsistent.
    #[error("cannot create the data directory: {0}")]
    Fault(#[from] Fault),
}

impl BackupRestoreError {
    /// Suggestion for the admin on how to solve the problem with the restore, if there is one.
    #[must_use]
    pub fn hint(&self) -> Option<&'static str> {
        match self {
            Self::Backup { error, .. } => error.hint(),
            Self::InUse { .. } => Some(
                "use another --data-dir; or move this data directory elsewhere if its server is no \
                 longer needed",
            ),
            Self::Directory(error) => Some(error.hint()),
            Self::NoSpace { .. } => Some("use another disk, or free up space on this one"),
            Self::Server(_) | Self::File { .. } | Self::Fault(_) => None,
        }
    }
}

/// Creates a data directory from a backup, or from a data directory of format version 1, for a new
/// cluster with this server only.
///
/// Verifies the whole backup first. The old content of the data directory is replaced only when the
/// new content is complete, so an interrupted restore leaves nothing that a server could start
/// with.
pub fn restore(
    from: &Path,
    keys: &BackupDecryptionKeys,
    directory: &Path,
    server: NamedServer,
    options: &RestoreOptions,
) -> Result<BackupRestoreSummary, BackupRestoreError> {
    check_server(&server)?;
    if from.is_dir() {
        format_one::restore(from, directory, server, options)
    } else {
        restore_backup(from, keys, directory, server, options)
    }
}

fn check_server(server: &NamedServer) -> Result<(), BackupRestoreError> {
    server
        .check()
        .map_err(|error| BackupRestoreError::Server(error.to_string()))
}

/// Opens a backup file, and verifies all of it.
pub fn open_verified(
    file: &Path,
    keys: &BackupDecryptionKeys,
) -> Result<(File, VerifiedBackupSummary), BackupRestoreError> {
    let path = file.display().to_string();
    let opened = open_regular_file(file).map_err(|error| BackupRestoreError::File {
        path: path.clone(),
        error,
    })?;
    let backup =
        check(&opened, keys).map_err(|error| BackupRestoreError::Backup { path, error })?;
    Ok((opened, backup))
}

fn restore_backup(
    file: &Path,
    keys: &BackupDecryptionKeys,
    directory: &Path,
    server: NamedServer,
    options: &RestoreOptions,
) -> Result<BackupRestoreSummary, BackupRestoreError> {
    let path = file.display().to_string();
    let unusable = |error| BackupRestoreError::Backup {
        path: path.clone(),
        error,
    };
    let (opened, backup) = open_verified(file, keys)?;

    let replacement = DataDirectoryReplacement::begin(directory)?;
    check_no_server(directory, &replacement)?;
    check_free_space(directory, backup.bytes)?;
    install(directory, replacement, server, options, &backup, |state| {
        let mut loader = state.loader()?;
        io::Seek::rewind(&mut &opened).or_fault("reading the backup again")?;
        let mut reader = BackupReader::open(&opened, keys).map_err(unusable)?;
        while let Some(chunk) = reader.next_chunk().map_err(unusable)? {
            loader.add(&chunk)?;
        }
        // The loaded rows are compared with the row count and checksum from the earlier
        // verification of the backup, because the file may have been changed since.
        state.install(loader.finish(backup.totals)?)?;
        Ok(())
    })
}

/// Runs [`create_cluster`] with the extra steps that a backup or a point-in-time recovery needs,
/// because its state may be out of date. `load` brings the new cluster's state to the content that
/// `backup` describes.
fn install(
    directory: &Path,
    replacement: DataDirectoryReplacement,
    server: NamedServer,
    options: &RestoreOptions,
    backup: &VerifiedBackupSummary,
    load: impl FnOnce(&DirectoryStore) -> Result<(), BackupRestoreError>,
) -> Result<BackupRestoreSummary, BackupRestoreError> {
    if let Some(secret) = backup.cluster_secret() {
        let added = replacement.add_cluster_secret(secret);
        added.or_fault("writing the cluster secret")?;
    }
    let name = server.name.clone();
    let mut restored_certificates = Certificates::default();
    let summary = create_cluster(directory, replacement, server, options, |state| {
        load(state)?;
        // Keep the new cluster from repeating the old one's emails and provisioning, and from
        // accepting credentials that may have been revoked since the backup.
        invitations::fail_queued(state)?;
        provisioning::pause_all(state)?;
        certificates::revoke(state, &options.revocations)?;
        restored_certificates = state.read()?.certificates()?;
        sessions::end_all(state, options.now)?;
        Ok(RestoredDirectorySummary {
            revision: backup.head.revision,
            time: Time(backup.head.time_ms),
            accounts: backup.head.accounts,
            groups: backup.head.groups,
            digest: backup.digest.clone(),
        })
    })?;
    // The server's own certificate may have expired. So its first start needs the file with its
    // renewals, the certificates that were signed for it in advance.
    let saved = certificate_files::save(directory, &name, &restored_certificates);
    saved.or_fault("writing the certificates")?;
    Ok(summary)
}

/// Replaces the content of a data directory by that of a new cluster. Every kind of restore ends
/// here. `fill` copies the restored rows into the new cluster's state, and describes them.
fn create_cluster(
    directory: &Path,
    replacement: DataDirectoryReplacement,
    server: NamedServer,
    options: &RestoreOptions,
    fill: impl FnOnce(&DirectoryStore) -> Result<RestoredDirectorySummary, BackupRestoreError>,
) -> Result<BackupRestoreSummary, BackupRestoreError> {
    let new_directory = replacement.open()?;
    let disk: Arc<dyn Disk> = Arc::<DataDirectory>::clone(&new_directory);
    let state = open_state(Arc::clone(&disk))?;
    let content = fill(&state)?;
    let log = disk
        .open_log(&LogOptions::default())
        .or_fault("making the log")?;
    let identity = begin_new_cluster(&*disk, &*log, &state, server, &ThreadRandom)?;
    let applied = state.read()?.position()?.applied.unwrap_or_default();
    let revision = applied.index;
    // Record the restore in the state, with the period whose changes are lost. As in `amend`, there
    // is no log entry for this, so the log position is written back unchanged.
    state.write(|batch| {
        batch.applied(applied);
        batch.add_restore(Restore {
            revision: Revision(revision),
            lost_since: content.time.min(options.now),
            time: options.now,
            is_drill: options.is_drill,
        })
    })?;
    state.checkpoint()?;
    // The state has only the fingerprint of the cluster secret, and none without single sign-on.
    let fingerprint = *state.current_secret().borrow();
    let level = state.level()?;
    // Close the new files before they are moved into place.
    drop((log, state, disk, new_directory));
    let replaced = replacement
        .put_in_place()
        .or_fault("putting the data directory in place")?;
    Ok(BackupRestoreSummary {
        content,
        identity,
        revision,
        replaced,
        noncanonical: Vec::new(),
        has_sso: fingerprint.is_some(),
        lacks_secret: fingerprint.is_some_and(|fingerprint| {
            secrets::find(secret_candidates(directory), fingerprint).is_none()
        }),
        level,
    })
}

/// Changes a state without a log entry: its log position stays the same.
fn amend(
    state: &DirectoryStore,
    change: impl FnOnce(&mut StateWriteBatch<'_, '_>) -> Result<(), Fault>,
) -> Result<(), Fault> {
    let applied = state.read()?.position()?.applied.unwrap_or_default();
    state.write(|batch| {
        change(batch)?;
        batch.applied(applied);
        Ok(())
    })
}

fn open_state(disk: Arc<dyn Disk>) -> Result<DirectoryStore, Fault> {
    let options = StateStoreOptions {
        cache_bytes: CACHE_BYTES,
        ..StateStoreOptions::default()
    };
    DirectoryStore::open(disk, options)
}

/// Opens the backup file. It must be a regular file, because it is read twice and reading must not
/// block.
fn open_regular_file(path: &Path) -> io::Result<File> {
    if !std::fs::metadata(path)?.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    File::open(path)
}

const CHECKING_DIRECTORY: &str = "checking the data directory";

/// Returns an error if the data directory belongs to a server.
fn check_no_server(
    directory: &Path,
    replacement: &DataDirectoryReplacement,
) -> Result<(), BackupRestoreError> {
    match replacement.identity().or_fault(CHECKING_DIRECTORY)? {
        None => Ok(()),
        Some(identity) => Err(in_use_error(directory, identity)),
    }
}

fn in_use_error(directory: &Path, identity: ServerIdentity) -> BackupRestoreError {
    BackupRestoreError::InUse {
        path: directory.display().to_string(),
        server_id: identity.server_id,
        name: identity.name,
        cluster_id: identity.cluster_id,
    }
}

/// Returns an error if the disk has too little free space for restored rows of this size.
fn check_free_space(directory: &Path, needed: u64) -> Result<(), BackupRestoreError> {
    let disk = File::open(directory).or_fault(CHECKING_DIRECTORY)?;
    let disk = fstatvfs(disk).or_fault(CHECKING_DIRECTORY)?;
    let free = disk.f_bavail.saturating_mul(disk.f_frsize);
    if needed > free {
        let path = directory.display().to_string();
        return Err(BackupRestoreError::NoSpace { path, needed, free });
    }
    Ok(())
}
