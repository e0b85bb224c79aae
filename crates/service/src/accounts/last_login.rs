//! Records the day of a login with a password. For sessions and tokens, the state machine records
//! it without a separate command.

use std::time::Duration;

use quorid_directory::{ObjectId, Operation, should_store_login};
use tokio::time::{Instant, timeout};

use crate::{Accounts, Caller, IfNotLeader, ServiceError};

/// Maximum time by which a login is delayed so that its day is stored.
const STORE_TIMEOUT: Duration = Duration::from_secs(1);
/// After a timeout, logins are not stored for this long, so that they are not delayed too.
const PAUSE: Duration = Duration::from_secs(10);

impl Accounts<'_> {
    /// Stores the day of an account's first login on that day. The login succeeds even if the
    /// cluster cannot store it; then a later login tries again.
    pub(crate) async fn record_login(
        self,
        caller: &Caller,
        account: ObjectId,
    ) -> Result<(), ServiceError> {
        let service = self.service;
        let paused_until = &self.state.last_logins_paused_until;
        let should_store = !caller.dry_run
            && should_store_login(&service.node.read()?, &account, service.clock.now())?
            && service.node.knows_leader(IfNotLeader::Forward)
            && paused_until.lock().is_none_or(|end| end <= Instant::now());
        if should_store {
            let command =
                service.anonymous_command(&caller.address, Operation::NoteLogin { account });
            let stored = timeout(STORE_TIMEOUT, service.node.propose_anywhere(command)).await;
            if stored.is_err() {
                *paused_until.lock() = Some(Instant::now() + PAUSE);
            }
        }
        Ok(())
    }
}
