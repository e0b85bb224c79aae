//! JWTs: tokens with a signature, in the compact form of RFC 7515.

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::{JwtSigningKey, JwtVerificationKey};

/// Type of ID tokens in the header of a JWT.
pub const ID_TOKEN_TYPE: &str = "JWT";
/// Type of access tokens (RFC 9068).
pub const ACCESS_TOKEN_TYPE: &str = "at+jwt";
/// Type of back-channel logout tokens in the header of a JWT.
pub const LOGOUT_TOKEN_TYPE: &str = "logout+jwt";

/// Longest JWT that is verified, in bytes.
const JWT_BYTES_MAX: usize = 64 * 1024;

#[derive(Serialize)]
struct OutgoingJwtHeader<'a> {
    alg: &'a str,
    kid: &'a str,
    typ: &'a str,
}

#[derive(Deserialize)]
struct IncomingJwtHeader {
    alg: String,
    kid: Option<String>,
    typ: Option<String>,
    /// Critical JWT header extensions, which a receiver must understand. This crate supports none.
    crit: Option<Value>,
    /// The public key, which only a DPoP proof may include.
    jwk: Option<Value>,
}

fn encode_json(value: &impl Serialize) -> String {
    let json = serde_json::to_vec(value).expect("claims have texts as names");
    BASE64_URL_SAFE_NO_PAD.encode(json)
}

impl JwtSigningKey {
    /// Signs claims as a JWT. The type is one of [`ID_TOKEN_TYPE`], [`ACCESS_TOKEN_TYPE`] and
    /// [`LOGOUT_TOKEN_TYPE`], so that a token cannot be used for another purpose.
    pub fn sign(&self, typ: &str, claims: &impl Serialize) -> String {
        let public = self.public();
        let header = OutgoingJwtHeader {
            alg: public.algorithm().as_str(),
            kid: public.id(),
            typ,
        };
        let mut text = encode_json(&header) + "." + &encode_json(claims);
        let signature = self.signature(text.as_bytes());
        text.push('.');
        text + &BASE64_URL_SAFE_NO_PAD.encode(signature)
    }
}

/// A JWT whose signature is not verified yet.
pub(crate) struct Jwt<'a> {
    header: IncomingJwtHeader,
    /// The encoded header and claims, which the signature covers.
    signed: &'a str,
    claims: &'a str,
    signature: Vec<u8>,
}

impl<'a> Jwt<'a> {
    pub(crate) fn split(text: &'a str) -> Option<Self> {
        if text.len() > JWT_BYTES_MAX {
            return None;
        }
        let (signed, signature) = text.rsplit_once('.')?;
        let (header, claims) = signed.split_once('.')?;
        Some(Self {
            header: serde_json::from_slice(&decode(header)?).ok()?,
            signed,
            claims,
            signature: decode(signature)?,
        })
    }

    pub(crate) fn typ(&self) -> Option<&str> {
        self.header.typ.as_deref()
    }

    pub(crate) fn algorithm(&self) -> &str {
        &self.header.alg
    }

    /// The public key in the header.
    pub(crate) fn header_key(&self) -> Option<&Map<String, Value>> {
        self.header.jwk.as_ref()?.as_object()
    }

    pub(crate) fn key_id(&self) -> Option<&str> {
        self.header.kid.as_deref()
    }

    /// Whether `verifies` accepts the signed text and its signature, and the header has no critical
    /// extension.
    pub(crate) fn verify_with(&self, verifies: impl FnOnce(&[u8], &[u8]) -> bool) -> bool {
        self.header.crit.is_none() && verifies(self.signed.as_bytes(), &self.signature)
    }

    pub(crate) fn claims(&self) -> Option<Map<String, Value>> {
        serde_json::from_slice(&decode(self.claims)?).ok()
    }

    /// Whether `key` has signed the token. The key decides the algorithm, so a token whose `alg`
    /// names another one is rejected.
    pub(crate) fn is_signed_by(&self, key: &JwtVerificationKey) -> bool {
        self.header.alg == key.algorithm().as_str()
            && self.verify_with(|message, signature| key.verifies(message, signature))
    }
}

/// The values of the claim `aud`, which is one value or a list.
pub(crate) fn audiences(claims: &Map<String, Value>) -> &[Value] {
    match claims.get("aud") {
        Some(Value::Array(all)) => all,
        one => one.map(std::slice::from_ref).unwrap_or_default(),
    }
}

/// The claim `exp`, in seconds since 1970. Without it, the token counts as expired.
pub(crate) fn expiry_s(claims: &Map<String, Value>) -> f64 {
    let expiry = claims.get("exp").and_then(Value::as_f64);
    expiry.unwrap_or_default()
}

/// Whether the claim `nbf` or `iat` is later than `latest_s`, or is not a number.
pub(crate) fn is_premature(claims: &Map<String, Value>, latest_s: f64) -> bool {
    let mut times = ["nbf", "iat"].iter().filter_map(|name| claims.get(*name));
    times.any(|time| time.as_f64().is_none_or(|time_s| time_s > latest_s))
}

fn decode(part: &str) -> Option<Vec<u8>> {
    BASE64_URL_SAFE_NO_PAD.decode(part).ok()
}

/// Verifies the signature and type of a JWT of this issuer, and returns its claims. They may have
/// expired.
pub fn verify(text: &str, typ: &str, keys: &[JwtVerificationKey]) -> Option<Map<String, Value>> {
    let jwt = Jwt::split(text)?;
    let key = keys.iter().find(|key| Some(key.id()) == jwt.key_id())?;
    if jwt.typ() != Some(typ) || !jwt.is_signed_by(key) {
        return None;
    }
    jwt.claims()
}
