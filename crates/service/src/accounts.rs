//! The lifecycle of an account: invitations, last logins, inactivity, and security notices to its
//! owner.

pub(crate) mod account_invitations;
pub(crate) mod domain_change;
pub(crate) mod inactivity;
pub(crate) mod last_login;
pub(crate) mod owner_notices;
pub(crate) mod recipient;
pub(crate) mod unused_invitations;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::DirectoryService;

/// The service's operations for the lifecycle of accounts.
#[derive(Clone, Copy)]
pub struct Accounts<'a> {
    service: &'a DirectoryService,
    state: &'a State,
}

impl DirectoryService {
    /// Returns the operations for the lifecycle of accounts.
    #[must_use]
    pub fn accounts(&self) -> Accounts<'_> {
        Accounts {
            service: self,
            state: &self.accounts,
        }
    }
}

/// In-memory state of this feature.
#[derive(Default)]
pub(crate) struct State {
    /// Time until which logins are not stored, because the cluster was too slow to store one.
    last_logins_paused_until: Mutex<Option<Instant>>,
}
