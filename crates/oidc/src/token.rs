//! Requests that apps send to the server themselves: for tokens, introspection, revocation, user data and devices.

use std::borrow::Cow;

use serde_json::{Map, Value, json};

use crate::{
    OauthClientCredentials, OauthError, OauthErrorCode, OauthScopeSet, SecretFromOauthClient,
    client::CLIENT_PARAMETERS,
    parameters::{
        OauthRequestParameters, ParameterSpec, TOKEN_BYTES_MAX, URI_BYTES_MAX, WORD_BYTES_MAX,
    },
};

pub(crate) const AUTHORIZATION_CODE_GRANT: &str = "authorization_code";
pub(crate) const REFRESH_TOKEN_GRANT: &str = "refresh_token";
pub(crate) const DEVICE_CODE_GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";

/// Request for tokens.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct OauthTokenRequest {
    /// Client id and secret of the app. The caller must verify them before it uses `grant`.
    pub client: OauthClientCredentials,
    /// Code or refresh token that the app exchanges for new tokens.
    pub grant: OauthGrantToRedeem,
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
}

/// Reads the `known` parameters of a form, and those with which the app authenticates.
fn read_form<'a>(
    pairs: impl Iterator<Item = (Cow<'a, str>, Cow<'a, str>)>,
    known: &[ParameterSpec],
) -> OauthRequestParameters {
    OauthRequestParameters::read(pairs, &[&CLIENT_PARAMETERS, known].concat())
}

impl OauthTokenRequest {
    /// Parses a request. The header is that of `Authorization`; the pairs are the fields of the form in the body.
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
            ("scope", URI_BYTES_MAX),
            ("device_code", TOKEN_BYTES_MAX),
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
            Some(other) => {
                let text = format!("The grant_type {other} is not supported.");
                return Err(OauthError::new(OauthErrorCode::UnsupportedGrantType, &text));
            }
            None => {
                let text = "The request lacks the parameter grant_type.";
                return Err(OauthError::new(OauthErrorCode::InvalidRequest, text));
            }
        };
        Ok(Self { client, grant })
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
    /// Parses a request. The header is that of `Authorization`; the pairs are the fields of the form in the body. The
    /// type of a token is visible in the token itself, so `token_type_hint` is ignored.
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
    /// Requested OAuth scopes that this server supports. Never empty.
    pub scopes: OauthScopeSet,
}

impl DeviceAuthorizationRequest {
    /// Parses a request. The header is that of `Authorization`; the pairs are the fields of the form in the body.
    pub fn parse<'a>(
        authorization_header: Option<&str>,
        form: impl Iterator<Item = (Cow<'a, str>, Cow<'a, str>)>,
    ) -> Result<Self, OauthError> {
        let form = read_form(form, &[("scope", URI_BYTES_MAX)]);
        let client = OauthClientCredentials::parse(authorization_header, &form)?;
        let scopes = OauthScopeSet::parse(form.get("scope")?.unwrap_or_default());
        if scopes.is_empty() {
            let text = "The request has no known scope. Add openid to the scopes of the app.";
            return Err(OauthError::new(OauthErrorCode::InvalidScope, text));
        }
        Ok(Self { client, scopes })
    }
}

/// Reads the access token of a request for user data, from the header `Authorization` or the form field `access_token`
/// (RFC 6750). The form is empty for a GET request.
pub fn bearer_token<'a>(
    authorization_header: Option<&str>,
    form: impl Iterator<Item = (Cow<'a, str>, Cow<'a, str>)>,
) -> Result<SecretFromOauthClient, OauthError> {
    let form = OauthRequestParameters::read(form, &[("access_token", TOKEN_BYTES_MAX)]);
    let header = authorization_header.and_then(|header| {
        let (scheme, token) = header.trim().split_once(' ')?;
        scheme.eq_ignore_ascii_case("Bearer").then(|| token.trim())
    });
    match (header, form.secret("access_token")?) {
        (Some(_), Some(_)) => {
            let text = "The access token is in the header and in the form. Send it once.";
            Err(OauthError::new(OauthErrorCode::InvalidRequest, text))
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

/// Answer to a token request.
#[derive(Debug, Clone)]
pub struct OauthTokenResponse {
    /// Access token in signed form.
    pub access_token: SecretFromOauthClient,
    /// Time until the access token expires, in seconds.
    pub expires_in_s: u64,
    /// Refresh token, if the app receives one.
    pub refresh_token: Option<SecretFromOauthClient>,
    /// ID token in signed form, if the scope `openid` was granted.
    pub id_token: Option<SecretFromOauthClient>,
    /// OAuth scopes that the issued access token grants.
    pub scopes: OauthScopeSet,
}

impl OauthTokenResponse {
    /// JSON body of the response. It needs the header `Cache-Control: no-store`.
    pub fn to_json(&self) -> Value {
        let mut body = Map::new();
        body.insert("access_token".to_owned(), json!(self.access_token.expose()));
        body.insert("token_type".to_owned(), json!("Bearer"));
        body.insert("expires_in".to_owned(), json!(self.expires_in_s));
        body.insert("scope".to_owned(), json!(self.scopes.to_string()));
        for (name, token) in [
            ("refresh_token", &self.refresh_token),
            ("id_token", &self.id_token),
        ] {
            if let Some(token) = token {
                body.insert(name.to_owned(), json!(token.expose()));
            }
        }
        Value::Object(body)
    }
}
