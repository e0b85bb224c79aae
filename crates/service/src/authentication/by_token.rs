//! Authentication by access tokens. A token has 256 random bits, so nobody can guess it. The server
//! compares tokens immediately, without the delays that protect passwords.
//!
//! These are the tokens that the directory stores. Among the signed access tokens of single
//! sign-on, that is only those for the admin API.
//!
//! The use of a token is recorded at intervals: every few minutes as a login, and once a day in
//! the token's record. Requests do not wait for that.

use std::{collections::HashMap, time::Duration};

use parking_lot::Mutex;
use quorid_directory::{
    AccountToken, DirectoryObject, ObjectId, ObjectView as _, Operation, PresentedToken, Principal,
    TokenId, TokenPurpose, Username,
};
use quorid_runtime::access::AccessDenied;
use quorid_state::ReadView;
use subtle::ConstantTimeEq as _;
use tokio::time::Instant;

use super::Authenticated;
use super::usernames::{find_by_username_or_alias, is_name_of};
use crate::{Authenticator, Caller, LoginCredentials, LoginWay, ServiceError};

/// Interval at which the use of the same access token is recorded again.
const RECORD_INTERVAL: Duration = Duration::from_secs(300);
/// Maximum number of tokens in [`TokenLastUseTimes`]. Forgetting one only records its use early.
const REMEMBERED_MAX: usize = 16_384;

/// Time at which this server last recorded the use of each access token.
#[derive(Debug, Default)]
pub(crate) struct TokenLastUseTimes(Mutex<HashMap<TokenId, Instant>>);

impl TokenLastUseTimes {
    /// Whether the use of this access token must be recorded now. Remembers the current time if so.
    fn record_if_due(&self, id: TokenId, now: Instant) -> bool {
        let mut uses = self.0.lock();
        if uses
            .get(&id)
            .is_some_and(|last| now < *last + RECORD_INTERVAL)
        {
            return false;
        }
        if uses.len() >= REMEMBERED_MAX {
            uses.clear();
        }
        uses.insert(id, now);
        true
    }
}

impl Authenticator<'_> {
    /// Authenticates a client by an access token, using this server's state. If `username` is
    /// given, the token must belong to that account.
    pub(crate) async fn authenticate_token(
        self,
        caller: &Caller,
        username: Option<&Username>,
        presented: &PresentedToken,
        purpose: TokenPurpose,
    ) -> Result<Authenticated, ServiceError> {
        let view = self.service.node.read()?;
        let mut verified = self.verify_token_and_account(&view, presented, purpose)?;
        // Another account's token is rejected like a wrong one.
        if let (Some(name), Some((_, account))) = (username, &verified)
            && !is_name_of(&view, name, account)?
        {
            verified = None;
        }
        let Some((token, account)) = verified else {
            drop(view);
            return Err(self.reject_token(caller, presented).await);
        };
        if token.lacks_required_mfa(&view)? {
            let denial = AccessDenied::PasswordOnlyToken;
            let factors = self.service.factors();
            return Err(factors.deny_without_mfa(caller, &account, LoginWay::Token, denial));
        }
        drop(view);
        Ok(self.accept_token(caller, &token, &account))
    }

    /// Authenticates a client by an admin access token, using this server's state.
    pub(crate) async fn authenticate_access_token(
        self,
        caller: &Caller,
        presented: &PresentedToken,
        text: &str,
    ) -> Result<Authenticated, ServiceError> {
        // The digest is compared first, so that a stranger cannot cause a signature check.
        let purpose = TokenPurpose::AdminAccess;
        let verified =
            self.verify_token_and_account(&self.service.node.read()?, presented, purpose)?;
        let Some((token, account)) = verified else {
            return Err(self.reject_token(caller, presented).await);
        };
        if !self.service.sso().admits_admin_token(text).await? {
            return Err(self.reject_token(caller, presented).await);
        }
        Ok(self.accept_token(caller, &token, &account))
    }

    /// Accepts a verified token, and records its use unless that was done recently.
    pub(crate) fn accept_token(
        self,
        caller: &Caller,
        token: &AccountToken,
        account: &DirectoryObject,
    ) -> Authenticated {
        let principal = Principal::Token {
            id: token.id,
            account: account.id,
        };
        let uses = &self.state.token_uses;
        let is_due = uses.record_if_due(token.id, Instant::now());
        if is_due {
            // If the cluster cannot store the day of this use now, it stores that of the next one.
            if token.should_propose_use(self.service.clock.now()) {
                self.propose_use(caller, token.id);
            }
            self.service
                .logins()
                .token_accepted(caller, account.id, token.id, token.purpose);
        }
        Authenticated {
            principal,
            is_repeat: !is_due,
        }
    }

    /// Returns the token and its account if the token is valid for this purpose, and the account
    /// may log in.
    pub(crate) fn verify_token_and_account(
        self,
        view: &ReadView,
        presented: &PresentedToken,
        purpose: TokenPurpose,
    ) -> Result<Option<(AccountToken, DirectoryObject)>, ServiceError> {
        let Some(token) = self.verify_token_only(view, presented, purpose)? else {
            return Ok(None);
        };
        let account = view
            .object(&token.account)?
            .filter(|account| self.service.passwords().may_log_in(account));
        Ok(account.map(|account| (token, account)))
    }

    /// Returns the token if it is valid for this purpose. The caller must check its account, which
    /// may be disabled.
    pub(crate) fn verify_token_only(
        self,
        view: &ReadView,
        presented: &PresentedToken,
        purpose: TokenPurpose,
    ) -> Result<Option<AccountToken>, ServiceError> {
        let Some(token) = view.token(&presented.id)? else {
            return Ok(None);
        };
        let is_valid = has_secret(presented, &token)
            && token.purpose == purpose
            && !token.has_ended(view, self.service.clock.now())?;
        Ok(is_valid.then_some(token))
    }

    /// Counts an invalid access token like a wrong password from the same address, unless it is
    /// genuine and has expired. Returns the error for the client.
    async fn reject_token(self, caller: &Caller, presented: &PresentedToken) -> ServiceError {
        let counted = match self.is_expired_api_token(presented) {
            Ok(true) => Ok(()),
            Ok(false) => self.count_wrong_token(caller, presented).await,
            Err(error) => return error,
        };
        let logins = self.service.logins();
        let recorded = logins.token_refused(caller, presented, counted.is_err());
        match counted.and(recorded) {
            Ok(()) => AccessDenied::WrongToken.into(),
            Err(error) => error,
        }
    }

    /// Whether this is a genuine API token or admin access token that has expired, and so no guess.
    /// A revoked token is no longer stored, so it cannot be told from a forged one.
    fn is_expired_api_token(self, presented: &PresentedToken) -> Result<bool, ServiceError> {
        let view = self.service.node.read()?;
        let Some(token) = view.token(&presented.id)? else {
            return Ok(false);
        };
        let is_for_api = matches!(
            token.purpose,
            TokenPurpose::Program | TokenPurpose::AdminAccess
        );
        Ok(is_for_api
            && has_secret(presented, &token)
            && token.is_expired(self.service.clock.now()))
    }

    /// Counts a wrong secret for a token's id and for the client's address, unless one of them must
    /// already wait.
    pub(crate) async fn count_wrong_token(
        self,
        caller: &Caller,
        presented: &PresentedToken,
    ) -> Result<(), ServiceError> {
        let limits = self.service.passwords().limits()?;
        let leadership = self.service.node.check_leader();
        // On a follower, the wrong token is reported to the leader.
        let leader = self.service.passwords().counting_leader(&leadership);
        let guard = &self.state.guard;
        guard.reject_token(caller, presented, limits, leader).await
    }

    /// Proposes a command that records the use of an access token, without waiting for the outcome.
    /// If the token does not exist, the command changes nothing.
    pub(crate) fn propose_use(self, caller: &Caller, token: TokenId) {
        let operation = Operation::NoteTokenUse { token };
        let command = self.service.anonymous_command(&caller.address, operation);
        let node = self.service.node.clone();
        tokio::spawn(async move { node.propose_anywhere(command).await });
    }
}

/// Whether a client has presented the secret of a stored token. Compares in constant time.
pub(crate) fn has_secret(presented: &PresentedToken, token: &AccountToken) -> bool {
    let stored = token.digest.as_bytes().as_slice();
    bool::from(stored.ct_eq(presented.digest.as_bytes().as_slice()))
}

/// Returns the id of the account that a login names, without verifying the login.
pub(crate) fn claimed_account(
    view: &ReadView,
    login: &LoginCredentials,
) -> Result<Option<ObjectId>, ServiceError> {
    Ok(match login {
        LoginCredentials::Password { login_name, .. } => {
            find_by_username_or_alias(view, login_name)?.map(|account| account.id)
        }
        LoginCredentials::Token { token, .. } | LoginCredentials::AccessToken { token, .. } => {
            view.token(&token.id)?.map(|token| token.account)
        }
        LoginCredentials::Verified { account, .. }
        | LoginCredentials::ForwardedToken { account, .. } => Some(*account),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_use_of_a_token_is_recorded_at_intervals_in_bounded_memory() {
        let uses = TokenLastUseTimes::default();
        let now = Instant::now();
        let id = |number: u64| TokenId::from_bytes(number.to_be_bytes());
        assert!(uses.record_if_due(id(0), now));
        assert!(uses.record_if_due(id(1), now));
        assert!(!uses.record_if_due(id(0), now + RECORD_INTERVAL / 2));
        assert!(uses.record_if_due(id(0), now + RECORD_INTERVAL));
        for number in 0..2 * REMEMBERED_MAX as u64 {
            uses.record_if_due(id(number), now);
        }
        let remembered = uses.0.lock().len();
        assert!(remembered <= REMEMBERED_MAX, "{remembered}");
    }
}
