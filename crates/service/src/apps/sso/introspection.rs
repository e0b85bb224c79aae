//! Answers to presented tokens: introspection (RFC 7662) and userinfo. Both read this server's own
//! state, so the caller decides how fresh that must be.

use quorid_directory::{InvalidGrant, PresentedToken, Time, client::Flow};
use quorid_oidc::{KeycloakClaims, OauthAccessTokenClaims, OauthScope};
use serde_json::{Map, Value, json};

use super::{
    AuthenticatedClient, CurrentIssuer, GrantError, GrantRefusal, Sso, keycloak,
    refresh_text::RefreshToken,
};
use crate::ServiceError;

impl Sso<'_> {
    /// Describes a valid token to the client that got it, or to its API. The scopes and claims are
    /// the current ones, not those at the time of issue. The inner error says why the token is
    /// reported as inactive.
    pub async fn introspect(
        self,
        issuer: &CurrentIssuer,
        client: &AuthenticatedClient,
        token_text: &str,
    ) -> Result<Result<Value, GrantRefusal>, ServiceError> {
        // A public app has no credential, so anybody can impersonate it. It may therefore not
        // introspect a token that is bound to a DPoP `key`.
        let is_public = client.credential.is_none();
        if let Some(refresh) = RefreshToken::parse(issuer, token_text) {
            if is_public && refresh.key.is_some() {
                return Ok(Err(GrantRefusal::Bound));
            }
            return self
                .introspect_refresh_token(issuer, client, &refresh.presented)
                .await;
        }
        let Ok(mut claims) = self.verify_access_token(issuer, token_text) else {
            return Ok(Err(GrantRefusal::Invalid));
        };
        let Some(access) = self.current_access(issuer, &claims).await? else {
            return Ok(Err(GrantRefusal::Ended));
        };
        let keycloak_claims = claims.keycloak.as_ref();
        let may_introspect = access.is_held_by(&client.app.id)
            || access.is_addressed_to(client)
            || keycloak_claims
                .is_some_and(|token| keycloak::may_introspect(client, &token.audiences));
        if !may_introspect {
            return Ok(Err(GrantRefusal::OtherAudience));
        }
        // An impersonator would get claims for which userinfo requires a DPoP proof.
        if is_public && claims.key.is_some() {
            return Ok(Err(GrantRefusal::Bound));
        }
        // Drop the scopes and audiences that the account has lost since the token was signed.
        if let (Some(in_token), Some(current)) = (&mut claims.api, &access.api) {
            in_token.scopes.clone_from(&current.scopes);
        }
        let user_claims = if let Some(KeycloakClaims { audiences, scopes }) = &mut claims.keycloak {
            // `None` means that the client's tokens no longer have Keycloak's format.
            let Some(current) = access.keycloak_claims(&self.service.node.read()?)? else {
                return Ok(Err(GrantRefusal::Ended));
            };
            scopes.retain(|scope| current.scopes.contains(scope));
            audiences.retain(|audience| current.audiences.contains(audience));
            access.keycloak_account_claims()
        } else {
            access.account_claims_for_audience()
        };
        let username = access.profile.account().username();
        Ok(Ok(claims.introspection(&issuer.url, username, user_claims)))
    }

    async fn introspect_refresh_token(
        self,
        issuer: &CurrentIssuer,
        client: &AuthenticatedClient,
        refresh: &PresentedToken,
    ) -> Result<Result<Value, GrantRefusal>, ServiceError> {
        let active = match self.find_grant(&refresh.id).await? {
            Ok(active) if active.token.digest == refresh.digest => active,
            Ok(_) => return Ok(Err(GrantRefusal::WrongSecret)),
            Err(invalid) => return Ok(Err(invalid.into())),
        };
        if active.grant.app != client.app.id {
            return Ok(Err(GrantRefusal::OtherApp));
        }
        // The token is inactive if its app may no longer use refresh tokens.
        let may_refresh = Flow::RefreshToken.check_in(&self.service.node.read()?, &active.app)?;
        if let Err(refusal) = may_refresh {
            let invalid = InvalidGrant::Refused(refusal.into());
            return Ok(Err(GrantRefusal::Grant(invalid)));
        }
        // The scopes are those that the grant would get now, at each of its APIs.
        let mut apis = Vec::new();
        for allowed in active.token.apis() {
            match self.api_of_grant(&active, Some(allowed), None, GrantError::RefreshToken) {
                Ok(api) => apis.extend(api),
                Err(GrantError::Failed(error)) => return Err(error),
                Err(_) => return Ok(Err(GrantRefusal::Ended)),
            }
        }
        let api_scopes = apis.iter().flat_map(|api| &api.scopes).map(String::as_str);
        let identity_scopes = active.grant.scopes.split_whitespace();
        let scopes: Vec<_> = identity_scopes.chain(api_scopes).collect();
        let mut response = json!({
            "active": true,
            "client_id": client.app.registration.client_id,
            "username": active.profile.account().username(),
            "sub": active.user.sub,
            "scope": scopes.join(" "),
            "iss": issuer.url.as_str(),
        });
        if let Some(Time(expires_ms)) = active.token.expires {
            response["exp"] = json!(expires_ms / 1_000);
        }
        Ok(Ok(response))
    }

    /// Returns the userinfo claims for an access token whose signature the caller has verified. A
    /// token for an API must have the scope `openid`.
    pub async fn user_info(
        self,
        claims: &OauthAccessTokenClaims,
    ) -> Result<Map<String, Value>, GrantError> {
        if claims.api.is_some() && !claims.scopes.contains(OauthScope::Openid) {
            return Err(GrantError::NoOpenid);
        }
        let access = self.access_by_origin(claims).await?;
        let access = access.ok_or(GrantError::AccessEnded)?;
        Ok(access.account_claims_for_audience())
    }
}
