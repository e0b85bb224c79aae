//! The protocol core of single sign-on: OpenID Connect and OAuth 2 as pure functions without I/O,
//! clock or randomness. Times and random bytes are arguments, except for the [nonces of
//! signatures](SignatureNonces).
//!
//! A login at an app has these steps:
//!
//! 1. [`OauthAuthorizationRequest::parse`] and [`OauthAuthorizationRequest::check`] read the
//!    request that a browser brings from the app. While the user logs in, the request is part of
//!    the login page as a sealed [`PendingAuthorization`].
//! 2. [`AuthorizationCode::seal`] encrypts the result of the login into a code, and
//!    [`OauthRedirectTarget::success`] sends it to the app.
//! 3. [`OauthTokenRequest::parse`], [`AuthorizationCode::open`] and
//!    [`AuthorizationCode::check_redemption`] accept the code from the app. [`IdTokenClaims`] and
//!    [`OauthAccessTokenClaims`] have the claims that [`JwtSigningKey::sign`] signs.
//!
//! Requests and codes are encrypted with the [`ClusterSecret`], which every server has. So any
//! server can continue a login that another one started, and nothing is stored for it.
//!
//! [`provider`] has the opposite role: Quorid as the client of another provider.

mod access_token;
mod api;
mod app;
mod assertion;
mod authorization;
mod claims;
mod client;
mod code;
mod device;
mod discovery;
mod dpop;
mod error;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod issuer;
mod jwt;
mod keys;
mod logout;
mod parameters;
pub mod provider;
mod pushed;
mod redirect_uri;
mod registration;
mod response;
mod scopes;
mod secret;
mod secret_text;
mod token;

pub use access_token::{
    Actor, ApiClaims, Authentication, KeycloakClaims, OauthAccessTokenClaims, TokenOrigin,
};
pub use api::{ApiRequest, ChosenApi};
pub use app::OidcAppRegistration;
pub use assertion::{ClientAssertion, SignedAssertion, VerifiedAssertion};
pub use authorization::{
    AuthorizationRequest, NonRedirectableError, OauthAuthorizationError, OauthAuthorizationRequest,
    OidcPromptParameter, PendingAuthorization, STATE_BYTES_MAX, SamlLogin,
};
pub use claims::{IdTokenClaims, IdTokenHintClaims, OidcUserClaims, acr};
pub use client::OauthClientCredentials;
pub use code::{AuthorizationCode, InvalidOauthCodeReason, PkceCodeChallenge};
pub use device::{DeviceLoginUserCode, InvalidDeviceLoginUserCode, device_authorization_response};
pub use discovery::{discovery, extend_discovery};
pub use dpop::{ProofKey, ProofTarget};
pub use error::{OauthError, OauthErrorCode};
pub use issuer::{
    AUTHORIZE_PATH, DEVICE_PAGE_PATH, DEVICE_PATH, INTROSPECT_PATH, InvalidOidcIssuerUrl,
    JWKS_PATH, LOGOUT_PATH, OAUTH_METADATA_PATH, OPENID_CONFIGURATION_PATH, OidcIssuerUrl,
    PUSH_PATH, REGISTER_PATH, REVOKE_PATH, TOKEN_PATH, USERINFO_PATH,
};
pub use jwt::{ACCESS_TOKEN_TYPE, ID_TOKEN_TYPE, LOGOUT_TOKEN_TYPE, verify};
pub use keys::{
    InvalidJwtSigningKey, JwtSigningAlgorithm, JwtSigningKey, JwtVerificationKey, RsaHash,
    SignatureNonces, generate_key, key_set,
};
pub use logout::{OidcLogoutRequest, logout_token_claims};
pub use pushed::{PushedRequest, PushedSubmission};
pub use redirect_uri::{closest_redirect_uri, first_difference, origin_of, redirect_uri_matches};
pub use registration::RegistrationRequest;
pub use response::{AuthorizationResponse, OauthRedirectTarget, OauthResponseMode};
pub use scopes::{OauthScope, OauthScopeSet};
pub use secret::ClusterSecret;
pub use secret_text::SecretFromOauthClient;
pub use token::{
    DeviceAuthorizationRequest, OauthGrantToRedeem, OauthTokenRequest, OauthTokenResponse,
    TokenSubmission, bearer_token, dpop_token,
};
