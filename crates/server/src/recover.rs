//! The command `quorid recover`: creates a new cluster of one server from a surviving server, after
//! the majority of the old cluster was permanently lost, or the log of its only server was damaged.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use quorid_directory::{FeatureLevel, Time};
use quorid_net::named_server::NamedServer;
use quorid_node::{apply_entries, begin_new_cluster, sole_member};
use quorid_runtime::seams::ThreadRandom;
use quorid_state::DirectoryStore;
use quorid_storage::{
    DataDirError, DataDirectory, DataDirectoryReplacement, Disk, Fault, IntoStorageFault as _,
    LogCoverage, LogOptions, LogTail, RaftLogPosition, ReadOnlyDataDirectory, ServerIdentity,
    StateStoreOptions,
};

use crate::restore::sessions;

const READING: &str = "reading the log";

/// Log positions and identity of a surviving server, before the recovery.
#[derive(Debug, Clone)]
pub struct SurvivingServerSummary {
    /// Id of the old cluster; `None` if the identity is damaged or gone.
    pub cluster_id: Option<String>,
    /// Id of the surviving server.
    pub server_id: u64,
    /// Name and addresses of the surviving server.
    pub server: NamedServer,
    /// Names of the other members.
    pub others: Vec<String>,
    /// Position of the last entry that a recovery keeps.
    pub last: Option<RaftLogPosition>,
    /// Position of the last of these entries that the surviving server knows to be committed.
    pub committed: Option<RaftLogPosition>,
    /// Description of the entries that damage has made unusable, if a recovery would lose any.
    pub loss: Option<String>,
    /// Whether the log is gone or ends before the state. In that case it is unknown whether the log
    /// had later entries.
    pub is_log_behind: bool,
    /// Whether it is certain that no entries are missing at the end of the log.
    pub is_end_proven: bool,
}

impl SurvivingServerSummary {
    /// Whether the old cluster may have acknowledged changes that a recovery does not keep.
    #[must_use]
    pub fn may_lack_changes(&self) -> bool {
        !self.others.is_empty() || self.loss.is_some() || self.is_log_behind || !self.is_end_proven
    }
}

/// Result of recovering a cluster from one surviving server.
#[derive(Debug)]
pub struct ClusterRecoverySummary {
    /// Cluster id and server id of the new cluster's first server.
    pub identity: ServerIdentity,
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
    /// SHA-256 of all replicated data in the recovered directory before any session was ended, in
    /// hexadecimal.
    pub digest: String,
    /// Folder to which the previous content of the data directory was moved.
    pub replaced: Option<PathBuf>,
}

/// Reason why no cluster could be recovered from the data directory.
#[derive(Debug, thiserror::Error)]
pub enum ClusterRecoveryError {
    /// The data directory of the surviving server cannot be opened.
    #[error(transparent)]
    Directory(#[from] DataDirError),
    /// The server never was a member of a cluster.
    #[error("data directory {0} has no state: its server was never a member of a cluster")]
    NoMember(String),
    /// The data directory does not have the addresses of its own server.
    #[error("data directory {0} does not contain the addresses of its server")]
    NoAddress(String),
    /// Entries after the last checkpoint are damaged, and the admin has not accepted their loss.
    #[error("nothing was changed, because acknowledged changes may be lost: {0}")]
    Loss(String),
    /// The directory has a higher feature level than this version of the program supports.
    #[error(
        "the directory is at feature level {level}, but this version of quorid supports {} at most",
        FeatureLevel::SUPPORTED
    )]
    Level {
        /// Feature level of the directory that is to be recovered.
        level: FeatureLevel,
    },
    /// The surviving server's log or state is damaged, or a disk failed.
    #[error("cannot recover the contents of the data directory: {0}")]
    Fault(#[from] Fault),
}

impl ClusterRecoveryError {
    /// Suggestion for the admin on how to solve the problem with the recovery, if there is one.
    #[must_use]
    pub fn hint(&self) -> Option<&'static str> {
        match self {
            Self::Directory(error) => Some(error.hint()),
            Self::NoMember(_) | Self::NoAddress(_) => Some(
                "use another surviving server's data directory, or restore a backup: quorid \
                    restore",
            ),
            Self::Loss(_) => Some(
                "use another surviving server's data directory; or add --accept-loss, which keeps \
                 all changes before the damage",
            ),
            Self::Level { .. } => Some("the version of quorid that the servers ran"),
            Self::Fault(_) => Some(
                "use another surviving server's data directory, or restore a backup: quorid \
                 restore; this data directory was not changed",
            ),
        }
    }
}

/// Reads the data directory of a stopped server without changing it.
pub fn inspect(
    path: &Path,
    accept_loss: bool,
) -> Result<SurvivingServerSummary, ClusterRecoveryError> {
    let directory = Arc::new(ReadOnlyDataDirectory::open_damaged(path)?);
    let disk = Arc::<ReadOnlyDataDirectory>::clone(&directory);
    let state = DirectoryStore::open(disk, StateStoreOptions::default())?;
    let tail = directory
        .log_after(state.durable().applied)
        .or_fault(READING)?;
    check_recoverable(path, directory.identity(), &state, &tail, accept_loss)
}

/// Creates a new cluster from the data directory of a surviving server.
///
/// Applies all entries of the server's log, even those that it does not know to be committed: some
/// of them may have been acknowledged to clients. The old content of the data directory is replaced
/// only when the new content is complete. With `accept_loss`, the log may end at a damaged entry.
///
/// All sessions and password links are revoked, because the server may have missed their
/// revocation.
pub fn recover(
    path: &Path,
    accept_loss: bool,
    now: Time,
) -> Result<ClusterRecoverySummary, ClusterRecoveryError> {
    // Work on a copy of the state, and bring it up to date from the old log.
    let replacement = DataDirectoryReplacement::begin(path)?;
    replacement.copy_state().or_fault("copying the state")?;
    let new_directory = replacement.open()?;
    let disk: Arc<dyn Disk> = Arc::<DataDirectory>::clone(&new_directory);
    let state = DirectoryStore::open(Arc::clone(&disk), StateStoreOptions::default())?;
    let tail = replacement
        .log_after(state.durable().applied)
        .or_fault(READING)?;
    let server =
        check_recoverable(path, replacement.identity(), &state, &tail, accept_loss)?.server;
    apply_entries(&state, &tail.entries)?;
    let log = disk
        .open_log(&LogOptions::default())
        .or_fault("opening the log")?;
    if let Some(vote) = tail.summary.vote {
        // Carry the old vote over, so that the new cluster begins with a later term.
        log.save_vote(vote, Box::new(drop))
            .or_fault("writing the log")?;
    }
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
    sessions::end_all(&state, now)?;
    let identity = begin_new_cluster(&*disk, &*log, &state, server, &ThreadRandom)?;
    let revision = state.read()?.revision()?.0;
    // Close the new files before they are moved into place.
    drop((log, state, disk, new_directory));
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

/// Describes what a recovery would keep, or fails if the data directory cannot be recovered. `tail`
/// is the part of the log after the state's last checkpoint.
fn check_recoverable(
    path: &Path,
    identity: io::Result<Option<ServerIdentity>>,
    state: &DirectoryStore,
    tail: &LogTail,
    accept_loss: bool,
) -> Result<SurvivingServerSummary, ClusterRecoveryError> {
    let survivor = identify(path, identity, state, tail)?;
    let log = tail.summary;
    let checkpoint = state.durable();
    let coverage = checkpoint.log_coverage(log.last, log.purged);
    if coverage == LogCoverage::StateBehind {
        let purged = log.purged.map_or(0, |at| at.index);
        let why = format!(
            "entries are missing: the log begins after entry {purged}, but the state ends earlier"
        );
        return Err(Fault::new(READING, why).into());
    }
    if tail.last().is_none() {
        return Err(Fault::new(READING, "its beginning is missing, and so is the state").into());
    }
    let loss = describe_loss(tail);
    if let Some(loss) = &loss
        && !accept_loss
    {
        return Err(ClusterRecoveryError::Loss(loss.clone()));
    }
    Ok(SurvivingServerSummary {
        cluster_id: survivor.cluster_id,
        server_id: survivor.server_id,
        server: survivor.server,
        others: survivor.others,
        last: tail.last(),
        // An applied entry is committed too, even if the log does not say so (`max`). Entries after
        // the usable log are not kept, even if they were committed (`min`).
        committed: log.committed.max(checkpoint.applied).min(tail.last()),
        loss,
        is_log_behind: coverage == LogCoverage::LogBehind,
        is_end_proven: tail.is_end_proven,
    })
}

/// Says which entries damage in the log has made unusable; `None` if the log has no gap.
fn describe_loss(tail: &LogTail) -> Option<String> {
    let gap = tail.gap.as_ref()?;
    let kept = tail.last().map_or(0, |at| at.index);
    let last = tail.summary.last.map_or(0, |at| at.index);
    Some(if last > kept {
        format!("the log had entries up to {last}, but is only usable up to {kept}: {gap}")
    } else {
        format!("the log is usable up to entry {kept}, but may have had more entries: {gap}")
    })
}

/// The surviving server as a member of the old cluster.
struct Survivor {
    cluster_id: Option<String>,
    server_id: u64,
    server: NamedServer,
    others: Vec<String>,
}

/// Finds out which server the data directory belongs to. `identity` is the result of reading
/// `identity.json`. Its error counts only if the state does not identify the server either.
fn identify(
    path: &Path,
    identity: io::Result<Option<ServerIdentity>>,
    state: &DirectoryStore,
    tail: &LogTail,
) -> Result<Survivor, ClusterRecoveryError> {
    let no_address = || ClusterRecoveryError::NoAddress(path.display().to_string());
    if let Ok(Some(identity)) = &identity
        && identity.formed
    {
        let members = identity.members.iter();
        let (own, others): (Vec<&_>, Vec<&_>) =
            members.partition(|member| member.server_id == identity.server_id);
        return Ok(Survivor {
            cluster_id: Some(identity.cluster_id.clone()),
            server_id: identity.server_id,
            server: NamedServer::from(*own.first().ok_or_else(no_address)?),
            others: others.iter().map(|member| member.name.clone()).collect(),
        });
    }
    // Without an identity, the state identifies the server only if the cluster has one member.
    if let Some((server_id, server)) = sole_member(state)? {
        return Ok(Survivor {
            cluster_id: None,
            server_id,
            server,
            others: Vec::new(),
        });
    }
    // The server cannot be identified. Report the most specific reason.
    identity.or_fault("reading the identity")?;
    if tail.last().is_some() {
        return Err(no_address());
    }
    Err(ClusterRecoveryError::NoMember(path.display().to_string()))
}
