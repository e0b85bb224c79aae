//! Logout that an app begins (OpenID Connect RP-Initiated Logout).

use quorid_directory::{TokenId, client::AddressKind};
use quorid_languages::Language;
use quorid_oidc::OidcLogoutRequest;
use quorid_service::{SamlLogout, ServiceError, SsoApp};

use super::{SsoHttpRequest, login, pages::BrowserReply, saml_logout};
use crate::{
    html::{
        forms,
        page::{Page, PageForm, PageSection},
    },
    login::session,
    url::Url,
};

/// Logout endpoint: ends the browser's session, and the one that the request's ID token names. If
/// the browser's session is not the one in the ID token, the user must confirm, because any web
/// site can link to this endpoint.
pub(super) async fn answer(request: &SsoHttpRequest) -> Result<BrowserReply, ServiceError> {
    let bad_request = |text: &str| {
        let page = Page::translated(request.language(None), "refusal-invalid-request");
        BrowserReply::Page(page.error(http::StatusCode::BAD_REQUEST, text))
    };
    let params = match OidcLogoutRequest::parse(request.parameters()) {
        Ok(params) => params,
        Err(error) => return Ok(bad_request(error.description())),
    };
    // Identify the app, by the ID token in `id_token_hint` or else by `client_id`.
    let hint = match &params.id_token_hint {
        Some(text) => request.keys().await?.verify_id_token_hint(text),
        None => None,
    };
    let hint_client_id = hint.as_ref().map(|hint| hint.client_id.as_str());
    let sent_client_id = params.client_id.as_deref();
    if let (Some(hinted), Some(sent)) = (hint_client_id, sent_client_id)
        && hinted != sent
    {
        let text =
            "The id_token_hint was issued to a different app than the one specified in client_id.";
        return Ok(bad_request(text));
    }
    let client_id = hint_client_id.or(sent_client_id);
    let app = match client_id {
        Some(client_id) => request.service().sso().app(client_id)?,
        None => None,
    };
    // Decide where the browser returns to: `Ok(None)` if the request names no URL. An error here
    // prevents only the return, not the logout.
    let next = if params.id_token_hint.is_some() && hint.is_none() {
        Err(ReturnError::InvalidHint)
    } else {
        return_address(&params, app.as_ref())
    };
    let client_id = client_id.unwrap_or_default().to_owned();
    if let Err(ReturnError::Unregistered { address, .. }) = &next {
        let sso = request.service().sso();
        sso.record_rejected_url(&request.caller, &client_id, AddressKind::Logout, address)
            .await?;
    }
    let audit_return_error = || {
        if let Err(error) = &next {
            let reason = error.text(Language::ENGLISH);
            request.audit_denial("logout_request", &client_id, &reason);
        }
    };
    let cookie = session::token(&request.headers);
    if request.is_post && cookie.is_none() {
        // Browsers send no session cookie with a cross-site POST, so the logout request continues
        // by GET.
        let parameters = String::from_utf8_lossy(&request.parameters);
        return Ok(BrowserReply::Next(Url::Logout.with_query(parameters)));
    }
    // The ID tokens of an app that was disabled or deleted prove nothing.
    let hint = if app.is_some() { hint } else { None };
    let hinted_session_id: Option<TokenId> = hint.and_then(|hint| hint.session_id?.parse().ok());
    if cookie.is_none() && hinted_session_id.is_none() {
        let page = Page::translated(request.language(None), "logout-no-session");
        audit_return_error();
        return Ok(logged_out_response(page, next, app.as_ref()));
    }
    let service = request.service();
    let caller = &request.caller;
    request.barrier().await?;
    let user = match cookie {
        Some((token, _)) => service.sessions().local_user(&token)?,
        None => None,
    };
    let language = request.language(user.as_ref().map(|user| &user.account));
    // The service adds the SAML apps that the browser must visit to `logout`.
    let mut logout = SamlLogout::default();
    if let Ok(url) = &next {
        logout.next.clone_from(url);
    }
    let browser_session = session::stored(service, &request.headers)?;
    if let Some((_, cookie_text)) = cookie
        && let Some(session) = &browser_session
    {
        let csrf_token = forms::csrf_token(cookie_text);
        // Without an ID token of this very session, only the user's confirmation may end it. The
        // confirmation form carries the CSRF token.
        let is_hinted = hinted_session_id == Some(session.id);
        if !is_hinted && !login::passes_csrf_check(request, &csrf_token) {
            let lead = match (&app, &user) {
                (Some(app), _) => {
                    language.format("logout-by-app", &[("app", &app.registration.name)])
                }
                (None, Some(user)) => {
                    language.format("login-as", &[("name", user.account.username())])
                }
                (None, None) => language.text("logout-apps-remain").to_owned(),
            };
            let target = (Url::Logout, &FORWARDED_PARAMETERS[..]);
            let page = confirmation_page(request, target, language, lead, csrf_token);
            return Ok(BrowserReply::Page(page));
        }
    }
    let hinted_session = hinted_session_id.map(|id| service.sessions().stored_session(&id));
    let hinted_session = hinted_session.transpose()?.flatten();
    service
        .sso()
        .log_out(
            caller,
            browser_session.as_ref(),
            hinted_session.as_slice(),
            &mut logout,
        )
        .await?;
    audit_return_error();
    if logout.has_apps() {
        return saml_logout::proceed(request, logout).await;
    }
    let page = Page::translated(language, "logout-done");
    Ok(logged_out_response(page, next, app.as_ref()))
}

/// A parameter that has failed its check. The user can still log out, but the browser must not
/// return to the app (RP-Initiated Logout 1.0, section 4).
enum ReturnError<'a> {
    InvalidHint,
    UnknownApp { address: &'a str },
    Unregistered { address: &'a str, app: &'a str },
}

impl ReturnError<'_> {
    fn text(&self, language: Language) -> String {
        match self {
            Self::InvalidHint => language.text("logout-invalid-hint").to_owned(),
            Self::UnknownApp { address } => {
                language.format("logout-unknown-app", &[("address", address)])
            }
            Self::Unregistered { address, app } => {
                language.format("logout-unregistered", &[("address", address), ("app", app)])
            }
        }
    }
}

/// The URL to which the browser returns after the logout; `None` if the request names none.
fn return_address<'a>(
    params: &'a OidcLogoutRequest,
    app: Option<&'a SsoApp>,
) -> Result<Option<String>, ReturnError<'a>> {
    let Some(address) = params.post_logout_redirect_uri.as_deref() else {
        return Ok(None);
    };
    let registration = &app.ok_or(ReturnError::UnknownApp { address })?.registration;
    let location = params
        .location(registration)
        .ok_or(ReturnError::Unregistered {
            address,
            app: &registration.name,
        })?;
    Ok(Some(location))
}

/// The parameters that the confirmation passes on.
const FORWARDED_PARAMETERS: [&str; 5] = [
    "id_token_hint",
    "client_id",
    "post_logout_redirect_uri",
    "state",
    "ui_locales",
];

/// Creates the page on which a user confirms a logout. Its form is posted to `to`, with the CSRF
/// token and the values that this request has for `parameters`.
pub(super) fn confirmation_page(
    request: &SsoHttpRequest,
    (to, parameters): (Url<'_>, &[&'static str]),
    language: Language,
    lead: String,
    csrf_token: String,
) -> Page {
    let mut form = PageForm::new(to, language.text("logout-submit")).hidden("seal", csrf_token);
    let values = parameters
        .iter()
        .map(|name| (*name, request.parameter(name)));
    form.hidden
        .extend(values.filter(|(_, value)| !value.is_empty()));
    Page::translated(language, "logout-question")
        .section(PageSection::default().lead(lead).form(form))
}

/// Creates the response after a logout. It deletes the session cookie, and returns the browser to
/// the app, or says why not.
fn logged_out_response(
    page: Page,
    next: Result<Option<String>, ReturnError<'_>>,
    app: Option<&SsoApp>,
) -> BrowserReply {
    let language = page.language;
    let page = match app.filter(|app| !app.address.is_empty()) {
        Some(app) => {
            let name = language.format("login-back-to-app", &[("app", &app.registration.name)]);
            page.link(&name, &app.address)
        }
        None => page.link(language.text("logout-log-in-again"), Url::Login),
    };
    match next {
        Ok(next) => BrowserReply::LoggedOut { next, page },
        Err(error) => BrowserReply::LoggedOut {
            next: None,
            page: page
                .error(http::StatusCode::BAD_REQUEST, error.text(language))
                .section(PageSection::default().lead(language.text("logout-advice"))),
        },
    }
}
