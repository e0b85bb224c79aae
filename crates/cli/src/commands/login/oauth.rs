//! Requests to the cluster's OAuth endpoints.

use std::{path::Path, time::Duration};

use bytes::Bytes;
use http::{Request, StatusCode, header, request};
use quorid_api::{ClientTls, Credentials, Reason, tls};
use quorid_directory::{admin_api, cli_client};
use quorid_oidc::{
    DEVICE_PAGE_PATH, DEVICE_PATH, OPENID_CONFIGURATION_PATH, OidcIssuerUrl, REVOKE_PATH,
    TOKEN_PATH,
};
use serde::{Deserialize, de::DeserializeOwned};
use tokio::time::sleep;

use crate::shared::{
    errors::{CommandFailure, CommandResult},
    https,
    login::claim,
    settings::ClientSettings,
    terminal::CliOutputWriter,
};

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);
/// Time by which `slow_down` lengthens the interval between polls (RFC 8628, section 3.5).
const SLOW_DOWN: Duration = Duration::from_secs(5);
pub(super) const CLIENT_ID: (&str, &str) = ("client_id", cli_client::NAME);

/// The cluster, as an OAuth authorization server.
pub(super) struct Issuer {
    pub(super) url: OidcIssuerUrl,
    tls: ClientTls,
    timeout: Duration,
}

/// Response of the token endpoint. Its refresh token is dropped: the access token lasts as long.
#[derive(Deserialize)]
pub(super) struct Token {
    pub(super) access_token: String,
    /// Lifetime in seconds.
    pub(super) expires_in: u64,
}

/// An OAuth error response.
#[derive(Deserialize)]
pub(super) struct Denial {
    pub(super) error: String,
    pub(super) error_description: Option<String>,
}

#[derive(Deserialize)]
struct Discovery {
    issuer: String,
}

#[derive(Deserialize)]
struct DeviceCodes {
    device_code: String,
    user_code: String,
    /// Minimum time between two polls, in seconds.
    interval: u32,
}

impl Issuer {
    pub(super) fn new(
        url: OidcIssuerUrl,
        ca: Option<&Path>,
        settings: &ClientSettings,
    ) -> CommandResult<Self> {
        Ok(Self {
            url,
            tls: tls::system(ca)?,
            timeout: settings.timeout.unwrap_or(DEFAULT_TIMEOUT),
        })
    }

    /// Checks that the URL is the public URL of a cluster that has the built-in client. Otherwise
    /// only the browser would show an error, and the command would keep waiting.
    pub(super) async fn check(&self) -> CommandResult {
        let url = &self.url;
        let request = Request::get(url.url(OPENID_CONFIGURATION_PATH));
        let (status, body) = self.send(request, Bytes::new()).await?;
        if status.is_server_error() {
            return Err(CommandFailure::from_response(status, &body));
        }
        let Ok(Discovery { issuer }) = serde_json::from_slice(&body) else {
            let why = format!("{url} is not a Quorid cluster with single sign-on");
            return Err(CommandFailure::usage(why)
                .hint("check the URL, or ask an admin to run quorid sso init"));
        };
        if issuer != url.as_str() {
            let why = format!("the cluster's public URL is {issuer}, not {url}");
            return Err(CommandFailure::usage(why).hint(format!("quorid login {issuer}")));
        }
        // Revoking an unknown token has no effect, and fails only if the client is unknown.
        let form = [CLIENT_ID, ("token", "none")];
        if self.post(REVOKE_PATH, &form).await?.is_err() {
            let why = format!("{url} does not support logins from the command line");
            return Err(
                CommandFailure::check_failed(Reason::FeatureLevel.into(), why).hint(
                    "upgrade all servers to this version, then run: quorid cluster raise-level",
                ),
            );
        }
        Ok(())
    }

    /// Gets a token from the token endpoint.
    pub(super) async fn token(&self, form: &[(&str, &str)]) -> CommandResult<Token> {
        parse(&self.post(TOKEN_PATH, form).await??)
    }

    /// Exchanges the identity token of a workload (RFC 7523).
    pub(super) async fn workload_token(
        &self,
        app: &str,
        assertion: &str,
        scope: &str,
    ) -> CommandResult<Token> {
        self.token(&[
            ("grant_type", "client_credentials"),
            ("client_id", app),
            (
                "client_assertion_type",
                "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
            ),
            ("client_assertion", assertion),
            ("resource", self.url.url(admin_api::PATH).as_str()),
            ("scope", scope),
        ])
        .await
    }

    /// Shows a code, and polls until the user has answered or the code has expired (RFC 8628).
    pub(super) async fn device_token(
        &self,
        scope: &str,
        out: CliOutputWriter,
    ) -> CommandResult<Token> {
        let codes = self
            .post(DEVICE_PATH, &[CLIENT_ID, ("scope", scope)])
            .await??;
        let codes: DeviceCodes = parse(&codes)?;
        let page = self.url.url(DEVICE_PAGE_PATH);
        let code = &codes.user_code;
        let prompt = format!("Open {page} in a browser, and enter the code {code}");
        // JSON output has no notes.
        if out.is_json() {
            out.warn(&prompt);
        } else {
            out.note(&prompt);
        }
        let form = [
            CLIENT_ID,
            ("grant_type", "urn:ietf:params:oauth:grant-type:device_code"),
            ("device_code", codes.device_code.as_str()),
        ];
        let mut interval = Duration::from_secs(codes.interval.max(1).into());
        loop {
            sleep(interval).await;
            match self.post(TOKEN_PATH, &form).await? {
                Ok(body) => return parse(&body),
                Err(denial) if denial.error == "authorization_pending" => {}
                Err(denial) if denial.error == "slow_down" => interval += SLOW_DOWN,
                Err(denial) => return Err(denial.into()),
            }
        }
    }

    /// Revokes a user's login. Succeeds if it has ended already.
    pub(super) async fn revoke(&self, token: &str) -> CommandResult {
        self.post(REVOKE_PATH, &[CLIENT_ID, ("token", token)])
            .await??;
        Ok(())
    }

    /// Lets a workload's token revoke itself, because the revocation endpoint would need another
    /// identity token. Succeeds if it has ended already.
    pub(super) async fn revoke_workload_token(&self, token: &str) -> CommandResult {
        let id = claim(token, "jti").unwrap_or_default();
        let url = self.url.url(&format!("{}/tokens/{id}", admin_api::PATH));
        let authorization = Credentials::bearer(token).to_header();
        let request = Request::delete(url).header(header::AUTHORIZATION, authorization);
        let (status, body) = self.send(request, Bytes::new()).await?;
        if status.is_success() || status == StatusCode::UNAUTHORIZED {
            return Ok(());
        }
        Err(CommandFailure::from_response(status, &body))
    }

    /// Sends a form, and returns the body of the response. The inner error is the server's denial.
    async fn post(
        &self,
        path: &str,
        form: &[(&str, &str)],
    ) -> CommandResult<Result<Vec<u8>, Denial>> {
        let request = Request::post(self.url.url(path))
            .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
        let (status, body) = self.send(request, encode(form).into()).await?;
        if status.is_success() {
            return Ok(Ok(body));
        }
        match serde_json::from_slice(&body) {
            Ok(denial) if matches!(status.as_u16(), 400 | 401) => Ok(Err(denial)),
            Ok(_) | Err(_) => Err(CommandFailure::from_response(status, &body)),
        }
    }

    async fn send(
        &self,
        request: request::Builder,
        body: Bytes,
    ) -> CommandResult<(StatusCode, Vec<u8>)> {
        https::send(&self.tls, self.timeout, request, body).await
    }
}

impl From<Denial> for CommandFailure {
    fn from(denial: Denial) -> Self {
        let why = denial.error_description.unwrap_or(denial.error);
        Self::denied(
            Reason::NotPermitted,
            format!("the request was denied: {why}"),
        )
    }
}

/// Encodes a form or a query.
pub(super) fn encode(pairs: &[(&str, &str)]) -> String {
    form_urlencoded::Serializer::new(String::new())
        .extend_pairs(pairs)
        .finish()
}

/// Parses a response. The parser's error is omitted, because it could quote a token.
fn parse<T: DeserializeOwned>(body: &[u8]) -> CommandResult<T> {
    serde_json::from_slice(body)
        .map_err(|_| CommandFailure::fault("the server's response is not valid OAuth"))
}
