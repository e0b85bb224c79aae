//! Issues and verifies access tokens for the admin API.
//!
//! **Invariant:** the admin API accepts only a text whose digest was stored when it was signed for
//! that API. So no ID token, logout token or token for another audience passes, whatever it claims.

use data_encoding::BASE64URL_NOPAD;
use quorid_directory::{
    AccessOrigin, AccountToken, AdminAccess, NewAdminToken, ObjectView as _, Operation,
    PresentedToken, Time, TokenId, TokenPurpose, TokenSecretDigest, access::Refusal, admin_api,
};
use quorid_oidc::{OauthAccessTokenClaims, SecretFromOauthClient, TokenOrigin};
use quorid_state::ReadView;
use quorid_storage::{Fault, IntoStorageFault as _};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::{GrantError, Issuer, Sso, access::Access};
use crate::{Caller, LoginCredentials, ServiceError};

/// Maximum length of an admin access token in bytes. It is decoded before any authentication.
const TOKEN_BYTES_MAX: usize = 16 * 1024;

impl LoginCredentials {
    /// Creates a login from an admin access token, without verifying it. `None` if the text cannot
    /// be one.
    #[must_use]
    pub fn from_access_token(text: &str) -> Option<Self> {
        if text.len() > TOKEN_BYTES_MAX {
            return None;
        }
        let payload = text.split('.').nth(1)?;
        let payload = BASE64URL_NOPAD.decode(payload.as_bytes()).ok()?;
        let claims: Value = serde_json::from_slice(&payload).ok()?;
        let id = claims.get("jti")?.as_str()?.parse().ok()?;
        Some(Self::AccessToken {
            token: PresentedToken {
                id,
                digest: digest(text),
            },
            text: SecretFromOauthClient::new(text.to_owned()),
        })
    }
}

impl Access {
    /// Whether the token is for the admin API.
    pub(super) fn is_admin(&self) -> bool {
        self.audience().id == admin_api::ID
    }
}

impl Sso<'_> {
    /// Returns the claim `jti` for a token. That of an admin access token is a [`TokenId`].
    pub(super) fn new_access_token_id(self, access: &Access) -> String {
        if access.is_admin() {
            TokenId::from_bytes(self.service.random_bytes()).to_string()
        } else {
            self.new_token_id()
        }
    }

    /// Stores an admin access token that was just signed, which makes it valid.
    pub(super) async fn store_admin_token(
        self,
        caller: &Caller,
        access: &Access,
        claims: &OauthAccessTokenClaims,
        text: &str,
    ) -> Result<(), GrantError> {
        const WHAT: &str = "storing an admin access token";
        let origin = match &claims.origin {
            TokenOrigin::Grant(id) => AccessOrigin::Grant(id.parse::<TokenId>().or_fault(WHAT)?),
            TokenOrigin::Credential(id) => AccessOrigin::Credential(id.clone()),
        };
        let scopes = claims.api.as_ref().map(|api| api.scopes.as_slice());
        let token = NewAdminToken {
            id: claims.id.parse::<TokenId>().or_fault(WHAT)?,
            digest: digest(text),
            account: access.profile.account().id,
            scope: admin_api::token_scope(scopes.unwrap_or_default()),
            expires: Time(claims.expires_at_ms),
            access: AdminAccess {
                client: access.app.id,
                origin,
            },
        };
        let operation = Operation::IssueAdminToken(Box::new(token));
        // The rules reject the token only if its access has ended since the server checked it.
        self.use_up(caller, operation, |_| GrantError::Api(Refusal::NotCalled))
            .await
    }

    /// Whether a stored admin access token also passes the checks of OAuth, in this server's state.
    pub(crate) async fn admits_admin_token(self, text: &str) -> Result<bool, ServiceError> {
        // The request's own barrier decides how fresh the state is, as for an API token. An old
        // issuer admits nothing more, because the token is also stored.
        let issuer = self.issuer_behind_barrier()?;
        let Ok(claims) = self.verify_access_token(&issuer, text) else {
            return Ok(false);
        };
        // The admin API takes no DPoP proofs, and a bound token must not work without one.
        if self.check_holder(&issuer, &claims, None).is_err() {
            return Ok(false);
        }
        let Some(access) = self.current_access(&issuer, &claims).await? else {
            return Ok(false);
        };
        Ok(access.is_admin() && access.actor.is_none())
    }

    /// Returns the stored admin access token with these claims, unless it has ended.
    pub(super) fn stored_admin_token(
        self,
        view: &ReadView,
        claims: &OauthAccessTokenClaims,
    ) -> Result<Option<AccountToken>, Fault> {
        let Ok(id) = claims.id.parse() else {
            return Ok(None);
        };
        let Some(token) = view.token(&id)? else {
            return Ok(None);
        };
        if token.purpose != TokenPurpose::AdminAccess {
            return Ok(None);
        }
        if token.has_ended(view, self.service.clock.now())? {
            return Ok(None);
        }
        Ok(Some(token))
    }
}

/// Whether a token claims the audience of the admin API.
pub(super) fn has_admin_audience(issuer: &Issuer, claims: &OauthAccessTokenClaims) -> bool {
    let Some(api) = &claims.api else {
        return false;
    };
    api.audience.strip_suffix(admin_api::PATH) == Some(issuer.url.as_str())
}

fn digest(text: &str) -> TokenSecretDigest {
    TokenSecretDigest::from_bytes(Sha256::digest(text).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_token_whose_jti_is_a_token_id_is_taken_as_a_login() {
        let jwt =
            |payload: &str| format!("e30.{}.c2ln", BASE64URL_NOPAD.encode(payload.as_bytes()));
        let admin = jwt(r#"{"jti":"3f9c2a7b1d0e4c55"}"#);
        assert!(LoginCredentials::from_access_token(&admin).is_some());
        for text in [
            jwt(r#"{"jti":"3f9c2a7b1d0e4c553f9c2a7b1d0e4c55"}"#),
            jwt(r#"{"jti":7}"#),
            jwt("[]"),
            admin + &"A".repeat(TOKEN_BYTES_MAX),
            "abc".to_owned(),
        ] {
            assert!(LoginCredentials::from_access_token(&text).is_none());
        }
    }
}
