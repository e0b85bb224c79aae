//! Forward authentication, for applications without OpenID Connect. Their reverse proxy asks here before each request
//! whether the browser may pass, and gives the application the name, mail address and groups of the person.
//!
//! Traefik and Caddy pass a redirect on to the browser. nginx cannot, so it gets the same address with status 401. The
//! browser logs in like at any other app, and returns to a path of the application that the proxy sends here too.

use axum::response::{IntoResponse as _, Response};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use quorid_directory::TokenId;
use quorid_oidc::AUTHORIZE_PATH;
use serde::{Deserialize, Serialize};

use super::{OauthEndpointError, SsoHttpRequest, apps};
use crate::{
    frontend::{console::problem, cookies},
    service::{ActiveOauthGrant, ServiceError, SsoApp},
};

/// Path on the protected application's host to which the browser returns after the login.
const CALLBACK: &str = "/.quorid/callback";
/// Name of the cookie on the protected application's host that holds the encrypted id of the OAuth
/// grant.
const COOKIE: &str = "__Host-quorid-app";
/// Name of the cookie that ties a login in progress to the browser that started it, against login
/// CSRF.
const LOGIN_COOKIE: &str = "__Host-quorid-login";
/// Labels for deriving the keys that encrypt the grant cookie and the state of a login in progress.
const GRANT: &str = "forward authentication";
const STATE: &str = "forward authentication login";
/// Time in ms within which a user must complete a login that a reverse proxy has started.
const LOGIN_MS: u64 = 60 * 60 * 1_000;

/// State of a login in progress for an application behind a reverse proxy.
#[derive(Serialize, Deserialize)]
struct PendingForwardAuthLogin {
    /// URL that the browser requested before it was sent to the login page.
    address: String,
    /// Value of the cookie [`LOGIN_COOKIE`], which identifies the browser that started the login.
    browser: String,
    since_ms: u64,
}

/// Request of a browser to an application, as the proxy describes it.
struct ForwardAuthOriginalRequest {
    /// Scheme, host and port of the application.
    origin: String,
    /// Path and query string of the browser's request to the application.
    path: String,
    /// Whether the proxy can pass a redirect on to the browser.
    passes_redirects: bool,
}

/// Handles a reverse proxy's forward authentication request. Responds with status 200 and the
/// user's identity in headers, or with the URL of the login.
pub(super) async fn answer(request: &SsoHttpRequest) -> Response {
    match decide(request).await {
        Ok(response) => response,
        Err(error) => (problem::status(&error), format!("{error}\n")).into_response(),
    }
}

async fn decide(request: &SsoHttpRequest) -> Result<Response, ServiceError> {
    let service = request.service();
    service.read_barrier(&request.caller).await?;
    let Some(app) = service.app(&request.parameter("app"))? else {
        let text = "The proxy must name a registered app, as in /forward-auth?app=wiki\n";
        return Ok((StatusCode::BAD_REQUEST, text).into_response());
    };
    let Some(asked) = proxied(&request.headers) else {
        let text = "The proxy must send X-Forwarded-Proto, X-Forwarded-Host and X-Forwarded-Uri, or X-Original-URL.\n";
        return Ok((StatusCode::BAD_REQUEST, text).into_response());
    };
    let callback = format!("{}{CALLBACK}", asked.origin);
    if !app.registration.redirect_uris.contains(&callback) {
        let client_id = &app.registration.client_id;
        let text = format!(
            "Register this host first: quorid modify {client_id} --add redirect_uri={callback}\n"
        );
        return Ok((StatusCode::FORBIDDEN, text).into_response());
    }
    if asked.path.split('?').next() == Some(CALLBACK) {
        return finish(request, &app, &callback, &asked).await;
    }
    match logged_in(request, &app)? {
        Some(active) => Ok(person(&active)),
        None => Ok(begin(request, &app, callback, &asked)),
    }
}

/// Finds the active OAuth grant that the browser's cookie for the protected application refers to.
fn logged_in(
    request: &SsoHttpRequest,
    app: &SsoApp,
) -> Result<Option<ActiveOauthGrant>, ServiceError> {
    let opened = cookies::get(&request.headers, COOKIE)
        .and_then(|text| request.sso.secret.open(GRANT, text));
    let Some(id) = opened.and_then(|id| id.as_slice().try_into().ok()) else {
        return Ok(None);
    };
    let active = request.service().grant(&TokenId::from_bytes(id))?;
    Ok(active.filter(|it| it.grant.app == app.id))
}

/// Creates the response that lets the reverse proxy admit a request, with the user's identity in
/// headers for the application.
fn person(active: &ActiveOauthGrant) -> Response {
    let user = &active.user;
    let groups = groups_header(&user.groups);
    let mut response = StatusCode::OK.into_response();
    for (name, value) in [
        ("remote-user", user.preferred_username.as_str()),
        ("remote-name", user.name.as_deref().unwrap_or_default()),
        ("remote-email", user.email.as_deref().unwrap_or_default()),
        ("remote-groups", groups.as_str()),
    ] {
        // The header values are raw UTF-8, as applications expect. They are always valid, because
        // the directory stores no control characters.
        if let Ok(value) = HeaderValue::from_bytes(value.as_bytes()) {
            response
                .headers_mut()
                .insert(HeaderName::from_static(name), value);
        }
    }
    response
}

/// Joins group names with commas. A comma within a name becomes `%2C`: otherwise the members of `x,admins` would look
/// like members of `admins` to the application.
fn groups_header(groups: &[String]) -> String {
    let escaped: Vec<_> = groups.iter().map(|it| it.replace(',', "%2C")).collect();
    escaped.join(",")
}

/// Redirects the browser to the login if it requested an HTML page. Other requests, such as those
/// of scripts, get only an error status.
fn begin(
    request: &SsoHttpRequest,
    app: &SsoApp,
    callback: String,
    asked: &ForwardAuthOriginalRequest,
) -> Response {
    let accepts = request
        .headers
        .get(header::ACCEPT)
        .and_then(|it| it.to_str().ok());
    if asked.passes_redirects && !accepts.is_none_or(|it| it.contains("text/html") || it == "*/*") {
        return (StatusCode::UNAUTHORIZED, "Log in first.\n").into_response();
    }
    let service = request.service();
    let browser = crate::hex::encode(&service.random_bytes::<16>());
    let login = PendingForwardAuthLogin {
        address: format!("{}{}", asked.origin, asked.path),
        browser: browser.clone(),
        since_ms: request.now_ms(),
    };
    let login = serde_json::to_vec(&login).unwrap_or_default();
    let state = request.seal(STATE, &login);
    let mut query = form_urlencoded::Serializer::new(String::new());
    query
        .append_pair("client_id", &app.registration.client_id)
        .append_pair("response_type", "code")
        .append_pair("scope", "openid profile email groups")
        .append_pair("redirect_uri", &callback)
        .append_pair("state", &state);
    let location = format!(
        "{}?{}",
        request.sso.issuer.url(AUTHORIZE_PATH),
        query.finish()
    );
    let status = match asked.passes_redirects {
        true => StatusCode::FOUND,
        false => StatusCode::UNAUTHORIZED,
    };
    let cookie = cookies::set(LOGIN_COOKIE, &browser);
    (
        status,
        [(header::LOCATION, location), (header::SET_COOKIE, cookie)],
    )
        .into_response()
}

/// Completes a login: the browser has returned to the application with a code.
async fn finish(
    request: &SsoHttpRequest,
    app: &SsoApp,
    callback: &str,
    asked: &ForwardAuthOriginalRequest,
) -> Result<Response, ServiceError> {
    let (_, query) = asked.path.split_once('?').unwrap_or_default();
    let parameter = |name: &str| {
        let found = form_urlencoded::parse(query.as_bytes()).find(|(has, _)| has == name);
        found
            .map(|(_, value)| value.into_owned())
            .unwrap_or_default()
    };
    let login = request.sso.secret.open(STATE, &parameter("state"));
    let login =
        login.and_then(|text| serde_json::from_slice::<PendingForwardAuthLogin>(&text).ok());
    let is_own = |login: &PendingForwardAuthLogin| {
        cookies::get(&request.headers, LOGIN_COOKIE) == Some(login.browser.as_str())
            && login.since_ms + LOGIN_MS > request.now_ms()
    };
    let refused = |text: &str| (StatusCode::FORBIDDEN, format!("{text}\n")).into_response();
    let Some(login) = login.filter(is_own) else {
        return Ok(refused(
            "This login was started in another browser, or too long ago. Open the application again.",
        ));
    };
    let code = request.open_code(&parameter("code"));
    let client_id = &app.registration.client_id;
    let code = code
        .ok()
        .filter(|it| it.check_redemption(client_id, Some(callback), None).is_ok());
    let Some(code) = code else {
        return Ok(refused(match parameter("error").as_str() {
            "" => "The login has expired. Open the application again.",
            _ => "You have no access to this application.",
        }));
    };
    let active = match apps::grant(request, app, &code).await {
        Ok((active, _)) => active,
        Err(OauthEndpointError::Oauth(error)) => return Ok(refused(error.description())),
        Err(OauthEndpointError::Failed(error)) => return Err(error),
    };
    let sealed = request.seal(GRANT, active.token.id.as_bytes());
    let cookie = cookies::set(COOKIE, &sealed);
    let headers = [
        (header::LOCATION, login.address),
        (header::SET_COOKIE, cookie),
    ];
    Ok((StatusCode::FOUND, headers).into_response())
}

/// Reads the request of the browser from the headers that proxies add: those of Traefik and Caddy, or of nginx.
fn proxied(headers: &HeaderMap) -> Option<ForwardAuthOriginalRequest> {
    let text = |name: &'static str| headers.get(name)?.to_str().ok();
    let is_host = |host: &str| {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || ".-:[]".contains(c);
        !host.is_empty() && host.chars().all(is_allowed)
    };
    if let Some(address) = text("x-original-url") {
        let (scheme, rest) = address.split_once("://")?;
        let (host, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        return (["https", "http"].contains(&scheme) && is_host(host)).then(|| {
            ForwardAuthOriginalRequest {
                origin: format!("{scheme}://{host}"),
                path: if path.is_empty() { "/" } else { path }.to_owned(),
                passes_redirects: false,
            }
        });
    }
    let (scheme, host) = (text("x-forwarded-proto")?, text("x-forwarded-host")?);
    let path = text("x-forwarded-uri").filter(|path| path.starts_with('/'))?;
    (["https", "http"].contains(&scheme) && is_host(host)).then(|| ForwardAuthOriginalRequest {
        origin: format!("{scheme}://{host}"),
        path: path.to_owned(),
        passes_redirects: true,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(pairs: &[(&'static str, &'static str)]) -> Option<(String, String, bool)> {
        let pairs = pairs.iter().map(|(name, value)| {
            (
                HeaderName::from_static(name),
                HeaderValue::from_static(value),
            )
        });
        let request = proxied(&pairs.collect())?;
        Some((request.origin, request.path, request.passes_redirects))
    }

    #[test]
    fn the_request_of_the_browser_is_read_from_the_headers_of_the_proxy() {
        let traefik = [
            ("x-forwarded-proto", "https"),
            ("x-forwarded-host", "wiki.example.org"),
            ("x-forwarded-uri", "/a?b=c"),
        ];
        let expected = (
            "https://wiki.example.org".to_owned(),
            "/a?b=c".to_owned(),
            true,
        );
        assert_eq!(found(&traefik), Some(expected));
        for (address, origin, path) in [
            (
                "https://wiki.example.org/a?b=c",
                "https://wiki.example.org",
                "/a?b=c",
            ),
            (
                "https://wiki.example.org:8443",
                "https://wiki.example.org:8443",
                "/",
            ),
        ] {
            let expected = (origin.to_owned(), path.to_owned(), false);
            assert_eq!(found(&[("x-original-url", address)]), Some(expected));
        }
        for incomplete in [
            &traefik[..2],
            &[("x-original-url", "wiki.example.org/a")],
            &[("x-original-url", "https://ana@wiki.example.org/")],
            &[("x-original-url", "javascript://a/")],
        ] {
            assert_eq!(found(incomplete), None, "{incomplete:?}");
        }
    }

    #[test]
    fn a_comma_in_a_group_name_does_not_separate_groups() {
        let groups = ["staff".to_owned(), "x,admins".to_owned()];
        assert_eq!(groups_header(&groups), "staff,x%2Cadmins");
    }
}
