//! Links for setting a new password in a browser. A password link contains a token that is valid
//! for nothing else.
//!
//! The password change is a normal request that is authenticated by the link's token. The
//! replicated rules limit what the token allows, and revoke the token together with the old
//! password. So a link works only once, even if it is used at several servers at the same time.
//!
//! If an LDAP source checks the password, the link cannot set one. It only
//! [confirms MFA methods](super::factors), and revokes itself.

use quorid_directory::{
    Action, ChangeAuthor, DirectoryObject, ObjectSelector, PasswordAction, PasswordSource,
    PresentedToken, Principal, RequestId, TokenId, TokenLabel, TokenPurpose, TokenScope,
    TokenSecret, authorize, is_newcomer,
};

use crate::{Caller, Passwords, ServiceError, TokenCreationRequest};

/// Default validity of a password link, in ms.
const LIFETIME_MS: u64 = 24 * 60 * 60 * 1_000;

/// Account to which a password link belongs.
#[derive(Debug)]
pub struct PasswordResetLinkAccount {
    /// Id of the link's token.
    pub(crate) id: TokenId,
    /// Account whose password the link can set.
    pub account: DirectoryObject,
    /// Whether the account may change its own username.
    pub may_rename_itself: bool,
    /// Whether the account has made the link itself, for which its password is enough.
    pub is_self_made: bool,
    /// Whether the account has no sign-in method yet.
    pub is_newcomer: bool,
    /// Whether the link only confirms MFA methods, because an LDAP source checks the password.
    pub only_confirms: bool,
}

impl TokenCreationRequest {
    /// Maximum validity of a password link: a week, in ms.
    pub const LINK_MS_MAX: u64 = 7 * LIFETIME_MS;

    /// Creates the request for a link with which the owner of an account can set a new password.
    #[must_use]
    pub fn password_link(
        account: ObjectSelector,
        lifetime_ms: Option<u64>,
        secret: Option<TokenSecret>,
        request: Option<RequestId>,
    ) -> Self {
        Self {
            account,
            purpose: TokenPurpose::PasswordLink,
            scope: TokenScope::Write,
            label: TokenLabel::default(),
            lifetime_ms: Some(lifetime_ms.unwrap_or(LIFETIME_MS)),
            secret,
            request,
        }
    }
}

impl Passwords<'_> {
    /// Returns the account to which a password link belongs. Returns none if the link is no longer
    /// valid.
    ///
    /// This call does not use up the password link, and an invalid link does not count as a wrong
    /// password: email clients open links before users do, and browsers open old links again.
    pub async fn link_holder(
        self,
        caller: &Caller,
        code: &PresentedToken,
    ) -> Result<Option<PasswordResetLinkAccount>, ServiceError> {
        self.service.read_barrier(caller).await?;
        let view = self.service.node.read()?;
        let authenticator = self.service.authenticator();
        let verified =
            authenticator.verify_token_and_account(&view, code, TokenPurpose::PasswordLink)?;
        let Some((token, account)) = verified else {
            return Ok(None);
        };
        let by_link = Principal::Token {
            id: token.id,
            account: account.id,
        };
        let set_password = Action::Change(&account, &[], PasswordAction::Set);
        if authorize(&view, self.service.clock.now(), &by_link, set_password)?.is_err() {
            return Ok(None);
        }
        Ok(Some(PasswordResetLinkAccount {
            id: token.id,
            is_newcomer: is_newcomer(&view, &account)?,
            only_confirms: PasswordSource::find(&view, &account)?.is_some(),
            may_rename_itself: self
                .service
                .permissions()
                .may_rename_itself(&view, &account.id)?,
            is_self_made: token.created.actor == ChangeAuthor::Account(account.id),
            account,
        }))
    }
}
