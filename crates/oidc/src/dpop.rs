//! Proofs of possession (DPoP, RFC 9449): a client signs each request with the key to which its
//! tokens are bound.
//!
//! Proofs are not stored. So whoever captures a whole request can replay it for a minute, but
//! cannot make any other request.

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::{OauthError, OauthErrorCode, OidcIssuerUrl, jwt::Jwt, provider::keys::Key};

/// Time by which a proof's `iat` may differ from the server's clock, in seconds.
const AGE_MAX_S: f64 = 60.0;
/// Longest proof in bytes. One with an RSA key of 8,192 bits has 3,600.
const BYTES_MAX: usize = 8 * 1024;

/// The thumbprint of a client's key (RFC 7638).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProofKey(String);

/// The request that a proof must be for.
#[derive(Debug, Clone, Copy)]
pub struct ProofTarget<'a> {
    /// HTTP method.
    pub method: &'a str,
    /// Path of the endpoint at the issuer.
    pub path: &'a str,
    /// The access token that the request presents.
    pub access_token: Option<&'a str>,
}

impl ProofKey {
    /// Reads a thumbprint of SHA-256.
    pub fn parse(text: &str) -> Option<Self> {
        let digest = BASE64_URL_SAFE_NO_PAD.decode(text).ok()?;
        (digest.len() == 32).then(|| Self(text.to_owned()))
    }

    /// The thumbprint in base64url.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Verifies the values of the header `DPoP` (RFC 9449, section 4.3). Returns the thumbprint of
    /// the key that signed the proof, or `None` if the request has no such header.
    pub fn verify(
        headers: &[&[u8]],
        issuer: &OidcIssuerUrl,
        target: ProofTarget<'_>,
        now_ms: u64,
    ) -> Result<Option<Self>, OauthError> {
        let text = match headers {
            [] => return Ok(None),
            [only] if only.len() <= BYTES_MAX => String::from_utf8_lossy(only),
            [_] => return Err(invalid_proof(&format!("is longer than {BYTES_MAX} bytes"))),
            _ => return Err(invalid_proof("is sent more than once")),
        };
        let jwt = Jwt::split(&text).filter(|jwt| jwt.typ() == Some("dpop+jwt"));
        let jwt = jwt.ok_or_else(|| invalid_proof("must be a JWT of type dpop+jwt"))?;
        // The proof must have an id, be made for this request, and be recent. Unreadable claims
        // count as empty, and so fail the first of these checks.
        let claims = Value::from(jwt.claims().unwrap_or_default());
        require(
            claims["jti"].as_str().is_some_and(|id| !id.is_empty()),
            "needs a jti",
        )?;
        require(
            claims["htm"] == target.method,
            "is for another method (htm)",
        )?;
        let url = claims["htu"].as_str();
        if !url.is_some_and(|url| is_endpoint(url, issuer, target.path)) {
            let why = format!("is for a URL (htu) other than {}", issuer.url(target.path));
            return Err(invalid_proof(&why));
        }
        let age_s = claims["iat"]
            .as_f64()
            .map(|time_s| now_ms as f64 / 1_000.0 - time_s);
        if !age_s.is_some_and(|age_s| age_s.abs() <= AGE_MAX_S) {
            return Err(invalid_proof(&format!(
                "must be issued (iat) within {AGE_MAX_S} seconds of now; check the client's clock"
            )));
        }
        if let Some(token) = target.access_token {
            let digest = BASE64_URL_SAFE_NO_PAD.encode(Sha256::digest(token));
            require(claims["ath"] == digest, "is for another access token (ath)")?;
        }
        // The proof must be signed by the public key in its own header. A JWK with the member `d`
        // is a private key, which a proof must not contain.
        let key = jwt
            .header_key()
            .filter(|key| !key.contains_key("d"))
            .and_then(Key::parse);
        let key = key.ok_or_else(|| {
            invalid_proof("needs an RSA, P-256, P-384 or Ed25519 public key as its jwk")
        })?;
        let is_signed =
            jwt.verify_with(|message, signature| key.verifies(jwt.algorithm(), message, signature));
        require(is_signed, "is not signed by its jwk")?;
        Ok(Some(Self(key.thumbprint())))
    }
}

/// Whether `url` is the endpoint `path` at the issuer. Its query and fragment are ignored, and its
/// scheme, host and port are normalized first.
fn is_endpoint(url: &str, issuer: &OidcIssuerUrl, path: &str) -> bool {
    let origin = url
        .split(['?', '#'])
        .next()
        .and_then(|url| url.strip_suffix(path));
    origin.is_some_and(|origin| {
        // `normalize` rejects the plain HTTP issuer of a test server.
        origin == issuer.as_str()
            || (!origin.ends_with('/') && OidcIssuerUrl::normalize(origin).as_ref() == Ok(issuer))
    })
}

fn require(condition: bool, otherwise: &str) -> Result<(), OauthError> {
    if condition {
        Ok(())
    } else {
        Err(invalid_proof(otherwise))
    }
}

fn invalid_proof(why: &str) -> OauthError {
    OauthError::new(
        OauthErrorCode::InvalidDpopProof,
        &format!("The DPoP proof {why}."),
    )
}
