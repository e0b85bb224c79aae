//! Signs and verifies access tokens and ID tokens.

use std::{collections::HashMap, sync::Arc};

use data_encoding::HEXLOWER;
use parking_lot::Mutex;
use quorid_directory::{
    LoginMethod, ObjectId, SecondFactorKind, Time, access::Refusal, client::Flow,
    client::has_keycloak_format, lifetime,
};
use quorid_oidc::{
    Authentication, ID_TOKEN_TYPE, IdTokenClaims, IdTokenHintClaims, OauthAccessTokenClaims,
    OauthError, OauthScope, OauthScopeSet, OauthTokenResponse, SecretFromOauthClient,
};
use serde_json::{Map, Value};
use sha2::{Digest as _, Sha256};

use super::{
    ActiveGrant, AuthenticatedClient, CurrentIssuer, GrantError, Sso, SsoApp,
    access::Access,
    admin_tokens::has_admin_audience,
    apis::ScopedApi,
    apps::{signing_algorithm, to_sso_app},
    levels, refresh_text,
};
use crate::{Caller, engine::audit::IssuedToken};

/// Maximum number of access tokens whose signatures a server remembers. One takes about 600 bytes.
const VERIFIED_MAX: usize = 2_048;

/// Claims of the access tokens with a valid signature, by the digest of the token. An API asks
/// about one token with each request, and its signature would cost more than the rest of the
/// answer. Access decisions are never cached here.
#[derive(Default)]
pub(super) struct VerifiedTokens(Mutex<HashMap<[u8; 32], OauthAccessTokenClaims>>);

/// A grant whose code or refresh token was accepted, with the content of its next tokens.
pub struct Redemption {
    pub(super) active: Arc<ActiveGrant>,
    /// The scopes of the grant, or some of them.
    pub(super) scopes: OauthScopeSet,
    pub(super) nonce: Option<String>,
    pub(super) refresh_token: SecretFromOauthClient,
}

impl Sso<'_> {
    /// Signs an access token for a login and, for the scope `openid`, an ID token.
    pub(super) async fn sign_tokens(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        client: &AuthenticatedClient,
        redeemed: Redemption,
        api: Option<ScopedApi>,
    ) -> Result<OauthTokenResponse, GrantError> {
        let active = &redeemed.active;
        let scopes = redeemed.scopes;
        let app = &client.app;
        // The claim `amr` lists the methods of the login, and `acr` names the level that they meet.
        let amr_for = |audience: &SsoApp| {
            self.authentication_methods(audience, active.token.login, &active.token.account)
        };
        let amr = amr_for(app);
        // Whether a factor counts as MFA depends on the audience: one that may have been enrolled
        // with only a password does not count everywhere. So a token for an API gets its own level.
        let access_acr = match &api {
            Some(scoped) if active.token.login.is_multi_factor() => {
                let api_amr = amr_for(&to_sso_app(scoped.api.clone()));
                levels::acr(app, &active.grant.acr, &api_amr)
            }
            _ => levels::acr(app, &active.grant.acr, &amr),
        };
        let access = Access {
            api,
            authentication: Some(Authentication {
                acr: access_acr.to_owned(),
                time_ms: active.grant.logged_in.0,
            }),
            ..Access::from_grant(active, scopes)
        };
        let (claims, response) = self
            .sign_access_token(caller, issuer, client, &access)
            .await?;
        let id_token = if scopes.contains(OauthScope::Openid) {
            let access_token = response.access_token.expose();
            let id_claims =
                self.id_token_claims(issuer, app, &redeemed, &amr, access_token, &claims);
            let key = issuer.signing_key(app.signing_algorithm);
            let signer = &self.service.signer;
            let token = signer.sign_token(caller.source(), key, ID_TOKEN_TYPE, id_claims.into());
            Some(SecretFromOauthClient::new(token.await?))
        } else {
            None
        };
        // Only the refresh token of a public app is bound to its DPoP key. Other apps must
        // authenticate to use theirs.
        let mut refresh_token = redeemed.refresh_token;
        if let Some(key) = &client.proof_key
            && app.registration.is_public
        {
            refresh_token = refresh_text::bind(issuer, &refresh_token, key);
        }
        // Give the refresh token the form that Keycloak's clients expect.
        if has_keycloak_format(&app.account) {
            refresh_token = refresh_text::wrap(issuer, &refresh_token, &claims.client_id, active);
        }
        Ok(OauthTokenResponse {
            refresh_token: Flow::may_refresh(&app.account).then_some(refresh_token),
            id_token,
            ..response
        })
    }

    /// The claims of the ID token that is issued together with an access token.
    fn id_token_claims(
        self,
        issuer: &CurrentIssuer,
        app: &SsoApp,
        redeemed: &Redemption,
        amr: &[&str],
        access_token: &str,
        access_claims: &OauthAccessTokenClaims,
    ) -> Map<String, Value> {
        let active = &redeemed.active;
        // The ID token expires no later than the user's access to the app, or a membership in a
        // group that it names.
        let groups = active.user.claimed_groups(redeemed.scopes);
        let groups_until = active.profile.claimed_until(groups);
        let Time(until_ms) = groups_until.min(active.valid.admission.until);
        let id_token = IdTokenClaims {
            client_id: &access_claims.client_id,
            user: &active.user,
            scopes: redeemed.scopes,
            session_id: access_claims.session_id.as_deref(),
            id: &self.new_token_id(),
            nonce: redeemed.nonce.as_deref(),
            access_token: Some(access_token),
            amr,
            authenticated_at_ms: active.grant.logged_in.0,
            issued_at_ms: access_claims.issued_at_ms,
            expires_at_ms: until_ms.min(access_claims.issued_at_ms + app.id_token_lifetime_ms),
        };
        let mut claims = id_token.claims(&issuer.url);
        let acr = levels::acr(app, &active.grant.acr, amr);
        claims.insert("acr".to_owned(), acr.into());
        claims
    }

    /// Signs an access token that has no grant of its own, and records it as `action`.
    pub(super) async fn issue_audited_token(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        client: &AuthenticatedClient,
        access: &Access,
        action: &'static str,
    ) -> Result<OauthTokenResponse, GrantError> {
        let (claims, response) = self
            .sign_access_token(caller, issuer, client, access)
            .await?;
        let session = access.session.as_ref().and_then(|id| id.parse().ok());
        let token = IssuedToken {
            action,
            subject: access.profile.account(),
            api: access.api.as_ref().map(|scoped| scoped.api.id),
            login: access.login.zip(session),
            claims: &claims,
            has_command: access.is_admin(),
        };
        self.service.audit().token_issued(caller, client, token);
        Ok(response)
    }

    /// Signs an access token that expires no later than anything it relies on. Returns its claims,
    /// and a response that contains only this token.
    async fn sign_access_token(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        client: &AuthenticatedClient,
        access: &Access,
    ) -> Result<(OauthAccessTokenClaims, OauthTokenResponse), GrantError> {
        client.check_proof_for(access.audience())?;
        let now_ms = self.service.clock.now().0;
        let services = [&*client.app.account, access.audience()];
        let view = self.service.node.read()?;
        let lifetime_ms = lifetime::access_token_ms(&view, &services)?;
        let (mut payload, groups_until) = access.embedded_account_claims();
        let Time(access_until_ms) = access.earliest_expiry().min(groups_until);
        let claims = OauthAccessTokenClaims {
            id: self.new_access_token_id(access),
            issued_at_ms: now_ms,
            expires_at_ms: access_until_ms.min(now_ms + lifetime_ms),
            ..access.protocol_claims(&view, &issuer.url, client)?
        };
        drop(view);
        // A registered API may have got this address before it became that of the admin API.
        if has_admin_audience(issuer, &claims) && !access.is_admin() {
            return Err(GrantError::Api(Refusal::ApiDisabled));
        }
        payload.extend(claims.claims(&issuer.url));
        let key = issuer.signing_key(signing_algorithm(access.audience()));
        let token = self
            .service
            .signer
            .sign_token(caller.source(), key, claims.header_type(), payload.into())
            .await?;
        let token = SecretFromOauthClient::new(token);
        if access.is_admin() {
            Box::pin(self.store_admin_token(caller, access, &claims, token.expose())).await?;
        }
        let response = OauthTokenResponse {
            access_token: token,
            token_type: claims.token_type(),
            // Some clients take 0 for a token that never expires.
            expires_in_s: (claims.expires_at_ms.saturating_sub(now_ms) / 1_000).max(1),
            refresh_token: None,
            id_token: None,
            scope: claims.scope(),
            issued_type: None,
        };
        Ok((claims, response))
    }

    /// Returns a random value for the claim `jti`.
    pub(super) fn new_token_id(self) -> String {
        HEXLOWER.encode(&self.service.random_bytes::<16>())
    }

    /// Describes a login by the values of the claim `amr` (RFC 8176). `mfa` does not depend on the
    /// request's `acr_values`, because the browser can remove them.
    pub(super) fn authentication_methods(
        self,
        app: &SsoApp,
        login: LoginMethod,
        account: &ObjectId,
    ) -> Vec<&'static str> {
        let mut methods = match login {
            LoginMethod::Password | LoginMethod::RememberedDevice => vec!["pwd"],
            LoginMethod::PasswordAnd(SecondFactorKind::Totp | SecondFactorKind::RecoveryCode) => {
                vec!["pwd", "otp"]
            }
            LoginMethod::PasswordAnd(SecondFactorKind::Passkey) => vec!["pwd", "hwk"],
            LoginMethod::Passkey => vec!["hwk", "user"],
            // RFC 8176 has no value for another provider. This is the one of Entra ID.
            LoginMethod::Provider(_) | LoginMethod::ProviderOnRememberedDevice => vec!["fed"],
            LoginMethod::ProviderAnd(SecondFactorKind::Totp | SecondFactorKind::RecoveryCode) => {
                vec!["fed", "otp"]
            }
            LoginMethod::ProviderAnd(SecondFactorKind::Passkey) => vec!["fed", "hwk"],
        };
        // `is_trusted` means MFA at an identity provider, by a method that an admin trusts. For its
        // own factors, Quorid asks whether they count as MFA at this app; an error counts as no.
        if login.is_trusted()
            || (login.is_multi_factor()
                && matches!(self.service.factors().count_as_mfa(app, account), Ok(true)))
        {
            methods.push("mfa");
        }
        methods
    }

    /// Checks the signature and the lifetime of an access token, and returns its claims. Its grant
    /// may have ended.
    pub fn verify_access_token(
        self,
        issuer: &CurrentIssuer,
        text: &str,
    ) -> Result<OauthAccessTokenClaims, OauthError> {
        let claims = issuer.verify_signature(text)?;
        claims.check_lifetime(self.service.clock.now().0)?;
        Ok(claims)
    }
}

impl CurrentIssuer {
    /// Returns the claims of an access token with a valid signature, from the cache if possible.
    fn verify_signature(&self, text: &str) -> Result<OauthAccessTokenClaims, OauthError> {
        let digest = Sha256::digest(text).into();
        if let Some(claims) = self.verified_tokens.0.lock().get(&digest) {
            return Ok(claims.clone());
        }
        let claims = OauthAccessTokenClaims::verify(text, &self.url, &self.public_keys)?;
        let mut verified = self.verified_tokens.0.lock();
        if verified.len() >= VERIFIED_MAX {
            verified.clear();
        }
        verified.insert(digest, claims.clone());
        Ok(claims)
    }

    /// Checks the signature of an ID token that an app sends back, and returns its claims. It may
    /// have expired.
    #[must_use]
    pub fn verify_id_token_hint(&self, text: &str) -> Option<IdTokenHintClaims> {
        IdTokenHintClaims::verify(text, &self.url, &self.public_keys)
    }
}
