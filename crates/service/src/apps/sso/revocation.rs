//! Ends grants and sessions at the request of their holders.

use quorid_directory::{AccountToken, Operation, Principal, Rejection, TokenSelector};
use quorid_oidc::TokenOrigin;
use quorid_runtime::access::AccessDenied;

use super::{CurrentIssuer, GrantError, Sso, SsoApp, refresh_text::RefreshToken};
use crate::{Caller, ServiceError};

impl Sso<'_> {
    /// Ends the grant of an app's access token or refresh token. Succeeds for an unknown token too (RFC 7009), but not for
    /// one of another client, or one that has no grant of its own.
    pub async fn revoke(
        self,
        caller: &Caller,
        sso: &CurrentIssuer,
        app: &SsoApp,
        text: &str,
    ) -> Result<(), GrantError> {
        let refresh = RefreshToken::parse(sso, text).map(|token| token.presented);
        let id = match (refresh, self.verify_access_token(sso, text)) {
            (Some(token), _) => Some(token.id),
            (None, Ok(claims)) => match &claims.origin {
                TokenOrigin::Grant(id)
                    if claims.api.as_ref().is_none_or(|api| api.actor.is_none()) =>
                {
                    id.parse().ok()
                }
                TokenOrigin::Grant(_) | TokenOrigin::Credential(_) => {
                    return Err(GrantError::NotRevocable);
                }
            },
            (None, Err(_)) => None,
        };
        let Some(id) = id else {
            return Ok(());
        };
        let Ok(active) = self.grant(&id).await? else {
            return Ok(());
        };
        // The previous refresh token is accepted too, because the app may have lost the response that
        // replaced it.
        let digests = [Some(active.token.digest), active.grant.previous];
        if refresh.is_some_and(|token| !digests.contains(&Some(token.digest))) {
            return Ok(());
        }
        if active.grant.app != app.id {
            return Err(GrantError::OtherClient);
        }
        Ok(self.release_grant(caller, &active.token).await?)
    }

    /// Revokes a grant at the request of its app. Succeeds if the grant has ended already.
    async fn release_grant(
        self,
        caller: &Caller,
        token: &AccountToken,
    ) -> Result<(), ServiceError> {
        if !self.has_grant_states()? {
            return self.end_login(caller, token).await;
        }
        let operation = Operation::ReleaseGrant { grant: token.id };
        self.end_by(caller, token, operation).await
    }

    /// Revokes a session or a grant, also after its time-out, and tells the apps. The client must have proved that it
    /// holds the token.
    pub async fn end_login(
        self,
        caller: &Caller,
        token: &AccountToken,
    ) -> Result<(), ServiceError> {
        let tokens = TokenSelector::Id(token.id);
        self.end_by(caller, token, Operation::RevokeTokens { tokens })
            .await
    }

    /// Proposes an operation by which a token ends itself. Succeeds if it has ended already.
    async fn end_by(
        self,
        caller: &Caller,
        token: &AccountToken,
        operation: Operation,
    ) -> Result<(), ServiceError> {
        let principal = Principal::Token {
            id: token.id,
            account: token.account,
        };
        match self
            .service
            .propose_any(caller, principal, None, operation)
            .await
        {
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
