//! Authentication of a client by a JWT that it has signed: `private_key_jwt` (RFC 7523).

use serde_json::{Map, Value};

use crate::{
    DEVICE_PATH, INTROSPECT_PATH, JwtVerificationKey, OauthError, OidcIssuerUrl, PUSH_PATH,
    REVOKE_PATH, SecretFromOauthClient, TOKEN_PATH,
    error::invalid_client,
    jwt::{Jwt, audiences, expiry_s, is_premature},
    provider::{self, KeySet, WorkloadToken},
};

/// Value of the parameter `client_assertion_type`.
pub(crate) const JWT_BEARER: &str = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";
/// Paths of the endpoints at which clients authenticate.
const ENDPOINTS: &[&str] = &[
    TOKEN_PATH,
    PUSH_PATH,
    INTROSPECT_PATH,
    REVOKE_PATH,
    DEVICE_PATH,
];
/// Longest time until an assertion expires, in seconds. Its id is stored that long.
const LIFETIME_MAX_S: f64 = 60.0 * 60.0;
/// Time by which a client's clock may be ahead, in seconds.
const CLOCK_AHEAD_MAX_S: f64 = 60.0;

/// A client assertion that is not verified yet.
#[derive(Debug, Clone)]
pub struct ClientAssertion(SecretFromOauthClient);

/// A client assertion with a valid signature. Its claims are not checked yet.
#[derive(Debug, Clone)]
pub struct SignedAssertion {
    typ: Option<String>,
    claims: Map<String, Value>,
}

/// A client assertion with a valid signature and valid claims. The caller must make sure that it is
/// used only once.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct VerifiedAssertion {
    /// Its claim `jti`.
    pub id: String,
    /// Time from which it is invalid, in ms since 1970.
    pub expires_at_ms: u64,
}

impl ClientAssertion {
    /// Reads an assertion, and returns it with the client id that it claims.
    pub(crate) fn parse(text: SecretFromOauthClient) -> Result<(Self, String), OauthError> {
        let claims = Jwt::split(text.expose()).and_then(|jwt| jwt.claims());
        let client_id = claims
            .as_ref()
            .and_then(|claims| claims.get("sub")?.as_str());
        let client_id = client_id.filter(|id| !id.is_empty()).ok_or_else(|| {
            invalid_client("The client_assertion must be a JWT with the client id as its sub.")
        })?;
        Ok((Self(text), client_id.to_owned()))
    }

    /// The assertion as a workload token: a JWT that an identity provider has issued to the client.
    /// `None` unless its issuer differs from its subject.
    pub fn workload(&self) -> Option<WorkloadToken<'_>> {
        WorkloadToken::parse(self.0.expose())
    }

    /// Finds the key that has signed the assertion. Its `kid` is ignored: clients choose it freely.
    pub fn signed_with<'a>(
        &self,
        keys: &'a [JwtVerificationKey],
    ) -> Result<(SignedAssertion, &'a JwtVerificationKey), OauthError> {
        let signed = Jwt::split(self.0.expose()).and_then(|jwt| {
            let key = keys.iter().find(|key| jwt.is_signed_by(key))?;
            Some((SignedAssertion::new(&jwt, jwt.claims()?), key))
        });
        signed.ok_or_else(|| {
            invalid_client(
                "The client_assertion is not signed with RS256 or ES256 by any key of this client.",
            )
        })
    }

    /// Verifies the signature with the keys that the client publishes.
    pub fn signed_with_published(&self, keys: &KeySet) -> Result<SignedAssertion, provider::Error> {
        let jwt = Jwt::split(self.0.expose()).ok_or(provider::Error::UnknownKey)?;
        Ok(SignedAssertion::new(&jwt, keys.verify(&jwt)?))
    }
}

impl SignedAssertion {
    fn new(jwt: &Jwt<'_>, claims: Map<String, Value>) -> Self {
        let typ = jwt.typ().map(str::to_owned);
        Self { typ, claims }
    }

    /// Checks the claims. With `allows_endpoint`, an endpoint of the issuer may be the audience.
    pub fn verify(
        &self,
        issuer: &OidcIssuerUrl,
        allows_endpoint: bool,
        now_ms: u64,
    ) -> Result<VerifiedAssertion, OauthError> {
        let claims = &self.claims;
        // The header `typ` is optional, but must not name another kind of token.
        if let Some(typ) = &self.typ
            && !typ.eq_ignore_ascii_case("JWT")
            && !typ.eq_ignore_ascii_case("client-authentication+jwt")
        {
            return Err(invalid_client(
                "The typ of the client_assertion indicates a different kind of token.",
            ));
        }
        if claims.get("iss") != claims.get("sub") {
            return Err(invalid_client(
                "Both iss and sub of the client_assertion must be the client id.",
            ));
        }
        self.check_audience(issuer, allows_endpoint)?;
        let now_s = now_ms as f64 / 1_000.0;
        if is_premature(claims, now_s + CLOCK_AHEAD_MAX_S) {
            return Err(invalid_client(
                "The client_assertion is not valid yet. Check the client's clock.",
            ));
        }
        // A missing `exp` reads as 0, and so as expired.
        let expiry_s = expiry_s(claims);
        if expiry_s <= now_s || expiry_s > now_s + LIFETIME_MAX_S + CLOCK_AHEAD_MAX_S {
            return Err(invalid_client(
                "The exp of the client_assertion must be within the next hour.",
            ));
        }
        let id = claims
            .get("jti")
            .and_then(Value::as_str)
            .filter(|jti| !jti.is_empty());
        let id = id.ok_or_else(|| invalid_client("The client_assertion needs a jti."))?;
        Ok(VerifiedAssertion {
            id: id.to_owned(),
            expires_at_ms: (expiry_s * 1_000.0).ceil() as u64,
        })
    }

    /// By default, only the issuer is accepted as the audience. Another server could advertise this
    /// server's token endpoint as its own, and replay here the assertions that clients send to it.
    /// The issuer cannot be faked in this way (CVE-2025-27370).
    fn check_audience(
        &self,
        issuer: &OidcIssuerUrl,
        allows_endpoint: bool,
    ) -> Result<(), OauthError> {
        let audiences = audiences(&self.claims);
        if audiences == [issuer.as_str()] {
            return Ok(());
        }
        let is_issuer_or_endpoint = |audience: &Value| {
            let path = audience
                .as_str()
                .and_then(|url| url.strip_prefix(issuer.as_str()));
            path.is_some_and(|path| path.is_empty() || ENDPOINTS.contains(&path))
        };
        let has_only_own_urls =
            !audiences.is_empty() && audiences.iter().all(is_issuer_or_endpoint);
        if has_only_own_urls && allows_endpoint {
            return Ok(());
        }
        let advice = if has_only_own_urls {
            ". An admin can allow an endpoint URL with --endpoint-audience."
        } else {
            ""
        };
        Err(invalid_client(&format!(
            "The only aud of the client_assertion must be the issuer, {issuer}{advice}"
        )))
    }
}
