//! Logins in which an upstream identity provider replaces the password. It replaces the second
//! factor only if an admin trusts it.
//!
//! A `Link` names a user's account at a provider. The principal of these logins is the provider's
//! account, with its stored secret as the token.

use quorid_directory::{
    DirectoryObject, ObjectView as _, Operation, Principal, ProviderLogin, TokenId,
    has_second_factor,
    providers::{Link, Step},
};
use zeroize::Zeroizing;

use super::{
    BrowserStateAtLogin, Factors, PasswordLoginOutcome, SecondFactorError,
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
        identity: ProviderIdentity,
        browser: &BrowserStateAtLogin,
    ) -> Result<PasswordLoginOutcome, SecondFactorError> {
        let ProviderIdentity {
            secret: secret_id,
            link,
            ..
        } = identity;
        let account = user.id;
        let principal = Principal::Token {
            id: secret_id,
            account: link.provider,
        };
        let is_reauthentication = identity.is_fresh;
        let provider_replaces_factor = identity.login.is_trusted && !is_reauthentication;
        if has_second_factor(user) && !provider_replaces_factor {
            let device = self.remembered_device(&account, &browser.devices)?;
            let device = if is_reauthentication { None } else { device };
            let Some(proof) = device else {
                let data =
                    Zeroizing::new([secret_id.as_bytes(), link.to_string().as_bytes()].concat());
                let step = SecondFactorStep::ProviderVerified;
                let sealed = self.seal_step(step, Some(account), self.service.revision(), &data)?;
                let logins = self.service.logins();
                logins.mfa_prompted(caller, account, LoginWay::Provider);
                return Ok(PasswordLoginOutcome::SecondFactorNeeded(sealed));
            };
            let first_step = FirstStep {
                account,
                principal,
                link: Some(link),
            };
            let session =
                self.complete_login(caller, first_step, LoginWay::Provider, proof, browser);
            return Ok(PasswordLoginOutcome::LoggedIn(session.await?));
        }
        let (session, token) = self.new_session_token(&account, browser)?;
        let session_id = session.id;
        let operation = Operation::Provider(Box::new(Step::LogIn {
            link,
            account,
            session,
            login: identity.login,
        }));
        self.service.submit(caller, principal, operation).await?;
        let session =
            self.record_session_start(caller, account, LoginWay::Provider, session_id, token);
        Ok(PasswordLoginOutcome::LoggedIn(session))
    }

    /// Returns the user whom a provider has verified, if the link still allows a login to that
    /// account.
    pub(super) fn verified_by_provider(
        self,
        state: &SecondFactorStepState,
    ) -> Result<Option<(DirectoryObject, FirstStep)>, ServiceError> {
        let (Some(account), Some((secret_id, link))) =
            (state.account, parse_step_data(&state.data))
        else {
            return Ok(None);
        };
        let view = self.service.node.read()?;
        let is_linked = link.owner(&view)? == Some(account)
            && link
                .active_provider(&view, self.service.clock.now())?
                .is_some();
        // If the provider has denied the user since the first step, that has raised the account's
        // version. So any change after the sealed revision invalidates the step.
        let user = view.object(&account)?.filter(|user| {
            is_linked
                && user.version <= state.revision
                && self.service.passwords().may_log_in(user)
                && has_second_factor(user)
        });
        let principal = Principal::Token {
            id: secret_id,
            account: link.provider,
        };
        let first_step = FirstStep {
            account,
            principal,
            link: Some(link),
        };
        Ok(user.map(|user| (user, first_step)))
    }
}

/// Parses the data that `begin_by_provider` has sealed: the bytes of the id of the provider's
/// secret, followed by the link as text.
fn parse_step_data(data: &[u8]) -> Option<(TokenId, Link)> {
    let (secret_id, link) = data.split_first_chunk()?;
    let link = Link::parse(str::from_utf8(link).ok()?)?;
    Some((TokenId::from_bytes(*secret_id), link))
}
