//! The connection to a SCIM server (RFC 7644), and what is known about its features.
//!
//! Many servers implement only a part of SCIM. An admin can declare features unsupported in
//! `options.missing_features`. The other fields of [`Remote`] record what responses have shown.

use http::{Method, Request, StatusCode, header};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use quorid_directory::provisioning::{Feature, Features, Options, Progress};
use quorid_runtime::http_client::{Answer, Client, Error, Session};
use quorid_service::provisioning::DecryptedTarget;
use serde_json::{Value, json};
use tokio::{sync::watch, time::Instant};
use zeroize::Zeroizing;

use crate::{
    oauth::{Credentials, TokenSource},
    provisioning::failure::{Blame, Failure},
};

const MEDIA_TYPE: &str = "application/scim+json";
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

/// A target's SCIM server.
pub(super) struct Remote {
    session: Session,
    address: String,
    login: Login,
    pub(super) options: Options,
    /// Features that seem unsupported, because an alternative worked instead. Requests that need
    /// them are tried last.
    pub(super) lacks: Features,
    /// Features that have worked since this task began.
    pub(super) proven: Features,
    /// Whether the target has ever returned a user for `GET /Users/ID`.
    pub(super) shows_by_id: bool,
    /// Whether it has ever returned a user in a list response.
    pub(super) shows_in_lists: bool,
    /// Whether it has returned a newly created user with the `externalId` that was sent.
    pub(super) keeps_external_id: bool,
    /// Whether a removal of members by value has removed others too.
    pub(super) misreads_values: bool,
    /// Time at which the last request was sent.
    pub(super) last_request: watch::Sender<Instant>,
}

/// Source of the bearer token.
enum Login {
    Token(Zeroizing<String>),
    Oauth(Box<TokenSource>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    User,
    Group,
}

impl Kind {
    pub(super) fn path(self) -> &'static str {
        match self {
            Self::User => "/Users",
            Self::Group => "/Groups",
        }
    }

    pub(super) fn name_attribute(self) -> &'static str {
        match self {
            Self::User => "userName",
            Self::Group => "displayName",
        }
    }

    pub(super) fn schema(self) -> &'static str {
        match self {
            Self::User => "urn:ietf:params:scim:schemas:core:2.0:User",
            Self::Group => "urn:ietf:params:scim:schemas:core:2.0:Group",
        }
    }

    pub(super) fn location(self, id: &str) -> String {
        format!("{}/{}", self.path(), encode(id))
    }
}

impl Remote {
    /// `progress` has what earlier tasks for this target have learned about its features.
    pub(super) fn new(client: &Client, mut target: DecryptedTarget, progress: &Progress) -> Self {
        // The first secret is the current one.
        let (secret, _) = target.secrets.swap_remove(0);
        let login = match target.options.oauth.clone() {
            None => Login::Token(secret),
            Some(oauth) => {
                let credentials = Credentials {
                    token_address: oauth.token_address,
                    client_id: oauth.client_id,
                    client_secret: secret,
                    scope: oauth.scope,
                };
                Login::Oauth(Box::new(TokenSource::new(client.clone(), credentials)))
            }
        };
        Self {
            session: client.session(),
            address: target.address.trim_end_matches('/').to_owned(),
            login,
            options: target.options,
            lacks: progress.missing_features,
            shows_by_id: progress.shows_by_id,
            shows_in_lists: progress.shows_in_lists,
            proven: Features::default(),
            keeps_external_id: false,
            misreads_values: false,
            last_request: watch::Sender::new(Instant::now()),
        }
    }

    /// Copies what was learnt about the target, for later tasks.
    pub(super) fn save(&self, progress: &mut Progress) {
        progress.missing_features = self.lacks;
        progress.shows_by_id = self.shows_by_id;
        progress.shows_in_lists = self.shows_in_lists;
    }

    /// Whether the admin or an earlier request says that the target lacks a feature.
    pub(super) fn is_lacking(&self, feature: Feature) -> bool {
        self.options
            .missing_features
            .union(self.lacks)
            .contains(feature)
    }

    /// Records that a request that needs the feature has worked.
    pub(super) fn prove(&mut self, feature: Feature) {
        self.lacks.remove(feature);
        self.proven.insert(feature);
    }

    /// Marks a feature as missing, unless it has worked before: then its request was rejected for
    /// its content.
    pub(super) fn note_refused(&mut self, feature: Feature) {
        if !self.proven.contains(feature) {
            self.lacks.insert(feature);
        }
    }

    /// Whether a failure may mean that the target lacks a feature. Some servers return 500 for
    /// requests that they do not support.
    pub(super) fn may_lack(&self, feature: Feature, failure: &Failure) -> bool {
        if failure.blame == Blame::Target {
            return false;
        }
        match failure.status.map(|status| status.as_u16()) {
            Some(400 | 405 | 412 | 415 | 422 | 501) => true,
            Some(500) => !self.proven.contains(feature),
            _ => false,
        }
    }

    /// Asks `/ServiceProviderConfig` whether `PATCH` is supported. Many servers have no such
    /// endpoint, which is not an error. Filters are not read from it, as some servers understate
    /// them.
    pub(super) async fn read_configuration(&mut self) -> Result<(), Failure> {
        match self.get("/ServiceProviderConfig").await {
            Ok(configuration) if configuration["patch"]["supported"] == false => {
                self.note_refused(Feature::Patch);
            }
            Err(failure) if failure.blame == Blame::Target => return Err(failure),
            Ok(_) | Err(_) => {}
        }
        Ok(())
    }

    pub(super) async fn get(&mut self, path: &str) -> Result<Value, Failure> {
        self.request(Method::GET, path, None).await
    }

    pub(super) async fn post(&mut self, kind: Kind, body: Value) -> Result<Value, Failure> {
        self.request(Method::POST, kind.path(), Some(body)).await
    }

    pub(super) async fn patch(
        &mut self,
        path: &str,
        operations: Vec<Value>,
    ) -> Result<Value, Failure> {
        let body = json!({"schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"], "Operations": operations});
        self.request(Method::PATCH, path, Some(body)).await
    }

    /// Sends a request. Returns `null` if the response has no body, or is a group too large to
    /// read.
    pub(super) async fn request(
        &mut self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> Result<Value, Failure> {
        let body = body.map(|body| body.to_string()).unwrap_or_default();
        let mut sent = self.exchange(&method, path, &body).await;
        // The token may have been revoked before its expiry.
        if let (Err(failure), Login::Oauth(tokens)) = (&sent, &mut self.login)
            && failure.is(StatusCode::UNAUTHORIZED)
        {
            tokens.forget();
            sent = self.exchange(&method, path, &body).await;
        }
        match sent?.body {
            Ok(body) if body.is_empty() => Ok(Value::Null),
            // A login page that answers everything with 200 must not count as a confirmation.
            Ok(body) => serde_json::from_slice(&body)
                .ok()
                .filter(Value::is_object)
                .ok_or_else(|| invalid_response("is not a JSON object")),
            Err(Error::TooLarge) if path.starts_with("/Groups/") => Ok(Value::Null),
            Err(error) => Err(Failure::new(Blame::Unclear, error.to_string())),
        }
    }

    /// Sends a request once, and returns the response if its status is 2xx. The response's `body`
    /// is an error if it could not be read.
    async fn exchange(
        &mut self,
        method: &Method,
        path: &str,
        body: &str,
    ) -> Result<Answer, Failure> {
        self.last_request.send_replace(Instant::now());
        let token = match &mut self.login {
            Login::Token(token) => token.clone(),
            Login::Oauth(tokens) => {
                let token = tokens.token().await;
                token.map_err(|error| Failure::new(Blame::Target, error.to_string()))?
            }
        };
        let mut head = Request::builder()
            .method(method)
            .uri(format!("{}{path}", self.address))
            .header(
                header::AUTHORIZATION,
                format!("Bearer {}", token.as_str()).into_bytes(),
            )
            .header(header::ACCEPT, MEDIA_TYPE)
            .header(header::USER_AGENT, "quorid");
        if !body.is_empty() {
            head = head.header(header::CONTENT_TYPE, MEDIA_TYPE);
        }
        let sent = self.session.send(head, body.to_owned().into()).await;
        Failure::check(sent, &[token.as_str()])
    }
}

pub(super) fn encode(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

pub(super) fn invalid_response(what: &str) -> Failure {
    Failure::new(
        Blame::Unclear,
        format!("its response {what}; check that the URL is the SCIM base URL"),
    )
}
