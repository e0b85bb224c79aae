//! Quorid as the client of another provider: the messages of a login there, and the verification of
//! its tokens.
//!
//! 1. [`Metadata`] and [`KeySet`] describe the provider.
//! 2. [`Login::authorization_url`] sends the browser there, and [`Login::code`] reads what it
//!    brings back.
//! 3. [`Login::token_request`] redeems the code, and [`Login::verify`] checks the ID token.
//! 4. [`Identity`] has the user's claims. GitHub has no ID token, so [`github`] makes them from its
//!    API.

#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzzing;
pub mod github;
mod identity;
pub(crate) mod keys;
mod login;
mod metadata;
mod quirk;
mod settings;
#[cfg(test)]
mod tests;
mod token;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Map, Value};
use zeroize::Zeroizing;

pub use self::{
    identity::Identity,
    keys::KeySet,
    login::{Login, Tokens},
    metadata::Metadata,
    quirk::Quirk,
    settings::{Preset, Settings},
    token::WorkloadToken,
};

/// The members of a JSON object.
pub type Claims = Map<String, Value>;

/// Longest text of a provider that a message quotes, in characters.
const QUOTED_CHARS_MAX: usize = 200;

/// Characters that are encoded in Basic credentials (RFC 6749, section 2.3.1). Some providers do
/// not decode them, so as few as possible are encoded.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

/// Reason why a provider's response is rejected. The messages tell an admin what to change, and
/// contain no secrets.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// No known key verifies the token. The provider may have a new one.
    #[error(
        "the token is not signed by any key of the identity provider; check its issuer, or its stored keys"
    )]
    UnknownKey,
    /// The token endpoint does not accept the code, perhaps because another server has redeemed it.
    #[error(
        "the identity provider rejected the code{0}; check the redirect URI registered there for this site"
    )]
    CodeRefused(String),
    /// The user has declined the login, or the provider does not let them use this site.
    #[error("the identity provider returned access_denied{0}")]
    Denied(String),
    /// The user does not have the claim values that the provider's setting `provider_admits`
    /// requires for a login.
    #[error("{0}")]
    NotAdmitted(String),
    /// A document, a token or a setting is wrong.
    #[error("{0}")]
    Invalid(String),
}

/// The place of the client secret in a token request (RFC 6749, section 2.3.1).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AuthMethod {
    /// The header `Authorization`.
    Basic,
    /// The form.
    Post,
}

/// A request to a provider. It is a POST if it has a form.
pub struct Request {
    /// Absolute URL.
    pub url: String,
    /// Value of the header `Accept`.
    pub accept: &'static str,
    /// Value of the header `Authorization`.
    pub authorization: Option<Zeroizing<String>>,
    /// URL-encoded body.
    pub form: Option<Zeroizing<String>>,
}

impl Request {
    /// Creates a request for a public document.
    pub fn get(url: impl Into<String>) -> Self {
        Self {
            url: url.into(),
            accept: "application/json",
            authorization: None,
            form: None,
        }
    }

    /// Creates a request for a key set. Kubernetes does not serve one as plain JSON.
    pub fn keys(url: &str) -> Self {
        Self {
            accept: "application/json, application/jwk-set+json",
            ..Self::get(url)
        }
    }

    /// Creates a request to a token endpoint, with `fields` and the client's authentication.
    pub fn token(
        url: &str,
        fields: &[(&str, &str)],
        client_id: &str,
        secret: &str,
        method: AuthMethod,
    ) -> Self {
        let mut form = form_urlencoded::Serializer::new(String::new());
        form.extend_pairs(fields);
        let authorization = match method {
            AuthMethod::Basic => {
                let [id, secret] =
                    [client_id, secret].map(|part| utf8_percent_encode(part, RESERVED));
                let pair = Zeroizing::new(format!("{id}:{secret}"));
                Some(Zeroizing::new(format!(
                    "Basic {}",
                    BASE64_STANDARD.encode(&*pair)
                )))
            }
            AuthMethod::Post => {
                form.extend_pairs([("client_id", client_id), ("client_secret", secret)]);
                None
            }
        };
        Self {
            authorization,
            form: Some(Zeroizing::new(form.finish())),
            ..Self::get(url)
        }
    }
}

fn invalid<T>(why: impl Into<String>) -> Result<T, Error> {
    Err(Error::Invalid(why.into()))
}

/// Reads a JSON object. `what` names it in the error.
fn object(json: &[u8], what: &str) -> Result<Claims, Error> {
    serde_json::from_slice(json).or_else(|_| invalid(format!("{what} is not a JSON object")))
}

/// The value of a string member; empty if it is missing or has another type.
fn text<'a>(claims: &'a Claims, name: &str) -> &'a str {
    claims.get(name).and_then(Value::as_str).unwrap_or_default()
}

/// Shortens a provider's text for a message, and keeps it on one line.
fn quoted(text: &str) -> String {
    let shown: String = text
        .chars()
        .filter(|c| !c.is_control() && *c != '`')
        .take(QUOTED_CHARS_MAX)
        .collect();
    format!("`{shown}`")
}
