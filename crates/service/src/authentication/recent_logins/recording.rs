//! Describes each login as an event, and finds the reason for a failure.

use quorid_directory::{
    DirectoryObject, LoginMethod, ObjectId, ObjectView as _, PresentedToken, Rejection, TokenId,
    TokenPurpose,
    events::{Event, EventKind, Interface, LoginFailure, LoginWay},
    providers::Refusal,
};

use super::Logins;
use crate::{
    Caller, SecondFactorError, ServiceError, SessionUser, SsoApp, engine::audit::LoginDetails,
};

impl Logins<'_> {
    /// Records a completed login in a browser, after a command has stored its session.
    pub(crate) fn session_begun(
        self,
        caller: &Caller,
        account: ObjectId,
        way: LoginWay,
        session: TokenId,
    ) {
        let event = Event {
            session: Some(session),
            ..self.login_event(caller, Some(account), way, None)
        };
        let details = LoginDetails {
            has_command: true,
            ..LoginDetails::default()
        };
        self.service.audit().record_login(caller, event, details);
    }

    /// Records a failure. `account` is `None` for an unknown name or token.
    pub(crate) fn record_failure(
        self,
        caller: &Caller,
        account: Option<ObjectId>,
        way: LoginWay,
        failure: LoginFailure,
    ) {
        self.record_denial(caller, account, way, failure, failure.label());
    }

    /// Like [`record_failure`](Self::record_failure), with a reason for the audit log.
    pub(crate) fn record_denial(
        self,
        caller: &Caller,
        account: Option<ObjectId>,
        way: LoginWay,
        failure: LoginFailure,
        reason: &str,
    ) {
        let event = self.login_event(caller, account, way, Some(failure));
        let details = LoginDetails {
            reason: Some(reason),
            // These attempts are not checked, so clients can make any number of them.
            omits_line: matches!(failure, LoginFailure::Throttled | LoginFailure::CodesLocked),
            ..LoginDetails::default()
        };
        self.service.audit().record_login(caller, event, details);
    }

    /// Records a right password. In a browser, this is not a login yet: a second factor may still
    /// fail, or the password may only confirm a form.
    pub(crate) fn password_accepted(self, caller: &Caller, account: ObjectId) {
        if caller.interface != Interface::Web {
            let event = self.login_event(caller, Some(account), LoginWay::Password, None);
            let details = LoginDetails::default();
            self.service.audit().record_login(caller, event, details);
        }
    }

    /// Records that a password or a provider has verified a user, who must now pass MFA. If no
    /// login follows, this is the only sign that the password was stolen.
    pub(crate) fn mfa_prompted(self, caller: &Caller, account: ObjectId, way: LoginWay) {
        let event = self.login_event(caller, Some(account), way, None);
        self.service.audit().write_mfa_prompt(caller, &event);
    }

    /// Records a password that was checked and refused.
    pub(crate) fn password_refused(self, caller: &Caller, account: Option<&DirectoryObject>) {
        let now = self.service.clock.now();
        let failure = match account {
            Some(account) if let Some(block) = account.login_block(now) => block.into(),
            Some(account) if account.password_version.is_none() => LoginFailure::NoPassword,
            Some(account) if account.is_locked(now) => LoginFailure::Locked,
            Some(_) => LoginFailure::WrongPassword,
            None => LoginFailure::UnknownUser,
        };
        let id = account.map(|account| account.id);
        self.record_failure(caller, id, LoginWay::Password, failure);
    }

    /// Records a username or a password that no account can have. Nothing throttles such attempts,
    /// so they get no audit line.
    pub fn record_malformed(self, caller: &Caller, failure: LoginFailure) {
        let event = self.login_event(caller, None, LoginWay::Password, Some(failure));
        let details = LoginDetails {
            omits_line: true,
            ..LoginDetails::default()
        };
        self.service.audit().record_login(caller, event, details);
    }

    /// Records a valid token, if using this kind of token is a login.
    pub(crate) fn token_accepted(
        self,
        caller: &Caller,
        account: ObjectId,
        token: TokenId,
        purpose: TokenPurpose,
    ) {
        let Some(way) = login_method(purpose) else {
            return;
        };
        let event = Event {
            session: Some(token),
            ..self.login_event(caller, Some(account), way, None)
        };
        let details = LoginDetails {
            token: Some(token),
            ..LoginDetails::default()
        };
        self.service.audit().record_login(caller, event, details);
    }

    /// Records a rejected token, for the account that owns a token with the same id, if any.
    pub(crate) fn token_refused(
        self,
        caller: &Caller,
        presented: &PresentedToken,
        is_throttled: bool,
    ) -> Result<(), ServiceError> {
        let view = self.service.node.read()?;
        let now = self.service.clock.now();
        let event = if let Some(token) = view.token(&presented.id)?
            && let Some(way) = login_method(token.purpose)
        {
            let account = view.object(&token.account)?;
            let failure = match account.and_then(|account| account.login_block(now)) {
                Some(block) => block.into(),
                None if token.is_expired(now) => LoginFailure::TokenExpired,
                None => LoginFailure::WrongToken,
            };
            self.login_event(caller, Some(token.account), way, Some(failure))
        } else {
            let failure = Some(LoginFailure::WrongToken);
            self.login_event(caller, None, LoginWay::Token, failure)
        };
        drop(view);
        let details = LoginDetails {
            token: Some(presented.id),
            omits_line: is_throttled,
            ..LoginDetails::default()
        };
        self.service.audit().record_login(caller, event, details);
        Ok(())
    }

    /// Records a wrong secret of a known client. `presented` is `None` unless the secret has the
    /// form of a generated one.
    pub(crate) fn secret_refused(
        self,
        caller: &Caller,
        client: ObjectId,
        presented: Option<&PresentedToken>,
        is_throttled: bool,
    ) -> Result<(), ServiceError> {
        let stored = match presented {
            Some(presented) => self.service.node.read()?.token(&presented.id)?,
            None => None,
        };
        let now = self.service.clock.now();
        let failure = match stored {
            Some(token) if token.account == client && token.is_expired(now) => {
                LoginFailure::TokenExpired
            }
            Some(_) | None => LoginFailure::WrongToken,
        };
        let event = self.login_event(caller, Some(client), LoginWay::ClientSecret, Some(failure));
        let details = LoginDetails {
            token: presented.map(|presented| presented.id),
            // Other secrets are not throttled. The denied request has a line in any case.
            omits_line: is_throttled || presented.is_none(),
            ..LoginDetails::default()
        };
        self.service.audit().record_login(caller, event, details);
        Ok(())
    }

    /// Records a failed login with a second factor or a passkey, unless the server or the page is
    /// at fault.
    pub(crate) fn factor_refused(
        self,
        caller: &Caller,
        account: ObjectId,
        way: LoginWay,
        error: &SecondFactorError,
    ) {
        if let Some(failure) = factor_failure(way, error) {
            self.record_denial(caller, Some(account), way, failure, &error.to_string());
        }
    }

    /// Records that a user has opened an app, after a command has stored the grant. That command
    /// has the audit line.
    pub(crate) fn app_opened(
        self,
        caller: &Caller,
        (session, user): (TokenId, ObjectId),
        method: LoginMethod,
        app: ObjectId,
    ) {
        let event = self.app_login_event(caller, (session, user), method, app);
        let details = LoginDetails {
            has_command: true,
            omits_line: true,
            ..LoginDetails::default()
        };
        self.service.audit().record_login(caller, event, details);
    }

    /// Records that a user may not open an app. `reason` is for the audit log.
    pub fn app_denied(
        self,
        caller: &Caller,
        user: &SessionUser,
        app: &SsoApp,
        failure: LoginFailure,
        reason: &str,
    ) {
        let event = Event {
            failure: Some(failure),
            ..self.app_login_event(caller, (user.session, user.account.id), user.login, app.id)
        };
        let details = LoginDetails {
            reason: Some(reason),
            ..LoginDetails::default()
        };
        self.service.audit().record_login(caller, event, details);
    }

    fn login_event(
        self,
        caller: &Caller,
        account: Option<ObjectId>,
        way: LoginWay,
        failure: Option<LoginFailure>,
    ) -> Event {
        let admin = caller.admin.as_ref();
        let app = if way == LoginWay::ClientSecret {
            account
        } else if failure.is_some() {
            caller.app
        } else {
            // An app login follows.
            None
        };
        Event {
            account,
            app,
            method: Some(way),
            failure,
            admin: admin.map(ToString::to_string).unwrap_or_default(),
            ..self.service.audit().new_event(EventKind::Login, caller)
        }
    }

    fn app_login_event(
        self,
        caller: &Caller,
        (session, user): (TokenId, ObjectId),
        method: LoginMethod,
        app: ObjectId,
    ) -> Event {
        Event {
            account: Some(user),
            app: Some(app),
            session: Some(session),
            method: Some(method.into()),
            ..self.service.audit().new_event(EventKind::AppLogin, caller)
        }
    }
}

/// The reason why a second factor or a passkey failed; `None` if the user is not at fault.
fn factor_failure(way: LoginWay, error: &SecondFactorError) -> Option<LoginFailure> {
    if matches!(error, SecondFactorError::WrongCode) {
        return Some(LoginFailure::WrongCode);
    }
    if matches!(error, SecondFactorError::UnknownPasskey) {
        return Some(LoginFailure::UnknownPasskey);
    }
    if matches!(error, SecondFactorError::Passkey(_)) {
        return Some(LoginFailure::PasskeyRefused);
    }
    let SecondFactorError::Failed(ServiceError::Rejected { rejection, .. }) = error else {
        return None;
    };
    match (rejection, way) {
        (Rejection::CodesLocked { .. }, _) => Some(LoginFailure::CodesLocked),
        (Rejection::FactorRefused { .. }, _) => Some(LoginFailure::FactorReused),
        // The account may log in only via the identity provider that created it.
        (Rejection::Provider(Refusal::Bound), LoginWay::Passkey) => {
            Some(LoginFailure::PasskeyRefused)
        }
        _ => None,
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
