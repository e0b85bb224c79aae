//! How a token was authorized: by MFA, an admin, only a password, or an identity provider.
//!
//! A user's API token is *trusted* if an admin or a login with MFA created it. Feature level 16
//! (`SAFE_DEFAULTS`) began to record this, so older tokens have `is_trusted: None` until they are
//! upgraded. A *grant* is the token of a user's login to an app.

use super::{AccountToken, Creator, TokenPurpose};
use crate::{
    authentication::factor::{LoginRequirement, has_second_factor},
    engine::{
        command::Principal,
        view::{ObjectView, StateView},
    },
    model::{
        ChangeAuthor, Time,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind},
    },
    providers::links,
    provisioning::has_left,
    site::settings::DirectorySetting,
};

impl AccountToken {
    /// Whether this is an API token that was created without MFA. Such a token has no roles.
    pub fn is_password_only(&self) -> bool {
        self.is_trusted == Some(false)
    }

    /// Whether this token is denied, because its user needs MFA and created it without MFA.
    pub fn lacks_required_mfa<O: ObjectView>(&self, objects: &O) -> Result<bool, O::Error> {
        Ok(self.is_password_only()
            && LoginRequirement::SecondFactor.applies_to(objects, &self.account)?)
    }

    /// Whether the token came through an identity provider that is disabled or deleted.
    pub(crate) fn has_lost_provider<O: ObjectView>(
        &self,
        objects: &O,
        now: Time,
    ) -> Result<bool, O::Error> {
        let Some(id) = &self.provider else {
            return Ok(false);
        };
        Ok(!objects
            .object(id)?
            .is_some_and(|provider| provider.may_log_in(now)))
    }

    /// Whether this is an API token that a disabled or expired user kept below feature level 16.
    /// Among the API tokens of users, only those from that time have no `is_trusted`.
    pub(crate) fn belongs_to_leaver<O: ObjectView>(
        &self,
        objects: &O,
        now: Time,
    ) -> Result<bool, O::Error> {
        Ok(self.purpose == TokenPurpose::Program
            && self.is_trusted.is_none()
            && objects
                .object(&self.account)?
                .is_some_and(|user| has_left(&user, now)))
    }

    /// Converts a token from below feature level 16 to the form that this level stores, or returns
    /// `None` if it needs no change. A grant without an expiry gets the refresh token limit,
    /// counted from `now`.
    pub fn upgraded<V: StateView>(&self, view: &V, now: Time) -> Result<Option<Self>, V::Error> {
        let Some(user) = view.object(&self.account)? else {
            return Ok(None);
        };
        let mut token = self.clone();
        if is_api_token(self.purpose, &user) && self.is_trusted.is_none() {
            token.is_trusted = Some(self.infer_trust(view)?);
        }
        if self.login.is_by_provider() && self.provider.is_none() {
            // A session names its provider as its author. A grant takes the provider of its
            // session, or else that of the user's first provider link.
            token.provider = match &self.grant {
                None => author(self),
                Some(grant) => view
                    .token(&grant.session)?
                    .filter(|session| session.login.is_by_provider())
                    .and_then(|session| author(&session))
                    .or_else(|| links(&user).next().map(|link| link.provider)),
            };
        }
        if self.purpose == TokenPurpose::Grant && self.expires.is_none() {
            let limit = DirectorySetting::RefreshTokenLimit;
            let stored_ms = view.stored_setting(limit)?.filter(|ms| *ms > 0);
            token.expires = Some(now.after(stored_ms.unwrap_or(limit.default_value())));
        }
        Ok((token != *self).then_some(token))
    }

    /// Whether an API token from below feature level 16 counts as trusted: someone other than its
    /// user created it, or the user already had an MFA method. From then on, a password alone could
    /// not create a token.
    fn infer_trust<V: StateView>(&self, view: &V) -> Result<bool, V::Error> {
        if self.created.actor != ChangeAuthor::Account(self.account) {
            return Ok(true);
        }
        let is_older_mfa_method = |other: &Self| {
            other.second_factor().is_some() && other.created.time <= self.created.time
        };
        let non_grants = view.tokens_at(&self.account, None)?;
        Ok(non_grants.iter().any(is_older_mfa_method))
    }
}

/// Sets [`AccountToken::is_trusted`], [`AccountToken::provider`] and [`AccountToken::creator`] of a
/// new token.
pub(super) fn record_origin<V: StateView>(
    view: &V,
    principal: &Principal,
    account: &DirectoryObject,
    token: &mut AccountToken,
) -> Result<(), V::Error> {
    if matches!(
        token.purpose,
        TokenPurpose::Program | TokenPurpose::ClientSecret
    ) {
        token.creator = Creator::from_principal(view, principal)?;
    }
    // API tokens and grants inherit the provider of the token with which their own user has
    // requested them, usually a session. A new session names its provider as its author.
    let is_own = principal.account() == Some(account.id);
    let session = if is_own { principal.token(view)? } else { None };
    let session_provider = session.as_ref().and_then(|session| session.provider);
    if is_api_token(token.purpose, account) {
        token.provider = session_provider;
        // The token is trusted unless only a password created it. If `is_own` is false, an admin
        // created it: nobody else can. If the user has or needs MFA, the login used it, because
        // servers accept such a user's password only within an MFA login.
        token.is_trusted = Some(
            !is_own
                || session.is_some_and(|session| session.login.is_multi_factor())
                || has_second_factor(account)
                || LoginRequirement::SecondFactor.applies_to(view, &account.id)?,
        );
    } else if token.purpose == TokenPurpose::Grant {
        token.provider = session_provider;
    } else if token.login.is_by_provider() {
        token.provider = author(token);
    }
    Ok(())
}

fn is_api_token(purpose: TokenPurpose, account: &DirectoryObject) -> bool {
    purpose == TokenPurpose::Program && account.kind == ObjectKind::User
}

/// The account that began a session. For a login via a provider, that is the provider.
fn author(session: &AccountToken) -> Option<ObjectId> {
    match session.created.actor {
        ChangeAuthor::Account(id) => Some(id),
        ChangeAuthor::Admin(_) | ChangeAuthor::Unauthenticated => None,
    }
}
