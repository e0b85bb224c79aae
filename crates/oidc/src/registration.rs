//! Dynamic client registration (RFC 7591). It creates no app, but hands out one that an admin has
//! prepared.

use serde::Deserialize;
use serde_json::{Value, json};

use crate::{
    OauthError, OauthErrorCode, OidcAppRegistration,
    token::{AUTHORIZATION_CODE_GRANT, REFRESH_TOKEN_GRANT},
};

/// Maximum number of redirect URIs in a request: as many as an app can have.
const REDIRECT_URIS_MAX: usize = 32;

/// The metadata of a client that wants a client id. Everything except its redirect URIs is ignored.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct RegistrationRequest {
    #[serde(default)]
    redirect_uris: Vec<String>,
}

impl RegistrationRequest {
    /// Parses the JSON body of a request.
    pub fn parse(body: &[u8]) -> Result<Self, OauthError> {
        // Serde would also read the struct from a JSON array.
        let is_object = body.trim_ascii_start().starts_with(b"{");
        let request = match serde_json::from_slice::<Self>(body) {
            Ok(request) if is_object => request,
            _ => {
                let text =
                    "The request must be a JSON object, with an array of strings as redirect_uris.";
                return Err(OauthError::new(OauthErrorCode::InvalidClientMetadata, text));
            }
        };
        if !(1..=REDIRECT_URIS_MAX).contains(&request.redirect_uris.len()) {
            let text = format!("The request needs 1 to {REDIRECT_URIS_MAX} redirect_uris.");
            return Err(OauthError::new(OauthErrorCode::InvalidRedirectUri, &text));
        }
        Ok(request)
    }

    /// The first of these apps that is public and has all requested redirect URIs.
    pub fn choose<'a>(
        &self,
        mut apps: impl Iterator<Item = &'a OidcAppRegistration>,
    ) -> Result<&'a OidcAppRegistration, OauthError> {
        let is_match = |app: &&OidcAppRegistration| {
            let mut uris = self.redirect_uris.iter();
            app.is_public && uris.all(|uri| app.has_redirect_uri(uri))
        };
        apps.find(is_match).ok_or_else(|| {
            let text = format!(
                "An admin must allow registration with these redirect URIs first (quorid app create --registration): {}",
                self.redirect_uris.join(" ")
            );
            OauthError::new(OauthErrorCode::InvalidRedirectUri, &text)
        })
    }

    /// JSON body of the response, which has the status 201.
    pub fn response(&self, app: &OidcAppRegistration) -> Value {
        let mut grant_types = vec![AUTHORIZATION_CODE_GRANT];
        grant_types.extend(app.may_refresh.then_some(REFRESH_TOKEN_GRANT));
        json!({
            "client_id": app.client_id,
            "client_name": app.name,
            "redirect_uris": self.redirect_uris,
            "token_endpoint_auth_method": "none",
            "grant_types": grant_types,
            "response_types": ["code"],
        })
    }
}
