//! Keycloak's paths for a migrated realm, and the pages and headers that keycloak-js needs.

use axum::response::{IntoResponse as _, Response};
use http::{HeaderMap, HeaderValue, StatusCode, header};
use quorid_oidc::{TokenSubmission, origin_of};
use quorid_service::{GrantError, ServiceError, SsoApp};
use serde_json::{Value as Json, json};

use super::{SsoHttpRequest, apps, errors::for_app, pages};
use crate::{login::session, url::Url};

/// Pairs of a Keycloak path below `/realms/{realm}/` and the path of the endpoint that serves it.
pub(super) const ALIASES: [(&str, &str); 10] = [
    (
        ".well-known/openid-configuration",
        ".well-known/openid-configuration",
    ),
    ("protocol/openid-connect/auth", "oauth2/authorize"),
    ("protocol/openid-connect/auth/device", "oauth2/device"),
    ("protocol/openid-connect/certs", "oauth2/jwks"),
    ("protocol/openid-connect/ext/par/request", "oauth2/par"),
    ("protocol/openid-connect/logout", "oauth2/logout"),
    ("protocol/openid-connect/revoke", "oauth2/revoke"),
    ("protocol/openid-connect/token", "oauth2/token"),
    (
        "protocol/openid-connect/token/introspect",
        "oauth2/introspect",
    ),
    ("protocol/openid-connect/userinfo", "oauth2/userinfo"),
];

/// The script of the iframe that tells keycloak-js whether the session has changed. keycloak-js
/// asks every 5 s, and the script reuses the server's answer for 15 s.
const SESSION_SCRIPT: &str = r#"
let last = {};
addEventListener("message", async ({ source, origin, data }) => {
  if (source !== parent || typeof data !== "string") return;
  const [client_id, session = ""] = data.split(" ");
  const query = String(new URLSearchParams({ client_id, session, origin }));
  if (last.query !== query || last.until < Date.now()) {
    const answer = await fetch(`${location.pathname}?${query}`).catch(() => null);
    last = { query, until: Date.now() + 15000, state: answer?.ok ? await answer.text() : "unchanged" };
  }
  source.postMessage(last.state, origin);
});"#;

/// The realm in a path, if it is one of Keycloak's.
pub(super) fn realm<'a>(segments: &[&'a str]) -> Option<&'a str> {
    match segments {
        ["realms", realm, ..] => Some(realm),
        _ => None,
    }
}

/// Resolves a Keycloak alias to the path segments of the endpoint here.
pub(super) fn resolve(segments: &[&str]) -> Option<Vec<&'static str>> {
    let ["realms", _, rest @ ..] = segments else {
        return None;
    };
    let is_match = |alias: &str| alias.split('/').eq(rest.iter().copied());
    let (_, endpoint_path) = ALIASES.into_iter().find(|(alias, _)| is_match(alias))?;
    Some(endpoint_path.split('/').collect())
}

/// Tells keycloak-js whether frames get the session's cookie, which browsers send only within a
/// site. If they do not, it checks for a session by a redirect instead.
pub(super) fn cookie_check(headers: &HeaderMap) -> Response {
    let site = headers.get("sec-fetch-site");
    let is_same_site = site.is_some_and(|site| site == "same-site" || site == "same-origin");
    let answer = if is_same_site {
        "supported"
    } else {
        "unsupported"
    };
    frame(&format!(r#"parent.postMessage("{answer}", "*");"#))
}

/// Without a query, returns the iframe that watches the session. With one, answers that iframe's
/// script: `unchanged`, `changed`, or `error` for an unknown app or origin.
pub(super) async fn session_check(request: &SsoHttpRequest) -> Result<Response, ServiceError> {
    if request.uri.query().is_none() {
        return Ok(frame(SESSION_SCRIPT));
    }
    let app = request
        .service()
        .sso()
        .app(&request.parameter("client_id"))?;
    if !app.is_some_and(|app| app.has_web_origin(&request.parameter("origin"))) {
        return Ok("error".into_response());
    }
    request.barrier().await?;
    // `local_user` does not count as use of the session. Otherwise an open tab would prevent the
    // idle timeout.
    let sessions = request.service().sessions();
    let user = match session::token(&request.headers) {
        Some((cookie, _)) => sessions.local_user(&cookie)?,
        None => None,
    };
    let is_same = user.is_some_and(|user| user.session.to_string() == request.parameter("session"));
    Ok(if is_same { "unchanged" } else { "changed" }.into_response())
}

/// Creates an empty page that runs `script`, and that any site may embed. The script is not
/// escaped, so it must contain nothing from the request.
fn frame(script: &str) -> Response {
    let policy = "default-src 'none'; script-src 'unsafe-inline'; connect-src 'self'";
    let headers = [
        (header::CONTENT_TYPE, "text/html; charset=utf-8"),
        (header::CONTENT_SECURITY_POLICY, policy),
    ];
    (
        headers,
        format!("<!doctype html><title>Quorid</title><script>{script}</script>"),
    )
        .into_response()
}

/// The user's profile for a script with an access token, or else the account page.
pub(super) async fn account(request: &SsoHttpRequest) -> Response {
    if request.authorization().is_none() {
        return pages::redirect(&String::from(Url::Profile));
    }
    let profile = |claims: Json| {
        let mut profile = json!({
            "id": claims["sub"],
            "username": claims["preferred_username"],
            "firstName": claims["given_name"],
            "lastName": claims["family_name"],
            "email": claims["email"],
            "emailVerified": claims["email_verified"],
        });
        if let Some(fields) = profile.as_object_mut() {
            fields.retain(|_, value| !value.is_null());
        }
        profile
    };
    for_app(apps::user_info(request).await.map(profile))
}

/// Keycloak's logout without a browser: a client posts its refresh token, and the session ends.
pub(super) async fn log_out(request: &SsoHttpRequest) -> Response {
    match log_out_by_refresh_token(request).await {
        Ok(()) => StatusCode::NO_CONTENT.into_response(),
        Err(error) => for_app(Err(error)),
    }
}

async fn log_out_by_refresh_token(request: &SsoHttpRequest) -> Result<(), GrantError> {
    const ACTION: &str = "logout_request";
    // Apart from the name of this field, the form is that of a revocation request.
    let form = request.parameters().map(|(name, value)| {
        if name == "refresh_token" {
            ("token".into(), value)
        } else {
            (name, value)
        }
    });
    let params = TokenSubmission::parse(request.authorization(), form)
        .map_err(|error| apps::malformed(request, ACTION, error))?;
    let log_out = async {
        let keys = request.keys().await?;
        let client = apps::authenticate(request, keys, &params.client).await?;
        let sso = request.service().sso();
        sso.log_out_by_refresh_token(&request.caller, keys, &client.app, params.token.expose())
            .await
    };
    let result = log_out.await;
    result.inspect_err(|error| apps::audit(request, ACTION, &params.client.client_id, error))
}

/// Adds the CORS headers for a request with credentials, if its origin is registered for the
/// client. Browsers do not accept `*` for such a request.
pub(super) fn with_credentials(mut response: Response, request: &SsoHttpRequest) -> Response {
    let Some(origin) = request.headers.get(header::ORIGIN) else {
        return response;
    };
    let app = request.service().sso().app(&request.parameter("client_id"));
    let is_allowed_origin = |app: SsoApp| {
        origin
            .to_str()
            .is_ok_and(|origin| app.has_web_origin(origin))
    };
    if app.ok().flatten().is_some_and(is_allowed_origin) {
        allow_origin(response.headers_mut(), origin);
    }
    response
}

/// Allows any web origin in a preflight, which does not identify the client. The origin is checked
/// on the actual request.
pub(super) fn allow_preflight(response: &mut Response, headers: &HeaderMap) {
    let is_web = |origin: &&HeaderValue| origin.to_str().ok().and_then(origin_of).is_some();
    if let Some(origin) = headers.get(header::ORIGIN).filter(is_web) {
        let names = HeaderValue::from_static("authorization, content-type, dpop, *");
        response
            .headers_mut()
            .insert(header::ACCESS_CONTROL_ALLOW_HEADERS, names);
        allow_origin(response.headers_mut(), origin);
    }
}

fn allow_origin(headers: &mut HeaderMap, origin: &HeaderValue) {
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
    headers.insert(
        header::ACCESS_CONTROL_ALLOW_CREDENTIALS,
        HeaderValue::from_static("true"),
    );
    headers.append(header::VARY, HeaderValue::from_static("origin"));
}
