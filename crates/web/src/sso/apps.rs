//! Endpoints for apps, APIs and M2M applications: token, userinfo, introspection, revocation and
//! registration.

use http::HeaderValue;
use quorid_oidc::{
    OauthClientCredentials, OauthError, OauthTokenRequest, PUSH_PATH, ProofTarget,
    PushedSubmission, RegistrationRequest, TOKEN_PATH, TokenSubmission, USERINFO_PATH,
    bearer_token, dpop_token,
};
use quorid_service::{AuthenticatedClient, CurrentIssuer, GrantError, ServiceError};
use serde_json::{Value as Json, json};
use tokio::time::Instant;

use super::{SsoHttpRequest, errors};

/// Token endpoint.
pub(super) async fn token(request: &SsoHttpRequest) -> Result<Json, GrantError> {
    let parsed = OauthTokenRequest::parse(request.authorization(), request.parameters());
    let (grant, client_id) = match &parsed {
        Ok(params) => (params.grant.name(), params.client.client_id.clone()),
        Err(_) => ("unknown", String::new()),
    };
    let answer = async {
        let params = parsed?;
        let sso = request.service().sso();
        // `planted` is `None` in production. The simulation can plant a bug that skips the read
        // barrier, to prove that its checks find it.
        let planted = sso.planted_issuer();
        let keys = match &planted {
            Some(keys) if params.client.secret.is_some() => keys,
            Some(_) | None => request.keys().await?,
        };
        let client = authenticate_with_proof(request, keys, &params.client, TOKEN_PATH).await?;
        let tokens = sso.issue_tokens(&request.caller, keys, &client, params.grant, &params.api);
        Ok(tokens.await?.to_json())
    };
    let answer = answer.await;
    let result = answer.as_ref().map_or_else(errors::name, |_| "ok");
    request.web.metrics.token_requested(grant, result);
    let audit_error = |error: &_| {
        let is_exchange = request.parameter("grant_type").ends_with(":token-exchange");
        let action = if is_exchange {
            "exchange_token"
        } else {
            "issue_token"
        };
        audit(request, action, &client_id, error);
    };
    answer.inspect_err(audit_error)
}

/// Records a denied request. Server failures and the polls of a device are not denials.
pub(super) fn audit(
    request: &SsoHttpRequest,
    action: &'static str,
    client_id: &str,
    error: &GrantError,
) {
    if !matches!(
        error,
        GrantError::Failed(_) | GrantError::Pending | GrantError::TooSoon
    ) {
        let code = errors::name(error);
        let audit = request.service().audit();
        audit.grant_refused(&request.caller, action, client_id, error, code);
    }
}

/// Converts the error of a request that cannot be read, and writes it to the audit log.
pub(super) fn malformed(
    request: &SsoHttpRequest,
    action: &'static str,
    error: OauthError,
) -> GrantError {
    let error = error.into();
    audit(request, action, "", &error);
    error
}

/// Authenticates a client by its secret or its assertion.
pub(super) async fn authenticate(
    request: &SsoHttpRequest,
    keys: &CurrentIssuer,
    client: &OauthClientCredentials,
) -> Result<AuthenticatedClient, GrantError> {
    let sso = request.service().sso();
    let authenticated = sso.authenticate_client(&request.caller, keys, client);
    authenticated
        .await
        .inspect_err(|error| log_wrong_secret(request, error))
}

/// Like [`authenticate`], but also verifies the request's DPoP proof for `path` and records its
/// key.
pub(super) async fn authenticate_with_proof(
    request: &SsoHttpRequest,
    keys: &CurrentIssuer,
    client: &OauthClientCredentials,
    path: &str,
) -> Result<AuthenticatedClient, GrantError> {
    let target = ProofTarget {
        method: "POST",
        path,
        access_token: None,
    };
    // Verify the proof first, so that an invalid one does not use up the client assertion.
    let sso = request.service().sso();
    let proof_key = sso.verify_proof(keys, &dpop_proofs(request), target)?;
    let mut client = authenticate(request, keys, client).await?;
    client.proof_key = proof_key;
    Ok(client)
}

fn dpop_proofs(request: &SsoHttpRequest) -> Vec<&[u8]> {
    request
        .headers
        .get_all("dpop")
        .iter()
        .map(HeaderValue::as_bytes)
        .collect()
}

/// Endpoint for pushed authorization requests (RFC 9126).
pub(super) async fn push(request: &SsoHttpRequest) -> Result<Json, GrantError> {
    let params = PushedSubmission::parse(request.authorization(), request.parameters());
    let params = params.map_err(|error| malformed(request, "issue_token", error))?;
    let pushed = async {
        let keys = request.keys().await?;
        let client = authenticate_with_proof(request, keys, &params.client, PUSH_PATH).await?;
        let sso = request.service().sso();
        sso.push_request(keys, &client, &params.request)
    };
    let pushed = pushed.await;
    pushed.inspect_err(|error| audit(request, "issue_token", &params.client.client_id, error))
}

fn log_wrong_secret(request: &SsoHttpRequest, error: &GrantError) {
    if let GrantError::WrongSecret { app } = error
        && let Some(suppressed) = request.web.wrong_secret_logs.admit(Instant::now())
    {
        tracing::info!(
            event = "app_refused",
            app,
            address = %request.caller.address,
            "wrong client secret for app {app}; to create a new one, run: quorid app secret \
             {app}{suppressed}",
        );
    }
}

/// Userinfo endpoint: returns the data of the user that the scopes of an access token allow.
pub(super) async fn user_info(request: &SsoHttpRequest) -> Result<Json, GrantError> {
    // An access token in the URL is ignored, because it would end up in logs and in the browser's
    // history (RFC 9700, section 4.3.2).
    let body: &[u8] = if request.is_post {
        &request.parameters
    } else {
        &[]
    };
    let form = form_urlencoded::parse(body);
    let dpop_bound_token = dpop_token(request.authorization());
    let is_dpop = dpop_bound_token.is_some();
    let token = dpop_bound_token.map_or_else(|| bearer_token(request.authorization(), form), Ok)?;
    let sso = request.service().sso();
    let keys = keys_for_check(request).await?;
    let verified = sso.verify_access_token(&keys, token.expose());
    let verified = verified.map_err(|error| if is_dpop { error.about_dpop() } else { error })?;
    let user = async {
        let target = ProofTarget {
            method: request.method.as_str(),
            path: USERINFO_PATH,
            access_token: Some(token.expose()),
        };
        let proofs = dpop_proofs(request);
        // A token that is bound to a key needs a DPoP proof. Any other must be a bearer token.
        sso.check_holder(&keys, &verified, is_dpop.then_some((&proofs, target)))?;
        sso.user_info(&verified).await.map(Json::Object)
    };
    let user = user.await;
    user.map_err(|error| {
        audit(request, "introspect_token", &verified.client_id, &error);
        match errors::oauth_error(&error) {
            Ok(refusal) if is_dpop => refusal.about_dpop().into(),
            Ok(_) | Err(_) => error,
        }
    })
}

/// Waits for the current state of the directory, for a request that only checks a token. With
/// `sso.stale_reads`, this server's own state is enough while no leader answers.
async fn keys_for_check(request: &SsoHttpRequest) -> Result<CurrentIssuer, ServiceError> {
    let sso = request.service().sso();
    if request.web.sso.stale_reads {
        sso.current_issuer_if_leader_answers(&request.caller).await
    } else {
        Ok(sso.current_issuer(&request.caller).await?.0)
    }
}

/// Introspection endpoint: tells a client whether a token that it got, or that is addressed to it,
/// is still valid.
pub(super) async fn introspect(request: &SsoHttpRequest) -> Result<Json, GrantError> {
    const ACTION: &str = "introspect_token";
    let params = TokenSubmission::parse(request.authorization(), request.parameters());
    let params = params.map_err(|error| malformed(request, ACTION, error))?;
    let service = request.service();
    let client_id = &params.client.client_id;
    let keys = &keys_for_check(request).await?;
    let client = authenticate(request, keys, &params.client).await;
    let client = client.inspect_err(|error| audit(request, ACTION, client_id, error))?;
    let answer = service
        .sso()
        .introspect(keys, &client, params.token.expose())
        .await?;
    Ok(answer.unwrap_or_else(|why| {
        let reason = format_args!("the token is not active: {why}");
        request.audit_denial(ACTION, client_id, &reason);
        json!({ "active": false })
    }))
}

/// Revocation endpoint: revokes the OAuth grant to which a token belongs. Revoking an unknown token
/// also succeeds (RFC 7009).
pub(super) async fn revoke(request: &SsoHttpRequest) -> Result<Json, GrantError> {
    let params = TokenSubmission::parse(request.authorization(), request.parameters());
    let params = params.map_err(|error| malformed(request, "revoke_tokens", error))?;
    let revoked = async {
        let keys = request.keys().await?;
        let client = authenticate(request, keys, &params.client).await?;
        let sso = request.service().sso();
        sso.revoke(&request.caller, keys, &client.app, params.token.expose())
            .await
    };
    let revoked = revoked.await;
    revoked
        .inspect_err(|error| audit(request, "revoke_tokens", &params.client.client_id, error))?;
    // A revocation also succeeds if it finds nothing to revoke. Answer only once no server can
    // still accept the token under its read lease.
    request.service().await_settled().await;
    Ok(Json::Null)
}

/// Registration endpoint (RFC 7591): returns the client id of an app that an admin has prepared.
pub(super) async fn register(request: &SsoHttpRequest) -> Result<Json, GrantError> {
    let params = RegistrationRequest::parse(&request.parameters);
    let params = params.map_err(|error| malformed(request, "register_client", error))?;
    request.barrier().await?;
    let registered = request.service().sso().register(&request.caller, &params);
    registered.inspect_err(|error| audit(request, "register_client", "", error))
}
