//! A small web application for `quorid demo`, which logs users in by single sign-on.
//!
//! The issuer URL points to a small load balancer, which forwards each connection to a server that
//! accepts it. Logins therefore keep working after a server is killed.

use std::{
    collections::HashMap,
    io,
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use bytes::Bytes;
use http::{HeaderMap, HeaderName, Request, Response, StatusCode, header};
use http_body_util::{BodyExt as _, Full};
use hyper::{body::Incoming, client, server, service::service_fn};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use quorid_api::{AccountName, Attribute, ChangeSsoRequest, NewAccount, NewToken, TokenName, pem};
use rustls::ClientConfig;
use serde_json::Value as Json;
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
    time::{sleep, timeout},
};
use tokio_rustls::TlsConnector;

use crate::{
    error::{IoErrorContextExt as _, LabError, LabResult},
    testbed::Testbed,
};

/// OAuth client id of the demo's web application.
const CLIENT_ID: &str = "demo-app";
/// Time-out for the demo's load balancer to connect to one server, before it tries the next server.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause after a failed `accept`, which usually means that no file descriptor is free.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
const COOKIE: &str = "demo-app";
/// Cookie with the OAuth `state` of the login that the browser started.
const STATE_COOKIE: &str = "demo-app-state";

/// A running web application that uses single sign-on.
pub(super) struct DemoApp {
    issuer: String,
    address: String,
    secret: String,
    tls: TlsConnector,
    /// Names of the users who are logged in, by the value of their cookie.
    users: Mutex<HashMap<String, String>>,
}

/// URLs that the demo offers to a browser.
pub(super) struct DemoAddresses {
    /// Issuer of single sign-on. It also serves the web console.
    pub(super) issuer: String,
    /// Start page of the demo's web application.
    pub(super) app: String,
}

impl DemoApp {
    /// Starts the application, and sets up single sign-on if the cluster does not have it yet.
    pub(super) async fn start(cluster: &Testbed) -> LabResult<DemoAddresses> {
        let admin = cluster.admin()?;
        let stored_issuer = admin.sso().await?.issuer;
        // If an earlier demonstration has set up single sign-on, listen on the port of its issuer
        // URL again, because the user's other apps connect there.
        let port = stored_issuer
            .rsplit(':')
            .next()
            .and_then(|port| port.parse().ok());
        let balancer = TcpListener::bind((Ipv4Addr::LOCALHOST, port.unwrap_or(0))).await;
        let balancer = balancer.or_fail("cannot listen for browsers")?;
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await;
        let listener = listener.or_fail("cannot listen for browsers")?;
        let local = |listener: &TcpListener| listener.local_addr().or_fail("cannot listen");
        // `stored_issuer` is empty if single sign-on is not set up yet.
        let issuer = match stored_issuer.as_str() {
            // Browsers refuse passkeys at an IP address.
            "" => format!("https://localhost:{}", local(&balancer)?.port()),
            stored_issuer if stored_issuer.starts_with("https://localhost:") => {
                stored_issuer.to_owned()
            }
            _ => format!("https://{}", local(&balancer)?),
        };
        let address = format!("http://{}", local(&listener)?);
        tokio::spawn(forward(balancer, cluster.client_addresses()));

        if stored_issuer.is_empty() {
            admin
                .change_sso(ChangeSsoRequest {
                    issuer: issuer.clone(),
                    ..ChangeSsoRequest::default()
                })
                .await?;
            let attribute = |name: &str, value: String| Attribute {
                name: name.to_owned(),
                values: vec![value],
            };
            admin
                .create_account(NewAccount {
                    login_name: CLIENT_ID.to_owned(),
                    service: true,
                    attributes: vec![
                        // Servers ignore the port of a loopback redirect URI, so this URI stays
                        // valid when a later demonstration uses another port.
                        attribute("redirect_uri", format!("{address}/callback")),
                        attribute("app_name", "Demo app".to_owned()),
                        attribute("open_to", "everybody".to_owned()),
                    ],
                    ..NewAccount::default()
                })
                .await?;
        }
        // Revoke the client secrets of earlier demonstrations: their text was not kept, and an app
        // may have only a few.
        let old_secrets = TokenName::Of(AccountName::meant_by(CLIENT_ID));
        admin.revoke_tokens(&old_secrets, None).await?;
        let new = NewToken::of(AccountName::meant_by(CLIENT_ID));
        let secret = admin.create_client_secret(new).await?.text;
        let app = Self {
            issuer: issuer.clone(),
            address: address.clone(),
            secret,
            tls: tls_connector(cluster)?,
            users: Mutex::default(),
        };
        tokio::spawn(Arc::new(app).serve(listener));
        Ok(DemoAddresses {
            issuer,
            app: address,
        })
    }

    async fn serve(self: Arc<Self>, listener: TcpListener) {
        loop {
            let stream = next_connection(|| listener.accept()).await;
            let app = Arc::clone(&self);
            tokio::spawn(async move {
                let answer = service_fn(|request| app.answer(request));
                let served = server::conn::http1::Builder::new();
                // Ignore connection errors: they mean that the browser has closed the connection.
                drop(served.serve_connection(TokioIo::new(stream), answer).await);
            });
        }
    }

    async fn answer(&self, request: Request<Incoming>) -> Result<Response<Full<Bytes>>, io::Error> {
        let query = request.uri().query().unwrap_or_default().to_owned();
        Ok(match request.uri().path() {
            "/" => page(&self.home(&request)),
            "/login" => self.begin_login(),
            "/callback" => match self.finish_login(request.headers(), &query).await {
                Ok(user) => self.log_in(user),
                Err(error) => page(&format!(
                    "<h1>The login failed</h1><p>{}</p>",
                    escape(&error.to_string())
                )),
            },
            _ => response(StatusCode::NOT_FOUND, &[], "There is no such page.\n"),
        })
    }

    fn home(&self, request: &Request<Incoming>) -> String {
        let mut ids = cookies(request.headers(), COOKIE);
        let users = self.users.lock();
        match ids.find_map(|id| users.get(id)) {
            Some(user) => format!("<h1>Hello, {}</h1><p>Quorid has told this app who you are.</p>", escape(user)),
            None => "<h1>Demo app</h1><p>You are not logged in here.</p><p><a href=\"/login\">Log in with Quorid</a></p>".to_owned(),
        }
    }

    fn begin_login(&self) -> Response<Full<Bytes>> {
        let state = random_id();
        let location = format!(
            "{}/oauth2/authorize?client_id={CLIENT_ID}&response_type=code&scope=openid%20profile&redirect_uri={}/callback&state={state}",
            self.issuer, self.address
        );
        redirect(&location, &format!("{STATE_COOKIE}={state}"))
    }

    /// Exchanges the OAuth authorization code in `query` for an ID token. Returns the name of the
    /// user who logged in.
    async fn finish_login(&self, headers: &HeaderMap, query: &str) -> LabResult<String> {
        if !has_matching_state(headers, query) {
            return Err(LabError::fault(
                "this browser did not start the login; log in again",
            ));
        }
        let code = query.split('&').find_map(|pair| pair.strip_prefix("code="));
        let code = code.ok_or_else(|| LabError::fault("Quorid sent no code"))?;
        let form = format!(
            "grant_type=authorization_code&code={code}&redirect_uri={}/callback&client_id={CLIENT_ID}&client_secret={}",
            self.address, self.secret
        );
        let answer = self.post("/oauth2/token", form).await;
        let answer = answer.or_fail("cannot ask Quorid for the tokens")?;
        let token = answer["id_token"]
            .as_str()
            .and_then(|token| token.split('.').nth(1));
        // The ID token came from the issuer over TLS, so its signature need not be checked (OpenID
        // Connect Core, 3.1.3.7).
        let claims = token.and_then(|part| BASE64_URL_SAFE_NO_PAD.decode(part).ok());
        let claims = claims.and_then(|claims| serde_json::from_slice::<Json>(&claims).ok());
        let name = claims.and_then(|claims| {
            let name = claims["name"]
                .as_str()
                .or(claims["preferred_username"].as_str());
            name.map(str::to_owned)
        });
        name.ok_or_else(|| LabError::fault(format!("Quorid answered {answer}")))
    }

    async fn post(&self, path: &str, form: String) -> io::Result<Json> {
        let authority = self.issuer.trim_start_matches("https://");
        let stream = TcpStream::connect(authority).await?;
        let stream = self.tls.connect(Ipv4Addr::LOCALHOST.into(), stream).await?;
        let connected = client::conn::http1::handshake(TokioIo::new(stream)).await;
        let (mut sender, connection) = connected.map_err(io::Error::other)?;
        tokio::spawn(connection);
        let request = Request::post(path)
            .header(header::HOST, authority)
            .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded")
            .body(Full::new(Bytes::from(form)))
            .expect("a path and two headers without control characters");
        let body = async { sender.send_request(request).await?.collect().await };
        let body = body.await.map_err(io::Error::other)?;
        Ok(serde_json::from_slice(&body.to_bytes())?)
    }

    fn log_in(&self, user: String) -> Response<Full<Bytes>> {
        let id = random_id();
        self.users.lock().insert(id.clone(), user);
        redirect("/", &format!("{COOKIE}={id}"))
    }
}

/// Whether a callback has the `state` that this browser was given (RFC 6749, section 10.12).
fn has_matching_state(headers: &HeaderMap, query: &str) -> bool {
    let state = query
        .split('&')
        .find_map(|pair| pair.strip_prefix("state="));
    cookies(headers, STATE_COOKIE).any(|expected| state == Some(expected))
}

/// Returns the values of the request's cookies with this name.
fn cookies<'a>(headers: &'a HeaderMap, name: &'a str) -> impl Iterator<Item = &'a str> {
    let line = headers
        .get(header::COOKIE)
        .and_then(|line| line.to_str().ok());
    let pairs = line.unwrap_or_default().split(';');
    pairs.filter_map(move |pair| pair.trim().strip_prefix(name)?.strip_prefix('='))
}

/// Acts as a load balancer: forwards each browser connection to the first server that accepts it.
async fn forward(listener: TcpListener, servers: Vec<String>) {
    loop {
        let mut browser = next_connection(|| listener.accept()).await;
        let servers = servers.clone();
        tokio::spawn(async move {
            for server in servers {
                if let Ok(Ok(mut server)) =
                    timeout(CONNECT_TIMEOUT, TcpStream::connect(server)).await
                {
                    // Ignore forwarding errors: they mean that the browser or the server has closed
                    // the connection.
                    drop(copy_bidirectional(&mut browser, &mut server).await);
                    return;
                }
            }
        });
    }
}

/// Calls `accept` until it returns a connection, so that an error does not close the port.
pub(super) async fn next_connection<S, F>(mut accept: impl FnMut() -> F) -> S
where
    F: Future<Output = io::Result<(S, SocketAddr)>>,
{
    loop {
        if let Ok((stream, _)) = accept().await {
            return stream;
        }
        sleep(ACCEPT_PAUSE).await;
    }
}

/// Creates a TLS client that trusts the CA of the cluster.
pub(super) fn tls_connector(cluster: &Testbed) -> LabResult<TlsConnector> {
    let roots = pem::trusted(&cluster.authority());
    let roots = roots.map_err(|error| LabError::fault(error.to_string()))?;
    let provider = Arc::new(quorid_api::tls::provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| LabError::fault(error.to_string()))?;
    let config = config.with_root_certificates(roots).with_no_client_auth();
    Ok(TlsConnector::from(Arc::new(config)))
}

fn random_id() -> String {
    format!("{:032x}", rand::random::<u128>())
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
}

fn page(content: &str) -> Response<Full<Bytes>> {
    let html = format!(
        "<!doctype html><html lang=\"en\"><meta charset=\"utf-8\"><meta name=\"viewport\" content=\"width=device-width\">\
         <title>Demo app</title><style>body {{ font: 1.1rem/1.5 system-ui; max-width: 32rem; margin: 15vh auto; \
         padding: 0 1rem; color-scheme: light dark }}</style>{content}</html>\n"
    );
    let content_type = (header::CONTENT_TYPE, "text/html; charset=utf-8");
    response(StatusCode::OK, &[content_type], &html)
}

/// Sends the browser to another address, and sets a cookie, given as `name=value`.
fn redirect(location: &str, cookie: &str) -> Response<Full<Bytes>> {
    let cookie = format!("{cookie}; Path=/; HttpOnly; SameSite=Lax");
    let headers = [(header::LOCATION, location), (header::SET_COOKIE, &cookie)];
    response(StatusCode::SEE_OTHER, &headers, "")
}

fn response(
    status: StatusCode,
    headers: &[(HeaderName, &str)],
    body: &str,
) -> Response<Full<Bytes>> {
    let mut builder = Response::builder().status(status);
    for (name, value) in headers {
        builder = builder.header(name, *value);
    }
    builder
        .body(Full::from(body.to_owned()))
        .expect("headers without control characters")
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use super::*;

    #[tokio::test]
    async fn a_port_accepts_connections_after_an_error() {
        let mut results = [
            Err(io::Error::other("too many open files")),
            Ok(("connection", SocketAddr::from((Ipv4Addr::LOCALHOST, 1)))),
        ]
        .into_iter();
        let accept = || ready(results.next().expect("a result for each call"));
        assert_eq!(next_connection(accept).await, "connection");
    }

    #[test]
    fn a_callback_needs_the_state_of_its_browser() {
        for (cookie, query, expected) in [
            ("demo-app=1; demo-app-state=a", "code=c&state=a", true),
            ("demo-app-state=a", "code=c&state=b", false),
            ("demo-app-state=a", "code=c", false),
            ("demo-app=a", "code=c&state=a", false),
            ("", "code=c", false),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(header::COOKIE, http::HeaderValue::from_static(cookie));
            assert_eq!(
                has_matching_state(&headers, query),
                expected,
                "{cookie} {query}"
            );
        }
    }
}
