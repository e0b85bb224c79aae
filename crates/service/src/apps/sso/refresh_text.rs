//! The text of refresh tokens, and the proof that this cluster has issued one.
//!
//! Reusing a rotated token revokes its grant. But only the last two tokens are stored, and every
//! API knows the grant's id and could forge an old one. So each token ends with a tag keyed by the
//! cluster secret (RFC 9700, section 4.14.2).
//!
//! The text has up to three layers, from the inside out:
//!
//! 1. [`issue`] writes `<token>_<tag>`. Tokens from before feature level 14 have no tag.
//! 2. [`bind`], for a token that is bound to a DPoP key, encrypts `<thumbprint> <layer 1>` and
//!    prefixes it with `bound_`. So nobody can remove the binding.
//! 3. [`wrap`] puts the result into a JWT, because Keycloak's libraries decode refresh tokens.

use std::iter::successors;

use data_encoding::{BASE64URL_NOPAD, HEXLOWER};
use quorid_directory::{AccountToken, PresentedToken, TokenId, TokenSecret, TokenSecretDigest};
use quorid_oidc::{ProofKey, SecretFromOauthClient};
use serde_json::{Value, json};
use subtle::ConstantTimeEq as _;
use zeroize::Zeroizing;

use super::{CurrentIssuer, grants::ActiveGrant};

/// Prefix of a bound token. It is also the label for encrypting the token.
const BOUND: &str = "bound_";
/// The encoded `{"alg":"HS256","typ":"JWT"}`, with the dot that follows.
const JWT_HEADER: &str = "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.";
const TAG_BYTES: usize = 12;
/// Maximum number of rotations to recompute for a token without a tag. It is limited because
/// anybody can trigger this work.
const UNTAGGED_ROTATIONS_MAX: usize = 1_000;

/// A refresh token as a client has sent it.
pub(super) struct RefreshToken {
    pub(super) presented: PresentedToken,
    /// Whether the text ended with a tag, and the tag was verified.
    has_tag: bool,
    /// The DPoP key to which it is bound.
    pub(super) key: Option<ProofKey>,
}

impl RefreshToken {
    /// Removes one layer after the other. Returns `None` if the text is not a token, or if a layer
    /// fails its verification.
    pub(super) fn parse(issuer: &CurrentIssuer, text: &str) -> Option<Self> {
        if text.starts_with(JWT_HEADER) {
            return Self::parse(issuer, &unwrap_jwt(issuer, text)?);
        }
        if let Some(sealed) = text.strip_prefix(BOUND) {
            let content = issuer.secret.open(BOUND, sealed)?;
            let (key, token) = std::str::from_utf8(&content).ok()?.split_once(' ')?;
            return Some(Self {
                key: Some(ProofKey::parse(key)?),
                ..Self::parse(issuer, token)?
            });
        }
        // A token from before feature level 14 has no tag.
        if let Some(presented) = PresentedToken::parse(text) {
            return Some(Self {
                presented,
                has_tag: false,
                key: None,
            });
        }
        let presented = parse_tagged(issuer, text)?;
        Some(Self {
            presented,
            has_tag: true,
            key: None,
        })
    }

    /// Whether the cluster has issued this token for the grant, in any rotation. A token issued
    /// before feature level 14 has no tag, so it is recognized by deriving the current token from
    /// it.
    pub(super) fn was_issued(&self, issuer: &CurrentIssuer, stored: &AccountToken) -> bool {
        if self.has_tag {
            return true;
        }
        let is_rotated = stored
            .grant
            .as_ref()
            .is_some_and(|grant| grant.previous_digest.is_some());
        if !is_rotated {
            return self.presented.digest == stored.digest;
        }
        // Each secret is derived from the previous digest, so rotating a genuine old token often
        // enough gives the stored digest.
        let rotate = |digest: &TokenSecretDigest| Some(next_secret(issuer, digest).digest());
        successors(Some(self.presented.digest), rotate)
            .take(1 + UNTAGGED_ROTATIONS_MAX)
            .any(|digest| digest == stored.digest)
    }
}

/// Parses a token that ends with a tag; `None` if the tag is wrong.
fn parse_tagged(issuer: &CurrentIssuer, text: &str) -> Option<PresentedToken> {
    let (token, sent_tag) = text.rsplit_once('_')?;
    let presented = PresentedToken::parse(token)?;
    is_equal(&tag(issuer, &presented), sent_tag).then_some(presented)
}

/// Compares in constant time.
fn is_equal(expected: &str, sent: &str) -> bool {
    expected.as_bytes().ct_eq(sent.as_bytes()).into()
}

/// The refresh token of a grant, as its app gets it.
pub(super) fn issue(
    issuer: &CurrentIssuer,
    id: TokenId,
    secret: &TokenSecret,
) -> SecretFromOauthClient {
    let digest = secret.digest();
    let tag = tag(issuer, &PresentedToken { id, digest });
    SecretFromOauthClient::new(format!("{}_{tag}", *secret.text(id)))
}

/// Binds a refresh token to a key. The salt is fixed, so that a retry gets the same text.
pub(super) fn bind(
    issuer: &CurrentIssuer,
    token: &SecretFromOauthClient,
    key: &ProofKey,
) -> SecretFromOauthClient {
    let content = Zeroizing::new(format!("{} {}", key.as_str(), token.expose()));
    let sealed = issuer.secret.seal(BOUND, [0; 32], content.as_bytes());
    SecretFromOauthClient::new(format!("{BOUND}{sealed}"))
}

/// Puts a refresh token into a JWT with Keycloak's claims. Only this cluster can verify it.
pub(super) fn wrap(
    issuer: &CurrentIssuer,
    token: &SecretFromOauthClient,
    client_id: &str,
    active: &ActiveGrant,
) -> SecretFromOauthClient {
    let mut claims = json!({
        "typ": "Refresh",
        "iss": issuer.url.as_str(),
        "aud": issuer.url.as_str(),
        "azp": client_id,
        "sub": active.user.sub,
        "iat": active.token.created.time.0 / 1_000,
        "token": token.expose(),
    });
    if let Some(expires) = active.token.expires {
        claims["exp"] = json!(expires.0 / 1_000);
    }
    let content = Zeroizing::new(BASE64URL_NOPAD.encode(claims.to_string().as_bytes()));
    let signature = jwt_signature(issuer, &content);
    SecretFromOauthClient::new(format!("{JWT_HEADER}{}.{signature}", *content))
}

/// Returns the refresh token in a JWT from [`wrap`]; `None` if the signature is wrong.
fn unwrap_jwt(issuer: &CurrentIssuer, jwt: &str) -> Option<Zeroizing<String>> {
    let (content, sent) = jwt.strip_prefix(JWT_HEADER)?.split_once('.')?;
    if !is_equal(&jwt_signature(issuer, content), sent) {
        return None;
    }
    let json = BASE64URL_NOPAD.decode(content.as_bytes()).ok()?;
    let claims: Value = serde_json::from_slice(&json).ok()?;
    Some(Zeroizing::new(claims["token"].as_str()?.to_owned()))
}

fn jwt_signature(issuer: &CurrentIssuer, content: &str) -> String {
    BASE64URL_NOPAD.encode(
        &*issuer
            .secret
            .derive("refresh token JWT", content.as_bytes()),
    )
}

/// The secret that replaces one with this digest. It is derived, so that a retry gets the same.
pub(super) fn next_secret(issuer: &CurrentIssuer, digest: &TokenSecretDigest) -> TokenSecret {
    issuer.derive_secret("next refresh token", digest.as_bytes())
}

fn tag(issuer: &CurrentIssuer, token: &PresentedToken) -> String {
    let content = [token.id.as_bytes().as_slice(), token.digest.as_bytes()].concat();
    HEXLOWER.encode(&issuer.secret.derive("refresh token tag", &content)[..TAG_BYTES])
}
