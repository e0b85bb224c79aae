//! Logins in which a provider replaces the password. It replaces the second factor only if an admin
//! trusts it.

use quorid_directory::{
    DirectoryObject, ObjectView as _, Operation, Principal, ProviderLogin, TokenId,
    has_second_factor,
    providers::{Link, Step},
};
use zeroize::Zeroizing;

use super::{
    BrowserStateAtLogin, Factors, NewBrowserSession, PasswordLoginOutcome, SecondFactorError,
    login::FirstStep,
    sealed::{SecondFactorStep, SecondFactorStepState},
};
use crate::{Caller, LoginWay, ServiceError};

/// Identity asserted by an upstream provider.
pub(crate) struct ProviderIdentity {
    /// Id of the provider's secret.
    pub(crate) secret: TokenId,
    pub(crate) link: Link,
    pub(crate) login: ProviderLogin,
    /// Whether this is a re-authentication, for which no earlier second factor counts.
    pub(crate) is_fresh: bool,
}

impl Factors<'_> {
    /// Begins a session, unless the user must still present a second factor. A trusted provider or
    /// a remembered device replaces it, except for re-authentication.
    pub(crate) async fn begin_by_provider(
        self,
        caller: &Caller,
        user: &DirectoryObject,
        ProviderIdentity {
            secret,
            link,
            login,
            is_fresh,
        }: ProviderIdentity,
        browser: &BrowserStateAtLogin,
    ) -> Result<PasswordLoginOutcome, SecondFactorError> {
        let (account, principal) = (
            user.id,
            Principal::Token {
                id: secret,
                account: link.provider,
            },
        );
        if has_second_factor(user) && (is_fresh || !login.is_trusted) {
            let device = self.remembered_device(&account, &browser.devices)?;
            // A remembered device does not count for re-authentication.
            let device = if is_fresh { None } else { device };
            let Some(proof) = device else {
                let data =
                    Zeroizing::new([secret.as_bytes(), link.to_string().as_bytes()].concat());
                let state = SecondFactorStepState {
                    account: Some(account),
                    revision: self.service.revision(),
                    data,
                };
                return Ok(PasswordLoginOutcome::SecondFactorNeeded(
                    self.seal_step(SecondFactorStep::ProviderVerified, &state)?,
                ));
            };
            let first = FirstStep {
                account,
                principal,
                link: Some(link),
            };
            let session = self.conclude(caller, first, (LoginWay::Provider, Ok(proof)), browser);
            return Ok(PasswordLoginOutcome::LoggedIn(session.await?));
        }
        let (session, token) = self.new_session_token(&account, browser)?;
        let operation = Operation::Provider(Box::new(Step::LogIn {
            link,
            account,
            session,
            login,
        }));
        self.service
            .propose_any(caller, principal, None, operation)
            .await?;
        self.service
            .logins()
            .succeeded(caller, account, LoginWay::Provider);
        Ok(PasswordLoginOutcome::LoggedIn(NewBrowserSession {
            account,
            token,
            persistent_cookie_lifetime_ms: None,
            device: None,
        }))
    }

    /// Returns the user whom a provider has verified, if the link still allows a login to that
    /// account.
    pub(super) fn verified_by_provider(
        self,
        state: &SecondFactorStepState,
    ) -> Result<Option<(DirectoryObject, FirstStep)>, ServiceError> {
        let parts = state
            .data
            .split_first_chunk()
            .and_then(|(secret, link)| Some((*secret, Link::parse(str::from_utf8(link).ok()?)?)));
        let (Some(account), Some((secret, link))) = (state.account, parts) else {
            return Ok(None);
        };
        let view = self.service.node.read()?;
        let is_linked = link.owner(&view)? == Some(account)
            && link
                .active_provider(&view, self.service.clock.now())?
                .is_some();
        let user = view
            .object(&account)?
            .filter(|user| is_linked && self.service.passwords().may_log_in(user) && has_second_factor(user))
            // A later denial by the provider raises the account's version.
            .filter(|user| user.version <= state.revision);
        let principal = Principal::Token {
            id: TokenId::from_bytes(secret),
            account: link.provider,
        };
        Ok(user.map(|user| {
            (
                user,
                FirstStep {
                    account,
                    principal,
                    link: Some(link),
                },
            )
        }))
    }
}
