//! Login page: the same for apps and for the web console.

use quorid_directory::{ObjectId, Role};
use quorid_languages::Language;
use quorid_oidc::{DEVICE_PAGE_PATH, PendingAuthorization};
use quorid_service::{Caller, ServiceError, SessionUser};
use subtle::ConstantTimeEq as _;

use super::{SsoHttpRequest, authorize, pages::BrowserReply};
use crate::{
    html::{
        forms::{self, FormValues},
        page::{Avatar, Page},
    },
    login::{AGAIN, LoginFormOutcome, LoginForms, enrolment, query, session},
    url::Url,
};

/// User who is logged in at this browser.
pub(super) struct Visitor {
    pub(super) user: SessionUser,
    /// Sender of the request, authenticated by the browser's session.
    pub(super) caller: Caller,
    /// CSRF token, which every form of the session contains. Pages of other web sites cannot read
    /// it.
    pub(super) csrf_token: String,
}

impl Visitor {
    pub(super) fn logged_in_ms(&self) -> u64 {
        self.user.logged_in.0
    }

    /// Whether the user has logged in since this authorization request arrived.
    pub(super) fn logged_in_since(&self, pending: &PendingAuthorization) -> bool {
        self.logged_in_ms() >= pending.received_at_ms
    }

    pub(super) fn language(&self, request: &SsoHttpRequest) -> Language {
        request.language(Some(&self.user.account))
    }

    pub(super) fn is_admin(&self) -> bool {
        self.user.roles.contains(&Role::Operator)
    }
}

/// Whether the submitted form has the session's CSRF token in its field `seal`, and comes from the
/// same origin.
pub(super) fn passes_csrf_check(request: &SsoHttpRequest, csrf_token: &str) -> bool {
    let sent = request.parameter("seal");
    let has_form_token: bool = sent.as_bytes().ct_eq(csrf_token.as_bytes()).into();
    has_form_token && forms::is_same_origin(&request.headers, &request.uri)
}

/// Finds the user who is logged in at this browser.
pub(super) async fn visitor(request: &SsoHttpRequest) -> Result<Option<Visitor>, ServiceError> {
    let Some((token, text)) = session::token(&request.headers) else {
        return Ok(None);
    };
    let service = request.service();
    let (_, caller) = request.barrier().await?;
    let visitor = service.sessions().authenticate(caller, token).await?;
    Ok(visitor.map(|(caller, user)| Visitor {
        user,
        caller,
        csrf_token: forms::csrf_token(text),
    }))
}

/// Returns the path of the login page for a user who opens an app. With `again`, a browser that has
/// a session gets the page too.
pub(super) fn path(
    request: &SsoHttpRequest,
    pending: &PendingAuthorization,
    again: bool,
) -> String {
    let sealed = request.seal(pending);
    let path = Url::Login.with_query(format!("request={sealed}"));
    if again {
        format!("{path}&{AGAIN}=")
    } else {
        path
    }
}

/// Shows the login page, or logs a user in. The parameters say what the login is for:
///
/// - `next`: the path to continue at, for a device login or a login via an identity provider.
/// - `request`: the encrypted authorization request of an app.
/// - Neither: the browser is sent to the console's login page, if this server has a console.
pub(super) async fn answer(request: &SsoHttpRequest) -> Result<BrowserReply, ServiceError> {
    let language = request.language(None);
    let parameters = FormValues::parse(&request.parameters);
    let again = parameters.find(AGAIN).is_some();
    // A page that is reloaded, or reached by Back, may belong to a browser that has logged in
    // meanwhile.
    let may_skip_login = !request.is_post && !again;
    let next = request.parameter("next");
    if next.starts_with(DEVICE_PAGE_PATH) || next.starts_with(&Url::Resume.to_string()) {
        let forms = LoginForms {
            to: Url::Login,
            ..LoginForms::from_parameters(&request.web, language, &parameters)
        };
        if may_skip_login && visitor(request).await?.is_some() {
            return Ok(BrowserReply::To(forms.next));
        }
        return Ok(page_or_login(request, forms, &parameters, "", None).await);
    }
    if request.parameter("request").is_empty() {
        let text = language.text("login-no-app");
        return Ok(if request.web.console {
            BrowserReply::To(Url::ConsoleLogin.into())
        } else {
            BrowserReply::Page(Page::translated(language, "login-title").lead(text))
        });
    }
    let (pending, app) = match authorize::open_pending(request)? {
        Ok(known) => known,
        Err(page) => return Ok(page),
    };
    let next = authorize::resume_path(request, &pending);
    if may_skip_login
        && authorize::accepted_visitor(request, &pending, &app)
            .await?
            .is_ok()
    {
        return Ok(BrowserReply::To(next));
    }
    let mut hidden = vec![("request", request.parameter("request"))];
    if again {
        hidden.push((AGAIN, String::new()));
    }
    let authorization = &pending.request;
    let needs_fresh_login = request
        .service()
        .sso()
        .needs_fresh_login(&app, authorization)?;
    let forms = LoginForms {
        web: &request.web,
        language,
        to: Url::Login,
        hidden,
        next,
        lead: language.format("login-for-app", &[("app", &app.registration.name)]),
        app: Some(Avatar::for_app(
            &app.registration.name,
            request.web.app_icon(&app.id),
        )),
        ignores_devices: needs_fresh_login
            || authorization.wants_fresh_second_factor()
            || app.needs_passkey(authorization),
        is_fresh: needs_fresh_login || authorization.wants_recent_login() || again,
    };
    let hint = authorization.login_hint.as_deref().unwrap_or_default();
    Ok(page_or_login(request, forms, &parameters, hint, Some(app.id)).await)
}

/// Shows the login page with `username` filled in, or handles its form.
async fn page_or_login(
    request: &SsoHttpRequest,
    forms: LoginForms<'_>,
    form: &FormValues,
    username: &str,
    app: Option<ObjectId>,
) -> BrowserReply {
    if !request.is_post {
        return BrowserReply::Page(forms.first_page(username));
    }
    if !forms::is_same_origin(&request.headers, &request.uri) {
        return BrowserReply::Page(forms.first_page("").forbidden("login-other-site"));
    }
    let mut caller = request.caller.clone();
    caller.app = app;
    match forms.submit(&caller, &request.headers, form).await {
        LoginFormOutcome::Page(page) => BrowserReply::Page(*page),
        LoginFormOutcome::LoggedIn(session) => BrowserReply::LoggedIn {
            session,
            next: forms.next,
        },
    }
}

/// Returns the path of the login page for a user who approves the login of a device at the path
/// `next`. With `again`, a remembered browser does not skip the second factor.
pub(super) fn path_for_device(next: &str, again: bool) -> String {
    Url::Login.with_query(query(next, again))
}

/// Returns the answer for a user who needs a second factor and has none. After adding one, they
/// continue at `next`.
pub(super) fn add_second_factor(
    request: &SsoHttpRequest,
    language: Language,
    next: &str,
) -> BrowserReply {
    if request.web.console {
        return BrowserReply::To(enrolment::path(next));
    }
    BrowserReply::Page(Page::translated(language, "refusal-factor").forbidden("refusal-no-console"))
}
