//! Login page: the same for apps and for the web console.

use http::StatusCode;
use quorid_directory::Role;
use quorid_oidc::{DEVICE_PAGE_PATH, OauthRequestAwaitingLogin};
use subtle::ConstantTimeEq as _;

use super::{SsoHttpRequest, authorize, pages::SsoBrowserResponse};
use crate::{
    frontend::console::{
        factors,
        login::{LoginFormOutcome, LoginForms, query, within},
        page::WebConsolePage,
        visit::{self, SubmittedFormValues},
    },
    service::{RequestingClient, ServiceError, WebConsoleUser},
};

/// Person who is logged in at this browser.
pub(super) struct LoggedInBrowserUser {
    pub(super) user: WebConsoleUser,
    /// Client of the request, authenticated by the browser's session.
    pub(super) caller: RequestingClient,
    /// CSRF token, which every form of the session contains. Pages of other web sites cannot read
    /// it.
    pub(super) form_token: String,
}

impl LoggedInBrowserUser {
    pub(super) fn logged_in_ms(&self) -> u64 {
        self.user.logged_in.0
    }

    pub(super) fn is_operator(&self) -> bool {
        self.user.roles.contains(&Role::Operator)
    }

    /// CSRF check: whether the submitted form has this session's token and comes from the same
    /// origin.
    pub(super) fn has_sent_form(&self, request: &SsoHttpRequest) -> bool {
        let sent = request.parameter("seal");
        let fits: bool = sent.as_bytes().ct_eq(self.form_token.as_bytes()).into();
        fits && visit::is_same_origin(&request.headers, &request.uri)
    }
}

/// Finds the person who is logged in at this browser.
pub(super) async fn visitor(
    request: &SsoHttpRequest,
) -> Result<Option<LoggedInBrowserUser>, ServiceError> {
    let Some((token, text)) = visit::session(&request.headers) else {
        return Ok(None);
    };
    let service = request.service();
    let visitor = service.visitor(&request.caller, token).await?;
    Ok(visitor.map(|(caller, user)| LoggedInBrowserUser {
        user,
        caller,
        form_token: visit::form_token(text),
    }))
}

/// Returns the path of the login page for a person who opens an app.
pub(super) fn path(request: &SsoHttpRequest, pending: &OauthRequestAwaitingLogin) -> String {
    let sealed = pending.seal(&request.sso.secret, request.service().random_bytes());
    format!("/login?request={sealed}")
}

/// Shows the login page, or logs a person in.
pub(super) async fn answer(request: &SsoHttpRequest) -> Result<SsoBrowserResponse, ServiceError> {
    let has_console = request.frontend.console;
    let parameters = SubmittedFormValues::parse(&request.parameters);
    let next = request.parameter("next");
    if next.starts_with(DEVICE_PAGE_PATH) {
        let forms = LoginForms {
            to: "/login",
            ..LoginForms::of_parameters(&request.frontend, &parameters)
        };
        return Ok(page_or_login(request, &forms, &parameters, "", within(&next).to_owned()).await);
    }
    if request.parameter("request").is_empty() {
        let text =
            "Open the application that you want to use. It leads you here, and you can log in.";
        return Ok(match has_console {
            true => SsoBrowserResponse::To("/console/login".to_owned()),
            false => SsoBrowserResponse::Page(WebConsolePage::new("Log in").lead(text)),
        });
    }
    let (pending, app) = match authorize::pending(request)? {
        Ok(known) => known,
        Err(page) => return Ok(page),
    };
    let asked = &pending.request;
    let forms = LoginForms {
        frontend: &request.frontend,
        to: "/login",
        hidden: vec![("request", request.parameter("request"))],
        lead: format!("to continue to {}", app.registration.name),
        ignores_devices: app.needs_fresh_login || asked.wants_fresh_second_factor(),
    };
    let hint = asked.login_hint.as_deref().unwrap_or_default();
    let next = authorize::resume_path(request, &pending);
    Ok(page_or_login(request, &forms, &parameters, hint, next).await)
}

/// Shows the login page with `login_name` filled in, or handles its form. After a login, the browser continues at `next`.
async fn page_or_login(
    request: &SsoHttpRequest,
    forms: &LoginForms<'_>,
    form: &SubmittedFormValues,
    login_name: &str,
    next: String,
) -> SsoBrowserResponse {
    if !request.is_post {
        return SsoBrowserResponse::Page(forms.first_page(login_name));
    }
    if !visit::is_same_origin(&request.headers, &request.uri) {
        let text = "The form came from another site. Log in here.";
        let page = forms.first_page("");
        return SsoBrowserResponse::Page(page.error(StatusCode::FORBIDDEN, text));
    }
    match forms.submit(&request.caller, &request.headers, form).await {
        LoginFormOutcome::Page(page) => SsoBrowserResponse::Page(*page),
        LoginFormOutcome::LoggedIn(session) => SsoBrowserResponse::LoggedIn { session, next },
    }
}

/// Returns the path of the login page for a person who approves the login of a device at the path `next`. With `again`,
/// a remembered browser does not skip the second factor.
pub(super) fn path_for_device(next: &str, again: bool) -> String {
    format!("/login?{}", query(next, again))
}

/// Returns the answer for a person who needs a second factor and has none. After adding one, they continue at `next`.
pub(super) fn add_second_factor(request: &SsoHttpRequest, next: &str) -> SsoBrowserResponse {
    if request.frontend.console {
        return SsoBrowserResponse::To(factors::path(next));
    }
    let text = "This login needs a second factor, and your account has none. They are added in the web console, which is \
                switched off at this server. Ask your administrator.";
    SsoBrowserResponse::Page(
        WebConsolePage::new("Second factor needed").error(StatusCode::FORBIDDEN, text),
    )
}
