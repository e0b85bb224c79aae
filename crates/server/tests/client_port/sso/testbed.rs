//! Test fixture for single sign-on: servers, a user, and apps that the user logs in to.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use http::{Request, Response, StatusCode};
use http_body_util::BodyExt as _;
use hyper::client::conn::http2::SendRequest;
use quorid_api::proto::{
    Account, Attribute, ChangeSsoRequest, CreateAccountRequest, CreateTokenRequest,
    GetServerRequest, groups_client::GroupsClient, sso_client::SsoClient,
    tokens_client::TokensClient,
};
use quorid_directory::FeatureLevel;
use quorid_runtime::{
    access::AccessMode,
    seams::{Executor, SystemThreadExecutor},
};
use quorid_service::SsoAvailability;
use ring::signature::{
    ECDSA_P256_SHA256_FIXED, RSA_PKCS1_2048_8192_SHA256, RsaPublicKeyComponents, UnparsedPublicKey,
};
use serde_json::Value;
use tonic::transport::Channel;

use super::browser::SsoTestBrowser;
use crate::{
    permissions::{group, join},
    support::{TestServer, accounts, basic, change_setting, cluster},
};

pub(super) const ISSUER: &str = "https://id.example.org";
/// OAuth redirect URI of both test apps.
pub(super) const CALLBACK: &str = "https://git.example.org/callback";
/// Post-logout redirect URI of both test apps.
pub(super) const AFTER_LOGOUT: &str = "https://git.example.org/bye";
/// PKCE verifier and its challenge, from RFC 7636, appendix B.
pub(super) const VERIFIER: &str = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk";
const CHALLENGE: &str = "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM";

/// HTTP/2 connection of a browser or an app to one server.
#[derive(Clone)]
pub(super) struct SsoTestHttpClient(pub(super) SendRequest<String>);

impl SsoTestHttpClient {
    /// Sends a request and returns the whole response. Headers without a value are left out.
    ///
    /// Like a real client, it repeats a request that the server cannot answer now: on a busy
    /// machine, the servers may elect another leader during the test.
    pub(super) async fn send(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> Response<String> {
        let deadline = Instant::now() + Duration::from_secs(30);
        loop {
            let response = self.send_once(method, path, headers, body).await;
            if response.status() != StatusCode::SERVICE_UNAVAILABLE {
                return response;
            }
            assert!(Instant::now() < deadline, "{path}: {response:?}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Sends a request without repeating it.
    pub(super) async fn send_once(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> Response<String> {
        let mut request = Request::builder()
            .method(method)
            .uri(format!("{ISSUER}{path}"));
        for (name, value) in headers.iter().filter(|(_, value)| !value.is_empty()) {
            request = request.header(*name, value.as_bytes());
        }
        let request = request.body(body.to_owned()).expect("a valid request");
        let mut requests = self.0.clone();
        requests.ready().await.expect("connected");
        let response = requests.send_request(request).await.expect("answered");
        let (head, body) = response.into_parts();
        let body = body.collect().await.expect("a whole response").to_bytes();
        Response::from_parts(head, String::from_utf8(body.into()).expect("text"))
    }

    pub(super) async fn get(&self, path: &str) -> Response<String> {
        self.send("GET", path, &[], "").await
    }

    /// Sends an authenticated request of an app, and returns the status and the JSON document.
    pub(super) async fn post_as(
        &self,
        app: &SsoTestAppCredentials,
        path: &str,
        form: &str,
    ) -> (u16, Value) {
        let (login, form) = match &app.secret {
            Some(secret) => (
                basic(&format!("{}:{secret}", app.client_id)),
                form.to_owned(),
            ),
            None => (String::new(), format!("client_id={}&{form}", app.client_id)),
        };
        let response = self
            .send("POST", path, &[("authorization", &login)], &form)
            .await;
        document(&response)
    }

    /// Calls the userinfo endpoint with an access token. Returns the HTTP status and the JSON body.
    pub(super) async fn user_info(&self, access_token: &Value) -> (u16, Value) {
        let bearer = format!("Bearer {}", access_token.as_str().expect("an access token"));
        let headers = [("authorization", bearer.as_str())];
        document(&self.send("GET", "/oauth2/userinfo", &headers, "").await)
    }
}

/// Returns the status and the parsed JSON body of an HTTP response.
pub(super) fn document(response: &Response<String>) -> (u16, Value) {
    let body = serde_json::from_str(response.body()).unwrap_or_default();
    (response.status().as_u16(), body)
}

/// Encodes the fields of a form or of a query.
pub(super) fn encoded(fields: &[(&str, &str)]) -> String {
    form_urlencoded::Serializer::new(String::new())
        .extend_pairs(fields)
        .finish()
}

/// Encodes the form fields `valid`, overridden by `changes`. An empty value in `changes` removes
/// the field, and a name that occurs twice is sent twice.
fn changed(valid: &[(&str, &str)], changes: &[(&str, &str)]) -> String {
    let is_kept = |field: &&(&str, &str)| !changes.iter().any(|(name, _)| *name == field.0);
    let kept = valid.iter().filter(is_kept);
    let fields = kept.chain(changes.iter().filter(|(_, value)| !value.is_empty()));
    encoded(&fields.copied().collect::<Vec<_>>())
}

/// Test app (an OAuth client) that users log in to.
#[derive(Debug, Clone)]
pub(super) struct SsoTestAppCredentials {
    pub(super) client_id: &'static str,
    /// Client secret. Public apps have none.
    pub(super) secret: Option<String>,
}

impl SsoTestAppCredentials {
    /// Returns the path of a valid authorization request of this app, with the parameters in
    /// `changes` overridden.
    pub(super) fn authorization(&self, changes: &[(&str, &str)]) -> String {
        format!("/oauth2/authorize?{}", self.authorization_form(changes))
    }

    pub(super) fn authorization_form(&self, changes: &[(&str, &str)]) -> String {
        let valid = [
            ("client_id", self.client_id),
            ("redirect_uri", CALLBACK),
            ("response_type", "code"),
            ("scope", "openid email"),
            ("state", "s&1"),
            ("nonce", "n-0S6_WzA2Mj"),
            ("code_challenge", CHALLENGE),
            ("code_challenge_method", "S256"),
        ];
        changed(&valid, changes)
    }

    /// Returns the form of a valid token request for an authorization code, with the fields in
    /// `changes` overridden.
    pub(super) fn redemption(&self, code: &str, changes: &[(&str, &str)]) -> String {
        let valid = [
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", CALLBACK),
            ("code_verifier", VERIFIER),
        ];
        changed(&valid, changes)
    }

    /// Redeems an authorization code at the token endpoint. Returns the HTTP status and the JSON
    /// body.
    pub(super) async fn redeem(&self, server: &SsoTestHttpClient, code: &str) -> (u16, Value) {
        server
            .post_as(self, "/oauth2/token", &self.redemption(code, &[]))
            .await
    }

    /// Requests new tokens with a refresh token. Returns the HTTP status and the JSON body.
    pub(super) async fn refresh(&self, server: &SsoTestHttpClient, token: &Value) -> (u16, Value) {
        let token = token.as_str().expect("a refresh token");
        let form = encoded(&[("grant_type", "refresh_token"), ("refresh_token", token)]);
        server.post_as(self, "/oauth2/token", &form).await
    }
}

/// Cluster with single sign-on, the user ana, the app `gitea`, and the public app `cli`.
pub(super) struct SsoTestbed {
    pub(super) servers: Vec<TestServer>,
    /// One HTTP connection to each test server.
    pub(super) http: Vec<SsoTestHttpClient>,
    pub(super) admin: Channel,
    pub(super) gitea: SsoTestAppCredentials,
    pub(super) cli: SsoTestAppCredentials,
}

impl SsoTestbed {
    pub(super) async fn start() -> Self {
        Self::with(vec![TestServer::start(AccessMode::Closed).await]).await
    }

    pub(super) async fn start_three() -> Self {
        let servers = TestServer::start_three(AccessMode::Closed).await;
        Self::with(servers.into()).await
    }

    pub(super) async fn with(servers: Vec<TestServer>) -> Self {
        let admin = servers[0].connect_as_admin().await;
        let issuer = ChangeSsoRequest {
            issuer: ISSUER.to_owned(),
            ..ChangeSsoRequest::default()
        };
        SsoClient::new(admin.clone())
            .change_sso(issuer)
            .await
            .expect("set up");
        let user = [
            ("given_name", "Ana"),
            ("family_name", "Lima"),
            ("mail", "ana@example.org"),
            ("phone", "+351 21 000 000"),
            ("locale", "mi-NZ"),
            ("zone", "Europe/Lisbon"),
        ];
        create(&admin, "person", "ana", &user).await;
        let app = [("redirect_uri", CALLBACK), ("logout_uri", AFTER_LOGOUT)];
        create(
            &admin,
            "service",
            "gitea",
            &[&app[..], &[("app_name", "Gitea")]].concat(),
        )
        .await;
        create(
            &admin,
            "service",
            "cli",
            &[&app[..], &[("public_client", "true")]].concat(),
        )
        .await;
        let secret = create_secret(&admin, "gitea").await;
        let mut http = Vec::new();
        for server in &servers {
            wait_for_keys(server).await;
            http.push(SsoTestHttpClient(server.connect_http().await));
        }
        Self {
            servers,
            http,
            admin,
            gitea: SsoTestAppCredentials {
                client_id: "gitea",
                secret: Some(secret),
            },
            cli: SsoTestAppCredentials {
                client_id: "cli",
                secret: None,
            },
        }
    }

    pub(super) fn http(&self) -> &SsoTestHttpClient {
        &self.http[0]
    }

    pub(super) fn browser(&self) -> SsoTestBrowser {
        SsoTestBrowser::new(self.http().clone())
    }

    /// Returns a simulated browser in which the test account ana is logged in.
    pub(super) async fn browser_of_ana(&self) -> SsoTestBrowser {
        let mut browser = self.browser();
        browser
            .log_in(&self.gitea.authorization(&[]), "ana")
            .await
            .code();
        browser
    }

    /// Advances the clock of all test servers by this number of seconds.
    pub(super) fn pass_s(&self, seconds: u64) {
        self.servers[0].clock.advance(Duration::from_secs(seconds));
    }

    /// Logs in to an app with this authorization request, and returns the tokens that the app gets.
    pub(super) async fn tokens(
        &self,
        app: &SsoTestAppCredentials,
        browser: &mut SsoTestBrowser,
        changes: &[(&str, &str)],
    ) -> Value {
        let code = browser.open(&app.authorization(changes)).await.code();
        let (status, tokens) = app.redeem(self.http(), &code).await;
        assert_eq!(status, 200, "{tokens}");
        tokens
    }

    /// Creates a user with the password of all test accounts.
    pub(super) async fn create_user(&self, username: &str) {
        create(&self.admin, "person", username, &[]).await;
    }

    /// Creates a group with a member. A role comes without the requirement for MFA, so that the
    /// member can use it with the password.
    pub(super) async fn create_group(&self, name: &str, role: Option<&str>, member: &str) {
        if role.is_some() {
            change_setting(&self.admin, "roles_need_second_factor", Some(0)).await;
        }
        let mut groups = GroupsClient::new(self.admin.clone());
        groups
            .create_group(group(name, role))
            .await
            .expect("created");
        groups
            .change_members(join(name, member))
            .await
            .expect("joined");
    }

    /// Changes an attribute of an account.
    pub(super) async fn set(&self, username: &str, attribute: &str, value: &str) {
        crate::changes::set(&self.admin, username, attribute, value).await;
    }
}

/// Waits until a server has the configuration of single sign-on and the cluster secret. Setting it
/// up waits only for a majority.
async fn wait_for_keys(server: &TestServer) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !matches!(
        server.server.service().sso().availability(),
        Ok(SsoAvailability::Ready(_))
    ) {
        assert!(Instant::now() < deadline, "a server has no keys");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Returns a thread pool for generating signing keys.
pub(super) fn threads() -> Arc<dyn Executor> {
    Arc::new(SystemThreadExecutor::default())
}

/// Creates a client secret, and returns its text.
pub(super) async fn create_secret(admin: &Channel, username: &str) -> String {
    let secret = CreateTokenRequest {
        account: format!("accounts/login:{username}"),
        purpose: "client_secret".to_owned(),
        ..CreateTokenRequest::default()
    };
    let secret = TokensClient::new(admin.clone()).create_token(secret).await;
    secret.expect("created").into_inner().text
}

/// Creates an account. An app or API without scopes is open to everybody, unless `open_to` is
/// given.
pub(super) async fn create(
    admin: &Channel,
    kind: &str,
    username: &str,
    attributes: &[(&str, &str)],
) {
    let has = |name| attributes.iter().any(|(given, _)| *given == name);
    let needs_no_scope = has("redirect_uri") || has("api_address") && !has("api_scope");
    let mut open = None;
    if needs_no_scope && !has("open_to") {
        let status = cluster(admin).get_server(GetServerRequest::default()).await;
        if status.expect("a status").get_ref().level >= FeatureLevel::SAFE_DEFAULTS.0 {
            open = Some(("open_to", "everybody"));
        }
    }
    let attributes = attributes
        .iter()
        .chain(&open)
        .map(|(name, value)| Attribute {
            name: (*name).to_owned(),
            values: vec![(*value).to_owned()],
        });
    let is_user = kind == "person";
    let text = |text: &str| {
        if is_user {
            text.to_owned()
        } else {
            String::new()
        }
    };
    let request = CreateAccountRequest {
        account: Some(Account {
            login_name: username.to_owned(),
            real_name: text("Ana Lima"),
            kind: kind.to_owned(),
            attributes: attributes.collect(),
            ..Account::default()
        }),
        password: text("sesame"),
        ..CreateAccountRequest::default()
    };
    accounts(admin)
        .create_account(request)
        .await
        .expect("created");
}

/// Verifies a token with the public keys that the server publishes, by RFC 7515. Returns its header
/// and its claims, or `None` if no key fits.
pub(super) fn verified(token: &Value, keys: &Value) -> Option<(Value, Value)> {
    let decode = |text: &Value| BASE64_URL_SAFE_NO_PAD.decode(text.as_str()?).ok();
    let (message, signature) = token.as_str()?.rsplit_once('.')?;
    let parts = message.split('.').map(|part| {
        let json = BASE64_URL_SAFE_NO_PAD.decode(part).expect("base64url");
        serde_json::from_slice(&json).expect("JSON")
    });
    let parts: [Value; 2] = parts
        .collect::<Vec<_>>()
        .try_into()
        .expect("header and claims");
    let [header, claims] = parts;
    let key = keys["keys"]
        .as_array()?
        .iter()
        .find(|key| key["kid"] == header["kid"])?;
    assert_eq!(header["alg"], key["alg"]);
    let signature = BASE64_URL_SAFE_NO_PAD.decode(signature).expect("base64url");
    let valid = match (key["alg"].as_str()?, key["kty"].as_str()?) {
        ("RS256", "RSA") => {
            let (n, e) = (decode(&key["n"])?, decode(&key["e"])?);
            let key = RsaPublicKeyComponents { n, e };
            key.verify(&RSA_PKCS1_2048_8192_SHA256, message.as_bytes(), &signature)
        }
        ("ES256", "EC") => {
            let point = [vec![4], decode(&key["x"])?, decode(&key["y"])?].concat();
            let key = UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, point);
            key.verify(message.as_bytes(), &signature)
        }
        other => panic!("unknown kind of key: {other:?}"),
    };
    valid.expect("a valid signature");
    Some((header, claims))
}

/// Number of times that a test sends one code or signature to two servers at the same moment.
pub(crate) fn tries() -> usize {
    std::env::var("QUORID_TEST_TRIES").map_or(20, |value| value.parse().expect("a number"))
}
