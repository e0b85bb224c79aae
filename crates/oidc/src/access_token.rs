//! Access tokens (RFC 9068): for the userinfo endpoint, or for an API.
//!
//! An *API* is a resource server that is registered in the directory. An *M2M app* is a client that
//! gets tokens for itself, without a user.
//!
//! A token has one of three formats:
//!
//! - For the userinfo endpoint: that endpoint is its audience.
//! - For an API: it has [`ApiClaims`], and always the claim `rev`.
//! - Keycloak's, for apps that were set up for Keycloak: it has [`KeycloakClaims`], and always the
//!   claim `typ`.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{
    ACCESS_TOKEN_TYPE, ID_TOKEN_TYPE, JwtVerificationKey, OauthError, OauthErrorCode, OauthScope,
    OauthScopeSet, OidcIssuerUrl, ProofKey, USERINFO_PATH, claims::to_map, jwt::audiences, verify,
};

/// Content of an access token, without the data of its account. It is signed with its
/// [`header_type`](Self::header_type).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OauthAccessTokenClaims {
    /// Client id of the app, M2M app or API that got the token.
    pub client_id: String,
    /// The claim `sub`, as configured for the app or API that receives the token.
    pub subject: String,
    /// Id of the account for which the access token was issued.
    pub account_id: String,
    /// Scopes of OpenID Connect that the access token grants.
    pub scopes: OauthScopeSet,
    /// Id of the login session in which the access token was issued.
    pub session_id: Option<String>,
    /// The grant or credential whose revocation invalidates the token.
    pub origin: TokenOrigin,
    /// The additional claims of a token for an API.
    pub api: Option<ApiClaims>,
    /// The additional claims of a token in Keycloak's format. A token for an API has none.
    pub keycloak: Option<KeycloakClaims>,
    /// The login of the user; `None` for an M2M app.
    pub authentication: Option<Authentication>,
    /// The key to which the token is bound.
    pub key: Option<ProofKey>,
    /// Unique id of the access token.
    pub id: String,
    /// Time at which the access token was issued, in ms since 1970.
    pub issued_at_ms: u64,
    /// Time from which the access token is invalid, in ms since 1970.
    pub expires_at_ms: u64,
}

/// The claims by which an API can ask for a stronger or a newer login (RFC 9470).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Authentication {
    /// Strength of the login.
    pub acr: String,
    /// Time of the login, in ms since 1970.
    pub time_ms: u64,
}

/// The stored record that an access token depends on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TokenOrigin {
    /// Id of the grant that a user's login has created.
    Grant(String),
    /// Id of the client secret or the key with which an M2M app has authenticated.
    Credential(String),
}

/// Claims that only a token for an API has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiClaims {
    /// Address of the API.
    pub audience: String,
    /// Scopes of the API.
    pub scopes: Vec<String>,
    /// Revision of the directory that allowed the token.
    pub revision: u64,
    /// The API that got the token by an exchange.
    pub actor: Option<Actor>,
}

/// Claims that only a token in Keycloak's format has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeycloakClaims {
    /// The claim `aud`, which is left out if there is none.
    pub audiences: Vec<String>,
    /// Scopes that are not those of OpenID Connect.
    pub scopes: Vec<String>,
}

/// The claim `act` (RFC 8693, section 4.1).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Actor {
    /// Id of the API's service account.
    pub sub: String,
    /// Client id of the API.
    pub client_id: String,
    /// The actor of the token that was exchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub act: Option<Box<Actor>>,
}

impl Actor {
    /// This actor and all earlier ones.
    pub fn chain(&self) -> impl Iterator<Item = &Self> {
        std::iter::successors(Some(self), |actor| actor.act.as_deref())
    }
}

impl OauthAccessTokenClaims {
    /// All scopes of the token, separated by spaces.
    pub fn scope(&self) -> String {
        let api_scopes = self.api.iter().flat_map(|api| &api.scopes);
        let client_scopes = self.keycloak.iter().flat_map(|claims| &claims.scopes);
        let mut scopes: Vec<_> = self.scopes.iter().map(OauthScope::as_str).collect();
        scopes.extend(api_scopes.chain(client_scopes).map(String::as_str));
        scopes.join(" ")
    }

    /// The scheme by which the token is presented.
    pub fn token_type(&self) -> &'static str {
        if self.key.is_some() { "DPoP" } else { "Bearer" }
    }

    /// The `typ` header. Apps that were set up for Keycloak reject the type of RFC 9068, so tokens
    /// in Keycloak's format use the type of ID tokens. They are told apart by the `typ` claim,
    /// which ID tokens do not have.
    pub fn header_type(&self) -> &'static str {
        if self.keycloak.is_some() {
            ID_TOKEN_TYPE
        } else {
            ACCESS_TOKEN_TYPE
        }
    }

    /// Claims of the access token.
    pub fn claims(&self, issuer: &OidcIssuerUrl) -> Map<String, Value> {
        let api = self.api.as_ref();
        let login = self.authentication.as_ref();
        let keycloak = self.keycloak.as_ref();
        let audience = match (api, keycloak.map(|claims| claims.audiences.as_slice())) {
            (Some(api), _) => json!(api.audience),
            (None, None) => json!(issuer.url(USERINFO_PATH)),
            (None, Some([])) => Value::Null,
            (None, Some([only])) => json!(only),
            (None, Some(several)) => json!(several),
        };
        let account_id = (self.account_id != self.subject).then_some(&self.account_id);
        let confirmation = self.key.as_ref().map(|key| json!({ "jkt": key }));
        // `to_map` leaves out null values, so a `None` omits its claim.
        to_map(vec![
            ("iss", json!(issuer.as_str())),
            ("sub", json!(self.subject)),
            ("account_id", json!(account_id)),
            ("aud", audience),
            ("typ", json!(keycloak.map(|_| self.token_type()))),
            ("azp", json!(keycloak.map(|_| &self.client_id))),
            ("client_id", json!(self.client_id)),
            ("scope", Value::String(self.scope())),
            ("sid", json!(self.session_id)),
            match &self.origin {
                TokenOrigin::Grant(id) => ("grant_id", json!(id)),
                TokenOrigin::Credential(id) => ("credential_id", json!(id)),
            },
            ("rev", json!(api.map(|api| api.revision))),
            ("act", json!(api.and_then(|api| api.actor.as_ref()))),
            ("acr", json!(login.map(|login| &login.acr))),
            ("auth_time", json!(login.map(|login| login.time_ms / 1_000))),
            ("cnf", json!(confirmation)),
            ("jti", json!(self.id)),
            ("iat", json!(self.issued_at_ms / 1_000)),
            ("exp", json!(self.expires_at_ms / 1_000)),
        ])
    }

    /// Verifies the signature and the issuer of an access token. The caller must still check its
    /// [lifetime](Self::check_lifetime), its audience and its origin.
    pub fn verify(
        text: &str,
        issuer: &OidcIssuerUrl,
        keys: &[JwtVerificationKey],
    ) -> Result<Self, OauthError> {
        // A token in Keycloak's format has the header type of ID tokens, so the filter must keep
        // real ID tokens out.
        let claims = verify(text, ACCESS_TOKEN_TYPE, keys)
            .or_else(|| verify(text, ID_TOKEN_TYPE, keys).filter(is_access_token))
            .ok_or_else(|| invalid("The access token is invalid."))?;
        Self::from_claims(&claims, issuer)
            .ok_or_else(|| invalid("The access token is for another service."))
    }

    /// Fails if the token has expired.
    pub fn check_lifetime(&self, now_ms: u64) -> Result<(), OauthError> {
        if now_ms >= self.expires_at_ms {
            return Err(invalid("The access token has expired."));
        }
        Ok(())
    }

    /// The reverse of [`Self::claims`]. `None` if the token has another issuer, or a required claim
    /// is missing or invalid.
    fn from_claims(claims: &Map<String, Value>, issuer: &OidcIssuerUrl) -> Option<Self> {
        let text = |name| claims.get(name).and_then(Value::as_str).map(str::to_owned);
        let time_ms = |name| claims.get(name).and_then(Value::as_u64)?.checked_mul(1_000);
        let scope = text("scope")?;
        // A custom scope is one that OpenID Connect does not define, so `parse` drops it.
        let is_custom_scope =
            |name: &&str| !name.is_empty() && OauthScopeSet::parse(name).is_empty();
        let custom_scopes = || {
            scope
                .split(' ')
                .filter(is_custom_scope)
                .map(str::to_owned)
                .collect()
        };
        // Despite its name, `is_access_token` is true only for Keycloak's format.
        let keycloak = is_access_token(claims).then(|| KeycloakClaims {
            audiences: audiences(claims)
                .iter()
                .filter_map(Value::as_str)
                .map(str::to_owned)
                .collect(),
            scopes: custom_scopes(),
        });
        let is_for_userinfo = || {
            !claims.contains_key("rev")
                && text("aud").is_some_and(|audience| audience == issuer.url(USERINFO_PATH))
        };
        let api = if keycloak.is_some() || is_for_userinfo() {
            None
        } else {
            Some(ApiClaims {
                audience: text("aud")?,
                scopes: custom_scopes(),
                revision: claims.get("rev")?.as_u64()?,
                actor: claims.get("act").map(Actor::deserialize).transpose().ok()?,
            })
        };
        let grant = text("grant_id").map(TokenOrigin::Grant);
        let origin = grant.or_else(|| text("credential_id").map(TokenOrigin::Credential));
        if text("iss")? != issuer.as_str() {
            return None;
        }
        Some(Self {
            client_id: text("client_id")?,
            subject: text("sub")?,
            account_id: text("account_id").or_else(|| text("sub"))?,
            scopes: OauthScopeSet::parse(&scope),
            session_id: text("sid"),
            origin: origin?,
            api,
            keycloak,
            authentication: text("acr")
                .zip(time_ms("auth_time"))
                .map(|(acr, time_ms)| Authentication { acr, time_ms }),
            key: match claims.get("cnf") {
                Some(confirmation) => Some(ProofKey::parse(confirmation["jkt"].as_str()?)?),
                None => None,
            },
            id: text("jti")?,
            issued_at_ms: time_ms("iat")?,
            expires_at_ms: time_ms("exp")?,
        })
    }

    /// Response of the introspection endpoint for a valid access token, with the data of its
    /// account, which the caller passes in `response`. For any other token, the caller responds
    /// with `{"active": false}` instead.
    pub fn introspection(
        &self,
        issuer: &OidcIssuerUrl,
        username: &str,
        mut response: Map<String, Value>,
    ) -> Value {
        response.extend(self.claims(issuer));
        response.insert("active".to_owned(), json!(true));
        response.insert("token_type".to_owned(), json!(self.token_type()));
        response.insert("username".to_owned(), json!(username));
        Value::Object(response)
    }
}

/// Whether a token with the type of ID tokens is an access token in Keycloak's format.
pub(crate) fn is_access_token(claims: &Map<String, Value>) -> bool {
    claims.contains_key("typ")
}

fn invalid(description: &str) -> OauthError {
    OauthError::new(OauthErrorCode::InvalidToken, description)
}
