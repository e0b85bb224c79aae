//! The refresh token grant (RFC 6749, section 6).

use quorid_directory::{Operation, PresentedToken, Principal, TokenSecret};
use quorid_oidc::{OauthScopeSet, SecretFromOauthClient};

use super::{
    ActiveGrant,
    error::{GrantError, GrantRefusal},
};
use crate::{
    Caller,
    sso::{Issuer, Sso, SsoApp, tokens::Redeemed},
};

impl Sso<'_> {
    /// Redeems a refresh token. A confidential app keeps it. A public app gets a new one, which is derived from the old
    /// one so that a retry returns the same token.
    pub(super) async fn redeem_refresh_token(
        self,
        caller: &Caller,
        sso: &Issuer,
        app: &SsoApp,
        mut refresh_token: SecretFromOauthClient,
        narrowed: Option<OauthScopeSet>,
    ) -> Result<Redeemed, GrantError> {
        let refused = GrantError::RefreshToken;
        let token = PresentedToken::parse(refresh_token.expose())
            .ok_or(refused(GrantRefusal::Malformed))?;
        let mut active = self.grant(&token.id)?.ok_or(refused(GrantRefusal::Ended))?;
        if active.grant.app != app.id {
            return Err(refused(GrantRefusal::OtherApp));
        }
        // The scopes are checked first, so that a refused request does not use up the token.
        let granted = OauthScopeSet::parse(&active.grant.scopes);
        let scopes = narrowed.unwrap_or(granted);
        if scopes.is_empty() || !scopes.is_subset(granted) {
            return Err(GrantError::Scopes);
        }
        let mut expected = token.digest;
        if app.registration.is_public {
            let next = sso.derive_secret("next refresh token", token.digest.as_bytes());
            active = self.replace_refresh_token(caller, &token, &next).await?;
            expected = next.digest();
            refresh_token = SecretFromOauthClient::new(next.text(token.id).to_string());
        }
        // The digest covers 256 random bits, so comparing it in variable time reveals nothing.
        if active.token.digest != expected {
            return Err(refused(GrantRefusal::WrongSecret));
        }
        self.grant_used(caller, &active)?;
        Ok(Redeemed {
            active,
            scopes,
            nonce: None,
            refresh_token,
        })
    }

    /// Proposes that `next` replaces the presented secret. Returns the grant as it is afterwards.
    async fn replace_refresh_token(
        self,
        caller: &Caller,
        presented: &PresentedToken,
        next: &TokenSecret,
    ) -> Result<ActiveGrant, GrantError> {
        let operation = Operation::ReplaceRefreshToken {
            grant: presented.id,
            presented: presented.digest,
            next: next.digest(),
        };
        self.service
            .propose_any(caller, Principal::Unauthenticated, None, operation)
            .await
            .map_err(|error| GrantError::of_proposal(error, GrantError::RefreshToken))?;
        self.grant(&presented.id)?
            .ok_or(GrantError::RefreshToken(GrantRefusal::Ended))
    }
}
