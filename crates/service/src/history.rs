//! Reads the change history, and lists, restores and purges deleted objects.

pub(crate) mod changes;
pub(crate) mod deleted;

use std::sync::{Arc, atomic::AtomicUsize};

use crate::DirectoryService;

/// The service's operations for the change history and deleted objects.
#[derive(Clone, Copy)]
pub struct History<'a> {
    service: &'a DirectoryService,
    state: &'a State,
}

impl DirectoryService {
    /// Returns the operations for the change history and deleted objects.
    #[must_use]
    pub fn history(&self) -> History<'_> {
        History {
            service: self,
            state: &self.history,
        }
    }
}

/// In-memory state of this feature.
#[derive(Default)]
pub(crate) struct State {
    /// Number of clients that subscribe to changes of the directory at this server.
    watchers: Arc<AtomicUsize>,
}
