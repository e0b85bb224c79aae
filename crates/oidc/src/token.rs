//! Requests that apps send to the server themselves: for tokens, introspection, revocation, user
//! data and devices.

use std::borrow::Cow;

use serde_json::{Value, json};

use crate::{
    ApiRequest, OauthClientCredentials, OauthError, OauthErrorCode, OauthScopeSet,
    SecretFromOauthClient,
    api::API_PARAMETERS,
    claims::to_map,
    client::CLIENT_PARAMETERS,
    error::invalid_request,
    parameters::{
        OauthRequestParameters, ParameterSpec, REFUSED, TOKEN_BYTES_MAX, URI_BYTES_MAX,
        WORD_BYTES_MAX,
    },
};

pub(crate) const AUTHORIZATION_CODE_GRANT: &str = "authorization_code";
pub(crate) const REFRESH_TOKEN_GRANT: &str = "refresh_token";
pub(crate) const DEVICE_CODE_GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";
pub(crate) const CLIENT_CREDENTIALS_GRANT: &str = "client_credentials";
pub(crate) const TOKEN_EXCHANGE_GRANT: &str = "urn:ietf:params:oauth:grant-type:token-exchange";
/// The types by which a token exchange may name an access token (RFC 8693, section 3).
const ACCESS_TOKEN_URNS: [&str; 2] = [
    "urn:ietf:params:oauth:token-type:access_token",
    "urn:ietf:params:oauth:token-type:jwt",
];

/// Request for tokens.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct OauthTokenRequest {
    /// Client id and secret of the app. The caller must verify them before it uses `grant`.
    pub client: OauthClientCredentials,
    /// Code or refresh token that the app exchanges for new tokens.
    pub grant: OauthGrantToRedeem,
    /// The API and the scopes that the request names.
    pub api: ApiRequest,
}

/// Code or token that an app exchanges for new tokens.
#[derive(Debug, Clone)]
pub enum OauthGrantToRedeem {
    /// An authorization code, which the app received after the user's login.
    AuthorizationCode {
        /// Encrypted authorization code; see [`crate::AuthorizationCode::open`].
        code: SecretFromOauthClient,
        /// Redirect URI to which the authorization code was sent.
        redirect_uri: Option<String>,
        /// PKCE verifier.
        verifier: Option<SecretFromOauthClient>,
    },
    /// A refresh token.
    RefreshToken {
        /// Refresh token that the app presents to get a new access token.
        token: SecretFromOauthClient,
        /// Scopes of the new access token, if the app wants fewer than were granted.
        scopes: Option<OauthScopeSet>,
    },
    /// A device code, with which a device without a browser polls for its tokens (RFC 8628).
    DeviceCode {
        /// The device code, which the device received together with the user code.
        code: SecretFromOauthClient,
    },
    /// Nothing but the credentials of an M2M app, which wants a token for itself.
    ClientCredentials,
    /// An access token that an API has received, and trades for one to another API (RFC 8693).
    TokenExchange {
        /// The received access token.
        subject_token: SecretFromOauthClient,
        /// Type of the new token, as the response must name it.
        issued_type: &'static str,
    },
}

impl OauthGrantToRedeem {
    /// Short name of the grant type, for metrics.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::AuthorizationCode { .. } => AUTHORIZATION_CODE_GRANT,
            Self::RefreshToken { .. } => REFRESH_TOKEN_GRANT,
            Self::DeviceCode { .. } => "device_code",
            Self::ClientCredentials => CLIENT_CREDENTIALS_GRANT,
            Self::TokenExchange { .. } => "token_exchange",
        }
    }

    /// Parses the parameters of a token exchange (RFC 8693, section 2.1).
    fn exchange(form: &OauthRequestParameters) -> Result<Self, OauthError> {
        let token_type = |name, default| {
            let sent = form.get(name)?.or(default);
            let known = ACCESS_TOKEN_URNS.into_iter().find(|urn| Some(*urn) == sent);
            known.ok_or_else(|| {
                invalid_request(&format!("The {name} must be {}", ACCESS_TOKEN_URNS[0]))
            })
        };
        if form.has("actor_token") {
            return Err(invalid_request(
                "An actor_token is not supported: the client is the actor.",
            ));
        }
        token_type("subject_token_type", None)?;
        Ok(Self::TokenExchange {
            subject_token: form.required_secret("subject_token")?,
            issued_type: token_type("requested_token_type", Some(ACCESS_TOKEN_URNS[0]))?,
        })
    }
}

/// Reads the `known` parameters of a form, and those with which the app authenticates and chooses
/// an API.
fn read_form<'a>(
    pairs: impl Iterator<Item = (Cow<'a, str>, Cow<'a, str>)>,
    known: &[ParameterSpec],
) -> OauthRequestParameters {
    OauthRequestParameters::read(
        pairs,
        &[&CLIENT_PARAMETERS[..], &API_PARAMETERS, known].concat(),
    )
}

impl OauthTokenRequest {
    /// Parses a request. The header is that of `Authorization`; the pairs are the fields of the
    /// form in the body.
    pub fn parse<'a>(
        authorization_header: Option<&str>,
        form: impl Iterator<Item = (Cow<'a, str>, Cow<'a, str>)>,
    ) -> Result<Self, OauthError> {
        let known = [
            ("grant_type", WORD_BYTES_MAX),
            ("code", TOKEN_BYTES_MAX),
            ("redirect_uri", URI_BYTES_MAX),
            ("code_verifier", WORD_BYTES_MAX),
            ("refresh_token", TOKEN_BYTES_MAX),
            ("device_code", TOKEN_BYTES_MAX),
            ("subject_token", TOKEN_BYTES_MAX),
            ("subject_token_type", WORD_BYTES_MAX),
            ("requested_token_type", WORD_BYTES_MAX),
            ("actor_token", REFUSED),
        ];
        let form = read_form(form, &known);
        let client = OauthClientCredentials::parse(authorization_header, &form)?;
        let grant = match form.get("grant_type")? {
            Some(AUTHORIZATION_CODE_GRANT) => OauthGrantToRedeem::AuthorizationCode {
                code: form.required_secret("code")?,
                redirect_uri: form.text("redirect_uri")?,
                verifier: form.secret("code_verifier")?,
            },
            Some(REFRESH_TOKEN_GRANT) => OauthGrantToRedeem::RefreshToken {
                token: form.required_secret("refresh_token")?,
                scopes: form.get("scope")?.map(OauthScopeSet::parse),
            },
            Some(DEVICE_CODE_GRANT) => OauthGrantToRedeem::DeviceCode {
                code: form.required_secret("device_code")?,
            },
            // These two grants reject a `scope` that is repeated or too long.
            Some(CLIENT_CREDENTIALS_GRANT) => {
                form.get("scope")?;
                OauthGrantToRedeem::ClientCredentials
            }
            Some(TOKEN_EXCHANGE_GRANT) => {
                form.get("scope")?;
                OauthGrantToRedeem::exchange(&form)?
            }
            Some(other) => {
                let text = format!("The grant_type {other} is not supported.");
                return Err(OauthError::new(OauthErrorCode::UnsupportedGrantType, &text));
            }
            None => {
                let text = "The grant_type parameter is missing.";
                return Err(invalid_request(text));
            }
        };
        let api = ApiRequest::read(&form);
        Ok(Self { client, grant, api })
    }
}

/// Request to introspect or revoke a token (RFC 7662 and 7009).
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct TokenSubmission {
    /// Client id and secret of the app. The caller must verify them before it uses `token`.
    pub client: OauthClientCredentials,
    /// Access token or refresh token.
    pub token: SecretFromOauthClient,
}

impl TokenSubmission {
    /// Parses a request. The header is that of `Authorization`; the pairs are the fields of the
    /// form in the body. The type of a token is visible in the token itself, so `token_type_hint`
    /// is ignored.
    pub fn parse<'a>(
        authorization_header: Option<&str>,
        form: impl Iterator<Item = (Cow<'a, str>, Cow<'a, str>)>,
    ) -> Result<Self, OauthError> {
        let form = read_form(form, &[("token", TOKEN_BYTES_MAX)]);
        let client = OauthClientCredentials::parse(authorization_header, &form)?;
        Ok(Self {
            client,
            token: form.required_secret("token")?,
        })
    }
}

/// Request of a device without a browser for a device code and a user code (RFC 8628).
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct DeviceAuthorizationRequest {
    /// Credentials of the app on the device. They must be verified.
    pub client: OauthClientCredentials,
    /// The API and the scopes that the request names.
    pub api: ApiRequest,
}

impl DeviceAuthorizationRequest {
    /// Parses a request. The header is that of `Authorization`; the pairs are the fields of the
    /// form in the body.
    pub fn parse<'a>(
        authorization_header: Option<&str>,
        form: impl Iterator<Item = (Cow<'a, str>, Cow<'a, str>)>,
    ) -> Result<Self, OauthError> {
        let form = read_form(form, &[]);
        let client = OauthClientCredentials::parse(authorization_header, &form)?;
        // Reject a `scope` that is repeated or too long.
        form.get("scope")?;
        let api = ApiRequest::read(&form);
        Ok(Self { client, api })
    }
}

/// Reads the access token of a request for user data, from the header `Authorization` or the form
/// field `access_token` (RFC 6750). The form is empty for a GET request.
pub fn bearer_token<'a>(
    authorization_header: Option<&str>,
    form: impl Iterator<Item = (Cow<'a, str>, Cow<'a, str>)>,
) -> Result<SecretFromOauthClient, OauthError> {
    let form = OauthRequestParameters::read(form, &[("access_token", TOKEN_BYTES_MAX)]);
    let header = authorization_header.and_then(|header| credentials(header, "Bearer"));
    match (header, form.secret("access_token")?) {
        (Some(_), Some(_)) => {
            let text = "The access token is in both the header and the form. Send it only once.";
            Err(invalid_request(text))
        }
        (Some(token), None) if token.len() <= TOKEN_BYTES_MAX => {
            Ok(SecretFromOauthClient::new(token.to_owned()))
        }
        (Some(_), None) => Err(OauthError::new(
            OauthErrorCode::InvalidToken,
            "The access token is too long.",
        )),
        (None, Some(token)) => Ok(token),
        (None, None) => Err(OauthError::missing_token()),
    }
}

/// Reads an access token that the header `Authorization` presents with a proof (RFC 9449, section
/// 7.1).
pub fn dpop_token(authorization_header: Option<&str>) -> Option<SecretFromOauthClient> {
    let token = credentials(authorization_header?, "DPoP")?;
    Some(SecretFromOauthClient::new(token.to_owned()))
}

/// The credentials in an `Authorization` header, if it has this scheme.
fn credentials<'a>(header: &'a str, scheme: &str) -> Option<&'a str> {
    let (name, rest) = header.trim().split_once(' ')?;
    name.eq_ignore_ascii_case(scheme).then(|| rest.trim())
}

/// Response to a token request.
#[derive(Debug, Clone)]
pub struct OauthTokenResponse {
    /// Access token in signed form.
    pub access_token: SecretFromOauthClient,
    /// `Bearer`, or `DPoP` if the access token is bound to a key.
    pub token_type: &'static str,
    /// Time until the access token expires, in seconds.
    pub expires_in_s: u64,
    /// Refresh token, if the app receives one.
    pub refresh_token: Option<SecretFromOauthClient>,
    /// ID token in signed form, if the scope `openid` was granted.
    pub id_token: Option<SecretFromOauthClient>,
    /// Scopes of the access token, separated by spaces.
    pub scope: String,
    /// Type of the access token, after a token exchange.
    pub issued_type: Option<&'static str>,
}

impl OauthTokenResponse {
    /// JSON body of the response. It needs the header `Cache-Control: no-store`.
    pub fn to_json(&self) -> Value {
        let expose = SecretFromOauthClient::expose;
        let refresh_token = self.refresh_token.as_ref().map(expose);
        Value::Object(to_map(vec![
            ("access_token", json!(self.access_token.expose())),
            ("token_type", json!(self.token_type)),
            ("expires_in", json!(self.expires_in_s)),
            ("scope", json!(self.scope)),
            ("issued_token_type", json!(self.issued_type)),
            ("refresh_token", json!(refresh_token)),
            ("id_token", json!(self.id_token.as_ref().map(expose))),
        ]))
    }
}
