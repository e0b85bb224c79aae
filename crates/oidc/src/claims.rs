//! Claims: the statements about a user, a login or a grant in tokens and at the userinfo endpoint.

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};

use crate::{
    ID_TOKEN_TYPE, JwtVerificationKey, OauthScope, OauthScopeSet, OidcIssuerUrl,
    access_token::is_access_token, verify,
};

/// Claims that an app can receive, for the discovery document.
pub(crate) const CLAIM_NAMES: [&str; 25] = [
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
    "roles",
    "amr",
    "acr",
];

/// Value of the claim `acr` for a login that proves no more than the password.
pub(crate) const PASSWORD_ACR: &str = "pwd";
/// Value of the claim `acr` for a login with a second factor. The claim `amr` has the same value
/// then.
pub(crate) const SECOND_FACTOR_ACR: &str = "mfa";

/// Data of a user, from which the claims for an app are chosen.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OidcUserClaims {
    /// Identifier of the user: the account id, unless the app has chosen another one.
    pub sub: String,
    /// Username of the user.
    pub preferred_username: String,
    /// Full name of the user.
    pub name: Option<String>,
    /// First name of the user.
    pub given_name: Option<String>,
    /// Last name of the user.
    pub family_name: Option<String>,
    /// Email address of the user.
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
    /// Claims that an admin has chosen for the app, such as its roles. They need no scope.
    pub chosen: Map<String, Value>,
    /// Claims that an admin has mapped from other claims. They need no scope, and replace claims of
    /// the same name; `null` removes a claim.
    pub mapped: Map<String, Value>,
    /// Values that the templates of `mapped` claims can refer to. They are not claims themselves.
    pub sources: Map<String, Value>,
    /// Whether one of the `mapped` claims has the names of groups.
    pub maps_groups: bool,
}

impl OidcUserClaims {
    /// The names of the groups that appear in the [`claims`](Self::claims) for these scopes.
    pub fn claimed_groups(&self, scopes: OauthScopeSet) -> &[String] {
        if scopes.contains(OauthScope::Groups) || self.maps_groups {
            &self.groups
        } else {
            &[]
        }
    }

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
            // Users cannot set their own email address, only managers can, so `email_verified` is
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
        // For the same name, a standard claim replaces a `chosen` one, and a `mapped` one replaces
        // both.
        let mut all = self.chosen.clone();
        all.extend(to_map(claims));
        all.extend(self.mapped.clone());
        all.retain(|_, value| !value.is_null());
        all
    }
}

/// The claim `acr` of a login with these values of `amr`.
pub fn acr(amr: &[&str]) -> &'static str {
    if amr.contains(&SECOND_FACTOR_ACR) {
        SECOND_FACTOR_ACR
    } else {
        PASSWORD_ACR
    }
}

/// Collects claims and leaves out those without a value.
pub(crate) fn to_map(claims: Vec<(&str, Value)>) -> Map<String, Value> {
    let present = claims.into_iter().filter(|(_, value)| !value.is_null());
    present
        .map(|(name, value)| (name.to_owned(), value))
        .collect()
}

/// Content of an ID token, which tells an app who logged in. It is signed with the type
/// [`ID_TOKEN_TYPE`].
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
        let mut claims = self.user.claims(&self.scopes);
        claims.extend(to_map(vec![
            ("acr", json!(acr(self.amr))),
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
    /// The claim `sub` of the ID token.
    pub subject: String,
    /// Id of the login session in which the ID token was issued.
    pub session_id: Option<String>,
}

impl IdTokenHintClaims {
    /// Verifies an ID token that this issuer signed. Its expiry is ignored.
    pub fn verify(text: &str, issuer: &OidcIssuerUrl, keys: &[JwtVerificationKey]) -> Option<Self> {
        let claims = verify(text, ID_TOKEN_TYPE, keys).filter(|claims| !is_access_token(claims))?;
        let claim = |name| claims.get(name).and_then(Value::as_str).map(str::to_owned);
        if claim("iss")? != issuer.as_str() {
            return None;
        }
        Some(Self {
            client_id: claim("aud")?,
            subject: claim("sub")?,
            session_id: claim("sid"),
        })
    }
}
