//! Storage of a server: the Raft log, the state, the server's identity, and the cluster secrets.
//!
//! This crate contains no rules for accounts, elections or the network. The log is a sequence of
//! opaque payloads. The state is a list of tables with ordered bytes, which the caller defines.
//! Both access the disk through the trait [`Disk`], which a simulation implements differently.

mod advice;
mod batch;
mod blocking;
mod checked_file;
mod cluster_secrets;
mod damage;
mod database;
mod deferred;
mod disk;
mod fault;
mod format;
mod format_one;
mod fsync;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod inspect;
mod key_filter;
#[cfg(test)]
mod limited_process;
mod log;
mod page_cache;
mod planted;
mod position;
mod replacement;
mod row_sum;
mod rows;
mod scrub;
mod snapshot;
mod state_file;
mod store;
mod table;
mod tail;
#[cfg(test)]
mod tests;
mod view;
mod wal;
mod write_behind;

pub use advice::{damage_advice, remedy};
pub use batch::TableWriteBatch;
pub use blocking::forbid_blocking;
pub use cluster_secrets::{CLUSTER_SECRETS_MAX, secret_candidates};
pub use disk::{
    DataDirError, DataDirectory, Disk, ExpectedProgress, FULL_DISK_ADVICE,
    IdentityFileClusterMember, ServerIdentity, StartMarks, StoredStartRefusal, read_identity,
};
pub use fault::{Fault, IntoStorageFault};
pub use format::{DIRECTORY_FORMATS, FormatVersionRange, ROW_FORMATS};
pub use format_one::FormatV1DataDirectory;
#[cfg(feature = "planted-bugs")]
#[doc(hidden)]
pub use fsync::observe_syncs;
pub use inspect::ReadOnlyDataDirectory;
pub use log::{
    DurableRaftLog, LogDamage, LogOptions, LogPayload, LogRead, RaftLogFlushCallback,
    RaftLogPosition, RaftLogSummary, StoredRaftVote,
};
#[cfg(feature = "planted-bugs")]
#[doc(hidden)]
pub use planted::{PlantedStorageBug, plant};
pub use position::{LogCoverage, StatePosition};
pub use replacement::DataDirectoryReplacement;
pub use row_sum::StateRowHashSum;
pub use rows::StateTableReader;
pub use scrub::StateScrubProgress;
pub use snapshot::{
    IncomingSnapshotWriter, SnapshotChunk, SnapshotReader, SnapshotReadyToInstall, SnapshotTotals,
    SnapshotTotalsBuilder, SnapshotVerifier, VerifiedSnapshotSummary,
};
pub use state_file::RandomAccessStateFile;
pub use store::{DAMAGED_STATE, DIFFERING_STATE, PendingCheckpoint, StateStore, StateStoreOptions};
pub use table::{
    SnapshotRowValidatorFn, StateTable, StateTableDefinitions, TableDigestCoverage,
    TableKeyValueTypes,
};
pub use view::StateReadView;
pub use wal::{reader::RaftLogFilesSummary, tail::LogTail};
