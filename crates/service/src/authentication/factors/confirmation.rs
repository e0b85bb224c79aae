//! Confirmed second factors: those that cannot have been added with a stolen password alone.
//!
//! A password link reaches a user by email or through an administrator. The browser that uses it
//! gets a *receipt*. Adding a factor, or logging in with one, together with the receipt confirms
//! the account's factors.

use quorid_directory::{
    LoginRequirement, ObjectId, ObjectView as _, Operation, Principal, Revision, StateView as _,
    TokenSelector, has_confirmed_factor,
};

use super::{Factors, sealed::SecondFactorStep};
use crate::{Caller, PasswordResetLinkAccount, ServiceError, SsoApp};

impl Factors<'_> {
    /// Whether a login with a factor of this user counts as `mfa` at this app. Unconfirmed factors
    /// count at an app that itself requires MFA, because its admin has chosen to let users enroll
    /// with only a password. A group's requirement does not have this effect, because it would
    /// weaken step-up authentication at all apps.
    pub fn count_as_mfa(self, app: &SsoApp, user: &ObjectId) -> Result<bool, ServiceError> {
        let view = self.service.node.read()?;
        let Some(app) = view.object(&app.id)? else {
            return Ok(false);
        };
        Ok(LoginRequirement::SecondFactor.is_set_by(&app) || self.are_confirmed(user)?)
    }

    /// Whether a user's factors count as `mfa` at every app.
    pub fn are_confirmed(self, user: &ObjectId) -> Result<bool, ServiceError> {
        let view = self.service.node.read()?;
        Ok(has_confirmed_factor(&view.tokens_at(user, None)?))
    }

    /// Returns the receipt for a used link. It is valid while the account's password has
    /// `password_version`. There is none without single sign-on, or for a link that the account
    /// made itself, for which a stolen password is enough.
    #[must_use]
    pub fn link_receipt(
        self,
        link: &PasswordResetLinkAccount,
        password_version: Revision,
    ) -> Option<String> {
        if link.is_self_made {
            return None;
        }
        let account = Some(link.account.id);
        self.seal_step(SecondFactorStep::LinkUsed, account, password_version, &[])
            .ok()
    }

    /// Uses up a link without setting a password, and returns its receipt.
    pub async fn redeem_link(
        self,
        caller: &Caller,
        link: &PasswordResetLinkAccount,
    ) -> Result<Option<String>, ServiceError> {
        let principal = Principal::Token {
            id: link.id,
            account: link.account.id,
        };
        let tokens = TokenSelector::Id(link.id);
        self.service
            .submit(caller, principal, Operation::RevokeTokens { tokens })
            .await?;
        let version = link.account.password_version;
        Ok(version.and_then(|version| self.link_receipt(link, version)))
    }

    /// Whether a receipt is recent, and for the current password of this user.
    pub fn is_receipt_of(self, receipt: &str, user: &ObjectId) -> Result<bool, ServiceError> {
        let Ok(state) = self.open_step(SecondFactorStep::LinkUsed, receipt) else {
            return Ok(false);
        };
        let account = self.service.node.read()?.object(user)?;
        let password = account.and_then(|account| account.password_version);
        Ok(state.account == Some(*user) && password == Some(state.revision))
    }
}
