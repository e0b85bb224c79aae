//! Endpoints that apps call: tokens, data of the person, introspection and revocation.

use quorid_directory::{
    LoginMethod, ObjectId, PlantedBug, PresentedToken, RequestId, SecondFactorKind, Time, TokenId,
    TokenSecret, is_planted,
};
use quorid_oidc::{
    ACCESS_TOKEN_TYPE, AuthorizationCode, ID_TOKEN_TYPE, IdTokenClaims, OauthAccessTokenClaims,
    OauthClientCredentials, OauthError, OauthErrorCode, OauthGrantToRedeem, OauthScope,
    OauthScopeSet, OauthTokenRequest, OauthTokenResponse, SecretFromOauthClient, TokenSubmission,
    bearer_token,
};
use quorid_runtime::hex;
use quorid_service::{ActiveGrant, AuthorizationCodeRedemption, ServiceError, SsoApp};
use serde_json::{Value as Json, json};
use tokio::time::Instant;

use super::{OauthEndpointError, SsoHttpRequest, devices};

/// Lifetime of an access token in ms. An app that only verifies the signature, without asking this
/// server, accepts the token for up to this long after a logout.
const ACCESS_TOKEN_MS: u64 = 10 * 60 * 1_000;

/// Token endpoint: redeems a code, or renews an access token.
pub(super) async fn token(request: &SsoHttpRequest) -> Result<Json, OauthEndpointError> {
    let asked = OauthTokenRequest::parse(request.authorization(), request.parameters())?;
    let app = authenticate_app(request, &asked.client).await?;
    match asked.grant {
        OauthGrantToRedeem::AuthorizationCode {
            code,
            redirect_uri,
            verifier,
        } => {
            let code = request.open_code(code.expose())?;
            let client_id = &app.registration.client_id;
            code.check_redemption(client_id, redirect_uri.as_deref(), verifier.as_ref())?;
            redeem(request, &app, &code).await
        }
        OauthGrantToRedeem::RefreshToken { token, scopes } => {
            refresh(request, &app, &token, scopes).await
        }
        OauthGrantToRedeem::DeviceCode { code } => devices::redeem(request, &app, &code).await,
    }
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
            if let Some(suppressed) = request.frontend.refused_apps.admit(Instant::now()) {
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

async fn redeem(
    request: &SsoHttpRequest,
    app: &SsoApp,
    code: &AuthorizationCode,
) -> Result<Json, OauthEndpointError> {
    let (active, refresh_token) = grant(request, app, code).await?;
    let nonce = code.nonce.as_deref();
    Ok(tokens(
        request,
        app,
        &active,
        code.scopes,
        nonce,
        Some(refresh_token),
    )
    .to_json())
}

/// Redeems an authorization code: stores the app's grant, and returns it with the refresh token.
/// Ids and secrets are derived from the code, so two servers that get the same code create only one
/// grant.
pub(super) async fn grant(
    request: &SsoHttpRequest,
    app: &SsoApp,
    code: &AuthorizationCode,
) -> Result<(ActiveGrant, SecretFromOauthClient), OauthEndpointError> {
    let invalid = |text: &str| OauthError::new(OauthErrorCode::InvalidGrant, text);
    let parsed = || {
        let account: ObjectId = code.account_id.parse().ok()?;
        let session: TokenId = code.session_id.parse().ok()?;
        let request = RequestId::from_bytes(code.request_id).ok()?;
        Some((account, session, request))
    };
    let damaged = || invalid("The code is not valid.");
    let (account, session, request_id) = parsed().ok_or_else(damaged)?;
    let request_id = match is_planted(PlantedBug::CodeRedeemedAgain) {
        true => request.service().sso().request_id_of_code(),
        false => request_id,
    };
    let derived = |purpose| {
        let id = request_id.as_bytes();
        request.sso.secret.derive(purpose, id)
    };
    let (id, refresh_secret) = (
        derived("grant id"),
        TokenSecret::new(*derived("refresh token")),
    );
    let (id, _) = id.split_first_chunk().ok_or_else(damaged)?;
    let grant = TokenId::from_bytes(*id);
    let login = AuthorizationCodeRedemption {
        request: request_id,
        account,
        app: app.id,
        client_id: app.registration.client_id.clone(),
        session,
        scopes: code.scopes.to_string(),
        logged_in: Time(code.authenticated_at_ms),
        grant,
        refresh_secret: refresh_secret.clone(),
    };
    let opened = request
        .service()
        .sso()
        .open_app(&request.caller, login)
        .await?;
    let active = opened.ok_or_else(|| {
        invalid("The code was used before, the person has logged out, or may not open this app.")
    })?;
    Ok((
        active,
        SecretFromOauthClient::new(refresh_secret.text(grant).to_string()),
    ))
}

/// Exchanges a refresh token for new tokens. A confidential app keeps its refresh token. A public
/// app gets a new one, which is derived from the old one so that a retry returns the same token.
async fn refresh(
    request: &SsoHttpRequest,
    app: &SsoApp,
    presented: &SecretFromOauthClient,
    narrowed: Option<OauthScopeSet>,
) -> Result<Json, OauthEndpointError> {
    let invalid = || {
        let text = "The refresh token is not valid any more: the person has logged out, or may not open this app.";
        OauthError::new(OauthErrorCode::InvalidGrant, text)
    };
    let token = PresentedToken::parse(presented.expose()).ok_or_else(invalid)?;
    let next = app.registration.is_public.then(|| {
        let next = request
            .sso
            .secret
            .derive("next refresh token", token.digest.as_bytes());
        TokenSecret::new(*next)
    });
    let service = request.service();
    let active = service.sso().grant(&token.id)?;
    let active = active
        .filter(|it| it.grant.app == app.id)
        .ok_or_else(invalid)?;
    // The scopes are checked first, so that a refused request does not use up the token.
    let granted = OauthScopeSet::parse(&active.grant.scopes);
    let scopes = narrowed.unwrap_or(granted);
    if scopes.is_empty() || !scopes.is_subset(granted) {
        let text = "The app asks for more than the person has allowed.";
        return Err(OauthError::new(OauthErrorCode::InvalidScope, text).into());
    }
    let renewed = service
        .sso()
        .refresh_grant(&request.caller, &token, active, next.as_ref());
    let active = renewed.await?.ok_or_else(invalid)?;
    let refresh_token = match next {
        Some(next) => SecretFromOauthClient::new(next.text(token.id).to_string()),
        None => presented.clone(),
    };
    Ok(tokens(request, app, &active, scopes, None, Some(refresh_token)).to_json())
}

pub(super) fn tokens(
    request: &SsoHttpRequest,
    app: &SsoApp,
    active: &ActiveGrant,
    scopes: OauthScopeSet,
    nonce: Option<&str>,
    refresh_token: Option<SecretFromOauthClient>,
) -> OauthTokenResponse {
    let (sso, service) = (&request.sso, request.service());
    let now_ms = request.now_ms();
    let random_id = || hex::encode(&service.random_bytes::<16>());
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
    let sign =
        |typ, claims| SecretFromOauthClient::new(key.sign(typ, &claims, service.random_bytes()));
    let access_token = sign(ACCESS_TOKEN_TYPE, access.claims(&sso.issuer));
    let id_token = scopes.contains(OauthScope::Openid).then(|| {
        let claims = IdTokenClaims {
            client_id: &app.registration.client_id,
            user: &active.user,
            scopes,
            session_id: access.session_id.as_deref(),
            id: &random_id(),
            nonce,
            access_token: Some(access_token.expose()),
            amr: &authentication_methods(request, app, active),
            authenticated_at_ms: active.grant.logged_in.0,
            issued_at_ms: now_ms,
            expires_at_ms: now_ms + app.id_token_lifetime_ms,
        };
        sign(ID_TOKEN_TYPE, claims.claims(&sso.issuer))
    });
    OauthTokenResponse {
        access_token,
        expires_in_s: ACCESS_TOKEN_MS / 1_000,
        refresh_token,
        id_token,
        scopes,
    }
}

/// Describes a login by the values of the claim `amr` (RFC 8176). `mfa` does not depend on the request's `acr_values`,
/// because the browser can remove them.
fn authentication_methods(
    request: &SsoHttpRequest,
    app: &SsoApp,
    active: &ActiveGrant,
) -> Vec<&'static str> {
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
            request
                .service()
                .factors()
                .count_as_mfa(app, &active.token.account),
            Ok(true)
        )
    {
        methods.push("mfa");
    }
    methods
}

/// Userinfo endpoint: returns the data of the person that the scopes of an access token allow.
pub(super) async fn user_info(request: &SsoHttpRequest) -> Result<Json, OauthEndpointError> {
    // An access token in the URL is ignored, because it would end up in logs and in the browser's
    // history (RFC 9700, section 4.3.2).
    let form = request.parameters().filter(|_| request.is_post);
    let token = bearer_token(request.authorization(), form)?;
    let verified = request.verify_access_token(token.expose())?;
    let ended = || {
        let text = "The person has logged out, or may not open this app any more.";
        OauthError::new(OauthErrorCode::InvalidToken, text)
    };
    wait_for_state(request).await?;
    let active = active(request, &verified)?.ok_or_else(ended)?;
    Ok(Json::Object(active.user.claims(&verified.scopes)))
}

/// Waits for the current state of the directory, for a request that only checks a token. With `sso.stale_reads`, this
/// server's own state is enough while no leader answers.
async fn wait_for_state(request: &SsoHttpRequest) -> Result<(), ServiceError> {
    let (service, caller) = (request.service(), &request.caller);
    match request.frontend.sso.stale_reads {
        true => service.read_barrier_if_leader_answers(caller).await,
        false => service.read_barrier(caller).await,
    }
}

/// Finds the access that an access token belongs to, in this server's own state.
fn active(
    request: &SsoHttpRequest,
    token: &OauthAccessTokenClaims,
) -> Result<Option<ActiveGrant>, OauthEndpointError> {
    let service = request.service();
    Ok(match token.grant_id.parse() {
        Ok(id) => service.sso().grant(&id)?,
        Err(_) => None,
    })
}

/// Introspection endpoint: tells an app whether a token that it got is still valid.
pub(super) async fn introspect(request: &SsoHttpRequest) -> Result<Json, OauthEndpointError> {
    let asked = TokenSubmission::parse(request.authorization(), request.parameters())?;
    wait_for_state(request).await?;
    let app = authenticated_by_own_state(request, &asked.client).await?;
    let inactive = json!({ "active": false });
    let issuer = &request.sso.issuer;
    let text = asked.token.expose();
    if let Ok(token) = request.verify_access_token(text) {
        if token.client_id != app.registration.client_id {
            return Ok(inactive);
        }
        let active = active(request, &token)?;
        return Ok(active.map_or(inactive, |active| {
            token.introspection(issuer, &active.user.preferred_username)
        }));
    }
    let refresh = PresentedToken::parse(text);
    let found = match refresh {
        Some(refresh) => request.service().sso().grant(&refresh.id)?,
        None => None,
    };
    let found = found.filter(|it| {
        it.grant.app == app.id && refresh.is_some_and(|token| token.digest == it.token.digest)
    });
    Ok(found.map_or(inactive, |active| {
        json!({
            "active": true,
            "client_id": app.registration.client_id,
            "username": active.user.preferred_username,
            "sub": active.user.sub,
            "scope": active.grant.scopes,
            "iss": issuer.as_str(),
        })
    }))
}

/// Revocation endpoint: ends the OAuth grant to which a token belongs. Revoking an unknown token
/// also succeeds (RFC 7009).
pub(super) async fn revoke(request: &SsoHttpRequest) -> Result<Json, OauthEndpointError> {
    let asked = TokenSubmission::parse(request.authorization(), request.parameters())?;
    let app = authenticate_app(request, &asked.client).await?;
    let text = asked.token.expose();
    let service = request.service();
    let refresh = PresentedToken::parse(text);
    let id = match (refresh, request.verify_access_token(text)) {
        (Some(token), _) => Some(token.id),
        (None, Ok(token)) => token.grant_id.parse().ok(),
        (None, Err(_)) => None,
    };
    let active = match id {
        Some(id) => service.sso().grant(&id)?,
        None => None,
    };
    // The previous refresh token is accepted too, because the app may have lost the response that
    // replaced it.
    let is_own = |it: &ActiveGrant| {
        let digests = [Some(it.token.digest), it.grant.previous];
        it.grant.app == app.id && refresh.is_none_or(|token| digests.contains(&Some(token.digest)))
    };
    if let Some(active) = active.filter(is_own) {
        service
            .sso()
            .release_grant(&request.caller, &active.token)
            .await?;
    }
    Ok(Json::Null)
}
