//! Web application that logs one person at a time in with the crate `openidconnect`, as its
//! documentation shows.
//!
//!     with-openidconnect PORT ISSUER
//!
//! The client id and secret are in `$QUORID_CLIENT_ID` and `$QUORID_CLIENT_SECRET`, and the
//! issuer's authority is in the file `$SSL_CERT_FILE`. The application accepts only ID tokens that
//! are signed by ES256.

use std::{
    collections::HashMap,
    env, fs,
    io::{BufRead as _, BufReader, Write as _},
    net::{TcpListener, TcpStream},
};

use anyhow::{Context as _, Result, bail, ensure};
use openidconnect::{
    AccessTokenHash, AuthorizationCode, ClientId, ClientSecret, CsrfToken, EndpointMaybeSet,
    EndpointNotSet, EndpointSet, HttpRequest, HttpResponse, IssuerUrl, Nonce, NonceVerifier,
    OAuth2TokenResponse as _, PkceCodeChallenge, PkceCodeVerifier, RedirectUrl, RefreshToken,
    RequestTokenError, Scope, SyncHttpClient, TokenResponse as _,
    core::{
        CoreAuthenticationFlow, CoreClient, CoreJwsSigningAlgorithm, CoreProviderMetadata,
        CoreTokenResponse, CoreUserInfoClaims,
    },
    url::form_urlencoded,
};
use ureq::{
    Agent,
    tls::{Certificate, RootCerts, TlsConfig},
};

/// Client whose endpoints come from the discovery document.
type DiscoveredClient = CoreClient<
    EndpointSet,
    EndpointNotSet,
    EndpointNotSet,
    EndpointNotSet,
    EndpointMaybeSet,
    EndpointMaybeSet,
>;

/// The application, with the state of its one user.
struct WebApplication {
    client: DiscoveredClient,
    https: HttpsClient,
    /// Secrets of the login that has begun and not ended.
    pending_login: Option<(CsrfToken, Nonce, PkceCodeVerifier)>,
    refresh_token: Option<RefreshToken>,
}

fn main() -> Result<()> {
    let [_, port, issuer] = &env::args().collect::<Vec<_>>()[..] else {
        bail!("usage: with-openidconnect PORT ISSUER");
    };
    let https = HttpsClient::trusting(&fs::read(env::var("SSL_CERT_FILE")?)?)?;
    let provider = CoreProviderMetadata::discover(&IssuerUrl::new(issuer.clone())?, &https)?;
    let id = ClientId::new(env::var("QUORID_CLIENT_ID")?);
    let secret = ClientSecret::new(env::var("QUORID_CLIENT_SECRET")?);
    let callback = RedirectUrl::new(format!("http://127.0.0.1:{port}/callback"))?;
    let client = CoreClient::from_provider_metadata(provider, id, Some(secret));
    let mut application = WebApplication {
        client: client.set_redirect_uri(callback),
        https,
        pending_login: None,
        refresh_token: None,
    };
    for connection in TcpListener::bind(format!("127.0.0.1:{port}"))?.incoming() {
        if let Err(error) = application.serve(connection?) {
            eprintln!("{error:#}");
        }
    }
    Ok(())
}

impl WebApplication {
    /// Answers the one request of a connection.
    fn serve(&mut self, mut connection: TcpStream) -> Result<()> {
        let lines = BufReader::new(&connection).lines().map_while(Result::ok);
        let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
        let Some(target) = head.first().and_then(|line| line.split(' ').nth(1)) else {
            return Ok(());
        };
        let answer = match target.split_once('?').unwrap_or((target, "")) {
            ("/login", _) => Ok(self.begin_login()),
            ("/callback", query) => self.end_login(query),
            ("/renew", _) => self.renew(),
            _ => Ok(response("404 Not Found", "")),
        };
        let failed = |error| response("500 Internal Server Error", &format!("{error:#}"));
        Ok(connection.write_all(answer.unwrap_or_else(failed).as_bytes())?)
    }

    fn begin_login(&mut self) -> String {
        let (challenge, verifier) = PkceCodeChallenge::new_random_sha256();
        let flow = CoreAuthenticationFlow::AuthorizationCode;
        let (url, state, nonce) = self
            .client
            .authorize_url(flow, CsrfToken::new_random, Nonce::new_random)
            .add_scopes(["profile", "email"].map(|name| Scope::new(name.to_owned())))
            .set_pkce_challenge(challenge)
            .url();
        self.pending_login = Some((state, nonce, verifier));
        response(&format!("303 See Other\r\nLocation: {url}"), "")
    }

    fn end_login(&mut self, query: &str) -> Result<String> {
        let (state, nonce, verifier) = self.pending_login.take().context("no login has begun")?;
        let parameters: HashMap<_, _> = form_urlencoded::parse(query.as_bytes()).collect();
        let parameter = |name| parameters.get(name).context(format!("no {name}: {query}"));
        ensure!(parameter("state")? == state.secret(), "the state differs");
        let code = AuthorizationCode::new(parameter("code")?.to_string());
        let request = self.client.exchange_code(code)?.set_pkce_verifier(verifier);
        self.accept(&request.request(&self.https)?, &nonce)
    }

    /// Renews the tokens. The status is 401 only if the issuer has refused that.
    fn renew(&mut self) -> Result<String> {
        let token = self.refresh_token.clone().context("nobody is logged in")?;
        let request = self.client.exchange_refresh_token(&token)?;
        match request.request(&self.https) {
            Err(RequestTokenError::ServerResponse(refusal)) => {
                Ok(response("401 Unauthorized", refusal.error().as_ref()))
            }
            // A renewed ID token has no nonce.
            tokens => self.accept(&tokens?, |_: Option<&Nonce>| Ok(())),
        }
    }

    /// Verifies new tokens, and answers with the claims of the ID token.
    fn accept(&mut self, tokens: &CoreTokenResponse, nonce: impl NonceVerifier) -> Result<String> {
        let verifier = self.client.id_token_verifier();
        let verifier = verifier.set_allowed_algs([CoreJwsSigningAlgorithm::EcdsaP256Sha256]);
        let id_token = tokens.id_token().context("no ID token")?;
        let claims = id_token.claims(&verifier, nonce)?;
        let (algorithm, key) = (id_token.signing_alg()?, id_token.signing_key(&verifier)?);
        let hash = AccessTokenHash::from_token(tokens.access_token(), algorithm, key)?;
        ensure!(claims.access_token_hash() == Some(&hash), "wrong at_hash");
        let (access_token, subject) = (tokens.access_token().clone(), claims.subject().clone());
        let request = self.client.user_info(access_token, Some(subject))?;
        let user: CoreUserInfoClaims = request.request(&self.https)?;
        ensure!(user.email() == claims.email(), "userinfo differs");
        self.refresh_token = tokens.refresh_token().cloned();
        Ok(response("200 OK", &serde_json::to_string(claims)?))
    }
}

/// Formats an HTTP response. Lines with headers may follow the status.
fn response(status: &str, body: &str) -> String {
    let length = body.len();
    format!("HTTP/1.1 {status}\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{body}")
}

/// Client for requests to the issuer. Each request has its own connection, and none is repeated.
struct HttpsClient(Agent);

impl HttpsClient {
    fn trusting(authority_pem: &[u8]) -> Result<Self> {
        #[allow(deprecated, reason = "the other provider takes much longer to build")]
        let provider = rustls::crypto::ring::default_provider();
        ensure!(provider.install_default().is_ok(), "TLS is set up twice");
        let roots = RootCerts::new_with_certs(&[Certificate::from_pem(authority_pem)?]);
        let settings = Agent::config_builder()
            .tls_config(TlsConfig::builder().root_certs(roots).build())
            .http_status_as_error(false)
            .max_redirects(0)
            .max_idle_connections(0)
            .proxy(None);
        Ok(Self(settings.build().into()))
    }
}

impl SyncHttpClient for HttpsClient {
    type Error = ureq::Error;

    fn call(&self, request: HttpRequest) -> Result<HttpResponse, ureq::Error> {
        let response = match request.body().is_empty() {
            true => self.0.run(request.map(drop))?,
            false => self.0.run(request)?,
        };
        let (head, mut body) = response.into_parts();
        Ok(HttpResponse::from_parts(head, body.read_to_vec()?))
    }
}
