//! Forward authentication, for applications without OpenID Connect. Their reverse proxy asks here
//! before each request whether the browser may pass, and gives the application the name, email
//! address and groups of the user.
//!
//! Traefik and Caddy pass a redirect on to the browser. nginx cannot, so it gets the same URL with
//! status 401. The browser logs in like at any other app, and returns to a path of the application
//! that the proxy sends here too.
//!
//! That path is the *callback*. There the code is redeemed for a grant, whose encrypted id the
//! browser keeps in a cookie. A login in progress is not stored: its nonce and PKCE verifier are
//! derived from the `state` and from a secret in another cookie of the browser.

mod target;

use std::sync::Arc;

use axum::response::{IntoResponse as _, Response};
use data_encoding::HEXLOWER;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use quorid_oidc::{AUTHORIZE_PATH, OauthError, PkceCodeChallenge};
use quorid_service::{ActiveGrant, CurrentIssuer, GrantError, ServiceError, SsoApp};

use self::target::Target;
use super::{SsoHttpRequest, apps, errors::oauth_error};
use crate::html::{cookies, problem};

/// Prefix of the name of each [`app_cookie`]. On its own, it is the legacy name of that cookie,
/// which is still accepted for existing grants.
const GRANT_COOKIE: &str = "__Host-quorid-app";
/// Cookie with a random secret of the browser, to which its logins are bound.
const LOGIN_COOKIE: &str = "__Host-quorid-login";
const SECRET_BYTES: usize = 16;

/// Handles a reverse proxy's forward authentication request. Responds with status 200 and the
/// user's identity in headers, or with the URL of the login.
pub(super) async fn answer(request: &SsoHttpRequest) -> Response {
    match decide(request).await {
        Ok(response) => response,
        Err(error) => {
            let text = problem::text_in(request.language(None), &error);
            (problem::status(&error), text + "\n").into_response()
        }
    }
}

async fn decide(request: &SsoHttpRequest) -> Result<Response, ServiceError> {
    let service = request.service();
    let keys = request.keys().await?;
    let Some(app) = service.sso().app(&request.parameter("app"))? else {
        let text = "The proxy must specify a registered app, as in /forward-auth?app=wiki\n";
        return Ok((StatusCode::BAD_REQUEST, text).into_response());
    };
    let Some(mut target) = Target::read(&request.headers) else {
        let text = "The proxy must send X-Forwarded-Proto, X-Forwarded-Host and X-Forwarded-Uri, or \
            X-Original-URL.\nIf Traefik runs in front of Quorid, it removes these headers unless the proxy is \
            listed in its forwardedHeaders.trustedIPs.\n";
        return Ok((StatusCode::BAD_REQUEST, text).into_response());
    };
    let redirect_uris = &app.registration.redirect_uris;
    target.restore_host(&request.sso.url.url("/"), redirect_uris);
    let Some(callback) = target.callback(redirect_uris) else {
        let name = &app.login_name;
        let callback = target.root_callback();
        return Ok(forbidden(&format!(
            "Register this host first: quorid service modify {name} --add redirect_uri={callback}"
        )));
    };
    if target.is_callback() {
        return Box::pin(finish_login(request, keys, &app, callback, &target)).await;
    }
    let Some(active) = find_active_grant(request, keys, &app).await? else {
        return Ok(begin_login(request, keys, &app, callback, &target));
    };
    service.sso().record_grant_use(&request.caller, &active);
    Ok(admit_response(&active))
}

/// Finds the app's active grant that a cookie of the browser refers to.
async fn find_active_grant(
    request: &SsoHttpRequest,
    keys: &CurrentIssuer,
    app: &SsoApp,
) -> Result<Option<Arc<ActiveGrant>>, ServiceError> {
    for name in [app_cookie(app).as_str(), GRANT_COOKIE] {
        let Some(sealed) = cookies::get(&request.headers, name) else {
            continue;
        };
        let forward_auth = request.service().sso().forward_auth(keys);
        if let Some(active) = forward_auth.open_grant(app, sealed).await? {
            return Ok(Some(active));
        }
    }
    Ok(None)
}

/// Name of the cookie with the encrypted id of this app's grant.
fn app_cookie(app: &SsoApp) -> String {
    format!("{GRANT_COOKIE}-{}", app.id)
}

/// Creates the response that lets the reverse proxy admit a request, with the user's identity in
/// headers for the application.
fn admit_response(active: &ActiveGrant) -> Response {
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

/// Joins group names with commas. A comma within a name becomes `%2C`: otherwise the members of
/// `x,admins` would look like members of `admins` to the application.
fn groups_header(groups: &[String]) -> String {
    let escaped: Vec<_> = groups
        .iter()
        .map(|group| group.replace(',', "%2C"))
        .collect();
    escaped.join(",")
}

/// Sends a browser that opens a page to the login. Other requests get only the status 401.
fn begin_login(
    request: &SsoHttpRequest,
    keys: &CurrentIssuer,
    app: &SsoApp,
    callback: &str,
    target: &Target,
) -> Response {
    // nginx turns every 401 into a redirect, and so always needs a `Location`. The exception is a
    // configuration that asks with the parameter `scripts=401`.
    let accepts_plain_401 = target.passes_redirects || request.parameter("scripts") == "401";
    if accepts_plain_401 && !is_navigation(&request.headers) {
        return (StatusCode::UNAUTHORIZED, "Log in first.\n").into_response();
    }
    // Reuse the secret: a new one would break the logins in progress in other tabs.
    let secret = browser_secret(&request.headers).map_or_else(
        || HEXLOWER.encode(&request.service().random_bytes::<SECRET_BYTES>()),
        str::to_owned,
    );
    let forward_auth = request.service().sso().forward_auth(keys);
    // `state` carries the URL to return to. If the URL is too long, `state` is empty, and the login
    // ends at the app's start page.
    let state = forward_auth
        .seal_state(target.url(), &secret)
        .unwrap_or_default();
    let mut query = form_urlencoded::Serializer::new(String::new());
    if let Some(verifier) = forward_auth.verifier(app, &secret, &state) {
        let challenge = String::from(PkceCodeChallenge::new(verifier.expose()));
        query
            .append_pair("code_challenge", &challenge)
            .append_pair("code_challenge_method", "S256");
    }
    let query = query
        .append_pair("client_id", &app.registration.client_id)
        .append_pair("response_type", "code")
        .append_pair("scope", "openid profile email groups")
        .append_pair("redirect_uri", callback)
        .append_pair("nonce", &forward_auth.nonce(&secret, &state))
        .append_pair("state", &state)
        .finish();
    let location = format!("{}?{query}", request.sso.url.url(AUTHORIZE_PATH));
    let status = if target.passes_redirects {
        StatusCode::FOUND
    } else {
        StatusCode::UNAUTHORIZED
    };
    let headers = [
        (header::LOCATION, location),
        (header::SET_COOKIE, cookies::set(LOGIN_COOKIE, &secret)),
    ];
    (status, headers).into_response()
}

/// Whether a browser opens a page, so that a user can log in. Scripts, images and sockets cannot
/// follow a login.
fn is_navigation(headers: &HeaderMap) -> bool {
    let text = |name| headers.get(name)?.to_str().ok();
    let accept = text("accept").unwrap_or("*/*");
    match text("sec-fetch-mode") {
        Some("navigate") => true,
        // A service worker may pass a navigation on in this mode.
        Some("same-origin") => accept.contains("text/html"),
        Some(_) => false,
        None if headers.contains_key(header::SEC_WEBSOCKET_VERSION) => false,
        None => accept.contains("text/html") || accept == "*/*",
    }
}

/// Completes a login: the browser has returned to the application with a code.
async fn finish_login(
    request: &SsoHttpRequest,
    keys: &CurrentIssuer,
    app: &SsoApp,
    callback: &str,
    target: &Target,
) -> Result<Response, ServiceError> {
    let language = request.language(None);
    if !target.parameter("error").is_empty() {
        return Ok(forbidden(language.text("refusal-by-proxy")));
    }
    let Some(secret) = browser_secret(&request.headers) else {
        return Ok(forbidden(language.text("refusal-other-browser")));
    };
    let sso = request.service().sso();
    let forward_auth = sso.forward_auth(keys);
    let state = target.parameter("state");
    let return_url = forward_auth
        .open_state(&state)
        .unwrap_or_else(|| target::start_page(callback));
    let redirect = (
        StatusCode::FOUND,
        [(header::LOCATION, return_url.into_bytes())],
    );
    // The nonce binds the code to the browser that began the login, so that nobody can have a
    // victim complete their login.
    let expected_nonce = Some(forward_auth.nonce(secret, &state));
    let code = sso.verify_code(
        keys,
        app,
        &target.parameter("code"),
        Some(callback),
        forward_auth.verifier(app, secret, &state).as_ref(),
    );
    let Some(code) = code.ok().filter(|code| code.nonce == expected_nonce) else {
        // Several tabs that open at once each get a different secret, and the cookie keeps only
        // one. Back at the application, a browser without a grant begins a new login.
        return Ok(redirect.into_response());
    };
    // If the browser already has a grant from the same session, another tab was faster or the user
    // went back. Redeeming a code again would revoke its grant.
    if let Some(active) = find_active_grant(request, keys, app).await?
        && active.grant.session.to_string() == code.session_id
    {
        return Ok(redirect.into_response());
    }
    let redeemed = sso.redeem_code(&request.caller, keys, app, &code);
    let sealed = match redeemed.await {
        Ok(redeemed) => forward_auth.seal_grant(&redeemed),
        Err(GrantError::Failed(error)) => return Err(error),
        Err(error) => {
            apps::audit(request, "issue_token", &app.registration.client_id, &error);
            let error = oauth_error(&error);
            let text = error.as_ref().map_or("", OauthError::description);
            return Ok(forbidden(text));
        }
    };
    let cookie = cookies::set(&app_cookie(app), &sealed);
    Ok(([(header::SET_COOKIE, cookie)], redirect).into_response())
}

fn browser_secret(headers: &HeaderMap) -> Option<&str> {
    cookies::get(headers, LOGIN_COOKIE).filter(|value| value.len() == 2 * SECRET_BYTES)
}

fn forbidden(text: &str) -> Response {
    (StatusCode::FORBIDDEN, format!("{text}\n")).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_comma_in_a_group_name_does_not_separate_groups() {
        let groups = ["staff".to_owned(), "x,admins".to_owned()];
        assert_eq!(groups_header(&groups), "staff,x%2Cadmins");
    }
}
