//! Confirmed second factors: those that cannot have been added with a stolen password alone.
//!
//! A password link reaches a user by email or through an administrator. The browser that uses it
//! gets a *receipt*. Adding a factor, or logging in with one, together with the receipt confirms
//! the account's factors.

use quorid_directory::{
    LoginRequirement, ObjectId, ObjectView as _, Operation, Principal, Revision, StateView as _,
    TokenSelector, cli_client::find_client, has_confirmed_factor,
};

use super::{Factors, sealed::SecondFactorStep};
use crate::{Caller, PasswordResetLinkAccount, ServiceError, SsoApp};

impl Factors<'_> {
    /// Whether a login with a factor of this user counts as `mfa` at this app.
    ///
    /// Confirmed factors always count. Unconfirmed ones count only if the app itself requires MFA:
    /// its admin has accepted enrollment with only a password. MFA that a group requires is not
    /// enough, or unconfirmed factors would pass step-up authentication at every app.
    pub fn count_as_mfa(self, app: &SsoApp, user: &ObjectId) -> Result<bool, ServiceError> {
        let view = self.service.node.read()?;
        let Some(app) = find_client(&view, &app.id)? else {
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
    /// `password_version`.
    ///
    /// Returns `None` if single sign-on is not set up, or if the user created the link: anyone with
    /// a stolen password could create such a link.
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
        // `open_step` also rejects an expired receipt.
        let Ok(opened) = self.open_step(SecondFactorStep::LinkUsed, receipt) else {
            return Ok(false);
        };
        let account = self.service.node.read()?.object(user)?;
        let current_password_version = account.and_then(|account| account.password_version);
        Ok(opened.account == Some(*user) && current_password_version == Some(opened.revision))
    }
}
