//! Reads applied log entries, for the archive. A reader never delays the truncation of the log.

use std::{ops::Range, sync::Arc};

use quorid_directory::{DirectorySetting, FeatureLevel, Revision};
use quorid_oidc::ClusterSecret;
use quorid_storage::{Fault, IntoStorageFault as _, LogPayload, RaftLogPosition, StateRowHashSum};
use sha2::{Digest as _, Sha256};

use crate::RaftNode;

/// Consecutive log entries that this server has applied.
pub struct AppliedEntries {
    /// Empty if nothing was applied after the requested revision.
    pub entries: Vec<(RaftLogPosition, LogPayload)>,
    /// Whether they include everything that was applied at the time of the call.
    pub is_complete: bool,
    /// The checksum over all rows of the state after the last entry, if that entry is recent.
    pub sum: Option<StateRowHashSum>,
    /// Identifies the history up to the last entry.
    pub history: Option<HistoryChecksum>,
    /// This server's cluster secrets, because the entries may switch to any of them.
    pub secrets: Vec<Arc<ClusterSecret>>,
}

/// Identifies the history that led to a revision. After a rollback, a cluster reuses revisions and
/// even terms, but no command: each has a random request ID and a time. So this is a hash of the
/// last command, and of the positions of the entries from there to the revision.
pub type HistoryChecksum = [u8; 16];

/// The feature level and the fingerprint of the cluster secret. When either changes, the archive
/// asks for a full backup.
pub type Epoch = (FeatureLevel, Option<[u8; 16]>);

impl RaftNode {
    /// Returns the current epoch if the setting `log_archive` is on.
    pub fn archive_epoch(&self) -> Result<Option<Epoch>, Fault> {
        let view = self.read()?;
        let epoch = (view.level()?, *self.parts().secrets.current().borrow());
        let is_on = view.setting_in_effect(DirectorySetting::LogArchive)? == 1;
        Ok(is_on.then_some(epoch))
    }

    /// Reads about `bytes_max` of the entries after a revision. `None` if they were truncated.
    pub async fn applied_entries(
        &self,
        after: Revision,
        bytes_max: u64,
    ) -> Result<Option<AppliedEntries>, Fault> {
        // Fetch the current cluster secret if this server is missing it, so that the result has it.
        let current = *self.parts().secrets.current().borrow();
        if let Some(current) = current {
            self.obtain_secret(current).await?;
        }
        let node = self.clone();
        self.parts()
            .threads
            .run_in_pool(move || node.read_applied(after, bytes_max))
            .await?
    }

    /// Returns the checksum of this server's history at a revision. `None` if the log does not
    /// have that revision, or no longer has the last command before it.
    pub async fn history_at(&self, revision: Revision) -> Result<Option<HistoryChecksum>, Fault> {
        let node = self.clone();
        let read = move || {
            let applied = node.read()?.position()?.applied.unwrap_or_default();
            if revision.0 > applied.index || !node.is_logged(applied)? {
                return Ok(None);
            }
            node.read_history(revision.0)
        };
        self.parts().threads.run_in_pool(read).await?
    }

    fn read_applied(
        &self,
        after: Revision,
        bytes_max: u64,
    ) -> Result<Option<AppliedEntries>, Fault> {
        let applied = self.read()?.position()?.applied.unwrap_or_default();
        let mut entries = Vec::new();
        if applied.index > after.0 {
            if !self.is_logged(applied)? {
                return Ok(None);
            }
            let first = after.0 + 1;
            let log = &self.parts().log;
            let end = log.end_index_within(first, applied.index + 1, bytes_max);
            entries = self.read_log(first..end)?;
            // The log no longer begins early enough: `first` has been purged.
            if entries.first().is_none_or(|(at, _)| at.index != first) {
                return Ok(None);
            }
        }
        let last = after.0 + entries.len() as u64;
        let history = if entries.is_empty() {
            None
        } else {
            self.read_history(last)?
        };
        Ok(Some(AppliedEntries {
            entries,
            is_complete: last >= applied.index,
            sum: self.parts().store.sum_at(last),
            history,
            secrets: self.parts().secrets.all(),
        }))
    }

    /// Whether the log has the last applied entry. Right after a snapshot was installed, the log
    /// may still have other entries, which were never committed.
    fn is_logged(&self, applied: RaftLogPosition) -> Result<bool, Fault> {
        let newest = self.read_log(applied.index..applied.index + 1)?.pop();
        Ok(newest.is_some_and(|(at, _)| at == applied))
    }

    /// Hashes the log positions from `revision` back to the last command, and that command. `None`
    /// if the log no longer reaches back to a command.
    fn read_history(&self, revision: u64) -> Result<Option<HistoryChecksum>, Fault> {
        let mut hash = Sha256::new();
        for index in (1..=revision).rev() {
            let Some((at, payload)) = self.read_log(index..index + 1)?.pop() else {
                break;
            };
            hash.update(at.term.to_be_bytes());
            hash.update(at.index.to_be_bytes());
            if let LogPayload::Command(command) = payload {
                hash.update(command);
                return Ok(hash.finalize().first_chunk().copied());
            }
        }
        Ok(None)
    }

    fn read_log(&self, indexes: Range<u64>) -> Result<Vec<(RaftLogPosition, LogPayload)>, Fault> {
        let entries = self.parts().log.read(indexes.start, indexes.end);
        entries.or_fault("reading the log")
    }
}
