//! Access tokens for requests to other services, via the client credentials grant (RFC 6749,
//! section 4.4).

use std::time::Duration;

use http::{StatusCode, header};
use quorid_oidc::provider::{AuthMethod, Request};
use quorid_runtime::http_client::{Answer, Client};
use serde_json::Value;
use tokio::time::Instant;
use zeroize::Zeroizing;

use crate::reason;

/// Time before its expiry at which a token is replaced. A short-lived one is used for half of its
/// lifetime.
const RENEWAL_MARGIN: Duration = Duration::from_secs(60);
/// Assumed lifetime of a token that comes without `expires_in`.
const LIFETIME_DEFAULT: Duration = Duration::from_secs(5 * 60);
const LIFETIME_MAX: Duration = Duration::from_secs(24 * 60 * 60);
/// Errors that a token endpoint gives only to a client that it has recognised.
const ERRORS_AFTER_LOGIN: [&str; 5] = [
    "invalid_grant",
    "invalid_resource",
    "invalid_scope",
    "invalid_target",
    "unsupported_grant_type",
];

/// A client at a token endpoint.
#[derive(Clone, PartialEq, Eq)]
pub struct Credentials {
    /// URL of the token endpoint. A `grant_type` in its query replaces `client_credentials`, as
    /// Zoom needs.
    pub token_address: String,
    /// Id of the client.
    pub client_id: String,
    /// Secret of the client.
    pub client_secret: Zeroizing<String>,
    /// Scopes to ask for, separated by spaces. Empty for the endpoint's default.
    pub scope: String,
}

/// Fetches access tokens, and keeps each until shortly before it expires.
pub struct TokenSource {
    client: Client,
    credentials: Credentials,
    /// The method that the endpoint last accepted.
    method: Option<AuthMethod>,
    cached: Option<Token>,
}

struct Token {
    text: Zeroizing<String>,
    /// Time from which a new token is fetched.
    renewal: Instant,
}

/// Reason why there is no token. Its text is one line, and has no secret.
#[derive(Debug, Clone, thiserror::Error)]
#[error("no token from the token endpoint: {text}")]
pub struct Error {
    text: String,
    kind: ErrorKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ErrorKind {
    /// The endpoint is unreachable or busy.
    Unavailable,
    /// The secret is wrong, or the endpoint expects it in another place.
    Unauthenticated,
    /// The request or the answer is wrong in another way.
    Invalid,
}

impl Error {
    /// Whether a later attempt may succeed although nobody changes a setting.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        self.kind == ErrorKind::Unavailable
    }
}

impl TokenSource {
    /// Creates a source. It sends nothing yet.
    #[must_use]
    pub fn new(client: Client, credentials: Credentials) -> Self {
        Self {
            client,
            credentials,
            method: None,
            cached: None,
        }
    }

    /// Returns an access token. It consists of visible ASCII characters, so it fits into a header.
    pub async fn token(&mut self) -> Result<Zeroizing<String>, Error> {
        if let Some(token) = &self.cached
            && Instant::now() < token.renewal
        {
            return Ok(token.text.clone());
        }
        let token = self.fetch().await?;
        Ok(self.cached.insert(token).text.clone())
    }

    /// Drops the token, so that the next one is new. Call it when a service has rejected the token.
    pub fn forget(&mut self) {
        self.cached = None;
    }

    /// Fetches a new token. While it is unknown where the endpoint expects the client secret, tries
    /// the `Authorization` header first, and then the form.
    async fn fetch(&mut self) -> Result<Token, Error> {
        let mut method = self.method.unwrap_or(AuthMethod::Basic);
        let mut result = self.request(method).await;
        if self.method.is_none() && is_unauthenticated(&result) {
            method = AuthMethod::Post;
            result = self.request(method).await;
        }
        if result.is_ok() {
            self.method = Some(method);
        } else if is_unauthenticated(&result) {
            // The endpoint may expect the other method by now, so the next fetch tries both.
            self.method = None;
        }
        result
    }

    async fn request(&self, method: AuthMethod) -> Result<Token, Error> {
        let request = self.credentials.request(method);
        let mut head = http::Request::post(&request.url)
            .header(header::ACCEPT, request.accept)
            .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded")
            .header(header::USER_AGENT, "quorid");
        if let Some(authorization) = &request.authorization {
            head = head.header(header::AUTHORIZATION, authorization.as_str());
        }
        let form = request.form.as_deref().cloned().unwrap_or_default();
        // The HTTP client omits the length of an empty form, and some gateways then return 411.
        let head = head.header(header::CONTENT_LENGTH, form.len());
        let requested_at = Instant::now();
        let answer = self.client.session().send(head, form.into()).await;
        let token = answer
            .map_err(unavailable)
            .and_then(|answer| Token::parse(answer, requested_at));
        token.map_err(|error| Error {
            text: self.credentials.redact(&error.text, &request),
            ..error
        })
    }
}

impl Credentials {
    fn request(&self, method: AuthMethod) -> Request {
        let address = &self.token_address;
        let query = address.split_once('?').map_or("", |(_, query)| query);
        let mut fields = Vec::new();
        if !form_urlencoded::parse(query.as_bytes()).any(|(name, _)| name == "grant_type") {
            fields.push(("grant_type", "client_credentials"));
        }
        if !self.scope.is_empty() {
            fields.push(("scope", self.scope.as_str()));
        }
        Request::token(
            address,
            &fields,
            &self.client_id,
            &self.client_secret,
            method,
        )
    }

    /// Shortens an error text to one line and removes the client secret, which the text may quote
    /// either as it is or as `request` has encoded it.
    fn redact(&self, text: &str, request: &Request) -> String {
        let secret = self.client_secret.as_str();
        let encoded: Zeroizing<String> = Zeroizing::new(match &request.authorization {
            Some(header) => header.trim_start_matches("Basic ").to_owned(),
            None => form_urlencoded::byte_serialize(secret.as_bytes()).collect(),
        });
        if encoded.is_empty() {
            return reason(text, secret);
        }
        reason(&text.replace(encoded.as_str(), "..."), secret)
    }
}

impl Token {
    /// Reads the answer to a request that began at `requested_at` (RFC 6749, sections 5.1 and 5.2).
    fn parse(answer: Answer, requested_at: Instant) -> Result<Self, Error> {
        let body = Zeroizing::new(answer.body.map_err(unavailable)?);
        let body: Value = serde_json::from_slice(&body).unwrap_or_default();
        let text = body["access_token"].as_str().unwrap_or_default();
        if !answer.status.is_success() || body["error"].is_string() {
            return Err(error_from_response(answer.status, &body));
        }
        if text.is_empty() || !text.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(Error {
                text: "its response has no valid access_token; check its URL".to_owned(),
                kind: ErrorKind::Invalid,
            });
        }
        // The older endpoint of Entra ID sends the number as a string.
        let seconds = &body["expires_in"];
        let seconds = seconds.as_f64().or_else(|| seconds.as_str()?.parse().ok());
        let lifetime = seconds
            .and_then(|seconds| Duration::try_from_secs_f64(seconds).ok())
            .map_or(LIFETIME_DEFAULT, |lifetime| lifetime.min(LIFETIME_MAX));
        Ok(Self {
            text: Zeroizing::new(text.to_owned()),
            renewal: requested_at + lifetime - RENEWAL_MARGIN.min(lifetime / 2),
        })
    }
}

fn is_unauthenticated(result: &Result<Token, Error>) -> bool {
    matches!(result, Err(error) if error.kind == ErrorKind::Unauthenticated)
}

fn unavailable(error: quorid_runtime::http_client::Error) -> Error {
    Error {
        text: error.to_string(),
        kind: ErrorKind::Unavailable,
    }
}

fn error_from_response(status: StatusCode, body: &Value) -> Error {
    let code = body["error"].as_str().unwrap_or_default();
    let kind = match status.as_u16() {
        408 | 429 | 500.. => ErrorKind::Unavailable,
        // Any of these may mean a failed client authentication, unless the error code rules that
        // out. A 200 gets here only if its body has an `error`.
        200 | 400 | 401 | 403 if !ERRORS_AFTER_LOGIN.contains(&code) => ErrorKind::Unauthenticated,
        _ => ErrorKind::Invalid,
    };
    let mut text = format!("it returned {status}");
    // Zoom calls the description `reason`.
    for key in ["error", "error_description", "reason"] {
        if let Some(detail) = body[key].as_str() {
            text = format!("{text}: {detail}");
        }
    }
    Error { text, kind }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use quorid_runtime::seams::TcpNetwork;
    use serde_json::json;
    use tokio::{
        io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
        net::TcpListener,
        sync::mpsc,
    };

    use super::*;

    const BASIC: &str = "/token Basic aWQ6czNjcmV0JTJCJTJG grant_type=client_credentials&scope=a+b";
    const POST: &str =
        "/token - grant_type=client_credentials&scope=a+b&client_id=id&client_secret=s3cret%2B%2F";

    /// A source, and the requests that its endpoint has got: target, authorization and form.
    struct Fixture {
        source: TokenSource,
        requests: mpsc::UnboundedReceiver<String>,
    }

    impl Fixture {
        async fn new(target: &str, answers: Vec<(u16, Value)>) -> Self {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let credentials = Credentials {
                token_address: format!("http://{}{target}", listener.local_addr().unwrap()),
                client_id: "id".to_owned(),
                client_secret: Zeroizing::new("s3cret+/".to_owned()),
                scope: "a b".to_owned(),
            };
            let (sender, requests) = mpsc::unbounded_channel();
            tokio::spawn(async move {
                for (status, body) in answers {
                    let mut stream = BufReader::new(listener.accept().await.unwrap().0);
                    let mut head = String::new();
                    while !head.ends_with("\r\n\r\n") {
                        assert!(stream.read_line(&mut head).await.unwrap() > 0);
                    }
                    let header = |name| head.lines().find_map(|line| line.strip_prefix(name));
                    let mut form = vec![0; header("content-length: ").unwrap().parse().unwrap()];
                    stream.read_exact(&mut form).await.unwrap();
                    let target = head.split(' ').nth(1).unwrap();
                    let authorization = header("authorization: ").unwrap_or("-");
                    let form = String::from_utf8(form).unwrap();
                    sender
                        .send(format!("{target} {authorization} {form}"))
                        .unwrap();
                    let answer = format!("HTTP/1.1 {status} X\r\nConnection: close\r\n\r\n{body}");
                    stream.write_all(answer.as_bytes()).await.unwrap();
                }
            });
            let source = TokenSource::new(Client::new(Arc::new(TcpNetwork), None), credentials);
            Self { source, requests }
        }

        /// The token or the error, and the requests that it took.
        async fn token(&mut self) -> (String, Vec<String>) {
            let result = self.source.token().await;
            let text = result.map_or_else(|error| error.text, |token| token.to_string());
            let requests = std::iter::from_fn(|| self.requests.try_recv().ok());
            (text, requests.collect())
        }
    }

    fn granted(token: &str) -> (u16, Value) {
        (200, json!({"access_token": token, "expires_in": 3600}))
    }

    fn outcome(text: &str, requests: &[&str]) -> (String, Vec<String>) {
        (
            text.to_owned(),
            requests.iter().map(ToString::to_string).collect(),
        )
    }

    #[tokio::test]
    async fn a_token_is_kept_until_it_is_due_or_forgotten() {
        let answers = ["one", "two", "three"].map(granted);
        let mut fixture = Fixture::new("/token", answers.into()).await;
        assert_eq!(fixture.token().await, outcome("one", &[BASIC]));
        assert_eq!(fixture.token().await, outcome("one", &[]));
        fixture.source.forget();
        assert_eq!(fixture.token().await, outcome("two", &[BASIC]));
        fixture.source.cached.as_mut().unwrap().renewal = Instant::now();
        assert_eq!(fixture.token().await, outcome("three", &[BASIC]));
    }

    #[tokio::test]
    async fn the_method_that_the_endpoint_takes_is_remembered_until_it_fails() {
        let refused = (401, json!({"error": "invalid_client"}));
        let answers = vec![
            refused.clone(),
            granted("one"),
            (503, json!({})),
            refused,
            granted("two"),
        ];
        let mut fixture = Fixture::new("/token", answers).await;
        for expected in [
            outcome("one", &[BASIC, POST]),
            outcome("it returned 503 Service Unavailable", &[POST]),
            outcome("it returned 401 Unauthorized: invalid_client", &[POST]),
            outcome("two", &[BASIC]),
        ] {
            assert_eq!(fixture.token().await, expected);
            fixture.source.forget();
        }
    }

    #[tokio::test]
    async fn a_grant_type_in_the_address_is_the_only_one() {
        let target = "/token?grant_type=account_credentials&account_id=7";
        let mut fixture = Fixture::new(target, vec![granted("one")]).await;
        fixture.source.credentials.scope.clear();
        let request = format!("{target} Basic aWQ6czNjcmV0JTJCJTJG ");
        assert_eq!(fixture.token().await, outcome("one", &[&request]));
    }

    #[tokio::test]
    async fn an_error_is_one_line_without_the_secret() {
        let answers = [
            ("invalid_scope", "s3cret+/\r\naWQ6czNjcmV0JTJCJTJG"),
            ("invalid_client", ""),
            ("invalid_client", "s3cret%2B%2F"),
        ];
        let answers =
            answers.map(|(code, text)| (400, json!({"error": code, "error_description": text})));
        let mut fixture = Fixture::new("/token", answers.into()).await;
        for expected in [
            outcome(
                "it returned 400 Bad Request: invalid_scope: ...  ...",
                &[BASIC],
            ),
            outcome(
                "it returned 400 Bad Request: invalid_client: ...",
                &[BASIC, POST],
            ),
        ] {
            assert_eq!(fixture.token().await, expected);
        }
    }

    #[test]
    fn a_token_is_renewed_before_it_expires() {
        for (body, renewal_s) in [
            (json!({"access_token": "a", "expires_in": 3600}), Some(3540)),
            (
                json!({"access_token": "a", "expires_in": "3600"}),
                Some(3540),
            ),
            (json!({"access_token": "a", "expires_in": 10}), Some(5)),
            (
                json!({"access_token": "a", "expires_in": 1e15}),
                Some(86_340),
            ),
            (json!({"access_token": "a", "expires_in": -1}), Some(240)),
            (json!({"access_token": "a"}), Some(240)),
            (json!({"access_token": "a\r\nb"}), None),
            (json!("a page"), None),
        ] {
            let answer = Answer {
                status: StatusCode::OK,
                headers: http::HeaderMap::new(),
                body: Ok(body.to_string().into()),
            };
            let requested_at = Instant::now();
            let token = Token::parse(answer, requested_at).ok();
            assert_eq!(
                token.map(|token| (token.renewal - requested_at).as_secs()),
                renewal_s,
                "{body}"
            );
        }
    }
}
