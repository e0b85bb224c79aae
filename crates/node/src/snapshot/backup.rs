//! Reads the directory's state at one revision, for a backup.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use quorid_directory::{FeatureLevel, Revision, Time};
use quorid_oidc::ClusterSecret;
use quorid_runtime::seams::Executor;
use quorid_state::DirectoryStore;
use quorid_storage::{Fault, SnapshotChunk, SnapshotReader, SnapshotTotals};

use super::send_snapshot::{read_next_chunk, stalled};
use crate::RaftNode;

/// A backup that is being read, while the server continues to apply changes. The caller should read
/// it without pauses: the database cannot reuse old pages of the state until the backup is dropped.
pub struct StateBackupReader {
    /// Origin and size of the backup.
    pub metadata: BackupMetadata,
    /// The cluster's current secret, if the backup includes it. The caller must then encrypt the
    /// backup.
    pub secret: Option<Arc<ClusterSecret>>,
    /// Reads the rows of the backup. `None` only while a call of `next` is running, and after an
    /// error.
    reader: Option<SnapshotReader>,
    threads: Arc<dyn Executor>,
    /// Number of calls of `next`. [`stalled`](Self::stalled) compares it to detect whether the
    /// backup makes progress.
    progress: Arc<AtomicU64>,
}

/// Origin and size of a backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupMetadata {
    /// UUID of the cluster from which the backup was made.
    pub cluster_id: String,
    /// Name of the server that made the backup.
    pub server: String,
    /// Last revision in the backup. The backup has every change up to this revision, and no later
    /// change.
    pub revision: Revision,
    /// The feature level of the directory at the revision of the backup.
    pub level: FeatureLevel,
    /// Time at which the backup began, by the server's clock.
    pub time: Time,
    /// Number of accounts in the backup.
    pub accounts: u64,
    /// Number of groups in the backup.
    pub groups: u64,
}

/// Reason why a backup did not begin.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// The backup must have the cluster secret, and this server cannot get it.
    #[error(
        "the backup would lack the cluster secret, which single sign-on and authenticator apps need"
    )]
    SecretMissing,
    /// The disk failed.
    #[error(transparent)]
    Fault(#[from] Fault),
}

impl RaftNode {
    /// Begins a backup of the directory's current state. Only an encrypted backup may contain the
    /// cluster secret.
    pub async fn backup(
        &self,
        time: Time,
        with_secret: bool,
    ) -> Result<StateBackupReader, BackupError> {
        let node = self.clone();
        let open = move || -> Result<_, Fault> {
            let reader = node.parts().store.snapshot()?;
            Ok((
                node.describe_backup(&reader, time)?,
                DirectoryStore::current_secret_of(&reader)?,
                reader,
            ))
        };
        let (metadata, fingerprint, reader) = self.parts().threads.run_in_pool(open).await??;
        // The current secret is enough: the state has the earlier ones, encrypted with it.
        let secret = match fingerprint {
            Some(fingerprint) if with_secret => Some(
                self.obtain_secret(fingerprint)
                    .await?
                    .ok_or(BackupError::SecretMissing)?,
            ),
            _ => None,
        };
        Ok(StateBackupReader {
            metadata,
            secret,
            reader: Some(reader),
            threads: Arc::clone(&self.parts().threads),
            progress: Arc::default(),
        })
    }

    fn describe_backup(
        &self,
        reader: &SnapshotReader,
        time: Time,
    ) -> Result<BackupMetadata, Fault> {
        let (accounts, groups) = DirectoryStore::counts_of(reader)?;
        Ok(BackupMetadata {
            cluster_id: self.state().cluster_id.clone(),
            server: self.config().own.name.clone(),
            revision: Revision(reader.position().applied.map_or(0, |at| at.index)),
            level: DirectoryStore::level_of(reader)?,
            time,
            accounts,
            groups,
        })
    }
}

impl StateBackupReader {
    /// Reads the next rows of the backup in the thread pool. Returns `None` after the last rows and
    /// after an error.
    pub async fn next(&mut self) -> Result<Option<SnapshotChunk>, Fault> {
        self.progress.fetch_add(1, Ordering::Relaxed);
        let Some(reader) = self.reader.take() else {
            return Ok(None);
        };
        let (chunk, reader) = read_next_chunk(reader, &*self.threads).await?;
        self.reader = Some(reader);
        Ok(chunk)
    }

    /// Completes when `next` was not called for five minutes, because the reader of the backup has
    /// stalled.
    pub fn stalled(&self) -> impl Future<Output = ()> + Send + use<> {
        stalled(Arc::clone(&self.progress))
    }

    /// Number and checksum of all rows of the backup that were read so far.
    #[must_use]
    pub fn totals(&self) -> SnapshotTotals {
        let totals = self.reader.as_ref().map(SnapshotReader::totals);
        totals.unwrap_or_default()
    }
}
