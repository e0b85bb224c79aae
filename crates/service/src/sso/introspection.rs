//! Finds the grant of a token (RFC 7662). Reads this server's own state, so the caller decides how fresh that must be.

use quorid_directory::PresentedToken;
use quorid_oidc::OauthAccessTokenClaims;

use super::{ActiveGrant, Issuer, Sso, SsoApp};
use crate::ServiceError;

/// A valid token of an app.
#[derive(Debug)]
pub struct ActiveToken {
    /// The grant to which the token belongs.
    pub active: ActiveGrant,
    /// The claims of an access token; `None` for a refresh token.
    pub claims: Option<OauthAccessTokenClaims>,
}

impl Sso<'_> {
    /// Looks up an access token or a refresh token. Returns none unless it is valid and was issued to this app.
    pub fn introspect(
        self,
        sso: &Issuer,
        app: &SsoApp,
        text: &str,
    ) -> Result<Option<ActiveToken>, ServiceError> {
        let claims = self.verify_access_token(sso, text).ok();
        let active = match (&claims, PresentedToken::parse(text)) {
            (Some(claims), _) if claims.client_id == app.registration.client_id => {
                self.grant_of(claims)?
            }
            (None, Some(refresh)) => self
                .grant(&refresh.id)?
                .filter(|it| it.grant.app == app.id && refresh.digest == it.token.digest),
            (Some(_), _) | (None, None) => None,
        };
        Ok(active.map(|active| ActiveToken { active, claims }))
    }

    /// Returns the grant of a verified access token, unless it has ended.
    pub fn grant_of(
        self,
        claims: &OauthAccessTokenClaims,
    ) -> Result<Option<ActiveGrant>, ServiceError> {
        claims
            .grant_id
            .parse()
            .map_or(Ok(None), |id| self.grant(&id))
    }
}
