//! Authentication of a client by a JWT that it has signed: `private_key_jwt` (RFC 7523).

use serde_json::Value;

use crate::{
    JwtVerificationKey, OauthError, OauthErrorCode, OidcIssuerUrl, SecretFromOauthClient,
    jwt::{Jwt, audiences},
    provider::WorkloadToken,
};

/// Value of the parameter `client_assertion_type`.
pub(crate) const JWT_BEARER: &str = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";
/// Longest time until an assertion expires, in seconds. Its id is stored that long.
const LIFETIME_MAX_S: f64 = 60.0 * 60.0;
/// Time by which a client's clock may be ahead, in seconds.
const CLOCK_AHEAD_MAX_S: f64 = 60.0;

/// A client assertion that is not verified yet.
#[derive(Debug, Clone)]
pub struct ClientAssertion(SecretFromOauthClient);

/// A client assertion with a valid signature and valid claims. The caller must make sure that it is used only once.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct VerifiedAssertion {
    /// Id of the key that verified it.
    pub key_id: String,
    /// Its claim `jti`.
    pub id: String,
    /// Time from which it is invalid, in ms since 1970.
    pub expires_at_ms: u64,
}

fn refused(description: &str) -> OauthError {
    OauthError::new(OauthErrorCode::InvalidClient, description)
}

impl ClientAssertion {
    /// Reads an assertion, and returns it with the client id that it claims.
    pub(crate) fn parse(text: SecretFromOauthClient) -> Result<(Self, String), OauthError> {
        let claims = Jwt::split(text.expose()).and_then(|jwt| jwt.claims());
        let client_id = claims.as_ref().and_then(|it| it.get("sub")?.as_str());
        let client_id = client_id.filter(|it| !it.is_empty()).ok_or_else(|| {
            refused("The client_assertion must be a JWT with the client id as its sub.")
        })?;
        Ok((Self(text), client_id.to_owned()))
    }

    /// The assertion as the token of a workload, if somebody else than its subject has issued it.
    pub fn workload(&self) -> Option<WorkloadToken<'_>> {
        WorkloadToken::parse(self.0.expose())
    }

    /// Verifies the assertion with the keys of the client that it names. Its `kid` is ignored: clients choose it freely.
    pub fn verify(
        &self,
        issuer: &OidcIssuerUrl,
        keys: &[JwtVerificationKey],
        now_ms: u64,
    ) -> Result<VerifiedAssertion, OauthError> {
        let jwt = Jwt::split(self.0.expose());
        let signed = jwt.and_then(|jwt| {
            Some((
                keys.iter().find(|key| jwt.is_signed_by(key))?,
                jwt.claims()?,
                jwt,
            ))
        });
        let (key, claims, jwt) = signed.ok_or_else(|| {
            refused("No key of this client has signed the client_assertion by RS256 or ES256.")
        })?;
        let is_type = |typ: &str| {
            ["JWT", "client-authentication+jwt"]
                .iter()
                .any(|it| it.eq_ignore_ascii_case(typ))
        };
        if !jwt.typ().is_none_or(is_type) {
            return Err(refused(
                "The typ of the client_assertion is that of another kind of token.",
            ));
        }
        if claims.get("iss") != claims.get("sub") {
            return Err(refused(
                "Both iss and sub of the client_assertion must be the client id.",
            ));
        }
        // Another server can name this one's token endpoint as its own, and replay here what a client sends to it. The
        // issuer cannot be faked in this way (CVE-2025-27370).
        if audiences(&claims) != [issuer.as_str()] {
            return Err(refused(&format!(
                "The only aud of the client_assertion must be the issuer, {issuer}"
            )));
        }
        let now_s = now_ms as f64 / 1_000.0;
        let is_future = |time: &Value| {
            time.as_f64()
                .is_none_or(|it| it > now_s + CLOCK_AHEAD_MAX_S)
        };
        if ["nbf", "iat"]
            .iter()
            .any(|name| claims.get(*name).is_some_and(is_future))
        {
            return Err(refused(
                "The client_assertion is not valid yet. Check the clock of the client.",
            ));
        }
        let expiry_s = claims
            .get("exp")
            .and_then(Value::as_f64)
            .unwrap_or_default();
        if expiry_s <= now_s || expiry_s > now_s + LIFETIME_MAX_S + CLOCK_AHEAD_MAX_S {
            return Err(refused(
                "The exp of the client_assertion must be within the next hour.",
            ));
        }
        let id = claims
            .get("jti")
            .and_then(Value::as_str)
            .filter(|it| !it.is_empty());
        let id = id.ok_or_else(|| refused("The client_assertion needs a jti."))?;
        Ok(VerifiedAssertion {
            key_id: key.id().to_owned(),
            id: id.to_owned(),
            expires_at_ms: (expiry_s * 1_000.0).ceil() as u64,
        })
    }
}
