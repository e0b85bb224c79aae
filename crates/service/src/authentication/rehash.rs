//! Replacement of password hashes that other software computed or that have outdated parameters.
//! The server can replace a hash only at a login, when the password is known.
//!
//! The server proposes the new hash as a change by the account itself, which names the version of
//! the checked password. So the change cannot replace another password, and has no effect on an
//! account that may no longer log in. If there is no Raft leader, the next login tries again.

use quorid_directory::{
    Action, ClearTextPassword, DirectoryObject, HashChange, ObjectSelector, Operation, Principal,
    StoredHash,
};
use quorid_passwords::PasswordHashPriority;
use tracing::info;

use crate::{AtRevision, Caller, Passwords, ServiceError, VisibleObject, engine::audit::Attempt};

impl Passwords<'_> {
    /// Replaces the hash of a password that was just verified, if this server would now compute the
    /// hash in another way, or if the password's source has a new one that is to be stored. Returns
    /// the changed account, or none if nothing was replaced.
    pub(crate) async fn rehash_if_outdated(
        self,
        caller: &Caller,
        account: &DirectoryObject,
        password: ClearTextPassword,
        stored_hash: Option<StoredHash>,
    ) -> Option<AtRevision<VisibleObject>> {
        let pool = &self.state.passwords;
        let is_outdated = match self.service.sources().password_source(account).ok()? {
            // The LDAP source has accepted the password. Store it unless the local hash matches.
            Some(source) if source.ldap.stores_passwords => {
                let scope = caller.scope(account.id.as_bytes());
                let priority = PasswordHashPriority::Known;
                let check = pool.verify(password.clone(), stored_hash, priority, scope);
                let is_stored = Box::pin(check).await.ok()?;
                !is_stored
            }
            Some(_) => false,
            None => stored_hash.is_some_and(|hash| !pool.is_up_to_date(&hash)),
        };
        if !is_outdated || caller.dry_run || !self.service.node.knows_leader(caller.if_not_leader) {
            return None;
        }
        // The future that replaces the password hash is boxed, because it rarely runs but would
        // enlarge the future of every authenticated read request.
        match Box::pin(self.replace_verifier(caller, account, password)).await {
            Ok(answer) => {
                info!(account = %account.id, "password hashed anew with this server's settings");
                answer
            }
            // Somebody changed the password after it was verified, so the stored hash must not be
            // replaced by a hash of the old password.
            Err(ServiceError::Denied(_)) => None,
            Err(why) => {
                info!(account = %account.id, %why, "failed to rehash the password; will retry at \
                    the next login");
                None
            }
        }
    }

    async fn replace_verifier(
        self,
        caller: &Caller,
        account: &DirectoryObject,
        password: ClearTextPassword,
    ) -> Result<Option<AtRevision<VisibleObject>>, ServiceError> {
        let Some(version) = account.password_version else {
            return Ok(None);
        };
        let scope = caller.scope(account.id.as_bytes());
        let priority = PasswordHashPriority::Known;
        let verifier = self.state.passwords.hash(password, priority, scope).await?;
        let operation = Operation::Change {
            target: ObjectSelector::AccountId(account.id),
            expected_version: None,
            edits: Vec::new(),
            verifier: HashChange::Rehash(verifier),
            members: None,
        };
        let itself = Principal::Account {
            id: account.id,
            password: version,
        };
        let proposed = self.service.propose(caller, itself, None, operation).await;
        proposed.map(Some)
    }

    /// Returns an error unless the client is an admin. Only admins may supply password
    /// hashes, because a client that creates a hash knows the password. Replicated commands do not
    /// show who computed a hash, so the right must be checked before the proposal.
    pub(crate) fn check_may_supply_hashes(
        self,
        caller: &Caller,
        principal: &Principal,
    ) -> Result<(), ServiceError> {
        let permissions = self.service.permissions();
        let view = self.service.node.read()?;
        let permission = permissions.check_permission(caller, &view, principal, Action::Operate);
        let attempt = || Attempt::action(Action::Operate, "giving a password hash");
        self.service
            .audit()
            .record_refusal(caller, Some(principal), attempt, permission)
    }
}
