//! The refresh token grant (RFC 6749, section 6).

use std::sync::Arc;

use quorid_directory::{
    ApiAccess, CALLS_API, InvalidGrant, ObjectView as _, Operation, PresentedToken, TokenSecret,
};
use quorid_oidc::{ApiRequest, OauthScope, OauthScopeSet, SecretFromOauthClient};

use super::{
    ActiveGrant,
    error::{GrantError, GrantRefusal},
};
use crate::{
    Caller,
    apps::sso::{
        AuthenticatedClient, CurrentIssuer, Sso, SsoApp,
        apis::{ScopedApi, api_scopes},
        keycloak::may_be_offline,
        refresh_text::{self, RefreshToken, next_secret},
        tokens::Redemption,
    },
};

impl Sso<'_> {
    /// Redeems a refresh token. A confidential app keeps it. A public app gets a new one, which is
    /// derived from the old one so that a retry returns the same token.
    pub(super) async fn redeem_refresh_token(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        client: &AuthenticatedClient,
        mut refresh_token: SecretFromOauthClient,
        requested_scopes: Option<OauthScopeSet>,
        request: &ApiRequest,
    ) -> Result<(Redemption, Option<ScopedApi>), GrantError> {
        let app = &client.app;
        let refused = GrantError::RefreshToken;
        let sent = RefreshToken::parse(issuer, refresh_token.expose())
            .ok_or(refused(GrantRefusal::Malformed))?;
        // Check the binding first, so that a rotated token sent without its key does not count as a
        // reuse.
        client.check_binding(sent.key.as_ref())?;
        let presented = sent.presented;
        let mut active = match self.look_up_grant(&presented.id).await? {
            Ok(active) => active,
            Err(invalid) => {
                let refusal = Box::pin(self.reject_refresh(issuer, app, &sent, invalid)).await?;
                return Err(refused(refusal));
            }
        };
        if active.grant.app != app.id {
            return Err(refused(GrantRefusal::OtherApp));
        }
        if !sent.was_issued(issuer, &active.token) {
            return Err(refused(GrantRefusal::WrongSecret));
        }
        // Check the scopes before the rotation, so that a denied request does not use up the token.
        let (scopes, api) = self.refreshed_access(client, &active, requested_scopes, request)?;
        // `was_issued` may also accept a token that has been replaced. So check that the grant's
        // current secret is the presented one or, for a public app, its successor.
        let mut expected_digest = presented.digest;
        if app.registration.is_public {
            let next = next_secret(issuer, &presented.digest);
            active = Box::pin(self.replace_refresh_token(caller, &presented, &next)).await?;
            expected_digest = next.digest();
            refresh_token = refresh_text::issue(issuer, presented.id, &next);
        }
        // The digest covers 256 random bits, so comparing it in variable time reveals nothing.
        if active.token.digest != expected_digest {
            return Err(refused(GrantRefusal::WrongSecret));
        }
        self.record_grant_use(caller, &active);
        let redeemed = Redemption {
            active,
            scopes,
            nonce: None,
            refresh_token,
        };
        Ok((redeemed, api))
    }

    /// Ends a grant that has lost its access, and returns the refusal for its refresh token.
    async fn reject_refresh(
        self,
        issuer: &CurrentIssuer,
        app: &SsoApp,
        sent: &RefreshToken,
        invalid: InvalidGrant,
    ) -> Result<GrantRefusal, GrantError> {
        let id = &sent.presented.id;
        // Ending the grant may remove its record, which names the user.
        let token = self.service.node.read()?.token(id)?;
        if invalid.is_loss() {
            self.end_lost_grant(id).await?;
        }
        // Only the grant's own app and token can cause a failure in the user's history.
        if let InvalidGrant::Refused(refusal) = invalid
            && let Some(token) = &token
            && let Some(grant) = &token.grant
            && grant.app == app.id
            && sent.was_issued(issuer, token)
        {
            return Ok(GrantRefusal::no_access(token, grant, refusal));
        }
        Ok(invalid.into())
    }

    /// Decides the OpenID Connect scopes and the API of the new access token.
    fn refreshed_access(
        self,
        client: &AuthenticatedClient,
        active: &ActiveGrant,
        requested_scopes: Option<OauthScopeSet>,
        request: &ApiRequest,
    ) -> Result<(OauthScopeSet, Option<ScopedApi>), GrantError> {
        let refused = GrantError::RefreshToken;
        let granted = OauthScopeSet::parse(&active.grant.scopes);
        if granted.contains(OauthScope::OfflineAccess)
            && !may_be_offline(&active.profile, &client.app.account)
        {
            return Err(refused(GrantRefusal::NotOffline));
        }
        let scopes = requested_scopes.unwrap_or(granted);
        let target = self.choose_target(client, request, active.token.apis())?;
        // The new token must be usable at an API or the userinfo endpoint.
        if scopes.is_empty() && target.is_none() {
            return Err(GrantError::Scopes);
        }
        // A refresh can narrow the scopes, but never widen them.
        if !scopes.is_subset(granted) {
            return Err(GrantError::Scopes);
        }
        let narrowed = narrow_api_scopes(client, request, active, target)?;
        if let Some(api) = self.api_of_grant(active, target, narrowed, refused)? {
            return Ok((scopes, Some(api)));
        }
        // The grant has no API, or the user has no access to `target`, which is optional.
        self.check_names_no_api(client, request)?;
        if active.grant.additional_apis.is_empty() {
            return Ok((scopes, None));
        }
        let fallback = self.remaining_api(client, active)?;
        if fallback.is_none() && scopes.is_empty() {
            return Err(GrantError::OtherTarget);
        }
        Ok((scopes, fallback))
    }

    /// The first API of a login that the user may still call.
    fn remaining_api(
        self,
        client: &AuthenticatedClient,
        active: &ActiveGrant,
    ) -> Result<Option<ScopedApi>, GrantError> {
        for allowed in active.token.apis() {
            if let Some(scoped) =
                self.api_of_grant(active, Some(allowed), None, GrantError::RefreshToken)?
            {
                client.check_proof_for(&scoped.api)?;
                return Ok(Some(scoped));
            }
        }
        Ok(None)
    }

    /// Proposes that `next` replaces the presented secret. Returns the grant as it is afterwards.
    async fn replace_refresh_token(
        self,
        caller: &Caller,
        presented: &PresentedToken,
        next: &TokenSecret,
    ) -> Result<Arc<ActiveGrant>, GrantError> {
        let operation = Operation::ReplaceRefreshToken {
            grant: presented.id,
            presented: presented.digest,
            next: next.digest(),
        };
        self.use_up(caller, operation, GrantError::RefreshToken)
            .await?;
        self.find_grant(&presented.id)
            .await?
            .map_err(|invalid| GrantError::RefreshToken(invalid.into()))
    }
}

/// Returns the scopes of the `target` API that a refresh asks for. `None` keeps those of the login:
/// the app calls no APIs, the request has no API scopes, or the grant has none for `target`.
fn narrow_api_scopes(
    client: &AuthenticatedClient,
    request: &ApiRequest,
    active: &ActiveGrant,
    target: Option<&ApiAccess>,
) -> Result<Option<Vec<String>>, GrantError> {
    // An app without APIs may send any scope.
    if client.app.account.values(CALLS_API).is_empty() {
        return Ok(None);
    }
    let mut requested = api_scopes(request);
    if requested.is_empty() {
        return Ok(None);
    }
    for scope in &requested {
        if !active.token.apis().any(|api| api.scopes.contains(scope)) {
            return Err(GrantError::Scopes);
        }
    }
    let target_scopes = match target {
        Some(target) if !target.scopes.is_empty() => &target.scopes,
        _ => return Ok(None),
    };
    // Apps repeat the scopes of all their APIs, but at least one must be the target's.
    requested.retain(|scope| target_scopes.contains(scope));
    if requested.is_empty() {
        return Err(GrantError::Scopes);
    }
    Ok(Some(requested))
}
