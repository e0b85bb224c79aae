//! Deletes the accounts that were created for admin invitation links that nobody used.

use quorid_directory::{
    INVITED_USERNAME_PREFIX, LOGIN_NAME, ObjectId, ObjectView as _, Operation, is_unused_invitation,
};
use tracing::info;

use crate::{Accounts, ServiceError};

/// Maximum number of usernames that the leader examines. Reserved names of used invitations count
/// too.
const CANDIDATES_MAX: usize = 1_000;

impl Accounts<'_> {
    pub(crate) async fn delete_unused_invitations(self) -> Result<(), ServiceError> {
        for (account, username) in self.unused_invitations()? {
            let operation = Operation::DeleteUnusedInvitation { account };
            let command = self.service.own_command(operation);
            let audit_line = self.service.audit().command_line(&command);
            let delete = async { Ok(self.service.node.propose(command).await?) };
            let reply = self
                .service
                .audit()
                .execute(audit_line, delete, |reply, line| {
                    line.revision = reply.outcome.revision.0
                });
            if reply.await?.object.is_some() {
                info!(event = "invitation_expired", %account, "deleted the account {username}: \
                    its invitation was never accepted");
            }
        }
        Ok(())
    }

    fn unused_invitations(self) -> Result<Vec<(ObjectId, String)>, ServiceError> {
        let view = self.service.node.read()?;
        let mut unused = Vec::new();
        for id in view.holders_with_prefix(LOGIN_NAME, INVITED_USERNAME_PREFIX, CANDIDATES_MAX)? {
            if let Some(account) = view.object(&id)?
                && is_unused_invitation(&view, &account, self.service.clock.now())?
            {
                unused.push((id, account.username().to_owned()));
            }
        }
        Ok(unused)
    }
}
