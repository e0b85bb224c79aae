//! Errors of a testbed, which runs real servers for tests.

use std::{io, path::PathBuf, process::ExitStatus, time::Duration};

use quorid_net::certs::CertError;

use super::{log_events, server::ServerInfo};

/// Result of an operation of a testbed.
pub type TestbedResult<T = ()> = Result<T, TestbedError>;

/// Error of a testbed, which runs real servers for tests.
#[derive(Debug, thiserror::Error)]
pub enum TestbedError {
    /// An operation on a file, a directory or a process failed.
    #[error("cannot {what} {}: {error}", path.display())]
    Io {
        /// The operation that failed, such as `write` in `cannot write`.
        what: &'static str,
        /// Path of the file, directory or program on which the operation failed.
        path: PathBuf,
        /// Error that the operating system reported.
        error: io::Error,
    },
    /// The directory for the servers contains other files, or another cluster.
    #[error("{} cannot be used: {reason}", path.display())]
    Directory {
        /// Path of the unsuitable directory.
        path: PathBuf,
        /// Reason why the testbed cannot keep the servers' files in this directory.
        reason: String,
    },
    /// The stage file, which describes servers on hosts or in containers, is invalid.
    #[error("{} is not a valid stage file: {reason}", path.display())]
    Stage {
        /// Path of the stage file.
        path: PathBuf,
        /// Reason why the stage file is invalid.
        reason: String,
    },
    /// An external program failed: the driver that controls the servers of a stage, or `quorid
    /// recover`.
    #[error("{line}: {status}\n{said}")]
    Driver {
        /// Command line of the program.
        line: String,
        /// Exit status of the program.
        status: String,
        /// Error output of the program.
        said: String,
    },
    /// Servers on this machine cannot be cut off from each other, only those on hosts or in
    /// containers.
    #[error("servers on this host cannot be cut off from each other; use a stage")]
    NoNetwork,
    /// The program of a server can be changed only if the server runs on this machine, not on
    /// another host or in a container.
    #[error("the servers of a stage run the binary that the stage provides")]
    ProgramOfStage,
    /// A TLS certificate for the cluster could not be created.
    #[error(transparent)]
    Certificate(#[from] CertError),
    /// A client request to a server failed.
    #[error(transparent)]
    Client(#[from] quorid_api::Error),
    /// A server process ended although the testbed did not stop it.
    #[error(
        "{server} ended: {status}\nlast log lines: {last_words}\nits log: {}",
        log.display()
    )]
    Ended {
        /// Name of the server that ended.
        server: String,
        /// Exit status of the server that ended.
        status: String,
        /// Last lines in the log of the server that ended.
        last_words: String,
        /// Path of the log file of the server that ended.
        log: PathBuf,
    },
    /// The operation needs a running server, but the server is stopped.
    #[error("{0} is not running")]
    NotRunning(String),
    /// The operation needs a stopped server, but the server is running.
    #[error("{0} is running; stop it first")]
    Running(String),
    /// A condition that the testbed waited for was not met in time.
    #[error("{what}: not reached within {waited:?}; last state: {last}")]
    TimedOut {
        /// Description of the condition that the testbed waited for.
        what: String,
        /// Time for which the testbed waited for the condition.
        waited: Duration,
        /// Last observed state of the cluster, which did not meet the condition.
        last: String,
    },
}

impl TestbedError {
    /// Creates the error for a server process that ended by itself or with a failure.
    pub(super) fn ended(node: &ServerInfo, status: ExitStatus) -> Self {
        Self::Ended {
            server: node.server.name.clone(),
            status: status.to_string(),
            last_words: log_events::last_words(&node.log),
            log: node.log.clone(),
        }
    }
}

/// Adds the failed operation and the file's path to an I/O error.
pub(super) trait IntoTestbedIoError<T> {
    /// Returns the value, or an error with the message `cannot {what} {path}`.
    fn or_cannot(self, what: &'static str, path: impl Into<PathBuf>) -> TestbedResult<T>;
}

impl<T> IntoTestbedIoError<T> for io::Result<T> {
    fn or_cannot(self, what: &'static str, path: impl Into<PathBuf>) -> TestbedResult<T> {
        self.map_err(|error| TestbedError::Io {
            what,
            path: path.into(),
            error,
        })
    }
}
