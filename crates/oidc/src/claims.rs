//! Claims: the statements about a person, a login or a grant in tokens and at the userinfo endpoint.

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};

use crate::{
    ACCESS_TOKEN_TYPE, ID_TOKEN_TYPE, JwtVerificationKey, OauthError, OauthErrorCode, OauthScope,
    OauthScopeSet, OidcIssuerUrl, USERINFO_PATH, is_expired, verify,
};

/// Claims that an app can receive, for the discovery document.
pub(crate) const CLAIM_NAMES: [&str; 24] = [
    "iss",
    "sub",
    "aud",
    "azp",
    "exp",
    "iat",
    "auth_time",
    "nonce",
    "at_hash",
    "sid",
    "jti",
    "preferred_username",
    "name",
    "given_name",
    "family_name",
    "locale",
    "zoneinfo",
    "updated_at",
    "email",
    "email_verified",
    "phone_number",
    "groups",
    "amr",
    "acr",
];

/// Value of the claim `acr` for a login that proves no more than the password.
pub(crate) const PASSWORD_ACR: &str = "pwd";
/// Value of the claim `acr` for a login with a second factor. The claim `amr` has the same value then.
pub(crate) const SECOND_FACTOR_ACR: &str = "mfa";

/// Data of a person, from which the claims for an app are chosen.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OidcUserClaims {
    /// Account id, which never changes.
    pub sub: String,
    /// Login name of the user.
    pub preferred_username: String,
    /// Full name of the user.
    pub name: Option<String>,
    /// First name of the user.
    pub given_name: Option<String>,
    /// Last name of the user.
    pub family_name: Option<String>,
    /// Mail address of the user.
    pub email: Option<String>,
    /// Phone number of the user.
    pub phone_number: Option<String>,
    /// Language tag, such as `de-AT`.
    pub locale: Option<String>,
    /// Time zone, such as `Europe/Vienna`.
    pub zoneinfo: Option<String>,
    /// Names of the groups to which the user belongs.
    pub groups: Vec<String>,
    /// Time of the account's last change, in seconds since 1970.
    pub updated_at: Option<u64>,
}

impl OidcUserClaims {
    /// The claim `sub` and those of the granted scopes, for the ID token and the userinfo endpoint.
    pub fn claims(&self, scopes: &OauthScopeSet) -> Map<String, Value> {
        let text = |text: &Option<String>| json!(text);
        let mut claims = vec![("sub", json!(self.sub))];
        if scopes.contains(OauthScope::Profile) {
            claims.extend([
                ("preferred_username", json!(self.preferred_username)),
                ("name", text(&self.name)),
                ("given_name", text(&self.given_name)),
                ("family_name", text(&self.family_name)),
                ("locale", text(&self.locale)),
                ("zoneinfo", text(&self.zoneinfo)),
                ("updated_at", json!(self.updated_at)),
            ]);
        }
        if scopes.contains(OauthScope::Email) && self.email.is_some() {
            // Users cannot set their own mail address, only managers can, so `email_verified` is
            // always true.
            claims.extend([
                ("email", text(&self.email)),
                ("email_verified", json!(true)),
            ]);
        }
        if scopes.contains(OauthScope::Phone) {
            claims.push(("phone_number", text(&self.phone_number)));
        }
        if scopes.contains(OauthScope::Groups) {
            claims.push(("groups", json!(self.groups)));
        }
        to_map(claims)
    }
}

/// Collects claims and leaves out those without a value.
fn to_map(claims: Vec<(&str, Value)>) -> Map<String, Value> {
    let present = claims.into_iter().filter(|(_, value)| !value.is_null());
    present
        .map(|(name, value)| (name.to_owned(), value))
        .collect()
}

/// Content of an ID token, which tells an app who logged in. It is signed with the type [`ID_TOKEN_TYPE`].
#[derive(Debug, Clone)]
pub struct IdTokenClaims<'a> {
    /// Client id of the app.
    pub client_id: &'a str,
    /// Profile of the user who logged in, from which the ID token's claims are chosen.
    pub user: &'a OidcUserClaims,
    /// Granted OAuth scopes, which select the user's claims in the ID token.
    pub scopes: OauthScopeSet,
    /// Id of the user's login session. A later back-channel logout token has the same id.
    pub session_id: Option<&'a str>,
    /// Unique id of the ID token.
    pub id: &'a str,
    /// The `nonce` of the authorization request. `None` for an ID token that is issued on a
    /// refresh.
    pub nonce: Option<&'a str>,
    /// Signed access token that is issued together with the ID token, which contains its hash.
    pub access_token: Option<&'a str>,
    /// Methods of the login (RFC 8176), such as `pwd`, `otp` and `mfa`. An empty list is left out.
    pub amr: &'a [&'a str],
    /// Time at which the user authenticated, in ms since 1970.
    pub authenticated_at_ms: u64,
    /// Current time, in ms since 1970.
    pub issued_at_ms: u64,
    /// Time from which the ID token is invalid, in ms since 1970.
    pub expires_at_ms: u64,
}

impl IdTokenClaims<'_> {
    /// Claims of the ID token.
    pub fn claims(&self, issuer: &OidcIssuerUrl) -> Map<String, Value> {
        // The claim `at_hash` is the left half of the access token's hash (OpenID Connect Core,
        // section 3.1.3.6). Both signing algorithms use SHA-256.
        let half_digest = |token: &str| BASE64_URL_SAFE_NO_PAD.encode(&Sha256::digest(token)[..16]);
        let acr = if self.amr.contains(&SECOND_FACTOR_ACR) {
            SECOND_FACTOR_ACR
        } else {
            PASSWORD_ACR
        };
        let mut claims = self.user.claims(&self.scopes);
        claims.extend(to_map(vec![
            ("acr", json!(acr)),
            ("iss", json!(issuer.as_str())),
            ("aud", json!(self.client_id)),
            ("azp", json!(self.client_id)),
            ("exp", json!(self.expires_at_ms / 1_000)),
            ("iat", json!(self.issued_at_ms / 1_000)),
            ("auth_time", json!(self.authenticated_at_ms / 1_000)),
            ("nonce", json!(self.nonce)),
            ("at_hash", json!(self.access_token.map(half_digest))),
            ("sid", json!(self.session_id)),
            ("jti", json!(self.id)),
            (
                "amr",
                json!(Some(self.amr).filter(|methods| !methods.is_empty())),
            ),
        ]));
        claims
    }
}

/// Content of an `id_token_hint`: an earlier ID token, possibly expired, with which an app names
/// the user in a login or logout request.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct IdTokenHintClaims {
    /// Client id of the app that received the ID token.
    pub client_id: String,
    /// Id of the account for which the ID token was issued.
    pub account_id: String,
    /// Id of the login session in which the ID token was issued.
    pub session_id: Option<String>,
}

impl IdTokenHintClaims {
    /// Verifies an ID token that this issuer signed. Its expiry is ignored.
    pub fn verify(text: &str, issuer: &OidcIssuerUrl, keys: &[JwtVerificationKey]) -> Option<Self> {
        let claims = verify(text, ID_TOKEN_TYPE, keys)?;
        let claim = |name| claims.get(name).and_then(Value::as_str).map(str::to_owned);
        (claim("iss")? == issuer.as_str()).then_some(())?;
        Some(Self {
            client_id: claim("aud")?,
            account_id: claim("sub")?,
            session_id: claim("sid"),
        })
    }
}

/// Content of an access token (RFC 9068), with which an app reads the data of a person at the userinfo endpoint. It is
/// signed with the type [`ACCESS_TOKEN_TYPE`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OauthAccessTokenClaims {
    /// Client id of the app.
    pub client_id: String,
    /// Id of the account for which the access token was issued.
    pub account_id: String,
    /// OAuth scopes that the access token grants.
    pub scopes: OauthScopeSet,
    /// Id of the login session in which the access token was issued.
    pub session_id: Option<String>,
    /// Id of the OAuth grant, the stored record of the app's access. When the grant ends, its
    /// access tokens are refused.
    pub grant_id: String,
    /// Unique id of the access token.
    pub id: String,
    /// Time at which the access token was issued, in ms since 1970.
    pub issued_at_ms: u64,
    /// Time from which the access token is invalid, in ms since 1970.
    pub expires_at_ms: u64,
}

impl OauthAccessTokenClaims {
    /// Claims of the access token.
    pub fn claims(&self, issuer: &OidcIssuerUrl) -> Map<String, Value> {
        to_map(vec![
            ("iss", json!(issuer.as_str())),
            ("sub", json!(self.account_id)),
            ("aud", json!(issuer.url(USERINFO_PATH))),
            ("client_id", json!(self.client_id)),
            ("scope", json!(self.scopes)),
            ("sid", json!(self.session_id)),
            ("grant_id", json!(self.grant_id)),
            ("jti", json!(self.id)),
            ("iat", json!(self.issued_at_ms / 1_000)),
            ("exp", json!(self.expires_at_ms / 1_000)),
        ])
    }

    /// Verifies an access token. The caller must still check that its grant exists.
    pub fn verify(
        text: &str,
        issuer: &OidcIssuerUrl,
        keys: &[JwtVerificationKey],
        now_ms: u64,
    ) -> Result<Self, OauthError> {
        let invalid = |text| OauthError::new(OauthErrorCode::InvalidToken, text);
        let claims = verify(text, ACCESS_TOKEN_TYPE, keys)
            .ok_or_else(|| invalid("The access token is invalid."))?;
        if is_expired(&claims, now_ms) {
            return Err(invalid("The access token has expired."));
        }
        Self::from_claims(&claims, issuer)
            .ok_or_else(|| invalid("The access token is for another service."))
    }

    fn from_claims(claims: &Map<String, Value>, issuer: &OidcIssuerUrl) -> Option<Self> {
        let text = |name| claims.get(name).and_then(Value::as_str).map(str::to_owned);
        let time_ms = |name| claims.get(name).and_then(Value::as_u64)?.checked_mul(1_000);
        let is_ours = text("iss")? == issuer.as_str() && text("aud")? == issuer.url(USERINFO_PATH);
        is_ours.then_some(())?;
        Some(Self {
            client_id: text("client_id")?,
            account_id: text("sub")?,
            scopes: OauthScopeSet::parse(&text("scope")?),
            session_id: text("sid"),
            grant_id: text("grant_id")?,
            id: text("jti")?,
            issued_at_ms: time_ms("iat")?,
            expires_at_ms: time_ms("exp")?,
        })
    }

    /// Answer of the introspection endpoint for a valid access token. For any other token, the answer is `{"active":
    /// false}`.
    pub fn introspection(&self, issuer: &OidcIssuerUrl, login_name: &str) -> Value {
        let mut answer = self.claims(issuer);
        answer.insert("active".to_owned(), json!(true));
        answer.insert("token_type".to_owned(), json!("Bearer"));
        answer.insert("username".to_owned(), json!(login_name));
        Value::Object(answer)
    }
}
