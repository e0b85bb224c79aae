//! Revokes grants and sessions at the request of their holders.
//!
//! A *grant* is a user's login at one app, to which its refresh and access tokens belong. The
//! *participants* of a session are its SAML apps. `add_participants` has them notified of a logout,
//! and `skip_participants` marks the logout as partial instead.

use quorid_directory::{
    AccountToken, InvalidGrant, ObjectView as _, Operation, Principal, Rejection, TokenId,
    TokenPurpose, TokenSelector,
};
use quorid_oidc::{OauthAccessTokenClaims, TokenOrigin};
use quorid_runtime::access::AccessDenied;

use super::{
    CurrentIssuer, GrantError, GrantRefusal, SamlLogout, Sso, SsoApp,
    admin_tokens::has_admin_audience, refresh_text::RefreshToken,
};
use crate::{Caller, ServiceError};

impl Sso<'_> {
    /// Logs a user out. Every logout endpoint ends its sessions here, and reports success only
    /// afterward, when no server accepts them any more.
    ///
    /// `own_session` is the session of the requesting browser. Only its SAML apps are added to
    /// `logout`, because nobody else may learn the user's apps and names. `others` are additional
    /// sessions to revoke; an entry for `own_session` among them is skipped.
    pub async fn log_out(
        self,
        caller: &Caller,
        own_session: Option<&AccountToken>,
        others: &[AccountToken],
        logout: &mut SamlLogout,
    ) -> Result<(), ServiceError> {
        if let Some(session) = own_session {
            self.add_participants(session, logout)?;
            self.end_login(caller, session).await?;
        }
        for session in others {
            if own_session.is_none_or(|own| own.id != session.id) {
                self.skip_participants(session, logout)?;
                self.end_login(caller, session).await?;
            }
        }
        // Another request may have revoked the sessions just now, so wait until all servers know.
        self.service.await_settled().await;
        Ok(())
    }

    /// Like [`log_out`](Self::log_out) for all sessions of the user, whose tokens and links end
    /// too.
    pub async fn log_out_everywhere(
        self,
        caller: &Caller,
        own_session: &AccountToken,
        logout: &mut SamlLogout,
    ) -> Result<(), ServiceError> {
        let sessions = self.service.sessions();
        self.add_participants(own_session, logout)?;
        for other in sessions.stored_sessions(&own_session.account)? {
            if other.id != own_session.id {
                self.skip_participants(&other, logout)?;
            }
        }
        sessions.revoke_all(caller, &own_session.account).await
    }

    /// Logs out the session in which an app got a refresh token, even if the token has ended since.
    /// Fails for a token that is unknown, because its session may be active.
    pub async fn log_out_by_refresh_token(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        app: &SsoApp,
        text: &str,
    ) -> Result<(), GrantError> {
        let refused = GrantError::RefreshToken;
        let sent = RefreshToken::parse(issuer, text).ok_or(refused(GrantRefusal::Malformed))?;
        let stored = self.service.node.read()?.token(&sent.presented.id)?;
        // A token that is not stored, or is no grant, gets the same error as an ended grant.
        let ended = || refused(InvalidGrant::Ended.into());
        let token = stored.as_ref().ok_or_else(ended)?;
        let grant = token.grant.as_ref().ok_or_else(ended)?;
        if grant.app != app.id {
            return Err(refused(GrantRefusal::OtherApp));
        }
        if !sent.was_issued(issuer, token) {
            return Err(refused(GrantRefusal::WrongSecret));
        }
        // Ending the session does not revoke a grant with `offline_access`.
        if grant.outlives_session() {
            self.release_grant(caller, token).await?;
        }
        let session = self.service.sessions().stored_session(&grant.session)?;
        let mut logout = SamlLogout::default();
        Ok(self
            .log_out(caller, None, session.as_slice(), &mut logout)
            .await?)
    }

    /// Ends the grant of an app's access token or refresh token. Succeeds for an unknown token too
    /// (RFC 7009), but not for one of another client, or one that has no record of its own.
    pub async fn revoke(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        app: &SsoApp,
        text: &str,
    ) -> Result<(), GrantError> {
        let refresh = RefreshToken::parse(issuer, text).map(|token| token.presented);
        let id = match (refresh, self.verify_access_token(issuer, text)) {
            (Some(token), _) => Some(token.id),
            (None, Ok(claims)) if is_machine_admin_token(issuer, &claims) => {
                return self.revoke_admin_token(caller, app, &claims).await;
            }
            (None, Ok(claims)) => own_grant_id(&claims)?,
            (None, Err(_)) => None,
        };
        let Some(id) = id else {
            return Ok(());
        };
        let Ok(active) = self.find_grant(&id).await? else {
            return Ok(());
        };
        // A refresh token with a wrong secret counts as unknown. The previous one is accepted too,
        // because the app may have lost the response that replaced it.
        if let Some(sent) = refresh
            && sent.digest != active.token.digest
            && Some(sent.digest) != active.grant.previous_digest
        {
            return Ok(());
        }
        if active.grant.app != app.id {
            return Err(GrantError::OtherClient);
        }
        Ok(self.release_grant(caller, &active.token).await?)
    }

    /// Revokes the admin access token of an M2M app. Succeeds if it has ended already.
    async fn revoke_admin_token(
        self,
        caller: &Caller,
        app: &SsoApp,
        claims: &OauthAccessTokenClaims,
    ) -> Result<(), GrantError> {
        let Ok(id) = claims.id.parse() else {
            return Ok(());
        };
        // Also revoke a token that is denied now, because a later change could make it valid again.
        let stored = self.service.node.read()?.token(&id)?;
        let Some(token) = stored.filter(|token| token.purpose == TokenPurpose::AdminAccess) else {
            return Ok(());
        };
        if token.account != app.id {
            return Err(GrantError::OtherClient);
        }
        Ok(self.end_login(caller, &token).await?)
    }

    /// Revokes a grant at the request of its app. Succeeds if the grant has ended already.
    async fn release_grant(
        self,
        caller: &Caller,
        token: &AccountToken,
    ) -> Result<(), ServiceError> {
        let operation = Operation::ReleaseGrant { grant: token.id };
        self.propose_revocation(caller, token, operation).await
    }

    /// Revokes a session or a grant, even after it has timed out, and notifies the apps. The client
    /// must have proved that it holds the token.
    pub async fn end_login(
        self,
        caller: &Caller,
        token: &AccountToken,
    ) -> Result<(), ServiceError> {
        let tokens = TokenSelector::Id(token.id);
        self.propose_revocation(caller, token, Operation::RevokeTokens { tokens })
            .await
    }

    /// Proposes an operation by which a token revokes itself. Succeeds if it has ended already:
    /// the token is also the principal, so that can show as a denial, too.
    async fn propose_revocation(
        self,
        caller: &Caller,
        token: &AccountToken,
        operation: Operation,
    ) -> Result<(), ServiceError> {
        let principal = Principal::Token {
            id: token.id,
            account: token.account,
        };
        match self.service.submit(caller, principal, operation).await {
            Ok(_)
            | Err(
                ServiceError::Denied(AccessDenied::WrongToken)
                | ServiceError::Rejected {
                    rejection: Rejection::TokenNotFound { .. },
                    ..
                },
            ) => Ok(()),
            Err(error) => Err(error),
        }
    }
}

/// Whether this is the admin access token of an M2M app. That of a user is revoked with its grant.
fn is_machine_admin_token(issuer: &CurrentIssuer, claims: &OauthAccessTokenClaims) -> bool {
    matches!(claims.origin, TokenOrigin::Credential(_)) && has_admin_audience(issuer, claims)
}

/// The id of the grant that revoking an access token ends; `None` if the id is malformed. Fails for
/// an exchanged token and an M2M token, which have no grant of their own.
fn own_grant_id(claims: &OauthAccessTokenClaims) -> Result<Option<TokenId>, GrantError> {
    let is_exchanged = claims.api.as_ref().is_some_and(|api| api.actor.is_some());
    match &claims.origin {
        TokenOrigin::Grant(id) if !is_exchanged => Ok(id.parse().ok()),
        TokenOrigin::Grant(_) | TokenOrigin::Credential(_) => Err(GrantError::NotRevocable),
    }
}
