//! OpenID Connect logout: an app's logout request, and the back-channel tokens that notify other
//! apps.

use std::borrow::Cow;

use serde_json::{Map, Value, json};

use crate::{
    OauthError, OidcAppRegistration, OidcIssuerUrl,
    claims::to_map,
    parameters::{OauthRequestParameters, TOKEN_BYTES_MAX, URI_BYTES_MAX, WORD_BYTES_MAX},
    redirect_uri_matches,
    response::{append, append_to_page},
};

/// Lifetime of a back-channel logout token, in ms. OpenID Connect recommends two minutes at most.
const LOGOUT_TOKEN_LIFETIME_MS: u64 = 2 * 60 * 1_000;

/// Request of an app to log a user out, which a browser brings (RP-initiated logout).
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct OidcLogoutRequest {
    /// ID token of the user to log out. It is not verified; see [`crate::IdTokenHintClaims`].
    /// Without it, the user must confirm the logout.
    pub id_token_hint: Option<String>,
    /// The app's hint about who is logging out, such as a username.
    pub logout_hint: Option<String>,
    /// Client id of the app. The ID token names the app too.
    pub client_id: Option<String>,
    /// URL to which the browser should be redirected after the logout.
    pub post_logout_redirect_uri: Option<String>,
    /// Opaque `state` value, which is returned to the app unchanged after the logout.
    pub state: Option<String>,
    /// Language tags in the order of preference.
    pub ui_locales: Vec<String>,
}

impl OidcLogoutRequest {
    /// Parses a logout request. Errors are shown to the user, not sent to the app.
    pub fn parse<'a>(
        pairs: impl Iterator<Item = (Cow<'a, str>, Cow<'a, str>)>,
    ) -> Result<Self, OauthError> {
        let known = [
            ("id_token_hint", TOKEN_BYTES_MAX),
            ("logout_hint", WORD_BYTES_MAX),
            ("client_id", WORD_BYTES_MAX),
            ("post_logout_redirect_uri", URI_BYTES_MAX),
            ("state", URI_BYTES_MAX),
            ("ui_locales", WORD_BYTES_MAX),
        ];
        let parameters = OauthRequestParameters::read(pairs, &known);
        let ui_locales = parameters.words("ui_locales")?;
        Ok(Self {
            id_token_hint: parameters.text("id_token_hint")?,
            logout_hint: parameters.text("logout_hint")?,
            client_id: parameters.text("client_id")?,
            post_logout_redirect_uri: parameters.text("post_logout_redirect_uri")?,
            state: parameters.text("state")?,
            ui_locales,
        })
    }

    /// Value of the header `Location` that returns the browser to the app after the logout. `None`
    /// if `post_logout_redirect_uri` is missing or not registered; the browser is not redirected
    /// then.
    pub fn location(&self, app: &OidcAppRegistration) -> Option<String> {
        let uri = self.post_logout_redirect_uri.as_ref()?;
        let is_registered = app
            .logout_uris
            .iter()
            .any(|known| redirect_uri_matches(known, uri));
        let state = self.state.clone().map(|state| ("state", state));
        // An app that allows path wildcards may also return to any page below one of its redirect
        // URIs.
        if !is_registered && app.has_page(uri) {
            return Some(append_to_page(uri, '?', state.as_slice()));
        }
        is_registered.then(|| append(uri, '?', state.as_slice()))
    }
}

/// Claims of a back-channel logout token for one app. They are signed with the type
/// [`crate::LOGOUT_TOKEN_TYPE`]. `id` becomes the `jti` and must be unique. Without a `subject`,
/// the app identifies the login by `session_id` alone.
pub fn logout_token_claims(
    issuer: &OidcIssuerUrl,
    client_id: &str,
    subject: Option<&str>,
    session_id: &str,
    id: &str,
    issued_at_ms: u64,
) -> Map<String, Value> {
    to_map(vec![
        ("iss", json!(issuer.as_str())),
        ("sub", json!(subject)),
        ("aud", json!(client_id)),
        ("iat", json!(issued_at_ms / 1_000)),
        (
            "exp",
            json!(issued_at_ms.saturating_add(LOGOUT_TOKEN_LIFETIME_MS) / 1_000),
        ),
        ("jti", json!(id)),
        ("sid", json!(session_id)),
        (
            "events",
            json!({ "http://schemas.openid.net/event/backchannel-logout": {} }),
        ),
    ])
}
