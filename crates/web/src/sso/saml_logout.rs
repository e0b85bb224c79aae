//! SAML single logout. The browser visits each of the session's other SAML apps, and then returns
//! to the app that has begun the logout.

use quorid_oidc::STATE_BYTES_MAX;
use quorid_saml::{LogoutRequest, QuerySignature, SignedMessage, reports_logout};
use quorid_service::{SamlLogout, ServiceError};

use super::{SsoHttpRequest, login, logout::confirmation_page, pages::BrowserReply, saml::refused};
use crate::{
    html::{forms, page::Page},
    login::session,
    url::Url,
};

/// Parameters that are forwarded when a request continues. Its signature is dropped, so it then
/// counts as unverified.
const FORWARDED_PARAMETERS: [&str; 2] = ["SAMLRequest", "RelayState"];

/// Whether a request to the login endpoint belongs to a logout. Some apps have one URL for both.
pub(super) fn is_logout(request: &SsoHttpRequest) -> bool {
    !request.parameter("SAMLResponse").is_empty()
        || LogoutRequest::decode(&request.parameter("SAMLRequest")).is_ok()
}

/// Handles an app's `LogoutRequest` or `LogoutResponse`.
pub(super) async fn answer(request: &SsoHttpRequest) -> Result<BrowserReply, ServiceError> {
    if !request.parameter("SAMLRequest").is_empty() {
        return begin(request).await;
    }
    let response = request.parameter("SAMLResponse");
    if request.is_post {
        return Ok(continue_by_get(request, &["SAMLResponse"]));
    }
    let keys = request.keys().await?;
    let in_progress = session::logout(&request.headers)
        .and_then(|sealed| request.service().sso().open_logout(keys, sealed));
    // The browser continues a logout with an app's response, or without one if the logout has just
    // begun in the console.
    let continued = in_progress.filter(|logout| logout.is_from_console || !response.is_empty());
    let Some(mut logout) = continued else {
        // Apps without SAML logout link here.
        return Ok(BrowserReply::To(Url::Logout.into()));
    };
    logout.is_from_console = false;
    // Whatever an app has answered, the next one is notified.
    logout.is_partial |= !reports_logout(&response);
    proceed(request, logout).await
}

/// Repeats the request as a GET, because browsers send no cookies with a cross-site POST.
fn continue_by_get(request: &SsoHttpRequest, parameters: &[&str]) -> BrowserReply {
    let mut query = form_urlencoded::Serializer::new(String::new());
    query.extend_pairs(
        parameters
            .iter()
            .map(|name| (name, request.parameter(name))),
    );
    BrowserReply::Next(Url::SamlLogout.with_query(query.finish()))
}

/// Handles a `LogoutRequest`. If it has a valid signature, the sessions that it names end at once.
/// The browser's session, unless it is one of them, ends only after the user has confirmed, because
/// any web site can link to this endpoint.
async fn begin(request: &SsoHttpRequest) -> Result<BrowserReply, ServiceError> {
    // `app` is the name for the audit log; empty until the app is identified.
    let reject = |app: &str, why: &dyn std::fmt::Display| {
        request.audit_denial("logout_request", app, why);
        let text = format!("the LogoutRequest is rejected: {why}");
        Ok(refused(request, &text))
    };
    // Only a signature in the query of a GET is verified. A POST counts as unsigned.
    let query = if request.is_post {
        None
    } else {
        request.uri.query()
    };
    let logout_request = match LogoutRequest::decode(&request.parameter("SAMLRequest")) {
        Ok(logout_request) => logout_request,
        Err(why) => return reject("", &why),
    };
    let signature = match QuerySignature::find(query.unwrap_or_default()) {
        Ok(signature) => signature,
        Err(why) => return reject("", &why),
    };
    let service = request.service();
    let keys = request.keys().await?;
    let Some(app) = service.sso().saml_app(&logout_request.issuer)? else {
        return reject(
            "",
            &"its Issuer does not match the entity ID of any enabled app",
        );
    };
    let relay_state = request.parameter("RelayState");
    if relay_state.len() > STATE_BYTES_MAX {
        return reject(&app.login_name, &"its RelayState is too long");
    }
    let sso = service.sso();
    let caller = &request.caller;
    // Only a request with a valid signature yields `verified_sessions`, which end without
    // confirmation.
    let url = keys.url.url(request.uri.path());
    let verified_sessions =
        match sso.sessions_to_end(keys, &url, &app, &logout_request, signature.as_ref())? {
            Ok(sessions) => sessions,
            Err(why) => return reject(&app.login_name, &why),
        };
    let cookie = session::token(&request.headers);
    if request.is_post && cookie.is_none() {
        return Ok(continue_by_get(request, &FORWARDED_PARAMETERS));
    }
    let mut logout = SamlLogout::answering(&app, &logout_request, relay_state);
    let browser_session = session::stored(service, &request.headers)?;
    // The browser's own session ends only if it is a verified one, or if the user has confirmed.
    // The confirmation form carries the CSRF token.
    if let Some((cookie, cookie_text)) = cookie
        && let Some(own) = &browser_session
        && !verified_sessions.iter().any(|session| session.id == own.id)
    {
        let csrf_token = forms::csrf_token(cookie_text);
        if !login::passes_csrf_check(request, &csrf_token) {
            // The confirmation form repeats the request without its signature, so the verified
            // sessions must end now.
            sso.log_out(caller, None, &verified_sessions, &mut logout)
                .await?;
            let user = service.sessions().local_user(&cookie)?;
            let language = request.language(user.as_ref().map(|user| &user.account));
            let lead = language.format("logout-by-app", &[("app", &app.registration.name)]);
            let target = (Url::SamlLogout, &FORWARDED_PARAMETERS[..]);
            let page = confirmation_page(request, target, language, lead, csrf_token);
            return Ok(BrowserReply::Page(page));
        }
    }
    sso.log_out(
        caller,
        browser_session.as_ref(),
        &verified_sessions,
        &mut logout,
    )
    .await?;
    // The logout is denied if the session that the app means may still be active. Without a
    // `SessionIndex`, only the cookie says which session that is.
    let is_unidentified = logout_request.sessions.is_empty() && cookie.is_none();
    logout.is_denied = is_unidentified || sso.names_active_session(keys, &app, &logout_request)?;
    if logout.is_denied {
        let why = "it is not signed or names no session of this app, and the browser does not \
            have the session";
        request.audit_denial("logout_request", &app.login_name, &why);
    }
    proceed(request, logout).await
}

/// Sends the browser to the next app of a logout, or to its end. The session has ended already, so
/// an app that does not send the browser back only prevents the remaining apps from being notified.
pub(super) async fn proceed(
    request: &SsoHttpRequest,
    mut logout: SamlLogout,
) -> Result<BrowserReply, ServiceError> {
    let sso = request.service().sso();
    let keys = request.keys().await?;
    let caller = &request.caller;
    let next_request = sso.next_logout_request(caller, keys, &mut logout).await?;
    let (message, logout_cookie) = if next_request.is_some() {
        // The cookie keeps the remaining steps until the browser is back from that app.
        let cookie = session::logout_cookie(&sso.seal_logout(keys, &logout));
        (next_request, cookie)
    } else {
        // No app is left. If a SAML app has begun the logout, it now gets its response.
        let response = sso.logout_response(caller, keys, &mut logout).await?;
        (response, session::expired_logout_cookie())
    };
    let language = request.language(None);
    let title = if logout.is_denied {
        "logout-no-session"
    } else {
        "logout-done"
    };
    let reply = match message {
        // Use a page instead of a redirect, so that many apps do not exceed the browser's redirect
        // limit.
        Some(SignedMessage::Url(url)) => BrowserReply::Next(url),
        Some(SignedMessage::Form(action, fields)) => BrowserReply::AppForm { action, fields },
        None => match logout.next {
            Some(next) => BrowserReply::Next(next),
            None => BrowserReply::Page(
                Page::translated(language, title)
                    .link(language.text("logout-log-in-again"), Url::Login),
            ),
        },
    };
    // Delete the session cookie only if its session is gone: the user may have logged in again
    // since the logout began.
    let has_ended = session::token(&request.headers).is_some()
        && session::stored(request.service(), &request.headers)?.is_none();
    let mut cookies = vec![logout_cookie];
    if has_ended {
        cookies.push(session::expired_cookie());
    }
    Ok(reply.with_cookies(cookies))
}
