//! Records the day of a login with a password. For sessions and tokens, the state machine records
//! it without a separate command.

use std::time::Duration;

use quorid_directory::{ObjectId, Operation, Principal, should_store_login};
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
        if !caller.dry_run
            && should_store_login(
                &self.service.node.read()?,
                &account,
                self.service.clock.now(),
            )?
            && self.service.node.knows_leader(IfNotLeader::Forward)
            && self
                .state
                .last_logins_paused_until
                .lock()
                .is_none_or(|until| until <= Instant::now())
        {
            let operation = Operation::NoteLogin { account };
            let command =
                self.service
                    .command(&caller.address, Principal::Unauthenticated, None, operation);
            if timeout(STORE_TIMEOUT, self.service.node.propose_anywhere(command))
                .await
                .is_err()
            {
                *self.state.last_logins_paused_until.lock() = Some(Instant::now() + PAUSE);
            }
        }
        Ok(())
    }
}
