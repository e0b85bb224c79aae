//! The command `quorid check`: verifies the data directory of a stopped server.

mod secrets;

use std::{path::Path, sync::Arc};

use quorid_storage::{
    AppliedPositionAndMembership, DataDirectoryError, Fault, IntoStorageFault as _,
    RaftLogAndStateConsistency, RaftLogFilesSummary, ReadOnlyDataDirectory,
    ServerIdentityFileContent, ServerStorageBackend, StateStoreOptions, StoredStartRefusal,
};
use serde::Serialize;

pub use quorid_storage::RaftLogPosition;

use crate::state::DirectoryStateStore;

/// Result of verifying a data directory: a summary of its content, and the problems that were
/// found.
#[derive(Debug, Clone)]
pub struct DataDirectoryCheckReport {
    /// Cluster id and server id in the data directory; none if the server has not been added to a
    /// cluster yet.
    pub identity: Option<ServerIdentityFileContent>,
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
}

/// A problem in a data directory: damage, or files that contradict each other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct DataDirectoryProblem {
    /// Description of the problem in the data directory.
    pub what: String,
    /// Suggestion for the operator on how to repair the data directory.
    pub remedy: &'static str,
}

const FETCHED: &str =
    "start the server again: it detects the damage and takes the state from another server";
const REMOVE: &str = "give state.redb another name and start the server again: it takes the state from another server";
const REPLACE: &str =
    "empty the data directory, start this server with --join, and then run: quorid cluster replace";

/// Verifies a data directory without changing it. Returns an error if the data directory is in use,
/// has another format version or cannot be opened.
pub fn check(path: &Path) -> Result<DataDirectoryCheckReport, DataDirectoryError> {
    let directory = Arc::new(ReadOnlyDataDirectory::open(path)?);
    let mut problems = Vec::new();
    let log = directory.log().or_fault("reading the log");
    let log = log.map_err(|fault| {
        problems.push(DataDirectoryProblem {
            what: fault.to_string(),
            remedy: REPLACE,
        });
    });
    let state = read_state(&directory).map_err(|fault| {
        problems.push(DataDirectoryProblem {
            what: fault.to_string(),
            remedy: if fault.is_damage() { FETCHED } else { REMOVE },
        });
    });
    let (log, state) = (log.ok(), state.ok());
    if let (Some(log), Some((_, position))) = (&log, &state) {
        problems.extend(misfit(log, position));
    }
    // The server's identity file was already read when the data directory was opened, so `identity()` cannot fail.
    let identity = directory.identity().unwrap_or_default();
    problems.extend(
        identity
            .as_ref()
            .and_then(|it| it.start_refusal.clone())
            .map(|stored| match stored {
                StoredStartRefusal::Outdated(what) => DataDirectoryProblem {
                    what: format!("it has less than its server acknowledged: {what}"),
                    remedy: REPLACE,
                },
                StoredStartRefusal::Diverged(what) => DataDirectoryProblem {
                    what: format!("it may have changes that the cluster lacks: {what}"),
                    remedy: "keep it, and run: quorid salvage",
                },
            }),
    );
    let summary = state.as_ref().map(|(summary, _)| summary);
    problems.extend(secrets::check(
        path,
        &*directory,
        summary.and_then(|it| it.secret),
    ));
    Ok(DataDirectoryCheckReport {
        identity,
        log,
        state: state.map(|(content, _)| content),
        problems,
    })
}

fn read_state(
    directory: &Arc<ReadOnlyDataDirectory>,
) -> Result<(OnDiskStateSummary, AppliedPositionAndMembership), Fault> {
    let disk: Arc<dyn ServerStorageBackend> = Arc::<ReadOnlyDataDirectory>::clone(directory);
    let state = DirectoryStateStore::open(disk, StateStoreOptions::default())?;
    let view = state.read()?;
    let digest = view.digest_text()?;
    view.check()?;
    let (accounts, groups) = view.count_accounts_and_groups()?;
    let position = view.position()?;
    let content = OnDiskStateSummary {
        applied: position.applied.map(|at| at.index),
        received: position.received.map(|at| at.index),
        accounts,
        groups,
        digest,
        secret: *state.current_secret().borrow(),
    };
    Ok((content, position))
}

fn misfit(
    log: &RaftLogFilesSummary,
    state: &AppliedPositionAndMembership,
) -> Option<DataDirectoryProblem> {
    let shown = |at: Option<RaftLogPosition>| at.map_or(0, |at| at.index);
    let applied = shown(state.applied);
    let (what, remedy) = match state.log_coverage(log.last, log.purged) {
        RaftLogAndStateConsistency::Whole => return None,
        RaftLogAndStateConsistency::LogBehind => {
            let what = format!(
                "the log ends at entry {}, and the state holds what entry {applied} did: the log lost what \
                 this server acknowledged",
                shown(log.last)
            );
            (what, REPLACE)
        }
        RaftLogAndStateConsistency::StateBehind => {
            let purged = shown(log.purged);
            let what = format!(
                "the log begins after entry {purged}, and the state ends at entry {applied}"
            );
            (what, FETCHED)
        }
    };
    Some(DataDirectoryProblem { what, remedy })
}
