//! Answers to presented tokens: introspection (RFC 7662) and userinfo. Both read this server's own
//! state, so the caller decides how fresh that must be.

use quorid_directory::{InvalidGrant, PresentedToken, Time, client::Flow};
use quorid_oidc::{OauthAccessTokenClaims, OauthScope};
use serde_json::{Map, Value, json};

use super::{
    AuthenticatedClient, CurrentIssuer, GrantError, GrantRefusal, Sso, keycloak,
    refresh_text::RefreshToken,
};
use crate::ServiceError;

impl Sso<'_> {
    /// Describes a valid token to the client that got it, or to its API. The scopes and claims are
    /// the current ones, not those at the time of issue.
    pub async fn introspect(
        self,
        sso: &CurrentIssuer,
        client: &AuthenticatedClient,
        text: &str,
    ) -> Result<Result<Value, GrantRefusal>, ServiceError> {
        if let Some(refresh) = RefreshToken::parse(sso, text) {
            if refresh.key.is_some() && client.credential.is_none() {
                return Ok(Err(GrantRefusal::Bound));
            }
            return self
                .introspect_refresh_token(sso, client, &refresh.presented)
                .await;
        }
        let Ok(mut claims) = self.verify_access_token(sso, text) else {
            return Ok(Err(GrantRefusal::Invalid));
        };
        let Some(access) = self.access_of(&claims).await? else {
            return Ok(Err(GrantRefusal::Ended));
        };
        let is_shared = claims
            .keycloak
            .as_ref()
            .is_some_and(|signed| keycloak::may_introspect(client, &signed.audiences));
        if !access.is_held_by(&client.app.id) && !access.is_addressed_to(client) && !is_shared {
            return Ok(Err(GrantRefusal::OtherAudience));
        }
        // Anybody can impersonate a public app, and would get claims for which userinfo requires a
        // DPoP proof.
        if claims.key.is_some() && client.credential.is_none() {
            return Ok(Err(GrantRefusal::Bound));
        }
        if let (Some(signed), Some(current)) = (&mut claims.api, &access.api) {
            signed.scopes.clone_from(&current.scopes);
        }
        if let Some(signed) = &mut claims.keycloak {
            let Some(current) = access.keycloak_claims(&self.service.node.read()?)? else {
                return Ok(Err(GrantRefusal::Ended));
            };
            signed.scopes.retain(|scope| current.scopes.contains(scope));
            signed
                .audiences
                .retain(|audience| current.audiences.contains(audience));
        }
        let data = if claims.keycloak.is_some() {
            access.claims_for_apis()
        } else {
            access.account_claims()
        };
        let username = access.profile.account().username();
        Ok(Ok(claims.introspection(&sso.issuer, username, data)))
    }

    async fn introspect_refresh_token(
        self,
        sso: &CurrentIssuer,
        client: &AuthenticatedClient,
        refresh: &PresentedToken,
    ) -> Result<Result<Value, GrantRefusal>, ServiceError> {
        let active = match self.grant(&refresh.id).await? {
            Ok(active) if active.token.digest == refresh.digest => active,
            Ok(_) => return Ok(Err(GrantRefusal::WrongSecret)),
            Err(invalid) => return Ok(Err(invalid.into())),
        };
        if active.grant.app != client.app.id {
            return Ok(Err(GrantRefusal::OtherApp));
        }
        if let Err(refusal) =
            Flow::RefreshToken.check_in(&self.service.node.read()?, &active.app)?
        {
            return Ok(Err(InvalidGrant::Refused(refusal.into()).into()));
        }
        let mut apis = Vec::new();
        for allowed in active.token.apis() {
            match self.api_of_grant(&active, Some(allowed), None, GrantError::RefreshToken) {
                Ok(api) => apis.extend(api),
                Err(GrantError::Failed(error)) => return Err(error),
                Err(_) => return Ok(Err(GrantRefusal::Ended)),
            }
        }
        let api_scopes = apis.iter().flat_map(|api| &api.scopes).map(String::as_str);
        let scopes: Vec<_> = active
            .grant
            .scopes
            .split_whitespace()
            .chain(api_scopes)
            .collect();
        let mut answer = json!({
            "active": true,
            "client_id": client.app.registration.client_id,
            "username": active.profile.account().username(),
            "sub": active.user.sub,
            "scope": scopes.join(" "),
            "iss": sso.issuer.as_str(),
        });
        if let Some(Time(expires_ms)) = active.token.expires {
            answer["exp"] = json!(expires_ms / 1_000);
        }
        Ok(Ok(answer))
    }

    /// Returns the data of a user for the app that got a verified access token.
    pub async fn user_info(
        self,
        claims: &OauthAccessTokenClaims,
    ) -> Result<Map<String, Value>, GrantError> {
        if claims.api.is_some() && !claims.scopes.contains(OauthScope::Openid) {
            return Err(GrantError::NoOpenid);
        }
        let access = self.access_by_origin(claims).await?;
        let access = access.ok_or(GrantError::AccessEnded)?;
        Ok(access.account_claims())
    }
}
