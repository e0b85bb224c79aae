//! Reporting of damaged data in the state, and classification of storage errors.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use redb::{CommitError, DatabaseError, StorageError, TableError, TransactionError};
use tokio::sync::watch;

use super::Fault;

/// Reports damage in one state file to the server. The current state file, and each received
/// snapshot that may replace it, has its own reporter. Clones refer to the same reporter.
#[derive(Debug, Clone, Default)]
pub(crate) struct DamageReporter {
    /// Description of the last damage that was found in the current state file.
    description: watch::Sender<Option<String>>,
    /// Whether the file whose damage this reporter reports is the file of the current state.
    in_use: Arc<AtomicBool>,
}

impl DamageReporter {
    /// Creates a damage reporter for another state file, such as a received snapshot that may
    /// replace the current state.
    pub(crate) fn for_another_file(&self) -> Self {
        Self {
            description: self.description.clone(),
            in_use: Arc::default(),
        }
    }

    /// Sets whether the state file that this reporter watches for damage is the server's current
    /// state.
    pub(crate) fn set_in_use(&self, in_use: bool) {
        self.in_use.store(in_use, Ordering::Release);
    }

    /// Converts a description of damage into an error. If the damaged file is the current state,
    /// also reports the damage to the server. Damage in a snapshot that is still being received, or
    /// in a replaced state, concerns only the reader of that file.
    pub(crate) fn report(&self, why: String) -> io::Error {
        if self.in_use.load(Ordering::Acquire) {
            self.description.send_replace(Some(why.clone()));
        }
        io::Error::new(io::ErrorKind::InvalidData, why)
    }

    /// Waits until damage is found in the current state file.
    pub(crate) async fn wait(&self) -> Fault {
        let mut receiver = self.description.subscribe();
        // Check before awaiting anything. A caller may poll this future only once, and `wait_for`
        // returns `Pending` when the task has spent its tokio budget, even if damage is known.
        loop {
            if let Some(why) = receiver.borrow_and_update().clone() {
                let error = io::Error::new(io::ErrorKind::InvalidData, why);
                return Fault::new("reading the state", error);
            }
            receiver.changed().await.expect("`self` owns the sender");
        }
    }
}

/// The storage error of `redb` that caused the fault; `None` if the fault has another cause.
pub(super) fn storage_error(fault: &Fault) -> Option<&StorageError> {
    let why = fault.why();
    if let Some(TransactionError::Storage(error)) = why.downcast_ref() {
        Some(error)
    } else if let Some(TableError::Storage(error)) = why.downcast_ref() {
        Some(error)
    } else if let Some(CommitError::Storage(error)) = why.downcast_ref() {
        Some(error)
    } else if let Some(DatabaseError::Storage(error)) = why.downcast_ref() {
        Some(error)
    } else {
        why.downcast_ref()
    }
}

/// Error for applied changes that were lost from the state. The log still contains them.
#[derive(Debug, thiserror::Error)]
#[error(
    "changes were lost from the state when a later change failed{}; they are still in the log, and \
     will be applied at the next start",
    cause.as_ref().map_or_else(String::new, |fault| format!(" ({fault})"))
)]
pub(super) struct StateChangesLostError {
    pub(super) cause: Option<Fault>,
}

/// Whether the state can no longer be read or written after this fault, because the disk failed or
/// changes were lost.
pub(super) fn is_final(fault: &Fault) -> bool {
    let why = fault.why();
    match storage_error(fault) {
        Some(StorageError::Corrupted(_) | StorageError::Io(_) | StorageError::PreviousIo) => true,
        Some(_) => false,
        None => why.is::<io::Error>() || why.is::<StateChangesLostError>(),
    }
}

/// Whether the fault means that the state's data is damaged, not merely inaccessible.
pub(super) fn is_damage(fault: &Fault) -> bool {
    match storage_error(fault) {
        Some(StorageError::Corrupted(_)) => true,
        Some(StorageError::Io(error)) => is_wrong_data(error),
        Some(_) => false,
        None => fault.why().downcast_ref().is_some_and(is_wrong_data),
    }
}

/// Whether the error means that data was read, and is not what was written.
pub(super) fn is_wrong_data(error: &io::Error) -> bool {
    use io::ErrorKind::{InvalidData, UnexpectedEof};
    matches!(error.kind(), InvalidData | UnexpectedEof)
}
