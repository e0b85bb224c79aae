//! The errors that apps receive, with their HTTP status and `WWW-Authenticate` header.

use serde_json::{Value, json};
use strum::IntoStaticStr;

use crate::provider::keys::ALGORITHMS;

/// Longest error description in bytes. Descriptions can quote a part of the request.
const DESCRIPTION_BYTES_MAX: usize = 300;

/// Error codes of OAuth 2, OpenID Connect and their extensions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum OauthErrorCode {
    /// A parameter is missing, invalid or repeated.
    InvalidRequest,
    /// The app is unknown, or its client secret is missing or wrong.
    InvalidClient,
    /// The code or refresh token is invalid, expired, used or for another app.
    InvalidGrant,
    /// The app is not authorized to use this OAuth grant type.
    UnauthorizedClient,
    /// The token endpoint does not support the grant type.
    UnsupportedGrantType,
    /// The response type is not `code`.
    UnsupportedResponseType,
    /// The request has no scope that exists, or more scopes than were granted.
    InvalidScope,
    /// The requested API is unknown, or the client may not call it (RFC 8707).
    InvalidTarget,
    /// No app that allows registration has the redirect URIs (RFC 7591).
    InvalidRedirectUri,
    /// A request for registration cannot be read (RFC 7591).
    InvalidClientMetadata,
    /// The user denied consent, or is not allowed to use the app.
    AccessDenied,
    /// The server cannot answer now, for example because the cluster has no leader.
    TemporarilyUnavailable,
    /// No user is logged in, and the app forbids a login page (`prompt=none`).
    LoginRequired,
    /// The user must give consent, but the app forbids interaction (`prompt=none`).
    ConsentRequired,
    /// The login is not as strong as the request demands (`acr_values`).
    UnmetAuthenticationRequirements,
    /// The OpenID Connect parameter `request` (a request as a JWT) is not supported.
    RequestNotSupported,
    /// The OpenID Connect parameter `request_uri` is not supported.
    RequestUriNotSupported,
    /// The OpenID Connect parameter `registration` is not supported.
    RegistrationNotSupported,
    /// The user has not approved the device yet (RFC 8628).
    AuthorizationPending,
    /// The device polls the token endpoint too often (RFC 8628).
    SlowDown,
    /// The device code has expired (RFC 8628).
    ExpiredToken,
    /// The revocation endpoint does not support the type of the token (RFC 7009).
    UnsupportedTokenType,
    /// The access token is invalid, expired or revoked (RFC 6750).
    InvalidToken,
    /// The access token is missing a scope (RFC 6750).
    InsufficientScope,
    /// The proof of possession is invalid or missing (RFC 9449).
    InvalidDpopProof,
    /// A pushed request has expired or was used (RFC 9126).
    InvalidRequestUri,
}

impl OauthErrorCode {
    /// Name of the error code in responses.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

pub(crate) fn invalid_request(description: &str) -> OauthError {
    OauthError::new(OauthErrorCode::InvalidRequest, description)
}

pub(crate) fn invalid_client(description: &str) -> OauthError {
    OauthError::new(OauthErrorCode::InvalidClient, description)
}

/// Error that an app receives: a machine-readable code, and a description for its developer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}: {description}", code.as_str())]
pub struct OauthError {
    code: OauthErrorCode,
    description: String,
    /// Whether the request had no access token. If so, `WWW-Authenticate` must have no error code
    /// (RFC 6750, section 3.1).
    is_token_missing: bool,
    /// Whether the request presented a DPoP access token, or should have. If so, `WWW-Authenticate`
    /// names the scheme `DPoP` instead of `Bearer` (RFC 9449, section 7.1).
    is_about_dpop: bool,
}

impl OauthError {
    /// Creates an error. Characters that RFC 6749 forbids in descriptions are replaced, and long
    /// descriptions are cut.
    pub fn new(code: OauthErrorCode, description: &str) -> Self {
        let allowed = |character| match character {
            '"' => '\'',
            ' '..='~' if character != '\\' => character,
            _ => '?',
        };
        let description = description.chars().take(DESCRIPTION_BYTES_MAX);
        Self {
            code,
            description: description.map(allowed).collect(),
            is_token_missing: false,
            is_about_dpop: false,
        }
    }

    /// Error for a request without an access token.
    pub fn missing_token() -> Self {
        let description =
            "The request has no access token. Send it in the Authorization: Bearer header.";
        Self {
            is_token_missing: true,
            ..Self::new(OauthErrorCode::InvalidToken, description)
        }
    }

    /// Makes this the error for a request that has presented a token by DPoP, or should have.
    #[must_use]
    pub fn about_dpop(self) -> Self {
        Self {
            is_about_dpop: true,
            ..self
        }
    }

    /// Error code.
    pub fn code(&self) -> OauthErrorCode {
        self.code
    }

    /// Description in English, for the developer or admin of the app.
    pub fn description(&self) -> &str {
        &self.description
    }

    /// HTTP status of the response at endpoints that apps call. Errors at the authorization
    /// endpoint are redirects.
    pub fn status(&self) -> u16 {
        use OauthErrorCode as Code;
        match self.code {
            Code::InvalidClient | Code::InvalidToken => 401,
            Code::InvalidDpopProof if self.is_about_dpop => 401,
            Code::InsufficientScope => 403,
            Code::TemporarilyUnavailable => 503,
            Code::InvalidRequest
            | Code::InvalidGrant
            | Code::UnauthorizedClient
            | Code::UnsupportedGrantType
            | Code::UnsupportedResponseType
            | Code::InvalidScope
            | Code::InvalidTarget
            | Code::InvalidRedirectUri
            | Code::InvalidClientMetadata
            | Code::AccessDenied
            | Code::LoginRequired
            | Code::ConsentRequired
            | Code::UnmetAuthenticationRequirements
            | Code::RequestNotSupported
            | Code::RequestUriNotSupported
            | Code::RegistrationNotSupported
            | Code::AuthorizationPending
            | Code::SlowDown
            | Code::ExpiredToken
            | Code::InvalidDpopProof
            | Code::InvalidRequestUri
            | Code::UnsupportedTokenType => 400,
        }
    }

    /// Value of the header `WWW-Authenticate`, for responses with status 401 or 403.
    pub fn www_authenticate(&self) -> Option<String> {
        match self.status() {
            401 if self.code == OauthErrorCode::InvalidClient => {
                Some("Basic realm=\"Quorid\"".to_owned())
            }
            401 if self.is_token_missing => Some("Bearer realm=\"Quorid\"".to_owned()),
            401 | 403 => {
                let (code, description) = (self.code.as_str(), &self.description);
                let error = format!("error=\"{code}\", error_description=\"{description}\"");
                Some(if self.is_about_dpop {
                    format!("DPoP algs=\"{}\", {error}", ALGORITHMS.join(" "))
                } else {
                    format!("Bearer realm=\"Quorid\", {error}")
                })
            }
            _ => None,
        }
    }

    /// JSON body of the response.
    pub fn to_json(&self) -> Value {
        json!({ "error": self.code.as_str(), "error_description": self.description })
    }
}
