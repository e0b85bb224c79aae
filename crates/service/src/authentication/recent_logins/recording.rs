//! Records logins, and finds the reason for a failure.

use quorid_directory::{
    DirectoryObject, ObjectId, ObjectView as _, PresentedToken, Rejection, TokenPurpose,
    providers::Refusal,
};

use super::{Interface, LoginFailure, LoginWay, Logins, table::Attempt};
use crate::{Caller, SecondFactorError, ServiceError, SsoApp};

impl Logins<'_> {
    pub(crate) fn record_success(self, caller: &Caller, account: ObjectId, way: LoginWay) {
        self.record(Some(account), attempt(caller, way, None));
    }

    /// Records a failure. `account` is `None` for an unknown name or token.
    pub(crate) fn record_failure(
        self,
        caller: &Caller,
        account: Option<ObjectId>,
        way: LoginWay,
        failure: LoginFailure,
    ) {
        self.record(account, attempt(caller, way, Some(failure)));
    }

    /// Records a right password. In a browser, this is not a login yet: a second factor may still
    /// fail, or the password may only confirm a form.
    pub(crate) fn password_accepted(self, caller: &Caller, account: ObjectId) {
        if caller.interface != Interface::Web {
            self.record_success(caller, account, LoginWay::Password);
        }
    }

    /// Records a password that was checked and refused.
    pub(crate) fn password_refused(self, caller: &Caller, account: Option<&DirectoryObject>) {
        let now = self.service.clock.now();
        let failure = match account {
            Some(account) if let Some(block) = account.login_block(now) => block.into(),
            Some(account) if account.password_version.is_none() => LoginFailure::NoPassword,
            Some(account) if account.is_locked(now) => LoginFailure::Locked,
            Some(_) | None => LoginFailure::WrongPassword,
        };
        let id = account.map(|account| account.id);
        self.record_failure(caller, id, LoginWay::Password, failure);
    }

    pub(crate) fn token_accepted(self, caller: &Caller, account: ObjectId, purpose: TokenPurpose) {
        if let Some(way) = login_method(purpose) {
            self.record_success(caller, account, way);
        }
    }

    /// Records a rejected token, for the account that owns a token with the same id, if any.
    pub(crate) fn token_refused(
        self,
        caller: &Caller,
        presented: &PresentedToken,
    ) -> Result<(), ServiceError> {
        let view = self.service.node.read()?;
        let now = self.service.clock.now();
        let stored = view.token(&presented.id)?;
        let Some((way, token)) =
            stored.and_then(|token| Some((login_method(token.purpose)?, token)))
        else {
            self.record_failure(caller, None, LoginWay::Token, LoginFailure::WrongToken);
            return Ok(());
        };
        let account = view.object(&token.account)?;
        let reason = match account.and_then(|account| account.login_block(now)) {
            Some(block) => block.into(),
            None if token.is_expired(now) => LoginFailure::TokenExpired,
            None => LoginFailure::WrongToken,
        };
        self.record_failure(caller, Some(token.account), way, reason);
        Ok(())
    }

    /// Records the outcome of a login with a second factor or a passkey, unless the server or the
    /// page is at fault.
    pub(crate) fn record_factor_check(
        self,
        caller: &Caller,
        account: ObjectId,
        way: LoginWay,
        error: Option<&SecondFactorError>,
    ) {
        let failure = match error {
            None => return self.record_success(caller, account, way),
            Some(SecondFactorError::WrongCode) => LoginFailure::WrongCode,
            Some(SecondFactorError::UnknownPasskey) => LoginFailure::UnknownPasskey,
            Some(SecondFactorError::Passkey(_)) => LoginFailure::PasskeyRefused,
            Some(SecondFactorError::Failed(ServiceError::Rejected { rejection, .. })) => {
                match (rejection, way) {
                    (Rejection::CodesLocked { .. }, _) => LoginFailure::CodesLocked,
                    (Rejection::FactorRefused { .. }, _) => LoginFailure::FactorReused,
                    // The account may log in only via the identity provider that created it.
                    (Rejection::Provider(Refusal::Bound), LoginWay::Passkey) => {
                        LoginFailure::PasskeyRefused
                    }
                    _ => return,
                }
            }
            Some(_) => return,
        };
        self.record_failure(caller, Some(account), way, failure);
    }

    /// Records that a user has opened an app in a session, or why not.
    pub fn app_visited(
        self,
        caller: &Caller,
        user: ObjectId,
        app: &SsoApp,
        failure: Option<LoginFailure>,
    ) {
        let visit = Attempt {
            app: Some(app.id),
            ..attempt(caller, LoginWay::Session, failure)
        };
        self.record(Some(user), visit);
    }

    fn record(self, account: Option<ObjectId>, attempt: Attempt) {
        let now = self.service.clock.now();
        self.table().record(account, attempt, now);
    }
}

fn attempt(caller: &Caller, way: LoginWay, failure: Option<LoginFailure>) -> Attempt {
    Attempt {
        address: caller.address.ip(),
        way,
        interface: caller.interface,
        app: None,
        failure,
    }
}

/// The sign-in method for this kind of token; `None` if using it is not a login.
fn login_method(purpose: TokenPurpose) -> Option<LoginWay> {
    match purpose {
        TokenPurpose::Program | TokenPurpose::AdminAccess => Some(LoginWay::Token),
        TokenPurpose::ClientSecret => Some(LoginWay::ClientSecret),
        TokenPurpose::Session
        | TokenPurpose::PasswordLink
        | TokenPurpose::Grant
        | TokenPurpose::DeviceLogin
        | TokenPurpose::SecondFactor(_)
        | TokenPurpose::RememberedDevice
        | TokenPurpose::ProviderSecret => None,
    }
}
