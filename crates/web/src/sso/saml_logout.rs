//! SAML single logout. The browser visits each of the session's other SAML apps, and then returns
//! to the app that has begun the logout.

use quorid_oidc::STATE_BYTES_MAX;
use quorid_saml::{LogoutRequest, QuerySignature, Signed, reports_logout};
use quorid_service::{SamlLogout, ServiceError};

use super::{SsoHttpRequest, login, logout::question, pages::BrowserReply, saml::refused};
use crate::{
    html::{cookies, forms, page::Page},
    login::session,
    url::Url,
};

/// The cookie with the remaining steps. A `RelayState` has room for only 80 bytes.
const COOKIE: &str = "__Host-quorid-logout";
const COOKIE_LIFETIME_MS: u64 = 5 * 60 * 1_000;
/// The parameters that are passed on when a request continues. It is then no longer verified.
const KEPT: [&str; 2] = ["SAMLRequest", "RelayState"];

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
    let sealed = cookies::get(&request.headers, COOKIE).filter(|_| !response.is_empty());
    match sealed.and_then(|sealed| request.service().sso().open_logout(keys, sealed)) {
        // Whatever an app has answered, the next one is notified.
        Some(mut logout) => {
            logout.is_partial |= !reports_logout(&response);
            proceed(request, logout).await
        }
        // Apps without SAML logout link here.
        None => Ok(BrowserReply::To(Url::Logout.into())),
    }
}

/// Browsers send no cookie with a cross-site POST.
fn continue_by_get(request: &SsoHttpRequest, parameters: &[&str]) -> BrowserReply {
    let mut query = form_urlencoded::Serializer::new(String::new());
    query.extend_pairs(
        parameters
            .iter()
            .map(|name| (name, request.parameter(name))),
    );
    BrowserReply::Next(Url::SamlLogout.with_query(query.finish()))
}

/// Ends the sessions that a verified request names. Otherwise the user confirms, because any web
/// site can link to this endpoint.
async fn begin(request: &SsoHttpRequest) -> Result<BrowserReply, ServiceError> {
    let reject = |app: &str, why: &dyn std::fmt::Display| {
        let audit = request.service().audit();
        audit.client_refused(&request.caller, "logout_request", app, why);
        Ok(refused(
            request,
            &format!("the LogoutRequest is rejected: {why}"),
        ))
    };
    let query = request.uri.query().filter(|_| !request.is_post);
    let read = LogoutRequest::decode(&request.parameter("SAMLRequest"))
        .and_then(|asked| Ok((asked, QuerySignature::find(query.unwrap_or_default())?)));
    let (asked, signature) = match read {
        Ok(read) => read,
        Err(why) => return reject("", &why),
    };
    let (service, keys) = (request.service(), request.keys().await?);
    let Some(app) = service.sso().saml_app(&asked.issuer)? else {
        return reject(
            "",
            &"its Issuer does not match the entity ID of any enabled app",
        );
    };
    let relay_state = request.parameter("RelayState");
    if relay_state.len() > STATE_BYTES_MAX {
        return reject(&app.login_name, &"its RelayState is too long");
    }
    let mut sessions =
        match service
            .sso()
            .sessions_to_end(keys, &app, &asked, signature.as_ref())?
        {
            Ok(sessions) => sessions,
            Err(why) => return reject(&app.login_name, &why),
        };
    let cookie = session::token(&request.headers);
    if request.is_post && cookie.is_none() {
        return Ok(continue_by_get(request, &KEPT));
    }
    let own = cookie
        .as_ref()
        .map(|(cookie, _)| service.sessions().cookie_session(cookie));
    let own = own.transpose()?.flatten();
    let own_id = own.as_ref().map(|own| own.id);
    if let Some(((cookie, text), own)) = cookie.zip(own)
        && sessions.iter().all(|session| session.id != own.id)
    {
        let form_token = forms::form_token(text);
        if !login::has_sent_form(request, &form_token) {
            // The confirmation is not signed, so the verified sessions end now.
            for session in &sessions {
                service.sso().end_login(&request.caller, session).await?;
            }
            let user = service.sessions().visitor_by_own_state(&cookie)?;
            let language = request.language(user.as_ref().map(|user| &user.account));
            let lead = language.format("logout-by-app", &[("app", &app.registration.name)]);
            let form = (Url::SamlLogout, &KEPT[..]);
            return Ok(BrowserReply::Page(question(
                request, form, language, lead, form_token,
            )));
        }
        sessions.push(own);
    }
    let mut logout = SamlLogout::answering(&app, &asked, relay_state);
    for session in &sessions {
        service
            .sso()
            .end_session(
                &request.caller,
                session,
                Some(session.id) == own_id,
                &mut logout,
            )
            .await?;
    }
    service.await_settled().await;
    proceed(request, logout).await
}

/// Sends the browser to the next app of a logout, or to its end. The session has ended already, so
/// an app that does not send the browser back only keeps the later ones from being told.
pub(super) async fn proceed(
    request: &SsoHttpRequest,
    mut logout: SamlLogout,
) -> Result<BrowserReply, ServiceError> {
    let (sso, keys) = (request.service().sso(), request.keys().await?);
    let (message, cookie) = match sso
        .next_logout_request(&request.caller, keys, &mut logout)
        .await?
    {
        Some(message) => {
            let sealed = sso.seal_logout(keys, &logout);
            (
                Some(message),
                cookies::set_for(COOKIE, &sealed, COOKIE_LIFETIME_MS),
            )
        }
        None => (
            sso.logout_response(&request.caller, keys, &mut logout)
                .await?,
            cookies::delete(COOKIE),
        ),
    };
    let language = request.language(None);
    let reply = match message {
        // A page between the apps keeps the browser's limit on redirects from being reached.
        Some(Signed::Url(url)) => BrowserReply::Next(url),
        Some(Signed::Form(action, fields)) => BrowserReply::AppForm { action, fields },
        None => match logout.next {
            Some(next) => BrowserReply::Next(next),
            None => BrowserReply::Page(
                Page::translated(language, "logout-done")
                    .link(language.text("logout-log-in-again"), Url::Login),
            ),
        },
    };
    // The user may have logged in again since the logout began.
    let cookie_of_session = session::token(&request.headers);
    let session =
        cookie_of_session.map(|(cookie, _)| request.service().sessions().cookie_session(&cookie));
    let has_ended = matches!(session.transpose()?, Some(None));
    Ok(reply.with_cookies(
        [cookie]
            .into_iter()
            .chain(has_ended.then(session::no_cookie)),
    ))
}
