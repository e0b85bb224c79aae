//! Pushed authorization requests (RFC 9126): an app sends its request itself, and the browser
//! carries only a reference.
//!
//! The reference is the checked request, encrypted. So any server can continue it, and only its use
//! is stored.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    AuthorizationRequest, ClusterSecret, OauthAuthorizationRequest, OauthClientCredentials,
    OauthError,
    client::CLIENT_PARAMETERS,
    code::{open_json, seal_json},
    parameters::OauthRequestParameters,
};

/// Prefix of every `request_uri`.
pub(crate) const URN: &str = "urn:ietf:params:oauth:request_uri:";
const PURPOSE: &str = "pushed request";

/// A request as an app has pushed it. Nothing in it is verified yet.
pub struct PushedSubmission {
    /// Credentials of the app.
    pub client: OauthClientCredentials,
    /// Its authorization request.
    pub request: OauthAuthorizationRequest,
}

impl PushedSubmission {
    /// Parses a request. The header is that of `Authorization`; the pairs are the fields of the
    /// form in the body.
    pub fn parse<'a>(
        authorization_header: Option<&str>,
        form: impl Iterator<Item = (Cow<'a, str>, Cow<'a, str>)>,
    ) -> Result<Self, OauthError> {
        let form: Vec<_> = form.collect();
        let credentials = OauthRequestParameters::read(form.iter().cloned(), &CLIENT_PARAMETERS);
        let client = OauthClientCredentials::parse(authorization_header, &credentials)?;
        let request =
            OauthAuthorizationRequest::for_client(client.client_id.clone(), form.into_iter());
        Ok(Self { client, request })
    }
}

/// Content of a `request_uri`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PushedRequest {
    /// Random id, by which the cluster stores that it was used.
    pub id: String,
    /// Time from which it is invalid, in ms since 1970.
    pub expires_at_ms: u64,
    /// The checked request.
    pub request: AuthorizationRequest,
}

impl PushedRequest {
    /// Time within which the browser must bring the `request_uri` to the authorization endpoint, in
    /// ms.
    pub const LIFETIME_MS: u64 = 90 * 1_000;

    /// JSON body of the response to the app, which has the status 201.
    pub fn response(&self, secret: &ClusterSecret, salt: [u8; 32]) -> Value {
        let uri = format!("{URN}{}", seal_json(secret, PURPOSE, salt, self));
        json!({ "request_uri": uri, "expires_in": Self::LIFETIME_MS / 1_000 })
    }

    /// Decrypts a `request_uri`. Returns `None` unless this cluster has issued it. The caller must
    /// check `expires_at_ms`.
    pub fn open(secret: &ClusterSecret, uri: &str) -> Option<Self> {
        open_json(secret, PURPOSE, uri.strip_prefix(URN)?).ok()
    }
}
