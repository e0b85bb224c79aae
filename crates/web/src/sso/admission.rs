//! Decides whether a person who is logged in may open an app and its API, and tells them why not.

use http::StatusCode;
use quorid_directory::ApiRefusal;
use quorid_oidc::{ChosenApi, OauthError, OauthErrorCode};
use quorid_service::{LoginApi, LoginFailure, ServiceError, SessionUser, SsoApp};

use super::SsoHttpRequest;
use crate::html::page::Page;

/// Reason why a person gets no code.
#[derive(Clone, Copy)]
pub(super) enum Refusal {
    App,
    Api(ApiRefusal),
}

/// Returns the API that the app may call for the person.
pub(super) fn admit(
    request: &SsoHttpRequest,
    app: &SsoApp,
    api: Option<&ChosenApi>,
    user: &SessionUser,
) -> Result<Result<Option<LoginApi>, Refusal>, ServiceError> {
    let sso = request.service().sso();
    if !sso.may_open(app, &user.account.id)? {
        return Ok(Err(Refusal::App));
    }
    Ok(sso
        .login_api(app, api, &user.account)?
        .map_err(Refusal::Api))
}

impl Refusal {
    /// The error for the app.
    pub(super) fn error(self) -> OauthError {
        let text = match self {
            Self::App => "The person may not open this app.",
            Self::Api(_) => "The person has no access to this API.",
        };
        OauthError::new(OauthErrorCode::AccessDenied, text)
    }

    /// Writes the refusal to the audit log, and returns the page for the person.
    pub(super) fn report(self, request: &SsoHttpRequest, app: &SsoApp, user: &SessionUser) -> Page {
        let (name, account) = (&app.registration.name, &user.account);
        let (id, denied) = match self {
            Self::Api(why) => (
                "refusal-api",
                format!("the API that {name} asks for: {why}"),
            ),
            Self::App if account.is_vouched == Some(false) => (
                "refusal-stranger",
                format!("{name}, because it was created or got its password without a login"),
            ),
            Self::App if app.subject(account).is_none() => (
                "refusal-no-mail",
                format!("{name}, because it has no mail address"),
            ),
            Self::App => ("refusal-app", name.clone()),
        };
        let reason = format!("{} has no access to {denied}", account.login_name());
        request.service().client_refused(
            &request.caller,
            "issue_token",
            &app.registration.client_id,
            &reason,
        );
        let logins = request.service().logins();
        let failure = match self {
            Self::App => logins.app_failure(app, account),
            Self::Api(_) => LoginFailure::NoApiAccess,
        };
        logins.app_visited(&request.caller, account.id, app, Some(failure));
        let why = match self {
            Self::Api(why) => why.to_string(),
            Self::App => String::new(),
        };
        let language = request.language(Some(account));
        let values = [
            ("name", account.login_name()),
            ("app", name),
            ("reason", &why),
        ];
        let text = language.format(id, &values);
        Page::translated(language, "refusal-title").error(StatusCode::FORBIDDEN, text)
    }
}
