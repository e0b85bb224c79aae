//! Authorization endpoint: a browser comes from an app, and returns to it with a code or an error.
//!
//! SAML logins take the same path. [`begin`] validates the request, and [`proceed`] checks the
//! login, the user's access and the consent. Whenever the user must act first, the browser carries
//! the encrypted `PendingAuthorization`, and comes back to [`resume`].
//!
//! A *level* is a named strength of authentication (an `acr` value) that an app can request. An MFA
//! method is *confirmed* if it counts at every app. An unconfirmed one, which anyone with the
//! password could have added, counts only at apps that themselves require MFA.
//!
//! A login is *silent* if an upstream identity provider may only have remembered the user, instead
//! of authenticating them.

use http::StatusCode;
use quorid_directory::{
    LoginRequirement, MAIL, SECOND_FACTORS, client::AddressKind, has_second_factor,
};
use quorid_languages::Language;
use quorid_oidc::{
    AuthorizationRequest, AuthorizationResponse, NonRedirectableError, OauthAuthorizationError,
    OauthAuthorizationRequest, OauthError, OauthErrorCode, OauthRedirectTarget,
    OidcPromptParameter, PendingAuthorization,
};
use quorid_saml::UnmetRequest;
use quorid_service::{CurrentIssuer, GrantError, LoginApi, LoginFailure, ServiceError, SsoApp};

use super::{
    SsoHttpRequest, admission, apps, consent,
    errors::oauth_error,
    login::{self, Visitor},
    pages::BrowserReply,
    saml,
};
use crate::{
    html::{
        page::{Page, PageForm, PageSection},
        problem,
    },
    login::{enrolment, session},
    url::Url,
};

/// Handles a new authorization request, with which an app sends the user's browser to log in.
pub(super) async fn begin(request: &SsoHttpRequest) -> Result<BrowserReply, ServiceError> {
    let parsed = match OauthAuthorizationRequest::parse(request.parameters()) {
        Ok(parsed) => parsed,
        Err(cause) => return Ok(invalid_request_reply(request, &cause)),
    };
    // The read barrier makes an app visible that was just registered at another server.
    request.barrier().await?;
    let Some(app) = request.service().sso().app(parsed.client_id())? else {
        let client_id = parsed.client_id().to_owned();
        let sent = request.parameter("redirect_uri");
        if let Some(page) = record_first_redirect_uri(request, &client_id, &sent).await? {
            return Ok(page);
        }
        let cause = NonRedirectableError::UnknownClient { client_id };
        return Ok(invalid_request_reply(request, &cause));
    };
    // With a `request_uri`, the app has sent the actual request in advance (RFC 9126).
    if let Some(uri) = parsed.pushed_uri() {
        return Box::pin(begin_pushed(request, &app, uri)).await;
    }
    let mut validated = match parsed.check(&app.registration) {
        Ok(validated) => validated,
        Err(OauthAuthorizationError::Page(cause)) => {
            return refused_with_advice(request, &app, &cause).await;
        }
        Err(OauthAuthorizationError::Redirect { target, error }) => {
            return Ok(error_for_app(request, &target, &error));
        }
    };
    let sso = request.service().sso();
    match sso.accept_direct_request(&app, &parsed, &mut validated) {
        Ok(()) => accept(request, validated, &app).await,
        Err(error) => reject(request, &validated, error),
    }
}

/// Records the redirect URI that a migrated client has sent, so that an admin can approve it. Such
/// a client is not found as an app while it has no redirect URI. Returns an error page if the URI
/// now awaits approval.
pub(super) async fn record_first_redirect_uri(
    request: &SsoHttpRequest,
    client_id: &str,
    sent: &str,
) -> Result<Option<BrowserReply>, ServiceError> {
    let sso = request.service().sso();
    if !sso
        .record_rejected_url(&request.caller, client_id, AddressKind::Login, sent)
        .await?
    {
        return Ok(None);
    }
    let cause = NonRedirectableError::UnregisteredRedirectUri {
        sent: sent.to_owned(),
        closest: None,
    };
    let page = page_for_users(request.language(None), &cause);
    Ok(Some(BrowserReply::Page(page)))
}

/// Handles a request that refers to a pushed authorization request (RFC 9126).
async fn begin_pushed(
    request: &SsoHttpRequest,
    app: &SsoApp,
    uri: &str,
) -> Result<BrowserReply, ServiceError> {
    let sso = request.service().sso();
    let pushed = sso.open_pushed_request(request.keys().await?, app, uri);
    let Some(pushed) = pushed.filter(|pushed| pushed.request.is_allowed_by(&app.registration))
    else {
        let cause = NonRedirectableError::UnknownRequestUri;
        request.audit_denial("issue_token", &app.registration.client_id, &cause);
        return Ok(invalid_request_reply(request, &cause));
    };
    // Use up the `request_uri`, which works only once.
    match sso.use_pushed_request(&request.caller, app, &pushed).await {
        // The `request_uri` is now used up, so continue at a URL that the user can reload.
        Ok(()) => {
            let pending = PendingAuthorization {
                request: pushed.request,
                received_at_ms: request.now_ms(),
            };
            let path = resume_path(request, &pending);
            Ok(if request.is_post {
                // After a form, the CSP directive `form-action` would block a redirect that ends at
                // the app, so a page forwards instead.
                BrowserReply::Next(path)
            } else {
                BrowserReply::To(path)
            })
        }
        Err(error) => reject(request, &pushed.request, error),
    }
}

/// Sends the app the OAuth error for a request whose redirect URI has been validated. A failure of
/// the service is returned as an error instead.
fn reject(
    request: &SsoHttpRequest,
    authorization: &AuthorizationRequest,
    error: GrantError,
) -> Result<BrowserReply, ServiceError> {
    if let GrantError::Failed(error) = error {
        return Err(error);
    }
    apps::audit(request, "issue_token", &authorization.client_id, &error);
    let error = oauth_error(&error).expect("only a failure has no error of OAuth");
    Ok(error_for_app(request, &authorization.target, &error))
}

/// Begins the login for a request that matches its app.
pub(super) async fn accept(
    request: &SsoHttpRequest,
    validated: AuthorizationRequest,
    app: &SsoApp,
) -> Result<BrowserReply, ServiceError> {
    let pending = PendingAuthorization {
        request: validated,
        received_at_ms: request.now_ms(),
    };
    if request.is_post {
        // Browsers send no session cookie with a cross-site POST, so the authorization request
        // continues by GET.
        Ok(BrowserReply::Next(resume_path(request, &pending)))
    } else {
        proceed(request, &pending, app).await
    }
}

/// Resumes an app's authorization request after the user has logged in.
pub(super) async fn resume(request: &SsoHttpRequest) -> Result<BrowserReply, ServiceError> {
    request.barrier().await?;
    match open_pending(request)? {
        // The app has probably forgotten a stale request and would reject the response. Its start
        // page begins a new login.
        Ok((pending, app)) if pending.is_stale(request.now_ms()) && !app.address.is_empty() => {
            Ok(BrowserReply::To(app.address))
        }
        Ok((pending, app)) => proceed(request, &pending, &app).await,
        Err(page) => Ok(page),
    }
}

/// Handles the consent form, with which a user allows or denies an app access to their data.
pub(super) async fn consent(request: &SsoHttpRequest) -> Result<BrowserReply, ServiceError> {
    request.barrier().await?;
    let (pending, app) = match open_pending(request)? {
        Ok(known) => known,
        Err(page) => return Ok(page),
    };
    // If the login no longer suffices or the CSRF check fails, ignore the answer and start over.
    let visitor = match accepted_visitor(request, &pending, &app).await? {
        Ok(visitor) if login::passes_csrf_check(request, &visitor.csrf_token) => visitor,
        Ok(_) | Err(_) => return Ok(BrowserReply::Next(resume_path(request, &pending))),
    };
    let reply = if request.parameter("answer") == "allow" {
        let sso = request.service().sso();
        match sso.admit_request(&app, &pending.request, &visitor.user.account)? {
            Ok(apis) => grant(request, &pending, &app, &visitor, apis).await?,
            Err(refusal) => send_error(request, &pending, &admission::error(refusal)),
        }
    } else {
        let text = "The user denied access.";
        send_error_code(request, &pending, OauthErrorCode::AccessDenied, text)
    };
    Ok(reply.after_form())
}

/// Returns the URL path that resumes an authorization request, with the encrypted request as its
/// query.
pub(super) fn resume_path(request: &SsoHttpRequest, pending: &PendingAuthorization) -> String {
    let sealed = request.seal(pending);
    Url::Resume.with_query(format!("request={sealed}"))
}

/// Decrypts the pending authorization request in the parameter `request`, and finds its app. The
/// inner `Err` is the error page for an invalid request.
pub(super) fn open_pending(
    request: &SsoHttpRequest,
) -> Result<Result<(PendingAuthorization, SsoApp), BrowserReply>, ServiceError> {
    let sealed = request.parameter("request");
    let sso = request.service().sso();
    let Some(pending) = sso.open_authorization(&request.sso, &sealed) else {
        let language = request.language(None);
        let text = language.text("refusal-expired-text");
        let mut page =
            Page::translated(language, "refusal-expired").error(StatusCode::BAD_REQUEST, text);
        if request.web.console {
            page = page.link(language.text("refusal-show-apps"), Url::OwnApps);
        }
        return Ok(Err(BrowserReply::Page(page)));
    };
    let app = match pending.request.saml {
        Some(_) => saml::find_app(request, &pending.request.client_id)?,
        None => sso.app(&pending.request.client_id)?,
    };
    // The registration may have changed since the request was validated.
    let Some(app) = app.filter(|app| pending.request.is_allowed_by(&app.registration)) else {
        let language = request.language(None);
        let text = language.text("refusal-unknown-app-text");
        let page =
            Page::translated(language, "refusal-unknown-app").error(StatusCode::BAD_REQUEST, text);
        return Ok(Err(BrowserReply::Page(page)));
    };
    Ok(Ok((pending, app)))
}

/// Whether a request forbids interaction with the user (`prompt=none`, or `IsPassive` in SAML). The
/// app then gets an error wherever the user would get a page.
pub(super) fn is_passive(authorization: &AuthorizationRequest) -> bool {
    authorization.prompt.contains(&OidcPromptParameter::None)
}

/// Like [`send_error`], for an error code and its description.
fn send_error_code(
    request: &SsoHttpRequest,
    pending: &PendingAuthorization,
    code: OauthErrorCode,
    text: &str,
) -> BrowserReply {
    send_error(request, pending, &OauthError::new(code, text))
}

/// Returns the browser to an OpenID Connect app with an error.
fn error_for_app(
    request: &SsoHttpRequest,
    target: &OauthRedirectTarget,
    error: &OauthError,
) -> BrowserReply {
    BrowserReply::response(target.failure(&request.sso.url, error))
}

/// Sends an error to the app. With SAML, the user sees it instead, unless the request was passive.
fn send_error(
    request: &SsoHttpRequest,
    pending: &PendingAuthorization,
    error: &OauthError,
) -> BrowserReply {
    match pending.request.saml {
        Some(_) => saml::denied(request, &pending.request, error.description()),
        None => error_for_app(request, &pending.request.target, error),
    }
}

/// Returns the logged-in user, if their login is recent and strong enough for the app, and they are
/// the user whom the app expects. Otherwise the inner `Err` is the response for the browser.
pub(super) async fn accepted_visitor(
    request: &SsoHttpRequest,
    pending: &PendingAuthorization,
    app: &SsoApp,
) -> Result<Result<Visitor, BrowserReply>, ServiceError> {
    let login_required =
        |text| send_error_code(request, pending, OauthErrorCode::LoginRequired, text);
    let ask_for_login = |again| {
        if is_passive(&pending.request) {
            login_required("The user must log in.")
        } else {
            BrowserReply::To(login::path(request, pending, again))
        }
    };
    let is_recent_enough =
        |visitor: &Visitor| pending.accepts_login(visitor.logged_in_ms(), request.now_ms());
    let Some(visitor) = login::visitor(request).await?.filter(is_recent_enough) else {
        return Ok(Err(ask_for_login(/* again */ false)));
    };
    // After a silent login, the login page must ask the provider to re-authenticate the user.
    let again = visitor.user.login.is_silent();
    let mfa_required_by = match unmet_requirement(request, pending, app, &visitor)? {
        Some((LoginRequirement::FreshLogin, _)) => return Ok(Err(ask_for_login(again))),
        Some((LoginRequirement::SecondFactor, app_or_api)) => Some(app_or_api),
        None => None,
    };
    if !is_expected_user(request.keys().await?, pending, app, &visitor) {
        if !visitor.logged_in_since(pending) {
            return Ok(Err(ask_for_login(again)));
        }
        // The user has just chosen this account, so showing the login page again would not help.
        let text = if pending.request.saml.is_some() {
            "The user who logged in does not match the user in the app's request."
        } else {
            "The user who logged in does not match the id_token_hint."
        };
        return Ok(Err(login_required(text)));
    }
    let Some(required_by) = mfa_required_by else {
        return Ok(Ok(visitor));
    };
    if is_passive(&pending.request) {
        return Ok(Err(login_required("The user must set up MFA.")));
    }
    second_factor_needed(request, pending, app, &required_by, &visitor).map(Err)
}

/// Returns a requirement that the user's login does not meet: of the app, of the user, of this
/// request, or of one of its APIs. The second value is the app or API to which it applies.
fn unmet_requirement(
    request: &SsoHttpRequest,
    pending: &PendingAuthorization,
    app: &SsoApp,
    visitor: &Visitor,
) -> Result<Option<(LoginRequirement, SsoApp)>, ServiceError> {
    let service = request.service();
    let user = &visitor.user;
    // Do not ask a user without access for a stronger login. They are denied later.
    let Ok(apis) = service
        .sso()
        .admit_request(app, &pending.request, &user.account)?
    else {
        return Ok(None);
    };
    if needs_fresh_login(request, pending, app, visitor)? {
        return Ok(Some((LoginRequirement::FreshLogin, app.clone())));
    }
    // A request for a passkey is left to `needs_fresh_login` above, and to the check of the level
    // in `grant`.
    let needs_any_factor =
        pending.request.wants_second_factor() && !app.needs_passkey(&pending.request);
    // An API decides for its own tokens whether a factor counts.
    let apis = apis.into_iter().map(|admitted| admitted.api);
    for app_or_api in [app.clone()].into_iter().chain(apis) {
        let lacks_requested_mfa =
            needs_any_factor && !satisfies_mfa(request, &app_or_api, visitor)?;
        if let Some(unmet) = service
            .factors()
            .unmet_login_requirement(&app_or_api, user)?
        {
            return Ok(Some((unmet, app_or_api)));
        }
        if lacks_requested_mfa {
            return Ok(Some((LoginRequirement::SecondFactor, app_or_api)));
        }
    }
    Ok(None)
}

/// Whether the user has to log in again for this authorization request.
fn needs_fresh_login(
    request: &SsoHttpRequest,
    pending: &PendingAuthorization,
    app: &SsoApp,
    visitor: &Visitor,
) -> Result<bool, ServiceError> {
    let service = request.service();
    let user = &visitor.user;
    // A step-up request does not accept a login that skipped MFA on a remembered device.
    if pending.request.wants_fresh_second_factor() && user.login.is_remembered() {
        return Ok(true);
    }
    // `max_age` and `prompt=login` do not accept a silent login.
    if pending.request.wants_recent_login() && user.login.is_silent() {
        return Ok(true);
    }

    // The remaining reason is that the app needs a passkey, and the login did not use one.
    if !app.needs_passkey(&pending.request) || service.sso().met_level(app, pending, user).is_some()
    {
        return Ok(false);
    }
    // Ask only once per request, and only users who have a confirmed passkey.
    if visitor.logged_in_since(pending) {
        return Ok(false);
    }
    let has_passkey = user
        .account
        .texts(SECOND_FACTORS)
        .any(|kind| kind == "passkey");
    Ok(has_passkey && service.factors().are_confirmed(&user.account.id)?)
}

/// Whether the visitor's login counts as MFA at this app or API.
fn satisfies_mfa(
    request: &SsoHttpRequest,
    app: &SsoApp,
    visitor: &Visitor,
) -> Result<bool, ServiceError> {
    let user = &visitor.user;
    // The user has passed MFA at an identity provider whose methods this directory trusts.
    if user.login.is_trusted() {
        return Ok(true);
    }
    let factors = request.service().factors();
    Ok(user.login.is_multi_factor() && factors.count_as_mfa(app, &user.account.id)?)
}

/// Whether to offer the visitor to add an MFA method for the app or API that requires one. That
/// helps only if the visitor must add one anyway, or if the new method would count there.
fn may_enroll(
    request: &SsoHttpRequest,
    app: &SsoApp,
    visitor: &Visitor,
) -> Result<bool, ServiceError> {
    let service = request.service();
    let account = &visitor.user.account;
    if visitor.user.must_add_factor || service.factors().count_as_mfa(app, &account.id)? {
        return Ok(true);
    }
    if has_second_factor(account) {
        return Ok(false);
    }
    // The receipt proves that this browser has recently used the user's password reset link, which
    // makes a first method a confirmed one.
    let receipt = session::receipt(&request.headers);
    service.factors().is_receipt_of(receipt, &account.id)
}

/// Redirects to MFA enrollment if a new factor is required or would count for this app. Otherwise
/// tells the user how to get a confirmed one.
fn second_factor_needed(
    request: &SsoHttpRequest,
    pending: &PendingAuthorization,
    app: &SsoApp,
    required_by: &SsoApp,
    visitor: &Visitor,
) -> Result<BrowserReply, ServiceError> {
    let next = resume_path(request, pending);
    let language = visitor.language(request);
    let failure = LoginFailure::SecondFactorNeeded;
    request.deny_login(&visitor.user, app, failure, failure.label());
    // Without the console, `add_second_factor` shows an error page, and the advice below could not
    // be followed.
    if may_enroll(request, required_by, visitor)? || !request.web.console {
        return Ok(login::add_second_factor(request, language, &next));
    }
    let text = language.format(
        "refusal-unconfirmed-factor",
        &[("app", &app.registration.name)],
    );
    let advice = enrolment::confirmation_advice(&request.web, language, &visitor.user, &next);
    let page = Page::translated(language, "refusal-factor")
        .error(StatusCode::FORBIDDEN, text)
        .section(advice);
    let error = OauthError::new(
        OauthErrorCode::UnmetAuthenticationRequirements,
        "The user has no confirmed MFA method.",
    );
    Ok(with_exit_links(page, request, pending, app, &error))
}

/// Whether the logged-in user is the one in the app's `id_token_hint` or `Subject`. A hint that
/// cannot be verified, for example after a key rotation, is ignored unless the request has
/// `prompt=none`.
fn is_expected_user(
    keys: &CurrentIssuer,
    pending: &PendingAuthorization,
    app: &SsoApp,
    visitor: &Visitor,
) -> bool {
    let account = &visitor.user.account;
    if let Some(login) = &pending.request.saml
        && let Some(name) = &login.subject
    {
        // Some apps identify the user by email address, regardless of the `NameID` that they
        // receive.
        let name_id = app.subject(account);
        return account
            .texts(MAIL)
            .chain(name_id.as_deref())
            .any(|known| known.eq_ignore_ascii_case(name));
    }
    let Some(text) = &pending.request.id_token_hint else {
        return true;
    };
    match keys.verify_id_token_hint(text) {
        Some(hint) => {
            hint.subject == account.id.to_string() || Some(hint.subject) == app.subject(account)
        }
        None => !is_passive(&pending.request),
    }
}

/// Continues an authorization request: asks for a login or for consent if needed, and then grants
/// or denies it.
async fn proceed(
    request: &SsoHttpRequest,
    pending: &PendingAuthorization,
    app: &SsoApp,
) -> Result<BrowserReply, ServiceError> {
    let service = request.service();
    let authorization = &pending.request;
    let visitor = match accepted_visitor(request, pending, app).await? {
        Ok(visitor) => visitor,
        Err(page) => return Ok(page),
    };
    // Check that the user has access to the app. `apis` are the requested APIs that the user has
    // access to.
    let apis = match service
        .sso()
        .admit_request(app, authorization, &visitor.user.account)?
    {
        Ok(apis) => apis,
        Err(refusal) => {
            let page = admission::report(refusal, request, app, &visitor.user);
            let error = admission::error(refusal);
            return Ok(if is_passive(authorization) {
                send_error(request, pending, &error)
            } else {
                with_exit_links(page, request, pending, app, &error)
            });
        }
    };
    let user_id = &visitor.user.account.id;
    // An agent is an app whose client id any software can use, so earlier consent does not count.
    let always_asks = authorization.prompt.contains(&OidcPromptParameter::Consent) || app.is_agent;
    let sso = service.sso();
    let must_ask = always_asks
        || (app.registration.asks_consent
            && !sso
                .has_consented(app, user_id, authorization.scopes, &apis)
                .await?);
    if !must_ask {
        return grant(request, pending, app, &visitor, apis).await;
    }
    if is_passive(authorization) {
        let code = OauthErrorCode::ConsentRequired;
        let text = "The user must allow access.";
        return Ok(send_error_code(request, pending, code, text));
    }
    Ok(consent::page(request, pending, app, &apis, &visitor))
}

/// Sends the browser to the app with a code, which the app redeems for tokens, or with a SAML
/// assertion.
async fn grant(
    request: &SsoHttpRequest,
    pending: &PendingAuthorization,
    app: &SsoApp,
    visitor: &Visitor,
    apis: Vec<LoginApi>,
) -> Result<BrowserReply, ServiceError> {
    let sso = request.service().sso();
    let user = &visitor.user;
    let level = sso.met_level(app, pending, user);
    if !pending.request.levels.is_empty() && level.is_none() {
        return Ok(unmet_level(request, pending, app));
    }
    if let Some(login) = &pending.request.saml {
        return Box::pin(saml::respond(request, (pending, login), app, user, level)).await;
    }
    let authorization = &pending.request;
    let code = sso.issue_code(
        &request.caller,
        request.keys().await?,
        authorization,
        user,
        level.unwrap_or_default(),
        apis,
    );
    Ok(BrowserReply::response(
        authorization.target.success(&request.sso.url, &code),
    ))
}

/// Tells the app that the login meets none of the levels that it has requested (RFC 9470).
fn unmet_level(
    request: &SsoHttpRequest,
    pending: &PendingAuthorization,
    app: &SsoApp,
) -> BrowserReply {
    let authorization = &pending.request;
    if authorization.saml.is_some() {
        let why = UnmetRequest::Context(authorization.levels.join(", "));
        return saml::unmet(request, app, authorization, &why);
    }
    let text = "The login meets none of the requested authentication levels.";
    request.audit_denial("issue_token", &authorization.client_id, &text);
    send_error_code(
        request,
        pending,
        OauthErrorCode::UnmetAuthenticationRequirements,
        text,
    )
}

/// Adds two links to an error page: log in with another account, and return to the app with
/// `error`.
fn with_exit_links(
    page: Page,
    request: &SsoHttpRequest,
    pending: &PendingAuthorization,
    app: &SsoApp,
    error: &OauthError,
) -> BrowserReply {
    let language = page.language;
    let mut page = page.link(
        language.text("login-other-account"),
        login::path(request, pending, /* again */ true),
    );
    let back = pending.request.target.failure(&request.sso.url, error);
    if let AuthorizationResponse::Redirect { location } = back {
        let name = language.format("login-back-to-app", &[("app", &app.registration.name)]);
        page = page.link(&name, location);
    }
    BrowserReply::Page(page)
}

/// Error page for an authorization request whose redirect URI cannot be trusted.
fn invalid_request_reply(request: &SsoHttpRequest, cause: &NonRedirectableError) -> BrowserReply {
    let language = request.language(None);
    let advice = language.text("refusal-invalid-request-advice");
    let mut section = PageSection::default().lead(advice);
    if let NonRedirectableError::UnknownClient { client_id } = cause
        && client_id.starts_with("https://")
    {
        section = section.setting(
            "An admin can register this client with",
            "quorid app create NAME --document URL --calls API --group GROUP",
        );
    }
    BrowserReply::Page(invalid_request_page(language, cause).section(section))
}

fn invalid_request_page(language: Language, cause: &NonRedirectableError) -> Page {
    Page::translated(language, "refusal-invalid-request").error(
        StatusCode::BAD_REQUEST,
        problem::sentence(&cause.to_string()),
    )
}

/// Error page for a rejected authorization request. If the visitor is an admin, the page also says
/// how to fix the app's registration, most often a slightly different redirect URI.
pub(super) async fn refused_with_advice(
    request: &SsoHttpRequest,
    app: &SsoApp,
    cause: &NonRedirectableError,
) -> Result<BrowserReply, ServiceError> {
    if let NonRedirectableError::UnregisteredRedirectUri { sent, .. } = cause {
        let client_id = app.saml_entity().unwrap_or(&app.registration.client_id);
        let sso = request.service().sso();
        sso.record_rejected_url(&request.caller, client_id, AddressKind::Login, sent)
            .await?;
    }
    let page = match login::visitor(request).await? {
        Some(visitor) if visitor.is_admin() => {
            let advice = advice_for_admins(app, cause, visitor.csrf_token);
            invalid_request_page(Language::ENGLISH, cause).section(advice)
        }
        Some(visitor) => page_for_users(visitor.language(request), cause),
        None => page_for_users(request.language(None), cause),
    };
    Ok(BrowserReply::Page(page))
}

/// Error page for a known client's rejected request, as visitors other than admins see it.
fn page_for_users(language: Language, cause: &NonRedirectableError) -> Page {
    let advice = PageSection::default().lead(language.text("refusal-invalid-address-advice"));
    invalid_request_page(language, cause).section(advice)
}

/// Lists the app's redirect URIs. If the request has sent another one, says how to allow it.
fn advice_for_admins(
    app: &SsoApp,
    cause: &NonRedirectableError,
    csrf_token: String,
) -> PageSection {
    let app_name = &app.login_name;
    let mut section = PageSection::new("For admins").fact("App", app_name);
    for uri in &app.registration.redirect_uris {
        section = section.fact("Registered", uri);
    }
    let NonRedirectableError::UnregisteredRedirectUri { sent, .. } = cause else {
        return section;
    };
    section = section.fact("Sent", sent);
    if let Some(difference) = cause.difference() {
        section = section.fact("Difference", difference);
    }
    let command = format!("quorid service modify {app_name} --add redirect_uri={sent}");
    section = section.setting("To allow it", command);
    if !is_registered_host(app, sent) {
        return section;
    }
    let form = PageForm::new(Url::RedirectUris(app.id), "Allow this URL")
        .hidden("seal", csrf_token)
        .hidden("add", sent);
    section.form(form)
}

/// Whether a URL has the same host as one of the app's registered redirect URIs. Only such a URL
/// can be registered by one click, so that an attacker's link cannot trick an admin into sending
/// logins to another host.
fn is_registered_host(app: &SsoApp, url: &str) -> bool {
    let sent = host(url);
    let mut registered = app.registration.redirect_uris.iter();
    !sent.is_empty() && registered.any(|uri| host(uri).eq_ignore_ascii_case(sent))
}

/// Host of a URL, without the port. Empty if the URL has no host or contains user info.
pub(super) fn host(url: &str) -> &str {
    let (_, rest) = url.split_once("://").unwrap_or_default();
    let authority = rest.split(['/', '?', '#', '\\']).next().unwrap_or_default();
    match authority.rsplit_once(':') {
        _ if authority.contains('@') => "",
        Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        Some(_) | None => authority,
    }
}

#[cfg(test)]
mod tests {
    use super::host;

    #[test]
    fn hosts_are_compared_without_scheme_port_and_path() {
        for (address, expected) in [
            ("https://git.example.org/callback", "git.example.org"),
            ("http://git.example.org:8080", "git.example.org"),
            (
                "https://git.example.org?a=https://evil.example",
                "git.example.org",
            ),
            ("https://git.example.org@evil.example/", ""),
            ("https://evil.example\\git.example.org", "evil.example"),
            ("http://[::1]:8000/", "[::1]"),
            ("app.immich:///oauth-callback", ""),
            ("org.example.app:/callback", ""),
            ("", ""),
        ] {
            assert_eq!(host(address), expected, "{address}");
        }
    }
}
