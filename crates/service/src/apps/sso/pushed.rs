//! Pushed authorization requests (RFC 9126). A push stores nothing, because the `request_uri`
//! contains the encrypted request. Using the URI proposes one command, so that it works only once.

use quorid_directory::{Assertion, NEEDS_PUSHED_REQUESTS, Operation, StateView as _, Time};
use quorid_oidc::{
    AuthorizationRequest, OauthAuthorizationError, OauthAuthorizationRequest, OauthError,
    OauthErrorCode, PushedRequest,
};
use serde_json::Value;

use super::{AuthenticatedClient, CurrentIssuer, GrantError, Sso, SsoApp};
use crate::Caller;

impl Sso<'_> {
    /// Checks the request that an app has pushed, and returns the response with its `request_uri`.
    pub fn push_request(
        self,
        issuer: &CurrentIssuer,
        client: &AuthenticatedClient,
        sent: &OauthAuthorizationRequest,
    ) -> Result<Value, GrantError> {
        let invalid = |text: &str| OauthError::new(OauthErrorCode::InvalidRequest, text);
        if sent.pushed_uri().is_some() {
            return Err(invalid("A pushed request must not have a request_uri.").into());
        }
        let app = &client.app;
        let mut request = sent.check(&app.registration).map_err(|error| match error {
            OauthAuthorizationError::Page(fault) => {
                invalid(&format!("The request was rejected: {fault}."))
            }
            OauthAuthorizationError::Redirect { error, .. } => error,
        })?;
        self.choose_login_apis(app, sent, &mut request)?;
        // A DPoP proof binds the request to its key. A `dpop_jkt` in the request must name that
        // key.
        if let Some(proved_key) = &client.proof_key {
            if let Some(dpop_jkt) = &request.proof_key
                && dpop_jkt != proved_key
            {
                let text = "The dpop_jkt does not match the key of the DPoP proof.";
                return Err(OauthError::new(OauthErrorCode::InvalidDpopProof, text).into());
            }
            request.proof_key = Some(proved_key.clone());
        }
        let pushed = PushedRequest {
            id: self.new_token_id(),
            expires_at_ms: self.service.clock.now().0 + PushedRequest::LIFETIME_MS,
            request,
        };
        Ok(pushed.response(&issuer.secret, self.service.random_bytes()))
    }

    /// Decrypts a `request_uri`. `None` unless this app has pushed it, under this client id.
    #[must_use]
    pub fn open_pushed_request(
        self,
        issuer: &CurrentIssuer,
        app: &SsoApp,
        uri: &str,
    ) -> Option<PushedRequest> {
        PushedRequest::open(&issuer.secret, uri)
            .filter(|pushed| pushed.request.client_id == app.registration.client_id)
    }

    /// Uses up a pushed request. Fails if it was used before at any server, or has expired.
    pub async fn use_pushed_request(
        self,
        caller: &Caller,
        app: &SsoApp,
        pushed: &PushedRequest,
    ) -> Result<(), GrantError> {
        let expires = Time(pushed.expires_at_ms);
        // The use is recorded in the table that prevents the replay of client assertions.
        let used = Assertion::new(&app.id, &format!("pushed request {}", pushed.id), expires);
        // The state machine rejects an expired or used request too. But each attempt would cost a
        // log entry, and anybody who has seen the URI can repeat it.
        if expires <= self.service.clock.now()
            || self.service.node.read()?.assertion(&used.id)?.is_some()
        {
            return Err(GrantError::UsedRequest);
        }
        let operation = Operation::UseAssertion(used);
        self.use_up(caller, operation, |_| GrantError::UsedRequest)
            .await
    }

    /// Accepts a request that was not pushed, but sent through the browser, and stores the scopes
    /// and APIs that `sent` asks for in `request`. Fails if the app must push its requests.
    pub fn accept_direct_request(
        self,
        app: &SsoApp,
        sent: &OauthAuthorizationRequest,
        request: &mut AuthorizationRequest,
    ) -> Result<(), GrantError> {
        if app.account.is_set(NEEDS_PUSHED_REQUESTS) {
            let text = "This app must push its authorization requests (RFC 9126).";
            return Err(OauthError::new(OauthErrorCode::InvalidRequest, text).into());
        }
        self.choose_login_apis(app, sent, request)
    }
}
