//! Access tokens (RFC 9068): for the userinfo endpoint, or for an API.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{
    ACCESS_TOKEN_TYPE, JwtVerificationKey, OauthError, OauthErrorCode, OauthScope, OauthScopeSet,
    OidcIssuerUrl, ProofKey, USERINFO_PATH, claims::to_map, verify,
};

/// Content of an access token, without the data of its account. It is signed with the type [`ACCESS_TOKEN_TYPE`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OauthAccessTokenClaims {
    /// Client id of the app, machine or API that got the token.
    pub client_id: String,
    /// The claim `sub`, as the token's receiver has chosen it.
    pub subject: String,
    /// Id of the account for which the access token was issued.
    pub account_id: String,
    /// Scopes of OpenID Connect that the access token grants.
    pub scopes: OauthScopeSet,
    /// Id of the login session in which the access token was issued.
    pub session_id: Option<String>,
    /// The grant or credential with which the token ends.
    pub origin: TokenOrigin,
    /// The further claims of a token for an API.
    pub api: Option<ApiClaims>,
    /// The login of the person; `None` for a machine.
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
    /// Id of the grant that a person's login has created.
    Grant(String),
    /// Id of the client secret or the key with which a machine has authenticated.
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
        std::iter::successors(Some(self), |it| it.act.as_deref())
    }
}

impl OauthAccessTokenClaims {
    /// All scopes of the token, separated by spaces.
    pub fn scope(&self) -> String {
        let of_api = self
            .api
            .iter()
            .flat_map(|api| &api.scopes)
            .map(String::as_str);
        let mut scopes: Vec<_> = self.scopes.iter().map(OauthScope::as_str).collect();
        scopes.extend(of_api);
        scopes.join(" ")
    }

    /// The scheme by which the token is presented.
    pub fn token_type(&self) -> &'static str {
        if self.key.is_some() { "DPoP" } else { "Bearer" }
    }

    /// Claims of the access token.
    pub fn claims(&self, issuer: &OidcIssuerUrl) -> Map<String, Value> {
        let api = self.api.as_ref();
        let login = self.authentication.as_ref();
        let audience = api.map_or_else(|| issuer.url(USERINFO_PATH), |it| it.audience.clone());
        to_map(vec![
            ("iss", json!(issuer.as_str())),
            ("sub", json!(self.subject)),
            (
                "account_id",
                json!(Some(&self.account_id).filter(|id| **id != self.subject)),
            ),
            ("aud", Value::String(audience)),
            ("client_id", json!(self.client_id)),
            ("scope", Value::String(self.scope())),
            ("sid", json!(self.session_id)),
            match &self.origin {
                TokenOrigin::Grant(id) => ("grant_id", json!(id)),
                TokenOrigin::Credential(id) => ("credential_id", json!(id)),
            },
            ("rev", json!(api.map(|it| it.revision))),
            ("act", json!(api.and_then(|it| it.actor.as_ref()))),
            ("acr", json!(login.map(|login| &login.acr))),
            ("auth_time", json!(login.map(|login| login.time_ms / 1_000))),
            (
                "cnf",
                json!(self.key.as_ref().map(|key| json!({ "jkt": key }))),
            ),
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
        let claims = verify(text, ACCESS_TOKEN_TYPE, keys)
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

    fn from_claims(claims: &Map<String, Value>, issuer: &OidcIssuerUrl) -> Option<Self> {
        let text = |name| claims.get(name).and_then(Value::as_str).map(str::to_owned);
        let time_ms = |name| claims.get(name).and_then(Value::as_u64)?.checked_mul(1_000);
        let (audience, scope) = (text("aud")?, text("scope")?);
        let is_of_api = |name: &&str| !name.is_empty() && OauthScopeSet::parse(name).is_empty();
        let api = match claims.get("rev") {
            None if audience == issuer.url(USERINFO_PATH) => None,
            revision => Some(ApiClaims {
                audience,
                scopes: scope
                    .split(' ')
                    .filter(is_of_api)
                    .map(str::to_owned)
                    .collect(),
                revision: revision?.as_u64()?,
                actor: claims.get("act").map(Actor::deserialize).transpose().ok()?,
            }),
        };
        let grant = text("grant_id").map(TokenOrigin::Grant);
        (text("iss")? == issuer.as_str()).then_some(Self {
            client_id: text("client_id")?,
            subject: text("sub")?,
            account_id: text("account_id").or_else(|| text("sub"))?,
            scopes: OauthScopeSet::parse(&scope),
            session_id: text("sid"),
            origin: grant.or_else(|| text("credential_id").map(TokenOrigin::Credential))?,
            api,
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

    /// Answer of the introspection endpoint for a valid access token, with the data of its account. For any other token,
    /// the answer is `{"active": false}`.
    pub fn introspection(
        &self,
        issuer: &OidcIssuerUrl,
        login_name: &str,
        mut answer: Map<String, Value>,
    ) -> Value {
        answer.extend(self.claims(issuer));
        answer.insert("active".to_owned(), json!(true));
        answer.insert("token_type".to_owned(), json!(self.token_type()));
        answer.insert("username".to_owned(), json!(login_name));
        Value::Object(answer)
    }
}

fn invalid(description: &str) -> OauthError {
    OauthError::new(OauthErrorCode::InvalidToken, description)
}
