//! Logout that an app begins (OpenID Connect RP-Initiated Logout).

use quorid_directory::TokenId;
use quorid_oidc::{IdTokenHintClaims, LOGOUT_PATH, OidcLogoutRequest};

use super::{
    SsoHttpRequest,
    login::{self, LoggedInBrowserUser},
    pages::SsoBrowserResponse,
};
use crate::{
    frontend::console::{
        page::{PageForm, PageSection, WebConsolePage},
        visit,
    },
    service::{ServiceError, SsoApp},
};

/// Logout endpoint: ends the browser's session, and the one that the request's ID token names. A person who is logged in
/// by another session than that must confirm, because any web site can link to this endpoint.
pub(super) async fn answer(request: &SsoHttpRequest) -> Result<SsoBrowserResponse, ServiceError> {
    let refused = |text: &str| {
        let page = WebConsolePage::new("The application sent an invalid request");
        SsoBrowserResponse::Page(page.error(http::StatusCode::BAD_REQUEST, text))
    };
    let asked = match OidcLogoutRequest::parse(request.parameters()) {
        Ok(asked) => asked,
        Err(error) => return Ok(refused(error.description())),
    };
    let hint = asked.id_token_hint.as_ref().and_then(|text| {
        IdTokenHintClaims::verify(text, &request.sso.issuer, &request.sso.public_keys)
    });
    let of_hint = hint.as_ref().map(|hint| hint.client_id.as_str());
    let named = asked.client_id.as_deref();
    if of_hint.is_some() && named.is_some() && of_hint != named {
        let text =
            "The id_token_hint was issued to an app other than the one that client_id names.";
        return Ok(refused(text));
    }
    let client_id = of_hint.or(named);
    let app = match client_id {
        Some(client_id) => request.service().app(client_id)?,
        None => None,
    };
    let next = app
        .as_ref()
        .and_then(|app| asked.location(&app.registration));
    if request.is_post && visit::session(&request.headers).is_none() {
        // Browsers send no session cookie with a cross-site POST, so the logout request continues
        // by GET.
        let parameters = String::from_utf8_lossy(&request.parameters);
        return Ok(SsoBrowserResponse::Next(format!(
            "{LOGOUT_PATH}?{parameters}"
        )));
    }
    let hinted = hint.and_then(|it| Some((it.session_id?.parse::<TokenId>().ok()?, it.account_id)));
    if let Some(visitor) = login::visitor(request).await?
        && hinted
            .as_ref()
            .is_none_or(|(session, _)| *session != visitor.user.session)
        && !visitor.has_sent_form(request)
    {
        let page = question(request, &visitor, app.as_ref());
        return Ok(SsoBrowserResponse::Page(page));
    }
    let (service, caller) = (request.service(), &request.caller);
    let cookie = visit::session(&request.headers);
    if let Some((cookie, _)) = cookie {
        service
            .log_out(caller, cookie.id, |it| it.digest == cookie.digest)
            .await?;
    }
    if let Some((session, account)) = &hinted {
        service
            .log_out(caller, *session, |it| it.account.to_string() == *account)
            .await?;
    }
    let title = if cookie.is_some() || hinted.is_some() {
        "You are logged out"
    } else {
        "This browser is not logged in"
    };
    Ok(gone(title, next, app.as_ref()))
}

fn question(
    request: &SsoHttpRequest,
    visitor: &LoggedInBrowserUser,
    app: Option<&SsoApp>,
) -> WebConsolePage {
    let name = visitor.user.account.login_name();
    let lead = match app {
        Some(app) => format!("{} asks to log you out everywhere.", app.registration.name),
        None => format!("You are logged in as {name}."),
    };
    let kept = [
        "id_token_hint",
        "client_id",
        "post_logout_redirect_uri",
        "state",
    ];
    let kept = kept.map(|name| (name, request.parameter(name)));
    let kept = kept.into_iter().filter(|(_, value)| !value.is_empty());
    let form = PageForm {
        to: "/oauth2/logout".to_owned(),
        hidden: [("seal", visitor.form_token.clone())]
            .into_iter()
            .chain(kept)
            .collect(),
        submit: "Log out",
        ..PageForm::default()
    };
    WebConsolePage::new("Log out?").section(PageSection::default().lead(lead).form(form))
}

/// Creates the response after a logout. It deletes the session cookie, and returns the browser to
/// the app if `next` has a registered URL.
fn gone(title: &str, next: Option<String>, app: Option<&SsoApp>) -> SsoBrowserResponse {
    let page = WebConsolePage::new(title);
    let page = match app.filter(|app| !app.address.is_empty()) {
        Some(app) => page.link(&format!("Back to {}", app.registration.name), &app.address),
        None => page.link("Log in again", "/login"),
    };
    SsoBrowserResponse::LoggedOut { next, page }
}
