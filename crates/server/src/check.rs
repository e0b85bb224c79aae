//! The command `quorid check`: verifies the data directory of a stopped server.

mod secrets;

use std::{path::Path, sync::Arc};

use quorid_directory::FeatureLevel;
use quorid_node::{ServerStartError, StartRefusal};
use quorid_state::{DirectoryStore, PartlyDecodedLogCommand};
pub use quorid_storage::RaftLogPosition;
use quorid_storage::{
    DataDirError, Disk, Fault, IntoStorageFault as _, LogCoverage, LogPayload, RaftLogFilesSummary,
    RaftLogSummary, ReadOnlyDataDirectory, ServerIdentity, StatePosition, StateStoreOptions,
    remedy,
};
use serde::Serialize;

/// Result of verifying a data directory: a summary of its content, and the problems that were
/// found.
#[derive(Debug, Clone)]
pub struct DataDirectoryCheckReport {
    /// Cluster id and server id in the data directory; none if the server has not been added to a
    /// cluster yet.
    pub identity: Option<ServerIdentity>,
    /// Summary of the Raft log in the data directory; none if the log is unreadable.
    pub log: Option<RaftLogFilesSummary>,
    /// Summary of the directory's state; none if the state is unreadable.
    pub state: Option<OnDiskStateSummary>,
    /// Problems that were found in the data directory; empty if it is intact.
    pub problems: Vec<DataDirectoryProblem>,
}

/// Summary of a server's state on disk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OnDiskStateSummary {
    /// Index of the last log entry that was applied to the state; none in a new state.
    pub applied: Option<u64>,
    /// Log index of the snapshot from which the state was loaded; none if the state did not come
    /// from another server.
    pub received: Option<u64>,
    /// Number of accounts in the directory.
    pub accounts: u64,
    /// Number of groups in the directory.
    pub groups: u64,
    /// SHA-256 of all replicated data in the state, in hexadecimal.
    pub digest: String,
    /// Fingerprint of the cluster secret; none if single sign-on is not set up.
    pub secret: Option<[u8; 16]>,
    /// Feature level of the directory.
    pub level: FeatureLevel,
}

/// A problem in a data directory: damage, or files that contradict each other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct DataDirectoryProblem {
    /// Description of the problem in the data directory.
    pub what: String,
    /// Suggestion for the admin on how to repair the data directory.
    pub remedy: String,
}

impl DataDirectoryProblem {
    fn new(what: impl ToString, remedy: impl Into<String>) -> Self {
        Self {
            what: what.to_string(),
            remedy: remedy.into(),
        }
    }

    /// Reports the problem with the message and hint that a failed server start would show.
    fn at_start(error: impl Into<ServerStartError>) -> Self {
        let error = error.into();
        Self::new(&error, error.hint().unwrap_or_default())
    }
}

/// Verifies a data directory without changing it. Returns an error if the data directory is in use,
/// has another format version or cannot be opened.
pub fn check(path: &Path) -> Result<DataDirectoryCheckReport, DataDirError> {
    let directory = Arc::new(ReadOnlyDataDirectory::open(path)?);
    // Drop the files from the page cache, so that the check reads what is really on the disk.
    directory.evict();
    // The server's identity file was already read when the data directory was opened, so
    // `identity()` cannot fail.
    let identity = directory.identity().unwrap_or_default();
    let is_alone = identity
        .as_ref()
        .is_some_and(|identity| identity.is_alone());
    let mut problems = Vec::new();
    // The admin is shown the advice of the first problem. So the identity is checked first: its
    // problem may warn that the data directory is the only copy of some changes.
    if let Some(Err(refusal)) = identity.as_ref().map(StartRefusal::check_identity) {
        problems.push(DataDirectoryProblem::at_start(refusal));
    }
    let log = directory.log().inspect_err(|error| {
        let what = format!("reading the log: {error}");
        problems.push(DataDirectoryProblem::new(what, remedy(error, is_alone)));
    });
    let log = log.ok();
    let state = read_state(&directory).inspect_err(|fault| {
        // A starting server recovers by itself from damage, but not from other faults.
        let advice = state_advice(log.as_ref(), is_alone, fault.is_damage());
        problems.push(DataDirectoryProblem::new(fault, advice));
    });
    let state = state.ok();
    // If log and state are each readable, check that a server could start with them.
    if let (Some(log), Some((state_summary, position))) = (&log, &state) {
        problems.extend(check_start(identity.as_ref(), log, position, state_summary.level).err());
        if let Err(fault) = check_commands(&directory, position.applied) {
            let advice = "run the version of quorid that wrote the log, or a newer one";
            problems.push(DataDirectoryProblem::new(fault, advice));
        }
    }
    let state = state.map(|(summary, _)| summary);
    let secret = state.as_ref().and_then(|state| state.secret);
    problems.extend(secrets::check(path, &*directory, secret));
    Ok(DataDirectoryCheckReport {
        identity,
        log,
        state,
        problems,
    })
}

fn read_state(
    directory: &Arc<ReadOnlyDataDirectory>,
) -> Result<(OnDiskStateSummary, StatePosition), Fault> {
    let disk: Arc<dyn Disk> = Arc::<ReadOnlyDataDirectory>::clone(directory);
    let state = DirectoryStore::open(disk, StateStoreOptions::default())?;
    let view = state.read()?;
    let digest = view.digest_text()?;
    view.check()?;
    let (accounts, groups) = view.count_accounts_and_groups()?;
    let position = view.position()?;
    let state_summary = OnDiskStateSummary {
        applied: position.applied.map(|at| at.index),
        received: position.received.map(|at| at.index),
        accounts,
        groups,
        digest,
        secret: *state.current_secret().borrow(),
        level: view.level()?,
    };
    Ok((state_summary, position))
}

/// Checks that identity, log, state and this binary are consistent, as a server does at startup.
fn check_start(
    identity: Option<&ServerIdentity>,
    log: &RaftLogFilesSummary,
    state: &StatePosition,
    level: FeatureLevel,
) -> Result<(), DataDirectoryProblem> {
    let Some(identity) = identity else {
        // Only a server without any data may have no identity.
        if log.last.is_none() && state.applied.is_none() {
            return Ok(());
        }
        return Err(DataDirectoryProblem::at_start(StartRefusal::IdentityGone));
    };
    let supports = FeatureLevel::SUPPORTED;
    if state.applied.is_some() && level > supports {
        let error = ServerStartError::Level { level, supports };
        return Err(DataDirectoryProblem::at_start(error));
    }
    let summary = RaftLogSummary {
        last: log.last,
        purged: log.purged,
        committed: log.committed,
        vote: log.vote,
    };
    StartRefusal::check_log(identity, &summary, state).map_err(DataDirectoryProblem::at_start)?;
    if state.log_coverage(log.last, log.purged) == LogCoverage::StateBehind {
        let purged = log.purged.map_or(0, |at| at.index);
        let applied = state.applied.map_or(0, |at| at.index);
        let what =
            format!("the log begins after entry {purged}, but the state ends at entry {applied}");
        let advice = state_advice(Some(log), identity.is_alone(), /* is_detected */ true);
        return Err(DataDirectoryProblem::new(what, advice));
    }
    Ok(())
}

/// Decodes the commands that a start would apply: those after `checkpoint`, the last entry that the
/// state on disk includes.
fn check_commands(
    directory: &ReadOnlyDataDirectory,
    checkpoint: Option<RaftLogPosition>,
) -> Result<(), Fault> {
    let tail = directory
        .log_after(checkpoint)
        .or_fault("reading the log")?;
    for (at, payload) in tail.entries {
        if let LogPayload::Command(command) = payload {
            PartlyDecodedLogCommand::check(&command, FeatureLevel::SUPPORTED)
                .or_fault(format_args!("entry {} of the log", at.index))?;
        }
    }
    Ok(())
}

/// Advice for a state that is unusable. `is_alone` means that the cluster has no other server, and
/// `is_detected` that the server notices the problem by itself when it starts.
fn state_advice(log: Option<&RaftLogFilesSummary>, is_alone: bool, is_detected: bool) -> String {
    let has_whole_log = log.is_some_and(|log| log.purged.is_none());
    let recovery = if has_whole_log {
        "rebuilds the state from its log"
    } else if is_alone {
        return ServerStartError::RESTORE_ADVICE.to_owned();
    } else {
        "fetches the state from another server"
    };
    if is_detected {
        format!("start the server again: it detects the damage and {recovery}")
    } else {
        format!("rename state.redb and start the server again: it {recovery}")
    }
}
