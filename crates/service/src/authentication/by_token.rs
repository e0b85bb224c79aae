//! Authentication by access tokens. A token has 256 random bits, so nobody can guess it. The server
//! compares tokens immediately, without the delays that protect passwords.
//!
//! The use of a token is recorded at intervals: every few minutes in the audit log, and once a day
//! in the replicated state. Requests do not wait for that.

use std::{collections::HashMap, time::Duration};

use parking_lot::Mutex;
use quorid_directory::{
    AccountToken, DirectoryObject, LoginName, ObjectId, ObjectSelector, ObjectView as _, Operation,
    PresentedToken, Principal, TokenId, TokenPurpose,
};
use quorid_runtime::access::AccessDenied;
use quorid_state::ReadView;
use subtle::ConstantTimeEq as _;
use tokio::time::Instant;

use super::login_names::is_name_of;
use crate::{Authenticator, Caller, LoginCredentials, ServiceError};

/// Interval at which the use of the same access token is recorded again.
const NOTED_FOR: Duration = Duration::from_secs(300);
const REMEMBERED_MAX: usize = 16_384;

/// Time at which this server last recorded the use of each access token.
#[derive(Debug, Default)]
pub(crate) struct TokenLastUseTimes(Mutex<HashMap<TokenId, Instant>>);

impl TokenLastUseTimes {
    /// Whether the use of this access token must be recorded now. Remembers the current time if so.
    fn is_due(&self, id: TokenId, now: Instant) -> bool {
        let mut noted = self.0.lock();
        if noted.get(&id).is_some_and(|last| now < *last + NOTED_FOR) {
            return false;
        }
        if noted.len() >= REMEMBERED_MAX {
            noted.clear();
        }
        noted.insert(id, now);
        true
    }
}

impl Authenticator<'_> {
    /// Authenticates a client by an access token, using this server's state. If `login_name` is
    /// given, the token must belong to that account. Returns the principal, and whether the use of
    /// the token was recorded recently.
    pub(crate) async fn recognize_token(
        self,
        caller: &Caller,
        login_name: Option<&LoginName>,
        given: &PresentedToken,
        purpose: TokenPurpose,
    ) -> Result<(Principal, bool), ServiceError> {
        let good = self.good_token(&self.service.node.read()?, login_name, given, purpose)?;
        let Some((token, account)) = good else {
            return Err(self.refuse_token(caller, given).await);
        };
        self.token_used(caller, &token, &account)
    }

    /// Returns the principal for a valid access token, and whether the token's use was recorded
    /// recently. If it was not, the use is recorded now.
    pub(crate) fn token_used(
        self,
        caller: &Caller,
        token: &AccountToken,
        account: &DirectoryObject,
    ) -> Result<(Principal, bool), ServiceError> {
        let principal = Principal::Token {
            id: token.id,
            account: account.id,
        };
        let noted = !self.state.token_uses.is_due(token.id, Instant::now());
        if !noted {
            self.service.audit().login_noted(
                self.service.audit().known_login_line(caller, &principal)?,
                true,
            );
            self.record_token_use(caller, token);
            self.service
                .logins()
                .token_accepted(caller, account.id, token.purpose);
        }
        Ok((principal, noted))
    }

    /// Returns the access token and its account if the token is valid for this purpose.
    pub(crate) fn good_token(
        self,
        view: &ReadView,
        login_name: Option<&LoginName>,
        given: &PresentedToken,
        purpose: TokenPurpose,
    ) -> Result<Option<(AccountToken, DirectoryObject)>, ServiceError> {
        let Some(token) = self.valid_token(view, given, purpose)? else {
            return Ok(None);
        };
        let account = view
            .object(&token.account)?
            .filter(|it| self.service.passwords().may_log_in(it));
        if let (Some(name), Some(account)) = (login_name, &account)
            && !is_name_of(view, name, account)?
        {
            return Ok(None);
        }
        Ok(account.map(|account| (token, account)))
    }

    /// Returns the token if it is valid for this purpose, whatever the state of its account.
    pub(crate) fn valid_token(
        self,
        view: &ReadView,
        given: &PresentedToken,
        purpose: TokenPurpose,
    ) -> Result<Option<AccountToken>, ServiceError> {
        let fits = |token: &AccountToken| {
            let digests = [&token.digest, &given.digest].map(|it| it.as_bytes().as_slice());
            let fits = bool::from(digests[0].ct_eq(digests[1]));
            fits && token.purpose == purpose
        };
        match view.token(&given.id)?.filter(fits) {
            Some(token) if !token.has_ended(view, self.service.clock.now())? => Ok(Some(token)),
            Some(_) | None => Ok(None),
        }
    }

    /// Counts an invalid access token like a wrong password from the same address. Returns the
    /// error for the client.
    pub(crate) async fn refuse_token(
        self,
        caller: &Caller,
        given: &PresentedToken,
    ) -> ServiceError {
        if let Err(error) = self.service.logins().token_refused(caller, given) {
            return error;
        }
        match self.count_wrong_token(caller, given).await {
            Ok(()) => {
                self.service
                    .audit()
                    .login_noted(self.service.audit().token_line(caller, given.id), false);
                AccessDenied::WrongToken.into()
            }
            Err(error) => error,
        }
    }

    /// Counts a wrong secret for a token's id and for the client's address, unless one of them must already wait.
    pub(crate) async fn count_wrong_token(
        self,
        caller: &Caller,
        given: &PresentedToken,
    ) -> Result<(), ServiceError> {
        let limits = self.service.passwords().limits()?;
        let led = self.service.node.check_leader();
        let elsewhere = self.service.passwords().counts_elsewhere(&led);
        (self
            .state
            .guard
            .refuse_token(caller, given, limits, elsewhere))
        .await
    }

    /// Records in the replicated state that an access token was used today, unless the state
    /// already says so. If the cluster cannot execute the command now, the next use of the token is
    /// recorded instead.
    fn record_token_use(self, caller: &Caller, token: &AccountToken) {
        if token.should_propose_use(self.service.clock.now()) {
            self.propose_use(caller, token.id);
        }
    }

    /// Proposes a command that records the use of an access token, without waiting for the outcome.
    /// If the token does not exist, the command changes nothing.
    pub(crate) fn propose_use(self, caller: &Caller, token: TokenId) {
        let operation = Operation::NoteTokenUse { token };
        let command =
            self.service
                .command(&caller.address, Principal::Unauthenticated, None, operation);
        let node = self.service.node.clone();
        tokio::spawn(async move { node.propose_anywhere(command).await });
    }
}

/// Returns the id of the account that a login names, without verifying the login.
pub(crate) fn claimed_account(
    view: &ReadView,
    login: &LoginCredentials,
) -> Result<Option<ObjectId>, ServiceError> {
    Ok(match login {
        LoginCredentials::Password { login_name, .. } => {
            let named = ObjectSelector::LoginName(login_name.clone());
            view.find(&named)?.ok().map(|account| account.id)
        }
        LoginCredentials::Token { token, .. } => view.token(&token.id)?.map(|token| token.account),
        LoginCredentials::Verified { account, .. } => Some(*account),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_use_of_a_token_is_recorded_at_intervals_in_bounded_memory() {
        let noted = TokenLastUseTimes::default();
        let now = Instant::now();
        let id = |number: u64| TokenId::from_bytes(number.to_be_bytes());
        assert!(noted.is_due(id(0), now));
        assert!(noted.is_due(id(1), now));
        assert!(!noted.is_due(id(0), now + NOTED_FOR / 2));
        assert!(noted.is_due(id(0), now + NOTED_FOR));
        for number in 0..2 * REMEMBERED_MAX as u64 {
            noted.is_due(id(number), now);
        }
        let remembered = noted.0.lock().len();
        assert!(remembered <= REMEMBERED_MAX, "{remembered}");
    }
}
