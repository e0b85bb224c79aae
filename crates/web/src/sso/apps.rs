//! Endpoints that apps call: tokens, data of the person, introspection and revocation.

use quorid_oidc::{
    OauthClientCredentials, OauthError, OauthErrorCode, OauthTokenRequest, TokenSubmission,
    bearer_token,
};
use quorid_service::{ActiveToken, ServiceError, SsoApp};
use serde_json::{Value as Json, json};
use tokio::time::Instant;

use super::{OauthEndpointError, SsoHttpRequest};

/// Token endpoint: redeems a code, or renews an access token.
pub(super) async fn token(request: &SsoHttpRequest) -> Result<Json, OauthEndpointError> {
    let asked = OauthTokenRequest::parse(request.authorization(), request.parameters())?;
    let app = authenticate_app(request, &asked.client).await?;
    let sso = request.service().sso();
    let tokens = sso.issue_tokens(&request.caller, &request.sso, &app, asked.grant);
    Ok(tokens.await?.to_json())
}

/// Authenticates an app by its client id and secret, and returns the app.
pub(super) async fn authenticate_app(
    request: &SsoHttpRequest,
    client: &OauthClientCredentials,
) -> Result<SsoApp, OauthEndpointError> {
    // The read barrier ensures that a client secret which was just revoked is refused at every
    // server.
    request.service().read_barrier(&request.caller).await?;
    authenticated_by_own_state(request, client).await
}

/// Checks the identity of an app by this server's own state, and returns the app.
async fn authenticated_by_own_state(
    request: &SsoHttpRequest,
    client: &OauthClientCredentials,
) -> Result<SsoApp, OauthEndpointError> {
    let service = request.service();
    let refused = || {
        let text = "The client_id or the client_secret is wrong, or the app was disabled.";
        OauthError::new(OauthErrorCode::InvalidClient, text)
    };
    let app = service.sso().app(&client.client_id)?.ok_or_else(refused)?;
    match client.secret_for(&app.registration)? {
        Some(secret)
            if !service
                .sso()
                .is_client_secret(&request.caller, &app, secret.expose())
                .await? =>
        {
            if let Some(suppressed) = request.web.refused_apps.admit(Instant::now()) {
                tracing::info!(
                    event = "app_refused",
                    app = app.registration.client_id,
                    address = %request.caller.address,
                    "wrong client secret of the app {}; create one with: quorid app secret {0}{suppressed}",
                    app.registration.client_id
                );
            }
            Err(refused().into())
        }
        Some(_) | None => Ok(app),
    }
}

/// Userinfo endpoint: returns the data of the person that the scopes of an access token allow.
pub(super) async fn user_info(request: &SsoHttpRequest) -> Result<Json, OauthEndpointError> {
    // An access token in the URL is ignored, because it would end up in logs and in the browser's
    // history (RFC 9700, section 4.3.2).
    let form = request.parameters().filter(|_| request.is_post);
    let token = bearer_token(request.authorization(), form)?;
    let sso = request.service().sso();
    let verified = sso.verify_access_token(&request.sso, token.expose())?;
    let ended = || {
        let text = "The person has logged out, or may not open this app any more.";
        OauthError::new(OauthErrorCode::InvalidToken, text)
    };
    wait_for_state(request).await?;
    let active = sso.grant_of(&verified)?.ok_or_else(ended)?;
    Ok(Json::Object(active.user.claims(&verified.scopes)))
}

/// Waits for the current state of the directory, for a request that only checks a token. With `sso.stale_reads`, this
/// server's own state is enough while no leader answers.
async fn wait_for_state(request: &SsoHttpRequest) -> Result<(), ServiceError> {
    let (service, caller) = (request.service(), &request.caller);
    match request.web.sso.stale_reads {
        true => service.read_barrier_if_leader_answers(caller).await,
        false => service.read_barrier(caller).await,
    }
}

/// Introspection endpoint: tells an app whether a token that it got is still valid.
pub(super) async fn introspect(request: &SsoHttpRequest) -> Result<Json, OauthEndpointError> {
    let asked = TokenSubmission::parse(request.authorization(), request.parameters())?;
    wait_for_state(request).await?;
    let app = authenticated_by_own_state(request, &asked.client).await?;
    let (sso, issuer) = (request.service().sso(), &request.sso.issuer);
    let found = sso.introspect(&request.sso, &app, asked.token.expose())?;
    let Some(ActiveToken { active, claims }) = found else {
        return Ok(json!({ "active": false }));
    };
    Ok(match claims {
        Some(claims) => claims.introspection(issuer, &active.user.preferred_username),
        None => json!({
            "active": true,
            "client_id": app.registration.client_id,
            "username": active.user.preferred_username,
            "sub": active.user.sub,
            "scope": active.grant.scopes,
            "iss": issuer.as_str(),
        }),
    })
}

/// Revocation endpoint: ends the OAuth grant to which a token belongs. Revoking an unknown token
/// also succeeds (RFC 7009).
pub(super) async fn revoke(request: &SsoHttpRequest) -> Result<Json, OauthEndpointError> {
    let asked = TokenSubmission::parse(request.authorization(), request.parameters())?;
    let app = authenticate_app(request, &asked.client).await?;
    let sso = request.service().sso();
    sso.revoke(&request.caller, &request.sso, &app, asked.token.expose())
        .await?;
    Ok(Json::Null)
}
