//! The command `quorid recover`: creates a new cluster of one server from a surviving server, after
//! the majority of the old cluster was permanently lost.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use quorid_directory::{FeatureLevel, Time};
use quorid_storage::{
    DataDirectory, DataDirectoryError, DataDirectoryReplacement, Fault, IntoStorageFault as _,
    RaftLogPosition, RaftLogStorageOptions, ReadOnlyDataDirectory, ServerIdentityFileContent,
    ServerStorageBackend, StateStoreOptions,
};

use crate::{
    named_server::ServerNameAndAddresses,
    node::{apply_all, begin_new_cluster},
    seams::SystemRandomByteSource,
    state::DirectoryStateStore,
};

/// Log positions and identity of a surviving server, before the recovery.
#[derive(Debug, Clone)]
pub struct SurvivingServerSummary {
    /// Cluster id and server id of the surviving server.
    pub identity: ServerIdentityFileContent,
    /// Position of the last entry in the surviving server's log.
    pub last: Option<RaftLogPosition>,
    /// Position of the last log entry that the surviving server knows to be committed.
    pub committed: Option<RaftLogPosition>,
}

/// Result of recovering a cluster from one surviving server.
#[derive(Debug)]
pub struct ClusterRecoverySummary {
    /// Cluster id and server id of the new cluster's first server.
    pub identity: ServerIdentityFileContent,
    /// Last revision of the old cluster that the new cluster has.
    pub last: u64,
    /// Revision at which the new cluster starts.
    pub revision: u64,
    /// Time of the last change in the recovered directory, by the clock of the leader at that time.
    pub last_change: Time,
    /// Number of accounts in the recovered directory.
    pub accounts: u64,
    /// Number of groups in the recovered directory.
    pub groups: u64,
    /// SHA-256 of all replicated data in the recovered directory, in hexadecimal.
    pub digest: String,
    /// Folder to which the previous content of the data directory was moved.
    pub replaced: Option<PathBuf>,
}

/// Reason why no cluster could be recovered from the data directory.
#[derive(Debug, thiserror::Error)]
pub enum ClusterRecoveryError {
    /// The data directory of the surviving server cannot be opened.
    #[error(transparent)]
    Directory(#[from] DataDirectoryError),
    /// The server never was a member of a cluster.
    #[error("data directory {0} has no state: its server never was a member of a cluster")]
    Nobody(String),
    /// The data directory does not have the addresses of its own server.
    #[error("data directory {0} does not contain the addresses of its server")]
    NoAddress(String),
    /// The directory has a higher feature level than this version of the program supports.
    #[error(
        "the directory is at feature level {level}, and this version of quorid supports {} at most",
        FeatureLevel::SUPPORTED
    )]
    Level {
        /// Feature level of the directory that is to be recovered.
        level: FeatureLevel,
    },
    /// The surviving server's log or state is damaged, or a disk failed.
    #[error("cannot recover what is in the data directory: {0}")]
    Fault(#[from] Fault),
}

impl ClusterRecoveryError {
    /// Suggestion for the operator on how to solve the problem with the recovery, if there is one.
    #[must_use]
    pub fn hint(&self) -> Option<&'static str> {
        match self {
            Self::Directory(error) => Some(error.hint()),
            Self::Nobody(_) | Self::NoAddress(_) => {
                Some("the data directory of another survivor, or a backup: quorid restore")
            }
            Self::Level { .. } => Some("the version of quorid that the servers ran"),
            Self::Fault(_) => Some(
                "the data directory of another survivor, or a backup: quorid restore; nothing was changed in this one",
            ),
        }
    }
}

/// Reads the data directory of a stopped server without changing it.
pub fn look(path: &Path) -> Result<SurvivingServerSummary, ClusterRecoveryError> {
    let directory = ReadOnlyDataDirectory::open(path)?;
    let log = directory.log().or_fault("reading the log")?;
    let identity = directory.identity().or_fault("reading the identity")?;
    let identity = identity.filter(|identity| identity.formed);
    Ok(SurvivingServerSummary {
        identity: identity
            .ok_or_else(|| ClusterRecoveryError::Nobody(path.display().to_string()))?,
        last: log.last,
        committed: log.committed,
    })
}

/// Creates a new cluster from the data directory of a surviving server.
///
/// Applies all entries of the server's log, even those that it does not know to be committed: some
/// of them may have been acknowledged to clients. The old content of the data directory is replaced
/// only when the new content is complete.
pub fn recover(path: &Path) -> Result<ClusterRecoverySummary, ClusterRecoveryError> {
    let replacement = DataDirectoryReplacement::begin(path)?;
    let identity = replacement.identity().or_fault("reading the identity")?;
    let shown = || path.display().to_string();
    let identity = identity.filter(|identity| identity.formed);
    let identity = identity.ok_or_else(|| ClusterRecoveryError::Nobody(shown()))?;
    let mut members = identity.members.iter();
    let own = members
        .find(|member| member.server_id == identity.server_id)
        .map(ServerNameAndAddresses::from)
        .ok_or_else(|| ClusterRecoveryError::NoAddress(shown()))?;
    replacement.copy().or_fault("copying the data directory")?;
    let content = replacement.open()?;
    let disk: Arc<dyn ServerStorageBackend> = Arc::<DataDirectory>::clone(&content);
    let state = DirectoryStateStore::open(Arc::clone(&disk), StateStoreOptions::default())?;
    let log = disk
        .open_log(&RaftLogStorageOptions::default())
        .or_fault("opening the log")?;
    apply_all(&state, &*log)?;
    let level = state.level()?;
    if level > FeatureLevel::SUPPORTED {
        return Err(ClusterRecoveryError::Level { level });
    }
    let view = state.read()?;
    let last = view.revision()?.0;
    // The state is checked, because a new cluster must not start with a damaged one.
    view.check()?;
    let digest = view.digest_text()?;
    let (accounts, groups) = view.count_accounts_and_groups()?;
    let last_change = view.last_time()?;
    drop(view);
    let identity = begin_new_cluster(&*disk, &*log, &state, own, &SystemRandomByteSource)?;
    let revision = state.read()?.revision()?.0;
    drop((log, state, disk, content));
    let replaced = replacement
        .put_in_place()
        .or_fault("putting the data directory in place")?;
    Ok(ClusterRecoverySummary {
        identity,
        last,
        revision,
        last_change,
        accounts,
        groups,
        digest,
        replaced,
    })
}
