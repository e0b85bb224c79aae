//! The authorization code: the result of a login, encrypted so that no server has to store it.

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use sha2::{Digest as _, Sha256};
use subtle::ConstantTimeEq as _;
use zeroize::Zeroizing;

use crate::{
    AuthorizationRequest, ChosenApi, ClusterSecret, OauthError, OauthErrorCode, OauthScopeSet,
    ProofKey, SecretFromOauthClient,
};

/// SHA-256 digest of a verifier that only the app knows (PKCE, RFC 7636). Only an app that has the
/// verifier can redeem the code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct PkceCodeChallenge([u8; 32]);

impl PkceCodeChallenge {
    /// Makes the challenge for a verifier.
    pub fn new(verifier: &str) -> Self {
        Self(Sha256::digest(verifier).into())
    }

    /// Parses a challenge of the method S256.
    pub fn parse(text: &str) -> Option<Self> {
        // Decoding fails if the PKCE challenge is longer than a SHA-256 digest.
        let mut digest = [0; 32];
        let length = BASE64_URL_SAFE_NO_PAD
            .decode_slice(text, &mut digest)
            .ok()?;
        (length == digest.len()).then_some(Self(digest))
    }

    /// Whether the challenge was made from this verifier.
    pub fn matches(&self, verifier: &str) -> bool {
        Sha256::digest(verifier).as_slice().ct_eq(&self.0).into()
    }
}

impl TryFrom<String> for PkceCodeChallenge {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        Self::parse(&text).ok_or("invalid code challenge")
    }
}

impl From<PkceCodeChallenge> for String {
    fn from(challenge: PkceCodeChallenge) -> Self {
        BASE64_URL_SAFE_NO_PAD.encode(challenge.0)
    }
}

/// Content of an authorization code.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuthorizationCode {
    /// Request id of the replicated command that redeems the authorization code. Each request id is
    /// executed at most once, so two servers that redeem the same code create only one grant.
    pub request_id: [u8; 16],
    /// Client id of the app.
    pub client_id: String,
    /// Id of the account that logged in.
    pub account_id: String,
    /// Id of the account's session.
    pub session_id: String,
    /// Redirect URI to which the authorization code is sent.
    pub redirect_uri: String,
    /// Whether the authorization request had a `redirect_uri`. If so, the token request must repeat
    /// it.
    pub has_redirect_uri: bool,
    /// Scopes that the app receives.
    pub scopes: OauthScopeSet,
    /// The requested scopes that an admin has defined for this app, in its attribute
    /// `optional_scope`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub optional_scopes: Vec<String>,
    /// The API for the access token, with the scopes that the user has allowed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub api: Option<ChosenApi>,
    /// The other APIs of the login.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub further_apis: Vec<ChosenApi>,
    /// The `nonce` of the authorization request, which is copied into the ID token.
    pub nonce: Option<String>,
    /// PKCE challenge.
    pub code_challenge: Option<PkceCodeChallenge>,
    /// The key whose DPoP proof is required to redeem the code.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proof_key: Option<ProofKey>,
    /// Time of the login, in ms since 1970.
    pub authenticated_at_ms: u64,
    /// The requested `acr` (authentication level) that the login meets; empty for none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub acr: String,
    /// Time at which the code was issued, in ms since 1970.
    pub issued_at_ms: u64,
    /// Network address of the browser that got the code; empty if it is unknown.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub browser: String,
}

/// Reason why an encrypted authorization code or pending authorization request is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidOauthCodeReason {
    /// The encrypted value was modified or truncated, or was issued by another cluster.
    #[error("the code is invalid")]
    Invalid,
    /// The encrypted authorization code or request has expired.
    #[error("the code has expired")]
    Expired,
}

impl From<InvalidOauthCodeReason> for OauthError {
    fn from(fault: InvalidOauthCodeReason) -> Self {
        let description = match fault {
            InvalidOauthCodeReason::Invalid => "The code is invalid.",
            InvalidOauthCodeReason::Expired => {
                "The code has expired. The app must redeem it within a minute."
            }
        };
        Self::new(OauthErrorCode::InvalidGrant, description)
    }
}

impl AuthorizationCode {
    /// Time within which an app must redeem a code, in ms.
    pub const LIFETIME_MS: u64 = 60 * 1_000;
    const PURPOSE: &str = "authorization code";

    /// Creates the code for a request, with all requested scopes of OpenID Connect, and without an
    /// API.
    pub fn new(
        request: &AuthorizationRequest,
        request_id: [u8; 16],
        account_id: String,
        session_id: String,
        authenticated_at_ms: u64,
        issued_at_ms: u64,
    ) -> Self {
        Self {
            request_id,
            acr: String::new(),
            client_id: request.client_id.clone(),
            account_id,
            session_id,
            redirect_uri: request.target.redirect_uri.clone(),
            has_redirect_uri: request.has_redirect_uri,
            scopes: request.scopes,
            optional_scopes: request.optional_scopes.clone(),
            api: None,
            further_apis: Vec::new(),
            nonce: request.nonce.clone(),
            code_challenge: request.code_challenge,
            proof_key: request.proof_key.clone(),
            authenticated_at_ms,
            issued_at_ms,
            browser: String::new(),
        }
    }

    /// Encrypts the code into the text that the app receives.
    pub fn seal(&self, secret: &ClusterSecret, salt: [u8; 32]) -> String {
        seal_json(secret, Self::PURPOSE, salt, self)
    }

    /// Decrypts a code that is at most a minute old.
    pub fn open(
        secret: &ClusterSecret,
        text: &str,
        now_ms: u64,
    ) -> Result<Self, InvalidOauthCodeReason> {
        let code: Self = open_json(secret, Self::PURPOSE, text)?;
        // The issuing server's clock may be ahead, so a time in the near future is accepted too.
        if now_ms.abs_diff(code.issued_at_ms) > Self::LIFETIME_MS {
            return Err(InvalidOauthCodeReason::Expired);
        }
        Ok(code)
    }

    /// Checks that the app which redeems the authorization code is the one that requested it. The
    /// caller must authenticate the app first.
    pub fn check_redemption(
        &self,
        client_id: &str,
        redirect_uri: Option<&str>,
        verifier: Option<&SecretFromOauthClient>,
    ) -> Result<(), OauthError> {
        let invalid_grant = |text| Err(OauthError::new(OauthErrorCode::InvalidGrant, text));
        if self.client_id != client_id {
            return invalid_grant("The code was issued to another app.");
        }
        match redirect_uri {
            None if self.has_redirect_uri => {
                return invalid_grant(
                    "The redirect_uri is missing. It must match the one in the authorization request.",
                );
            }
            Some(sent) if sent != self.redirect_uri => {
                return invalid_grant(
                    "The redirect_uri does not match the one in the authorization request.",
                );
            }
            None | Some(_) => {}
        }
        let verifier = verifier.map(SecretFromOauthClient::expose);
        match (&self.code_challenge, verifier) {
            (None, None) => Ok(()),
            (Some(challenge), Some(verifier))
                if is_verifier(verifier) && challenge.matches(verifier) =>
            {
                Ok(())
            }
            (Some(_), Some(_)) => invalid_grant("The code_verifier is wrong."),
            (Some(_), None) => invalid_grant("The code_verifier is missing."),
            // A PKCE verifier without a challenge is refused, because an attacker may have removed
            // the challenge from the authorization request (RFC 9700, section 4.8.2).
            (None, Some(_)) => invalid_grant(
                "A code_verifier was sent, but the authorization request had no code_challenge.",
            ),
        }
    }
}

/// Whether a text has the length and characters of a PKCE code verifier (RFC 7636, section 4.1).
fn is_verifier(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    (43..=128).contains(&text.len()) && text.bytes().all(is_allowed)
}

/// Encrypts `content` as JSON into a URL-safe text, which [`open_json`] reads only with the same
/// `purpose`.
pub(crate) fn seal_json(
    secret: &ClusterSecret,
    purpose: &str,
    salt: [u8; 32],
    content: &impl Serialize,
) -> String {
    let json = serde_json::to_vec(content).expect("structs of texts and numbers have a JSON form");
    secret.seal(purpose, salt, &Zeroizing::new(json))
}

pub(crate) fn open_json<T: DeserializeOwned>(
    secret: &ClusterSecret,
    purpose: &str,
    text: &str,
) -> Result<T, InvalidOauthCodeReason> {
    let json = secret
        .open(purpose, text)
        .ok_or(InvalidOauthCodeReason::Invalid)?;
    serde_json::from_slice(&json).map_err(|_| InvalidOauthCodeReason::Invalid)
}
