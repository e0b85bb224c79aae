//! The event log: recording events, and reading them.
//!
//! The directory derives an event from each command that begins a login or changes an object. All
//! other events wait in this server's buffer for about a second.

mod budget;
pub(crate) mod buffer;
mod replication;
mod search;
pub(crate) mod tidying;

pub use self::search::{EventFeedPage, EventQuery, EventSearchPage, VisibleEvent};
pub(crate) use self::search::{Names, is_admin, removed};
use crate::DirectoryService;

/// The service's operations for the event log.
#[derive(Clone, Copy)]
pub struct Events<'a> {
    service: &'a DirectoryService,
}

impl DirectoryService {
    /// Returns the operations for the event log.
    #[must_use]
    pub fn events(&self) -> Events<'_> {
        Events { service: self }
    }
}
