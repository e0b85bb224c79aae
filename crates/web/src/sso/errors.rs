//! Converts the results of endpoints for apps to OAuth errors and HTTP responses.

use axum::response::{IntoResponse as _, Response};
use http::{HeaderValue, StatusCode, header};
use quorid_directory::access::Refusal;
use quorid_oidc::{OauthError, OauthErrorCode};
use quorid_service::{GrantError, ServerUnavailable, ServiceError};
use serde_json::{Value as Json, json};
use tracing::debug;

use super::document_response;
use crate::html::problem;

/// Converts a grant error to the OAuth error that the client gets. `Err` means that the server
/// could not execute the request.
pub(super) fn oauth_error(error: &GrantError) -> Result<OauthError, &ServiceError> {
    let message = problem::plain_sentence(&error.to_string());
    let (code, text) = match error {
        GrantError::Failed(error) => return Err(error),
        GrantError::Protocol(error) => return Ok(error.clone()),
        GrantError::UnknownClient | GrantError::WrongSecret { .. } => (
            OauthErrorCode::InvalidClient,
            "The client_id or the client_secret is wrong, or the app was disabled.",
        ),
        GrantError::ReplayedAssertion => (OauthErrorCode::InvalidClient, &*message),
        GrantError::Flow(_) | GrantError::Api(Refusal::Flow(_)) => {
            (OauthErrorCode::UnauthorizedClient, &*message)
        }
        GrantError::UnknownTarget(_)
        | GrantError::NoTarget
        | GrantError::OtherTarget
        | GrantError::Api(
            Refusal::NotCalled
            | Refusal::NoUser
            | Refusal::ApiDisabled
            | Refusal::ClientDisabled
            | Refusal::Blocked(_)
            | Refusal::Stranger
            | Refusal::NotInGroup
            | Refusal::NoSubject
            | Refusal::UnconfirmedName
            | Refusal::SecondFactor,
        ) => (OauthErrorCode::InvalidTarget, &*message),
        GrantError::UnknownScope(_)
        | GrantError::NoScopeOf(_)
        | GrantError::NoKnownScope
        | GrantError::Widened
        | GrantError::Api(Refusal::NoScope) => (OauthErrorCode::InvalidScope, &*message),
        GrantError::SubjectToken(_) => (OauthErrorCode::InvalidRequest, &*message),
        GrantError::NotRevocable => (OauthErrorCode::UnsupportedTokenType, &*message),
        GrantError::NoProof => (OauthErrorCode::InvalidDpopProof, &*message),
        GrantError::UsedRequest => (OauthErrorCode::InvalidRequestUri, &*message),
        GrantError::OtherClient | GrantError::OtherKey => (OauthErrorCode::InvalidGrant, &*message),
        GrantError::NoOpenid => (OauthErrorCode::InsufficientScope, &*message),
        GrantError::AccessEnded => (OauthErrorCode::InvalidToken, &*message),
        GrantError::DamagedCode => (OauthErrorCode::InvalidGrant, "The code is not valid."),
        GrantError::Code(_) => (
            OauthErrorCode::InvalidGrant,
            "The code was already used, or the user has logged out or has no access to this app.",
        ),
        GrantError::RefreshToken(_) => (
            OauthErrorCode::InvalidGrant,
            "The refresh token is no longer valid: the user has logged out or has no access to this app.",
        ),
        GrantError::Scopes => (
            OauthErrorCode::InvalidScope,
            "The app requested more scopes than the user granted.",
        ),
        GrantError::InvalidDeviceCode => (
            OauthErrorCode::InvalidGrant,
            "The device code is not valid.",
        ),
        GrantError::DeviceCode(_) => (
            OauthErrorCode::ExpiredToken,
            "The code has expired or was already used. Request a new one.",
        ),
        GrantError::Pending => (
            OauthErrorCode::AuthorizationPending,
            "The user has not approved the login yet.",
        ),
        GrantError::TooSoon => (
            OauthErrorCode::SlowDown,
            "Wait five seconds between requests.",
        ),
        GrantError::Denied => (OauthErrorCode::AccessDenied, "The user denied the login."),
    };
    Ok(OauthError::new(code, text))
}

/// Name of an error in metrics.
pub(super) fn name(error: &GrantError) -> &'static str {
    let code =
        oauth_error(error).map_or(OauthErrorCode::TemporarilyUnavailable, |error| error.code());
    code.as_str()
}

/// Converts the result of an endpoint that apps call to an HTTP response with JSON.
pub(super) fn for_app(answer: Result<Json, GrantError>) -> Response {
    let error = match answer {
        // RFC 7009: a successful revocation has no content.
        Ok(Json::Null) => return StatusCode::OK.into_response(),
        Ok(document) => return document_response(StatusCode::OK, &document),
        Err(error) => error,
    };
    debug!("a client is refused: {error}");
    let (status, text) = match oauth_error(&error) {
        Ok(error) => {
            let status = StatusCode::from_u16(error.status()).unwrap_or(StatusCode::BAD_REQUEST);
            let mut response = document_response(status, &error.to_json());
            let challenge = error.www_authenticate();
            let challenge =
                challenge.and_then(|value| HeaderValue::try_from(value.into_bytes()).ok());
            if let Some(challenge) = challenge {
                response
                    .headers_mut()
                    .insert(header::WWW_AUTHENTICATE, challenge);
            }
            return response;
        }
        Err(error) => {
            // An app can safely repeat a request with an unknown outcome: the request id is derived
            // from the authorization code, so the retry returns the first outcome.
            let is_unknown = matches!(
                error,
                ServiceError::Unavailable(ServerUnavailable::OutcomeUnknown)
            );
            let text = if is_unknown {
                "The outcome is not known yet. Send the same request again to find out. If you use a \
                 client_assertion, sign a new one."
                    .to_owned()
            } else {
                error.to_string()
            };
            (problem::status(error), text)
        }
    };
    // RFC 6749 has no "retry later" error for the token endpoint, so `temporarily_unavailable` is
    // borrowed from the authorization endpoint.
    let error = if status.is_server_error() {
        "temporarily_unavailable"
    } else {
        "invalid_request"
    };
    let document = json!({ "error": error, "error_description": text });
    (
        [(header::RETRY_AFTER, "1")],
        document_response(status, &document),
    )
        .into_response()
}
