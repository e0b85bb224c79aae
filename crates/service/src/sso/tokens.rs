//! Signs and verifies access tokens and ID tokens.

use data_encoding::HEXLOWER;
use quorid_directory::{LoginMethod, SecondFactorKind};
use quorid_oidc::{
    ACCESS_TOKEN_TYPE, ID_TOKEN_TYPE, IdTokenClaims, IdTokenHintClaims, OauthAccessTokenClaims,
    OauthError, OauthScope, OauthScopeSet, OauthTokenResponse, SecretFromOauthClient,
};

use super::{ActiveGrant, Issuer, Sso, SsoApp};

/// Lifetime of an access token in ms. An app that only verifies the signature, without asking this
/// server, accepts the token for up to this long after a logout.
const ACCESS_TOKEN_MS: u64 = 10 * 60 * 1_000;

/// A grant whose code or refresh token was accepted, with the content of its next tokens.
pub struct Redeemed {
    pub(super) active: ActiveGrant,
    /// The scopes of the grant, or some of them.
    pub(super) scopes: OauthScopeSet,
    pub(super) nonce: Option<String>,
    pub(super) refresh_token: SecretFromOauthClient,
}

impl Sso<'_> {
    /// Signs an access token and, for the scope `openid`, an ID token.
    pub(super) fn sign_tokens(
        self,
        sso: &Issuer,
        app: &SsoApp,
        redeemed: Redeemed,
    ) -> OauthTokenResponse {
        let Redeemed {
            active,
            scopes,
            nonce,
            refresh_token,
        } = redeemed;
        let service = self.service;
        let now_ms = service.clock.now().0;
        let random_id = || HEXLOWER.encode(&service.random_bytes::<16>());
        let access = OauthAccessTokenClaims {
            client_id: app.registration.client_id.clone(),
            account_id: active.user.sub.clone(),
            scopes,
            session_id: Some(active.grant.session.to_string()),
            grant_id: active.token.id.to_string(),
            id: random_id(),
            issued_at_ms: now_ms,
            expires_at_ms: now_ms + ACCESS_TOKEN_MS,
        };
        let key = sso.signing_key(app.signing_algorithm);
        let sign = |typ, claims| {
            SecretFromOauthClient::new(key.sign(typ, &claims, service.random_bytes()))
        };
        let access_token = sign(ACCESS_TOKEN_TYPE, access.claims(&sso.issuer));
        let id_token = scopes.contains(OauthScope::Openid).then(|| {
            let claims = IdTokenClaims {
                client_id: &app.registration.client_id,
                user: &active.user,
                scopes,
                session_id: access.session_id.as_deref(),
                id: &random_id(),
                nonce: nonce.as_deref(),
                access_token: Some(access_token.expose()),
                amr: &self.authentication_methods(app, &active),
                authenticated_at_ms: active.grant.logged_in.0,
                issued_at_ms: now_ms,
                expires_at_ms: now_ms + app.id_token_lifetime_ms,
            };
            sign(ID_TOKEN_TYPE, claims.claims(&sso.issuer))
        });
        OauthTokenResponse {
            access_token,
            expires_in_s: ACCESS_TOKEN_MS / 1_000,
            refresh_token: Some(refresh_token),
            id_token,
            scopes,
        }
    }

    /// Describes a login by the values of the claim `amr` (RFC 8176). `mfa` does not depend on the request's `acr_values`,
    /// because the browser can remove them.
    fn authentication_methods(self, app: &SsoApp, active: &ActiveGrant) -> Vec<&'static str> {
        let login = active.token.login;
        let mut methods = match login {
            LoginMethod::Password | LoginMethod::RememberedDevice => vec!["pwd"],
            LoginMethod::PasswordAnd(SecondFactorKind::Totp | SecondFactorKind::RecoveryCode) => {
                vec!["pwd", "otp"]
            }
            LoginMethod::PasswordAnd(SecondFactorKind::Passkey) => vec!["pwd", "hwk"],
            LoginMethod::Passkey => vec!["hwk", "user"],
        };
        if login.is_multi_factor()
            && matches!(
                self.service
                    .factors()
                    .count_as_mfa(app, &active.token.account),
                Ok(true)
            )
        {
            methods.push("mfa");
        }
        methods
    }

    /// Checks the signature and the lifetime of an access token, and returns its claims. Its grant may have ended.
    pub fn verify_access_token(
        self,
        sso: &Issuer,
        text: &str,
    ) -> Result<OauthAccessTokenClaims, OauthError> {
        let now_ms = self.service.clock.now().0;
        OauthAccessTokenClaims::verify(text, &sso.issuer, &sso.public_keys, now_ms)
    }
}

impl Issuer {
    /// Checks the signature of an ID token that an app sends back, and returns its claims. It may have expired.
    #[must_use]
    pub fn verify_id_token_hint(&self, text: &str) -> Option<IdTokenHintClaims> {
        IdTokenHintClaims::verify(text, &self.issuer, &self.public_keys)
    }
}
