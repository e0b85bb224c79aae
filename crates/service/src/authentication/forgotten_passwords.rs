//! Forgotten passwords: anybody can request a link by email with which the owner of an account sets
//! a new password.
//!
//! The client that requests a password link is not authenticated, so the response reveals nothing.
//! The link is sent only to the email address that the account has in the directory.

use quorid_directory::{DirectoryObject, MAIL, ObjectSelector, ObjectView as _, Principal, Time};
use tracing::info;
use zeroize::Zeroizing;

use super::usernames::find_by_any_name;
use crate::{Caller, Passwords, Recipient, ServiceError, TokenCreationRequest};

/// Validity of a password link that was sent by email, in ms.
const LIFETIME_MS: u64 = 60 * 60 * 1_000;

/// Password link that the server has to send by email.
#[derive(Debug)]
pub struct PasswordResetLinkEmail {
    /// Owner of the account whose password the link can set.
    pub recipient: Recipient,
    /// Secret token in the password link.
    pub code: Zeroizing<String>,
    /// Time at which the password link expires.
    pub expires: Time,
    /// Whether the link only confirms MFA methods. It then sets no password, because an LDAP source
    /// checks the user's password.
    pub only_confirms: bool,
}

impl Passwords<'_> {
    /// Creates a password link for the account with this username, email address or alias. Returns
    /// none if the account does not exist, has no email address, is disabled, expired or not valid
    /// yet, if too many links were requested, or if the command fails.
    pub async fn create_reset_email(
        self,
        caller: &Caller,
        name: &str,
    ) -> Result<Option<PasswordResetLinkEmail>, ServiceError> {
        // For client addresses that many users share, only the limit of password links for each
        // account applies.
        if !self.state.try_admit(&self.state.password_resets, caller) {
            info!(event = "link_not_mailed", address = %caller.address, "password reset link not \
                sent: too many requests from {}", caller.address);
            return Ok(None);
        }
        self.service.read_barrier(caller).await?;
        let view = self.service.node.read()?;
        let gets_email =
            |account: &DirectoryObject| self.may_log_in(account) && !account.text(MAIL).is_empty();
        let found = find_by_any_name(&view, name)?.filter(gets_email);
        drop(view);
        let (token_id, secret) = self.service.tokens().generate();
        let Some(account) = found else {
            // Write a Raft log entry even if no link is sent: recording the use of a token that
            // does not exist changes nothing. Otherwise the length of the log, which anybody can
            // read, would reveal which accounts exist.
            self.service.authenticator().propose_use(caller, token_id);
            return Ok(None);
        };
        let now = self.service.clock.now();
        let email = account.text(MAIL).to_owned();
        let owner = ObjectSelector::AccountId(account.id);
        let link = TokenCreationRequest::password_link(owner, Some(LIFETIME_MS), None, None);
        let operation = link.operation(token_id, &secret);
        // The state machine enforces the limit of password links for each account, because requests
        // may reach several servers at the same time.
        let proposed = self
            .service
            .submit(caller, Principal::Unauthenticated, operation);
        if let Err(why) = proposed.await {
            info!(event = "link_not_mailed", account = %account.id, %why, "password reset link not \
                sent to account {}: {why}", account.id);
            return Ok(None);
        }
        // A change of the email address revokes only the links that exist by then. If it came just
        // before this link was stored, the link is valid and must not go to the old address.
        let current = self.service.node.read()?.object(&account.id)?;
        if current.is_none_or(|current| current.text(MAIL) != email) {
            return Ok(None);
        }
        Ok(Some(PasswordResetLinkEmail {
            recipient: Recipient::new(&account),
            code: secret.text(token_id),
            expires: now.after(LIFETIME_MS),
            only_confirms: self.service.sources().password_source(&account)?.is_some(),
        }))
    }
}
