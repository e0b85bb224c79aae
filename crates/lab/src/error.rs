//! Errors of demonstrations and load tests.

use std::{fmt, io, path::PathBuf, time::Duration};

use tokio::task::JoinError;

use crate::testbed::TestbedError;

/// Result of a step of a demonstration or a load test.
pub type LabResult<T = ()> = Result<T, LabError>;

/// Error of a demonstration or a load test.
#[derive(Debug, thiserror::Error)]
pub enum LabError {
    /// The testbed failed to start or control the servers.
    #[error(transparent)]
    Testbed(#[from] TestbedError),
    /// A request to a Quorid server failed.
    #[error(transparent)]
    Client(#[from] quorid_api::Error),
    /// The user interrupted the program, for example with Ctrl-C.
    #[error("interrupted")]
    Interrupted,
    /// Standard output cannot be written. If the process that reads it has ended, the error is a
    /// broken pipe.
    #[error("cannot write to standard output: {0}")]
    Output(io::Error),
    /// An operation on a file or a process failed.
    #[error("{what}: {error}")]
    Io {
        /// Description of the failed operation, such as `cannot write record.json`.
        what: String,
        /// Error that the operating system reported.
        error: io::Error,
    },
    /// A bug in this program or in a server caused the failure.
    #[error("{0}")]
    Fault(String),
    /// The tour of `quorid demo` needs an empty cluster, but the given directory contains a cluster
    /// with data.
    #[error("the tour needs a new cluster, but {} contains an old one", .0.display())]
    DirectoryInUse(PathBuf),
    /// The file with sample accounts is empty.
    #[error("the sample file contains no users")]
    NoSample,
    /// The seed file of a test server cannot be read or applied.
    #[error("cannot load the seed file `{}`: {why}", path.display())]
    Seed {
        /// Path of the seed file.
        path: PathBuf,
        /// Description of the problem, which may have several lines.
        why: String,
    },
    /// The load test looks accounts up, but the cluster has none.
    #[error("the directory has no accounts to look up; create some first")]
    NoAccounts,
    /// The creation of accounts was not acknowledged in time.
    #[error("{0}")]
    WritesStandStill(String),
    /// No server informed a client about a leader in time.
    #[error("no server informed the client of a leader within {0:?}")]
    NoLeaderReported(Duration),
    /// The leader did not remove old log entries in time.
    #[error("the leader has removed no log entries after {first} within {waited:?}")]
    LogNotPurged {
        /// Index of the last removed log entry.
        first: u64,
        /// Time for which the tour waited for the leader to remove log entries.
        waited: Duration,
    },
    /// The tour of `quorid demo` is complete, but some of its checks failed.
    #[error("{} of {count} checks failed: {}", claims.len(), claims.join("; "))]
    ChecksFailed {
        /// Descriptions of the failed checks in the tour of `quorid demo`.
        claims: Vec<String>,
        /// Total number of checks in the tour of `quorid demo`.
        count: usize,
    },
    /// The tour of `quorid demo` stopped with an error. The directory with the servers' logs was
    /// kept.
    #[error("{error}")]
    TourFailed {
        /// Error that stopped the tour of `quorid demo`.
        error: Box<Self>,
        /// Directory with the logs of the servers.
        directory: PathBuf,
    },
}

impl LabError {
    /// Whether the error is that standard output is a pipe whose reader has ended.
    #[must_use]
    pub fn is_closed_pipe(&self) -> bool {
        matches!(self, Self::Output(error) if error.kind() == io::ErrorKind::BrokenPipe)
    }

    pub(crate) fn fault(message: impl Into<String>) -> Self {
        Self::Fault(message.into())
    }
}

impl From<JoinError> for LabError {
    fn from(error: JoinError) -> Self {
        Self::fault(format!("a task ended: {error}"))
    }
}

/// Adds a description of the failed operation to an I/O error.
pub(crate) trait IoErrorContextExt<T> {
    /// Returns the value, or an error with `what` as the description of the operation, such as
    /// `cannot write record.json`.
    fn or_fail(self, what: impl fmt::Display) -> LabResult<T>;
}

impl<T> IoErrorContextExt<T> for io::Result<T> {
    fn or_fail(self, what: impl fmt::Display) -> LabResult<T> {
        self.map_err(|error| LabError::Io {
            what: what.to_string(),
            error,
        })
    }
}
