//! Reads the changes in the data of a server that has left its cluster, for the command
//! `quorid salvage`. Nothing is written to the disk.

use std::{path::Path, sync::Arc};

use quorid_directory::{
    ObjectId, ObjectKind, ObjectView as _, Revision, Schema, StateView as _, StoredHash,
};
use quorid_node::apply_entries;
use quorid_service::VisibleChange;
use quorid_state::{DirectoryStore, ReadView, settle_committed_changes};
use quorid_storage::{
    DataDirError, Disk as _, Fault, IntoStorageFault as _, ReadOnlyDataDirectory, StateStoreOptions,
};

/// The directory of accounts and groups, as read from the files of one stopped server.
pub struct DirectoryCopy {
    /// Id of the cluster to which the server belonged, if its identity file says so.
    pub cluster_id: Option<String>,
    /// Revision up to which the server knows its changes to be committed. Later ones may never have
    /// been acknowledged.
    pub committed: Revision,
    view: ReadView,
    _state: DirectoryStore,
}

/// Reason why a copy of the directory cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum DirectoryCopyError {
    /// The data directory cannot be opened.
    #[error(transparent)]
    Directory(#[from] DataDirError),
    /// The log or the state is damaged.
    #[error(transparent)]
    Fault(#[from] Fault),
}

impl DirectoryCopy {
    /// Opens the data directory of a stopped server, or a state file that a server has set aside.
    /// The log of a data directory is applied in memory.
    pub fn open(path: &Path) -> Result<Self, DirectoryCopyError> {
        let has_log = !path.is_file();
        let directory = Arc::new(if has_log {
            ReadOnlyDataDirectory::open(path)?
        } else {
            ReadOnlyDataDirectory::with_state_file(path)
        });
        let identity = directory.identity().or_fault("reading the identity")?;
        let disk = Arc::<ReadOnlyDataDirectory>::clone(&directory);
        let state = DirectoryStore::open(disk, StateStoreOptions::default())?;
        let mut committed = state.durable().applied;
        if has_log {
            const READING: &str = "reading the log";
            let tail = directory.log_after(committed).or_fault(READING)?;
            if let Some(gap) = tail.gap {
                return Err(Fault::new(READING, gap).into());
            }
            apply_entries(&state, &tail.entries)?;
            committed = committed.max(tail.summary.committed);
        }
        let committed = Revision(committed.map_or(0, |at| at.index));
        // `settle_committed_changes` finishes large changes of group members in memory, which can
        // advance the revision. So compare first: if every change was committed, the new revision
        // counts as committed too.
        let is_all_committed = committed >= state.read()?.revision()?;
        settle_committed_changes(&state)?;
        let view = state.read()?;
        Ok(Self {
            cluster_id: identity.map(|identity| identity.cluster_id),
            committed: if is_all_committed {
                view.revision()?
            } else {
                committed
            },
            view,
            _state: state,
        })
    }

    /// The schema by which the copy's changes name their attributes.
    #[must_use]
    pub fn schema(&self) -> &Schema {
        self.view.schema()
    }

    /// The revision after which the copy has all changes.
    pub fn floor(&self) -> Result<Revision, Fault> {
        self.view.changes_floor()
    }

    /// The first change after a revision.
    pub fn change_after(&self, after: Revision) -> Result<Option<VisibleChange>, Fault> {
        let mut first = None;
        self.view.changes(after, |revision, record| {
            first = Some(VisibleChange::unrestricted(&self.view, revision, record)?);
            Ok(false)
        })?;
        Ok(first)
    }

    /// Whether an object is a service account.
    pub fn is_service(&self, id: &ObjectId) -> Result<bool, Fault> {
        let object = self.view.object(id)?;
        Ok(object.is_some_and(|object| object.kind == ObjectKind::Service))
    }

    /// The password hash of an account.
    pub fn password_hash(&self, account: &ObjectId) -> Result<Option<StoredHash>, Fault> {
        self.view.verifier(account)
    }
}
