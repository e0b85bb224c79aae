//! Decides what an authenticated caller may change and see, using the rules in `quorid_directory`.

pub(crate) mod account_authorization;
pub(crate) mod allowed_actions;
pub(crate) mod authorization;
pub(crate) mod visibility;

use crate::DirectoryService;

/// The service's operations for authorizing callers.
#[derive(Clone, Copy)]
pub struct Permissions<'a> {
    service: &'a DirectoryService,
}

impl DirectoryService {
    /// Returns the operations for authorizing callers.
    #[must_use]
    pub fn permissions(&self) -> Permissions<'_> {
        Permissions { service: self }
    }
}
