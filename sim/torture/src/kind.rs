//! Kinds of faults that can be injected into real servers, and whether they are possible on this
//! machine.

use std::{fmt, path::Path};

use crate::{injection::FsyncFaultInjectorProcess, small_disk::DiskFullTestFileSystem};

/// A kind of fault that the test injects into real servers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TortureFaultKind {
    Kill,
    AllKilled,
    Stop,
    SyncError,
    SlowSync,
    FullDisk,
    Cut,
}

impl TortureFaultKind {
    pub(crate) const ALL: [Self; 7] = [
        Self::Kill,
        Self::AllKilled,
        Self::Stop,
        Self::SyncError,
        Self::SlowSync,
        Self::FullDisk,
        Self::Cut,
    ];

    /// Returns the name of the counter for this kind of fault in the report.
    pub(crate) fn figure(self) -> String {
        format!("fault: {self}")
    }

    /// Returns the reason why this kind of fault is not possible on this machine, or `None` if it
    /// is possible.
    pub(crate) async fn obstacle(self, on_stage: bool, directory: &Path) -> Option<String> {
        let elsewhere = || {
            Some("servers on a stage run on other hosts, where disks cannot be reached".to_owned())
        };
        match self {
            Self::Kill | Self::AllKilled | Self::Stop => None,
            Self::SyncError | Self::SlowSync | Self::FullDisk if on_stage => elsewhere(),
            Self::SyncError | Self::SlowSync => {
                let tried = FsyncFaultInjectorProcess::try_out(directory).await;
                tried.err().map(|error| format!("{error:#}"))
            }
            Self::FullDisk => {
                let tried = DiskFullTestFileSystem::try_out(directory);
                tried.err().map(|error| format!("{error:#}"))
            }
            Self::Cut if on_stage => None,
            Self::Cut => Some("needs hosts with networks: set QUORID_STAGE".to_owned()),
        }
    }
}

impl fmt::Display for TortureFaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Kill => "kill -9 of the leader",
            Self::AllKilled => "kill -9 of all servers at once",
            Self::Stop => "SIGSTOP of the leader",
            Self::SyncError => "failing sync of a server",
            Self::SlowSync => "slow syncs of a server",
            Self::FullDisk => "full disk of a server",
            Self::Cut => "leader's network cut",
        })
    }
}
