//! The authorization code flow with PKCE and a redirect to this host (RFC 8252).

use std::{collections::HashMap, env, ffi::OsString, io, process::Stdio, time::Duration};

use data_encoding::BASE64URL_NOPAD;
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use quorid_api::Reason;
use quorid_directory::cli_client::CALLBACK_PATH;
use quorid_oidc::{AUTHORIZE_PATH, PkceCodeChallenge};
use ring::rand::{SecureRandom as _, SystemRandom};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::{TcpListener, TcpStream},
    process::Command,
    time::{sleep, timeout},
};

use super::oauth::{CLIENT_ID, Denial, Issuer, Token, encode};
use crate::shared::{
    errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    terminal::CliOutputWriter,
};

const LOGIN_TIMEOUT: Duration = Duration::from_mins(10);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum size of a request's head. A browser sends the cookies of all local ports.
const HEAD_BYTES_MAX: u64 = 256 << 10;

/// The parameters of an authorization response.
type Parameters = HashMap<String, String>;

/// Logs the user in with a browser on this host. Returns `None` if none can be opened.
pub(super) async fn log_in(
    issuer: &Issuer,
    scope: &str,
    out: CliOutputWriter,
) -> CommandResult<Option<Token>> {
    const CANNOT_LISTEN: &str = "cannot listen for the browser";
    let Some(program) = opener() else {
        return Ok(None);
    };
    let listener = TcpListener::bind("127.0.0.1:0").await;
    let listener = listener.or_failure(CommandFailure::io, CANNOT_LISTEN)?;
    let address = listener
        .local_addr()
        .or_failure(CommandFailure::io, CANNOT_LISTEN)?;
    let redirect_uri = format!("http://{address}{CALLBACK_PATH}");
    let state = random_text()?;
    let verifier = random_text()?;
    let challenge = String::from(PkceCodeChallenge::new(&verifier));
    let query = encode(&[
        CLIENT_ID,
        ("response_type", "code"),
        ("redirect_uri", redirect_uri.as_str()),
        ("scope", scope),
        ("state", state.as_str()),
        ("code_challenge", challenge.as_str()),
        ("code_challenge_method", "S256"),
    ]);
    let url = format!("{}?{query}", issuer.url.url(AUTHORIZE_PATH));

    let browser = Command::new(program)
        .arg(&url)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        // Ctrl-C must not close the user's browser.
        .process_group(0)
        .spawn();
    let Ok(mut browser) = browser else {
        return Ok(None);
    };
    out.note(&format!(
        "Continue in your browser. If it has not opened, go to {url}"
    ));
    // The program may exit at once, or only when the browser is closed.
    let has_failed = async { !browser.wait().await.is_ok_and(|status| status.success()) };
    let mut response = tokio::select! {
        response = receive(&listener, &state, issuer.url.as_str()) => {
            response.or_failure(CommandFailure::io, CANNOT_LISTEN)?
        }
        true = has_failed => return Ok(None),
        () = sleep(LOGIN_TIMEOUT) => {
            let failure = CommandFailure::denied(Reason::LoginNeeded, "the login has timed out");
            return Err(failure.hint("again with --device, if the browser is on another host"));
        }
    };
    let Some(code) = response.remove("code") else {
        let denial = Denial {
            error: response.remove("error").unwrap_or_default(),
            error_description: response.remove("error_description"),
        };
        return Err(denial.into());
    };
    let form = [
        CLIENT_ID,
        ("grant_type", "authorization_code"),
        ("code", code.as_str()),
        ("redirect_uri", redirect_uri.as_str()),
        ("code_verifier", verifier.as_str()),
    ];
    issuer.token(&form).await.map(Some)
}

/// The program that opens a URL. Without a display, `xdg-open` would start a text browser.
fn opener() -> Option<OsString> {
    let variable = |name: &str| env::var_os(name).filter(|value| !value.is_empty());
    let has_display = variable("DISPLAY").is_some() || variable("WAYLAND_DISPLAY").is_some();
    variable("BROWSER").or_else(|| has_display.then(|| "xdg-open".into()))
}

fn random_text() -> CommandResult<String> {
    let mut bytes = [0; 32];
    let result = SystemRandom::new().fill(&mut bytes);
    result.or_failure(CommandFailure::io, "cannot get random bytes")?;
    Ok(BASE64URL_NOPAD.encode(&bytes))
}

/// Waits for the redirect that has this `state` and issuer. Any web page or local program can send
/// other requests, so they do not end the login.
async fn receive(listener: &TcpListener, state: &str, issuer: &str) -> io::Result<Parameters> {
    // Browsers open spare connections that stay silent, so all are served concurrently.
    let mut connections = FuturesUnordered::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => {
                connections.push(timeout(REQUEST_TIMEOUT, answer(accepted?.0, state, issuer)));
            }
            Some(result) = connections.next() => {
                if let Ok(Ok(Some(parameters))) = result {
                    return Ok(parameters);
                }
            }
        }
    }
}

/// Answers one request, and returns its parameters if it is the expected redirect.
async fn answer(
    mut stream: TcpStream,
    state: &str,
    issuer: &str,
) -> io::Result<Option<Parameters>> {
    let mut lines = BufReader::new((&mut stream).take(HEAD_BYTES_MAX)).lines();
    let request_line = lines.next_line().await?.unwrap_or_default();
    // Closing a connection with unread headers would reset it, and the browser would show an error.
    while lines
        .next_line()
        .await?
        .is_some_and(|line| !line.is_empty())
    {}
    let parameters = parse_redirect(&request_line, state, issuer);
    let status = if parameters.is_some() {
        "200 OK"
    } else {
        "400 Bad Request"
    };
    let text = if parameters.is_some() {
        "You can close this tab and return to your terminal."
    } else {
        "This request does not belong to the login that quorid is waiting for."
    };
    let response = format!(
        "HTTP/1.1 {status}\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: {}\r\n\
         Cache-Control: no-store\r\nConnection: close\r\n\r\n{text}",
        text.len()
    );
    // The code is valid even if the browser does not wait for the page.
    let _ = stream.write_all(response.as_bytes()).await;
    Ok(parameters)
}

fn parse_redirect(request_line: &str, state: &str, issuer: &str) -> Option<Parameters> {
    let target = request_line.strip_prefix("GET ")?.split(' ').next()?;
    let query = target.strip_prefix(CALLBACK_PATH)?.strip_prefix('?')?;
    let parameters: Parameters = form_urlencoded::parse(query.as_bytes())
        .into_owned()
        .collect();
    let is_expected = parameters.get("state")? == state && parameters.get("iss")? == issuer;
    is_expected.then_some(parameters)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_redirect_with_the_state_and_the_issuer_is_accepted() {
        for (target, is_accepted) in [
            ("/callback?code=c&state=s&iss=https%3A%2F%2Fid", true),
            (
                "/callback?error=access_denied&state=s&iss=https%3A%2F%2Fid",
                true,
            ),
            ("/callback?code=c&state=other&iss=https%3A%2F%2Fid", false),
            ("/callback?code=c&state=s&iss=https%3A%2F%2Fother", false),
            ("/callback?code=c&iss=https%3A%2F%2Fid", false),
            ("/callback?code=c&state=s", false),
            ("/favicon.ico", false),
        ] {
            let parameters = parse_redirect(&format!("GET {target} HTTP/1.1"), "s", "https://id");
            assert_eq!(parameters.is_some(), is_accepted, "{target}");
        }
    }
}
